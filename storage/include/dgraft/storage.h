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
 * on a third thread.
 *
 * After a failed write or sync of the log or of `state`, the storage has halted: it refuses writes with POISONED. */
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

/* Says which node of which cluster a directory belongs to. It is written into `state`, and into the header of every
 * segment and snapshot. */
struct dgraft_identity {
    uint64_t cluster; /* the cluster's number */
    uint64_t store;   /* the disk id, drawn at random when the directory is formatted */
    dgraft_node_id node;
    uint32_t group;        /* reserved: 0 */
    char cluster_name[64]; /* for messages; zero-terminated */
};

/* The maximum of `spares` in struct dgraft_storage_options. */
#define DGRAFT_SPARES_MAX 4096u

/* A directory is identified by a random number, its disk id. A directory that loses its term, its vote or the end of
 * its log gets a new disk id, which differs only in this many low bits. So members that know the old disk id still
 * recognize the disk. */
#define DGRAFT_STORE_NAME_BITS 24u

/* Returns the disk id that replaces the disk id `store`. Its low DGRAFT_STORE_NAME_BITS bits come from the random
 * number `drawn`, and it always differs from `store`. */
static inline uint64_t dgraft_store_successor(uint64_t store, uint64_t drawn)
{
    const uint64_t own = (UINT64_C(1) << DGRAFT_STORE_NAME_BITS) - 1;
    const uint64_t name = (store & ~own) | (drawn & own);
    return name != store && name != 0 ? name : name ^ 1;
}

/* Returns whether two disk ids may belong to one disk: neither is 0, and they differ at most in their low
 * DGRAFT_STORE_NAME_BITS bits. */
static inline bool dgraft_store_related(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && (a ^ b) >> DGRAFT_STORE_NAME_BITS == 0;
}

struct dgraft_storage_options {
    uint64_t segment_bytes; /* size of a segment; a larger batch gets a segment of its own size; 0: 8 MiB */
    uint32_t runs_max;      /* how many of the newest runs of terms dgraft_storage_found reports; 0: 256 */
    uint32_t spares;        /* how many segments to keep prepared besides the next one, at most DGRAFT_SPARES_MAX */
    /* A new random number for each dgraft_storage_open or _reopen. If term and vote, or the end of the log, are lost,
     * the storage derives a new disk id from it (dgraft_store_successor), under which the node has neither voted nor
     * acknowledged anything (docs/decisions/0012-forgetting.md). 0: such a directory is refused as damaged. */
    uint64_t successor;
    /* Refuses a log in which entries are missing, with DAMAGED, before anything is written. Set it for a cluster's only
     * member, because no other node can supply the entries. */
    bool complete;
    /* How long a driver keeps the segments that the log has dropped, unless disk space runs short. With them and a
     * backup from within that time, every later state can be restored (stored_state.h). 0: they are not kept. */
    uint64_t keep_log_ns;
    /* If the snapshot ends at or before this index, opening checks only its header and its size. The caller must then
     * use dgraft_storage_snapshot_prove before it relies on the snapshot's bytes. 0: the whole snapshot is checked. */
    dgraft_index unchecked_to;
};

/* How far back a log reaches without a gap, including its kept segments. The log continues every backup that ends at
 * entry first - 1 or later. */
struct dgraft_history {
    dgraft_index first;     /* index of the oldest entry after the last gap; 0: unknown */
    uint64_t wall_ns;       /* approximate time of entry `first`; 0: unknown */
    uint64_t kept_segments; /* number of dropped segments that `keep_log_ns` has kept */
};

/* A part of a log's history that ends at a gap. With a backup that ends at entry first - 1 or later, each state from
 * that backup up to entry `last` can be restored. */
struct dgraft_history_span {
    dgraft_index first;
    dgraft_index last;      /* the last entry before the gap that is known to be committed */
    uint64_t first_wall_ns; /* time of an entry near `first`; 0: unknown */
    uint64_t last_wall_ns;  /* time of an entry near `last`; 0: unknown */
};

