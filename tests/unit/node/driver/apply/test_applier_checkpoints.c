/* Members compare their results and states, and report a difference only if there is one. */
#include "node/state/machine_stream.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static struct rig_cluster cluster;

/* The bugs of each node, and what it has logged. */
static struct program {
    uint64_t state_error;
    uint8_t result_error;
    dgraft_time_ns digest_ns; /* how long a digest takes */
    dgraft_time_ns delay_ns;  /* of all digests so far */
    unsigned digests;
    unsigned lines;
    enum dgraft_log_level level;
    char line[DGRAFT_WHY_BYTES];
} programs[RIG_NODES + 1];

static struct program *program_of(const void *machine)
{
    dgraft_node_id id = 1;
    while (machine != &cluster.nodes[id].machine) {
        id++;
    }
    return &programs[id];
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    rig_apply(context, entries, count);
    for (size_t i = 0; i < count; i++) {
        entries[i].remembered->bytes[0] ^= program_of(context)->result_error;
    }
}

static uint64_t digest(void *context, uint32_t version)
{
    struct program *program = program_of(context);
    cr_assert_eq(version, 1);
    program->digests++;
    program->delay_ns += program->digest_ns;
    return ((const struct rig_machine *)context)->chain + program->state_error;
}

static dgraft_time_ns read_clock(void *context)
{
    return cluster.now_ns + ((const struct program *)context)->delay_ns;
}

static void hear(void *context, enum dgraft_log_level level, const char *text)
{
    struct program *program = context;
    if (strstr(text, "differ") != NULL) {
        program->lines++;
        program->level = level;
        (void)snprintf(program->line, sizeof program->line, "%s", text);
    }
}

static void prepare(uint64_t snapshot_every)
{
    rig_open(&cluster, RIG_NODES, snapshot_every, 4, 1000);
    cluster.have_met = true; /* some tests cut a member off from the start */
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        struct dgraft_driver_options *options = &cluster.nodes[id].options;
        options->forward = true; /* commands then have results */
        options->machine.apply = apply;
        options->machine.digest = digest;
        options->sink = (struct dgraft_log_sink){.context = &programs[id], .log = hear};
    }
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

static void work(unsigned seconds)
{
    for (unsigned i = 0; i < 10 * seconds; i++) {
        rig_commit(&cluster, 1);
        rig_run(&cluster, 95);
    }
}

static void restart(dgraft_node_id id)
{
    struct dgraft_why why;
    rig_kill(&cluster, id, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

static struct dgraft_comparison comparison_of(dgraft_node_id id)
{
    return rig_status(&cluster, id).comparison;
}

TestSuite(comparing, .fini = close_cluster);

Test(comparing, equal_members_are_not_reported_through_restarts_snapshots_and_loss)
{
    prepare(17);
    rig_start_all(&cluster);
    cluster.lose_of_8 = 1;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.cut = dgraft_node_set_of(id);
        work(4);
        cluster.cut = 0;
        work(2);
        cr_assert_gt(rig_status(&cluster, id).snapshots.installed, 0);
        restart(id);
        work(2);
    }
    cluster.lose_of_8 = 0;
    rig_run(&cluster, 5000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(programs[id].lines, 0, "%s", programs[id].line);
        cr_assert_eq(comparison_of(id).compared, rig_status(&cluster, id).core.applied);
    }
}

/* Takes 700 ms, by the node's clock. */
static void commit_slowly(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    (void)bookmark;
    program_of(context)->delay_ns += 700 * RIG_MS;
    rig_apply(context, entries, count);
}

Test(comparing, a_member_whose_batches_span_several_periods_is_compared_and_equal)
{
    static const struct dgraft_machine_extension remembers_answers;
    prepare(0);
    struct dgraft_driver_options *options = &cluster.nodes[3].options;
    options->machine.apply = NULL;
    options->machine.apply_durably = commit_slowly;
    options->machine.extension = &remembers_answers;
    options->clock = read_clock;
    options->clock_context = &programs[3];
    rig_start_all(&cluster);
    for (unsigned round = 0; round < 4; round++) {
        const dgraft_index compared = comparison_of(3).compared;
        cluster.cut = dgraft_node_set_of(3);
        work(3);
        cluster.cut = 0;
        work(3);
        cr_assert_gt(comparison_of(3).compared, compared);
    }
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(programs[id].lines, 0, "%s", programs[id].line);
    }
}

static void apply_without_answers(void *context, const struct dgraft_applied *entries, size_t count)
{
    rig_apply(context, entries, count);
    for (size_t i = 0; i < count; i++) {
        entries[i].remembered->size = 0;
    }
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    (void)bookmark;
    rig_apply(context, entries, count);
}

