/* What a seed draws for the act "callers", what its operator does, and when calls must succeed (sim_callers.h). */
#include "sim_callers.h"

#include "node/driver/private/driver_private.h"
#include "node/replica/callers/callers.h"
#include "node/state/sessions.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

#define POLL_NS        (50 * NS_PER_MS)
#define SETTLE_NS      (20 * NS_PER_S) /* the longest timeout, an election, and enough calls of each kind */
#define WATCH_NS       (5 * NS_PER_S)  /* longer than L-CALL-WAIT allows */
#define CROWD_OPENINGS (SESSIONS_MAX + 1000u)
#define CROWD_BURST    48u
#define CROWD_EVERY_NS (10 * NS_PER_MS)
#define CROWD_NS       (30 * NS_PER_S) /* at most */

#define EVICTIONS_EVERY 29u /* seeds; it is not drawn, so that every short campaign has this scene */
#define STEADY_EVERY    7u
#define SHARING_EVERY   3u

static void upgrade_cluster(void *context)
{
    const struct sim_life_member *member = context;
    (void)dgraft_replica_upgrade(member->host.process.replica, 2, NULL, 1000);
}

static void take_leadership(void *context)
{
    const struct sim_life_member *member = context;
    (void)dgraft_replica_transfer(member->host.process.replica, member->id, NULL, 1000);
}

static void restart_with_other_callbacks(struct sim_life_member *member)
{
    member->world->callers->lacking ^= dgraft_node_set_of(member->id);
    sim_life_crash(member, SIM_CRASH_PROCESS);
}

void sim_callers_operate(struct sim_life_world *world)
{
    struct sim_callers *callers = world->callers;
    struct sim_life_member *member = sim_life_draw_idle(world);
    const uint64_t kind = sim_random_below(world->random, 100);
    if (!world->is_faulty || member == NULL || callers->clients[0].client == NULL) {
        return;
    }
    if (kind < 4 && callers->busy == NULL) {
        sim_callers_reopen(&callers->clients[sim_random_below(world->random, SIM_CALLERS_COUNT)]);
    } else if (kind >= 4 && kind < 6 && callers->may_upgrade) {
        dgraft_sim_task_start(&member->host.process.task, upgrade_cluster, member);
    } else if (kind >= 6 && kind < 9) {
        dgraft_sim_task_start(&member->host.process.task, take_leadership, member);
    } else if (kind >= 9 && kind < 12 && callers->may_lack) {
        restart_with_other_callbacks(member);
    }
    sim_life_wake(member);
}

struct sim_life_member *sim_callers_find_leader(struct sim_life_world *world)
{
    struct sim_life_member *leader = NULL;
    dgraft_term newest = 0;
    for (struct sim_life_member *member = &world->members[1]; member <= &world->members[world->size]; member++) {
        const dgraft_term term =
            member->host.process.replica != NULL ? dgraft_driver_leadership(member->host.process.driver).own_term : 0;
        if (term > newest) {
            newest = term;
            leader = member;
        }
    }
    return leader;
}

/* Returns whether a caller has outcomes for all commands from before that time, and has had a new command and a new
 * query done. */
static bool has_succeeded(const struct sim_callers_client *client, uint64_t since_ns)
{
    for (uint32_t thread = 0; thread < SIM_CALLERS_THREADS; thread++) {
        if (client->calls[thread].kind != 0 && client->calls[thread].begun_ns < since_ns) {
            return false;
        }
    }
    return client->query_ns >= since_ns &&
           (client->submit_ns >= since_ns || client->world->submitted == SIM_LIFE_COMMANDS_MAX);
}

const struct sim_life_member *sim_callers_equip_leader(struct sim_life_world *world)
{
    struct sim_life_member *leader = sim_callers_find_leader(world);
    if (leader != NULL && dgraft_node_set_has(world->callers->lacking, leader->id)) {
        restart_with_other_callbacks(leader);
        return NULL;
    }
    return leader;
}

/* L-CALL-WAIT, for waiters from the time of the faults and for new ones. */
static bool answers_waiters(struct sim_life_world *world)
{
    bool holds = sim_life_wait(world, sim_life_draw_ms(world, 1, 2000));
    sim_life_end_faults(world);
    for (const uint64_t until_ns = world->now_ns + WATCH_NS; holds && world->now_ns < until_ns;) {
        holds = sim_callers_watch_waiters(world, sim_callers_equip_leader(world)) && sim_life_wait(world, POLL_NS);
    }
    return holds;
}

/* L-CALL */
static bool calls_succeed(struct sim_life_world *world)
{
    const uint64_t since_ns = world->now_ns;
    sim_life_end_faults(world);
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT;) {
        (void)sim_callers_equip_leader(world);
        if (has_succeeded(&world->callers->clients[i], since_ns)) {
            i++;
        } else if (world->now_ns - since_ns > SETTLE_NS) {
            return sim_check_fail(&world->run->check, "L-CALL: calls of caller %u fail, long after the faults", i);
        } else if (!sim_life_wait(world, POLL_NS)) {
            return false;
        }
    }
    return true;
}

