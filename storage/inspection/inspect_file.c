/* Inspects a single file for storage_inspect.c: determines its type, and checks as much as is possible without the rest
 * of its directory. */
#include "inspect_pass.h"
#include "storage/archive/archive_files.h"
#include "storage/log/segment_pool.h"
#include "storage/recovery/recovery.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <string.h>

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

/* Returns whether the name is that of a snapshot which is being made or received. */
static bool is_draft(const char *path)
{
    return strcmp(last_part(path), DGRAFT_SNAPSHOT_DRAFT) == 0 ||
           strcmp(last_part(path), DGRAFT_SNAPSHOT_PART_FILE) == 0;
}

/* Determines the type of a single file by its first bytes, or by its name or first batch if these are damaged. */
static enum dgraft_file_type type_of(struct dgraft_inspect_pass *pass, const char *path, uint64_t *file_bytes,
                                     int *error)
{
    uint8_t magic[DGRAFT_BLOCK_BYTES + DGRAFT_BATCH_HEADER_BYTES] = {0};
    const int file = dgraft_disk_open(&pass->disk, "", DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(&pass->disk, file, magic, sizeof magic, 0);
    const int64_t size = got < 0 ? got : dgraft_disk_size(&pass->disk, file);

    dgraft_disk_close(&pass->disk, file);
    *error = size < 0 ? (int)size : 0;
    *file_bytes = (uint64_t)size;
    if (memcmp(magic, "dgst", 4) == 0 || strcmp(last_part(path), DGRAFT_STATE_FILE) == 0) {
        return DGRAFT_FILE_STATE;
    }
    if (memcmp(magic, "dgsn", 4) == 0 || dgraft_snapshot_named(last_part(path)).index != 0 || is_draft(path)) {
        return DGRAFT_FILE_SNAPSHOT;
    }
    if (dgraft_spare_number(last_part(path)) != 0) { /* it may begin with the header of the segment that it was */
        return DGRAFT_FILE_SPARE;
    }
    if (memcmp(magic, "dglg", 4) == 0 || dgraft_segment_sequence(last_part(path)) != 0 ||
        dgraft_batch_begins(magic + DGRAFT_BLOCK_BYTES)) {
        return DGRAFT_FILE_SEGMENT;
    }
    return DGRAFT_FILE_UNKNOWN;
}

/* Reports an unfinished snapshot that a crash or a stopped node left. A running node may also be writing it. */
static void tell_draft(struct dgraft_inspect_pass *pass, const char *path, const struct dgraft_snapshot_header *header)
{
    if (header->refusal != DGRAFT_ACCEPT) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE,
                            "nothing: the node finishes it, or removes it at its next start",
                            "a snapshot that is not finished: nothing hangs on it");
        return;
    }
    const uint64_t there = dgraft_sub_or_zero(header->file_bytes, DGRAFT_BLOCK_BYTES);
    dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE, "nothing: the node goes on with it, or removes it",
                        "a snapshot up to entry %" PRIu64 " that is not finished: %" PRIu64 " of %" PRIu64
                        " bytes are there; nothing hangs on it",
                        header->snapshot.position.index, there, header->snapshot.size);
}

