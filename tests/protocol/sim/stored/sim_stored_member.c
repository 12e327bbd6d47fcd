/* A member of the act "stored": its disk, and its process from the start to the crash (sim_stored.h). */
#include "node/replica/replica_save.h"
#include "sim_stored.h"

#include <stdlib.h>

#define RESTLESS_TURNS_MAX 1000u

bool sim_stored_is_lost(const struct sim_stored_member *member)
{
    return dgraft_driver_rebuilds(member->host.process.driver) || atomic_load(&member->host.process.replica->lost);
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
    member->disk_ops.describe = dgraft_sim_disk_describe;
    member->disk->fs.ops = &member->disk_ops;
    member->disk->context = member;
    sim_stored_mount(member);

    for (uint32_t i = 0; i < members.count; i++) {
        members.items[i] = (struct dgraft_member){.id = i + 1, .roles = DGRAFT_MEMBER_VOTER};
        sim_host_address(i + 1, members.items[i].address);
    }

    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&members, bytes + DGRAFT_RECORD_HEADER_BYTES);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    const struct dgraft_identity identity = {
        .cluster = 1, .node = member->id, .store = sim_random_next(world->random) | 1, .cluster_name = "stored"};
    return dgraft_storage_format(&member->disk->fs, SIM_STORED_DIRECTORY, &identity, &first, 1, &why) == DGRAFT_OK;
}

void sim_stored_start(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    if (member->process != NULL || member->stays_down) {
        return;
    }

    member->process = calloc(1, sizeof *member->process);
    if (member->process == NULL) {
        sim_check_fail(&world->run->check, "out of memory");
        return;
    }

    sim_stored_follow_advice(member);
    sim_host_begin(&member->host);
    member->process->state = member->versions[member->newest];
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
    sim_stored_open(member);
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
    sim_host_resume(&member->host); /* an open ends on its own thread */
    sim_stored_enter_loop(member);
    sim_host_end(&member->host);
    free(process);
    member->process = NULL;
    if (how == SIM_CRASH_POWER) {
        dgraft_sim_disk_power_on(member->disk);
        lose_commits(member);
    } else {
        dgraft_sim_disk_kill(member->disk);
    }
    if (world->faulty) {
        sim_stored_damage_older_snapshot(member);

        const uint64_t most_ms = sim_random_chance(world->random, SIM_PERCENT(20)) ? 6000 : 400;
        sim_stored_later(world, sim_stored_draw_ms(world, 1, most_ms), SIM_STORED_START, member->id);
    }
}

/* Plans what the node's threads would do after a turn. */
static void plan_steps(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    struct dgraft_driver *driver = member->host.process.driver;
    sim_host_plan_write(&member->host);

    const uint64_t delay_ns = sim_stored_work_delay_ns(member);
    if (!member->host.process.is_working && dgraft_driver_file_work_ready(driver) && delay_ns != UINT64_MAX) {
        const uint64_t usual_ns = sim_stored_draw_ms(world, 1, world->faulty ? world->plan.work_ms : 8);
        member->host.process.is_working = true;
        sim_host_later(&member->host, usual_ns + delay_ns, SIM_HOST_WORK);
    }

    const uint64_t at_ns = dgraft_driver_wake_at(driver);
    const uint64_t soonest_ns = world->now_ns + (member == world->busy ? 10 * NS_PER_MS : NS_PER_US);
    process->restless_turns = at_ns <= world->now_ns && member != world->busy ? process->restless_turns + 1 : 0;
    if (process->restless_turns > RESTLESS_TURNS_MAX) {
        sim_stored_fail(member, "L-REST", "wants its next turn at once, %u times in a row", RESTLESS_TURNS_MAX);
    }
    sim_host_plan_turn(&member->host, dgraft_max(at_ns, soonest_ns));
}

static void take_turn(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    struct sim_process *process = &member->host.process;
    process->turn_ns = UINT64_MAX;
    sim_turn(world->run, process->driver, world->now_ns, world->now_ns);
    if (sim_stored_is_open(member) && dgraft_driver_has_member(process->driver, member->id)) {
        member->process->usable = true;
    }

    sim_stored_check_turned(member);
    plan_steps(member);
}

void sim_stored_step(struct sim_stored_member *member, enum sim_host_event event)
{
    if (member->disk_bytes != UINT64_MAX) {
        (void)sim_stored_measure(member);
    }

    if (event == SIM_HOST_TURN) {
        take_turn(member);
        sim_stored_resume(member);
        return;
    }
    if (event == SIM_HOST_PERFORM) {
        sim_host_perform(&member->host);
    } else if (event == SIM_HOST_WORK) {
        sim_host_work(&member->host);
        sim_stored_check_snapshots(member);
    } else {
        sim_stored_resume(member);
    }
    sim_host_plan_turn(&member->host, member->world->now_ns);
}
