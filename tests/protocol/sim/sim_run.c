/* Runs one seed: the loop of events, then healing, and what a healthy cluster must do (sim_run.h). */
#include "sim_run.h"
#include "tests/protocol/sim/acts/sim_compare.h"
#include "tests/protocol/sim/acts/sim_leases.h"

#include "wire/posix/min_max.h"

#include <dgraft/advice.h>
#include <stdlib.h>
#include <string.h>

/* Bounds on liveness, in election timeouts. */
#define HEAL_TIMEOUTS  40u
#define HEAL_ENTRIES   25u /* how many a lagging member must receive in each, even with reordered datagrams */
#define QUIET_TIMEOUTS 20u
#define LATE_CHUNKS    4u /* first parts of a snapshot, each for a FETCH that the network had delayed */

#define SNAPSHOTS_SEED UINT64_C(0x5eed0f5a45075)
#define ROT_SEED       UINT64_C(0x726f7420726f7420)
#define ACTS_SEED      UINT64_C(0x6163747320616374)
#define PROGRAM_SEED   UINT64_C(0x70726f6772616d73)

bool sim_later(struct sim_run *run, uint64_t delay_ns, uint32_t kind, dgraft_node_id node, uint64_t number, void *data)
{
    const struct sim_planned planned = {
        .at_ns = run->now_ns + delay_ns, .kind = kind, .node = node, .number = number, .data = data};

    if (!dgraft_sim_queue_push(&run->queue, &planned)) {
        return sim_check_fail(&run->check, "out of memory");
    }
    return true;
}

/* Returns the number in a transport's name "n1:1"; 0 if it is another name. */
static uint32_t number_of(const struct dgraft_address *address)
{
    const char *digit =
        address->size == 4 && address->bytes[0] == 'n' ? strchr(SIM_ADDRESS_DIGITS, address->bytes[1]) : NULL;
    return digit == NULL || *digit == '\0' ? 0 : (uint32_t)(digit - SIM_ADDRESS_DIGITS);
}

uint32_t sim_destination(const struct sim_run *run, dgraft_node_id sender, const struct dgraft_address *to)
{
    const dgraft_node_id translated = sim_nat_owner(run, sender, to);
    return translated != 0 ? run->nodes[translated].address : number_of(to);
}

static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct sim_run *run = context;
    const uint32_t sender = run->at[number_of(from)];
    const uint32_t address = sim_destination(run, sender, to);
    const uint32_t receiver = run->at[address];

    if (run->nodes[sender].dying) {
        return;
    }
    sim_trace_event(&run->trace, sender, SIM_EVENT_SEND, bytes, size);
    const uint64_t chunks = run->counts.of[SIM_COUNT_SNAPSHOT_CHUNK];
    sim_check_sent(run->nodes[sender].check, sender, address, bytes, size);
    if (receiver != 0) {
        run->chunks_to_nodes += run->counts.of[SIM_COUNT_SNAPSHOT_CHUNK] - chunks;
        sim_ports_sent(&run->nodes[sender], receiver);
        run->nat.port = sim_nat_port(run, sender, receiver, to);
        const uint64_t busy_ns = run->nodes[sender].busy_until_ns;
        dgraft_sim_network_send(&run->network, dgraft_max(busy_ns, run->now_ns), sender, receiver, bytes, size);
    }
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    const struct sim_run *run = context;
    const uint64_t later_ns = packet->sent_ns - run->now_ns; /* the sender is busy until then */
    if (!sim_later(context, later_ns + delay_ns, SIM_PLAN_ARRIVE, packet->to, run->nat.port, packet)) {
        free(packet);
    }
}

static void arrive(struct sim_run *run, struct sim_packet *packet, uint32_t port)
{
    struct sim_node *node = &run->nodes[packet->to];

    const bool overflows = node->deaf && node->paused_until_ns > run->now_ns;
    if (overflows) {
        run->counts.of[SIM_COUNT_DATAGRAM_OVERFLOW]++;
    }

    const bool outlived = packet->sent_ns < run->began_ns; /* it takes longer to create a cluster again */
    if (node->driver != NULL && !overflows && !outlived) {
        struct dgraft_address from;
        struct dgraft_address to;
        if (packet->damaged && !sim_check_cut_between_frames(&run->check, packet)) {
            sim_check_damaged(&run->check, packet->bytes, packet->size);
        }
        sim_trace_event(&run->trace, packet->to, SIM_EVENT_DELIVER, packet->bytes, packet->size);
        if (packet->sent_ns <= run->plan.faulty_ns) {
            run->faulty_arrival_ns = run->now_ns;
        }
        sim_nat_source(&run->nodes[packet->from], port, &from);
        dgraft_memory_address(sim_address(node->address), &to);
        dgraft_memory_hub_inject(run->hub, &from, &to, packet->bytes, packet->size);
        sim_node_plan_turn(node, run->now_ns);
    }
    free(packet);
}

