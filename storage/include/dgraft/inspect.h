/* Reads the files of a node's directory and reports what they hold, batch by batch and record by record, for `raftctl
 * inspect`, other tools and tests. An inspection never writes, and checks the lock without taking it. It works while a
 * node runs, and on any bytes: damage is reported as a finding. */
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

/* How serious a finding of dgraft_inspect is. The worst finding decides the verdict. */
enum dgraft_severity {
    /* Worth knowing, but no action is needed: for example a torn tail, which the next start truncates. */
    DGRAFT_SEVERITY_NOTE = 1,
    DGRAFT_SEVERITY_DAMAGE = 2, /* acknowledged data is damaged or missing, or a file is not what it should be */
    DGRAFT_SEVERITY_NEWER = 3   /* written by a newer version: nothing is wrong, but this version cannot read it */
};

/* One of the four slots of the file `state`. A slot holds one save of the node's identity, term and vote. */
struct dgraft_state_slot {
    uint32_t slot;               /* 0 to 3 */
    uint64_t offset;             /* where the slot begins in the file */
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    uint64_t version;            /* number of this save; the highest one is current */
    dgraft_term term;
    dgraft_node_id vote;
    uint32_t generation; /* how often the node has lost its term, vote or log tail */
    struct dgraft_identity identity;
    /* Number of the newest batch that was durable before this save; 0: not recorded. */
    uint64_t batch;
    struct dgraft_position floor; /* the last durable entry: the log's last position after batch `batch` */
    /* The disk id that the node has used since it lost its term, vote or log tail; 0: the node still uses the disk id
     * in `identity`. */
    uint64_t successor;
    bool joined; /* the directory was made with an empty log, for a node that joins or replaces a lost disk */
    /* The cluster fingerprint; 0: none is stored. A node stores it only when it needs to, for example while the list of
     * members does not name every disk id. See dgraft_storage_keep_birth. */
    uint64_t birth;
    bool upgraded; /* the command version was raised: see dgraft_storage_note_upgrade */
    /* The last index that a restored cluster took over from the old one; 0: not recorded. */
    dgraft_index inherited;
    bool may_be_ahead; /* see struct dgraft_storage_write */
};

/* The header of a segment, which is one file of the log. */
struct dgraft_segment_header {
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    struct dgraft_identity identity;
    uint64_t sequence;    /* the segment's sequence number, which is also in the file's name */
    uint64_t first_batch; /* number of the segment's first batch */
    /* Number of the batch that precedes `first_batch`. Later batches in older segments are not part of the log. */
    uint64_t follows;
    uint32_t chain;     /* checksum of batch `follows` */
    dgraft_index first; /* index at which the segment's first batch begins; only informative */
    /* Size of the file when the log began to use it; 0: that size was not known to be durable. */
    uint64_t made_bytes;
    uint64_t file_bytes; /* current size of the file */
    uint16_t version;    /* of the format. From version 2 on, batches may have a `records_hash` */
};

/* The header of a snapshot file. After it come `snapshot.size` bytes with the members, the sessions, and the state
 * machine's state. */
struct dgraft_snapshot_header {
    enum dgraft_refusal refusal; /* DGRAFT_ACCEPT: the other fields are valid */
    struct dgraft_identity identity;
    struct dgraft_snapshot snapshot; /* the snapshot's digest is the XXH3-64 of the bytes after the header */
    /* For a snapshot that is being received: the maximum size of one write. See also DGRAFT_SNAPSHOT_SUSPECT. */
    uint32_t chunk_bytes;
    uint64_t file_bytes; /* current size of the file */
};

/* As `chunk_bytes` of struct dgraft_snapshot_header, marks a snapshot or backup whose state may have diverged. */
#define DGRAFT_SNAPSHOT_SUSPECT UINT32_MAX

/* The header of a batch: records that were written with one sync. A batch truncates the log after `keep`, and then
 * appends `count` entries, unless `mends` is set. */
struct dgraft_batch {
    uint64_t offset;              /* where the batch begins in its segment's file */
    uint64_t length;              /* size of header and records in bytes */
    enum dgraft_refusal refusal;  /* why the batch is invalid; DGRAFT_ACCEPT: it is valid */
    uint64_t number;              /* ascends from batch to batch, across segments */
    uint32_t checksum;            /* checksum of the batch's header */
    uint32_t previous;            /* `checksum` of the previous batch */
    dgraft_index keep;            /* the batch truncates the log after this index */
    dgraft_index first;           /* index of the batch's first record */
    uint32_t count;               /* number of records */
    struct dgraft_position floor; /* the last durable entry when this batch was written */
    dgraft_index commit;          /* newest known commit index when this batch was written */
    dgraft_index membership;      /* index of the newest MEMBERSHIP entry */
    uint64_t wall_clock_ns;       /* time of day of the write */
    /* `version` of the newest save of term and vote that was known to be durable when this batch was written. */
    uint64_t saves;
    dgraft_term term;          /* the term in the save that `saves` names */
    uint32_t records_checksum; /* CRC32C of all records */
    /* The whole log before this batch is superseded. The log restarts after `floor`, the last entry of a snapshot. */
    bool restart;
    /* The batch is a repair: its entries replace damaged ones at or below `keep`, which is the log's last index. */
    bool mends;
    uint64_t records_hash; /* XXH3-64 of all records; 0 if dgraft 0.8.0 or earlier wrote the batch */
};

