/* The first start of a member that was restored with commands after its snapshot, and still has to skip indexes, and
 * the first election among members that skip to different ones. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

enum { COMMANDS = 3, LAST = COMMANDS + 2, INHERITED = 200000005, OLD_TERM = 7, NEW_TERM = 1000007 };

#define END_TIME_NS (5000 * RIG_MS)
#define MUST(call)  cr_assert_eq(call, DGRAFT_OK, "%s", why.text)

static struct rig_cluster cluster;
static struct dgraft_why why;
static dgraft_index later_by[RIG_NODES + 1]; /* how far beyond INHERITED each member is restored */
static uint64_t index_sum;                   /* of the commands that were applied */

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(first_start, .fini = close_cluster);

static void apply_and_sum(void *context, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        index_sum += entries[i].position.index;
    }
    rig_apply(context, entries, count);
}

/* Writes what `raftctl restore` does, with this tag in the final no-op. */
static void restore_node(dgraft_node_id id, uint16_t tag)
{
    uint8_t bytes[LAST - 1][DGRAFT_RECORD_HEADER_BYTES + 8] = {{0}};
    struct dgraft_entry entries[LAST - 1];
    struct iovec records[LAST - 1];
    for (unsigned i = 0; i < LAST - 1; i++) {
        struct dgraft_record record = {.entry = {.index = i + 2, .term = OLD_TERM, .kind = DGRAFT_ENTRY_NOOP},
                                       .tag = tag,
                                       .log_time_ns = END_TIME_NS};
        if (i < COMMANDS) {
            record = (struct dgraft_record){
                .entry = {.index = i + 2, .term = 2, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = 8},
                .log_time_ns = 1};
            record.entry.checksum = dgraft_crc32c(0, bytes[i] + DGRAFT_RECORD_HEADER_BYTES, 8);
        }
        dgraft_record_encode_header(&record, bytes[i]);
        entries[i] = record.entry;
        records[i] = (struct iovec){bytes[i], dgraft_record_bytes(record.entry.payload_bytes)};
    }

    const struct dgraft_storage_write write = {.state = true,
                                               .term = NEW_TERM,
                                               .inherited = INHERITED + later_by[id],
                                               .log = true,
                                               .keep = 1,
                                               .first = 2,
                                               .count = LAST - 1,
                                               .last = {LAST, OLD_TERM},
                                               .records = records,
                                               .record_pieces = LAST - 1,
                                               .commit = LAST,
                                               .membership = 1,
                                               .entries = entries};
    struct rig_node *node = &cluster.nodes[id];
    struct dgraft_storage *storage;
    MUST(dgraft_storage_open(memory_fs_seam(node->disk), "node", &node->options.storage, &storage, &why));
    MUST(dgraft_storage_prepare(storage, &write));
    dgraft_storage_perform(storage);
    MUST(dgraft_storage_complete(storage, &why));
    MUST(dgraft_storage_close(storage, &why));
    node->options.machine.apply = apply_and_sum;
}

static void restore_cluster(uint32_t count, uint16_t tag)
{
    rig_open(&cluster, count, 0, 0, 700);
    for (dgraft_node_id id = 1; id <= count; id++) {
        restore_node(id, tag);
    }
}

static void expect_skipped(dgraft_node_id id)
{
    const struct dgraft_driver_status status = rig_status(&cluster, id);
    cr_assert(status.core.commit == INHERITED + 1 || status.core.commit == INHERITED + 2, "%llu",
              (unsigned long long)status.core.commit);
    cr_assert_gt(status.core.last.term, NEW_TERM);
    cr_assert_geq(cluster.nodes[id].driver->applier.sessions.log_time_ns, END_TIME_NS);
    cr_assert_eq(cluster.nodes[id].machine.count, COMMANDS);
}

Test(first_start, applies_the_commands_at_their_old_indexes_and_continues_after_the_skipped_ones)
{
    restore_cluster(3, DGRAFT_RECORD_TAG_DROPPED);
    rig_start_all(&cluster);
    rig_run(&cluster, 2000);
    cr_assert_eq(index_sum, 3 * (2 + 3 + 4));
    for (dgraft_node_id id = 1; id <= 3; id++) {
        expect_skipped(id);
    }
}

static bool keep_some(void *context, size_t which)
{
    return (which + *(const uint64_t *)context) % 3 != 0;
}