#define DGRAFT_HISTORY_SPANS_MAX 8u

/* The newest spans of a log's history, oldest first. Older spans, which do not fit here, can be restored, too. */
struct dgraft_history_spans {
    uint32_t count;
    struct dgraft_history_span items[DGRAFT_HISTORY_SPANS_MAX];
};

/* Makes a directory for a node. The directory contains only the node's identity and `first`: the records (framed,
 * contiguous from index 1, all of term 1) with which every initial member's log begins. The term is 1, without a vote.
 * Returns OK, NOT_EMPTY, NOT_FOUND (the parent directory), LOCKED (another process is formatting the directory), MISUSE
 * (invalid node id or records), READ_ONLY, FULL, IO, NO_MEMORY; `why` names the path and the remedy. An incomplete
 * directory is never mistaken for a complete one, and can be formatted again. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_format(struct dgraft_fs *fs, const char *directory,
                                                         const struct dgraft_identity *identity,
                                                         const struct iovec *first, size_t first_count,
                                                         struct dgraft_why *why);

/* Makes a directory with an empty log, to replace a member's lost disk. The directory records that the member has lost
 * its term, vote and log (docs/decisions/0012-forgetting.md). Returns as dgraft_storage_format. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_format_replacement(struct dgraft_fs *fs, const char *directory,
                                                                     const struct dgraft_identity *identity,
                                                                     struct dgraft_why *why);

struct dgraft_storage; /* opaque */

/* Opens a formatted directory: locks it, reads and checks it by the table in docs/log-format.md, and truncates a torn
 * last batch. If the last batch is not known to be durable, writes it again into a new segment and syncs that. Damaged
 * entries are accepted if the log's last position is known: dgraft_storage_found reports them. Worse damage is refused,
 * unless `successor` in the options covers it. `options` may be NULL for the defaults.
 *
 * Returns OK, or LOCKED, NOT_FOUND, DAMAGED, FOREIGN, TOO_NEW, READ_ONLY, FULL, IO, NO_MEMORY; `why` says what is
 * wrong, where, and what to do. Nothing but a missing lock file is written before the check has passed; a later error,
 * such as FULL, may follow some writes. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_open(struct dgraft_fs *fs, const char *directory,
                                                       const struct dgraft_storage_options *options,
                                                       struct dgraft_storage **out, struct dgraft_why *why);

/* Marks the log's end as durable, closes the storage and opens it again, to find out what is damaged, or because the
 * disk has free space again. No other call may be running, and `why` must not be NULL.
 *
 * Returns OK, and *storage is a new handle. Returns MISUSE, and changes nothing, if a write is in progress. Otherwise
 * returns POISONED or as dgraft_storage_open, and *storage is the old handle: it has halted and has no open files, so
 * it can only be queried and closed. After a lack of disk space, file descriptors or memory, the old handle keeps the
 * lock if it can, and may be reopened later. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_reopen(const struct dgraft_storage_options *options,
                                                         struct dgraft_storage **storage, struct dgraft_why *why);

/* What dgraft_storage_open found in a directory. Its pointers are views, valid until the next
 * dgraft_storage_perform. */
