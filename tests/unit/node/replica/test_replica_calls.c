/* The calls of replica.h on drivers in memory: every answer is true, and every call ends. */
#include "calls_rig.h"

TestSuite(replica_calls, .init = begin, .fini = end);

/* `earlier` NULL: the command is new. */
static void submit(struct outcome *outcome, dgraft_node_id node, const struct dgraft_replica_result *earlier)
{
    struct dgraft_replica_call call = options_for(outcome, node, TIMEOUT_MS);
    call.retry = earlier;
    cr_assert_eq(dgraft_replica_submit_async(&replicas[node], "command", 8, &call), DGRAFT_REPLICA_STARTED);
}

static void read_state(struct outcome *outcome, dgraft_node_id node, bool local)
{
    struct dgraft_replica_call call = options_for(outcome, node, TIMEOUT_MS);
    call.local = local;
    cr_assert_eq(dgraft_replica_read_async(&replicas[node], NULL, &call), DGRAFT_REPLICA_STARTED);
}

static void assert_refuses_at_once(dgraft_node_id node, const char *words)
{
    struct outcome outcome;
    submit(&outcome, node, NULL);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_not_null(strstr(outcome.result.why, words), "%s", outcome.result.why);
    read_state(&outcome, node, false);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_NOT_DONE);
    start_operation(&outcome, node, OPERATION_TRANSFER, 0);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_NOT_DONE);
    read_state(&outcome, node, true);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_change_is_done_when_the_callers_status_shows_it)
{
    struct outcome outcome;
    cluster.nodes[caller].stalls = true; /* the others commit it, and the leader answers */
    start_operation(&outcome, caller, OPERATION_UPGRADE, 2);
    rig_run(&cluster, 200);
    cr_assert(rig_status(&cluster, leader).version == 2 && outcome.ends == 0);
    cluster.nodes[caller].stalls = false;
    cr_assert_eq(end_within(&outcome, 100), DGRAFT_REPLICA_DONE);
    cr_assert_eq(outcome.status.version, 2);
}

Test(replica_calls, a_change_is_not_done_before_it_is_committed)
{
    struct outcome outcome;
    cluster.nodes[leader].stalls = cluster.nodes[third].stalls = true;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    rig_run(&cluster, 200);
    cr_assert(rig_status(&cluster, caller).members.count == 4 && outcome.ends == 0);
    cluster.nodes[leader].stalls = cluster.nodes[third].stalls = false;
    cr_assert_eq(end_within(&outcome, 100), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_member_that_is_cut_off_does_not_judge_by_its_old_list)
{
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(operate(third, OPERATION_REMOVE, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_NOT_DONE);
}

Test(replica_calls, a_change_whose_time_is_up_after_it_was_sent_is_unknown)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS + 10), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(rig_status(&cluster, leader).members.count, 4);
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_UNKNOWN, "although it is not sent again");
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
}

/* Adds member 4 without hearing the answer. */
static void add_unheard(void)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS + 10), DGRAFT_REPLICA_UNKNOWN);
}

static void expect_committed(void *context, const struct dgraft_change_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
}

Test(replica_calls, a_repeated_addition_is_done_although_the_member_has_moved)
{
    struct dgraft_change move = {
        .kind = DGRAFT_CHANGE_MOVE, .member = 4, .address = "name:4", .answered = expect_committed};
    add_unheard();
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &move), DGRAFT_OK);
    rig_run(&cluster, 1000);
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_repeated_addition_is_given_up_if_the_member_has_moved_and_the_leader_has_changed)
{
    struct dgraft_change move = {
        .kind = DGRAFT_CHANGE_MOVE, .member = 4, .address = "name:4", .answered = expect_committed};
    add_unheard();
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &move), DGRAFT_OK);
    rig_run(&cluster, 1000);
    start(leader); /* it forgets its answer */
    rig_run(&cluster, 2000);
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_GIVEN_UP);
}

Test(replica_calls, a_first_addition_stays_unknown_if_the_member_has_moved_and_the_leader_has_changed)
{
    struct outcome outcome;
    struct dgraft_change move = {
        .kind = DGRAFT_CHANGE_MOVE, .member = 4, .address = "name:4", .answered = expect_committed};
    operation_ms = 20000;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    rig_run(&cluster, 1000);
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &move), DGRAFT_OK);
    rig_run(&cluster, 1000);
    start(leader);
    rig_run(&cluster, 2000);
    cluster.cut = 0;
    cr_assert_eq(end_within(&outcome, 3000), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_GIVEN_UP);
}

