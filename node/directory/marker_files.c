/* Reads and writes the marker files of a directory (marker_files.h). A marker file is a magic, a CRC32C of the
 * payload, and the payload. Those without a draft are written in place: one that a crash has torn counts as missing, and
 * is written again. */
#include "marker_files.h"

#include "node/state/file_read.h"
#include "node/state/file_write.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/file_errors.h"

#include <dgraft/record.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM_MAGIC 0x67706764u /* "dgpg" */

enum { HEAD_BYTES = 8, NUMBER_BYTES = 8 };

/* The payload of these files is the first disk id of the directory, if they have it, and then the numbers. */
static const struct marker_format {
    const char *name;
    const char *draft; /* is renamed when it is complete; NULL: the file is written in place */
    char magic[5];
    bool has_disk_id;
    size_t number_count;
} formats[] = {
    [MARKER_ORIGIN] = {DGRAFT_ORIGIN_FILE, NULL, "dgor", false, 1},
    [MARKER_CLUSTER] = {DGRAFT_CLUSTER_FILE, NULL, "dgcl", true, 1},
    [MARKER_MEMBERS] = {DGRAFT_MEMBERS_FILE, NULL, "dgcl", true, 1},
    [MARKER_EXTRAS] = {DGRAFT_EXTRAS_FILE, DGRAFT_EXTRAS_DRAFT, "dgex", true, 3},
    [MARKER_SUSPECT] = {DGRAFT_SUSPECT_FILE, DGRAFT_SUSPECT_DRAFT, "dgsu", true, 2},
    [MARKER_REBUILT] = {DGRAFT_REBUILT_FILE, DGRAFT_REBUILT_DRAFT, "dgrb", true, 2},
};
_Static_assert(sizeof formats / sizeof formats[0] == MARKER_KINDS, "each kind has a row");

static size_t put_head(uint32_t magic, size_t payload_bytes, uint8_t *out)
{
    dgraft_put_u32(out, magic);
    dgraft_put_u32(out + 4, dgraft_crc32c(0, out + HEAD_BYTES, payload_bytes));
    return HEAD_BYTES + payload_bytes;
}

static bool is_intact(uint32_t magic, const uint8_t *bytes, size_t size)
{
    return size >= HEAD_BYTES && dgraft_get_u32(bytes) == magic &&
           dgraft_get_u32(bytes + 4) == dgraft_crc32c(0, bytes + HEAD_BYTES, size - HEAD_BYTES);
}

static bool is_name(const char *name, size_t length)
{
    size_t i = 0;
    while (i < length && name[i] >= ' ' && name[i] <= '~') {
        i++;
    }
    return i == length && length < DGRAFT_PROGRAM_NAME_BYTES;
}

size_t dgraft_program_encode(const char *name, uint8_t out[DGRAFT_MARKER_BYTES_MAX])
{
    const size_t length = strnlen(name, DGRAFT_PROGRAM_NAME_BYTES - 1);
    memcpy(out + HEAD_BYTES, name, length);
    return put_head(PROGRAM_MAGIC, length, out);
}

static uint32_t magic_of(const struct marker_format *format)
{
    return dgraft_get_u32((const uint8_t *)format->magic);
}

/* Returns where a number begins in the file. With `number_count` it returns the file's size. */
static size_t offset_of(const struct marker_format *format, size_t number)
{
    return HEAD_BYTES + (format->has_disk_id ? number + 1 : number) * NUMBER_BYTES;
}

size_t dgraft_marker_encode(const struct marker *marker, uint8_t out[DGRAFT_MARKER_BYTES_MAX])
{
    const struct marker_format *format = &formats[marker->kind];
    if (format->has_disk_id) {
        dgraft_put_u64(out + HEAD_BYTES, marker->disk_id);
    }
    for (size_t i = 0; i < format->number_count; i++) {
        dgraft_put_u64(out + offset_of(format, i), marker->numbers[i]);
    }
    return put_head(magic_of(format), offset_of(format, format->number_count) - HEAD_BYTES, out);
}

struct marker dgraft_marker_decode(enum marker_kind kind, uint64_t disk_id, const uint8_t *bytes, size_t size)
{
    const struct marker_format *format = &formats[kind];
    struct marker marker = {.kind = kind, .disk_id = disk_id};
    marker.damaged = size != offset_of(format, format->number_count) || !is_intact(magic_of(format), bytes, size);
    const bool valid = !marker.damaged && (!format->has_disk_id || dgraft_get_u64(bytes + HEAD_BYTES) == disk_id);
    for (size_t i = 0; valid && i < format->number_count; i++) {
        marker.numbers[i] = dgraft_get_u64(bytes + offset_of(format, i));
    }
    return marker;
}

