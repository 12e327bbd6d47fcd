/* The writes of a start, after recovery has read the directory: makes log and snapshot consistent, writes again what
 * may not be durable, and marks the log's end. docs/log-format.md, "What a start writes", has the order. */
#include "storage/log/batch_sums.h"
#include "storage_private.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

void dgraft_storage_hold_state(struct dgraft_storage *storage)
{
    (void)dgraft_disk_lock(&storage->disk, storage->writer.state_file);
}

int dgraft_storage_make_state(struct dgraft_disk *disk)
{
    const int file = dgraft_disk_open(disk, DGRAFT_STATE_FILE, DGRAFT_FS_CREATE);
    const int named = file < 0 ? file : dgraft_disk_sync_directory(disk);
    if (named < 0) {
        dgraft_disk_close(disk, file);
    }
    return named < 0 ? named : file;
}

/* Opens the files that will be written, without writing to them. */
static enum dgraft_status open_files(struct dgraft_storage *storage, const struct dgraft_recovery *recovery,
                                     struct dgraft_why *why)
{
    struct dgraft_writer *writer = &storage->writer;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    const struct dgraft_segment *tail = &recovery->segments[recovery->tail];
    const struct dgraft_segment *newest = &recovery->segments[recovery->segment_count - 1];

    writer->state_file = dgraft_disk_open(&storage->disk, DGRAFT_STATE_FILE, DGRAFT_FS_WRITE);
    if (writer->state_file == -ENOENT && recovery->forgot) {
        writer->state_file = dgraft_storage_make_state(&storage->disk);
    }
    if (writer->state_file < 0) {
        return dgraft_why_errno(why, &storage->disk, "open", DGRAFT_STATE_FILE, writer->state_file);
    }

    dgraft_storage_hold_state(storage);
    if (newest->use == DGRAFT_USE_SPARE) {
        dgraft_segment_name(newest->sequence, name);
        writer->spare_file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_WRITE);
        if (writer->spare_file < 0) {
            return dgraft_why_errno(why, &storage->disk, "open", name, writer->spare_file);
        }
        writer->spare_bytes = newest->file_bytes;
        writer->spare_sequence = newest->sequence; /* the next one, unless segments before it are missing */
        atomic_store(&writer->spare_wanted, false);
        newest--;
    }

    const int listed = dgraft_pool_open(&writer->pool, &storage->disk, writer->segment_bytes, writer->pool.wanted);
    if (listed < 0) {
        return dgraft_why_errno(why, &storage->disk, "list", "", listed);
    }

    writer->sequence = newest->sequence;
    writer->number = recovery->log.newest.number;
    writer->chain = recovery->log.newest.checksum;
    writer->next_number = recovery->next_number;
    writer->fresh = recovery->torn || recovery->maybe_unsynced || newest != tail;
    if (!writer->fresh) {
        dgraft_segment_name(tail->sequence, name);
        writer->file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_WRITE);
        if (writer->file < 0) {
            return dgraft_why_errno(why, &storage->disk, "open", name, writer->file);
        }
        writer->header = tail->header;
        writer->file_bytes = tail->file_bytes;
        writer->offset = recovery->tail_end;
    }
    return DGRAFT_OK;
}

/* Writes the batch that may not have been synced again, to a new segment whose header says that the log continues after
 * the previous batch. The old copy is in force until that write is complete. After that it is not, even if it can still
 * be read. */
static enum dgraft_status rewrite_last(struct dgraft_storage *storage, struct dgraft_recovery *recovery,
                                       struct dgraft_why *why)
{
    struct dgraft_plan *plan = &recovery->last;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    const uint64_t size = plan->batch.length - DGRAFT_BATCH_HEADER_BYTES;

    dgraft_segment_name(plan->sequence, name);
    uint8_t *bytes = malloc(size == 0 ? 1 : dgraft_size_or_max(size));
    if (bytes == NULL) {
        return dgraft_why_errno(why, &storage->disk, "read", name, -ENOMEM);
    }