/* Lets each call of the disk in turn meet a fault, until one start has needed fewer calls. */
static void interrupt_each_call(int error)
{
    bool was_struck = true;
    for (uint64_t call = 1; was_struck; call++) {
        restore_cluster(1, DGRAFT_RECORD_TAG_DROPPED);
        struct rig_node *node = &cluster.nodes[1];
        const uint64_t struck = memory_fs_calls(node->disk) + call;
        if (error != 0) {
            memory_fs_fail_at(node->disk, struck, error, true);
        } else {
            memory_fs_power_off_at(node->disk, struck);
        }
        (void)rig_start(&cluster, 1, &why);
        was_struck = memory_fs_calls(node->disk) >= struck;

        rig_kill(&cluster, 1, keep_some, &call);
        MUST(rig_start(&cluster, 1, &why));
        rig_run(&cluster, 1000);
        expect_skipped(1);
        if (was_struck) {
            rig_close(&cluster);
        }
    }
}

Test(first_start, can_be_repeated_after_a_power_failure)
{
    interrupt_each_call(0);
}

Test(first_start, can_be_repeated_after_the_disk_was_full)
{
    interrupt_each_call(ENOSPC);
}

static void restore_without_save(uint32_t count)
{
    restore_cluster(count, DGRAFT_RECORD_TAG_DROPPED);
    for (dgraft_node_id id = 1; id <= count; id++) {
        cluster.nodes[id].options.machine.snapshot = NULL;
        cluster.nodes[id].options.machine.restore = NULL;
    }
}

Test(first_start, without_save_ends_the_no_ops_of_all_members_at_one_index_though_one_is_interrupted)
{
    restore_without_save(2);
    const uint64_t before = memory_fs_calls(cluster.nodes[1].disk);
    MUST(rig_start(&cluster, 1, &why));
    const uint64_t half = (memory_fs_calls(cluster.nodes[1].disk) - before) / 2;

    memory_fs_power_off_at(cluster.nodes[2].disk, memory_fs_calls(cluster.nodes[2].disk) + half);
    cr_assert_neq(rig_start(&cluster, 2, &why), DGRAFT_OK);
    rig_kill(&cluster, 2, keep_some, &(uint64_t){0});
    MUST(rig_start(&cluster, 2, &why));
    rig_run(&cluster, 2000);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert_eq(cluster.nodes[id].driver->peers.admission.inherited, LAST + (INHERITED - LAST) / 1000);
        cr_assert_gt(status.core.commit, LAST + (INHERITED - LAST) / 1000);
        cr_assert_gt(status.core.last.term, NEW_TERM);
        cr_assert_eq(cluster.nodes[id].machine.count, COMMANDS);
    }
}

Test(first_start, without_save_reads_many_no_ops_at_a_time)
{
    restore_without_save(1);
    MUST(rig_start(&cluster, 1, &why));
    const uint64_t before = memory_fs_calls(cluster.nodes[1].disk);
    rig_run(&cluster, 2000);
    cr_assert_gt(rig_status(&cluster, 1).core.applied, INHERITED / 1000);
    cr_assert_lt(memory_fs_calls(cluster.nodes[1].disk) - before, INHERITED / 1000 / 50);
}

/* The log may have entries that are not committed. */
Test(first_start, skips_nothing_after_a_leader_has_continued_the_log)
{
    restore_cluster(1, 0);
    rig_start_all(&cluster);
    cr_assert_eq(rig_status(&cluster, 1).core.last.index, LAST);
}

#define CLOCK_INDEX UINT64_C(32000000000000) /* in 2027 */

static dgraft_index stored_start(dgraft_node_id id)
{
    struct dgraft_found found;
    dgraft_storage_found(cluster.nodes[id].driver->log.storage, &found);
    return found.inherited;
}

static void expect_all_after(dgraft_index start)
{
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert(status.healthy, "%s", status.unhealthy_why);
        cr_assert_gt(status.core.commit, start);
        cr_assert_gt(status.core.term, start / 1000);
        cr_assert_eq(cluster.nodes[id].machine.count, COMMANDS);
    }
}

