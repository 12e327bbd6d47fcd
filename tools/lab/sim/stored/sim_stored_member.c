/* A member of the act "stored": a replica without its threads and sockets, and its disk (sim_stored.h). */
#include "file_names.h"
#include "min_max.h"
#include "replica_save.h"
#include "sim_stored.h"

#include <stdlib.h>
#include <string.h>

/* A save that is put off is repeated after so many times as long as the attempt took. */
#define PUT_OFF_REST_TIMES 10u

#define DATAGRAM_BYTES     1400u
#define INBOX_MAX          512u
#define RESTLESS_TURNS_MAX 1000u

bool sim_stored_is_lost(const struct sim_stored_member *member)
{
    return dgraft_driver_rebuilds(member->process->driver) || atomic_load(&member->process->replica.lost);
}

uint64_t sim_stored_measure(struct sim_stored_member *member)
{
    const bool frees_at_once = member->world->plan.volume_bytes != 0;
    const uint64_t used =
        sim_stored_state_bytes(member->world, &member->versions[member->newest]) +
        (frees_at_once ? dgraft_sim_disk_taken_bytes(member->disk) : dgraft_sim_disk_used_bytes(member->disk));
    const uint64_t left = dgraft_sub_or_zero(member->disk_bytes, used);
    member->disk->free_bytes = member->disk_bytes == UINT64_MAX ? UINT64_MAX : left;
    return used;
}

static int64_t read_free_bytes(struct dgraft_fs *fs, int file)
{
    const struct sim_disk *disk = (const struct sim_disk *)(void *)fs;
    (void)file;
    (void)sim_stored_measure(disk->context);
    return disk->free_bytes == UINT64_MAX ? INT64_C(1) << 40 : (int64_t)disk->free_bytes;
}

static int64_t read_volume_bytes(struct dgraft_fs *fs, int file)
{
    const struct sim_stored_member *member = ((const struct sim_disk *)(void *)fs)->context;
    (void)file;
    return (int64_t)member->world->plan.volume_bytes;
}

bool sim_stored_format(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct dgraft_members members = {.count = world->plan.members};
    struct dgraft_why why;

    member->disk = dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of);
    if (member->disk == NULL) {
        return false;
    }

    member->plain_ops = member->disk->fs.ops;
    member->disk_ops = *member->plain_ops;
    sim_stored_watch_files(member);
    member->disk_ops.free_bytes = read_free_bytes;
    member->disk_ops.volume_bytes = read_volume_bytes;
    member->disk->fs.ops = &member->disk_ops;
    member->disk->context = member;
    for (uint32_t i = 0; i < members.count; i++) {
        members.items[i] =
            (struct dgraft_member){.id = i + 1, .roles = DGRAFT_MEMBER_VOTER, .address = {(char)('1' + i)}};
    }

    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&members, bytes + DGRAFT_RECORD_HEADER_BYTES);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    const struct dgraft_identity identity = {
        .cluster = 1, .node = member->id, .store = sim_random_next(world->random) | 1, .cluster_name = "stored"};
    return dgraft_storage_format(&member->disk->fs, SIM_STORED_DIRECTORY, &identity, &first, 1, &why) == DGRAFT_OK;
}

static dgraft_time_ns read_clock(void *context)
{
    const struct sim_stored_member *member = context;
    return member->world->now_ns;
}

static void wake(void *context)
{
    struct sim_stored_member *member = context;
    sim_stored_wake(member, member->world->now_ns);
}

static void read_status(void *context, struct dgraft_driver_status *status)
{
    const struct sim_stored_member *member = context;
    *status = member->status;
}

static void leave_turn(void *context)
{
    struct sim_stored_member *member = context;
    member->process->has_left_turn = true;
}

/* After a digest, a member takes no other for this many times as long. */
#define DIGEST_PAUSE_TIMES 10u

