/* A simulated node: opening, turns, writes, crashes, and what its callbacks report. */
#include "node/driver/private/driver_private.h"
#include "storage/log/disk_format.h"
#include "storage/room/shortage.h"
#include "tests/protocol/sim/acts/sim_compare.h"
#include "tests/protocol/sim/acts/sim_leases.h"
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define DATAGRAM_BYTES     1400u
#define INBOX_MAX          512u
#define RESTLESS_TURNS_MAX 20000u
#define FLIGHT_BYTES       (UINT64_C(64) * 1024 * 1024)

static uint64_t clock_at(const struct sim_node *node, uint64_t now)
{
    const int64_t drift = (int64_t)(now / 1000000u) * node->clock_ppm;
    return node->clock_offset_ns + (uint64_t)((int64_t)now + drift);
}

uint64_t sim_node_clock(const struct sim_node *node)
{
    const uint64_t now = node->run->now_ns;
    return clock_at(node, dgraft_max(now, node->busy_until_ns));
}

/* Returns how long it takes until the node's clock shows this time. */
static uint64_t until_local(const struct sim_node *node, uint64_t at_ns)
{
    const uint64_t now = sim_node_clock(node);
    if (at_ns <= now) {
        return 0;
    }
    const uint64_t wait = at_ns - now;
    return (uint64_t)((int64_t)wait - (int64_t)(wait / 1000000u) * node->clock_ppm);
}

void sim_node_hear(struct sim_node *node, const struct sim_heard *heard)
{
    if (node->heard_count == node->heard_capacity) {
        const uint32_t capacity = node->heard_capacity == 0 ? 64 : node->heard_capacity * 2;
        struct sim_heard *larger = realloc(node->heard, capacity * sizeof *larger);
        if (larger == NULL) {
            sim_check_fail(node->check, "out of memory");
            return;
        }
        node->heard = larger;
        node->heard_capacity = capacity;
    }
    node->heard[node->heard_count++] = *heard;
}

void sim_node_apply(struct sim_node *node, const struct dgraft_applied *entries, size_t count)
{
    sim_program_takes_time(node, count);
    for (size_t i = 0; i < count && !node->dying && !sim_loss_strikes(node); i++) {
        struct sim_command command = {0};
        if (!sim_command_decode(entries[i].payload, entries[i].payload_bytes, entries[i].tag, &command)) {
            sim_check_fail(node->check, "I-SMS: node %u applies a command at %llu that nobody proposed", node->id,
                           (unsigned long long)entries[i].position.index);
            return;
        }
        sim_machine_apply(&node->machine, entries[i].position, &command);
        if (!sim_program_survives(node, command.operation)) {
            return;
        }
        sim_trace_event(&node->run->trace, node->id, SIM_EVENT_APPLY, &node->machine.hash, sizeof node->machine.hash);
        /* A machine that is durable by itself remembers no answers, and all nodes must be the same. */
        if (entries[i].remembered != NULL && node->run->plan.durable == 0) {
            entries[i].remembered->size = 16;
            dgraft_put_u64(entries[i].remembered->bytes, command.operation);
            dgraft_put_u64(entries[i].remembered->bytes + 8, entries[i].position.index);
        }
        sim_compare_applied(node, &entries[i]);
        sim_node_hear(node, &(struct sim_heard){.kind = SIM_HEARD_APPLIED,
                                                .position = entries[i].position,
                                                .operation = command.operation,
                                                .machine = node->machine,
                                                .log_time_ns = entries[i].log_time_ns,
                                                .version = entries[i].version});
    }
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    if (!sim_replica_apply(context, entries, count)) {
        sim_node_apply(context, entries, count);
    }
}

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct sim_node *node = context;
    (void)level;
    if (!node->dying) {
        sim_trace_line(&node->run->trace, node->id, "says: %s", text);
    }
}

const char *sim_address(uint32_t address)
{
    static const char texts[SIM_ADDRESSES][5] = {"n0:0", "n1:1", "n2:2", "n3:3", "n4:4", "n5:5", "n6:6", "n7:7",
                                                 "n8:8", "n9:9", "na:a", "nb:b", "nc:c", "nd:d", "ne:e", "nf:f"};
    return texts[address % SIM_ADDRESSES];
}

