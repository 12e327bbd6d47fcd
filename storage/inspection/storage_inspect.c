/* The entry points of an inspection. They set up a pass, and run it over a directory (inspect_directory.c) or a single
 * file (inspect_file.c). */
#include "inspect_pass.h"

#include <errno.h>
#include <string.h>

static int stop(void *context, const char *name)
{
    (void)context;
    (void)name;
    return 1;
}

/* Runs a pass in which only the caller's arguments are set. */
static enum dgraft_status run_pass(struct dgraft_inspect_pass *pass, struct dgraft_fs *fs, const char *path)
{
    const struct dgraft_inspect_visitor *visitor = pass->visitor;
    dgraft_disk_init(&pass->disk, fs, path);
    dgraft_window_init(&pass->scan.window, &pass->disk, INSPECT_WINDOW_BYTES);
    pass->scan.records =
        visitor->record != NULL && !visitor->trust_batches ? DGRAFT_RECORDS_SUMMED : DGRAFT_RECORDS_COVERED;
    pass->scan.whole_bytes = DGRAFT_WHOLE_BATCH_BYTES;
    pass->scan.window.slides = true;
    if (!dgraft_log_index_init(&pass->log, 256)) {
        return dgraft_why_errno(pass->why, &pass->disk, "read", "", -ENOMEM);
    }

    pass->log.coarse = pass->map == NULL;
    const int listed = fs->ops->list(fs, path, stop, NULL);
    enum dgraft_status status;
    if (listed >= 0) {
        status = dgraft_inspect_directory(pass);
    } else if (listed == -ENOTDIR) {
        status = dgraft_inspect_file(pass, path);
    } else {
        status = dgraft_why_errno(pass->why, &pass->disk, "open", "", listed);
    }

    /* Each batch of an archive has its term, so a copy needs no `state` to show what it is. */
    if (pass->saved_term == DGRAFT_ARCHIVE_TERM) {
        pass->summary->term = DGRAFT_ARCHIVE_TERM;
    }

    dgraft_window_free(&pass->scan.window);
    dgraft_plan_free(&pass->plan);
    dgraft_log_index_free(&pass->log);
    dgraft_start_free(&pass->start);
    return status;
}

enum dgraft_status dgraft_inspect(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_visitor *visitor,
                                  struct dgraft_inspect_summary *summary, struct dgraft_why *why)
{
    return dgraft_inspect_mapped(fs, path, visitor, summary, NULL, why);
}

enum dgraft_status dgraft_inspect_mapped(struct dgraft_fs *fs, const char *path,
                                         const struct dgraft_inspect_visitor *visitor,
                                         struct dgraft_inspect_summary *summary, struct dgraft_map *map,
                                         struct dgraft_why *why)
{
    struct dgraft_inspect_pass pass = {.visitor = visitor, .summary = summary, .why = why, .map = map};
    memset(summary, 0, sizeof *summary);
    return run_pass(&pass, fs, path);
}

enum dgraft_status dgraft_inspect_again(struct dgraft_fs *fs, const char *path,
                                        const struct dgraft_inspect_visitor *visitor,
                                        const struct dgraft_inspect_summary *earlier, struct dgraft_why *why)
{
    struct dgraft_inspect_summary summary = {.segments = 0};
    struct dgraft_inspect_pass pass = {.visitor = visitor, .summary = &summary, .why = why};
    if (earlier->damages == 0 && earlier->mended == 0) {
        pass.unchecked_to = earlier->snapshot.index;
        pass.scan.trusts_ends = earlier->torn_bytes == 0 && !earlier->refused;
    }
    return run_pass(&pass, fs, path);
}

enum dgraft_status dgraft_inspect_bulk(struct dgraft_fs *fs, const char *path,
                                       const struct dgraft_inspect_visitor *visitor, dgraft_inspect_records *records,
                                       struct dgraft_inspect_summary *summary, struct dgraft_why *why)
{
    struct dgraft_inspect_pass pass = {.visitor = visitor, .records = records, .summary = summary, .why = why};
    memset(summary, 0, sizeof *summary);
    return run_pass(&pass, fs, path);
}
