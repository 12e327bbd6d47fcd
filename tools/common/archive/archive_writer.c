/* Opens, begins and extends the folders of an archive (archive_writer.h). */
#include "archive_writer.h"

#include "node/directory/marker_files.h"
#include "node/restore/lineage.h"
#include "node/state/file_write.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define FOLDER_BYTES 32768u /* of a new one, with its first piece */

/* After a start, so many earlier pieces are counted at a time: a day's would delay the next one. */
#define COUNTED_AT_ONCE 1000u

enum dgraft_status archive_file_error(struct dgraft_why *why, const char *verb, const char *path, int error)
{
    return dgraft_why_set(why, error == -ENOSPC ? DGRAFT_STATUS_FULL : DGRAFT_STATUS_IO, "cannot %s %.300s: %s", verb,
                          path, strerror(-error));
}

/* The rest is for the time in which the next folder waits for its backup. */
bool archive_writer_is_worn(const struct archive_writer *writer)
{
    return writer->newest.runs.count >= ARCHIVE_RUNS_MAX / 2 ||
           writer->newest.last.sequence >= ARCHIVE_SEQUENCE_MAX / 2;
}

/* Returns the size of a file, or a negative errno. */
static int64_t measure_file(struct dgraft_fs *fs, const char *folder, const char *name)
{
    char path[ARCHIVE_PATH_BYTES];
    const int file = fs->ops->open(fs, dgraft_archive_path(folder, name, path), DGRAFT_FS_READ);
    if (file < 0) {
        return file;
    }

    const int64_t size = fs->ops->size(fs, file);
    (void)fs->ops->close(fs, file);
    return size;
}

int archive_publish(struct dgraft_fs *fs, const char *draft, const char *folder, const char *name)
{
    char path[ARCHIVE_PATH_BYTES];
    const int64_t size = measure_file(fs, folder, name);
    if (size != -ENOENT) {
        return size < 0 ? (int)size : -EEXIST;
    }

    const int error = fs->ops->rename(fs, draft, dgraft_archive_path(folder, name, path));
    return error < 0 ? error : fs->ops->sync_directory(fs, folder);
}

static const char *name_draft(const char *folder, const char *name, char path[ARCHIVE_PATH_BYTES])
{
    char hidden[DGRAFT_SEGMENT_NAME_BYTES + 1];
    (void)snprintf(hidden, sizeof hidden, ".%s", name);
    return dgraft_archive_path(folder, hidden, path);
}

/* Writes the parts from the file's beginning, and makes the file durable under its present name. Closes it. */
static int fill_draft(struct dgraft_fs *fs, const char *folder, int file, const struct iovec *parts, size_t count)
{
    int error = file < 0 ? file : 0;
    uint64_t offset = 0;
    for (size_t i = 0; i < count && error == 0; offset += parts[i++].iov_len) {
        error = dgraft_file_write_at(fs, file, parts[i].iov_base, parts[i].iov_len, offset);
    }

    if (error == 0) {
        error = fs->ops->sync(fs, file);
    }
    if (file >= 0) {
        (void)fs->ops->close(fs, file);
    }
    return error < 0 ? error : fs->ops->sync_directory(fs, folder);
}

static enum dgraft_status write_file(const struct archive_writer *writer, const char *folder, const char *name,
                                     const struct iovec *parts, size_t count, struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    char draft[ARCHIVE_PATH_BYTES];
    (void)fs->ops->unlink(fs, name_draft(folder, name, draft));
    int error = fill_draft(fs, folder, fs->ops->open(fs, draft, DGRAFT_FS_CREATE), parts, count);
    if (error < 0) {
        (void)fs->ops->unlink(fs, draft);
    } else {
        error = archive_publish(fs, draft, folder, name);
    }
    return error < 0 ? archive_file_error(why, "write", draft, error) : DGRAFT_OK;
}

static enum dgraft_status write_piece(struct archive_writer *writer, struct open_folder *folder,
                                      struct archive_records records, struct dgraft_why *why)
{
    uint8_t head[ARCHIVE_HEAD_BYTES];
    uint8_t tail[ARCHIVE_TAIL_BYTES];
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    struct archive_piece piece = folder->last;
    records.through_ns = dgraft_max(records.through_ns, piece.through_ns);
    records.run_ns = archive_run_ns(writer->system, writer->run_offset_ns);
    dgraft_archive_encode_piece(&piece, &records, head, tail);
    (void)dgraft_archive_piece_name(&folder->runs, piece.sequence, name);
    if (piece.sequence > ARCHIVE_SEQUENCE_MAX) {
        return archive_file_error(why, "add a piece to", folder->path, -EFBIG);
    }

