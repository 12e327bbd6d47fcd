/* Prints entries and messages for `raftctl log`. */
#ifndef LOG_PRINT_H
#define LOG_PRINT_H

#include "log_conditions.h"
#include "log_show.h"

#include <jansson.h>

/* An entry, and what is known about it. */
struct log_line {
    struct log_entry entry;
    enum inspect_status status;
    enum inspect_status once_committed; /* what UNCOMMITTED will become */
    enum log_condition condition;
    const uint8_t *decoded; /* the decoder's text; NULL: none */
    size_t decoded_bytes;
};

/* Returns the status as it is printed. A committed write is "failed" or "unknown" unless its condition held. */
const char *log_line_status(const struct log_line *line);

/* Return the last column, the line with at most so much of that column (0: all), and the JSON object. The caller frees
 * them. NULL: there is no memory. */
char *log_line_content(const struct log_line *line);
char *log_line_text(const struct log_line *line, size_t content_bytes_max);
json_t *log_line_object(const struct log_line *line, const char *type, const char *path);

void log_print_heading(const struct log_options *options, const struct log_line *first);

/* Prints one line of text or JSON. Returns false if there is no memory. */
bool log_print_entry(const struct log_options *options, const char *path, const struct log_line *line);

/* Prints a message about a path, escaped. */
__attribute__((format(printf, 3, 4))) void log_print_message(const struct log_options *options, const char *path,
                                                             const char *format, ...);

/* Prints the message "entries FIRST to LAST `text`", and in JSON also an object of this type. */
void log_print_range(const struct log_options *options, const char *path, const char *type,
                     struct dgraft_inspect_stretch range, const char *text);

#endif
