/* Makes the directory of an initial member of a new cluster from a saved state (restore.h). */
#include <dgraft/restore.h>

#include "file_names.h"
#include "last_load.h"
#include "machine_stream.h"
#include "marker_files.h"
#include "node_format.h"
#include "restore_state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define NAME_BYTES 256u

/* Leaves room for the cluster's own entries below 2^53, up to which readers of JSON are exact. */
#define CONTINUED_MAX UINT64_C(1000000000000000)

/* The root of a file system may have a folder for files that fsck finds. A restore that was killed leaves `partial`. */
static int refuse_name(void *context, const char *name)
{
    (void)context;
    return strcmp(name, "lost+found") != 0 && strcmp(name, DGRAFT_RESTORE_FOLDER) != 0;
}

/* Copies the name of a file, except `state` and `lock`, and ends the list. */
static int pick_file(void *context, const char *name)
{
    if (strcmp(name, DGRAFT_STATE_FILE) == 0 || strcmp(name, DGRAFT_LOCK_FILE) == 0) {
        return 0;
    }
    (void)snprintf(context, NAME_BYTES, "%s", name);
    return 1;
}

/* The same, only for names that the storage gives to its files. */
static int pick_restored_file(void *context, const char *name)
{
    return dgraft_name_is_restored(name) ? pick_file(context, name) : 0;
}

static int move_file(struct dgraft_fs *fs, const char *from, const char *name, const char *to)
{
    char old[PATH_MAX + NAME_BYTES];
    char new[PATH_MAX + NAME_BYTES];
    (void)snprintf(old, sizeof old, "%s/%s", from, name);
    (void)snprintf(new, sizeof new, "%s/%s", to, name);
    return fs->ops->rename(fs, old, new);
}

/* Removes `lock` last, because remove_leftovers recognizes the files by it. */
static void remove_partial(const char *directory)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char name[NAME_BYTES];
    char path[PATH_MAX + NAME_BYTES];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_STATE_FILE, directory);
    (void)fs->ops->unlink(fs, path);
    while (fs->ops->list(fs, directory, pick_file, name) > 0) {
        (void)snprintf(path, sizeof path, "%s/%s", directory, name);
        if (fs->ops->unlink(fs, path) != 0) {
            return;
        }
    }
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_LOCK_FILE, directory);
    (void)fs->ops->unlink(fs, path);
    (void)rmdir(directory);
}

/* Moves the files to their final place. `lock` is moved first, and `state` last: without it a directory is not
 * valid. */
static enum dgraft_status publish_files(const char *partial, const char *directory, struct dgraft_why *why)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char name[NAME_BYTES];
    char parent[PATH_MAX + 4];
    int result = move_file(fs, partial, DGRAFT_LOCK_FILE, directory);
    while (result == 0 && (result = fs->ops->list(fs, partial, pick_file, name)) > 0 &&
           (result = move_file(fs, partial, name, directory)) == 0) {
    }
    result = result == 0 ? fs->ops->sync_directory(fs, directory) : result;
    result = result == 0 ? move_file(fs, partial, DGRAFT_STATE_FILE, directory) : result;
    result = result == 0 ? fs->ops->sync_directory(fs, directory) : result;
    if (result != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "the files in %.200s are whole, and cannot be moved to %.200s: %s",
                              partial, directory, strerror(-result));
    }
    (void)rmdir(partial);
    (void)snprintf(parent, sizeof parent, "%s/..", directory);
    (void)fs->ops->sync_directory(fs, parent); /* it may belong to another user, or not support syncing */
    return DGRAFT_OK;
}

/* Keeps other restores out of a directory until the returned file is closed. Returns -1 if there already is one. */
static int lock_directory(const char *directory, struct dgraft_why *why)
{
    const int file = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%.300s cannot be opened: %s", directory, strerror(errno));
    } else if (flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) { /* not all file systems have locks */
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "another process is restoring %.300s", directory);
        (void)close(file);
        return -1;
    }
    return file;
}

static bool has_file(const char *directory, const char *name)
{
    char path[PATH_MAX + NAME_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

/* Removes what a restore that was killed has left in `partial`. A format makes the file `lock` first: without it, the
 * files are not a restore's. */
static enum dgraft_status remove_leftovers(const char *partial, struct dgraft_why *why)
{
    if (has_file(partial, DGRAFT_LOCK_FILE)) {
        remove_partial(partial);
    }
    if (rmdir(partial) == 0 || errno == ENOENT) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                          "%.300s holds files that no restore has made; name another directory", partial);
}

/* A restore that was killed while it moved its files has left `state` in `partial`, and moved `lock`. Moves the files
 * back, and `lock` last, so that this can be repeated if it is interrupted, too. */
static void move_files_back(const char *partial, const char *directory)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char name[NAME_BYTES];
    if (!has_file(partial, DGRAFT_STATE_FILE) || !has_file(directory, DGRAFT_LOCK_FILE) ||
        has_file(directory, DGRAFT_STATE_FILE)) {
        return;
    }
    while (fs->ops->list(fs, directory, pick_restored_file, name) > 0) {
        if (move_file(fs, directory, name, partial) != 0) {
            return;
        }
    }
    (void)move_file(fs, directory, DGRAFT_LOCK_FILE, partial);
}

/* Makes the directory, or checks that it is empty, and locks it. It may be a mount point, so it cannot be replaced by a
 * rename. */
