/* Parses the store's commands (kv_command.h). */
#include "kv_command.h"

#include <dgraft/record.h>
#include <inttypes.h>
#include <stdio.h>

bool kv_kind_lists(uint32_t kind)
{
    return kind == KV_LIST || kind == KV_LIST_VALUES;
}

bool kv_kind_reads(uint32_t kind)
{
    return kind == KV_GET || kv_kind_lists(kind);
}

static const char *parse_list(struct kv_command *out, size_t rest)
{
    if (rest > KV_KEY_BYTES_MAX + 1) {
        return "a listing that begins at a key longer than 4096 bytes";
    }
    out->value = out->key + out->key_bytes;
    out->value_bytes = (uint32_t)rest;
    return NULL;
}

/* `rest` is the size of everything after the key. */
static const char *parse_values(uint32_t kind, struct kv_command *out, size_t rest)
{
    if (out->expected_bytes > rest) {
        return "a request that ends before its expected value does";
    }
    if (!kv_kind_puts(kind) && rest != out->expected_bytes) {
        return "a request with bytes after its key";
    }
    if (rest > KV_VALUE_BYTES_MAX) {
        return out->expected != NULL ? "the new and the expected value may have at most 1048576 bytes (1 MiB) together"
                                     : "a value may have at most 1048576 bytes (1 MiB)";
    }

    out->value = kv_kind_puts(kind) ? out->key + out->key_bytes + out->expected_bytes : NULL;
    out->value_bytes = (uint32_t)rest - out->expected_bytes;
    return NULL;
}

const char *kv_request_parse(uint32_t kind, const uint8_t *payload, size_t size, struct kv_command *out)
{
    const bool lists = kv_kind_lists(kind);
    const bool expects = kind == KV_PUT_IF_VALUE || kind == KV_DELETE_IF_VALUE;
    if (!kv_kind_changes(kind) && !kv_kind_reads(kind)) {
        return "a request of a kind that this server does not know: is the client newer?";
    }

    out->local = size >= KV_KEY_HEAD_BYTES && kv_kind_reads(kind) && dgraft_get_u32(payload + 4) == KV_READ_LOCAL;
    if (size < KV_KEY_HEAD_BYTES || (dgraft_get_u32(payload + 4) != 0 && !expects && !out->local)) {
        return "a request that does not begin with the length of its key";
    }

    uint32_t key_bytes = dgraft_get_u32(payload);
    if (key_bytes == 0 && !lists) {
        return "a key must have at least 1 byte";
    }
    if (key_bytes > KV_KEY_BYTES_MAX) {
        return "a key may have at most 4096 bytes";
    }

    size_t rest = size - KV_KEY_HEAD_BYTES;
    if (key_bytes > rest) {
        return "a request that ends before its key does";
    }

    rest -= key_bytes;
    out->key = payload + KV_KEY_HEAD_BYTES;
    out->key_bytes = key_bytes;
    out->expected = expects ? out->key + key_bytes : NULL;
    out->expected_bytes = expects ? dgraft_get_u32(payload + 4) : 0;
    return lists ? parse_list(out, rest) : parse_values(kind, out, rest);
}

const char *kv_command_parse(uint16_t tag, const uint8_t *payload, size_t size, struct kv_command *out)
{
    if (!kv_kind_changes(tag)) {
        return "a command with a tag that is neither PUT nor DELETE";
    }
    return kv_request_parse(tag, payload, size, out);
}

size_t kv_cancel_write(uint64_t session, uint64_t sequence, uint8_t out[KV_CANCEL_BYTES_MAX])
{
    const int key_bytes = snprintf((char *)out + KV_KEY_HEAD_BYTES, KV_CANCEL_BYTES_MAX - KV_KEY_HEAD_BYTES,
                                   "%ccancel %" PRIu64 " %" PRIu64, 0, session, sequence);
    dgraft_put_u32(out, (uint32_t)key_bytes);
    dgraft_put_u32(out + 4, 0);
    return KV_KEY_HEAD_BYTES + (size_t)key_bytes;
}

/* raftctl log calls this for every entry, so the functions above are inlined here. */
__attribute__((flatten)) const char *kv_entry_parse(uint16_t tag, const uint8_t *payload, size_t size,
                                                    struct kv_command *out)
{
    if (size < KV_ENTRY_HEAD_BYTES) {
        return "a command without its session and sequence";
    }
    return kv_command_parse(tag, payload + KV_ENTRY_HEAD_BYTES, size - KV_ENTRY_HEAD_BYTES, out);
}
