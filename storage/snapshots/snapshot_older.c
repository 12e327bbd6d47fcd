/* What becomes of the snapshots before the newest. They are deleted, unless the newest is suspect: then one of them may
 * be the only right state, so they are set aside. */
#include "storage_private.h"

#include <errno.h>
#include <stdio.h>

enum { OLDER_MAX = 16 };

/* Chooses one of three names, so that the files take a bounded space. The first file is never replaced, and a trusted
 * one only by a newer trusted one. Returns 0 or a negative errno. */
static int choose_name(struct dgraft_disk *disk, const char *name, const char **aside)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_snapshot_header header;
    const int first = dgraft_disk_open(disk, DGRAFT_ASIDE_FIRST_FILE, DGRAFT_FS_READ);
    dgraft_disk_close(disk, first);
    if (first == -ENOENT) {
        *aside = DGRAFT_ASIDE_FIRST_FILE;
        return 0;
    }
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, block, sizeof block, 0);
    dgraft_disk_close(disk, file);
    if (got < 0) {
        return (int)got;
    }
    dgraft_snapshot_decode(block, (size_t)got, &header);
    const bool is_trusted = header.refusal == DGRAFT_ACCEPT && header.chunk_bytes != DGRAFT_SNAPSHOT_SUSPECT;
    *aside = is_trusted ? DGRAFT_ASIDE_TRUSTED_FILE : DGRAFT_ASIDE_LAST_FILE;
    return 0;
}

int dgraft_snapshot_set_aside(struct dgraft_disk *disk, struct dgraft_position position,
                              char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    const char *aside = NULL;
    dgraft_snapshot_name(position, name);
    int result = choose_name(disk, name, &aside);
    result = result < 0 ? result : dgraft_disk_rename(disk, name, aside);
    if (result < 0) {
        return result;
    }
    (void)dgraft_disk_sync_directory(disk); /* a start repeats a rename that was lost */
    (void)snprintf(name, DGRAFT_SNAPSHOT_NAME_BYTES, "%s", aside);
    return 0;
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
