/* A service of locks that expire, on three processes. Start each in a terminal of its own, and type commands:
 *
 *     raftctl key new cluster.key; export LOCKS_KEY_FILE=cluster.key
 *     ./locks 1        ./locks 2        ./locks 3
 *
 *     acquire NAME MS        takes a lock for MS milliseconds, and prints its fencing number
 *     release NAME FENCE     gives it back
 *     renew NAME FENCE MS    keeps it for longer; this is new in version 2
 *     list                   names the locks that are held; also new in version 2
 *     upgrade, save, status  raise the cluster to version 2, save this member's state, describe this member
 *
 * A fencing number is the log index of the `acquire` command, so each holder has a higher one than the holder before.
 * Send yours with each write to the resource that the lock guards, and let the resource reject a number below the
 * highest that it has seen. Then a holder that was paused beyond its lock's expiry does no harm.
 *
 * `./locks 1 old` is the program as it was in version 1, for trying an upgrade. `./locks --check [DIRECTORY]` tests the
 * program without a cluster. In the environment, LOCKS_MEMBERS gives another list of members. */
#include <dgraft/replica.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_BYTES = 32, LINE_BYTES = 128, HOLD_MS_MAX = 86400000 };

struct lease { /* has no padding, so its bytes can be saved and hashed. All members have the same byte order */
    char name[NAME_BYTES];
    uint64_t fence;
    uint64_t expires_ns;
};

struct lock {
    struct lease lease;
    struct lock *next;
};

struct locks {
    struct lock *held;
    uint64_t last_fence;
};

static struct lock *add_lock(struct locks *locks)
{
    struct lock *lock = calloc(1, sizeof *lock);
    if (lock == NULL) {
        abort(); /* `apply` must not fail on one member and work on the others */
    }
    lock->next = locks->held;
    locks->held = lock;
    return lock;
}

static void drop_expired(struct locks *locks, uint64_t now_ns)
{
    for (struct lock **at = &locks->held, *lock; (lock = *at) != NULL;) {
        if (lock->lease.expires_ns <= now_ns) {
            *at = lock->next;
            free(lock);
        } else {
            at = &lock->next;
        }
    }
}

/* A command, with the lock that it names. */
struct request {
    char verb[16];
    char name[NAME_BYTES];
    uint64_t numbers[2];
    struct lock *lock; /* NULL: it is free */
    uint64_t index;
    uint64_t now_ns;
    unsigned version;
};

static struct request read_request(struct locks *locks, const void *command, size_t size)
{
    struct dgraft_replica_context context;
    char line[LINE_BYTES] = "";
    char numbers[2][24] = {"", ""};
    (void)dgraft_replica_get_context(&context); /* index, time and version are the same on all members */
    struct request request = {.index = context.index, .now_ns = context.time_ns, .version = context.version};
    memcpy(line, command, size < sizeof line ? size : 0);
    (void)sscanf(line, "%15s %31s %23s %23s", request.verb, request.name, numbers[0], numbers[1]);
    request.numbers[0] = strtoull(numbers[0], NULL, 10);
    request.numbers[1] = strtoull(numbers[1], NULL, 10);
    drop_expired(locks, request.now_ns);
    request.lock = locks->held;
    while (request.lock != NULL && strcmp(request.lock->lease.name, request.name) != 0) {
        request.lock = request.lock->next;
    }
    return request;
}

static size_t answer(void *result, const char *text)
{
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%s", text);
}

static uint64_t expiry(const struct request *request, uint64_t ms)
{
    return request->now_ns + (ms < HOLD_MS_MAX ? ms : HOLD_MS_MAX) * 1000000;
}

static size_t acquire(struct locks *locks, const struct request *request, void *result)
{
    if (request->lock != NULL) {
        return answer(result, "busy");
    }
    struct lease *lease = &add_lock(locks)->lease;
    memcpy(lease->name, request->name, NAME_BYTES);
    lease->fence = locks->last_fence = request->index;
    lease->expires_ns = expiry(request, request->numbers[0]);
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, "fence %" PRIu64, lease->fence);
}

static size_t hold_for(const struct request *request, uint64_t ms, void *result)
{
    if (request->lock == NULL || request->lock->lease.fence != request->numbers[0]) {
        return answer(result, "not yours");
    }
    request->lock->lease.expires_ns = expiry(request, ms);
    return answer(result, "ok");
}

static size_t apply_version_1(void *state, const void *command, size_t size, void *result)
{
    const struct request request = read_request(state, command, size);
    if (strcmp(request.verb, "acquire") == 0) {
        return acquire(state, &request, result);
    }
    return strcmp(request.verb, "release") == 0 ? hold_for(&request, 0, result) : answer(result, "unknown command");
}

/* The list may be longer than a result, so it goes into the reply. Its order may differ between the members. */
static size_t list_held(const struct locks *locks, void *result)
{
    for (const struct lock *each = locks->held; each != NULL; each = each->next) {
        dgraft_replica_reply(" ", 1);
        dgraft_replica_reply(each->lease.name, strlen(each->lease.name));
    }
    return answer(result, "held:");
}

