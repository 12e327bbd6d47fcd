/* The faults that happen to nodes and links during a run. */
#include "tests/protocol/sim/sim_run.h"

enum fault {
    FAULT_PARTITION,
    FAULT_CRASH,
    FAULT_KILL,
    FAULT_CRASH_ALL,
    FAULT_PAUSE,
    FAULT_STALL,
    FAULT_SYNC,
    FAULT_FULL,
    FAULT_CLOSE,
    FAULT_LEADER,
    FAULT_TRANSFER,
    FAULT_TOTAL
};

static struct sim_node *any_node(struct sim_run *run)
{
    return &run->nodes[sim_random_between(&run->random, 1, run->plan.nodes)];
}

/* Returns a node that believes to lead; if there is none, any node. */
static struct sim_node *leading_node(struct sim_run *run)
{
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        const struct sim_ghost *ghost = &run->check.ghosts[id];
        if (run->nodes[id].driver != NULL && ghost->seen.role == DGRAFT_ROLE_LEADER) {
            return &run->nodes[id];
        }
    }
    return any_node(run);
}

static void crash_all(struct sim_run *run)
{
    run->counts.of[SIM_COUNT_CRASH_ALL]++;
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        sim_node_crash(&run->nodes[id], SIM_CRASH_POWER);
    }
}

static void pause(struct sim_run *run, struct sim_node *node)
{
    if (node->driver == NULL) {
        return;
    }
    run->counts.of[SIM_COUNT_PAUSE]++;
    /* Datagrams that arrive meanwhile wait, or find the receive buffer full. */
    node->deaf = sim_random_chance(&run->random, SIM_PERCENT(50));
    /* It may be stopped in the middle of a turn, which then continues with the time that it read before. */
    node->slept_at_ns = sim_random_chance(&run->random, SIM_PERCENT(30)) ? sim_node_clock(node) : 0;
    node->paused_until_ns = run->now_ns + sim_random_between(&run->random, 10, 1200) * NS_PER_MS;
    node->awake_ns = node->paused_until_ns;
    sim_trace_line(&run->trace, node->id, "paused");
}

/* In a quarter of the cases the process lacks descriptors instead of space: for all opens, or for a few. */
static void cause_shortage(struct sim_run *run, struct sim_node *node)
{
    const uint64_t drawn = sim_random_below(&run->random, 3 * run->plan.segment_bytes);
    const bool lacks_space = drawn % 4 != 0;
    node->disk->free_bytes = lacks_space ? drawn : UINT64_MAX / 2;
    node->disk->refused_opens = 0;
    if (!lacks_space) {
        node->disk->refused_opens = drawn % 8 == 0 ? 1000000 : 200000;
    }
    sim_trace_line(&run->trace, node->id, lacks_space ? "disk fills up" : "runs out of descriptors");
}

static void part(struct sim_run *run)
{
    if (run->plan.nodes < 2) {
        return;
    }

    dgraft_sim_network_heal(&run->network);
    if (sim_random_chance(&run->random, SIM_PERCENT(30))) {
        dgraft_sim_network_isolate(&run->network, run->plan.nodes, leading_node(run)->id);
    } else {
        dgraft_sim_network_part(&run->network, run->plan.nodes);
    }

    run->parted_ns = run->now_ns + 3000 * NS_PER_MS;
    sim_trace_line(&run->trace, 0, "partition");
    sim_later(run, sim_random_between(&run->random, 50, 3000) * NS_PER_MS, SIM_PLAN_HEAL, 0, 0, NULL);
}

