/* What the calls must do in a healthy cluster (sim_calls.h). */
#include "sim_calls.h"
#include "wire/posix/min_max.h"

#include <string.h>

/* How long a call may take then, in election timeouts. A member that missed its removal asks after a second. */
#define CALL_TIMEOUTS 20u

/* A backlog that takes the state machine longer than the ten election timeouts which a read waits without progress. */
#define BACKLOG_COMMANDS 250u
#define BACKLOG_APPLY_NS (8 * NS_PER_MS)
#define BACKLOG_NS       (BACKLOG_COMMANDS * BACKLOG_APPLY_NS)

static const struct sim_call *first_waiting(const struct sim_run *run)
{
    const struct sim_call *call = run->calls->first;
    while (call != NULL && !sim_call_waits(call)) {
        call = call->next;
    }
    return call;
}

static bool all_end_within(struct sim_run *run, uint64_t duration_ns)
{
    const uint64_t until_ns = run->now_ns + duration_ns + run->election_timeout_ns;
    const struct sim_call *call = NULL;
    while ((call = first_waiting(run)) != NULL && run->now_ns < until_ns) {
        if (!sim_go_on(run, run->now_ns + 100 * NS_PER_MS)) {
            return false;
        }
    }
    return call == NULL || sim_check_fail(&run->check, "L-CALL: a call of kind %d on node %u does not end",
                                          (int)call->kind, call->node);
}

/* Returns whether a node must know where it stands: it is a member, or it was removed and has a member's address. */
static bool knows_its_standing(const struct sim_run *run, const struct sim_node *node)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_set members = now != NULL ? dgraft_membership_all(&now->membership) : 0;
    struct dgraft_driver_status status;

    dgraft_driver_status(node->driver, &status);
    for (uint32_t i = 0; i < status.members.count && !dgraft_node_set_has(members, node->id); i++) {
        const struct dgraft_member *listed = &status.members.items[i];
        const struct sim_node *other = &run->nodes[listed->id];
        if (dgraft_node_set_has(members, other->id) && strcmp(listed->address, sim_address(other->address)) == 0) {
            return true;
        }
    }
    return dgraft_node_set_has(members, node->id);
}

static bool retries_end(struct sim_run *run)
{
    const uint64_t timeout_ns = CALL_TIMEOUTS * run->election_timeout_ns;
    const uint64_t since_ns = run->now_ns;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        struct sim_replica *replica = sim_replica_of(run, id);
        if (replica != NULL) {
            (void)sim_call_submit(replica, SIM_COMMAND_BYTES_MIN, (unsigned)(timeout_ns / NS_PER_MS));
            (void)sim_call_read(replica, SIM_CALL_READ, (unsigned)(timeout_ns / NS_PER_MS));
        }
    }

    for (struct sim_call *call = run->calls->first; call != NULL; call = call->next) {
        sim_call_retry(call, (unsigned)(timeout_ns / NS_PER_MS));
    }

    if (!all_end_within(run, timeout_ns)) {
        return false;
    }

    for (const struct sim_call *call = run->calls->first; call != NULL; call = call->next) {
        const bool timed_out = call->begun_ns == since_ns && call->end != DGRAFT_REPLICA_DONE &&
                               call->ended_ns >= since_ns + timeout_ns * 9 / 10; /* clocks drift */
        if (timed_out && sim_replica_of(run, call->node) != NULL && knows_its_standing(run, &run->nodes[call->node])) {
            return sim_check_fail(&run->check, "L-CALL: the time of a call of kind %d is up on node %u, without faults",
                                  (int)call->kind, call->node);
        }
    }
    return true;
}

static void submit_again(struct sim_call *ended)
{
    struct sim_run *run = ended->run;
    struct sim_replica *replica = sim_replica_of(run, ended->node);
    struct sim_call *call =
        replica != NULL && run->now_ns < run->calls->backlog_until_ns
            ? sim_call_submit(replica, SIM_COMMAND_BYTES_MIN, (unsigned)(5 * BACKLOG_NS / NS_PER_MS))
            : NULL;
    if (call != NULL) {
        call->then = submit_again;
    }
}

