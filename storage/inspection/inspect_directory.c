/* Inspects a node's directory for storage_inspect.c: `state` (inspect_state.c), snapshots, segments
 * (inspect_segment.c), and then what a start would do with them (inspect_start.h). */
#include "inspect_pass.h"
#include "storage/log/segment_pool.h"
#include "storage/recovery/recovery.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct names {
    struct dgraft_inspect_pass *pass;
    bool state;
    bool segments;
    bool snapshots;
    bool lock;
};

static int note_name(void *context, const char *name)
{
    struct names *names = context;
    char path[DGRAFT_DISK_PATH_BYTES];
    if (strcmp(name, DGRAFT_STATE_FILE) == 0) {
        names->state = true;
    } else if (strcmp(name, DGRAFT_LOCK_FILE) == 0) {
        names->lock = true;
    } else if (dgraft_segment_sequence(name) != 0) {
        names->segments = true;
    } else if (dgraft_spare_number(name) != 0) {
        names->pass->summary->spares += dgraft_spare_number(name) == UINT64_MAX ? 0 : 1;
    } else if (dgraft_snapshot_named(name).index != 0 || strcmp(name, DGRAFT_SNAPSHOT_DRAFT) == 0 ||
               strcmp(name, DGRAFT_SNAPSHOT_PART_FILE) == 0) {
        names->snapshots = true;
    } else if (!dgraft_name_is_metadata(name)) {
        dgraft_disk_path(&names->pass->disk, name, path);
        dgraft_inspect_tell(names->pass, path, 0, DGRAFT_SEVERITY_NOTE, NOTHING_TO_DO_TEXT,
                            "not a file of a node's directory: ignored");
    }
    return 0;
}

static bool is_locked(struct dgraft_disk *disk, const char *name)
{
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }
    const bool held = dgraft_disk_locked(disk, file) > 0;
    dgraft_disk_close(disk, file);
    return held;
}

bool dgraft_inspect_is_running(struct dgraft_disk *disk)
{
    return is_locked(disk, DGRAFT_LOCK_FILE) || is_locked(disk, DGRAFT_STATE_FILE);
}

/* Reads all headers, and decides which segments' statements about earlier ones are in force. */
static enum dgraft_status read_headers(struct dgraft_inspect_pass *pass, struct dgraft_inspect_segment *segments,
                                       const uint64_t *sequences, size_t count)
{
    enum dgraft_status status = DGRAFT_OK;
    uint64_t older = 0;
    uint64_t follows = 0;

    pass->scan.store = pass->summary->identity.store;

    /* A header is one block, so reading further ahead would be wasted. */
    pass->scan.window.read_ahead = DGRAFT_BLOCK_BYTES;
    for (size_t i = 0; i < count && status == DGRAFT_OK; i++) {
        segments[i].sequence = sequences[i];
        segments[i].newest = i + 1 == count;
        segments[i].only = count == 1;
        dgraft_segment_name(sequences[i], segments[i].name);
        status = dgraft_inspect_header(pass, older, &segments[i]);
        dgraft_segment_link(&segments[i].header, &follows);
        if (segments[i].stored == DGRAFT_ACCEPT && segments[i].header.first_batch > older) {
            older = segments[i].header.first_batch;
        }
    }

    /* Go from the newest segment to the oldest: a header says where the log ends in the segments before it. */
    uint64_t limit = UINT64_MAX;
    bool top = false;
    for (size_t i = count; i-- > 0 && status == DGRAFT_OK;) {
        struct dgraft_inspect_segment *segment = &segments[i];
        segment->limit = limit;
        if (segment->header.refusal != DGRAFT_ACCEPT ||
            !dgraft_identity_equal(&segment->header.identity, &pass->summary->identity)) {
            continue;
        }
        /* Even a segment without a complete batch shows that the batch before it was synced. */
        if (segment->header.follows > pass->required) {
            pass->required = segment->header.follows;
        }
        if (!top) {
            status = dgraft_inspect_first(pass, segment, &top);
            segment->void_ = !top;
        }
        if (top && segment->header.first_batch <= limit) {
            limit = segment->header.follows;
        }
    }

    pass->scan.window.read_ahead = INSPECT_WINDOW_BYTES;
    return status;
}

