/* Decodes UTF-8. The C library's mbrtowc depends on the locale, and iconv allocates, locks and opens files. */
#ifndef DGRAFT_WIRE_UTF8_H
#define DGRAFT_WIRE_UTF8_H

#include <stddef.h>
#include <stdint.h>

#define UTF8_BYTES_MAX 4u /* of a character */

/* Decodes the character that `size` bytes begin with; size must be at least 1. Returns its length in bytes. Returns 0,
 * and does not change *character, if it is invalid or incomplete. */
static inline size_t dgraft_utf8_decode(const void *bytes, size_t size, uint32_t *character)
{
    static const uint32_t min[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *from = bytes;
    if (from[0] < 0x80) {
        *character = from[0];
        return 1;
    }

    const size_t length = from[0] >= 0xf0 ? 4 : from[0] >= 0xe0 ? 3 : 2;
    uint32_t code = from[0] & (0x7fu >> length);
    if (from[0] < 0xc2 || from[0] > 0xf4 || length > size) {
        return 0;
    }
    for (size_t i = 1; i < length; i++) {
        if ((from[i] & 0xc0) != 0x80) {
            return 0;
        }
        code = code << 6 | (from[i] & 0x3fu);
    }
    if (code < min[length] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) {
        return 0;
    }

    *character = code;
    return length;
}

#endif
