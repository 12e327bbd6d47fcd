#include "sql_room.h"

#include "min_max.h"
#include "sql_directory.h"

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

uint64_t sql_room_reserve_bytes(uint64_t database_bytes)
{
    return COMMITS_BYTES + STARTS_BYTES + checkpoint_bytes(database_bytes);
}

/* Frees up to `bytes`, but none of the first `kept`, and returns how many. Needs the lock. */
static uint64_t spend(struct sql_room *room, uint64_t bytes, uint64_t kept)
{
    const uint64_t freed = dgraft_min(bytes, dgraft_sub_or_zero(room->size, kept));
    if (freed == 0 || ftruncate(room->file, (off_t)(room->size - freed)) != 0) {
        return 0;
    }
    room->size -= freed;
    return freed;
}

/* Lends up to `bytes`, and nothing unless it has `least`. */
static bool lend(struct sql_room *room, uint64_t least, uint64_t bytes, uint64_t kept)
{
    (void)pthread_mutex_lock(&room->lock);
    const uint64_t freed = room->size >= kept + least ? spend(room, bytes, kept) : 0;
    room->lent += freed;
    (void)pthread_mutex_unlock(&room->lock);
    return freed > 0;
}

bool sql_room_lend_to_commit(struct sql_room *room, uint64_t database_bytes)
{
    return lend(room, 0, COMMITS_BYTES, sql_room_reserve_bytes(database_bytes) - COMMITS_BYTES);
}

/* A part would be of no use, and another program might take it. */
bool sql_room_lend_to_log(struct sql_room *room, uint64_t database_bytes, uint64_t bytes)
{
    const uint64_t kept = checkpoint_bytes(database_bytes) + STARTS_BYTES / 2;
    const uint64_t wanted = bytes + STEP_BYTES; /* the file system needs some, too */
    return lend(room, wanted, wanted, kept);
}

bool sql_room_lend_to_checkpoint(struct sql_room *room, uint64_t database_bytes)
{
    return lend(room, 0, checkpoint_bytes(database_bytes), 0);
}

/* Another program may take what is lent, so a start gets little at first. */
bool sql_room_lend_to_start(struct sql_room *room, unsigned attempt)
{
    return sql_room_free_bytes(room) < SQL_MARGIN_BYTES && lend(room, 0, START_BYTES << attempt, 0);
}

uint64_t sql_room_free_bytes(const struct sql_room *room)
{
    struct statvfs facts;
    return fstatvfs(room->file, &facts) == 0 && facts.f_blocks != 0 ? (uint64_t)facts.f_bavail * facts.f_frsize
                                                                    : UINT64_MAX;
}

/* A quota shows only when the allocation fails. */
static int allocate(struct sql_room *room, uint64_t bytes)
{
    const int error = bytes > 0 ? posix_fallocate(room->file, (off_t)room->size, (off_t)bytes) : 0;
    if (error == 0) {
        room->size += bytes;
    } else {
        (void)!ftruncate(room->file, (off_t)room->size);
    }
    return sql_is_full(error) ? error : 0;
}

static void take_back(struct sql_room *room)
{
    const uint64_t bytes = room->lent > 0 ? dgraft_min(room->lent, sql_room_free_bytes(room)) : 0;
    if (allocate(room, bytes) == 0) {
        room->lent -= bytes;
    }
}

int sql_room_refill(struct sql_room *room, uint64_t database_bytes)
{
    const uint64_t size = sql_room_reserve_bytes(database_bytes);
    int error = 0;
    (void)pthread_mutex_lock(&room->lock);
    take_back(room);
    if (room->size >= size) {
        room->lent = 0;
        (void)spend(room, UINT64_MAX, size + STEP_BYTES);
    } else if (room->file >= 0) {
        const uint64_t missing = size - room->size;
        error = sql_room_free_bytes(room) >= missing + SQL_MARGIN_BYTES ? allocate(room, missing) : ENOSPC;
    }
    (void)pthread_mutex_unlock(&room->lock);
    return error;
}

int sql_room_check(struct sql_room *room, uint64_t database_bytes, uint64_t bytes)
{
    const int error = sql_room_refill(room, database_bytes);
    return error == 0 && sql_room_free_bytes(room) < bytes + SQL_MARGIN_BYTES ? ENOSPC : error;
}

void sql_room_open(struct sql_room *room, const char *directory, uint64_t database_bytes)
{
    char path[PATH_MAX];
    (void)sql_directory_path(directory, SQL_RESERVE_NAME, path);
    *room = (struct sql_room){.lock = PTHREAD_MUTEX_INITIALIZER,
                              .file = sql_above_stdio(open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600))};
    const off_t size = lseek(room->file, 0, SEEK_END);
    room->size = size > 0 ? (uint64_t)size : 0;
    (void)sql_room_refill(room, database_bytes);
}

void sql_room_close(struct sql_room *room)
{
    (void)pthread_mutex_lock(&room->lock);
    take_back(room);
    (void)close(room->file);
    room->file = -1;
    room->size = 0;
    (void)pthread_mutex_unlock(&room->lock);
}
