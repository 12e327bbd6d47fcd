/* What replica.h promises about calls that do not wait, on a leader and on a follower: their limits, their callbacks,
 * the close, and what they cost. */
#include "memory_phase.h"
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <dgraft/fragment.h>
#include <pthread.h>
#include <string.h>

enum { CHAIN_LENGTH = 200, COMMAND_AT_NEW_LEADER = COMMANDS - 1 };

static struct member *const leader = &members[1];
static struct member *const follower = &members[2];

static struct outcome outcomes[DGRAFT_REPLICA_CALLS_MAX];
static uint32_t large[DGRAFT_REPLICA_COMMAND_BYTES_MAX / sizeof(uint32_t) + 1]; /* command 0 */
static pthread_t main_thread;

static void never_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    CHECK(argument != NULL, "a call that was not started ended as %d: %s", (int)end, result->why);
}

static const struct dgraft_replica_call refused = {.done = never_done};

static void invalid_calls_are_refused(void)
{
    struct dgraft_replica *replica = follower->replica;
    struct dgraft_replica_context context;
    const struct dgraft_replica_call without_done = {.timeout_ms = 1};
    const struct dgraft_replica_call nothing_to_retry = {.done = never_done,
                                                         .retry = &(struct dgraft_replica_result){.size = 0}};
    CHECK(dgraft_replica_submit_async(replica, large, 4, &without_done) == DGRAFT_REPLICA_INVALID, "no `done`");
    CHECK(dgraft_replica_read_async(replica, NULL, &without_done) == DGRAFT_REPLICA_INVALID, "no `done`");
    CHECK(dgraft_replica_submit_async(replica, large, 4, &nothing_to_retry) == DGRAFT_REPLICA_INVALID, "no retry");
    CHECK(dgraft_replica_submit_async(replica, large, DGRAFT_REPLICA_COMMAND_BYTES_MAX + 1, &refused) ==
              DGRAFT_REPLICA_INVALID,
          "too large");
    CHECK(!dgraft_replica_get_context(&context), "a context outside of `apply`");
}

/* ---- Callbacks that submit ---- */

/* Each callback submits the next command, until `left` is 0. */
struct chain {
    struct member *member;
    unsigned left;
    atomic_uint *ended;
};

static void continue_chain(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct chain *chain = argument;
    const struct dgraft_replica_call call = {.done = continue_chain, .argument = chain, .timeout_ms = PATIENCE_MS};
    CHECK(end == DGRAFT_REPLICA_DONE, "%s", result->why);
    if (chain->left-- == 0) {
        atomic_fetch_add(chain->ended, 1);
    } else {
        CHECK(dgraft_replica_submit_async(chain->member->replica, large, 128, &call) == DGRAFT_REPLICA_STARTED,
              "a callback cannot submit");
    }
}

static void run_chains(struct member *member, unsigned count, unsigned length)
{
    static struct chain chains[256];
    static atomic_uint ended;
    const unsigned before = member_applied(member, 0);
    atomic_store(&ended, 0);
    for (unsigned i = 0; i < count; i++) {
        chains[i] = (struct chain){member, length, &ended};
        continue_chain(&chains[i], DGRAFT_REPLICA_DONE, &outcomes[0].result);
    }
    AWAIT(atomic_load(&ended) == count);
    CHECK(member_applied(member, 0) == before + count * length, "each command is applied once");
}

static void wait_in_callback(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct dgraft_replica_context context;
    CHECK(!pthread_equal(pthread_self(), main_thread), "`done` runs on the caller's thread");
    CHECK(!dgraft_replica_get_context(&context), "a context outside of `apply`");
    CHECK(dgraft_replica_submit(follower->replica, large, 4, NULL, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE, "submit");
    CHECK(dgraft_replica_read(follower->replica, NULL, NULL, NULL, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE, "read");
    outcome_done(argument, end, result);
}

static void callbacks_cannot_wait(void)
{
    static struct outcome ends[2];
    const struct dgraft_replica_call command = {
        .done = wait_in_callback, .argument = &ends[0], .timeout_ms = PATIENCE_MS};
    const struct dgraft_replica_call read = {
        .done = wait_in_callback, .argument = &ends[1], .timeout_ms = PATIENCE_MS, .local = true};
    CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &command) == DGRAFT_REPLICA_STARTED, "submit");
    CHECK(dgraft_replica_read_async(follower->replica, NULL, &read) == DGRAFT_REPLICA_STARTED, "read");
    CHECK(outcome_await(&ends[0]) == DGRAFT_REPLICA_DONE && outcome_await(&ends[1]) == DGRAFT_REPLICA_DONE, "%s%s",
          ends[0].result.why, ends[1].result.why);
}

