/* A restore records which cluster its files are of, in the highest bits of numbers that it chooses anyway: they are a
 * hash of that cluster's number. So the proof needs no format of its own.
 *
 * Each initial member's disk id has it. So does the new cluster's number, which also reaches members that join later,
 * unless the restore has a skip of its own: every release must derive the same number from those arguments. */
#ifndef DGRAFT_NODE_LINEAGE_H
#define DGRAFT_NODE_LINEAGE_H

#include <dgraft/record.h>
#include <dgraft/storage.h>

#define LINEAGE_BITS (~UINT64_C(0) << 40)

/* Returns a number with the lineage that another one has. */
static inline uint64_t lineage_keep(uint64_t number, uint64_t other)
{
    return (other & LINEAGE_BITS) | (number & ~LINEAGE_BITS);
}

/* Returns the lineage of the clusters that are restored from this one. */
static inline uint64_t lineage_of(uint64_t cluster)
{
    uint8_t bytes[sizeof cluster];
    dgraft_put_u64(bytes, cluster);
    return dgraft_snapshot_digest(bytes, sizeof bytes) & LINEAGE_BITS;
}

/* Returns a number that shows this source; with a source of 0, the same number. */
static inline uint64_t lineage_add(uint64_t number, uint64_t source)
{
    return source != 0 ? lineage_keep(number, lineage_of(source)) : number;
}

/* Returns whether the cluster of a member or of an archive's folder was restored from that one. */
static inline bool lineage_shows(const struct dgraft_identity *identity, const struct dgraft_identity *source)
{
    const uint64_t lineage = lineage_of(source->cluster);
    return (identity->cluster & LINEAGE_BITS) == lineage || (identity->store & LINEAGE_BITS) == lineage;
}

#endif
