/* A reference-counted buffer for received bytes. To use the bytes after the call that delivered them,
 * take a reference.
 *
 * The count is not atomic: one thread must take and release all references. */
#ifndef DGRAFT_BUFFER_H
#define DGRAFT_BUFFER_H

#include <dgraft/types.h>

#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_buffer {
    uint8_t *bytes;
    size_t capacity;
    uint32_t references;
    void (*free)(struct dgraft_buffer *buffer); /* called when the last reference is released */
    void *owner;                                /* context for the `free` callback */
    struct dgraft_buffer *next;                 /* link in the owner's list of unused buffers */
};

/* Allocates a buffer from the heap with one reference. Returns NULL if there is no memory. */
struct dgraft_buffer *dgraft_buffer_new(size_t capacity);

/* Adds a reference and returns the buffer. */
static inline struct dgraft_buffer *dgraft_buffer_keep(struct dgraft_buffer *buffer)
{
    assert(buffer->references > 0);
    buffer->references++;
    return buffer;
}

/* Releases one reference, and calls the buffer's `free` callback if it was the last. NULL is ignored. */
static inline void dgraft_buffer_release(struct dgraft_buffer *buffer)
{
    if (buffer == NULL) {
        return;
    }
    assert(buffer->references > 0);
    if (--buffer->references == 0) {
        buffer->free(buffer);
    }
}

#ifdef __cplusplus
}
#endif
#endif
