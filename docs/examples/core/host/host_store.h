/* What a node must remember across a crash: term, vote, log and snapshot. The host uses the functions below, and reads
 * `head`, `compacted` and `last`. A function that returns false has failed, and the store must be opened again. */
#ifndef HOST_STORE_H
#define HOST_STORE_H

#include "host_medium.h"

struct store_head {
    uint64_t disk_id; /* tells this disk from an earlier one of the same node */
    bool joined;      /* the node was formatted to join a cluster */
    uint64_t starts;  /* how often the store was opened */
    dgraft_term term;
    dgraft_node_id vote;
    struct dgraft_snapshot snapshot;     /* the newest; all zero: none */
    struct dgraft_membership membership; /* in force at the snapshot's last entry */
};

struct store {
    struct store_head head;
    struct dgraft_position compacted; /* the log begins after this entry */
    dgraft_index last;

    struct medium medium;
    uint64_t generation; /* of the journal */
    size_t journal_bytes;
    size_t sealed_bytes;
    uint32_t seals;
    uint32_t snapshot_area;
    struct log_entry log[LOG_ENTRIES_MAX]; /* a ring, by index */
};

/* Erases the medium before a node's first start. All founders of a cluster give the same `voters`; a node that joins
 * later gives 0. `disk_id` is not 0, and differs each time that a node is formatted: use a random number. */
bool store_format(struct store *store, const struct medium *medium, uint64_t disk_id, dgraft_node_set voters);

/* Reads the store, and counts the start. All that it found is then durable. Fails if the medium is not formatted, or if
 * damage has cost it anything that was durable. */
bool store_open(struct store *store, const struct medium *medium);

/* Records term and vote, truncates the log after `keep`, and appends the entry unless it is NULL. */
bool store_write(struct store *store, dgraft_term term, dgraft_node_id vote, dgraft_index keep,
                 const struct log_entry *entry);

/* Makes all earlier writes durable. */
bool store_sync(struct store *store);

/* Returns a view of an entry; NULL if the log does not hold it. */
const struct log_entry *store_entry(const struct store *store, dgraft_index index);

/* Forgets the entries up to `position`, which the snapshot covers. */
void store_compact(struct store *store, struct dgraft_position position);

/* The draft is the next snapshot, made here or received. It is written in order; offset 0 discards the last draft. */
bool store_write_draft(struct store *store, size_t offset, const void *bytes, size_t size);
bool store_read_draft(struct store *store, void *bytes, size_t size);

/* Makes the draft the snapshot, durably. Unless the log holds the snapshot's last entry, the snapshot replaces the log
 * in the same atomic step. So a received snapshot is never left half installed, and a start need not report it. */
bool store_adopt_draft(struct store *store, const struct dgraft_snapshot *snapshot,
                       const struct dgraft_membership *membership);

bool store_read_snapshot(struct store *store, size_t offset, void *bytes, size_t size);

#endif
