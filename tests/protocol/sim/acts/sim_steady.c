/* Offers a steady load, stages its fault, and judges what was done (sim_steady.h). */
#include "sim_steady.h"

#include <assert.h>

#define TIMEOUT_MAX_S 2u
#define BEFORE_S      3u
#define PEAK_S        8u
#define JUDGED_S      2u /* at its end */
#define FITTING_S     2u /* in a row */

void sim_steady_note_done(struct sim_steady *steady, uint64_t begun_ns)
{
    const uint64_t now_ns = *steady->now_ns;
    const uint64_t second = (now_ns - steady->origin_ns) / NS_PER_S;
    if (second < SIM_STEADY_SECONDS_MAX) {
        steady->seconds[second].done++;
        steady->seconds[(begun_ns - steady->origin_ns) / NS_PER_S].in_time += now_ns - begun_ns <= steady->timeout_ns;
    }
}

static bool offer_calls(struct sim_steady *steady, uint32_t rate, uint32_t seconds)
{
    for (const uint32_t end_s = steady->passed_s + seconds; steady->passed_s < end_s; steady->passed_s++) {
        assert(steady->passed_s < SIM_STEADY_SECONDS_MAX);
        for (uint32_t i = 1; i <= rate; i++) {
            const uint64_t next_ns = steady->origin_ns + steady->passed_s * NS_PER_S + i * NS_PER_S / rate;
            steady->seconds[steady->passed_s].begun++;
            steady->begin_call(steady->context);
            if (!steady->wait(steady->context, next_ns - *steady->now_ns)) {
                return false;
            }
        }
    }
    return true;
}

static bool fits_in(const struct sim_steady *steady, uint32_t second)
{
    return 10 * steady->seconds[second].in_time >= 9 * steady->seconds[second].begun;
}

static bool survives_outage(struct sim_steady *steady, uint32_t rate)
{
    sim_trace_line(&steady->run->trace, 0, "steady: an outage begins");
    steady->set_outage(steady->context, true);
    const bool holds = offer_calls(steady, rate, (uint32_t)sim_random_between(steady->random, 3, 6));
    steady->set_outage(steady->context, false);
    return holds;
}

static bool survives_peak(struct sim_steady *steady)
{
    const uint32_t times = (uint32_t)sim_random_between(steady->random, 2, steady->peak_times_max);
    sim_trace_line(&steady->run->trace, 0, "steady: a peak of %u times the capacity begins", times);
    if (!offer_calls(steady, times * steady->capacity, PEAK_S - JUDGED_S)) {
        return false;
    }

    steady->unknown = steady->not_done = 0;
    if (!offer_calls(steady, times * steady->capacity, JUDGED_S)) {
        return false;
    }

    const uint32_t done = steady->seconds[steady->passed_s - 2].done + steady->seconds[steady->passed_s - 1].done;
    if (!steady->sheds_load) {
        return true;
    }
    if (done == 0) {
        return sim_check_fail(&steady->run->check, "L-OVERLOAD: no call is done in two seconds");
    }
    sim_target_judge(steady->run, SIM_TARGET_OVERLOAD, done >= steady->capacity,
                     "%u calls are done in two seconds, and %u could be", done, 2 * steady->capacity);

    const bool is_overload = 2 * times * steady->capacity >= 3 * steady->capacity_max;
    sim_target_judge(steady->run, SIM_TARGET_OVERLOAD, !is_overload || 2 * steady->unknown <= steady->not_done,
                     "in two seconds, %u calls end as UNKNOWN and %u as NOT_DONE", steady->unknown, steady->not_done);
    return true;
}

/* A second is judged when the time of all its calls is up. */
static bool fits_again(struct sim_steady *steady, uint32_t rate)
{
    const uint32_t healed_s = steady->passed_s;
    sim_trace_line(&steady->run->trace, 0, "steady: the fault ends");
    if (!offer_calls(steady, rate, TIMEOUT_MAX_S)) {
        return false;
    }

    for (uint32_t second = healed_s, fitting = 0; fitting < FITTING_S; second++) {
        if (!offer_calls(steady, rate, 1)) {
            return false;
        }
        fitting = fits_in(steady, second) ? fitting + 1 : 0;
        if (fitting == 0 && second - healed_s >= steady->recovery_s) {
            return sim_check_fail(&steady->run->check,
                                  "L-STEADY: %u of %u calls are done in time, %u s after the fault",
                                  steady->seconds[second].in_time, rate, second - healed_s);
        }
    }
    return true;
}

bool sim_steady_survives(struct sim_steady *steady, enum sim_count count)
{
    const uint32_t rate = steady->capacity * (uint32_t)sim_random_between(steady->random, 25, 45) / 100;
    assert(steady->timeout_ns <= TIMEOUT_MAX_S * NS_PER_S && rate > 0);

    steady->origin_ns = *steady->now_ns;
    sim_trace_line(&steady->run->trace, 0, "steady: %u calls a second, of %u that fit", rate, steady->capacity);
    if (!offer_calls(steady, rate, BEFORE_S)) {
        return false;
    }
    if (!fits_in(steady, 1)) {
        return true;
    }

    const bool has_outage = sim_random_chance(steady->random, SIM_PERCENT(50));
    if (!(has_outage ? survives_outage(steady, rate) : survives_peak(steady)) || !fits_again(steady, rate)) {
        return false;
    }

    steady->run->counts.of[count]++;
    return true;
}