struct dgraft_found {
    /* The node's identity. Its `store` is the current disk id, which the list of members has or should have. */
    struct dgraft_identity identity;
    uint32_t generation; /* how often the node has lost its term, vote or log tail, as far as it knows */
    bool forgot;         /* this opening found that the term, vote or log tail is lost */
    dgraft_term term;
    dgraft_node_id vote;
    /* The newest intact snapshot; all zero: none. It was checked completely, unless `unchecked_to` covers it. */
    struct dgraft_snapshot snapshot;
    /* The log begins after this entry, which is at most the snapshot's position; {0,0}: the log begins at index 1. */
    struct dgraft_position compacted;
    struct dgraft_snapshot receiving;   /* a snapshot that was partly received before this start; all zero: none */
    uint64_t received_bytes;            /* how much of `receiving` is certainly intact */
    struct dgraft_position last;        /* the log's last entry */
    struct dgraft_position floor;       /* the last durable entry; equal to `last`, because opening syncs the log */
    dgraft_index commit;                /* newest known commit index, at most last.index */
    dgraft_index membership_index;      /* newest readable MEMBERSHIP entry; 0: none */
    dgraft_index membership_before;     /* newest readable MEMBERSHIP entry before `membership_index`; 0: none */
    const struct dgraft_term_run *runs; /* the newest runs of terms, up to runs_max, oldest first */
    uint32_t run_count;
    const struct dgraft_damage *damage; /* entries that cannot be read, ascending; other members can supply them */
    uint32_t damage_count;
    bool membership_damaged; /* the newest MEMBERSHIP entry is among the entries in `damage` */
    /* Describes the first damage that was found when the storage was opened, even if it was repaired; empty: none. */
    const char *damage_found;
    uint64_t torn_bytes; /* size of the torn tail that was truncated */
    /* The newest save of term and vote was lost. `vote` is set so that this node grants no new vote in `term`. */
    bool save_lost;
    uint64_t rewritten;     /* how many entries the opening wrote again */
    bool joined;            /* the directory was made with an empty log */
    uint64_t made_store;    /* the disk id when the directory was made; `identity` has the current one */
    uint64_t birth;         /* the stored cluster fingerprint; 0: none. See dgraft_storage_keep_birth */
    dgraft_index inherited; /* the last index that a restored cluster took over from the old one; 0: not recorded */
};

/* Fills in *found with what dgraft_storage_open found. Term, vote, log and snapshot reflect later writes, too. */
void dgraft_storage_found(const struct dgraft_storage *storage, struct dgraft_found *found);

/* Returns only `inherited`. Unlike dgraft_storage_found, it may run while another thread works on snapshots. */
dgraft_index dgraft_storage_inherited(const struct dgraft_storage *storage);

/* One group of writes. It becomes durable as a whole or not at all, except that term and vote are durable first. */
struct dgraft_storage_write {
    bool state; /* save `term` and `vote` */
    dgraft_term term;
    dgraft_node_id vote;
    /* Write a batch: truncate the log after `keep`, then append. If `count` is 0 and `keep` is the last index, the
     * batch only records that all earlier entries are durable. */
    bool log;
    dgraft_index keep; /* the log is truncated after this index; at most the last index */
    /* If not 0, the term of the newest snapshot, whose index is `keep`. The whole log is then superseded, and restarts
     * after that snapshot. */
    dgraft_term restart;
    /* The write is a repair: its entries replace damaged ones that dgraft_storage_found reported, and have the same
     * terms. `keep` and `last` are then the log's last index and position. */
    bool mends;
    dgraft_index first;          /* index of the first record: keep + 1, unless `mends` is set */
    uint32_t count;              /* number of records */
    struct dgraft_position last; /* the log's last position after this write */
    const struct iovec *records; /* framed records in order; retained until dgraft_storage_complete */
    size_t record_pieces;        /* number of iovecs in `records`; a record may be spread over several */
    dgraft_index commit;         /* hint: newest known commit index, at most last.index */
    dgraft_index membership;     /* hint: index of the newest membership entry */
    uint64_t wall_clock_ns;      /* time of day, which is stored in the batch's header */
    /* Descriptors of the records, `count` of them, borrowed for the call of dgraft_storage_prepare. */
    const struct dgraft_entry *entries;
    /* Set with `state` when a directory is restored: the last index that the new cluster takes over from the old one.
     * 0: no change. A restart after a snapshot with the last inherited term raises it to that snapshot's index. */
    dgraft_index inherited;
    /* Set with `inherited`: other voters may have been restored to a lower index. Versions before 0.11.0 would let one
     * of them lead, so they refuse the directory until its log has gone beyond `inherited`. */
    bool may_be_ahead;
};

