/* Hashes a stored state, and copies it unless the directory has it already (state_backup.h). */
#include "state_backup.h"

#include "file_names.h"
#include "snapshot_loader.h"
#include "whole_snapshot.h"

#include <dgraft/inspect.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* A program that never passes a bookmark would get another backup at each start. So there are at most this many of each
 * trust, and a second one must leave room for several snapshots. Those of less than half the size do not count, so that
 * empty and half loaded states do not take the place of real data. */
#define BACKUPS_MAX 3u
#define FREE_TIMES  4u

#define SUSPECT_SUFFIX ".suspect"
#define NAME_BYTES     64u

struct state_sum {
    XXH3_state_t *hasher;
    uint64_t bytes;
    uint64_t hash;
};

struct earlier_backups {
    const char *wanted;
    uint64_t bytes_min;
    unsigned count; /* of those with the same trust as the wanted one */
};

static bool begin_sum(struct state_sum *sum)
{
    *sum = (struct state_sum){.hasher = XXH3_createState()};
    return sum->hasher != NULL && XXH3_64bits_reset(sum->hasher) == XXH_OK;
}

static bool add_to_sum(void *context, const uint8_t *bytes, size_t size)
{
    struct state_sum *sum = context;
    sum->bytes += size;
    return size == 0 || XXH3_64bits_update(sum->hasher, bytes, size) == XXH_OK;
}

static void end_sum(struct state_sum *sum)
{
    sum->hash = XXH3_64bits_digest(sum->hasher);
    (void)XXH3_freeState(sum->hasher);
}

static enum dgraft_status sum_state(const struct dgraft_state_machine *machine, uint32_t version, struct state_sum *sum,
                                    struct dgraft_why *why)
{
    struct dgraft_snapshot_writer writer = {.pass_on = add_to_sum, .context = sum, .version = version};
    if (!begin_sum(sum)) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }
    const bool saved = machine->snapshot != NULL && machine->snapshot(machine->context, &writer);
    end_sum(sum);
    return saved ? DGRAFT_OK
                 : dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                  "`save` is missing, has failed, lacks room, or was put off or cancelled");
}

static bool read_snapshot(void *storage, uint64_t offset, uint8_t *bytes, size_t size)
{
    size_t got;
    return dgraft_storage_snapshot_read(storage, offset, bytes, size, &got, NULL) == DGRAFT_OK;
}

static bool has_saved_bytes(struct dgraft_storage *storage, uint64_t offset, const struct state_sum *state)
{
    uint8_t bytes[16384];
    size_t got = 0;
    struct state_sum sum;
    if (!begin_sum(&sum)) {
        return false;
    }
    while (sum.bytes < state->bytes &&
           dgraft_storage_snapshot_read(storage, offset + sum.bytes, bytes, sizeof bytes, &got, NULL) == DGRAFT_OK &&
           got > 0) {
        const uint64_t left = state->bytes - sum.bytes;
        (void)add_to_sum(&sum, bytes, got < left ? got : (size_t)left);
    }
    end_sum(&sum);
    return sum.hash == state->hash;
}

/* Only a save in the program's own version shows all of the state. But a program without `is_empty` must start after a
 * restore without room for a backup, as it did with version 0.3.0. So it saves in the snapshot's version, and if that is
 * older, only the whole snapshot counts. */
bool dgraft_state_is_in_snapshot(const struct dgraft_state_machine *machine, struct dgraft_storage *storage)
{
    const struct dgraft_snapshot snapshot = dgraft_storage_snapshot(storage);
    struct snapshot_loader loader;
    struct state_sum sum;
    bool is_read = dgraft_loader_begin(&loader, NULL, &snapshot);
    loader.source = (struct loader_source){read_snapshot, storage};
    is_read = is_read && snapshot.position.index != 0 && dgraft_loader_take_all(&loader) == LOADER_DONE;
    const uint32_t version = is_read && machine->extension->is_empty == NULL
                                 ? dgraft_sessions_version(&loader.state.sessions)
                                 : dgraft_machine_version(machine);
    const bool is_in =
        sum_state(machine, version, &sum, NULL) == DGRAFT_OK && is_read &&
        (version == dgraft_machine_version(machine) || loader.state.front_bytes + sum.bytes == snapshot.size) &&
        has_saved_bytes(storage, loader.state.front_bytes, &sum);
    dgraft_loader_end(&loader);
    return is_in;
}

static int note_backup(void *context, const char *name)
{
    struct earlier_backups *earlier = context;
    const size_t prefix = sizeof DGRAFT_REPLACED_PREFIX - 1;
    if (strncmp(name, DGRAFT_REPLACED_PREFIX, prefix) != 0 || strcmp(name, earlier->wanted) == 0) {
        return 0;
    }
    if ((strstr(name, SUSPECT_SUFFIX) != NULL) == (strstr(earlier->wanted, SUSPECT_SUFFIX) != NULL) &&
        strtoull(name + prefix, NULL, 10) >= earlier->bytes_min) {
        earlier->count++;
    }
    return 0;
}