struct dgraft_program dgraft_program_decode(const uint8_t *bytes, size_t size)
{
    struct dgraft_program program = {.marked = false};
    if (is_intact(PROGRAM_MAGIC, bytes, size) && is_name((const char *)bytes + HEAD_BYTES, size - HEAD_BYTES)) {
        program.marked = true;
        memcpy(program.name, bytes + HEAD_BYTES, size - HEAD_BYTES);
    }
    return program;
}

static enum dgraft_status fail_io(const char *verb, const char *path, int error, struct dgraft_why *why)
{
    const struct file_error meaning = file_error_of(error, "check the path and the disk");
    (void)dgraft_why_set(why, meaning.status, "cannot %s %.250s: %s", verb, path, dgraft_errno_text(error));
    dgraft_why_remedy(why, "; ", meaning.remedy);
    dgraft_why_place(why, path, 0, 0);
    return meaning.status;
}

void dgraft_marker_path(const struct dgraft_fs *fs, const char *directory, char place[PATH_MAX])
{
    char here[PATH_MAX];
    if (directory[0] == '/' || fs->ops->hold == NULL || getcwd(here, sizeof here) == NULL ||
        snprintf(place, PATH_MAX, "%s/%s", here, directory) >= PATH_MAX) {
        (void)snprintf(place, PATH_MAX, "%s", directory);
    }
}

struct marker_bytes {
    bool exists;
    size_t size;
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
};

static enum dgraft_status read_marker_file(struct dgraft_fs *fs, const char *directory, const char *name,
                                           struct marker_bytes *file, struct dgraft_why *why)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    const int64_t got = dgraft_file_read(fs, path, file->bytes, sizeof file->bytes, 0);
    file->size = got > 0 ? (size_t)got : 0;
    file->exists = got >= 0;
    const bool missing = got == -ENOENT || got == -ENOTDIR || got == -ENAMETOOLONG;
    return got >= 0 || missing ? DGRAFT_OK : fail_io("read", path, (int)-got, why);
}

/* Returns 0 or a negative errno. */
static int fill_file(struct dgraft_fs *fs, const char *directory, int file, struct iovec content)
{
    int result = file;
    if (file >= 0) {
        result = content.iov_len > 0 ? dgraft_file_write_at(fs, file, content.iov_base, content.iov_len, 0) : 0;
        if (result >= 0) {
            result = fs->ops->sync(fs, file);
        }
        (void)fs->ops->close(fs, file);
    }
    return result < 0 ? result : fs->ops->sync_directory(fs, directory);
}

static enum dgraft_status write_marker_file(struct dgraft_fs *fs, const char *directory, const char *name,
                                            struct iovec marker, struct dgraft_why *why)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    (void)fs->ops->unlink(fs, path);
    const int result = fill_file(fs, directory, fs->ops->open(fs, path, DGRAFT_FS_CREATE), marker);
    return result < 0 ? fail_io("write", path, -result, why) : DGRAFT_OK;
}

enum dgraft_status dgraft_program_read(struct dgraft_fs *fs, const char *directory, struct dgraft_program *program,
                                       struct dgraft_why *why)
{
    struct marker_bytes file;
    const enum dgraft_status status = read_marker_file(fs, directory, DGRAFT_PROGRAM_FILE, &file, why);
    *program = dgraft_program_decode(file.bytes, file.size);
    return status;
}

enum dgraft_status dgraft_program_check_name(const char *name, struct dgraft_why *why)
{
    if (name == NULL || is_name(name, strnlen(name, DGRAFT_PROGRAM_NAME_BYTES))) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                          "`program` is not a valid name: use at most %u printable ASCII characters",
                          DGRAFT_PROGRAM_NAME_BYTES - 1);
}

enum dgraft_status dgraft_program_admit(struct dgraft_fs *fs, const char *directory, const char *name,
                                        struct dgraft_why *why)
{
    struct dgraft_program owner;
    enum dgraft_status status = dgraft_program_check_name(name, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const char *own_name = name != NULL ? name : "";
    status = dgraft_program_read(fs, directory, &owner, why);
    if (status != DGRAFT_OK || owner.name[0] == '\0' || strcmp(owner.name, own_name) == 0) {
        return status;
    }

    if (own_name[0] == '\0') {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             "%.250s belongs to the program \"%s\", and this one has no name", directory, owner.name);
        dgraft_why_remedy(why, "; nothing was changed; ",
                          "check the name of the directory, or set the option `program`");
    } else {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN, "%.250s belongs to the program \"%s\", not to \"%s\"",
                             directory, owner.name, own_name);
        dgraft_why_remedy(why, "; nothing was changed; ", "check the name of the directory");
    }
    dgraft_why_place(why, directory, 0, 0);
    return DGRAFT_STATUS_FOREIGN;
}