/* The header of a void segment describes a log that was never completed: the segment holds only a torn write. If no
 * batch comes before it, there is nothing to compare it with. */
static void tell_void(struct dgraft_inspect_pass *pass, struct dgraft_inspect_segment *segment)
{
    if (segment->void_ && !pass->log.open) {
        segment->header.follows = pass->number;
        segment->header.chain = pass->chain;
    }
}

static void use_snapshot(struct dgraft_inspect_pass *pass, const struct dgraft_snapshot_header *header)
{
    pass->summary->snapshot = header->snapshot.position;
    pass->summary->snapshot_bytes = header->snapshot.size;
    pass->summary->suspect = header->chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT;
}

/* As dgraft_recover_snapshot. A running node may replace the snapshot after it was listed. */
static enum dgraft_status find_snapshot(struct dgraft_inspect_pass *pass, const struct dgraft_identity *identity,
                                        struct dgraft_snapshot_header *header, struct dgraft_why *why)
{
    enum dgraft_status status = dgraft_recover_snapshot(&pass->disk, identity, pass->unchecked_to, header, NULL, why);
    for (int again = 0; again < 8 && status == DGRAFT_STATUS_NOT_FOUND && pass->summary->running; again++) {
        status = dgraft_recover_snapshot(&pass->disk, identity, 0, header, NULL, why);
    }
    return status;
}

/* Returns whether entries between the newest snapshot and the log's beginning are missing. A running node may have made
 * a new snapshot, and removed earlier segments, since the inspection read the snapshot. */
static bool has_hole(struct dgraft_inspect_pass *pass)
{
    struct dgraft_snapshot_header header;
    struct dgraft_inspect_summary *summary = pass->summary;
    const bool hole = !pass->broken && !pass->newer && pass->log.base.index > summary->snapshot.index;
    if (hole && summary->running && find_snapshot(pass, &summary->identity, &header, NULL) == DGRAFT_OK &&
        header.refusal == DGRAFT_ACCEPT) {
        use_snapshot(pass, &header);
    }
    return hole && pass->log.base.index > summary->snapshot.index;
}

/* Returns whether newer segments hold the entries that are missing at the log's beginning. */
static bool is_repaired(struct dgraft_inspect_pass *pass)
{
    dgraft_start_ask(&pass->start, &pass->disk, pass->summary->running);
    return pass->start.status == DGRAFT_OK && pass->start.lost.count == 0;
}

/* A log without segment 1 may have dropped it for a snapshot, so the missing file is unknown. */
static void tell_missing(struct dgraft_inspect_pass *pass, uint64_t sequence)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_segment_name(sequence, name);
    dgraft_disk_path(&pass->disk, sequence > 1 ? name : "", path);
    pass->broken = true;
    dgraft_inspect_tell_lost(pass, path,
                             sequence > 1 ? "it is missing, but a later segment is there"
                                          : "the log's first segment is missing, or the snapshot that replaced it");
}

static enum dgraft_status inspect_segments(struct dgraft_inspect_pass *pass, const uint64_t *sequences, size_t count)
{
    struct dgraft_inspect_segment *segments = calloc(count == 0 ? 1 : count, sizeof *segments);
    if (segments == NULL) {
        return dgraft_why_errno(pass->why, &pass->disk, "read", "", -ENOMEM);
    }

    /* A folder of an archive gets its snapshot after its log. */
    const bool awaits_snapshot = pass->summary->term == DGRAFT_ARCHIVE_TERM && pass->summary->snapshot.index == 0;
    const bool may_begin_later = pass->summary->snapshot.index != 0 || pass->log.open || awaits_snapshot;
    enum dgraft_status status = read_headers(pass, segments, sequences, count);
    for (size_t i = 0; i < count && status == DGRAFT_OK; i++) {
        const bool dropped = i == 0 && may_begin_later;
        const uint64_t expected = i > 0 ? sequences[i - 1] + 1 : dropped ? sequences[0] : 1;
        pass->log.open = pass->log.open || (dropped && sequences[0] != 1);
        if (sequences[i] != expected) {
            tell_missing(pass, expected);
        }
        tell_void(pass, &segments[i]);
        status = dgraft_inspect_segment(pass, &segments[i]);
    }