/* A burst may allocate once at its sender, and twice at each receiver. How many there are depends on the timing. */
static atomic_ullong allowed_for_bursts;

void __real_dgraft_burst_send(struct dgraft_fragments *fragments, const struct dgraft_outgoing *message);
void __wrap_dgraft_burst_send(struct dgraft_fragments *fragments, const struct dgraft_outgoing *message);

void __wrap_dgraft_burst_send(struct dgraft_fragments *fragments, const struct dgraft_outgoing *message)
{
    atomic_fetch_add(&allowed_for_bursts, 1 + 2 * dgraft_node_set_count(message->to));
    __real_dgraft_burst_send(fragments, message);
}

static long long allocations_besides_bursts(void)
{
    return (long long)memory_allocations() - (long long)atomic_load(&allowed_for_bursts);
}

/* All three members together allocate less than once for 100 commands: what remains is the growth of the logs' caches.
 * A list doubles when a batch is longer than any before it, which a busy machine may cause late: hence some rounds. */
static void commands_do_not_allocate(struct member *member)
{
    enum { UNDER_WAY = 256, LENGTH = 20, EACH = 100, ROUNDS = 6 };
    long long made = UNDER_WAY * LENGTH;
    for (int round = 0; round < ROUNDS && made * EACH > UNDER_WAY * LENGTH; round++) {
        const long long before = allocations_besides_bursts();
        run_chains(member, UNDER_WAY, LENGTH);
        made = allocations_besides_bursts() - before;
        (void)printf("member %u: %d commands, %lld allocations\n", member->options.id, UNDER_WAY * LENGTH, made);
    }
    CHECK(made * EACH <= UNDER_WAY * LENGTH, "%lld allocations", made);
}

/* ---- Limits, and the close ---- */

/* A blocking call may return just before its place is free. The next callback comes after that. */
static void await_free_places(void)
{
    static struct outcome outcome;
    const struct dgraft_replica_call call = {
        .done = outcome_done, .argument = &outcome, .timeout_ms = PATIENCE_MS, .local = true};
    CHECK(dgraft_replica_read_async(follower->replica, NULL, &call) == DGRAFT_REPLICA_STARTED, "read");
    (void)outcome_await(&outcome);
}

static void calls_are_limited_in_number(void)
{
    await_free_places();
    network_isolate(2);
    for (uint32_t i = 0; i < DGRAFT_REPLICA_CALLS_MAX; i++) {
        member_start(follower, 1 + i, PATIENCE_MS, &outcomes[i]);
    }
    CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &refused) == DGRAFT_REPLICA_BUSY, "a command");
    CHECK(dgraft_replica_read_async(follower->replica, NULL, &refused) == DGRAFT_REPLICA_BUSY, "a read");
    CHECK(dgraft_replica_submit(follower->replica, large, 4, NULL, 20) == DGRAFT_REPLICA_NOT_DONE, "a blocking call");
    network_heal();
    member_must_submit(follower, 0); /* waits for room */
    for (uint32_t i = 0; i < DGRAFT_REPLICA_CALLS_MAX; i++) {
        CHECK(outcome_await(&outcomes[i]) == DGRAFT_REPLICA_DONE, "%s", outcomes[i].result.why);
        CHECK(atomic_load(&follower->applied[1 + i]) == 1, "command %u", 1 + i);
        CHECK(i == 0 || atomic_load(&follower->index[i]) < atomic_load(&follower->index[1 + i]), "the order at %u", i);
    }
}

