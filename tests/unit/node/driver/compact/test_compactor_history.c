/* Segments that are kept when the log drops them, and clusters that begin with an inherited log. */
#include "storage/names/file_names.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/history.h>
#include <stdio.h>
#include <string.h>

static struct rig_cluster cluster;
static struct dgraft_why why;
static unsigned warnings;
static int64_t free_bytes = INT64_MAX;

#define MUST(call) cr_assert_eq(call, DGRAFT_OK, "%s", why.text)

static void close_cluster(void)
{
    rig_close(&cluster);
}

static void count_warning(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    warnings += level == DGRAFT_LOG_WARNING && strstr(text, "history") != NULL;
}

static struct dgraft_history history(void)
{
    return rig_status(&cluster, 1).history;
}

static void write_entries(void)
{
    for (unsigned i = 0; i < 20; i++) {
        rig_commit(&cluster, 3);
    }
    rig_run(&cluster, 300);
}

static void start_cluster(void)
{
    rig_open(&cluster, 3, 10, 0, 65536);
    cluster.payload_bytes = 1000;
    cluster.nodes[1].options.storage.keep_log_ns = 10000 * RIG_MS;
    cluster.nodes[1].options.sink.log = count_warning;
    rig_start_all(&cluster);
}

static void keep_for_ten_seconds(void)
{
    start_cluster();
    write_entries();
    cr_assert(history().first == 1 && history().kept_segments > 5);
    cr_assert_gt(rig_status(&cluster, 2).history.first, 40);
}

static void restart_first(void)
{
    rig_kill(&cluster, 1, NULL, NULL);
    MUST(rig_start(&cluster, 1, &why));
    rig_run(&cluster, 100);
}

TestSuite(kept_log, .init = keep_for_ten_seconds, .fini = close_cluster);

Test(kept_log, goes_when_its_time_is_over)
{
    rig_run(&cluster, 7000);
    write_entries();
    cr_assert_eq(history().first, 1);
    rig_run(&cluster, 4000);
    cr_assert(history().first > 40 && history().first <= 64 && history().kept_segments > 5);
    rig_run(&cluster, 8000);
    cr_assert(history().kept_segments == 0 && warnings == 0);
}

Test(kept_log, survives_a_power_failure_and_goes_all_the_same)
{
    const uint64_t kept = history().kept_segments;
    restart_first();
    cr_assert(history().first == 1 && history().kept_segments >= kept);
    rig_run(&cluster, 13000);
    cr_assert_eq(history().kept_segments, 0);
}

static int64_t report_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return free_bytes;
}

Test(kept_log, goes_with_a_warning_before_the_disk_is_short)
{
    static struct dgraft_fs_ops ops;
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[1].disk);
    ops = *fs->ops;
    ops.free_bytes = report_free_bytes;
    fs->ops = &ops;
    rig_run(&cluster, 1500);
    cr_assert_eq(history().first, 1);
    free_bytes = 40000;
    rig_run(&cluster, 1500);
    cr_assert(history().kept_segments == 0 && warnings == 1 && rig_status(&cluster, 1).healthy);
}

Test(kept_log, stays_without_the_option_until_the_log_drops_more)
{
    cluster.nodes[1].options.storage.keep_log_ns = 0;
    restart_first();
    cr_assert_eq(history().first, 1);
    write_entries();
    cr_assert(history().kept_segments == 0 && warnings == 1);
}

Test(kept_log, stays_before_a_snapshot_that_was_received_until_it_expires)
{
    const dgraft_index commit = rig_status(&cluster, 1).core.commit;
    cluster.cut = dgraft_node_set_of(1);
    rig_run(&cluster, 1000);
    write_entries();
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 2000));
    const dgraft_index received = rig_status(&cluster, 1).core.snapshot.position.index;
    write_entries();
    cr_assert(history().kept_segments > 10 && warnings == 1);
    for (int starts = 0; starts < 2; starts++) {
        const struct dgraft_driver_status status = rig_status(&cluster, 1);
        const struct dgraft_history_span *span = status.earlier_history.items;
        cr_assert(status.history.first == received + 1 && status.earlier_history.count == 1);
        cr_assert(span->first == 1 && span->last <= commit && span->last + 3 >= commit);
        cr_assert(status.history_missing_ns > 1000 * RIG_MS && status.history_missing_ns < 4000 * RIG_MS);
        restart_first();
    }
    rig_run(&cluster, 15000);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.history.kept_segments == 0 && status.earlier_history.count == 0 && status.history_missing_ns == 0);
}

