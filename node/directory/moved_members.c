/* Reads and writes the file with changed addresses of members (moved_members.h). */
#include "moved_members.h"

#include "node/state/file_read.h"
#include "node/state/snapshot_state.h"
#include "only_voter.h"
#include "storage/names/file_names.h"
#include "wire/advice/words.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/draft_file.h"
#include "wire/posix/file_errors.h"
#include "wire/posix/write_all.h"

#include <dgraft/node.h>
#include <dgraft/record.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD_BYTES 24u
#define FILE_BYTES (HEAD_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX)

static const uint8_t magic[4] = {'d', 'g', 'm', 'v'};

static size_t encode_moved(dgraft_index index, const struct dgraft_members *in_log, const struct dgraft_members *moved,
                           uint8_t out[FILE_BYTES])
{
    const size_t size = HEAD_BYTES + dgraft_membership_encode(moved, out + HEAD_BYTES);
    memcpy(out, magic, sizeof magic);
    dgraft_put_u64(out + 8, index);
    dgraft_put_u32(out + 16, dgraft_members_checksum(in_log));
    dgraft_put_u32(out + 20, 0);
    dgraft_put_u32(out + 4, dgraft_crc32c(0, out + 8, size - 8));
    return size;
}

static enum dgraft_status report_unreadable(const char *path, int error, struct dgraft_why *why)
{
    const struct file_error meaning = file_error_of(error, "start the node again when the file can be read");
    (void)dgraft_why_set(why, meaning.status, "cannot read %.250s, which holds new addresses of members: %s", path,
                         dgraft_errno_text(error));
    dgraft_why_remedy(why, "; ",
                      meaning.status == DGRAFT_STATUS_READ_ONLY
                          ? "give this file to the user that runs the node, then start it again"
                          : meaning.remedy);
    return meaning.status;
}

static bool is_intact(const uint8_t *bytes, size_t size)
{
    return size > HEAD_BYTES && memcmp(bytes, magic, sizeof magic) == 0 &&
           dgraft_get_u32(bytes + 4) == dgraft_crc32c(0, bytes + 8, size - 8);
}

static int64_t read_moved(struct dgraft_fs *fs, const char *directory, char path[PATH_MAX], uint8_t bytes[FILE_BYTES])
{
    (void)snprintf(path, PATH_MAX, "%s/" DGRAFT_MOVED_FILE, directory);
    return dgraft_file_read(fs, path, bytes, FILE_BYTES, 0);
}

bool dgraft_moved_is_damaged(struct dgraft_fs *fs, const char *directory)
{
    char path[PATH_MAX];
    uint8_t bytes[FILE_BYTES];
    const int64_t got = read_moved(fs, directory, path, bytes);
    return got >= 0 && !is_intact(bytes, (size_t)got);
}

enum dgraft_status dgraft_moved_members(struct dgraft_fs *fs, const char *directory, dgraft_index index,
                                        struct dgraft_members *members, bool *in_force, struct dgraft_why *why)
{
    char path[PATH_MAX];
    uint8_t bytes[FILE_BYTES];
    struct dgraft_members moved;

    *in_force = false;
    const int64_t got = members->count > 0 ? read_moved(fs, directory, path, bytes) : 0;
    if (got < 0 && got != -ENOENT) {
        return report_unreadable(path, (int)-got, why);
    }

    const size_t size = got < 0 ? 0 : (size_t)got;
    if (!is_intact(bytes, size) || dgraft_get_u64(bytes + 8) != index ||
        dgraft_get_u32(bytes + 16) != dgraft_members_checksum(members) ||
        dgraft_membership_decode(bytes + HEAD_BYTES, size - HEAD_BYTES, &moved) != DGRAFT_ACCEPT) {
        return DGRAFT_OK;
    }

    *members = moved;
    *in_force = true;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_newest_members(struct dgraft_storage *storage, struct dgraft_members *members,
                                         dgraft_index *index, struct dgraft_why *why)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8];
    uint32_t count = 0;
    size_t used = 0;
    struct dgraft_record record;
    struct dgraft_found found;

    dgraft_storage_found(storage, &found);
    *members = (struct dgraft_members){.count = 0};
    enum dgraft_status status = dgraft_snapshot_members_read(storage, members, index, why);
    if (status != DGRAFT_OK || found.membership_index <= *index) {
        return status;
    }

    *index = found.membership_index;
    status = dgraft_storage_read(storage, *index, *index, bytes, sizeof bytes, &count, &used, why);
    if (status == DGRAFT_OK &&
        (dgraft_record_decode(bytes, used, &record, NULL) != DGRAFT_ACCEPT ||
         dgraft_membership_decode(record.payload, record.entry.payload_bytes, members) != DGRAFT_ACCEPT)) {
        members->count = 0; /* opening the directory will say what is wrong */
    }
    return status;
}

