/* Plants a flaw in one member, and checks what all members do about it (sim_compare.h). */
#include "sim_compare.h"

#include "sim_stage.h"

#include <xxhash.h>

#define REPORT_NS   (5000 * NS_PER_MS)
#define REBUILD_NS  (10000 * NS_PER_MS)
#define YIELD_NS    (2500 * NS_PER_MS) /* for two attempts to hand over */
#define PREPARE_NS  (2000 * NS_PER_MS)
#define PERIOD_NS   (1200 * NS_PER_MS) /* longer than that of checkpoints */
#define TRANSFER_NS (3000 * NS_PER_MS) /* of a snapshot, in the smallest chunks */
#define STEP_NS     (50 * NS_PER_MS)

#define SLOW_DIGESTS 100000u /* per million, during the faults */

static bool has_digest(const struct sim_node *node)
{
    return (node->run->plan.digests >> node->id & 1u) != 0;
}

static uint64_t digest(void *context, uint32_t version)
{
    struct sim_node *node = context;
    struct sim_run *run = node->run;
    if (run->phase == SIM_PHASE_FAULTS && node->driver != NULL &&
        sim_random_chance(&run->program_random, SLOW_DIGESTS)) {
        sim_program_is_busy(node, sim_random_between(&run->program_random, 1, 150) * NS_PER_MS);
    }
    return XXH3_64bits_withSeed(&node->machine, sizeof node->machine, version) +
           (node->spoiled && !node->digest_is_blind);
}

void sim_compare_draw(struct sim_run *run)
{
    if (sim_does(run, SIM_ACT_DIGEST)) {
        const uint64_t some = sim_random_next(&run->program_random);
        run->plan.digests = sim_random_chance(&run->program_random, SIM_PERCENT(75)) ? UINT64_MAX : some;
    }
}

void sim_compare_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    options->machine.digest = has_digest(node) ? digest : NULL;
    node->spoiled = node->digest_is_blind = false;
    node->probe.ready = NULL;
}

void sim_compare_applied(struct sim_node *node, const struct dgraft_applied *entry)
{
    if (node->flaw == SIM_FLAW_STATE) {
        node->spoiled = true;
    } else if (node->flaw == SIM_FLAW_RESULT && entry->remembered != NULL) {
        entry->remembered->bytes[entry->remembered->size++] = 1;
        node->spoiled = node->digest_is_blind = true;
    } else {
        return;
    }
    node->flaw = SIM_FLAW_NONE;
    node->run->flawed_at = entry->position.index;
}

void sim_compare_loaded(struct sim_node *node)
{
    node->spoiled = node->flaw == SIM_FLAW_LOAD;
    node->digest_is_blind = false;
    if (node->spoiled) {
        node->flaw = SIM_FLAW_NONE;
    }
}

static bool reports_any(const struct dgraft_comparison *comparison)
{
    return (comparison->results.members | comparison->states.members) != 0 || comparison->load_differs != 0;
}

void sim_compare_turned(struct sim_node *node, const struct dgraft_driver_status *status)
{
    node->run->counts.of[SIM_COUNT_COMPARED] += status->comparison.compared > node->compared_seen;
    node->compared_seen = status->comparison.compared;
    if (!node->run->check.flawed && reports_any(&status->comparison)) {
        sim_check_fail(node->check, "I-EQUAL: all members are equal, and node %u says: %.200s", node->id,
                       status->comparison.why);
    } else if (status->wrong_from != 0 && !node->spoiled && !node->has_saved_flaw &&
               status->comparison.load_differs == 0) {
        /* A flaw is only in the digest, so a member that installs a flawed snapshot finds that its load differs.
         * One that has saved the flaw itself finds that its stored state no longer fits its snapshot. */
        sim_check_fail(node->check, "L-WRONG: node %u takes its right state for wrong", node->id);
    }
}

/* One flaw, and the cluster in which it is planted. */
struct trial {
    struct sim_run *run;
    enum sim_flaw flaw;
    struct sim_node *flawed;
    dgraft_node_set members;
    dgraft_node_set comparing; /* the members that can notice this flaw */
    dgraft_node_set absent;    /* members that are down when it strikes */
    bool loaded;               /* clients go on writing */
    uint64_t installs;         /* of snapshots, before the flaw */
};

/* Unlike sim_only_leader, it allows for members that are down. */
static struct sim_node *find_leader(struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].driver != NULL && run->check.ghosts[id].seen.role == DGRAFT_ROLE_LEADER) {
            return &run->nodes[id];
        }
    }
    return NULL;
}

