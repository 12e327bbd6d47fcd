/* Measures the volume of a node's directory, and judges whether a PUT fits (kv_room.h). */
#include "kv_room.h"

#include "kv_protocol.h"

#include <dirent.h>
#include <fcntl.h>
#include <file_names.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>

#define MEASURE_EVERY_NS    (100 * NS_PER_MS)
#define MEASURE_EVERY_BYTES (KV_SEGMENT_BYTES / 8)
#define PERIOD_NS           NS_PER_S
#define STUCK_NS            (30 * NS_PER_S) /* a slow disk may take seconds to begin or end a snapshot */

/* The spares and the tail take at most one part in so many of the capacity. Other files matter if they take more. */
#define SPARES_SHARE 16u
#define TAIL_SHARE   32u
#define OTHERS_SHARE 8u

/* Returns the size of the log after a snapshot: its current and next segment, and the extras. */
static uint64_t short_log_bytes(const struct kv_volume *volume)
{
    return (2 + (uint64_t)volume->extras.spares) * KV_SEGMENT_BYTES + volume->extras.tail_bytes;
}

/* Returns the size of a node's files while it replaces a snapshot. */
static uint64_t least_bytes(const struct kv_volume *volume, uint64_t state_bytes)
{
    return 2 * state_bytes + short_log_bytes(volume);
}

/* Adds two segments for the log to grow meanwhile. A small store is saved quickly, and needs less. */
static uint64_t wanted_bytes(const struct kv_volume *volume, uint64_t state_bytes)
{
    return least_bytes(volume, state_bytes) + 2 * (state_bytes < KV_SEGMENT_BYTES ? state_bytes : KV_SEGMENT_BYTES);
}

enum kv_room_verdict kv_room_judge(const struct kv_volume *volume, const struct kv_demand *demand)
{
    const uint64_t capacity = volume->free_bytes + volume->own_bytes;
    const uint64_t after = demand->state_bytes + demand->added_bytes;
    const bool adds = demand->added_bytes > 0;
    const bool cannot_save = capacity < least_bytes(volume, demand->state_bytes);
    if (cannot_save && (adds || volume->free_bytes < 2 * KV_SEGMENT_BYTES)) {
        return KV_ROOM_FULL_HERE; /* the rest of the log is for DELETEs */
    }
    if (adds && capacity < wanted_bytes(volume, after)) {
        return volume->other_bytes > capacity / OTHERS_SHARE ? KV_ROOM_FULL_HERE : KV_ROOM_FULL;
    }
    if (adds && capacity < wanted_bytes(volume, after + demand->pending_bytes)) {
        return KV_ROOM_WAIT;
    }
    /* Even a PUT that adds nothing lengthens the log, which must not take the room of the next snapshot. */
    const uint64_t log_bytes = demand->pending_bytes + demand->put_bytes + KV_SEGMENT_BYTES + volume->extras.tail_bytes;
    if (volume->free_bytes + volume->draft_bytes >= after + log_bytes) {
        return KV_ROOM_FITS;
    }
    const bool is_log_short = volume->own_bytes <= demand->state_bytes + short_log_bytes(volume) + KV_SEGMENT_BYTES;
    if (is_log_short && volume->draft_bytes == 0 && demand->pending_bytes < KV_SEGMENT_BYTES / 8) {
        return KV_ROOM_FITS; /* a snapshot would free nothing */
    }
    if (demand->pending_bytes > 0 || volume->draft_bytes > 0) {
        return KV_ROOM_WAIT;
    }
    /* A snapshot may take the space of the log's next segment. */
    return volume->free_bytes + KV_SEGMENT_BYTES > demand->state_bytes ? KV_ROOM_SAVE : KV_ROOM_BLOCKED;
}

static bool is_refusal(enum kv_room_verdict verdict)
{
    return verdict == KV_ROOM_FULL || verdict == KV_ROOM_FULL_HERE;
}