    if (status == DGRAFT_OK && !awaits_snapshot && has_hole(pass) && !is_repaired(pass)) {
        char path[DGRAFT_DISK_PATH_BYTES];
        dgraft_disk_path(&pass->disk, "", path);
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE,
                            pass->start.status == DGRAFT_OK ? dgraft_remedy_for_fetching() : dgraft_remedy_for_damage(),
                            "the log begins after index %" PRIu64 ", later than the newest snapshot ends: entries "
                            "between them are missing",
                            pass->log.base.index);
    }

    free(segments);
    return status;
}

/* The newest snapshot is damaged: visits the newest intact one, which a start uses instead, if there is any. */
static enum dgraft_status inspect_older_snapshot(struct dgraft_inspect_pass *pass,
                                                 const struct dgraft_identity *identity)
{
    struct dgraft_snapshot_header header;
    struct dgraft_position damaged = {0, 0};
    struct dgraft_why why = {.text = ""};
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    const enum dgraft_status status = dgraft_recover_snapshot(&pass->disk, identity, 0, &header, &damaged, &why);
    if (status == DGRAFT_OK && header.refusal == DGRAFT_ACCEPT) {
        dgraft_snapshot_name(header.snapshot.position, name);
        dgraft_disk_path(&pass->disk, name, path);
        if (pass->visitor->snapshot != NULL) {
            pass->visitor->snapshot(pass->visitor->context, path, &header);
        }
        use_snapshot(pass, &header);
    }
    if (status == DGRAFT_OK || status == DGRAFT_STATUS_FOREIGN || status == DGRAFT_STATUS_TOO_NEW) {
        return DGRAFT_OK; /* a start refuses the directory, and the inspection says so */
    }
    if (pass->why != NULL) {
        *pass->why = why;
    }
    return status;
}

/* Visits the newest snapshot, and checks whether it is complete. */
static enum dgraft_status inspect_snapshot(struct dgraft_inspect_pass *pass, const struct dgraft_identity *identity)
{
    struct dgraft_snapshot_header header;
    char name[DGRAFT_SNAPSHOT_NAME_BYTES] = "";
    char path[DGRAFT_DISK_PATH_BYTES];
    struct dgraft_why why = {.text = ""};
    const enum dgraft_status status = find_snapshot(pass, identity, &header, &why);
    if (header.refusal == DGRAFT_ACCEPT) {
        dgraft_snapshot_name(header.snapshot.position, name);
    }

    dgraft_disk_path(&pass->disk, name, path);
    if (header.refusal == DGRAFT_ACCEPT && pass->visitor->snapshot != NULL) {
        pass->visitor->snapshot(pass->visitor->context, path, &header);
    }
    if (status == DGRAFT_OK && header.refusal == DGRAFT_ACCEPT) {
        use_snapshot(pass, &header);
        return DGRAFT_OK;
    }
    if (status == DGRAFT_STATUS_TOO_NEW) {
        dgraft_inspect_tell_newer(pass, why.path, 0);
        return DGRAFT_OK;
    }
    if (status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_FOREIGN) {
        if (why.remedy != NULL) {
            why.text[why.cause_bytes] = '\0'; /* the remedy is reported separately */
        }
        if (status == DGRAFT_STATUS_DAMAGED) {
            dgraft_inspect_tell_lost(pass, path, why.text);
            return inspect_older_snapshot(pass, identity);
        }
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, PUT_BACK_TEXT, "%.400s", why.text);
        return DGRAFT_OK;
    }
    if (status != DGRAFT_OK && pass->why != NULL) {
        *pass->why = why;
    }
    return status;
}

/* A running node has removed all segments that were listed: lists them again, and continues with the present ones. */
static enum dgraft_status inspect_newer(struct dgraft_inspect_pass *pass)
{
    uint64_t *sequences;
    size_t count;
    const int error = dgraft_recover_list(&pass->disk, &sequences, &count);
    if (error != 0) {
        return dgraft_why_errno(pass->why, &pass->disk, "list", "", error);
    }
    const enum dgraft_status status = inspect_segments(pass, sequences, count);
    free(sequences);
    return status;
}

