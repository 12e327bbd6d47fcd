/* A member that counts callers' commands (messages.h).
 *
 *     caller_service directory=D [id=N members=LIST key=FILE program=NAME election=MS admin=2 commit=FILE
 *                                 without=accept,query version=N nap=MS listen=ADDRESS]
 *
 * It answers each line of its input with one line:
 *
 *     status      LEADER TERM
 *     tally       TOTAL FAULTS, by a linearizable read
 *     waiting     how many postponed questions it keeps
 *     refused     how many frames it has refused
 *     transfer N  the end of that call
 *     upgrade     the same for an upgrade to version 2
 *     hold        END TOTAL REPLY_SIZE of its own command "hold 1000", which has half a second
 *     retry       the same for a retry of that */
#include "messages.h"

#include <dgraft/replica.h>
#include <inttypes.h>

static struct state {
    struct tally tally;
    uint64_t added[WORKERS_MAX];
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
} state;

static const char *state_path;
static unsigned query_ms; /* how long the question "nap" takes */

static bool is_whole(const void *message, size_t size)
{
    const size_t text_bytes = strnlen(message, size);
    return text_bytes < size && has_pattern(message, text_bytes + 1, size);
}

static const char *check_command(void *unused, const void *command, size_t size, unsigned version)
{
    (void)unused, (void)version;
    if (!is_whole(command, size)) {
        return "the command is damaged";
    }
    if (begins_with(command, "add ")) {
        return number_after(command, "add ") < WORKERS_MAX ? NULL : "there is no such worker";
    }
    return begins_with(command, "echo ") || begins_with(command, "hold ") ? NULL : "there is no such command";
}

static void reply_pattern(size_t size)
{
    uint8_t *bytes = make_pattern(size);
    dgraft_replica_reply(bytes, size);
    free(bytes);
}

static void wait_while_held(void)
{
    FILE *held = fopen("held", "w");
    CHECK(held != NULL && fclose(held) == 0, "cannot make a file");
    AWAIT(access("hold", F_OK) != 0);
}

static size_t apply(void *unused, const void *command, size_t size, void *result)
{
    const char *text = command;
    if (check_command(unused, command, size, 1) != NULL) {
        state.tally.faults++;
    } else if (begins_with(text, "add ")) {
        text += strlen("add ");
        const uint64_t worker = take_number(&text);
        state.tally.faults += take_number(&text) != ++state.added[worker];
    } else {
        if (begins_with(text, "hold ")) {
            wait_while_held();
        }
        reply_pattern(number_after(text, "echo "));
    }
    state.tally.total++;
    memcpy(result, &state.tally, sizeof state.tally);
    return sizeof state.tally;
}

static void answer_question(void *unused, const void *question, size_t size)
{
    (void)unused;
    if (!is_whole(question, size)) {
        return;
    }
    if (begins_with(question, "echo ")) {
        reply_pattern(number_after(question, "echo "));
        return;
    }
    if (begins_with(question, "await ")) {
        const char *text = (const char *)question + strlen("await ");
        const uint64_t added = state.added[take_number(&text) % WORKERS_MAX];
        if (added < take_number(&text)) {
            dgraft_replica_postpone();
        }
        return;
    }
    if (begins_with(question, "slow")) {
        nap_ms(2000);
    } else if (begins_with(question, "nap")) {
        nap_ms(query_ms);
        return;
    } else if (!begins_with(question, "total")) {
        dgraft_replica_reply("ignored", 7);
        dgraft_replica_refuse("there is no such question");
    }
    dgraft_replica_reply(&state.tally, sizeof state.tally);
}

static bool is_empty(void *unused)
{
    (void)unused;
    return state.tally.total == 0;
}

/* The tests kill processes, but cut no power: a rename is enough. */
static void commit(void *unused, const void *bookmark)
{
    char path[200];
    (void)unused;
    (void)snprintf(path, sizeof path, "%s.new", state_path);
    memcpy(state.bookmark, bookmark, sizeof state.bookmark);
    FILE *file = fopen(path, "w");
    CHECK(file != NULL && fwrite(&state, sizeof state, 1, file) == 1 && fclose(file) == 0, "cannot write %s", path);
    CHECK(rename(path, state_path) == 0, "cannot rename %s", path);
}

