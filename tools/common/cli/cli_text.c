/* Reads text files (cli_text.h). It does not use iconv, which needs modules for UTF-16 that small systems lack. */
#include "cli_text.h"

#include <string.h>

#define BYTE_ORDER_MARK 0xfeffu

static bool is_surrogate(uint32_t character)
{
    return character >= 0xd800 && character <= 0xdfff;
}

static uint32_t take_utf8(struct cli_text *text)
{
    static const uint32_t least[] = {0, 0x80, 0x800, 0x10000};
    const uint32_t first = *text->at++;
    if (first < 0x80) {
        return first;
    }
    if (first < 0xc0 || first >= 0xf8) {
        return CLI_TEXT_INVALID;
    }

    const unsigned more = first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
    uint32_t character = first & (0x3fu >> more);
    for (unsigned i = 0; i < more; i++) {
        if (text->at == text->end || (*text->at & 0xc0) != 0x80) {
            return CLI_TEXT_INVALID;
        }
        character = character << 6 | (*text->at++ & 0x3fu);
    }
    return character < least[more] || character > 0x10ffff || is_surrogate(character) ? CLI_TEXT_INVALID : character;
}

/* Returns the next 16 bits, without taking them. */
static uint32_t peek_utf16(const struct cli_text *text)
{
    if (text->end - text->at < 2) {
        return CLI_TEXT_INVALID;
    }
    const unsigned high = text->encoding == CLI_UTF16_BIG ? 0 : 1;
    return (uint32_t)text->at[high] << 8 | text->at[1 - high];
}

static uint32_t take_utf16(struct cli_text *text)
{
    const uint32_t first = peek_utf16(text);
    text->at += text->end - text->at < 2 ? 1 : 2;
    if (!is_surrogate(first)) {
        return first;
    }
    const uint32_t second = peek_utf16(text);
    if (first >= 0xdc00 || !is_surrogate(second) || second < 0xdc00) {
        return CLI_TEXT_INVALID;
    }
    text->at += 2;
    return 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
}

static uint32_t take(struct cli_text *text)
{
    return text->encoding == CLI_UTF8 ? take_utf8(text) : take_utf16(text);
}

static void skip(struct cli_text *text, uint32_t character)
{
    struct cli_text after = *text;
    if (after.at < after.end && take(&after) == character) {
        *text = after;
    }
}

struct cli_text cli_text_open(const uint8_t *bytes, size_t size)
{
    struct cli_text text = {.at = bytes, .end = bytes + size, .encoding = CLI_UTF8};
    /* Without a mark, UTF-16 shows in the zero half of its first character. */
    if (size >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || bytes[1] == 0)) {
        text.encoding = CLI_UTF16_LITTLE;
    } else if (size >= 2 && (memcmp(bytes, "\xfe\xff", 2) == 0 || bytes[0] == 0)) {
        text.encoding = CLI_UTF16_BIG;
    }
    skip(&text, BYTE_ORDER_MARK);
    return text;
}

bool cli_text_line(struct cli_text *text, struct cli_line *line)
{
    const bool any = text->at < text->end;
    line->length = 0;
    line->too_long = false;
    while (text->at < text->end) {
        const uint32_t character = take(text);
        if (character == '\r') {
            skip(text, '\n');
        }
        if (character == '\r' || character == '\n') {
            break;
        }
        if (line->length < CLI_TEXT_LINE_MAX) {
            line->characters[line->length++] = character;
        } else {
            line->too_long = true;
        }
    }
    return any;
}

size_t cli_text_encode(uint32_t character, char *out)
{
    static const uint32_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    const unsigned more = character < 0x80 ? 0 : character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
    out[0] = (char)(leads[more] | character >> (6 * more));
    for (unsigned i = 1; i <= more; i++) {
        out[i] = (char)(0x80 | (character >> (6 * (more - i)) & 0x3f));
    }
    return more + 1;
}
