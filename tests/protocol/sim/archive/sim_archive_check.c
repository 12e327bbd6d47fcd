/* The rules of the act "archive" (sim_archive.h). */
#include "node/state/file_write.h"
#include "sim_archive.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define POINTS 3u /* that are restored from each copy */

/* These are no findings of the machine, whose power may have failed. */
#define FAIL(archive, ...) sim_check_fail(&(archive)->world->run->check, __VA_ARGS__)

static bool is_published(const struct sim_disk *disk, const struct sim_name *name)
{
    return name->path[0] != '\0' && name->now >= 0 && !disk->inodes[name->now].directory &&
           strstr(name->path, "/.") == NULL;
}

static void check_file(struct sim_archive *archive, const char *path, const struct sim_inode *inode)
{
    const uint64_t hash = XXH3_64bits(inode->now, dgraft_size_or_max(inode->now_size));
    for (uint32_t i = archive->file_count; i-- > 0;) {
        if (strcmp(archive->files[i].path, path) == 0) {
            if (archive->files[i].hash != hash) {
                FAIL(archive, "I-FIXED: %s has changed", path);
            }
            return;
        }
    }

    if (archive->file_count == SIM_ARCHIVE_FILES_MAX) {
        FAIL(archive, "L-ARCHIVE: the archiver writes too many files");
        return;
    }
    struct sim_archive_file *file = &archive->files[archive->file_count++];
    file->hash = hash;
    memcpy(file->path, path, sizeof file->path);
}

static struct archive_folder read_folder(struct sim_disk *disk, const struct archive_name *name)
{
    char path[ARCHIVE_PATH_BYTES];
    struct archive_folder folder = {.has_state = false};
    (void)!dgraft_archive_read_folder(&disk->fs, dgraft_archive_path(SIM_ARCHIVE_ROOT, name->text, path), &folder,
                                      NULL);
    return folder;
}

static void check_new_folder(struct sim_archive *archive, const struct archive_name *name)
{
    const struct archive_folder before = read_folder(archive->machine.disk, &archive->folder);
    const bool continues =
        name->fingerprint == archive->folder.fingerprint && name->begin <= archive_folder_end(&before);
    if (archive->folder.time_s != 0 && !continues && archive->gaps == archive->gaps_before) {
        FAIL(archive, "I-GAP: %s does not continue %s, and no gap was logged", name->text, archive->folder.text);
    }
    archive->folder = *name;
    archive->gaps_before = archive->gaps;
}

static void check_age(struct sim_archive *archive, const struct archive_tip *tip)
{
    const struct sim_life_world *world = archive->world;
    while (archive->done < world->done) {
        archive->done_ns[++archive->done] = world->now_ns;
    }
    if (!tip->is_open || tip->fresh_at_ns == 0 || tip->fresh_at_ns != tip->logged_at_ns) {
        return;
    }

    uint32_t place = archive->done;
    while (place > 0 && archive->done_ns[place] > tip->fresh_at_ns) {
        place--;
    }
    const dgraft_index must = place > 0 ? world->history.entries[place - 1].index : 0;
    if (must != 0 && (tip->folder.fingerprint == archive->lost_fingerprint || tip->fresh_index < must)) {
        FAIL(archive, "I-AGE: the archive ends with entry %" PRIu64 ", but its age claims entry %" PRIu64,
             tip->fresh_index, must);
    }
    archive->promised = (struct archive_name){.fingerprint = tip->folder.fingerprint, .begin = tip->fresh_index};
}

void sim_archive_check_step(struct sim_archive *archive)
{
    const struct sim_disk *disk = archive->machine.disk;
    for (int i = 0; archive->has_changed && i < disk->slots; i++) {
        if (is_published(disk, &disk->names[i])) {
            check_file(archive, disk->names[i].path, &disk->inodes[disk->names[i].now]);
        }
    }
    archive->has_changed = false;
    if (sim_life_is_dead(&archive->machine)) {
        return;
    }

    const struct archive_tip tip = archiver_tip(&archive->archiver);
    if (tip.folder.time_s > archive->folder.time_s) {
        check_new_folder(archive, &tip.folder);
    }
    check_age(archive, &tip);
}