    enum dgraft_status status = DGRAFT_OK;
    const int file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file
                                 : dgraft_disk_read(&storage->disk, file, bytes, dgraft_size_or_max(size),
                                                    plan->batch.offset + DGRAFT_BATCH_HEADER_BYTES);
    dgraft_disk_close(&storage->disk, file);
    if (got < 0 || (uint64_t)got != size || !dgraft_batch_matches(&plan->batch, bytes, dgraft_size_or_max(size))) {
        status = dgraft_why_errno(why, &storage->disk, "read", name, got < 0 ? got : -EIO);
    } else if (!dgraft_log_index_reserve(&storage->log, plan)) {
        status = dgraft_why_errno(why, &storage->disk, "read", name, -ENOMEM);
    } else {
        struct iovec pieces[3] = {{NULL, 0}, {bytes, dgraft_size_or_max(size)}, {NULL, 0}};
        plan->batch.saves = storage->saves;
        plan->batch.term = storage->term;
        if (dgraft_writer_append(&storage->writer, &plan->batch, pieces, 3)) {
            plan->sequence = storage->writer.sequence;
            dgraft_log_index_apply(&storage->log, plan);
            storage->rewritten = plan->batch.count;
        } else {
            status = dgraft_storage_failed(storage, why);
        }
    }

    free(bytes);
    return status;
}

/* Saves term and vote, and the newest durable position. */
static enum dgraft_status save(struct dgraft_storage *storage, uint64_t version, struct dgraft_why *why)
{
    const struct dgraft_state_slot slot = dgraft_storage_slot(storage, version, storage->term, storage->vote);
    if (!dgraft_writer_save(&storage->writer, &slot)) {
        return dgraft_storage_failed(storage, why);
    }
    storage->saves = version;
    storage->saved_batch = slot.batch;
    return DGRAFT_OK;
}

/* Marks everything as durable, in the log and in `state`. */
static enum dgraft_status mark_floor(struct dgraft_storage *storage, struct dgraft_why *why)
{
    if (storage->saved_batch != storage->log.newest.number) {
        const enum dgraft_status status = save(storage, storage->saves + 1, why);
        if (status != DGRAFT_OK) {
            return status;
        }
    }

    struct dgraft_plan mark = {.keep_term = storage->log.last.term, .last = storage->log.last};
    struct iovec pieces[2] = {{NULL, 0}, {NULL, 0}};
    mark.batch = (struct dgraft_batch){.keep = storage->log.last.index,
                                       .first = storage->log.last.index + 1,
                                       .floor = storage->log.last,
                                       .commit = storage->log.commit,
                                       .wall_clock_ns = storage->log.newest.wall_clock_ns,
                                       .saves = storage->saves,
                                       .term = storage->term};
    if (storage->log.membership_count > 0) {
        mark.batch.membership = storage->log.memberships[storage->log.membership_count - 1];
    }
    if (!dgraft_writer_append(&storage->writer, &mark.batch, pieces, 2)) {
        return dgraft_storage_failed(storage, why);
    }

    mark.sequence = storage->writer.sequence;
    dgraft_log_index_apply(&storage->log, &mark);
    storage->marked = true;
    return DGRAFT_OK;
}

/* Makes everything that recovery found durable, and marks it as such. Only if everything was marked already, nothing is
 * written. */
