/* Passes lines to the program's `log`. That function may wait for a full pipe or a disk, so a node with threads queues
 * the lines, and calls it as it calls `apply`: another thread keeps the protocol going meanwhile. */
#include "base.h"
#include "wire/posix/plural.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Of the lines that wait. Half of it is kept for warnings and errors. */
#define LINES_BYTES_MAX ((size_t)2 * 1024 * 1024)

struct queued_line {
    struct queued_line *next;
    enum dgraft_log_level level;
    char text[];
};

void dgraft_base_call_log(struct base *base, enum dgraft_log_level level, const char *text)
{
    struct base_lines *lines = &base->lines;
    if (base->calls.threads.leave == NULL) {
        base->options.sink.log(base->options.sink.context, level, text);
        return;
    }

    const size_t bytes = strlen(text) + 1;
    const size_t max = level <= DGRAFT_LOG_WARNING ? LINES_BYTES_MAX : LINES_BYTES_MAX / 2;
    struct queued_line *line = lines->bytes < max ? malloc(sizeof *line + bytes) : NULL;
    if (line == NULL) {
        lines->dropped++;
        return;
    }

    line->next = NULL;
    line->level = level;
    memcpy(line->text, text, bytes);
    *(lines->last != NULL ? &lines->last->next : &lines->first) = line;
    lines->last = line;
    lines->bytes += sizeof *line + bytes;
}

bool dgraft_base_write_lines(struct base *base)
{
    const struct dgraft_log_sink sink = base->options.sink;
    const struct base_lines lines = base->lines;
    char text[96];
    if (!dgraft_base_has_lines(base)) {
        return false;
    }

    base->lines = (struct base_lines){.first = NULL};
    const bool unlocked = dgraft_base_begin_apply(base);
    for (struct queued_line *line = lines.first, *next; line != NULL; line = next) {
        next = line->next;
        sink.log(sink.context, line->level, line->text);
        free(line);
    }

    if (lines.dropped != 0) {
        (void)snprintf(text, sizeof text, "%llu %s dropped, because too many were waiting to be logged",
                       (unsigned long long)lines.dropped, plural(lines.dropped, "line was", "lines were"));
        sink.log(sink.context, DGRAFT_LOG_WARNING, text);
    }
    if (unlocked) {
        dgraft_base_end_apply(base);
    }
    return unlocked;
}

void dgraft_base_drop_lines(struct base *base)
{
    for (struct queued_line *line = base->lines.first, *next; line != NULL; line = next) {
        next = line->next;
        free(line);
    }
    base->lines = (struct base_lines){.first = NULL};
}