/* Returns whether a complete folder of that cluster, with a later time than that, reaches the entry in `begin`. */
static bool has_folder(struct sim_archive *archive, const struct archive_name *least)
{
    struct archive_list list = {NULL, 0};
    bool is_found = false;
    (void)!dgraft_archive_list(&archive->machine.disk->fs, SIM_ARCHIVE_ROOT, &list, NULL);
    for (size_t i = 0; i < list.count && !is_found; i++) {
        const struct archive_folder folder = read_folder(archive->machine.disk, &list.names[i]);
        is_found = list.names[i].fingerprint == least->fingerprint && list.names[i].time_s > least->time_s &&
                   archive_folder_is_complete(&folder) && archive_folder_end(&folder) >= least->begin;
    }
    free(list.names);
    return is_found;
}

void sim_archive_check_promise(struct sim_archive *archive)
{
    if (archive->promised.begin != 0 && !has_folder(archive, &archive->promised)) {
        FAIL(archive, "I-AGE: the archive has lost entry %" PRIu64, archive->promised.begin);
    }
}

void sim_archive_check_removal(struct sim_archive *archive, const char *path)
{
    const char *file = strstr(path, "/snapshot-");
    if (file == NULL || sim_life_is_dead(&archive->machine)) {
        return;
    }

    char text[ARCHIVE_NAME_BYTES];
    struct archive_name name;
    const size_t length = (size_t)(file - path);
    (void)snprintf(text, sizeof text, "%.*s", (int)(length - sizeof SIM_ARCHIVE_ROOT), path + sizeof SIM_ARCHIVE_ROOT);
    if (!dgraft_archive_name_parse(text, &name) || !has_folder(archive, &name)) {
        FAIL(archive, "I-KEEP: %s is deleted, although no newer folder is complete", path);
    }

    /* An entry's time is the world's, unless the members' clocks jump, too. */
    const struct archive_folder folder = read_folder(archive->machine.disk, &name);
    const struct sim_life_history *history = &archive->world->history;
    for (uint32_t i = 1; i <= archive->done && name.fingerprint == archive->fingerprint; i++) {
        if (history->entries[i - 1].index <= archive_folder_end(&folder) &&
            history->entries[i - 1].time_ns + archive->options.keep_ns > archive->world->now_ns &&
            archive->world->plan.date_ns == 0) {
            FAIL(archive, "I-KEEP: %s is deleted before its time", path);
        }
    }
    if (archive->options.is_keep_assumed && !archive_folder_has_hole(&folder) && folder.last.sequence != 0 &&
        folder.last.run_ns + archive->options.keep_ns <= archiver_tip(&archive->archiver).opened_run_ns) {
        FAIL(archive, "I-KEEP: %s was overdue at the start, and is deleted without --keep", path);
    }
    sim_archive_count(archive, SIM_COUNT_ARCHIVE_EXPIRED);
}

static bool put_file(struct dgraft_fs *fs, const char *path, const uint8_t *bytes, uint64_t size)
{
    char folder[ARCHIVE_PATH_BYTES];
    (void)fs->ops->make_directory(fs, dgraft_archive_parent(path, folder));
    const int file = fs->ops->open(fs, path, DGRAFT_FS_CREATE);
    return file >= 0 && dgraft_file_write_at(fs, file, bytes, dgraft_size_or_max(size), 0) == 0 &&
           fs->ops->close(fs, file) == 0;
}

/* Adds the published files that a copy lacks. `lost` of a million are left out, or cut short. */
static bool add_files(struct sim_archive *archive, struct sim_disk *copy, const struct sim_disk *disk, uint32_t lost)
{
    struct sim_random *random = archive->world->random;
    bool is_copied = true;
    for (int i = 0; is_copied && i < disk->slots; i++) {
        const char *path = disk->names[i].path;
        if (is_published(disk, &disk->names[i]) && !sim_random_chance(random, lost) &&
            dgraft_sim_disk_describe(&copy->fs, path, &(struct dgraft_fs_stat){0}) < 0) {
            const struct sim_inode *inode = &disk->inodes[disk->names[i].now];
            const bool is_cut = sim_random_chance(random, lost / 2);
            is_copied = put_file(&copy->fs, path, inode->now,
                                 is_cut ? sim_random_below(random, inode->now_size) : inode->now_size);
            dgraft_sim_disk_settle(copy);
        }
    }
    return is_copied;
}