    const struct iovec parts[] = {
        {head, sizeof head}, {(void *)(uintptr_t)records.bytes, records.size}, {tail, sizeof tail}};
    const enum dgraft_status status = write_file(writer, folder->path, name, parts, 3, why);
    if (status == DGRAFT_OK) {
        writer->written = folder->name;
        writer->grown_run_ns = folder->is_complete ? piece.run_ns : writer->grown_run_ns;
        folder->last = piece;
        folder->log_bytes += sizeof head + records.size + sizeof tail;
    }
    return status;
}

enum dgraft_status archive_writer_append(struct archive_writer *writer, struct archive_records records,
                                         struct dgraft_why *why)
{
    const uint64_t copies = open_folder_is_open(&writer->older) ? 2 : 1;
    enum dgraft_status status = archive_check_room(writer, copies * (ARCHIVE_HEAD_BYTES + records.size), why);

    /* The older one comes first: the newest may get its backup at any moment, and the older must then reach that. */
    if (status == DGRAFT_OK && open_folder_is_open(&writer->older)) {
        status = write_piece(writer, &writer->older, records, why);
    }
    return status == DGRAFT_OK ? write_piece(writer, &writer->newest, records, why) : status;
}

/* The first piece comes last: a folder without it is never continued. */
static enum dgraft_status fill_folder(struct archive_writer *writer, struct open_folder *folder, const char *program,
                                      struct dgraft_why *why)
{
    uint8_t state[ARCHIVE_STATE_BYTES];
    uint8_t marker[DGRAFT_MARKER_BYTES_MAX];
    dgraft_archive_encode_state(&folder->last.identity, state);
    const struct iovec parts[] = {{state, sizeof state}, {marker, dgraft_program_encode(program, marker)}};

    enum dgraft_status status = write_file(writer, folder->path, DGRAFT_STATE_FILE, &parts[0], 1, why);
    if (status == DGRAFT_OK) {
        status = write_file(writer, folder->path, DGRAFT_PROGRAM_FILE, &parts[1], 1, why);
    }
    if (status == DGRAFT_OK) {
        const struct archive_records none = {.bytes = state, .through_ns = folder->begin.log_time_ns};
        status = write_piece(writer, folder, none, why);
    }
    return status;
}

static enum dgraft_status draw_number(const struct archive_writer *writer, uint64_t *number, struct dgraft_why *why)
{
    return writer->system->draw(writer->system->context, number)
               ? DGRAFT_OK
               : dgraft_why_set(why, DGRAFT_STATUS_IO, "the system gives no random numbers");
}

/* A cluster that 0.10.0 has archived beside another one must still need no proof when the folders that show it have
 * expired. */
static enum dgraft_status choose_salt(const struct archive_writer *writer, struct archive_name *name,
                                      struct dgraft_why *why)
{
    struct archive_list list;
    uint64_t number = 0;
    bool has_other = false;
    bool is_unproven = false;
    const enum dgraft_status status = dgraft_archive_list(writer->system->fs, writer->root, &list, why);
    for (size_t i = 0; i < list.count; i++) {
        const bool is_same = list.names[i].fingerprint == name->fingerprint;
        has_other = has_other || !is_same;
        is_unproven = is_unproven || (is_same && archive_name_needs_no_proof(&list.names[i]));
    }
    free(list.names);
    if (status != DGRAFT_OK || draw_number(writer, &number, why) != DGRAFT_OK) {
        return DGRAFT_STATUS_IO;
    }

    name->salt = (uint32_t)(number % (UINT32_MAX / 2) + 1) * 2 + (is_unproven && has_other ? ARCHIVE_UNPROVEN : 0);
    return DGRAFT_OK;
}

enum dgraft_status archive_writer_begin(struct archive_writer *writer, uint64_t fingerprint,
                                        struct dgraft_identity identity, const char *program,
                                        struct dgraft_log_point begin, struct dgraft_why *why)
{
    const struct node_system *system = writer->system;
    struct dgraft_fs *fs = system->fs;
    if (archive_check_room(writer, FOLDER_BYTES, why) != DGRAFT_OK) {
        return DGRAFT_STATUS_FULL;
    }
    uint64_t disk_id = 0;
    struct archive_name name = {.fingerprint = fingerprint, .begin = begin.position.index};
    if (draw_number(writer, &disk_id, why) != DGRAFT_OK || choose_salt(writer, &name, why) != DGRAFT_OK) {
        return DGRAFT_STATUS_IO;
    }
    identity.store = lineage_keep(disk_id | 1, identity.store);

