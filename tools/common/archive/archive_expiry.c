/* Deletes the folders that the keeping time no longer needs (archiver.h).
 *
 * A folder expires when its last piece is older than that time, by the archive's own clock, so a jump of the time of
 * day shortens nothing. A folder with a backup is deleted only if a *successor* of its cluster is intact: the oldest
 * complete one that stays. */
#include "archiver.h"
#include "node/restore/stored_archive.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <errno.h>

#define LOOK_AGAIN_NS (3600 * NS_PER_S) /* after a failure, or if nothing is about to expire */

struct sweep {
    struct archiver *archiver;
    struct dgraft_fs *fs;
    struct stored_folders list;
    struct archive_tip tip;
    struct archive_expiry *expiry;
    uint64_t run_ns;
    const struct stored_folder *verified; /* the successor that was read last, and whether it is intact */
    bool is_intact;
};

/* Returns when a folder got its last piece, or a later time if a hole hides that. */
static uint64_t ended_run_ns(const struct sweep *sweep, size_t place)
{
    for (; place < sweep->list.count; place++) {
        const struct archive_folder *files = &sweep->list.items[place].files;
        if (files->last.sequence != 0 && !archive_folder_has_hole(files)) {
            return files->last.run_ns;
        }
    }
    return sweep->run_ns;
}

static bool has_expired(const struct sweep *sweep, size_t place)
{
    const bool is_in_use =
        place + 1 == sweep->list.count ||
        (sweep->tip.in_use_from_s != 0 && sweep->list.names[place].time_s >= sweep->tip.in_use_from_s);
    const uint64_t age_ns = dgraft_sub_or_zero(sweep->run_ns, ended_run_ns(sweep, place));
    return !is_in_use && age_ns >= sweep->archiver->options.keep_ns;
}

/* Returns the oldest complete folder after this one that has not expired, or else the newest, or NULL. */
static const struct stored_folder *find_successor(const struct sweep *sweep, size_t place)
{
    const struct stored_folder *successor = NULL;
    for (size_t i = place + 1; i < sweep->list.count; i++) {
        if (sweep->list.names[i].fingerprint == sweep->list.names[place].fingerprint &&
            archive_folder_is_complete(&sweep->list.items[i].files)) {
            successor = &sweep->list.items[i];
            if (!has_expired(sweep, i)) {
                break;
            }
        }
    }
    return successor;
}

static bool verify_successor(struct sweep *sweep, const struct stored_folder *folder)
{
    if (sweep->verified == folder) {
        return sweep->is_intact;
    }

    struct dgraft_why why;
    sweep->verified = folder;
    sweep->is_intact = archive_verify_folder(sweep->fs, folder->path, &why) == DGRAFT_OK;
    if (!sweep->is_intact) {
        archiver_log(sweep->archiver, DGRAFT_LOG_ERROR,
                     "%s is damaged, so the folders before it are kept; `raftctl inspect` says more", folder->path);
    }
    return sweep->is_intact;
}

struct removal {
    struct dgraft_fs *fs;
    const char *folder;
    bool (*is_chosen)(const char *name);
};

static int remove_file(void *context, const char *name)
{
    const struct removal *removal = context;
    char path[ARCHIVE_PATH_BYTES];
    if (!removal->is_chosen(name)) {
        return 0;
    }

    const int error = removal->fs->ops->unlink(removal->fs, dgraft_archive_path(removal->folder, name, path));
    return error == -ENOENT ? 0 : error;
}

static bool is_folder_file(const char *name)
{
    return dgraft_name_is_reserved(name[0] == '.' ? name + 1 : name);
}

/* The backup goes first, so that readers never take the rest for a folder that has lost pieces. A folder that
 * was moved away and linked back loses only its link. */
static int remove_folder(const struct node_system *system, const char *folder)
{
    struct dgraft_fs *fs = system->fs;
    const int first_try = system->remove_directory(system->context, folder);
    if (first_try == 0 || first_try == -ENOTDIR) {
        return first_try == 0 ? 0 : fs->ops->unlink(fs, folder);
    }

    int error = fs->ops->list(fs, folder, remove_file, &(struct removal){fs, folder, dgraft_name_resembles_snapshot});
    if (error == 0) {
        error = fs->ops->sync_directory(fs, folder);
    }
    if (error == 0) {
        error = fs->ops->list(fs, folder, remove_file, &(struct removal){fs, folder, is_folder_file});
    }
    return error == 0 ? system->remove_directory(system->context, folder) : error;
}

