/* Reads text files (cli_text.h). All text becomes UTF-8 in `refill`, a buffer at a time. */
#include "cli_text.h"

#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"
#include "wire/posix/utf8.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

static void read_raw(struct cli_text *text)
{
    char *into = text->raw + text->raw_bytes;
    const size_t room = sizeof text->raw - text->raw_bytes;
    if (text->stream != NULL) {
        text->raw_bytes += feof(text->stream) == 0 ? fread(into, 1, room, text->stream) : 0;
        if (ferror(text->stream) != 0 && text->fault == NULL) {
            text->fault = dgraft_errno_text(errno);
        }
    } else if (text->memory_bytes > 0) {
        const size_t size = dgraft_min_size(room, text->memory_bytes);
        memcpy(into, text->memory, size);
        text->raw_bytes += size;
        text->memory += size;
        text->memory_bytes -= size;
    }
}

/* Appends the raw bytes to the UTF-8. Returns how many remain: those from an invalid or incomplete character on. */
static size_t convert_raw(struct cli_text *text)
{
    char *from = text->raw;
    char *into = (char *)text->utf8 + text->utf8_bytes;
    size_t left = text->raw_bytes;
    size_t room = sizeof text->utf8 - text->utf8_bytes;
    if (text->encoding == NULL) {
        memcpy(into, from, left);
        text->utf8_bytes += left;
        return 0;
    }

    iconv_t converter = iconv_open("UTF-8", text->encoding);
    if ((intptr_t)converter == -1) {
        text->fault = "the file is in UTF-16, and the C library cannot load its converter; save the file in UTF-8";
        return 0;
    }
    (void)iconv(converter, &from, &left, &into, &room);
    (void)iconv_close(converter);
    text->utf8_bytes = sizeof text->utf8 - room;

    /* More input would not complete the first character, so it is invalid. A comment may have such. */
    if (from == text->raw) {
        text->utf8[text->utf8_bytes++] = CLI_TEXT_INVALID_BYTE;
        left -= dgraft_min_size(left, 2);
    }
    return left;
}

/* Makes a whole character available, unless the text ends before. Returns the number of available bytes. */
static size_t refill(struct cli_text *text)
{
    while (text->utf8_bytes - text->utf8_at < UTF8_BYTES_MAX && text->fault == NULL) {
        read_raw(text);
        if (text->raw_bytes == 0) {
            break;
        }

        text->utf8_bytes -= text->utf8_at;
        memmove(text->utf8, text->utf8 + text->utf8_at, text->utf8_bytes);
        text->utf8_at = 0;

        const size_t left = convert_raw(text);
        memmove(text->raw, text->raw + text->raw_bytes - left, left);
        text->raw_bytes = left;
    }
    return text->utf8_bytes - text->utf8_at;
}

static void skip(struct cli_text *text, const char *character)
{
    const size_t size = strlen(character);
    if (refill(text) >= size && memcmp(text->utf8 + text->utf8_at, character, size) == 0) {
        text->utf8_at += size;
    }
}

/* Without a byte order mark, UTF-16 shows in the zero half of its first character. */
static void begin_text(struct cli_text *text)
{
    read_raw(text);
    if (text->raw_bytes >= 2 && (memcmp(text->raw, "\xff\xfe", 2) == 0 || text->raw[1] == 0)) {
        text->encoding = "UTF-16LE"; /* as Windows PowerShell redirects output */
    } else if (text->raw_bytes >= 2 && (memcmp(text->raw, "\xfe\xff", 2) == 0 || text->raw[0] == 0)) {
        text->encoding = "UTF-16BE";
    }
    skip(text, "\xef\xbb\xbf");
}

struct cli_text cli_text_open(const uint8_t *bytes, size_t size)
{
    struct cli_text text = {.memory = bytes, .memory_bytes = size};
    begin_text(&text);
    return text;
}

struct cli_text cli_text_open_stream(FILE *stream)
{
    struct cli_text text = {.stream = stream};
    begin_text(&text);
    return text;
}

int cli_text_byte(struct cli_text *text)
{
    return text->utf8_at < text->utf8_bytes || refill(text) > 0 ? text->utf8[text->utf8_at++] : EOF;
}

bool cli_text_line(struct cli_text *text, struct cli_line *line)
{
    const bool any = refill(text) > 0;
    line->length = 0;
    line->too_long = false;
    for (size_t size; (size = refill(text)) > 0;) {
        uint32_t character = CLI_TEXT_INVALID;
        const size_t length = dgraft_utf8_decode(text->utf8 + text->utf8_at, size, &character);
        text->utf8_at += length > 0 ? length : 1;
        if (character == '\r') {
            skip(text, "\n");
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

    /* A fault is reported in one line, after which the text ends. */
    line->fault = text->fault;
    if (text->fault != NULL) {
        *text = (struct cli_text){.fault = NULL};
    }
    return any || line->fault != NULL;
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
