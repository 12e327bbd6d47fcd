/* Walking the entries in force of a directory, whole and damaged, beside the plain list of what was written. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/log_walk.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const struct dgraft_storage_options small = {.segment_bytes = 12288, .runs_max = 8};
static const char *const names[] = {"node/log-0000000000000001", "node/log-0000000000000002",
                                    "node/log-0000000000000003"};
static const struct dgraft_inspect_visitor silent = {.context = NULL};

static struct rig_log *wanted;
static struct dgraft_why why;

static void write_one(struct dgraft_storage *storage, struct rig_write write)
{
    write.log = true;
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
}

/* Three segments and a mark at the end: in the first, entry 4 is overwritten. */
static struct memory_fs *filled(void)
{
    struct memory_fs *memory = memory_fs_new();
    struct dgraft_storage *storage;
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &small, &storage, &why), DGRAFT_OK);
    write_one(storage, (struct rig_write){.keep = 1, .count = 3, .entry_term = 1, .payload_bytes = 100});
    write_one(storage, (struct rig_write){.state = true,
                                          .term = 2,
                                          .vote = 2,
                                          .keep = 3,
                                          .count = 1,
                                          .entry_term = 2,
                                          .payload_bytes = 50,
                                          .membership = true});
    write_one(storage, (struct rig_write){.keep = 4, .count = 6, .entry_term = 2, .payload_bytes = 1400});
    write_one(storage, (struct rig_write){.keep = 10, .count = 2, .entry_term = 2, .payload_bytes = 9});
    write_one(storage, (struct rig_write){.keep = 12, .count = 3, .entry_term = 2, .payload_bytes = 2000});
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    return memory;
}

static void done(struct memory_fs *memory)
{
    memory_fs_free(memory);
    free(wanted);
}

static struct dgraft_walk *opened(struct memory_fs *memory, struct dgraft_inspect_summary *summary)
{
    struct dgraft_walk *walk;
    cr_assert_eq(dgraft_walk_open(memory_fs_seam(memory), "node", &silent, summary, &walk, &why), DGRAFT_OK, "%s",
                 why.text);
    return walk;
}

/* What became of an entry. */
enum fate { ABSENT = 0, WHOLE = 1, LOST = 2 };

/* Walks all; whatever is told as an entry is the one that was written last at its index. Returns how many are lost. */
static unsigned walk_all(struct memory_fs *memory, enum fate fates[RIG_ENTRIES_MAX + 1])
{
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_walk *walk = opened(memory, &summary);
    dgraft_index next = 1;
    unsigned lost = 0;
    memset(fates, 0, sizeof(enum fate) * (RIG_ENTRIES_MAX + 1));
    for (;;) {
        cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK, "%s", why.text);
        cr_assert_eq(step.first, next);
        cr_assert_geq(step.last, step.first);
        cr_assert_neq(step.what, DGRAFT_WALKED_GONE);
        next = step.last + 1;
        if (step.what == DGRAFT_WALKED_ENTRY) {
            cr_assert_eq(step.first, step.last);
            cr_assert_leq(step.first, wanted->last);
            cr_assert_eq(step.record.entry.index, step.first);
            cr_assert_eq(step.record.entry.term, wanted->terms[step.first], "entry %u", (unsigned)step.first);
            cr_assert_eq(step.record.entry.kind == DGRAFT_ENTRY_MEMBERSHIP, wanted->memberships[step.first]);
            cr_assert_eq(dgraft_record_bytes(step.record.entry.payload_bytes), step.size);
            fates[step.first] = WHOLE;
            continue;
        }
        for (dgraft_index i = step.first; step.what != DGRAFT_WALKED_END && i <= step.last && i <= wanted->last; i++) {
            fates[i] = LOST;
            lost++;
        }
        if (step.what != DGRAFT_WALKED_DAMAGED) {
            break;
        }
    }
    dgraft_walk_close(walk);
    return lost;
}

static enum fate fates[RIG_ENTRIES_MAX + 1];

