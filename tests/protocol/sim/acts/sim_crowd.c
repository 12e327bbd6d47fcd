/* The act "crowd": at the end of a run, a member is removed, and clients that never close their sessions fill the table.
 * Then a member saves its state: in peace, while more sessions are opened, or while it is cut off. It starts again from
 * that snapshot, or a member that was away receives it.
 *
 *   I-KEEP   a member that has loaded the snapshot knows who was removed, and notices if it has loaded another state */
#include "node/driver/private/driver_private.h"
#include "sim_stage.h"

#include <stdlib.h>

#define TABLE_SESSIONS 4096u
#define OPENINGS_MAX   200u /* under way at once */
#define WAIT_NS        (10000 * NS_PER_MS)

enum variant { SAVE_IN_PEACE = 0, SAVE_AMID_OPENINGS, SAVE_CUT_OFF, SAVE_AND_SEND, SAVE_CUT_OFF_AND_SEND, SAVE_TOTAL };

struct opening {
    struct dgraft_proposal proposal;
    bool under_way;
};

struct sim_crowd {
    struct sim_run *run;
    dgraft_node_set members; /* those that take part */
    dgraft_node_set removed;
    struct sim_node *leader;
    struct opening openings[OPENINGS_MAX];
};

static void note_opened(void *context, const struct dgraft_proposal_answer *answer)
{
    struct opening *opening = context;
    (void)answer;
    opening->under_way = false;
}

/* Keeps so many openings under way for a moment. */
static bool open_sessions(struct sim_crowd *crowd, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct opening *opening = &crowd->openings[i];
        if (!opening->under_way) {
            opening->proposal = (struct dgraft_proposal){.context = opening, .answered = note_opened};
            opening->under_way =
                dgraft_driver_session_open(crowd->leader->driver, &opening->proposal, FORWARD_SESSION_NS) == DGRAFT_OK;
        }
    }
    sim_node_plan_turn(crowd->leader, crowd->run->now_ns);
    return sim_go_on(crowd->run, crowd->run->now_ns + 2 * NS_PER_MS);
}

static bool settle(struct sim_crowd *crowd)
{
    crowd->leader = sim_stage_settle(crowd->run, crowd->members);
    return crowd->leader != NULL;
}

/* Restarts the members with digests, and with snapshots that suit a large table. Most programs forward, and so record who
 * was removed; the others are like raftd. */
static bool restart_members(struct sim_crowd *crowd)
{
    struct sim_run *run = crowd->run;
    run->plan.acts |=
        sim_random_chance(&run->act_random[SIM_ACT_CROWD], SIM_PERCENT(70)) ? SIM_ACT_BIT(SIM_ACT_FORWARD) : 0;
    run->plan.digests = UINT64_MAX;
    run->plan.snapshots.every = TABLE_SESSIONS - 100;
    run->plan.snapshots.by_bytes = false;
    run->plan.snapshots.chunk_bytes = 16000;
    run->committed_healed = run->check.committed_last;
    for (dgraft_node_set left = crowd->members; left != 0; left &= left - 1) {
        run->nodes[dgraft_node_set_first(left)].installs_healed = 0;
        sim_stage_restart(&run->nodes[dgraft_node_set_first(left)]);
    }
    return settle(crowd) && sim_go_on(run, run->now_ns + 2 * run->election_timeout_ns) && settle(crowd);
}

static bool remove_follower(struct sim_crowd *crowd)
{
    const dgraft_node_set followers = crowd->members & ~dgraft_node_set_of(crowd->leader->id);
    if (!sim_forwards(crowd->run) || followers == 0) {
        return true;
    }
    const dgraft_node_id id = sim_stage_pick(crowd->run, SIM_ACT_CROWD, followers)->id;
    if (sim_ask(crowd->run, DGRAFT_CHANGE_REMOVE, id)) {
        crowd->members &= ~dgraft_node_set_of(id);
        crowd->removed = dgraft_node_set_of(id);
    }
    return settle(crowd);
}

static bool fill_table(struct sim_crowd *crowd)
{
    struct sim_run *run = crowd->run;
    const uint64_t until_ns = run->now_ns + WAIT_NS;
    while (sim_stage_status(crowd->leader).sessions.open < TABLE_SESSIONS) {
        if (run->now_ns >= until_ns) {
            return sim_check_fail(&run->check, "L-COMMIT: the session table does not fill");
        }
        if (!open_sessions(crowd, OPENINGS_MAX)) {
            return false;
        }
    }
    return settle(crowd);
}

/* Goes on until the node has a snapshot of all that it has applied by now. */
static bool save(struct sim_crowd *crowd, struct sim_node *node, uint32_t openings)
{
    struct sim_run *run = crowd->run;
    const uint64_t until_ns = run->now_ns + WAIT_NS;
    const dgraft_index applied = sim_stage_status(node).core.applied;
    bool asked = false;

    while (sim_stage_status(node).core.snapshot.position.index < applied) {
        if (run->now_ns >= until_ns) {
            return sim_check_fail(&run->check, "L-PROGRESS: node %u makes no snapshot of a full table", node->id);
        }
        if (!asked) {
            asked = dgraft_driver_snapshot(node->driver) == DGRAFT_OK;
            sim_node_plan_turn(node, run->now_ns);
        }
        if (!(openings > 0 ? open_sessions(crowd, openings) : sim_go_on(run, run->now_ns + 10 * NS_PER_MS))) {
            return false;
        }
    }
    return true;
}