Test(comparing, empty_answers_equal_those_of_a_durable_machine_which_remembers_none)
{
    prepare(0);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        struct dgraft_driver_options *options = &cluster.nodes[id].options;
        options->machine.apply = id == 3 ? NULL : apply_without_answers;
        options->machine.apply_durably = id == 3 ? apply_durably : NULL;
    }
    rig_start_all(&cluster);
    work(4);
    cr_assert_neq(comparison_of(3).compared, 0);
    cr_assert_eq(programs[3].lines, 0, "%s", programs[3].line);
    cr_assert_eq(cluster.nodes[1].driver->applier.checkpoints.results, 0);
}

static struct dgraft_bookmark kept_bookmark;

static void apply_and_keep_bookmark(void *context, const struct dgraft_applied *entries, size_t count,
                                    const struct dgraft_bookmark *bookmark)
{
    kept_bookmark = *bookmark;
    rig_apply(context, entries, count);
}

Test(comparing, a_durable_machine_is_not_digested_at_entries_that_it_has_passed)
{
    prepare(0);
    struct dgraft_state_machine *machine = &cluster.nodes[3].options.machine;
    cluster.nodes[1].options.machine.apply = apply_without_answers;
    cluster.nodes[2].options.machine.apply = apply_without_answers;
    machine->apply = NULL;
    machine->apply_durably = apply_and_keep_bookmark;
    rig_start_all(&cluster);
    work(4);
    machine->bookmark = kept_bookmark;
    programs[3].digests = 0;
    restart(3);
    for (int ms = 0; ms < 1000 && rig_status(&cluster, 3).core.applied < kept_bookmark.position.index; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_geq(rig_status(&cluster, 3).core.applied, kept_bookmark.position.index);
    cr_assert_eq(programs[3].digests, 0u);
    work(3);
    cr_assert_gt(programs[3].digests, 0u);
    cr_assert_eq(programs[1].lines + programs[3].lines, 0u, "%s", programs[3].line);
}

Test(comparing, a_different_state_is_a_fault_of_the_minority_until_it_is_equal_again)
{
    prepare(0);
    rig_start_all(&cluster);
    work(4);
    const dgraft_index before = rig_status(&cluster, 3).core.applied;
    programs[3].state_error = 1;
    work(3);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        const struct dgraft_difference *states = &status.comparison.states;
        cr_assert_eq(states->members, id == 3 ? 3u : 4u);
        cr_assert_eq(states->minority, 4u);
        cr_assert(states->first <= before + 1 && states->last >= before && states->last - states->first < 15);
        cr_assert_eq(status.comparison.results.members, 0);
        cr_assert_eq(status.health, id == 3 ? DGRAFT_HEALTH_DIFFERS : DGRAFT_HEALTH_OK);
        cr_assert(programs[id].lines == 1 && programs[id].level == DGRAFT_LOG_ERROR);
        cr_assert_str_eq(programs[id].line, status.comparison.why);
    }
    programs[3].state_error = 0;
    work(3);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert(rig_status(&cluster, id).healthy && comparison_of(id).states.members == 0);
        cr_assert_str_empty(comparison_of(id).why);
    }
}

Test(comparing, three_different_states_have_no_minority_and_are_all_in_doubt)
{
    prepare(0);
    programs[2].state_error = 1;
    programs[3].state_error = 2;
    rig_start_all(&cluster);
    work(4);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(comparison_of(id).states.members, 7u & ~dgraft_node_set_of(id));
        cr_assert_eq(comparison_of(id).states.minority, 0);
        cr_assert_eq(rig_status(&cluster, id).health, DGRAFT_HEALTH_DIFFERS);
    }
}

Test(comparing, without_a_digest_one_different_result_is_a_divergence_until_its_member_is_started_again)
{
    prepare(0);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.machine.digest = NULL;
    }
    rig_start_all(&cluster);
    work(2);
    programs[2].result_error = 1;
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 1000));
    const dgraft_index index = rig_status(&cluster, 2).core.applied;
    programs[2].result_error = 0;
    work(20);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        const struct dgraft_difference results = comparison_of(id).results;
        cr_assert(results.minority == 2u && results.first <= index && index <= results.last);
        cr_assert(programs[id].lines == (id == 2 ? 2 : 1) && programs[id].level == DGRAFT_LOG_WARNING);
        cr_assert_not_null(strstr(programs[id].line, "padding"));
        cr_assert_eq(rig_status(&cluster, id).healthy, id != 2);
        cr_assert_eq(rig_status(&cluster, id).wrong_from != 0, id == 2);
    }
    restart(2);
    work(3);
    cr_assert(rig_status(&cluster, 2).healthy);
    cr_assert_eq(comparison_of(1).results.members, 0);
}