Test(log_walk, tells_what_was_written_last_at_each_index)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    cr_assert_eq(walk_all(memory, fates), 0);
    for (dgraft_index i = 1; i <= wanted->last; i++) {
        cr_assert_eq(fates[i], WHOLE, "entry %u", (unsigned)i);
    }
    struct dgraft_walk *walk = opened(memory, &summary);
    for (dgraft_index i = 1; i <= wanted->last; i++) { /* backwards: each by a seek */
        dgraft_walk_seek(walk, wanted->last + 1 - i);
        cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
        cr_assert_eq(step.what, DGRAFT_WALKED_ENTRY);
        cr_assert_eq(step.record.entry.index, wanted->last + 1 - i);
    }
    cr_assert_eq(dgraft_walk_membership(walk, 3), 1);
    cr_assert_eq(dgraft_walk_membership(walk, 4), 4);
    cr_assert_eq(dgraft_walk_membership(walk, 15), 4);
    cr_assert_eq(dgraft_walk_membership_after(walk, 1), 4);
    cr_assert_eq(dgraft_walk_membership_after(walk, 4), 0);
    dgraft_walk_close(walk);
    done(memory);
}

/* Whichever bit is damaged: nothing is told that was not written, or that was overwritten; and nothing is passed over
 * in silence. (The last batch marks the floor: what is cut for torn is that mark alone.) */
Test(log_walk, any_bit_may_be_damaged)
{
    struct memory_fs *memory = filled();
    unsigned worst = 0;
    unsigned records = 0;
    for (size_t file = 0; file < 3; file++) {
        uint64_t size;
        cr_assert_not_null(memory_fs_bytes(memory, names[file], &size));
        for (uint64_t at = 0; at < size; at += at % 4096 < 300 ? 1 : 13) {
            uint8_t *bytes = memory_fs_bytes(memory, names[file], &size);
            bytes[at] ^= (uint8_t)(1u << (at % 8));
            const unsigned lost = walk_all(memory, fates);
            bytes[at] ^= (uint8_t)(1u << (at % 8));
            for (dgraft_index i = 1; i <= wanted->last; i++) {
                cr_assert_neq(fates[i], ABSENT, "bit of byte %u of %s: entry %u", (unsigned)at, names[file],
                              (unsigned)i);
            }
            worst = lost > worst ? lost : worst;
            records += lost == 1 ? 1 : 0;
        }
    }
    cr_assert_geq(worst, 6, "a header takes all that hangs on it with it");
    cr_assert_geq(records, 500, "a payload is one entry's");
    done(memory);
}

/* A batch that overwrote entries cannot be read: what it overwrote must not come back to life. */
Test(log_walk, an_overwritten_entry_stays_dead_when_what_overwrote_it_rots)
{
    struct memory_fs *memory = filled();
    uint64_t size;
    uint8_t *bytes = memory_fs_bytes(memory, names[1], &size);
    unsigned headers = 0;
    for (uint64_t at = 4096; at + 128 < size; at += 8) {
        if (memcmp(bytes + at, "dgbt", 4) == 0 && dgraft_get_u64(bytes + at + 32) == 3) {
            bytes[at + 40] ^= 1;
            headers++;
        }
    }
    cr_assert_eq(headers, 1);
    (void)walk_all(memory, fates);
    cr_assert_eq(fates[4], LOST);
    cr_assert_eq(fates[5], WHOLE);
    done(memory);
}

/* A record header in the middle of a batch: the rest of that batch is lost, and no more. */
Test(log_walk, the_rest_of_a_batch_hangs_on_each_record_header)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_walk *walk = opened(memory, &summary);
    dgraft_walk_seek(walk, 7);
    cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
    cr_assert_eq(step.what, DGRAFT_WALKED_ENTRY);
    dgraft_walk_close(walk);
    uint64_t size;
    memory_fs_bytes(memory, names[step.sequence - 1], &size)[step.offset + 3] ^= 1;
    cr_assert_eq(walk_all(memory, fates), 4);
    for (dgraft_index i = 1; i <= wanted->last; i++) {
        cr_assert_eq(fates[i], i >= 7 && i <= 10 ? LOST : WHOLE, "entry %u", (unsigned)i);
    }
    done(memory);
}

