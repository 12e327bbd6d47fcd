/* How long `raftctl member add` waits. Each story gives the statuses at each second of a simulated clock. */
#include "tools/raftctl/member/member_progress.h"
#include "wire/posix/time_units.h"

#include <criterion/criterion.h>

#define SIZE  2000000000
#define NEVER 10000

struct facts {
    const char *cause; /* NULL: the node does not answer */
    const char *leader_cause;
    const char *process;
    const char *hindrance;
    int bytes, applied, failed, installed, snapshot_wait_ms;
};

typedef void story(struct facts *facts, int second);

static struct member_max_wait max_wait;
static struct member_progress progress;

static void use_defaults(void)
{
    max_wait = (struct member_max_wait){.idle_ns = 30 * NS_PER_S, .busy_ns = 600 * NS_PER_S};
}

TestSuite(member_progress, .init = use_defaults);

static void note_facts(const struct facts *facts, dgraft_time_ns now_ns)
{
    json_t *leader = json_pack("{s{ss?} s[{si si sb}]}", "health", "cause", facts->leader_cause, "members", "id", 2,
                               "snapshot_bytes", facts->bytes, "reachable", facts->cause != NULL);
    json_t *own =
        json_pack("{ss? si s{ss? si ss?} s{si si si si si}}", "process", facts->process, "applied", facts->applied,
                  "health", "cause", facts->cause, "snapshot_wait_ms", facts->snapshot_wait_ms, "snapshot_hindrance",
                  facts->hindrance, "snapshots", "receiving", 9, "receiving_bytes", SIZE, "received_bytes",
                  facts->bytes, "failed", facts->failed, "installed", facts->installed);
    cr_assert(leader != NULL && own != NULL);
    member_progress_note(&progress, leader, facts->cause != NULL ? own : NULL, now_ns);
    json_decref(leader);
    json_decref(own);
}

/* Returns the second at which the wait ends. Without a story, the facts stay as they are. */
static int gives_up_at(struct facts facts, story *change)
{
    progress = (struct member_progress){.node = 2};
    for (int second = 0; second < NEVER; second++) {
        const dgraft_time_ns now_ns = (dgraft_time_ns)(second + 1) * NS_PER_S;
        if (change != NULL) {
            change(&facts, second);
        }
        note_facts(&facts, now_ns);
        if (member_progress_overdue(&progress, max_wait, now_ns) != 0) {
            return second;
        }
    }
    return NEVER;
}

static const struct facts receiving = {.cause = "catching_up"};
static const struct facts verifying = {.cause = "catching_up", .bytes = SIZE};

Test(member_progress, verifying_may_last_as_long_as_the_size_explains)
{
    cr_assert_eq(gives_up_at(verifying, NULL), 600 + 2000 + 29);
    cr_assert_eq(progress.activity, MEMBER_VERIFYING);
}

Test(member_progress, work_that_may_hang_gets_the_longer_limit)
{
    const struct facts cases[] = {{.cause = "disk_hangs", .bytes = SIZE},
                                  {.cause = "stuck"},
                                  {.cause = "catching_up", .installed = 1},
                                  {.cause = "catching_up", .snapshot_wait_ms = 1},
                                  {.cause = "catching_up", .leader_cause = "stuck"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cr_assert_eq(gives_up_at(cases[i], NULL), 600, "case %zu", i);
    }
}

Test(member_progress, a_node_that_does_no_work_gets_the_shorter_limit)
{
    const struct facts cases[] = {{.bytes = SIZE, .leader_cause = "stuck"},
                                  {.cause = "takes_no_part", .bytes = SIZE, .installed = 1},
                                  {.cause = "catching_up", .bytes = SIZE - 1},
                                  {.cause = "catching_up", .snapshot_wait_ms = 1, .hindrance = "no room"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cr_assert_eq(gives_up_at(cases[i], NULL), 30, "case %zu", i);
    }
}

Test(member_progress, a_timeout_limits_the_time_without_progress)
{
    max_wait.idle_ns = max_wait.busy_ns = 5 * NS_PER_S;
    cr_assert_eq(gives_up_at((struct facts){.cause = "disk_hangs"}, NULL), 5);
    cr_assert_gt(gives_up_at(verifying, NULL), 2000);
}

static void dies(struct facts *facts, int second)
{
    facts->cause = second <= 100 ? facts->cause : NULL;
}

Test(member_progress, the_shorter_limit_counts_from_the_last_work)
{
    cr_assert_eq(gives_up_at(verifying, dies), 130);
    cr_assert_eq(gives_up_at((struct facts){.cause = "stuck"}, dies), 130);
    cr_assert_eq(progress.activity, MEMBER_UNREACHABLE);
}

static void applies(struct facts *facts, int second)
{
    facts->applied = second;
}

static void gets_newer_snapshots(struct facts *facts, int second)
{
    facts->bytes = second % 100 < 50 ? second % 100 : SIZE;
}

static void fails_for_a_while(struct facts *facts, int second)
{
    facts->failed += second < 20;
    gets_newer_snapshots(facts, second < 20 ? 0 : second);
}

Test(member_progress, a_backlog_and_a_new_transfer_are_progress)
{
    cr_assert_eq(gives_up_at(receiving, applies), NEVER);
    cr_assert_eq(gives_up_at(receiving, gets_newer_snapshots), NEVER);
    cr_assert_eq(gives_up_at(receiving, fails_for_a_while), NEVER);
}

static void fails_at_once(struct facts *facts, int second)
{
    facts->failed = second;
}

static void fails_after_each_transfer(struct facts *facts, int second)
{
    gets_newer_snapshots(facts, second);
    facts->failed = second / 100;
}

static void crashes_in_each_load(struct facts *facts, int second)
{
    facts->process = second / 100 % 2 == 0 ? "a" : "b";
}

Test(member_progress, repeated_failures_end_the_wait)
{
    cr_assert_eq(gives_up_at(verifying, fails_at_once), 30);
    cr_assert_eq(gives_up_at(receiving, fails_after_each_transfer), 329);
    cr_assert_eq(gives_up_at(verifying, crashes_in_each_load), 329);
    cr_assert_eq(progress.activity, MEMBER_FAILING);
}
