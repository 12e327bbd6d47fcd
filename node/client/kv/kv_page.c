/* Reads pages of keys (kv_page.h). */
#include "kv_page.h"

#include "wire/posix/min_max.h"

#include <dgraft/record.h>
#include <string.h>

bool dgraft_client_list_read_begin(struct kv_list_reader *reader, uint32_t kind, const uint8_t *page, size_t size,
                                   bool *more)
{
    if (size < KV_LIST_HEAD_BYTES || page[0] > 1) {
        return false;
    }
    *more = page[0] == 1;
    *reader = (struct kv_list_reader){.kind = kind, .at = page + KV_LIST_HEAD_BYTES, .left = size - KV_LIST_HEAD_BYTES};
    return reader->left > 0 || !*more; /* otherwise the listing would never end */
}

bool dgraft_client_list_read_next(struct kv_list_reader *reader, struct kv_pair *out)
{
    if (reader->left < KV_LIST_PAIR_BYTES) {
        return false;
    }

    *out = (struct kv_pair){.key = reader->at + KV_LIST_PAIR_BYTES,
                            .key_bytes = dgraft_get_u32(reader->at),
                            .value_bytes = dgraft_get_u32(reader->at + 4)};
    const uint64_t value_bytes = reader->kind == KV_LIST_VALUES ? out->value_bytes : 0;
    const uint64_t pair_bytes = UINT64_C(0) + KV_LIST_PAIR_BYTES + out->key_bytes + value_bytes;
    if (out->key_bytes == 0 || out->key_bytes > KV_KEY_BYTES_MAX || pair_bytes > reader->left) {
        return false;
    }

    out->value = reader->kind == KV_LIST_VALUES ? out->key + out->key_bytes : NULL;
    reader->at += pair_bytes;
    reader->left -= (size_t)pair_bytes;
    return true;
}

void dgraft_client_listing_begin(struct kv_listing *listing, uint32_t kind, const void *prefix, size_t prefix_size)
{
    listing->request =
        (struct kv_request){.kind = kind, .key = prefix, .key_bytes = prefix_size, .value = listing->from};
    listing->more = true;
}

static bool is_before(const struct kv_pair *pair, const struct kv_listing *listing)
{
    const size_t from_bytes = listing->request.value_bytes;
    const int order = memcmp(pair->key, listing->from, dgraft_min_size(pair->key_bytes, from_bytes));
    return order < 0 || (order == 0 && pair->key_bytes < from_bytes);
}

/* Keys must ascend, or the listing might never end. */
bool dgraft_client_listing_visit(struct kv_listing *listing, const uint8_t *page, size_t size, dgraft_kv_visit *visit,
                                 void *context)
{
    struct kv_list_reader reader;
    struct kv_pair pair;
    if (!dgraft_client_list_read_begin(&reader, listing->request.kind, page, size, &listing->more)) {
        return false;
    }

    while (dgraft_client_list_read_next(&reader, &pair)) {
        if (is_before(&pair, listing)) {
            return false;
        }
        memcpy(listing->from, pair.key, pair.key_bytes);
        listing->from[pair.key_bytes] = 0;
        listing->request.value_bytes = (size_t)pair.key_bytes + 1;
        if (!visit(context, pair.key, pair.key_bytes, pair.value, pair.value_bytes)) {
            listing->more = false;
            return true;
        }
    }
    return reader.left == 0;
}
