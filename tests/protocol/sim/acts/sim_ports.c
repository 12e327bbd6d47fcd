/* The act "icmp": probes of the leader's port, and the ICMP reports about them and about other datagrams. Early
 * elections are on by default, so most seeds have it. The others stand for transports that cannot probe.
 *
 * A host reports a closed port unless it has lost power, and reports are lost like other datagrams. In some seeds they
 * are also lost more often, late, or forged. The forger listens on the network, so its reports quote the probe. During
 * the faults it deceives any node, which may cost elections, but must break no other rule. Afterwards it deceives only
 * node 1, which must cost none (L-QUIET). */
#include "tests/protocol/sim/sim_run.h"

#include <stddef.h>

#define BAD_SEEDS 300000u /* per million */
#define KILLS     200000u /* per million faults */
#define LOST      200000u /* per million probes */
#define LATE      100000u
#define FORGED    300000u
#define SUSPECT                                                                                                        \
    20000u /* per million turns: a forged report that quotes nothing; per million datagrams: one that quotes it */

static struct sim_node *node_of(const struct dgraft_transport *transport)
{
    return (struct sim_node *)((uintptr_t)transport->ops - offsetof(struct sim_node, port.ops));
}

static struct sim_random *stream_of(struct sim_run *run)
{
    return &run->act_random[SIM_ACT_ICMP];
}

void sim_ports_draw(struct sim_run *run)
{
    run->bad_reports = sim_random_chance(stream_of(run), BAD_SEEDS);
}

bool sim_ports_kill_due(struct sim_run *run)
{
    return sim_does(run, SIM_ACT_ICMP) && !run->plan.leases && sim_random_chance(stream_of(run), KILLS);
}

static bool is_deceived(const struct sim_node *node)
{
    return node->run->bad_reports && (node->run->phase == SIM_PHASE_FAULTS || node->id == 1);
}

/* Returns whether the host of another node gets a node's datagrams, and can answer. */
static bool host_answers(const struct sim_node *node, dgraft_node_id to)
{
    const struct sim_run *run = node->run;
    return !run->nodes[to].port.unpowered && !run->network.blocked[node->id][to] && !run->network.blocked[to][node->id];
}

/* Plans a report that begins its way after `after_ns`. */
static void send_report(struct sim_node *node, enum sim_plan_kind kind, uint64_t after_ns)
{
    struct sim_run *run = node->run;
    struct sim_random *random = stream_of(run);
    const struct sim_network_rates *rates = &run->network.rates;
    const bool faulty = run->bad_reports && run->phase == SIM_PHASE_FAULTS;
    uint64_t delay_ns = sim_random_between(random, 2 * rates->delay_min_ns, 2 * rates->delay_max_ns);
    if (sim_random_chance(random, rates->lost) || (faulty && sim_random_chance(random, LOST))) {
        run->counts.of[SIM_COUNT_ICMP_LOST] += kind == SIM_PLAN_PORT_CLOSED;
        return;
    }
    if (faulty && sim_random_chance(random, LATE)) {
        run->counts.of[SIM_COUNT_ICMP_LATE] += kind == SIM_PLAN_PORT_CLOSED;
        delay_ns += sim_random_below(random, 3 * run->election_timeout_ns);
    }

    sim_later(run, after_ns + delay_ns, kind, node->id,
              kind == SIM_PLAN_PORT_REFUSED ? node->port.now_ns : node->port.token, NULL);
}

/* The probe goes to the address that the transport has. The leader may have left it, and another node there does not
 * answer for the leader. */
static void answer_probe(struct sim_node *node, dgraft_node_id id)
{
    struct sim_run *run = node->run;
    struct dgraft_address to;
    if (!node->port.ops.peer_address(node->transport, id, &to)) {
        return;
    }

    const uint32_t address = sim_destination(run, node->id, &to);
    const struct sim_node *there = &run->nodes[run->at[address]];
    if (address == 0 || !host_answers(node, there->id)) {
        return;
    }
    if (there->driver == NULL) {
        run->counts.of[SIM_COUNT_ACT_ICMP]++;
        send_report(node, SIM_PLAN_PORT_CLOSED, 0);
    } else if (there->id == id) {
        const bool paused = there->paused_until_ns > run->now_ns;
        send_report(node, SIM_PLAN_PORT_OPEN, paused ? there->paused_until_ns - run->now_ns : 0);
    }
}

static void port_probe(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct sim_node *node = node_of(transport);
    struct sim_run *run = node->run;
    if (id != node->port.probed) {
        node->port.probed = id;
        node->port.token++;
        node->port.report = DGRAFT_PORT_NO_NEWS;
    }
    if (id == 0 || id >= SIM_NODES_MAX) {
        return;
    }
    if (is_deceived(node) && sim_random_chance(stream_of(run), FORGED)) {
        run->counts.of[SIM_COUNT_ICMP_FORGED]++;
        send_report(node, SIM_PLAN_PORT_CLOSED, 0);
    }
    answer_probe(node, id);
}