static enum dgraft_status prepare_directory(const char *directory, const char *partial, bool *made, int *lock,
                                            struct dgraft_why *why)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    const int result = fs->ops->make_directory(fs, directory);
    *made = result == 0;
    if (result != 0 && result != -EEXIST) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%.300s cannot be made: %s", directory, strerror(-result));
    }
    *lock = lock_directory(directory, why);
    if (*lock < 0) {
        return DGRAFT_STATUS_CONFIG;
    }
    move_files_back(partial, directory);
    if (!*made && fs->ops->list(fs, directory, refuse_name, NULL) != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%.300s is not an empty directory; name another one",
                              directory);
    }
    return remove_leftovers(partial, why);
}

static enum dgraft_status write_marker_files(const struct dgraft_restore *what, const char *partial,
                                             struct dgraft_why *why)
{
    enum dgraft_status status =
        dgraft_marker_save_hash(dgraft_fs_posix(), partial, MARKER_ORIGIN, 0, what->fingerprint, why);
    if (status == DGRAFT_OK && what->program != NULL && what->program[0] != '\0') {
        status = dgraft_program_claim(dgraft_fs_posix(), partial, what->program, why);
    }
    return status;
}

/* Log Matching takes the initial logs of a cluster's members for equal, so all that shapes them decides its number. */
static uint64_t origin_of(const struct dgraft_restore *what, const struct restore_log *log)
{
    const struct dgraft_log_point end = dgraft_restore_beginning(what);
    const uint64_t numbers[] = {what->origin, end.position.index, end.position.term, end.log_time_ns,
                                dgraft_machine_saves(what->machine) ? log->after.position.index : 0};
    uint8_t bytes[sizeof numbers];
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        dgraft_put_u64(bytes + 8 * i, numbers[i]);
    }
    return what->continues.position.index != 0 ? dgraft_snapshot_digest(bytes, sizeof bytes) | 1 : what->origin;
}

static enum dgraft_status fill_partial(const struct dgraft_restore *what, const char *partial,
                                       const struct dgraft_members *members, const struct restore_log *log,
                                       struct dgraft_why *why)
{
    enum dgraft_status status = dgraft_restore_write_state(partial, members, what, &log->after, why);
    if (status == DGRAFT_OK) {
        status = write_marker_files(what, partial, why);
    }
    return status == DGRAFT_OK && log->finish != NULL ? log->finish(what->machine->context, partial, why) : status;
}

/* Makes the initial member's files in `partial`, and moves them when they are complete. Without `log` it is a trial,
 * which removes the first files again. */
static enum dgraft_status make_initial_member(const struct dgraft_restore *what, const char *partial, bool made,
                                              const struct restore_log *log, struct dgraft_why *why)
{
    struct dgraft_members members;
    enum dgraft_status status = dgraft_format_initial_member(partial, what->cluster, what->node, what->members,
                                                             log != NULL ? origin_of(what, log) : 0, &members, why);
    if (status == DGRAFT_OK && log != NULL && (status = fill_partial(what, partial, &members, log, why)) == DGRAFT_OK) {
        return publish_files(partial, what->directory, why);
    }
    remove_partial(partial);
    if (made) {
        (void)rmdir(what->directory);
    }
    return status;
}

enum dgraft_status dgraft_restore(const struct dgraft_restore *what, struct dgraft_why *why)
{
    if (!dgraft_machine_saves(what->machine)) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "the state machine does not save its state");
    }
    const struct last_load loaded = dgraft_last_load();
    struct dgraft_restore completed = *what;
    if (loaded.context == what->machine->context && loaded.origin == what->origin) {
        if (loaded.refused) {
            return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                  "the loaded state is suspect, and may be wrong; " RESTORE_SUSPECT_TEXT
                                  "load it with `accept_suspect`");
        }
        const bool same_version = loaded.version == (what->version > 1 ? what->version : 1);
        completed.fingerprint = what->fingerprint != 0 ? what->fingerprint : loaded.fingerprint;
        completed.digest = what->digest == 0 && same_version ? loaded.digest : what->digest;
    }
    const enum dgraft_status status =
        dgraft_restore_and_finish(&completed, &(struct restore_log){.after = dgraft_restore_beginning(what)}, why);
    if (status == DGRAFT_OK && what->continues.position.index == 0) {
        (void)dgraft_why_set(why, DGRAFT_OK, RESTORE_RENUMBERS_TEXT "set `continues`");
    }
    return status;
}

enum dgraft_status dgraft_restore_and_finish(const struct dgraft_restore *what, const struct restore_log *log,
                                             struct dgraft_why *why)
{
    char partial[PATH_MAX];
    bool made = false;
    int lock = -1;
    if ((size_t)snprintf(partial, sizeof partial, "%s/" DGRAFT_RESTORE_FOLDER, what->directory) >= sizeof partial) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "the directory's name is too long");
    }
    const struct dgraft_log_point *old = &what->continues;
    if (what->skip != 0 &&
        (old->position.index == 0 || what->skip > CONTINUED_MAX || old->position.index > CONTINUED_MAX - what->skip)) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "indexes can be skipped only in a log that is continued, and only up to index 10^15");
    }
    if ((old->position.index | old->position.term | old->log_time_ns) > DGRAFT_RECORD_NUMBER_MAX) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "`continues` is no entry of a log: set it to the loaded state's `end`");
    }
    enum dgraft_status status = dgraft_program_check_name(what->program, why);
    if (status == DGRAFT_OK) {
        status = prepare_directory(what->directory, partial, &made, &lock, why);
    }
    if (status == DGRAFT_OK) {
        status = make_initial_member(what, partial, made, log, why);
    }
    if (lock >= 0) {
        (void)close(lock);
    }
    return status;
}