/* Until the cluster has version 2, some members may run the old program. So this one must do exactly as they do. */
static size_t apply(void *state, const void *command, size_t size, void *result)
{
    const struct request request = read_request(state, command, size);
    if (request.version >= 2 && strcmp(request.verb, "renew") == 0) {
        return hold_for(&request, request.numbers[1], result);
    }
    if (strcmp(request.verb, "list") == 0 && request.version >= 2) {
        return list_held(state, result);
    }
    return apply_version_1(state, command, size, result);
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    const struct locks *locks = state;
    dgraft_replica_write(writer, &locks->last_fence, sizeof locks->last_fence);
    for (const struct lock *lock = locks->held; lock != NULL; lock = lock->next) {
        dgraft_replica_write(writer, &lock->lease, sizeof lock->lease);
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct locks *locks = state;
    if (size % sizeof(struct lease) != sizeof locks->last_fence) {
        return false;
    }
    drop_expired(locks, UINT64_MAX); /* a member that has fallen behind loads into a state that is in use */
    memcpy(&locks->last_fence, bytes, sizeof locks->last_fence);
    for (size_t at = sizeof locks->last_fence; at < size; at += sizeof(struct lease)) {
        memcpy(&add_lock(locks)->lease, (const char *)bytes + at, sizeof(struct lease));
    }
    return true;
}

/* Adds up the locks' hashes (FNV-1a), because `load` changes their order. */
static uint64_t digest(void *state, unsigned version)
{
    const struct locks *locks = state;
    uint64_t sum = locks->last_fence;
    (void)version;
    for (const struct lock *lock = locks->held; lock != NULL; lock = lock->next) {
        uint64_t hash = UINT64_C(0xcbf29ce484222325);
        for (size_t i = 0; i < sizeof lock->lease; i++) {
            hash = (hash ^ ((const unsigned char *)&lock->lease)[i]) * UINT64_C(0x100000001b3);
        }
        sum += hash;
    }
    return sum;
}

static void say(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

/* Tests the program with the commands in a member's directory, or with commands that it makes up. */
static int check(const struct dgraft_replica_options *options, const struct dgraft_replica_options *old,
                 const char *directory)
{
    enum { COUNT = 10000 };
    static const char *const verbs[] = {"acquire", "renew", "acquire", "release"};
    static char lines[COUNT][32];
    static struct dgraft_replica_command commands[COUNT];
    struct dgraft_replica_check_report report;
    for (int i = 0; i < COUNT; i++) { /* 10 ms apart. Some locks are released, some expire, and some fences are wrong */
        const int size =
            snprintf(lines[i], sizeof lines[i], "%s door%d %d 300", verbs[i % 4], i / 2 % 7, i % 2 == 0 ? 100 : i);
        commands[i] =
            (struct dgraft_replica_command){.bytes = lines[i], .size = (size_t)size, .version = i < COUNT / 2 ? 1 : 2};
    }
    const struct dgraft_replica_check_options with = {
        .commands = directory == NULL ? commands : NULL, .count = COUNT, .path = directory, .older = old};
    const enum dgraft_replica_finding finding = dgraft_replica_check(options, &with, &report);
    (void)puts(report.why);
    return finding == DGRAFT_REPLICA_FOUND_NOTHING ? 0 : 1;
}

static void serve(struct dgraft_replica *replica, const char *line)
{
    struct dgraft_replica_result result = {.size = 2, .bytes = "ok"};
    struct dgraft_replica_status status;
    if (strcmp(line, "status") == 0) {
        dgraft_replica_get_status(replica, &status);
        (void)printf("version %u; members understand", status.version);
        for (unsigned i = 0; i < status.members; i++) {
            (void)printf(" %u", status.member[i].version);
        }
        (void)printf("; %s; %s\n", status.healthy ? "healthy" : "not healthy",
                     status.states_differ || status.results_differ ? status.difference : "no difference");
        return;
    }
    const enum dgraft_replica_end end = strcmp(line, "upgrade") == 0 ? dgraft_replica_upgrade(replica, 2, &result, 0)
                                        : strcmp(line, "save") == 0
                                            ? dgraft_replica_save(replica, &result, 0)
                                            : dgraft_replica_submit(replica, line, strlen(line), &result, 0);
    if (end == DGRAFT_REPLICA_DONE) {
        (void)printf("%.*s%.*s%s\n", (int)result.size, (char *)result.bytes, (int)result.reply_size,
                     result.reply != NULL ? (char *)result.reply : "",
                     result.reply_lost && strcmp(line, "list") == 0 ? " (unknown: ask again)" : "");
        free(result.reply);
    } else {
        (void)printf("%s: %s\n", end == DGRAFT_REPLICA_NOT_DONE ? "not done" : "perhaps done", result.why);
    }
}

int main(int argc, char **argv)
{
    static struct locks locks;
    char directory[32];
    char line[LINE_BYTES];
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: locks 1|2|3 [old], or locks --check [DIRECTORY]";
    const char *members = getenv("LOCKS_MEMBERS");
    const struct dgraft_replica_options options = {
        .directory = directory,
        .members = members != NULL ? members : "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003",
        .id = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 0,
        .key_file = getenv("LOCKS_KEY_FILE"),
        .program = "locks",
        .state = &locks,
        .apply = apply,
        .save = save,
        .load = load,
        .digest = digest,
        .version = 2,
        .log = say,
    };
    struct dgraft_replica_options old = options;
    old.apply = apply_version_1;
    old.version = 1;
    if (argc > 1 && strcmp(argv[1], "--check") == 0) {
        return check(&options, &old, argv[2]);
    }
    (void)snprintf(directory, sizeof directory, "locks-%u", options.id);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    const bool is_old = argc > 2 && strcmp(argv[2], "old") == 0;
    struct dgraft_replica *replica =
        options.id != 0 ? dgraft_replica_open(is_old ? &old : &options, why, sizeof why) : NULL;
    if (replica == NULL) {
        say(NULL, why);
        return 1;
    }
    while (fgets(line, sizeof line, stdin) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        serve(replica, line);
    }
    dgraft_replica_close(replica);
    return 0;
}
