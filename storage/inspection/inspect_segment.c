/* Inspects one segment: shows its header, and checks that the file is complete and follows the segment before it.
 * inspect_batches.c visits its batches and records. */
#include "inspect_pass.h"
#include "rebuilt_headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static enum dgraft_status switch_to_segment(struct dgraft_inspect_pass *pass,
                                            const struct dgraft_inspect_segment *segment)
{
    const int error = dgraft_scan_open(&pass->scan, segment->name, segment->sequence);
    return error == 0 ? DGRAFT_OK : dgraft_why_errno(pass->why, &pass->disk, "open", segment->name, error);
}

/* Returns whether the segment was removed by a running node, which does so from the log's beginning when a snapshot
 * holds the entries. */
static bool was_dropped(const struct dgraft_inspect_pass *pass, enum dgraft_status status)
{
    return status == DGRAFT_STATUS_NOT_FOUND && pass->summary->running && !pass->single;
}

/* Begins the log after a segment that was removed during the inspection. What was read of earlier segments no longer
 * counts. */
static void begin_behind(struct dgraft_inspect_pass *pass)
{
    dgraft_log_index_begin(&pass->log, (struct dgraft_position){0, 0});
    pass->log.open = true;
    pass->outdated = true;
    pass->summary->first = (struct dgraft_position){0, 0};
}

/* A lone file may have any name, and any sequence serves to check its batches. */
static void rebuild_header(struct dgraft_inspect_pass *pass, struct dgraft_inspect_segment *segment)
{
    const struct dgraft_identity *identity = pass->single ? NULL : &pass->summary->identity;
    const uint64_t sequence = segment->sequence != 0 ? segment->sequence : 1;
    if (dgraft_header_rebuild(&pass->disk, pass->scan.window.file, identity, sequence, &segment->header)) {
        segment->header.file_bytes = pass->scan.window.file_bytes;
    }
}

enum dgraft_status dgraft_inspect_header(struct dgraft_inspect_pass *pass, uint64_t older,
                                         struct dgraft_inspect_segment *segment)
{
    enum dgraft_status status = switch_to_segment(pass, segment);
    segment->gone = was_dropped(pass, status);
    if (segment->gone) {
        segment->header.refusal = DGRAFT_REFUSAL_EMPTY;
        return DGRAFT_OK;
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    const int error = dgraft_scan_header(&pass->scan, older, segment->newest ? DGRAFT_RANK_NEWEST : DGRAFT_RANK_OLDER,
                                         &segment->header, &segment->behind);
    pass->newer = pass->newer || segment->header.refusal == DGRAFT_REFUSAL_VERSION;
    segment->stored = segment->header.refusal;
    if (error == 0 && segment->behind) {
        rebuild_header(pass, segment);
    }

    dgraft_scan_close(&pass->scan);
    return error == 0 ? DGRAFT_OK : dgraft_why_errno(pass->why, &pass->disk, "read", segment->name, error);
}

enum dgraft_status dgraft_inspect_first(struct dgraft_inspect_pass *pass, struct dgraft_inspect_segment *segment,
                                        bool *whole)
{
    struct dgraft_scanned scanned;
    enum dgraft_status status = switch_to_segment(pass, segment);
    *whole = false;
    if (was_dropped(pass, status)) {
        segment->gone = true;
        return DGRAFT_OK;
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    const int error = dgraft_scan_batch(&pass->scan, DGRAFT_BLOCK_BYTES, &scanned, NULL);
    dgraft_scan_close(&pass->scan);
    *whole = scanned.look == DGRAFT_LOOK_GOOD || scanned.look == DGRAFT_LOOK_WRONG;
    return error == 0 ? DGRAFT_OK : dgraft_why_errno(pass->why, &pass->disk, "read", segment->name, error);
}

static bool is_rebuilt(const struct dgraft_inspect_segment *segment)
{
    return segment->stored != DGRAFT_ACCEPT && segment->header.refusal == DGRAFT_ACCEPT;
}

/* Visits the batches after a damaged header. A start does not read them, so they do not extend a directory's log. */
static int show_lost_batches(struct dgraft_inspect_pass *pass, const char *path,
                             const struct dgraft_inspect_segment *segment)
{
    struct dgraft_inspect_summary *summary = pass->summary;
    const struct dgraft_inspect_summary before = *summary;
    const int error = dgraft_inspect_batches(pass, path, segment);

    summary->first = before.first;
    summary->last = before.last;
    summary->floor = before.floor;
    summary->commit = before.commit;
    return error;
}

static void show_header(const struct dgraft_inspect_pass *pass, const char *path,
                        const struct dgraft_inspect_segment *segment)
{
    const struct dgraft_segment_header damaged = {
        .refusal = segment->stored, .sequence = segment->sequence, .file_bytes = segment->header.file_bytes};
    if (pass->visitor->segment != NULL) {
        pass->visitor->segment(pass->visitor->context, path,
                               segment->stored == DGRAFT_ACCEPT ? &segment->header : &damaged);
    }
}

static void tell_header(struct dgraft_inspect_pass *pass, const char *path, enum dgraft_refusal refusal)
{
    char text[DGRAFT_WHY_BYTES];
    (void)snprintf(text, sizeof text, "the segment's header: %s",
                   refusal == DGRAFT_ACCEPT ? "it is that of another segment: the file was renamed"
                                            : dgraft_refusal_text(refusal));
    pass->broken = true;
    if (pass->single) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, dgraft_remedy_for_damage(), "%s", text);
    } else {
        dgraft_inspect_tell_lost(pass, path, text);
    }
}

