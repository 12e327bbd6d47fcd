/* Reads pages of keys (kv_page.h). */
#include "kv_page.h"

#include <dgraft/record.h>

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
