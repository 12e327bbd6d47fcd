/* The last line of `raftctl verify`. */
#include "verify_view.h"
#include "wire/posix/plural.h"

#include <inttypes.h>
#include <string.h>

const char *verify_verdict_word(enum verify_result result)
{
    switch (result) {
    case VERIFY_FINE:
        return "sound";
    case VERIFY_FINDINGS:
        return "findings";
    case VERIFY_IMPOSSIBLE:
        return "impossible";
    }
    return "?";
}

char *verify_verdict(const struct verify_report *report, enum verify_result result, const struct dgraft_why *why,
                     char *text, size_t text_bytes)
{
    switch (result) {
    case VERIFY_FINE:
        (void)snprintf(text, text_bytes, "sound: %u director%s, %" PRIu64 " %s compared, commit at least %" PRIu64 "%s",
                       report->count, report->count == 1 ? "y" : "ies", report->compared,
                       plural(report->compared, "entry", "entries"), report->commit,
                       report->notes != 0                 ? "; see the notes"
                       : verify_has_only_archives(report) ? "; nothing to do"
                                                          : ", on a majority; nothing to do");
        break;
    case VERIFY_FINDINGS:
        (void)snprintf(text, text_bytes,
                       "findings: %u in %u director%s; do not delete anything: each finding says what to do",
                       report->damages, report->count, report->count == 1 ? "y" : "ies");
        break;
    case VERIFY_IMPOSSIBLE:
        (void)snprintf(text, text_bytes, "impossible: %s", why->text);
        break;
    }

    size_t used = strlen(text);
    if (result != VERIFY_IMPOSSIBLE && report->fork != 0) {
        (void)snprintf(text + used, text_bytes - used, "; the logs part at entry %" PRIu64, report->fork);
    }

    used = strlen(text);
    if (result != VERIFY_IMPOSSIBLE && report->backups_not_compared != 0) {
        (void)snprintf(text + used, text_bytes - used, "; a backup could not be compared");
    }

    used = strlen(text);
    if (result != VERIFY_IMPOSSIBLE && report->survivor != NULL) {
        (void)snprintf(text + used, text_bytes - used, "; if the other members are lost for good, restore %s",
                       report->survivor->path);
    }
    return text;
}
