/* What a member does and says while its log waits at its bound. The simulator's act "volume" checks the invariant. */
#include "node/driver/private/driver_backup.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define VOLUME_BYTES  (INT64_C(512) * 1024)
#define COMMAND_BYTES 3000u
#define STALL_MS      3000u

static struct rig_cluster cluster;
static struct rig_node *leader;
static struct rig_node *limited;
static struct dgraft_fs_ops limited_ops;
static int64_t foreign_bytes;
static bool hides_free_bytes;
static struct dgraft_state_machine plain; /* the rig's functions */
static bool saves_slowly;
static uint64_t keep_log_ns;

static struct {
    unsigned proposed;
    unsigned committed;
    unsigned busy;
} counts;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return hides_free_bytes ? -EIO : VOLUME_BYTES - foreign_bytes - (int64_t)memory_fs_used(limited->disk);
}

static void set_foreign_bytes(int64_t bytes)
{
    foreign_bytes = bytes;
    memory_fs_free_space(limited->disk, (uint64_t)(VOLUME_BYTES - bytes));
}

static void limit_volume(struct rig_node *node)
{
    struct dgraft_fs *fs = memory_fs_seam(node->disk);
    limited_ops = *fs->ops;
    limited_ops.free_bytes = tell_free_bytes;
    fs->ops = &limited_ops;

    limited = node;
    set_foreign_bytes(0);
    dgraft_base_request_turn(&node->driver->base);
    rig_run(&cluster, 1);
}

static struct dgraft_driver_status status_of(const struct rig_node *node)
{
    return rig_status(&cluster, node->id);
}

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    counts.committed += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
    counts.busy += answer->reason == DGRAFT_OUTCOME_BUSY;
}

static void propose(unsigned count)
{
    static uint8_t bytes[COMMAND_BYTES];
    static const struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposals[300];
    for (; count > 0; count--) {
        cr_assert_lt(counts.proposed, sizeof proposals / sizeof proposals[0]);
        struct dgraft_proposal *proposal = &proposals[counts.proposed++];
        *proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = count_answer};
        cr_assert_eq(dgraft_driver_propose(leader->driver, proposal), DGRAFT_OK);
    }
}

static void reach_bound(void)
{
    while (status_of(limited).snapshot_wait_ns == 0) {
        propose(1);
        rig_run(&cluster, 8);
    }
}

