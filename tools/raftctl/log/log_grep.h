/* Searches entries for the text of --grep: in their bytes, the decoder's answer, and their line of text. */
#ifndef LOG_GREP_H
#define LOG_GREP_H

#include "log_print.h"

/* Returns a filter with a part of the text, perhaps empty, that the bytes of every matching entry contain. Searching for
 * it is far faster than formatting a line. */
struct log_filter log_grep_needle(const struct log_options *options);

/* Returns whether an entry matches. A bare number is not looked for in the index, time, term and session, where it
 * would match by chance. */
bool log_grep_matches(const struct log_filter *filter, const struct log_line *line);

#endif