enum dgraft_status dgraft_program_claim(struct dgraft_fs *fs, const char *directory, const char *name,
                                        struct dgraft_why *why)
{
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    struct dgraft_program owner;
    if (name == NULL) {
        name = "";
    }
    const enum dgraft_status status = dgraft_program_read(fs, directory, &owner, why);
    if (status != DGRAFT_OK || owner.name[0] != '\0' || (owner.marked && name[0] == '\0')) {
        return status;
    }
    const struct iovec marker = {bytes, dgraft_program_encode(name, bytes)};
    return write_marker_file(fs, directory, DGRAFT_PROGRAM_FILE, marker, why);
}

/* Writes a draft, and renames it. */
static enum dgraft_status replace_marker_file(struct dgraft_fs *fs, const char *directory, const char *draft_name,
                                              const char *name, struct iovec marker, struct dgraft_why *why)
{
    char draft[PATH_MAX];
    char path[PATH_MAX];
    const enum dgraft_status status = write_marker_file(fs, directory, draft_name, marker, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    (void)snprintf(draft, sizeof draft, "%s/%s", directory, draft_name);
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    int result = fs->ops->rename(fs, draft, path);
    if (result >= 0) {
        result = fs->ops->sync_directory(fs, directory);
    }
    return result < 0 ? fail_io("write", path, -result, why) : DGRAFT_OK;
}

/* Fills in the numbers of `marker`, which has its kind and disk id. */
static enum dgraft_status read_marker(struct dgraft_fs *fs, const char *directory, struct marker *marker,
                                      struct dgraft_why *why)
{
    struct marker_bytes file;
    const enum dgraft_status status = read_marker_file(fs, directory, formats[marker->kind].name, &file, why);
    *marker = dgraft_marker_decode(marker->kind, marker->disk_id, file.bytes, file.size);
    marker->damaged = marker->damaged && file.exists;
    return status;
}

static enum dgraft_status write_marker(struct dgraft_fs *fs, const char *directory, struct marker marker,
                                       struct dgraft_why *why)
{
    const struct marker_format *format = &formats[marker.kind];
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    const struct iovec content = {bytes, dgraft_marker_encode(&marker, bytes)};
    return format->draft != NULL ? replace_marker_file(fs, directory, format->draft, format->name, content, why)
                                 : write_marker_file(fs, directory, format->name, content, why);
}

/* A file that is written in place is empty at first. */
const char *dgraft_marker_find_damaged(struct dgraft_fs *fs, const char *directory)
{
    struct marker_bytes file;
    for (enum marker_kind kind = 0; kind < MARKER_KINDS; kind++) {
        if (kind != MARKER_SUSPECT && read_marker_file(fs, directory, formats[kind].name, &file, NULL) == DGRAFT_OK &&
            file.exists && (file.size > 0 || formats[kind].draft != NULL) &&
            dgraft_marker_decode(kind, 0, file.bytes, file.size).damaged) {
            return formats[kind].name;
        }
    }

    return read_marker_file(fs, directory, DGRAFT_PROGRAM_FILE, &file, NULL) == DGRAFT_OK && file.size > 0 &&
                   !dgraft_program_decode(file.bytes, file.size).marked
               ? DGRAFT_PROGRAM_FILE
               : NULL;
}

enum dgraft_status dgraft_marker_read_hash(struct dgraft_fs *fs, const char *directory, enum marker_kind kind,
                                           uint64_t disk_id, uint64_t *hash, struct dgraft_why *why)
{
    struct marker marker = {.kind = kind, .disk_id = disk_id};
    const enum dgraft_status status = read_marker(fs, directory, &marker, why);
    *hash = marker.numbers[0];
    return status;
}

enum dgraft_status dgraft_marker_save_hash(struct dgraft_fs *fs, const char *directory, enum marker_kind kind,
                                           uint64_t disk_id, uint64_t hash, struct dgraft_why *why)
{
    struct marker saved = {.kind = kind, .disk_id = disk_id};
    if (hash == 0 || (read_marker(fs, directory, &saved, NULL) == DGRAFT_OK && saved.numbers[0] == hash)) {
        return DGRAFT_OK;
    }
    return write_marker(fs, directory, (struct marker){.kind = kind, .disk_id = disk_id, .numbers = {hash}}, why);
}

enum dgraft_status dgraft_origin_read(struct dgraft_fs *fs, const char *directory, uint64_t *fingerprint,
                                      struct dgraft_why *why)
{
    return dgraft_marker_read_hash(fs, directory, MARKER_ORIGIN, 0, fingerprint, why);
}

enum dgraft_status dgraft_extras_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                      struct snapshot_extras *extras, struct dgraft_why *why)
{
    struct marker marker = {.kind = MARKER_EXTRAS, .disk_id = disk_id};
    const enum dgraft_status status = read_marker(fs, directory, &marker, why);
    *extras = (struct snapshot_extras){.removed = marker.numbers[0],
                                       .saved = {.index = marker.numbers[1], .value = marker.numbers[2]}};
    return status;
}