/* The default would have deleted a folder that is overdue at the start, so an earlier archiver had another --keep. */
static bool is_spared(struct sweep *sweep, size_t place)
{
    const struct archiver_options *options = &sweep->archiver->options;
    const struct archive_name *name = &sweep->list.names[place];
    if (!options->is_keep_assumed || ended_run_ns(sweep, place) + options->keep_ns > sweep->tip.opened_run_ns) {
        return false;
    }

    if (name->time_s > sweep->expiry->spared_s) {
        sweep->expiry->spared_s = name->time_s;
        archiver_log(sweep->archiver, DGRAFT_LOG_WARNING,
                     "keeps folder %s, which is older than the default of --keep; give that option to let it expire",
                     name->text);
    }
    return true;
}

/* Returns whether the folder can no longer be restored. */
static bool expire_folder(struct sweep *sweep, size_t place)
{
    const struct stored_folder *folder = &sweep->list.items[place];
    const struct stored_folder *successor = find_successor(sweep, place);
    const bool needs_successor = folder->files.has_snapshot_file;
    if (!has_expired(sweep, place) || (needs_successor && successor == NULL) || is_spared(sweep, place) ||
        (needs_successor && !verify_successor(sweep, successor))) {
        return false;
    }

    const int error = remove_folder(sweep->archiver->options.system, folder->path);
    if (error != 0) {
        archiver_log(sweep->archiver, DGRAFT_LOG_ERROR, "cannot delete %s: %s", folder->path, strerror(-error));
    } else {
        archiver_log(sweep->archiver, DGRAFT_LOG_INFO, "has deleted folder %s", sweep->list.names[place].text);
    }
    return true;
}

/* The keeping time was chosen for the cluster that the archiver follows, and its successors and predecessors. */
static bool may_delete(const struct sweep *sweep)
{
    struct dgraft_why why;
    bool is_admitted = false;
    for (size_t i = 0; i < sweep->list.count; i++) {
        is_admitted = is_admitted || strcmp(sweep->list.names[i].text, sweep->tip.admitted_in.text) == 0;
    }
    if (is_admitted && dgraft_stored_check_succession(sweep->archiver->options.root, &sweep->list, &why) != DGRAFT_OK) {
        archiver_log(sweep->archiver, DGRAFT_LOG_WARNING, "deletes no folder: %s", why.text);
        return false;
    }
    return is_admitted;
}

void archive_expire(struct archiver *archiver, struct archive_expiry *expiry)
{
    const struct archiver_options *options = &archiver->options;
    struct sweep sweep = {
        .archiver = archiver, .fs = options->system->fs, .tip = archiver_tip(archiver), .expiry = expiry};
    const dgraft_time_ns now_ns = archiver_clock_ns(archiver);
    struct dgraft_why why;
    expiry->next_at_ns = now_ns + dgraft_min(LOOK_AGAIN_NS, options->keep_ns);
    expiry->oldest_ns = 0;
    sweep.run_ns = now_ns + sweep.tip.run_offset_ns;
    if (dgraft_stored_read_folders(sweep.fs, options->root, &sweep.list, &why) != DGRAFT_OK) {
        archiver_log(archiver, DGRAFT_LOG_ERROR, "cannot look for old folders: %s", why.text);
    }

    const bool deletes = may_delete(&sweep);
    for (size_t i = 0; i < sweep.list.count; i++) {
        const struct stored_folder *folder = &sweep.list.items[i];
        if (deletes && expire_folder(&sweep, i)) {
            continue;
        }
        if (expiry->oldest_ns == 0 && archive_folder_is_complete(&folder->files)) {
            expiry->oldest_ns = folder->first.log_time_ns;
        }

        const uint64_t expires_ns = ended_run_ns(&sweep, i) + options->keep_ns;
        if (expires_ns > sweep.run_ns) {
            expiry->next_at_ns = dgraft_min(expiry->next_at_ns, now_ns + (expires_ns - sweep.run_ns));
        }
    }

    dgraft_stored_free_folders(&sweep.list);
}