static dgraft_time_ns read_clock(void *context)
{
    return sim_node_clock(context);
}

static void take_notice(void *context, const struct dgraft_action_notice *notice)
{
    struct sim_node *node = context;
    uint64_t *counts = node->run->counts.of;
    if (notice->kind == DGRAFT_NOTICE_ROLE && notice->after == DGRAFT_ROLE_LEADER) {
        node->led = true;
        sim_ports_elected(node);
    }
    if (notice->kind == DGRAFT_NOTICE_COMMIT) {
        node->noticed_commit = notice->after;
    }

    counts[SIM_COUNT_FOREIGN_DISK] += notice->kind == DGRAFT_NOTICE_FOREIGN_STORE;
    counts[SIM_COUNT_DISK_ALARM] += notice->kind == DGRAFT_NOTICE_DISK && notice->after != 0;
    counts[SIM_COUNT_PEER_LAG] += notice->kind == DGRAFT_NOTICE_PEER_LAG && notice->after > notice->before;
}

static void fill_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    const struct sim_run *run = node->run;

    *options = (struct dgraft_driver_options){
        .fs = &node->disk->fs,
        .directory = SIM_NODE_DIRECTORY,
        .storage = {.segment_bytes = run->plan.segment_bytes, .spares = run->plan.spares},
        .transport = node->transport,
        .machine = {.context = node, .apply = apply},
        .cache_bytes_max = run->plan.cache_bytes,
        .small_bytes = run->plan.small_bytes,
        .scrub_bytes_per_s = run->plan.scrub_bytes_per_s,
        .proposals_max = 256,
        .forward = sim_forwards(run),
        .check_invariants = !run->options.bare,
        .listener = {.context = node, .notice = take_notice},
        .clock = read_clock,
        .clock_context = node,
    };
    if (node->flight[0] != '\0') {
        options->flight.fs = dgraft_fs_posix(); /* faults of the simulated disk must not affect it */
        options->flight.path = node->flight;
        options->flight.bytes = FLIGHT_BYTES;
        options->flight.wall_clock_ns = run->now_ns; /* as in the trace */
        options->flight.write_through = true;
    }
    if (run->trace.out != NULL) {
        options->sink.context = node;
        options->sink.log = log_line;
    }

    dgraft_config_defaults(&options->core, node->id);
    options->core.members_max = SIM_NODES_MAX;
    options->core.runs_max = 16;
    options->core.inflight_max = (uint32_t)run->plan.inflight_max;
    options->core.inflight_bytes_max = run->plan.inflight_bytes_max;
    options->core.uncommitted_bytes_max = 262144;
    options->core.entry_bytes_max = 65536;
    options->core.election_timeout_ns = run->election_timeout_ns;
    options->core.heartbeat_interval_ns =
        run->election_timeout_ns / (run->options.seed % 2 == 0 ? 5 : 6); /* 6: some are skipped */
    options->core.write_stall_ns = run->plan.write_stall_ns;
    options->core.lag_notice_entries = run->plan.lag_entries;
    sim_snapshots_options(node, options);
    sim_leases_options(node, &options->core);
    sim_compare_options(node, options);
    sim_versions_options(node, options);
}

static void check_command(struct sim_node *node, const struct sim_heard *heard)
{
    const struct sim_run *run = node->run;
    const dgraft_index index = heard->position.index;
    sim_check_applied(node->check, node->id, heard->position, heard->operation, heard->machine.hash);
    if (sim_check_broken(node->check) ||
        !sim_check_version(node->check, node->id, index, heard->version, node->version)) {
        return;
    }

    const struct sim_operation *operation = run->operations[heard->operation - 1];
    const struct sim_times times = {.log_ns = heard->log_time_ns,
                                    .proposed_ns = operation->on_time ? operation->begun_ns : 0,
                                    .now_ns = run->now_ns,
                                    .wall_offset_most_ns = run->wall_offset_most_ns};
    sim_check_log_time(node->check, node->id, index, &times);
}

