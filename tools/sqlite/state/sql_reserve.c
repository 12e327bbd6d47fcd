#include "sql_reserve.h"

#include "sql_block.h"
#include "sql_directory.h"
#include "wire/posix/min_max.h"
#include "wire/posix/volume_size.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define COMMITS_BYTES (UINT64_C(2) << 20)
#define STARTS_BYTES  (UINT64_C(2) << 20)
#define START_BYTES   (UINT64_C(192) << 10) /* for a small segment and some marker files */
#define STEP_BYTES    (UINT64_C(64) << 10)

static uint64_t checkpoint_bytes(uint64_t database_bytes)
{
    return (4 * (uint64_t)sql_block_count(database_bytes) / STEP_BYTES + 2) * STEP_BYTES;
}

uint64_t sql_reserve_bytes(uint64_t database_bytes)
{
    return COMMITS_BYTES + STARTS_BYTES + checkpoint_bytes(database_bytes);
}

/* Frees up to `bytes`, but none of the first `kept`, and returns how many. Needs the lock. */
static uint64_t spend(struct sql_reserve *reserve, uint64_t bytes, uint64_t kept)
{
    const uint64_t freed = dgraft_min(bytes, dgraft_sub_or_zero(reserve->size, kept));
    if (freed == 0 || ftruncate(reserve->file, (off_t)(reserve->size - freed)) != 0) {
        return 0;
    }
    reserve->size -= freed;
    return freed;
}

/* Lends up to `bytes`, and nothing unless it has `least`. */
static bool lend(struct sql_reserve *reserve, uint64_t least, uint64_t bytes, uint64_t kept)
{
    (void)pthread_mutex_lock(&reserve->lock);
    const uint64_t freed = reserve->size >= kept + least ? spend(reserve, bytes, kept) : 0;
    reserve->lent += freed;
    (void)pthread_mutex_unlock(&reserve->lock);
    return freed > 0;
}

bool sql_reserve_lend_to_commit(struct sql_reserve *reserve, uint64_t database_bytes)
{
    return lend(reserve, 0, COMMITS_BYTES, sql_reserve_bytes(database_bytes) - COMMITS_BYTES);
}

/* A part would be of no use, and another program might take it. */
bool sql_reserve_lend_to_log(struct sql_reserve *reserve, uint64_t database_bytes, uint64_t bytes)
{
    const uint64_t kept = checkpoint_bytes(database_bytes) + STARTS_BYTES / 2;
    const uint64_t wanted = bytes + STEP_BYTES; /* the file system needs some, too */
    return lend(reserve, wanted, wanted, kept);
}

bool sql_reserve_lend_to_checkpoint(struct sql_reserve *reserve, uint64_t database_bytes)
{
    return lend(reserve, 0, checkpoint_bytes(database_bytes), 0);
}

/* Another program may take what is lent, so a start gets little at first. */
bool sql_reserve_lend_to_start(struct sql_reserve *reserve, unsigned attempt)
{
    return sql_reserve_free_bytes(reserve) < SQL_MARGIN_BYTES && lend(reserve, 0, START_BYTES << attempt, 0);
}

uint64_t sql_reserve_free_bytes(const struct sql_reserve *reserve)
{
    struct statvfs facts;
    return fstatvfs(reserve->file, &facts) == 0 && facts.f_blocks != 0 ? (uint64_t)facts.f_bavail * facts.f_frsize
                                                                       : UINT64_MAX;
}

/* A quota shows only when the allocation fails. */
static int allocate(struct sql_reserve *reserve, uint64_t bytes)
{
    const int error = bytes > 0 ? sql_allocate(reserve->file, reserve->size, bytes) : 0;
    if (error == 0) {
        reserve->size += bytes;
    } else {
        (void)!ftruncate(reserve->file, (off_t)reserve->size);
    }
    return sql_is_full(error) ? error : 0;
}

static void take_back(struct sql_reserve *reserve)
{
    const uint64_t bytes = reserve->lent > 0 ? dgraft_min(reserve->lent, sql_reserve_free_bytes(reserve)) : 0;
    if (allocate(reserve, bytes) == 0) {
        reserve->lent -= bytes;
    }
}

int sql_reserve_refill(struct sql_reserve *reserve, uint64_t database_bytes)
{
    const uint64_t size = sql_reserve_bytes(database_bytes);
    int error = 0;
    (void)pthread_mutex_lock(&reserve->lock);
    take_back(reserve);
    if (reserve->size >= size) {
        reserve->lent = 0;
        (void)spend(reserve, UINT64_MAX, size + STEP_BYTES);
    } else if (reserve->file >= 0) {
        const uint64_t missing = size - reserve->size;
        error = sql_reserve_free_bytes(reserve) >= missing + SQL_MARGIN_BYTES ? allocate(reserve, missing) : ENOSPC;
    }
    (void)pthread_mutex_unlock(&reserve->lock);
    return error;
}

int sql_reserve_check(struct sql_reserve *reserve, uint64_t database_bytes, uint64_t bytes)
{
    const int error = sql_reserve_refill(reserve, database_bytes);
    const bool leaves_margin = sql_reserve_free_bytes(reserve) >= bytes + SQL_MARGIN_BYTES &&
                               dgraft_volume_inodes(reserve->file).free >= SQL_MARGIN_INODES;
    return error == 0 && !leaves_margin ? ENOSPC : error;
}

void sql_reserve_open(struct sql_reserve *reserve, const char *directory, uint64_t database_bytes)
{
    char path[PATH_MAX];
    (void)sql_directory_path(directory, SQL_RESERVE_NAME, path);
    *reserve = (struct sql_reserve){.lock = PTHREAD_MUTEX_INITIALIZER,
                                    .file = sql_above_stdio(open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600))};
    const off_t size = lseek(reserve->file, 0, SEEK_END);
    reserve->size = size > 0 ? (uint64_t)size : 0;
    (void)sql_reserve_refill(reserve, database_bytes);
}

void sql_reserve_close(struct sql_reserve *reserve)
{
    (void)pthread_mutex_lock(&reserve->lock);
    take_back(reserve);
    (void)close(reserve->file);
    reserve->file = -1;
    reserve->size = 0;
    (void)pthread_mutex_unlock(&reserve->lock);
}