Test(log_walk, a_segment_that_went_meanwhile_is_gone_not_damaged)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_walk *walk = opened(memory, &summary);
    struct dgraft_fs *fs = memory_fs_seam(memory);
    cr_assert_eq(fs->ops->unlink(fs, names[0]), 0);
    cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
    cr_assert_eq(step.what, DGRAFT_WALKED_GONE);
    cr_assert_eq(step.first, 1);
    dgraft_walk_close(walk);
    done(memory);
}

Test(log_walk, held_files_can_be_read_after_they_went)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_walk *walk = opened(memory, &summary);
    struct dgraft_fs *fs = memory_fs_seam(memory);
    cr_assert(dgraft_walk_hold(walk, 4));
    for (size_t i = 0; i < 3; i++) {
        cr_assert_eq(fs->ops->unlink(fs, names[i]), 0);
    }
    for (dgraft_index i = 4; i <= wanted->last; i++) {
        cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
        cr_assert_eq(step.what, DGRAFT_WALKED_ENTRY);
        cr_assert_eq(step.first, i);
    }
    dgraft_walk_close(walk);
    cr_assert_eq(memory_fs_open_files(memory), 0);
    done(memory);
}

Test(log_walk, what_went_or_is_damaged_cannot_be_held)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    uint64_t size;
    struct dgraft_walk *walk = opened(memory, &summary);
    struct dgraft_fs *fs = memory_fs_seam(memory);
    cr_assert_eq(fs->ops->unlink(fs, names[0]), 0);
    cr_assert_not(dgraft_walk_hold(walk, 1));
    cr_assert(dgraft_walk_hold(walk, wanted->last));
    dgraft_walk_close(walk);
    done(memory);
    memory = filled();
    memory_fs_bytes(memory, names[1], &size)[0] ^= 1;
    walk = opened(memory, &summary);
    cr_assert_not(dgraft_walk_hold(walk, 1));
    dgraft_walk_close(walk);
    done(memory);
}

Test(log_walk, a_file_is_no_directory)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk;
    cr_assert_neq(dgraft_walk_open(memory_fs_seam(memory), names[0], &silent, &summary, &walk, &why), DGRAFT_OK);
    cr_assert_null(walk);
    done(memory);
}

Test(log_walk, a_log_that_begins_behind_a_snapshot)
{
    struct memory_fs *memory = filled();
    struct dgraft_storage *storage;
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &small, &storage, &why), DGRAFT_OK);
    cr_assert_eq(rig_do(storage, wanted, &(struct rig_write){.operation = RIG_SNAPSHOT, .keep = 12}), DGRAFT_OK);
    cr_assert_eq(rig_do(storage, wanted, &(struct rig_write){.operation = RIG_FORGET, .keep = 12}), DGRAFT_OK);
    dgraft_storage_abandon(storage);
    struct dgraft_walk *walk = opened(memory, &summary);
    cr_assert_eq(summary.snapshot.index, 12);
    cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
    cr_assert_eq(step.what, DGRAFT_WALKED_ENTRY);
    cr_assert_gt(step.first, 1, "what was forgotten is not there");
    cr_assert_leq(step.first, 13, "and there is no hole behind the snapshot");
    dgraft_walk_close(walk);
    done(memory);
}

/* What is said of a directory is what a start finds there. */
static void expect_as_started(struct memory_fs *memory, struct dgraft_position last)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_storage *storage;
    struct dgraft_found found;
    struct dgraft_walk *walk = opened(memory, &summary);
    cr_expect(dgraft_position_equal(summary.last, last), "%d of term %d", (int)summary.last.index,
              (int)summary.last.term);
    cr_expect_eq(summary.first.index, 0u);
    cr_expect_eq(summary.damages, 0u);
    dgraft_walk_seek(walk, 1);
    cr_expect(dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_END);
    dgraft_walk_close(walk);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &small, &storage, &why), DGRAFT_OK, "%s",
                 why.text);
    dgraft_storage_found(storage, &found);
    cr_expect(dgraft_position_equal(found.last, last));
    dgraft_storage_abandon(storage);
}

/* Opens storage whose node has heard of term 700, and has written an entry since that nobody has confirmed. */
static struct dgraft_storage *behind(struct memory_fs *memory)
{
    struct dgraft_storage *storage;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &small, &storage, &why), DGRAFT_OK);
    write_one(storage,
              (struct rig_write){.state = true, .term = 700, .keep = wanted->last, .count = 1, .entry_term = 2});
    return storage;
}

