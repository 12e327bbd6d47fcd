/* Connects an open database file with its member, in this process or another one. If the member ends, or this process
 * is a child of fork, the open transaction fails, and the next one finds or becomes the member again. */
#ifndef SQL_LINK_H
#define SQL_LINK_H

#include "sql_guest.h"
#include "sql_member.h"

/* Set the first three fields in a zeroed struct. */
struct sql_link {
    const char *path; /* of the stub file: absolute, retained */
    struct sql_access access;
    bool guest_only;
    char *directory;
    int log; /* the replica's directory at the open, which keeps its inode from being used again */
    bool in_transaction;
    unsigned generation;
    struct sql_guest *guest; /* at most one of these two is set */
    struct sql_connection *connection;
    uint64_t file_bytes; /* of the committed file, after the last call */
    struct sql_why why;  /* of the last failure other than SQLITE_BUSY */
};

/* Sets `access.wait_ms`, and clears `access.may_write` if this user may not write the stub file. */
int sql_link_open(struct sql_link *link, const struct sql_start *start);

/* As sql_connection_call. */
int sql_link_call(struct sql_link *link, const struct sql_call *call, uint8_t *bytes);

/* Also after a failed open. */
void sql_link_close(struct sql_link *link);

#endif
