/* Damages logs. In each run at most one node's disk is damaged, so that committed entries are intact on another one,
 * and can be fetched from there. The newest segments are spared, because nothing proves the newest batches yet (nor, if
 * the end is lost, those before them, until a start has checked them). If the others are not a majority without this
 * node, only committed entries are damaged: others may have no copy of the rest, and the node would wait for ever.
 * Meanwhile no other disk is wiped, and the node is never the only voter (sim_churn.c). */
#include "storage/log/disk_format.h"
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

#include <dgraft/inspect.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEADER_BYTES 4096u

void sim_rot_plan(struct sim_plan *plan, struct sim_random *random)
{
    plan->rot = sim_random_chance(random, SIM_PERCENT(30)) ? 0 : (uint32_t)sim_random_below(random, 700000);
    if (plan->initial_members < 2) {
        plan->rot = 0;
    }
    plan->rotting = (dgraft_node_id)sim_random_between(random, 1, plan->initial_members);
    plan->rots_by_block = sim_random_chance(random, SIM_PERCENT(40));
    if (plan->churn != 0 && sim_random_chance(random, SIM_PERCENT(30))) {
        plan->rot = 0; /* a disk is wiped instead */
    }
    plan->forgets = (plan->churn != 0 || plan->initial_members >= 3) && plan->rot % 3 == 1;
    plan->scrub_bytes_per_s = plan->rot % 2 == 0 ? 0 : 4u * 1024 * 1024; /* no draw: older seeds stay as they were */
}

static void segment_path(uint64_t sequence, char path[SIM_DISK_PATH_BYTES])
{
    (void)snprintf(path, SIM_DISK_PATH_BYTES, "data/" DGRAFT_SEGMENT_FORMAT, sequence);
}

/* Returns the sequence of a segment's path; 0: it is another file. */
static uint64_t sequence_of(const char *path)
{
    static const char prefix[] = "data/";
    return strncmp(path, prefix, sizeof prefix - 1) == 0 ? dgraft_segment_sequence(path + sizeof prefix - 1) : 0;
}

/* Returns the sequence of a segment that contains a batch, and not only space for one: the first batch begins with
 * "dgbt". 0: it is not a segment. */
static uint64_t written_segment(const struct sim_disk *disk, int name)
{
    uint64_t size = 0;
    const uint8_t *bytes = disk->names[name].now < 0 ? NULL : dgraft_sim_disk_peek(disk, disk->names[name].path, &size);
    return bytes != NULL && size > HEADER_BYTES + 4 && memcmp(bytes + HEADER_BYTES, "dgbt", 4) == 0
               ? sequence_of(disk->names[name].path)
               : 0;
}

static bool find_end(const struct sim_disk *disk, char path[SIM_DISK_PATH_BYTES])
{
    uint64_t newest = 0;
    for (int i = 0; i < disk->slots; i++) {
        const uint64_t sequence = written_segment(disk, i);
        newest = dgraft_max(newest, sequence);
    }
    segment_path(newest, path);
    return newest > 1;
}

/* Damages the header of the newest segment. Inspection determines where the log then ends; all other rules check
 * whether it may end there. Returns false, and changes nothing, if another entry was at that position before a
 * truncation, or if a snapshot would replace the log. */
static bool lose_end(struct sim_node *node, struct dgraft_position *last)
{
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    const struct sim_ghost *ghost = &node->run->check.ghosts[node->id];
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    char path[SIM_DISK_PATH_BYTES];
    if (!find_end(node->disk, path)) {
        return false;
    }

    dgraft_sim_disk_rot(node->disk, path, 20, 3);
    const enum dgraft_status status = dgraft_inspect(&node->disk->fs, "data", &silent, &summary, &why);
    *last = summary.last;
    if (status == DGRAFT_OK && summary.recovering && summary.missing_count == 0 &&
        last->index > summary.snapshot.index && last->index <= ghost->last && ghost->terms[last->index] == last->term) {
        return true;
    }

    dgraft_sim_disk_rot(node->disk, path, 20, 3); /* flips the same bit again */
    return false;
}

static void lose_state(struct sim_node *node)
{
    for (uint32_t slot = 0; slot < 4; slot++) {
        dgraft_sim_disk_rot(node->disk, "data/" DGRAFT_STATE_FILE, slot * HEADER_BYTES + 24, slot);
    }
}

/* Damages all four slots of `state`, or the log's end. The others are always a majority without this node, and accept
 * it under another disk id. Until they have, it does not forget again, because the checker remembers only one lost disk
 * id per node. */
