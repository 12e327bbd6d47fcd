/* Makes the directory of an initial member of a new cluster from a saved state (restore.h). */
#include <dgraft/restore.h>

#include "file_names.h"
#include "last_load.h"
#include "machine_stream.h"
#include "marker_files.h"
#include "node_format.h"
#include "restore_finish.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define PIECE_BYTES (1024u * 1024)
#define PATH_BYTES  4096u
#define NAME_BYTES  256u

/* The position after the initial membership, from which the log continues like that of any new cluster. */
static const struct dgraft_position beginning = {1, 1};

/* Makes the state machine write the next piece. Returns false if it fails. */
static bool save_piece(const struct dgraft_state_machine *machine, void *saving, struct dgraft_snapshot_writer *writer,
                       bool *more)
{
    const struct timespec moment = {.tv_nsec = 1000 * 1000};
    enum dgraft_save_step step;
    while ((step = dgraft_machine_save_piece(machine, saving, writer)) == DGRAFT_SAVE_WAIT) {
        (void)nanosleep(&moment, NULL);
    }
    *more = step == DGRAFT_SAVE_MORE;
    return step != DGRAFT_SAVE_FAILED && !writer->failed;
}

static struct saved_digest digest_to_save(const struct dgraft_restore *what)
{
    const struct dgraft_state_machine *machine = what->machine;
    const uint32_t version = what->version > 1 ? what->version : 1;
    const uint64_t own = machine->digest != NULL ? machine->digest(machine->context, version) : DGRAFT_NO_DIGEST;
    return dgraft_saved_digest(beginning.index, own == DGRAFT_NO_DIGEST && what->digest != 0 ? what->digest : own);
}

/* Writes all of the snapshot's bytes: the members, no sessions, and the machine's state. */
static enum dgraft_status write_state(struct dgraft_storage *storage, const struct dgraft_members *members,
                                      const struct dgraft_restore *what, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = what->machine;
    const struct sessions none = {.upgraded_to = what->version > 1 ? what->version : 0, .saved = digest_to_save(what)};
    struct dgraft_snapshot_writer writer = {.bytes = NULL};
    uint64_t written = 0;
    bool more = true;
    void *saving = dgraft_machine_save_begin(machine);
    bool saved = saving != NULL && dgraft_snapshot_state_begin(&writer, beginning.index, members, &none);
    enum dgraft_status status = DGRAFT_OK;
    while (saved && status == DGRAFT_OK && (more || writer.size > 0)) {
        if (more) {
            saved = save_piece(machine, saving, &writer, &more);
        }
        if (saved && (writer.size >= PIECE_BYTES || !more)) {
            status =
                dgraft_storage_snapshot_write(storage, DGRAFT_SNAPSHOT_OWN, written, writer.bytes, writer.size, why);
            written += writer.size;
            writer.size = 0;
        }
    }
    if (saving != NULL) {
        dgraft_machine_save_end(machine, saving);
    }
    free(writer.bytes);
    return saved ? status
                 : dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                  "the state machine could not save its state, or there "
                                  "is no memory for it");
}

/* Makes the log begin after the snapshot, as if a leader had sent it: no node may receive the earlier entries without
 * the state. */
static enum dgraft_status begin_log_after_snapshot(struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_storage_write write = {.log = true,
                                               .keep = beginning.index,
                                               .restart = beginning.term,
                                               .first = beginning.index + 1,
                                               .last = beginning,
                                               .commit = beginning.index};
    const enum dgraft_status status = dgraft_storage_prepare(storage, &write);
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "the log cannot be begun: %s", dgraft_status_text(status));
    }
    dgraft_storage_perform(storage);
    return dgraft_storage_complete(storage, why);
}