static void submit_again(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    const struct dgraft_replica_call call = {.done = outcome_done, .argument = argument, .timeout_ms = 1};
    CHECK(end != DGRAFT_REPLICA_DONE, "a call without a majority: %s", result->why);
    CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &call) == DGRAFT_REPLICA_STARTED,
          "a call that has timed out still counts");
}

/* The calls are started from a callback, so that they fill the pool before the first one times out. */
static void fill_with_short_calls(void *state, void *argument)
{
    (void)state, (void)argument;
    for (uint32_t i = 0; i < DGRAFT_REPLICA_CALLS_MAX - 1; i++) {
        const struct dgraft_replica_call call = {.done = submit_again, .argument = &outcomes[i], .timeout_ms = 1};
        atomic_store(&outcomes[i].callbacks, 0);
        CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &call) == DGRAFT_REPLICA_STARTED, "call %u", i);
    }
}

static void calls_that_time_out_make_room(void)
{
    network_isolate(2);
    const struct dgraft_replica_call call = {.timeout_ms = PATIENCE_MS, .local = true};
    CHECK(dgraft_replica_read_with(follower->replica, fill_with_short_calls, &call, NULL) == DGRAFT_REPLICA_DONE,
          "read");
    for (uint32_t i = 0; i < DGRAFT_REPLICA_CALLS_MAX - 1; i++) {
        (void)outcome_await(&outcomes[i]);
    }
    network_heal();
}

static void submit_during_close(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &refused) == DGRAFT_REPLICA_CLOSED, "not closed");
    outcome_done(argument, end, result);
}

static void calls_are_limited_in_bytes_and_end_at_the_close(void)
{
    enum { COUNT = DGRAFT_REPLICA_CALL_BYTES_MAX / DGRAFT_REPLICA_COMMAND_BYTES_MAX };
    network_isolate(2);
    for (unsigned i = 0; i <= COUNT; i++) { /* the last call is a read, which has no bytes */
        const struct dgraft_replica_call call = {
            .done = submit_during_close, .argument = &outcomes[i], .timeout_ms = 10 * PATIENCE_MS};
        atomic_store(&outcomes[i].callbacks, 0);
        const enum dgraft_replica_start start =
            i < COUNT ? dgraft_replica_submit_async(follower->replica, large, DGRAFT_REPLICA_COMMAND_BYTES_MAX, &call)
                      : dgraft_replica_read_async(follower->replica, NULL, &call);
        CHECK(start == DGRAFT_REPLICA_STARTED, "call %u: %s", i, dgraft_replica_start_text(start));
    }
    CHECK(dgraft_replica_submit_async(follower->replica, large, 4, &refused) == DGRAFT_REPLICA_BUSY, "4 more bytes");
    member_close(follower);
    for (unsigned i = 0; i <= COUNT; i++) {
        const enum dgraft_replica_end end = outcomes[i].end;
        CHECK(atomic_load(&outcomes[i].callbacks) == 1, "call %u got no callback before the close returned", i);
        CHECK((end == DGRAFT_REPLICA_NOT_DONE || (end == DGRAFT_REPLICA_UNKNOWN && i < COUNT)) &&
                  outcomes[i].result.why[0] != 0,
              "call %u ended as %d", i, (int)end);
    }
    network_heal();
    member_open(follower);
}

/* ---- Leaders ---- */

static void ignore_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)end, (void)result;
}

static void on_leader_changed(void *state, struct dgraft_replica *replica, unsigned id)
{
    struct member *member = state;
    const uint32_t command = COMMAND_AT_NEW_LEADER;
    const struct dgraft_replica_call call = {.done = ignore_end, .timeout_ms = PATIENCE_MS};
    atomic_store(&member->told_leader, id);
    if (id == member->options.id) {
        const enum dgraft_replica_start start = dgraft_replica_submit_async(replica, &command, sizeof command, &call);
        CHECK(start != DGRAFT_REPLICA_INVALID, "`leader_changed` cannot submit");
    }
}

static bool all_were_told(unsigned id)
{
    return atomic_load(&members[1].told_leader) == id && atomic_load(&members[2].told_leader) == id &&
           atomic_load(&members[3].told_leader) == id;
}

