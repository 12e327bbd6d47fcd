/* The writers of the act "volume", and the checks that follow each step (sim_volume.h). */
#include "node/driver/private/driver_private.h"
#include "sim_volume.h"
#include "wire/posix/min_max.h"

#define CHECK_EVERY_NS  (50 * NS_PER_MS)
#define READ_MAX_NS     NS_PER_S
#define SCENE_MAX_NS    (120 * NS_PER_S)
#define BACKOFF_MAX_NS  (320 * NS_PER_MS)
#define PASSED_BY_MAX   (6 * SIM_VOLUME_WRITERS)
#define LARGE_BYTES_MAX 65000u

/* What a snapshot's file has besides the filler: its header, the members, and what this act adds to the sessions. */
#define SNAPSHOT_HEAD_BYTES 16384u

struct sim_node *sim_volume_leader(const struct sim_volume_trial *trial)
{
    struct sim_node *leader = NULL;
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        struct sim_node *node = sim_volume_first(trial, left);
        if (node->driver != NULL && sim_volume_seen(node)->role == DGRAFT_ROLE_LEADER &&
            (leader == NULL || sim_volume_seen(node)->term > sim_volume_seen(leader)->term)) {
            leader = node;
        }
    }
    return leader;
}

void sim_volume_grow_state(struct sim_volume_trial *trial, uint64_t percent)
{
    uint32_t *filler_bytes = &trial->run->plan.snapshots.filler_least_bytes;
    const uint64_t head_bytes = SNAPSHOT_HEAD_BYTES + trial->session_bytes;
    *filler_bytes =
        (uint32_t)dgraft_max(*filler_bytes, dgraft_sub_or_zero(trial->volume_bytes * percent / 100, head_bytes));
    sim_trace_line(&trial->run->trace, 0, "the state has %u bytes", *filler_bytes);

    if (trial->run->plan.snapshots.keeps_history) {
        trial->crowded = trial->members; /* it leaves room for the known state, and yields only after a failure */
    }
}

void sim_volume_slow_down(const struct sim_volume_trial *trial, uint64_t job_max_ns)
{
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        sim_volume_first(trial, left)->file_job_ns = sim_random_between(trial->random, job_max_ns / 10, job_max_ns);
    }
}

static void check_member(struct sim_volume_trial *trial, struct sim_node *node)
{
    struct sim_run *run = trial->run;
    const struct dgraft_driver_status status = sim_stage_status(node);
    trial->has_leader_waited |= status.core.role == DGRAFT_ROLE_LEADER && status.snapshot_wait_ns != 0;

    if (trial->term != 0 && status.core.term > trial->term) {
        (void)sim_check_fail(&run->check, "L-STAY: node %u is in term %llu, although logs only wait for snapshots",
                             node->id, (unsigned long long)status.core.term);
    }
    if ((node->disk->full_seen > 0 || status.waits_for_room) && !dgraft_node_set_has(trial->crowded, node->id)) {
        sim_volume_trace_files(node);
        (void)sim_check_fail(&run->check, "I-VOLUME: node %u lacks disk space, with %llu of %llu bytes in use",
                             node->id, (unsigned long long)dgraft_sim_disk_taken_bytes(node->disk),
                             (unsigned long long)node->disk->volume_bytes);
    }
}

/* A writer counts as served at the commit, because the answer of a follower also waits for that member's own log. */
static void count_commit(struct sim_volume_trial *trial, const struct sim_operation *operation)
{
    trial->committed_bytes += operation->payload_bytes;
    for (struct sim_writer *writer = trial->writers; writer < trial->writers + SIM_VOLUME_WRITERS; writer++) {
        if (writer->operation == operation) {
            *writer = (struct sim_writer){.operation = operation};
        } else if (writer->waits && trial->checks_fairness) {
            writer->passed_by++;
            sim_target_judge(trial->run, SIM_TARGET_FAIR, writer->passed_by <= PASSED_BY_MAX,
                             "writer %u waits while %u commands of others are done",
                             (unsigned)(writer - trial->writers), writer->passed_by);
        }
    }
}

static void count_commits(struct sim_volume_trial *trial)
{
    const struct sim_run *run = trial->run;
    while (trial->counted < run->check.committed_last) {
        const uint64_t number = run->check.committed[++trial->counted].operation;
        if (number != 0) {
            count_commit(trial, run->operations[number - 1]);
        }
    }
}

static void advance_writer(const struct sim_volume_trial *trial, struct sim_writer *writer, struct sim_node *node)
{
    struct sim_run *run = trial->run;
    const struct sim_operation *last = writer->operation;
    if (last != NULL && !last->ended && last->incarnation == run->nodes[last->node].incarnation) {
        return;
    }
    if (last != NULL && writer->waits) {
        writer->backoff_ns = dgraft_min(2 * writer->backoff_ns + SIM_VOLUME_STEP_NS, BACKOFF_MAX_NS);
        writer->retry_at_ns = run->now_ns + writer->backoff_ns;
    }
    writer->operation = NULL;
    if (run->now_ns < writer->retry_at_ns || node->driver == NULL) {
        return;
    }

    uint32_t bytes = trial->command_bytes;
    if (sim_random_chance(trial->random, trial->large)) {
        bytes = (uint32_t)sim_random_between(trial->random, bytes, LARGE_BYTES_MAX);
    }
    writer->operation = sim_propose(run, node, bytes);
    writer->waits = true;
}

