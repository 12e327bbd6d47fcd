/* The free space on a member's disk, and the file `reserve`, which holds some of it back. A full disk takes from there
 * what must not fail: a start, the last checkpoint, commits that were under way, and the log's FENCEs and elections. Any thread may call these. */
#ifndef SQL_RESERVE_H
#define SQL_RESERVE_H

#include "sql_block.h"

#include <pthread.h>

/* A commit must leave this much free. So the log can always allocate its next segment, which is then the reserve for
 * FENCEs and elections. */
#define SQL_MARGIN_BYTES  (UINT64_C(8) << 20)
#define SQL_MARGIN_INODES 4u

struct sql_reserve {
    pthread_mutex_t lock;
    int file; /* -1: there is no reserve */
    uint64_t size;
    uint64_t lent; /* is taken back as soon as it is free */
};

/* `database_bytes` is the size of the database here and below, on which that of a checkpoint depends. */
void sql_reserve_open(struct sql_reserve *reserve, const char *directory, uint64_t database_bytes);
void sql_reserve_close(struct sql_reserve *reserve);

/* Returns the size of a whole reserve. */
uint64_t sql_reserve_bytes(uint64_t database_bytes);

/* Returns UINT64_MAX if the file system does not tell. */
uint64_t sql_reserve_free_bytes(const struct sql_reserve *reserve);

/* Takes back what is left of the lent space, and makes the reserve whole if that leaves the margin. */
int sql_reserve_refill(struct sql_reserve *reserve, uint64_t database_bytes);

/* Fails unless the reserve is whole, and `bytes` would leave the margin. */
int sql_reserve_check(struct sql_reserve *reserve, uint64_t database_bytes, uint64_t bytes);

/* These free a part of the reserve, and return whether they did. */
bool sql_reserve_lend_to_start(struct sql_reserve *reserve, unsigned attempt); /* counted from 0, after it has failed */
bool sql_reserve_lend_to_log(struct sql_reserve *reserve, uint64_t database_bytes, uint64_t bytes);
bool sql_reserve_lend_to_commit(struct sql_reserve *reserve, uint64_t database_bytes);
bool sql_reserve_lend_to_checkpoint(struct sql_reserve *reserve, uint64_t database_bytes);

#endif
