/* The rules of the act "stored" for states and snapshots (sim_stored.h). */
#include "sim_stored.h"
#include "storage/log/disk_format.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define SNAPSHOT_PREFIX SIM_STORED_DIRECTORY "/snapshot-"
#define REPLACED_PREFIX SIM_STORED_DIRECTORY "/" DGRAFT_REPLACED_PREFIX

/* A member with room has written its marks this long after it was outvoted. A failed write is repeated after 1 s. */
#define MARKED_NS (1500 * NS_PER_MS)

/* A notice whose withdrawal is lost counts for five seconds. */
#define NOTICE_NS (6000 * NS_PER_MS)

static void check_ahead(struct sim_stored_member *member)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(member->host.process.driver, &status);
    if (status.core.commit < member->process->ahead_to) {
        sim_stored_fail(member, "I-AHEAD", "applies a command before entry %llu is known to be committed",
                        (unsigned long long)member->process->ahead_to);
    }
    member->process->ahead_to = 0;
}

void sim_stored_check_applied(struct sim_stored_member *member, uint32_t number)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_call *call = &world->calls[number];
    const uint64_t place = member->process->state.data.count;
    struct dgraft_replica_context context;

    (void)dgraft_replica_get_context(&context);
    sim_trace_event(&world->run->trace, member->id, SIM_EVENT_APPLY, &number, sizeof number);
    if (member->process->ahead_to != 0) {
        check_ahead(member);
    }

    member->applied_to = dgraft_max(member->applied_to, context.index);
    if (place > world->applied && call->place == 0 &&
        (place == 1 || context.index > world->calls[world->order[place - 1]].index)) {
        world->order[++world->applied] = number;
        call->place = place;
        call->index = context.index;
    }
    if (call->place != place || call->index != context.index) {
        sim_stored_fail(member, "I-ONCE", "applies command %u as entry %llu at place %llu; it was %llu at %llu", number,
                        (unsigned long long)context.index, (unsigned long long)place, (unsigned long long)call->index,
                        (unsigned long long)call->place);
    } else if (call->refused) {
        sim_stored_fail(member, "I-CALL", "applies command %u, which was not done", number);
    }
}

/* Returns the entry of the last among so many commands. */
static dgraft_index index_at(const struct sim_stored_world *world, uint64_t count)
{
    return count == 0 ? 0 : world->calls[world->order[count]].index;
}

bool sim_stored_has_copy(const struct sim_stored_member *member)
{
    const struct sim_disk *disk = member->disk;
    const size_t size = sizeof SIM_STORED_FOREIGN_BYTES;
    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        if (name->now < 0 || strncmp(name->path, REPLACED_PREFIX, sizeof REPLACED_PREFIX - 1) != 0) {
            continue;
        }
        const struct sim_inode *file = &disk->inodes[name->now];
        if (file->now_size > size && memcmp(file->now + file->now_size - size, SIM_STORED_FOREIGN_BYTES, size) == 0) {
            return true;
        }
    }
    return false;
}

void sim_stored_check_replacing(struct sim_stored_member *member, const struct sim_stored_data *data)
{
    const struct sim_stored_process *process = member->process;
    const uint64_t count = data->count;
    const uint64_t before = process->state.data.count;
    if (process->batch != SIM_STORED_CLOSED) {
        sim_stored_fail(member, "I-BATCH", "replaces it within a batch");
    } else if (member->world->plan.has_earlier_data && data->earlier == 0) {
        sim_stored_fail(member, "I-ERASE", "erases its data from before the first start");
    } else if ((process->state.damage == SIM_STORED_FOREIGN && !process->found_lost_mark &&
                !sim_stored_has_copy(member)) ||
               (count < before && !member->doubted)) {
        sim_stored_fail(member, "I-ERASE", "erases it, although it is whole");
    } else if (index_at(member->world, count) < member->damaged && member->damaged <= index_at(member->world, before) &&
               sim_stored_log_is_damaged(member)) {
        sim_stored_fail(member, "I-ERASE", "erases it, although entry %llu is damaged in the log",
                        (unsigned long long)member->damaged);
    }
}

/* A majority may have the same error, and confirm the state while it is being saved. */
static void watch_saved_error(struct sim_stored_member *member)
{
    struct sim_stored_process *process = member->process;
    struct dgraft_driver_status status;
    if (process->saved_error != 0 && process->saved_error == process->state.data.error &&
        process->state.misloaded_in == 0 && !sim_stored_is_lost(member)) {
        dgraft_driver_status(member->host.process.driver, &status);
        if (status.wrong_from == 0) {
            member->world->confirmed = process->saved_error;
        }
    }
}

/* One that was made before its member was outvoted is marked later. */
static bool must_be_suspect(const struct sim_stored_member *member, dgraft_index index,
                            const struct sim_stored_data *data)
{
    const bool was_outvoted = member->known_error != 0 && data->error == member->known_error &&
                              member->process->knows_ns != 0 && index == member->status.core.snapshot.position.index &&
                              index >= member->status.wrong_from;
    return (data->known != 0 || was_outvoted) && data->error != member->world->confirmed;
}

