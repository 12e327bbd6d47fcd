/* Fixed seeds meet every target. A campaign does not show that: a rare act could miss its target in all its seeds, and
 * yet only three times in a thousand. Seeds run until the target has been judged, so this relies on none of them. */
#include "sim_run.h"

#include <criterion/criterion.h>

#define SEEDS_MAX 300u

/* Runs seeds of an act until `seeds` of them have judged each of its targets. */
static void meet_targets(enum sim_act act, unsigned seeds, sim_target_set targets)
{
    unsigned judged[SIM_TARGET_TOTAL] = {0};
    for (uint64_t seed = 1; targets != 0; seed++) {
        struct sim_result result;
        cr_assert_leq(seed, SEEDS_MAX, "too few seeds judge the targets %x", targets);
        sim_run(&(struct sim_options){.seed = seed, .manner = {.told = true, .acts = SIM_ACT_BIT(act)}}, &result);
        cr_assert_eq(result.finding[0], '\0', "seed %llu: %s", (unsigned long long)seed, result.finding);

        for (unsigned target = 0; target < SIM_TARGET_TOTAL; target++) {
            if ((result.targets.judged & SIM_TARGET_BIT(target)) != 0 && ++judged[target] == seeds) {
                targets &= ~SIM_TARGET_BIT(target);
            }
        }
    }
}

#define BIT(name) SIM_TARGET_BIT(SIM_TARGET_##name)

_Static_assert(SIM_TARGET_TOTAL == 12, "give a new target a test here");

Test(targets, of_slow_links)
{
    meet_targets(SIM_ACT_LINK, 4, BIT(LINK) | BIT(SPARE) | BIT(REORDER));
}

Test(targets, of_slow_followers)
{
    meet_targets(SIM_ACT_LAG, 4, BIT(LAG));
}

Test(targets, of_full_logs)
{
    meet_targets(SIM_ACT_VOLUME, 2, BIT(FAIR));
}

Test(targets, of_a_members_calls)
{
    meet_targets(SIM_ACT_CALLS, 2, BIT(READ) | BIT(OVERLOAD));
}

Test(targets, of_callers)
{
    meet_targets(SIM_ACT_CALLERS, 2,
                 BIT(OVERLOAD) | BIT(CALL_OVERLOAD) | BIT(CALL_LOSS) | BIT(CALL_WINDOW) | BIT(CALL_SEARCH));
}

Test(targets, of_consumers)
{
    meet_targets(SIM_ACT_FEED, 2, BIT(FEED_LINK));
}

Test(targets, of_the_clients_of_raftd)
{
    meet_targets(SIM_ACT_KV, 2, BIT(OVERLOAD));
}
