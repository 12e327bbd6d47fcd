/* When a poll without sleep ends, and when it asks for a pause. */
#include "wire/posix/brief_poll.h"

#include <criterion/criterion.h>
#include <sys/eventfd.h>
#include <unistd.h>

static uint64_t paused_until;

static bool poll_counter(unsigned value, uint64_t until, uint64_t late_ns)
{
    struct pollfd file = {.fd = eventfd(value, EFD_CLOEXEC), .events = POLLIN};
    const bool is_ready = poll_briefly((struct brief_poll){CLOCK_MONOTONIC, late_ns}, &file, 1, until, &paused_until);
    cr_assert_eq(close(file.fd), 0);
    return is_ready;
}

Test(brief_poll, finds_a_ready_file_even_after_its_end)
{
    cr_assert(poll_counter(1, 1, 0) && paused_until == 0);
}

Test(brief_poll, goes_on_until_its_end)
{
    const uint64_t until = clock_now_ns(CLOCK_MONOTONIC) + 5 * NS_PER_MS;
    cr_assert_not(poll_counter(0, until, 600 * NS_PER_S));
    cr_assert(clock_now_ns(CLOCK_MONOTONIC) >= until && paused_until == 0);
}

Test(brief_poll, pauses_after_it_has_been_late)
{
    const uint64_t now = clock_now_ns(CLOCK_MONOTONIC);
    cr_assert_not(poll_counter(0, now - 2 * NS_PER_MS, NS_PER_MS));
    cr_assert_geq(paused_until, now + BRIEF_POLL_PAUSE_NS);
}
