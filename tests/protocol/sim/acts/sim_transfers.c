/* At the end of a run, a healthy cluster moves bulk data over slow links that lose only what their queues cannot hold:
 * large commands to all followers, a backlog of small ones to a follower that was away, and a snapshot. Then a follower
 * catches up beside a steady load that takes three fifths of the link, in some seeds with slow syncs. Last, commands go
 * over fast links that lose nothing, and whose delays differ by less than a quarter of a round trip.
 *
 *   L-LINK, L-SPARE, L-REORDER  in these three scenes, no transfer costs an election, and the link does not stand idle
 *                               for long. No command of the steady load comes near a timeout
 *   T-LINK     no transfer sends more than 1.1 times its bytes
 *   T-SPARE    the follower takes only the rest of the link, so that no command waits for long
 *   T-REORDER  no append is refused, and the commands take at most 1.5 times as long as with the longest delay */
#include "sim_stage.h"
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

#include <dgraft/session_entry.h>

#define ELECTION_TIMEOUT_NS (300 * NS_PER_MS) /* raftd's, for which a link of 1 Mbit/s must be enough */
#define SETTLE_NS           (20 * ELECTION_TIMEOUT_NS)
#define CALL_TIMEOUT_NS     (5 * NS_PER_S) /* half of what a call may take by default */
#define TRANSFER_BYTES      600000u
#define UNCOMMITTED_BYTES   200000u
#define STEP_NS             (5 * NS_PER_MS)
#define SLOWNESS_MAX        4u /* times the time that the bytes need on the link, or at 10 Mbit/s if that is longer */

#define LOAD_BYTES         2000u
#define LOAD_WIRE_BYTES    2300u   /* with heads and heartbeats */
#define LOAD_LINK_MAX      250000u /* bytes a second; on a faster link, catching up ends too soon to delay anything */
#define LOAD_LATENCY_NS    (1500 * NS_PER_MS)
#define SLOW_SYNC_NS       (200 * NS_PER_MS)
#define SLOW_COMMIT_NS     (5 * SLOW_SYNC_NS) /* what a command may take then, even if nobody catches up */
#define SLOW_SYNC_DELAY_NS (10 * NS_PER_MS)

struct transfer {
    struct sim_run *run;
    struct sim_node *leader;
    struct sim_node *follower; /* the one that falls behind */
    struct sim_node *proposer;
    const char *rule;
    dgraft_node_set members;
    dgraft_term term;
    struct sim_link link;
    const char *name;
    uint64_t bytes;      /* that must cross the links */
    uint64_t sent_bytes; /* the count of payload when it began */
    uint64_t began_ns;
    uint64_t until_ns;
    bool has_slow_syncs;
};

/* The shortest queue holds one datagram for each node. */
static struct sim_link draw_link(struct sim_random *random, uint32_t nodes)
{
    static const uint64_t megabits[6] = {1, 1, 2, 5, 10, 100};
    static const uint64_t queues[6] = {0, 4000, 30000, 150000, 1500000, 15000000};
    struct sim_link link = {.bytes_per_s = megabits[sim_random_below(random, 6)] * 125000};
    link.queue_bytes = nodes * UINT64_C(1500) + queues[sim_random_below(random, 6)];
    link.burst_bytes = sim_random_chance(random, SIM_PERCENT(50)) ? 0 : 16384;
    return link;
}

/* Returns whether these members have applied the leader's whole log. */
static bool all_applied(const struct transfer *transfer, dgraft_node_set members)
{
    const dgraft_index last = sim_stage_status(transfer->leader).core.last.index;
    for (dgraft_node_set left = members; left != 0; left &= left - 1) {
        if (sim_stage_status(&transfer->run->nodes[dgraft_node_set_first(left)]).core.applied < last) {
            return false;
        }
    }
    return true;
}

/* Lets a moment pass. Returns false if the transfers end here, with a finding or because old damage was found. */
static bool go_on(struct transfer *transfer)
{
    struct sim_run *run = transfer->run;
    if (!sim_go_on(run, run->now_ns + STEP_NS) || sim_damage_found(run) != run->damage_found_healed) {
        return false;
    }
    const struct dgraft_core_status status = sim_stage_status(transfer->leader).core;
    if (status.role != DGRAFT_ROLE_LEADER || status.term != transfer->term) {
        return sim_check_fail(&run->check, "%s: node %u loses the leadership during %s", transfer->rule,
                              transfer->leader->id, transfer->name);
    }
    return run->now_ns < transfer->until_ns ||
           sim_check_fail(&run->check, "%s: %s takes too long", transfer->rule, transfer->name);
}

