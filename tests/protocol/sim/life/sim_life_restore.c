/* The restores of the act "life" (sim_life.h). The operator gives each new member a copy of what is left, and repeats a
 * restore that has met a fault. What it must give is worked out here, from the history and the records in the log. */
#include "node/state/file_write.h"
#include "storage/names/file_names.h"
#include "tests/protocol/sim/archive/sim_archive.h"
#include "wire/posix/min_max.h"

#include <dgraft/restore.h>
#include <stdlib.h>
#include <string.h>

#define BACKUP_PATH "backup"
#define TAIL_MAX    8192u /* entries after a snapshot */

struct restoring {
    struct sim_life_world *world;
    struct sim_disk *disk;       /* what is left */
    struct sim_life_state state; /* the same, for `from_state` */
    char old_directory[SIM_LIFE_TEXT_BYTES];
    struct dgraft_replica_source source;
    const struct sim_life_backup *backup; /* that each member is given */
    enum sim_life_skip skip;
    enum sim_count kind;
    bool may_refuse;
    bool is_restored;
    dgraft_index snapshot; /* of the old directory, like the next two */
    dgraft_index last;
    struct sim_life_entry tail[TAIL_MAX]; /* its number is 0 if the entry is no command */
    struct sim_life_history expected;
};

/* The last record of an index is the one in force. */
static void note_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                        enum dgraft_refusal refusal)
{
    struct restoring *restoring = context;
    const struct dgraft_entry *entry = &record->entry;
    uint64_t size = 0;
    if (refusal != DGRAFT_ACCEPT || entry->index <= restoring->snapshot || entry->index > restoring->last) {
        return;
    }
    const uint8_t *payload = dgraft_sim_disk_peek(restoring->disk, path, &size) + offset + DGRAFT_RECORD_HEADER_BYTES;
    restoring->tail[entry->index - restoring->snapshot - 1] = (struct sim_life_entry){
        entry->kind == DGRAFT_ENTRY_COMMAND ? sim_life_number_of(payload + entry->payload_bytes) : 0, entry->index,
        record->log_time_ns, 0};
}

static bool has_number(const struct sim_life_history *history, uint16_t number)
{
    for (uint32_t i = 0; i < history->count; i++) {
        if (history->entries[i].number == number) {
            return true;
        }
    }
    return false;
}

/* A command may be in the log several times, and takes effect at the first. */
static bool expect_whole_log(struct restoring *restoring, const struct sim_life_member *survivor)
{
    struct sim_life_history *expected = &restoring->expected;
    struct dgraft_inspect_visitor visitor = {.context = restoring};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    if (dgraft_inspect(&survivor->disk->fs, restoring->old_directory, &visitor, &summary, &why) != DGRAFT_OK) {
        return sim_life_fail(survivor, "L-OPEN", "has a directory that cannot be read: %s", why.text);
    }

    restoring->snapshot = summary.snapshot.index;
    restoring->last = dgraft_max(summary.last.index, summary.snapshot.index);
    if (restoring->last - restoring->snapshot > TAIL_MAX) {
        return sim_life_fail(survivor, "L-OPEN", "has never shortened its log");
    }

    visitor.record = note_record;
    (void)!dgraft_inspect(&survivor->disk->fs, restoring->old_directory, &visitor, &summary, &why);
    while (expected->count > 0 && expected->entries[expected->count - 1].index > restoring->snapshot) {
        expected->count--;
    }

    for (dgraft_index i = 0; i < restoring->last - restoring->snapshot; i++) {
        if (restoring->tail[i].number != 0 && !has_number(expected, restoring->tail[i].number)) {
            expected->entries[expected->count++] = restoring->tail[i];
        }
    }

    if (expected->count > restoring->world->history.count) {
        sim_life_note(survivor, SIM_COUNT_LIFE_UNCOMMITTED);
    }
    return true;
}