enum kv_room_verdict kv_room_judge_patiently(struct kv_peak *peak, const struct kv_volume *volume,
                                             const struct kv_demand *demand, dgraft_time_ns now_ns)
{
    const uint64_t capacity = volume->free_bytes + volume->own_bytes;
    if (now_ns - peak->since_ns >= PERIOD_NS) {
        *peak = (struct kv_peak){.since_ns = now_ns, .earlier_bytes = peak->bytes};
    }
    peak->bytes = capacity > peak->bytes ? capacity : peak->bytes;
    struct kv_volume lately = *volume;
    lately.own_bytes += (peak->bytes > peak->earlier_bytes ? peak->bytes : peak->earlier_bytes) - capacity;
    const enum kv_room_verdict verdict = kv_room_judge(volume, demand);
    return is_refusal(verdict) && !is_refusal(kv_room_judge(&lately, demand)) ? KV_ROOM_WAIT : verdict;
}

static void add_file(struct kv_volume *volume, int directory, const char *name)
{
    struct stat facts;
    const bool is_draft = strcmp(name, DGRAFT_SNAPSHOT_DRAFT) == 0;
    const bool is_own = is_draft || dgraft_name_is_segment(name) || dgraft_spare_number(name) != 0 ||
                        dgraft_snapshot_named(name).index != 0;
    if (is_own && fstatat(directory, name, &facts, 0) == 0) {
        const uint64_t bytes = (uint64_t)facts.st_blocks * 512;
        volume->own_bytes += bytes;
        volume->draft_bytes += is_draft ? bytes : 0;
    }
}

/* Leaves the files uncounted if `ample_bytes` are free. Changes nothing if the directory cannot be read. */
static void measure_volume(struct kv_room *room, uint64_t ample_bytes)
{
    struct statvfs facts;
    if (statvfs(room->directory, &facts) != 0 || facts.f_blocks == 0) {
        return;
    }
    struct kv_volume volume = {.free_bytes = (uint64_t)facts.f_bavail * facts.f_frsize, .extras = room->volume.extras};
    if (volume.free_bytes < ample_bytes) {
        DIR *directory = opendir(room->directory);
        if (directory == NULL) {
            return;
        }
        for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
            add_file(&volume, dirfd(directory), entry->d_name);
        }
        (void)closedir(directory);
        const uint64_t used_bytes = (uint64_t)(facts.f_blocks - facts.f_bfree) * facts.f_frsize;
        volume.other_bytes = used_bytes > volume.own_bytes ? used_bytes - volume.own_bytes : 0;
    }
    room->volume = volume;
}

void kv_room_begin(struct kv_room *room, const char *directory, struct kv_log_extras wanted)
{
    *room = (struct kv_room){.directory = directory, .volume = {.free_bytes = UINT64_MAX / 2}};
    measure_volume(room, UINT64_MAX);
    const uint64_t capacity = room->volume.free_bytes + room->volume.own_bytes;
    const uint64_t spares = capacity / SPARES_SHARE / KV_SEGMENT_BYTES;
    const uint64_t tail_bytes = capacity / TAIL_SHARE + 1;
    room->volume.extras.spares = wanted.spares < spares ? wanted.spares : (uint32_t)spares;
    room->volume.extras.tail_bytes = wanted.tail_bytes < tail_bytes ? wanted.tail_bytes : tail_bytes;
}

enum kv_room_verdict kv_room_ask(struct kv_room *room, const struct kv_demand *demand)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    const dgraft_time_ns now_ns = (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
    const uint64_t own_bytes = room->volume.own_bytes;
    room->asked_bytes += demand->put_bytes;
    if (room->asked_bytes >= MEASURE_EVERY_BYTES || now_ns - room->measured_at_ns >= MEASURE_EVERY_NS) {
        const uint64_t most_bytes = demand->state_bytes + demand->pending_bytes + KV_SEGMENT_BYTES;
        measure_volume(room, wanted_bytes(&room->volume, most_bytes));
        room->measured_at_ns = now_ns;
        room->asked_bytes = 0;
    }
    const enum kv_room_verdict verdict = kv_room_judge_patiently(&room->peak, &room->volume, demand, now_ns);
    if (room->volume.own_bytes != own_bytes || (verdict != KV_ROOM_SAVE && verdict != KV_ROOM_BLOCKED)) {
        room->changed_at_ns = now_ns;
    }
    if (now_ns - room->changed_at_ns >= STUCK_NS) {
        return KV_ROOM_FULL_HERE;
    }
    return verdict == KV_ROOM_BLOCKED ? KV_ROOM_WAIT : verdict;
}