    /* Names order the folders, also if the clock has been set back. */
    writer->named_s = dgraft_max(system->wall_ns(system->context) / NS_PER_S, writer->named_s + 1);
    name.time_s = writer->named_s;
    dgraft_archive_name_write(&name);
    struct open_folder folder = {
        .name = name, .last = dgraft_archive_origin(&identity, begin.position), .begin = begin};
    int error = fs->ops->make_directory(fs, dgraft_archive_path(writer->root, folder.name.text, folder.path));
    if (error < 0 || (error = fs->ops->sync_directory(fs, writer->root)) < 0) {
        return archive_file_error(why, "make", folder.path, error);
    }

    const enum dgraft_status status = fill_folder(writer, &folder, program, why);
    if (status == DGRAFT_OK) {
        folder.began_run_ns = folder.last.run_ns;
        folder.last.log_time_ns = begin.log_time_ns;
        writer->older = writer->newest.is_complete ? writer->newest : writer->older;
        writer->newest = folder;
        writer->latest = name;
        writer->begun_s = name.time_s;
    }
    return status;
}

/* The next piece may have existed before a power failure or a rollback, and been copied, so it needs another name. */
static enum dgraft_status begin_run(const struct archive_writer *writer, struct open_folder *folder,
                                    struct dgraft_why *why)
{
    uint64_t number = 0;
    const enum dgraft_status status = draw_number(writer, &number, why);
    folder->runs.items[folder->runs.count++] =
        (struct archive_run){.first = folder->last.sequence + 1, .id = (uint32_t)(number % (ARCHIVE_RUN_IDS - 1) + 1)};
    return status;
}

/* Opens a folder unless it has lost files. *files says what it has. */
static enum dgraft_status resume_folder(struct archive_writer *writer, const struct archive_name *name,
                                        struct open_folder *folder, struct archive_folder *files,
                                        struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    *folder = (struct open_folder){.name = *name, .begin.position.index = name->begin};
    enum dgraft_status status =
        dgraft_archive_read_folder(fs, dgraft_archive_path(writer->root, name->text, folder->path), files, why);
    if (status != DGRAFT_OK || files->last.sequence == 0) {
        return status;
    }

    if (writer->run_offset_ns == 0) {
        writer->run_offset_ns = files->last.run_ns - writer->system->driver_ns(writer->system->context);
    }
    const bool is_complete = archive_folder_is_complete(files);
    if (is_complete) {
        writer->grown_run_ns = dgraft_max(writer->grown_run_ns, files->last.run_ns);
    }
    if (!files->has_state || archive_folder_has_hole(files) || files->has_snapshot_file != is_complete ||
        files->runs.count == ARCHIVE_RUNS_MAX || files->last.sequence >= ARCHIVE_SEQUENCE_MAX) {
        return DGRAFT_OK;
    }

    char first_name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    struct archive_piece first;
    dgraft_segment_name(ARCHIVE_FIRST_PIECE, first_name);
    status = dgraft_archive_read_piece(fs, dgraft_archive_path(folder->path, first_name, path), &first, why);
    if (status != DGRAFT_OK || first.sequence == 0) {
        return status;
    }

    /* A process that was killed may have left names that are not durable. */
    const int error = fs->ops->sync_directory(fs, folder->path);
    if (error < 0) {
        return archive_file_error(why, "sync", folder->path, error);
    }

    folder->begin = (struct dgraft_log_point){first.mark.floor, first.through_ns};
    folder->began_run_ns = first.run_ns;
    folder->last = files->last;
    folder->last.log_time_ns = dgraft_max(folder->last.log_time_ns, folder->begin.log_time_ns);
    writer->backup_bytes = dgraft_max(writer->backup_bytes, files->backup_bytes);
    folder->is_complete = is_complete;
    folder->runs = files->runs;
    folder->uncounted = folder->last.sequence;
    return begin_run(writer, folder, why);
}

