/* Builds a line of text in a buffer of fixed size. */
#ifndef STATUS_LINE_H
#define STATUS_LINE_H

#include <dgraft/types.h>
#include <stddef.h>
#include <stdint.h>

struct line {
    char *text;
    size_t capacity;
    char *advice; /* where line_begin_advice was called; NULL: it was not */
};

/* Appends as much of the text as fits. */
__attribute__((format(printf, 2, 3))) void line_add(struct line *line, const char *format, ...);

/* Ends the description of a fault. What follows says what to do, and begins with a separator of two characters. */
static inline struct line *line_begin_advice(struct line *line)
{
    line->advice = line->text;
    return line;
}

/* Adds " (for 12 s)"; nothing if the time is unknown, or less than a second. */
void line_add_since(struct line *line, uint64_t since_ms);

/* Adds "12 s", "5 min" or "3 h". */
void line_add_duration(struct line *line, uint64_t duration_ms);

/* Adds "node 1", or "nodes 1, 2 and 3". */
void line_add_nodes(struct line *line, dgraft_node_set nodes);

#endif
