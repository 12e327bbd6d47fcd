/* CRC32C of short inputs, with the processor's instruction. The functions are inline because a log of small commands
 * needs two checksums for each record.
 *
 * Each instruction waits three cycles for the result of the last one. The processor fills that time with the next
 * record, so splitting an input into independent lanes would only add instructions. */
#ifndef DGRAFT_CRC32C_SHORT_H
#define DGRAFT_CRC32C_SHORT_H

#include <dgraft/record.h>

/* These continue a checksum over any bytes (crc32c_fallback.c). */
uint32_t dgraft_crc32c_without_isal(uint32_t crc, const uint8_t *at, size_t size);
uint32_t dgraft_crc32c_by_tables(uint32_t crc, const uint8_t *at, size_t size);

#if defined(__x86_64__)
/* From this size on ISA-L is faster, in spite of its call and set-up. */
#define CRC32C_SHORT_BYTES 256u

/* Returns whether crc32c_short may be called for this many bytes. */
static inline bool crc32c_is_short(size_t size)
{
    return size < CRC32C_SHORT_BYTES && __builtin_cpu_supports("sse4.2") != 0;
}

/* The compiler's own function for this instruction could be inlined only into code that requires SSE 4.2. */
static inline uint64_t crc32c_word(uint64_t state, const uint8_t *at)
{
    __asm__ volatile("crc32q %1, %0" : "+r"(state) : "rm"(dgraft_get_u64(at)));
    return state;
}

/* Continues a checksum, as dgraft_crc32c does. */
__attribute__((always_inline)) static inline uint32_t crc32c_short(uint32_t crc, const uint8_t *at, size_t size)
{
    uint64_t wide = (uint32_t)~crc;
    for (; size >= 32; size -= 32, at += 32) {
        wide = crc32c_word(crc32c_word(crc32c_word(crc32c_word(wide, at), at + 8), at + 16), at + 24);
    }
    for (; size >= 8; size -= 8, at += 8) {
        wide = crc32c_word(wide, at);
    }
    uint32_t narrow = (uint32_t)wide;
    if (size >= 4) {
        __asm__ volatile("crc32l %1, %0" : "+r"(narrow) : "rm"(dgraft_get_u32(at)));
        size -= 4;
        at += 4;
    }
    for (; size > 0; size--, at++) {
        __asm__ volatile("crc32b %1, %0" : "+r"(narrow) : "q"(*at));
    }
    return ~narrow;
}
#else
static inline bool crc32c_is_short(size_t size)
{
    (void)size;
    return false;
}

static inline uint32_t crc32c_short(uint32_t crc, const uint8_t *at, size_t size)
{
    return dgraft_crc32c(crc, at, size);
}
#endif

/* Continues a checksum over any bytes. */
__attribute__((always_inline)) static inline uint32_t crc32c_after(uint32_t crc, const uint8_t *at, size_t size)
{
    return crc32c_is_short(size) ? crc32c_short(crc, at, size) : dgraft_crc32c(crc, at, size);
}

__attribute__((always_inline)) static inline uint32_t crc32c_of(const uint8_t *at, size_t size)
{
    return crc32c_after(0, at, size);
}

#endif
