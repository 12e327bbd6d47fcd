/* The two forms in which raftctl inspect shows the results of dgraft_inspect. */
#ifndef INSPECT_VIEW_H
#define INSPECT_VIEW_H

#include "inspect_history.h"
#include "inspect_payload.h"
#include "node/directory/apply_marker.h"

#include <dgraft/verdict.h>
#include <stdio.h>

/* Which rows of the tables of batches and records to show. */
enum inspect_rows {
    INSPECT_ROWS_SOME = 1, /* all of a small log; the first and last ones of a large log, and their number */
    INSPECT_ROWS_ALL = 2,
    INSPECT_ROWS_NONE = 3
};

struct inspect_options {
    enum inspect_rows rows;
    dgraft_index from; /* show only records, and batches with records, from this index on */
    dgraft_index to;   /* and up to this one */
    enum inspect_payload payload;
    bool quiet;          /* show only the verdict */
    uint64_t age_max_ns; /* of an archive; 0: any */
    bool foreign;        /* the path holds another program's data: no command is shown as one of raftd */
    bool shorten;        /* long descriptions of records are cut, for a terminal */
    bool finds_owner;    /* the files decide `foreign`, and whose remedies this process gives */
};

static inline enum inspect_payload inspect_payload_form(const struct inspect_options *options)
{
    return options->foreign && options->payload == INSPECT_PAYLOAD_JSON ? INSPECT_PAYLOAD_JSON_FOREIGN
                                                                        : options->payload;
}

/* The result for one path; `verdict` is valid if `status` is OK. */
struct inspect_result {
    enum dgraft_status status;
    struct dgraft_verdict verdict;
    struct dgraft_why why;
    const char *other; /* describes the file if another command reads it; otherwise NULL */
    struct apply_interruption interruption;
    bool has_database; /* it is an SQLite member's directory, whose database file is not read */
    struct inspect_history history;
};

struct verdict_visitor;

/* Judges a path, and shows its contents to a visitor unless that is NULL. May set options->foreign. `result` must be
 * all zero, and the caller frees its history. */
void inspect_run(struct dgraft_fs *fs, const char *path, const struct verdict_visitor *visitor,
                 struct inspect_options *options, struct inspect_result *result);

/* Returns whether the summary is complete: it is not if a newer version wrote a part of the files. */
bool inspect_readable(const struct inspect_result *result);

/* Returns whether the files are sound, which determines the exit code. */
bool inspect_healthy(const struct inspect_result *result);

/* Returns whether the verdict describes result->interruption. A single one is not part of it: any kill can cause it. */
bool inspect_verdict_has_crash(const struct inspect_result *result);

/* Reads the members that a snapshot names. Returns false if its header is bad, or there are none. */
bool inspect_snapshot_members(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot_header *header,
                              struct dgraft_members *members);

/* Shows one path as tables, a verdict and a remedy. Returns false if it is damaged or unreadable. */
bool inspect_show_text(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options);

/* The same as objects, one per line (docs/reference.md describes the fields). */
bool inspect_show_json(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options);

/* Print one batch or record as a row of the tables for people, or as an object. */
void inspect_text_batch_heading(FILE *stream, dgraft_index last);
void inspect_text_batch(FILE *stream, const char *path, const struct dgraft_batch *batch);
void inspect_text_record(FILE *stream, const struct inspect_options *options, const struct dgraft_record *record,
                         enum dgraft_refusal refusal, enum inspect_status status);
/* Ends a row with the status and the description, of which at most bytes_max are shown; 0: all. */
void inspect_text_finish(FILE *stream, enum inspect_status status, const char *text, size_t bytes_max);
void inspect_json_batch(FILE *stream, const char *path, const struct dgraft_batch *batch);
void inspect_json_record(FILE *stream, const struct inspect_options *options, const char *path, uint64_t offset,
                         const struct dgraft_record *record, enum dgraft_refusal refusal, enum inspect_status status);

/* Returns the description of a record with nothing cut, which the caller frees; NULL if there is no memory. */
char *inspect_hint_whole(const struct inspect_options *options, const struct dgraft_record *record,
                         enum dgraft_refusal refusal);

/* Prints the last object of a path, which has the verdict. */
void inspect_json_summary(FILE *stream, const char *path, const struct inspect_result *result);

#define INSPECT_VERDICT_BYTES (DGRAFT_FINDINGS_MAX * 2 * DGRAFT_WHY_BYTES)

/* Writes the verdict on a path, and what to do about it, as one line that is not escaped. Returns text. */
char *inspect_verdict(const struct inspect_result *result, char *text, size_t text_bytes);

/* Returns "healthy", "damaged" or "unreadable". */
const char *inspect_verdict_word(const struct inspect_result *result);

/* Return whether rows with these indexes should be shown. */
bool inspect_wants_batch(const struct inspect_options *options, const struct dgraft_batch *batch);
bool inspect_wants_record(const struct inspect_options *options, const struct dgraft_record *record);

#endif
