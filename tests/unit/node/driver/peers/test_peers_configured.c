/* Members whose programs give other addresses than the log: right ones are used and get into the log, wrong ones do
 * no harm. */
#include "node/driver/peers/peers_parts.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct rig_cluster cluster;

static struct dgraft_members list(const char *text)
{
    struct dgraft_members members;
    char why[DGRAFT_WHY_BYTES] = "";
    cr_assert_eq(dgraft_members_parse(text, &members, why, sizeof why), DGRAFT_OK, "%s", why);
    return members;
}

/* Starts a node at an address with the list that its program has; NULL: none. */
static void start_at(dgraft_node_id id, const char *place, const struct dgraft_members *given)
{
    struct rig_node *node = &cluster.nodes[id];
    struct dgraft_why why = {.text = ""};
    char name[16];
    if (node->driver != NULL) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    (void)snprintf(name, sizeof name, "%s:%u", place, id);
    cr_assert_eq(dgraft_memory_open(cluster.hub, name, 1400, 4096, &node->transport), DGRAFT_OK);
    node->options.addresses = given;
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

static void begin(void)
{
    rig_open(&cluster, 3, 0, 1000, 4096);
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    cr_assert(rig_settled(&cluster, 2000));
    rig_run(&cluster, 2000); /* the log names all disks */
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(driver_configured, .init = begin, .fini = end);

/* Returns the address that the log has for a member, as a node has applied it. */
static const char *logged(dgraft_node_id at, dgraft_node_id id)
{
    return dgraft_members_find(&cluster.nodes[at].driver->peers.members.applied, id)->address;
}

Test(driver_configured, let_all_members_move_at_once)
{
    const struct dgraft_members moved = list("1=away:1,2=away:2,3=away:3");
    for (dgraft_node_id id = 1; id <= 3; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_at(id, "away", &moved);
    }
    rig_commit(&cluster, 3);
    rig_run(&cluster, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert_str_eq(logged(id, 1), "away:1");
        cr_assert_str_eq(logged(id, 2), "away:2");
        cr_assert_str_eq(logged(id, 3), "away:3");
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_at(id, "away", NULL);
    }
    rig_commit(&cluster, 3);
}

Test(driver_configured, are_written_when_the_member_answers_there)
{
    const struct dgraft_members moved = list("2=away:2,3=away:3");
    rig_kill(&cluster, 3, NULL, NULL);
    start_at(1, "node", &moved);
    start_at(2, "away", &moved);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 1000);
    cr_assert_str_eq(logged(1, 2), "away:2");
    cr_assert_str_eq(logged(1, 3), "node:3");
    start_at(3, "away", &moved);
    rig_run(&cluster, 3000);
    cr_assert_str_eq(logged(1, 3), "away:3");
    cr_assert_str_eq(logged(2, 3), "away:3");
}

/* Two followers exchange only reports, so each counts as silent for the other. An old answer arrives just when the
 * sender changes from the address in the log to the given one. */
Test(driver_configured, that_are_wrong_are_not_confirmed_by_a_late_answer_from_elsewhere)
{
    const dgraft_node_id id = rig_lead(&cluster) % 3 + 1;
    const dgraft_node_id other = id % 3 + 1;
    struct dgraft_address real;
    char name[16];
    (void)snprintf(name, sizeof name, "%u=old:%u", other, other);
    const struct dgraft_members given = list(name);
    start_at(id, "node", &given);
    (void)snprintf(name, sizeof name, "node:%u", other);
    dgraft_memory_address(name, &real);
    struct peers *peers = &cluster.nodes[id].driver->peers;
    rig_run(&cluster, 10000);
    for (int ms = 0; ms < 10000 && !peers->of[other].route.uses_other; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert(peers->of[other].route.uses_other);
    for (int ms = 0; ms < 10000 && peers->of[other].route.uses_other; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_not(peers->of[other].route.uses_other);
    dgraft_peers_hear_about(peers, other, &real, &(struct dgraft_about){.instance = 1});
    cr_assert_not(dgraft_peers_configured_due(peers));
}

static void ignore_answer(void *context, const struct dgraft_change_answer *answer)
{
    (void)context, (void)answer;
}

Test(driver_configured, are_not_confirmed_by_what_a_node_sent_before_it_was_added_elsewhere)
{
    const struct dgraft_members given = list("4=old:4");
    struct dgraft_change add = {
        .kind = DGRAFT_CHANGE_ADD_LEARNER, .member = 4, .address = "new:4", .answered = ignore_answer};
    struct dgraft_address old;
    dgraft_memory_address("old:4", &old);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_at(id, "node", &given);
    }
    rig_commit(&cluster, 1);
    const dgraft_node_id leader = rig_lead(&cluster);
    struct dgraft_driver *driver = cluster.nodes[leader].driver;
    dgraft_peers_note_sender(&driver->peers, 4, &old);
    cr_assert(dgraft_peers_check_source(&driver->peers, 4, &old));
    cr_assert_eq(dgraft_driver_change(driver, &add), DGRAFT_OK);
    rig_run(&cluster, 1000);
    cr_assert_str_eq(logged(leader, 4), "new:4");
}

Test(driver_configured, that_are_wrong_do_not_make_a_change_look_outdated)
{
    const struct dgraft_members lists[] = {list("2=old:2,3=old:3"), list("1=old:1,3=old:3"), list("1=old:1,2=old:2")};
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_at(id, "node", &lists[id - 1]);
    }
    rig_run(&cluster, 5000);
    rig_commit(&cluster, 1);
    const dgraft_node_id leader = rig_lead(&cluster);
    const struct dgraft_driver_status status = rig_status(&cluster, leader);
    struct dgraft_change add = {.kind = DGRAFT_CHANGE_ADD_LEARNER,
                                .member = 4,
                                .address = "node:4",
                                .membership = status.core.membership.index,
                                .membership_checksum = dgraft_members_checksum(&status.members),
                                .answered = ignore_answer};
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &add), DGRAFT_OK);
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, leader).members.count, 4u);
}