static void heal_network(struct sim_run *run)
{
    dgraft_sim_network_heal(&run->network);
    run->parted_ns = run->now_ns;
}

static void happen(struct sim_run *run, const struct sim_planned *planned)
{
    struct sim_node *node = &run->nodes[planned->node];

    switch ((enum sim_plan_kind)planned->kind) {
    case SIM_PLAN_ARRIVE:
        arrive(run, planned->data, (uint32_t)planned->number);
        break;
    case SIM_PLAN_TURN:
        if (node->driver != NULL && planned->number == node->turn_number) {
            sim_node_turn(node);
        }
        break;
    case SIM_PLAN_PERFORM:
        if (node->driver != NULL && planned->number == node->incarnation) {
            sim_node_perform(node);
        }
        break;
    case SIM_PLAN_FILES:
        if (node->driver != NULL && planned->number == node->incarnation) {
            sim_snapshots_work(node);
        }
        break;
    case SIM_PLAN_RESTART:
        if (planned->number == node->incarnation) {
            sim_node_open(node);
        }
        break;
    case SIM_PLAN_FAULT:
        if (run->phase == SIM_PHASE_FAULTS) {
            sim_fault(run);
        }
        break;
    case SIM_PLAN_PART:
        if (run->phase == SIM_PHASE_FAULTS) {
            sim_part_joiner(run, node);
        }
        break;
    case SIM_PLAN_ACT:
        if (run->phase == SIM_PHASE_FAULTS) {
            sim_operator_act(run);
        }
        break;
    case SIM_PLAN_VERSIONS:
        sim_versions_act(run);
        break;
    case SIM_PLAN_CALL:
        sim_calls_act(run);
        break;
    case SIM_PLAN_AWAY:
        sim_go_away(node);
        break;
    case SIM_PLAN_STORM:
        sim_storm(run);
        break;
    case SIM_PLAN_HEAL:
        heal_network(run);
        break;
    case SIM_PLAN_PORT_CLOSED:
    case SIM_PLAN_PORT_REFUSED:
    case SIM_PLAN_PORT_OPEN:
        sim_ports_arrive(node, (enum sim_plan_kind)planned->kind, planned->number);
        break;
    case SIM_PLAN_SESSION:
        sim_session_client(run);
        break;
    case SIM_PLAN_CLIENT:
        sim_client(run);
        break;
    }
}

bool sim_go_on(struct sim_run *run, uint64_t until_ns)
{
    struct sim_planned planned;
    if (sim_is_at_last_step(run)) {
        return false;
    }

    while (!sim_check_broken(&run->check) && dgraft_sim_queue_pop(&run->queue, &planned)) {
        if (planned.at_ns > until_ns) {
            run->now_ns = until_ns;
            return dgraft_sim_queue_push(&run->queue, &planned);
        }
        if (run->options.steps_now != NULL) {
            *run->options.steps_now = run->steps;
        }
        run->now_ns = planned.at_ns;
        run->trace.now_ns = planned.at_ns;
        happen(run, &planned);
        run->steps++;
        if (sim_is_at_last_step(run)) {
            return false;
        }
    }

    if (sim_check_broken(&run->check)) {
        return false;
    }

    run->now_ns = until_ns; /* nothing is planned: an idle node that is alone never wakes */
    return true;
}

void sim_plan_event(struct sim_run *run, struct sim_queue *queue, const struct sim_planned *planned)
{
    if (!dgraft_sim_queue_push(queue, planned)) {
        free(planned->data);
        sim_check_fail(&run->check, "out of memory");
    }
}

bool sim_next_event(struct sim_run *run, struct sim_queue *queue, uint64_t until_ns, struct sim_planned *planned)
{
    if (sim_is_at_last_step(run) || sim_check_broken(&run->check) || queue->count == 0 ||
        queue->items[0].at_ns > until_ns || !dgraft_sim_queue_pop(queue, planned)) {
        return false;
    }
    if (run->options.steps_now != NULL) {
        *run->options.steps_now = run->steps;
    }
    run->trace.now_ns = planned->at_ns;
    return true;
}

