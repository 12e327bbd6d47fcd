#include "status_line.h"

#include "status_judge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void line_add(struct line *line, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int wrote = vsnprintf(line->text, line->capacity, format, arguments);
    va_end(arguments);
    size_t used = wrote < 0 ? 0 : (size_t)wrote;
    if (used >= line->capacity) {
        used = line->capacity - 1;
    }
    line->text += used;
    line->capacity -= used;
}

void line_add_duration(struct line *line, uint64_t duration_ms)
{
    const uint64_t seconds = duration_ms / 1000;
    if (seconds < 120) {
        line_add(line, "%" PRIu64 " s", seconds);
    } else if (seconds < 7200) {
        line_add(line, "%" PRIu64 " min", seconds / 60);
    } else if (seconds < UINT64_C(100) * 3600) {
        line_add(line, "%" PRIu64 " h", seconds / 3600);
    } else {
        line_add(line, "%" PRIu64 " days", seconds / 86400);
    }
}

void line_add_since(struct line *line, uint64_t since_ms)
{
    if (since_ms != STATUS_UNKNOWN_MS && since_ms >= 1000) {
        line_add(line, " (for ");
        line_add_duration(line, since_ms);
        line_add(line, ")");
    }
}

void line_add_nodes(struct line *line, dgraft_node_set nodes)
{
    line_add(line, "node%s ", dgraft_node_set_count(nodes) > 1 ? "s" : "");
    for (; nodes != 0; nodes &= nodes - 1) {
        const uint32_t left = dgraft_node_set_count(nodes) - 1;
        line_add(line, "%u%s", dgraft_node_set_first(nodes), left > 1 ? ", " : left == 1 ? " and " : "");
    }
}
