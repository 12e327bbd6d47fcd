/* The random numbers of a simulation, all of which follow from the seed. */
#ifndef SIM_RANDOM_H
#define SIM_RANDOM_H

#include <stdbool.h>
#include <stdint.h>

struct sim_random {
    uint64_t state;
};

/* Returns the next 64 bits (splitmix64). */
static inline uint64_t sim_random_next(struct sim_random *random)
{
    uint64_t mixed = (random->state += UINT64_C(0x9e3779b97f4a7c15));
    mixed = (mixed ^ (mixed >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    mixed = (mixed ^ (mixed >> 27)) * UINT64_C(0x94d049bb133111eb);
    return mixed ^ (mixed >> 31);
}

/* Returns a number from 0 to end - 1; 0 when end is 0. */
static inline uint64_t sim_random_below(struct sim_random *random, uint64_t end)
{
    return end == 0 ? 0 : sim_random_next(random) % end;
}

/* Returns a number from first to last, both included. */
static inline uint64_t sim_random_between(struct sim_random *random, uint64_t first, uint64_t last)
{
    return last <= first ? first : first + sim_random_below(random, last - first + 1);
}

/* Converts whole percent to a probability per million. */
#define SIM_PERCENT(percent) (10000u * (percent))

/* Returns true with this probability per million. Draws nothing if per_million is 0. */
static inline bool sim_random_chance(struct sim_random *random, uint32_t per_million)
{
    return per_million != 0 && sim_random_below(random, 1000000) < per_million;
}

/* Returns a separate source for one part of a simulation, so that additional draws in one part do not change
 * another. */
static inline struct sim_random sim_random_fork(struct sim_random *random)
{
    return (struct sim_random){.state = sim_random_next(random)};
}

#endif