/* Reports the verdict of the decision table on a header. Returns whether the batches after it can be read. */
static bool judge_header(struct dgraft_inspect_pass *pass, const char *path,
                         const struct dgraft_inspect_segment *segment)
{
    const struct dgraft_segment_facts facts = {
        .header = segment->stored,
        .newest = segment->newest,
        .only = segment->only,
        .behind = segment->behind,
        .own =
            !pass->summary->has_identity || dgraft_identity_equal(&segment->header.identity, &pass->summary->identity),
        .matches_name = segment->header.sequence == segment->sequence,
    };
    switch (dgraft_decide_segment(&facts)) {
    case DGRAFT_SEGMENT_READ:
        return true;
    case DGRAFT_SEGMENT_SPARE:
        return false;
    case DGRAFT_SEGMENT_DAMAGED:
    case DGRAFT_SEGMENT_LOST:
        tell_header(pass, path, facts.header);
        return is_rebuilt(segment);
    case DGRAFT_SEGMENT_FOREIGN:
        pass->broken = true;
        dgraft_inspect_tell(
            pass, path, 0, DGRAFT_SEVERITY_DAMAGE, PUT_BACK_TEXT,
            "it belongs to node %" PRIu32 ", store %016" PRIx64 " of cluster %.63s, the directory to node "
            "%" PRIu32 ", store %016" PRIx64,
            segment->header.identity.node, segment->header.identity.store, segment->header.identity.cluster_name,
            pass->summary->identity.node, pass->summary->identity.store);
        return false;
    case DGRAFT_SEGMENT_TOO_NEW:
        break;
    }

    pass->broken = true;
    dgraft_inspect_tell_newer(pass, path, 0);
    return false;
}

/* Returns whether the next segment lies beside a single one, and follows a batch that was read. A start truncates the
 * unused end of the last segment, and only the next one tells that from a copy that was cut short. */