static enum dgraft_status make_durable(struct dgraft_storage *storage, struct dgraft_recovery *recovery,
                                       struct dgraft_why *why)
{
    const bool saved = !recovery->forgot && recovery->state_whole && !recovery->choice.lost &&
                       recovery->saves == recovery->slot.version;
    enum dgraft_status status = DGRAFT_OK;
    if (!saved) {
        status = save(storage, recovery->choice.version, why);
        if (status == DGRAFT_OK && !recovery->state_whole) {
            status = save(storage, storage->saves + 1, why); /* repairs the other pair */
        }
    } else if (!storage->writer.fresh && storage->saved_batch != 0 &&
               !dgraft_storage_salvages(&storage->log, recovery)) {
        storage->marked = true;
        return DGRAFT_OK;
    }
    if (status == DGRAFT_OK && recovery->maybe_unsynced) {
        status = rewrite_last(storage, recovery, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_salvage(storage, recovery, why);
    }
    return status == DGRAFT_OK ? mark_floor(storage, why) : status;
}

/* Determines whether the log may continue after a committed entry. If that entry cannot be read here, the log keeps its
 * later entries, because they may have been acknowledged, unless their term is older: terms never fall. If the log had
 * a different entry there after all, the later ones do no harm:
 *   - The node votes and acknowledges by positions that it did acknowledge.
 *   - It wins no election with them: its log parted from the committed one in an older term, and a majority holds the
 *     committed entry or a later term's.
 *   - They are not applied before a leader confirms them, and such a leader has the same entries before them.
 *   - The next leader's entries replace them, like any that conflict. */
static enum dgraft_status goes_on_behind(struct dgraft_storage *storage, struct dgraft_position position, bool *goes_on,
                                         struct dgraft_why *why)
{
    const struct dgraft_log_index *log = &storage->log;
    *goes_on = false;
    if (position.index > log->last.index || (log->last.term != 0 && log->last.term < position.term)) {
        return DGRAFT_OK;
    }