enum dgraft_status dgraft_extras_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                       const struct snapshot_extras *extras, struct dgraft_why *why)
{
    const struct marker marker = {.kind = MARKER_EXTRAS,
                                  .disk_id = disk_id,
                                  .numbers = {extras->removed, extras->saved.index, extras->saved.value}};
    return write_marker(fs, directory, marker, why);
}

enum dgraft_status dgraft_suspects_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                        struct suspect_snapshots *suspects, struct dgraft_why *why)
{
    struct marker marker = {.kind = MARKER_SUSPECT, .disk_id = disk_id};
    const enum dgraft_status status = read_marker(fs, directory, &marker, why);
    *suspects = (struct suspect_snapshots){marker.numbers[0], marker.numbers[1]};
    return marker.damaged
               ? dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.250s/" DGRAFT_SUSPECT_FILE " is damaged", directory)
               : status;
}

enum dgraft_status dgraft_suspects_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                         const struct suspect_snapshots *suspects, struct dgraft_why *why)
{
    const struct marker marker = {
        .kind = MARKER_SUSPECT, .disk_id = disk_id, .numbers = {suspects->first, suspects->last}};
    return write_marker(fs, directory, marker, why);
}

enum dgraft_status dgraft_loss_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                    struct loss_markers *markers, struct dgraft_why *why)
{
    struct marker_bytes lost;
    struct marker_bytes unsaved = {.exists = false};
    struct marker_bytes empty = {.exists = false};
    struct marker rebuilt = {.kind = MARKER_REBUILT, .disk_id = disk_id};
    enum dgraft_status status = read_marker_file(fs, directory, DGRAFT_LOST_FILE, &lost, why);
    if (status == DGRAFT_OK) {
        status = read_marker(fs, directory, &rebuilt, why);
    }
    if (status == DGRAFT_OK) {
        status = read_marker_file(fs, directory, DGRAFT_UNSAVED_FILE, &unsaved, why);
    }
    if (status == DGRAFT_OK) {
        status = read_marker_file(fs, directory, DGRAFT_EMPTY_FILE, &empty, why);
    }

    *markers = (struct loss_markers){.lost = lost.exists,
                                     .rebuilt = {rebuilt.numbers[0], rebuilt.numbers[1]},
                                     .damaged = rebuilt.damaged,
                                     .initial_state = empty.exists     ? INITIAL_STATE_EMPTY
                                                      : unsaved.exists ? INITIAL_STATE_UNSAVED
                                                                       : INITIAL_STATE_UNKNOWN};
    return status;
}

enum dgraft_status dgraft_rebuilt_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                        struct rebuilt_state rebuilt)
{
    const struct marker marker = {
        .kind = MARKER_REBUILT, .disk_id = disk_id, .numbers = {rebuilt.invalid_through, rebuilt.stamp}};
    return write_marker(fs, directory, marker, NULL);
}

/* A file that exists is not made again, because a crash in between would leave none. */
static enum dgraft_status write_empty(struct dgraft_fs *fs, const char *directory, const char *name,
                                      struct dgraft_why *why)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_CREATE);
    const int result = file == -EEXIST ? fs->ops->sync_directory(fs, directory)
                                       : fill_file(fs, directory, file, (struct iovec){.iov_len = 0});
    return result < 0 ? fail_io("write", path, -result, why) : DGRAFT_OK;
}

enum dgraft_status dgraft_loss_mark(struct dgraft_fs *fs, const char *directory, struct dgraft_why *why)
{
    return write_empty(fs, directory, DGRAFT_LOST_FILE, why);
}

enum dgraft_status dgraft_initial_state_mark(struct dgraft_fs *fs, const char *directory,
                                             enum initial_state initial_state, struct dgraft_why *why)
{
    return write_empty(fs, directory, initial_state == INITIAL_STATE_EMPTY ? DGRAFT_EMPTY_FILE : DGRAFT_UNSAVED_FILE,
                       why);
}

void dgraft_loss_unmark(struct dgraft_fs *fs, const char *directory)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_LOST_FILE, directory);
    (void)fs->ops->unlink(fs, path);
}
