/* Measures the space that the log takes (log_space.h). */
#include "log_space.h"

#include "space_rules.h"
#include "storage/storage_private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Returns the position of the first segment with at least this sequence, or else of the newest. */
static size_t find_segment(const struct log_space *space, uint64_t sequence)
{
    assert(space->count > 0);
    size_t from = 0;
    size_t to = space->count - 1;

    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        if (space->segments[middle].sequence < sequence) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

static uint64_t offset_of(const struct log_space *space, uint64_t sequence)
{
    return space->segments[find_segment(space, sequence)].begin;
}

static bool reserve_segments(struct log_space *space, size_t count)
{
    if (count <= space->capacity) {
        return true;
    }

    struct segment_offset *larger = realloc(space->segments, 2 * count * sizeof *larger);
    if (larger == NULL) {
        return false;
    }
    space->segments = larger;
    space->capacity = 2 * count;
    return true;
}

static void add_segment(struct log_space *space, uint64_t sequence, uint64_t file_bytes)
{
    assert(space->count < space->capacity);
    space->segments[space->count++] = (struct segment_offset){.sequence = sequence, .begin = space->file_end};
    space->file_end += file_bytes;
}

bool dgraft_log_space_load(struct dgraft_storage *storage, const struct dgraft_recovery *recovery)
{
    struct log_space *space = &storage->space;
    space->count = 0; /* the start's own writes have noted their segments only */
    space->file_end = 0;
    if (!reserve_segments(space, recovery->segment_count + 1)) {
        return false;
    }

    for (size_t i = 0; i < recovery->segment_count && recovery->segments[i].sequence < storage->writer.sequence; i++) {
        add_segment(space, recovery->segments[i].sequence, recovery->segments[i].file_bytes);
    }
    dgraft_log_space_note_write(storage);
    return true;
}

bool dgraft_log_space_reserve(struct dgraft_storage *storage)
{
    struct log_space *space = &storage->space;
    if (space->count > 0 && space->segments[0].sequence < storage->dropping.end) {
        const size_t dropped = find_segment(space, storage->dropping.end);
        space->count -= dropped;
        memmove(space->segments, space->segments + dropped, space->count * sizeof *space->segments);
    }
    return reserve_segments(space, space->count + 1);
}

void dgraft_log_space_note_write(struct dgraft_storage *storage)
{
    struct log_space *space = &storage->space;
    const struct dgraft_writer *writer = &storage->writer;
    if (space->count == 0 || writer->sequence > space->segments[space->count - 1].sequence) {
        add_segment(space, writer->sequence, writer->file_bytes);
    }
    space->written = space->segments[space->count - 1].begin + writer->offset;
}

uint64_t dgraft_log_space_begin(const struct dgraft_storage *storage)
{
    return offset_of(&storage->space, storage->dropping.end);
}

uint64_t dgraft_log_space_after(const struct dgraft_storage *storage, dgraft_index index)
{
    const struct dgraft_log_index *log = &storage->log;
    if (index >= log->last.index) {
        return offset_of(&storage->space, storage->segments);
    }

    /* A repaired entry is in a newer segment than those after it. Only then must all extents be searched. */
    const dgraft_index next = index + 1;
    const struct dgraft_extent *extent = dgraft_log_index_extent(log, next);
    if (extent == NULL || (next >= log->repaired_first && next <= log->repaired_last)) {
        return offset_of(&storage->space, dgraft_storage_first_needed(storage, index));
    }
    return offset_of(&storage->space, extent->sequence);
}

uint64_t dgraft_log_space_end(const struct dgraft_storage *storage)
{
    return storage->space.written;
}

uint64_t dgraft_log_space_own(struct dgraft_storage *storage)
{
    const struct dgraft_writer *writer = &storage->writer;
    uint64_t spare_bytes = dgraft_pool_count(&writer->pool) * writer->segment_bytes;
    if (atomic_load(&writer->needs_spare) && !dgraft_storage_lacks_room(storage)) {
        spare_bytes += atomic_load(&writer->next_bytes); /* the prepared segment */
    }
    const uint64_t log_bytes = storage->space.file_end - dgraft_log_space_begin(storage);
    return storage->snapshot.size + log_bytes + spare_bytes;
}

uint64_t dgraft_log_space_available(struct dgraft_storage *storage)
{
    const struct free_space space = space_measure(storage->disk.fs, storage->writer.state_file);
    return space.is_known ? space.bytes + dgraft_log_space_own(storage) : 0;
}

uint64_t dgraft_log_space_volume(struct dgraft_storage *storage)
{
    struct dgraft_fs *fs = storage->disk.fs;
    const struct dgraft_fs_ops *system = dgraft_fs_posix()->ops;
    if (fs->ops->volume_bytes == NULL) {
        return 0;
    }
    if (fs->ops->volume_bytes == system->volume_bytes && fs->ops->free_bytes != system->free_bytes) {
        return 0; /* the program has copied the system's functions, and keeps a quota of its own */
    }

    const int64_t bytes = fs->ops->volume_bytes(fs, storage->writer.state_file);
    return bytes > 0 ? (uint64_t)bytes : 0;
}

uint64_t dgraft_log_space_draft(const struct dgraft_storage *storage, enum dgraft_snapshot_draft draft)
{
    return storage->drafts[draft].file >= 0 ? storage->drafts[draft].offset : 0;
}

uint64_t dgraft_log_space_yielding(const struct dgraft_storage *storage)
{
    const uint64_t spare_bytes = dgraft_pool_count(&storage->writer.pool) * storage->writer.segment_bytes;
    return spare_bytes + dgraft_log_space_draft(storage, DGRAFT_SNAPSHOT_RECEIVED);
}

bool dgraft_log_space_yield_to(struct dgraft_storage *storage, enum dgraft_snapshot_draft draft)
{
    const enum dgraft_snapshot_draft other =
        draft == DGRAFT_SNAPSHOT_OWN ? DGRAFT_SNAPSHOT_RECEIVED : DGRAFT_SNAPSHOT_OWN;
    const bool frees = dgraft_pool_count(&storage->writer.pool) > 0 || storage->drafts[other].file >= 0;

    dgraft_pool_empty(&storage->writer.pool);
    dgraft_draft_end(storage, other, true);
    return frees;
}