enum { IN_SEGMENT_HEADER = 20, IN_BATCH_HEADER = 4096, IN_ENTRY = 4696 };

/* Damages a byte of the newest segment but `later`. */
static void damage_segment(unsigned later, size_t offset)
{
    for (uint64_t sequence = 100; sequence > 0; sequence--) {
        char path[64];
        uint64_t size = 0;
        (void)snprintf(path, sizeof path, "node/" DGRAFT_SEGMENT_FORMAT, sequence);
        uint8_t *bytes = memory_fs_bytes(cluster.nodes[1].disk, path, &size);
        if (bytes != NULL && size > 4096 && bytes[4096] != 0 && later-- == 0) {
            bytes[offset] ^= 1;
            if (cluster.nodes[1].driver == NULL) { /* so that it outlasts a power failure */
                memory_fs_put(cluster.nodes[1].disk, "node", path, bytes, size);
            }
            return;
        }
    }
    cr_assert_fail("no segment has a batch");
}

Test(kept_log, shows_a_gap_behind_a_damaged_header)
{
    rig_commit(&cluster, 1);
    cluster.cut = dgraft_node_set_of(1);
    rig_run(&cluster, 1000);
    damage_segment(0, IN_BATCH_HEADER);
    write_entries();
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 2000));
    const dgraft_index received = rig_status(&cluster, 1).core.snapshot.position.index;
    rig_run(&cluster, 300);
    cr_assert_eq(history().first, received + 1);
    write_entries();
    restart_first();
    cr_assert_eq(history().first, received + 1);
}

static void expect_history_from(dgraft_index first, dgraft_index last)
{
    for (int round = 0; round < 2; round++) { /* first in the log, then kept */
        rig_run(&cluster, 300);
        cr_assert(history().first >= first && history().first <= last, "%d", (int)history().first);
        restart_first();
        cr_assert(history().first >= first && history().first <= last, "%d", (int)history().first);
        write_entries();
    }
}

/* The others have dropped the entry, but node 1 needs no snapshot from them: its own has it. */
Test(kept_log, shows_a_gap_for_a_damaged_entry_that_a_snapshot_has)
{
    while (rig_status(&cluster, 1).core.snapshot.position.index != rig_status(&cluster, 1).core.last.index) {
        rig_commit(&cluster, 1);
        rig_run(&cluster, 100);
    }
    const dgraft_index last = rig_status(&cluster, 1).core.last.index;
    rig_kill(&cluster, 1, NULL, NULL);
    damage_segment(0, IN_ENTRY);
    MUST(rig_start(&cluster, 1, &why));
    rig_commit(&cluster, 1);
    expect_history_from(last - 6, last + 1);
}

static void restart_damaged(unsigned later, size_t offset)
{
    while (rig_status(&cluster, 1).core.snapshot.position.index + 9 != rig_status(&cluster, 1).core.last.index) {
        rig_commit(&cluster, 1);
        rig_run(&cluster, 100);
    }
    rig_kill(&cluster, 1, NULL, NULL);
    damage_segment(later, offset);
    MUST(rig_start(&cluster, 1, &why));
    cr_assert_eq(rig_status(&cluster, 1).core.damage_count, 1);
}

Test(kept_log, has_no_gap_for_an_entry_that_was_repaired)
{
    restart_damaged(2, IN_ENTRY);
    expect_history_from(1, 1);
}

Test(kept_log, shows_a_gap_for_a_lost_first_segment_that_begins_before_the_snapshot)
{
    restart_damaged(3, IN_SEGMENT_HEADER);
    const dgraft_index snapshot = rig_status(&cluster, 1).core.snapshot.position.index;
    expect_history_from(snapshot - 3, snapshot + 4);
}

Test(kept_log, can_be_read_past_a_repaired_entry_before_a_gap)
{
    struct dgraft_history_view view;
    struct dgraft_walk *walk;
    struct dgraft_walk_step step;
    restart_damaged(2, IN_ENTRY);
    write_entries();
    cluster.cut = dgraft_node_set_of(1);
    rig_run(&cluster, 1000);
    write_entries();
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 2000));
    write_entries();
    const struct dgraft_history_spans earlier = rig_status(&cluster, 1).earlier_history;
    cr_assert(earlier.count == 1 && earlier.items[0].first == 1, "%u from %d", earlier.count,
              (int)earlier.items[0].first);
    (void)dgraft_history_fs(&view, memory_fs_seam(cluster.nodes[1].disk), 0);
    MUST(dgraft_history_walk_open(&view, "node", &cluster.nodes[1].driver->base.identity, 0, &walk, &why));
    for (dgraft_index index = 1; index <= earlier.items[0].last; index++) {
        MUST(dgraft_walk_next(walk, &step, &why));
        cr_assert(step.what == DGRAFT_WALKED_ENTRY && step.first == index, "%d", (int)index);
    }
    dgraft_walk_close(walk);
}

