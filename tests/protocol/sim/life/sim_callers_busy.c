/* A distant caller keeps hundreds of calls in flight, and so needs extra sessions. Then something goes wrong, and its
 * program retries each UNKNOWN. The rules for calls hold throughout, and T-CALL-WINDOW and L-CALL-EXTRAS
 * (sim_callers.h). */
#include "sim_callers_queue.h"

#include "node/client/client_state.h"
#include "node/state/sessions.h"
#include "wire/posix/min_max.h"

#define CALL_BYTES      16u
#define IN_FLIGHT_MIN   200u
#define IN_FLIGHT_MAX   450u
#define GROWTH_TRIPS    16u
#define COMMANDS_NEEDED 2500u
#define COMMANDS_KEPT   300u /* for the calls after this scene */
#define STEP_NS         (20 * NS_PER_MS)
#define TIMEOUT_NS      (10 * NS_PER_S)
#define SETTLE_NS       (30 * NS_PER_S)
#define EXTRAS_MAX      1024u

enum mishap { MISHAP_NONE, MISHAP_LOSS, MISHAP_KILL, MISHAP_OUTAGE, MISHAP_FAULTS, MISHAP_CROWD };

struct sim_busy {
    struct sim_steady_caller caller;
    uint32_t in_flight;
    uint32_t loss; /* of the caller's datagrams, per million */
    uint32_t extra_count;
    uint64_t extras[EXTRAS_MAX]; /* the sessions that were opened for it */
};

static enum mishap mishap_of(uint64_t seed)
{
    return (enum mishap)(seed / SIM_CALLERS_BUSY_EVERY % (MISHAP_CROWD + 1));
}

bool sim_callers_busy_meets_crowd(uint64_t seed)
{
    return mishap_of(seed) == MISHAP_CROWD;
}

static void count_answer(struct sim_life_world *world, const struct dgraft_client_answer *answer)
{
    struct sim_busy *busy = world->callers->busy;
    if (answer->kind != CALLER_OPEN_EXTRA) {
        return;
    }

    if (answer->result == DGRAFT_CLIENT_BUSY) {
        sim_callers_count(world, SIM_COUNT_CALLERS_EXTRA_REFUSED);
    } else if (answer->result == DGRAFT_CLIENT_OK && busy->extra_count < EXTRAS_MAX) {
        busy->extras[busy->extra_count++] = answer->index;
        sim_callers_count(world, SIM_COUNT_CALLERS_EXTRA_OPENED);
    }
}

bool sim_callers_busy_loses(struct sim_life_world *world, const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    for (size_t at = 0; at < size && dgraft_frame_decode(bytes + at, size - at, NULL, 0, &frame) == DGRAFT_ACCEPT;
         at += frame.frame_bytes) {
        if (frame.header.type == DGRAFT_FRAME_CLIENT_ANSWER) {
            count_answer(world, &frame.answer);
        }
    }
    return sim_random_chance(world->random, world->callers->busy->loss);
}

/* Returns how many of its extra sessions a leader has. */
static uint32_t count_extras(const struct sim_busy *busy, const struct sim_life_member *leader)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < busy->extra_count; i++) {
        count += dgraft_sessions_has_timeout(sim_callers_sessions_of(leader), busy->extras[i], CALLER_SESSION_NS);
    }
    return count;
}

static bool keep_busy(struct sim_busy *busy, uint64_t duration_ns)
{
    const struct sim_life_world *world = busy->caller.client->world;
    bool holds = true;
    for (uint64_t passed_ns = 0; holds && passed_ns < duration_ns; passed_ns += STEP_NS) {
        if (world->submitted + busy->in_flight + COMMANDS_KEPT > SIM_LIFE_COMMANDS_MAX) {
            busy->caller.queries = SIM_PERCENT(100);
        }
        holds = sim_callers_keep_in_progress(&busy->caller, busy->in_flight, STEP_NS);
    }
    return holds;
}

/* Without a relay, only a link that a balancer happens to draw to the leader is of use. No window grows until then. */
static bool await_link_to_leader(struct sim_busy *busy)
{
    struct sim_life_world *world = busy->caller.client->world;
    const enum sim_balancer balancer = world->callers->balancer;
    const bool must_draw = balancer == SIM_BALANCER_MIXED || balancer == SIM_BALANCER_FIREWALL;
    const uint64_t until_ns = world->now_ns + SETTLE_NS;
    bool holds = true;
    while (holds && must_draw && busy->caller.client->client->status_poll.leader == 0 && world->now_ns < until_ns) {
        holds = keep_busy(busy, STEP_NS);
    }
    return holds;
}

static bool widen_window(struct sim_busy *busy)
{
    struct sim_life_world *world = busy->caller.client->world;
    const struct client_engine *client = busy->caller.client->client;
    const uint64_t until_ns = world->now_ns + GROWTH_TRIPS * world->callers->answer_delay_ns;
    while (client->request_count < IN_FLIGHT_MIN && world->now_ns <= until_ns) {
        if (!keep_busy(busy, STEP_NS)) {
            return false;
        }
    }

    const bool is_wide = client->request_count >= IN_FLIGHT_MIN;
    if (sim_callers_is_calm(world)) {
        sim_target_judge(world->run, SIM_TARGET_CALL_WINDOW, is_wide,
                         "only %u calls are in flight after %u round trips", client->request_count, GROWTH_TRIPS);
    }
    if (!is_wide) {
        return true;
    }

    sim_callers_count(world, SIM_COUNT_CALLERS_BUSY);
    return keep_busy(busy, sim_random_below(world->random, 2 * world->callers->answer_delay_ns));
}

