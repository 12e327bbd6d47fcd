/* When a follower probes its leader's port, and what follows. Heartbeats are 30 ms apart, and the election timeout is
 * 150 ms. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static struct dgraft_transport_ops ops;
static dgraft_node_id leader;
static dgraft_node_id first;
static dgraft_node_id second;
static dgraft_term term;

static struct port {
    unsigned probes;
    unsigned lost;                   /* so many further probes have no result */
    enum dgraft_port_report outcome; /* of the others; NO_NEWS: CLOSED if the peer is down */
    enum dgraft_port_report report;
    dgraft_time_ns refused_ns;
} ports[RIG_NODES + 1];

static struct port *port_of(const struct dgraft_transport *transport)
{
    dgraft_node_id id = 1;
    while (cluster.nodes[id].transport != transport) {
        id++;
    }
    return &ports[id];
}

static void port_probe(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct port *port = port_of(transport);
    port->report = DGRAFT_PORT_NO_NEWS;
    port->probes += id != 0;
    if (id != 0 && port->lost > 0) {
        port->lost--;
    } else if (id != 0) {
        port->report = cluster.nodes[id].driver == NULL ? DGRAFT_PORT_CLOSED : port->outcome;
    }
}

static enum dgraft_port_report port_report(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)id;
    struct port *port = port_of(transport);
    const enum dgraft_port_report report = port->report;
    port->report = DGRAFT_PORT_NO_NEWS;
    return report;
}

static dgraft_time_ns port_watch(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns)
{
    (void)id, (void)now_ns;
    const dgraft_time_ns refused_ns = port_of(transport)->refused_ns;
    port_of(transport)->refused_ns = 0;
    return refused_ns;
}

static void start(void)
{
    rig_start_all(&cluster);
    ops = *cluster.nodes[1].transport->ops;
    ops.port_probe = port_probe;
    ops.port_report = port_report;
    ops.port_watch = port_watch;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].transport->ops = &ops;
    }
    leader = rig_lead(&cluster);
    first = leader % RIG_NODES + 1;
    second = first % RIG_NODES + 1;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 100);
    term = rig_status(&cluster, leader).core.term;
}

static void open_cluster(void)
{
    rig_open(&cluster, RIG_NODES, 0, 0, 700);
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

static bool replaced_within(uint64_t ms)
{
    rig_run(&cluster, ms);
    const struct dgraft_core_status status = rig_status(&cluster, first).core;
    return status.leader != 0 && status.leader != leader && status.term == term + 1;
}

TestSuite(leader_crash, .init = open_cluster, .fini = close_cluster);

Test(leader_crash, an_idle_cluster_sends_no_probes_and_notices_a_missing_heartbeat)
{
    start();
    rig_run(&cluster, 1000);
    cr_assert_eq(ports[first].probes + ports[second].probes, 0u);
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert(replaced_within(55));
}

Test(leader_crash, a_quiet_leader_is_not_probed_for_the_heartbeats_that_it_skips)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.heartbeat_interval_ns = 25 * RIG_MS;
    }
    start();
    for (unsigned pause_ms = 10; pause_ms < 200; pause_ms += 13) {
        rig_run(&cluster, pause_ms);
        rig_commit(&cluster, 1);
    }
    rig_run(&cluster, 1000);
    cr_assert_eq(ports[first].probes + ports[second].probes, 0u);
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert(replaced_within(75));
}

Test(leader_crash, a_leader_with_rarer_heartbeats_is_not_probed_for_long)
{
    cluster.nodes[1].options.core.heartbeat_interval_ns = 60 * RIG_MS;
    cluster.nodes[2].options.core.election_timeout_ns = 1000 * RIG_MS;
    cluster.nodes[3].options.core.election_timeout_ns = 1000 * RIG_MS;
    start();
    cr_assert_eq(leader, 1u);
    rig_run(&cluster, 1000);
    const unsigned probes = ports[first].probes;
    rig_run(&cluster, 1000);
    cr_assert_eq(ports[first].probes, probes);
}

Test(leader_crash, one_overdue_answer_makes_both_followers_probe)
{
    start();
    rig_run(&cluster, 1);
    while (cluster.nodes[first].driver->peers.watch.round_at_ns + RIG_MS < cluster.now_ns) {
        rig_run(&cluster, 1);
    }
    rig_kill(&cluster, leader, NULL, NULL);
    dgraft_peers_leader_overdue(&cluster.nodes[first].driver->peers);
    cr_assert(replaced_within(20));
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

Test(leader_crash, a_probe_goes_ahead_of_the_first_command_after_a_pause_and_of_no_other)
{
    static struct dgraft_proposal proposals[21];
    static uint8_t payload[8];
    static const struct iovec piece = {.iov_base = payload, .iov_len = sizeof payload};
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.forward = true;
    }
    start();
    ports[first].outcome = DGRAFT_PORT_OPEN;
    for (size_t i = 0; i < 21; i++) {
        rig_run(&cluster, i < 20 ? 5 : 100);
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[first].driver, &proposals[i]), DGRAFT_OK);
        rig_run(&cluster, 1);
        cr_assert_eq(ports[first].probes, i < 20 ? 1u : 2u);
    }
}

