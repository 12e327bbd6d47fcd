/* What dgraft/replica.h promises to programs with many threads: calls beside dgraft_replica_close, and crowds of
 * them. */
#include "node/replica/calls/replica_call.h"
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/replica.h>
#include <dgraft/transport.h>

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ROUNDS = 4, THREADS = 4, CROWD = 500, CROWD_FILES = 300, IDLE_FILES = 30, HASTY = 100, SLOW = 200 };

static char base[] = "replica_rules-XXXXXX";

static atomic_bool names_silent;
static atomic_int inside; /* how many of the program's functions run */
static atomic_int lines;
static atomic_uint apply_ms; /* how long each command takes */

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size, (void)result;
    nap_ms(atomic_load(&apply_ms));
    ++*(unsigned long *)state;
    return 0;
}

static struct dgraft_replica *must_open(struct dgraft_replica_options *options)
{
    struct dgraft_replica *replica = must_open_replica(options);
    CHECK(dgraft_replica_submit(replica, "", 0, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "the first command");
    return replica;
}

static void *ask_until_closed(void *replica)
{
    struct dgraft_replica_status status;
    do {
        dgraft_replica_get_status(replica, &status);
    } while (status.members == 1);
    CHECK(!status.healthy && strstr(status.why, "closed") != NULL, "%s", status.why);
    return NULL;
}

static void *submit_until_closed(void *replica)
{
    while (dgraft_replica_submit(replica, "", 0, NULL, 0) != DGRAFT_REPLICA_NOT_DONE) {
    }
    return NULL;
}

static void *close_too(void *replica)
{
    dgraft_replica_close(replica);
    return NULL;
}

/* A thread may enter a function before dgraft_replica_close returns, and go on there only afterwards. The calls of
 * these threads do: they end when they find the replica closed. */
static void close_beside_calls(struct dgraft_replica_options *options)
{
    static void *(*const work[THREADS])(void *) = {ask_until_closed, submit_until_closed, ask_until_closed,
                                                   submit_until_closed};
    pthread_t threads[THREADS + 1];
    for (int round = 0; round < ROUNDS; round++) {
        struct dgraft_replica *replica = must_open(options);
        for (int i = 0; i < THREADS; i++) {
            CHECK(pthread_create(&threads[i], NULL, work[i], replica) == 0, "thread");
        }
        nap_ms(5);
        CHECK(pthread_create(&threads[THREADS], NULL, close_too, replica) == 0, "thread");
        dgraft_replica_close(replica);
        for (int i = 0; i <= THREADS; i++) {
            (void)pthread_join(threads[i], NULL);
        }
    }
}

/* A hasty call ends as UNKNOWN on any machine: its caller looks at the deadline only when the command is being written,
 * and that write lasts until the call has returned. The exception is one that the member refuses as too late. */
static atomic_uint hasty_call;    /* the number of the one under way; 0: none */
static atomic_uint hasty_written; /* the number of the last one whose write has begun */

static size_t hasty_command(unsigned number, char command[32])
{
    return (size_t)snprintf(command, 32, "hasty call %u.", number);
}

static void hold_hasty_write(const struct iovec *piece)
{
    char command[32];
    const unsigned number = atomic_load(&hasty_call);
    if (number != 0 && memmem(piece->iov_base, piece->iov_len, command, hasty_command(number, command)) != NULL) {
        atomic_store(&hasty_written, number);
        AWAIT(atomic_load(&hasty_call) != number);
    }
}

enum command_state __real_dgraft_calls_wait(struct call *call);
enum command_state __wrap_dgraft_calls_wait(struct call *call);

enum command_state __wrap_dgraft_calls_wait(struct call *call)
{
    AWAIT(atomic_load(&hasty_written) >= atomic_load(&hasty_call) ||
          atomic_load(&call->command.state) == COMMAND_ENDED);
    return __real_dgraft_calls_wait(call);
}

static void apply_nothing(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    (void)leader;
    atomic_store((atomic_int *)context, status == DGRAFT_OK ? 1 : -1);
}

/* Returns how many sessions the log of a directory opens. */
static uint64_t sessions_opened(const char *directory)
{
    static struct dgraft_driver_status status;
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine = {.apply = apply_nothing}};
    atomic_int ready = -1;
    struct dgraft_node *node = must_open_node(&options);
    while (atomic_load(&ready) != 1) {
        struct dgraft_read read = {.context = &ready, .ready = read_ready};
        atomic_store(&ready, 0);
        CHECK(dgraft_node_read(node, &read) == DGRAFT_OK, "read");
        AWAIT(atomic_load(&ready) != 0);
    }
    dgraft_node_status(node, &status);
    dgraft_node_close(node);
    return status.sessions.opened;
}

