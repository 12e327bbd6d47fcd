/* Reads the pages of keys that answer LIST and LIST_VALUES (kv_protocol.h). */
#ifndef KV_PAGE_H
#define KV_PAGE_H

#include "kv_request.h"

#include <dgraft/kv.h>

#define KV_NONSENSE_TEXT "a server's answer is invalid: check that the addresses are those of raftd"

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

/* A listing of several pages. It must not be moved. */
struct kv_listing {
    struct kv_request request; /* for the next page; its value is `from` */
    bool more;
    uint8_t from[KV_KEY_BYTES_MAX + 1]; /* the last key with a zero byte added: the first one that can follow it */
};

/* The prefix is retained. */
void dgraft_client_listing_begin(struct kv_listing *listing, uint32_t kind, const void *prefix, size_t prefix_size);
/* Visits the keys of the next page. Returns false if it is invalid. */
bool dgraft_client_listing_visit(struct kv_listing *listing, const uint8_t *page, size_t size, dgraft_kv_visit *visit,
                                 void *context);

#endif
