#include "sim_run.h"

#include <criterion/criterion.h>

#define SEEDS      5u
#define FIRST_SEED 4u /* few seeds replace a member, and one of these does */

Test(volume, at_least_one_seed_of_five_reaches_the_bound_of_the_log)
{
    struct sim_counts counts = {.of = {0}};
    for (uint64_t seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
        struct sim_result result;
        sim_run(&(struct sim_options){.seed = seed, .manner = {.told = true, .acts = SIM_ACT_BIT(SIM_ACT_VOLUME)}},
                &result);
        cr_assert_eq(result.finding[0], '\0', "seed %llu: %s", (unsigned long long)seed, result.finding);
        sim_counts_add(&counts, &result.counts);
    }
    cr_assert_geq(counts.of[SIM_COUNT_ACT_VOLUME], SEEDS / 5); /* a seed counts once at most */
    cr_assert_gt(counts.of[SIM_COUNT_VOLUME_REPLACED], 0u);
    cr_assert_gt(counts.of[SIM_COUNT_VOLUME_RECOVERED], 0u);
    cr_assert_gt(counts.of[SIM_COUNT_VOLUME_REMOVED], 0u);
}
