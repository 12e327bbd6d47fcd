/* Damaged entries that no other member has: the leader's log holds others in their place. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define ALONE     24u /* entries that a leader without followers writes: some segments */
#define ELECTIONS 16u /* more than the runs of terms that a core remembers */

static struct rig_cluster cluster;

struct command {
    struct dgraft_proposal proposal;
    struct iovec piece;
};

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_neq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
}

/* Has a leader that nobody hears write entries, ends it, and damages the first of them and what was
 * committed before. Returns its id. */
static dgraft_node_id leave_damaged_tail(void)
{
    static uint8_t bytes[1000];
    static struct command commands[ALONE];
    uint64_t size = 0;
    const dgraft_node_id id = rig_lead(&cluster);
    cluster.cut = dgraft_node_set_of(id);
    for (uint32_t i = 0; i < ALONE; i++) {
        struct command *command = &commands[i];
        command->piece = (struct iovec){bytes, sizeof bytes};
        command->proposal = (struct dgraft_proposal){.pieces = &command->piece, .piece_count = 1, .answered = answered};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[id].driver, &command->proposal), DGRAFT_OK);
        rig_run(&cluster, 2);
    }
    rig_kill(&cluster, id, NULL, NULL);
    uint8_t *log = memory_fs_bytes(cluster.nodes[id].disk, "node/log-0000000000000002", &size);
    cr_assert_not_null(log);
    memset(log + 4096, 0xa5, size - 4096);
    cluster.cut = 0;
    return id;
}

