/* Reads the log of one path, and prints what `raftctl log` was asked for. */
#ifndef LOG_SHOW_H
#define LOG_SHOW_H

#include "log_decoder.h"
#include "log_filter.h"

#include <dgraft/fs.h>
#include <stdio.h>

enum log_mode { LOG_MODE_ENTRIES = 0, LOG_MODE_RAW = 1, LOG_MODE_STATS = 2, LOG_MODE_FOLLOW = 3 };

/* One folder of a log that has several (log_archive.h). */
struct log_part {
    bool only_counts;  /* no match is shown */
    bool is_continued; /* it continues another one, so its beginning is no news */
    bool has_heading;  /* that was printed */

    /* Only these pieces are read, without the backup; all zero: everything is. */
    uint64_t first_piece;
    uint64_t last_piece;

    /* FOLLOW ends at this result of inspect_follow_deadline, or when the function returns true. */
    uint64_t deadline;
    bool (*is_superseded)(void *context);
    void *context;

    /* The results */
    uint64_t matches;
    bool has_doubts; /* a match that was counted needs earlier entries for its status */
    dgraft_index last;
    bool was_superseded;
};

struct log_options {
    FILE *stream;
    FILE *messages;
    enum log_mode mode;
    struct log_filter filter;
    bool json;
    bool terminal;               /* print a heading, and shorten very long commands */
    bool with_path;              /* begin each line with the path */
    bool only_new;               /* FOLLOW begins after the last entry */
    size_t last;                 /* show only so many of the newest matches; 0: all */
    uint64_t duration_ns;        /* for FOLLOW; 0: no limit */
    struct log_decoder *decoder; /* NULL: none */
    struct log_part *part;       /* NULL: the path has the whole log */
    struct dgraft_fs *below;     /* the real files, if the log is read through a view (dgraft/history.h); else NULL */
};

/* Returns false, after a message, if the log is damaged or unreadable, or entries had to be skipped. */
bool log_show(const struct log_options *options, struct dgraft_fs *fs, const char *path);

#endif