/* Calls whose time is too short leave their sessions to the next ones. Otherwise each would cost the cluster a session,
 * and the more calls are late, the more work there would be. */
static void haste(struct dgraft_replica_options *options)
{
    struct dgraft_replica *replica = must_open(options);
    for (unsigned number = 1, unknown = 0; unknown < 3 * HASTY; number++) {
        char command[32];
        CHECK(number <= 30 * HASTY, "only %u calls were written", unknown);
        atomic_store(&hasty_call, number);
        const enum dgraft_replica_end end =
            dgraft_replica_submit(replica, command, hasty_command(number, command), NULL, 1);
        const bool was_written = atomic_load(&hasty_written) == number;
        CHECK(end == (was_written ? DGRAFT_REPLICA_UNKNOWN : DGRAFT_REPLICA_NOT_DONE), "call %u ended as %d", number,
              (int)end);
        unknown += was_written;
    }
    atomic_store(&hasty_call, 0);
    dgraft_replica_close(replica);
    const uint64_t opened = sessions_opened(options->directory);
    (void)printf("%d calls of unknown end, %u sessions\n", 3 * HASTY, (unsigned)opened);
    CHECK(opened < HASTY, "they took %u sessions", (unsigned)opened);
}

/* A thread that is cancelled while it waits leaves nothing behind that the others would wait for. */
static void cancel_calls(struct dgraft_replica_options *options)
{
    struct dgraft_replica_result result;
    struct dgraft_replica *replica = must_open(options);
    atomic_store(&apply_ms, 5);
    for (int i = 0; i < 20; i++) {
        pthread_t thread;
        CHECK(pthread_create(&thread, NULL, submit_until_closed, replica) == 0, "thread");
        nap_ms(3);
        CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, NULL) == 0, "thread");
    }
    atomic_store(&apply_ms, 0);
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(replica);
}

static struct dgraft_replica *interrupted;
static struct dgraft_replica_status in_handler;
static pthread_t caller;
static atomic_bool interrupts;

static void close_in_handler(int signal)
{
    (void)signal;
    if (atomic_load(&interrupts)) {
        dgraft_replica_close(interrupted);
        dgraft_replica_get_status(interrupted, &in_handler);
        atomic_store(&interrupts, false);
    }
}

/* The signal is repeated, because the thread sanitizer may put off a handler until the thread wakes. */
static size_t interrupt_caller(void *state, const void *command, size_t size, void *result)
{
    AWAIT(!atomic_load(&interrupts) || pthread_kill(caller, SIGUSR1) != 0);
    return apply(state, command, size, result);
}