/* Reports entries that a start finds missing and that no finding covers: damaged batches caused their loss, but did not
 * hold them. */
static void tell_rest(struct dgraft_inspect_pass *pass, const char *path)
{
    const struct dgraft_inspect_start *start = &pass->start;
    const bool running = pass->summary->running;
    if (start->status != DGRAFT_OK && !running && !pass->newer) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, dgraft_remedy_for_damage(),
                            "the next start refuses it: %.300s", start->why.text);
    }
    if (start->status == DGRAFT_OK && start->recovery.forgot) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, dgraft_inspect_forget_remedy(pass), "%.300s",
                            start->recovery.damage.text);
    }

    for (uint32_t i = 0; start->status == DGRAFT_OK && i < start->lost.count; i++) {
        dgraft_inspect_tell(
            pass, path, 0, DGRAFT_SEVERITY_DAMAGE, running ? FETCHING_NOW_TEXT : dgraft_remedy_for_fetching(),
            "entries %" PRIu64 " to %" PRIu64 " cannot be read", start->lost.items[i].first, start->lost.items[i].last);
    }
}

/* Returns whether a start may drop the log, because its entries do not follow the newest snapshot: the node received
 * that, and ended before it restarted the log. */
static bool may_begin_anew(const struct dgraft_inspect_pass *pass)
{
    const struct dgraft_position held = pass->summary->snapshot;
    const struct dgraft_log_index *log = &pass->log;
    return held.index > log->last.index ||
           (held.index > log->base.index && dgraft_log_index_term(log, held.index) != held.term);
}

/* If batches are damaged, or have repaired others, or if the log may not follow the snapshot, the summary says what a
 * start would find. Returns OK, or why nobody can know. */
static enum dgraft_status tell_start(struct dgraft_inspect_pass *pass, const char *path)
{
    struct dgraft_inspect_start *start = &pass->start;
    struct dgraft_inspect_summary *summary = pass->summary;
    const bool needed = start->asked || pass->mends || pass->newer || summary->damages != 0;
    if (!needed && !may_begin_anew(pass)) {
        return DGRAFT_OK;
    }
    if (summary->running) { /* the node has written more since */
        dgraft_start_free(start);
    }

    dgraft_start_ask(start, &pass->disk, summary->running);
    if (dgraft_start_unread(start)) {
        if (pass->why != NULL) {
            *pass->why = start->why;
        }
        return start->status;
    }

    summary->refused = start->status != DGRAFT_OK;
    summary->recovering = !summary->refused && start->recovery.forgot;
    summary->end_lost = !summary->refused && start->recovery.end_damaged;

    /* A running node may have made another snapshot, and removed entries before it. */
    if (summary->damages == 0 && (needed || !summary->running)) {
        tell_rest(pass, path);
    }
    if (summary->refused) {
        return DGRAFT_OK;
    }

    const struct dgraft_log_index *log = &start->recovery.log;
    const dgraft_index first = log->base.index + 1;
    summary->first = (struct dgraft_position){0, 0};
    if (first <= log->last.index) {
        summary->first = (struct dgraft_position){first, dgraft_log_index_term(log, first)};
    }

    summary->last = log->last;
    if (first > log->last.index) {
        summary->floor = log->last;
    }

    for (uint32_t i = 0; i < start->lost.count; i++) {
        summary->salvaged += start->lost.items[i].last - start->lost.items[i].first + 1;
    }

    for (uint32_t i = 0; i < start->missing.count; i++) {
        const struct dgraft_hole *hole = &start->missing.items[i];
        summary->missing[i] = (struct dgraft_inspect_stretch){hole->first, hole->last};
        summary->salvaged -= hole->last - hole->first + 1;
    }

    summary->missing_count = start->missing.count;
    return DGRAFT_OK;
}

/* Fills the map of entries: as a start finds them, if recovery has run. If a start refuses the directory, a lost batch
 * may have truncated any earlier entry that was not known to be committed. */
