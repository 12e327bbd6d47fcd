/* dgraft/replica.h as programs use it, and misuse it: one member alone, three together, one that gets company; several
 * threads, members that fail, commands of every size, calls at the wrong time. Each command is applied once, whatever
 * happens to its call.
 */
#include "node/replica/base/replica_state.h"
#include "tests/support/harness_members.h"
#include "tests/support/node_clock.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/replica.h>
#include <dgraft/sealing.h>

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

enum { THREADS = 6, EACH = 40, ONCE_MAX = 4096, ELECTION_TIMEOUT_MS = 300 };

/* The state: how often each command came, by the number that it begins with; and how many there were. */
struct state {
    uint32_t total;
    uint8_t seen[ONCE_MAX];
    uint32_t saved;              /* not part of it */
    struct dgraft_replica *self; /* not NULL: apply calls into it */
    char said[DGRAFT_REPLICA_WHY_BYTES];
    atomic_bool holds_apply;
    atomic_uint nap_ms;                   /* of each apply */
    _Atomic dgraft_time_ns applied_at_ns; /* when the last apply began */
};

static char base[] = "replicas-XXXXXX";
static char key_file[64];

static size_t apply(void *context, const void *command, size_t size, void *result)
{
    struct state *state = context;
    uint32_t name = 0;
    atomic_store(&state->applied_at_ns, node_clock_now_ns());
    AWAIT(!atomic_load(&state->holds_apply));
    nap_ms(atomic_load(&state->nap_ms));
    if (size >= sizeof name) {
        memcpy(&name, command, sizeof name);
        CHECK(name < ONCE_MAX, "a command lost its name");
        state->seen[name]++;
        CHECK(state->seen[name] == 1, "command %u was applied twice", name);
    }
    if (state->self != NULL) {
        struct dgraft_replica_result refused;
        CHECK(dgraft_replica_submit(state->self, "", 0, &refused, 0) == DGRAFT_REPLICA_NOT_DONE, "from within apply");
        dgraft_replica_close(state->self);
        memcpy(state->said, refused.why, sizeof state->said);
        state->self = NULL;
    }
    state->total++;
    memcpy(result, &state->total, sizeof state->total);
    return sizeof state->total;
}

static bool save(void *context, struct dgraft_replica_writer *writer)
{
    struct state *state = context;
    dgraft_replica_write(writer, &state->total, sizeof state->total);
    dgraft_replica_write(writer, state->seen, sizeof state->seen);
    atomic_fetch_add(&state->saved, 1);
    return true;
}

static bool load(void *context, const void *bytes, size_t size)
{
    struct state *state = context;
    if (size != sizeof state->total + sizeof state->seen) {
        return false;
    }
    memcpy(&state->total, bytes, sizeof state->total);
    memcpy(state->seen, (const uint8_t *)bytes + sizeof state->total, sizeof state->seen);
    return true;
}

static void look(void *context, void *argument)
{
    const struct state *state = context;
    *(uint32_t *)argument = state->total;
}