/* Sets the cluster fingerprint (`birth`), by which a cluster recognizes its initial members; 0 removes it. The
 * fingerprint becomes durable with the next write to the log. */
void dgraft_storage_keep_birth(struct dgraft_storage *storage, uint64_t birth);

/* Makes the next write, and all later ones, save `state` in the format of a cluster that was upgraded. Returns
 * whether such a save is durable already. Call this function before publishing a snapshot of a cluster whose command
 * version was raised. A write with an UPGRADE entry has the same effect. */
bool dgraft_storage_note_upgrade(struct dgraft_storage *storage);

/* Plans a write, without any I/O. After OK, exactly one dgraft_storage_perform and one dgraft_storage_complete must
 * follow before the next write is planned. Returns OK, MISUSE, POISONED (the storage has halted), NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_prepare(struct dgraft_storage *storage,
                                                          const struct dgraft_storage_write *write);

/* Performs the write that dgraft_storage_prepare has planned: one series of writes and one sync for `state`, if it
 * changed, and then the same for the log. Beginning a new segment takes further syncs. May run on any thread.
 * dgraft_storage_complete returns the result. */
void dgraft_storage_perform(struct dgraft_storage *storage);

/* Returns the result of dgraft_storage_perform. OK: the write is durable, and its entries can be read from now on.
 * MISUSE: no write was performed. POISONED: the storage has halted, and `why` names the first failure. Nothing of this
 * write may be acknowledged then, and every later dgraft_storage_prepare returns POISONED, too. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_complete(struct dgraft_storage *storage, struct dgraft_why *why);

/* Prepares the next segment (allocates, syncs and names it) outside the commit path, from a spare segment if there is
 * one. May run on any thread, also during dgraft_storage_perform. If this fails, dgraft_storage_perform makes the
 * segment itself. */
void dgraft_storage_spare(struct dgraft_storage *storage);

/* Returns whether dgraft_storage_spare should be called, usually because the log has begun a new segment. May run on
 * any thread. */
bool dgraft_storage_wants_spare(const struct dgraft_storage *storage);

/* Sets whether a snapshot that this node makes may take the disk space of the prepared segment when the disk is full.
 * The default is false. The log then lacks disk space until it has prepared another segment, so allow this only for a
 * snapshot that frees a segment. */
void dgraft_storage_offer_spare(struct dgraft_storage *storage, bool offers);

/* Disk space that the program has set aside on the log's disk: see dgraft_storage_offer_reserve. */
struct dgraft_storage_reserve {
    /* Frees `bytes` of the reserve and returns true, or frees nothing and returns false. Called on the thread that runs
     * dgraft_storage_perform. */
    bool (*lend)(void *context, uint64_t bytes);
    void *context;
};

/* Lets a log that lacks the disk space for its next segment continue with a small one, in space from `reserve`. Call
 * this function before the first write. `reserve` must stay valid until the storage is closed. With NULL, the default,
 * the write fails because the disk is full. */
void dgraft_storage_offer_reserve(struct dgraft_storage *storage, const struct dgraft_storage_reserve *reserve);

/* Returns true, with a sentence in `why`, if the directory's file `state` was deleted. Writes to deleted files still
 * succeed, but the data disappears when the files are closed. */
bool dgraft_storage_deleted(struct dgraft_storage *storage, struct dgraft_why *why);

/* Returns how many more bytes fit on the directory's disk; 0 if that cannot be determined. */
uint64_t dgraft_storage_free_bytes(struct dgraft_storage *storage);

/* The result of dgraft_storage_get_usage. */
struct dgraft_storage_usage {
    bool known;                /* `used_bytes` and `free_bytes` are valid */
    uint64_t used_bytes;       /* disk space of the directory's files, without those in subdirectories */
    uint64_t free_bytes;       /* how many more bytes fit on the directory's disk */
    uint64_t snapshot_wall_ns; /* when the newest snapshot was stored; 0: never, or unknown */
};

