/* Compares a backup with the log of the newest folder, and stores it there (archiver.h).
 *
 * The backup comes from any member, by another client, so it may be of another cluster with the same number. But the
 * time of an entry differs in every other cluster. So a folder gets a backup only if its log has the backup's last
 * entry, with that term and time, or begins just after that entry. */
#include "archiver.h"
#include "node/restore/stored_archive.h"
#include "node/state/file_write.h"
#include "storage/backup/backup_file.h"

#include <dgraft/log_walk.h>

#define DRAFT_NAME ".backup"

void archive_backup_clear(struct archiver *archiver, struct archive_backup *backup)
{
    struct dgraft_fs *fs = archiver->options.system->fs;
    (void)fs->ops->unlink(fs, dgraft_archive_path(archiver->options.root, DRAFT_NAME, backup->path));
}

static void note_header(void *backup, const char *path, const struct dgraft_snapshot_header *header)
{
    (void)path;
    ((struct archive_backup *)backup)->header = *header;
}

bool archive_backup_check(struct archiver *archiver, struct archive_backup *backup, struct dgraft_why *why)
{
    struct dgraft_fs *fs = archiver->options.system->fs;
    const struct dgraft_inspect_visitor visitor = {.context = backup, .snapshot = note_header};
    struct dgraft_inspect_summary summary;
    backup->fetched_at_ns = archiver_clock_ns(archiver);
    if (dgraft_inspect(fs, backup->path, &visitor, &summary, why) != DGRAFT_OK) {
        return false;
    }
    if (summary.snapshot.index == 0 || summary.damages != 0 || summary.suspect) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "it is damaged, or may hold a diverged state");
        return false;
    }

    backup->log_time_ns = dgraft_stored_snapshot_time(fs, backup->path, &backup->header.snapshot);
    return true;
}

/* Reads an entry's term and time from a folder. Its index stays 0 if the log cannot give it. */
static struct dgraft_log_point read_point(struct dgraft_fs *fs, const char *path, dgraft_index index)
{
    struct dgraft_log_point point = {{0, 0}, 0};
    struct archive_folder folder;
    struct archive_view view;
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk = NULL;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    if (dgraft_archive_read_folder(fs, path, &folder, NULL) != DGRAFT_OK ||
        dgraft_walk_open(dgraft_archive_view(&view, fs, folder.last.sequence), path, &silent, &summary, &walk, NULL) !=
            DGRAFT_OK) {
        return point;
    }

    struct dgraft_walk_step step;
    dgraft_walk_seek(walk, index);
    if (dgraft_walk_next(walk, &step, NULL) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY) {
        point = (struct dgraft_log_point){{step.first, step.record.entry.term}, step.record.log_time_ns};
    }
    dgraft_walk_close(walk);
    return point;
}

static bool continues_backup(struct dgraft_fs *fs, const char *folder, const struct archive_tip *tip,
                             const struct archive_backup *backup)
{
    const struct dgraft_position last = backup->header.snapshot.position;
    if (backup->header.identity.cluster != tip->identity.cluster || last.index < tip->begin.position.index ||
        last.index > tip->last) {
        return false;
    }

    const struct dgraft_log_point entry =
        last.index == tip->begin.position.index ? tip->begin : read_point(fs, folder, last.index);
    return entry.position.index == last.index && entry.position.term == last.term &&
           entry.log_time_ns == backup->log_time_ns;
}

/* Gives the draft the folder's identity, and its name. Returns 0 or a negative errno. */
static int store_backup(struct dgraft_fs *fs, const char *folder, const struct archive_tip *tip,
                        const struct archive_backup *backup)
{
    const int file = fs->ops->open(fs, backup->path, DGRAFT_FS_WRITE);
    if (file < 0) {
        return file;
    }

    uint8_t header[4096];
    dgraft_backup_file_header(&tip->identity, &backup->header.snapshot, SNAPSHOT_TRUSTED, header);
    int error = dgraft_file_write_at(fs, file, header, sizeof header, 0);
    if (error == 0) {
        error = fs->ops->sync(fs, file);
    }
    (void)fs->ops->close(fs, file);

    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(backup->header.snapshot.position, name);
    return error < 0 ? error : archive_publish(fs, backup->path, folder, name);
}

enum archive_adoption archive_backup_adopt(struct archiver *archiver, const struct archive_backup *backup,
                                           struct dgraft_why *why)
{
    struct dgraft_fs *fs = archiver->options.system->fs;
    const struct archive_tip tip = archiver_tip(archiver);
    const dgraft_index index = backup->header.snapshot.position.index;
    char folder[ARCHIVE_PATH_BYTES];
    if (!tip.awaits_backup || tip.is_complete) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_GONE, "its folder has ended meanwhile");
        return ARCHIVE_REFUSED;
    }

    /* A log that has everything from before the backup was fetched, and lacks its last entry, will never get that. */
    if (index > tip.last && tip.logged_at_ns < backup->fetched_at_ns) {
        return ARCHIVE_NOT_YET;
    }
    if (!continues_backup(fs, dgraft_archive_path(archiver->options.root, tip.folder.text, folder), &tip, backup)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             "it ends with entry %" PRIu64 ", which the log of folder %s does not continue", index,
                             tip.folder.text);
        return ARCHIVE_REFUSED;
    }

    const int error = store_backup(fs, folder, &tip, backup);
    if (error < 0) {
        (void)archive_file_error(why, "store it in", folder, error);
        return ARCHIVE_REFUSED;
    }

    (void)pthread_mutex_lock(&archiver->lock);
    archiver->backed_up = tip.folder;
    archiver->backup_failure.code = DGRAFT_OK;
    archiver->backup_bytes = backup->header.snapshot.size;
    (void)pthread_mutex_unlock(&archiver->lock);
    archiver_log(archiver, DGRAFT_LOG_INFO, "folder %s has its backup, of entry %" PRIu64 ", and can be restored",
                 tip.folder.text, index);
    return ARCHIVE_ADOPTED;
}

void archive_backup_fail(struct archiver *archiver, const struct dgraft_why *why)
{
    (void)pthread_mutex_lock(&archiver->lock);
    archiver->backup_failure = *why;
    (void)pthread_mutex_unlock(&archiver->lock);
}
