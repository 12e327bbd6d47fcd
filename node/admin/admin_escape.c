/* Makes any bytes safe to print on a terminal, or to put into JSON (admin_escape.h). */
#include "admin_escape.h"

#include "wire/posix/utf8.h"

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

/* Returns whether a character is invisible, and reorders or hides the text around it: zero-width spaces, changes of
 * direction, joiners, variation selectors, tags. */
static bool is_unseen(uint32_t code)
{
    static const uint32_t ranges[][2] = {{0x80, 0x9f},     {0xad, 0xad},     {0x34f, 0x34f},   {0x61c, 0x61c},
                                         {0x115f, 0x1160}, {0x17b4, 0x17b5}, {0x180b, 0x180f}, {0x200b, 0x200f},
                                         {0x2028, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164}, {0xd800, 0xf8ff},
                                         {0xfe00, 0xfe0f}, {0xfeff, 0xfeff}, {0xffa0, 0xffa0}, {0xfff0, 0xffff}};
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        if (code >= ranges[i][0] && code <= ranges[i][1]) {
            return true;
        }
    }
    return code >= 0xe0000;
}

size_t dgraft_escape_visible_bytes(const void *bytes, size_t size)
{
    uint32_t code = 0;
    const size_t length = dgraft_utf8_decode(bytes, size, &code);
    return length == 1 || is_unseen(code) ? 0 : length;
}

/* Writes the text for one byte (at most 4 characters, not terminated) and returns its length. */
static size_t escape_byte(uint8_t byte, char out[4])
{
    static const char hex[] = "0123456789abcdef";
    static const char plain[] = "\\\n\t\r";
    static const char letter[] = "\\ntr";
    const char *special = byte == 0 ? NULL : strchr(plain, byte);
    if (special != NULL) {
        out[0] = '\\';
        out[1] = letter[special - plain];
        return 2;
    }
    if (byte >= ' ' && byte <= '~') {
        out[0] = (char)byte;
        return 1;
    }

    out[0] = '\\';
    out[1] = 'x';
    out[2] = hex[byte >> 4];
    out[3] = hex[byte & 15];
    return 4;
}

char *dgraft_escape(const void *bytes, size_t size, char *text, size_t text_bytes)
{
    const uint8_t *from = bytes;
    size_t used = 0;
    size_t whole = 0; /* end of the last character after which "..." still fits */
    assert(text_bytes >= 8);

    for (size_t i = 0; i < size; i++) {
        char piece[4];
        size_t length = dgraft_escape_visible_bytes(from + i, size - i);
        if (length > 0) {
            memcpy(piece, from + i, length);
            i += length - 1;
        } else {
            length = escape_byte(from[i], piece);
        }
        if (used + length > text_bytes - 1) {
            memcpy(text + whole, "...", 4);
            return text;
        }
        memcpy(text + used, piece, length);
        used += length;
        if (used + 3 <= text_bytes - 1) {
            whole = used;
        }
    }

    text[used] = '\0';
    return text;
}

size_t dgraft_escape_json_character(const void *bytes, size_t size, char piece[DGRAFT_ESCAPE_PIECE_BYTES])
{
    const uint8_t *from = bytes;
    uint32_t code = 0;
    const size_t length = dgraft_utf8_decode(from, size, &code);
    if (length == 0) {
        (void)snprintf(piece, DGRAFT_ESCAPE_PIECE_BYTES, "\\\\x%02x", from[0]);
        return 1;
    }

    if (code == '"' || code == '\\') {
        (void)snprintf(piece, DGRAFT_ESCAPE_PIECE_BYTES, "\\%c", from[0]);
    } else if (code >= ' ' && code != 0x7f && !is_unseen(code)) {
        memcpy(piece, from, length);
        piece[length] = '\0';
    } else if (code < 0x10000) {
        (void)snprintf(piece, DGRAFT_ESCAPE_PIECE_BYTES, "\\u%04x", code);
    } else {
        (void)snprintf(piece, DGRAFT_ESCAPE_PIECE_BYTES, "\\u%04x\\u%04x", 0xd800 | ((code - 0x10000) >> 10 & 0x3ff),
                       0xdc00 | (code & 0x3ff));
    }
    return length;
}

char *dgraft_escape_json(const char *string, char *text, size_t text_bytes)
{
    const size_t size = strlen(string);
    size_t used = 0;
    assert(text_bytes >= 8);

    for (size_t at = 0; at < size;) {
        char piece[DGRAFT_ESCAPE_PIECE_BYTES];
        at += dgraft_escape_json_character(string + at, size - at, piece);
        const size_t length = strlen(piece);
        if (used + length + sizeof "..." > text_bytes) {
            memcpy(text + used, "...", sizeof "...");
            return text;
        }
        memcpy(text + used, piece, length);
        used += length;
    }

    text[used] = '\0';
    return text;
}
