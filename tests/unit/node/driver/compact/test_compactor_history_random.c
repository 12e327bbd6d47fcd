/* Random lives of a member that keeps its log: damage, repairs, absences and deposed leaders. Its status, an inspection and
 * a restore must agree on the entries that it has. */
#include "storage/names/file_names.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/history.h>
#include <dgraft/stored_state.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LIVES = 100, STEPS = 8, SEGMENTS_MAX = 200, PROPOSALS = 3 };

static struct rig_cluster cluster;
static struct dgraft_why why;
static unsigned life, dice;
static bool is_damaged[SEGMENTS_MAX];
static unsigned gaps, repairs;

#define EXPECT(condition) cr_assert(condition, "life %u: " #condition, life)

static unsigned draw(unsigned below)
{
    return (unsigned)rand_r(&dice) % below;
}

static struct dgraft_fs *disk(void)
{
    return memory_fs_seam(cluster.nodes[1].disk);
}

static uint8_t *find_segment(uint64_t sequence, char path[64], uint64_t *size)
{
    (void)snprintf(path, 64, "node/" DGRAFT_SEGMENT_FORMAT, sequence);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[1].disk, path, size);
    return bytes != NULL && *size > 4096 && bytes[4096] != 0 ? bytes : NULL;
}

/* The newest segment keeps its header, without which the start would be refused. */
static void damage_segment(void)
{
    uint64_t sequences[SEGMENTS_MAX];
    uint64_t size;
    unsigned count = 0;
    char path[64];
    for (uint64_t sequence = 1; sequence < SEGMENTS_MAX; sequence++) {
        sequences[count] = sequence;
        count += find_segment(sequence, path, &size) != NULL;
    }
    if (count < 2) {
        return;
    }
    const uint64_t sequence = sequences[draw(count)];
    uint8_t *bytes = find_segment(sequence, path, &size);
    const unsigned kind = sequence == sequences[count - 1] ? 2 + draw(4) : draw(6);
    is_damaged[sequence] = true;
    if (kind == 0) {
        EXPECT(disk()->ops->unlink(disk(), path) == 0 && disk()->ops->sync_directory(disk(), "node") == 0);
        return;
    }
    bytes[kind == 1 ? 20 : kind == 2 ? 4116 : 4096 + draw((unsigned)size - 4096)]++;
    memory_fs_put(cluster.nodes[1].disk, "node", path, bytes, size);
}

static void commit_some(unsigned batches)
{
    for (unsigned left = 1 + draw(batches); left > 0; left--) {
        rig_commit(&cluster, 1 + draw(2));
    }
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

/* If node 1 leads, it is left with entries that are never committed. */
static void cut_off(struct dgraft_proposal *proposals)
{
    static uint8_t command[1000];
    static const struct iovec piece = {command, sizeof command};
    cluster.cut = dgraft_node_set_of(1);
    for (unsigned i = 0; i < PROPOSALS; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
        EXPECT(dgraft_driver_propose(cluster.nodes[1].driver, &proposals[i]) == DGRAFT_OK);
        rig_run(&cluster, 2);
    }
    rig_run(&cluster, 1000);
    commit_some(12);
}

/* Returns the last entry that a restore reaches from `first`, and gives the time of entry `last`. */
static dgraft_index walk_from(dgraft_index first, const struct dgraft_identity *identity, dgraft_index last,
                              uint64_t *time_ns)
{
    struct dgraft_history_view view;
    struct dgraft_walk *walk;
    struct dgraft_walk_step step;
    dgraft_index next = first;
    (void)dgraft_history_fs(&view, disk(), 0);
    EXPECT(dgraft_history_walk_open(&view, "node", identity, first - 1, &walk, &why) == DGRAFT_OK);
    dgraft_walk_seek(walk, first);
    while (dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY && step.first == next) {
        *time_ns = next++ == last ? step.record.log_time_ns : *time_ns;
    }
    dgraft_walk_close(walk);
    return next - 1;
}

static bool can_restore(dgraft_index last)
{
    const struct dgraft_stored_source source = {.path = "node", .last_index = last};
    struct dgraft_stored_state state;
    return dgraft_stored_state_load_to(disk(), &source, NULL, &state, &why) == DGRAFT_OK && state.applied.index == last;
}

static void compare_answers(void)
{
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    struct dgraft_inspect_summary summary;
    struct dgraft_history_report report;
    uint64_t time_ns = 0;
    EXPECT(dgraft_inspect(disk(), "node", &(struct dgraft_inspect_visitor){.context = NULL}, &summary, &why) ==
           DGRAFT_OK);
    EXPECT(dgraft_history_check(disk(), "node", &summary, &report, &why) == DGRAFT_OK);
    const dgraft_index first = report.unbroken.first;
    EXPECT(summary.damages == 0 && first <= summary.snapshot.index + 1);
    EXPECT(walk_from(first, &summary.identity, 0, &time_ns) >= summary.commit);
    EXPECT(status.history.first == first && status.earlier_history.count == report.earlier.count);
    EXPECT(dgraft_history_of(disk(), "node", &summary).first == first);
    EXPECT(report.damaged_segment == 0 || (is_damaged[report.damaged_segment] && first > 1));
    for (uint32_t i = 0; i < report.earlier.count; i++) {
        const struct dgraft_history_span *span = &report.earlier.items[i];
        const dgraft_index reached = walk_from(span->first, &summary.identity, span->last, &time_ns);
        EXPECT(reached >= span->last && (span->last_wall_ns <= time_ns || span->last_wall_ns == span->first_wall_ns));
        EXPECT(span->first > 1 || can_restore(span->last));
        EXPECT(reached < (i + 1 < report.earlier.count ? span[1].first : first));
        EXPECT(status.earlier_history.items[i].first == span->first &&
               status.earlier_history.items[i].last == span->last);
    }
    gaps += report.damaged_segment != 0;
    repairs += summary.mended > 0 && first == 1;
}

static void live(void)
{
    static struct dgraft_proposal proposals[STEPS][PROPOSALS];
    memset(is_damaged, 0, sizeof is_damaged);
    rig_open(&cluster, 3, 10 + draw(60), draw(10), 65536);
    cluster.payload_bytes = 200 + draw(800);
    cluster.nodes[1].options.storage.keep_log_ns = 3600000 * RIG_MS;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.core.seed += life;
    }
    rig_start_all(&cluster);
    for (unsigned step = 0; step < STEPS; step++) {
        commit_some(10);
        if (draw(4) == 0) {
            cut_off(proposals[step]);
        }
        for (unsigned starts = draw(3); starts > 0; starts--) {
            rig_kill(&cluster, 1, NULL, NULL);
            for (unsigned places = draw(3); places > 0; places--) {
                damage_segment();
            }
            if (rig_start(&cluster, 1, &why) != DGRAFT_OK) { /* the log's end is lost */
                EXPECT(why.code == DGRAFT_STATUS_DAMAGED);
                return;
            }
            rig_run(&cluster, draw(50));
        }
        cluster.cut = 0;
        rig_run(&cluster, 1000);
        EXPECT(rig_settled(&cluster, 20000));
        rig_run(&cluster, 300);
        compare_answers();
    }
}