/* Checks a node that loads its next snapshot wrongly, as soon as it has done so. */
static bool check_loaded(const struct sim_crowd *crowd, const struct sim_node *node)
{
    struct sim_run *run = crowd->run;
    const uint64_t until_ns = run->now_ns + WAIT_NS;
    while (!node->spoiled && run->now_ns < until_ns && sim_go_on(run, run->now_ns + 10 * NS_PER_MS)) {
    }
    if (!sim_go_on(run, run->now_ns + NS_PER_MS)) {
        return false;
    }

    run->counts.of[SIM_COUNT_ACT_CROWD] += node->spoiled;
    if ((crowd->removed & ~dgraft_driver_removed(node->driver)) != 0) {
        return sim_check_fail(&run->check, "I-KEEP: node %u has forgotten that node %u was removed", node->id,
                              dgraft_node_set_first(crowd->removed));
    }

    return !node->spoiled || sim_stage_status(node).comparison.load_differs != 0 ||
           sim_check_fail(&run->check, "I-KEEP: node %u has loaded another state than was saved, and does not notice",
                          node->id);
}

/* Lets just so many voters save that they are a majority with the one that is away. They can then make no room in the
 * table until that one has received a snapshot. */
static bool save_without_majority(struct sim_crowd *crowd, dgraft_node_set voters, const struct sim_node *away)
{
    struct sim_run *run = crowd->run;
    dgraft_node_set savers = voters & ~dgraft_node_set_of(away->id);
    while (dgraft_node_set_count(savers) > dgraft_node_set_count(voters) / 2) {
        savers &= savers - 1;
    }

    dgraft_sim_network_split(&run->network, run->plan.nodes, savers);
    dgraft_sim_network_isolate(&run->network, run->plan.nodes, away->id);
    for (dgraft_node_set left = savers; left != 0; left &= left - 1) {
        if (!save(crowd, &run->nodes[dgraft_node_set_first(left)], 0)) {
            return false;
        }
    }

    dgraft_sim_network_split(&run->network, run->plan.nodes, savers | dgraft_node_set_of(away->id));
    return true;
}

static bool save_at_leader(struct sim_crowd *crowd)
{
    const bool saved = save(crowd, crowd->leader, 0);
    dgraft_sim_network_heal(&crowd->run->network);
    return saved;
}

static bool try_sending(struct sim_crowd *crowd, dgraft_node_set voters, enum variant variant)
{
    struct sim_run *run = crowd->run;
    struct sim_node *away = sim_stage_pick(run, SIM_ACT_CROWD, voters & ~dgraft_node_set_of(crowd->leader->id));
    dgraft_sim_network_isolate(&run->network, run->plan.nodes, away->id);
    crowd->members &= ~dgraft_node_set_of(away->id);
    if (!fill_table(crowd) ||
        !(variant == SAVE_AND_SEND ? save_at_leader(crowd) : save_without_majority(crowd, voters, away))) {
        return false;
    }
    run->check.flawed = true;
    away->flaw = SIM_FLAW_LOAD;
    return check_loaded(crowd, away);
}

static bool try_restarting(struct sim_crowd *crowd, enum variant variant)
{
    struct sim_run *run = crowd->run;
    struct sim_node *node = sim_stage_pick(run, SIM_ACT_CROWD, crowd->members);
    if (!fill_table(crowd)) {
        return false;
    }
    if (variant == SAVE_CUT_OFF) {
        dgraft_sim_network_isolate(&run->network, run->plan.nodes, node->id);
    }
    if (!save(crowd, node, variant == SAVE_AMID_OPENINGS ? 8 : 0)) {
        return false;
    }

    run->check.flawed = true;
    sim_node_crash(node, SIM_CRASH_POWER);
    node->flaw = SIM_FLAW_LOAD;
    sim_node_open(node);
    return check_loaded(crowd, node);
}

bool sim_crowd(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_CROWD) || !sim_stage_is_clear(run) || leader == NULL || run->plan.durable != 0 ||
        run->plan.snapshots.every == 0) {
        return true;
    }

    struct sim_crowd *crowd = calloc(1, sizeof *crowd);
    if (crowd == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    const enum variant variant = (enum variant)sim_random_below(&run->act_random[SIM_ACT_CROWD], SAVE_TOTAL);
    crowd->run = run;
    crowd->members = dgraft_membership_all(&membership);
    run->crowd = crowd;
    if (!restart_members(crowd) || !remove_follower(crowd)) {
        return false;
    }

    const dgraft_node_set voters = membership.voters & crowd->members;
    return variant >= SAVE_AND_SEND && dgraft_node_set_count(voters) >= 3 ? try_sending(crowd, voters, variant)
                                                                          : try_restarting(crowd, variant);
}
