/* Builds a line of text in a buffer of fixed size. */
#ifndef RAFTCTL_STATUS_LINE_H
#define RAFTCTL_STATUS_LINE_H

#include <stddef.h>
#include <stdint.h>

struct line {
    char *text;
    size_t capacity;
};

/* Appends as much of the text as fits. */
__attribute__((format(printf, 2, 3))) void line_add(struct line *line, const char *format, ...);

/* Adds " (for 12 s)"; nothing if the time is unknown, or less than a second. */
void line_add_since(struct line *line, uint64_t since_ms);

#endif
