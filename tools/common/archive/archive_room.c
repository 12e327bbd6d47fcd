/* Decides how much of its volume an archive may take (archive_writer.h). */
#include "archive_writer.h"

#include "storage/room/space_rules.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

/* A member needs room for its log, and for two snapshots. The archive leaves that, or a part of a small volume. */
#define MEMBER_LOG_BYTES (UINT64_C(256) << 20)
#define RESERVE_PART     10u

/* The same for inodes. The least number is above that at which a member begins to save them. */
#define MEMBER_INODES     4096u
#define MEMBER_INODES_MIN (SPACE_INODES_RESERVED * 3 / 2)

uint64_t archive_room_bytes(struct dgraft_fs *fs, int file, uint64_t backup_bytes, enum archive_reserve reserve)
{
    const struct volume_inodes inodes = space_count_inodes(fs, file);
    if (inodes.free <=
        dgraft_max(dgraft_min(MEMBER_INODES, inodes.total / RESERVE_PART), MEMBER_INODES_MIN) / reserve) {
        return 0;
    }

    const int64_t free_bytes = fs->ops->free_bytes != NULL ? fs->ops->free_bytes(fs, file) : -1;
    const int64_t volume_bytes = fs->ops->volume_bytes != NULL ? fs->ops->volume_bytes(fs, file) : -1;
    if (free_bytes < 0 || volume_bytes <= 0) {
        return UINT64_MAX;
    }

    const uint64_t whole = dgraft_min(MEMBER_LOG_BYTES + 2 * backup_bytes, (uint64_t)volume_bytes / RESERVE_PART);
    return dgraft_sub_or_zero((uint64_t)free_bytes, whole / reserve);
}

bool archive_writer_has_expired(const struct archive_writer *writer)
{
    const uint64_t run_ns = archive_run_ns(writer->system, writer->run_offset_ns);
    return writer->grown_run_ns != 0 && dgraft_sub_or_zero(run_ns, writer->grown_run_ns) >= writer->keep_ns;
}

enum archive_reserve archive_writer_reserve(const struct archive_writer *writer)
{
    const bool has_complete = writer->newest.is_complete || open_folder_is_open(&writer->older);
    return !has_complete && archive_writer_has_expired(writer) ? ARCHIVE_RESERVE_HALF : ARCHIVE_RESERVE_WHOLE;
}

/* Returns whether the newest folder is complete, and the only one. */
static bool is_sole_folder(const struct archive_writer *writer)
{
    struct archive_list list = {.count = 0};
    const bool is_sole = writer->newest.is_complete &&
                         dgraft_archive_list(writer->system->fs, writer->root, &list, NULL) == DGRAFT_OK &&
                         list.count == 1;
    free(list.names);
    return is_sole;
}

/* A sole folder leaves room for the next backup, without which it could never expire. */
enum dgraft_status archive_check_room(const struct archive_writer *writer, uint64_t bytes, struct dgraft_why *why)
{
    const uint64_t room_bytes =
        archive_room_bytes(writer->system->fs, writer->lock, writer->backup_bytes, archive_writer_reserve(writer));
    if (bytes > room_bytes || (bytes + writer->backup_bytes > room_bytes && is_sole_folder(writer))) {
        return dgraft_why_set(why, DGRAFT_STATUS_FULL,
                              "the volume of %.300s is almost full, or out of inodes; free some, as by moving an "
                              "earlier cluster's folders away%s",
                              writer->root,
                              archive_writer_has_expired(writer) ? "" : ", or shorten --keep and --backup-every");
    }
    return DGRAFT_OK;
}
