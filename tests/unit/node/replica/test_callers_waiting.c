/* Queries that `query` postpones, on drivers in memory: when they run again, and what their callers hear. */
#include "node/driver/private/driver_private.h"
#include "node/replica/replica_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 60000, ASKED_MAX = CALLER_WAITERS_MAX + 2, BURST = 32, SETTLE_MS = 10 };

/* What `query` does besides, for a query whose condition does not hold. */
enum manner { POSTPONES, REFUSES_FIRST, REFUSES_LAST };

/* What was sent for a request, and how often `query` has run for it. */
struct asked {
    unsigned runs;
    unsigned not_yets;
    unsigned ends; /* other answers */
    struct dgraft_client_answer end;
    char text[16]; /* its payload */
};

static struct rig_cluster cluster;
static struct dgraft_replica replicas[RIG_NODES + 1];
static struct replica_operating operating[RIG_NODES + 1];
static struct dgraft_members no_list;
static struct asked asked[ASKED_MAX];
static dgraft_node_id leader;
static enum manner manner;
static bool loses_state;       /* in the next run of `query` */
static dgraft_time_ns cost_ns; /* of each run */
static unsigned runs;
static unsigned longest_slice; /* in runs */
static void (*deliver_plainly)(void *replica);

static void overhear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                     const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)context;
    (void)from;
    for (size_t at = 0; at < size && strcmp((const char *)to->bytes, "caller") == 0; at += frame.frame_bytes) {
        cr_assert_eq(dgraft_frame_decode(bytes + at, size - at, NULL, 0, &frame), DGRAFT_ACCEPT);
        struct asked *one = &asked[frame.answer.sequence - DGRAFT_SESSION_BLOCKS_FROM];
        if (frame.answer.result == DGRAFT_CLIENT_REFUSED && frame.answer.index == CALLER_NOT_YET) {
            one->not_yets++;
            continue;
        }
        one->ends++;
        one->end = frame.answer;
        (void)snprintf(one->text, sizeof one->text, "%.*s", (int)frame.answer.payload_bytes,
                       frame.answer.payload_bytes > 0 ? (const char *)frame.answer.payload : "");
    }
}

/* A query has its number u32, and the count of commands that it waits for u64. */
static void query(void *state, const void *bytes, size_t size)
{
    const struct rig_machine *machine = state;
    (void)size;
    asked[dgraft_get_u32(bytes)].runs++;
    runs++;
    cluster.now_ns += cost_ns;
    if (loses_state) {
        atomic_store(&replicas[leader].lost, true);
    }
    if (machine->count >= dgraft_get_u64((const uint8_t *)bytes + 4)) {
        dgraft_replica_reply("now", 3);
        return;
    }
    dgraft_replica_reply("early", 5);
    if (manner == REFUSES_FIRST) {
        dgraft_replica_refuse("never");
    }
    dgraft_replica_postpone();
    if (manner == REFUSES_LAST) {
        dgraft_replica_refuse("never");
    }
}

static const char *accept_all(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static size_t apply_nothing(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static void apply_batch(void *machine, const struct dgraft_applied *entries, size_t count)
{
    rig_apply(machine, entries, count);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        if (replicas[id].program.state == machine) {
            dgraft_calls_apply(&replicas[id], entries, count);
        }
    }
}

static void deliver_slice(void *replica)
{
    const unsigned before = runs;
    deliver_plainly(replica);
    longest_slice = runs - before > longest_slice ? runs - before : longest_slice;
}

static dgraft_time_ns read_clock(void *node)
{
    (void)node;
    return cluster.now_ns;
}

static void wake(void *node)
{
    (void)node; /* every node has a turn in each millisecond */
}

static void read_status(void *node, struct dgraft_driver_status *status)
{
    dgraft_driver_status(((struct rig_node *)node)->driver, status);
}

static void start(dgraft_node_id id)
{
    struct rig_node *node = &cluster.nodes[id];
    struct dgraft_replica *replica = &replicas[id];
    struct dgraft_why why;
    *replica = (struct dgraft_replica){
        .host = {read_clock, wake, read_status, node},
        .program = {.state = &node->machine, .apply = apply_nothing, .accept = accept_all, .query = query},
        .id = id,
        .list = &no_list,
        .lock = PTHREAD_MUTEX_INITIALIZER,
        .operating = &operating[id]};
    node->options.forward = true;
    node->options.machine.apply = apply_batch;
    node->options.requests = (struct dgraft_request_handler){replica, dgraft_replica_serve};
    cr_assert(dgraft_calls_open(replica) && rig_start(&cluster, id, &why) == DGRAFT_OK);
    struct driver_upper_layer calls = dgraft_operate_attach(replica, dgraft_driver_recorded(node->driver));
    deliver_plainly = calls.deliver;
    calls.deliver = deliver_slice;
    dgraft_driver_set_upper_layer(node->driver, &calls);
}

static void begin(void)
{
    rig_open(&cluster, RIG_NODES, 0, 0, 1000);
    cluster.overhear = overhear;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        start(id);
    }
    rig_commit(&cluster, 1);
    rig_run(&cluster, 100);
    leader = rig_lead(&cluster);
}