/* Chooses one of the last commands. Before the snapshot, only a backup and the kept log may reach it. */
static void choose_point(struct restoring *restoring)
{
    struct sim_life_world *world = restoring->world;
    struct sim_life_history *expected = &restoring->expected;
    const uint32_t back = (uint32_t)sim_random_below(world->random, 2 * world->plan.snapshot_every);
    if (back >= expected->count || expected->entries[expected->count - 1 - back].index == 0) {
        return;
    }

    const struct sim_life_entry point = expected->entries[expected->count - 1 - back];
    restoring->kind = SIM_COUNT_LIFE_TO_POINT;
    restoring->may_refuse = point.index <= restoring->snapshot;
    if (restoring->may_refuse && world->backup.size > 0) {
        restoring->source.backup = BACKUP_PATH;
    }
    if (sim_random_chance(world->random, SIM_PERCENT(50))) {
        restoring->source.last_index = point.index;
        expected->count -= back;
        return;
    }

    restoring->source.last_time_ns = point.time_ns;
    while (expected->entries[expected->count - 1].time_ns > point.time_ns) {
        expected->count--;
    }
}

static bool has_bookmark_of(const struct sim_life_state *state, uint64_t cluster)
{
    struct dgraft_bookmark bookmark;
    return dgraft_replica_bookmark_decode(state->bookmark, &bookmark) && bookmark.cluster == cluster;
}

static bool choose_source(struct restoring *restoring, const struct sim_life_member *survivor, uint64_t kind)
{
    struct sim_life_world *world = restoring->world;
    restoring->expected = world->history;
    restoring->may_refuse = false;
    restoring->source = (struct dgraft_replica_source){.skip = 0};
    restoring->backup = &world->backup;
    restoring->skip = SIM_LIFE_SKIPS_FROM_LAST;
    if (!sim_random_chance(world->random, SIM_PERCENT(80))) {
        restoring->source.skip = DGRAFT_REPLICA_SKIP_NONE;
    }
    if (kind % 2 == 1 && world->older_backup.size > 0) {
        restoring->kind = SIM_COUNT_LIFE_FROM_OLDER;
        restoring->backup = &world->older_backup;
        restoring->skip = SIM_LIFE_SKIPS_FROM_OLDER;
        restoring->source.path = BACKUP_PATH;
        restoring->expected = world->older_history;
        restoring->expected.count = sim_life_count_of(world->older_backup.bytes + world->older_backup.size);
        return true;
    }
    if (kind < 3 && world->backup.size > 0) {
        restoring->kind = SIM_COUNT_LIFE_FROM_BACKUP;
        restoring->source.path = BACKUP_PATH;
        restoring->expected.count = sim_life_count_of(world->backup.bytes + world->backup.size);
        return restoring->expected.count <= world->history.count ||
               sim_life_fail(survivor, "I-BACKUP", "has a backup with commands that were not committed");
    }
    if (kind == 3 && world->plan.is_stored && restoring->state.data.earlier == world->plan.has_earlier_data) {
        restoring->kind = SIM_COUNT_LIFE_FROM_STATE;
        restoring->source.from_state = true;
        restoring->source.version = world->archive != NULL ? world->archive->version : 0;
        if (!has_bookmark_of(&restoring->state, world->cluster)) {
            restoring->skip = SIM_LIFE_SKIPS_FROM_OLDER;
        }
        restoring->expected.count = restoring->state.data.count;
        return true;
    }

    restoring->kind = SIM_COUNT_LIFE_FROM_SURVIVOR;
    restoring->source.path = restoring->old_directory;
    restoring->source.accept_loss = true;
    if (!expect_whole_log(restoring, survivor)) {
        return false;
    }
    if (kind >= 6) {
        choose_point(restoring);
    }
    return true;
}

