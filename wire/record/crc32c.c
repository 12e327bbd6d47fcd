/* Computes CRC32C: with the processor's instructions for short inputs, where calling ISA-L costs more than the checksum
 * itself, and with ISA-L for longer inputs and for processors without these instructions. */
#include "crc32c_short.h"
#include "wire/posix/min_max.h"

/* Debian has no static ISA-L, so the reference is weak: the library uses it only if the program links it. */
extern unsigned int crc32_iscsi(unsigned char *buffer, int size, unsigned int state) __attribute__((weak));

/* crc32_iscsi takes an int. A multiple of 8 keeps the later chunks aligned. */
#define CHUNK_BYTES (1u << 30)

/* ISA-L keeps the checksum inverted: it begins with ~0, and the result is inverted at the end. Its pointer is not
 * const, although it only reads. */
static uint32_t sum_long(uint32_t state, const uint8_t *at, size_t size)
{
    while (size > 0) {
        const size_t step = dgraft_min_size(size, CHUNK_BYTES);
        state = crc32_iscsi((unsigned char *)(uintptr_t)at, (int)step, state);
        at += step;
        size -= step;
    }
    return state;
}

uint32_t dgraft_crc32c(uint32_t crc, const void *bytes, size_t size)
{
    if (crc32c_is_short(size)) {
        return crc32c_short(crc, bytes, size);
    }
    return crc32_iscsi != NULL ? ~sum_long(~crc, bytes, size) : dgraft_crc32c_without_isal(crc, bytes, size);
}

uint32_t dgraft_record_header_checksum(const uint8_t header[DGRAFT_RECORD_HEADER_BYTES])
{
    return crc32c_of(header, DGRAFT_RECORD_HEADER_BYTES - 4);
}