static enum dgraft_status write_initial_snapshot(const char *directory, const struct dgraft_members *members,
                                                 const struct dgraft_restore *what, struct dgraft_why *why)
{
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    struct dgraft_snapshot snapshot = {.position = beginning};
    struct dgraft_storage *storage = NULL;
    bool done = false;
    enum dgraft_status status = dgraft_storage_open(dgraft_fs_posix(), directory, &options, &storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    status = dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, PIECE_BYTES, why);
    if (status == DGRAFT_OK) {
        status = write_state(storage, members, what, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_seal(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, why);
    }
    while (status == DGRAFT_OK && !done) {
        status = dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, why);
    }
    if (status == DGRAFT_OK) {
        dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
        if (what->version > 1) {
            (void)dgraft_storage_note_upgrade(storage); /* the directory is not valid before the next write */
        }
        status = begin_log_after_snapshot(storage, why);
    }
    if (status != DGRAFT_OK) {
        dgraft_storage_abandon(storage);
        return status;
    }
    return dgraft_storage_close(storage, why);
}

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
    char old[PATH_BYTES + NAME_BYTES];
    char new[PATH_BYTES + NAME_BYTES];
    (void)snprintf(old, sizeof old, "%s/%s", from, name);
    (void)snprintf(new, sizeof new, "%s/%s", to, name);
    return fs->ops->rename(fs, old, new);
}

/* Removes `lock` last, because remove_leftovers recognizes the files by it. */
static void remove_partial(const char *directory)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char name[NAME_BYTES];
    char path[PATH_BYTES + NAME_BYTES];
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
    char parent[PATH_BYTES + 4];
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
    char path[PATH_BYTES + NAME_BYTES];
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
    enum dgraft_status status = DGRAFT_OK;
    if (what->fingerprint != 0) {
        status = dgraft_origin_write(dgraft_fs_posix(), partial, what->fingerprint, why);
    }
    if (status == DGRAFT_OK && what->program != NULL && what->program[0] != '\0') {
        status = dgraft_program_claim(dgraft_fs_posix(), partial, what->program, why);
    }
    return status;
}

/* Makes the initial member's files in `partial`, and moves them when they are complete. */
static enum dgraft_status make_initial_member(const struct dgraft_restore *what, const char *partial, bool made,
                                              restore_finish *finish, struct dgraft_why *why)
{
    struct dgraft_members members;
    enum dgraft_status status =
        dgraft_format_initial_member(partial, what->cluster, what->node, what->members, what->origin, &members, why);
    if (status == DGRAFT_OK && dgraft_machine_saves(what->machine)) {
        status = write_initial_snapshot(partial, &members, what, why);
    }
    if (status == DGRAFT_OK) {
        status = write_marker_files(what, partial, why);
    }
    if (status == DGRAFT_OK && finish != NULL) {
        status = finish(what->machine->context, partial, why);
    }
    if (status == DGRAFT_OK) {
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
        const bool same_version = loaded.version == (what->version > 1 ? what->version : 1);
        completed.fingerprint = what->fingerprint != 0 ? what->fingerprint : loaded.fingerprint;
        completed.digest = what->digest == 0 && same_version ? loaded.digest : what->digest;
    }
    return dgraft_restore_and_finish(&completed, NULL, why);
}

enum dgraft_status dgraft_restore_and_finish(const struct dgraft_restore *what, restore_finish *finish,
                                             struct dgraft_why *why)
{
    char partial[PATH_BYTES];
    bool made = false;
    int lock = -1;
    if ((size_t)snprintf(partial, sizeof partial, "%s/" DGRAFT_RESTORE_FOLDER, what->directory) >= sizeof partial) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "the directory's name is too long");
    }
    enum dgraft_status status = dgraft_program_check_name(what->program, why);
    if (status == DGRAFT_OK) {
        status = prepare_directory(what->directory, partial, &made, &lock, why);
    }
    if (status == DGRAFT_OK) {
        status = make_initial_member(what, partial, made, finish, why);
    }
    if (lock >= 0) {
        (void)close(lock);
    }
    return status;
}
