/* What the act "life" adds to a host's system: directories, a time of day, and a disk that fills up (sim_life.h). */
#include "storage/names/file_names.h"
#include "tests/protocol/sim/feed/sim_feed.h"
#include "wire/posix/min_max.h"

#include <string.h>

static uint64_t read_wall_clock(void *context)
{
    const struct sim_life_member *member = context;
    return member->is_restoring ? member->restore_wall_ns : sim_life_wall_ns(member, sim_host_clock_ns(context));
}

static int remove_directory(void *context, const char *path)
{
    return dgraft_sim_disk_remove_directory(&((struct sim_life_member *)context)->disk->fs, path);
}

/* One process runs at a time. */
static int lock_directory(void *context, const char *path)
{
    struct dgraft_fs *fs = &((struct sim_life_member *)context)->disk->fs;
    return fs->ops->open(fs, path, DGRAFT_FS_READ);
}

static void adjust_driver(void *context, struct dgraft_driver_options *options)
{
    const struct sim_life_world *world = ((struct sim_life_member *)context)->world;
    const uint64_t every = world->plan.snapshot_every;
    sim_host_adjust_driver(context, options, every);
    options->snapshot_long_tail_bytes = every % 4 == 0 ? 128 * every : 0;
    if (world->feed != NULL && options->machine.feed != NULL) {
        options->machine.feed->bytes_max = world->feed->ring_bytes;
        options->core.entry_bytes_max = FEED_EVENTS_PAGE_BYTES; /* it also limits the size of answers */
    }
}

static struct sim_life_member *owner_of(struct dgraft_fs *fs)
{
    return ((struct sim_disk *)(void *)fs)->context;
}

void sim_life_measure(struct sim_life_member *member)
{
    if (member->disk_bytes == UINT64_MAX) {
        member->disk->free_bytes = UINT64_MAX;
        return;
    }
    member->had_disk_limit = true;
    const uint64_t used = dgraft_sim_disk_used_bytes(member->disk);
    member->disk->free_bytes = dgraft_sub_or_zero(member->disk_bytes, used);
}

static int64_t read_free_bytes(struct dgraft_fs *fs, int file)
{
    struct sim_life_member *member = owner_of(fs);
    (void)file;
    sim_life_measure(member);
    return member->disk_bytes == UINT64_MAX ? INT64_C(1) << 40 : (int64_t)member->disk->free_bytes;
}

static int remove_file(struct dgraft_fs *fs, const char *path)
{
    const struct sim_life_member *member = owner_of(fs);
    const bool is_kept = strstr(path, "/" DGRAFT_KEPT_FOLDER "/log-") != NULL;
    if (is_kept && !member->had_disk_limit) {
        sim_life_fail(member, "I-HISTORY", "removes %s before its time", path);
    }
    return member->remove_file(fs, path);
}

bool sim_life_mount(struct sim_life_member *member, struct sim_disk *disk)
{
    if (disk == NULL) {
        return sim_check_fail(&member->world->run->check, "out of memory");
    }

    dgraft_sim_disk_close(member->disk);
    member->disk = disk;
    member->disk_bytes = UINT64_MAX;
    member->disk_ops = *disk->fs.ops;
    if (disk->fs.ops->unlink != remove_file) { /* a copy of a disk has the functions of its member */
        member->remove_file = disk->fs.ops->unlink;
    }
    member->disk_ops.unlink = remove_file;
    member->disk_ops.free_bytes = read_free_bytes;
    member->disk_ops.describe = dgraft_sim_disk_describe;
    disk->fs.ops = &member->disk_ops;
    disk->context = member;
    disk->crash_in = 0;
    disk->rates = member->world->plan.disk;

    sim_host_mount(&member->host, disk);
    member->host.system.wall_ns = read_wall_clock;
    member->host.system.remove_directory = remove_directory;
    member->host.system.lock_directory = lock_directory;
    member->host.system.adjust_driver = adjust_driver;
    sim_life_measure(member);
    return true;
}
