/* Tells the other members when this node's disk runs short, and judges whether a majority has room. It also measures
 * whether the next snapshot fits, because a log that goes on in reused segments does not notice a full disk.
 *
 * A log cannot refuse an entry and take the next. So a program that needs small commands even when all disks are full
 * must stop sending large ones in time. That concerns a state on a disk, which competes with the log. A member with a
 * bound (bound_rule.h) says when its log nears it without a snapshot; with a state in memory, that is the only
 * notice. */
#include "health_tracker.h"

#include "storage/names/file_names.h"
#include "storage/room/log_space.h"
#include "storage/room/space_rules.h"
#include "wire/posix/min_max.h"

#include <limits.h>
#include <stdio.h>

#define CHECK_BUSY_NS (10 * NS_PER_MS)
#define CHECK_IDLE_NS NS_PER_S /* a notice is repeated as often */

#define SNAPSHOT_HEADER_BYTES 4096u

static enum dgraft_consent_kind find_room(const struct health_tracker *health_tracker)
{
    const uint64_t segment = dgraft_base_segment_bytes(health_tracker->base);
    if (dgraft_log_lacks_space(health_tracker->log) || health_tracker->room.is_at_bound) {
        return DGRAFT_CONSENT_ROOM_ENDS;
    }
    const bool is_short = dgraft_applier_has_unstored_batch(health_tracker->applier) ||
                          space_warns_members(dgraft_space_of(health_tracker->log->storage), segment);
    return is_short ? DGRAFT_CONSENT_ROOM_SHORT : DGRAFT_CONSENT_ROOM_AGAIN;
}

/* Returns whether the notice has changed, or may have been lost while there is little room for further commits. */
static bool check_room(struct health_tracker *health_tracker)
{
    const struct base *base = health_tracker->base;
    struct health_tracker_room *room = &health_tracker->room;
    const bool is_busy = base->commit != room->commit || room->kind != DGRAFT_CONSENT_ROOM_AGAIN;
    if (base->now_ns - room->looked_at_ns < (is_busy ? CHECK_BUSY_NS : CHECK_IDLE_NS)) {
        return false;
    }

    const enum dgraft_consent_kind before = room->kind != 0 ? room->kind : DGRAFT_CONSENT_ROOM_AGAIN;
    const bool is_unheeded = room->is_at_bound && base->commit != room->commit;
    room->looked_at_ns = base->now_ns;
    room->commit = base->commit;
    room->kind = find_room(health_tracker);
    return room->kind != before || is_unheeded;
}

/* A process that has just started knows of no shortage, and may write at once. So it is told at once, and often. */
static bool is_repeat_due(const struct health_tracker *health_tracker)
{
    const struct dgraft_members *members = &health_tracker->peers->members.now;
    const dgraft_time_ns now_ns = health_tracker->base->now_ns;
    const dgraft_time_ns told_at_ns = health_tracker->room.told_at_ns;
    dgraft_time_ns met_at_ns = 0;
    if (health_tracker->room.kind == 0 || health_tracker->room.kind == DGRAFT_CONSENT_ROOM_AGAIN) {
        return false;
    }

    for (const struct dgraft_member *member = members->items; member < members->items + members->count; member++) {
        const dgraft_time_ns started_at_ns = dgraft_peers_started_at(health_tracker->peers, member->id);
        met_at_ns = dgraft_max(started_at_ns, met_at_ns);
    }

    return met_at_ns >= told_at_ns ||
           now_ns - told_at_ns >= (now_ns - met_at_ns < CHECK_IDLE_NS ? CHECK_BUSY_NS : CHECK_IDLE_NS);
}

/* Returns the space that a file of the directory takes; 0: it is missing, or that is unknown. */
static uint64_t allocated_bytes(const struct dgraft_driver_options *options, const char *name)
{
    struct dgraft_fs *fs = options->fs;
    struct dgraft_fs_stat facts;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", options->directory, name);
    return fs->ops->describe != NULL && fs->ops->describe(fs, path, &facts) == 0 ? facts.allocated_bytes : 0;
}

/* Returns the space of the snapshots that are being made or received. */
static uint64_t draft_bytes(const struct dgraft_driver_options *options)
{
    return allocated_bytes(options, DGRAFT_SNAPSHOT_DRAFT) + allocated_bytes(options, DGRAFT_SNAPSHOT_PART_FILE);
}

static bool snapshot_lacks_room(const struct health_tracker *health_tracker, struct free_space space)
{
    const struct dgraft_driver_options *options = &health_tracker->base->options;
    const struct dgraft_state_machine *machine = &options->machine;
    struct dgraft_storage *storage = health_tracker->log->storage;
    if (options->snapshot_log_bytes == 0 && options->snapshot_every == 0) {
        return false;
    }

    uint64_t needed = machine->state_bytes != NULL ? machine->state_bytes(machine->context) : 0;
    if (needed == 0) {
        needed = dgraft_storage_snapshot(storage).size; /* the program does not know */
    }

    needed += SNAPSHOT_HEADER_BYTES;
    if (!space_is_below(space, needed + 1)) {
        return false;
    }

    return draft_bytes(options) <= needed - space.bytes; /* a draft has taken a part of its room already */
}

