/* Waits for a condition. The limit only catches a hang: no test expects anything to happen sooner. */
#ifndef TESTS_AWAIT_H
#define TESTS_AWAIT_H

#include "plain_check.h"

#include <stdint.h>
#include <time.h>

enum { PATIENCE_MS = 60000 };

static inline void nap_ms(uint64_t ms)
{
    (void)nanosleep(&(struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)}, NULL);
}

#define AWAIT(condition)                                                                                               \
    for (unsigned waited_ms = 0; !(condition); waited_ms++, nap_ms(1)) {                                               \
        CHECK(waited_ms < PATIENCE_MS, "waited in vain for %s", #condition);                                           \
    }

#endif