static void read_state(void)
{
    FILE *file = fopen(state_path, "r");
    CHECK(file == NULL || (fread(&state, sizeof state, 1, file) == 1 && fclose(file) == 0), "cannot read the state");
}

static void print_line(void *unused, const char *line)
{
    (void)unused;
    (void)fprintf(stderr, "%s\n", line);
}

static void copy_tally(void *unused, void *tally)
{
    (void)unused;
    memcpy(tally, &state.tally, sizeof state.tally);
}

static void print_status(struct dgraft_replica *replica)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    (void)printf("%u %" PRIu64 "\n", status.leader, status.term);
}

/* Prints the sum of a metric's samples. `start` is a newline, the metric's name and a brace. */
static void print_metric(struct dgraft_replica *replica, const char *start)
{
    static char text[65536];
    uint64_t sum = 0;
    (void)dgraft_replica_metrics(replica, text, sizeof text);
    CHECK(strstr(text, start) != NULL, "the metric is missing");

    for (const char *sample = strstr(text, start); sample != NULL; sample = strstr(sample + 1, start)) {
        sum += number_after(strchr(sample, ' '), " ");
    }
    (void)printf("%" PRIu64 "\n", sum);
}

static void serve_line(struct dgraft_replica *replica, const char *line)
{
    static const char own[] = "hold 1000";
    static struct dgraft_replica_result result;
    struct tally tally;
    if (begins_with(line, "status")) {
        print_status(replica);
    } else if (begins_with(line, "waiting")) {
        print_metric(replica, "\ndgraft_caller_questions_waiting{");
    } else if (begins_with(line, "refused")) {
        print_metric(replica, "\ndgraft_refused_frames_total{");
    } else if (begins_with(line, "tally")) {
        CHECK(dgraft_replica_read(replica, copy_tally, &tally, NULL, 100000) == DGRAFT_REPLICA_DONE, "cannot read");
        (void)printf("%" PRIu64 " %" PRIu64 "\n", tally.total, tally.faults);
    } else if (begins_with(line, "transfer ")) {
        (void)printf("%d\n", dgraft_replica_transfer(replica, (unsigned)number_after(line, "transfer "), NULL, 0));
    } else if (begins_with(line, "upgrade")) {
        (void)printf("%d\n", dgraft_replica_upgrade(replica, 2, NULL, 0));
    } else {
        const enum dgraft_replica_end end = begins_with(line, "hold")
                                                ? dgraft_replica_submit(replica, own, sizeof own, &result, 500)
                                                : dgraft_replica_retry(replica, own, sizeof own, &result, 100000);
        memcpy(&tally, result.bytes, sizeof tally);
        (void)printf("%d %" PRIu64 " %zu\n", end, tally.total, result.reply_size);
    }
}

int main(int count, char **arguments)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    char line[TEXT_BYTES_MAX];
    struct dgraft_replica_options options = {.directory = option_of(arguments, "directory"),
                                             .members = option_of(arguments, "members"),
                                             .id = number_option_of(arguments, "id"),
                                             .listen = option_of(arguments, "listen"),
                                             .apply = apply,
                                             .log = print_line,
                                             .key_file = option_of(arguments, "key"),
                                             .program = option_of(arguments, "program"),
                                             .election_timeout_ms = number_option_of(arguments, "election"),
                                             .admin = (enum dgraft_replica_admin)number_option_of(arguments, "admin")};
    CHECK(count > 1, "see caller_service.c for the arguments");
    const char *without = option_of(arguments, "without");
    options.accept = without != NULL && strstr(without, "accept") != NULL ? NULL : check_command;
    options.query = without != NULL && strstr(without, "query") != NULL ? NULL : answer_question;
    options.version = number_option_of(arguments, "version");
    query_ms = number_option_of(arguments, "nap");
    state_path = option_of(arguments, "commit");
    if (state_path != NULL) {
        read_state();
        options.commit = commit;
        options.is_empty = is_empty;
        options.bookmark = state.bookmark;
    }
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    CHECK(replica != NULL, "%s", why);
    while (fgets(line, sizeof line, stdin) != NULL) {
        serve_line(replica, line);
        (void)fflush(stdout);
    }
    dgraft_replica_close(replica);
    return 0;
}
