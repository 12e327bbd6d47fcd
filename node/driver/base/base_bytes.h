/* Memory that grows as needed: a buffer, and a list of pieces. */
#ifndef DGRAFT_NODE_BASE_BYTES_H
#define DGRAFT_NODE_BASE_BYTES_H

#include <dgraft/buffer.h>
#include <stdbool.h>
#include <sys/uio.h>

struct bytes {
    uint8_t *bytes; /* freed by the owner */
    size_t capacity;
};

/* Reserves space for `wanted` bytes. Returns false if there is no memory. */
bool dgraft_bytes_reserve(struct bytes *buffer, size_t wanted);

/* Returns a copy in a buffer of its own; NULL if there is no memory. */
struct dgraft_buffer *dgraft_bytes_copy(const uint8_t *bytes, size_t size);

/* Memory for the pieces of consecutive records. */
struct pieces {
    struct iovec *items;
    size_t count;
    size_t capacity;
};

/* Adds bytes; contiguous ones become one piece. Returns false if there is no memory. */
bool dgraft_pieces_add(struct pieces *pieces, const void *bytes, size_t size);

#endif