    const struct dgraft_hole *hole = dgraft_holes_from(&log->holes, position.index);
    const bool there = hole == NULL || hole->first > position.index || position.index == log->last.index;
    const dgraft_index index = there ? position.index : hole->last < log->last.index ? hole->last + 1 : hole->last;
    dgraft_term term;
    const enum dgraft_status status = dgraft_storage_start_term(storage, index, &term, why);
    *goes_on = term == 0 || term == position.term || (!there && term > position.term);
    return status;
}

/* Makes the log begin later, as far as the snapshot reaches, if that removes damage. Where the log begins, it may have
 * had another entry before a batch that cannot be read, so after damage only the snapshot's term is certain. */
static enum dgraft_status raise_base(struct dgraft_storage *storage, struct dgraft_position position,
                                     struct dgraft_why *why)
{
    struct dgraft_log_index *log = &storage->log;
    const bool damaged = storage->damage_found.text[0] != '\0' && log->base.index != 0;
    if (damaged || (log->holes.count > 0 && log->holes.items[0].first <= position.index)) {
        dgraft_log_index_drop(log, 0, position); /* the damaged entries there are not needed */
    } else if (log->base.index != 0 && log->base.term == 0) {
        /* The previous entry was removed, and its term, too: the log then begins after the first entry that exists. */
        struct dgraft_position first = {.index = log->base.index + 1};
        const enum dgraft_status status = dgraft_storage_start_term(storage, first.index, &first.term, why);
        if (status != DGRAFT_OK) {
            return status;
        }
        dgraft_log_index_drop(log, 0, first);
    }
    return DGRAFT_OK;
}

/* Handles a crash between the publication of a received snapshot and its installation: installs it now. The core had
 * decided by whether the log holds the snapshot's last entry, and none of the log's entries may be missing
 * elsewhere. */
static enum dgraft_status finish_install(struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_position position = storage->snapshot.position;
    struct dgraft_log_index *log = &storage->log;
    if (position.index == 0) {
        return DGRAFT_OK;
    }

    /* Entries before the log's beginning are committed. The log may have had others there before a batch that cannot be
     * read now. */
    const bool begins = log->base.index == position.index;
    if (begins) {
        log->base.term = position.term;
    }
    if (log->last.index == position.index && (begins || log->last.term == 0)) {
        log->last.term = position.term;
    }

    bool goes_on;
    enum dgraft_status status = goes_on_behind(storage, position, &goes_on, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (goes_on) {
        log->commit = dgraft_max(log->commit, position.index);
        return raise_base(storage, position, why);
    }

    status = dgraft_storage_inherit_snapshot(storage, position) ? save(storage, storage->saves + 1, why) : DGRAFT_OK;
    if (status != DGRAFT_OK) {
        return status;
    }

    struct dgraft_plan restart = {.keep_term = position.term, .last = position};
    struct iovec pieces[2] = {{NULL, 0}, {NULL, 0}};
    restart.batch = (struct dgraft_batch){.restart = true,
                                          .keep = position.index,
                                          .first = position.index + 1,
                                          .floor = position,
                                          .commit = position.index,
                                          .wall_clock_ns = log->newest.wall_clock_ns,
                                          .saves = storage->saves,
                                          .term = storage->term};
    if (!dgraft_writer_append(&storage->writer, &restart.batch, pieces, 2)) {
        return dgraft_storage_failed(storage, why);
    }

    restart.sequence = storage->writer.sequence;
    dgraft_log_index_apply(log, &restart);
    dgraft_reader_restart(&storage->reader);
    return mark_floor(storage, why);
}

/* Frees the space of data that is no longer part of the log. A later segment has already superseded it, so a failure
 * only wastes space. A segment whose header cannot be read stays as it is: its batches may be intact. */
static void cut(struct dgraft_storage *storage, struct dgraft_recovery *recovery)
{
    for (size_t i = 0; i < recovery->segment_count && !recovery->end_damaged; i++) {
        const struct dgraft_segment *segment = &recovery->segments[i];
        uint64_t end = segment->end;
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        if (recovery->maybe_unsynced && i == recovery->tail) {
            end = recovery->last.batch.offset;
        }
        if (segment->use == DGRAFT_USE_SPARE || segment->use == DGRAFT_USE_LOST ||
            segment->sequence == storage->writer.sequence) {
            continue;
        }
        if ((i < recovery->tail && segment->use == DGRAFT_USE_FORCE) || segment->file_bytes <= end) {
            continue;
        }
        dgraft_segment_name(segment->sequence, name);
        const int file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_WRITE);
        if (file >= 0) {
            if (dgraft_disk_truncate(&storage->disk, file, end) == 0) {
                (void)dgraft_disk_sync(&storage->disk, file);
                recovery->segments[i].file_bytes = end;
            }
            dgraft_disk_close(&storage->disk, file);
        }
    }
}

/* The header of a segment without a complete batch may only be in the page cache: its sync failed, or never happened.
 * After a later segment exists, a header that a crash removes would count as damage, so it is written again. */
static enum dgraft_status rewrite_headers(struct dgraft_storage *storage, const struct dgraft_recovery *recovery,
                                          struct dgraft_why *why)
{
    for (size_t i = 0; i < recovery->segment_count; i++) {
        if (recovery->segments[i].use == DGRAFT_USE_VOID &&
            !dgraft_writer_header(&storage->writer, &recovery->segments[i].header)) {
            return dgraft_storage_failed(storage, why);
        }
    }
    return DGRAFT_OK;
}

/* The same applies to a mark that is the newest batch. Nothing depends on it yet, but the next batch will follow it,
 * and seem to show that it was synced. */
static enum dgraft_status rewrite_mark(struct dgraft_storage *storage, const struct dgraft_recovery *recovery,
                                       struct dgraft_why *why)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES];
    struct iovec piece = {bytes, sizeof bytes};
    const uint64_t offset = storage->log.newest.offset;
    if (recovery->maybe_unsynced || recovery->end_damaged) {
        return DGRAFT_OK;
    }

    dgraft_segment_name(recovery->segments[recovery->tail].sequence, name);
    const int file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_WRITE);
    int64_t result = file < 0 ? file : dgraft_disk_read(&storage->disk, file, bytes, sizeof bytes, offset);
    if (result >= 0) {
        result = result == (int64_t)sizeof bytes ? dgraft_disk_write(&storage->disk, file, &piece, 1, offset) : -EIO;
    }
    if (result >= 0) {
        result = dgraft_disk_sync(&storage->disk, file);
    }

    dgraft_disk_close(&storage->disk, file);
    return result < 0 ? dgraft_why_errno(why, &storage->disk, "sync", name, result) : DGRAFT_OK;
}

void dgraft_storage_describe_missing(const struct dgraft_storage *storage, dgraft_index first, struct dgraft_why *why)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                         "%.160s, index %" PRIu64 ": missing: neither the log nor a snapshot holds it",
                         storage->directory, first);
}

