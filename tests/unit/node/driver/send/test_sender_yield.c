/* When commits count as late. T-SPARE of the simulator tries what follows from that on slow links. */
#include "node/driver/send/sender_yield.h"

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

Test(commit_watch, is_late_only_if_an_entry_waits_for_over_50_ms)
{
    cr_assert_eq(run(1000, 50), 0);
    cr_assert_gt(run(1000, 200), 500);
}

Test(commit_watch, notices_that_commits_have_stopped)
{
    (void)run(1000, 200);
    dgraft_commit_watch_update(&watch, watch.commit, last, now_ns + 1999 * MS);
    cr_assert(dgraft_commit_watch_advances(&watch, now_ns + 1999 * MS));
    cr_assert_not(dgraft_commit_watch_advances(&watch, now_ns + 2000 * MS));
}

Test(commit_watch, counts_no_idle_time)
{
    (void)run(1, 0);
    now_ns += 500 * MS;
    cr_assert_eq(run(100, 1), 0);
}
