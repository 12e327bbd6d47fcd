/* The members that this process runs. The first process to lock a database's directory is its member, and stays that
 * until it exits or hands over to `serve`: web frameworks close the database after each request. */
#ifndef SQL_MEMBER_H
#define SQL_MEMBER_H

#include "sql_host.h"
#include "sql_stub.h"

struct sql_start {
    const char *path;                   /* of the stub file, absolute */
    const struct sql_stub *corrections; /* are stored once the member has started with them */
    bool directory_lost;
    const volatile int *cancel; /* as `cancel_start` in replica.h */
    bool serves;                /* this process is `serve`: it ignores a claim, and hands nothing over */
};

#define SQL_NO_ADDRESS SQLITE_PROTOCOL
#define SQL_NO_KEY     SQLITE_AUTH

/* Finds or starts this process's member, and sets *queue, which is never freed. After these failures, another process
 * may be or become the member:
 *
 *   SQLITE_BUSY     another process or thread has the lock or a claim
 *   SQLITE_PERM     the directory belongs to another user, who could not use this user's files; or a member has run
 *                   there, and this process cannot read its key
 *   SQL_NO_ADDRESS  a member has run there, and this process has tried in vain to use its address
 *   SQL_NO_KEY      the settings lack a key, and this process's environment does not waive it */
int sql_member_find(const struct sql_start *start, struct sql_queue **queue, struct sql_why *why);

/* Applies sql_stub_check_key to the settings with which the member would start. The stub file need not exist. */
bool sql_member_check_key(const struct sql_start *start, struct sql_why *why);

/* Returns whether a process runs or starts a member in this directory; true if this user cannot tell. */
bool sql_member_is_locked(const char *directory);

/* Closes all members, and lets no more start. */
void sql_member_close_all(void);

/* Lets another thread do that, and waits ten seconds at most: a signal handler may have called exit while its thread
 * holds a lock, such as that of malloc. Giving up is as safe as a crash. */
void sql_member_close_at_exit(void);

/* Returns `directory`, set to that of the stub file at `path`. */
const char *sql_member_directory(const char *path, char directory[PATH_MAX]);

/* Returns 0 or an errno. Every user may pass through it to the socket. */
int sql_member_make_directory(const char *directory);

#endif
