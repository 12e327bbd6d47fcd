/* Computes CRC32C: with the processor's instructions for short inputs, where calling ISA-L costs more than the checksum
 * itself, and with ISA-L for longer inputs and for processors without these instructions. */
#include "crc32c_short.h"

#include <isa-l/crc.h>

/* crc32_iscsi takes an int. A multiple of 8 keeps the later chunks aligned. */
#define CHUNK_BYTES (1u << 30)

/* ISA-L keeps the checksum inverted: it begins with ~0, and the result is inverted at the end. Its pointer is not
 * const, although it only reads. */
static uint32_t sum_long(uint32_t state, const uint8_t *at, size_t size)
{
    while (size > 0) {
        const size_t step = size < CHUNK_BYTES ? size : CHUNK_BYTES;
        state = crc32_iscsi((unsigned char *)(uintptr_t)at, (int)step, state);
        at += step;
        size -= step;
    }
    return state;
}

uint32_t dgraft_crc32c(uint32_t crc, const void *bytes, size_t size)
{
    return crc32c_is_short(size) ? crc32c_short(crc, bytes, size) : ~sum_long(~crc, bytes, size);
}

uint32_t dgraft_record_header_checksum(const uint8_t header[DGRAFT_RECORD_HEADER_BYTES])
{
    return crc32c_of(header, DGRAFT_RECORD_HEADER_BYTES - 4);
}