static void end(void)
{
    rig_close(&cluster);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        dgraft_calls_close(&replicas[id]);
    }
}

TestSuite(callers_waiting, .init = begin, .fini = end);

static void send_request(uint32_t kind, unsigned number, const uint8_t *payload, size_t size)
{
    struct dgraft_request request = {.request = {.client = 77,
                                                 .sequence = DGRAFT_SESSION_BLOCKS_FROM + number,
                                                 .kind = kind,
                                                 .payload = payload,
                                                 .payload_bytes = (uint32_t)size}};
    dgraft_memory_address("caller", &request.source);
    dgraft_callers_serve(&replicas[leader], cluster.nodes[leader].driver, &request);
}

/* Sends a query of so many bytes, which waits until the cluster has `wanted` commands. It begins with one. */
static void send_question(unsigned number, uint64_t wanted, uint32_t timeout_ms, size_t size)
{
    uint8_t payload[CALLER_HEAD_BYTES + CALLER_WAITER_BYTES_MAX + 1] = {0};
    dgraft_put_u32(payload + 4, timeout_ms);
    dgraft_put_u32(payload + CALLER_HEAD_BYTES, number);
    dgraft_put_u64(payload + CALLER_HEAD_BYTES + 4, wanted);
    send_request(CALLER_QUERY, number, payload, CALLER_HEAD_BYTES + size);
}

static void ask(unsigned number, uint64_t wanted, uint32_t timeout_ms)
{
    send_question(number, wanted, timeout_ms, 12);
    rig_run(&cluster, SETTLE_MS);
}

static void ask_many(unsigned count, uint64_t wanted)
{
    for (unsigned number = 0; number < count; number++) {
        send_question(number, wanted, TIMEOUT_MS, 12);
        rig_run(&cluster, number % BURST == 0 ? 2 : 0);
    }
    rig_run(&cluster, SETTLE_MS);
}

static void commit(void)
{
    rig_commit(&cluster, 1);
    rig_run(&cluster, SETTLE_MS);
}

static struct metrics *metrics(void)
{
    return dgraft_driver_recorded(cluster.nodes[leader].driver);
}

static uint64_t waiting(void)
{
    return atomic_load(&metrics()->queries_waiting);
}

static uint64_t counted(uint32_t kind, enum caller_outcome outcome)
{
    return atomic_load(&metrics()->caller_requests[kind - CALLER_OPEN][outcome]);
}

static void expect_end(unsigned number, enum dgraft_client_result result, const char *text)
{
    cr_assert_eq(asked[number].ends, 1, "request %u has %u answers", number, asked[number].ends);
    cr_assert_eq(asked[number].end.result, result, "request %u has the result %u", number, asked[number].end.result);
    if (text != NULL) {
        cr_assert_str_eq(asked[number].text, text);
    }
}