/* Returns the membership that a node uses now, in the middle of a turn. */
static const struct dgraft_membership *claimed(void *context, dgraft_node_id node)
{
    struct sim_run *run = context;
    struct dgraft_driver_status status;
    if (run->nodes[node].driver == NULL) {
        return NULL;
    }
    dgraft_driver_status(run->nodes[node].driver, &status);
    run->claimed = status.core.membership;
    return &run->claimed;
}

bool sim_begin_history(struct sim_run *run)
{
    if (!sim_check_open(&run->check, run->plan.nodes, &run->counts, &run->trace)) {
        return sim_check_fail(&run->check, "out of memory");
    }
    run->check.cluster = run->cluster;
    run->check.claimed = claimed;
    run->check.claimed_context = run;
    return true;
}

static bool make_world(struct sim_run *run)
{
    run->network = (struct sim_network){.random = sim_random_fork(&run->random),
                                        .rates = run->plan.network,
                                        .counts = run->counts.of,
                                        .plan = plan_arrival,
                                        .context = run,
                                        .election_timeout_ns = run->election_timeout_ns};
    run->hub = dgraft_memory_hub_open(deliver, run);
    run->members.count = run->plan.initial_members;
    for (uint32_t id = 1; id <= run->plan.initial_members; id++) {
        struct dgraft_member *member = &run->members.items[id - 1];
        member->id = id;
        member->roles = DGRAFT_MEMBER_VOTER;
        snprintf(member->address, sizeof member->address, "%s", sim_address(id));
    }

    run->address_next = SIM_NODES_MAX;
    run->cluster = dgraft_cluster_id("simulated", &run->members);
    run->nodes[0].check = &run->check;
    if (!sim_begin_history(run)) {
        return false;
    }

    for (uint32_t id = 1; id <= run->plan.nodes && run->hub != NULL; id++) {
        if (!sim_node_format(run, id)) {
            return false;
        }
    }
    return run->hub != NULL;
}

static void fail_faults(struct sim_run *run)
{
    run->phase = SIM_PHASE_FAULTS;
    const dgraft_node_id late = sim_late_initial_member(run);
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        if (id != late) {
            sim_node_open(&run->nodes[id]);
        }
    }

    sim_later(run, sim_random_below(&run->random, 2 * run->plan.fault_every_ns), SIM_PLAN_FAULT, 0, 0, NULL);
    if (run->plan.acts != 0) {
        sim_later(run, 500 * NS_PER_MS, SIM_PLAN_ACT, 0, 0, NULL);
    }
    if (run->plan.storm_ns != 0) {
        sim_later(run, sim_random_between(&run->acts_random, 1, 2000) * NS_PER_MS, SIM_PLAN_STORM, 0, 0, NULL);
    }

    sim_send_away(run);
    sim_calls_act(run);
    sim_versions_act(run);
    sim_later(run, 0, SIM_PLAN_CLIENT, 0, 0, NULL);
    sim_later(run, 0, SIM_PLAN_SESSION, 0, 0, NULL);
}

struct sim_node *sim_only_leader(struct sim_run *run)
{
    struct sim_node *leader = NULL;

    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].driver == NULL) {
            return NULL;
        }
        if (run->check.ghosts[id].seen.role == DGRAFT_ROLE_LEADER) {
            if (leader != NULL) {
                return NULL;
            }
            leader = &run->nodes[id];
        }
    }
    return leader;
}

/* Returns whether every member has applied an operation, and all of them know the same membership, which no change is
 * modifying, and which has the new disk ids of nodes that forgot their promises. */
static bool all_have(const struct sim_run *run, const struct sim_node *leader, const struct sim_operation *operation)
{
    const struct dgraft_membership *members = &run->check.ghosts[leader->id].seen.membership;
    if (!operation->ended || !operation->counts || operation->end == UINT64_MAX || leader->changing ||
        run->check.ghosts[leader->id].seen.transfer_target != 0 || members->outgoing != 0 || members->promote != 0 ||
        !dgraft_node_set_has(members->voters, leader->id)) {
        return false;
    }

    for (dgraft_node_set left = dgraft_membership_all(members); left != 0; left &= left - 1) {
        const struct sim_node *node = &run->nodes[dgraft_node_set_first(left)];
        if (node->machine.applied < operation->done_by || node->machine.hash != leader->machine.hash ||
            run->check.ghosts[node->id].seen.membership.index != members->index ||
            ((node->successor != 0 || node->replaced) &&
             dgraft_membership_store(members, node->id) != run->check.ghosts[node->id].store)) {
            return false;
        }
    }
    return true;
}

/* Returns whether an operation must be tried again: it was not answered COMMITTED, or its node is no longer a member
 * and may never learn of that. */