void sim_forget(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct dgraft_position last = {0, 0};
    const uint64_t store = run->check.ghosts[node->id].store;
    const struct sim_membership *members = sim_members_committed(&run->check);
    if (run->phase != SIM_PHASE_FAULTS || !run->plan.forgets || node->id != run->plan.rotting || members == NULL ||
        store == 0 || dgraft_membership_store(&members->membership, node->id) != store ||
        (run->plan.churn != 0 && !sim_members_stable_without(run, node->id)) ||
        !sim_random_chance(&run->rot_random, SIM_PERCENT(60))) {
        return;
    }

    const bool ends = sim_random_chance(&run->rot_random, SIM_PERCENT(80)) && lose_end(node, &last);
    if (!ends) {
        lose_state(node);
    }

    node->successor = dgraft_store_successor(run->check.ghosts[node->id].store, sim_random_next(&run->rot_random));
    node->readmitted = false;
    node->rotted = true;
    node->end_lost = ends;
    node->stored_elsewhere = node->stored_elsewhere || ends;
    if (ends) {
        sim_check_lost_end(&run->check, node->id, node->successor, last.index);
    } else {
        sim_check_forgot(&run->check, node->id, node->successor);
    }

    run->counts.of[ends ? SIM_COUNT_END_LOST : SIM_COUNT_FORGOT]++;
    sim_trace_line(&run->trace, node->id, ends ? "loses the end of its log" : "loses term and vote");
}

void sim_remember(struct sim_node *node, const struct dgraft_core_status *status)
{
    if (node->successor == 0 || node->readmitted || status->membership.index > status->commit ||
        !dgraft_node_set_has(status->membership.voters, node->id) ||
        dgraft_membership_store(&status->membership, node->id) != node->successor) {
        return;
    }
    node->readmitted = true;
    node->run->counts.of[SIM_COUNT_READMITTED]++;
}

/* Chooses a segment that two newer ones with batches follow. Returns its sequence; 0 if there is none. */
static uint64_t choose_segment(struct sim_run *run, const struct sim_disk *disk)
{
    uint64_t first = 0;
    uint64_t newest = 0;
    for (int i = 0; i < disk->slots; i++) {
        const uint64_t sequence = written_segment(disk, i);
        if (sequence != 0 && disk->inodes[disk->names[i].now].synced_end > HEADER_BYTES + 128) {
            if (first == 0 || sequence < first) {
                first = sequence;
            }
            newest = dgraft_max(newest, sequence);
        }
    }
    return newest < first + 2 ? 0 : sim_random_between(&run->rot_random, first, newest - 2);
}

/* The newest two segments with valid batches, above `sequence`. */
struct proof {
    uint64_t sequence;
    uint64_t newer[2];
};

static void see_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct proof *proof = context;
    const uint64_t sequence = sequence_of(path);
    if (batch->refusal == DGRAFT_ACCEPT && sequence > proof->sequence && sequence != proof->newer[0]) {
        proof->newer[1] = proof->newer[0];
        proof->newer[0] = sequence;
    }
}

/* Returns whether two newer segments have valid batches. A start that failed may have left segments with torn ones,
 * which prove nothing. */
static bool proven(struct sim_node *node, uint64_t sequence)
{
    struct proof proof = {.sequence = sequence};
    const struct dgraft_inspect_visitor visitor = {.context = &proof, .batch = see_batch};
    const struct sim_random random = node->disk->random; /* reading must not change what comes later */
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    const enum dgraft_status status = dgraft_inspect(&node->disk->fs, "data", &visitor, &summary, &why);
    node->disk->random = random;
    return status == DGRAFT_OK && proof.newer[1] != 0;
}

uint64_t sim_damage_found(const struct sim_run *run)
{
    return run->counts.of[SIM_COUNT_SCRUB_FOUND] + run->counts.of[SIM_COUNT_REOPENED];
}

bool sim_others_do(const struct sim_run *run)
{
    const struct sim_membership *committed = sim_members_committed(&run->check);
    bool enough = committed != NULL && committed->membership.outgoing == 0 &&
                  dgraft_node_set_count(committed->membership.voters) > 2;
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        const struct dgraft_membership *seen = &run->check.ghosts[id].seen.membership;
        enough = enough && (seen->voters == 0 || (seen->outgoing == 0 && dgraft_node_set_count(seen->voters) > 2));
    }
    return enough;
}

void sim_rot(struct sim_node *node)
{
    struct sim_run *run = node->run;
    char path[SIM_DISK_PATH_BYTES];
    if (run->phase != SIM_PHASE_FAULTS || node->id != run->plan.rotting || node->end_lost ||
        !sim_random_chance(&run->rot_random, run->plan.rot) ||
        (!sim_others_do(run) && run->check.ghosts[node->id].last > run->check.committed_last)) {
        return;
    }

    const uint64_t sequence = choose_segment(run, node->disk);
    if (sequence == 0 || !proven(node, sequence)) {
        return;
    }

    segment_path(sequence, path);
    const uint64_t end = dgraft_sim_disk_synced_end(node->disk, path);
    if (end <= HEADER_BYTES) {
        return;
    }

    const uint64_t at = HEADER_BYTES + sim_random_below(&run->rot_random, end - HEADER_BYTES);
    const uint64_t begin = run->plan.rots_by_block ? at / 512 * 512 : at;
    const uint64_t bytes = run->plan.rots_by_block ? 512 : 1;
    for (uint64_t i = begin; i < begin + bytes && i < end; i++) {
        dgraft_sim_disk_rot(node->disk, path, i, (uint32_t)sim_random_below(&run->rot_random, 8));
    }

    node->rotted = true;
    run->counts.of[SIM_COUNT_LOG_ROTTED]++;
    sim_trace_line(&run->trace, node->id, "%s rots at %" PRIu64 ", %" PRIu64 " bytes", path, begin, bytes);
}
