/* A node's directory: term, vote, log and snapshots. Whatever storage has reported as durable survives any crash.
 * Damaged data that was acknowledged is reported, and never truncated or served.
 *
 *     DIR/lock                   held by the process that has the directory open
 *     DIR/state                  identity, term and vote: two pairs of slots (docs/log-format.md)
 *     DIR/log-0000000000000001   segments of the log: a chain of batches
 *     DIR/spare.0000000000000001 future segments, prepared while the node was idle
 *     DIR/snapshot-<index>-<term>  the state machine's state after that entry; the log may begin after it
 *
 * One thread, the owner, uses the storage. dgraft_storage_perform may run on another thread, one call at a time;
 * meanwhile the owner may only call dgraft_storage_read, _found, _term_at and _stats. _spare, _fill and _scrub may run
 * on a third thread. */
#ifndef DGRAFT_STORAGE_H
#define DGRAFT_STORAGE_H

#include <dgraft/fs.h>
#include <dgraft/record.h>
#include <dgraft/status.h>
#include <dgraft/types.h>
#include <dgraft/why.h>

#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Says which node of which cluster a directory belongs to. It is written into the header of every file. */
struct dgraft_identity {
    uint64_t cluster;
    uint64_t store; /* drawn at random when the directory is formatted */
    dgraft_node_id node;
    uint32_t group;        /* reserved: 0 */
    char cluster_name[64]; /* for people; zero-terminated */
};

#define DGRAFT_SPARES_MAX 4096u

/* A directory is identified by a random number, its disk id. If it forgets its promises, it gets another number, which
 * differs only in the last 24 bits. Members that know the old number still recognize the disk. */
#define DGRAFT_STORE_NAME_BITS 24u

static inline uint64_t dgraft_store_successor(uint64_t store, uint64_t drawn)
{
    const uint64_t own = (UINT64_C(1) << DGRAFT_STORE_NAME_BITS) - 1;
    const uint64_t name = (store & ~own) | (drawn & own);
    return name != store && name != 0 ? name : name ^ 1;
}

/* Returns whether two identities may belong to one disk. */
static inline bool dgraft_store_related(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && (a ^ b) >> DGRAFT_STORE_NAME_BITS == 0;
}

struct dgraft_storage_options {
    uint64_t segment_bytes; /* size of a segment; a larger batch gets a segment of its own size; 0: 8 MiB */
    uint32_t runs_max;      /* how many of the newest runs of terms `found` reports; 0: 256 */
    uint32_t spares;        /* how many segments to keep prepared besides the next one, at most DGRAFT_SPARES_MAX */
    /* A new random number for each call. If term and vote, or the end of the log, are lost, the storage derives a new
     * disk id from it (dgraft_store_successor), which has promised nothing (docs/decisions/0012-forgetting.md). 0: such
     * a directory is refused as damaged. */
    uint64_t successor;
    /* Refuse a log in which entries are missing (DAMAGED) before anything is written. For a cluster's only member,
     * because no other node can supply them. */
    bool complete;
    /* For a driver: dropped segments are kept for this long, unless the disk gets short, so that a backup from within
     * that time reaches every moment since (stored_state.h). 0: they are not kept. */
    uint64_t keep_log_ns;
    /* Of a snapshot that ends at this entry or before, only the header and the size are checked. The caller must use
     * dgraft_storage_snapshot_prove before it relies on the bytes. 0: all of it is checked. */
    dgraft_index unchecked_to;
};

/* How far back a log reaches, with its kept segments. It continues every backup that ends at entry first - 1 or later. */
struct dgraft_history {
    dgraft_index first; /* 0: unknown */
    uint64_t wall_ns;   /* about the time of that entry; 0: unknown */
    uint64_t kept_segments;
};

/* A part of the history that ends at a gap. With a backup that ends at entry first - 1 or later, it gives each state up to
 * `last`. The times are those of entries near its ends; 0: unknown. */
struct dgraft_history_span {
    dgraft_index first;
    dgraft_index last; /* the commit index that was recorded before the gap */
    uint64_t first_wall_ns;
    uint64_t last_wall_ns;
};

#define DGRAFT_HISTORY_SPANS_MAX 8u

/* The newest of them, in their order. Older ones can be restored, too. */
struct dgraft_history_spans {
    uint32_t count;
    struct dgraft_history_span items[DGRAFT_HISTORY_SPANS_MAX];
};

