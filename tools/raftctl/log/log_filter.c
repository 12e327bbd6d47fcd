/* Selects entries (log_filter.h). */
#include "log_filter.h"

#include "wire/posix/min_max.h"

#include <string.h>
#include <strings.h>

enum { PIECE_STARTS = 256 };

typedef uint8_t block __attribute__((vector_size(16)));

const char *log_kind_name(enum log_kind kind)
{
    static const char *const names[LOG_KINDS] = {"COMMAND",    "PUT",     "DELETE", "NOOP",
                                                 "MEMBERSHIP", "SESSION", "PUT-IF", "DELETE-IF"};
    return names[kind];
}

unsigned log_kinds_parse(const char *text)
{
    unsigned kinds = 0;
    do {
        const size_t length = strcspn(text, ",");
        unsigned found = 0;
        for (unsigned kind = 0; kind < LOG_KINDS; kind++) {
            const char *name = log_kind_name((enum log_kind)kind);
            found |= strlen(name) == length && strncasecmp(name, text, length) == 0 ? 1u << kind : 0;
        }
        if (found == 0) {
            return 0;
        }
        kinds |= found;
        kinds |= found == 1u << LOG_KIND_COMMAND ? LOG_KINDS_KEYED : 0;
        kinds |= found == 1u << LOG_KIND_PUT ? 1u << LOG_KIND_PUT_IF : 0;
        kinds |= found == 1u << LOG_KIND_DELETE ? 1u << LOG_KIND_DELETE_IF : 0;
        text += length;
    } while (*text++ != '\0');
    return kinds;
}

/* No function takes or returns a block by value: without SSE, 32-bit x86 has no convention for that. */
static bool any(const block *hits)
{
    uint64_t halves[2];
    memcpy(halves, hits, sizeof halves);
    return (halves[0] | halves[1]) != 0;
}

#if defined(__x86_64__)
/* Returns how many places at the beginning cannot hold the text, by the test below on 32 places at a time. */
__attribute__((target("avx2"))) static size_t skip_wide(const uint8_t *bytes, size_t starts, const uint8_t *text,
                                                        size_t length)
{
    typedef uint8_t wide __attribute__((vector_size(32), aligned(1), may_alias));
    typedef long long words __attribute__((vector_size(32)));
    size_t skipped = 0;
    for (; starts - skipped >= PIECE_STARTS; skipped += PIECE_STARTS) {
        words hits = {0};
#pragma GCC unroll 8
        for (size_t i = 0; i < PIECE_STARTS; i += sizeof(wide)) {
            const uint8_t *at = bytes + skipped + i;
            hits |= (words)((*(const wide *)at == text[0]) & (*(const wide *)(at + length / 2) == text[length / 2]) &
                            (*(const wide *)(at + length - 1) == text[length - 1]));
        }
        if (__builtin_ia32_ptestz256(hits, hits) == 0) {
            break;
        }
    }
    return skipped;
}
#endif

/* memmem builds a table on each call, and is slower than reading the log. So it runs only on pieces in which the text's
 * first, middle and last bytes occur at the right distances, which is tested for 16 places at a time. */
bool log_filter_finds(const struct log_filter *filter, const uint8_t *bytes, size_t size)
{
    const size_t length = filter->text_bytes;
    if (filter->text == NULL || length == 0) {
        return true;
    }
    if (size < length - 1 + sizeof(block)) {
        return size >= length && memchr(bytes, filter->text[0], size) != NULL &&
               memmem(bytes, size, filter->text, length) != NULL;
    }

    const uint8_t *text = (const uint8_t *)filter->text;
    const block first = (block){0} + text[0];
    const block middle = (block){0} + text[length / 2];
    const block last = (block){0} + text[length - 1];
    const size_t starts = size - length + 1;
    for (size_t begin = 0; begin < starts; begin += PIECE_STARTS) {
#if defined(__x86_64__)
        begin += __builtin_cpu_supports("avx2") ? skip_wide(bytes + begin, starts - begin, text, length) : 0;
#endif
        const size_t end = starts - begin < PIECE_STARTS ? starts : begin + PIECE_STARTS;
        block hits = {0};
        for (size_t start = begin; start < end; start += sizeof(block)) {
            const uint8_t *at = bytes + dgraft_min(start, starts - sizeof(block));
            block begins;
            block middles;
            block ends;
            memcpy(&begins, at, sizeof begins);
            memcpy(&middles, at + length / 2, sizeof middles);
            memcpy(&ends, at + length - 1, sizeof ends);
            hits |= (block)((begins == first) & (middles == middle) & (ends == last));
        }
        if (any(&hits) && memmem(bytes + begin, end - begin + length - 1, text, length) != NULL) {
            return true;
        }
    }
    return false;
}
