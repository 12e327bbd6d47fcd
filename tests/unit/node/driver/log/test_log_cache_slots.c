/* Small commands fill the slots of the window before they fill its memory. A node must get out of that by itself. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

#define SLOTS    1024u /* instead of LOG_CACHE_SLOTS_MAX */
#define COMMANDS (3u * SLOTS)
#define OTHERS   50u

static struct rig_cluster cluster;
static struct dgraft_proposal proposals[COMMANDS + OTHERS];
static uint32_t fates[DGRAFT_PROPOSAL_FORGOTTEN + 1];

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fates[answer->fate]++;
}

static void ignore(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

/* Starts three nodes with few slots. Returns the leader. */
static dgraft_node_id begin(void)
{
    rig_open(&cluster, 3, 0, 10, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.machine.apply = ignore;
        cluster.nodes[id].options.storage.segment_bytes = 1u << 20;
    }
    rig_start_all(&cluster);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].driver->log.cache.capacity_max = SLOTS;
    }
    return rig_lead(&cluster);
}

static void propose(dgraft_node_id id, uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        proposals[i] = (struct dgraft_proposal){.answered = on_answered};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[id].driver, &proposals[i]), DGRAFT_OK);
    }
}

/* Makes all proposals at a leader that can commit none of them. */
static void use_up(dgraft_node_id leader)
{
    for (uint32_t i = 0; i < COMMANDS - 64; i += 64) {
        propose(leader, i, 64);
        rig_run(&cluster, 1);
    }
    for (uint32_t i = COMMANDS - 64; i < COMMANDS; i++) { /* one at a time: into the last slot */
        propose(leader, i, 1);
        rig_run(&cluster, 1);
    }
    cr_assert_gt(fates[DGRAFT_PROPOSAL_REFUSED], 0u, "the slots are used up");
}

static void cut_followers(dgraft_node_id leader)
{
    cluster.cut = (dgraft_node_set_of(1) | dgraft_node_set_of(2) | dgraft_node_set_of(3)) & ~dgraft_node_set_of(leader);
}

/* Runs until all nodes have applied the same. */
static void settle(void)
{
    for (int i = 0; i < 20; i++) {
        rig_run(&cluster, 200);
        const dgraft_index last = rig_status(&cluster, 1).core.last.index;
        if (rig_status(&cluster, 1).core.applied == last && rig_status(&cluster, 2).core.applied == last &&
            rig_status(&cluster, 3).core.applied == last) {
            return;
        }
    }
    cr_assert_fail("the nodes do not agree");
}

Test(slots, of_a_leader_are_freed_while_a_follower_is_away)
{
    const dgraft_node_id leader = begin();
    cluster.cut = dgraft_node_set_of(leader % 3 + 1);
    for (uint32_t i = 0; i < COMMANDS; i += 64) {
        propose(leader, i, 64);
        rig_run(&cluster, 5);
    }
    rig_run(&cluster, 100);
    cr_assert_eq(fates[DGRAFT_PROPOSAL_COMMITTED], COMMANDS, "%u refused", fates[DGRAFT_PROPOSAL_REFUSED]);
    cluster.cut = 0;
    settle();
    rig_close(&cluster);
}

static void on_changed(void *context, const struct dgraft_change_answer *answer)
{
    (void)answer;
    ++*(int *)context;
}

Test(slots, are_left_for_memberships_when_proposals_use_all_others)
{
    int changed = 0;
    struct dgraft_change change = {.kind = DGRAFT_CHANGE_ADD_LEARNER,
                                   .member = 4,
                                   .address = "node:4",
                                   .context = &changed,
                                   .answered = on_changed};
    const dgraft_node_id leader = begin();
    cut_followers(leader);
    use_up(leader);
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &change), DGRAFT_OK);
    rig_run(&cluster, 2);
    cluster.cut = 0;
    settle();
    cr_assert_eq(changed, 1);
    cr_assert_eq(fates[DGRAFT_PROPOSAL_COMMITTED] + fates[DGRAFT_PROPOSAL_REFUSED] + fates[DGRAFT_PROPOSAL_UNKNOWN],
                 COMMANDS, "each proposal is answered");
    rig_close(&cluster);
}

Test(slots, of_a_deposed_leader_are_freed_by_the_entries_that_replace_its_own)
{
    const dgraft_node_id leader = begin();
    cluster.cut = dgraft_node_set_of(leader);
    use_up(leader);
    const dgraft_node_id next = rig_lead(&cluster);
    cr_assert_neq(next, leader);
    propose(next, COMMANDS, OTHERS);
    rig_run(&cluster, 50);
    cr_assert_eq(fates[DGRAFT_PROPOSAL_COMMITTED], OTHERS);
    cluster.cut = 0;
    settle();
    cr_assert_eq(fates[DGRAFT_PROPOSAL_REFUSED] + fates[DGRAFT_PROPOSAL_UNKNOWN], COMMANDS);
    rig_close(&cluster);
}