Test(replica_calls, a_repeated_addition_is_done_although_the_callers_list_has_another_address)
{
    static const struct dgraft_members given = {.count = 1, .items = {{.id = 4, .address = "name:4"}}};
    cluster.nodes[caller].options.addresses = &given;
    start(caller);
    rig_run(&cluster, 500);
    add_unheard();
    start(leader); /* it forgets its answer */
    rig_run(&cluster, 2000);
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_repeated_change_is_made_again_if_another_has_undone_it)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS + 10), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(operate(third, OPERATION_REMOVE, 4), DGRAFT_REPLICA_DONE);
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(rig_status(&cluster, caller).members.count, 4);
}

/* The leader takes two election timeouts to refuse it. */
Test(replica_calls, short_calls_that_are_repeated_get_the_refusal)
{
    cluster.cut = dgraft_node_set_of(third);
    operation_ms = 250;
    for (int calls = 1; operate(caller, OPERATION_REMOVE, leader) != DGRAFT_REPLICA_NOT_DONE; calls++) {
        cr_assert_lt(calls, 4);
    }
}

Test(replica_calls, a_call_that_is_repeated_much_later_does_not_get_the_old_refusal)
{
    cluster.cut = dgraft_node_set_of(third);
    operation_ms = 250;
    cr_assert_eq(operate(caller, OPERATION_REMOVE, leader), DGRAFT_REPLICA_UNKNOWN);
    rig_run(&cluster, 3000);
    cluster.cut = 0;
    rig_run(&cluster, 500);
    cr_assert_eq(operate(caller, OPERATION_REMOVE, leader), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, short_calls_with_long_pauses_get_the_refusal)
{
    cluster.cut = dgraft_node_set_of(third);
    operation_ms = 250;
    for (int calls = 1; operate(caller, OPERATION_REMOVE, leader) != DGRAFT_REPLICA_NOT_DONE; calls++) {
        cr_assert_lt(calls, 3);
        rig_run(&cluster, 2500);
    }
}

Test(replica_calls, a_repeated_call_does_not_get_a_refusal_that_was_for_other_members)
{
    struct outcome outcome;
    operation_ms = 250;
    start_operation(&outcome, caller, OPERATION_REMOVE, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, 260), DGRAFT_REPLICA_UNKNOWN);
    cluster.cut = 0;
    operation_ms = TIMEOUT_MS;
    cr_assert_eq(operate(third, OPERATION_ADD, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(caller, OPERATION_REMOVE, 4), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_repeated_transfer_to_any_voter_does_not_transfer_again)
{
    struct outcome outcome;
    operation_ms = 250;
    start_operation(&outcome, caller, OPERATION_TRANSFER, 0);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, 260), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(rig_status(&cluster, third).core.role, DGRAFT_ROLE_LEADER);
    cluster.cut = 0;
    rig_run(&cluster, 5000);
    operation_ms = TIMEOUT_MS;
    cr_assert_eq(operate(caller, OPERATION_TRANSFER, 0), DGRAFT_REPLICA_DONE);
    cr_assert_eq(rig_lead(&cluster), third);
}

Test(replica_calls, a_repeated_change_is_given_up_on_a_removed_member)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_ADD, 4);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS + 10), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    start(leader); /* it no longer tells the member */
    rig_run(&cluster, 2000);
    cluster.cut = 0;
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_GIVEN_UP);
}

Test(replica_calls, a_refusal_is_unknown_if_an_earlier_leader_was_asked)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_REMOVE, third);
    run_until_request();
    cluster.cut = dgraft_node_set_of(leader);
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS / 2), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_not_null(strstr(outcome.result.why, "no majority"), "%s", outcome.result.why);
    cr_assert_eq(operate(caller, OPERATION_REMOVE, third), DGRAFT_REPLICA_NOT_DONE);
}

