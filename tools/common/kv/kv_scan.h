/* Reads the store in a snapshot's file pair by pair, without the memory that loading it takes. */
#ifndef KV_SCAN_H
#define KV_SCAN_H

#include "node/client/kv/kv_protocol.h"

#include <dgraft/storage.h>

struct kv_scan_visitor {
    void *context;
    /* A write with a condition whose outcome a session remembers. */
    void (*outcome)(void *context, struct dgraft_position position, enum kv_outcome outcome);
    void (*pair)(void *context, const struct kv_pair *pair); /* the pair is borrowed */
};

/* Returns the version of the cluster's commands in the snapshot. Returns 0 if the file is unreadable, fails its digest
 * or holds no store; the caller must then discard all that was visited. */
uint32_t kv_scan(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot *snapshot,
                 const struct kv_scan_visitor *visitor);

#endif
