/* list_member DIRECTORY ID MEMBERS WORDS [off]: a member of the program "list" on replica.h, whose state is a text. It
 * appends each of the letters in WORDS by a command of its own, prints "state: TEXT.", and runs until it is killed.
 * VERSION in the environment is the version that it understands; letters that are applied in version 2 become capitals. */
#include <dgraft/replica.h>

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char text[64];

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct dgraft_replica_context context;
    const size_t length = strlen(text);
    (void)state, (void)result;
    if (length + size < sizeof text && dgraft_replica_get_context(&context)) {
        memcpy(text + length, command, size);
        text[length] = (char)(context.version > 1 ? toupper(text[length]) : text[length]);
    }
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    dgraft_replica_write(writer, text, sizeof text);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state;
    return size == sizeof text && memcpy(text, bytes, size) != NULL;
}

static void print(void *state, void *argument)
{
    (void)state, (void)argument;
    (void)printf("state: %s.\n", text);
    (void)fflush(stdout);
}

static void print_line(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

int main(int argc, char **argv)
{
    struct dgraft_replica_result result = {.why = "too few arguments"};
    struct dgraft_replica *replica = NULL;
    const char *version = getenv("VERSION");
    if (argc >= 5) {
        const struct dgraft_replica_options options = {
            .directory = argv[1],
            .id = (unsigned)strtoul(argv[2], NULL, 10),
            .members = argv[3],
            .apply = apply,
            .save = save,
            .load = load,
            .log = print_line,
            .program = "list",
            .version = version != NULL ? (unsigned)strtoul(version, NULL, 10) : 0,
            .admin = argc > 5 ? DGRAFT_REPLICA_ADMIN_OFF : DGRAFT_REPLICA_ADMIN_DEFAULT};
        replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    }
    bool done = replica != NULL;
    for (size_t i = 0; done && argv[4][i] != '\0'; i++) {
        done = dgraft_replica_submit(replica, &argv[4][i], 1, &result, 120000) == DGRAFT_REPLICA_DONE;
    }
    if (done && dgraft_replica_read(replica, print, NULL, &result, 120000) == DGRAFT_REPLICA_DONE) {
        (void)pause();
    }
    (void)fprintf(stderr, "%s\n", result.why);
    return 1;
}