/* Lets one of the program's functions take long, while the member runs brief turns and all else goes on. */
static void reenter_turn(void *context)
{
    struct sim_stored_member *member = context;
    struct sim_stored_world *world = member->world;
    const uint64_t pause_times = member->process->digested ? DIGEST_PAUSE_TIMES : 0;

    member->process->digested = false;
    if (world->faulty && world->busy == NULL && !sim_stored_is_dead(member) &&
        sim_random_chance(world->random, world->plan.slow_calls)) {
        sim_stored_note(member, SIM_COUNT_STORED_SLOW_CALL);
        world->busy = member;
        sim_stored_wake(member, world->now_ns);
        const uint64_t takes_ns =
            sim_stored_draw_ms(world, 1, sim_random_chance(world->random, SIM_PERCENT(10)) ? 900 : 30);
        (void)sim_stored_wait(world, takes_ns);
        member->process->slow_ns += takes_ns;
        const uint64_t pause_end_ns = world->now_ns + pause_times * takes_ns;
        world->digests_from_ns = dgraft_max(world->digests_from_ns, pause_end_ns);
        if (world->plan.late_saves != 0 && world->now_ns + PUT_OFF_REST_TIMES * takes_ns > world->saves_from_ns) {
            world->saves_from_ns = world->now_ns + PUT_OFF_REST_TIMES * takes_ns;
        }
        world->busy = NULL;
    }
    member->process->has_left_turn = false;
}

static void take_notice(void *context, const struct dgraft_action_notice *notice)
{
    struct dgraft_replica *replica = context;
    if (notice->kind == DGRAFT_NOTICE_LEADER) {
        atomic_store(&replica->leader, (unsigned)notice->after);
    }
}

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    const struct sim_stored_member *member = context;
    (void)level;
    sim_trace_line(&member->world->run->trace, member->id, "%s: %s", sim_stored_is_dead(member) ? "dead" : "says",
                   text);
}

static enum dgraft_status keep_ahead(void *member, struct dgraft_why *why)
{
    (void)why;
    sim_stored_fail(member, "I-AHEAD", "gives up a state whose commands are all committed");
    return DGRAFT_OK;
}

/* Every other start acts like a program that writes in place, and finds its last command in the log. */
static void tell_ahead(struct sim_stored_member *member, const struct dgraft_bookmark *bookmark)
{
    if (member->starts % 2 == 0 && bookmark->position.index != 0 && bookmark->position.index < member->applied_to) {
        sim_stored_note(member, SIM_COUNT_STORED_AHEAD);
        member->process->ahead_to = member->applied_to;
        member->process->replica.extension.ahead =
            (struct dgraft_machine_ahead){member->applied_to, keep_ahead, member};
    }
}

static enum dgraft_status open_driver(struct sim_stored_member *member, struct dgraft_why *why)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    struct dgraft_replica *replica = &process->replica;
    struct dgraft_driver_options options = {.fs = &member->disk->fs,
                                            .directory = SIM_STORED_DIRECTORY,
                                            .storage = {.segment_bytes = SIM_STORED_SEGMENT_BYTES, .spares = 1},
                                            .transport = process->transport,
                                            .machine = dgraft_replica_machine(replica),
                                            .requests = {.context = replica, .request = dgraft_replica_serve},
                                            .sink = {.context = member, .log = log_line},
                                            .listener = {.context = replica, .notice = take_notice},
                                            .clock = read_clock,
                                            .clock_context = member,
                                            .cache_bytes_max = 262144,
                                            .proposals_max = 256,
                                            .check_invariants = !world->run->options.bare,
                                            .snapshot_every = world->plan.snapshot_every,
                                            .fragment_seed = sim_random_next(world->random) | 1,
                                            .forward = true};

    replica->extension.may_predate_log = replica->extension.copies_state = true;
    dgraft_config_defaults(&options.core, member->id);
    options.core.seed = sim_random_next(world->random);
    options.core.members_max = SIM_NODES_MAX;
    options.core.entry_bytes_max = 65536;
    options.core.election_timeout_ns = 300 * NS_PER_MS;
    options.core.heartbeat_interval_ns = options.core.election_timeout_ns / 4;
    options.core.compact_tail = world->plan.snapshot_every / 4;
    options.core.compact_slow_max = world->plan.snapshot_every;
    options.snapshot_long_tail_bytes = world->plan.snapshot_every % 4 == 0 ? SIM_STORED_SEGMENT_BYTES : 0;
    if (world->plan.volume_bytes != 0 || world->loops.are_on) {
        options.core.write_stall_ns = SIM_STORED_WRITE_STALL_NS;
    }
    if (world->plan.volume_bytes != 0) {
        options.snapshot_log_bytes = 8 * SIM_STORED_SEGMENT_BYTES; /* in the ratios of replica.h */
        options.snapshot_tail_bytes = options.snapshot_long_tail_bytes = 4 * SIM_STORED_SEGMENT_BYTES;
        replica->extension.footprint = &process->footprint;
        sim_stored_note_footprint(member);
    }

    (void)dgraft_replica_bookmark_decode(process->state.bookmark, &options.machine.bookmark);
    tell_ahead(member, &options.machine.bookmark);
    return dgraft_driver_open(&options, world->now_ns, &process->driver, why);
}

