/* More queries than a slow `query` can answer: I-CALL-ORDER, and the rules CALL-OVERLOAD (sim_callers.h).
 *
 * An asker sends plain datagrams to the leader, and repeats them as callers of every version do. It asks its next
 * query when `query` has answered the last one, or after its timeout. The real callers go on meanwhile. */
#include "node/driver/private/driver_private.h"
#include "sim_callers.h"

#include <string.h>

#define QUERY_NS      (20 * NS_PER_MS)
#define TIMEOUT_NS    NS_PER_S
#define FIRST_WAIT_NS (150 * NS_PER_MS) /* for a repetition; then it doubles */
#define STEP_NS       (10 * NS_PER_MS)
#define ASKERS_FEW    25u  /* their queries take half of the timeout */
#define ASKERS_MANY   100u /* twice the timeout */
#define FEW_NS        (3 * NS_PER_S)
#define BUILD_UP_NS   (6 * NS_PER_S) /* until the leader has seen that queries are abandoned */
#define OVERLOAD_NS   (6 * NS_PER_S)

/* A query has this word, a reply size of 0 u32, its asker u32, and its sequence u64. */
static const char slow_word[8] = "lengthy";
enum { ASKER_AT = 12, SEQUENCE_AT = 16, QUERY_BYTES = 24 };

struct asker {
    uint64_t sequence;
    uint64_t until_ns; /* when it stops waiting */
    uint64_t repeat_ns;
    uint64_t wait_ns;
    bool is_answered;
};

struct sim_overload {
    const struct sim_life_member *leader;
    struct asker askers[ASKERS_MANY];
    uint32_t timeouts;
    uint32_t useful_runs; /* of `query`, for an asker that still waited */
};

void sim_callers_spend_time(struct sim_life_member *member, const uint8_t *query, size_t size)
{
    struct sim_overload *overload = member->world->callers->overload;
    if (overload == NULL || size != QUERY_BYTES || memcmp(query, slow_word, sizeof slow_word) != 0) {
        return;
    }
    struct asker *asker = &overload->askers[dgraft_get_u32(query + ASKER_AT)];
    const uint64_t done_ns = member->host.process.busy_until_ns = sim_host_clock_ns(&member->host) + QUERY_NS;
    if (asker->sequence == dgraft_get_u64(query + SEQUENCE_AT) && !asker->is_answered && done_ns < asker->until_ns) {
        asker->is_answered = true;
        asker->until_ns = done_ns;
        overload->useful_runs++;
    }
}

static void send_question(struct sim_life_world *world, uint32_t index)
{
    const struct sim_overload *overload = world->callers->overload;
    struct dgraft_transport *transport = world->fetch.transport;
    uint8_t payload[CALLER_HEAD_BYTES + QUERY_BYTES] = {0};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    char address[SIM_LIFE_TEXT_BYTES];
    size_t padding = 0;

    memcpy(payload + CALLER_HEAD_BYTES, slow_word, sizeof slow_word);
    dgraft_put_u32(payload + CALLER_HEAD_BYTES + ASKER_AT, index);
    dgraft_put_u64(payload + CALLER_HEAD_BYTES + SEQUENCE_AT, overload->askers[index].sequence);
    const struct dgraft_client_request request = {.client = UINT32_MAX - index,
                                                  .sequence =
                                                      DGRAFT_SESSION_BLOCKS_FROM + overload->askers[index].sequence,
                                                  .kind = CALLER_QUERY,
                                                  .payload = payload,
                                                  .payload_bytes = sizeof payload};
    const size_t head_bytes = dgraft_frame_encode_request(&(struct dgraft_frame_header){0}, &request, head, &padding);
    const struct iovec pieces[2] = {{head, head_bytes}, {payload, sizeof payload}};
    struct dgraft_outgoing outgoing = {.pieces = pieces, .piece_count = 2};
    sim_host_address(overload->leader->id, address);
    dgraft_memory_address(address, &outgoing.address);
    (void)transport->ops->send(transport, &outgoing);
    transport->ops->flush(transport);
}

static void step_asker(struct sim_life_world *world, uint32_t index)
{
    struct sim_overload *overload = world->callers->overload;
    struct asker *asker = &overload->askers[index];
    if (world->now_ns >= asker->until_ns) {
        overload->timeouts += asker->sequence != 0 && !asker->is_answered;
        *asker = (struct asker){
            .sequence = asker->sequence + 1, .until_ns = world->now_ns + TIMEOUT_NS, .wait_ns = FIRST_WAIT_NS};
    }
    if (!asker->is_answered && world->now_ns >= asker->repeat_ns) {
        asker->repeat_ns = world->now_ns + asker->wait_ns;
        asker->wait_ns *= 2;
        send_question(world, index);
    }
}

/* Runs the first `count` askers, and counts afresh. Returns false after a finding. */
static bool run_askers(struct sim_life_world *world, uint32_t count, uint64_t duration_ns)
{
    struct sim_overload *overload = world->callers->overload;
    overload->timeouts = overload->useful_runs = 0;
    for (uint64_t passed_ns = 0; passed_ns < duration_ns; passed_ns += STEP_NS) {
        for (uint32_t i = 0; i < count; i++) {
            step_asker(world, i);
        }
        if (!sim_life_wait(world, STEP_NS)) {
            return false;
        }
    }
    return true;
}

static dgraft_term own_term_of(const struct sim_life_member *member)
{
    return member->host.process.replica != NULL ? dgraft_driver_leadership(member->host.process.driver).own_term : 0;
}

/* The askers do not search, so nothing is judged if a transfer from the time of the faults replaces their leader. */
static bool serves_askers(struct sim_life_world *world, const struct sim_overload *overload)
{
    const dgraft_term term = own_term_of(overload->leader);
    if (!run_askers(world, ASKERS_FEW, FEW_NS)) {
        return false;
    }

    const uint32_t early_timeouts = overload->timeouts;
    if (!run_askers(world, ASKERS_MANY, BUILD_UP_NS) || !run_askers(world, ASKERS_MANY, OVERLOAD_NS)) {
        return false;
    }
    if (own_term_of(overload->leader) != term) {
        return true;
    }
    if (early_timeouts > 0) {
        return sim_life_fail(overload->leader, "I-CALL-ORDER", "lets %u queries time out without an overload",
                             early_timeouts);
    }

    const uint32_t possible_runs = OVERLOAD_NS / QUERY_NS;
    if (overload->useful_runs == 0) {
        return sim_life_fail(overload->leader, "L-CALL-OVERLOAD", "answers no query in time");
    }
    sim_target_judge(world->run, SIM_TARGET_CALL_OVERLOAD, 2 * overload->useful_runs >= possible_runs,
                     "replica %u answers %u queries in time, and could answer %u", overload->leader->id,
                     overload->useful_runs, possible_runs);

    sim_callers_count(world, SIM_COUNT_CALLERS_OVERLOAD);
    return true;
}

bool sim_callers_survive_overload(struct sim_life_world *world, const struct sim_life_member *leader)
{
    struct sim_overload overload = {.leader = leader};
    if (leader == NULL || dgraft_node_set_has(world->callers->lacking, leader->id)) {
        return true;
    }
    sim_trace_line(&world->run->trace, 0, "callers: slow queries come");
    world->callers->overload = &overload;
    const bool holds = serves_askers(world, &overload);
    world->callers->overload = NULL;
    return holds;
}