/* Copies the archive, and the files of `other` unless that is NULL. Returns NULL after a finding. */
static struct sim_disk *copy_archive(struct sim_archive *archive, const struct sim_disk *other, uint32_t lost)
{
    struct sim_disk *copy = dgraft_sim_disk_open(1, archive->world->counts.of);
    if (copy != NULL && copy->fs.ops->make_directory(&copy->fs, SIM_ARCHIVE_ROOT) == 0 &&
        add_files(archive, copy, archive->machine.disk, lost) &&
        (other == NULL || add_files(archive, copy, other, lost))) {
        return copy;
    }

    dgraft_sim_disk_close(copy);
    FAIL(archive, "archive: the files cannot be copied");
    return NULL;
}

/* Returns whether the reader has the commands up to an entry; 0: up to any. */
static bool has_state_at(const struct sim_archive *archive, const struct sim_life_history *history, dgraft_index index)
{
    const struct sim_life_data *data = &archive->reader.state.data;
    uint32_t count = index == 0 ? data->count : 0;
    while (index != 0 && count < history->count && history->entries[count].index <= index) {
        count++;
    }
    return sim_life_has_commands(data, history, count) && data->earlier == archive->world->plan.has_earlier_data;
}

static void check_context(struct sim_archive *archive, const struct sim_life_history *history, uint16_t number)
{
    struct dgraft_replica_context context;
    (void)dgraft_replica_get_context(&context);
    for (const struct sim_life_entry *entry = history->entries; entry < history->entries + history->count; entry++) {
        if (entry->number != number || entry->index != context.index) {
            continue;
        }
        if (entry->version != context.version || entry->time_ns != context.time_ns) {
            FAIL(archive, "I-REPLAY: entry %" PRIu64 " is applied with version %u, not %u, or at another time",
                 context.index, context.version, entry->version);
        }
        if (context.version > 1) {
            sim_archive_count(archive, SIM_COUNT_ARCHIVE_UPGRADED);
        }
    }
}

void sim_archive_check_replay(struct sim_archive *archive, uint16_t number)
{
    check_context(archive, &archive->world->history, number);
    check_context(archive, &archive->lost, number);
}

static bool restore_copy(struct sim_archive *archive, const struct sim_disk *copy,
                         const struct dgraft_replica_source *source)
{
    struct sim_life_member *reader = &archive->reader;
    char list[SIM_LIFE_TEXT_BYTES];
    if (!sim_life_mount(reader, dgraft_sim_disk_copy(copy))) {
        return false;
    }

    sim_life_empty_state(reader);
    reader->state = reader->committed;
    reader->is_restoring = true;
    const struct dgraft_replica_options options = sim_life_program(reader, list);
    return dgraft_restore_replica(&options, source, &reader->host.system, NULL, &reader->why);
}

