/* Computes CRC32C in programs without ISA-L: with the processor's instructions on x86-64 and arm64, and with tables
 * elsewhere. A *state* is an inverted checksum. */
#include "crc32c_short.h"
#include "wire/posix/min_max.h"

#include <pthread.h>

#define POLYNOMIAL 0x82f63b78u

static pthread_once_t once = PTHREAD_ONCE_INIT;
static uint32_t tables[8][256]; /* [n][byte]: the state after this byte and n zeros */

static void fill_tables(void)
{
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t state = byte;
        for (unsigned bit = 0; bit < 64; bit++) {
            state = state >> 1 ^ (POLYNOMIAL & -(state & 1));
            tables[bit / 8][byte] = state;
        }
    }
}

uint32_t dgraft_crc32c_by_tables(uint32_t crc, const uint8_t *at, size_t size)
{
    uint32_t state = ~crc;
    (void)pthread_once(&once, fill_tables);
    for (; size >= 8; size -= 8, at += 8) {
        const uint64_t word = dgraft_get_u64(at) ^ state;
        state = 0;
        for (unsigned n = 0; n < 8; n++) {
            state ^= tables[7 - n][word >> 8 * n & 255];
        }
    }

    for (; size > 0; size--, at++) {
        state = state >> 8 ^ tables[0][(state ^ *at) & 255];
    }
    return ~state;
}

#if defined(__x86_64__)
#include <wmmintrin.h>

#define LANE_WORDS_MAX 128u

static pthread_once_t factors_once = PTHREAD_ONCE_INIT;
static uint32_t factors[2 * LANE_WORDS_MAX + 1]; /* [n]: x^(64n - 33), modulo the polynomial */

static void fill_factors(void)
{
    static const uint8_t zeros[8];
    factors[1] = 1;
    for (size_t n = 2; n <= 2 * LANE_WORDS_MAX; n++) {
        factors[n] = (uint32_t)crc32c_word(factors[n - 1], zeros);
    }
}

/* Returns what a state becomes after so many words of zeros. */
__attribute__((target("pclmul"))) static uint64_t skip_words(uint64_t state, size_t words)
{
    uint8_t product[8];
    const __m128i wide =
        _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)state), _mm_cvtsi64_si128(factors[words]), 0);
    dgraft_put_u64(product, (uint64_t)_mm_cvtsi128_si64(wide));
    return crc32c_word(0, product);
}

static bool has_instructions(void)
{
    return __builtin_cpu_supports("sse4.2") != 0 && __builtin_cpu_supports("pclmul") != 0;
}

/* The instruction takes three cycles, so three lanes of the input are summed at once. */
__attribute__((target("pclmul"))) static uint32_t sum_by_instructions(uint32_t crc, const uint8_t *at, size_t size)
{
    uint64_t first = (uint32_t)~crc;
    (void)pthread_once(&factors_once, fill_factors);
    while (size >= CRC32C_SHORT_BYTES) {
        const size_t words = dgraft_min(size / 24, LANE_WORDS_MAX);
        uint64_t second = 0;
        uint64_t third = 0;
        for (const uint8_t *word = at; word < at + 8 * words; word += 8) {
            first = crc32c_word(first, word);
            second = crc32c_word(second, word + 8 * words);
            third = crc32c_word(third, word + 16 * words);
        }
        first = skip_words(first, 2 * words) ^ skip_words(second, words) ^ third;
        at += 24 * words;
        size -= 24 * words;
    }
    return crc32c_short(~(uint32_t)first, at, size);
}
#elif defined(__aarch64__)
#include <sys/auxv.h>

static bool has_instructions(void)
{
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

static uint32_t sum_by_instructions(uint32_t crc, const uint8_t *at, size_t size)
{
    uint32_t state = ~crc;
    for (; size >= 8; size -= 8, at += 8) {
        __asm__ volatile(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(state) : "r"(dgraft_get_u64(at)));
    }
    for (; size > 0; size--, at++) {
        __asm__ volatile(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(state) : "r"((uint32_t)*at));
    }
    return ~state;
}
#else
#define has_instructions()  false
#define sum_by_instructions dgraft_crc32c_by_tables
#endif

uint32_t dgraft_crc32c_without_isal(uint32_t crc, const uint8_t *at, size_t size)
{
    return has_instructions() ? sum_by_instructions(crc, at, size) : dgraft_crc32c_by_tables(crc, at, size);
}
