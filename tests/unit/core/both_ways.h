/* A program that links dgraft_both_ways takes every step twice: by dgraft_step, and on a copy of the core by the full
 * step. It aborts if the cores or their actions differ afterwards. */
#ifndef DGRAFT_TEST_BOTH_WAYS_H
#define DGRAFT_TEST_BOTH_WAYS_H

#include <stdint.h>

/* Returns how many steps of this thread have taken a shortcut. */
uint64_t both_ways_shortcuts(void);

#endif