Test(comparing, the_last_command_of_an_idle_cluster_is_compared_although_a_member_is_down)
{
    prepare(0);
    rig_start_all(&cluster);
    work(2);
    rig_kill(&cluster, 3, NULL, NULL);
    work(1);
    rig_run(&cluster, 5000);
    programs[2].result_error = 1;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 5000);
    cr_assert(comparison_of(1).results.members == 2u && comparison_of(2).results.members == 1u);
    cr_assert_eq(comparison_of(1).results.minority, 0);
}

Test(comparing, a_loaded_state_must_have_the_saved_digest_even_if_all_members_agree)
{
    prepare(5);
    rig_start_all(&cluster);
    work(2);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        restart(id);
    }
    work(2);
    cr_assert_eq(programs[1].lines + programs[2].lines + programs[3].lines, 0);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        programs[id].state_error = 1;
        restart(id);
    }
    work(3);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert(comparison_of(id).load_differs != 0 && comparison_of(id).states.members == 0);
        cr_assert_eq(rig_status(&cluster, id).health, DGRAFT_HEALTH_DIFFERS);
        cr_assert_eq(programs[id].lines, 1);
    }
}

static void keep_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    *(struct dgraft_proposal_answer *)context = *answer;
}

static void keep_status(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    (void)leader;
    *(enum dgraft_status *)context = status;
}

Test(comparing, a_diverged_leader_confirms_no_read_and_reports_no_result)
{
    static uint64_t payload[2];
    struct dgraft_proposal_answer answer = {.leader = 0};
    enum dgraft_status status = DGRAFT_OK;
    struct iovec piece = {payload, sizeof payload};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .context = &answer, .answered = keep_answer};
    struct dgraft_read read = {.context = &status, .ready = keep_status};

    prepare(5);
    rig_start_all(&cluster);
    work(2);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        programs[id].state_error = 1;
        restart(id);
    }
    work(3);

    struct dgraft_driver *leader = cluster.nodes[rig_lead(&cluster)].driver;
    cr_assert_eq(dgraft_driver_propose(leader, &proposal), DGRAFT_OK);
    cr_assert_eq(dgraft_driver_read(leader, &read), DGRAFT_OK);
    rig_run(&cluster, 100);
    cr_assert(answer.fate == DGRAFT_PROPOSAL_UNKNOWN && answer.reason == DGRAFT_OUTCOME_DONE);
    cr_assert_eq(status, DGRAFT_STATUS_DAMAGED);
}

Test(comparing, slow_digests_are_rare_and_still_compared)
{
    prepare(0);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        programs[id].digest_ns = (id - 1) * 150 * RIG_MS; /* worth every period, every fourth, and every eighth */
        cluster.nodes[id].options.clock = read_clock;
        cluster.nodes[id].options.clock_context = &programs[id];
    }
    rig_start_all(&cluster);
    work(35);
    cr_assert(programs[1].digests >= 30 && programs[2].digests <= 10 && programs[3].digests <= 6, "%u, %u, %u",
              programs[1].digests, programs[2].digests, programs[3].digests);
    programs[3].state_error = 1;
    work(12);
    cr_assert_eq(comparison_of(2).states.minority, 4u);
}

static bool has_state_error(void *context)
{
    return program_of(context)->state_error != 0;
}

Test(comparing, a_state_that_was_freed_for_a_snapshot_is_not_compared)
{
    static const struct dgraft_state_stream stream = {.state_is_lost = has_state_error};
    prepare(0);
    rig_start_all(&cluster);
    cluster.nodes[3].driver->base.options.machine.stream = &stream;
    programs[3].state_error = 1;
    programs[3].result_error = 1;
    work(5);
    cr_assert_neq(comparison_of(1).compared, 0);
    cr_assert_eq(programs[1].lines + programs[3].lines, 0);
}

/* ---- A state that is known to be wrong ---- */

static dgraft_index snapshot_of(dgraft_node_id id)
{
    return rig_status(&cluster, id).core.snapshot.position.index;
}

/* Makes the leader's state wrong, a while after its first snapshot. Returns that node once it knows. */
static dgraft_node_id spoil_leader(void)
{
    prepare(100);
    rig_start_all(&cluster);
    const dgraft_node_id wrong = rig_lead(&cluster);
    work(13);
    cr_assert_neq(snapshot_of(wrong), 0);
    programs[wrong].state_error = 1;
    work(1);
    rig_run(&cluster, 4000);
    cr_assert_gt(rig_status(&cluster, wrong).wrong_from, snapshot_of(wrong));
    return wrong;
}