static void write_once(struct sim_run *run)
{
    struct sim_node *leader = find_leader(run);
    if (leader != NULL) {
        (void)sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
    }
}

/* A leader replaces a snapshot that it is sending if its log grows too long. Some seeds set that limit so low that no
 * transfer could end while the clients write. The act "volume" has transfers under load. */
static bool would_outrun_transfer(const struct trial *trial)
{
    return trial->run->plan.snapshots.slow_max < TRANSFER_NS / STEP_NS &&
           sim_stage_status(trial->flawed).core.receiving.position.index != 0;
}

static bool go_on(const struct trial *trial)
{
    if (trial->loaded && !would_outrun_transfer(trial)) {
        write_once(trial->run);
    }
    return sim_go_on(trial->run, trial->run->now_ns + STEP_NS);
}

/* Returns false if the member makes none. */
static bool make_snapshot(struct sim_run *run, struct sim_node *node)
{
    const uint64_t until_ns = run->now_ns + PREPARE_NS;
    const uint64_t made = sim_stage_status(node).snapshots.made;

    write_once(run);
    if (!sim_go_on(run, run->now_ns + STEP_NS) || node->driver == NULL ||
        dgraft_driver_snapshot(node->driver) != DGRAFT_OK) {
        return false;
    }

    sim_node_plan_turn(node, run->now_ns);
    while (sim_stage_status(node).snapshots.made == made) {
        if (run->now_ns >= until_ns || !sim_go_on(run, run->now_ns + STEP_NS)) {
            return false;
        }
    }
    return true;
}

/* Starts the member again from a snapshot of everything. Returns false if it makes none. */
static bool plant_in_load(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    struct sim_node *node = trial->flawed;
    if (!make_snapshot(run, node)) {
        return false;
    }

    sim_node_crash(node, SIM_CRASH_PROCESS);
    node->flaw = SIM_FLAW_LOAD;
    sim_node_open(node);
    run->flawed_at = sim_stage_status(node).core.snapshot.position.index;
    return node->spoiled;
}