/* Makes a directory for a node. It contains only its identity and `first`: the records (framed, contiguous from index
 * 1, all of term 1) with which every initial member's log begins. The term is 1, without a vote. Returns OK, NOT_EMPTY,
 * NOT_FOUND (the parent), LOCKED (another process is formatting it), READ_ONLY, FULL, IO; `why` names the path and the
 * remedy. An incomplete directory is never mistaken for a complete one, and can be formatted again. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_format(struct dgraft_fs *fs, const char *directory,
                                                         const struct dgraft_identity *identity,
                                                         const struct iovec *first, size_t first_count,
                                                         struct dgraft_why *why);

/* Makes a directory with an empty log, to replace a member's lost disk. The directory records that it does not know the
 * lost disk's promises (docs/decisions/0012-forgetting.md). */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_format_replacement(struct dgraft_fs *fs, const char *directory,
                                                                     const struct dgraft_identity *identity,
                                                                     struct dgraft_why *why);

struct dgraft_storage; /* opaque */

/* Opens a formatted directory: locks it, reads all of it, decides by the table in docs/log-format.md, truncates a torn
 * last batch, writes all entries after the verified floor again into a new segment and syncs it. dgraft_storage_found
 * reports damaged entries if the log's last position is known. Worse damage is refused. Returns OK, or LOCKED,
 * NOT_FOUND, DAMAGED, FOREIGN, TOO_NEW, READ_ONLY, FULL, IO, NO_MEMORY; `why` says what is wrong, where, and what to
 * do. After an error nothing has been written, but intact files may have been synced. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_open(struct dgraft_fs *fs, const char *directory,
                                                       const struct dgraft_storage_options *options,
                                                       struct dgraft_storage **out, struct dgraft_why *why);

/* Marks the log's end as durable, closes the storage and opens it again, to find out what is damaged, or because the
 * disk has free space again. No other call may be running. Returns OK, and *storage is a new handle. Otherwise returns
 * as dgraft_storage_open, and *storage is the old one: poisoned and without open files, so that it can only be queried
 * and closed. After FULL it still holds the lock, and may be opened again later. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_reopen(const struct dgraft_storage_options *options,
                                                         struct dgraft_storage **storage, struct dgraft_why *why);

/* What dgraft_storage_open found. Views are valid until the next perform. */
struct dgraft_found {
    struct dgraft_identity identity; /* its `store` is the identity that the membership has, or should have */
    uint32_t generation;             /* how often the node forgot its promises, as far as it knows */
    bool forgot;                     /* it forgot them when it was opened this time */
    dgraft_term term;
    dgraft_node_id vote;
    struct dgraft_snapshot snapshot;  /* the newest one, completely checked; all zero: none */
    struct dgraft_position compacted; /* the log begins after it; {0,0}: at index 1. At most the snapshot's position */
    struct dgraft_snapshot receiving; /* a snapshot that an earlier start received partly; all zero: none */
    uint64_t received_bytes;          /* how much of it is certainly intact */
    struct dgraft_position last;
    struct dgraft_position floor;       /* equal to `last` now, because opening syncs the rest */
    dgraft_index commit;                /* newest known commit index, at most last.index */
    dgraft_index membership_index;      /* newest MEMBERSHIP entry; 0: none */
    dgraft_index membership_before;     /* the MEMBERSHIP entry before it; 0: none */
    const struct dgraft_term_run *runs; /* the newest ones, up to runs_max, oldest first */
    uint32_t run_count;
    const struct dgraft_damage *damage; /* entries that cannot be read, ascending; other members can supply them */
    uint32_t damage_count;
    bool membership_damaged; /* the newest MEMBERSHIP entry is one of them */
    const char
        *damage_found; /* describes the first damage found when the storage was opened, even if it was repaired; empty:
                            none */
    uint64_t torn_bytes; /* size of the torn tail that was truncated */
    bool save_lost;      /* the newest save of term and vote was lost: `vote` is set so that this node does not vote in
                            `term` */
    uint64_t rewritten;  /* how many entries were written again */
    bool joined;         /* the directory was made with an empty log */
    uint64_t made_store; /* the disk id when the directory was made; `identity` has the valid one */
    uint64_t birth;      /* see dgraft_storage_keep_birth */
    dgraft_index inherited; /* see struct dgraft_storage_write */
};
void dgraft_storage_found(const struct dgraft_storage *storage, struct dgraft_found *found);

