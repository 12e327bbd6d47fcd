/* The first step of reading a log (recovery_pass.h): lists the segments, reads their headers, and decides by the table
 * which segments can be used. recovery.c then reads their batches. */
#include "recovery_pass.h"
#include "storage/history/history_view.h"
#include "storage/storage_why.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>

struct listing {
    uint64_t *sequences;
    size_t count;
    size_t capacity;
};

static int list_name(void *context, const char *name)
{
    struct listing *listing = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence == 0) {
        return 0;
    }
    if (listing->count == listing->capacity) {
        const size_t capacity = listing->capacity == 0 ? 64 : listing->capacity * 2;
        uint64_t *larger = realloc(listing->sequences, capacity * sizeof *larger);
        if (larger == NULL) {
            return -ENOMEM;
        }
        listing->sequences = larger;
        listing->capacity = capacity;
    }

    listing->sequences[listing->count++] = sequence;
    return 0;
}

static int compare_sequences(const void *a, const void *b)
{
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

int dgraft_recover_list(struct dgraft_disk *disk, uint64_t **out, size_t *count)
{
    struct listing listing = {NULL, 0, 0};
    int result;
    int tries = 0;

    do {
        listing.count = 0;
        result = disk->fs->ops->list(disk->fs, disk->place, list_name, &listing);
    } while (result == -EINTR && ++tries < 1000);
    if (result != 0) {
        free(listing.sequences);
        *out = NULL;
        *count = 0;
        return result;
    }
    if (listing.count > 0) {
        qsort(listing.sequences, listing.count, sizeof *listing.sequences, compare_sequences);
    }

    *out = listing.sequences;
    *count = listing.count;
    return 0;
}

enum dgraft_status dgraft_pass_open_segment(struct dgraft_pass *pass, struct dgraft_segment *segment)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(segment->sequence, name);
    const int error = dgraft_scan_open(&pass->scan, name, segment->sequence);
    segment->file_bytes = pass->scan.window.file_bytes;
    return error == 0 ? DGRAFT_OK : dgraft_pass_failed(pass, segment->sequence, error);
}

/* Reads a segment's header and gets the table's verdict on it. No batch up to the number `older` can be in it. */
static enum dgraft_status read_header(struct dgraft_pass *pass, size_t at, uint64_t older)
{
    struct dgraft_recovery *out = pass->out;
    struct dgraft_segment *segment = &out->segments[at];
    const enum dgraft_status status = dgraft_pass_open_segment(pass, segment);
    if (status != DGRAFT_OK) {
        return status;
    }

    bool behind = false;
    const bool newest = at + 1 == out->segment_count;
    const int error = dgraft_scan_header(&pass->scan, older, newest ? DGRAFT_RANK_NEWEST : DGRAFT_RANK_OLDER,
                                         &segment->header, &behind);
    dgraft_scan_close(&pass->scan);
    if (error != 0) {
        return dgraft_pass_failed(pass, segment->sequence, error);
    }

    const struct dgraft_segment_facts facts = {
        .header = segment->header.refusal,
        .newest = newest,
        .only = out->segment_count == 1,
        .behind = behind,
        .own = dgraft_identity_equal(&segment->header.identity, &out->identity),
        .matches_name = segment->header.sequence == segment->sequence,
    };
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_segment_name(segment->sequence, name);
    dgraft_disk_path(pass->disk, name, path);
    segment->end = DGRAFT_BLOCK_BYTES;
    switch (dgraft_decide_segment(&facts)) {
    case DGRAFT_SEGMENT_READ:
        segment->use = DGRAFT_USE_FORCE;
        return DGRAFT_OK;
    case DGRAFT_SEGMENT_SPARE:
        segment->use = DGRAFT_USE_SPARE;
        return DGRAFT_OK;
    case DGRAFT_SEGMENT_LOST:
        segment->use = DGRAFT_USE_LOST;
        pass->scan.sequence = segment->sequence;
        dgraft_pass_note(pass, 0, 0, "the segment's header cannot be read");
        return DGRAFT_OK;
    case DGRAFT_SEGMENT_DAMAGED:
        return dgraft_pass_damaged(pass, segment->sequence, 0, 0,
                                   facts.header == DGRAFT_ACCEPT
                                       ? "the header is that of another segment: the file was renamed"
                                       : "the segment's header cannot be read");
    case DGRAFT_SEGMENT_FOREIGN:
        return dgraft_why_foreign(pass->why, path, &segment->header.identity, &out->identity);
    case DGRAFT_SEGMENT_TOO_NEW:
        break;
    }
    return dgraft_why_newer(pass->why, path, 0);
}

enum dgraft_status dgraft_pass_read_headers(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    uint64_t *sequences;
    size_t count;
    const int error = pass->is_span ? dgraft_history_list_after(pass->disk, pass->after, &sequences, &count)
                                    : dgraft_recover_list(pass->disk, &sequences, &count);
    if (error != 0) {
        return dgraft_why_errno(pass->why, pass->disk, "list", "", error);
    }

    enum dgraft_status status = DGRAFT_OK;
    out->segments = calloc(count == 0 ? 1 : count, sizeof *out->segments);
    out->segment_count = out->segments == NULL ? 0 : count;
    if (out->segments == NULL) {
        status = dgraft_why_errno(pass->why, pass->disk, "read", "", -ENOMEM);
    } else if (count == 0) {
        status = dgraft_pass_damaged(pass, 1, 0, 1, "the log is missing");
    }

    for (size_t i = 0; i < out->segment_count && status == DGRAFT_OK; i++) {
        out->segments[i].sequence = sequences[i];
        if (i > 0 && sequences[i] != sequences[i - 1] + 1) {
            pass->scan.sequence = sequences[i - 1] + 1;
            dgraft_pass_note(pass, 0, 0, "this segment is missing, but a later one is there");
        }
    }

    free(sequences);

    /* A header is one block, so reading further ahead would be wasted. */
    pass->scan.window.read_ahead = DGRAFT_BLOCK_BYTES;
    uint64_t older = 0;
    uint64_t follows = 0;
    for (size_t i = 0; i < out->segment_count && status == DGRAFT_OK; i++) {
        status = read_header(pass, i, older);
        /* A span only reads history, so one bad segment must not hide the entries in the others. */
        if (pass->is_span && status != DGRAFT_OK && status != DGRAFT_STATUS_NO_MEMORY) {
            out->segments[i].use = DGRAFT_USE_LOST;
            status = DGRAFT_OK;
        }
        dgraft_segment_link(&out->segments[i].header, &follows);
        /* A reused file may still hold batches of an earlier segment. Their low numbers identify them. */
        older = dgraft_max(out->segments[i].header.first_batch, older);
    }

    pass->scan.window.read_ahead = RECOVERY_WINDOW_BYTES;
    return status;
}