/* Proposes commands of one size, as fast as the leader answers them, and another one for each that it refuses. */
static bool propose(struct transfer *transfer, uint32_t command_bytes)
{
    struct sim_run *run = transfer->run;
    const uint32_t outstanding_max = dgraft_min32(UNCOMMITTED_BYTES / command_bytes, 100);
    uint64_t end = run->operation_count + TRANSFER_BYTES / command_bytes;

    for (uint64_t oldest = run->operation_count; oldest < end;) {
        for (; oldest < run->operation_count && run->operations[oldest]->ended; oldest++) {
            end += !run->operations[oldest]->counts;
        }
        for (uint64_t next = run->operation_count; next < end && next < oldest + outstanding_max; next++) {
            (void)sim_propose(run, transfer->proposer, command_bytes);
        }
        if (!go_on(transfer)) {
            return false;
        }
    }
    return true;
}

/* A forwarded command is in a session, whose head is part of its record. */
static uint64_t log_bytes(const struct transfer *transfer, uint32_t command_bytes)
{
    const uint32_t head_bytes = sim_forwards_proposals(transfer->run) ? DGRAFT_SESSION_BYTES : 0;
    return TRANSFER_BYTES / command_bytes * dgraft_record_bytes(head_bytes + command_bytes);
}

/* Slows all links down for a transfer of `bytes`. */
static void begin(struct transfer *transfer, const char *name, uint64_t bytes)
{
    struct sim_run *run = transfer->run;
    const uint64_t rate = dgraft_min(transfer->link.bytes_per_s, 1250000);
    sim_trace_line(&run->trace, 0, "%s begins", name);
    dgraft_sim_network_heal(&run->network);
    run->network.link = transfer->link;
    transfer->name = name;
    transfer->bytes = bytes;
    transfer->began_ns = run->now_ns;
    transfer->sent_bytes = run->check.payload_bytes;
    transfer->until_ns = run->now_ns + SETTLE_NS + SLOWNESS_MAX * bytes * NS_PER_S / rate;
}

static bool finish(struct transfer *transfer)
{
    struct sim_run *run = transfer->run;
    do {
        if (!go_on(transfer)) {
            return false;
        }
    } while (!all_applied(transfer, transfer->members));
    const uint64_t sent = run->check.payload_bytes - transfer->sent_bytes;
    sim_trace_line(&run->trace, 0, "%s ends after %llu ms: %llu bytes were sent for %llu", transfer->name,
                   (unsigned long long)((run->now_ns - transfer->began_ns) / NS_PER_MS), (unsigned long long)sent,
                   (unsigned long long)transfer->bytes);
    sim_target_judge(run, SIM_TARGET_LINK, sent * 10 <= transfer->bytes * 11, "%s sends %llu bytes for %llu",
                     transfer->name, (unsigned long long)sent, (unsigned long long)transfer->bytes);

    run->counts.of[SIM_COUNT_ACT_LINK]++;
    return true;
}

/* Lets all others apply commands over fast links while one follower is cut off. */
static bool leave_behind(struct transfer *transfer, uint32_t command_bytes)
{
    struct sim_run *run = transfer->run;
    run->network.link = (struct sim_link){.bytes_per_s = 0};
    dgraft_sim_network_isolate(&run->network, run->plan.nodes, transfer->follower->id);
    transfer->name = "a follower's absence";
    transfer->until_ns = run->now_ns + 10 * SETTLE_NS;
    bool good = propose(transfer, command_bytes);
    while (good && !all_applied(transfer, transfer->members & ~dgraft_node_set_of(transfer->follower->id))) {
        good = go_on(transfer);
    }
    return good;
}

static bool wait_a_while(struct transfer *transfer)
{
    const uint64_t until_ns = transfer->run->now_ns + 3 * ELECTION_TIMEOUT_NS;
    bool good = true;
    while (good && transfer->run->now_ns < until_ns) {
        good = go_on(transfer);
    }
    return good;
}

static bool send_commands(struct transfer *transfer, uint32_t command_bytes)
{
    const uint32_t copies = dgraft_node_set_count(transfer->members) - (transfer->proposer == transfer->leader ? 1 : 0);
    begin(transfer, "a series of commands", copies * log_bytes(transfer, command_bytes));
    return propose(transfer, command_bytes) && finish(transfer);
}

/* Lets the followers that keep up finish a write only once in SLOW_SYNC_NS. */
static void slow_syncs_down(struct transfer *transfer)
{
    struct sim_run *run = transfer->run;
    for (dgraft_node_set left = transfer->members; left != 0; left &= left - 1) {
        struct sim_node *node = &run->nodes[dgraft_node_set_first(left)];
        if (node != transfer->leader && node != transfer->follower && node->slow_until_ns + STEP_NS <= run->now_ns) {
            node->slow_until_ns = run->now_ns + SLOW_SYNC_NS;
        }
    }
}

