/* The record arena: the memory in which this node encodes the records of its own proposals: chunks that are filled from
 * the front, and reused when their last record is no longer needed. Small commands are copied once, into this memory,
 * without further allocations. */
#ifndef DGRAFT_NODE_RECORD_ARENA_H
#define DGRAFT_NODE_RECORD_ARENA_H

#include <dgraft/buffer.h>

#include <stdbool.h>

/* How far ahead to prefetch: a chunk was last used many writes ago. */
#define RECORD_ARENA_AHEAD_BYTES 1024u

struct record_arena {
    struct dgraft_buffer *current; /* being filled; one reference */
    size_t used;
    struct dgraft_buffer *free; /* chunks to reuse */
    size_t free_count;
    size_t free_max;
    size_t chunk_bytes;
};

/* Makes an arena without memory. At most `free_max` unused chunks are kept; others are returned to the heap. */
void dgraft_record_arena_open(struct record_arena *arena, size_t chunk_bytes, size_t free_max);

/* Frees all chunks. No record may be in use. */
void dgraft_record_arena_close(struct record_arena *arena);

/* Makes sure that `bytes` (at most chunk_bytes) can be taken next. Returns false if there is no memory. */
bool dgraft_record_arena_reserve(struct record_arena *arena, size_t bytes);

/* Fetches the memory for a small record that will follow the one at `at`: three lines of the processor's cache hold one
 * with a payload of about 150 bytes. It may be beyond the chunk's end, which does no harm. */
__attribute__((always_inline)) static inline void dgraft_record_arena_prefetch(const uint8_t *at)
{
    for (uintptr_t line = 0; line < 3; line++) {
        __builtin_prefetch((const void *)((uintptr_t)at + RECORD_ARENA_AHEAD_BYTES + 64 * line), 1);
    }
}

/* Takes `bytes` that were reserved. *buffer gets a reference, which the caller releases when the record is no longer
 * needed. */
static inline uint8_t *dgraft_record_arena_take(struct record_arena *arena, size_t bytes, struct dgraft_buffer **buffer)
{
    assert(arena->current != NULL && arena->chunk_bytes - arena->used >= bytes);
    uint8_t *at = arena->current->bytes + arena->used;
    arena->used += bytes;
    *buffer = dgraft_buffer_keep(arena->current);
    dgraft_record_arena_prefetch(at);
    return at;
}

#endif