static bool fill_map(struct dgraft_inspect_pass *pass)
{
    const struct dgraft_recovery *recovery = &pass->start.recovery;
    const dgraft_index snapshot = pass->summary->snapshot.index;
    if (pass->start.asked && pass->start.status == DGRAFT_OK) {
        pass->map->end_unknown = recovery->forgot && recovery->end_damaged;
        return dgraft_map_fill(pass->map, &recovery->log, recovery->log.last.index, snapshot, recovery->salvage,
                               recovery->salvage_count);
    }
    const dgraft_index sure = dgraft_max(pass->log.commit, snapshot);
    const dgraft_index last = pass->log.last.index;
    pass->map->end_unknown = pass->broken || pass->outdated;
    return dgraft_map_fill(pass->map, &pass->log, pass->broken && sure < last ? sure : last, snapshot, NULL, 0);
}

static void tell_missing_end(struct dgraft_inspect_pass *pass, const char *path, const struct names *names)
{
    if (pass->outdated) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_NOTE, "try again, or stop the node first",
                            "the end of the log was not checked: the node drops segments faster than they are read");
    } else if (names->segments && pass->number == 0 && !pass->newer && pass->summary->damages == 0) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, dgraft_remedy_for_damage(),
                            "no segment holds a batch, but every log begins with one");
    }
}

enum dgraft_status dgraft_inspect_directory(struct dgraft_inspect_pass *pass)
{
    struct names names = {.pass = pass};
    struct dgraft_state_slot best = {.refusal = DGRAFT_REFUSAL_EMPTY};
    char path[DGRAFT_DISK_PATH_BYTES];
    uint64_t *sequences = NULL;
    size_t count = 0;

    dgraft_disk_path(&pass->disk, "", path);
    const int error = pass->disk.fs->ops->list(pass->disk.fs, pass->disk.directory, note_name, &names);
    if (error != 0) {
        return dgraft_why_errno(pass->why, &pass->disk, "list", "", error);
    }
    if (!names.state && !names.segments) {
        return dgraft_why_set(
            pass->why, DGRAFT_STATUS_DAMAGED,
            names.snapshots
                ? "%.250s has lost its `state` and its log. Keep it: its snapshot file can serve as a backup"
                : "%.250s is not a node's directory: it has neither `state` nor segments of a log; check the path",
            path);
    }

    pass->summary->running = dgraft_inspect_is_running(&pass->disk);

    /* This comes before the snapshot is read. If a running node removes segments in between, it is known that they
     * existed. */
    const int listed = dgraft_recover_list(&pass->disk, &sequences, &count);
    if (listed != 0) {
        return dgraft_why_errno(pass->why, &pass->disk, "list", "", listed);
    }

    enum dgraft_status status = dgraft_inspect_state(pass, DGRAFT_STATE_FILE, &best);
    if (status == DGRAFT_OK && !names.segments) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, dgraft_remedy_for_damage(), "the log is missing");
    }
    if (status == DGRAFT_OK && !pass->summary->has_identity) {
        const int found = dgraft_recover_identity(&pass->disk, &pass->summary->identity);
        pass->summary->has_identity = found > 0;
        status = found < 0 ? dgraft_why_errno(pass->why, &pass->disk, "read", "", found) : DGRAFT_OK;
    }
    if (status == DGRAFT_OK && (names.snapshots || pass->summary->running)) {
        status = inspect_snapshot(pass, &pass->summary->identity);
    }
    if (status == DGRAFT_OK) {
        status = inspect_segments(pass, sequences, count);
    }

    free(sequences);
    for (int again = 0; again < 8 && status == DGRAFT_OK && pass->outdated; again++) {
        status = inspect_newer(pass);
    }

    if (status == DGRAFT_OK) {
        tell_missing_end(pass, path, &names);
        dgraft_inspect_compare_state(pass, best);
    }
    if (status == DGRAFT_OK && pass->number == 0) {
        pass->broken = true;
    }
    if (status == DGRAFT_OK) {
        status = tell_start(pass, path);
    }
    if (status == DGRAFT_OK && pass->map != NULL && !fill_map(pass)) {
        status = dgraft_why_errno(pass->why, &pass->disk, "read", "", -ENOMEM);
    }
    return status;
}