/* The next leader has the entry, and the old one is down: it must not refuse for that. */
Test(replica_calls, an_upgrade_that_the_next_leader_commits_is_done)
{
    struct outcome outcome;
    const dgraft_index last = rig_status(&cluster, leader).core.last.index;
    cluster.nodes[leader].stalls = cluster.nodes[third].stalls = true;
    start_operation(&outcome, caller, OPERATION_UPGRADE, 2);
    rig_run(&cluster, 100);
    cr_assert(rig_status(&cluster, caller).core.last.index == last + 1 && outcome.ends == 0);
    cluster.cut = dgraft_node_set_of(leader);
    cluster.nodes[third].stalls = false;
    cr_assert_eq(end_within(&outcome, TIMEOUT_MS), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_transfer_to_a_paused_member_is_not_done_when_that_continues)
{
    struct dgraft_driver *paused = cluster.nodes[third].driver;
    cluster.nodes[third].driver = NULL; /* its datagrams wait */
    cr_assert_eq(operate(caller, OPERATION_TRANSFER, third), DGRAFT_REPLICA_NOT_DONE);
    cluster.nodes[third].driver = paused;
    rig_run(&cluster, 500);
    cr_assert_eq(rig_lead(&cluster), leader);
    cr_assert_eq(operate(caller, OPERATION_TRANSFER, third), DGRAFT_REPLICA_DONE);
}

static void have_a_removal_refused(void)
{
    cluster.cut = dgraft_node_set_of(third);
    cr_assert_eq(operate(caller, OPERATION_REMOVE, caller), DGRAFT_REPLICA_NOT_DONE);
    cluster.overhear = NULL;
    cluster.cut = 0;
    rig_run(&cluster, 500);
}

static void assert_late_copy_changes_nothing(void)
{
    dgraft_memory_hub_inject(cluster.hub, &heard.from, &heard.to, heard.bytes, heard.size);
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, leader).members.count, 3);
}

Test(replica_calls, a_late_copy_of_a_refused_change_is_refused_again)
{
    have_a_removal_refused();
    const size_t size = heard.size;
    cr_assert_eq(operate(third, OPERATION_REMOVE, 9), DGRAFT_REPLICA_NOT_DONE);
    heard.size = size;
    assert_late_copy_changes_nothing();
}

Test(replica_calls, a_late_copy_is_ignored_by_a_leader_that_has_forgotten_its_refusal)
{
    have_a_removal_refused();
    const size_t size = heard.size;
    start(leader);
    rig_run(&cluster, 2000);
    cr_assert_eq(operate(third, OPERATION_TRANSFER, leader), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 200);
    heard.size = size;
    assert_late_copy_changes_nothing();
}

Test(replica_calls, a_removed_member_refuses_at_once_until_it_is_added_again)
{
    struct outcome outcome;
    start_operation(&outcome, caller, OPERATION_REMOVE, caller);
    cr_assert_eq(end_within(&outcome, 500), DGRAFT_REPLICA_DONE);
    cr_assert_not_null(strstr(outcome.status.why, "was removed"), "%s", outcome.status.why);
    assert_refuses_at_once(caller, "was removed");
    cr_assert_eq(operate(third, OPERATION_ADD, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 500);
    submit(&outcome, caller, NULL);
    cr_assert_eq(end_within(&outcome, 500), DGRAFT_REPLICA_DONE);
}

static void overhear_acceptance(void *index, const struct dgraft_address *from, const struct dgraft_address *to,
                                const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)from;
    (void)to;
    if (dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT &&
        frame.header.type == DGRAFT_FRAME_CLIENT_ANSWER && frame.answer.kind == REPLICA_JOIN &&
        frame.answer.result == DGRAFT_CLIENT_OK) {
        *(dgraft_index *)index = frame.answer.index;
    }
}

/* Returns the index with which the leader accepts the caller. Another member asks, so the caller hears nothing. */
static dgraft_index index_of_acceptance(void)
{
    dgraft_index index = 0;
    cluster.overhear = overhear_acceptance;
    cluster.overhears = &index;
    dgraft_driver_ask(cluster.nodes[third].driver, leader,
                      &(struct dgraft_client_request){.kind = REPLICA_JOIN, .client = caller, .sequence = 1});
    rig_run(&cluster, 10);
    cluster.overhear = overhear;
    return index;
}

Test(replica_calls, a_member_that_has_joined_again_believes_only_a_later_removal)
{
    struct outcome outcome;
    struct dgraft_driver *driver = cluster.nodes[caller].driver;
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 500);
    const dgraft_index removal = rig_status(&cluster, caller).core.membership.index;
    cluster.cut = dgraft_node_set_of(caller);
    rig_run(&cluster, 3000);
    cr_assert_eq(operate(third, OPERATION_ADD, caller), DGRAFT_REPLICA_DONE);
    dgraft_driver_note_removal(driver, removal);
    assert_refuses_at_once(caller, "was removed");

    const dgraft_index accepted_by = index_of_acceptance();
    dgraft_driver_note_joined(driver, accepted_by);
    dgraft_driver_note_removal(driver, removal); /* from a member that lags */
    submit(&outcome, caller, NULL);
    rig_run(&cluster, 1500);
    cr_assert_eq(outcome.ends, 0, "%s", outcome.result.why);
    dgraft_driver_note_removal(driver, accepted_by + 1);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_NOT_DONE);
}