static void count_new_leaders(void *state, void *count)
{
    *(unsigned *)count = atomic_load(&((struct member *)state)->applied[COMMAND_AT_NEW_LEADER]);
}

static void leader_is_lost_and_returns(void)
{
    AWAIT(all_were_told(1) && member_applied(follower, COMMAND_AT_NEW_LEADER) > 0);
    const unsigned before = member_applied(leader, COMMAND_AT_NEW_LEADER);
    network_rule(0, 0, (struct relay_rule){.cut = true});
    AWAIT(all_were_told(0));
    for (struct member *member = leader; member <= follower; member++) {
        unsigned seen = 0;
        struct dgraft_replica_call call = {.argument = &seen, .timeout_ms = 20};
        CHECK(dgraft_replica_read_with(member->replica, count_new_leaders, &call, NULL) == DGRAFT_REPLICA_NOT_DONE &&
                  seen == 0,
              "a read without a majority");
        call = (struct dgraft_replica_call){.argument = &seen, .timeout_ms = PATIENCE_MS, .local = true};
        CHECK(dgraft_replica_read_with(member->replica, count_new_leaders, &call, NULL) == DGRAFT_REPLICA_DONE &&
                  seen > 0,
              "a local read without a majority");
    }
    network_heal();
    AWAIT(all_were_told(1) && member_applied(follower, COMMAND_AT_NEW_LEADER) > before);
}

static atomic_uint slow_calls;         /* how many have begun */
static atomic_uint slow_calls_allowed; /* how many may return */

static void slow_look(void *state, void *argument)
{
    (void)state, (void)argument;
    const unsigned number = atomic_fetch_add(&slow_calls, 1);
    AWAIT(number < atomic_load(&slow_calls_allowed));
}

static void slow_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    slow_look(NULL, NULL);
    outcome_done(argument, end, result);
}

/* All members are slow at once, so that the leader needs the answers of slow followers, too. */
static void slow_functions_cost_no_leadership(void)
{
    const unsigned leader_id = three_replicas_stop_clock();
    member_must_submit(leader, 0);
    const uint64_t term = atomic_load(&leader->term);
    for (int id = 1; id <= MEMBERS; id++) {
        const struct dgraft_replica_call call = {
            .done = slow_done, .argument = &outcomes[id], .timeout_ms = PATIENCE_MS, .local = true};
        atomic_store(&outcomes[id].callbacks, 0);
        CHECK(dgraft_replica_read_async(members[id].replica, slow_look, &call) == DGRAFT_REPLICA_STARTED, "read");
    }
    for (unsigned calls = MEMBERS; calls <= 2 * MEMBERS; calls += MEMBERS) { /* `look`, then `done` */
        AWAIT(atomic_load(&slow_calls) == calls);
        three_replicas_pass_timeout(leader_id);
        three_replicas_pass_timeout(leader_id);
        atomic_store(&slow_calls_allowed, calls);
    }
    for (int id = 1; id <= MEMBERS; id++) {
        CHECK(outcome_await(&outcomes[id]) == DGRAFT_REPLICA_DONE, "%s", outcomes[id].result.why);
    }
    member_must_submit(leader, 0);
    CHECK(atomic_load(&leader->term) == term, "it cost an election");
    node_clock_run();
}

int main(void)
{
    char base[] = "replica_async-XXXXXX";
    char directory[40];
    main_thread = pthread_self();
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    relayed_replicas_open(directory, &(struct dgraft_replica_options){.leader_changed = on_leader_changed});
    leader_is_lost_and_returns();
    invalid_calls_are_refused();
    callbacks_cannot_wait();
    run_chains(follower, 1, CHAIN_LENGTH);
    commands_do_not_allocate(leader);
    commands_do_not_allocate(follower);
    calls_are_limited_in_number();
    slow_functions_cost_no_leadership();
    calls_that_time_out_make_room();
    calls_are_limited_in_bytes_and_end_at_the_close();
    relayed_replicas_close();
    temp_directory_remove(base);
    return 0;
}