static bool put_backup(struct sim_disk *disk, const struct sim_life_backup *backup)
{
    struct dgraft_fs *fs = &disk->fs;
    (void)fs->ops->unlink(fs, BACKUP_PATH);
    const int file = fs->ops->open(fs, BACKUP_PATH, DGRAFT_FS_CREATE);
    return file >= 0 && dgraft_file_write_at(fs, file, backup->bytes, backup->size, 0) == 0 &&
           fs->ops->sync(fs, file) == 0 && fs->ops->close(fs, file) == 0 && fs->ops->sync_directory(fs, ".") == 0;
}

/* Gives the member a copy of what is left, and the state that the restore begins with. */
static bool prepare_member(struct restoring *restoring, struct sim_life_member *member)
{
    if (!sim_life_mount(member, dgraft_sim_disk_copy(restoring->disk))) {
        return false;
    }
    member->disk->random.state = sim_random_next(restoring->world->random);
    sim_life_empty_state(member);
    member->is_from_state = restoring->source.from_state;
    if (restoring->source.from_state) {
        member->committed = member->synced = restoring->state;
    }
    return put_backup(member->disk, restoring->backup) ||
           sim_life_fail(member, "L-OPEN", "has a disk that takes no backup");
}

static void run_restore(void *context)
{
    struct sim_life_member *member = context;
    struct restoring *restoring = member->restoring;
    char list[SIM_LIFE_TEXT_BYTES];
    const struct dgraft_replica_options options = sim_life_program(member, list);
    restoring->is_restored =
        dgraft_restore_replica(&options, &restoring->source, &member->host.system, NULL, &member->why);
    sim_trace_line(
        &member->world->run->trace, member->id, "life: %s %s",
        restoring->is_restored ? "is restored" : "is not restored:", restoring->is_restored ? "" : member->why.text);
}

static bool check_restored(const struct restoring *restoring, const struct sim_life_member *member)
{
    const struct sim_life_data *data = &member->state.data;
    if (!sim_life_has_commands(data, &restoring->expected, restoring->expected.count)) {
        return sim_life_fail(member, restoring->kind == SIM_COUNT_LIFE_FROM_BACKUP ? "I-BACKUP" : "I-RESTORE",
                             "is restored with %u commands, which are not the expected %u", data->count,
                             restoring->expected.count);
    }
    return data->earlier == restoring->world->plan.has_earlier_data ||
           sim_life_fail(member, "I-DATA", "is restored without the data from before the first start");
}

enum restore_end { RESTORE_MADE, RESTORE_STRUCK, RESTORE_REFUSED };

/* The process then ends, and the power may fail even after a success. */
static enum restore_end try_restore(struct restoring *restoring, struct sim_life_member *member)
{
    struct sim_life_world *world = restoring->world;
    member->restoring = restoring;
    member->is_restoring = true;
    sim_life_strike(member, 120);
    sim_life_spawn(member, run_restore);
    member->is_restoring = false;
    const bool is_struck = sim_life_is_dead(member) || (!restoring->is_restored && member->disk->full_seen != 0);
    if (is_struck) {
        sim_life_note(member, SIM_COUNT_LIFE_RESTORE_STRUCK);
    } else if (restoring->is_restored) {
        (void)check_restored(restoring, member);
    }

