/* Read leases (sim_leases.h). During the faults, some members may lack the option, and one draws it at each start. */
#include "sim_leases.h"

#include "sim_stage.h"

#define ROUNDS       3u
#define STEP_NS      (5 * NS_PER_MS)
#define PROMISED_NS  (4 * NS_PER_S) /* members report to each other once a second */
#define SHORTER_PART 3u             /* a short election timeout is this part of the usual one */

static struct sim_random *stream_of(struct sim_run *run)
{
    return &run->act_random[SIM_ACT_LEASES];
}

void sim_leases_draw(struct sim_run *run)
{
    struct sim_random *random = stream_of(run);
    if (!sim_does(run, SIM_ACT_LEASES)) {
        return;
    }

    const bool some_forget = sim_random_chance(random, SIM_PERCENT(40));
    run->plan.leases = true;
    run->nodes[sim_random_between(random, 1, run->plan.nodes)].redraws_lease = true;
    for (dgraft_node_id id = 1; some_forget && id <= run->plan.nodes; id++) {
        run->nodes[id].lease = sim_random_chance(random, SIM_PERCENT(50)) ? SIM_LEASE_FORGOTTEN : SIM_LEASE_USUAL;
    }
}

void sim_leases_options(struct sim_node *node, struct dgraft_config *config)
{
    struct sim_run *run = node->run;
    if (node->redraws_lease && run->phase == SIM_PHASE_FAULTS) {
        node->lease = sim_random_chance(stream_of(run), SIM_PERCENT(50)) ? SIM_LEASE_FORGOTTEN : SIM_LEASE_USUAL;
    }

    config->lease_drift_ppm = run->plan.leases && node->lease != SIM_LEASE_FORGOTTEN ? 2 * run->plan.drift_ppm + 1 : 0;
    if (node->lease == SIM_LEASE_SHORT) {
        config->election_timeout_ns /= SHORTER_PART;
        config->heartbeat_interval_ns /= SHORTER_PART;
    }
}

static bool has_lease(const struct sim_node *node)
{
    return node->driver != NULL && sim_node_clock(node) < node->lease_until_ns;
}

void sim_leases_turned(struct sim_node *node, const struct dgraft_core_status *status)
{
    struct sim_run *run = node->run;
    node->lease_until_ns = status->lease_until_ns;
    run->counts.of[SIM_COUNT_LEASE] += has_lease(node);
    if (status->role != DGRAFT_ROLE_LEADER) {
        return;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        const struct sim_node *holder = &run->nodes[id];
        if (holder != node && holder->check == node->check && has_lease(holder) &&
            (has_lease(node) || sim_stage_status(holder).core.term < status->term)) {
            sim_check_fail(&run->check, "I-LEASE: node %u holds a lease while node %u leads", id, node->id);
        }
    }
}

/* Restarts these members in turn with a setting, as the manual says. Returns the leader; NULL after a finding. */
static struct sim_node *roll_out(struct sim_run *run, dgraft_node_set members, dgraft_node_set changed,
                                 enum sim_lease lease)
{
    struct sim_node *leader = sim_stage_settle(run, members);
    for (; changed != 0 && leader != NULL; changed &= changed - 1) {
        struct sim_node *node = &run->nodes[dgraft_node_set_first(changed)];
        if (node->lease != lease) {
            node->lease = lease;
            sim_stage_restart(node);
            leader = sim_stage_settle(run, members);
        }
    }
    return leader;
}

/* L-LEASE. Returns the holder; NULL after a finding. */
static struct sim_node *await_lease(struct sim_run *run)
{
    for (const uint64_t until_ns = run->now_ns + PROMISED_NS; sim_go_on(run, run->now_ns + STEP_NS);) {
        struct sim_node *leader = sim_only_leader(run);
        if (leader != NULL && has_lease(leader)) {
            return leader;
        }
        if (run->now_ns >= until_ns) {
            (void)sim_check_fail(&run->check, "L-LEASE: all members have leases, and no leader holds one");
        }
    }
    return NULL;
}

