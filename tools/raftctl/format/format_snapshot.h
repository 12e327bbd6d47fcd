/* Reads the keys of a damaged snapshot that are certainly intact. */
#ifndef RAFTCTL_FORMAT_SNAPSHOT_H
#define RAFTCTL_FORMAT_SNAPSHOT_H

#include "tools/common/kv/kv_items.h"

#include <dgraft/fs.h>
#include <dgraft/types.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct format_snapshot {
    struct dgraft_position position; /* of the last entry that it holds; {0,0}: unknown */
    uint64_t cluster;                /* 0: unknown */
    bool suspect;                    /* its header is intact, and says so */
    struct kv_items *items;          /* the intact keys; NULL: none can be told from damaged ones */
    uint64_t intact;                 /* how many these are */
    uint64_t keys;                   /* how many there were; 0: unknown */
    uint64_t mark;                   /* differs if other parts are intact */
    uint8_t *sessions;               /* the table of sessions, maybe damaged; NULL: it cannot be read */
    size_t sessions_bytes;
};

/* Reads a snapshot's file, damaged or not, and leaves out what is not certain. Returns
 * false if there is no memory. */
bool format_snapshot_read(struct dgraft_fs *fs, const char *path, struct format_snapshot *out);

/* Reads only the table of sessions, from an intact or damaged snapshot. */
void format_snapshot_read_sessions(struct dgraft_fs *fs, const char *path, struct format_snapshot *out);

/* Puts the keys into `items`, which then has only those if none is missing. Returns false if there is no memory. */
bool format_snapshot_add(struct format_snapshot *snapshot, struct kv_items **items);

void format_snapshot_free(struct format_snapshot *snapshot);

#endif
