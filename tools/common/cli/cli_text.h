/* Reads text by bytes of UTF-8 or by lines, in the encodings and with the line ends that editors save: UTF-8 and
 * UTF-16, each with or without a byte order mark. */
#ifndef CLI_TEXT_H
#define CLI_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define CLI_TEXT_LINE_MAX 1000u /* characters */

/* Stands for bytes that are not a character in the file's encoding. */
#define CLI_TEXT_INVALID 0xfffdu

/* The same among bytes of UTF-8, in which it never occurs. */
#define CLI_TEXT_INVALID_BYTE 0xff

struct cli_text {
    const char *fault; /* NULL, or a sentence that says why the text ends early */

    /* The following fields belong to the reader. */
    FILE *stream; /* NULL if the bytes are in memory */
    const uint8_t *memory;
    size_t memory_bytes;
    const char *encoding; /* as iconv names it; NULL for UTF-8 */
    char raw[1024];
    size_t raw_bytes;
    uint8_t utf8[2048]; /* holds all of `raw` converted, and the beginning of a character */
    size_t utf8_at;
    size_t utf8_bytes;
};

struct cli_line {
    uint32_t characters[CLI_TEXT_LINE_MAX];
    size_t length;
    bool too_long;     /* the rest was skipped */
    const char *fault; /* NULL, or a sentence that says why the line cannot be read */
};

/* The bytes or the stream are retained while the text is read. There is nothing to close. */
struct cli_text cli_text_open(const uint8_t *bytes, size_t size);
struct cli_text cli_text_open_stream(FILE *stream);

/* Returns the next byte of the text in UTF-8, which may be invalid, or EOF. */
int cli_text_byte(struct cli_text *text);

/* Reads a line that ends with LF, CR LF, CR or the file. Returns false at the end of the file. */
bool cli_text_line(struct cli_text *text, struct cli_line *line);

/* Writes a character in UTF-8. Returns the number of bytes: 1 to 4. */
size_t cli_text_encode(uint32_t character, char *out);

#endif