/* A firewall rejects what the others send to the leader, so its port looks closed. Clients go on reading from it, and
 * writing to the next one. */
static bool outlast_lease(struct sim_run *run, struct sim_node *leader, dgraft_node_set others)
{
    for (const uint64_t until_ns = run->now_ns + 2 * run->election_timeout_ns; run->now_ns < until_ns;) {
        for (dgraft_node_set left = others; left != 0; left &= left - 1) {
            struct sim_node *node = &run->nodes[dgraft_node_set_first(left)];
            if (node->port.probed == leader->id) {
                sim_ports_arrive(node, SIM_PLAN_PORT_CLOSED, node->port.token);
            }
            if (sim_stage_status(node).core.role == DGRAFT_ROLE_LEADER) {
                (void)sim_propose(run, node, SIM_COMMAND_BYTES_MIN);
            }
        }
        if (leader->driver != NULL) {
            sim_read(run, leader);
        }
        if (!sim_go_on(run, run->now_ns + STEP_NS)) {
            return false;
        }
    }

    dgraft_sim_network_heal(&run->network);
    return true;
}

/* Only the leader has the usual settings. */
static bool change_all_followers(struct sim_run *run, const struct sim_node *holder, dgraft_node_set members,
                                 enum sim_lease lease)
{
    struct sim_node *leader = roll_out(run, members, members & ~dgraft_node_set_of(holder->id), lease);
    if (leader == NULL) {
        return false;
    }

    dgraft_sim_network_isolate(&run->network, run->plan.nodes, leader->id);
    return outlast_lease(run, leader, members & ~dgraft_node_set_of(leader->id));
}

/* The lease rests on a bare majority. One of them forgets its promise in a restart, which the leader does not see. */
static bool restart_one_unseen(struct sim_run *run, struct sim_node *leader, dgraft_node_set voters,
                               enum sim_lease lease)
{
    const dgraft_node_set followers = voters & ~dgraft_node_set_of(leader->id);
    dgraft_node_set near = followers;
    while (dgraft_node_set_count(near) > dgraft_node_set_count(voters) / 2) {
        const dgraft_node_id id = sim_stage_pick(run, SIM_ACT_LEASES, near)->id;
        run->network.blocked[id][leader->id] = run->network.blocked[leader->id][id] = true;
        near &= ~dgraft_node_set_of(id);
    }
    if (!sim_go_on(run, run->now_ns + sim_random_between(stream_of(run), 2, 40) * run->election_timeout_ns / 10)) {
        return false;
    }

    struct sim_node *restarted = sim_stage_pick(run, SIM_ACT_LEASES, near);
    dgraft_sim_network_isolate(&run->network, run->plan.nodes, leader->id);
    restarted->lease = lease;
    sim_stage_restart(restarted);
    return outlast_lease(run, leader, followers);
}

static bool play_round(struct sim_run *run, dgraft_node_set members, dgraft_node_set voters)
{
    struct sim_node *holder = await_lease(run);
    const enum sim_lease lease =
        sim_random_chance(stream_of(run), SIM_PERCENT(50)) ? SIM_LEASE_FORGOTTEN : SIM_LEASE_SHORT;
    if (holder == NULL) {
        return false;
    }

    run->counts.of[SIM_COUNT_ACT_LEASES]++;
    if (sim_random_chance(stream_of(run), SIM_PERCENT(50))) {
        return change_all_followers(run, holder, members, lease);
    }
    return restart_one_unseen(run, holder, voters, lease);
}

bool sim_leases(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_LEASES) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    const dgraft_node_set members = dgraft_membership_all(&membership);
    const uint32_t rounds = dgraft_node_set_count(membership.voters) >= 3 ? ROUNDS : 0;

    run->stages_health = true;
    bool holds = roll_out(run, members, members, SIM_LEASE_USUAL) != NULL;
    for (uint32_t round = 0; holds && round < rounds; round++) {
        holds = play_round(run, members, membership.voters) && roll_out(run, members, members, SIM_LEASE_USUAL) != NULL;
    }
    run->stages_health = false;
    return holds;
}
