/* A distant caller starts asynchronous calls at a fixed rate, through its real queue (sim_steady.h). Its program
 * retries each UNKNOWN, or cancels some calls, or does both.
 *
 * In some seeds it keeps a fixed number of calls in progress instead. L-PEAK: soon after a peak, none of them fails any
 * more. */
#include "sim_callers_queue.h"

#define CALL_BYTES      1100u /* too many for extra sessions, so that the capacity is known */
#define IN_FLIGHT       32u   /* commands of one caller */
#define RECOVERY_S      4u
#define COMMANDS_NEEDED 2500u
#define FIXED_EVERY     3u              /* seeds */
#define FIXED_CALLS     (2 * IN_FLIGHT) /* each waits for one round trip, which is over an eighth of its timeout */

static bool keep_in_progress(struct sim_steady_caller *caller, uint32_t count, uint32_t timeouts)
{
    return sim_callers_keep_in_progress(caller, count, timeouts * caller->steady.timeout_ns);
}

static bool survives_peak_of_fixed_load(struct sim_steady_caller *caller)
{
    const struct sim_steady *steady = &caller->steady;
    caller->steady.origin_ns = *steady->now_ns;
    caller->retries = false;
    caller->cancels = caller->queries = 0;
    sim_trace_line(&steady->run->trace, 0, "steady: %u calls stay in progress, after a peak", FIXED_CALLS);
    if (!keep_in_progress(caller, 4 * FIXED_CALLS, 2) || !keep_in_progress(caller, FIXED_CALLS, 4) ||
        !keep_in_progress(caller, FIXED_CALLS, 1)) {
        return false;
    }
    return steady->not_done == 0 ||
           sim_check_fail(&steady->run->check, "L-PEAK: %u calls are refused, four timeouts after a peak",
                          steady->not_done);
}

bool sim_callers_survive_steady_load(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    if (world->submitted + COMMANDS_NEEDED > SIM_LIFE_COMMANDS_MAX) {
        return true;
    }

    const uint64_t trip_ns = world->callers->answer_delay_ns = sim_life_draw_ms(world, 250, 400);
    struct sim_steady_caller caller;
    sim_callers_queue_open(&caller, client, CALL_BYTES);
    caller.steady.capacity = (uint32_t)(IN_FLIGHT * NS_PER_S / trip_ns);
    caller.steady.recovery_s = RECOVERY_S;
    caller.steady.peak_times_max = 2;
    caller.steady.sheds_load = world->callers->block == 0; /* each new session takes a round trip */
    caller.queries = sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_PERCENT(30) : 0;
    caller.cancels = sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_PERCENT(60) : 0;
    caller.max_wait_ns = sim_life_draw_ms(world, 1200, 1900);
    caller.retries = caller.cancels == 0 || sim_random_chance(world->random, SIM_PERCENT(50));
    caller.loses_requests = sim_random_chance(world->random, SIM_PERCENT(50));

    const bool has_fixed_load = caller.steady.sheds_load && world->run->options.seed % FIXED_EVERY == 0;
    if (caller.cancels != 0 && caller.max_wait_ns + trip_ns > caller.steady.timeout_ns) {
        caller.steady.sheds_load = false; /* calls get their turn too late, and yet few time out and begin a cutoff */
    }
    const bool holds = has_fixed_load ? survives_peak_of_fixed_load(&caller)
                                      : sim_steady_survives(&caller.steady, SIM_COUNT_CALLERS_STEADY);
    sim_callers_queue_close(&caller);
    return holds;
}