/* The programs of two members give wrong addresses for each other, and the third member is down. */
Test(driver_configured, that_are_wrong_lose_no_leader_and_stay_out_of_the_log)
{
    const struct dgraft_members lists[] = {list("1=node:1,2=old:2,3=old:3"), list("1=old:1,2=node:2,3=node:3"),
                                           list("1=old:1,2=old:2,3=node:3")};
    rig_kill(&cluster, 3, NULL, NULL);
    start_at(1, "node", &lists[0]);
    start_at(2, "node", &lists[1]);
    rig_commit(&cluster, 3);
    start_at(3, "node", &lists[2]);
    rig_commit(&cluster, 3);
    const dgraft_index named = cluster.nodes[1].driver->peers.members.applied_index;
    for (int i = 0; i < 6; i++) { /* each may lead */
        const dgraft_node_id leader = rig_lead(&cluster);
        start_at(leader, "node", &lists[leader - 1]);
        rig_commit(&cluster, 3);
        rig_run(&cluster, 1000);
    }
    cr_assert(rig_settled(&cluster, 3000));
    cr_assert_eq(cluster.nodes[1].driver->peers.members.applied_index, named);
    cr_assert_str_eq(logged(1, 2), "node:2");
    struct dgraft_driver_status status; /* raftctl finds the members by the leader's status */
    const dgraft_node_id leader = rig_lead(&cluster);
    dgraft_driver_status(cluster.nodes[leader].driver, &status);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert(id == leader || strncmp(dgraft_members_find(&status.members, id)->address, "node:", 5) == 0);
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        dgraft_driver_status(cluster.nodes[id].driver, &status);
        cr_assert(id == leader || strncmp(dgraft_members_find(&status.members, leader)->address, "node:", 5) == 0);
    }
}

/* What the log says later is newer than what the program said at the start. */
Test(driver_configured, end_when_the_log_gets_another_address)
{
    const struct dgraft_members old = list("3=old:3");
    const struct dgraft_members moved = list("3=away:3");
    start_at(1, "node", &old);
    start_at(2, "node", &moved);
    start_at(3, "away", &moved);
    rig_run(&cluster, 5000);
    const dgraft_node_id leader = rig_lead(&cluster);
    if (leader == 1) {
        start_at(1, "node", &old);
        rig_run(&cluster, 5000);
    }
    cr_assert_str_eq(logged(1, 3), "away:3");
    cr_assert_str_eq(dgraft_members_find(&cluster.nodes[1].driver->peers.members.now, 3)->address, "away:3");
}
