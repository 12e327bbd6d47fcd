/* What becomes of the snapshots before the newest. They are deleted, unless the newest is suspect: then one of them may
 * be the only right state, so they are set aside. */
#include "storage_private.h"

#include <errno.h>
#include <string.h>

enum { ASIDE_MAX = 1000, OLDER_MAX = 16 };

/* A file that cannot be read is kept, too. The first one is kept even if it is suspect, because its state may be from
 * just before the fault. */
static bool may_replace(struct dgraft_disk *disk, const char *name, bool is_first)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_snapshot_header header;
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, block, sizeof block, 0);
    dgraft_disk_close(disk, file);
    if (got < 0 || is_first) {
        return file == -ENOENT;
    }
    dgraft_snapshot_decode(block, (size_t)got, &header);
    return header.refusal == DGRAFT_ACCEPT && header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT;
}

int dgraft_snapshot_set_aside(struct dgraft_disk *disk, struct dgraft_position position,
                              char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    char aside[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(position, name);
    for (unsigned number = 1; number <= ASIDE_MAX; number++) {
        dgraft_aside_name(number, aside);
        if (may_replace(disk, aside, number == 1)) {
            const int result = dgraft_disk_rename(disk, name, aside);
            if (result >= 0) {
                (void)dgraft_disk_sync_directory(disk); /* a start repeats a rename that was lost */
                memcpy(name, aside, sizeof aside);
            }
            return result;
        }
    }
    return -EEXIST;
}

static int find_oldest(void *context, const char *name)
{
    struct dgraft_position *oldest = context;
    const struct dgraft_position position = dgraft_snapshot_named(name);
    if (position.index != 0 && position.index < oldest->index) {
        *oldest = position;
    }
    return 0;
}

void dgraft_snapshots_clear_older(struct dgraft_disk *disk, const struct dgraft_snapshot_header *newest)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    for (int i = 0; i < OLDER_MAX; i++) {
        struct dgraft_position oldest = newest->snapshot.position; /* a newer one is damaged */
        if (dgraft_disk_list(disk, find_oldest, &oldest) < 0 || oldest.index == newest->snapshot.position.index) {
            return;
        }
        dgraft_snapshot_name(oldest, name);
        const int result = newest->chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT
                               ? dgraft_snapshot_set_aside(disk, oldest, name)
                               : dgraft_disk_unlink(disk, name);
        if (result < 0) {
            return;
        }
    }
}
