/* Types and functions that the parts of an inspection share.
 *
 * Recovery reads a log as well, but it holds the lock and ends at the first contradiction. Inspection continues there,
 * reports each place, and works while a node writes and removes files. Both read with segment_scan.h and decide with
 * recovery_table.h. */
#ifndef DGRAFT_INSPECT_PASS_H
#define DGRAFT_INSPECT_PASS_H

#include "inspect_bulk.h"
#include "inspect_map.h"
#include "inspect_start.h"
#include "storage/log/segment_scan.h"
#include "storage/storage_why.h"

enum { INSPECT_WINDOW_BYTES = 262144 };

/* A segment, as its header describes it. */
struct dgraft_inspect_segment {
    uint64_t sequence;
    char name[256];                      /* in the directory; empty for a single file, whose name is the path itself */
    struct dgraft_segment_header header; /* rebuilt from the first batch if the stored one is damaged */
    enum dgraft_refusal stored;          /* the verdict on the header in the file */
    bool newest;
    bool only;
    bool behind;    /* the header is bad, but batches were written after it */
    bool gone;      /* the running node has removed it since it was listed: a snapshot holds its entries */
    bool void_;     /* it has no complete batch, so its header is not in force */
    uint64_t limit; /* batches after this one are not part of the log */
};

struct dgraft_inspect_pass {
    struct dgraft_disk disk;
    const struct dgraft_inspect_visitor *visitor;
    dgraft_inspect_records *records; /* NULL: the visitor gets each record */
    struct dgraft_inspect_summary *summary;
    struct dgraft_why *why;
    struct dgraft_scan scan;
    struct dgraft_plan plan;
    bool single;
    dgraft_index unchecked_to; /* as for dgraft_recover_snapshot */
    uint64_t required;         /* batches up to this number are known to have been synced */
    uint64_t number;           /* number of the newest batch in force */
    uint32_t chain;
    bool broken;   /* something earlier is damaged, so that the next batch cannot be compared with its predecessor */
    bool outdated; /* a segment was gone, and no later batch was read: the log continues in segments that were not
                      listed */
    struct dgraft_log_index log;
    uint64_t saves;
    dgraft_term saved_term;
    struct dgraft_map *map; /* NULL: the caller does not need a map */
    bool mends;             /* a batch replaced damaged entries */
    bool newer;             /* a newer version wrote a part of it: entries that seem to be missing may be there */
    struct dgraft_inspect_start start;
};

/* Remedies for findings, besides those of storage_why.h. */
#define NOTHING_TO_DO_TEXT  "nothing"
#define START_REPAIRS_TEXT  "nothing: the next start repairs it"
#define START_REWRITES_TEXT "check the disk and start the node: it writes again what can still be read"
#define WATCH_DISK_TEXT     "nothing for the log; check the disk when there are more of these"

/* Returns whether a node holds the lock of a directory. */
bool dgraft_inspect_is_running(struct dgraft_disk *disk);

/* Returns the remedy if a start would find that the node has forgotten its promises. */
const char *dgraft_inspect_forget_remedy(const struct dgraft_inspect_pass *pass);

/* Reports that a single file was cut short. `whole_bytes` is its size before that; 0: unknown. */
void dgraft_inspect_tell_incomplete(struct dgraft_inspect_pass *pass, const char *path, uint64_t file_bytes,
                                    uint64_t whole_bytes);

/* Counts and reports a finding. */
__attribute__((format(printf, 6, 7))) void dgraft_inspect_tell(struct dgraft_inspect_pass *pass, const char *path,
                                                               uint64_t offset, enum dgraft_severity severity,
                                                               const char *remedy, const char *format, ...);

/* Reports that a file or a part of the log is lost. A start may be able to fetch what it held, or may have done so
 * already: recovery decides whether any action is needed. Not for a single file. */
void dgraft_inspect_tell_lost(struct dgraft_inspect_pass *pass, const char *path, const char *text);

/* Reports that a newer version wrote this place. */
void dgraft_inspect_tell_newer(struct dgraft_inspect_pass *pass, const char *path, uint64_t offset);

/* Reads a segment's header, or rebuilds it. No batch up to the number `older` can be in it. Returns OK, or the status
 * for the file system's error. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_header(struct dgraft_inspect_pass *pass, uint64_t older,
                                                         struct dgraft_inspect_segment *segment);

/* Sets *whole if the first batch of a segment is complete. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_first(struct dgraft_inspect_pass *pass,
                                                        struct dgraft_inspect_segment *segment, bool *whole);

/* Visits a segment with its header, batches and records, and reports what is wrong with them. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_segment(struct dgraft_inspect_pass *pass,
                                                          const struct dgraft_inspect_segment *segment);

/* Visits the batches and records of the segment whose file is open. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_inspect_batches(struct dgraft_inspect_pass *pass, const char *path,
                                           const struct dgraft_inspect_segment *segment);

/* Visits the state file's slots. *best is the one in force; its refusal is ACCEPT if there is one. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_state(struct dgraft_inspect_pass *pass, const char *name,
                                                        struct dgraft_state_slot *best);

/* Compares the state with what the log knows about it. A running node may have saved it since it was read, so it is
 * read again. */
void dgraft_inspect_compare_state(struct dgraft_inspect_pass *pass, struct dgraft_state_slot best);

/* Inspect the path that the pass was set up for: a directory, or a single file. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_directory(struct dgraft_inspect_pass *pass);
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_file(struct dgraft_inspect_pass *pass, const char *path);

/* Inspects a directory or file, and fills `map`, which must be empty and may be NULL. With a map, the path must be a
 * directory. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_mapped(struct dgraft_fs *fs, const char *path,
                                                         const struct dgraft_inspect_visitor *visitor,
                                                         struct dgraft_inspect_summary *summary, struct dgraft_map *map,
                                                         struct dgraft_why *why);

#endif
