/* The types that all of dgraft shares: terms, indexes, positions, node ids, sets of nodes, and time.
 *
 * Nothing here owns memory. A term or an index of 0 means "none": the first term and the first index are 1. */
#ifndef DGRAFT_TYPES_H
#define DGRAFT_TYPES_H

#include <dgraft/link_names.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef uint64_t dgraft_term;    /* election term; never falls [§3.3] */
typedef uint64_t dgraft_index;   /* an entry's place in the log, from 1 [§3.5] */
typedef uint32_t dgraft_node_id; /* 1 to DGRAFT_NODE_ID_MAX; 0: no node */
typedef uint64_t dgraft_time_ns; /* nanoseconds, on a clock that never steps back and continues during suspend */

/* The largest node id. Ids are small so that a set of nodes fits into one word, and a majority is found by counting its
 * bits. */
#define DGRAFT_NODE_ID_MAX 64u

/* The most members that a cluster may have, voters and learners together. */
#define DGRAFT_MEMBERS_MAX 16u

/* A set of node ids: bit (id - 1) stands for id. */
typedef uint64_t dgraft_node_set;

/* An entry's index, and the term of the leader that created it. Logs that have the same entry at a position are equal
 * up to there (Log Matching [§3.5]). {0, 0} is the position before the first entry, and matches in every log. */
struct dgraft_position {
    dgraft_index index;
    dgraft_term term;
};

/* What an entry is for. 0 is invalid on the wire and on disk; retired numbers are never used again. */
enum dgraft_entry_kind {
    DGRAFT_ENTRY_COMMAND = 1, /* bytes for the user's state machine */
    /* Has no effect on the state machine. A leader begins its term with one [§3.6.2], and a host may propose one, as
     * for a read that goes through the log. */
    DGRAFT_ENTRY_NOOP = 2,
    DGRAFT_ENTRY_MEMBERSHIP = 3, /* a new membership, which applies as soon as it is appended [§4.3] */
    DGRAFT_ENTRY_SESSION = 4     /* opens or closes a client's session [§6.3], or raises the command version */
};

/* An entry as the protocol sees it, without its payload. */
struct dgraft_entry {
    dgraft_index index;
    dgraft_term term;
    uint32_t payload_bytes;
    uint32_t checksum; /* CRC32C of the payload */
    enum dgraft_entry_kind kind;
    uint32_t reserved; /* 0 */
};

/* Consecutive entries of one term, from `first` to the entry before the next run. */
struct dgraft_term_run {
    dgraft_index first;
    dgraft_term term;
};

/* A range of damaged entries: `first` to `last` were in the log, and cannot be read any more. Any node that holds
 * `anchor` has the same entries before it (Log Matching [§3.5]) and can supply them. */
struct dgraft_damage {
    dgraft_index first;
    dgraft_index last;
    /* The position after `last`; or that of `last` itself if the log ends there. A core's status also shows the
     * position of `last` if the core knows its term. */
    struct dgraft_position anchor;
};

/* The most ranges of damaged entries that a core tracks. If a log has more, the host must merge neighbouring ranges. */
#define DGRAFT_DAMAGE_MAX 16u

/* A cluster's members. Voters elect leaders and count towards a majority; learners only receive the log. During a joint
 * change `outgoing` is the old set of voters, and a decision needs a majority of both sets [§4.3]. On a node that is
 * joining all fields are zero, and the node follows any leader.
 *
 * A disk id is a random number, not 0, that the host stores when it formats a disk and reports in every START. It lets
 * the members notice that a node has come back with another disk, whose votes and acknowledgements must not count. The
 * ids in `stores` may be 0 at first: a leader appends a membership by itself to record the ids that it has heard. A
 * host may also use 0 for every disk. It must then never give an empty disk a node id that the cluster has used
 * before. */
struct dgraft_membership {
    dgraft_index index;       /* index of the MEMBERSHIP entry */
    dgraft_node_set voters;   /* the voters; empty only if there is no membership yet */
    dgraft_node_set outgoing; /* the old voters during a joint change; otherwise empty */
    /* Members that receive the log without voting; none of them is in `voters`. A learner that is also in `outgoing` is
     * a voter that is being demoted. */
    dgraft_node_set learners;
    dgraft_node_set promote; /* learners that become voters once they have caught up */
    /* Each member's disk id, in the order of node ids (see dgraft_membership_slot); 0: unknown. */
    uint64_t stores[DGRAFT_MEMBERS_MAX];
};