Test(replica_calls, a_member_that_starts_listens_for_a_leader_before_it_believes_in_its_removal)
{
    static const struct {
        unsigned runs_ms, busy_ms, listens_ms;
    } starts[] = {{0, 0, 900}, /* a slow load: */ {0, 1500, 900}, /* a slow replay: */ {1, 1500, 700}};
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 2000);
    cluster.cut = dgraft_node_set_of(leader); /* a leader's word would count at once */
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        struct outcome outcome;
        start(caller);
        rig_run(&cluster, starts[i].runs_ms);
        cluster.nodes[caller].busy_until_ns = cluster.now_ns + (starts[i].busy_ms + 1) * RIG_MS;
        rig_run(&cluster, starts[i].busy_ms);
        submit(&outcome, caller, NULL);
        rig_run(&cluster, starts[i].listens_ms);
        cr_assert_eq(outcome.ends, 0, "start %zu: %s", i, outcome.result.why);
        cr_assert_eq(end_within(&outcome, 200), DGRAFT_REPLICA_NOT_DONE);
        assert_refuses_at_once(caller, "was removed");
    }
}

Test(replica_calls, a_member_that_has_missed_its_removal_gives_up_its_retries)
{
    struct outcome outcome;
    submit(&outcome, caller, NULL);
    cr_assert_eq(end_within(&outcome, 100), DGRAFT_REPLICA_DONE);
    cluster.cut = dgraft_node_set_of(caller);
    submit(&outcome, caller, NULL);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    start(leader); /* it no longer tells the member */
    rig_run(&cluster, 2000);
    cluster.cut = 0;
    cr_assert_eq(end_within(&outcome, 1100), DGRAFT_REPLICA_UNKNOWN);
    submit(&outcome, caller, &outcome.result);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_GIVEN_UP);
    assert_refuses_at_once(caller, "was removed");
}

Test(replica_calls, a_member_learns_of_its_removal_although_another_machine_has_its_number)
{
    struct dgraft_change addition = {.kind = DGRAFT_CHANGE_ADD_VOTER,
                                     .member = caller,
                                     .store = 77,
                                     .address = "node:9",
                                     .answered = expect_committed};
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 3000);
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &addition), DGRAFT_OK);
    rig_run(&cluster, 1000);
    cluster.cut = dgraft_node_set_of(leader); /* the new machine is silent, so the leader would turn to this one */
    rig_run(&cluster, 1100);
    assert_refuses_at_once(caller, "was removed");
}

Test(replica_calls, a_node_of_another_cluster_cannot_tell_a_member_that_it_was_removed)
{
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 3000);
    cluster.cut = dgraft_node_set_of(leader);
    cluster.nodes[third].driver->peers.admission.fingerprint ^= 2;
    rig_run(&cluster, 1100);
    cr_assert_eq(dgraft_driver_participation(cluster.nodes[caller].driver), PARTICIPATION_ACTIVE);
    cluster.nodes[third].driver->peers.admission.fingerprint ^= 2;
    rig_run(&cluster, 1100);
    assert_refuses_at_once(caller, "was removed");
}