/* Restores a point of a folder that is complete in the original. */
static void check_point(struct sim_archive *archive, const struct sim_disk *copy, const struct archive_name *name,
                        bool is_whole)
{
    struct sim_life_world *world = archive->world;
    const struct archive_folder folder = read_folder(archive->machine.disk, name);
    if (!archive_folder_is_complete(&folder)) {
        return;
    }

    char path[ARCHIVE_PATH_BYTES];
    const bool is_lost = name->fingerprint == archive->lost_fingerprint;
    const bool names_folder = sim_random_chance(world->random, SIM_PERCENT(30));
    struct dgraft_replica_source source = {
        .path = names_folder ? dgraft_archive_path(SIM_ARCHIVE_ROOT, name->text, path) : SIM_ARCHIVE_ROOT,
        .accept_loss = sim_random_chance(world->random, SIM_PERCENT(50))};
    if (sim_random_chance(world->random, SIM_PERCENT(70))) {
        source.last_index = sim_random_between(world->random, folder.backup.index, archive_folder_end(&folder));
    }

    if (!restore_copy(archive, copy, &source)) {
        /* The newest folder may lack its backup, and two clusters may have an index. */
        const bool may_refuse = !names_folder && (source.last_index == 0 || archive->lost_fingerprint != 0);
        if (is_whole && !may_refuse) {
            FAIL(archive, "I-POINT: entry %" PRIu64 " of %s is refused: %s", source.last_index, source.path,
                 archive->reader.why.text);
        }
        sim_archive_count(archive, SIM_COUNT_ARCHIVE_REFUSED);
        return;
    }

    const bool is_to_end = source.last_index == 0 && names_folder && is_whole;
    const dgraft_index index = is_to_end ? archive_folder_end(&folder) : source.last_index;
    if (!has_state_at(archive, is_lost ? &archive->lost : &world->history, index) &&
        (names_folder || !has_state_at(archive, is_lost ? &world->history : &archive->lost, index))) {
        FAIL(archive, "%s: entry %" PRIu64 " of %s gives %u commands, which are not the committed ones",
             is_whole ? "I-POINT" : "I-SUBSET", index, source.path, archive->reader.state.data.count);
    }
    sim_archive_count(archive, SIM_COUNT_ARCHIVE_RESTORED);
}

static void check_copy(struct sim_archive *archive, const struct archive_list *list, uint32_t lost)
{
    struct sim_disk *copy = copy_archive(archive, lost != 0 ? archive->abandoned : NULL, lost);
    for (uint32_t i = 0; copy != NULL && i < POINTS; i++) {
        check_point(archive, copy, &list->names[sim_random_below(archive->world->random, list->count)], lost == 0);
    }
    dgraft_sim_disk_close(copy);
}

void sim_archive_check_copies(struct sim_archive *archive)
{
    struct archive_list list = {NULL, 0};
    (void)!dgraft_archive_list(&archive->machine.disk->fs, SIM_ARCHIVE_ROOT, &list, NULL);
    if (list.count > 0) {
        check_copy(archive, &list, 0);
        check_copy(archive, &list, (uint32_t)sim_random_between(archive->world->random, 10000, 200000));
    }
    free(list.names);
}

static void check_end(struct sim_archive *archive, const struct sim_disk *other, const struct archive_tip *tip)
{
    const struct sim_life_history *history =
        tip->folder.fingerprint == archive->lost_fingerprint ? &archive->lost : &archive->world->history;
    uint32_t count = 0;
    while (count < history->count && history->entries[count].index <= tip->fresh_index) {
        count++;
    }

    struct sim_disk *copy = copy_archive(archive, other, 0);
    if (copy != NULL && !restore_copy(archive, copy, &(struct dgraft_replica_source){.path = SIM_ARCHIVE_ROOT})) {
        /* Across a rollback, only the archiver's clock orders the folders. */
        if (other == NULL || !archive->has_clock_jumped) {
            FAIL(archive, "I-HEALTH: the archive is called healthy, but: %s", archive->reader.why.text);
        }
    } else if (copy != NULL && (archive->reader.state.data.count < count || !has_state_at(archive, history, 0))) {
        FAIL(archive, "I-HEALTH: the archive is called healthy, but gives %u commands for %u",
             archive->reader.state.data.count, count);
    }
    dgraft_sim_disk_close(copy);
}

void sim_archive_check_health(struct sim_archive *archive)
{
    const struct archive_tip tip = archiver_tip(&archive->archiver);
    if (!archive_health_of(&archive->archiver).is_healthy) {
        return;
    }

    check_end(archive, NULL, &tip);
    if (archive->abandoned != NULL) {
        check_end(archive, archive->abandoned, &tip);
    }
    sim_archive_count(archive, SIM_COUNT_ARCHIVE_HEALTHY);
}
