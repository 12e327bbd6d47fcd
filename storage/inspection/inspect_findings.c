/* Counts the findings of an inspection, and passes them to the visitor with their remedies. All parts of an inspection
 * report through these functions (inspect_pass.h). */
#include "inspect_pass.h"
#include "storage/archive/archive_files.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void dgraft_inspect_tell(struct dgraft_inspect_pass *pass, const char *path, uint64_t offset,
                         enum dgraft_severity severity, const char *remedy, const char *format, ...)
{
    char text[DGRAFT_WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    pass->summary->damages += severity == DGRAFT_SEVERITY_DAMAGE ? 1 : 0;
    pass->summary->notes += severity == DGRAFT_SEVERITY_NOTE ? 1 : 0;
    if (severity == DGRAFT_SEVERITY_DAMAGE && pass->summary->term == DGRAFT_ARCHIVE_TERM) {
        remedy = ARCHIVE_DAMAGE_REMEDY;
    }
    if (pass->visitor->finding != NULL) {
        pass->visitor->finding(pass->visitor->context, path, offset, severity, text, remedy);
    }
}

/* SQLite refuses a log that ends before its database. */
const char *dgraft_inspect_forget_remedy(const struct dgraft_inspect_pass *pass)
{
    return pass->start.recovery.end_damaged && dgraft_words()->is_database ? dgraft_remedy_for_damage()
                                                                           : dgraft_remedy_for_forgetting();
}

void dgraft_inspect_tell_lost(struct dgraft_inspect_pass *pass, const char *path, const char *text)
{
    const struct dgraft_inspect_start *start = &pass->start;
    dgraft_start_ask(&pass->start, &pass->disk, pass->summary->running);
    const bool forgot = start->status == DGRAFT_OK && start->recovery.forgot;
    if (start->status == DGRAFT_OK && start->lost.count == 0 && !forgot) {
        pass->summary->mended++;
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE, WATCH_DISK_TEXT,
                            "%s; the node has all entries that it needs", text);
        return;
    }

    const char *remedy = dgraft_remedy_for_damage();
    if (forgot) {
        remedy = dgraft_inspect_forget_remedy(pass);
    } else if (start->status == DGRAFT_OK && start->missing.count == 0) {
        remedy = START_REWRITES_TEXT;
    } else if (start->status == DGRAFT_OK) {
        remedy = pass->summary->running ? FETCHING_NOW_TEXT : dgraft_remedy_for_fetching();
    }
    dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, remedy, "%s", text);
}

void dgraft_inspect_tell_incomplete(struct dgraft_inspect_pass *pass, const char *path, uint64_t file_bytes,
                                    uint64_t whole_bytes)
{
    char whole[32] = "";
    if (whole_bytes > file_bytes) {
        (void)snprintf(whole, sizeof whole, " of %" PRIu64, whole_bytes);
    }
    pass->summary->incomplete = true;
    dgraft_inspect_tell(pass, path, file_bytes, DGRAFT_SEVERITY_DAMAGE, "copy it again, or use another copy",
                        "the file is incomplete: it ends after %" PRIu64 "%s bytes", file_bytes, whole);
}

void dgraft_inspect_tell_newer(struct dgraft_inspect_pass *pass, const char *path, uint64_t offset)
{
    pass->newer = true;
    dgraft_inspect_tell(pass, path, offset, DGRAFT_SEVERITY_NEWER, USE_NEWER_TEXT,
                        "written by a newer version of dgraft");
}
