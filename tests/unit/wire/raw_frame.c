#include "raw_frame.h"

#include <criterion/criterion.h>
#include <string.h>
#include <xxhash.h>

void raw_u8(struct raw_frame *raw, uint8_t value)
{
    cr_assert(raw->size < sizeof raw->bytes);
    raw->bytes[raw->size++] = value;
}

void raw_u16(struct raw_frame *raw, uint16_t value)
{
    raw_u8(raw, (uint8_t)(value % 256));
    raw_u8(raw, (uint8_t)(value / 256));
}

void raw_u32(struct raw_frame *raw, uint32_t value)
{
    raw_u16(raw, (uint16_t)(value % 65536));
    raw_u16(raw, (uint16_t)(value / 65536));
}

void raw_u64(struct raw_frame *raw, uint64_t value)
{
    raw_u32(raw, (uint32_t)(value % 4294967296u));
    raw_u32(raw, (uint32_t)(value / 4294967296u));
}

void raw_bytes(struct raw_frame *raw, const void *bytes, size_t size)
{
    cr_assert(size <= sizeof raw->bytes - raw->size);
    memcpy(raw->bytes + raw->size, bytes, size);
    raw->size += size;
}

static void header(struct raw_frame *raw, uint16_t type, uint32_t from, uint32_t generation, uint64_t to,
                   uint64_t store, uint64_t term)
{
    raw_bytes(raw, "dgrf", 4);
    raw_u32(raw, 0); /* length */
    raw_u64(raw, 0); /* checksum */
    raw_u8(raw, 1);  /* version */
    raw_u8(raw, 0);  /* flags */
    raw_u16(raw, type);
    raw_u32(raw, from);
    raw_u64(raw, UINT64_C(0x1122334455667788));
    raw_u32(raw, 0); /* group */
    raw_u32(raw, generation);
    raw_u64(raw, to);
    raw_u64(raw, store);
    raw_u64(raw, term);
}

void raw_header(struct raw_frame *raw, uint16_t type)
{
    header(raw, type, 3, 5, 3, 0xabcdef, 9);
}

void raw_request_header(struct raw_frame *raw)
{
    header(raw, 32, 0, 0, 0, 0, 0);
}

/* CRC32C bit by bit. */
static uint32_t sum(const uint8_t *bytes, size_t size)
{
    uint32_t state = 0xffffffffu;
    for (size_t i = 0; i < size * 8; i++) {
        const uint32_t in = (uint32_t)bytes[i / 8] >> (i % 8) & 1u;
        state = ((state ^ in) & 1u) != 0 ? (state >> 1) ^ 0x82f63b78u : state >> 1;
    }
    return ~state;
}

void raw_record(struct raw_frame *raw, uint64_t index, uint64_t term, const char *payload)
{
    const size_t begin = raw->size;
    const size_t size = strlen(payload);
    raw_u32(raw, (uint32_t)size);
    raw_u8(raw, 1); /* COMMAND */
    raw_u8(raw, 0);
    raw_u16(raw, 77);
    raw_u64(raw, index);
    raw_u64(raw, term);
    raw_u64(raw, 0);
    raw_u32(raw, sum((const uint8_t *)payload, size));
    raw_u32(raw, sum(raw->bytes + begin, 36));
    raw_bytes(raw, payload, size);
    while (raw->size % 8 != 0) {
        raw_u8(raw, 0);
    }
}

void raw_seal(struct raw_frame *raw)
{
    struct raw_frame number = {.size = 0};
    uint64_t seed = 0;
    raw_u32(&number, (uint32_t)raw->size);
    memcpy(raw->bytes + 4, number.bytes, 4);
    for (int i = 7; i >= 0; i--) {
        seed = seed * 256 + raw->bytes[i];
    }
    number.size = 0;
    raw_u64(&number, XXH3_64bits_withSeed(raw->bytes + 16, raw->size - 16, seed));
    memcpy(raw->bytes + 8, number.bytes, 8);
}
