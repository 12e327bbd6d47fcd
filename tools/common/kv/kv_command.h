/* Parses the commands of the key-value store, as clients send them and as the log contains them (kv_protocol.h
 * describes the layout). */
#ifndef KV_COMMAND_H
#define KV_COMMAND_H

#include "node/client/kv/kv_protocol.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Size of the head before a command in the log: session u64, sequence u64. Versions without sessions wrote the numbers
 * of a client and of its request instead. */
#define KV_ENTRY_HEAD_BYTES 16u

struct kv_command {
    const uint8_t *key;
    const uint8_t *value;    /* of the kinds that put; for LIST the first key; otherwise NULL */
    const uint8_t *expected; /* of PUT_IF_VALUE and DELETE_IF_VALUE; otherwise NULL */
    uint32_t key_bytes;
    uint32_t value_bytes;
    uint32_t expected_bytes;
    bool local; /* of a read: it needs no majority */
};

/* Returns whether a request of this kind asks for a page of keys: LIST, LIST_VALUES. */
bool kv_kind_lists(uint32_t kind);

/* The same, or for a value. */
bool kv_kind_reads(uint32_t kind);

/* Parses the payload of a request of this kind (a change, GET, LIST or LIST_VALUES; the prefix of a list is its
 * key). `out` has views of it. Returns NULL; or a sentence that says what is wrong, and `out` is then undefined. */
const char *kv_request_parse(uint32_t kind, const uint8_t *payload, size_t size, struct kv_command *out);

/* The same for a command to apply, whose tag is the kind of a change. */
const char *kv_command_parse(uint16_t tag, const uint8_t *payload, size_t size, struct kv_command *out);

/* The same for the complete payload of an entry in the log, with its head. */
const char *kv_entry_parse(uint16_t tag, const uint8_t *payload, size_t size, struct kv_command *out);

#define KV_CANCEL_BYTES_MAX (KV_KEY_HEAD_BYTES + 64u)

/* Writes the payload of the DELETE that stands for a CANCEL, and returns its size. The key is a zero byte and "cancel
 * SESSION SEQUENCE". The sequence has the session's random token, so no program has that key. A command of another kind
 * would stop the members that do not know it. */
size_t kv_cancel_write(uint64_t session, uint64_t sequence, uint8_t out[KV_CANCEL_BYTES_MAX]);

#endif
