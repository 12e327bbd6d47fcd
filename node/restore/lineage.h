/* The number of a restored cluster shows which cluster it was restored from: its highest bits are a hash of that
 * cluster's number. Every member has the number, and so does every file, so the proof needs no format of its own. */
#ifndef DGRAFT_NODE_LINEAGE_H
#define DGRAFT_NODE_LINEAGE_H

#include <dgraft/record.h>
#include <dgraft/storage.h>

#define LINEAGE_BITS (~UINT64_C(0) << 40)

/* Returns a hash with the lineage of an origin from which it was derived. */
static inline uint64_t lineage_keep(uint64_t hash, uint64_t origin)
{
    return (origin & LINEAGE_BITS) | (hash & ~LINEAGE_BITS);
}

/* Returns the lineage of the clusters that are restored from this one. */
static inline uint64_t lineage_of(uint64_t cluster)
{
    uint8_t bytes[sizeof cluster];
    dgraft_put_u64(bytes, cluster);
    return dgraft_snapshot_digest(bytes, sizeof bytes) & LINEAGE_BITS;
}

static inline bool lineage_shows(uint64_t cluster, uint64_t source)
{
    return (cluster & LINEAGE_BITS) == lineage_of(source);
}

#endif