static void strike(struct sim_run *run, struct sim_node *node, enum fault fault)
{
    switch (fault) {
    case FAULT_PARTITION:
        part(run);
        break;
    case FAULT_CRASH:
        run->counts.of[SIM_COUNT_CRASH_POWER] += node->driver != NULL;
        sim_node_crash(node, SIM_CRASH_POWER);
        break;
    case FAULT_KILL:
        run->counts.of[SIM_COUNT_CRASH_PROCESS] += node->driver != NULL;
        sim_node_crash(node, SIM_CRASH_PROCESS);
        break;
    case FAULT_CRASH_ALL:
        crash_all(run);
        break;
    case FAULT_PAUSE:
        pause(run, sim_random_chance(&run->random, SIM_PERCENT(40)) ? leading_node(run) : node);
        break;
    case FAULT_STALL:
        node->slow_until_ns = run->now_ns + sim_random_between(&run->random, 20, 1500) * NS_PER_MS;
        sim_trace_line(&run->trace, node->id, "disk stalls");
        break;
    case FAULT_SYNC:
        node->disk->failing_syncs = 1;
        sim_trace_line(&run->trace, node->id, "next sync fails");
        break;
    case FAULT_FULL:
        cause_shortage(run, node);
        break;
    case FAULT_CLOSE:
        sim_node_close(node);
        break;
    case FAULT_LEADER:
        sim_node_crash(leading_node(run),
                       sim_random_chance(&run->random, SIM_PERCENT(50)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        break;
    case FAULT_TRANSFER:
        sim_transfer(run, sim_random_chance(&run->random, SIM_PERCENT(80)) ? leading_node(run) : node);
        break;
    case FAULT_TOTAL:
        break;
    }
}

static void churn(struct sim_run *run)
{
    if (sim_random_chance(&run->random, SIM_PERCENT(15))) {
        sim_wipe(run, any_node(run));
    } else {
        sim_change(run, sim_random_chance(&run->random, SIM_PERCENT(90)) ? leading_node(run) : any_node(run));
    }
}

void sim_fault(struct sim_run *run)
{
    /* How many of 100 faults are of each kind. */
    static const uint32_t shares[FAULT_TOTAL] = {25, 12, 11, 3, 12, 10, 4, 4, 5, 6, 8};
    uint64_t drawn = sim_random_below(&run->random, 100);
    int fault = 0;

    while (fault + 1 < FAULT_TOTAL && drawn >= shares[fault]) {
        drawn -= shares[fault];
        fault++;
    }
    sim_trace_event(&run->trace, 0, SIM_EVENT_FAULT, &fault, sizeof fault);
    if (sim_random_chance(&run->random, run->plan.churn)) {
        churn(run);
    } else {
        strike(run, any_node(run), (enum fault)fault);
    }
    if (sim_ports_kill_due(run)) {
        strike(run, leading_node(run), FAULT_KILL);
    }
    sim_rot(&run->nodes[run->plan.rotting]);
    if (run->plan.snapshots.every != 0) {
        sim_snapshots_ask(run, &run->nodes[sim_random_between(&run->snapshots_random, 1, run->plan.nodes)]);
    }
    const uint64_t mean = run->plan.fault_every_ns;
    sim_later(run, sim_random_between(&run->random, mean / 10, 2 * mean), SIM_PLAN_FAULT, 0, 0, NULL);
}

void sim_heal(struct sim_run *run)
{
    struct sim_network_rates *rates = &run->network.rates;

    sim_trace_line(&run->trace, 0, "everything heals");
    run->damage_found_healed = sim_damage_found(run);
    sim_versions_heal(run);
    dgraft_sim_network_heal(&run->network);
    run->parted_ns = run->now_ns;
    sim_addresses_restore(run);
    *rates = (struct sim_network_rates){.delay_min_ns = 20000, .delay_max_ns = 2 * NS_PER_MS};
    run->plan.sync_max_ns = run->plan.sync_min_ns + NS_PER_MS;
    run->plan.turn_slack_ns = 0;
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        struct sim_node *node = &run->nodes[id];
        node->disk->rates.short_read = 0;
        node->disk->rates.short_write = 0;
        node->disk->rates.eintr = 0;
        node->disk->failing_syncs = 0;
        node->disk->free_bytes = UINT64_MAX;
        node->slow_until_ns = 0;
        if (node->driver == NULL) {
            sim_node_open(node);
        }
        node->paused_until_ns = 0;
        node->slept_at_ns = 0;
        if (node->working) {
            sim_later(run, NS_PER_MS, SIM_PLAN_FILES, node->id, node->incarnation,
                      NULL); /* however late it was to be */
        }
        node->turn_at_ns = UINT64_MAX;
        sim_node_plan_turn(node, run->now_ns);
    }
}
