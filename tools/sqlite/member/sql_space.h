/* Refuses writes while this member or a majority is short of disk space. The logs then keep the room that reads need,
 * for FENCEs and elections, and leave room for the next snapshot. */
#ifndef SQL_SPACE_H
#define SQL_SPACE_H

#include "sql_cluster.h"

/* Returns SQLITE_FULL unless there is room for that many bytes of changes, which give the file that size. A
 * refusal ends the commit that this member has begun. Call it without the lock. */
int sql_space_check(struct sql_cluster *cluster, uint64_t change_bytes, uint64_t file_bytes, struct sql_why *why);

#endif
