/* Follows tickets.c, and adds a line to OUTPUT for each ticket: exactly once, whenever it or a member is killed.
 *
 *     ./tickets_watch OUTPUT PROGRESS 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 cluster.key
 *
 * The file PROGRESS has the cursor, and the length that OUTPUT had there. A start truncates OUTPUT to that length. With
 * a database, write the cursor in the output's transaction instead. */
#include <dgraft/caller.h>

#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct progress {
    struct dgraft_feed_cursor cursor;
    int64_t output_bytes;
};

static bool print_ticket(void *output, const struct dgraft_feed_event *event)
{
    fprintf(output, "ticket %.*s\n", (int)event->size, (const char *)event->data);
    return true;
}

/* The output is synced first, so that the stored cursor is never ahead of it. */
static void store_progress(FILE *output, int file, struct dgraft_feed_cursor cursor)
{
    if (fflush(output) != 0 || ferror(output) || fsync(fileno(output)) != 0) {
        err(1, "cannot write the output");
    }

    const struct progress progress = {cursor, lseek(fileno(output), 0, SEEK_END)};
    if (pwrite(file, &progress, sizeof progress, 0) != sizeof progress || fsync(file) != 0) {
        err(1, "cannot store the cursor");
    }
}

static void follow_tickets(struct dgraft_caller *caller, struct dgraft_feed_cursor cursor, FILE *output, int file)
{
    for (;;) {
        struct dgraft_replica_result result;
        enum dgraft_replica_end end;
        if (cursor.cluster != 0) {
            end = dgraft_caller_follow(caller, "ticket", &cursor, print_ticket, output, &result);
        } else if ((end = dgraft_caller_query_at(caller, "", 0, &result, &cursor)) == DGRAFT_REPLICA_DONE) {
            fprintf(output, "count %s\n", (const char *)result.reply);
            free(result.reply);
        }

        if (end == DGRAFT_REPLICA_DONE) {
            store_progress(output, file, cursor);
        } else if (result.cause == DGRAFT_CALLER_GAP) {
            cursor = (struct dgraft_feed_cursor){0, 0};
        } else if (result.cause != DGRAFT_CALLER_NOT_YET && result.cause != DGRAFT_CALLER_UNAVAILABLE) {
            errx(1, "%s", result.why);
        }
    }
}

int main(int argc, char **argv)
{
    if (argc < 4) {
        errx(1, "usage: tickets_watch OUTPUT PROGRESS SERVERS [KEY_FILE]");
    }

    struct progress progress = {{0, 0}, 0};
    const int file = open(argv[2], O_RDWR | O_CREAT, 0666);
    if (file < 0 || read(file, &progress, sizeof progress) < 0) {
        err(1, "%s", argv[2]);
    }
    FILE *output = fopen(argv[1], "a");
    if (output == NULL || ftruncate(fileno(output), progress.output_bytes) != 0) {
        err(1, "%s", argv[1]);
    }

    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.servers = argv[3], .key_file = argv[4], .program = "tickets"};
    struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
    if (caller == NULL) {
        errx(1, "%s", why);
    }
    follow_tickets(caller, progress.cursor, output, file);
}
