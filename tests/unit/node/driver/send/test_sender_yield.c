/* When commits count as late. L-SPARE of the simulator tries what follows from that on slow links. */
#include "sender_yield.h"

#include <criterion/criterion.h>

#define MS UINT64_C(1000000)

static struct commit_watch watch;
static dgraft_time_ns now_ns = 1000 * MS;
static dgraft_index last = 1000;

/* Appends an entry each millisecond, which is committed after `latency_ms`. Returns for how many of them commits were
 * late. */
static unsigned run(unsigned ms, unsigned latency_ms)
{
    unsigned late_ms = 0;
    for (unsigned i = 0; i < ms; i++) {
        now_ns += MS;
        last++;
        dgraft_commit_watch_update(&watch, last - latency_ms, last, now_ns);
        late_ms += dgraft_commit_watch_is_late(&watch, now_ns);
    }
    return late_ms;
}

Test(commit_watch, stays_late_from_one_watched_entry_to_the_next)
{
    cr_assert_eq(run(1000, 200), 1000 - 151);
}

Test(commit_watch, is_not_late_once_commits_are_quick_again)
{
    (void)run(1000, 600);
    (void)run(100, 10);
    cr_assert_eq(run(1000, 10), 0);
}

Test(commit_watch, is_not_late_once_commits_have_stopped)
{
    (void)run(1000, 200);
    dgraft_commit_watch_update(&watch, watch.commit, last, now_ns + 2000 * MS);
    cr_assert_not(dgraft_commit_watch_is_late(&watch, now_ns + 2000 * MS));
}

Test(commit_watch, counts_no_idle_time)
{
    (void)run(1, 0);
    now_ns += 500 * MS;
    cr_assert_eq(run(100, 1), 0);
}