/* Offers a steady load until the follower has what it lacked at the beginning. */
static bool finish_beside_load(struct transfer *transfer)
{
    struct sim_run *run = transfer->run;
    const uint64_t rate = run->network.link.bytes_per_s = dgraft_min(transfer->link.bytes_per_s, LOAD_LINK_MAX);
    const uint64_t others = dgraft_node_set_count(transfer->members) - 2;
    const uint64_t every_ns = others * LOAD_WIRE_BYTES * NS_PER_S / (rate / 5 * 3);
    const dgraft_index goal = sim_stage_status(transfer->leader).core.last.index;
    uint64_t next_ns = run->now_ns;
    const uint64_t allowed_ns = LOAD_LATENCY_NS + (transfer->has_slow_syncs ? SLOW_COMMIT_NS : 0);
    uint64_t longest_ns = 0;

    transfer->until_ns = run->now_ns + SETTLE_NS + SLOWNESS_MAX * transfer->bytes * NS_PER_S / (rate / 5 * 2);
    for (uint64_t oldest = run->operation_count; sim_stage_status(transfer->follower).core.applied < goal;) {
        for (; next_ns <= run->now_ns; next_ns += every_ns) {
            (void)sim_propose(run, transfer->leader, LOAD_BYTES);
        }
        if (transfer->has_slow_syncs) {
            slow_syncs_down(transfer);
        }
        while (oldest < run->operation_count && run->operations[oldest]->ended) {
            oldest++;
        }
        if (oldest < run->operation_count) {
            longest_ns = dgraft_max(longest_ns, run->now_ns - run->operations[oldest]->begun_ns);
        }
        if (longest_ns > CALL_TIMEOUT_NS) {
            return sim_check_fail(&run->check, "L-SPARE: commands time out beside %s", transfer->name);
        }
        sim_target_judge(run, SIM_TARGET_SPARE, longest_ns <= allowed_ns, "commands wait for %s", transfer->name);
        if (!go_on(transfer)) {
            return false;
        }
    }

    sim_trace_line(&run->trace, 0, "%s beside a load ends after %llu ms; the slowest command took %llu", transfer->name,
                   (unsigned long long)((run->now_ns - transfer->began_ns) / NS_PER_MS),
                   (unsigned long long)(longest_ns / NS_PER_MS));
    run->network.link = (struct sim_link){.bytes_per_s = 0};
    return sim_stage_settle(run, transfer->members) != NULL;
}

static bool send_backlog(struct transfer *transfer, uint32_t command_bytes, bool (*end)(struct transfer *))
{
    if (!leave_behind(transfer, command_bytes) || !wait_a_while(transfer)) {
        return false;
    }
    begin(transfer, "catching up from the log", log_bytes(transfer, command_bytes));
    return end(transfer);
}

static bool send_snapshot(struct transfer *transfer, bool (*end)(struct transfer *))
{
    if (!leave_behind(transfer, 20000) || !wait_a_while(transfer)) {
        return false;
    }

    const enum dgraft_status asked = dgraft_driver_snapshot(transfer->leader->driver);
    sim_node_plan_turn(transfer->leader, transfer->run->now_ns);
    if (asked != DGRAFT_OK || !wait_a_while(transfer)) {
        return false;
    }

    const struct dgraft_core_status status = sim_stage_status(transfer->leader).core;
    if (status.compacted.index != status.last.index) {
        return false; /* the leader would send entries, too */
    }

    transfer->follower->installs_healed = 0;
    begin(transfer, "a snapshot", status.snapshot.size);
    return end(transfer);
}

/* Returns how long a series of commands takes after a pause; 0: the transfers end here. */
static uint64_t time_commands(struct transfer *transfer, uint32_t command_bytes)
{
    return wait_a_while(transfer) && send_commands(transfer, command_bytes) ? transfer->run->now_ns - transfer->began_ns
                                                                            : 0;
}

static void send_reordered(struct transfer *transfer, uint32_t command_bytes)
{
    struct sim_run *run = transfer->run;
    struct sim_network_rates *rates = &run->network.rates;
    const struct sim_network_rates before = *rates;

    transfer->rule = "L-REORDER";
    transfer->link = (struct sim_link){.bytes_per_s = 1250000000, .queue_bytes = 15000000};
    transfer->until_ns = run->now_ns + SETTLE_NS;
    rates->delay_min_ns = rates->delay_max_ns = sim_random_between(&run->acts_random, 5, 20) * NS_PER_MS;
    const uint64_t ordered_ns = time_commands(transfer, command_bytes);
    const uint64_t refusals = run->counts.of[SIM_COUNT_APPEND_REFUSE];
    rates->delay_min_ns -= rates->delay_max_ns / sim_random_between(&run->acts_random, 5, 100);
    const uint64_t reordered_ns = ordered_ns != 0 ? time_commands(transfer, command_bytes) : 0;
    if (reordered_ns != 0) {
        sim_target_judge(run, SIM_TARGET_REORDER, run->counts.of[SIM_COUNT_APPEND_REFUSE] == refusals,
                         "an append is refused, although none was lost");
        sim_target_judge(run, SIM_TARGET_REORDER, 2 * reordered_ns <= 3 * ordered_ns,
                         "commands of %u bytes take %llu ms instead of %llu", command_bytes,
                         (unsigned long long)(reordered_ns / NS_PER_MS), (unsigned long long)(ordered_ns / NS_PER_MS));
    }
    *rates = before;
}