void sim_callers_send_openings(struct sim_life_world *world, dgraft_node_id leader)
{
    static const uint8_t payload[CALLER_HEAD_BYTES];
    struct dgraft_transport *transport = world->fetch.transport;
    char address[SIM_LIFE_TEXT_BYTES];

    sim_host_address(leader, address);
    for (uint32_t i = 0; i < CROWD_BURST; i++) {
        uint8_t head[DGRAFT_FRAME_HEAD_MAX];
        size_t padding = 0;
        const struct dgraft_client_request request = {.client = sim_random_next(world->random) | 1,
                                                      .sequence = DGRAFT_SESSION_BLOCKS_FROM + 1,
                                                      .kind = CALLER_OPEN,
                                                      .payload = payload,
                                                      .payload_bytes = sizeof payload};
        const size_t head_bytes =
            dgraft_frame_encode_request(&(struct dgraft_frame_header){0}, &request, head, &padding);
        const struct iovec pieces[2] = {{head, head_bytes}, {(void *)(uintptr_t)payload, sizeof payload}};
        struct dgraft_outgoing outgoing = {.pieces = pieces, .piece_count = 2};
        dgraft_memory_address(address, &outgoing.address);
        (void)transport->ops->send(transport, &outgoing);
    }
    transport->ops->flush(transport);
}

/* The callers use their sessions only when these are about to be closed, so that commands race with evictions. */
static void wake_callers_at_risk(struct sim_life_world *world, const struct sessions *sessions)
{
    dgraft_index idlest[2 * CROWD_BURST];
    const uint32_t listed = sizeof idlest / sizeof idlest[0];
    const bool is_full =
        dgraft_sessions_list(sessions, CALLER_SESSION_NS, UINT64_MAX, idlest, listed) >= CALLER_SESSIONS_MAX - listed;

    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        struct sim_callers_client *client = &world->callers->clients[i];
        bool is_at_risk = false;
        for (uint32_t place = 0; is_full && place < listed; place++) {
            is_at_risk = is_at_risk || idlest[place] == client->session;
        }
        sim_callers_set_idle(client, !is_at_risk);
    }
}

const struct sessions *sim_callers_sessions_of(const struct sim_life_member *member)
{
    dgraft_index applied = 0;
    return dgraft_driver_sessions(member->host.process.driver, &applied);
}

/* I-CALL-CROWD. A member that is killed leaves its session open, so all of these must outlast the crowd. */
static bool keeps_sessions(const struct sim_life_member *leader, const dgraft_index *own, uint32_t own_count)
{
    const struct sessions *sessions = sim_callers_sessions_of(leader);
    if (dgraft_sessions_list(sessions, CALLER_SESSION_NS, UINT64_MAX, NULL, 0) >
        CALLER_SESSIONS_MAX + CALLER_OPENINGS_MAX) {
        return sim_life_fail(leader, "I-CALL-CROWD", "has too many sessions of callers");
    }

    for (uint32_t i = 0; i < own_count; i++) {
        if (!dgraft_sessions_has_timeout(sessions, own[i], FORWARD_SESSION_NS)) {
            return sim_life_fail(leader, "I-CALL-CROWD", "has lost session %llu of a member",
                                 (unsigned long long)own[i]);
        }
    }
    return true;
}

static bool survives_crowd(struct sim_life_world *world)
{
    dgraft_index own[64];
    uint32_t own_count = 0;
    uint32_t sent = 0;
    const uint64_t until_ns = world->now_ns + CROWD_NS;

    sim_trace_line(&world->run->trace, 0, "callers: a crowd comes");
    world->callers->has_met_crowd = true;
    sim_life_begin_faults(world);
    while (sent < CROWD_OPENINGS + CROWD_OPENINGS / 2 && world->now_ns < until_ns) {
        const struct sim_life_member *leader = sim_callers_find_leader(world);
        if (leader != NULL && !dgraft_driver_leadership(leader->host.process.driver).is_behind) {
            if (own_count == 0) {
                own_count =
                    dgraft_sessions_list(sim_callers_sessions_of(leader), FORWARD_SESSION_NS, UINT64_MAX, own, 64);
                own_count = dgraft_min32(own_count, 64);
            }
            if (!keeps_sessions(leader, own, own_count)) {
                return false;
            }
            wake_callers_at_risk(world, sim_callers_sessions_of(leader));
            sim_callers_send_openings(world, leader->id);
            sent += CROWD_BURST;
        }
        if (!sim_life_wait(world, CROWD_EVERY_NS)) {
            return false;
        }
    }

    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        sim_callers_set_idle(&world->callers->clients[i], false);
    }
    return true;
}

/* The callers are closed with their calls under way, and new ones retry these after minutes. The members' own commands
 * go on, so that sessions expire. */
