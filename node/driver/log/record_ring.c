/* Memory for the records of this node's own proposals (record_ring.h). */
#include "record_ring.h"

#include <assert.h>
#include <stdlib.h>

static void chunk_free(struct dgraft_buffer *chunk)
{
    struct record_ring *ring = chunk->owner;
    if (ring->free_count >= ring->free_max) {
        free(chunk);
        return;
    }
    chunk->next = ring->free;
    ring->free = chunk;
    ring->free_count++;
}

void dgraft_record_ring_open(struct record_ring *ring, size_t chunk_bytes, size_t free_max)
{
    *ring = (struct record_ring){.chunk_bytes = chunk_bytes, .free_max = free_max};
}

void dgraft_record_ring_close(struct record_ring *ring)
{
    dgraft_buffer_release(ring->current);
    while (ring->free != NULL) {
        struct dgraft_buffer *chunk = ring->free;
        ring->free = chunk->next;
        free(chunk);
    }
    *ring = (struct record_ring){0};
}

bool dgraft_record_ring_reserve(struct record_ring *ring, size_t bytes)
{
    assert(bytes <= ring->chunk_bytes);
    if (ring->current != NULL && ring->chunk_bytes - ring->used >= bytes) {
        return true;
    }
    struct dgraft_buffer *chunk = ring->free;
    if (chunk != NULL) {
        ring->free = chunk->next;
        ring->free_count--;
        chunk->references = 1;
        chunk->next = NULL;
    } else {
        chunk = dgraft_buffer_new(ring->chunk_bytes);
        if (chunk == NULL) {
            return false;
        }
        chunk->free = chunk_free;
        chunk->owner = ring;
    }
    dgraft_buffer_release(ring->current);
    ring->current = chunk;
    ring->used = 0;
    return true;
}