static void ignore_end(void *context, enum dgraft_outcome how, dgraft_node_id leader)
{
    (void)context, (void)how, (void)leader;
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

Test(kept_log, knows_when_a_span_ends_although_its_last_segments_have_no_commits)
{
    static uint8_t command[1000];
    static const struct iovec piece = {command, sizeof command};
    static struct dgraft_proposal proposals[24];
    static struct dgraft_transfer transfer = {.target = 1, .ended = ignore_end};
    MUST(dgraft_driver_transfer(cluster.nodes[rig_lead(&cluster)].driver, &transfer));
    rig_run(&cluster, 1000);
    const uint64_t written_ns = cluster.nodes[1].driver->base.wall_ns;
    write_entries();
    cluster.cut = dgraft_node_set_of(1);
    for (size_t i = 0; i < sizeof proposals / sizeof *proposals; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
        MUST(dgraft_driver_propose(cluster.nodes[1].driver, &proposals[i]));
        rig_run(&cluster, 2);
    }
    rig_run(&cluster, 1000);
    write_entries();
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 2000));
    write_entries();
    restart_first();
    const struct dgraft_history_spans earlier = rig_status(&cluster, 1).earlier_history;
    cr_assert(earlier.count == 1 && earlier.items[0].last_wall_ns > written_ns);
}

#define DAY_NS   (86400000 * RIG_MS)
#define TODAY_NS (20820 * DAY_NS) /* in 2027 */

TestSuite(wrong_clock, .init = start_cluster, .fini = close_cluster);

static void write_entries_at(uint64_t wall_offset_ns)
{
    cluster.wall_offset_ns = wall_offset_ns;
    write_entries();
    cr_assert_gt(history().kept_segments, 5);
}

/* Sets the clock right. All history must stay for a while, and then go. */
static void expect_history_at(uint64_t wall_offset_ns)
{
    const struct dgraft_history before = history();
    cluster.lacks_clock = false;
    cluster.wall_offset_ns = wall_offset_ns;
    rig_run(&cluster, 3000);
    cr_assert(history().first == before.first && history().kept_segments == before.kept_segments);
    rig_run(&cluster, 9000);
    cr_assert(history().kept_segments == 0 && warnings == 0);
}

Test(wrong_clock, at_a_start_in_1970_erases_no_history)
{
    write_entries_at(TODAY_NS);
    cluster.wall_offset_ns = 0;
    restart_first();
    rig_run(&cluster, 2000);
    expect_history_at(TODAY_NS);
}

Test(wrong_clock, that_is_set_back_for_seconds_erases_no_history)
{
    write_entries_at(TODAY_NS);
    cluster.wall_offset_ns = TODAY_NS - DAY_NS;
    rig_run(&cluster, 3000);
    expect_history_at(TODAY_NS);
}

Test(wrong_clock, that_is_behind_the_log_time_does_not_date_segments)
{
    cluster.wall_offset_ns = TODAY_NS;
    rig_commit(&cluster, 1);
    write_entries_at(TODAY_NS - DAY_NS);
    expect_history_at(TODAY_NS);
}

Test(wrong_clock, in_1970_erases_no_history_if_the_log_time_is_a_day_old)
{
    cluster.wall_offset_ns = TODAY_NS - DAY_NS;
    rig_commit(&cluster, 1);
    write_entries_at(0);
    expect_history_at(TODAY_NS);
}

Test(wrong_clock, in_1970_erases_no_history_if_the_log_time_stems_from_it)
{
    write_entries_at(0);
    expect_history_at(TODAY_NS);
}

static bool keep_write(void *context, size_t which)
{
    (void)context, (void)which;
    return true;
}

Test(wrong_clock, that_is_corrected_between_two_starts_erases_no_history)
{
    write_entries_at(0);
    rig_kill(&cluster, 1, keep_write, NULL); /* the stamps are not synced */
    cluster.wall_offset_ns = TODAY_NS;
    MUST(rig_start(&cluster, 1, &why));
    rig_run(&cluster, 100);
    cr_assert_eq(history().first, 1);
    expect_history_at(TODAY_NS);
}