static enum dgraft_status inspect_snapshot_file(struct dgraft_inspect_pass *pass, const char *path, uint64_t file_bytes)
{
    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_EMPTY};
    struct dgraft_why why = {.text = ""};
    const enum dgraft_status status = dgraft_snapshot_examine(&pass->disk, "", &header, &why);

    /* Damage and a newer format are findings. Only other errors make the inspection itself fail. */
    if (status != DGRAFT_OK && status != DGRAFT_STATUS_DAMAGED && status != DGRAFT_STATUS_TOO_NEW) {
        if (pass->why != NULL) {
            *pass->why = why;
        }
        return status;
    }
    if (pass->visitor->snapshot != NULL) {
        pass->visitor->snapshot(pass->visitor->context, path, &header);
    }

    pass->summary->has_identity = header.refusal == DGRAFT_ACCEPT;
    pass->summary->identity = header.identity;
    pass->summary->suspect = header.refusal == DGRAFT_ACCEPT && header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT;
    if (status == DGRAFT_OK) {
        pass->summary->snapshot = header.snapshot.position;
        pass->summary->snapshot_bytes = header.snapshot.size;
    } else if (status == DGRAFT_STATUS_TOO_NEW) {
        dgraft_inspect_tell_newer(pass, path, 0);
    } else if (is_draft(path)) {
        /* A draft is expected to be incomplete, so this is not damage. */
        tell_draft(pass, path, &header);
    } else if (file_bytes < DGRAFT_BLOCK_BYTES ||
               (header.refusal == DGRAFT_ACCEPT && file_bytes - DGRAFT_BLOCK_BYTES < header.snapshot.size)) {
        dgraft_inspect_tell_incomplete(pass, path, file_bytes,
                                       header.refusal == DGRAFT_ACCEPT ? DGRAFT_BLOCK_BYTES + header.snapshot.size : 0);
    } else {
        dgraft_inspect_tell(
            pass, path, 0, DGRAFT_SEVERITY_DAMAGE,
            "if it is a backup, copy it again or use another one; otherwise inspect the directory, which says what is "
            "lost",
            "the snapshot is damaged: %s",
            dgraft_refusal_text(header.refusal == DGRAFT_ACCEPT ? DGRAFT_REFUSAL_CHECKSUM : header.refusal));
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_inspect_file(struct dgraft_inspect_pass *pass, const char *path)
{
    struct dgraft_state_slot best;
    uint64_t file_bytes;
    int error;

    pass->single = true;
    const enum dgraft_file_type type = type_of(pass, path, &file_bytes, &error);
    if (error != 0) {
        return dgraft_why_errno(pass->why, &pass->disk, "read", "", error);
    }
    if (pass->map != NULL && type != DGRAFT_FILE_SNAPSHOT && type != DGRAFT_FILE_UNKNOWN) {
        return dgraft_why_set(pass->why, DGRAFT_STATUS_NOT_FOUND,
                              "%.250s is a part of a node's directory; give the directory", path);
    }
    if (type == DGRAFT_FILE_STATE) {
        if (file_bytes < (uint64_t)DGRAFT_STATE_BYTES) {
            dgraft_inspect_tell_incomplete(pass, path, file_bytes, (uint64_t)DGRAFT_STATE_BYTES);
        }
        return dgraft_inspect_state(pass, "", &best);
    }
    if (type == DGRAFT_FILE_SNAPSHOT) {
        return inspect_snapshot_file(pass, path, file_bytes);
    }
    if (type == DGRAFT_FILE_SPARE) {
        pass->summary->spares = 1;
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE, NOTHING_TO_DO_TEXT,
                            "a segment prepared for later: nothing that it holds is part of the log");
        return DGRAFT_OK;
    }
    if (type == DGRAFT_FILE_UNKNOWN) {
        return dgraft_why_set(pass->why, DGRAFT_STATUS_DAMAGED,
                              "%.250s is neither a backup nor a file of a node's directory; check the path", path);
    }

    struct dgraft_inspect_segment segment = {
        .sequence = dgraft_archive_piece_named(last_part(path)).first, .newest = true, .limit = UINT64_MAX};
    const enum dgraft_status status = dgraft_inspect_header(pass, 0, &segment);
    if (status != DGRAFT_OK) {
        return status;
    }

    /* A batch's checksum covers the sequence and the disk id. The header supplies them: no state file is read, and a
     * copy may have any name. */
    if (segment.header.refusal == DGRAFT_ACCEPT) {
        if (segment.sequence == 0) {
            segment.sequence = segment.header.sequence;
        }
        pass->scan.store = segment.header.identity.store;
    }

    /* The identity in a rebuilt header is only inferred, so it is not reported. */
    if (segment.stored == DGRAFT_ACCEPT) {
        pass->summary->identity = segment.header.identity;
        pass->summary->has_identity = true;
    }
    return dgraft_inspect_segment(pass, &segment);
}
