/* What becomes of the snapshots before the newest. They are deleted, unless the newest is suspect: then one of them may
 * be the only right state, so they are set aside. */
#include "storage/recovery/recovery.h"
#include "storage/storage_private.h"

#include <errno.h>
#include <stdio.h>

enum { OLDER_MAX = 16 };

/* In the order of their worth. */
enum condition { MISSING, DAMAGED, SUSPECT, TRUSTED };

enum name_use { NAME_FREE, NAME_TAKEN };

/* Reads only the header, because other jobs wait meanwhile. Returns the file's condition, or a negative errno. */
static int examine(struct dgraft_disk *disk, const char *name, dgraft_index *index)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_snapshot_header header;
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, block, sizeof block, 0);

    dgraft_disk_close(disk, file);
    if (got < 0) {
        return file == -ENOENT ? MISSING : (int)got;
    }

    dgraft_snapshot_decode(block, (size_t)got, &header);
    if (header.refusal != DGRAFT_ACCEPT) {
        return DAMAGED;
    }

    *index = header.snapshot.position.index;
    return header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT ? SUSPECT : TRUSTED;
}

/* Chooses one of three names, so that the files take a bounded space. The first file is never replaced, and the others
 * only by a better one, or an equally good one that is newer. Returns an enum name_use, or an error of
 * dgraft_snapshot_set_aside. */
static int choose_name(struct dgraft_disk *disk, const char *name, const char **aside)
{
    dgraft_index index = 0;
    dgraft_index held_index = 0;
    *aside = DGRAFT_ASIDE_FIRST_FILE;
    if (examine(disk, *aside, &index) == MISSING) {
        return NAME_FREE;
    }

    const int condition = examine(disk, name, &index);
    if (condition <= MISSING) {
        return condition == MISSING ? -ENOENT : condition;
    }

    *aside = condition == TRUSTED ? DGRAFT_ASIDE_TRUSTED_FILE : DGRAFT_ASIDE_LAST_FILE;
    const int held = examine(disk, *aside, &held_index); /* version 0.3.0 may have left a right aside.last */
    if (held <= MISSING) {
        return held == MISSING ? NAME_FREE : held;
    }
    return condition > held || (condition == held && index >= held_index) ? NAME_TAKEN : -EALREADY;
}

bool dgraft_snapshot_would_overwrite(struct dgraft_disk *disk, struct dgraft_position position)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    const char *aside = NULL;
    dgraft_snapshot_name(position, name);
    return choose_name(disk, name, &aside) == NAME_TAKEN;
}

int dgraft_snapshot_set_aside(struct dgraft_disk *disk, struct dgraft_position position, enum dgraft_status verified,
                              char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    const char *aside = NULL;
    dgraft_snapshot_name(position, name);
    int result = choose_name(disk, name, &aside);
    if (result == NAME_TAKEN && verified != DGRAFT_OK) {
        return verified == DGRAFT_STATUS_DAMAGED ? -EALREADY : -EIO;
    }
    if (result >= 0) {
        result = dgraft_disk_rename(disk, name, aside);
    }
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

/* A start may read a whole file at once. */
static int verify_and_set_aside(struct dgraft_disk *disk, struct dgraft_position position,
                                char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_EMPTY};
    struct dgraft_why why;
    const enum dgraft_status verified = dgraft_snapshot_would_overwrite(disk, position)
                                            ? dgraft_snapshot_examine(disk, name, &header, &why)
                                            : DGRAFT_STATUS_BUSY;
    return dgraft_snapshot_set_aside(disk, position, verified, name);
}

void dgraft_snapshots_clear_older(struct dgraft_storage *storage, const struct dgraft_snapshot_header *newest)
{
    struct dgraft_disk *disk = &storage->disk;
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    for (int i = 0; i < OLDER_MAX; i++) {
        struct dgraft_position oldest = newest->snapshot.position; /* a newer one is damaged */
        if (dgraft_disk_list(disk, find_oldest, &oldest) < 0 || oldest.index == newest->snapshot.position.index) {
            return;
        }
        dgraft_snapshot_name(oldest, name);
        int result = -EALREADY;
        if (newest->chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT) {
            result = verify_and_set_aside(disk, oldest, name);
        }
        if (result == -EALREADY) {
            result = dgraft_disk_unlink(disk, name);
        }
        if (result < 0) {
            return;
        }
    }
}