/* There are more segments than one job stamps. */
Test(wrong_clock, of_0_erases_no_history_and_lets_the_node_rest)
{
    cluster.lacks_clock = true;
    while (history().kept_segments <= 65) {
        rig_commit(&cluster, 3);
    }
    restart_first();
    rig_run(&cluster, 2000);
    cr_assert(history().first == 1 && history().kept_segments > 65);
    expect_history_at(TODAY_NS);
}

Test(wrong_clock, that_jumps_ahead_erases_no_history)
{
    write_entries_at(TODAY_NS);
    cluster.wall_offset_ns = TODAY_NS + 7 * DAY_NS;
    rig_run(&cluster, 3000);
    cr_assert_eq(history().first, 1);
    expect_history_at(TODAY_NS);
}

/* The log time stays a day ahead, too. */
Test(wrong_clock, that_was_ahead_holds_no_history)
{
    write_entries_at(TODAY_NS + DAY_NS);
    write_entries_at(TODAY_NS);
    expect_history_at(TODAY_NS);
}

/* Only the process ends, so unsynced writes stay. */
static void restart_after(uint64_t stop_ms, uint64_t wall_offset_ns)
{
    rig_kill(&cluster, 1, keep_write, NULL);
    rig_run(&cluster, stop_ms);
    cluster.wall_offset_ns = wall_offset_ns;
    MUST(rig_start(&cluster, 1, &why));
    rig_run(&cluster, 50);
}

Test(wrong_clock, that_is_ahead_at_many_starts_erases_no_history_before_its_time)
{
    const dgraft_time_ns began_ns = cluster.now_ns;
    write_entries_at(TODAY_NS);
    rig_run(&cluster, 6000);
    for (int i = 0; i < 10; i++) {
        restart_after(0, TODAY_NS + 7 * DAY_NS);
    }
    while (history().first == 1) {
        cr_assert_lt(cluster.now_ns - began_ns, 14000 * RIG_MS);
        rig_run(&cluster, 50);
    }
    cr_assert_geq(cluster.now_ns - began_ns, 10000 * RIG_MS);
}

Test(wrong_clock, that_is_ahead_for_a_moment_after_each_start_erases_no_history)
{
    write_entries_at(TODAY_NS);
    for (int i = 0; i < 7; i++) {
        restart_after(0, TODAY_NS + DAY_NS);
        cluster.wall_offset_ns = TODAY_NS;
        rig_run(&cluster, 1050);
    }
    cr_assert_eq(history().first, 1);
}

Test(wrong_clock, that_is_ahead_at_a_start_holds_no_history)
{
    write_entries_at(TODAY_NS);
    restart_after(0, TODAY_NS + 7 * DAY_NS);
    write_entries();
    restart_after(0, TODAY_NS);
    cr_assert_eq(history().first, 1);
    rig_run(&cluster, 13000);
    cr_assert_eq(history().kept_segments, 0);
}

TestSuite(kept_clock, .init = start_cluster, .fini = close_cluster);

Test(kept_clock, expires_the_history_of_a_program_that_runs_only_briefly)
{
    write_entries_at(TODAY_NS);
    for (int i = 1; i <= 12; i++) {
        restart_after(950, TODAY_NS);
        cr_assert(i > 8 || history().first == 1);
    }
    cr_assert_eq(history().kept_segments, 0);
}

/* The file as version 0.10.0 writes it: the clock began at 1 ns, and showed 2030-01-01 at a time of day of 0. */
Test(kept_clock, continues_from_a_stored_file)
{
    static const uint8_t stored[32] = {0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0xd5,
                                       0x35, 0x33, 0xe8, 0x46, 0x1a, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
                                       0x00, 0x00, 0x00, 0x18, 0x57, 0x9d, 0xfc, 0x19, 0xd1, 0x18};
    write_entries_at(TODAY_NS);
    rig_kill(&cluster, 1, keep_write, NULL);
    memory_fs_put(cluster.nodes[1].disk, "node/" DGRAFT_KEPT_FOLDER, "node/" DGRAFT_KEPT_CLOCK_FILE, stored,
                  sizeof stored);
    MUST(rig_start(&cluster, 1, &why));
    rig_run(&cluster, 100);
    cr_assert_eq(history().kept_segments, 0);
}