/* Checks what the callbacks of a turn reported. */
static void check_heard(struct sim_node *node)
{
    struct sim_check *check = node->check;

    for (uint32_t i = 0; i < node->heard_count && !sim_check_broken(check); i++) {
        const struct sim_heard *heard = &node->heard[i];
        switch (heard->kind) {
        case SIM_HEARD_ANSWER:
            sim_check_answered(check, node->id, heard->operation, &heard->answer);
            break;
        case SIM_HEARD_APPLIED:
            check_command(node, heard);
            break;
        case SIM_HEARD_LOST:
            check->ghosts[node->id].applied = 0;
            break;
        case SIM_HEARD_RESTORED:
            sim_check_restored(check, node->id, &heard->machine);
            break;
        }
    }
    node->heard_count = 0;
}

/* Handles a failure to open, which is a finding unless a fault caused it. */
static void open_failed(struct sim_node *node, enum dgraft_status status, const struct dgraft_why *why)
{
    struct sim_run *run = node->run;
    const bool excused = node->disk->crashed || (dgraft_why_is_shortage(why) && node->disk->free_bytes != UINT64_MAX) ||
                         node->disk->sync_failures_seen > 0 || sim_durable_refused(node, status) ||
                         (status == DGRAFT_STATUS_TOO_NEW && sim_versions_too_old(node));

    sim_trace_line(&run->trace, node->id, "does not open: %s", why->text);
    sim_check_down(node->check, node->id);
    dgraft_sim_disk_each_unsynced(node->disk, sim_node_note_unsynced, node);
    if (node->disk->crashed) {
        run->counts.of[SIM_COUNT_CRASH_IN_OPEN]++;
        dgraft_sim_disk_power_on(node->disk);
        dgraft_sim_disk_each_named(node->disk, sim_node_note_named, node);
    } else {
        dgraft_sim_disk_kill(node->disk);
    }
    node->disk->free_bytes = UINT64_MAX;
    node->dying = false;
    sim_ports_close(node, SIM_CRASH_PROCESS);
    if (!excused) {
        sim_check_fail(node->check, "node %u does not open: %s: %s", node->id, dgraft_status_name(status), why->text);
        return;
    }
    sim_later(run, sim_random_between(&run->random, 1, 200) * NS_PER_MS, SIM_PLAN_RESTART, node->id, node->incarnation,
              NULL);
}

static void reset_process_state(struct sim_node *node)
{
    node->performing = false;
    node->reopened_seen = 0;
    node->came_back_seen = 0;
    node->scrub_found_seen = 0;
    node->space_at_ns = 0;
    node->paused_until_ns = 0;
    node->awake_ns = node->run->now_ns;
    node->slept_at_ns = 0;
    node->lease_until_ns = 0;
    node->changing = false;
    node->traffic_seen = (struct sim_traffic){0};
    node->sessions_expired_seen = 0;
    node->turn_at_ns = UINT64_MAX;
}

void sim_node_open(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct dgraft_driver_options options;
    struct dgraft_driver_status status;
    struct dgraft_why why = {.text = ""};

    if (node->driver != NULL) {
        return;
    }

    node->incarnation++;
    if (dgraft_memory_open(run->hub, sim_address(node->address), DATAGRAM_BYTES, INBOX_MAX, &node->transport) !=
        DGRAFT_OK) {
        sim_check_fail(node->check, "out of memory");
        return;
    }

    sim_ports_open(node);
    fill_options(node, &options);
    options.core.seed = sim_random_next(&run->random);
    options.fragment_seed = sim_random_next(&run->random);
    node->machine = (struct sim_machine){0};
    options.leaders = node->leaders;
    sim_durable_options(node, &options);
    sim_loss_options(node, &options);
    sim_replica_options(node, &options);
    node->disk->sync_failures_seen = 0;
    node->disk->full_seen = 0;
    node->heard_count = 0;
    if (run->phase == SIM_PHASE_FAULTS && node->incarnation > 1 &&
        sim_random_chance(&run->random, run->plan.crash_in_open)) {
        node->disk->crash_in = sim_random_between(&run->random, 1, 16);
    }
    if (node->incarnation > 1) {
        sim_rot(node);
        sim_forget(node);
    }

    options.storage.successor = node->successor;
    const enum dgraft_status opened = dgraft_driver_open(&options, sim_node_clock(node), &node->driver, &why);
    node->disk->crash_in = 0;
    if (opened != DGRAFT_OK) {
        node->driver = NULL;
        open_failed(node, opened, &why);
        return;
    }

    if (run->plan.members_have_met) {
        dgraft_driver_skip_first_meeting(node->driver);
    }
    sim_durable_opened(node);
    sim_replica_opened(node);
    dgraft_driver_status(node->driver, &status);
    run->counts.of[SIM_COUNT_RESTART] += node->incarnation > 1;
    sim_trace_event(&run->trace, node->id, SIM_EVENT_OPEN, &status.core.last, sizeof status.core.last);
    sim_trace_line(&run->trace, node->id, "opened: term %llu, log ends at (%llu, %llu), commit %llu",
                   (unsigned long long)status.core.term, (unsigned long long)status.core.last.index,
                   (unsigned long long)status.core.last.term, (unsigned long long)status.core.commit);
    node->end_lost = false;
    sim_check_opened(node->check, node->id, &status.core);
    if (node->dying) {
        sim_node_crash(node, SIM_CRASH_PROCESS);
        return;
    }

    check_heard(node);
    sim_loss_opened(node, &status);
    sim_snapshots_opened(node, &status);
    reset_process_state(node);
    sim_node_plan_turn(node, run->now_ns);
}