static enum dgraft_status open_replica(struct sim_stored_member *member, struct dgraft_why *why)
{
    struct sim_stored_process *process = member->process;
    struct dgraft_replica *replica = &process->replica;
    *replica =
        (struct dgraft_replica){.host = {.clock = read_clock, .wake = wake, .status = read_status, .context = member},
                                .program = sim_stored_program(member),
                                .id = member->id,
                                .list = &process->list,
                                .lock = PTHREAD_MUTEX_INITIALIZER,
                                .changed = PTHREAD_COND_INITIALIZER,
                                .operating = &process->operating};
    replica->program.bookmark = process->state.bookmark;
    dgraft_replica_note_process(replica);
    if (!dgraft_calls_open(replica) || !sim_stored_open_loop(member) ||
        !dgraft_replica_locate_marker(replica, &member->disk->fs, SIM_STORED_DIRECTORY) ||
        dgraft_memory_open(member->world->hub, (const char[]){(char)('0' + member->id), '\0'}, DATAGRAM_BYTES,
                           INBOX_MAX, &process->transport) != DGRAFT_OK) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }

    const enum dgraft_status status = open_driver(member, why);
    sim_stored_leave_loop(member);
    if (status != DGRAFT_OK) {
        process->driver = NULL;
        return status;
    }

    const struct driver_upper_layer caller = dgraft_operate_attach(replica, dgraft_driver_recorded(process->driver));
    dgraft_driver_set_upper_layer(process->driver, &caller);
    dgraft_driver_let_in(process->driver, &(struct driver_threads){.leave = leave_turn,
                                                                   .reenter = reenter_turn,
                                                                   .context = member,
                                                                   .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY});
    return DGRAFT_OK;
}

static void empty_state(struct sim_stored_member *member)
{
    member->versions[0] = (struct sim_stored_state){.damage = SIM_STORED_WHOLE};
    member->newest = 0;
}

/* Does what replica.h asks of a program without `clear`, or of its operator. */
static void stand_in_for_clear(struct sim_stored_member *member)
{
    const struct sim_stored_state *state = &member->versions[member->newest];
    const bool is_stuck = member->status.health == DGRAFT_HEALTH_STATE_LOST && member->status.core.snapshot.size == 0;
    if (!member->world->plan.has_clear && state->damage != SIM_STORED_FOREIGN &&
        !member->world->plan.has_earlier_data && (dgraft_get_u64(state->bookmark) == 0 || is_stuck)) {
        empty_state(member);
    }
}