static enum dgraft_port_report port_report(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct sim_node *node = node_of(transport);
    const enum dgraft_port_report report = id == node->port.probed ? node->port.report : DGRAFT_PORT_NO_NEWS;
    node->port.report = DGRAFT_PORT_NO_NEWS;
    if (report == DGRAFT_PORT_NO_NEWS && is_deceived(node) && sim_random_chance(stream_of(node->run), SUSPECT)) {
        return DGRAFT_PORT_SUSPECT;
    }
    return report;
}

static dgraft_time_ns port_watch(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns)
{
    struct sim_port *port = &node_of(transport)->port;
    const dgraft_time_ns refused_ns = id == port->watched ? port->refused_ns : 0;
    port->watched = id;
    port->now_ns = now_ns;
    port->refused_ns = 0;
    return refused_ns;
}

static dgraft_time_ns peer_trip_ns(const struct dgraft_transport *transport, dgraft_node_id id)
{
    const struct sim_network_rates *rates = &node_of(transport)->run->network.rates;
    (void)id;
    return rates->delay_min_ns + rates->delay_max_ns;
}

void sim_ports_open(struct sim_node *node)
{
    node->port = (struct sim_port){.ops = *node->transport->ops, .token = node->port.token + 1};
    node->port.ops.peer_trip_ns = peer_trip_ns;
    if (sim_does(node->run, SIM_ACT_ICMP)) {
        node->port.ops.port_probe = port_probe;
        node->port.ops.port_report = port_report;
        node->port.ops.port_watch = port_watch;
    }
    node->transport->ops = &node->port.ops;
}

void sim_ports_close(struct sim_node *node, enum sim_crash how)
{
    node->transport->ops->close(node->transport);
    node->transport = NULL;
    node->port.unpowered = how == SIM_CRASH_POWER;
    node->port.ended_ns = node->run->now_ns;
}

/* Without reports, followers wait for an election timeout after the last heartbeat. */
void sim_ports_elected(struct sim_node *node)
{
    struct sim_run *run = node->run;
    const struct sim_node *crashed = &run->nodes[node->port.crashed];
    node->port.crashed = 0;
    if (crashed->port.ended_ns == 0 || run->now_ns - crashed->port.ended_ns > run->election_timeout_ns / 4 * 3) {
        return;
    }
    run->counts.of[SIM_COUNT_EARLY_ELECTION]++;
    run->counts.of[SIM_COUNT_EARLY_FORWARD] += sim_forwards(run);
    run->counts.of[SIM_COUNT_EARLY_CALLS] += sim_does(run, SIM_ACT_CALLS);
    run->counts.of[SIM_COUNT_EARLY_LEADERS] += node->leaders[0] != '\0';
    run->counts.of[SIM_COUNT_EARLY_NAT] += run->nat.kinds[node->id] != SIM_NAT_NONE;
}

void sim_ports_sent(struct sim_node *node, dgraft_node_id to)
{
    struct sim_run *run = node->run;
    if (to != node->port.watched) {
        return;
    }
    const bool refused = run->nodes[to].driver == NULL && host_answers(node, to);
    if (refused || (is_deceived(node) && sim_random_chance(stream_of(run), SUSPECT))) {
        send_report(node, SIM_PLAN_PORT_REFUSED, 0);
    }
}

static void note_refusal(struct sim_node *node, dgraft_time_ns sent_ns)
{
    if (node->driver != NULL && sent_ns <= node->port.now_ns) {
        sim_trace_line(&node->run->trace, node->id, "is told that node %u refused a datagram", node->port.watched);
        node->port.refused_ns = sent_ns;
        if (node->port.watched != 0) {
            node->port.crashed = node->port.watched;
        }
        sim_node_plan_turn(node, node->run->now_ns);
    }
}

void sim_ports_arrive(struct sim_node *node, enum sim_plan_kind kind, uint64_t token)
{
    const enum dgraft_port_report report = kind == SIM_PLAN_PORT_OPEN ? DGRAFT_PORT_OPEN : DGRAFT_PORT_CLOSED;
    if (kind == SIM_PLAN_PORT_REFUSED) {
        note_refusal(node, token);
        return;
    }
    if (node->driver == NULL || token != node->port.token || node->port.report == DGRAFT_PORT_OPEN) {
        return;
    }

    sim_trace_line(&node->run->trace, node->id, "is told that the port of node %u is %s", node->port.probed,
                   report == DGRAFT_PORT_OPEN ? "open" : "closed");
    node->port.report = report;
    node->port.crashed = report == DGRAFT_PORT_CLOSED ? node->port.probed : 0;
    sim_node_plan_turn(node, node->run->now_ns);
}
