/* Checks a backup's file piece by piece, without loading the state. */
#ifndef RAFTCTL_BACKUP_CHECK_H
#define RAFTCTL_BACKUP_CHECK_H

#include <dgraft/types.h>

struct backup_contents {
    uint64_t cluster;
    dgraft_index index;
    uint64_t file_bytes;
    bool has_keys; /* it is raftd's */
    uint64_t keys;
};

/* Returns whether the file is a complete backup whose checksums are right. */
bool backup_check(const char *path, struct backup_contents *contents);

/* Returns whether a restore would refuse the state in an intact file. */
bool backup_is_suspect(const char *path);

#endif