/* One group of writes. It becomes durable as a whole or not at all, except that `state` is durable first. */
struct dgraft_storage_write {
    bool state; /* save term and vote */
    dgraft_term term;
    dgraft_node_id vote;
    bool log;          /* write a batch: truncate the log after `keep`, then append. With count 0 and keep = last it
                          only marks the floor */
    dgraft_index keep; /* the log is truncated after this index; at most the last index */
    /* Not 0: the whole log is superseded, and restarts after (keep, restart), the position of the newest snapshot. */
    dgraft_term restart;
    /* The entries replace damaged ones that `found` reported, and have the same terms. `keep` and `last` are then the
     * log's last index and position. */
    bool mends;
    dgraft_index first; /* index of the first record: keep + 1, unless `mends` is set */
    uint32_t count;
    struct dgraft_position last; /* the log's last position after this write */
    const struct iovec *records; /* framed records in order; retained until complete */
    size_t record_pieces;        /* number of iovecs; a record may be spread over several */
    dgraft_index commit;         /* hint: newest known commit index, at most last.index */
    dgraft_index membership;     /* hint: index of the newest membership entry */
    uint64_t wall_clock_ns;      /* time of day, for people */
    /* Descriptors of the records, `count` of them, borrowed for the call of dgraft_storage_prepare. */
    const struct dgraft_entry *entries;
    /* With `state`, when a directory is restored: the last entry of the log that the cluster begins with. Versions
     * before 0.3.0 then refuse the directory. 0: no change. */
    dgraft_index inherited;
};

/* Writes the cluster fingerprint, by which a cluster recognizes its initial members; 0 removes it. It becomes durable
 * with the next write to the log. */
void dgraft_storage_keep_birth(struct dgraft_storage *storage, uint64_t birth);

/* Makes the next write save `state` in a version that dgraft 0.1 refuses as too new, for good. Returns whether that is
 * durable already. Call it before publishing a snapshot of a cluster whose version of the commands was raised. A write
 * with an UPGRADE entry does it by itself. */
bool dgraft_storage_note_upgrade(struct dgraft_storage *storage);

/* Plans a write, without any I/O. Exactly one perform and one complete must follow before the next prepare. Returns OK,
 * MISUSE, POISONED, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_prepare(struct dgraft_storage *storage,
                                                          const struct dgraft_storage_write *write);

/* Performs the planned I/O: at most one series of writes and one sync for the log, and the same for the state if it
 * changed. Any thread. dgraft_storage_complete returns the result. */
void dgraft_storage_perform(struct dgraft_storage *storage);

/* Returns the result of perform. What was written can be read from now on. Returns OK; or POISONED, as every later
 * prepare does, and `why` names the first failure. Nothing of this write may be acknowledged then. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_complete(struct dgraft_storage *storage, struct dgraft_why *why);

/* Prepares the next segment (allocated, synced, named) outside of the commit path, from a spare one if possible. Any
 * thread, also during perform. If it fails, perform makes the segment itself. */
void dgraft_storage_spare(struct dgraft_storage *storage);

/* Returns whether dgraft_storage_spare should be called, because the log has begun a new segment. Any thread. */
bool dgraft_storage_wants_spare(const struct dgraft_storage *storage);

/* Sets whether the node's own snapshot may take the space of the prepared segment when the disk is full. At first it may
 * not. The log then lacks room until it has prepared another, so offer it only to a snapshot that frees a segment. */
void dgraft_storage_offer_spare(struct dgraft_storage *storage, bool offers);

/* Space that the program has set aside on the log's disk. */
struct dgraft_storage_reserve {
    bool (*lend)(void *context, uint64_t bytes); /* frees `bytes`, or nothing. The writing thread calls it */
    void *context;
};

/* Lets a log that has no room for its next segment go on with a small one, in space from `reserve`. Call it before
 * the first write. `reserve` must stay valid until the storage is closed. NULL, as at first: the log runs full instead. */
void dgraft_storage_offer_reserve(struct dgraft_storage *storage, const struct dgraft_storage_reserve *reserve);

/* Returns true, with a sentence in `why`, if somebody deleted the directory's files. Writes to them still succeed, but
 * the data disappears when the files are closed. */
bool dgraft_storage_deleted(struct dgraft_storage *storage, struct dgraft_why *why);

/* Returns how many more bytes fit on the directory's disk; 0 if that cannot be determined. */
uint64_t dgraft_storage_free_bytes(struct dgraft_storage *storage);

struct dgraft_storage_usage {
    bool known; /* the next two fields are valid */
    uint64_t used_bytes;
    uint64_t free_bytes;
    uint64_t snapshot_wall_ns; /* when the newest snapshot was stored; 0: never, or unknown */
};

/* Measures the directory and its disk. Any thread. Cost: one stat for each file. */
void dgraft_storage_get_usage(struct dgraft_storage *storage, struct dgraft_storage_usage *usage);

/* Returns whether the last dgraft_storage_spare found the disk full, so that only the rest of the current segment can
 * be written. Call dgraft_storage_spare again every second to find out when there is free space. Also true if a write
 * failed because the disk was full. Any thread. */