/* Returns false if the transfers end here. */
static bool catch_up_beside_load(struct transfer *transfer)
{
    const bool by_snapshot = transfer->run->plan.snapshots.every != 0 && transfer->run->options.seed % 2 == 0;
    transfer->rule = "L-SPARE";
    transfer->has_slow_syncs = transfer->run->options.seed % 3 == 0;
    if (transfer->has_slow_syncs) {
        transfer->run->network.rates.delay_min_ns = transfer->run->network.rates.delay_max_ns = SLOW_SYNC_DELAY_NS;
    }
    return by_snapshot ? send_snapshot(transfer, finish_beside_load) : send_backlog(transfer, 5000, finish_beside_load);
}

/* Starts all nodes again with raftd's timeout and limits, and waits for a leader. */
static bool restart(struct transfer *transfer)
{
    struct sim_run *run = transfer->run;
    struct sim_snapshot_plan *snapshots = &run->plan.snapshots;
    run->election_timeout_ns = ELECTION_TIMEOUT_NS;
    run->plan.inflight_max = 512;
    run->plan.inflight_bytes_max = UINT64_C(8) * 1024 * 1024;
    run->plan.segment_bytes = UINT64_C(256) * 1024;
    snapshots->every = snapshots->every != 0 ? UINT32_MAX - 1 : 0; /* only on request */
    snapshots->by_bytes = false;
    snapshots->tail = snapshots->slow_max = 0;
    snapshots->chunk_bytes = 65536;
    snapshots->filler_least_bytes = TRANSFER_BYTES;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        sim_node_crash(&run->nodes[id], SIM_CRASH_PROCESS);
        sim_node_open(&run->nodes[id]);
    }

    if (!sim_go_on(run, run->now_ns + SETTLE_NS) || (transfer->leader = sim_only_leader(run)) == NULL) {
        return false;
    }

    const struct dgraft_membership membership = sim_stage_status(transfer->leader).core.membership;
    const dgraft_node_set others = membership.voters & ~dgraft_node_set_of(transfer->leader->id);
    transfer->term = sim_stage_status(transfer->leader).core.term;
    transfer->proposer = transfer->leader;
    transfer->members = dgraft_membership_all(&membership);
    transfer->follower = others != 0 ? &run->nodes[dgraft_node_set_first(others)] : NULL;
    return dgraft_node_set_count(others) >= 2 && all_applied(transfer, transfer->members);
}

bool sim_transfers(struct sim_run *run)
{
    static const uint32_t sizes[4] = {400, 1000, 5000, 60000};
    struct sim_random *random = &run->acts_random;
    struct transfer transfer = {.run = run, .rule = "L-LINK"};
    if (!sim_does(run, SIM_ACT_LINK)) {
        return true;
    }

    transfer.link = draw_link(random, run->plan.nodes);
    run->network.rates.delay_min_ns =
        sim_random_chance(random, SIM_PERCENT(50)) ? 50000 : sim_random_between(random, 1, 10) * NS_PER_MS;
    run->network.rates.delay_max_ns = run->network.rates.delay_min_ns;
    sim_trace_line(&run->trace, 0, "links get %llu bytes a second, a queue of %llu, bursts of %llu, a delay of %llu us",
                   (unsigned long long)transfer.link.bytes_per_s, (unsigned long long)transfer.link.queue_bytes,
                   (unsigned long long)transfer.link.burst_bytes,
                   (unsigned long long)run->network.rates.delay_min_ns / 1000);
    if (restart(&transfer) && send_commands(&transfer, sizes[sim_random_below(random, 4)]) &&
        send_backlog(&transfer, sizes[sim_random_below(random, 4)], finish) &&
        (run->plan.snapshots.every == 0 || send_snapshot(&transfer, finish)) && catch_up_beside_load(&transfer)) {
        transfer.proposer = sim_forwards_proposals(run) ? transfer.follower : transfer.leader;
        send_reordered(&transfer, sizes[sim_random_below(random, 4)]);
    }

    dgraft_sim_network_heal(&run->network);
    run->network.link = (struct sim_link){.bytes_per_s = 0};
    return !sim_check_broken(&run->check);
}