static bool is_continued(const struct dgraft_inspect_pass *pass, const char *path,
                         const struct dgraft_segment_header *header)
{
    struct dgraft_segment_header next;
    struct dgraft_disk disk;
    uint8_t bytes[DGRAFT_BLOCK_BYTES];
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char beside[DGRAFT_DISK_PATH_BYTES + DGRAFT_SEGMENT_NAME_BYTES];
    const char *slash = strrchr(path, '/');
    if (header->sequence == DGRAFT_SEQUENCE_MAX) {
        return false;
    }

    dgraft_segment_name(header->sequence + 1, name);
    (void)snprintf(beside, sizeof beside, "%.*s%s", slash == NULL ? 0 : (int)(slash + 1 - path), path, name);
    dgraft_disk_init(&disk, pass->disk.fs, beside);
    const int file = dgraft_disk_open(&disk, "", DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(&disk, file, bytes, sizeof bytes, 0);
    dgraft_disk_close(&disk, file);
    dgraft_segment_decode(bytes, got < 0 ? 0 : (size_t)got, &next);
    return next.refusal == DGRAFT_ACCEPT && next.made_bytes != DGRAFT_PLACEHOLDER_BYTES &&
           dgraft_identity_equal(&next.identity, &header->identity) && next.follows <= pass->number;
}

/* Visits a segment whose file is open. */
static int show_segment(struct dgraft_inspect_pass *pass, const struct dgraft_inspect_segment *segment)
{
    char path[DGRAFT_DISK_PATH_BYTES];
    const struct dgraft_segment_header *header = &segment->header;
    dgraft_disk_path(&pass->disk, segment->name, path);
    pass->summary->segments++;
    show_header(pass, path, segment);
    if (pass->single && header->file_bytes < DGRAFT_BLOCK_BYTES) {
        dgraft_inspect_tell_incomplete(pass, path, header->file_bytes, 0);
        return 0;
    }
    if (!judge_header(pass, path, segment)) {
        return 0;
    }
    if (header->first_batch > segment->limit) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE, NOTHING_TO_DO_TEXT,
                            "no batch of this segment is part of the log: a later one holds them again");
        return 0;
    }

    const bool shorter = segment->limit == UINT64_MAX && header->file_bytes < header->made_bytes;
    if (shorter && !pass->single) {
        char text[160];
        (void)snprintf(text, sizeof text,
                       "the file is incomplete, shorter than it was made (%" PRIu64
                       " bytes): its end, and what was written there, is missing",
                       header->made_bytes);
        dgraft_inspect_tell_lost(pass, path, text);
    }
    if (pass->single || pass->broken) {
        pass->broken = true; /* the previous batch is unknown */
    } else if (!pass->log.open && !dgraft_segment_follows(header, pass->number, pass->chain)) {
        char text[128];
        (void)snprintf(text, sizeof text,
                       "it follows batch %" PRIu64 ", but the last one before it is %" PRIu64 ": batches are missing",
                       header->follows, pass->number);
        pass->broken = true;
        dgraft_inspect_tell_lost(pass, path, text);
    }

    pass->number = header->follows;
    pass->chain = header->chain;
    if (is_rebuilt(segment) && !pass->single) {
        return show_lost_batches(pass, path, segment);
    }

    const int error = dgraft_inspect_batches(pass, path, segment);
    pass->broken = pass->broken || shorter;
    const bool ragged = !is_rebuilt(segment) && header->made_bytes == 0 && header->file_bytes % DGRAFT_BLOCK_BYTES != 0;
    if (error == 0 && pass->single &&
        (pass->summary->incomplete || ((shorter || ragged) && !is_continued(pass, path, header)))) {
        dgraft_inspect_tell_incomplete(pass, path, header->file_bytes, header->made_bytes);
    }
    return error;
}

enum dgraft_status dgraft_inspect_segment(struct dgraft_inspect_pass *pass,
                                          const struct dgraft_inspect_segment *segment)
{
    const enum dgraft_status status = segment->gone ? DGRAFT_STATUS_NOT_FOUND : switch_to_segment(pass, segment);
    if (was_dropped(pass, status)) {
        begin_behind(pass);
        return DGRAFT_OK;
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    const int error = show_segment(pass, segment);
    dgraft_scan_close(&pass->scan);
    return error == 0 ? DGRAFT_OK : dgraft_why_errno(pass->why, &pass->disk, "read", segment->name, error);
}