bool dgraft_storage_lacks_room(const struct dgraft_storage *storage);

/* Returns whether the storage is poisoned only because a write failed for lack of space (ENOSPC, EDQUOT), open files or
 * memory. All that was durable still is. dgraft_storage_spare then checks whether a new segment fits. When
 * dgraft_storage_room_again returns true, dgraft_storage_reopen continues with the data on the disk. Never true after a
 * failed sync, because it is then unknown what is on the disk. */
bool dgraft_storage_ran_full(const struct dgraft_storage *storage);
bool dgraft_storage_room_again(const struct dgraft_storage *storage);

/* Works towards options.spares prepared segments, by writing and syncing at most 1 MiB, and removes extra ones. Call it
 * while the node is idle. Any thread, one at a time. Returns whether there is more to do. After a failure it continues
 * when the log begins the next segment. */
bool dgraft_storage_fill(struct dgraft_storage *storage);

/* Returns whether dgraft_storage_fill has work to do. Any thread. */
bool dgraft_storage_wants_fill(const struct dgraft_storage *storage);

/* Copies complete framed records to `bytes`, from index `first` on and at most to index `last`, as many as fit into
 * `size` bytes, but at least one. Each is checked (both checksums, index, order). *count and *used say how much was
 * copied. Returns OK, TOO_LARGE (the first record needs *used bytes), NOT_FOUND (after the end of the durable log),
 * GONE, IO, or DAMAGED: `why` names file, offset and index, the records before it were copied, and opening the storage
 * again finds all damage. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_read(struct dgraft_storage *storage, dgraft_index first,
                                                       dgraft_index last, uint8_t *bytes, size_t size, uint32_t *count,
                                                       size_t *used, struct dgraft_why *why);

/* Returns the term of a durable entry, from memory or from the disk; 0 if it is unknown. */
dgraft_term dgraft_storage_term_at(struct dgraft_storage *storage, dgraft_index index);

/* Returns how many bytes of the log follow the entry at `index`: how much a follower lacks whose log ends there. An
 * estimate within 64 KiB. For an index before the log's beginning it is the size of the log. Only for the owner. */
uint64_t dgraft_storage_bytes_after(const struct dgraft_storage *storage, dgraft_index index);

/* Snapshots. A snapshot that this node makes and one that it receives are written side by side, under temporary names,
 * and become part of the storage when they are published. begin, write, check, publish and drop may run on any thread,
 * one at a time, also during perform; the other functions are only for the owner. A failure does not poison the
 * storage, because nothing depends on an unpublished snapshot. */
enum dgraft_snapshot_draft { DGRAFT_SNAPSHOT_OWN = 0, DGRAFT_SNAPSHOT_RECEIVED = 1 };

/* Returns the digest of a snapshot's bytes: their XXH3-64. */
uint64_t dgraft_snapshot_digest(const void *bytes, size_t size);

/* Begins a snapshot, and discards an unfinished one. Size 0: size and digest are not known yet, and
 * dgraft_storage_snapshot_seal sets them. Larger writes are split into pieces of chunk_bytes, which is at least 1.
 * Returns OK, FULL, READ_ONLY, IO, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_begin(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which,
                                                                 const struct dgraft_snapshot *snapshot,
                                                                 uint32_t chunk_bytes, struct dgraft_why *why);

/* Writes the next bytes and syncs them. Returns OK, MISUSE (`offset` is not the end of the bytes written so far), FULL,
 * IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_write(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which, uint64_t offset,
                                                                 const void *bytes, size_t size,
                                                                 struct dgraft_why *why);

/* Ends a snapshot that was begun without a size, and sets the size and digest in *snapshot. It can be checked from then
 * on. Returns OK, MISUSE (the size was known, or nothing was written), FULL, IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_seal(struct dgraft_storage *storage,
                                                                enum dgraft_snapshot_draft which,
                                                                struct dgraft_snapshot *snapshot,
                                                                struct dgraft_why *why);

/* Copies bytes of an unpublished snapshot. Returns OK, MISUSE (there are fewer), IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_reread(struct dgraft_storage *storage,
                                                                  enum dgraft_snapshot_draft which, uint64_t offset,
                                                                  void *bytes, size_t size, struct dgraft_why *why);

/* Reads back a part of what was written. *done is set when all of it was read and matches the digest. Returns OK; IO;
 * or DAMAGED: it does not match, and was removed. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_check(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which, bool *done,
                                                                 struct dgraft_why *why);

/* Gives a checked snapshot its final name, durably. From then on a start finds it. A received snapshot is removed
 * instead if the newest one has the same position. Returns OK, IO, FULL. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_publish(struct dgraft_storage *storage,
                                                                   enum dgraft_snapshot_draft which,
                                                                   struct dgraft_why *why);

/* Makes the published snapshot the newest in the storage, unless there is a newer one. A snapshot that this node made
 * also replaces a damaged one of the same position. Only for the owner. */