static bool survives_pause(struct sim_life_world *world)
{
    const uint64_t pause_ns = (sim_random_chance(world->random, SIM_PERCENT(50)) ? 290 : 620) * NS_PER_S;
    const uint64_t call_every_ns = world->plan.call_every_ns;
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        struct sim_callers_client *client = &world->callers->clients[i];
        sim_callers_reopen(client);
        for (uint32_t thread = 0; thread < SIM_CALLERS_THREADS; thread++) {
            client->calls[thread].next_ns = world->now_ns + pause_ns;
        }
    }

    sim_life_end_faults(world);
    world->plan.call_every_ns = 5 * NS_PER_S;
    const bool holds = sim_life_wait(world, pause_ns);
    world->plan.call_every_ns = call_every_ns;
    return holds;
}

static void draw_plan(struct sim_life_world *world, bool has_crowd)
{
    struct sim_random *random = world->random;
    struct sim_callers *callers = world->callers;
    world->plan.founders = sim_random_chance(random, SIM_PERCENT(20)) ? 1 : 3;
    world->plan.has_earlier_data = false;
    world->plan.struck_starts /= 4;
    if (has_crowd) {
        world->plan.snapshot_every = 2000;
        callers->copy_late_ns = 60 * NS_PER_MS;
    } else if (sim_random_chance(random, SIM_PERCENT(50))) {
        callers->copy_late_ns = sim_life_draw_ms(world, 20, 3000);
    }

    callers->call_every_ns = sim_life_draw_ms(world, 50, 300);
    callers->block = sim_client_draw_block(random);
    callers->may_upgrade = sim_random_chance(random, SIM_PERCENT(70));
    callers->may_lack = !has_crowd && sim_random_chance(random, SIM_PERCENT(40));
    if (callers->may_lack) {
        callers->lacking = sim_random_below(random, UINT64_C(1) << world->plan.founders);
    }
}

static bool serves_callers(struct sim_life_world *world)
{
    struct sim_callers *callers = world->callers;
    const uint64_t ending = sim_random_below(world->random, 100);
    const uint64_t seed = world->run->options.seed;
    const bool has_evictions = seed % EVICTIONS_EVERY == 0;
    const bool is_steady = seed % STEADY_EVERY == 0 && !has_evictions;
    const bool is_busy = seed % SIM_CALLERS_BUSY_EVERY == 2 && !has_evictions && !is_steady;

    draw_plan(world, ending < 4 || has_evictions || (is_busy && sim_callers_busy_meets_crowd(seed)));
    callers->waiters = ending >= 60 && ending < 95 && !has_evictions && !is_steady ? SIM_CALLERS_WAITERS : 0;
    if (ending >= 30 && ending < 95 && !has_evictions && seed % 4 == 1) {
        callers->balancer = (enum sim_balancer)(1 + seed / 4 % SIM_BALANCER_FIREWALL);
    }

    bool holds = sim_life_is_founded(world);
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT && holds; i++) {
        callers->clients[i] = (struct sim_callers_client){.world = world, .due_ns = UINT64_MAX};
        sim_callers_reopen(&callers->clients[i]);
    }

    holds = holds && sim_life_recovers(world, 12000);
    if (holds && is_busy) {
        holds = calls_succeed(world) && sim_callers_survive_busily(world);
    }
    if (holds && has_evictions) {
        holds = calls_succeed(world) && sim_callers_survive_evictions(world);
    } else if (holds && is_steady) {
        holds = calls_succeed(world) && sim_callers_survive_steadily(world);
    } else if (holds && ending < 4) {
        holds = calls_succeed(world) && survives_crowd(world);
    } else if (holds && ending < 7) {
        holds = sim_life_wait(world, NS_PER_S) && survives_pause(world);
    } else if (holds && ending < 30) {
        holds = calls_succeed(world) && sim_callers_survive_losses(world);
    } else if (holds && callers->waiters > 0) {
        holds = answers_waiters(world);
    } else if (holds && ending >= 95) {
        holds = calls_succeed(world) && sim_callers_survive_overload(world, sim_callers_find_leader(world));
    }

    const bool is_plain = callers->balancer == SIM_BALANCER_NONE && !callers->may_lack && !callers->has_met_crowd;
    if (holds && is_plain && callers->waiters == 0) {
        holds = calls_succeed(world) && sim_life_wait(world, callers->copy_late_ns) &&
                sim_callers_run_scene(world, seed % SHARING_EVERY == 0 ? sim_callers_turn_costly : sim_callers_search);
    }

    /* Late copies of requests arrive within this wait. */
    holds = holds && calls_succeed(world) && sim_life_wait(world, callers->copy_late_ns);
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        sim_callers_close(&callers->clients[i]);
    }
    return holds && !sim_check_broken(&world->run->check);
}

bool sim_callers(struct sim_run *run)
{
    if (!sim_does(run, SIM_ACT_CALLERS)) {
        return true;
    }
    struct sim_callers *callers = calloc(1, sizeof *callers);
    if (callers == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }
    const bool holds = sim_life_run(run, &run->act_random[SIM_ACT_CALLERS], callers, serves_callers);
    free(callers);
    return holds;
}