Test(repair, gives_up_what_a_leader_contradicts_whose_core_forgot_that_term)
{
    struct dgraft_why why = {.text = ""};
    rig_open(&cluster, 3, 0, 4, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.core.runs_max = 8;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    const dgraft_node_id damaged = leave_damaged_tail();
    for (uint32_t i = 0; i < ELECTIONS; i++) {
        const dgraft_node_id leader = rig_lead(&cluster);
        rig_commit(&cluster, 2);
        rig_kill(&cluster, leader, NULL, NULL);
        cr_assert_eq(rig_start(&cluster, leader, &why), DGRAFT_OK, "%s", why.text);
    }
    rig_commit(&cluster, 1);
    cr_assert_eq(rig_start(&cluster, damaged, &why), DGRAFT_OK, "%s", why.text);
    const struct dgraft_core_status status = rig_status(&cluster, damaged).core;
    cr_assert_eq(status.damage_count, 1u);
    cr_assert_leq(status.damage[0].damage.first, status.commit);
    cr_assert_gt(status.damage[0].damage.last, status.commit);
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_not(rig_status(&cluster, damaged).core.repairing);
    rig_close(&cluster);
}

/* Starts the damaged node, whose log is longer than the leader's. */
static void expect_longer_log_to_give_way(dgraft_node_id damaged)
{
    struct dgraft_why why = {.text = ""};
    const dgraft_index leaders_last = rig_status(&cluster, rig_lead(&cluster)).core.last.index;
    cr_assert_eq(rig_start(&cluster, damaged, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_gt(rig_status(&cluster, damaged).core.last.index, leaders_last);
    cr_assert_eq(rig_status(&cluster, damaged).core.damage_count, 1u);
    rig_run(&cluster, 3000);
    const struct dgraft_driver_status status = rig_status(&cluster, damaged);
    cr_assert_not(status.poisoned, "%s", status.poisoned_why.text);
    cr_assert_not(status.core.repairing);
    cr_assert(rig_settled(&cluster, 0));
}

Test(repair, truncates_a_damaged_log_to_that_of_a_leader_which_is_shorter)
{
    rig_open(&cluster, 3, 0, 4, 1000);
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    const dgraft_node_id damaged = leave_damaged_tail();
    rig_commit(&cluster, 2);
    expect_longer_log_to_give_way(damaged);
    rig_close(&cluster);
}

#define MANY 300u

/* The next leader has many of the damaged entries, but not the last ones. So they are not repaired in place, but
 * overwritten by one answer, which needs more slots than the log cache has after a start. */
Test(repair, replaces_many_damaged_entries_at_once)
{
    static uint8_t bytes[1000];
    static const struct iovec small = {bytes, 8};
    static const struct iovec large = {bytes, sizeof bytes};
    static const char *const segments[] = {"node/log-0000000000000003", "node/log-0000000000000004"};
    static struct dgraft_proposal proposals[MANY + ALONE];
    struct dgraft_why why = {.text = ""};
    rig_open(&cluster, 3, 0, 4, 1000);
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    const dgraft_node_id damaged = rig_lead(&cluster);
    rig_run(&cluster, 500);
    struct rig_node *others[] = {&cluster.nodes[damaged % 3 + 1], &cluster.nodes[(damaged + 1) % 3 + 1]};
    others[0]->stalls = others[1]->stalls = true;
    for (uint32_t i = 0; i < MANY + ALONE; i++) {
        if (i >= MANY) {
            rig_run(&cluster, i == MANY ? 50 : 2);
            cluster.cut = dgraft_node_set_of(damaged);
        }
        proposals[i] =
            (struct dgraft_proposal){.pieces = i < MANY ? &small : &large, .piece_count = 1, .answered = answered};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[damaged].driver, &proposals[i]), DGRAFT_OK);
    }
    others[0]->stalls = others[1]->stalls = false;
    rig_run(&cluster, 1000);
    rig_kill(&cluster, damaged, NULL, NULL);
    for (size_t i = 0; i < 2; i++) {
        uint64_t size = 0;
        uint8_t *log = memory_fs_bytes(cluster.nodes[damaged].disk, segments[i], &size);
        cr_assert_not_null(log);
        memset(log + 4096, 0xa5, size - 4096);
    }
    cluster.cut = 0;
    cr_assert_eq(rig_start(&cluster, damaged, &why), DGRAFT_OK, "%s", why.text);
    const struct dgraft_damage damage = rig_status(&cluster, damaged).core.damage[0].damage;
    const size_t slots = cluster.nodes[damaged].driver->log.cache.capacity;
    cr_assert_gt(damage.last - damage.first, slots);
    for (size_t i = 0; i < 2; i++) { /* their appends then have too few entries to make that cache grow */
        others[i]->driver->log.cache.capacity_max = 2 * slots;
    }
    rig_run(&cluster, 2000);
    cr_assert_eq(cluster.nodes[damaged].machine.count, 3 + MANY);
    rig_close(&cluster);
}

Test(repair, replaces_a_damaged_log_by_a_leaders_snapshot_that_ends_earlier)
{
    rig_open(&cluster, 3, 10, 0, 1000);
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    const dgraft_node_id damaged = leave_damaged_tail();
    cluster.payload_bytes = 3000;
    rig_commit(&cluster, 16);
    rig_run(&cluster, 500);
    expect_longer_log_to_give_way(damaged);
    cr_assert_eq(rig_status(&cluster, damaged).snapshots.received, 1u);
    rig_close(&cluster);
}

static char warning[1024]; /* the newest */

static void note_warning(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    if (level == DGRAFT_LOG_WARNING) {
        (void)snprintf(warning, sizeof warning, "%s", text);
    }
}

static void on_changed(void *context, const struct dgraft_change_answer *answer)
{
    enum dgraft_proposal_fate *fate = context;
    *fate = answer->fate;
}

static void change_member(enum dgraft_change_kind kind, dgraft_node_id id)
{
    enum dgraft_proposal_fate fate = 0;
    for (int i = 0; i < 20 && fate != DGRAFT_PROPOSAL_COMMITTED; i++) {
        struct dgraft_change change = {.kind = kind, .member = id, .context = &fate, .answered = on_changed};
        fate = 0;
        cr_assert_eq(dgraft_driver_change(cluster.nodes[rig_lead(&cluster)].driver, &change), DGRAFT_OK);
        while (fate == 0) {
            rig_run(&cluster, 1);
        }
        rig_run(&cluster, 100);
    }
    cr_assert_eq(fate, DGRAFT_PROPOSAL_COMMITTED);
}

/* The learners have all entries, but cannot lead, and the voter does not know them any more. */
Test(repair, of_the_only_voter_without_its_list_of_members_is_left_to_people)
{
    struct dgraft_why why = {.text = ""};
    char name[128];
    uint64_t size = 0;
    rig_open(&cluster, 3, 10, 0, 700);
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    const dgraft_node_id voter = rig_lead(&cluster);
    change_member(DGRAFT_CHANGE_DEMOTE, voter % 3 + 1);
    change_member(DGRAFT_CHANGE_DEMOTE, (voter + 1) % 3 + 1);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 45);
    rig_run(&cluster, 100); /* the segment that named the members is gone */
    const struct dgraft_position position = rig_status(&cluster, voter).core.snapshot.position;
    cluster.nodes[voter].options.sink.log = note_warning;
    rig_kill(&cluster, voter, NULL, NULL);
    (void)snprintf(name, sizeof name, "node/snapshot-%016llu-%016llu", (unsigned long long)position.index,
                   (unsigned long long)position.term);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[voter].disk, name, &size);
    cr_assert_not_null(bytes);
    bytes[100] ^= 1;
    cr_assert_eq(rig_start(&cluster, voter, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_not_null(strstr(warning, "new cluster"), "%s", warning);
    rig_close(&cluster);
}

Test(repair, of_a_removed_node_is_not_refused_because_one_member_is_left)
{
    struct dgraft_why why = {.text = ""};
    uint64_t size = 0;
    rig_open(&cluster, 2, 0, 0, 700);
    rig_start_all(&cluster);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 20);
    const dgraft_node_id removed = rig_lead(&cluster);
    change_member(DGRAFT_CHANGE_REMOVE, removed);
    rig_run(&cluster, 500);
    rig_kill(&cluster, removed, NULL, NULL);
    uint8_t *log = memory_fs_bytes(cluster.nodes[removed].disk, "node/log-0000000000000003", &size);
    cr_assert_not_null(log);
    log[5000] ^= 1;
    cr_assert_eq(rig_start(&cluster, removed, &why), DGRAFT_OK, "%s", why.text);
    const struct dgraft_core_status status = rig_status(&cluster, removed).core;
    cr_assert_eq(status.damage_count, 1u);
    cr_assert_eq(dgraft_membership_all(&status.membership), dgraft_node_set_of(3 - removed));
    rig_close(&cluster);
}
