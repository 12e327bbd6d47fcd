/* What a leader says while its log waits at its bound for a snapshot. The simulator's act "volume" checks the rule. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define FREE_BYTES    16384
#define COMMAND_BYTES 4000u
#define STALL_MS      3000u

static struct rig_cluster cluster;
static struct rig_node *leader;
static struct dgraft_fs_ops volume_ops;
static struct dgraft_state_machine plain; /* the rig's functions */
static bool saves_slowly;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return FREE_BYTES;
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

/* Begins a snapshot while a command is not yet written. That alone takes the log to its new bound. */
static void reach_bound(void)
{
    static uint8_t bytes[COMMAND_BYTES];
    static const struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
    cr_assert_eq(dgraft_driver_propose(leader->driver, &proposal), DGRAFT_OK);
    cr_assert_eq(dgraft_driver_snapshot(leader->driver), DGRAFT_OK);
    rig_run(&cluster, 1);
}

static void expect_health(enum dgraft_health health, uint64_t waited_ms)
{
    const struct dgraft_driver_status status = rig_status(&cluster, leader->id);
    cr_assert_eq(status.core.role, DGRAFT_ROLE_LEADER);
    cr_assert_eq(status.health, health, "after %llu ms: %s", (unsigned long long)waited_ms, status.unhealthy_why);
    cr_assert_eq(status.healthy, health == DGRAFT_HEALTH_OK);
    cr_assert_geq(status.snapshot_wait_ns, waited_ms * RIG_MS);
    cr_assert_leq(status.snapshot_wait_ns, (waited_ms + 10) * RIG_MS);
    cr_assert_not(status.waits_for_room);
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    struct dgraft_snapshot_writer state = {.bytes = NULL};
    if (!saves_slowly || context != &leader->machine) {
        return plain.snapshot(context, writer);
    }
    saves_slowly = false;
    cr_assert(plain.snapshot(context, &state));
    rig_run(&cluster, 1);
    expect_health(DGRAFT_HEALTH_OK, 0);
    size_t written = 0;
    for (; written < 6; written++) {
        cr_assert(dgraft_snapshot_write(writer, state.bytes + written, 1)); /* so the leader does not hand over */
        rig_run(&cluster, STALL_MS / 6);
    }
    expect_health(DGRAFT_HEALTH_WRITES_WAIT, STALL_MS);
    const bool saved = dgraft_snapshot_write(writer, state.bytes + written, state.size - written);
    free(state.bytes);
    return saved;
}

static void begin(void)
{
    rig_open(&cluster, 3, 1000, 0, 4000);
    plain = cluster.nodes[1].options.machine;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.machine.snapshot = save;
        cluster.nodes[id].options.core.write_stall_ns = STALL_MS * RIG_MS;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    leader = &cluster.nodes[rig_lead(&cluster)];
    struct dgraft_fs *fs = memory_fs_seam(leader->disk);
    volume_ops = *fs->ops;
    volume_ops.free_bytes = tell_free_bytes;
    fs->ops = &volume_ops;
}

static void expect_end_of_wait(dgraft_term term)
{
    rig_run(&cluster, 500);
    const struct dgraft_driver_status status = rig_status(&cluster, leader->id);
    cr_assert(status.healthy, "%s", status.unhealthy_why);
    cr_assert_eq(status.snapshot_wait_ns, 0u);
    cr_assert_eq(status.core.term, term);
    rig_close(&cluster);
}

Test(bound, a_leader_that_waits_is_healthy_until_the_write_stall_time)
{
    begin();
    const dgraft_term term = rig_status(&cluster, leader->id).core.term;
    leader->files_stall = true;
    reach_bound();
    rig_run(&cluster, STALL_MS - 100);
    expect_health(DGRAFT_HEALTH_OK, STALL_MS - 100);
    rig_run(&cluster, 100);
    expect_health(DGRAFT_HEALTH_WRITES_WAIT, STALL_MS);
    leader->files_stall = false;
    expect_end_of_wait(term);
}

static void count_busy(void *context, const struct dgraft_proposal_answer *answer)
{
    *(unsigned *)context += answer->reason == DGRAFT_OUTCOME_BUSY;
}

Test(bound, commands_of_one_turn_exceed_the_bound_by_one_at_most)
{
    static uint8_t bytes[COMMAND_BYTES];
    static const struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposals[8];
    static unsigned busy;
    begin();
    const dgraft_term term = rig_status(&cluster, leader->id).core.term;
    cr_assert_eq(dgraft_driver_snapshot(leader->driver), DGRAFT_OK); /* the bound after it is below one command */
    rig_run(&cluster, 500);
    for (size_t i = 0; i < 8; i++) {
        proposals[i] =
            (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = count_busy, .context = &busy};
        cr_assert_eq(dgraft_driver_propose(leader->driver, &proposals[i]), DGRAFT_OK);
    }
    expect_end_of_wait(term);
    cr_assert_eq(busy, 7u);
}

Test(bound, no_command_passes_during_a_snapshot_if_a_large_one_could_take_its_space)
{
    static uint8_t bytes[COMMAND_BYTES];
    static const struct iovec piece = {bytes, sizeof bytes};
    static unsigned busy;
    static struct dgraft_proposal proposal = {
        .pieces = &piece, .piece_count = 1, .answered = count_busy, .context = &busy};
    begin();
    const dgraft_term term = rig_status(&cluster, leader->id).core.term;
    leader->files_stall = true;
    cr_assert_eq(dgraft_driver_snapshot(leader->driver), DGRAFT_OK);
    rig_run(&cluster, 10);
    cr_assert_eq(dgraft_driver_propose(leader->driver, &proposal), DGRAFT_OK);
    rig_run(&cluster, 10);
    cr_assert_eq(busy, 1u);
    leader->files_stall = false;
    expect_end_of_wait(term);
}

static void pass(void *context)
{
    (void)context;
}

Test(bound, the_wait_is_also_reported_during_a_save_in_one_call)
{
    begin();
    const dgraft_term term = rig_status(&cluster, leader->id).core.term;
    dgraft_driver_let_in(
        leader->driver,
        &(struct driver_threads){.leave = pass, .reenter = pass, .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY});
    saves_slowly = true;
    reach_bound();
    cr_assert_not(saves_slowly);
    expect_end_of_wait(term);
}