/* Records the damage, now that it is known which of it matters. */
static enum dgraft_status tell_damage(struct dgraft_storage *storage, struct dgraft_why *why)
{
    struct dgraft_why *found = &storage->damage_found;
    const enum dgraft_status status = dgraft_storage_note_damage(storage, why);
    if (storage->damage_count > 0 && found->text[0] == '\0') {
        dgraft_storage_describe_missing(storage, storage->damage[0].first, found);
    }
    if (status == DGRAFT_STATUS_DAMAGED) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s, and the entry after it cannot be read either",
                             found->text);
        dgraft_why_remedy(why, ". ", dgraft_remedy_for_damage());
    }
    return status;
}

/* Returns whether the directory was made with an empty log. `state` says so since version 3 of its format. For older
 * versions the size of the first segment shows it, until that segment is removed. */
static bool made_empty(const struct dgraft_recovery *recovery)
{
    const struct dgraft_segment_header *first = &recovery->segments[0].header;
    return recovery->slot.joined || (first->refusal == DGRAFT_ACCEPT && first->sequence == 1 &&
                                     first->made_bytes == DGRAFT_BLOCK_BYTES + 2 * DGRAFT_BATCH_HEADER_BYTES);
}

enum dgraft_status dgraft_storage_take_over(struct dgraft_storage *storage, struct dgraft_recovery *recovery,
                                            struct dgraft_why *why)
{
    const uint64_t old_offset = recovery->last.batch.offset;
    storage->identity = recovery->identity;
    storage->writer.identity = recovery->identity;
    storage->generation = recovery->slot.generation;
    storage->successor = recovery->slot.successor;
    storage->joined = made_empty(recovery);
    storage->fingerprint = recovery->slot.birth;
    storage->saved_fingerprint = storage->fingerprint;
    storage->upgraded = recovery->slot.upgraded;
    storage->saved_upgraded = storage->upgraded;
    storage->inherited = recovery->slot.inherited;
    storage->may_be_ahead = recovery->slot.may_be_ahead;
    storage->forgot = recovery->forgot;
    storage->term = recovery->choice.term;
    storage->vote = recovery->choice.vote;
    storage->saves = recovery->slot.version;
    storage->saved_batch = recovery->slot.batch;

    /* The second segment's name was synced together with those that formatting made. */
    const uint64_t newest = recovery->segments[recovery->segment_count - 1].sequence;
    const int named = newest == 1 ? dgraft_format_sync_names(&storage->disk) : 0;
    if (named < 0) {
        return dgraft_why_errno(why, &storage->disk, "sync the directory", "", named);
    }

    storage->damage_found = recovery->damage;
    enum dgraft_status status = open_files(storage, recovery, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const bool fresh = storage->writer.fresh;
    storage->log = recovery->log;
    storage->reader.opened_batch = storage->log.newest.number;
    memset(&recovery->log, 0, sizeof recovery->log);
    dgraft_writer_plan(&storage->writer, dgraft_storage_bytes_after(storage, 0));
    dgraft_snapshots_remove_draft(storage); /* the writes below may need its space */
    status = rewrite_headers(storage, recovery, why);
    if (status == DGRAFT_OK) {
        status = rewrite_mark(storage, recovery, why);
    }
    if (status == DGRAFT_OK) {
        status = make_durable(storage, recovery, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_snapshots_open(storage, &recovery->snapshot, why);
    }
    if (status == DGRAFT_OK) {
        status = finish_install(storage, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    storage->dropping.next = recovery->segments[0].sequence;
    recovery->last.batch.offset = old_offset;
    if (fresh) {
        cut(storage, recovery);
    }

    storage->torn_bytes = recovery->torn_bytes;
    storage->save_lost = recovery->choice.lost;
    storage->wall_clock_ns = storage->log.newest.wall_clock_ns;
    storage->segments = storage->writer.sequence;
    if (!dgraft_log_space_load(storage, recovery)) {
        return dgraft_why_errno(why, &storage->disk, "list", "", -ENOMEM);
    }
    return tell_damage(storage, why);
}