static bool plant_in_command(const struct trial *trial)
{
    struct sim_run *run = trial->run;

    /* Results are not compared for the period in which a member has loaded a snapshot. */
    if (trial->flaw == SIM_FLAW_RESULT && !sim_go_on(run, run->now_ns + PERIOD_NS)) {
        return false;
    }

    const uint64_t until_ns = run->now_ns + PREPARE_NS;
    trial->flawed->flaw = trial->flaw;
    run->actors[0] = (struct sim_actor){.session = 0};
    while (run->flawed_at == 0) {
        struct sim_node *leader = find_leader(run);
        if (leader != NULL) {
            sim_session_write(run, &run->actors[0], leader);
        }
        if (run->now_ns >= until_ns || !go_on(trial)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a member reports the flaw, with its entry and the right members, and nothing else. */
static bool reports_flaw(const struct trial *trial, const struct sim_node *node)
{
    const struct dgraft_comparison comparison = sim_stage_status(node).comparison;
    const bool in_results = trial->flaw == SIM_FLAW_RESULT;
    const struct dgraft_difference *difference = in_results ? &comparison.results : &comparison.states;
    const struct dgraft_difference *other = in_results ? &comparison.states : &comparison.results;
    const dgraft_node_set flawed = dgraft_node_set_of(trial->flawed->id);
    const dgraft_node_set sound = trial->comparing & ~flawed;
    const dgraft_index at = trial->run->flawed_at;
    const bool outvoted =
        2 * dgraft_node_set_count(sound) >
        dgraft_node_set_count(trial->members & (trial->comparing | ~sim_stage_status(node).core.membership.learners));

    return difference->members == (node == trial->flawed ? sound : flawed) &&
           difference->minority == (outvoted ? flawed : 0) && difference->first <= at && at <= difference->last &&
           other->members == 0 &&
           comparison.load_differs == (node == trial->flawed && trial->flaw == SIM_FLAW_LOAD ? at : 0);
}

static bool reports_nothing(const struct trial *trial, const struct sim_node *node)
{
    const struct dgraft_comparison comparison = sim_stage_status(node).comparison;
    return !reports_any(&comparison) && comparison.compared >= trial->run->flawed_at;
}

/* Goes on until all members that can notice the flaw report what is expected. Returns one that does not in time; NULL
 * if all do, or after a finding. */
static const struct sim_node *await(const struct trial *trial, uint64_t limit_ns,
                                    bool (*reports)(const struct trial *trial, const struct sim_node *node))
{
    struct sim_run *run = trial->run;
    const uint64_t until_ns = run->now_ns + limit_ns;
    for (;;) {
        dgraft_node_set left = trial->comparing;
        while (left != 0 && reports(trial, &run->nodes[dgraft_node_set_first(left)])) {
            left &= left - 1;
        }
        if (left != 0 && run->now_ns >= until_ns) {
            return &run->nodes[dgraft_node_set_first(left)];
        }
        if (left == 0 || !go_on(trial)) {
            return NULL;
        }
    }
}

/* Returns whether a member has installed a snapshot, which may have spread the flaw, or removed it. */
static bool state_was_copied(const struct trial *trial)
{
    return trial->run->counts.of[SIM_COUNT_SNAPSHOT_RECEIVED] != trial->installs;
}

static bool fail(const struct trial *trial, const struct sim_node *node, const char *when)
{
    static const char *const flaws[] = {
        [SIM_FLAW_STATE] = "state", [SIM_FLAW_RESULT] = "result", [SIM_FLAW_LOAD] = "load"};
    return sim_check_fail(&trial->run->check,
                          "L-DIFFER: the %s of node %u differs at entry %llu; %s node %u says \"%.200s\"",
                          flaws[trial->flaw], trial->flawed->id, (unsigned long long)trial->run->flawed_at, when,
                          node->id, sim_stage_status(node).comparison.why);
}

/* Returns whether a node reports that it differs from a voter. */
static bool differs_from_voter(const struct sim_node *node)
{
    const struct dgraft_driver_status status = sim_stage_status(node);
    return ((status.comparison.states.members | status.comparison.results.members) & status.core.membership.voters) !=
           0;
}

static void note_read(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct sim_node *node = context;
    (void)leader;
    node->probe.ready = NULL;
    node->has_answered_probe = status == DGRAFT_OK && !node->dying;
    if (node->has_answered_probe && node->spoiled &&
        (sim_stage_status(node).wrong_from != 0 || differs_from_voter(node))) {
        sim_check_fail(node->check, "I-ANSWER: node %u knows of a difference, and lets a read see its flaw", node->id);
    }
}

/* A replica judges its driver's reads itself, which the act "stored" checks. */
static void probe(struct sim_node *node)
{
    if (node->driver == NULL || node->probe.ready != NULL || sim_does(node->run, SIM_ACT_CALLS)) {
        return;
    }

    node->probe = (struct dgraft_read){.context = node, .ready = note_read};
    if (dgraft_driver_read(node->driver, &node->probe) != DGRAFT_OK) {
        node->probe.ready = NULL;
    }
    sim_node_plan_turn(node, node->run->now_ns);
}

/* Checks a member whose flaw all have reported. The clients go on writing, so it may have had to save meanwhile. */
static bool does_no_harm(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    const struct sim_node *node = trial->flawed;
    const struct dgraft_comparison comparison = sim_stage_status(node).comparison;
    const bool knows = trial->flaw == SIM_FLAW_LOAD || (comparison.states.minority | comparison.results.minority) != 0;

    probe(trial->flawed);
    for (const uint64_t until_ns = run->now_ns + YIELD_NS; knows && run->now_ns < until_ns && go_on(trial);) {
    }
    if (node->driver == NULL || state_was_copied(trial) || run->plan.rot != 0) {
        return !sim_check_broken(&run->check);
    }

    const struct dgraft_driver_status status = sim_stage_status(node);
    const dgraft_index last_right = run->flawed_at - (trial->flaw == SIM_FLAW_LOAD ? 0 : 1);
    struct dgraft_why why;
    uint8_t byte;
    size_t got;
    dgraft_index index;
    const bool leaks =
        dgraft_driver_copy_snapshot(node->driver, 0, &byte, 1, &got, &index, &why) == DGRAFT_OK && index > last_right;
    const bool clings =
        status.core.role == DGRAFT_ROLE_LEADER && dgraft_node_set_count(status.core.membership.voters) > 1;
    if (knows != (status.wrong_from != 0) || (knows && (leaks || clings))) {
        return sim_check_fail(&run->check, "L-WRONG: node %u %s", node->id,
                              !knows   ? "takes its state for wrong, and no majority differs"
                              : leaks  ? "gives out a snapshot of its wrong state"
                              : clings ? "still leads with its wrong state"
                                       : "does not know that its state is wrong");
    }
    return !sim_check_broken(&run->check);
}

/* Gives the flawed member an empty disk, as the manual says, if the others can do without it. */
static bool rebuild(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    struct sim_node *node = trial->flawed;
    if (run->plan.rot != 0 || !sim_members_stable_without(run, node->id)) {
        return true;
    }

    sim_trace_line(&run->trace, node->id, "is rebuilt");
    sim_node_crash(node, SIM_CRASH_PROCESS);
    if (!sim_node_replace_disk(node, SIM_DISK_REPLACES)) {
        return false;
    }

    node->stored = node->stored_before = (struct sim_stored){.bookmark.cluster = 0};
    node->installs_healed = 0;
    const struct sim_node *wrong = await(trial, REBUILD_NS, reports_nothing);
    if (wrong == node && !trial->loaded && trial->flaw == SIM_FLAW_RESULT &&
        sim_stage_status(node).comparison.compared == 0) {
        write_once(run); /* results are not compared for the period in which it has loaded a snapshot */
        wrong = await(trial, REPORT_NS, reports_nothing);
    }

    run->counts.of[SIM_COUNT_REBUILT]++;
    return wrong != NULL ? fail(trial, wrong, "after it was rebuilt,") : !sim_check_broken(&run->check);
}

/* Stops as many voters as the cluster can do without, so that the sound ones are no majority. */
static bool stop_witnesses(struct trial *trial, dgraft_node_set voters)
{
    struct sim_run *run = trial->run;
    while (dgraft_node_set_count(trial->absent) < (dgraft_node_set_count(voters) - 1) / 2) {
        const dgraft_node_set others = voters & ~trial->absent & ~dgraft_node_set_of(trial->flawed->id);
        struct sim_node *node = &run->nodes[dgraft_node_set_first(others)];
        trial->absent |= dgraft_node_set_of(node->id);
        sim_node_crash(node, SIM_CRASH_PROCESS);
        node->incarnation++; /* cancels its planned restart */
    }

    trial->comparing &= ~trial->absent;
    return sim_stage_settle(run, trial->members & ~trial->absent) != NULL;
}

/* Keeps reading from all members. Returns the sound ones that have answered no read in this time. */
static dgraft_node_set find_silent(const struct trial *trial, uint64_t limit_ns)
{
    struct sim_run *run = trial->run;
    dgraft_node_set silent = trial->comparing & ~dgraft_node_set_of(trial->flawed->id);
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        run->nodes[id].has_answered_probe = false;
    }

    const uint64_t until_ns = run->now_ns + limit_ns;
    while (silent != 0 && run->now_ns < until_ns && sim_go_on(run, run->now_ns + STEP_NS)) {
        for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
            silent &= run->nodes[id].has_answered_probe ? ~dgraft_node_set_of(id) : UINT64_MAX;
            probe(&run->nodes[id]);
        }
    }
    return silent;
}

/* Restarts the flawed member from a snapshot that has its flaw. Only the others then know of its results. */
static bool is_reminded(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    struct sim_node *node = trial->flawed;
    if (!make_snapshot(run, node) || !node->spoiled) {
        return !sim_check_broken(&run->check);
    }

    sim_stage_restart(node);
    node->spoiled = node->digest_is_blind = node->has_saved_flaw = true;
    if (!sim_go_on(run, run->now_ns + PERIOD_NS) || state_was_copied(trial)) {
        return !sim_check_broken(&run->check);
    }

    run->counts.of[SIM_COUNT_REMINDED]++;
    return sim_stage_status(node).comparison.disputed_by != 0 ||
           sim_check_fail(&run->check, "L-REMIND: node %u has kept its disputed state, and trusts it", node->id);
}

/* The running members have reported the flaw. Commands go on for a while, and then the witnesses return. */
static bool settles_dispute(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    const uint64_t until_ns = run->now_ns + sim_random_below(&run->program_random, REPORT_NS);
    do {
        probe(trial->flawed);
    } while (go_on(trial) && run->now_ns < until_ns);

    if (trial->flaw == SIM_FLAW_RESULT && !is_reminded(trial)) {
        return false;
    }

    /* A snapshot that includes the flawed entry hides its result, or is withheld. */
    bool may_lack_verdict = trial->flawed->has_saved_flaw;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (dgraft_node_set_has(trial->absent, id)) {
            sim_node_open(&run->nodes[id]);
        }
        may_lack_verdict = may_lack_verdict || sim_stage_status(&run->nodes[id]).snapshots.made != 0;
    }

    dgraft_node_set silent = find_silent(trial, REBUILD_NS);
    for (dgraft_node_set left = trial->absent; left != 0; left &= left - 1) {
        const struct sim_node *witness = &run->nodes[dgraft_node_set_first(left)];
        if (sim_stage_status(witness).comparison.load_differs != 0) {
            return sim_check_fail(&run->check, "I-WITNESS: node %u has got the flawed state", witness->id);
        }
    }

    if (silent != 0 && may_lack_verdict) {
        trial->flawed->has_saved_flaw = sim_stage_status(trial->flawed).core.snapshot.position.index >= run->flawed_at;
        sim_stage_restart(trial->flawed);
        for (silent = find_silent(trial, REPORT_NS); silent != 0; silent &= silent - 1) {
            sim_stage_restart(&run->nodes[dgraft_node_set_first(silent)]);
        }
        silent = find_silent(trial, REBUILD_NS);
    }
    if (silent != 0) {
        const struct sim_node *node = &run->nodes[dgraft_node_set_first(silent)];
        return sim_check_fail(&run->check, "L-DISPUTE: node %u is sound, and answers nothing: %.200s", node->id,
                              sim_stage_status(node).unhealthy_why);
    }

    run->counts.of[SIM_COUNT_DISPUTE]++;
    return !sim_check_broken(&run->check);
}

