/* The clocks by which the members of the act "life" are restored, and what I-FENCE then demands (sim_life.h). */
#include "sim_life.h"
#include "wire/posix/min_max.h"

#define APART_MAX_NS (400 * NS_PER_MS) /* between the restores of two members */
#define WRONG_MAX_NS (3600 * NS_PER_S)

/* In this time, a clock passes all indexes and terms that a simulated cluster uses. */
#define USED_NS (100 * NS_PER_MS)

/* A member whose clock is behind its files skips 10^9 indexes, for which a clock needs so long. */
#define FIXED_SKIP_NS (1000 * NS_PER_S)

void sim_life_draw_restore_clocks(struct sim_life_world *world, uint32_t size)
{
    struct sim_random *random = &world->clock_random;
    const uint32_t wrong = sim_random_chance(random, SIM_PERCENT(30)) ? SIM_PERCENT(60) : 0;
    for (dgraft_node_id id = 1; id <= size; id++) {
        uint64_t wall_ns = SIM_LIFE_DATE_NS + world->now_ns + sim_random_below(random, APART_MAX_NS);
        if (sim_random_chance(random, wrong)) {
            sim_life_note(&world->members[id], SIM_COUNT_LIFE_WRONG_CLOCK);
            wall_ns += sim_random_below(random, 2 * WRONG_MAX_NS) - WRONG_MAX_NS;
            wall_ns = sim_random_chance(random, SIM_PERCENT(30)) ? 0 : wall_ns;
        }
        world->members[id].restore_wall_ns = wall_ns;
    }
}

void sim_life_set_fence(struct sim_life_world *world, uint32_t size, enum sim_life_skip skip)
{
    const struct dgraft_position none = {0, 0};
    const struct dgraft_position last = world->highest;
    const uint64_t passed_ns = world->restore_wall_ns + USED_NS;
    uint64_t earliest_ns = UINT64_MAX;
    uint64_t latest_ns = 0;
    for (dgraft_node_id id = 1; id <= size && id != world->learner; id++) {
        earliest_ns = dgraft_min(world->members[id].restore_wall_ns, earliest_ns);
        latest_ns = dgraft_max(world->members[id].restore_wall_ns, latest_ns);
    }

    world->highest = none;
    world->highest_before.index = dgraft_max(last.index, world->highest_before.index);
    world->highest_before.term = dgraft_max(last.term, world->highest_before.term);
    if (skip == SIM_LIFE_SKIPS_NOTHING) {
        world->fence = none;
        return;
    }

    if (latest_ns > passed_ns) {
        world->fence = world->highest_before;
    } else {
        world->fence = skip == SIM_LIFE_SKIPS_FROM_LAST ? last : none;
    }
    world->restore_wall_ns = dgraft_max(latest_ns, earliest_ns > passed_ns ? 0 : passed_ns + FIXED_SKIP_NS);
}