/* The files of a state on a disk count only if its program tells their size. */
static bool own_files_fill(const struct health_tracker *health_tracker, struct free_space space)
{
    const struct dgraft_driver_options *options = &health_tracker->base->options;
    const struct dgraft_machine_footprint *footprint = dgraft_machine_footprint(&options->machine);
    struct dgraft_storage *storage = health_tracker->log->storage;
    const uint64_t own = dgraft_log_space_own(storage) + (footprint != NULL ? footprint->stored_bytes : 0);
    if (!space_is_below(space, own)) {
        return false;
    }
    return space_lacks_other_files(space, dgraft_log_space_volume(storage), own + draft_bytes(options));
}

void dgraft_health_tracker_send_room_notices(struct health_tracker *health_tracker)
{
    const struct base *base = health_tracker->base;
    const struct dgraft_members *members = &health_tracker->peers->members.now;
    const struct dgraft_consent notice = {.snapshot = health_tracker->snapshot.advances,
                                          .kind = health_tracker->room.kind != 0 ? health_tracker->room.kind
                                                                                 : DGRAFT_CONSENT_ROOM_AGAIN};
    health_tracker->room.told_at_ns = base->now_ns;
    dgraft_base_note_change(health_tracker->base);

    for (const struct dgraft_member *member = members->items; member < members->items + members->count; member++) {
        if (member->id != base->identity.node) {
            dgraft_peers_send_consent(health_tracker->peers, member->id, notice);
        }
    }
}

void dgraft_health_tracker_watch_room(struct health_tracker *health_tracker)
{
    const struct base *base = health_tracker->base;
    if (base->now_ns >= health_tracker->room.measure_at_ns && health_tracker->log->storage != NULL) {
        const struct free_space space = dgraft_space_of(health_tracker->log->storage);
        health_tracker->room.measure_at_ns = base->now_ns + CHECK_IDLE_NS;
        health_tracker->room.snapshot_lacks_room = snapshot_lacks_room(health_tracker, space);
        health_tracker->room.own_files_fill = own_files_fill(health_tracker, space);
    }

    if (base->options.machine.apply_durably != NULL && (check_room(health_tracker) || is_repeat_due(health_tracker))) {
        dgraft_health_tracker_send_room_notices(health_tracker);
    }
}

void dgraft_health_tracker_watch_bound(struct health_tracker *health_tracker)
{
    const bool ends = dgraft_log_needs_notice(health_tracker->log);
    if (health_tracker->base->options.machine.apply_durably != NULL) {
        if (ends != health_tracker->room.is_at_bound) {
            health_tracker->room.is_at_bound = ends;
            health_tracker->room.kind = find_room(health_tracker);
            dgraft_health_tracker_send_room_notices(health_tracker);
        }
        return;
    }

    const bool has_changed = ends != (health_tracker->room.kind == DGRAFT_CONSENT_ROOM_ENDS);
    health_tracker->room.kind = ends ? DGRAFT_CONSENT_ROOM_ENDS : DGRAFT_CONSENT_ROOM_AGAIN;
    if (has_changed || is_repeat_due(health_tracker)) {
        dgraft_health_tracker_send_room_notices(health_tracker);
    }
}

/* A member that is short of room still stores what a majority needs it for, until its log is in its last segment. */
bool dgraft_health_tracker_majority_lacks_room(const struct health_tracker *health_tracker,
                                               const struct dgraft_driver_status *status)
{
    const struct peers *peers = health_tracker->peers;
    unsigned voters = 0;
    unsigned with_room = 0;
    unsigned ending = 0;
    unsigned storing = 0;

    for (uint32_t i = 0; i < status->members.count; i++) {
        const dgraft_node_id id = status->members.items[i].id;
        const uint32_t kind = id == health_tracker->base->identity.node
                                  ? health_tracker->room.kind
                                  : dgraft_peers_consent_kind(peers, id, &peers->of[id].room);
        if ((status->members.items[i].roles & DGRAFT_MEMBER_VOTER) != 0) {
            voters++;
            with_room += kind != DGRAFT_CONSENT_ROOM_SHORT && kind != DGRAFT_CONSENT_ROOM_ENDS;
            ending += kind == DGRAFT_CONSENT_ROOM_ENDS;
            storing += kind != DGRAFT_CONSENT_ROOM_ENDS && !dgraft_node_set_has(status->silent, id);
        }
    }
    return voters > 0 && (with_room <= voters / 2 || (ending > 0 && storing <= voters / 2));
}