Test(callers_waiting, is_answered_unasked_and_without_an_entry)
{
    const dgraft_index before = rig_status(&cluster, leader).core.commit;
    ask(0, 3, TIMEOUT_MS);
    commit();
    cr_assert(asked[0].not_yets == 1 && asked[0].ends == 0 && asked[0].runs >= 2 && waiting() == 1);
    commit();
    expect_end(0, DGRAFT_CLIENT_OK, "now");
    cr_assert_eq(rig_status(&cluster, leader).core.commit, before + 2);
    cr_assert(waiting() == 0 && counted(CALLER_QUERY, CALLER_OUTCOME_DONE) == 1);
    cr_assert(counted(CALLER_QUERY, CALLER_OUTCOME_REFUSED) == 0 && counted(CALLER_QUERY, CALLER_OUTCOME_BUSY) == 0);
}

Test(callers_waiting, a_repetition_needs_neither_a_run_nor_a_majority)
{
    ask(0, 2, TIMEOUT_MS);
    const unsigned before = runs;
    cluster.cut = (dgraft_node_set_of(RIG_NODES + 1) - 1) & ~dgraft_node_set_of(leader);
    ask(0, 2, TIMEOUT_MS);
    cr_assert(asked[0].not_yets == 2 && runs == before && waiting() == 1);
}

Test(callers_waiting, a_caller_without_a_timeout_is_told_to_poll)
{
    ask(0, 2, 0);
    expect_end(0, DGRAFT_CLIENT_BUSY, "");
    cr_assert(asked[0].not_yets == 0 && waiting() == 0 && counted(CALLER_QUERY, CALLER_OUTCOME_BUSY) == 1);
}

Test(callers_waiting, is_forgotten_after_its_timeout_or_three_seconds_without_a_repetition)
{
    ask(0, 3, 200);
    ask(1, 3, TIMEOUT_MS);
    ask(2, 3, TIMEOUT_MS);
    rig_run(&cluster, 200);
    commit();
    cr_assert_eq(waiting(), 2);
    rig_run(&cluster, 2500);
    cr_assert_eq(waiting(), 2);
    ask(2, 3, TIMEOUT_MS);
    rig_run(&cluster, 1500);
    cr_assert_eq(waiting(), 1, "an idle leader forgets, too");
    commit();
    cr_assert(asked[0].ends == 0 && asked[1].ends == 0);
    expect_end(2, DGRAFT_CLIENT_OK, "now");
}

Test(callers_waiting, is_sent_away_when_the_term_ends)
{
    ask_many(3, 2);
    cluster.cut = dgraft_node_set_of(leader);
    cr_assert_neq(rig_lead(&cluster), leader);
    cluster.cut = 0;
    rig_run(&cluster, 300);
    for (unsigned number = 0; number < 3; number++) {
        expect_end(number, DGRAFT_CLIENT_NOT_LEADER, NULL);
    }
    cr_assert_eq(waiting(), 0);
}

/* Commits a command, and returns when the last of so many waiters has run again. */
static dgraft_time_ns await_round(unsigned count)
{
    const unsigned before = asked[count - 1].runs;
    rig_commit(&cluster, 1);
    for (unsigned ms = 0; asked[count - 1].runs == before; ms++) {
        cr_assert_lt(ms, 2000);
        rig_run(&cluster, 1);
    }
    return cluster.now_ns;
}

Test(callers_waiting, a_round_runs_in_slices_and_pauses_for_nine_times_its_cost)
{
    ask_many(50, 100);
    cost_ns = 2 * RIG_MS / 5;
    longest_slice = 0;
    const dgraft_time_ns first_ns = await_round(50);
    const dgraft_time_ns between_ms = (await_round(50) - first_ns) / RIG_MS;
    cr_assert_eq(longest_slice, 3);
    cr_assert(between_ms >= 9 * 20 + 20 && between_ms < 9 * 20 + 50, "%u ms", (unsigned)between_ms);
}

Test(callers_waiting, slow_queries_run_one_at_a_time_and_pause_for_a_second_at_most)
{
    ask_many(20, 100);
    cost_ns = 10 * RIG_MS;
    longest_slice = 0;
    const dgraft_time_ns first_ns = await_round(20);
    const dgraft_time_ns between_ms = (await_round(20) - first_ns) / RIG_MS;
    cr_assert_eq(longest_slice, 1);
    cr_assert(between_ms >= 1000 + 200 && between_ms < 1000 + 250, "%u ms", (unsigned)between_ms);
}