/* Gives a new file the owner, the group and the mode of `state`: the node often runs as another user than this program,
 * and must be able to read it. If this user may set neither owner nor group, the mode may still allow that. */
static bool copy_access(const char *directory, int file)
{
    char path[PATH_MAX];
    struct stat state;
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_STATE_FILE, directory);
    return dgraft_draft_copy_access(file, path) ||
           (errno == EPERM && stat(path, &state) == 0 && fchmod(file, state.st_mode & 0777) == 0);
}

/* Returns 0 or a negative errno. `fs` has the operating system's files. */
static int write_file(struct dgraft_fs *fs, const char *directory, const uint8_t *bytes, size_t size)
{
    char path[PATH_MAX];
    char draft[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_MOVED_FILE, directory);
    (void)snprintf(draft, sizeof draft, "%s/" DGRAFT_MOVED_DRAFT, directory);
    (void)fs->ops->unlink(fs, draft);
    const int file = fs->ops->open(fs, draft, DGRAFT_FS_CREATE);
    if (file < 0) {
        return file;
    }

    int result = 0;
    if (!copy_access(directory, file) || !dgraft_write_all(file, bytes, size) ||
        dgraft_draft_publish(file, draft, path) != DRAFT_PUBLISHED) {
        result = -errno;
        (void)fs->ops->unlink(fs, draft);
    }

    (void)fs->ops->close(fs, file);
    return result;
}

static bool same_address(const struct dgraft_member *a, const struct dgraft_member *b)
{
    return strcmp(a->address, b->address) == 0;
}

/* Sets the addresses of `asked` in `members`. Returns OK or CONFIG. */
static enum dgraft_status put_addresses(const char *directory, const struct dgraft_members *asked,
                                        struct dgraft_members *members, struct dgraft_why *why)
{
    for (uint32_t i = 0; i < asked->count; i++) {
        const struct dgraft_member *to = &asked->items[i];
        uint32_t at = 0;
        while (at < members->count && members->items[at].id != to->id) {
            at++;
        }
        if (at == members->count) {
            return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%s: node %u is not a member", directory, to->id);
        }
        memcpy(members->items[at].address, to->address, sizeof to->address);
    }

    for (uint32_t i = 0; i < members->count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            if (same_address(&members->items[i], &members->items[j])) {
                return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%s: nodes %u and %u would both be at %s", directory,
                                      members->items[j].id, members->items[i].id, members->items[i].address);
            }
        }
    }
    return DGRAFT_OK;
}

/* Reads the members without opening the storage, which could write to the log: the node must still be able to write
 * there if another user runs it. */
static enum dgraft_status read_stored_members(struct dgraft_fs *fs, const char *directory,
                                              struct dgraft_members *members, dgraft_index *index,
                                              struct dgraft_why *why)
{
    struct dgraft_inspect_summary summary;
    const enum dgraft_status status = dgraft_directory_members(fs, directory, &summary, members, index, why);
    if (status == DGRAFT_OK && summary.running) {
        return dgraft_why_set(why, DGRAFT_STATUS_LOCKED,
                              "%.300s is open already, here or in another process; stop that process first", directory);
    }
    if (status == DGRAFT_OK && summary.refused) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                              "%.300s is damaged, and its node does not start; %s says more", directory,
                              dgraft_words()->inspect);
    }
    return status;
}

static enum dgraft_status move_members(struct dgraft_fs *fs, const char *directory, const struct dgraft_members *asked,
                                       struct dgraft_members *members, struct dgraft_why *why)
{
    uint8_t bytes[FILE_BYTES];
    dgraft_index index = 0;
    bool moved;
    struct dgraft_members in_log;
    enum dgraft_status status = read_stored_members(fs, directory, &in_log, &index, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (in_log.count == 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "%s names no members yet: its node learns of them from the leader", directory);
    }

    *members = in_log;
    status = dgraft_moved_members(fs, directory, index, members, &moved, why); /* which were changed earlier */
    if (status == DGRAFT_OK) {
        status = put_addresses(directory, asked, members, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    const int result = write_file(fs, directory, bytes, encode_moved(index, &in_log, members, bytes));
    return result < 0 ? dgraft_why_set(why, file_error_status(-result), "%s/moved cannot be written: %s", directory,
                                       dgraft_errno_text(-result))
                      : DGRAFT_OK;
}

enum dgraft_status dgraft_node_move(const char *directory, const char *addresses, struct dgraft_members *members,
                                    struct dgraft_why *why)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    struct dgraft_members asked;
    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    const enum dgraft_status status = dgraft_members_parse(addresses, &asked, why->text, sizeof why->text);
    return status == DGRAFT_OK ? move_members(fs, directory, &asked, members, why) : status;
}