void sim_stored_check_snapshots(struct sim_stored_member *member)
{
    const struct sim_disk *disk = member->disk;
    watch_saved_error(member);
    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        struct dgraft_snapshot_header header;
        struct sim_stored_data data;
        if (name->path[0] == '\0' || name->now < 0 ||
            strncmp(name->path, SNAPSHOT_PREFIX, sizeof SNAPSHOT_PREFIX - 1) != 0) {
            continue;
        }
        const struct sim_inode *file = &disk->inodes[name->now];
        dgraft_snapshot_decode(file->now, dgraft_size_or_max(file->now_size), &header);
        if (header.refusal != DGRAFT_ACCEPT || file->now_size < DGRAFT_BLOCK_BYTES + header.snapshot.size) {
            continue; /* it is being deleted */
        }
        memcpy(&data, file->now + DGRAFT_BLOCK_BYTES + header.snapshot.size - sizeof data, sizeof data);
        if (header.chunk_bytes != DGRAFT_SNAPSHOT_SUSPECT &&
            must_be_suspect(member, header.snapshot.position.index, &data)) {
            sim_stored_fail(member, "I-SUSPECT", "has published %s without saying that it is wrong", name->path);
        }
    }
}

static void check_kept(const struct sim_stored_member *checked)
{
    struct sim_stored_world *world = checked->world;
    bool is_kept = world->done == NULL || world->may_refuse;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        is_kept = is_kept || member->status.core.durable >= world->done->index;
    }
    if (!is_kept) {
        sim_stored_fail(checked, "I-KEPT", "has lost the last copy of entry %llu",
                        (unsigned long long)world->done->index);
    }
}

/* An only member trusts its state again at once, because nobody else can confirm it. */
static void check_suspect_taken(struct sim_stored_member *member)
{
    struct sim_stored_process *process = member->process;
    const struct dgraft_driver_status *status = &member->status;
    const bool is_new = status->snapshots.installed > process->installed;
    if (process->took_suspect && member->world->plan.members > 1 && !sim_stored_is_lost(member)) {
        sim_stored_note(member, SIM_COUNT_STORED_SUSPECT_LOADED);
        if (is_new) {
            sim_stored_fail(member, "I-SUSPECT", "has taken the suspect snapshot of another member");
        } else if (status->wrong_from == 0) {
            sim_stored_fail(member, "I-SUSPECT", "trusts the state of a suspect snapshot");
        }
    }

    process->took_suspect = false;
    process->installed = status->snapshots.installed;
}

static void watch_error(struct sim_stored_member *member)
{
    struct sim_stored_process *process = member->process;
    const uint64_t now_ns = member->world->now_ns;
    const bool knows = member->status.wrong_from != 0 && member->status.comparison.load_differs == 0;
    if (sim_stored_distrusts(&member->status)) {
        member->diverged_ns = now_ns;
    }
    if (!knows || member->disk_bytes != UINT64_MAX || member->status.poisoned) {
        process->knows_ns = 0;
    } else if (process->knows_ns == 0) {
        process->knows_ns = now_ns;
    }
    if (!knows) {
        member->known_error = 0;
    } else if (process->knows_ns != 0 && now_ns - process->knows_ns >= MARKED_NS && member->known_error == 0) {
        member->known_error = process->state.data.error;
        sim_stored_check_snapshots(member);
    }
}

static void check_room(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    const struct dgraft_driver_status *status = &member->status;
    for (const struct sim_stored_member *other = &world->members[1]; other <= world->last; other++) {
        const bool is_short = other->disk_bytes != UINT64_MAX || other->status.lacks_room ||
                              other->status.waits_for_room || other->status.health == DGRAFT_HEALTH_NOT_STORED;
        if (is_short || world->faulty) {
            world->short_ns = world->now_ns;
        }
    }

    if (status->majority_lacks_room) {
        sim_stored_note(member, SIM_COUNT_STORED_MAJORITY_SHORT);
    }
    if (status->majority_lacks_room && world->now_ns > world->short_ns + NOTICE_NS &&
        world->now_ns > world->noticed_ns + NOTICE_NS) {
        sim_stored_fail(member, "I-ROOM", "says that the majority lacks disk space");
    }
}

static void check_status(struct sim_stored_member *member)
{
    const struct dgraft_driver_status *status = &member->status;
    if (member->process->batch != SIM_STORED_CLOSED) {
        sim_stored_fail(member, "I-BATCH", "leaves a batch open");
    }
    if (status->poisoned && !status->waits_for_room && !member->world->may_refuse) {
        sim_stored_fail(member, "L-ROOM", "halts: %s", status->poisoned_why.text);
    }

    sim_stored_check_blame(member);
    check_room(member);
    check_kept(member);
    check_suspect_taken(member);
    sim_stored_check_unloaded(member);
    watch_error(member);
    watch_saved_error(member);
}

void sim_stored_check_started(struct sim_stored_member *member)
{
    dgraft_driver_status(member->host.process.driver, &member->status);
    if (member->known_error != 0 && member->known_error == member->process->state.data.error &&
        !sim_stored_is_lost(member)) {
        sim_stored_note(member, SIM_COUNT_STORED_OUTVOTED_STARTS);
        if (member->status.wrong_from == 0) {
            sim_stored_fail(member, "I-TRUST", "has forgotten that it was outvoted");
        }
    }
    sim_stored_check_snapshots(member);
    check_status(member);
}

void sim_stored_check_turned(struct sim_stored_member *member)
{
    const bool was_full = member->status.waits_for_room;
    if (sim_stored_is_dead(member) || member == member->world->busy) { /* it may have acknowledged entries */
        struct dgraft_driver_status status;
        dgraft_driver_status(member->host.process.driver, &status);
        member->status.core.durable = status.core.durable;
        return;
    }

    dgraft_driver_status(member->host.process.driver, &member->status);
    if (!was_full && member->status.waits_for_room) {
        sim_stored_note(member, SIM_COUNT_STORED_LOG_FULL);
    }
    check_status(member);
}