Test(history_spans, are_the_same_for_the_status_an_inspection_and_a_restore)
{
    for (life = 0; life < LIVES; life++) {
        dice = life;
        live();
        rig_close(&cluster);
    }
    cr_assert(gaps > LIVES && repairs > LIVES, "%u gaps, %u repairs", gaps, repairs);
}

/* Each command fills a segment, so a snapshot leaves a log of one batch, which a start writes again. */
Test(history_spans, survive_a_crash_with_one_batch_in_the_log)
{
    rig_open(&cluster, 3, 4, 0, 65536);
    cluster.payload_bytes = 4000;
    cluster.nodes[1].options.storage.keep_log_ns = 3600000 * RIG_MS;
    rig_start_all(&cluster);
    for (life = 0; life < 10; life++) {
        commit_some(3);
        rig_run(&cluster, draw(20));
        rig_kill(&cluster, 1, NULL, NULL);
        EXPECT(rig_start(&cluster, 1, &why) == DGRAFT_OK);
        rig_run(&cluster, 1000);
        compare_answers();
    }
    rig_close(&cluster);
}

static void damage_entry(dgraft_index index)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk;
    struct dgraft_walk_step step;
    uint64_t size;
    char path[64];
    EXPECT(dgraft_walk_open(disk(), "node", &(struct dgraft_inspect_visitor){.context = NULL}, &summary, &walk, &why) ==
           DGRAFT_OK);
    dgraft_walk_seek(walk, index);
    EXPECT(dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY);
    dgraft_walk_close(walk);
    uint8_t *bytes = find_segment(step.sequence, path, &size);
    EXPECT(bytes != NULL && summary.snapshot.index > index);
    bytes[step.offset + DGRAFT_RECORD_HEADER_BYTES]++;
    memory_fs_put(cluster.nodes[1].disk, "node", path, bytes, size);
}

/* A member that catches up stores several committed entries in one batch. */
Test(history_spans, a_restore_reaches_the_intact_entries_of_a_damaged_batch_before_the_snapshot)
{
    rig_open(&cluster, 3, 20, 100, 65536);
    cluster.nodes[1].options.storage.keep_log_ns = 3600000 * RIG_MS;
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    rig_kill(&cluster, 1, NULL, NULL);
    rig_commit(&cluster, 4);
    const dgraft_index damaged = rig_status(&cluster, rig_lead(&cluster)).core.commit;
    EXPECT(rig_start(&cluster, 1, &why) == DGRAFT_OK && rig_settled(&cluster, 20000));
    rig_commit(&cluster, 30);
    rig_run(&cluster, 1000);
    rig_kill(&cluster, 1, NULL, NULL);
    damage_entry(damaged);
    EXPECT(can_restore(damaged - 1) && !can_restore(damaged));
    rig_close(&cluster);
}