static void expect_health(enum dgraft_health health, uint64_t waited_ms)
{
    const struct dgraft_driver_status status = status_of(leader);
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

static void begin(uint32_t members)
{
    rig_open(&cluster, members, 1000, 0, 4000);
    plain = cluster.nodes[1].options.machine;
    for (dgraft_node_id id = 1; id <= members; id++) {
        cluster.nodes[id].options.machine.snapshot = save;
        cluster.nodes[id].options.storage.keep_log_ns = keep_log_ns;
        cluster.nodes[id].options.core.write_stall_ns = STALL_MS * RIG_MS;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    leader = &cluster.nodes[rig_lead(&cluster)];
}

static void begin_with_stalled_snapshot(void)
{
    begin(3);
    limit_volume(leader);
    leader->files_stall = true;
}

static void expect_end_of_wait(uint64_t within_ms)
{
    const dgraft_term term = status_of(leader).core.term;
    leader->files_stall = false;
    rig_run(&cluster, within_ms);
    propose(1);
    rig_run(&cluster, 20);

    const struct dgraft_driver_status status = status_of(leader);
    cr_assert(status.healthy, "%s", status.unhealthy_why);
    cr_assert(status.snapshot_wait_ns == 0 && status.snapshot_hindrance == NULL && status.core.term == term);
    cr_assert_eq(counts.committed + counts.busy, counts.proposed);
}

static void expect_hindrance(const char *word)
{
    const char *hindrance = status_of(limited).snapshot_hindrance;
    cr_assert(hindrance != NULL && strstr(hindrance, word) != NULL, "%s", hindrance != NULL ? hindrance : "none");
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(bound, .fini = end);

Test(bound, a_leader_that_waits_is_healthy_until_the_write_stall_time)
{
    begin_with_stalled_snapshot();
    reach_bound();
    rig_run(&cluster, STALL_MS - 100);
    expect_health(DGRAFT_HEALTH_OK, STALL_MS - 100);
    rig_run(&cluster, 100);
    expect_health(DGRAFT_HEALTH_WRITES_WAIT, STALL_MS);
    cr_assert_null(status_of(leader).snapshot_hindrance);
    expect_end_of_wait(500);
}

Test(bound, commands_of_one_turn_stop_at_it_and_the_rest_follow_the_snapshot)
{
    begin_with_stalled_snapshot();
    propose(100);
    rig_run(&cluster, 1000);
    cr_assert(counts.committed > 0 && counts.committed < 100);
    cr_assert_leq(memory_fs_used(leader->disk), (uint64_t)VOLUME_BYTES / 5 * 3);
    expect_end_of_wait(1000);
    cr_assert_eq(counts.busy, 0u);
}

Test(bound, commands_are_held_for_two_seconds_and_then_refused_at_once)
{
    begin_with_stalled_snapshot();
    reach_bound();
    propose(3);
    rig_run(&cluster, 1900);
    cr_assert(counts.busy == 0 && dgraft_driver_wake_at(leader->driver) != 0);
    rig_run(&cluster, 110);
    cr_assert_eq(counts.busy, 3u);
    propose(1);
    rig_run(&cluster, 1);
    cr_assert_eq(counts.busy, 4u);
    expect_end_of_wait(500);
}

static void pass(void *context)
{
    (void)context;
}

Test(bound, the_wait_is_also_reported_during_a_save_in_one_call)
{
    begin(3);
    propose(100);
    rig_run(&cluster, 500);
    dgraft_driver_set_threads(
        leader->driver,
        &(struct driver_threads){.leave = pass, .reenter = pass, .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY});
    saves_slowly = true;
    limit_volume(leader);
    cr_assert_not(saves_slowly);
    expect_end_of_wait(500);
}

Test(bound, a_failing_save_is_named_and_tried_again_every_two_seconds)
{
    begin(1);
    limit_volume(leader);
    leader->machine.refuses = true;
    reach_bound();
    rig_run(&cluster, 20000);
    expect_hindrance("save fails");
    cr_assert_not_null(strstr(status_of(leader).unhealthy_why, status_of(leader).snapshot_hindrance));
    leader->machine.refuses = false;
    expect_end_of_wait(2200);
}

Test(bound, a_leader_whose_save_fails_hands_over)
{
    begin(3);
    limit_volume(leader);
    leader->machine.refuses = true;
    reach_bound();
    rig_run(&cluster, 500);
    cr_assert_neq(rig_lead(&cluster), leader->id);
}

static void save_state_of(uint32_t bytes)
{
    leader->machine.padding = bytes;
    cr_assert_eq(dgraft_driver_snapshot(leader->driver), DGRAFT_OK);
    rig_run(&cluster, 100);
}

Test(bound, other_files_are_named_and_the_log_leaves_their_space_alone)
{
    begin(1);
    limit_volume(leader);
    save_state_of(VOLUME_BYTES / 3);
    set_foreign_bytes(VOLUME_BYTES / 3);
    reach_bound();
    rig_run(&cluster, 5000);
    reach_bound();
    expect_hindrance("other files");
    set_foreign_bytes(0);
    expect_end_of_wait(2200);
}

Test(bound, the_history_yields_to_a_log_that_waits)
{
    keep_log_ns = 3600000 * RIG_MS;
    begin(1);
    limit_volume(leader);
    propose(20);
    rig_run(&cluster, 200);
    save_state_of(5000);
    const uint64_t kept = status_of(leader).history.kept_segments;

    leader->machine.refuses = true;
    reach_bound();
    rig_run(&cluster, 3000);
    cr_assert_lt(status_of(leader).history.kept_segments, kept);
}

Test(bound, a_backup_is_named_and_yields_when_its_reader_is_silent)
{
    struct dgraft_why why;
    begin(1);
    limit_volume(leader);
    cr_assert_eq(dgraft_driver_backup_begin(leader->driver, 1, BACKUP_FROM_MEMORY, &why), DGRAFT_OK);
    reach_bound();
    expect_hindrance("backup");
    expect_end_of_wait(3100);
}

Test(bound, a_failed_measurement_is_not_taken_for_a_full_disk)
{
    begin(1);
    limit_volume(leader);
    save_state_of(VOLUME_BYTES / 10);
    hides_free_bytes = true;
    rig_run(&cluster, 200);
    propose(20);
    rig_run(&cluster, 200);
    cr_assert(counts.committed == 20 && status_of(leader).snapshots.made == 1);
}

Test(bound, a_follower_that_cannot_measure_its_space_takes_a_snapshot)
{
    begin(3);
    struct rig_node *follower = &cluster.nodes[leader->id % 3 + 1];
    limit_volume(follower);
    hides_free_bytes = true;
    cluster.cut = dgraft_node_set_of(follower->id);
    rig_commit(&cluster, 20);
    rig_run(&cluster, 6000);
    save_state_of(leader->machine.padding);

    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_eq(status_of(follower).snapshots.received, 1);
    cr_assert_not(status_of(follower).room_is_short);
}

static int64_t tell_volume_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return VOLUME_BYTES;
}

Test(bound, the_status_tells_own_files_from_others)
{
    begin(1);
    limit_volume(leader);
    limited_ops.volume_bytes = tell_volume_bytes;
    rig_run(&cluster, 1100);
    cr_assert_not(status_of(leader).own_files_fill);

    save_state_of(VOLUME_BYTES / 5 * 3);
    rig_run(&cluster, 1100);
    cr_assert(status_of(leader).room_is_short && status_of(leader).own_files_fill);

    set_foreign_bytes(VOLUME_BYTES / 6);
    rig_run(&cluster, 1100);
    cr_assert(status_of(leader).room_is_short && !status_of(leader).own_files_fill);
}

static bool sees_snapshot_advance(const struct rig_node *node)
{
    const dgraft_time_ns before_ns = status_of(node).snapshot_advanced_at_ns;
    rig_run(&cluster, 250);
    return status_of(node).snapshot_advanced_at_ns > before_ns;
}

Test(bound, all_members_learn_that_a_snapshot_advances_until_it_hangs)
{
    begin(3);
    struct rig_node *slow = &cluster.nodes[leader->id % 3 + 1];
    const struct rig_node *other = &cluster.nodes[slow->id % 3 + 1];
    limit_volume(slow);
    slow->files_stall = true;
    cr_assert_not(sees_snapshot_advance(leader));

    reach_bound();
    cr_assert(sees_snapshot_advance(slow) && sees_snapshot_advance(leader) && sees_snapshot_advance(other));
    rig_run(&cluster, STALL_MS);
    cr_assert_not(sees_snapshot_advance(slow) || sees_snapshot_advance(leader) || sees_snapshot_advance(other));
}

Test(bound, a_member_whose_disk_hangs_ignores_the_snapshots_of_others)
{
    begin(3);
    struct rig_node *slow = &cluster.nodes[leader->id % 3 + 1];
    struct rig_node *other = &cluster.nodes[slow->id % 3 + 1];
    other->stalls = true;
    propose(1);
    rig_run(&cluster, STALL_MS);
    limit_volume(slow);
    slow->files_stall = true;
    reach_bound();
    cr_assert(sees_snapshot_advance(leader) && !sees_snapshot_advance(other));
}

Test(bound, neither_a_backup_nor_an_attempt_after_a_failure_advances)
{
    struct dgraft_why why;
    begin(1);
    limit_volume(leader);
    leader->files_stall = true;
    cr_assert_eq(dgraft_driver_backup_begin(leader->driver, 1, BACKUP_FROM_DISK, &why), DGRAFT_OK);
    rig_run(&cluster, 10);
    reach_bound();
    cr_assert_not(sees_snapshot_advance(leader));

    leader->files_stall = false;
    leader->machine.refuses = true;
    rig_run(&cluster, 100);
    reach_bound();
    leader->files_stall = true;
    leader->machine.refuses = false;
    rig_run(&cluster, 2200);
    cr_assert_not(sees_snapshot_advance(leader));
}

Test(bound, the_draft_of_a_backup_gives_way_to_a_snapshot_that_serves_both)
{
    struct dgraft_why why;
    struct backup_piece piece = {.size = 0};
    begin(1);
    limit_volume(leader);
    leader->files_stall = true;
    cr_assert_eq(dgraft_driver_backup_begin(leader->driver, 1, BACKUP_FROM_DISK, &why), DGRAFT_OK);
    rig_run(&cluster, 10);
    reach_bound();

    cr_assert(dgraft_driver_file_work(leader->driver));
    cr_assert(sees_snapshot_advance(leader));
    expect_end_of_wait(500);
    cr_assert_eq(dgraft_driver_backup_read(leader->driver, 1, &piece, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(piece.index, status_of(leader).core.snapshot.position.index);
}

Test(bound, a_leader_whose_snapshot_hangs_hands_over)
{
    begin_with_stalled_snapshot();
    reach_bound();
    rig_run(&cluster, STALL_MS + 500);
    cr_assert_neq(rig_lead(&cluster), leader->id);
}

Test(bound, a_follower_at_it_takes_only_a_first_entry_and_what_leads_to_a_change_of_members)
{
    begin(3);
    limit_volume(&cluster.nodes[leader->id % 3 + 1]);
    limited->files_stall = true;
    reach_bound();

    const struct log *log = &limited->driver->log;
    const struct dgraft_position last = status_of(limited).core.last;
    struct dgraft_entry entries[4];
    for (uint32_t i = 0; i < 4; i++) {
        entries[i] = (struct dgraft_entry){
            .index = last.index + i, .term = last.term + (i > 0), .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = 8};
    }
    struct dgraft_append append = {.prev = {last.index - 1, last.term}, .entries = entries, .count = 4};
    cr_assert_eq(dgraft_log_entries_to_take(log, &append, last.term + 1), 1u, "the one that it has");

    entries[1].kind = DGRAFT_ENTRY_NOOP;
    cr_assert_eq(dgraft_log_entries_to_take(log, &append, last.term + 1), 2u);

    entries[1].kind = DGRAFT_ENTRY_COMMAND;
    entries[2].kind = DGRAFT_ENTRY_MEMBERSHIP;
    append.membership_count = 1;
    cr_assert_eq(dgraft_log_entries_to_take(log, &append, last.term + 1), 3u);
}