void sim_node_plan_turn(struct sim_node *node, uint64_t at_ns)
{
    struct sim_run *run = node->run;

    if (node->driver == NULL) {
        return;
    }
    at_ns = dgraft_max(at_ns, node->paused_until_ns);
    at_ns = dgraft_max(at_ns, node->busy_until_ns);
    at_ns = dgraft_max(at_ns, run->now_ns);
    if (run->plan.turn_slack_ns > 0) {
        at_ns += sim_random_below(&run->random, run->plan.turn_slack_ns);
    }
    if (at_ns >= node->turn_at_ns) {
        return;
    }
    node->turn_at_ns = at_ns;
    sim_later(run, at_ns - run->now_ns, SIM_PLAN_TURN, node->id, ++node->turn_number, NULL);
}

/* Returns whether the storage is opened again only because of a snapshot whose last entry is before the terms that the
 * core remembers: the start shows whether the log continues after it. */
static bool compares_snapshot(struct sim_node *node, const struct dgraft_driver_status *status)
{
    const bool arrived = status->snapshots.received > node->snapshots_seen.received;
    node->compares = status->core.repairing && (node->compares || (arrived && !node->repairing_seen));
    return node->compares && status->core.damage_count == 0;
}

/* Checks that damage was injected: a crash alone never damages acknowledged data. */
static void check_damage(struct sim_node *node, const struct dgraft_driver_status *status)
{
    node->run->counts.of[SIM_COUNT_SCRUB_FOUND] += status->scrub_found - node->scrub_found_seen;
    node->scrub_found_seen = status->scrub_found;
    const bool repairing = status->core.repairing && !compares_snapshot(node, status);
    if ((status->damage_found || repairing || status->scrub_found > 0) && !node->rotted) {
        sim_check_fail(node->check, "node %u finds its log damaged, and its disk did nothing wrong", node->id);
    }
}

static void plan_perform(struct sim_node *node)
{
    struct sim_run *run = node->run;
    uint64_t latency = sim_random_between(&run->random, run->plan.sync_min_ns, run->plan.sync_max_ns);

    if (node->performing || !dgraft_driver_write_ready(node->driver)) {
        return;
    }
    if (node->slow_until_ns > run->now_ns + latency) {
        latency = node->slow_until_ns - run->now_ns;
        run->counts.of[SIM_COUNT_DISK_STALL] += latency > run->election_timeout_ns;
    }
    node->performing = true;
    node->performing_since_ns = run->now_ns;
    sim_later(run, latency, SIM_PLAN_PERFORM, node->id, node->incarnation, NULL);
}

