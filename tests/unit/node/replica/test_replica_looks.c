/* Asynchronous reads whose `look` is slow, on a cluster of one in memory. */
#include "node/replica/replica_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

enum { LOOK_MS = 10, TIMEOUT_MS = 100 };

static struct rig_cluster cluster;
static struct dgraft_replica replica;
static unsigned looks;
static unsigned ends[DGRAFT_REPLICA_GIVEN_UP + 1];
static struct dgraft_replica_result last;

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void ignore_wake(void *context)
{
    (void)context;
}

static void read_status(void *context, struct dgraft_driver_status *status)
{
    (void)context;
    *status = rig_status(&cluster, 1);
}

static void open_replica(void)
{
    static struct replica_operating operating;
    static struct dgraft_members no_list;
    rig_open(&cluster, 1, 0, 0, 1000);
    cluster.nodes[1].options.forward = true;
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);

    struct dgraft_driver *driver = cluster.nodes[1].driver;
    replica = (struct dgraft_replica){.host = {read_clock, ignore_wake, read_status, NULL},
                                      .id = 1,
                                      .list = &no_list,
                                      .lock = PTHREAD_MUTEX_INITIALIZER,
                                      .operating = &operating};
    cr_assert(dgraft_calls_open(&replica));
    const struct driver_upper_layer calls = dgraft_operate_attach(&replica, dgraft_driver_recorded(driver));
    dgraft_driver_set_upper_layer(driver, &calls);
}

static void close_replica(void)
{
    rig_close(&cluster);
    dgraft_calls_close(&replica);
}

TestSuite(looks, .init = open_replica, .fini = close_replica);

static void look_slowly(void *state, void *argument)
{
    (void)state, (void)argument;
    looks++;
    cluster.now_ns += LOOK_MS * RIG_MS;
}

static void count_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument;
    ends[end]++;
    if (end != DGRAFT_REPLICA_DONE) {
        last = *result;
    }
}

static void start_reads(unsigned count, bool local)
{
    const struct dgraft_replica_call call = {.done = count_end, .timeout_ms = TIMEOUT_MS, .local = local};
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(dgraft_replica_read_async(&replica, look_slowly, &call), DGRAFT_REPLICA_STARTED);
    }
}

static void expect_only_timely_looks(bool local)
{
    start_reads(50, local);
    rig_run(&cluster, 20);
    cr_assert_eq(looks, TIMEOUT_MS / LOOK_MS);
    cr_assert(ends[DGRAFT_REPLICA_DONE] == looks && ends[DGRAFT_REPLICA_NOT_DONE] == 50 - looks);
    cr_assert_not_null(strstr(last.why, "slow callbacks"), "%s", last.why);
}

Test(looks, do_not_run_after_their_deadline)
{
    expect_only_timely_looks(false);
}

Test(looks, of_local_reads_do_not_either)
{
    expect_only_timely_looks(true);
}

Test(looks, have_a_timeout_that_counts_from_the_call)
{
    start_reads(1, true);
    cluster.now_ns += TIMEOUT_MS * RIG_MS; /* as if an earlier callback ran so long */
    rig_run(&cluster, 20);
    cr_assert(looks == 0 && ends[DGRAFT_REPLICA_NOT_DONE] == 1);
}
