/* Fetches a backup into a file, from any server that can make one. */
#ifndef RAFTCTL_BACKUP_FETCH_H
#define RAFTCTL_BACKUP_FETCH_H

#include "backup_check.h"
#include "tools/common/status/member_view.h"

#include <limits.h>

struct backup {
    const char *program;
    struct client_engine *client;
    dgraft_time_ns timeout_ns; /* for how long there may be no progress */
    char target[PATH_MAX];     /* FILE, or the file that it links to */
    bool force;                /* a member with a diverged state may supply it */
    bool shows_progress;       /* if standard error is a terminal */
    uint64_t bytes_max;        /* a larger one counts as a full disk */
    const char *path;          /* of `file` */
    int file;
    uint64_t diverged_node; /* the one that did; 0: none */
    bool is_in_doubt;       /* its state differs from that of another member */
    bool lacks_room;        /* it has failed because of `bytes_max` */
    struct backup_contents contents;
    uint64_t last_copy_of; /* the node whose memory it is from, as a last resort; 0: it has every confirmed write */
    uint64_t newest_known; /* the highest commit index that any server has reported */
};

/* Writes a backup to backup->file, syncs and checks it, and sets the fields after `file`. Returns false after an error
 * message. */
bool backup_fetch(struct backup *backup);

/* Prints that an operation on a file failed, with errno. Returns false. */
bool backup_file_error(const struct backup *backup, const char *what, const char *path);

#endif