static bool has_failed(const struct sim_run *run, const struct sim_node *leader, const struct sim_operation *operation)
{
    const dgraft_node_set members = dgraft_membership_all(&run->check.ghosts[leader->id].seen.membership);
    return operation->ended ? !operation->counts || operation->end == UINT64_MAX
                            : sim_forwards(run) && !dgraft_node_set_has(members, operation->node);
}

/* Returns how many entries the member lacks that lags most. */
static dgraft_index most_lacking(const struct sim_run *run)
{
    dgraft_index least = run->check.committed_last;
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        const dgraft_index last = sim_ghost_last(&run->check.ghosts[id]);
        least = dgraft_min(least, last);
    }
    return run->check.committed_last - least;
}

/* L-ELECT and L-COMMIT: soon there is one leader, it commits, and every node applies the same entries. */
static bool recovers(struct sim_run *run)
{
    const uint64_t since_ns = run->now_ns;
    const uint64_t timeouts = HEAL_TIMEOUTS + most_lacking(run) / HEAL_ENTRIES;
    const uint64_t deadline = run->now_ns + timeouts * run->election_timeout_ns;
    struct sim_operation *last = NULL;

    run->phase = SIM_PHASE_HEALING;
    run->committed_healed = run->check.committed_last;
    run->operations_healed = run->operation_count;
    sim_heal(run);
    while (run->now_ns < deadline) {
        if (!sim_go_on(run, run->now_ns + 10 * NS_PER_MS)) {
            return false;
        }
        struct sim_node *leader = sim_only_leader(run);
        sim_operate(run);
        sim_give_up_old(run, leader != NULL, since_ns);
        if (last != NULL && leader != NULL && !sim_calls_operating(run) && all_have(run, leader, last)) {
            run->counts.of[SIM_COUNT_HEALED]++;
            return true;
        }
        if (leader != NULL && (last == NULL || has_failed(run, leader, last))) {
            last = sim_propose(run, leader, 64);
        }
    }

    if (last == NULL) {
        return sim_check_fail(&run->check, "L-ELECT: no single leader within %llu election timeouts",
                              (unsigned long long)timeouts);
    }

    return sim_check_fail(&run->check, "L-COMMIT: operation %llu not applied everywhere within %llu election timeouts",
                          (unsigned long long)last->number, (unsigned long long)timeouts);
}

static dgraft_term newest_term(const struct sim_run *run)
{
    dgraft_term newest = 0;
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        const dgraft_term term = run->check.ghosts[id].seen.term;
        newest = dgraft_max(newest, term);
    }
    return newest;
}

/* L-REPLY: no request is left unanswered. Only a node outside the cluster may keep commands that it would forward, as
 * long as it has not applied its removal: it knows no leader, and may still be added. */
static bool all_answered(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    const dgraft_node_set members =
        leader != NULL ? dgraft_membership_all(&run->check.ghosts[leader->id].seen.membership) : 0;
    const dgraft_node_set answering = sim_forwards(run) ? members | sim_forward_removed(run) : UINT64_MAX;

    for (uint64_t i = 0; i < run->operation_count; i++) {
        const struct sim_operation *operation = run->operations[i];
        if (!operation->ended && operation->sequence == 0 &&
            (!operation->write || dgraft_node_set_has(answering, operation->node)) &&
            run->nodes[operation->node].incarnation == operation->incarnation) {
            return sim_check_fail(&run->check, "L-REPLY: operation %llu of node %u was never answered",
                                  (unsigned long long)operation->number, operation->node);
        }
    }
    return sim_sessions_answered(run, answering);
}

/* L-QUIET: no further elections; and no request was left unanswered. */
static bool stays_quiet(struct sim_run *run)
{
    const dgraft_term before = newest_term(run);

    run->phase = SIM_PHASE_QUIET;
    if (!sim_go_on(run, run->now_ns + QUIET_TIMEOUTS / 2 * run->election_timeout_ns)) {
        return false;
    }
    const uint64_t sent = run->chunks_to_nodes;
    if (!sim_go_on(run, run->now_ns + QUIET_TIMEOUTS / 2 * run->election_timeout_ns)) {
        return false;
    }
    if (run->chunks_to_nodes > sent + LATE_CHUNKS) {
        return sim_check_fail(&run->check, "L-QUIET: a snapshot is still being sent in a healthy cluster");
    }
    /* A leader that finds damage in its own log late steps down: in the background, or when it reads entries for a
     * follower. */
    if (newest_term(run) != before && sim_damage_found(run) == run->damage_found_healed) {
        return sim_check_fail(&run->check, "L-QUIET: the term rose from %llu to %llu in a healthy cluster",
                              (unsigned long long)before, (unsigned long long)newest_term(run));
    }
    run->bad_reports = false; /* the trials that follow allow only for their own faults */
    return all_answered(run);
}

