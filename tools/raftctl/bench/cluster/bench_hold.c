/* Files that can be put on hold (bench_hold.h). */
#include "bench_hold.h"

#include <pthread.h>
#include <stdatomic.h>

static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER; /* locked while `held` */
static atomic_bool held;

static const struct dgraft_fs_ops *wait_for_release(void)
{
    if (atomic_load_explicit(&held, memory_order_relaxed)) {
        (void)pthread_mutex_lock(&gate);
        (void)pthread_mutex_unlock(&gate);
    }
    return dgraft_fs_posix()->ops;
}

static int held_sync(struct dgraft_fs *fs, int file)
{
    return wait_for_release()->sync(fs, file);
}

static int held_unlink(struct dgraft_fs *fs, const char *path)
{
    return wait_for_release()->unlink(fs, path);
}

struct dgraft_fs *bench_hold_files(void)
{
    static struct dgraft_fs_ops ops;
    static struct dgraft_fs files = {.ops = &ops};
    ops = *dgraft_fs_posix()->ops;
    ops.sync = held_sync;
    ops.unlink = held_unlink;
    return &files;
}

void bench_hold_begin(void)
{
    if (!atomic_exchange(&held, true)) {
        (void)pthread_mutex_lock(&gate);
    }
}

void bench_hold_end(void)
{
    if (atomic_exchange(&held, false)) {
        (void)pthread_mutex_unlock(&gate);
    }
}
