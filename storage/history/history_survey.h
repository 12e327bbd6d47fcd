/* Finds the spans of a log that can be restored, from its batches in their order (history.h).
 *
 * A span ends where the log restarts after a snapshot that it did not lead to, and where batches are missing. It may end
 * in a deposed leader's entries, so only those up to its own commit index count.
 *
 * A node cannot read all kept segments at each start. So an empty file marks each one that has a break (log_breaks.h). A
 * quick survey checks these, and reads only the headers of the oldest segment and of the neighbours of each break. */
#ifndef DGRAFT_STORAGE_HISTORY_SURVEY_H
#define DGRAFT_STORAGE_HISTORY_SURVEY_H

#include "log_breaks.h"

struct dgraft_disk;
struct dgraft_batch;
struct dgraft_segment_header;

enum survey_depth { SURVEY_HEADERS, SURVEY_CONTENTS };

/* A span that has ended, and the gap after it. It may have no committed entry, as long as a repair can join it to others. */
struct survey_part {
    struct dgraft_history_span span;
    dgraft_index lost; /* the gap's first entry; 0: no repair could close the gap */
    uint64_t present;  /* how many of the gap's entries are known to be there */
    uint64_t damaged;  /* the segment whose damage has caused it; 0: none is known */
    bool precedes_repair;
};

/* All zero at the beginning. */
struct survey {
    uint32_t count;
    struct survey_part parts[DGRAFT_HISTORY_SPANS_MAX];
    uint64_t damaged;                /* the newest segment with damage that is in no part */
    struct dgraft_history_span open; /* first 0: it has no batch yet */
    bool is_whole;                   /* the oldest span begins where its directory was made */
    dgraft_index last;               /* entry */
    uint64_t number;                 /* of the last batch; 0: unknown */
    dgraft_index unsure;             /* the end of the oldest batch that is not known to be committed; 0: none */
    uint64_t unsure_wall_ns;
    uint64_t sequence; /* of the last segment that was read */
};

/* The segments that a quick survey reads besides the oldest, in ascending order. */
struct survey_stops {
    uint64_t oldest; /* gaps before this segment were too many to note */
    uint32_t count;
    struct survey_stop {
        uint64_t sequence;
        enum survey_depth depth;
    } items[LOG_BREAKS_MAX];
};

/* These add the stops for a break in a segment of the log, and in a kept one. */
void dgraft_survey_add_break(struct survey_stops *stops, uint64_t sequence);
void dgraft_survey_add_mark(struct survey_stops *stops, uint64_t sequence);

/* Lists the kept segments from `oldest` up to `end`, with which the log begins. Returns their number, or a negative errno.
 * *oldest becomes the first of them, or `end`. */
int64_t dgraft_survey_list(struct dgraft_disk *disk, uint64_t *oldest, uint64_t end, struct survey_stops *stops);

/* These take an intact header or batch, and return true if batches are missing before it. */
bool dgraft_survey_note_header(struct survey *survey, const struct dgraft_segment_header *header);
bool dgraft_survey_note_batch(struct survey *survey, const struct dgraft_batch *batch);

/* Ends the open span. */
void dgraft_survey_end_span(struct survey *survey);

/* Notes that damage in a segment has caused the last gap. */
void dgraft_survey_note_damage(struct survey *survey, uint64_t sequence);

/* Returns the newest segment with damage that was not repaired; 0: none. */
uint64_t dgraft_survey_damaged(const struct survey *survey);

/* Returns the spans before the open one. */
struct dgraft_history_spans dgraft_survey_earlier(const struct survey *survey);

/* Takes the batches of a segment, kept or not. With SURVEY_HEADERS, they end at the first bad header. */
void dgraft_survey_read(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                        enum survey_depth depth);

/* Reads the next segment of a quick survey, which begins with `oldest`. Returns false after the last one. */
bool dgraft_survey_step(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t oldest,
                        const struct survey_stops *stops);

/* Returns how much of the last `keep_ns` before `wall_ns` lies in no span. */
uint64_t dgraft_survey_missing_ns(const struct survey *survey, uint64_t keep_ns, uint64_t wall_ns);

#endif