/* Does what the message asks of the operator. */
static void settle_unsaved_state(struct sim_stored_member *member)
{
    struct dgraft_fs *fs = &member->disk->fs;
    if (!member->world->is_unsaved) {
        sim_stored_note(member, SIM_COUNT_STORED_UNSAVED);
    }
    member->world->is_unsaved = member->world->plan.has_earlier_data;
    if (!member->world->is_unsaved) { /* the power may fail here, too */
        (void)fs->ops->rename(fs, SIM_STORED_DIRECTORY "/" DGRAFT_UNSAVED_FILE,
                              SIM_STORED_DIRECTORY "/" DGRAFT_EMPTY_FILE);
    }
}

static void explain_refusal(struct sim_stored_member *member, enum dgraft_status status, const struct dgraft_why *why)
{
    sim_trace_line(&member->world->run->trace, member->id, "stored: does not open: %s", why->text);
    if (status == DGRAFT_STATUS_FOREIGN && member->process->copy_put_off) {
        sim_stored_note(member, SIM_COUNT_STORED_SAVE_PUT_OFF);
    } else if (status == DGRAFT_STATUS_FOREIGN && member->process->state.damage == SIM_STORED_FOREIGN) {
        sim_stored_note(member, SIM_COUNT_STORED_NOT_EMPTY);
        empty_state(member);
    } else if (status == DGRAFT_STATUS_FOREIGN && strstr(why->text, DGRAFT_UNSAVED_FILE) != NULL &&
               (member->doubted || dgraft_get_u64(member->process->state.bookmark) == 0)) {
        settle_unsaved_state(member);
    } else if (member->process->losses == 0 && !(status == DGRAFT_STATUS_FULL && member->disk_bytes != UINT64_MAX) &&
               !(status == DGRAFT_STATUS_DAMAGED && member->world->may_refuse)) {
        sim_stored_fail(member, "L-ROOM", "does not open: %s", why->text);
    }
}

void sim_stored_start(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    struct dgraft_why why = {.text = ""};
    if (member->process != NULL || member->stays_down) {
        return;
    }

    member->process = calloc(1, sizeof *member->process);
    if (member->process == NULL) {
        sim_check_fail(&world->run->check, "out of memory");
        return;
    }
    if (strstr(member->status.unhealthy_why, DGRAFT_UNSAVED_FILE) != NULL) {
        settle_unsaved_state(member);
    }

    stand_in_for_clear(member);
    member->starts++;
    member->process->state = member->versions[member->newest];
    member->process->due_ns = UINT64_MAX;
    member->process->found_lost_mark = sim_stored_has_lost_mark(member);
    if (member->process->state.data.count > world->skipped) {
        world->skipped = member->process->state.data.count;
    }
    if (world->faulty) {
        member->disk->crash_in =
            sim_random_chance(world->random, SIM_PERCENT(10)) ? sim_random_between(world->random, 1, 30) : 0;
    }

    (void)sim_stored_measure(member);
    sim_trace_line(&world->run->trace, member->id, "stored: starts with %llu commands",
                   (unsigned long long)member->process->state.data.count);
    const enum dgraft_status status = open_replica(member, &why);
    if (sim_stored_is_dead(member)) {
        return;
    }
    if (status != DGRAFT_OK) {
        explain_refusal(member, status, &why);
        sim_stored_crash(member, SIM_CRASH_PROCESS);
        return;
    }

    sim_stored_check_started(member);
    sim_stored_wake(member, world->now_ns);
}

/* The commits are kept in order, up to any of them. */
static void lose_commits(struct sim_stored_member *member)
{
    const struct sim_stored_state *kept =
        &member->versions[sim_random_below(member->world->random, member->newest + 1)];
    if (kept != &member->versions[member->newest]) {
        const bool was_rebuilt = kept->damage != SIM_STORED_WHOLE && member->versions[member->newest].damage == 0;
        sim_stored_note(member, was_rebuilt ? SIM_COUNT_STORED_DAMAGE_RETURNED : SIM_COUNT_STORED_COMMITS_LOST);
    }
    member->versions[0] = *kept;
    member->newest = 0;
}

