/* The free space on a member's disk, and the file `reserve`, which holds some of it back. A full disk takes from there
 * what must not fail: a start, the last checkpoint, commits that were under way, and the log's FENCEs and elections. Any thread may call these. */
#ifndef SQL_ROOM_H
#define SQL_ROOM_H

#include "sql_block.h"

#include <pthread.h>

/* A commit must leave this much free. So the log can always allocate its next segment, which is then the reserve for
 * FENCEs and elections. */
#define SQL_MARGIN_BYTES (UINT64_C(8) << 20)

struct sql_room {
    pthread_mutex_t lock;
    int file; /* -1: there is no reserve */
    uint64_t size;
    uint64_t lent; /* is taken back as soon as it is free */
};

/* `database_bytes` is the size of the database here and below, on which that of a checkpoint depends. */
void sql_room_open(struct sql_room *room, const char *directory, uint64_t database_bytes);
void sql_room_close(struct sql_room *room);

/* Returns the size of a whole reserve. */
uint64_t sql_room_reserve_bytes(uint64_t database_bytes);

/* Returns UINT64_MAX if the file system does not tell. */
uint64_t sql_room_free_bytes(const struct sql_room *room);

/* Takes back what is left of the lent space, and makes the reserve whole if that leaves the margin. */
int sql_room_refill(struct sql_room *room, uint64_t database_bytes);

/* Fails unless the reserve is whole, and `bytes` would leave the margin. */
int sql_room_check(struct sql_room *room, uint64_t database_bytes, uint64_t bytes);

/* These free a part of the reserve, and return whether they did. */
bool sql_room_lend_to_start(struct sql_room *room, unsigned attempt); /* counted from 0, after it has failed */
bool sql_room_lend_to_log(struct sql_room *room, uint64_t database_bytes, uint64_t bytes);
bool sql_room_lend_to_commit(struct sql_room *room, uint64_t database_bytes);
bool sql_room_lend_to_checkpoint(struct sql_room *room, uint64_t database_bytes);

#endif