    sim_life_crash(member, sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
    if (is_struck) {
        return RESTORE_STRUCK;
    }
    return restoring->is_restored ? RESTORE_MADE : RESTORE_REFUSED;
}

/* Repeats the restore as the manual and the messages say. One that was struck late may have made its directory:
 * the operator starts that, or begins again without it. */
static enum restore_end restore_member(struct restoring *restoring, struct sim_life_member *member)
{
    struct sim_life_world *world = restoring->world;
    enum restore_end end = try_restore(restoring, member);
    while (end == RESTORE_STRUCK) {
        const bool is_made = dgraft_system_has_file(&member->host.system, world->directory, DGRAFT_STATE_FILE);
        if (is_made && member->disk->change_count == 0) {
            return RESTORE_MADE;
        }
        if (is_made && !prepare_member(restoring, member)) {
            return RESTORE_REFUSED;
        }
        if (!restoring->source.from_state &&
            (!world->plan.has_is_empty || sim_random_chance(world->random, SIM_PERCENT(50)))) {
            sim_life_empty_state(member);
        }
        end = try_restore(restoring, member);
    }
    return end;
}

static bool restore_members(struct restoring *restoring, uint32_t size)
{
    struct sim_life_world *world = restoring->world;
    for (dgraft_node_id id = 1; id <= size; id++) {
        struct sim_life_member *member = &world->members[id];
        member->listed = size;
        if (!prepare_member(restoring, member)) {
            return false;
        }
        if (restore_member(restoring, member) == RESTORE_REFUSED) {
            return id == 1 && restoring->may_refuse
                       ? false
                       : sim_life_fail(member, "L-OPEN", "is not restored: %s", member->why.text);
        }
        if (sim_check_broken(&world->run->check)) {
            return false;
        }
    }
    return true;
}

static void begin_history(struct sim_life_world *world, const struct sim_life_history *restored)
{
    if (world->backup.size > 0 && world->older_backup.size == 0 && sim_life_is_plain(world)) {
        world->older_backup = world->backup;
        world->older_history = world->history;
    }

    memset(world->places, 0, sizeof world->places);
    world->history.count = restored->count;
    for (uint32_t i = 0; i < restored->count; i++) {
        world->history.entries[i] = (struct sim_life_entry){.number = restored->entries[i].number};
        world->places[restored->entries[i].number] = i + 1;
    }
    world->done = restored->count;
    world->cluster = 0;
    world->backup.size = 0;
    world->fetch.from = 0;
}

static bool restore_cluster(struct restoring *restoring, uint32_t size)
{
    struct sim_life_world *world = restoring->world;
    struct sim_life_member *first = &world->members[1];
    if (!sim_life_mount(first, dgraft_sim_disk_copy(restoring->disk)) ||
        !choose_source(restoring, first, sim_random_below(world->random, 10))) {
        return false;
    }
    if (restore_members(restoring, size)) {
        return true;
    }
    if (sim_check_broken(&world->run->check)) {
        return false;
    }

    sim_life_note(first, SIM_COUNT_LIFE_POINT_REFUSED);
    return choose_source(restoring, first, 4) && restore_members(restoring, size);
}

bool sim_life_restore(struct sim_life_world *world, uint32_t size)
{
    const struct sim_life_member *survivor = &world->members[sim_random_between(world->random, 1, world->size)];
    struct restoring *restoring = calloc(1, sizeof *restoring);
    struct sim_disk *disk = dgraft_sim_disk_copy(survivor->disk);
    bool is_restored = false;
    if (restoring == NULL || disk == NULL) {
        sim_check_fail(&world->run->check, "out of memory");
    } else {
        dgraft_sim_disk_settle(disk); /* or a power failure would take the survivor's unsynced entries from one copy */
        restoring->world = world;
        restoring->disk = disk;
        restoring->state = survivor->committed;
        memcpy(restoring->old_directory, world->directory, sizeof world->directory);
        (void)snprintf(world->directory, sizeof world->directory, "restored%u", ++world->restores);
        world->learner =
            size > 1 && sim_life_is_plain(world) && sim_random_chance(world->random, SIM_PERCENT(25)) ? size : 0;
        sim_life_draw_restore_clocks(world, size);
        is_restored = restore_cluster(restoring, size);
    }
    if (is_restored) {
        sim_life_note(&world->members[1], restoring->kind);
        begin_history(world, &restoring->expected);
        sim_life_set_fence(world, size, restoring->source.skip == 0 ? restoring->skip : SIM_LIFE_SKIPS_NOTHING);
        if (world->learner != 0) {
            sim_life_note(&world->members[size], SIM_COUNT_LIFE_LEARNER);
        }
        world->size = size;
    }
    dgraft_sim_disk_close(disk);
    free(restoring);
    return is_restored;
}
