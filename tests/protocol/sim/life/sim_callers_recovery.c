/* One lost datagram, and the eviction of idle and paused callers: L-CALL-LOSS, L-CALL-IDLE, and I-ONCE for the rule of
 * CALLER_PROMPT_NS and CALLER_EVICT_AFTER_NS (sim_callers.h).
 *
 * The cluster is calm, and the callers make only the calls that a scene asks for. A transfer from the time of the
 * faults may still replace the leader, and then the L rules are not judged. */
#include "sim_callers.h"

#include "node/driver/private/driver_private.h"
#include "node/replica/callers/callers.h"

#include <string.h>

#define STEP_NS         NS_PER_MS
#define TIMEOUT_NS      (10 * NS_PER_S)
#define LOSS_NS         (200 * NS_PER_MS)
#define ROUND_TRIPS_NS  (4 * (4 * NS_PER_MS)) /* to the leader, to a follower, and to the leader for OPEN and command */
#define IDLE_NS         (5 * NS_PER_S)
#define FULL_STEP_NS    (20 * NS_PER_MS) /* between the crowd's bursts, once more of them would only be BUSY */
#define COMMANDS_NEEDED 500u             /* the members' own commands go on */

struct sim_recovery {
    dgraft_term term;      /* of the leader when the scene began */
    uint32_t lose_in;      /* the datagram of that number is lost, counted from 1; 0: none */
    bool loses_answer;     /* to the next command; then its caller is paused */
    bool has_seen_verdict; /* a member has sent NO_SESSION */
    struct {
        struct dgraft_address from;
        struct dgraft_address to;
        size_t size;
        uint8_t bytes[SIM_SOCKET_DATAGRAM_BYTES];
    } command; /* the newest that was sent */
};

static struct sim_callers_client *paused_client(struct sim_life_world *world)
{
    return &world->callers->clients[SIM_CALLERS_COUNT - 1];
}

bool sim_callers_intercept(struct sim_life_world *world, const struct dgraft_address *from,
                           const struct dgraft_address *to, const uint8_t *bytes, size_t size)
{
    struct sim_recovery *recovery = world->callers->recovery;
    struct dgraft_frame frame;
    if (recovery == NULL) {
        return false;
    }
    if (world->callers->search != NULL && dgraft_sim_host_of(from) == SIM_CALLERS_HOST) {
        sim_callers_search_note(world->callers->search, dgraft_sim_host_of(to), bytes, size);
    }
    if (world->callers->busy != NULL && sim_callers_busy_loses(world, bytes, size)) {
        return true;
    }
    if (world->callers->clients[0].steady != NULL) {
        return sim_callers_steady_loses(world->callers->clients[0].steady, dgraft_sim_host_of(from));
    }
    if (recovery->lose_in > 0) {
        return --recovery->lose_in == 0;
    }
    if (dgraft_frame_decode(bytes, size, NULL, 0, &frame) != DGRAFT_ACCEPT) {
        return false;
    }
    if (frame.header.type != DGRAFT_FRAME_CLIENT_ANSWER) {
        if (frame.request.kind == CALLER_SUBMIT) {
            recovery->command.from = *from;
            recovery->command.to = *to;
            recovery->command.size = size;
            memcpy(recovery->command.bytes, bytes, size);
        }
        return false;
    }

    struct sim_callers_client *client = paused_client(world);
    if (frame.answer.client != client->calls[0].ask.session || frame.answer.sequence != client->calls[0].ask.sequence) {
        return false;
    }
    if (frame.answer.result == DGRAFT_CLIENT_NO_SESSION) {
        recovery->has_seen_verdict = true;
    }
    if (recovery->loses_answer && frame.answer.kind == CALLER_SUBMIT && frame.answer.result == DGRAFT_CLIENT_OK) {
        client->is_paused = true;
        return true;
    }
    return false;
}

static dgraft_term leader_term(struct sim_life_world *world)
{
    const struct sim_life_member *leader = sim_callers_find_leader(world);
    return leader != NULL ? dgraft_driver_leadership(leader->host.process.driver).own_term : 0;
}

bool sim_callers_is_calm(struct sim_life_world *world)
{
    const dgraft_term term = world->callers->recovery->term;
    return term != 0 && leader_term(world) == term;
}