static void check_sessions(struct sim_node *node, const struct dgraft_driver_status *status)
{
    struct sim_run *run = node->run;
    if (sim_check_broken(node->check) || sim_loss_hides_sessions(node)) {
        return;
    }
    run->counts.of[SIM_COUNT_SESSION_EXPIRED] += status->sessions.expired - node->sessions_expired_seen;
    run->counts.of[SIM_COUNT_SESSION_RESTORED] += node->incarnation > 1 && status->sessions.open > 0;
    node->sessions_expired_seen = status->sessions.expired;
    if (run->crowd == NULL || status->core.applied != node->sessions_checked) { /* a full table takes milliseconds */
        node->sessions_checked = status->core.applied;
        sim_check_sessions(node->check, node->id, status->core.applied, dgraft_driver_sessions_digest(node->driver));
    }
}

/* Makes the next segment ready, and counts when there is no space for it. */
static void prepare(struct sim_node *node)
{
    const bool lacked = dgraft_driver_lacks_room(node->driver);
    dgraft_driver_spare(node->driver);
    node->run->counts.of[SIM_COUNT_LOW_SPACE] += !lacked && dgraft_driver_lacks_room(node->driver);
    node->space_checked_at_ns = node->run->now_ns;
}

/* Returns whether a disk that ran full will get free space again, so that its node continues. An operator may end the
 * node before that. */
static bool waits_for_space(struct sim_node *node, const struct dgraft_driver_status *status)
{
    struct sim_run *run = node->run;
    if (!status->waits_for_room || node->disk->full_seen == 0) {
        node->space_at_ns = 0;
        return false;
    }
    if (node->space_at_ns == 0) {
        run->counts.of[SIM_COUNT_RAN_FULL]++;
        sim_trace_line(&run->trace, node->id, "waits for free space: %s", status->poisoned_why.text);
        node->space_at_ns = run->now_ns + sim_random_between(&run->random, 1, 3000) * NS_PER_MS;
        node->space_awaited = sim_random_chance(&run->random, SIM_PERCENT(70));
    }
    if (run->now_ns >= node->space_at_ns) {
        node->disk->free_bytes = UINT64_MAX;
    }
    return node->space_awaited;
}

/* L-REST: a node that waits for something sleeps. */
static void check_rest(struct sim_node *node, uint64_t wait_ns)
{
    node->restless_turns = wait_ns == 0 ? node->restless_turns + 1 : 0;
    if (node->restless_turns > RESTLESS_TURNS_MAX) {
        sim_check_fail(node->check, "L-REST: node %u wants its next turn at once, %u times in a row", node->id,
                       RESTLESS_TURNS_MAX);
    }
}

static void note_recoveries(struct sim_node *node, const struct dgraft_driver_status *status)
{
    struct sim_run *run = node->run;
    if (status->reopened != node->reopened_seen) {
        node->reopened_seen = status->reopened;
        run->counts.of[SIM_COUNT_REOPENED]++;
        sim_check_reopened(node->check, node->id);
    }
    if (status->came_back != node->came_back_seen) {
        node->came_back_seen = status->came_back;
        run->counts.of[SIM_COUNT_RESUMED]++;
        sim_trace_line(&run->trace, node->id, "resumes: there is free space");
        sim_check_came_back(node->check, node->id, status->core.commit);
    }
}

void sim_turn(struct sim_run *run, struct dgraft_driver *driver, uint64_t now_ns, uint64_t wall_ns)
{
    const uint64_t chores = dgraft_driver_chores_done(driver);
    dgraft_driver_turn(driver, now_ns, wall_ns);
    run->counts.of[SIM_COUNT_TURN_WITHOUT_CHORES] += dgraft_driver_chores_done(driver) == chores;
}