static void tear_down(struct sim_run *run)
{
    struct sim_planned planned;

    run->check.finding[SIM_FINDING_BYTES - 1] = '\0';
    for (uint32_t id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].disk != NULL) {
            sim_node_free(&run->nodes[id]);
        }
    }

    if (run->hub != NULL) {
        dgraft_memory_hub_close(run->hub);
    }

    while (dgraft_sim_queue_pop(&run->queue, &planned)) {
        free(planned.data);
    }

    dgraft_sim_queue_close(&run->queue);
    sim_calls_free(run);
    sim_causes_free(run);
    sim_clients_free(run);
    sim_check_close(&run->check);
    sim_copy_free(run);
    free(run->upgrade_requests);
    free(run->crowd);
    if (run->before != NULL) {
        sim_check_close(run->before);
        free(run->before);
    }
}

void sim_run(const struct sim_options *options, struct sim_result *result)
{
    struct sim_run *run = calloc(1, sizeof *run);

    /* Some answers carry advice, whose words must not depend on the seeds that this process has run before. */
    dgraft_use_words(dgraft_words_for_replica());
    *result = (struct sim_result){0};
    if (run == NULL) {
        snprintf(result->finding, sizeof result->finding, "out of memory");
        return;
    }

    run->options = *options;
    run->random.state = options->seed;
    run->trace.out = options->trace;
    run->election_timeout_ns = 150 * NS_PER_MS;
    sim_plan_draw(&run->plan, &run->random, options->nodes);
    run->snapshots_random.state = options->seed ^ SNAPSHOTS_SEED;
    sim_snapshots_draw(&run->plan, &run->snapshots_random);
    run->rot_random.state = options->seed ^ ROT_SEED;
    sim_rot_plan(&run->plan, &run->rot_random);
    run->acts_random.state = options->seed ^ ACTS_SEED;
    run->program_random.state = options->seed ^ PROGRAM_SEED;
    sim_acts_draw(run);
    sim_compare_draw(run);
    sim_leases_draw(run);
    sim_calls_draw(run);
    run->wall_offset_most_ns = run->plan.wall_skew_ns;
    sim_nat_draw(run);
    sim_ports_draw(run);
    sim_durable_draw(run);
    sim_loss_draw(run);
    sim_volume_draw(run);
    sim_plan_draw_payload(run);
    if (sim_manner_lacks_usual_cluster(&options->manner)) {
        run->check.trace = &run->trace;
        (void)(sim_stored(run) && sim_life(run) && sim_callers(run) && sim_stored_space(run) && sim_archive(run) &&
               sim_feed(run) && sim_timers(run));
    } else if (make_world(run)) {
        sim_leaders_draw(run);
        fail_faults(run);
        if (sim_go_on(run, run->plan.faulty_ns) && recovers(run) && sim_leaders_healed(run, run->plan.faulty_ns) &&
            stays_quiet(run) && sim_calls_healed(run) && sim_calls_steady(run) && sim_calls_check(run) &&
            sim_causes_check(run) && sim_leaders(run) && sim_transfers(run) && sim_low_on_space(run) &&
            sim_compare_flaw(run) && sim_forward_check_order(run) && sim_forward_check_copies(run) && sim_leave(run) &&
            sim_health(run) && sim_lag(run) && sim_skew(run) && sim_leases(run) && sim_crowd(run) && sim_volume(run) &&
            sim_revert(run) && sim_history_check(run) && sim_kv(run) && sim_stored(run) && sim_life(run) &&
            sim_callers(run)) {
            (void)(sim_stored_space(run) && sim_archive(run) && sim_feed(run) && sim_timers(run));
        }
    }
    if (sim_check_is_stalled(&run->check)) {
        (void)sim_history_check(run); /* a cluster that hangs may also have given a false answer */
    }

    result->hash = run->trace.hash;
    result->events = run->trace.events;
    result->steps = run->steps;
    result->simulated_ns = run->now_ns;
    result->nodes = run->plan.nodes;
    result->counts = run->counts;
    memcpy(result->finding, run->check.finding, sizeof result->finding);
    result->targets = run->targets;
    if (result->finding[0] == '\0' && run->targets.missed != 0) {
        memcpy(result->finding, run->targets.miss, sizeof result->finding);
        result->steps = run->targets.miss_steps;
        result->targets.is_finding = true;
    }

    tear_down(run);
    free(run);
}
