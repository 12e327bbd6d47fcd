/* Fetches a snapshot of the leader's present state into a file. */
#ifndef RAFTCTL_BACKUP_FETCH_H
#define RAFTCTL_BACKUP_FETCH_H

#include <kv_client.h>
#include <limits.h>

struct backup {
    const char *program;
    struct kv_client *client;
    int leader;            /* its index in the client's list of servers */
    char target[PATH_MAX]; /* FILE, or the file that it links to */
    int file;
    dgraft_index index;
    uint64_t size;
};

/* Writes the snapshot to backup->file, and sets `index` and `size`. Returns false after an error message. */
bool backup_fetch(struct backup *backup);

/* Prints that an operation on a file failed, with errno. Returns false. */
bool backup_file_error(const struct backup *backup, const char *what, const char *path);

#endif