Test(callers_waiting, a_large_query_runs_only_when_it_is_repeated)
{
    send_question(0, 2, TIMEOUT_MS, CALLER_WAITER_BYTES_MAX);
    send_question(1, 2, TIMEOUT_MS, CALLER_WAITER_BYTES_MAX + 1);
    rig_run(&cluster, SETTLE_MS);
    commit();
    expect_end(0, DGRAFT_CLIENT_OK, "now");
    cr_assert(asked[1].not_yets == 1 && asked[1].runs == 1 && asked[1].ends == 0);
    send_question(1, 2, TIMEOUT_MS, CALLER_WAITER_BYTES_MAX + 1);
    rig_run(&cluster, SETTLE_MS);
    expect_end(1, DGRAFT_CLIENT_OK, "now");
}

Test(callers_waiting, a_query_beyond_the_limit_runs_only_when_it_is_repeated)
{
    const unsigned extra = CALLER_WAITERS_MAX;
    ask_many(CALLER_WAITERS_MAX + 1, 2);
    cr_assert_eq(waiting(), CALLER_WAITERS_MAX);
    commit();
    for (unsigned number = 0; number < CALLER_WAITERS_MAX; number++) {
        expect_end(number, DGRAFT_CLIENT_OK, "now");
    }
    cr_assert(asked[extra].not_yets == 1 && asked[extra].runs == 1 && asked[extra].ends == 0);
    ask(extra, 2, TIMEOUT_MS);
    expect_end(extra, DGRAFT_CLIENT_OK, "now");
}

Test(callers_waiting, a_refusal_wins_in_either_order_and_in_any_run)
{
    ask(0, 100, TIMEOUT_MS);
    manner = REFUSES_FIRST;
    ask(1, 100, TIMEOUT_MS);
    manner = REFUSES_LAST;
    commit();
    for (unsigned number = 0; number < 2; number++) {
        expect_end(number, DGRAFT_CLIENT_REFUSED, "never");
        cr_assert_eq(asked[number].end.index, CALLER_REJECTED);
    }
    cr_assert(waiting() == 0 && counted(CALLER_QUERY, CALLER_OUTCOME_REFUSED) == 2);
}

Test(callers_waiting, a_lost_state_answers_no_waiter)
{
    ask_many(2, 2);
    const unsigned before = runs;
    loses_state = true;
    commit();
    expect_end(0, DGRAFT_CLIENT_BUSY, ""); /* its run has lost the state */
    expect_end(1, DGRAFT_CLIENT_BUSY, "");
    cr_assert_eq(runs, before + 1);
}

static void open_sessions(unsigned first, unsigned count)
{
    static const uint8_t payload[CALLER_HEAD_BYTES];
    for (unsigned number = first; number < first + count; number++) {
        send_request(CALLER_OPEN, number, payload, sizeof payload);
        rig_run(&cluster, number % BURST == 0 ? 5 : 0);
    }
    rig_run(&cluster, 2 * CALLER_EVICT_AFTER_NS / RIG_MS);
}

Test(callers_waiting, sessions_and_evictions_are_counted)
{
    open_sessions(0, 3);
    cr_assert_eq(counted(CALLER_OPEN, CALLER_OUTCOME_DONE), 3);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(atomic_load(&dgraft_driver_recorded(cluster.nodes[id].driver)->caller_sessions), 3);
    }
    cr_assert_eq(atomic_load(&metrics()->caller_evictions), 0);
    open_sessions(3, CALLER_SESSIONS_MAX);
    open_sessions(3 + CALLER_SESSIONS_MAX, 10);
    const uint64_t evictions = atomic_load(&metrics()->caller_evictions);
    cr_assert_gt(evictions, 0);
    cr_assert_eq(atomic_load(&metrics()->caller_sessions) + evictions, counted(CALLER_OPEN, CALLER_OUTCOME_DONE));
}
