#include "host_bytes.h"

uint32_t checksum_of(const void *bytes, size_t size)
{
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size; i++) {
        crc ^= ((const uint8_t *)bytes)[i];
        for (int bit = 0; bit < 8; bit++) {
            crc = (crc >> 1) ^ ((crc & 1) * UINT32_C(0x82f63b78));
        }
    }
    return ~crc;
}

/* FNV-1a. */
static uint32_t hash_of(const void *bytes, size_t size)
{
    uint32_t hash = UINT32_C(2166136261);
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT32_C(16777619);
    }
    return hash;
}

uint64_t digest_of(const void *bytes, size_t size)
{
    return (uint64_t)hash_of(bytes, size) << 32 | checksum_of(bytes, size);
}

bool has_digest(const void *bytes, size_t size, uint64_t digest)
{
    return digest == (digest > UINT32_MAX ? digest_of(bytes, size) : checksum_of(bytes, size));
}

void pass_bytes(struct cursor *cursor, void *bytes, size_t size)
{
    uint8_t *value = bytes;
    if (cursor->failed || size > cursor->size - cursor->at) {
        cursor->failed = true;
        return;
    }
    for (size_t i = 0; i < size; i++) {
        if (cursor->out != NULL) {
            cursor->out[cursor->at++] = value[i];
        } else {
            value[i] = cursor->in[cursor->at++];
        }
    }
}

static uint64_t pass_integer(struct cursor *cursor, uint64_t value, size_t size)
{
    uint8_t bytes[8];
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)(value >> (8 * i));
    }
    pass_bytes(cursor, bytes, size);
    uint64_t passed = 0;
    for (size_t i = 0; i < size; i++) {
        passed |= (uint64_t)bytes[i] << (8 * i);
    }
    return passed;
}

void pass_u64(struct cursor *cursor, uint64_t *value)
{
    *value = pass_integer(cursor, *value, 8);
}

uint32_t pass_number(struct cursor *cursor, uint32_t value, uint32_t max)
{
    const uint32_t passed = (uint32_t)pass_integer(cursor, value, 4);
    if (passed > max) {
        cursor->failed = true;
        return 0;
    }
    return passed;
}

static void pass_sum(struct cursor *cursor, uint32_t (*sum_of)(const void *bytes, size_t size))
{
    const uint32_t expected = sum_of(cursor->out != NULL ? cursor->out : cursor->in, cursor->at);
    if (pass_number(cursor, expected, UINT32_MAX) != expected) {
        cursor->failed = true;
    }
}

void pass_checksum(struct cursor *cursor)
{
    pass_sum(cursor, checksum_of);
}

void pass_hash(struct cursor *cursor)
{
    pass_sum(cursor, hash_of);
}

void pass_position(struct cursor *cursor, struct dgraft_position *position)
{
    pass_u64(cursor, &position->index);
    pass_u64(cursor, &position->term);
}

void pass_snapshot(struct cursor *cursor, struct dgraft_snapshot *snapshot)
{
    pass_position(cursor, &snapshot->position);
    snapshot->size = pass_number(cursor, (uint32_t)snapshot->size, STATE_BYTES_MAX);
    pass_u64(cursor, &snapshot->digest);
}

void pass_membership(struct cursor *cursor, struct dgraft_membership *membership)
{
    pass_u64(cursor, &membership->index);
    pass_u64(cursor, &membership->voters);
    pass_u64(cursor, &membership->outgoing);
    pass_u64(cursor, &membership->learners);
    pass_u64(cursor, &membership->promote);
    for (size_t i = 0; i < HOST_MEMBERS_MAX; i++) {
        pass_u64(cursor, &membership->stores[i]);
    }
}

void pass_entry(struct cursor *cursor, struct log_entry *entry)
{
    struct dgraft_entry *head = &entry->head;
    pass_u64(cursor, &head->index);
    pass_u64(cursor, &head->term);
    head->kind = (enum dgraft_entry_kind)pass_number(cursor, head->kind, DGRAFT_ENTRY_MEMBERSHIP);
    if (head->kind == DGRAFT_ENTRY_COMMAND) {
        head->payload_bytes = pass_number(cursor, head->payload_bytes, COMMAND_BYTES_MAX);
        pass_bytes(cursor, entry->payload.command, head->payload_bytes);
    } else if (head->kind == DGRAFT_ENTRY_MEMBERSHIP) {
        pass_membership(cursor, &entry->payload.membership);
    } else if (head->kind != DGRAFT_ENTRY_NOOP) {
        cursor->failed = true;
    }
}