/* Answers are lost, so that the caller has commands in the sessions that the crowd displaces. */
static bool meet_crowd(struct sim_busy *busy)
{
    struct sim_life_world *world = busy->caller.client->world;
    const uint32_t before = count_extras(busy, sim_callers_find_leader(world));
    busy->caller.has_outage = busy->caller.loses_requests = true;
    const bool holds = sim_callers_evict_session(world, busy->extras[0]);
    busy->caller.has_outage = false;
    if (holds && sim_callers_is_calm(world)) {
        world->run->counts.of[SIM_COUNT_CALLERS_EXTRA_EVICTED] +=
            dgraft_sub_or_zero(before, count_extras(busy, sim_callers_find_leader(world)));
    }
    return holds;
}

static bool meet_mishap(struct sim_busy *busy, enum mishap mishap)
{
    struct sim_life_world *world = busy->caller.client->world;
    struct sim_life_member *leader = sim_callers_find_leader(world);
    sim_trace_line(&world->run->trace, 0, "callers: the busy caller meets mishap %d", (int)mishap);
    if (mishap != MISHAP_NONE) {
        busy->loss =
            (uint32_t)sim_random_below(world->random, mishap == MISHAP_LOSS ? SIM_PERCENT(30) : SIM_PERCENT(3));
    }

    bool holds = true;
    if (mishap == MISHAP_CROWD && sim_callers_is_calm(world)) {
        holds = meet_crowd(busy);
    } else if ((mishap == MISHAP_KILL || mishap == MISHAP_FAULTS) && leader != NULL) {
        sim_life_crash(leader, SIM_CRASH_PROCESS);
    }
    if (mishap == MISHAP_FAULTS) {
        sim_life_begin_faults(world);
    }

    busy->caller.has_outage = mishap == MISHAP_OUTAGE;
    holds = holds && keep_busy(busy, sim_life_draw_ms(world, 500, 3500));
    busy->caller.has_outage = false;
    busy->loss = 0;
    sim_life_end_faults(world);
    return holds && keep_busy(busy, 3 * world->callers->answer_delay_ns);
}

/* L-CALL */
static bool await_outcomes(const struct sim_busy *busy)
{
    struct sim_life_world *world = busy->caller.client->world;
    const uint64_t until_ns = world->now_ns + SETTLE_NS;
    while (busy->caller.in_progress > 0) {
        if (world->now_ns > until_ns) {
            return sim_check_fail(&world->run->check, "L-CALL: %u calls of a busy caller have no outcome",
                                  busy->caller.in_progress);
        }
        (void)sim_callers_equip_leader(world);
        if (!sim_life_wait(world, STEP_NS)) {
            return false;
        }
    }
    return true;
}

static bool closes_extras(const struct sim_busy *busy)
{
    struct sim_life_world *world = busy->caller.client->world;
    dgraft_client_rest(busy->caller.client->client);
    if (!sim_life_wait(world, NS_PER_S)) {
        return false;
    }

    const uint32_t count = sim_callers_is_calm(world) ? count_extras(busy, sim_callers_find_leader(world)) : 0;
    return count == 0 ||
           sim_check_fail(&world->run->check, "L-CALL-EXTRAS: an idle caller has %u extra sessions", count);
}

bool sim_callers_survive_busy_load(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    if (world->submitted + COMMANDS_NEEDED > SIM_LIFE_COMMANDS_MAX) {
        return true;
    }

    struct sim_busy busy = {.in_flight = (uint32_t)sim_random_between(world->random, IN_FLIGHT_MIN, IN_FLIGHT_MAX)};
    world->callers->answer_delay_ns = sim_life_draw_ms(world, 100, 400);
    sim_callers_reopen(client);
    sim_callers_queue_open(&busy.caller, client, CALL_BYTES);
    world->callers->busy = &busy;
    busy.caller.steady.timeout_ns = TIMEOUT_NS;
    busy.caller.retries = true;
    busy.caller.loses_requests = sim_random_chance(world->random, SIM_PERCENT(50));
    busy.caller.queries = sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_PERCENT(20) : 0;

    const enum mishap mishap = mishap_of(world->run->options.seed);
    bool holds = await_link_to_leader(&busy) && widen_window(&busy);
    if (mishap != MISHAP_NONE && sim_random_chance(world->random, SIM_PERCENT(70))) {
        busy.caller.steady.timeout_ns = sim_life_draw_ms(world, 500, 2000);
    }
    if (mishap != MISHAP_NONE && sim_random_chance(world->random, SIM_PERCENT(30))) {
        busy.caller.cancels = SIM_PERCENT(5);
        busy.caller.max_wait_ns = sim_life_draw_ms(world, 1, 1000);
    }
    holds = holds && meet_mishap(&busy, mishap) && await_outcomes(&busy);
    holds = holds && (mishap != MISHAP_NONE || closes_extras(&busy));

    world->callers->busy = NULL;
    sim_callers_queue_close(&busy.caller);
    return holds;
}
