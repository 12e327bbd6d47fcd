/* Says which points a directory can restore, when the wanted one is not among them (stored_parts.h). */
#include "stored_parts.h"

#include <stdio.h>
#include <string.h>

/* More would not fit into a message. */
enum { SPANS_TOLD = 2 };

/* Returns whether the wanted point is before the end of a span. */
static bool ends_after(const struct dgraft_stored_source *source, const struct dgraft_history_span *span)
{
    return !within_limits(source, span->last + 1, span->last_wall_ns);
}

/* Writes the spans on both sides of the wanted point. The last one has no end. */
static void describe_spans(const struct dgraft_stored_source *source, const struct dgraft_history_report *report,
                           char text[DGRAFT_WHY_BYTES])
{
    const struct dgraft_history_spans *earlier = &report->earlier;
    char first[ENTRY_TEXT_BYTES];
    char last[ENTRY_TEXT_BYTES];
    uint32_t begin = 0;

    while (begin + 1 < earlier->count && !ends_after(source, &earlier->items[begin + 1])) {
        begin++;
    }

    text[0] = '\0';
    for (uint32_t i = begin; i <= earlier->count && i < begin + SPANS_TOLD; i++) {
        const size_t used = strlen(text);
        const struct dgraft_history_span span =
            i < earlier->count ? earlier->items[i]
                               : (struct dgraft_history_span){report->unbroken.first, 0, report->unbroken.wall_ns, 0};
        (void)snprintf(text + used, DGRAFT_WHY_BYTES - used, "%sfrom %s %s%s", i > begin ? ", and " : "",
                       dgraft_stored_entry_text(span.first, span.first_wall_ns, first), span.last != 0 ? "to " : "on",
                       span.last != 0 ? dgraft_stored_entry_text(span.last, span.last_wall_ns, last) : "");
    }
}

/* Returns whether a span has the wanted point, so that only a fitting backup is missing. */
static bool has_point(const struct dgraft_stored_source *source, const struct dgraft_history_report *report)
{
    bool found = within_limits(source, report->unbroken.first, report->unbroken.wall_ns);
    for (uint32_t i = 0; i < report->earlier.count; i++) {
        const struct dgraft_history_span *span = &report->earlier.items[i];
        found = found || (within_limits(source, span->first, span->first_wall_ns) && ends_after(source, span));
    }
    return found;
}

enum dgraft_status dgraft_stored_refuse_point(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct dgraft_history_report report;
    char spans[DGRAFT_WHY_BYTES];
    const enum dgraft_status status =
        dgraft_history_check(stored->fs, source->path, &stored->state->summary, &report, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    describe_spans(source, &report, spans);
    return dgraft_why_set(why, report.damaged_segment != 0 ? DGRAFT_STATUS_DAMAGED : DGRAFT_STATUS_NOT_FOUND,
                          "%.100s%s has the log %.220s; %s the other members' directories", source->path,
                          report.damaged_segment != 0 ? ", whose history is damaged," : "", spans,
                          has_point(source, &report)
                              ? "give a backup from before that point, with no gap between the two, or try"
                              : "that point is not among them: restore a backup alone, or try");
}