static uint32_t total_at(struct dgraft_replica *replica)
{
    struct dgraft_replica_result result;
    uint32_t total = 0;
    CHECK(dgraft_replica_read(replica, look, &total, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    return total;
}

/* Submits command `name` of `size` bytes. Returns the total that apply said. */
static uint32_t submit(struct dgraft_replica *replica, uint32_t name, size_t size)
{
    struct dgraft_replica_result result;
    uint32_t total = 0;
    uint8_t *bytes = calloc(1, size + 1);
    CHECK(bytes != NULL, "memory");
    memcpy(bytes, &name, size < sizeof name ? size : sizeof name);
    CHECK(dgraft_replica_submit(replica, bytes, size, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    CHECK(result.size == sizeof total, "apply returned %zu bytes", result.size);
    memcpy(&total, result.bytes, sizeof total);
    free(bytes);
    return total;
}

/* An opening that must fail with a sentence that has these words. */
static void must_refuse(const struct dgraft_replica_options *options, const char *words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    struct dgraft_replica *replica = dgraft_replica_open(options, why, sizeof why);
    CHECK(replica == NULL, "opened, instead of saying: %s", words);
    CHECK(strstr(why, words) != NULL, "'%s' does not say: %s", why, words);
    (void)printf("refused: %s\n", why);
}

/* The same for a first start that says so only when its time is up, and the others have answered by then. */
static void must_give_up(struct dgraft_replica_options options, const char *words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    for (options.first_start_ms = 300; strstr(why, words) == NULL; options.first_start_ms *= 2) {
        CHECK(options.first_start_ms < PATIENCE_MS, "'%s' does not say: %s", why, words);
        CHECK(dgraft_replica_open(&options, why, sizeof why) == NULL, "opened, instead of saying: %s", words);
    }
    (void)printf("refused: %s\n", why);
}

/* Returns the status after it has become healthy. */
static struct dgraft_replica_status healthy_status(struct dgraft_replica *replica)
{
    struct dgraft_replica_status status;
    AWAIT((dgraft_replica_get_status(replica, &status), status.healthy));
    return status;
}

static void path_of(char path[64], const char *name)
{
    (void)snprintf(path, 64, "%s/%s", base, name);
}

/* A call with an argument does not end during its apply. That needs a timeout within which the apply begins. */
static void outlast_timeout(struct dgraft_replica *replica, struct state *state)
{
    struct dgraft_replica_result result;
    for (unsigned ms = 100;; ms *= 2) {
        const struct dgraft_replica_call call = {.argument = state, .timeout_ms = ms};
        const dgraft_time_ns began_ns = node_clock_now_ns();
        atomic_store(&state->nap_ms, 2 * ms);
        const enum dgraft_replica_end end = dgraft_replica_submit_with(replica, "", 0, &call, &result);
        atomic_store(&state->nap_ms, 0);
        (void)total_at(replica);
        if (atomic_load(&state->applied_at_ns) - began_ns < ms * NS_PER_MS) {
            CHECK(end == DGRAFT_REPLICA_DONE && result.delivered, "it ended during its apply: %s", result.why);
            return;
        }
        CHECK(ms < PATIENCE_MS, "%s", result.why);
    }
}

static void alone(void)
{
    static struct state state;
    static struct state again;
    static struct state other;
    char directory[64];
    struct dgraft_replica_result result;
    path_of(directory, "alone");
    struct dgraft_replica_options options = {
        .directory = directory, .state = &state, .apply = apply, .save = save, .load = load};
    node_clock_stop();
    struct dgraft_replica *replica = must_open_replica(&options);
    const enum dgraft_replica_end soon = dgraft_replica_submit(replica, "", 0, &result, 1); /* before anybody leads */
    CHECK(soon == DGRAFT_REPLICA_NOT_DONE && strstr(result.why, "only just started") != NULL, "%d: %s", soon,
          result.why);
    node_clock_run();
    CHECK(submit(replica, 0, 0) == 1, "a command of 0 bytes");
    state.self = replica;
    CHECK(submit(replica, 1, 4) == 2 && strstr(state.said, "wait for itself") != NULL, "within apply: %s", state.said);
    CHECK(submit(replica, 2, DGRAFT_REPLICA_COMMAND_BYTES_MAX) == 3, "the largest command");
    CHECK(dgraft_replica_submit(replica, base, 2u * 1024 * 1024, &result, 0) == DGRAFT_REPLICA_NOT_DONE &&
              strstr(result.why, "2097152 bytes") != NULL,
          "a command of 2 MB: %s", result.why);
    CHECK(dgraft_replica_retry(replica, "", 0, &result, 0) == DGRAFT_REPLICA_NOT_DONE, "nothing to retry");
    const uint32_t slow = 4000;
    atomic_store(&state.holds_apply, true);
    for (unsigned ms = 30; dgraft_replica_submit(replica, &slow, sizeof slow, &result, ms) != DGRAFT_REPLICA_UNKNOWN;
         ms *= 2) {
        CHECK(ms < PATIENCE_MS, "%s", result.why); /* it was not sent in time */
    }
    atomic_store(&state.holds_apply, false);
    CHECK(dgraft_replica_retry(replica, &slow, sizeof slow, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s",
          result.why);
    CHECK(result.size == 4 && result.bytes[0] == 4 && total_at(replica) == 4, "a retry has another result");
    outlast_timeout(replica, &state);
    const struct dgraft_replica_status status = healthy_status(replica);
    CHECK(status.leader == 1 && status.id == 1 && status.members == 1, "member %u leads", status.leader);
    CHECK(status.member[0].id == 1 && status.member[0].votes && !status.member[0].silent &&
              strchr(status.member[0].address, ':') != NULL && status.member[1].id == 0,
          "the list of members");

    other.total = 0;
    struct dgraft_replica_options twice = options;
    twice.state = &other;
    must_refuse(&twice, directory);
    for (uint32_t i = 3; atomic_load(&state.saved) == 0 && i < 80; i++) {
        (void)submit(replica, i, DGRAFT_REPLICA_COMMAND_BYTES_MAX);
    }
    AWAIT(atomic_load(&state.saved) > 0);
    const uint32_t total = total_at(replica);
    dgraft_replica_close(replica);

    char flight[64];
    path_of(flight, "flight");
    options.state = &again;
    options.flight_path = flight;
    replica = must_open_replica(&options);
    CHECK(total_at(replica) == total, "started again, it has %u of %u", again.total, total);
    CHECK(submit(replica, 4001, 4) == total + 1, "a command with a flight record");
    dgraft_replica_close(replica);
    CHECK(access(flight, R_OK) == 0, "there is no flight record");

    options.load = NULL;
    must_refuse(&options, "set both or neither");
    options.save = NULL;
    options.apply = NULL;
    must_refuse(&options, "`apply` is not set");
}

struct member {
    pthread_t thread;
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    struct state state;
    char directory[64];
};

static void hear(void *state, const char *line)
{
    (void)state;
    (void)printf("log: %s\n", line);
}

static void *open_one(void *context)
{
    struct member *member = context;
    memset(&member->state, 0, sizeof member->state);
    member->replica = must_open_replica(&member->options);
    return NULL;
}

/* Opens members `from` to the last one at the same time: at the first start they wait for each other. */
static void open_all(struct member members[MEMBERS], int from)
{
    open_together(open_one, &members[from], (size_t)(MEMBERS - from), sizeof *members);
}

static void prepare(struct member members[MEMBERS], const char *name, const char *list)
{
    for (int i = 0; i < MEMBERS; i++) {
        char directory[32];
        (void)snprintf(directory, sizeof directory, "%s-%d", name, i + 1);
        path_of(members[i].directory, directory);
        members[i].options = (struct dgraft_replica_options){.directory = members[i].directory,
                                                             .members = list,
                                                             .id = (unsigned)i + 1,
                                                             .state = &members[i].state,
                                                             .apply = apply,
                                                             .key_file = key_file,
                                                             .log = hear,
                                                             .first_start_ms = PATIENCE_MS};
    }
}

struct worker {
    pthread_t thread;
    struct dgraft_replica *replica;
    uint32_t first;
};

static void *work(void *context)
{
    const struct worker *worker = context;
    for (uint32_t i = 0; i < EACH; i++) {
        (void)submit(worker->replica, worker->first + i, i % 8 == 0 ? 5000 : 4);
    }
    return NULL;
}

/* Threads submit to whichever members are open. */
static void work_together(struct member members[MEMBERS], uint32_t first)
{
    static struct worker workers[THREADS];
    for (uint32_t i = 0, at = 0; i < THREADS; i++) {
        do {
            at = (at + 1) % MEMBERS;
        } while (members[at].replica == NULL);
        workers[i] = (struct worker){.replica = members[at].replica, .first = first + i * EACH};
        CHECK(pthread_create(&workers[i].thread, NULL, work, &workers[i]) == 0, "thread");
    }
    for (uint32_t i = 0; i < THREADS; i++) {
        (void)pthread_join(workers[i].thread, NULL);
    }
}

static void close_one(struct member *member)
{
    dgraft_replica_close(member->replica);
    member->replica = NULL;
}

/* A leader hands over before it closes: another one leads already. It gives that up after an election timeout, so the
 * clock stands still. */
static void close_leader(struct member members[MEMBERS])
{
    struct dgraft_node *nodes[MEMBERS];
    struct dgraft_replica_status status;
    bool led = false;
    for (unsigned i = 0; i < MEMBERS; i++) {
        nodes[i] = members[i].replica->node;
        AWAIT(healthy_status(members[i].replica).member[2].votes); /* its disk is new */
    }
    const unsigned leader = 1 + (unsigned)node_clock_stop_with_leader(nodes, ELECTION_TIMEOUT_MS);
    close_one(&members[leader - 1]);
    for (unsigned i = 0; i < MEMBERS; i++) {
        if (members[i].replica != NULL) {
            dgraft_replica_get_status(members[i].replica, &status);
            led = led || status.leader == i + 1;
        }
    }
    CHECK(led, "member %u closed, and left the others without a leader", leader);
    node_clock_run();
    (void)open_one(&members[leader - 1]);
}

static void *submit_and_wait(void *context)
{
    struct dgraft_replica_result result = {.size = 0};
    const uint32_t name = 3000;
    const enum dgraft_replica_end how = dgraft_replica_submit(context, &name, sizeof name, &result, PATIENCE_MS);
    CHECK(how != DGRAFT_REPLICA_DONE && strstr(result.why, "closed") != NULL, "%s", result.why);
    return NULL;
}

/* Two of three are down: a command's end is unknown, until they are back. On a busy machine the leader may have noticed
 * before the command comes: it is then not done. */
static void lose_most(struct member members[MEMBERS], uint32_t name)
{
    struct dgraft_replica_result result;
    struct dgraft_replica_result later;
    struct dgraft_replica_status status;
    const unsigned leader = healthy_status(members[0].replica).leader;
    struct member *left = &members[leader - 1];
    pthread_t thread;
    for (unsigned i = 0; i < MEMBERS; i++) {
        if (i != leader - 1) {
            close_one(&members[i]);
        }
    }
    const enum dgraft_replica_end how = dgraft_replica_submit(left->replica, &name, sizeof name, &result, 100);
    CHECK(how != DGRAFT_REPLICA_DONE, "done without a majority");
    AWAIT((dgraft_replica_get_status(left->replica, &status), status.leader == 0));
    CHECK(dgraft_replica_submit(left->replica, "", 0, &later, 1) == DGRAFT_REPLICA_NOT_DONE, "%s", later.why);
    /* The second sentence comes while the last report of the replaced member still says that it cannot vote. */
    CHECK(strstr(later.why, "most of the 3 members") != NULL || strstr(later.why, "most voters") != NULL, "%s",
          later.why);
    CHECK(dgraft_replica_read(left->replica, look, &(uint32_t){0}, NULL, 100) == DGRAFT_REPLICA_NOT_DONE, "a read");
    CHECK(pthread_create(&thread, NULL, submit_and_wait, left->replica) == 0, "thread");
    nap_ms(100);
    dgraft_replica_close(left->replica); /* while another thread waits */
    (void)pthread_join(thread, NULL);

    open_all(members, 0);
    CHECK((how == DGRAFT_REPLICA_UNKNOWN
               ? dgraft_replica_retry(members[0].replica, &name, sizeof name, &result, PATIENCE_MS)
               : dgraft_replica_submit(members[0].replica, &name, sizeof name, &result, PATIENCE_MS)) ==
              DGRAFT_REPLICA_DONE,
          "%s", result.why);
    CHECK(dgraft_replica_retry(members[0].replica, &name, sizeof name, &result, 0) == DGRAFT_REPLICA_NOT_DONE,
          "retried what was done");
}

static void together(void)
{
    static struct member members[MEMBERS];
    char list[256];
    char other[300];
    own_members(list);
    prepare(members, "three", list);
    open_all(members, 0);
    work_together(members, 0);
    for (uint32_t i = 0; i < MEMBERS; i++) { /* one of them leads, the others send it there */
        (void)submit(members[i].replica, 3900 + i, DGRAFT_REPLICA_COMMAND_BYTES_MAX);
    }
    for (int i = 0; i < MEMBERS; i++) {
        CHECK(total_at(members[i].replica) == THREADS * EACH + MEMBERS, "member %d has %u", i + 1,
              members[i].state.total);
    }

    /* A member that is started with a wrong list, directory or number. */
    struct member *third = &members[2];
    struct dgraft_replica_options wrong = third->options;
    must_refuse(&wrong, "three-3"); /* twice */
    close_one(third);
    wrong.id = 2;
    must_refuse(&wrong, "127.");
    wrong.id = 3;
    wrong.directory = base;
    must_refuse(&wrong, base);
    path_of(other, "elsewhere");
    wrong.directory = other;
    must_refuse(&wrong, "has run before");
    wrong.members = "1=127.0.0.1:7001,2=127.0.0.1:7002";
    must_refuse(&wrong, "not in the list");

    work_together(members, 1000); /* two of three go on */
    open_all(members, 2);
    CHECK(total_at(third->replica) == 2 * THREADS * EACH + MEMBERS, "member 3 caught up with %u", third->state.total);

    /* Its disk is lost. */
    close_one(third);
    wrong = third->options;
    wrong.directory = other;
    wrong.directory_lost = true;
    third->options = wrong;
    open_all(members, 2);
    CHECK(total_at(third->replica) == 2 * THREADS * EACH + MEMBERS, "the new disk holds %u", third->state.total);

    close_leader(members);
    lose_most(members, 2000);
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
}

/* One member gets two more, which are told the longer list. At first it has a list of one, and all share a key; or it
 * has none, and no key. */
static void grow(const char *name, bool listed)
{
    struct member *members = calloc(MEMBERS, sizeof *members);
    char list[256];
    char first[256];
    struct dgraft_replica_status status;
    CHECK(members != NULL, "memory");
    own_members(list);
    (void)snprintf(first, sizeof first, "%.*s", (int)strcspn(list, ","), list);
    prepare(members, name, list);
    for (int i = 0; i < MEMBERS && !listed; i++) {
        members[i].options.key_file = NULL;
    }
    members[0].options.members = listed ? first : NULL;
    (void)open_one(&members[0]);
    for (uint32_t i = 0; i < 10; i++) {
        (void)submit(members[0].replica, i, 4);
    }
    /* The first one still has the old list, or cannot be found. */
    must_give_up(members[1].options, listed ? "another list" : "does not answer");
    close_one(&members[0]);
    members[0].options.members = list;
    open_all(members, 0);
    CHECK(submit(members[2].replica, 10, 4) == 11, "the new members began without the state");
    AWAIT((dgraft_replica_get_status(members[1].replica, &status), status.members == MEMBERS));
    CHECK(total_at(members[1].replica) == 11, "member 2 has %u", members[1].state.total);
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
    open_all(members, 0); /* they find each other again */
    CHECK(submit(members[2].replica, 11, 4) == 12, "started again");
    CHECK(total_at(members[0].replica) == 12, "member 1 has %u", members[0].state.total);
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
    free(members);
}

/* Two members wait for a third one. The one whose disk is new says what it waits for. */
static void wait_for_second(struct member members[MEMBERS])
{
    struct dgraft_replica_status status;
    (void)open_one(&members[0]);
    (void)open_one(&members[2]);
    AWAIT((dgraft_replica_get_status(members[2].replica, &status),
           !status.healthy && strstr(status.why, "not accepted this one yet") != NULL));
    (void)open_one(&members[1]);
}

/* All members have moved. Then one is lost with its machine, and the new machine has another address. */
static void move(void)
{
    static struct member members[MEMBERS];
    char lists[3][256];
    char replaced[512];
    char other[64];
    for (int i = 0; i < 3; i++) {
        own_members(lists[i]);
    }
    (void)snprintf(replaced, sizeof replaced, "%.*s%s", (int)(strrchr(lists[1], ',') - lists[1]), lists[1],
                   strrchr(lists[2], ','));
    const char *steps[] = {lists[0], lists[1], replaced};
    prepare(members, "move", lists[0]);
    for (uint32_t step = 0; step < 3; step++) {
        for (int i = 0; i < MEMBERS; i++) {
            members[i].options.members = steps[step];
        }
        if (step == 2) {
            path_of(other, "new-machine");
            members[2].options.directory = other;
            members[2].options.directory_lost = true;
            wait_for_second(members);
        } else {
            open_all(members, 0);
        }
        CHECK(submit(members[1].replica, step, 4) == step + 1, "with %s", steps[step]);
        CHECK(total_at(members[2].replica) == step + 1, "member 3 has %u", members[2].state.total);
        for (int i = 0; i < MEMBERS; i++) {
            close_one(&members[i]);
        }
    }
}

static void found(const struct member *member, const char *list)
{
    must_format_node(member->directory, "replica", member->options.id, list);
}

static void list_all(struct member members[MEMBERS], const char *list)
{
    for (int i = 0; i < MEMBERS; i++) {
        members[i].options.members = list;
    }
}

/* The first start failed after one member had formed the cluster. All start again with a corrected list. */
static void correct_first_list(void)
{
    static struct member members[MEMBERS];
    char wrong[256];
    char right[256];
    own_members(wrong);
    own_members(right);
    prepare(members, "corrected", right);
    found(&members[0], wrong);
    (void)open_one(&members[0]);
    /* Member 2 may have entries, to which a lost disk of member 3 agreed. */
    must_give_up(members[2].options, "member 2 does not answer");
    open_all(members, 1);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        CHECK(submit(members[i].replica, i, 4) == i + 1, "member %u", i + 1);
    }
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
}

/* The same for a list of two. The corrected one has a third member, which waits already to be accepted. */
static void correct_and_add(void)
{
    static struct member members[MEMBERS];
    char wrong[256];
    char right[256];
    struct dgraft_members initial_members;
    struct dgraft_why why;
    own_members(wrong);
    own_members(right);
    *strrchr(wrong, ',') = 0;
    prepare(members, "added", right);
    found(&members[0], wrong);
    CHECK(dgraft_members_parse(wrong, &initial_members, NULL, 0) == DGRAFT_OK, "%s", wrong);
    CHECK(dgraft_node_format_joiner(members[2].directory, "replica", dgraft_cluster_id("replica", &initial_members), 3,
                                    &why) == DGRAFT_OK,
          "%s", why.text);
    open_all(members, 0);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        CHECK(submit(members[i].replica, i, 4) == i + 1, "member %u", i + 1);
    }
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
}

static void *join_in_vain(void *context)
{
    const struct member *member = context;
    must_give_up(member->options, "directory away");
    return NULL;
}

/* Disks that joined before a leader was elected cannot elect one. Their members are told how to go on. */
static void join_too_early(void)
{
    static struct member members[MEMBERS];
    char list[256];
    char others[MEMBERS][64];
    struct dgraft_members initial_members;
    struct dgraft_why why;
    own_members(list);
    prepare(members, "early", list);
    found(&members[0], list);
    CHECK(dgraft_members_parse(list, &initial_members, NULL, 0) == DGRAFT_OK, "%s", list);
    const uint64_t cluster = dgraft_cluster_id("replica", &initial_members);
    (void)open_one(&members[0]);
    for (unsigned i = 1; i < MEMBERS; i++) {
        CHECK(dgraft_node_format_joiner(members[i].directory, "replica", cluster, i + 1, &why) == DGRAFT_OK, "%s",
              why.text);
        CHECK(pthread_create(&members[i].thread, NULL, join_in_vain, &members[i]) == 0, "thread");
    }
    for (int i = 1; i < MEMBERS; i++) {
        (void)pthread_join(members[i].thread, NULL);
        path_of(others[i], i == 1 ? "early-again-2" : "early-again-3");
        members[i].options.directory = others[i];
    }
    open_all(members, 1);
    CHECK(submit(members[1].replica, 0, 4) == 1, "all three");
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
}

/* The first start succeeded for two members. The third one, which comes later with a corrected list, cannot know that
 * it never voted. So it has no vote until a leader accepts it. */
static void correct_list_later(void)
{
    static struct member members[MEMBERS];
    char wrong[256];
    char right[256];
    struct dgraft_replica_status status;
    own_members(wrong);
    own_members(right);
    prepare(members, "later", wrong);
    found(&members[0], wrong);
    found(&members[1], wrong);
    (void)open_one(&members[0]);
    (void)open_one(&members[1]);
    CHECK(submit(members[0].replica, 0, 4) == 1, "two of three");
    close_one(&members[0]);
    close_one(&members[1]);
    list_all(members, right);
    (void)open_one(&members[0]);
    (void)open_one(&members[2]);
    dgraft_replica_get_status(members[2].replica, &status);
    CHECK(status.members == 0, "it is an initial member");
    (void)open_one(&members[1]);
    CHECK(submit(members[2].replica, 1, 4) == 2, "all three");
    for (int i = 0; i < MEMBERS; i++) {
        close_one(&members[i]);
    }
}

int main(void)
{
    char why[256] = "";
    struct dgraft_key key;
    temp_directory_make(base);
    path_of(key_file, "key");
    CHECK(dgraft_key_draw(&key) == DGRAFT_OK && dgraft_key_write(key_file, &key, why, sizeof why) == DGRAFT_OK, "%s",
          why);
    alone();
    together();
    grow("listed", true);
    grow("unlisted", false);
    move();
    correct_first_list();
    correct_and_add();
    join_too_early();
    correct_list_later();
    temp_directory_remove(base);
    return 0;
}