/* Writes the name of a backup, and returns whether that file is whole. A kill may have preceded the sync of its name. */
static bool find_backup(const struct base *base, const struct state_sum *sum, const char *suffix, char name[NAME_BYTES])
{
    struct dgraft_fs *fs = base->options.fs;
    struct dgraft_inspect_summary summary;
    char path[PATH_MAX + NAME_BYTES];
    (void)snprintf(name, NAME_BYTES, DGRAFT_REPLACED_PREFIX "%" PRIu64 "-%016" PRIx64 "%s", sum->bytes, sum->hash,
                   suffix);
    (void)snprintf(path, sizeof path, "%s/%s", base->place, name);
    return dgraft_inspect(fs, path, &(struct dgraft_inspect_visitor){.context = NULL}, &summary, NULL) == DGRAFT_OK &&
           summary.snapshot.index != 0 && fs->ops->sync_directory(fs, base->place) == 0;
}

struct state_backup_front dgraft_state_backup_front(const struct base *base)
{
    const uint32_t version = base->options.machine.version;
    return (struct state_backup_front){
        .members = {.count = 1,
                    .items = {{.id = base->identity.node, .roles = DGRAFT_MEMBER_VOTER, .address = "127.0.0.1:1"}}},
        .sessions = {.upgraded_to = version > 1 ? version : 0}};
}

static enum dgraft_status write_draft(const struct base *base, struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct state_backup_front front = dgraft_state_backup_front(base);
    struct dgraft_snapshot snapshot = {.position = {1, 1}};
    const enum dgraft_status status =
        dgraft_whole_snapshot_draft(storage, &base->options.machine, &front.members, &front.sessions, &snapshot, why);
    if (status != DGRAFT_OK) {
        dgraft_backup_file_discard(storage, DGRAFT_SNAPSHOT_OWN);
    }
    return status;
}

/* Returns the free space that a backup and the load after it need. A small state has yet to grow. */
static uint64_t room_for_load(uint64_t bytes, uint64_t load_bytes)
{
    return bytes < load_bytes ? FREE_TIMES * load_bytes : bytes / 2 < load_bytes ? bytes + load_bytes : 0;
}

/* Returns whether the earlier backups leave a place for this one, and whether it leaves room for a load of that size. */
static bool has_place(const struct base *base, struct dgraft_storage *storage, const char *name, uint64_t bytes,
                      uint64_t load_bytes)
{
    struct dgraft_fs *fs = base->options.fs;
    struct earlier_backups earlier = {.wanted = name, .bytes_min = bytes / 2};
    const uint64_t room = dgraft_storage_free_bytes(storage);
    (void)fs->ops->list(fs, base->place, note_backup, &earlier);
    return earlier.count < BACKUPS_MAX && (earlier.count == 0 || room / FREE_TIMES >= bytes) &&
           room >= room_for_load(bytes, load_bytes);
}

/* The hash serves as the backup's cluster id. So no log continues it, and members that are restored from different ones
 * refuse each other. */
enum dgraft_status dgraft_state_back_up(struct base *base, struct dgraft_storage *storage, enum snapshot_trust trust,
                                        uint64_t load_bytes, struct dgraft_why *why)
{
    struct state_sum sum;
    char name[NAME_BYTES];
    if (sum_state(&base->options.machine, dgraft_machine_version(&base->options.machine), &sum, why) != DGRAFT_OK) {
        return why->code;
    }
    if (!find_backup(base, &sum, "", name) &&
        !(trust == SNAPSHOT_SUSPECT && find_backup(base, &sum, SUSPECT_SUFFIX, name))) {
        if (!has_place(base, storage, name, sum.bytes, load_bytes)) {
            return dgraft_why_set(why, DGRAFT_STATUS_BUSY,
                                  "its disk, or the files `" DGRAFT_REPLACED_PREFIX
                                  "*` in its directory, leave no room for a backup");
        }
        if (write_draft(base, storage, why) != DGRAFT_OK ||
            dgraft_backup_file_keep(storage, name, sum.hash | 1, trust, why) != DGRAFT_OK) {
            return why->code;
        }
    }
    dgraft_base_log(base, DGRAFT_LOG_WARNING,
                    "the state may hold data that the log and the snapshot lack, so %.250s/%s is a backup of it. %s",
                    base->options.directory, name,
                    trust == SNAPSHOT_SUSPECT ? "It may be damaged or half loaded: delete it unless you miss data"
                                              : "Restore from that if you miss data; otherwise delete it");
    return DGRAFT_OK;
}