/* Waits until a caller has no call, or is paused. Returns false after a finding. */
static bool await_calls(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    const uint64_t until_ns = world->now_ns + 2 * TIMEOUT_NS;
    for (uint32_t thread = 0; thread < SIM_CALLERS_THREADS && !client->is_paused;) {
        if (client->calls[thread].kind == 0) {
            thread++;
        } else if (world->now_ns > until_ns) {
            return sim_check_fail(&world->run->check, "L-CALL: call %u has no outcome, without faults",
                                  client->calls[thread].number);
        } else if (!sim_life_wait(world, STEP_NS)) {
            return false;
        }
    }
    return true;
}

bool sim_callers_make_call(struct sim_callers_client *client, uint32_t kind)
{
    sim_callers_begin_plain(client, kind);
    return await_calls(client);
}

static bool was_done(const struct sim_callers_client *client)
{
    return client->calls[0].ask.outcome.state == CLIENT_DONE && client->calls[0].unknown_ns == 0;
}

/* A call may have fewer datagrams than the number that is drawn. */
static bool survives_loss(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    struct sim_recovery *recovery = world->callers->recovery;
    const uint32_t kind = sim_random_chance(world->random, SIM_PERCENT(50)) ? CALLER_SUBMIT : CALLER_QUERY;
    const uint64_t begun_ns = world->now_ns;

    recovery->lose_in = (uint32_t)sim_random_between(world->random, 1, 3);
    if (!sim_callers_make_call(client, kind)) {
        return false;
    }

    const bool has_lost = recovery->lose_in == 0;
    const uint64_t duration_ns = world->now_ns - begun_ns;
    recovery->lose_in = 0;
    if (!has_lost || !sim_callers_is_calm(world)) {
        return true;
    }
    if (!was_done(client)) {
        return sim_check_fail(&world->run->check, "L-CALL-LOSS: a call fails after one lost datagram");
    }
    sim_target_judge(world->run, SIM_TARGET_CALL_LOSS, duration_ns < LOSS_NS + ROUND_TRIPS_NS,
                     "a call takes %llu ms after one lost datagram", (unsigned long long)(duration_ns / NS_PER_MS));

    sim_callers_count(world, SIM_COUNT_CALLERS_LOSS);
    return true;
}

/* The first command finds the leader, and opens a session. */
static bool lose_datagrams(struct sim_life_world *world)
{
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        struct sim_callers_client *client = &world->callers->clients[i];
        if (!sim_callers_make_call(client, CALLER_SUBMIT) || !survives_loss(client) || !survives_loss(client)) {
            return false;
        }
    }
    return true;
}

static bool has_session(const struct sim_life_member *leader, uint64_t session)
{
    return dgraft_sessions_has_timeout(sim_callers_sessions_of(leader), session, CALLER_SESSION_NS);
}

/* The crowd fills the table in less than CALLER_PROMPT_NS, so only the leader's own bound delays the eviction. */
bool sim_callers_evict_session(struct sim_life_world *world, uint64_t session)
{
    const uint64_t until_ns = world->now_ns + TIMEOUT_NS / 2;
    world->callers->has_met_crowd = true;
    while (sim_callers_is_calm(world) && has_session(sim_callers_find_leader(world), session)) {
        const struct sim_life_member *leader = sim_callers_find_leader(world);
        const bool is_full = sim_callers_sessions_of(leader)->count >= CALLER_SESSIONS_MAX;
        if (world->now_ns > until_ns) {
            return sim_life_fail(leader, "I-CALL-CROWD", "keeps idle session %llu", (unsigned long long)session);
        }
        sim_callers_send_openings(world, leader->id);
        if (!sim_life_wait(world, is_full ? FULL_STEP_NS : STEP_NS)) {
            return false;
        }
    }
    return true;
}

static bool deliver_duplicate(struct sim_life_world *world)
{
    struct sim_recovery *recovery = world->callers->recovery;
    const uint64_t until_ns = world->now_ns + NS_PER_S;
    recovery->has_seen_verdict = false;
    dgraft_memory_hub_inject(world->hub, &recovery->command.from, &recovery->command.to, recovery->command.bytes,
                             recovery->command.size);
    sim_life_wake(sim_callers_find_leader(world));
    while (!recovery->has_seen_verdict && world->now_ns < until_ns) {
        if (!sim_life_wait(world, STEP_NS)) {
            return false;
        }
    }

    if (recovery->has_seen_verdict) {
        sim_callers_count(world, SIM_COUNT_CALLERS_EVICTED_COPY);
    }
    return sim_life_wait(world, world->network.rates.delay_max_ns);
}