/* A signal handler interrupts a call, and makes others that would wait for it. */
static void call_in_handler(struct dgraft_replica_options options)
{
    const struct sigaction action = {.sa_handler = close_in_handler};
    struct dgraft_replica_result result;
    caller = pthread_self();
    options.apply = interrupt_caller;
    interrupted = must_open(&options);
    CHECK(sigaction(SIGUSR1, &action, NULL) == 0, "handler");
    atomic_store(&interrupts, true);
    CHECK(dgraft_replica_submit(interrupted, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    CHECK(strstr(in_handler.why, "signal handler") != NULL, "'%s'", in_handler.why);
    CHECK(dgraft_replica_submit(interrupted, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(interrupted);
}

static atomic_bool no_threads;

int __real_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument);

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument)
{
    return atomic_load(&no_threads) ? EAGAIN : __real_pthread_create(thread, attributes, run, argument);
}

/* A process that may start no more threads, or open no more files, is told which limit to raise. */
static void reach_limits(const struct dgraft_replica_options *options)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    struct rlimit files;
    atomic_store(&no_threads, true);
    CHECK(dgraft_replica_open(options, why, sizeof why) == NULL && strstr(why, "ulimit -u") != NULL, "%s", why);
    atomic_store(&no_threads, false);
    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0, "limit");
    const struct rlimit none = {.rlim_cur = 0, .rlim_max = files.rlim_max};
    CHECK(setrlimit(RLIMIT_NOFILE, &none) == 0, "limit");
    CHECK(dgraft_replica_open(options, why, sizeof why) == NULL && strstr(why, "ulimit -n") != NULL, "%s", why);
    CHECK(setrlimit(RLIMIT_NOFILE, &files) == 0, "limit");
}