/* Measures the directory and its disk. May run on any thread. Cost: one stat for each file. */
void dgraft_storage_get_usage(struct dgraft_storage *storage, struct dgraft_storage_usage *usage);

/* Returns whether the disk lacks the space for the next segment, so that only the rest of the current segment can be
 * written: the last dgraft_storage_spare found the disk full, or a snapshot took the prepared segment's space. Call
 * dgraft_storage_spare again every second to find out when there is free space. Also returns true after a write has
 * failed for lack of disk space, file descriptors or memory. May run on any thread. */
bool dgraft_storage_lacks_room(const struct dgraft_storage *storage);

/* Returns whether the storage has halted only because a write failed for lack of disk space (ENOSPC, EDQUOT), file
 * descriptors or memory. All data that was durable still is. dgraft_storage_spare then checks whether a new segment
 * fits: see dgraft_storage_room_again. Never true after a failed sync, because the disk's contents are then unknown. */
bool dgraft_storage_ran_full(const struct dgraft_storage *storage);

/* Returns whether dgraft_storage_ran_full is true, and dgraft_storage_spare has since found that a new segment fits on
 * the disk. dgraft_storage_reopen can then continue with the data on the disk. */
bool dgraft_storage_room_again(const struct dgraft_storage *storage);

/* Does one step towards having as many spare segments as `spares` in the options asks for: writes and syncs at most 1
 * MiB, or removes a surplus segment. Call this function while the node is idle, on any thread, one call at a time.
 * Returns whether there is more to do. After a failure, filling resumes when the log begins its next segment. */
bool dgraft_storage_fill(struct dgraft_storage *storage);

/* Returns whether dgraft_storage_fill has work to do. May run on any thread. */
bool dgraft_storage_wants_fill(const struct dgraft_storage *storage);

/* Copies complete framed records to `bytes`, from index `first` on and at most to index `last`, as many as fit into
 * `size` bytes. Each record is checked (both checksums, index, order). *count and *used say how many records and bytes
 * were copied.
 *
 * Returns OK if at least one record was copied; copying stops before a record that cannot be read. Otherwise returns
 * TOO_LARGE (the first record needs *used bytes), NOT_FOUND (`first` is after the end of the durable log), GONE (a
 * snapshot has replaced that entry), IO, NO_MEMORY, or DAMAGED: `why` says where, and dgraft_storage_reopen finds all
 * damage. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_read(struct dgraft_storage *storage, dgraft_index first,
                                                       dgraft_index last, uint8_t *bytes, size_t size, uint32_t *count,
                                                       size_t *used, struct dgraft_why *why);

/* Returns the term of a durable entry, from memory or from the disk; 0 if it is unknown. */
dgraft_term dgraft_storage_term_at(struct dgraft_storage *storage, dgraft_index index);

/* Returns how many bytes of the log follow the entry at `index`, which is how much a follower lacks if its log ends
 * there. The result is an estimate, usually within 64 KiB. For an index before the log's beginning, returns the size of
 * the log. Only for the owner thread. */
uint64_t dgraft_storage_bytes_after(const struct dgraft_storage *storage, dgraft_index index);

/* Selects one of the two unpublished snapshots: the one that this node makes, or the one that it receives. They are
 * written side by side, under temporary names, and become part of the storage when they are published.
 *
 * dgraft_storage_snapshot_begin, _write, _seal, _reread, _check, _publish and _prove, and dgraft_storage_drop, may run
 * on any thread, one call at a time, also during dgraft_storage_perform. The other functions for snapshots are only for
 * the owner thread. A failure does not halt the storage, because nothing depends on an unpublished snapshot. */
enum dgraft_snapshot_draft { DGRAFT_SNAPSHOT_OWN = 0, DGRAFT_SNAPSHOT_RECEIVED = 1 };

/* Returns the digest of a snapshot's bytes: their XXH3-64. */
uint64_t dgraft_snapshot_digest(const void *bytes, size_t size);