Test(first_start, waits_for_all_voters_and_lets_the_furthest_lead)
{
    later_by[1] = CLOCK_INDEX;
    later_by[3] = CLOCK_INDEX + 5000000;
    restore_cluster(3, DGRAFT_RECORD_TAG_DROPPED);
    MUST(rig_start(&cluster, 1, &why));
    MUST(rig_start(&cluster, 2, &why));
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_status(&cluster, 1).core.leader, 0);
    cr_assert_eq(rig_status(&cluster, 1).awaited, dgraft_node_set_of(3));

    MUST(rig_start(&cluster, 3, &why));
    cr_assert_eq(rig_lead(&cluster), 3);
    rig_run(&cluster, 2000);
    expect_all_after(INHERITED + later_by[3]);
    cr_assert_eq(stored_start(2), INHERITED + later_by[3]);
}

/* Otherwise it would take that snapshot for its cluster's own, and refuse the leader as one of another cluster. */
Test(first_start, snapshot_of_a_later_member_stays_inherited_after_a_power_failure)
{
    bool was_struck = true;
    later_by[2] = CLOCK_INDEX;
    for (uint64_t call = 1; was_struck; call++) {
        restore_cluster(2, DGRAFT_RECORD_TAG_DROPPED);
        rig_start_all(&cluster);
        struct memory_fs *disk = cluster.nodes[1].disk;
        const uint64_t struck = memory_fs_calls(disk) + call;
        memory_fs_power_off_at(disk, struck);
        for (unsigned ms = 0; ms < 3000 && memory_fs_calls(disk) < struck &&
                              rig_status(&cluster, 1).core.commit <= INHERITED + CLOCK_INDEX;
             ms++) {
            rig_run(&cluster, 1);
        }
        was_struck = memory_fs_calls(disk) >= struck;

        rig_kill(&cluster, 1, keep_some, &call);
        MUST(rig_start(&cluster, 1, &why));
        rig_run(&cluster, 3000);
        expect_all_after(INHERITED + CLOCK_INDEX);
        cr_assert_eq(stored_start(1), INHERITED + CLOCK_INDEX, "call %llu", (unsigned long long)call);
        if (was_struck) {
            rig_close(&cluster);
        }
    }
}

static void restore_third_after(uint64_t ms)
{
    later_by[2] = CLOCK_INDEX;
    restore_cluster(3, DGRAFT_RECORD_TAG_DROPPED);
    rig_start_all(&cluster);
    rig_run(&cluster, 20);
    rig_found_again(&cluster, 3);
    later_by[3] = CLOCK_INDEX + 500;
    restore_node(3, DGRAFT_RECORD_TAG_DROPPED);
    cr_assert_eq(rig_lead(&cluster), 2);
    rig_run(&cluster, ms);

    MUST(rig_start(&cluster, 3, &why));
    for (unsigned i = 0; i < 3000; i++) {
        rig_run(&cluster, 1);
        cr_assert_eq(rig_status(&cluster, 3).core.leader, 0);
    }
    cr_assert(cluster.nodes[3].driver->peers.candidacy.has_warned_of_leader);
}

Test(first_start, member_that_is_restored_just_after_the_election_follows_no_leader)
{
    restore_third_after(0);
}

Test(first_start, member_that_is_restored_long_after_the_election_follows_no_leader)
{
    restore_third_after(2000);
}

Test(first_start, warns_of_a_member_that_began_far_ahead_of_the_clock)
{
    for (uint64_t ahead_s = 30; ahead_s <= 90; ahead_s += 60) {
        later_by[2] = CLOCK_INDEX + ahead_s * 1000000 - INHERITED;
        restore_cluster(2, DGRAFT_RECORD_TAG_DROPPED);
        cluster.wall_offset_ns = UINT64_C(1767225600000000000) + CLOCK_INDEX * 1000 - cluster.now_ns;
        rig_start_all(&cluster);
        rig_run(&cluster, 2000);
        cr_assert_eq(cluster.nodes[1].driver->peers.candidacy.has_warned_of_start, ahead_s > 60);
        if (ahead_s < 90) {
            rig_close(&cluster);
        }
    }
}

Test(first_start, without_save_skips_by_the_term_whatever_the_clock_has_added)
{
    later_by[1] = CLOCK_INDEX;
    restore_without_save(1);
    MUST(rig_start(&cluster, 1, &why));
    cr_assert_eq(stored_start(1), LAST + NEW_TERM - OLD_TERM);
}
