/* Memory for the records of this node's own proposals (record_arena.h). */
#include "record_arena.h"

#include <assert.h>
#include <stdlib.h>

/* Called when the last reference to a chunk is released. It is kept for reuse, unless enough are kept already. */
static void chunk_free(struct dgraft_buffer *chunk)
{
    struct record_arena *arena = chunk->owner;
    if (arena->free_count >= arena->free_max) {
        free(chunk);
        return;
    }
    chunk->next = arena->free;
    arena->free = chunk;
    arena->free_count++;
}

void dgraft_record_arena_open(struct record_arena *arena, size_t chunk_bytes, size_t free_max)
{
    *arena = (struct record_arena){.chunk_bytes = chunk_bytes, .free_max = free_max};
}

void dgraft_record_arena_close(struct record_arena *arena)
{
    dgraft_buffer_release(arena->current);
    while (arena->free != NULL) {
        struct dgraft_buffer *chunk = arena->free;
        arena->free = chunk->next;
        free(chunk);
    }
    *arena = (struct record_arena){0};
}

bool dgraft_record_arena_reserve(struct record_arena *arena, size_t bytes)
{
    assert(bytes <= arena->chunk_bytes);
    if (arena->current != NULL && arena->chunk_bytes - arena->used >= bytes) {
        return true;
    }

    /* A record must be contiguous, so the rest of the current chunk stays unused. Reusing a chunk saves an
     * allocation. */
    struct dgraft_buffer *chunk = arena->free;
    if (chunk != NULL) {
        arena->free = chunk->next;
        arena->free_count--;
        chunk->references = 1;
        chunk->next = NULL;
    } else {
        chunk = dgraft_buffer_new(arena->chunk_bytes);
        if (chunk == NULL) {
            return false;
        }
        chunk->free = chunk_free;
        chunk->owner = arena;
    }

    dgraft_buffer_release(arena->current); /* its records keep it for as long as they are needed */
    arena->current = chunk;
    arena->used = 0;
    return true;
}
