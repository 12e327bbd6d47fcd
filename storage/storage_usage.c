/* Measures the directory for monitoring. It uses only what stays the same while the storage is open. */
#include "storage/room/space_rules.h"
#include "storage_private.h"

#include <stdio.h>

struct measuring {
    struct dgraft_disk *disk;
    struct dgraft_storage_usage *usage;
    dgraft_index snapshot; /* the newest that was seen */
};

static int add_file(void *context, const char *name)
{
    struct measuring *measuring = context;
    struct dgraft_fs *fs = measuring->disk->fs;
    struct dgraft_fs_stat facts;
    char path[DGRAFT_DISK_PATH_BYTES];

    (void)snprintf(path, sizeof path, "%s/%s", measuring->disk->place, name);
    if (fs->ops->describe(fs, path, &facts) < 0) {
        return 0; /* it was deleted or renamed meanwhile */
    }

    measuring->usage->used_bytes += facts.allocated_bytes;
    const dgraft_index snapshot = dgraft_snapshot_named(name).index;
    if (snapshot > measuring->snapshot) {
        measuring->snapshot = snapshot;
        measuring->usage->snapshot_wall_ns = facts.modified_wall_ns;
    }
    return 0;
}

void dgraft_storage_get_usage(struct dgraft_storage *storage, struct dgraft_storage_usage *usage)
{
    struct dgraft_fs *fs = storage->disk.fs;
    struct measuring measuring = {.disk = &storage->disk, .usage = usage};
    const struct free_space space = dgraft_space_of(storage);
    *usage = (struct dgraft_storage_usage){.free_bytes = space.bytes};

    const bool is_listed =
        fs->ops->describe != NULL && fs->ops->list(fs, storage->disk.place, add_file, &measuring) == 0;
    usage->known = is_listed && space.is_known;
}