/* If the members forward commands, two of the writers use followers. */
static void advance_writers(struct sim_volume_trial *trial, struct sim_node *leader)
{
    dgraft_node_set followers = trial->members & ~dgraft_node_set_of(leader->id);
    for (uint32_t i = 0; i < SIM_VOLUME_WRITERS; i++, followers &= followers - 1) {
        const bool forwards = i < 2 && followers != 0 && sim_forwards_proposals(trial->run);
        advance_writer(trial, &trial->writers[i], forwards ? sim_volume_first(trial, followers) : leader);
    }
}

/* Returns whether the leader announced an entry before the read, and cannot commit it because the logs of both other
 * voters are full. A follower may have answered that entry's command, for all the leader knows, so the read must wait. */
static bool is_announcement_stuck(const struct sim_volume_trial *trial, const struct sim_node *leader)
{
    if (dgraft_node_set_count(trial->voters) != 3 || trial->read_announced <= sim_volume_seen(leader)->commit) {
        return false;
    }

    for (dgraft_node_set left = trial->voters & ~dgraft_node_set_of(leader->id); left != 0; left &= left - 1) {
        if (sim_stage_status(sim_volume_first(trial, left)).snapshot_wait_ns == 0) {
            return false;
        }
    }
    return true;
}

static void keep_reading(struct sim_volume_trial *trial, struct sim_node *leader)
{
    struct sim_run *run = trial->run;
    if (trial->term == 0) {
        return;
    }
    if (trial->read != NULL && run->now_ns - trial->read->begun_ns <= SIM_VOLUME_STEP_NS) {
        /* The core gets the read in the leader's next turn, which is part of the first step. */
        trial->read_announced = run->check.terms[sim_volume_seen(leader)->term].announced;
    }
    if (trial->read != NULL && !trial->read->counts && is_announcement_stuck(trial, leader)) {
        trial->read_due_ns = run->now_ns + READ_MAX_NS;
    }
    if (trial->read != NULL && run->now_ns < trial->read_due_ns) {
        return;
    }

    if (trial->read != NULL && !trial->read->counts) {
        (void)sim_check_fail(&run->check, "L-STAY: node %u does not answer a read", leader->id);
    }
    sim_read(run, leader);
    trial->read = run->operations[run->operation_count - 1];
    trial->read_due_ns = run->now_ns + READ_MAX_NS;
}

static bool fail_scene(const struct sim_volume_trial *trial, const char *finding)
{
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        sim_volume_trace_files(sim_volume_first(trial, left));
    }
    return sim_check_fail(&trial->run->check, "%s", finding);
}

bool sim_volume_step(struct sim_volume_trial *trial, const char *overdue)
{
    struct sim_run *run = trial->run;
    if (run->now_ns > trial->until_ns) {
        return fail_scene(trial, overdue);
    }

    struct sim_node *leader = sim_volume_leader(trial);
    if (leader != NULL) {
        advance_writers(trial, leader);
        keep_reading(trial, leader);
    }
    if (!sim_go_on(run, run->now_ns + SIM_VOLUME_STEP_NS)) {
        return false;
    }

    count_commits(trial);
    if (run->now_ns >= trial->check_at_ns) {
        trial->check_at_ns = run->now_ns + CHECK_EVERY_NS;
        for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
            struct sim_node *node = sim_volume_first(trial, left);
            if (run->options.seed % 3 == 0 && node->driver != NULL) {
                dgraft_driver_note_archiver(node->driver);
            }
            check_member(trial, node);
        }
    }
    return !sim_check_broken(&run->check);
}

struct sim_node *sim_volume_begin_scene(struct sim_volume_trial *trial)
{
    struct sim_node *leader = sim_stage_settle(trial->run, trial->members);
    trial->term = leader != NULL ? sim_volume_seen(leader)->term : 0;
    trial->until_ns = trial->run->now_ns + SCENE_MAX_NS;
    trial->read = NULL;
    trial->checks_fairness = false;
    count_commits(trial);
    return leader;
}

bool sim_volume_load_for(struct sim_volume_trial *trial, uint64_t duration_ns)
{
    for (const uint64_t until_ns = trial->run->now_ns + duration_ns; trial->run->now_ns < until_ns;) {
        if (!sim_volume_step(trial, "L-BOUND: the scene does not end")) {
            return false;
        }
    }
    return true;
}

bool sim_volume_await_member(struct sim_volume_trial *trial, uint64_t begun_bytes, const char *overdue)
{
    struct sim_run *run = trial->run;
    if (trial->committed_bytes < begun_bytes + trial->volume_bytes / 4) {
        return sim_volume_step(trial, overdue);
    }
    if (run->now_ns > trial->until_ns) {
        return fail_scene(trial, overdue);
    }
    return sim_go_on(run, run->now_ns + SIM_VOLUME_STEP_NS);
}

bool sim_volume_apply(struct sim_volume_trial *trial, uint64_t bytes)
{
    for (const uint64_t goal_bytes = trial->committed_bytes + bytes; trial->committed_bytes < goal_bytes;) {
        if (!sim_volume_step(trial, "L-BOUND: writes do not go on")) {
            return false;
        }
    }

    const dgraft_index goal = trial->counted;
    const uint64_t begun_bytes = trial->committed_bytes;
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        while (sim_volume_seen(sim_volume_first(trial, left))->applied < goal) {
            if (!sim_volume_await_member(trial, begun_bytes, "L-BOUND: a member stays behind")) {
                return false;
            }
        }
    }
    return true;
}