/* Returns whether the flaw is to strike while members are down. All must be able to notice it. */
static bool draws_dispute(const struct trial *trial, dgraft_node_set voters)
{
    struct sim_run *run = trial->run;
    return sim_random_chance(&run->program_random, SIM_PERCENT(50)) && trial->flaw != SIM_FLAW_LOAD &&
           trial->comparing == voters && trial->members == voters && dgraft_node_set_count(voters) >= 3 &&
           sim_stage_is_clear(run) && !sim_does(run, SIM_ACT_CALLS);
}

/* Chooses a flaw and a member. Returns false if no two members could notice it. */
static bool draw_trial(struct sim_run *run, const struct sim_node *leader, struct trial *trial)
{
    struct sim_random *random = &run->program_random;
    *trial = (struct trial){.run = run,
                            .flaw = (enum sim_flaw)sim_random_between(random, SIM_FLAW_STATE, SIM_FLAW_LOAD),
                            .members = dgraft_membership_all(&run->check.ghosts[leader->id].seen.membership)};
    trial->loaded = sim_random_chance(random, SIM_PERCENT(50));
    if (run->plan.durable != 0 || (trial->flaw == SIM_FLAW_LOAD && run->plan.snapshots.every == 0)) {
        trial->flaw = SIM_FLAW_STATE;
    }

    trial->comparing = trial->members & (trial->flaw == SIM_FLAW_RESULT ? UINT64_MAX : run->plan.digests >> 1);
    dgraft_node_set left = trial->comparing;
    for (uint64_t nth = sim_random_below(random, dgraft_node_set_count(left)); nth > 0; nth--) {
        left &= left - 1;
    }

    trial->flawed = left != 0 ? &run->nodes[dgraft_node_set_first(left)] : NULL;
    return trial->flawed != NULL && dgraft_node_set_count(trial->comparing) >= 2;
}