Test(replica_calls, a_removal_from_another_log_ends_when_a_leader_is_heard)
{
    struct outcome outcome;
    cluster.cut = dgraft_node_set_of(caller);
    rig_run(&cluster, 3000);
    dgraft_driver_note_removal(cluster.nodes[caller].driver, 1000);
    assert_refuses_at_once(caller, "was removed");
    cluster.cut = 0;
    rig_run(&cluster, 500);
    dgraft_driver_note_removal(cluster.nodes[caller].driver, 1000); /* a late copy */
    submit(&outcome, caller, NULL);
    cr_assert_eq(end_within(&outcome, 500), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, a_new_member_learns_of_its_removal_before_its_first_snapshot)
{
    struct rig_node *node = &cluster.nodes[caller];
    struct dgraft_identity identity = rig_status(&cluster, caller).identity;
    static struct dgraft_members list;
    struct dgraft_why why;
    list = rig_status(&cluster, caller).members;
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_kill(&cluster, caller, NULL, NULL);
    dgraft_calls_close(&replicas[caller]);
    cluster.payload_bytes = 4000;
    rig_commit(&cluster, 20);
    cr_assert_eq(operate(leader, OPERATION_SAVE, 0), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 3000);

    memory_fs_free(node->disk);
    node->disk = memory_fs_new();
    identity.store++;
    cr_assert_eq(dgraft_storage_format(memory_fs_seam(node->disk), "node", &identity, NULL, 0, &why), DGRAFT_OK);
    node->files_stall = true;
    cr_assert_eq(operate(third, OPERATION_ADD, caller), DGRAFT_REPLICA_DONE);
    start(caller);
    replicas[caller].list = &list;
    rig_run(&cluster, 500);
    cr_assert_eq(operate(third, OPERATION_REMOVE, caller), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 10000);
    cr_assert_eq(rig_status(&cluster, caller).members.count, 0);
    assert_refuses_at_once(caller, "was removed");
    node->files_stall = false;
}

Test(replica_calls, a_save_is_not_done_once_the_files_are_lost)
{
    cr_assert_eq(operate(caller, OPERATION_SAVE, 0), DGRAFT_REPLICA_DONE);
    const struct dgraft_why why = {.text = "the directory is gone"};
    dgraft_driver_lose_files(cluster.nodes[caller].driver, &why);
    dgraft_driver_halt(cluster.nodes[caller].driver, &why);
    cr_assert_eq(operate(caller, OPERATION_SAVE, 0), DGRAFT_REPLICA_NOT_DONE);
}

Test(replica_calls, a_member_that_is_too_old_refuses_at_once)
{
    cr_assert_eq(operate(third, OPERATION_UPGRADE, 2), DGRAFT_REPLICA_DONE);
    cluster.nodes[caller].options.machine.version = 1;
    start(caller);
    rig_run(&cluster, 1000);
    assert_refuses_at_once(caller, "version 2");
}

Test(replica_calls, a_member_with_a_full_disk_waits_for_space)
{
    struct outcome outcome;
    struct outcome read;
    memory_fs_free_space(cluster.nodes[caller].disk, memory_fs_used(cluster.nodes[caller].disk));
    cluster.payload_bytes = 4000;
    rig_commit(&cluster, 10);
    cr_assert(rig_status(&cluster, caller).waits_for_room);
    submit(&outcome, caller, NULL);
    read_state(&read, caller, false);
    rig_run(&cluster, 1500);
    memory_fs_free_space(cluster.nodes[caller].disk, UINT64_MAX);
    cr_assert_eq(end_within(&outcome, 3000), DGRAFT_REPLICA_DONE);
    cr_assert_eq(end_within(&read, 100), DGRAFT_REPLICA_DONE);
}

Test(replica_calls, local_reads_and_saves_have_places_of_their_own)
{
    static struct outcome waiting;
    struct outcome outcome;
    const struct dgraft_replica_call call = options_for(&waiting, caller, TIMEOUT_MS);
    unsigned started = 0;
    cluster.cut = dgraft_node_set_of(caller);
    while (dgraft_replica_submit_async(&replicas[caller], "command", 8, &call) == DGRAFT_REPLICA_STARTED) {
        started++;
    }
    cr_assert_eq(started, DGRAFT_REPLICA_CALLS_MAX);
    read_state(&outcome, caller, true);
    cr_assert_eq(end_within(&outcome, 3), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(caller, OPERATION_SAVE, 0), DGRAFT_REPLICA_DONE);
    const struct dgraft_driver_status status = rig_status(&cluster, caller);
    cr_assert_eq(status.core.snapshot.position.index, status.core.applied);
}

Test(replica_calls, a_repeated_change_that_gets_no_place_stays_unknown)
{
    static struct outcome waiting;
    struct outcome outcome;
    struct dgraft_replica_call call = options_for(&waiting, caller, TIMEOUT_MS);
    const struct operation removal = {.kind = OPERATION_REMOVE, .id = third};
    const struct dgraft_replica_call options = options_for(&outcome, caller, 250);
    heard.size = 0;
    cr_assert_eq(dgraft_calls_operate_async(&replicas[caller], &removal, &options), DGRAFT_REPLICA_STARTED);
    run_until_request();
    cluster.cut = dgraft_node_set_of(caller);
    cr_assert_eq(end_within(&outcome, 260), DGRAFT_REPLICA_UNKNOWN);
    call.local = true;
    while (dgraft_replica_read_async(&replicas[caller], NULL, &call) == DGRAFT_REPLICA_STARTED) {
    }
    tick_ns = 100000;
    cr_assert_eq(dgraft_replica_remove_member(&replicas[caller], third, &outcome.result, 1), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(dgraft_replica_remove_member(&replicas[caller], leader, &outcome.result, 1), DGRAFT_REPLICA_NOT_DONE);
}

Test(replica_calls, a_leader_that_loses_its_vote_hands_over_and_can_get_it_back)
{
    cr_assert_eq(operate(leader, OPERATION_DEMOTE, leader), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(caller, OPERATION_DEMOTE, leader), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 100);
    cr_assert_neq(rig_lead(&cluster), leader);
    cr_assert_eq(rig_status(&cluster, caller).core.membership.learners, dgraft_node_set_of(leader));
    cr_assert_eq(operate(leader, OPERATION_PROMOTE, leader), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 500);
    cr_assert_eq(rig_status(&cluster, caller).core.membership.learners, 0);
    cr_assert_eq(operate(caller, OPERATION_DEMOTE, 9), DGRAFT_REPLICA_NOT_DONE);
}

Test(replica_calls, a_promotion_that_waits_can_be_taken_back)
{
    cr_assert_eq(operate(caller, OPERATION_ADD_LEARNER, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(caller, OPERATION_ADD, 4), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(operate(caller, OPERATION_PROMOTE, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(rig_status(&cluster, caller).core.membership.promote, dgraft_node_set_of(4));
    cr_assert_eq(operate(caller, OPERATION_DEMOTE, 4), DGRAFT_REPLICA_DONE);
    cr_assert_eq(rig_status(&cluster, caller).core.membership.promote, 0);
}

static void ask_to_join(enum request_kind kind, dgraft_node_id id)
{
    const struct dgraft_request request = {.request = {.kind = kind, .client = id}};
    dgraft_replica_serve(&replicas[leader], cluster.nodes[leader].driver, &request);
    rig_run(&cluster, 100);
}

Test(replica_calls, a_member_joins_as_a_voter_only_if_both_lists_say_so)
{
    static struct dgraft_members list;
    cr_assert_eq(dgraft_members_parse("4=node:4/learner,5=node:5,6=node:6", &list, NULL, 0), DGRAFT_OK);
    replicas[leader].list = &list;
    ask_to_join(REPLICA_JOIN, 4);
    ask_to_join(REPLICA_LEARN, 5);
    cr_assert_eq(rig_status(&cluster, leader).core.membership.promote, 0);
    cr_assert_eq(operate(caller, OPERATION_REMOVE, 5), DGRAFT_REPLICA_DONE); /* the rig has room for five members */
    ask_to_join(REPLICA_JOIN, 6);
    const struct dgraft_membership members = rig_status(&cluster, leader).core.membership;
    cr_assert_eq(members.learners, dgraft_node_set_of(4) | dgraft_node_set_of(6));
    cr_assert_eq(members.promote, dgraft_node_set_of(6));
}

static unsigned own_terms;

static void count_own_terms(void *state, struct dgraft_replica *replica, unsigned id)
{
    (void)state;
    if (id == replica->id) {
        own_terms++;
        cr_assert_eq(cluster.nodes[id].machine.count, cluster.proposed);
    }
}

Test(replica_calls, a_member_is_told_that_it_leads_when_it_has_applied_all)
{
    cluster.cut = dgraft_node_set_of(third);
    rig_commit(&cluster, 1);
    cluster.cut = dgraft_node_set_of(leader);
    start(caller); /* it does not know that the command is committed */
    replicas[caller].program.leader_changed = count_own_terms;
    rig_run(&cluster, 2000);
    cr_assert_eq(own_terms, 1);
}

Test(replica_calls, a_leader_that_has_missed_its_loss_is_told_of_its_new_term)
{
    replicas[leader].program.leader_changed = count_own_terms;
    rig_run(&cluster, 10);
    replicas[leader].program.leader_changed = NULL; /* as if the program were busy */
    cr_assert_eq(operate(third, OPERATION_TRANSFER, caller), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(third, OPERATION_TRANSFER, leader), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 100);
    replicas[leader].program.leader_changed = count_own_terms;
    rig_run(&cluster, 10);
    cr_assert_eq(own_terms, 2);
}