/* Takes the newest folder that has a piece off the list, and opens it if it can. */
static enum dgraft_status resume_next(struct archive_writer *writer, struct archive_list *list,
                                      struct open_folder *folder, struct dgraft_why *why)
{
    while (list->count > 0) {
        struct archive_folder files;
        const enum dgraft_status status = resume_folder(writer, &list->names[--list->count], folder, &files, why);
        if (status != DGRAFT_OK || files.runs.newest != 0 || files.has_snapshot_file) {
            return status;
        }
    }

    *folder = (struct open_folder){.path = ""};
    return DGRAFT_OK;
}

static enum dgraft_status resume_folders(struct archive_writer *writer, struct dgraft_why *why)
{
    const struct node_system *system = writer->system;
    const struct open_folder *newest = &writer->newest;
    struct open_folder *older = &writer->older;
    struct archive_list list;
    enum dgraft_status status = dgraft_archive_list(system->fs, writer->root, &list, why);
    if (list.count > 0) {
        writer->latest = list.names[list.count - 1];
        writer->named_s = dgraft_max(writer->named_s, writer->latest.time_s);
    }
    if (status == DGRAFT_OK) {
        status = resume_next(writer, &list, &writer->newest, why);
    }

    /* The older one goes on if it is the one that leads to the newest. Folders between them never got their backups. */
    while (status == DGRAFT_OK && !newest->is_complete && !older->is_complete && list.count > 0) {
        status = resume_next(writer, &list, older, why);
    }
    if (!open_folder_is_open(newest) || !older->is_complete || older->name.fingerprint != newest->name.fingerprint ||
        older->last.mark.floor.index < newest->name.begin || older->last.log_time_ns < newest->begin.log_time_ns) {
        *older = (struct open_folder){.path = ""};
    }

    free(list.names);
    if (status == DGRAFT_OK && writer->run_offset_ns == 0) {
        writer->run_offset_ns = system->wall_ns(system->context) - system->driver_ns(system->context);
    }
    if (writer->run_offset_ns != 0 && writer->opened_run_ns == 0) {
        writer->opened_run_ns = archive_run_ns(system, writer->run_offset_ns);
    }
    return status;
}

static enum dgraft_status make_root(const struct archive_writer *writer, struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    if (strlen(writer->root) > ARCHIVE_ROOT_BYTES_MAX) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "the path of an archive has at most %u bytes",
                              ARCHIVE_ROOT_BYTES_MAX);
    }

    int error = fs->ops->make_directory(fs, writer->root);
    if (error == -EEXIST) {
        error = fs->ops->list(fs, writer->root, dgraft_stop_listing, NULL);
    }
    if (error < 0) {
        const enum dgraft_status status = archive_file_error(why, "make the directory", writer->root, error);
        return error == -ENOENT || error == -ENOTDIR ? DGRAFT_STATUS_CONFIG : status;
    }
    if (measure_file(fs, writer->root, DGRAFT_STATE_FILE) >= 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "%.300s is a node's directory, or a folder of an archive; give the archive a directory "
                              "of its own",
                              writer->root);
    }

    /* A parent that cannot be read cannot be synced either, and is left to the file system. */
    char parent[ARCHIVE_PATH_BYTES];
    (void)fs->ops->sync_directory(fs, dgraft_archive_parent(writer->root, parent));
    return DGRAFT_OK;
}

static enum dgraft_status lock_root(struct archive_writer *writer, struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    char path[ARCHIVE_PATH_BYTES];
    int file = fs->ops->open(fs, dgraft_archive_path(writer->root, ARCHIVE_LOCK_FILE, path), DGRAFT_FS_CREATE);
    if (file < 0 && measure_file(fs, writer->root, ARCHIVE_LOCK_FILE) >= 0) {
        file = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    }
    if (file < 0) {
        return archive_file_error(why, "open", path, file);
    }

    if (fs->ops->still_locked != NULL) {
        (void)fs->ops->still_locked(fs, file); /* an archiver that was just killed keeps its lock for a moment */
    }
    const int error = fs->ops->lock(fs, file);
    if (error < 0) {
        (void)fs->ops->close(fs, file);
        return error != -EWOULDBLOCK
                   ? archive_file_error(why, "lock", path, error)
                   : dgraft_why_set(why, DGRAFT_STATUS_LOCKED, "another archiver writes to %.300s", writer->root);
    }

    writer->lock = file;
    return DGRAFT_OK;
}