static uint64_t longest_ns(struct sim_call *const *calls, unsigned count)
{
    uint64_t most_ns = 0;
    for (unsigned i = 0; i < count; i++) {
        const uint64_t took_ns = calls[i] != NULL && !calls[i]->pending ? calls[i]->ended_ns - calls[i]->begun_ns : 0;
        most_ns = dgraft_max(most_ns, took_ns);
    }
    return most_ns;
}

/* Keeps a member's state machine busy, and makes more reads than the core takes at a time, and some commands.
 * The slowest read may take a quarter longer than the slowest command. Times are compared only within one term: a read
 * begins again with a new leader, and then waits for the commands that came after it, too. */
static bool reads_keep_up(struct sim_run *run, struct sim_replica *replica)
{
    enum { READS = 100 };
    const unsigned timeout_ms = (unsigned)(5 * BACKLOG_NS / NS_PER_MS);
    struct sim_call *commands[READS] = {NULL};
    struct sim_call *reads[READS] = {NULL};
    struct sim_call seed = {.run = run, .node = replica->node->id};
    const dgraft_term term = run->check.ghosts[seed.node].seen.term;
    replica->apply_ns = BACKLOG_APPLY_NS;
    run->calls->backlog_until_ns = run->now_ns + 2 * BACKLOG_NS;
    for (unsigned i = 0; i < BACKLOG_COMMANDS; i++) {
        submit_again(&seed);
    }

    bool good = sim_go_on(run, run->now_ns + BACKLOG_NS / 4);
    for (unsigned i = 0; i < READS && good && (replica = sim_replica_of(run, seed.node)) != NULL; i++) {
        commands[i] = i % 4 == 0 ? sim_call_submit(replica, SIM_COMMAND_BYTES_MIN, timeout_ms) : NULL;
        reads[i] = sim_call_read(replica, SIM_CALL_READ, timeout_ms);
        good = sim_go_on(run, run->now_ns + 2 * BACKLOG_APPLY_NS);
    }

    good = good && all_end_within(run, 7 * BACKLOG_NS);
    const uint64_t command_ns = longest_ns(commands, READS);
    const uint64_t read_ns = longest_ns(reads, READS);
    const bool is_same_term = run->check.ghosts[seed.node].seen.term == term;
    if (good && is_same_term) {
        const bool keeps_up = read_ns <= command_ns + command_ns / 4 + 2 * run->election_timeout_ns;
        if (!keeps_up && read_ns >= timeout_ms * NS_PER_MS * 9 / 10) { /* clocks drift */
            return sim_check_fail(&run->check, "L-CALL: the time of a read is up on node %u, behind a backlog",
                                  seed.node);
        }
        sim_target_judge(run, SIM_TARGET_READ, keeps_up, "a command takes %llu ms on node %u, and a read %llu ms",
                         (unsigned long long)(command_ns / NS_PER_MS), seed.node,
                         (unsigned long long)(read_ns / NS_PER_MS));
    }

    run->calls->replicas[seed.node]->apply_ns = 0;
    run->counts.of[SIM_COUNT_CALLS_BACKLOG]++;
    return good;
}

bool sim_calls_healed(struct sim_run *run)
{
    if (run->calls == NULL) {
        return true;
    }

    struct sim_random *random = &run->act_random[SIM_ACT_CALLS];
    if (!all_end_within(run, CALL_TIMEOUTS * run->election_timeout_ns) || !retries_end(run)) {
        return false;
    }

    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_id id = (dgraft_node_id)sim_random_between(random, 1, run->plan.nodes);
    struct sim_replica *replica = sim_replica_of(run, id);
    const bool fit = replica != NULL && now != NULL && dgraft_node_set_has(now->membership.voters, id) &&
                     (run->plan.durable >> id & 1u) == 0; /* its batches follow other rules */
    return !fit || !sim_random_chance(random, SIM_PERCENT(20)) || reads_keep_up(run, replica);
}
