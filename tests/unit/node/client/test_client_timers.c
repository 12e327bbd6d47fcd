/* The timers against a search of all of them. */
#include "node/client/base/client_timers.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { TIMERS = 200 };

Test(client_timers, always_have_the_earliest_first)
{
    static struct client_timer items[TIMERS];
    static dgraft_time_ns expected[TIMERS]; /* 0: not set */
    struct client_timers timers = {.first = NULL};
    unsigned seed = 1;

    for (unsigned step = 0; step < 20000; step++) {
        const bool takes_first = timers.first != NULL && rand_r(&seed) % 3 == 0;
        const size_t at = takes_first ? (size_t)(timers.first - items) : (size_t)rand_r(&seed) % TIMERS;
        const bool is_draining = step % 2000 > 1300;
        if (is_draining || rand_r(&seed) % 3 == 0) {
            expected[at] = 0;
            dgraft_client_timer_clear(&items[at]);
        } else {
            expected[at] = 1 + (unsigned)rand_r(&seed) % 500;
            dgraft_client_timer_set(&timers, &items[at], expected[at]);
        }

        dgraft_time_ns earliest = UINT64_MAX;
        for (size_t i = 0; i < TIMERS; i++) {
            if (expected[i] != 0 && expected[i] < earliest) {
                earliest = expected[i];
            }
        }
        cr_assert_eq(client_timers_due_ns(&timers), earliest, "step %u", step);
    }
}