/* Only the system's own files can be told apart. */
static bool is_same_file(struct dgraft_fs *fs, int one, int other)
{
    struct stat facts[2];
    return fs != dgraft_fs_posix() || fstat(one, &facts[0]) != 0 || fstat(other, &facts[1]) != 0 ||
           (facts[0].st_dev == facts[1].st_dev && facts[0].st_ino == facts[1].st_ino);
}

/* The lock stays through failures, so that a second archiver cannot take over between two tries. */
static bool holds_lock(const struct archive_writer *writer)
{
    struct dgraft_fs *fs = writer->system->fs;
    if (writer->lock < 0 || (fs->ops->deleted != NULL && fs->ops->deleted(fs, writer->lock) > 0)) {
        return false;
    }

    /* Another directory may have such a file, too. */
    char path[ARCHIVE_PATH_BYTES];
    const int file = fs->ops->open(fs, dgraft_archive_path(writer->root, ARCHIVE_LOCK_FILE, path), DGRAFT_FS_READ);
    if (file < 0) {
        return file != -ENOENT;
    }
    const bool is_own = is_same_file(fs, file, writer->lock);
    (void)fs->ops->close(fs, file);
    return is_own;
}

/* A directory without the newest folder is another one, such as the mount point of its volume, unless it still has the
 * lock and other folders. An archive that began there would look healthy, and lack the history. */
static enum dgraft_status check_same_root(const struct archive_writer *writer, struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    char path[ARCHIVE_PATH_BYTES];
    if (writer->written.time_s == 0 ||
        measure_file(fs, dgraft_archive_path(writer->root, writer->written.text, path), DGRAFT_STATE_FILE) != -ENOENT ||
        (holds_lock(writer) && dgraft_archive_kind(fs, writer->root) == ARCHIVE_ROOT)) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_GONE,
                          "%.300s was unmounted, replaced or emptied; put the archive back, or restart the archiver to "
                          "begin a new one there",
                          writer->root);
}

enum dgraft_status archive_writer_open(struct archive_writer *writer, struct dgraft_why *why)
{
    enum dgraft_status status = check_same_root(writer, why);
    archive_writer_end_folders(writer);
    if (!holds_lock(writer)) {
        archive_writer_close(writer);
        status = status == DGRAFT_OK ? make_root(writer, why) : status;
    }
    if (status == DGRAFT_OK && writer->lock < 0) {
        status = lock_root(writer, why);
    }
    return status == DGRAFT_OK ? resume_folders(writer, why) : status;
}

void archive_writer_close(struct archive_writer *writer)
{
    if (writer->lock >= 0) {
        (void)writer->system->fs->ops->close(writer->system->fs, writer->lock);
    }
    writer->lock = -1;
}

enum dgraft_status archive_writer_watch(struct archive_writer *writer, struct dgraft_why *why)
{
    struct dgraft_fs *fs = writer->system->fs;
    struct open_folder *folder = &writer->newest;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    int64_t size = measure_file(fs, folder->path, DGRAFT_STATE_FILE);
    if (size >= 0) {
        size = measure_file(fs, folder->path, dgraft_archive_piece_name(&folder->runs, folder->last.sequence, name));
    }
    if (size < 0 || !holds_lock(writer)) {
        return archive_file_error(why, "find the files of", folder->path, size < 0 ? (int)size : -ENOENT);
    }

    for (unsigned i = 0; i < COUNTED_AT_ONCE && folder->uncounted >= ARCHIVE_FIRST_PIECE; i++) {
        const int64_t bytes =
            measure_file(fs, folder->path, dgraft_archive_piece_name(&folder->runs, folder->uncounted--, name));
        folder->log_bytes += bytes > 0 ? (uint64_t)bytes : 0;
    }
    return DGRAFT_OK;
}

void archive_writer_note_backup(struct archive_writer *writer, uint64_t bytes)
{
    writer->newest.is_complete = true;
    writer->begun_s = 0;
    writer->grown_run_ns = writer->newest.last.run_ns;
    writer->backup_bytes = bytes;
    writer->older = (struct open_folder){.path = ""};
}

void archive_writer_end_folders(struct archive_writer *writer)
{
    writer->newest = writer->older = (struct open_folder){.path = ""};
}

struct dgraft_log_point archive_writer_end(const struct archive_writer *writer)
{
    const struct archive_piece *last = &writer->newest.last;
    if (open_folder_is_open(&writer->older) && writer->older.last.mark.floor.index < last->mark.floor.index) {
        last = &writer->older.last;
    }
    return (struct dgraft_log_point){last->mark.floor, last->log_time_ns};
}
