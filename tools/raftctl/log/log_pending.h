/* Remembers the entries that --follow has printed as uncommitted, and says when they are committed. */
#ifndef LOG_PENDING_H
#define LOG_PENDING_H

#include "log_print.h"

struct log_pending_entry;

/* An all-zero struct is an empty list. */
struct log_pending {
    struct log_pending_entry *entries;
    size_t count;
    size_t capacity;
};

/* Adds a line of the batch at `place`, with the status that it has once it is committed. Returns false if there is no
 * memory. */
bool log_pending_add(struct log_pending *pending, const struct log_options *options, const char *path,
                     const struct log_line *line, struct inspect_place place);

/* Reports the entries that are committed by now, and forgets them and the replaced ones. */
void log_pending_confirm(struct log_pending *pending, const struct log_options *options, const char *path,
                         const struct inspect_history *history);

void log_pending_free(struct log_pending *pending);

#endif