void sim_stored_crash(struct sim_stored_member *member, enum sim_crash how)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    if (process == NULL) {
        return;
    }

    dgraft_sim_disk_power_off(member->disk);
    if (member == world->busy) { /* it ends when its turn has returned */
        return;
    }

    sim_trace_line(&world->run->trace, member->id, how == SIM_CRASH_POWER ? "stored: loses power" : "stored: ends");
    if (process->driver != NULL) {
        dgraft_driver_abandon(process->driver);
    }
    if (process->transport != NULL) {
        process->transport->ops->close(process->transport);
    }

    dgraft_calls_close(&process->replica);
    dgraft_dispatcher_close(&process->replica.dispatcher);
    free(process);
    member->process = NULL;
    if (how == SIM_CRASH_POWER) {
        dgraft_sim_disk_power_on(member->disk);
        lose_commits(member);
    } else {
        dgraft_sim_disk_kill(member->disk);
    }
    if (world->faulty) {
        const uint64_t most_ms = sim_random_chance(world->random, SIM_PERCENT(20)) ? 6000 : 400;
        sim_stored_later(world, sim_stored_draw_ms(world, 1, most_ms), SIM_STORED_START, member->id);
    }
}

void sim_stored_wake(struct sim_stored_member *member, uint64_t at_ns)
{
    if (member->process != NULL && at_ns < member->process->due_ns) {
        member->process->due_ns = at_ns;
        sim_stored_later(member->world, at_ns - member->world->now_ns, SIM_STORED_TURN, member->id);
    }
}

/* Plans what the node's threads would do after a turn. */
static void plan_steps(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    const bool looks_for_room = dgraft_driver_lacks_room(process->driver) && world->now_ns >= process->spare_ns;
    if (!process->performing && (looks_for_room || dgraft_driver_write_ready(process->driver))) {
        process->performing = true;
        sim_stored_later(world, sim_stored_draw_ms(world, 1, 8), SIM_STORED_PERFORM, member->id);
    }

    const uint64_t delay_ns = sim_stored_work_delay_ns(member);
    if (!process->working && dgraft_driver_file_work_ready(process->driver) && delay_ns != UINT64_MAX) {
        const uint64_t usual_ns = sim_stored_draw_ms(world, 1, world->faulty ? world->plan.work_ms : 8);
        process->working = true;
        sim_stored_later(world, usual_ns + delay_ns, SIM_STORED_WORK, member->id);
    }

    const uint64_t at_ns = dgraft_driver_wake_at(process->driver);
    const uint64_t soonest_ns = world->now_ns + (member == world->busy ? 10 * NS_PER_MS : NS_PER_US);
    process->restless_turns = at_ns <= world->now_ns && member != world->busy ? process->restless_turns + 1 : 0;
    if (process->restless_turns > RESTLESS_TURNS_MAX) {
        sim_stored_fail(member, "L-REST", "wants its next turn at once, %u times in a row", RESTLESS_TURNS_MAX);
    }
    sim_stored_wake(member, dgraft_max(at_ns, soonest_ns));
}

void sim_stored_step(struct sim_stored_member *member, enum sim_stored_event event)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    if (member->disk_bytes != UINT64_MAX) {
        (void)sim_stored_measure(member);
    }
    if (event == SIM_STORED_TURN) {
        process->due_ns = UINT64_MAX;
        sim_turn(world->run, process->driver, world->now_ns, world->now_ns);
        process->usable = process->usable || dgraft_driver_has_member(process->driver, member->id);
        sim_stored_check_turned(member);
        plan_steps(member);
        return;
    }
    if (event == SIM_STORED_PERFORM) {
        process->performing = false;
        process->spare_ns = world->now_ns + 300 * NS_PER_MS;
        dgraft_driver_perform(process->driver);
        dgraft_driver_spare(process->driver);
        (void)dgraft_driver_fill(process->driver);
    } else {
        process->working = false;
        (void)dgraft_driver_file_work(process->driver);
        sim_stored_check_snapshots(member);
    }
    sim_stored_wake(member, world->now_ns);
}
