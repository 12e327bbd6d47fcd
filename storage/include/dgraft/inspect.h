/* Reads the files of a node's directory and reports what they hold, batch by batch and record by record, for `raftctl
 * inspect`, other tools and tests. It never writes, and checks the lock without taking it. It works while a node runs,
 * and on any bytes: damage becomes a finding. */
#ifndef DGRAFT_INSPECT_H
#define DGRAFT_INSPECT_H

#include <dgraft/fs.h>
#include <dgraft/record.h>
#include <dgraft/storage.h>

#ifdef __cplusplus
extern "C" {
#endif

enum dgraft_file_type {
    DGRAFT_FILE_UNKNOWN = 0,
    DGRAFT_FILE_STATE = 1,
    DGRAFT_FILE_SEGMENT = 2,
    DGRAFT_FILE_SPARE = 3, /* a segment prepared for later: its contents are not read */
    DGRAFT_FILE_SNAPSHOT = 4
};

/* How bad a finding is. The verdict follows from the worst one. */
enum dgraft_severity {
    DGRAFT_SEVERITY_NOTE = 1,   /* worth knowing, but no action is needed: for example a torn tail, which the next start
                                   truncates */
    DGRAFT_SEVERITY_DAMAGE = 2, /* acknowledged data is damaged or missing, or a file is not what it should be */
    DGRAFT_SEVERITY_NEWER = 3   /* written by a newer version: nothing is wrong, but this version cannot read it */
};

struct dgraft_state_slot {
    uint32_t slot; /* 0 to 3 */
    uint64_t offset;
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    uint64_t version;            /* of this save; the highest one is in force */
    dgraft_term term;
    dgraft_node_id vote;
    uint32_t generation;
    struct dgraft_identity identity;
    uint64_t batch;               /* number of the newest batch that was durable before this save; 0: not recorded */
    struct dgraft_position floor; /* the log's last position after that batch */
    uint64_t successor; /* the new disk id in the membership, since the node forgot its promises; 0: still that of
                           `identity` */
    bool joined;        /* the directory was made with an empty log, for a node that joins or replaces a lost disk */
    uint64_t birth; /* the cluster fingerprint, which is kept while the members' list does not name every disk id; 0:
                           none */
    bool upgraded;  /* see dgraft_storage_note_upgrade */
    dgraft_index inherited; /* see struct dgraft_storage_write */
};

struct dgraft_segment_header {
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    struct dgraft_identity identity;
    uint64_t sequence;
    uint64_t first_batch; /* number of its first batch */
    uint64_t follows;     /* number of the batch before the first one: later batches in older segments are void */
    uint32_t chain;       /* checksum of that batch */
    dgraft_index first;   /* smallest index that the first batch may begin with, for people */
    uint64_t made_bytes;  /* size of the file when the log began to use it, synced by then; 0: this was not certain */
    uint64_t file_bytes;  /* current size */
};

/* A snapshot's file: this header, then `snapshot.size` bytes with the members, the sessions, and the state machine's
 * state. */
struct dgraft_snapshot_header {
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    struct dgraft_identity identity;
    struct dgraft_snapshot snapshot; /* the digest is the XXH3-64 of its bytes */
    uint32_t chunk_bytes;            /* for a snapshot that is being received: no write of it was larger */
    uint64_t file_bytes;             /* current size */
};

/* This value of `chunk_bytes` marks a snapshot or backup whose state may be wrong. Versions before 0.4.0 ignore it. */
#define DGRAFT_SNAPSHOT_SUSPECT UINT32_MAX

struct dgraft_batch {
    uint64_t offset;
    uint64_t length;             /* size of header and records in bytes */
    enum dgraft_refusal refusal; /* why the batch is invalid; DGRAFT_ACCEPT: it is valid */
    uint64_t number;
    uint32_t checksum;
    uint32_t previous; /* checksum of the batch before it */
    dgraft_index keep;
    dgraft_index first;
    uint32_t count;
    struct dgraft_position floor;
    dgraft_index commit;
    dgraft_index membership;
    uint64_t wall_clock_ns;
    uint64_t saves;   /* version of the newest state that was known durable when this batch was written */
    dgraft_term term; /* the term in that state */
    uint32_t records_checksum;
    bool restart; /* the whole log before this batch is superseded, and restarts after `floor`, which a snapshot
                     holds */
    bool mends;   /* its entries replace damaged ones at or below `keep`, which is the last index */
};

/* Any callback may be NULL. Views are valid during the call. */
struct dgraft_inspect_visitor {
    void *context;
    void (*state_slot)(void *context, const char *path, const struct dgraft_state_slot *slot);
    /* A damaged header has only `file_bytes`, and the `sequence` in the file's name. Its batches are still visited. */
    void (*segment)(void *context, const char *path, const struct dgraft_segment_header *header);
    void (*snapshot)(void *context, const char *path, const struct dgraft_snapshot_header *header);
    void (*batch)(void *context, const char *path, const struct dgraft_batch *batch);
    /* A record in the batch visited last. A later batch may replace it: see `keep`. */
    void (*record)(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                   enum dgraft_refusal refusal);
    /* `text` says what is wrong, and `remedy` what to do about it. Neither is empty. */
    void (*finding)(void *context, const char *path, uint64_t offset, enum dgraft_severity severity, const char *text,
                    const char *remedy);
    /* Records of an intact batch are visited without checking each payload's own checksum, which is faster. The batch's
     * checksum covers them, unless they were damaged in memory before they were written. */
    bool trust_batches;
};

struct dgraft_inspect_stretch {
    dgraft_index first;
    dgraft_index last;
};

struct dgraft_inspect_summary {
    struct dgraft_identity identity;
    bool has_identity;
    uint64_t successor; /* see struct dgraft_state_slot */
    bool running;       /* another process holds the directory's lock: bytes at the log's end may be incomplete because
                           they are being written */
    dgraft_term term;
    dgraft_node_id vote;
    struct dgraft_position snapshot; /* the newest complete snapshot; {0,0}: none */
    uint64_t snapshot_bytes;
    struct dgraft_position first; /* of the entries in force */
    struct dgraft_position last;
    struct dgraft_position floor;
    dgraft_index commit;
    uint64_t segments;
    uint64_t spares; /* segments prepared for later; their contents are not read */
    uint64_t batches;
    uint64_t records; /* all records seen, including superseded ones */
    uint64_t torn_bytes;
    uint32_t notes;
    uint32_t damages;
    uint32_t
        mended; /* how many notes are about damaged batches without any entry in force, mostly because it was repaired
                   since */
    /* For a directory: the damaged entries that a start fetches from other members, in ascending order. If `refused` is
     * set, a start fails before that, and the list is empty. */
    struct dgraft_inspect_stretch missing[DGRAFT_DAMAGE_MAX];
    uint32_t missing_count;
    uint64_t salvaged; /* readable entries in force from damaged batches: a start writes them again */
    bool refused;      /* a start refuses the directory, because it is damaged or was written by a newer version */
    bool recovering;   /* the node has lost its promises: a start gives it a new disk id, unless it is the only
                          voter */
    bool joined;       /* see struct dgraft_state_slot */
    bool end_lost;     /* the log's end is damaged, and nothing says what it held: entries after `last` are missing if
                          there were any, and they may have been committed */
    bool incomplete;   /* the path is a single file that was cut short; this counts among the `damages` */
    bool suspect;      /* the header of `snapshot`, or of the single file, has DGRAFT_SNAPSHOT_SUSPECT */
};

/* Visits a directory, or a single file of one (state, segment or snapshot), in order. Returns OK if everything could be
 * read, even if it is damaged or was written by a newer version: see the summary and the findings. Otherwise NOT_FOUND,
 * READ_ONLY (no permission), IO, NO_MEMORY, or DAMAGED if the path is not a file or directory of dgraft at all. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect(struct dgraft_fs *fs, const char *path,
                                                  const struct dgraft_inspect_visitor *visitor,
                                                  struct dgraft_inspect_summary *summary, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