Test(leader_crash, a_probe_ahead_that_the_dying_leader_still_receives_is_soon_repeated)
{
    start();
    while (cluster.nodes[first].driver->peers.watch.round_at_ns + RIG_MS < cluster.now_ns) {
        rig_run(&cluster, 1);
    }
    rig_kill(&cluster, leader, NULL, NULL);
    ports[first].lost = 1;
    dgraft_peers_probe_ahead(&cluster.nodes[first].driver->peers);
    cr_assert(replaced_within(20));
}

Test(leader_crash, a_refused_datagram_causes_a_probe_but_no_pre_vote)
{
    start();
    ports[first].report = DGRAFT_PORT_SUSPECT;
    rig_run(&cluster, 1);
    cr_assert_eq(ports[first].probes, 1u);
    cr_assert_eq(rig_status(&cluster, first).core.leader, leader);
}

Test(leader_crash, a_lost_probe_is_repeated)
{
    start();
    ports[first].lost = 2;
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert(replaced_within(70));
}

Test(leader_crash, a_silent_leader_keeps_its_timeout)
{
    start();
    cluster.cut = dgraft_node_set_of(leader);
    rig_run(&cluster, 100);
    cr_assert_gt(ports[first].probes, 0u);
    cr_assert_eq(rig_status(&cluster, first).core.leader, leader);
    cr_assert_eq(rig_status(&cluster, second).core.leader, leader);
}

Test(leader_crash, false_reports_at_one_follower_cost_no_election_and_few_probes)
{
    start();
    ports[first].outcome = DGRAFT_PORT_CLOSED;
    ports[second].outcome = DGRAFT_PORT_OPEN;
    for (unsigned i = 0; i < 1000; i++) {
        dgraft_peers_leader_overdue(&cluster.nodes[first].driver->peers);
        rig_run(&cluster, 1);
    }
    cr_assert(ports[first].probes > 1 && ports[first].probes < 8, "%u probes", ports[first].probes);
    cr_assert_gt(ports[second].probes, 0u);
    cr_assert_eq(rig_status(&cluster, second).core.term, term);
}

Test(leader_crash, an_answer_after_a_false_report_ends_the_pre_vote)
{
    start();
    cluster.cut = dgraft_node_set_of(leader);
    ports[first].outcome = DGRAFT_PORT_CLOSED;
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, first).core.role, DGRAFT_ROLE_PRE_CANDIDATE);
    ports[first].report = ports[first].outcome = DGRAFT_PORT_OPEN;
    rig_run(&cluster, 1);
    cr_assert_eq(rig_status(&cluster, first).core.leader, leader);
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

Test(leader_crash, nothing_is_probed_with_leases)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.lease_drift_ppm = 1000;
        cluster.nodes[id].options.clock = read_clock;
    }
    start();
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert_not(replaced_within(100));
    cr_assert_eq(ports[first].probes, 0u);
}

/* Reports a datagram of this age to both followers. The host has no report left for their probes. */
static void refuse_datagrams(uint64_t age_ms)
{
    ports[first].lost = ports[second].lost = 1000;
    ports[first].refused_ns = ports[second].refused_ns = cluster.now_ns - age_ms * RIG_MS;
}

Test(leader_crash, a_report_about_a_recent_datagram_is_enough)
{
    start();
    rig_kill(&cluster, leader, NULL, NULL);
    rig_run(&cluster, 1);
    refuse_datagrams(60);
    cr_assert_not(replaced_within(30), "the leader was heard since");
    refuse_datagrams(31);
    cr_assert(replaced_within(20));
}

Test(leader_crash, false_reports_are_forgotten)
{
    start();
    ports[first].outcome = DGRAFT_PORT_CLOSED;
    ports[second].outcome = DGRAFT_PORT_OPEN;
    for (unsigned i = 0; i < 500; i++) {
        dgraft_peers_leader_overdue(&cluster.nodes[first].driver->peers);
        rig_run(&cluster, 1);
    }
    ports[first].outcome = DGRAFT_PORT_OPEN;
    rig_run(&cluster, 15000);
    rig_kill(&cluster, leader, NULL, NULL);
    refuse_datagrams(0);
    cr_assert(replaced_within(20));
}

Test(leader_crash, a_message_that_the_report_has_overtaken_does_not_cancel_it)
{
    start();
    rig_kill(&cluster, leader, NULL, NULL);
    refuse_datagrams(0);
    rig_run(&cluster, 2);
    const struct dgraft_message last = {.type = DGRAFT_MESSAGE_APPEND, .from = leader, .term = term};
    dgraft_peers_watch_message(&cluster.nodes[first].driver->peers, &last);
    cr_assert(replaced_within(20));
}

Test(leader_crash, an_answer_cancels_a_report_about_a_datagram)
{
    start();
    ports[first].outcome = DGRAFT_PORT_OPEN;
    ports[first].refused_ns = cluster.now_ns;
    for (unsigned ms = 0; ms < 100; ms++) {
        rig_run(&cluster, 1);
        cr_assert_eq(rig_status(&cluster, first).core.leader, leader);
    }
}

Test(leader_crash, an_option_turns_the_early_election_off)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.no_early_election = true;
    }
    start();
    rig_kill(&cluster, leader, NULL, NULL);
    refuse_datagrams(0);
    cr_assert_not(replaced_within(100));
    cr_assert_eq(ports[first].probes, 0u);
}
