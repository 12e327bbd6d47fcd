/* A stored state that has later commands than its bookmark says. */
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

TestSuite(stored_ahead, .fini = stored_close);

static unsigned kept;
static enum dgraft_status keeping;

static enum dgraft_status keep(void *context, struct dgraft_why *why)
{
    const struct stored_member *member = context;
    cr_assert(member->now.count == 1 && member->replaced == 0);
    kept += keeping == DGRAFT_OK;
    *why = (struct dgraft_why){.code = keeping, .text = "the file cannot be kept"};
    return keeping;
}

/* Its bookmark is that of the first command. It knows five more to be committed, and is the only one to have the last. */
static dgraft_node_id restart_the_leader_cut_off(void)
{
    static struct stored_call last;
    const dgraft_node_id id = stored_begin(3);
    const struct stored_data first = members[id].disk;
    stored_add(id, 5);
    rig_run(&cluster, 1000);
    cluster.cut = dgraft_node_set_of(id);
    stored_submit(&last, id, NULL, 1000);
    rig_run(&cluster, 20);
    members[id].ahead = (struct dgraft_machine_ahead){rig_status(&cluster, id).core.durable, keep, &members[id]};
    stored_kill(id);
    members[id].disk = first;
    stored_start(id);
    return id;
}

Test(stored_ahead, the_replay_waits_until_the_last_command_is_committed)
{
    const dgraft_node_id id = restart_the_leader_cut_off();
    const dgraft_node_id other = id % 3 + 1;
    stored_kill(other % 3 + 1);
    rig_run(&cluster, 3000);
    cr_assert_eq(rig_status(&cluster, id).core.commit + 1, members[id].ahead.last);
    cr_assert_eq(members[id].now.count, 1u);
    cluster.cut = 0;
    stored_await_count(id, 7, 5000);
    cr_assert(kept == 0 && members[id].replaced == 0);
}

Test(stored_ahead, a_rebuild_waits_too)
{
    const dgraft_node_id id = restart_the_leader_cut_off();
    stored_kill((id + 1) % 3 + 1);
    dgraft_replica_note_loss(&members[id].replica, "it is damaged");
    rig_run(&cluster, 3000);
    cr_assert(members[id].replaced == 0 && stored_has_logged(id, "it is damaged"));
    cluster.cut = 0;
    stored_await_count(id, 7, 10000);
    cr_assert(kept == 0 && members[id].replaced == 1);
}

static dgraft_node_id replace_the_last_command(void)
{
    const dgraft_node_id id = restart_the_leader_cut_off();
    rig_run(&cluster, 3000);
    stored_add(id % 3 + 1, 3);
    cluster.cut = 0;
    return id;
}

Test(stored_ahead, the_state_is_kept_and_rebuilt_if_a_leader_replaces_that_command)
{
    const dgraft_node_id id = replace_the_last_command();
    stored_await_count(id, 9, 5000);
    cr_assert(kept == 1 && members[id].replaced == 1 && stored_has_logged(id, "the log no longer has"));
}

Test(stored_ahead, a_member_that_cannot_keep_its_state_stops_with_its_log_unchanged)
{
    keeping = DGRAFT_STATUS_IO;
    const dgraft_node_id id = replace_the_last_command();
    rig_run(&cluster, 3000);
    cr_assert_not_null(strstr(rig_status(&cluster, id).unhealthy_why, "cannot be kept"));
    keeping = DGRAFT_OK;
    stored_start(id);
    stored_await_count(id, 9, 5000);
    cr_assert_eq(kept, 1u);
}

Test(stored_ahead, the_state_is_kept_and_rebuilt_if_a_start_finds_the_log_shorter)
{
    const dgraft_node_id leader = stored_begin(3);
    const dgraft_node_id id = leader % 3 + 1;
    rig_run(&cluster, 1000);
    const struct stored_data first = members[id].disk;
    stored_add(leader, 5);
    rig_run(&cluster, 3000); /* no further write is due, which would have the same effect */
    members[id].ahead = (struct dgraft_machine_ahead){rig_status(&cluster, id).core.durable + 1, keep, &members[id]};
    stored_kill(id);
    members[id].disk = first;
    stored_start(id);
    stored_await_count(id, 6, 5000);
    cr_assert(kept == 1 && members[id].replaced == 1);
}