/* Gives a new disk the log of a restore, and starts it. */
static void start_restored(dgraft_node_id id)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES];
    const struct dgraft_record record = {.entry = {.index = 2, .term = 7, .kind = DGRAFT_ENTRY_NOOP},
                                         .tag = DGRAFT_RECORD_TAG_INHERITED,
                                         .log_time_ns = 1};
    const struct dgraft_storage_write write = {.state = true,
                                               .term = 7,
                                               .inherited = 2,
                                               .log = true,
                                               .keep = 1,
                                               .first = 2,
                                               .count = 1,
                                               .last = {2, 7},
                                               .records = &(struct iovec){bytes, sizeof bytes},
                                               .record_pieces = 1,
                                               .commit = 2,
                                               .membership = 1,
                                               .entries = &record.entry};
    struct dgraft_storage *storage;
    dgraft_record_encode_header(&record, bytes);
    MUST(dgraft_storage_open(memory_fs_seam(cluster.nodes[id].disk), "node", &cluster.nodes[id].options.storage,
                             &storage, &why));
    MUST(dgraft_storage_prepare(storage, &write));
    dgraft_storage_perform(storage);
    MUST(dgraft_storage_complete(storage, &why));
    MUST(dgraft_storage_close(storage, &why));
    MUST(rig_start(&cluster, id, &why));
}

/* A restored cluster has run, and two of its disks are empty again. Node 3 was started late. */
static void restore_once(void)
{
    rig_open(&cluster, 3, 0, 0, 700);
    start_restored(1);
    start_restored(2);
    start_restored(3);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 2000));
    rig_run(&cluster, 500);
    rig_found_again(&cluster, 1);
    rig_found_again(&cluster, 2);
}

/* Node 3 only reports where it begins, and is then gone. */
static void elect_without_third(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_restored(id);
    }
    rig_run(&cluster, 20);
    rig_kill(&cluster, 3, NULL, NULL);
}

TestSuite(second_restore, .init = restore_once, .fini = close_cluster);

Test(second_restore, does_not_outvote_a_member_of_the_first)
{
    start_restored(1);
    start_restored(2);
    rig_run(&cluster, 5000);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        cr_assert(rig_status(&cluster, id).core.last.index == 2 && rig_status(&cluster, id).remembered_by == 3);
    }
}

static bool keep_all(void *context, size_t which)
{
    (void)context, (void)which;
    return true;
}

Test(second_restore, exchanges_nothing_with_the_first)
{
    const dgraft_index last = rig_status(&cluster, 3).core.last.index;
    struct memory_fs *old_disk = memory_fs_crash(cluster.nodes[3].disk, keep_all, NULL);
    rig_found_again(&cluster, 3);
    cluster.proposed = 0;
    elect_without_third();
    rig_commit(&cluster, 20);
    memory_fs_free(cluster.nodes[3].disk);
    cluster.nodes[3].disk = old_disk;
    MUST(rig_start(&cluster, 3, &why));
    rig_run(&cluster, 3000);
    cr_assert(rig_status(&cluster, 3).core.last.index == last && rig_status(&cluster, 3).core.leader == 0);
    cr_assert_neq(dgraft_driver_fingerprint(cluster.nodes[1].driver),
                  dgraft_driver_fingerprint(cluster.nodes[3].driver));
}

Test(restored_cluster, shows_its_fingerprint_on_a_member_that_has_joined, .fini = close_cluster)
{
    rig_open(&cluster, 3, 0, 0, 700);
    elect_without_third();
    rig_commit(&cluster, 5);
    const uint64_t fingerprint = dgraft_driver_fingerprint(cluster.nodes[1].driver);
    struct rig_node *node = &cluster.nodes[3];
    struct dgraft_identity identity = rig_status(&cluster, 1).identity;
    identity.node = 3;
    identity.store *= 7;
    memory_fs_free(node->disk);
    node->disk = memory_fs_new();
    MUST(dgraft_storage_format_replacement(memory_fs_seam(node->disk), "node", &identity, &why));
    MUST(rig_start(&cluster, 3, &why));
    cr_assert(rig_settled(&cluster, 5000));
    rig_commit(&cluster, 5);
    rig_run(&cluster, 2000);

    rig_kill(&cluster, 3, NULL, NULL);
    cluster.cut = dgraft_node_set_of(3);
    MUST(rig_start(&cluster, 3, &why));
    rig_run(&cluster, 10);
    cr_assert(fingerprint != 0 && dgraft_driver_fingerprint(node->driver) == fingerprint);
    cr_assert_eq(node->driver->peers.admission.inherited, 2, "it needs no other member for that");
}