/* A program that does not look whether the replica was opened is told so. */
static void use_none(void)
{
    struct dgraft_replica_result result = {.session = 1, .sequence = 1};
    struct dgraft_replica_status status;
    CHECK(dgraft_replica_retry(NULL, "", 0, &result, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", result.why);
    CHECK(dgraft_replica_read(NULL, NULL, NULL, &result, 0) == DGRAFT_REPLICA_NOT_DONE, "%s", result.why);
    CHECK(dgraft_replica_submit(NULL, "", 0, &result, 0) == DGRAFT_REPLICA_NOT_DONE, "%s", result.why);
    CHECK(strstr(result.why, "dgraft_replica_open") != NULL, "%s", result.why);
    dgraft_replica_get_status(NULL, &status);
    CHECK(!status.healthy && strcmp(status.why, result.why) == 0, "%s", status.why);
    dgraft_replica_close(NULL);
}

/* A read without a function waits until the state is up to date. */
static void wait_only(struct dgraft_replica_options *options)
{
    struct dgraft_replica *replica = must_open(options);
    CHECK(dgraft_replica_read(replica, NULL, NULL, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "a read without `look`");
    dgraft_replica_close(replica);
}

/* A program that calls dgraft_replica_retry as long as it returns UNKNOWN comes to an end. */
static void retry_in_vain(struct dgraft_replica_options *options)
{
    struct dgraft_replica_result result = {.session = 1, .sequence = 1}; /* as if its session had ended */
    struct dgraft_replica *replica = must_open(options);
    for (int i = 0; i < 2; i++) {
        CHECK(dgraft_replica_retry(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_GIVEN_UP, "%s", result.why);
        CHECK(strstr(result.why, "look at the state") != NULL, "%s", result.why);
    }
    dgraft_replica_close(replica);
    CHECK(dgraft_replica_retry(replica, "", 0, &result, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", result.why);
}

/* Returns the exit code of a child, which must end by itself. */
static int wait_for_child(pid_t child)
{
    int status = 0;
    CHECK(waitpid(child, &status, 0) == child && WIFEXITED(status), "the child crashed");
    return WEXITSTATUS(status);
}

/* In a child every call says at once that the replica is not there. */
static void call_in_child(struct dgraft_replica_options *options)
{
    struct dgraft_replica_result result = {.session = 1, .sequence = 1};
    struct dgraft_replica_status status;
    struct dgraft_replica *replica = must_open(options);
    (void)fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        dgraft_replica_get_status(replica, &status);
        CHECK(!status.healthy && strstr(status.why, "fork") != NULL, "%s", status.why);
        CHECK(dgraft_replica_retry(replica, "", 0, &result, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", result.why);
        CHECK(dgraft_replica_read(replica, NULL, NULL, &result, 0) == DGRAFT_REPLICA_NOT_DONE, "%s", result.why);
        CHECK(dgraft_replica_submit(replica, "", 0, &result, 0) == DGRAFT_REPLICA_NOT_DONE, "%s", result.why);
        CHECK(strstr(result.why, "fork") != NULL, "%s", result.why);
        dgraft_replica_close(replica);
        _exit(0);
    }
    CHECK(wait_for_child(child) == 0, "in a child");
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(replica);
}

static void *open_in_vain(void *options)
{
    CHECK(dgraft_replica_open(options, NULL, 0) == NULL, "a first start without the others");
    return NULL;
}

static struct dgraft_transport *must_listen(const char *address)
{
    char why[256] = "";
    struct dgraft_transport *socket = NULL;
    CHECK(dgraft_udp_open(&(struct dgraft_udp_options){.listen = address}, &socket, why, sizeof why) == DGRAFT_OK, "%s",
          why);
    return socket;
}

/* A child made during the first start, which waits for the other members, does not keep the member's port. */
static void fork_at_first_start(void)
{
    char list[256];
    char directory[64];
    char byte = 0;
    int cancel = 0;
    int ends[2];
    pthread_t thread;
    struct dgraft_members members;
    own_members(list);
    CHECK(dgraft_members_parse(list, &members, NULL, 0) == DGRAFT_OK, "%s", list);
    struct dgraft_transport *second = must_listen(members.items[1].address);
    (void)snprintf(directory, sizeof directory, "%s/first", base);
    struct dgraft_replica_options options = {
        .directory = directory, .members = list, .apply = apply, .cancel_start = &cancel};
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && pthread_create(&thread, NULL, open_in_vain, &options) == 0,
          "thread");
    CHECK(poll(&(struct pollfd){.fd = second->ops->descriptor(second), .events = POLLIN}, 1, PATIENCE_MS) == 1,
          "it does not ask the second member");
    const pid_t child = fork();
    if (child == 0) { /* says that it runs, and lives until the parent closes its end */
        (void)close(ends[1]);
        _exit(write(ends[0], &byte, 1) != 1 || read(ends[0], &byte, 1) != 0);
    }
    CHECK(read(ends[1], &byte, 1) == 1, "child");
    __atomic_store_n(&cancel, 1, __ATOMIC_RELAXED);
    (void)pthread_join(thread, NULL);
    struct dgraft_transport *first = must_listen(members.items[0].address);
    first->ops->close(first);
    second->ops->close(second);
    (void)close(ends[1]);
    CHECK(wait_for_child(child) == 0, "child");
    (void)close(ends[0]);
}

/* Three members in this process. */
struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    unsigned long count;
    char directory[64];
    char list[256];
};

static void *open_one(void *context)
{
    struct member *member = context;
    member->replica = must_open(&member->options);
    return NULL;
}

static void open_three(struct member members[MEMBERS], const char *name, const char list[256])
{
    for (int i = 0; i < MEMBERS; i++) {
        members[i] = (struct member){.count = 0};
        memcpy(members[i].list, list, sizeof members[i].list);
        (void)snprintf(members[i].directory, sizeof members[i].directory, "%s/%s-%d", base, name, i + 1);
        members[i].options = (struct dgraft_replica_options){.directory = members[i].directory,
                                                             .members = members[i].list,
                                                             .id = (unsigned)i + 1,
                                                             .state = &members[i].count,
                                                             .apply = apply};
    }
    open_together(open_one, members, MEMBERS, sizeof *members);
}

static void close_three(const struct member members[MEMBERS])
{
    for (int i = 0; i < MEMBERS; i++) {
        dgraft_replica_close(members[i].replica);
    }
}

static struct dgraft_replica *follower(const struct member members[MEMBERS])
{
    struct dgraft_replica_status status;
    AWAIT((dgraft_replica_get_status(members[0].replica, &status), status.leader != 0));
    return members[status.leader % MEMBERS].replica;
}

static int files(void)
{
    int count = 0;
    DIR *directory = opendir("/proc/self/fd");
    CHECK(directory != NULL, "/proc/self/fd");
    while (readdir(directory) != NULL) {
        count++;
    }
    (void)closedir(directory);
    return count;
}

static atomic_int crowd_left;

static void *submit_one(void *replica)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    atomic_fetch_sub(&crowd_left, 1);
    return NULL;
}

/* Many threads of a follower submit at once: the program can still open files, meanwhile and afterwards. */
static void crowd(void)
{
    static struct member members[MEMBERS];
    static pthread_t threads[CROWD];
    char list[256];
    own_members(list);
    open_three(members, "crowd", list);
    struct dgraft_replica *replica = follower(members);
    const int before = files();
    int most = before;
    atomic_store(&apply_ms, 1);
    atomic_store(&crowd_left, CROWD);
    for (int i = 0; i < CROWD; i++) {
        CHECK(pthread_create(&threads[i], NULL, submit_one, replica) == 0, "thread");
    }
    while (atomic_load(&crowd_left) > 0) {
        const int now = files();
        most = now > most ? now : most;
        nap_ms(2);
    }
    for (int i = 0; i < CROWD; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    atomic_store(&apply_ms, 0);
    const int after = files();
    (void)printf("files: %d before, at most %d, %d afterwards\n", before, most, after);
    CHECK(most - before < CROWD_FILES, "%d threads opened %d files", CROWD, most - before);
    CHECK(after - before < IDLE_FILES, "%d files stay open", after - before);
    close_three(members);
}

static atomic_bool looking;

static bool status_says(struct dgraft_replica *replica, const char *words)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    return !status.healthy && strstr(status.why, words) != NULL;
}

static bool is_healthy(struct dgraft_replica *replica)
{
    return !status_says(replica, "");
}

static void look(void *state, void *argument)
{
    (void)state, (void)argument;
    while (atomic_load(&looking)) {
        nap_ms(1);
    }
}

static void *look_long(void *replica)
{
    CHECK(dgraft_replica_read(replica, look, NULL, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "read");
    return NULL;
}

/* A replica is not healthy while one of the program's functions hangs, nor while `apply` is too slow for the
 * commands. */
static void keep_waiting(struct dgraft_replica_options *options)
{
    static pthread_t threads[SLOW];
    struct dgraft_replica_result result;
    struct dgraft_replica *replica = must_open(options);
    AWAIT(is_healthy(replica));
    atomic_store(&looking, true);
    CHECK(pthread_create(&threads[0], NULL, look_long, replica) == 0, "thread");
    AWAIT(status_says(replica, "has been running"));
    atomic_store(&looking, false);
    (void)pthread_join(threads[0], NULL);
    atomic_store(&apply_ms, 100); /* of which 200 wait for seconds, however slowly the threads start */
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    atomic_store(&crowd_left, SLOW);
    for (int i = 0; i < SLOW; i++) {
        CHECK(pthread_create(&threads[i], NULL, submit_one, replica) == 0, "thread");
    }
    while (is_healthy(replica)) {
        CHECK(atomic_load(&crowd_left) > 0, "it was healthy all the time");
        nap_ms(10);
    }
    atomic_store(&apply_ms, 0);
    for (int i = 0; i < SLOW; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    AWAIT(is_healthy(replica));
    dgraft_replica_close(replica);
}

static size_t count_calls_in_apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    CHECK(atomic_fetch_add(&inside, 1) == 0, "apply runs while log runs");
    nap_ms(1);
    atomic_fetch_sub(&inside, 1);
    return 0;
}

static void count_calls_in_log(void *state, const char *line)
{
    (void)state;
    CHECK(atomic_fetch_add(&inside, 1) == 0, "log runs while apply runs: %s", line);
    nap_ms(10);
    atomic_fetch_sub(&inside, 1);
    atomic_fetch_add(&lines, 1);
}

/* The program's functions are called one at a time, also while a replica is opened that has something to log. */
static void one_at_a_time(void)
{
    static struct member members[MEMBERS];
    char shorter[256];
    char list[256];
    own_members(list);
    open_three(members, "one", list);
    dgraft_replica_close(members[0].replica);
    for (int i = 0; i < 200; i++) {
        CHECK(dgraft_replica_submit(members[1].replica, "", 0, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "submit");
    }
    (void)snprintf(shorter, sizeof shorter, "%s", members[0].list);
    *strrchr(shorter, ',') = 0; /* member 3 is missing */
    members[0].options.members = shorter;
    members[0].options.apply = count_calls_in_apply;
    members[0].options.log = count_calls_in_log;
    for (int i = 0; i < 3; i++) {
        (void)open_one(&members[0]);
        dgraft_replica_close(members[0].replica);
    }
    CHECK(atomic_load(&lines) > 0, "nothing was logged");
    dgraft_replica_close(members[1].replica);
    dgraft_replica_close(members[2].replica);
}

static atomic_bool disk_full;
static atomic_bool disk_nearly_full; /* no room for another segment, which is first filled with zeros */
static atomic_int ends;              /* how often the log said that the disk has room again */
static atomic_int troubles;
static atomic_long large_write_at; /* the offset of the last large batch in its segment */

ssize_t __real_pwritev(int file, const struct iovec *pieces, int count, off_t offset);
ssize_t __wrap_pwritev(int file, const struct iovec *pieces, int count, off_t offset);

ssize_t __wrap_pwritev(int file, const struct iovec *pieces, int count, off_t offset)
{
    const bool fills = pieces[0].iov_len >= 4096 && *(const char *)pieces[0].iov_base == 0;
    if (atomic_load(&disk_full) || (fills && atomic_load(&disk_nearly_full))) {
        errno = ENOSPC;
        return -1;
    }
    size_t bytes = 0;
    for (int i = 0; i < count; i++) {
        bytes += pieces[i].iov_len;
        hold_hasty_write(&pieces[i]);
    }
    if (!fills && bytes >= DGRAFT_REPLICA_COMMAND_BYTES_MAX) {
        atomic_store(&large_write_at, offset);
    }
    return __real_pwritev(file, pieces, count, offset);
}

int __real_fallocate(int file, int mode, off_t offset, off_t bytes);
int __wrap_fallocate(int file, int mode, off_t offset, off_t bytes);

int __wrap_fallocate(int file, int mode, off_t offset, off_t bytes)
{
    if (atomic_load(&disk_full) || atomic_load(&disk_nearly_full)) {
        errno = ENOSPC;
        return -1;
    }
    return __real_fallocate(file, mode, offset, bytes);
}

static void hear_end(void *state, const char *line)
{
    (void)state;
    (void)printf("log: %s\n", line);
    atomic_fetch_add(&troubles, strstr(line, "nearly full") != NULL);
    atomic_fetch_add(&ends, strstr(line, "has resumed") != NULL || strstr(line, "has enough space") != NULL);
}

static void end_on_full_disk(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)result;
    CHECK(end != DGRAFT_REPLICA_DONE || !atomic_load(&disk_full), "done without a disk");
}

static bool has_recovered(struct dgraft_replica *replica)
{
    if (is_healthy(replica)) {
        return true;
    }
    CHECK(!status_says(replica, "very slow"), "it blames the disk's speed");
    return false;
}

/* An only member whose disk was full goes on when there is room. Its status names no other fault meanwhile. A program
 * that hears of the trouble hears of its end, too. */
static void run_full(struct dgraft_replica_options *options)
{
    static char large[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    memset(large, 'x', sizeof large); /* zeros would look like a segment that is being filled */
    options->log = hear_end;
    struct dgraft_replica *replica = must_open(options);
    for (int i = 0; i < 6; i++) { /* only a log that has grown has a reserve, and warns before it is full */
        CHECK(dgraft_replica_submit(replica, large, sizeof large, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
              "not done");
    }
    atomic_store(&disk_full, true);
    const struct dgraft_replica_call call = {.done = end_on_full_disk, .timeout_ms = PATIENCE_MS};
    CHECK(dgraft_replica_submit_async(replica, "", 0, &call) == DGRAFT_REPLICA_STARTED, "not started");
    AWAIT(status_says(replica, "has halted"));
    nap_ms(2000); /* it has been open for longer than a start takes */
    atomic_store(&disk_full, false);
    AWAIT(has_recovered(replica));
    AWAIT(atomic_load(&ends) >= 1);
    atomic_store(&troubles, 0);
    atomic_store(&large_write_at, 0);
    atomic_store(&disk_nearly_full, true);
    long before;
    do { /* until the log has begun the last segment that there was room for */
        before = atomic_load(&large_write_at);
        CHECK(dgraft_replica_submit(replica, large, sizeof large, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
              "there is room yet");
    } while (atomic_load(&large_write_at) > before && atomic_load(&troubles) == 0);
    AWAIT(atomic_load(&troubles) > 0);
    atomic_store(&disk_nearly_full, false);
    AWAIT(atomic_load(&ends) >= 2);
    dgraft_replica_close(replica);
    options->log = NULL;
}

/* The name server: "own" is this process's address. A silent one does not answer. Numbers need none. */
int getaddrinfo(const char *restrict host, const char *restrict port, const struct addrinfo *restrict hints,
                struct addrinfo **restrict found)
{
    const bool name = strcmp(host, "own") == 0;
    if (name && (hints->ai_flags & AI_NUMERICHOST) != 0) {
        return EAI_NONAME;
    }
    while (name && atomic_load(&names_silent)) {
        nap_ms(1);
    }
    char own[OWN_ADDRESS_BYTES];
    struct sockaddr_in *address = calloc(1, sizeof *address);
    struct addrinfo *info = calloc(1, sizeof *info);
    CHECK(address != NULL && info != NULL, "memory");
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)strtoul(port, NULL, 10))};
    CHECK(inet_pton(AF_INET, name ? own_host(own) : host, &address->sin_addr) == 1, "%s is no number", host);
    *info = (struct addrinfo){.ai_family = AF_INET, .ai_addrlen = sizeof *address, .ai_addr = (void *)address};
    *found = info;
    return 0;
}

void freeaddrinfo(struct addrinfo *info)
{
    free(info->ai_addr);
    free(info);
}

/* Members that have names do not need the name server while they run. */
static void names(void)
{
    static struct member members[MEMBERS];
    struct dgraft_replica_result result;
    char list[256] = "1=own:7001,2=own:7002,3=own:7003";
    open_three(members, "names", list);
    struct dgraft_replica *replica = follower(members);
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    atomic_store(&names_silent, true);
    CHECK(dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    atomic_store(&names_silent, false);
    close_three(members);
}

int main(void)
{
    char directory[64];
    unsigned long count = 0;
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/alone", base);
    struct dgraft_replica_options options = {.directory = directory, .state = &count, .apply = apply};
    close_beside_calls(&options);
    cancel_calls(&options);
    call_in_handler(options);
    reach_limits(&options);
    wait_only(&options);
    retry_in_vain(&options);
    use_none();
    call_in_child(&options);
    fork_at_first_start();
    haste(&options);
    keep_waiting(&options);
    run_full(&options);
    crowd();
    one_at_a_time();
    names();
    temp_directory_remove(base);
    return 0;
}