bool sim_compare_flaw(struct sim_run *run)
{
    static const enum sim_count counts[] = {[SIM_FLAW_STATE] = SIM_COUNT_ACT_DIGEST,
                                            [SIM_FLAW_RESULT] = SIM_COUNT_FLAW_RESULT,
                                            [SIM_FLAW_LOAD] = SIM_COUNT_FLAW_LOAD};
    const struct sim_node *leader = sim_only_leader(run);
    struct trial trial;

    /* The acts "short" and "link" have their own last phase. */
    if (!sim_does(run, SIM_ACT_DIGEST) || sim_does(run, SIM_ACT_SHORT) || sim_does(run, SIM_ACT_LINK) ||
        leader == NULL || !draw_trial(run, leader, &trial)) {
        return true;
    }

    const dgraft_node_set voters = sim_stage_status(leader).core.membership.voters;
    if (draws_dispute(&trial, voters) && !stop_witnesses(&trial, voters)) {
        return false;
    }

    trial.installs = run->counts.of[SIM_COUNT_SNAPSHOT_RECEIVED];
    run->check.flawed = true;
    sim_trace_line(&run->trace, trial.flawed->id, "gets flaw %d", (int)trial.flaw);
    if (!(trial.flaw == SIM_FLAW_LOAD ? plant_in_load(&trial) : plant_in_command(&trial))) {
        return !sim_check_broken(&run->check);
    }

    const struct sim_node *wrong = await(&trial, REPORT_NS, reports_flaw);
    if (sim_check_broken(&run->check) || state_was_copied(&trial)) {
        return !sim_check_broken(&run->check);
    }

    run->counts.of[counts[trial.flaw]]++;
    if (wrong != NULL) {
        return fail(&trial, wrong, "five seconds later");
    }
    return trial.absent != 0 ? settles_dispute(&trial) : does_no_harm(&trial) && rebuild(&trial);
}