static bool has_file(dgraft_node_id id, const char *name)
{
    const struct dgraft_driver_options *options = &cluster.nodes[id].driver->base.options;
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", options->directory, name);
    const int file = options->fs->ops->open(options->fs, path, DGRAFT_FS_READ);
    return file >= 0 && options->fs->ops->close(options->fs, file) == 0;
}

Test(comparing, a_diverged_leader_hands_over_and_keeps_its_snapshot_until_the_log_is_too_long)
{
    const dgraft_node_id wrong = spoil_leader();
    const dgraft_index kept = snapshot_of(wrong);
    cr_assert_neq(rig_lead(&cluster), wrong);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[wrong].driver), DGRAFT_STATUS_DAMAGED);
    work(30);
    cr_assert(snapshot_of(wrong) == kept && !has_file(wrong, "aside.first"));
    work(40);
    cr_assert_gt(snapshot_of(wrong), kept + 500, "it saves as usual after the first time");
    cr_assert(has_file(wrong, "aside.first") && !has_file(wrong, "aside.last"));
}

Test(comparing, a_diverged_member_leads_if_it_must_and_sends_no_suspect_snapshot_even_after_a_restart)
{
    const dgraft_node_id wrong = spoil_leader();
    const dgraft_node_id sound = rig_lead(&cluster);
    const dgraft_node_id away = 6 - wrong - sound;
    cluster.cut = dgraft_node_set_of(away);
    work(50);
    restart(wrong);
    cluster.cut = dgraft_node_set_of(sound);
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_status(&cluster, wrong).core.role, DGRAFT_ROLE_LEADER);
    cr_assert_eq(rig_status(&cluster, wrong).snapshots.chunks_sent, 0);
    cluster.cut = 0;
    rig_run(&cluster, 30000);
    cr_assert_neq(rig_lead(&cluster), wrong);
    cr_assert(rig_status(&cluster, away).healthy && rig_status(&cluster, away).snapshots.installed == 1);
}

Test(comparing, a_state_stays_diverged_until_a_majority_has_it)
{
    const dgraft_node_id wrong = spoil_leader();
    work(50);
    cluster.cut = dgraft_node_set_of(wrong % 3 + 1);
    restart(6 - wrong - (wrong % 3 + 1));
    rig_run(&cluster, 5000);
    work(3);
    cr_assert_neq(rig_status(&cluster, wrong).wrong_from, 0);
    const dgraft_index suspect = snapshot_of(wrong);
    programs[wrong].state_error = 0;
    work(1);
    rig_run(&cluster, 8000);
    cr_assert(rig_status(&cluster, wrong).wrong_from == 0 && snapshot_of(wrong) > suspect);
    cr_assert_not(dgraft_quarantine_withholds(&cluster.nodes[wrong].driver->quarantine));
}

Test(comparing, members_that_have_loaded_wrongly_do_not_outvote_the_right_one)
{
    prepare(100);
    rig_start_all(&cluster);
    work(13);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        programs[id].state_error = 1;
        restart(id);
        rig_run(&cluster, 5000);
    }
    work(3);
    cr_assert(rig_status(&cluster, 1).wrong_from != 0 && rig_status(&cluster, 2).wrong_from != 0);
    cr_assert(rig_status(&cluster, 3).wrong_from == 0 && rig_lead(&cluster) == 3);
    work(50);
    restart(1);
    restart(2);
    rig_run(&cluster, 5000);
    work(3);
    cr_assert(rig_status(&cluster, 1).wrong_from != 0 && rig_status(&cluster, 3).healthy, "nor after they have saved");
}

Test(comparing, a_restart_from_a_sound_snapshot_does_not_clear_a_diverged_state)
{
    const dgraft_node_id wrong = spoil_leader();
    cluster.cut = dgraft_node_set_of(wrong);
    programs[wrong].state_error = 0;
    restart(wrong);
    rig_run(&cluster, 3000);
    cr_assert_gt(rig_status(&cluster, wrong).wrong_from, snapshot_of(wrong));
    cluster.cut = 0;
    rig_run(&cluster, 8000);
    cr_assert(rig_status(&cluster, wrong).healthy, "a majority confirms it");
}

static uint64_t fail_digest(void *context, uint32_t version)
{
    (void)context, (void)version;
    return DGRAFT_NO_DIGEST;
}

Test(comparing, a_digest_that_fails_is_neither_compared_nor_saved)
{
    prepare(17);
    cluster.nodes[1].options.machine.digest = fail_digest;
    rig_start_all(&cluster);
    work(5);
    cluster.nodes[1].options.machine.digest = digest;
    cluster.nodes[2].options.machine.digest = fail_digest;
    restart(1);
    restart(2);
    rig_run(&cluster, 5000);
    cr_assert_eq(programs[1].lines + programs[2].lines + programs[3].lines, 0);
}