/* The node ended when it had published a received snapshot, and before, or just after, it restarted its log, whose
 * entries nobody had confirmed. */
Test(log_walk, leaves_out_a_log_that_does_not_follow_the_snapshot)
{
    const struct dgraft_position received[] = {{40, 400}, {5, 400}};
    for (int i = 0; i < 4; i++) {
        const struct dgraft_position position = received[i % 2];
        struct memory_fs *memory = filled();
        struct dgraft_storage *storage = behind(memory);
        if (i < 2) {
            cr_assert_eq(rig_write_snapshot(storage, DGRAFT_SNAPSHOT_RECEIVED, position, RIG_SNAPSHOT_BYTES),
                         DGRAFT_OK);
        } else {
            write_one(storage, (struct rig_write){
                                   .operation = RIG_INSTALL, .keep = position.index, .entry_term = position.term});
        }
        dgraft_storage_abandon(storage);
        expect_as_started(memory, position);
        done(memory);
    }
}

/* The same, with more terms after the snapshot's position than the index in memory holds. */
Test(log_walk, leaves_out_a_log_whose_old_entries_contradict_the_snapshot)
{
    const struct dgraft_position position = {5, 400};
    struct memory_fs *memory = filled();
    struct dgraft_storage *storage = behind(memory);
    for (dgraft_term term = 3; term < 600; term++) {
        write_one(storage, (struct rig_write){.keep = wanted->last, .count = 1, .entry_term = term});
    }
    cr_assert_eq(rig_write_snapshot(storage, DGRAFT_SNAPSHOT_RECEIVED, position, RIG_SNAPSHOT_BYTES), DGRAFT_OK);
    dgraft_storage_abandon(storage);
    expect_as_started(memory, position);
    done(memory);
}

/* A damaged snapshot does not hide an older one, from which a start continues with the log. */
Test(log_walk, continues_after_the_newest_intact_snapshot)
{
    struct memory_fs *memory = filled();
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    struct dgraft_storage *storage;
    uint64_t size;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &small, &storage, &why), DGRAFT_OK);
    write_one(storage, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 11});
    write_one(storage, (struct rig_write){.operation = RIG_FORGET, .keep = 11});
    cr_assert_eq(rig_write_snapshot(storage, DGRAFT_SNAPSHOT_OWN, (struct dgraft_position){13, 2}, RIG_SNAPSHOT_BYTES),
                 DGRAFT_OK);
    dgraft_storage_abandon(storage);
    uint8_t *bytes = memory_fs_bytes(memory, "node/snapshot-0000000000000013-0000000000000002", &size);
    cr_assert_not_null(bytes);
    bytes[size - 1] ^= 1;
    struct dgraft_walk *walk = opened(memory, &summary);
    cr_expect_eq(summary.snapshot.index, 11u);
    cr_expect_eq(summary.damages, 0u);
    cr_expect_gt(summary.notes, 0u);
    dgraft_walk_seek(walk, 12);
    cr_expect(dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY);
    dgraft_walk_close(walk);
    done(memory);
}

static const struct dgraft_fs_ops *memory_ops;

static int open_too_late(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    return strstr(path, "/log-") != NULL ? -ENOENT : memory_ops->open(fs, path, mode);
}

Test(log_walk, finds_no_damage_if_a_running_node_drops_every_segment_before_it_is_read)
{
    struct memory_fs *memory = filled();
    struct dgraft_fs *fs = memory_fs_seam(memory);
    struct dgraft_storage *storage;
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    cr_assert_eq(dgraft_storage_open(fs, "node", &small, &storage, &why), DGRAFT_OK);
    memory_ops = fs->ops;
    struct dgraft_fs_ops late = *memory_ops;
    late.open = open_too_late;
    fs->ops = &late;

    struct dgraft_walk *walk = opened(memory, &summary);
    cr_assert_eq(summary.damages, 0);
    cr_assert_eq(dgraft_walk_next(walk, &step, &why), DGRAFT_OK);
    cr_assert_eq(step.what, DGRAFT_WALKED_UNKNOWN);

    dgraft_walk_close(walk);
    fs->ops = memory_ops;
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    done(memory);
}
