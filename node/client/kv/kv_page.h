/* Reads the pages of keys that answer LIST and LIST_VALUES (kv_protocol.h). */
#ifndef KV_PAGE_H
#define KV_PAGE_H

#include "kv_protocol.h"

#define KV_LIST_HEAD_BYTES 8u
#define KV_LIST_PAIR_BYTES 8u /* before each key */

/* Reads a page that answers a request of this kind. `begin` returns whether it is valid, and *more whether further keys
 * follow. `next` returns one pair after the other; the value is NULL for LIST. It returns false at the end, or if the
 * bytes are invalid: reader->left is 0 only at a correct end. */
struct kv_list_reader {
    uint32_t kind;
    const uint8_t *at;
    size_t left;
};
bool dgraft_client_list_read_begin(struct kv_list_reader *reader, uint32_t kind, const uint8_t *page, size_t size,
                                   bool *more);
bool dgraft_client_list_read_next(struct kv_list_reader *reader, struct kv_pair *out);

#endif
