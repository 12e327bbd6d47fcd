/* The second pass over a log. It gives each entry its status, hands on those that match, and reports gaps. It ends where
 * the summary did, because a running node may have written more. */
#ifndef LOG_READER_H
#define LOG_READER_H

#include "log_print.h"
#include "log_summary.h"

/* Names a record: an index alone may occur in several batches. */
struct log_mark {
    struct inspect_place place;
    dgraft_index index;
};

struct log_reader {
    /* Set by the caller, who leaves the rest zero */
    const struct log_summary *summary;
    void (*found)(void *context, const struct log_line *line, struct inspect_place place);
    void *context;
    struct log_mark begin; /* nothing before it is handed on or reported */
    bool counting;         /* nothing is reported, and lines are decoded only to search them */

    /* The results */
    bool has_gap;
    bool damaged;
    bool passed_end; /* of the filter's range */

    struct inspect_judge judge;
    bool following;
    bool passed_until;
    struct dgraft_batch batch; /* that is being read */
    bool skipping;             /* its records */
    bool repeating;            /* they were handed on before */
    dgraft_index committed_to; /* of its entries */
    uint64_t number;           /* of the newest intact batch */
    struct inspect_place judged_to;
    struct inspect_place shown_to;
    dgraft_index next;
};

/* Read the whole log, or what the summary has found since the last call. Both return as dgraft_inspect does. */
enum dgraft_status log_reader_read(struct log_reader *reader, struct dgraft_why *why);
enum dgraft_status log_reader_poll(struct log_reader *reader, struct dgraft_why *why);

void log_reader_free(struct log_reader *reader);

#endif
