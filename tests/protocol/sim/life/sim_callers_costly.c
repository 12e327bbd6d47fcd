/* The calls of a busy caller suddenly become expensive, beside a caller that makes one call at a time: L-CALL-SHARE
 * (sim_callers.h). */
#include "sim_callers_queue.h"

#include "node/client/client_state.h"

#define CALL_BYTES      16u
#define IN_FLIGHT       600u
#define COMMANDS_NEEDED 2900u
#define COST_NS         (3 * NS_PER_MS)
#define SHARE_NS        (900 * NS_PER_MS) /* half of what the calls in flight take */
#define TRIP_NS         (100 * NS_PER_MS)
#define GROWTH_TRIPS    12u
#define STEP_NS         (20 * NS_PER_MS)

/* Runs until the light caller's call has ended. Returns false after a finding. */
static bool make_light_call(struct sim_steady_caller *busy, uint32_t kind)
{
    struct sim_life_world *world = busy->client->world;
    struct sim_callers_client *light = &world->callers->clients[1];
    const uint64_t begun_ns = world->now_ns;
    sim_callers_begin_plain(light, kind);
    while (light->calls[0].kind != 0) {
        if (!sim_callers_keep_in_progress(busy, IN_FLIGHT, STEP_NS)) {
            return false;
        }
        if (world->now_ns > begun_ns + SHARE_NS + TRIP_NS && sim_callers_is_calm(world)) {
            return sim_check_fail(&world->run->check, "L-CALL-SHARE: a call waits behind a busy caller's window");
        }
    }
    return true;
}

static bool turn_costly(struct sim_steady_caller *busy, uint32_t kind)
{
    struct sim_life_world *world = busy->client->world;
    for (uint32_t trips = 0; busy->client->client->request_count < IN_FLIGHT / 4 * 3; trips++) {
        if (trips == GROWTH_TRIPS || world->submitted + 2 * IN_FLIGHT > SIM_LIFE_COMMANDS_MAX) {
            return true; /* T-CALL-WINDOW judges that */
        }
        if (!sim_callers_keep_in_progress(busy, IN_FLIGHT, TRIP_NS)) {
            return false;
        }
    }

    world->callers->call_cost_ns = COST_NS;
    sim_callers_count(world, SIM_COUNT_CALLERS_COSTLY);
    return sim_callers_keep_in_progress(busy, IN_FLIGHT, TRIP_NS + STEP_NS) && make_light_call(busy, kind);
}

bool sim_callers_turn_costly(struct sim_life_world *world)
{
    struct sim_callers *callers = world->callers;
    const uint32_t kind = sim_random_chance(world->random, SIM_PERCENT(70)) ? CALLER_SUBMIT : CALLER_QUERY;
    if (world->submitted + COMMANDS_NEEDED > SIM_LIFE_COMMANDS_MAX) {
        return true;
    }

    struct sim_steady_caller busy;
    sim_callers_reopen(&callers->clients[0]);
    sim_callers_queue_open(&busy, &callers->clients[0], CALL_BYTES);
    busy.steady.timeout_ns = 10 * NS_PER_S;
    busy.queries = kind == CALLER_QUERY ? SIM_PERCENT(100) : 0;

    bool holds = sim_callers_make_call(&callers->clients[1], CALLER_SUBMIT);
    callers->answer_delay_ns = TRIP_NS;
    holds = holds && turn_costly(&busy, kind);
    callers->call_cost_ns = 0;
    holds = holds && sim_life_wait(world, IN_FLIGHT * COST_NS + NS_PER_S);
    sim_callers_queue_close(&busy);
    return holds;
}