void dgraft_storage_snapshot_adopt(struct dgraft_storage *storage, enum dgraft_snapshot_draft which);

/* Copies bytes of the newest snapshot. *got says how many; it is less than `size` only at the end. Returns OK, GONE (no
 * snapshot), IO. Only for the owner. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_read(struct dgraft_storage *storage, uint64_t offset,
                                                                void *bytes, size_t size, size_t *got,
                                                                struct dgraft_why *why);

/* As dgraft_storage_snapshot_read, but of the snapshot's file, which begins with a header. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_copy(struct dgraft_storage *storage, uint64_t offset,
                                                                void *bytes, size_t size, size_t *got,
                                                                struct dgraft_why *why);

/* Reads a part of the newest snapshot, which must exist, to check whether it is still intact. *done is set when all of
 * it was read. Returns OK; DAMAGED if it is damaged or missing; IO, NO_MEMORY. After *done or a failure the next call
 * begins again. Runs on the thread that works on snapshots. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_prove(struct dgraft_storage *storage, bool *done,
                                                                 struct dgraft_why *why);

/* Returns the newest snapshot; all zero: none. Only for the owner. */
struct dgraft_snapshot dgraft_storage_snapshot(const struct dgraft_storage *storage);

/* Plans a step of the scrub, which reads the log and the newest snapshot to check whether they are still intact. Reads
 * no file. Returns false at the end of a pass; the next call begins another pass. Only for the owner. */
bool dgraft_storage_scrub_plan(struct dgraft_storage *storage);

/* Reads the planned part, about 256 KiB, and checks it as dgraft_storage_read does, including the segments' headers.
 * Call it once for each plan, on any thread, also during perform, but not during dgraft_storage_drop or work on
 * snapshots. Returns OK; DAMAGED: dgraft_storage_reopen finds out what is lost; IO, NO_MEMORY: the rest of this plan is
 * skipped. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_scrub(struct dgraft_storage *storage, struct dgraft_why *why);

/* Returns whether the last step of the scrub read the snapshot, not the log. Only for the owner. */
bool dgraft_storage_scrubs_snapshot(const struct dgraft_storage *storage);

/* Forgets all segments whose entries are at or below `index`, up to which a snapshot must hold the state, and older
 * snapshots. dgraft_storage_drop deletes their files. Only for the owner. */
void dgraft_storage_forget(struct dgraft_storage *storage, dgraft_index index);

/* Deletes the file of one forgotten segment or snapshot, the oldest first; a large snapshot takes several calls.
 * Returns whether there is more to do. If it fails, a later call or start deletes them. After a failed write it only
 * frees the rest of a snapshot that it has begun to delete. */
bool dgraft_storage_drop(struct dgraft_storage *storage);

/* Returns the index of the newest MEMBERSHIP entry in the log at or below `index`; 0: none. Only for the owner. */
dgraft_index dgraft_storage_membership_at(const struct dgraft_storage *storage, dgraft_index index);

struct dgraft_storage_stats {
    uint64_t writes; /* batches written to the log */
    uint64_t syncs;
    uint64_t system_calls;
    uint64_t bytes_written;
    uint64_t segments;
    uint64_t spares;      /* segments prepared besides the next one */
    uint64_t spares_late; /* segments that had to be made on the commit path, because none was prepared */
    uint64_t segments_dropped;
    uint64_t index_bytes;  /* memory used by the sparse index */
    uint64_t scrub_passes; /* complete passes since the storage was opened */
    uint64_t scrubbed_bytes;
    uint64_t segments_reused; /* of those dropped: kept for the log to write over */
};
void dgraft_storage_stats(const struct dgraft_storage *storage, struct dgraft_storage_stats *stats);

/* Marks the floor with an empty batch, unless the storage is poisoned or the floor is marked already, and closes
 * everything. NULL is ignored. Returns OK or the result of the last write; the storage is closed in any case. */
enum dgraft_status dgraft_storage_close(struct dgraft_storage *storage, struct dgraft_why *why);

/* Closes the storage without writing anything, as a crash would. For tests, and after POISONED. */
void dgraft_storage_abandon(struct dgraft_storage *storage);

#ifdef __cplusplus
}
#endif
#endif