/* A snapshot: the state machine's state after all entries up to `position`, as bytes. Snapshots of the same position on
 * two nodes hold the same state, but their bytes may differ, so a transfer continues only with a snapshot of the same
 * digest. */
struct dgraft_snapshot {
    struct dgraft_position position; /* the last entry that the snapshot covers */
    uint64_t size;                   /* in bytes */
    uint64_t digest;                 /* a hash of all of the snapshot's bytes */
};

/* Returns whether `id` is a valid node id. */
static inline bool dgraft_node_id_valid(dgraft_node_id id)
{
    return id >= 1 && id <= DGRAFT_NODE_ID_MAX;
}

/* Returns the set that contains only this node; the empty set if the id is invalid. */
static inline dgraft_node_set dgraft_node_set_of(dgraft_node_id id)
{
    return id >= 1 && id <= DGRAFT_NODE_ID_MAX ? UINT64_C(1) << (id - 1) : 0;
}

/* Returns whether the set contains `id`; false if the id is invalid. */
static inline bool dgraft_node_set_has(dgraft_node_set set, dgraft_node_id id)
{
    return dgraft_node_id_valid(id) && ((set >> (id - 1)) & 1u) != 0;
}

/* Returns the number of nodes in the set. */
static inline uint32_t dgraft_node_set_count(dgraft_node_set set)
{
    /* Counts the bits in groups of 1, 2, 4, then 8. Without a popcount instruction, compilers turn both the builtin and
     * a loop that clears one bit at a time into a call of their own library, and the core must not call anything. */
    set -= (set >> 1) & UINT64_C(0x5555555555555555);
    set = (set & UINT64_C(0x3333333333333333)) + ((set >> 2) & UINT64_C(0x3333333333333333));
    set = (set + (set >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    return (uint32_t)((set * UINT64_C(0x0101010101010101)) >> 56);
}

/* Returns the smallest id of a set; 0 if it is empty. With `set &= set - 1` this walks through a set in order. */
static inline dgraft_node_id dgraft_node_set_first(dgraft_node_set set)
{
#if defined(__GNUC__)
    return set == 0 ? 0 : (dgraft_node_id)__builtin_ctzll(set) + 1;
#else
    dgraft_node_id id = 0;
    if (set == 0) {
        return 0;
    }
    while (((set >> id) & 1u) == 0) {
        id++;
    }
    return id + 1;
#endif
}

/* Returns whether `subset` contains a majority of `all` [§3.4]; true if `all` is empty, because then no majority is
 * needed. */
static inline bool dgraft_node_set_majority(dgraft_node_set subset, dgraft_node_set all)
{
    return all == 0 || dgraft_node_set_count(subset & all) > dgraft_node_set_count(all) / 2;
}

/* Returns the set of all members: voters, outgoing voters and learners. */
static inline dgraft_node_set dgraft_membership_all(const struct dgraft_membership *membership)
{
    return membership->voters | membership->outgoing | membership->learners;
}

/* Returns the index of a member's disk id in `stores`; DGRAFT_MEMBERS_MAX if `id` is not a member. */
static inline uint32_t dgraft_membership_slot(const struct dgraft_membership *membership, dgraft_node_id id)
{
    const dgraft_node_set all = dgraft_membership_all(membership);
    if (!dgraft_node_set_has(all, id)) {
        return DGRAFT_MEMBERS_MAX;
    }
    return dgraft_node_set_count(all & (dgraft_node_set_of(id) - 1));
}

/* Returns the disk id that the membership names for `id`; 0 if it names none, or if id is not a member. */
static inline uint64_t dgraft_membership_store(const struct dgraft_membership *membership, dgraft_node_id id)
{
    const uint32_t slot = dgraft_membership_slot(membership, id);
    return slot < DGRAFT_MEMBERS_MAX ? membership->stores[slot] : 0;
}

/* Returns whether position a is older than b in the order that compares logs for a vote: term first, then index
 * [§3.6.1]. */
static inline bool dgraft_position_before(struct dgraft_position a, struct dgraft_position b)
{
    return a.term != b.term ? a.term < b.term : a.index < b.index;
}

/* Returns whether two positions are equal. */
static inline bool dgraft_position_equal(struct dgraft_position a, struct dgraft_position b)
{
    return a.index == b.index && a.term == b.term;
}

/* Returns whether two snapshots have the same position, size and digest. */
static inline bool dgraft_snapshot_equal(const struct dgraft_snapshot *a, const struct dgraft_snapshot *b)
{
    return dgraft_position_equal(a->position, b->position) && a->size == b->size && a->digest == b->digest;
}

#ifdef __cplusplus
}
#endif
#endif
