/* Writes pages of keys (kv_list.h). */
#include "kv_list.h"

#include "kv_snapshot.h"
#include "node/client/kv/kv_protocol.h"
#include "wire/posix/min_max.h"

#include <dgraft/record.h>
#include <string.h>

static bool begins_with(const struct kv_pair *pair, const struct kv_command *asked)
{
    return pair->key_bytes >= asked->key_bytes && memcmp(pair->key, asked->key, asked->key_bytes) == 0;
}

/* Finds the first pair of a page: at the prefix, or where the previous page ended, whichever is later. */
static bool first(const struct kv *kv, const struct kv_command *asked, struct kv_pair *pair)
{
    const uint32_t shorter = dgraft_min32(asked->key_bytes, asked->value_bytes);
    const int order = memcmp(asked->value, asked->key, shorter);
    const bool later = order > 0 || (order == 0 && asked->value_bytes > asked->key_bytes);
    return (later ? kv_items_from(kv->items, asked->value, asked->value_bytes, pair)
                  : kv_items_from(kv->items, asked->key, asked->key_bytes, pair)) &&
           begins_with(pair, asked);
}

size_t kv_list_write(const struct kv *kv, uint32_t kind, const struct kv_command *asked, uint8_t *out, size_t bytes_max)
{
    size_t size = KV_LIST_HEAD_BYTES;
    struct kv_pair pair;
    bool more = first(kv, asked, &pair);

    for (uint32_t keys = 0; more && keys < KV_LIST_KEYS_MAX; keys++) {
        const uint32_t value_bytes = kind == KV_LIST_VALUES ? pair.value_bytes : 0;
        const size_t pair_bytes = (size_t)KV_LIST_PAIR_BYTES + pair.key_bytes + value_bytes;
        if (keys > 0 && size + pair_bytes > dgraft_min_size(bytes_max, KV_LIST_BYTES)) {
            break;
        }
        dgraft_put_u32(out + size, pair.key_bytes);
        dgraft_put_u32(out + size + 4, pair.value_bytes);
        memcpy(out + size + KV_LIST_PAIR_BYTES, pair.key, pair.key_bytes);
        memcpy(out + size + KV_LIST_PAIR_BYTES + pair.key_bytes, pair.value, value_bytes);
        size += pair_bytes;
        more = kv_items_next(kv->items, &pair) && begins_with(&pair, asked);
    }

    memset(out, 0, KV_LIST_HEAD_BYTES);
    out[0] = more ? 1 : 0;
    return size;
}
