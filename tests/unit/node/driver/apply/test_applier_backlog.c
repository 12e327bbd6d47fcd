/* Reads behind a state machine that is seconds behind the log, and keeps getting commands. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

enum { COMMANDS = 1000, APPLY_MS = 5, READS = 200 };

struct timed_read {
    struct dgraft_read read;
    dgraft_time_ns took_ns; /* while it waits: when it began */
    enum dgraft_status status;
    bool answered;
};

static struct rig_cluster cluster;
static struct dgraft_proposal proposals[COMMANDS];
static struct timed_read reads[READS];
static bool stopping;

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void apply_slowly(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries;
    cluster.now_ns += count * APPLY_MS * RIG_MS;
}

static void propose(void *context, const struct dgraft_proposal_answer *answer)
{
    static const struct iovec piece = {.iov_base = "command", .iov_len = 8};
    struct dgraft_proposal *proposal = context;
    (void)answer;
    *proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = proposal, .answered = propose};
    cr_assert(stopping || dgraft_driver_propose(cluster.nodes[1].driver, proposal) == DGRAFT_OK);
}

static void ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct timed_read *read = context;
    (void)leader;
    read->took_ns = cluster.now_ns - read->took_ns;
    read->status = status;
    read->answered = true;
}

static void assert_reads_take_as_long_as_commands(uint32_t lease_drift_ppm)
{
    const dgraft_time_ns backlog_ns = (dgraft_time_ns)COMMANDS * APPLY_MS * RIG_MS;
    rig_open(&cluster, 1, 0, 0, 1000);
    cluster.nodes[1].options.clock = read_clock;
    cluster.nodes[1].options.storage.segment_bytes = 262144;
    cluster.nodes[1].options.machine.apply = apply_slowly;
    cluster.nodes[1].options.core.lease_drift_ppm = lease_drift_ppm;
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    for (int i = 0; i < COMMANDS; i++) {
        propose(&proposals[i], NULL);
    }
    rig_run(&cluster, 20);
    for (int i = 0; i < READS; i++) {
        reads[i] = (struct timed_read){.read = {.context = &reads[i], .ready = ready}, .took_ns = cluster.now_ns};
        cr_assert_eq(dgraft_driver_read(cluster.nodes[1].driver, &reads[i].read), DGRAFT_OK);
        rig_run(&cluster, 1);
    }
    for (const dgraft_time_ns until_ns = cluster.now_ns + 3 * backlog_ns; cluster.now_ns < until_ns;) {
        rig_run(&cluster, 1);
    }
    for (int i = 0; i < READS; i++) {
        cr_assert(reads[i].answered && reads[i].status == DGRAFT_OK, "read %d", i);
        cr_assert_lt(reads[i].took_ns, backlog_ns + backlog_ns / 4, "read %d", i);
    }
    stopping = true;
    rig_close(&cluster);
}

Test(backlog, reads_take_as_long_as_commands)
{
    assert_reads_take_as_long_as_commands(0);
}

Test(backlog, reads_outlast_their_lease)
{
    assert_reads_take_as_long_as_commands(1000);
}