/* Begins the snapshot `which`, and discards an unfinished one of that kind. If snapshot->size is 0, size and digest are
 * not known yet, and dgraft_storage_snapshot_seal sets them. Writes are split into pieces of at most `chunk_bytes`,
 * which must be at least 1. Returns OK, FULL, READ_ONLY, IO, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_begin(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which,
                                                                 const struct dgraft_snapshot *snapshot,
                                                                 uint32_t chunk_bytes, struct dgraft_why *why);

/* Appends bytes to an unpublished snapshot, and syncs them. Returns OK; MISUSE if no snapshot was begun, `offset` is
 * not the end of the bytes written so far, or the bytes exceed the snapshot's size; or FULL or IO, after which the
 * snapshot is discarded. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_write(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which, uint64_t offset,
                                                                 const void *bytes, size_t size,
                                                                 struct dgraft_why *why);

/* Ends a snapshot that was begun without a size, and sets the size and digest in *snapshot.
 * dgraft_storage_snapshot_check may then be called. Returns OK; MISUSE if the size was known, or nothing was written;
 * or FULL or IO, after which the snapshot is discarded. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_seal(struct dgraft_storage *storage,
                                                                enum dgraft_snapshot_draft which,
                                                                struct dgraft_snapshot *snapshot,
                                                                struct dgraft_why *why);

/* Copies `size` bytes of an unpublished snapshot, from `offset` on. Returns OK, MISUSE (not all of these bytes have
 * been written), IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_reread(struct dgraft_storage *storage,
                                                                  enum dgraft_snapshot_draft which, uint64_t offset,
                                                                  void *bytes, size_t size, struct dgraft_why *why);

/* Reads back the next part of an unpublished snapshot. Sets *done when the whole snapshot has been read and matches its
 * digest. Returns OK; MISUSE if the snapshot is not completely written; or IO, NO_MEMORY or DAMAGED (the digest does
 * not match), after which the snapshot is discarded. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_check(struct dgraft_storage *storage,
                                                                 enum dgraft_snapshot_draft which, bool *done,
                                                                 struct dgraft_why *why);

/* Gives a checked snapshot its final name, durably, so that the next start finds it. A received snapshot is discarded
 * instead if the storage's newest snapshot has the same position. Returns OK, MISUSE (no snapshot was begun), IO,
 * FULL. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_publish(struct dgraft_storage *storage,
                                                                   enum dgraft_snapshot_draft which,
                                                                   struct dgraft_why *why);

/* Makes a published snapshot the storage's newest, unless there is a newer one. A snapshot that this node made also
 * replaces a damaged one of the same position. dgraft_storage_drop later deletes the older of two snapshots. Only for
 * the owner thread. */
void dgraft_storage_snapshot_adopt(struct dgraft_storage *storage, enum dgraft_snapshot_draft which);

/* Copies bytes of the newest snapshot, from `offset` on. *got says how many; it is less than `size` only at the
 * snapshot's end. Returns OK, GONE (there is no snapshot), IO. Only for the owner thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_read(struct dgraft_storage *storage, uint64_t offset,
                                                                void *bytes, size_t size, size_t *got,
                                                                struct dgraft_why *why);

/* As dgraft_storage_snapshot_read, but copies bytes of the snapshot's whole file: offset 0 is the file's header. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_copy(struct dgraft_storage *storage, uint64_t offset,
                                                                void *bytes, size_t size, size_t *got,
                                                                struct dgraft_why *why);

/* Reads the next part of the newest snapshot, which must exist, to check whether it is still intact. Sets *done when
 * the whole snapshot has been read. Returns OK; DAMAGED if the snapshot is damaged or missing; IO, NO_MEMORY. After
 * *done or a failure, the next call begins again. Runs on the thread that works on snapshots. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_snapshot_prove(struct dgraft_storage *storage, bool *done,
                                                                 struct dgraft_why *why);

/* Returns the newest snapshot; all zero: none. Only for the owner thread. */
struct dgraft_snapshot dgraft_storage_snapshot(const struct dgraft_storage *storage);

