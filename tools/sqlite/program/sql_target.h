/* Where `import`, `restore` and `export` put their result. It is made in a work directory, and appears with one rename.
 * So a failure or a crash leaves no half of a database, and the next try removes what is left. */
#ifndef SQL_TARGET_H
#define SQL_TARGET_H

#include "sql_original.h"
#include "tools/sqlite/member/sql_stub.h"

#include <sys/stat.h>

struct sql_target {
    const char *path;
    const char *source;            /* is not removed with what an earlier try has left */
    struct sql_original *original; /* the file that the stub file replaces; NULL: the path must be free */
    struct stat model;   /* its owner and mode are the result's: those who could not read the source cannot read that */
    int lock;            /* of the directory PATH.dgraft-work */
    char work[PATH_MAX]; /* that one, or one on the volume that waits for the member's data */
};

/* Set the first four fields. sql_target_end must follow, also after a failure. */
bool sql_target_begin(struct sql_target *target, struct sql_why *why);

/* Empties the work directory. */
void sql_target_clear(const struct sql_target *target);

/* Publish the replica's directory in the work directory with a stub file, or the database file there. */
bool sql_target_publish_member(struct sql_target *target, const struct sql_stub *stub, struct sql_why *why);
bool sql_target_publish_plain(const struct sql_target *target, struct sql_why *why);

void sql_target_end(struct sql_target *target);

#endif
