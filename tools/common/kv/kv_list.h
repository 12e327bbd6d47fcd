/* Pages of keys in the order of their bytes, which answer LIST and LIST_VALUES (kv_protocol.h). */
#ifndef KV_LIST_H
#define KV_LIST_H

#include "kv_command.h"
#include "kv_items.h"
#include "kv_store.h"
#include "node/client/kv/kv_page.h"

/* A page ends at either limit, but has at least one pair if there is one. The limits are low because a node does
 * nothing else while it writes a page. */
#define KV_LIST_KEYS_MAX 256u
#define KV_LIST_BYTES    65536u

/* The largest size of a page. */
#define KV_LIST_BYTES_MAX (KV_LIST_HEAD_BYTES + KV_LIST_PAIR_BYTES + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX)

/* Writes the page for a request of this kind: the key in `asked` is the prefix, and the value is where to begin.
 * `bytes_max` may lower KV_LIST_BYTES. Returns its size, at most KV_LIST_BYTES_MAX. Takes as long as KV_LIST_KEYS_MAX
 * look-ups. */
size_t kv_list_write(const struct kv *kv, uint32_t kind, const struct kv_command *asked, uint8_t *out,
                     size_t bytes_max);

#endif