/* Ends a node that has stopped taking part, and checks that its disk gave it a reason. */
static void crash_halted(struct sim_node *node, const struct dgraft_driver_status *status)
{
    struct sim_run *run = node->run;
    run->counts.of[SIM_COUNT_HALTED]++;
    sim_trace_line(&run->trace, node->id, "poisoned: %s", status->poisoned_why.text);
    const bool has_no_cause = node->disk->full_seen == 0 || (node->disk->refused_opens > 0 && !status->waits_for_room);
    if (node->disk->sync_failures_seen == 0 && has_no_cause) {
        sim_check_fail(node->check, "node %u halts, and its disk did nothing wrong: %s", node->id,
                       status->poisoned_why.text);
        return;
    }
    sim_node_crash(node, sim_random_chance(&run->random, SIM_PERCENT(50)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
}

void sim_node_turn(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct dgraft_driver_status status;

    node->turn_at_ns = UINT64_MAX;
    if (node->paused_until_ns > run->now_ns || node->busy_until_ns > run->now_ns) {
        sim_node_plan_turn(node, node->paused_until_ns);
        return;
    }

    node->version_ran_ns[node->version] = run->now_ns;
    run->counts.of[SIM_COUNT_SLEPT_IN_TURN] += node->slept_at_ns != 0;
    sim_turn(run, node->driver, node->slept_at_ns != 0 ? node->slept_at_ns : sim_node_clock(node),
             node->wall_offset_ns + run->now_ns);
    node->slept_at_ns = 0;
    if (node->dying) {
        sim_node_crash(node, SIM_CRASH_PROCESS);
        return;
    }

    dgraft_driver_status(node->driver, &status);
    sim_leases_turned(node, &status.core);
    const uint64_t shown[4] = {status.core.term, status.core.last.index, status.core.commit,
                               (uint64_t)status.core.role};
    sim_trace_event(&run->trace, node->id, SIM_EVENT_TURN, shown, sizeof shown);
    sim_counts_add_traffic(&run->counts, &node->traffic_seen, &status);
    check_damage(node, &status);
    sim_snapshots_installed(node, &status);
    note_recoveries(node, &status);
    sim_loss_turned(node);
    sim_check_turned(node->check, node->id, &status.core);
    sim_remember(node, &status.core);
    if (status.core.role == DGRAFT_ROLE_LEADER) {
        sim_check_creation(run, node);
    }

    check_heard(node);
    check_sessions(node, &status);
    if (!dgraft_driver_rebuilds(node->driver)) {
        sim_check_version(node->check, node->id, status.core.applied, status.version, node->version);
    }

    sim_check_voters_versions(node->check);
    sim_compare_turned(node, &status);
    sim_health_turned(node, &status);
    const bool too_old = status.too_old && sim_versions_too_old(node); /* it runs until an operator stops it */
    if (status.poisoned && !too_old && !waits_for_space(node, &status) && !sim_check_broken(node->check)) {
        crash_halted(node, &status);
        return;
    }
    if (dgraft_driver_lacks_room(node->driver) && run->now_ns - node->space_checked_at_ns >= run->election_timeout_ns) {
        prepare(node); /* now and then, as a node's background thread does */
        sim_node_plan_turn(node, run->now_ns + 1000);
    }

    plan_perform(node);
    sim_snapshots_turned(node, &status);
    const uint64_t wake_at = dgraft_driver_wake_at(node->driver);
    if (wake_at != UINT64_MAX) {
        const uint64_t wait = until_local(node, wake_at);
        check_rest(node, wait);
        sim_node_plan_turn(node, run->now_ns + dgraft_max(wait, 1000));
    }
    sim_replica_turned(node);
}

void sim_node_perform(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct sim_disk *disk = node->disk;
    const uint32_t torn_overwrites = run->phase == SIM_PHASE_FAULTS ? run->plan.torn_overwrites : 0;

    node->performing = false;
    if (run->phase == SIM_PHASE_FAULTS && sim_random_chance(&run->random, run->plan.crash_in_write)) {
        disk->crash_in = sim_random_between(&run->random, 1, 4);
    }
    disk->torn_overwrites = torn_overwrites;
    dgraft_driver_perform(node->driver);
    disk->torn_overwrites = 0;
    sim_trace_event(&run->trace, node->id, SIM_EVENT_PERFORM, NULL, 0);
    if (disk->crashed) {
        run->counts.of[SIM_COUNT_CRASH_IN_WRITE]++;
        sim_node_crash(node, sim_random_chance(&run->random, SIM_PERCENT(70)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        return;
    }
    prepare(node);
    if (torn_overwrites == 0) { /* or the node is never idle: its spares are used segments, and not zeros */
        (void)dgraft_driver_fill(node->driver);
    }
    if (disk->crashed) {
        sim_node_crash(node, SIM_CRASH_POWER);
        return;
    }
    disk->crash_in = 0;
    sim_node_plan_turn(node, run->now_ns);
}

void sim_node_crash(struct sim_node *node, enum sim_crash how)
{
    struct sim_run *run = node->run;
    uint64_t size = 0;

    if (node->driver == NULL) {
        return;
    }

    sim_trace_event(&run->trace, node->id, SIM_EVENT_CRASH, NULL, 0);
    sim_trace_line(&run->trace, node->id, how == SIM_CRASH_POWER ? "loses power" : "is killed");
    sim_check_down(node->check, node->id);
    dgraft_sim_disk_each_unsynced(node->disk, sim_node_note_unsynced, node);
    dgraft_sim_disk_power_off(node->disk);
    dgraft_driver_abandon(node->driver);
    node->driver = NULL;
    sim_ports_close(node, how);
    if (how == SIM_CRASH_POWER) {
        dgraft_sim_disk_power_on(node->disk);
        const uint8_t *state = dgraft_sim_disk_peek(node->disk, SIM_NODE_DIRECTORY "/" DGRAFT_STATE_FILE, &size);
        if (state != NULL) {
            sim_check_synced(node->check, node->id, SIM_NODE_DIRECTORY "/" DGRAFT_STATE_FILE, state, size, 0, size);
        }
        dgraft_sim_disk_each_named(node->disk, sim_node_note_named, node);
    } else {
        dgraft_sim_disk_kill(node->disk);
    }

    node->disk->free_bytes = UINT64_MAX;
    node->slow_until_ns = 0;
    node->busy_until_ns = 0;
    node->dying = false;
    node->heard_count = 0;
    const uint64_t away_ns = sim_time_away(node, sim_random_between(&run->random, 1, 800) * NS_PER_MS);
    sim_later(run, away_ns, SIM_PLAN_RESTART, node->id, node->incarnation, NULL);
}

/* Closing writes what is pending, and may therefore commit more than the last turn has shown, including new members. */
static void committed_while_closing(const struct sim_node *node, struct dgraft_core_status *status)
{
    const dgraft_index last = node->noticed_commit;
    status->commit = last;
    if (last > status->last.index) {
        status->last.index = last;
        status->last.term = sim_ghost_term(node->check, &node->check->ghosts[node->id], last);
        const struct sim_membership *members = sim_members_at(node->check, status->last);
        if (members != NULL) {
            status->membership = members->membership;
        }
    }
}

void sim_node_close(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct dgraft_driver_status status;

    if (node->driver == NULL || node->performing || node->paused_until_ns > run->now_ns ||
        node->busy_until_ns > run->now_ns || !sim_replica_may_close(node)) {
        return;
    }

    run->counts.of[SIM_COUNT_CLOSE]++;
    sim_trace_line(&run->trace, node->id, "closes");
    dgraft_driver_status(node->driver, &status);
    node->disk->crash_in = 0;
    node->led = status.core.role == DGRAFT_ROLE_LEADER;
    node->noticed_commit = status.core.commit;
    node->closing = true;
    dgraft_driver_close(node->driver);
    node->closing = false;
    node->driver = NULL;
    committed_while_closing(node, &status.core);
    status.core.role = DGRAFT_ROLE_FOLLOWER;
    if (node->led) { /* it may have won its election only just now */
        node->check->ghosts[node->id].seen.role = DGRAFT_ROLE_LEADER;
    }

    sim_check_turned(node->check, node->id, &status.core);
    check_heard(node);
    sim_check_down(node->check, node->id);
    dgraft_sim_disk_kill(node->disk);
    sim_ports_close(node, SIM_CRASH_PROCESS);
    sim_later(run, sim_random_between(&run->random, 1, 300) * NS_PER_MS, SIM_PLAN_RESTART, node->id, node->incarnation,
              NULL);
}

void sim_node_free(struct sim_node *node)
{
    if (node->driver != NULL) {
        dgraft_sim_disk_power_off(node->disk);
        dgraft_driver_abandon(node->driver);
    }
    if (node->transport != NULL) {
        node->transport->ops->close(node->transport);
    }
    dgraft_sim_disk_close(node->disk);
    free(node->heard);
}
