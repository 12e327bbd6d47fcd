/* Lets a test hold the clocks that the transports read, so that their timers run only when it says so. The linker sends
 * this program's calls of clock_gettime here; shared libraries such as nng keep the real time. */
#ifndef DGRAFT_TEST_HELD_CLOCK_H
#define DGRAFT_TEST_HELD_CLOCK_H

#include <dgraft/transport.h>

#include <time.h>

#define HANG_MS 60000 /* a wait that takes this long hangs */

#define UDP_CLOCK CLOCK_MONOTONIC_COARSE
#define NNG_CLOCK CLOCK_MONOTONIC /* also that of name lookups, which need the real time */

/* Stops a clock, unless it is stopped already. */
void clock_hold(clockid_t clock);

/* Stops a clock, and moves it forward. */
void clock_advance_ms(clockid_t clock, unsigned ms);

/* Closes a transport whose address is needed again. Gives nng HANG_MS for that, instead of a few seconds. */
void close_patiently(struct dgraft_transport *transport);

#endif
