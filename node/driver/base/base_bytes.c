/* Memory that grows as needed (base_bytes.h). */
#include "base_bytes.h"

#include <stdlib.h>
#include <string.h>

bool dgraft_bytes_reserve(struct bytes *buffer, size_t wanted)
{
    if (buffer->capacity >= wanted) {
        return true;
    }
    uint8_t *grown = realloc(buffer->bytes, wanted);
    if (grown == NULL) {
        return false;
    }
    *buffer = (struct bytes){.bytes = grown, .capacity = wanted};
    return true;
}

struct dgraft_buffer *dgraft_bytes_copy(const uint8_t *bytes, size_t size)
{
    struct dgraft_buffer *copy = dgraft_buffer_new(size);
    if (copy != NULL && size > 0) {
        memcpy(copy->bytes, bytes, size);
    }
    return copy;
}

bool dgraft_pieces_add(struct pieces *pieces, const void *bytes, size_t size)
{
    if (size == 0) {
        return true;
    }
    if (pieces->count > 0) {
        struct iovec *last = &pieces->items[pieces->count - 1];
        if ((const uint8_t *)last->iov_base + last->iov_len == (const uint8_t *)bytes) {
            last->iov_len += size;
            return true;
        }
    }
    if (pieces->count == pieces->capacity) {
        size_t capacity = pieces->capacity == 0 ? 64 : 2 * pieces->capacity;
        struct iovec *items = realloc(pieces->items, capacity * sizeof *items);
        if (items == NULL) {
            return false;
        }
        pieces->items = items;
        pieces->capacity = capacity;
    }

    /* An iovec serves for reading and for writing, so its pointer cannot be const. */
    union {
        const void *constant;
        void *plain;
    } base = {.constant = bytes};
    pieces->items[pieces->count++] = (struct iovec){.iov_base = base.plain, .iov_len = size};
    return true;
}