/* The callbacks through which dgraft_inspect reports what it reads. Any of them may be NULL. Their arguments are views,
 * valid during the call. */
struct dgraft_inspect_visitor {
    void *context; /* the first argument of each callback */
    /* Called for each slot of the file `state`. */
    void (*state_slot)(void *context, const char *path, const struct dgraft_state_slot *slot);
    /* Called for each segment. Of a damaged header, only `refusal`, `file_bytes` and `sequence` (from the file's name)
     * are set. The batches of such a segment are still visited. */
    void (*segment)(void *context, const char *path, const struct dgraft_segment_header *header);
    /* Called for the newest snapshot. If that is damaged, also called for the newest intact one. */
    void (*snapshot)(void *context, const char *path, const struct dgraft_snapshot_header *header);
    /* Called for each batch, valid or not, before its records. */
    void (*batch)(void *context, const char *path, const struct dgraft_batch *batch);
    /* Called for each record of the batch that was visited last. A later batch may replace the record: see `keep` in
     * struct dgraft_batch. */
    void (*record)(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                   enum dgraft_refusal refusal);
    /* Called for each finding. `text` says what is wrong, and `remedy` what to do about it. Neither is empty. */
    void (*finding)(void *context, const char *path, uint64_t offset, enum dgraft_severity severity, const char *text,
                    const char *remedy);
    /* Records of an intact batch are visited without checking each payload's own checksum, which is faster. The batch's
     * checksum covers them, unless they were damaged in memory before they were written. */
    bool trust_batches;
};

/* A range of entries, including both ends. */
struct dgraft_inspect_stretch {
    dgraft_index first;
    dgraft_index last;
};

/* As `term` of a summary, marks a folder or a piece of an archive, which `raftctl archive` writes. No node starts on
 * it, and its identity names no member. */
#define DGRAFT_ARCHIVE_TERM (UINT64_C(1) << 62)

/* What dgraft_inspect has found in a directory or file. */
struct dgraft_inspect_summary {
    struct dgraft_identity identity;
    bool has_identity; /* `identity` is valid */
    /* The disk id that the node has used since it lost its term, vote or log tail; 0: the node still uses the disk id
     * in `identity`. */
    uint64_t successor;
    /* A node holds the directory's lock. Bytes at the log's end may be incomplete, because they are being written. */
    bool running;
    dgraft_term term;
    dgraft_node_id vote;
    struct dgraft_position snapshot; /* the last entry of the newest intact snapshot; {0,0}: none */
    uint64_t snapshot_bytes;         /* size of `snapshot`, without the header of its file */
    struct dgraft_position first;    /* the log's first current entry; {0,0}: the log is empty */
    struct dgraft_position last;     /* the log's last entry */
    struct dgraft_position floor;    /* the last entry that a later batch records as durable */
    dgraft_index commit;             /* the highest commit index that a batch records */
    uint64_t segments;
    uint64_t spares; /* segments prepared for later; their contents are not read */
    uint64_t batches;
    uint64_t records;    /* all records seen, including superseded ones */
    uint64_t torn_bytes; /* size of unfinished writes, which a start truncates */
    uint32_t notes;      /* number of findings with DGRAFT_SEVERITY_NOTE */
    uint32_t damages;    /* number of findings with DGRAFT_SEVERITY_DAMAGE */
    /* Number of `notes` about damage that affects no current entry, usually because it has been repaired. */
    uint32_t mended;
    /* For a directory: the damaged entries that a start fetches from other members, in ascending order. If `refused` is
     * set, the start fails instead, and the list is empty. */
    struct dgraft_inspect_stretch missing[DGRAFT_DAMAGE_MAX];
    uint32_t missing_count; /* number of ranges in `missing` */
    /* Number of current entries that can still be read in damaged batches. A start writes them again. */
    uint64_t salvaged;
    /* A start refuses the directory, for example because it is damaged or was written by a newer version. */
    bool refused;
    /* The node has lost its term, vote or log tail. A start gives it a new disk id, unless it is the only voter. */
    bool recovering;
    /* The directory was made with an empty log, for a node that joins or replaces a lost disk. */
    bool joined;
    /* The log's end is damaged, and nothing says what it held. Any entries after `last` are missing, and they may have
     * been committed. */
    bool end_lost;
    bool incomplete; /* the path is a single file that ends too early; this counts among the `damages` */
    bool suspect;    /* the header of `snapshot`, or of the single file, has DGRAFT_SNAPSHOT_SUSPECT */
};

/* Reads a directory, or a single file of one (state, segment or snapshot), reports its contents in order to `visitor`
 * (not NULL), and fills in *summary. Returns OK if everything could be read, even if it is damaged or was written by a
 * newer version: see the summary and the findings. Otherwise returns NOT_FOUND, READ_ONLY (no permission), IO,
 * NO_MEMORY, or DAMAGED if the path is not a file or directory of dgraft, or is a directory without `state` and
 * segments. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect(struct dgraft_fs *fs, const char *path,
                                                  const struct dgraft_inspect_visitor *visitor,
                                                  struct dgraft_inspect_summary *summary, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
