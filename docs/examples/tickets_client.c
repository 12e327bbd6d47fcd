/* A client of tickets.c. `take` prints a new ticket number, and `count` how many were taken.
 *
 *     ./tickets_client take 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 cluster.key */
#include <dgraft/caller.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(int argc, char **argv)
{
    if (argc < 3) {
        fprintf(stderr, "usage: tickets_client take|count SERVERS [KEY_FILE]\n");
        return 1;
    }
    struct dgraft_replica_result result;
    struct dgraft_caller_options options = {.servers = argv[2], .key_file = argv[3], .program = "tickets"};
    struct dgraft_caller *caller = dgraft_caller_open(&options, result.why, sizeof result.why);
    if (caller == NULL) {
        fprintf(stderr, "%s\n", result.why);
        return 1;
    }
    enum dgraft_replica_end end;
    if (strcmp(argv[1], "count") == 0) {
        end = dgraft_caller_query(caller, "", 0, &result);
    } else {
        end = dgraft_caller_submit(caller, argv[1], strlen(argv[1]), &result);
    }
    while (end == DGRAFT_REPLICA_UNKNOWN) { /* a retry never takes a second ticket */
        end = dgraft_caller_retry(caller, argv[1], strlen(argv[1]), &result);
    }
    if (end != DGRAFT_REPLICA_DONE) {
        fprintf(stderr, "%s\n", result.why);
    } else if (result.reply != NULL) {
        printf("%s\n", (const char *)result.reply);
    } else {
        printf("%.*s\n", (int)result.size, (const char *)result.bytes);
    }
    free(result.reply);
    dgraft_caller_close(caller);
    return end == DGRAFT_REPLICA_DONE ? 0 : 1;
}