/* A command is applied, and its answer is lost. Its caller is paused and evicted, and then finds the answer to a
 * duplicate. If it takes that for the answer to its only attempt, it submits the command again, which breaks I-ONCE. */
static bool evict_paused_caller(struct sim_life_world *world)
{
    struct sim_recovery *recovery = world->callers->recovery;
    struct sim_callers_client *client = paused_client(world);
    recovery->loses_answer = true;
    bool holds = sim_callers_make_call(client, CALLER_SUBMIT);
    recovery->loses_answer = false;
    holds = holds && sim_callers_evict_session(world, client->calls[0].ask.session);
    if (holds && sim_callers_is_calm(world)) {
        holds = deliver_duplicate(world);
    }

    client->is_paused = false;
    sim_callers_wake(client, world->now_ns);
    return holds && await_calls(client);
}

/* The idle callers' sessions are older than that of the paused one, so the same crowd evicts them. */
static bool evict_callers(struct sim_life_world *world)
{
    struct sim_callers *callers = world->callers;
    for (struct sim_callers_client *client = callers->clients; client < paused_client(world); client++) {
        if (!sim_callers_make_call(client, CALLER_SUBMIT)) {
            return false;
        }
    }

    if (!sim_life_wait(world, IDLE_NS) || !evict_paused_caller(world)) {
        return false;
    }

    for (struct sim_callers_client *client = callers->clients; client < paused_client(world); client++) {
        const bool is_evicted =
            sim_callers_is_calm(world) && !has_session(sim_callers_find_leader(world), client->session);
        if (!sim_callers_make_call(client, CALLER_SUBMIT)) {
            return false;
        }
        if (is_evicted && sim_callers_is_calm(world)) {
            if (!was_done(client)) {
                return sim_check_fail(&world->run->check, "L-CALL-IDLE: command %u is lost, and answers take %llu ms",
                                      client->calls[0].number,
                                      (unsigned long long)(callers->answer_delay_ns / NS_PER_MS));
            }
            sim_callers_count(world, SIM_COUNT_CALLERS_EVICTED_IDLE);
        }
        callers->answer_delay_ns = sim_life_draw_ms(world, 100, 700); /* for all but the first */
    }
    return true;
}

bool sim_callers_run_scene(struct sim_life_world *world, bool (*scene)(struct sim_life_world *world))
{
    struct sim_callers *callers = world->callers;
    struct sim_recovery recovery = {.term = leader_term(world)};
    uint64_t timeouts_ns[SIM_CALLERS_COUNT];
    bool holds = true;

    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        timeouts_ns[i] = callers->clients[i].timeout_ns;
        callers->clients[i].timeout_ns = TIMEOUT_NS;
        sim_callers_set_idle(&callers->clients[i], true);
    }

    for (uint32_t i = 0; i < SIM_CALLERS_COUNT && holds; i++) {
        holds = await_calls(&callers->clients[i]);
    }

    callers->recovery = &recovery;
    if (holds && sim_callers_is_calm(world) && world->submitted + COMMANDS_NEEDED < SIM_LIFE_COMMANDS_MAX) {
        holds = scene(world);
    }

    callers->recovery = NULL;
    callers->answer_delay_ns = 0;
    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        callers->clients[i].timeout_ns = timeouts_ns[i];
        sim_callers_set_idle(&callers->clients[i], false);
    }
    return holds;
}

bool sim_callers_survive_losses(struct sim_life_world *world)
{
    sim_trace_line(&world->run->trace, 0, "callers: single datagrams are lost");
    return sim_callers_run_scene(world, lose_datagrams);
}

bool sim_callers_survive_evictions(struct sim_life_world *world)
{
    sim_trace_line(&world->run->trace, 0, "callers: idle and paused callers are evicted");
    return sim_callers_run_scene(world, evict_callers);
}

static bool load_first_caller(struct sim_life_world *world)
{
    return sim_callers_survive_steady_load(&world->callers->clients[0]);
}

bool sim_callers_survive_steadily(struct sim_life_world *world)
{
    return sim_callers_run_scene(world, load_first_caller);
}

static bool keep_first_caller_busy(struct sim_life_world *world)
{
    return sim_callers_survive_busy_load(&world->callers->clients[0]);
}

bool sim_callers_survive_busily(struct sim_life_world *world)
{
    return sim_callers_run_scene(world, keep_first_caller_busy);
}