/* Plans a step of the scrub, which reads the log and the newest snapshot to check whether they are still intact.
 * Planning reads no file. Returns true if dgraft_storage_scrub should be called. Returns false if the storage has
 * halted, and at the end of a pass; the next call then begins another pass. Only for the owner thread. */
bool dgraft_storage_scrub_plan(struct dgraft_storage *storage);

/* Reads the part that dgraft_storage_scrub_plan has planned, about 256 KiB. Checks records as dgraft_storage_read does,
 * and also the segments' headers and the snapshot's digest. Call this function once for each plan, on any thread, also
 * during dgraft_storage_perform, but not during dgraft_storage_drop or work on snapshots. Returns OK; DAMAGED:
 * dgraft_storage_reopen finds out what is lost; IO, NO_MEMORY: the rest of this plan is skipped. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_scrub(struct dgraft_storage *storage, struct dgraft_why *why);

/* Returns whether the last step of the scrub read the snapshot, not the log. Only for the owner thread. */
bool dgraft_storage_scrubs_snapshot(const struct dgraft_storage *storage);

/* Removes from the log, in memory, the segments that have only entries at or below `index`. The newest segment stays,
 * and so do entries after the newest snapshot. dgraft_storage_drop then removes the files. Does nothing while a write
 * is in progress, or while segments of an earlier call wait to be dropped. Only for the owner thread. */
void dgraft_storage_forget(struct dgraft_storage *storage, dgraft_index index);

/* Removes one file that is no longer needed: a superseded snapshot, or else the oldest segment that
 * dgraft_storage_forget has removed from the log. A large snapshot takes several calls. A segment is deleted, reused as
 * a spare, or kept for `keep_log_ns`. Returns whether there is more to do. If a file cannot be removed, it is tried
 * again later, or after the next start. After a failed write, unless that only lacked disk space, file descriptors or
 * memory, this function only frees the rest of a snapshot that it has begun to delete. */
bool dgraft_storage_drop(struct dgraft_storage *storage);

/* Returns the index of the log's last MEMBERSHIP entry at or before `index`, or 0. Only for the owner thread. */
dgraft_index dgraft_storage_membership_at(const struct dgraft_storage *storage, dgraft_index index);

/* The result of dgraft_storage_stats. Counters begin at 0 when the storage is opened. */
struct dgraft_storage_stats {
    uint64_t writes; /* batches written to the log */
    uint64_t syncs;
    uint64_t system_calls;
    uint64_t bytes_written;
    uint64_t segments;         /* sequence number of the log's newest segment; not a count of files */
    uint64_t spares;           /* segments prepared besides the next one */
    uint64_t spares_late;      /* segments that had to be made on the commit path, because none was prepared */
    uint64_t segments_dropped; /* segments that dgraft_storage_drop has removed */
    uint64_t index_bytes;      /* memory used by the log's sparse index */
    uint64_t scrub_passes;     /* complete passes of the scrub */
    uint64_t scrubbed_bytes;
    uint64_t segments_reused; /* how many of `segments_dropped` became spares, for the log to overwrite */
};
void dgraft_storage_stats(const struct dgraft_storage *storage, struct dgraft_storage_stats *stats);

/* Appends an empty batch, which records that all earlier entries are durable, and closes the storage. Skips that batch
 * after a failed write, while a write is in progress, or if the entries are already recorded as durable. NULL is
 * ignored. Returns OK, POISONED (this or an earlier write failed) or NO_MEMORY; the storage is closed in any case. */
enum dgraft_status dgraft_storage_close(struct dgraft_storage *storage, struct dgraft_why *why);

/* Closes the storage without writing anything, as a crash would. For tests, and for a storage that has halted. NULL is
 * ignored. */
void dgraft_storage_abandon(struct dgraft_storage *storage);

#ifdef __cplusplus
}
#endif
#endif
