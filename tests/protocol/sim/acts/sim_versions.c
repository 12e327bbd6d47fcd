/* The acts "upgrade" and "clock". Nodes start with newer and older programs, and an operator raises the cluster's
 * version and changes the members at any time. Clocks jump ahead and back. */
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <stdlib.h>

#define OLDER 120000u /* per million starts: the program is not the newest */

void sim_versions_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    struct sim_run *run = node->run;
    struct sim_random *random = &run->program_random;
    node->version = 1;
    if (!sim_does(run, SIM_ACT_UPGRADE)) {
        return;
    }
    if (run->release == 0) {
        run->release = 2;
    }

    /* Half of the nodes that may be added keep their first program, until everything heals. */
    const bool outdated = node->id > run->plan.initial_members && (run->plan.outdated >> node->id & 1u) != 0;
    if (run->phase != SIM_PHASE_FAULTS) {
        node->version = run->release;
    } else if (!outdated) {
        const bool older = sim_random_chance(random, OLDER);
        node->version = older ? (uint32_t)sim_random_between(random, 1, run->release - 1) : run->release;
    }

    options->machine.version = node->version;
    sim_check_program(node->check, node->id, node->version);
    sim_trace_line(&run->trace, node->id, "starts with version %u", node->version);
}

bool sim_versions_too_old(const struct sim_node *node)
{
    const bool too_old = node->version < node->run->version_asked;
    node->run->counts.of[SIM_COUNT_TOO_OLD] += too_old;
    return too_old;
}

/* I-VERSION: every member has run a program with that version after the request. */
static void check_programs(const struct sim_upgrade_request *request, struct dgraft_position position)
{
    struct sim_run *run = request->node->run;
    const struct sim_membership *members = sim_members_at(request->node->check, position);
    for (dgraft_node_id id = 1; members != NULL && id <= run->plan.nodes; id++) {
        bool ran = !dgraft_node_set_has(dgraft_membership_all(&members->membership), id);
        for (uint32_t version = request->version; version <= SIM_VERSIONS_MAX; version++) {
            ran = ran || run->nodes[id].version_ran_ns[version] >= request->cause->begun_ns;
        }
        if (!ran) {
            sim_check_fail(&run->check,
                           "I-VERSION: entry %llu raises the version to %u; node %u has not run such a "
                           "program since the request",
                           (unsigned long long)position.index, request->version, id);
        }
    }
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct sim_upgrade_request *request = context;
    struct sim_run *run = request->node->run;
    request->cause->refused = answer->fate == DGRAFT_PROPOSAL_REFUSED && !request->node->dying;
    if (answer->fate == DGRAFT_PROPOSAL_COMMITTED && !answer->repeated) {
        check_programs(request, answer->position);
    }
    run->counts.of[SIM_COUNT_UPGRADE_REFUSED] += answer->reason == DGRAFT_OUTCOME_INVALID;
    sim_trace_line(&run->trace, request->node->id, "answers the upgrade to %u: fate %d", request->version,
                   (int)answer->fate);
}

static void ask_for_upgrade(struct sim_run *run, struct sim_node *node)
{
    if (run->upgrade_requests == NULL) {
        run->upgrade_requests = calloc(SIM_UPGRADES_MAX, sizeof *run->upgrade_requests);
    }
    if (node->driver == NULL || run->upgrade_requests == NULL || run->upgrade_request_count == SIM_UPGRADES_MAX) {
        return;
    }

    struct sim_upgrade_request *request = &run->upgrade_requests[run->upgrade_request_count++];
    request->node = node;
    request->version = run->release - (run->release > 2 && sim_random_chance(&run->program_random, SIM_PERCENT(30)));
    request->proposal = (struct dgraft_proposal){.context = request, .answered = answered};
    run->version_asked = dgraft_max32(run->version_asked, request->version);
    if (sim_calls_take_upgrade(run, request->version)) {
        return;
    }

    request->cause = sim_cause_new(run, SIM_UPGRADES, request->version);
    if (request->cause != NULL &&
        dgraft_driver_upgrade(node->driver, &request->proposal, request->version) == DGRAFT_OK) {
        sim_node_plan_turn(node, run->now_ns);
    }
}

static void upgrade(struct sim_run *run, struct sim_node *any)
{
    const uint64_t drawn = sim_random_below(&run->program_random, 100);
    const bool upgraded = sim_version_at(&run->check, run->check.committed_last) == run->release;
    if (drawn < 40) {
        ask_for_upgrade(run, sim_chosen_node(run));
    } else if (drawn < 80 && any->version < run->release) {
        sim_node_crash(any, SIM_CRASH_PROCESS);
    } else if (drawn >= 80 && drawn < 90 && upgraded && run->release < SIM_VERSIONS_MAX) {
        run->release++;
    } else if (drawn >= 90 && run->plan.churn != 0) {
        sim_change(run, sim_chosen_node(run));
    }
}

/* Sets the clock of a node, usually the leader's, ahead by up to a day or by seconds, or right again. */
static void set_clock(struct sim_run *run)
{
    static const uint64_t most_ns[3] = {0, 3000 * NS_PER_MS, NS_PER_DAY};
    struct sim_random *random = &run->program_random;
    struct sim_node *node = sim_chosen_node(run);
    node->wall_offset_ns = sim_random_below(random, most_ns[sim_random_below(random, 3)]);
    if (node->wall_offset_ns > run->wall_offset_most_ns) {
        run->wall_offset_most_ns = node->wall_offset_ns;
    }
    run->counts.of[SIM_COUNT_ACT_CLOCK]++;
    sim_trace_line(&run->trace, node->id, "its clock is now ahead by %llu ms",
                   (unsigned long long)(node->wall_offset_ns / NS_PER_MS));
}

void sim_versions_act(struct sim_run *run)
{
    struct sim_random *random = &run->program_random;
    if (run->phase != SIM_PHASE_FAULTS || !(sim_does(run, SIM_ACT_UPGRADE) || sim_does(run, SIM_ACT_CLOCK))) {
        return;
    }
    if (sim_does(run, SIM_ACT_UPGRADE)) {
        upgrade(run, &run->nodes[sim_random_between(random, 1, run->plan.nodes)]);
    }
    if (sim_does(run, SIM_ACT_CLOCK) && sim_random_chance(random, SIM_PERCENT(10))) {
        set_clock(run);
    }
    sim_later(run, sim_random_between(random, 10, 300) * NS_PER_MS, SIM_PLAN_VERSIONS, 0, 0, NULL);
}

void sim_versions_heal(struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].version < run->version_asked) {
            sim_node_crash(&run->nodes[id], SIM_CRASH_PROCESS);
        }
    }
}
