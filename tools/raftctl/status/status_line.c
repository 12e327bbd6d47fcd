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
    used = used < line->capacity ? used : line->capacity - 1;
    line->text += used;
    line->capacity -= used;
}

void line_add_since(struct line *line, uint64_t since_ms)
{
    const uint64_t seconds = since_ms / 1000;
    if (since_ms == STATUS_UNKNOWN_MS || seconds == 0) {
        return;
    }
    if (seconds < 120) {
        line_add(line, " (for %" PRIu64 " s)", seconds);
    } else if (seconds < 7200) {
        line_add(line, " (for %" PRIu64 " min)", seconds / 60);
    } else {
        line_add(line, " (for %" PRIu64 " h)", seconds / 3600);
    }
}
