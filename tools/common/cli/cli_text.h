/* Reads a text file line by line, in the encodings and with the line ends that editors save. */
#ifndef CLI_TEXT_H
#define CLI_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLI_TEXT_LINE_MAX 1000u /* characters */

/* Stands for bytes that are not a character in the file's encoding. */
#define CLI_TEXT_INVALID 0xfffdu

enum cli_encoding { CLI_UTF8, CLI_UTF16_LITTLE, CLI_UTF16_BIG };

struct cli_text {
    const uint8_t *at;
    const uint8_t *end;
    enum cli_encoding encoding;
};

struct cli_line {
    uint32_t characters[CLI_TEXT_LINE_MAX];
    size_t length;
    bool too_long; /* the rest was skipped */
};

/* Recognizes UTF-8 and UTF-16, each with or without a byte order mark. The bytes are retained. */
struct cli_text cli_text_open(const uint8_t *bytes, size_t size);

/* Reads a line that ends with LF, CR LF, CR or the file. Returns false at the end of the file. */
bool cli_text_line(struct cli_text *text, struct cli_line *line);

/* Writes a character in UTF-8. Returns the number of bytes: 1 to 4. */
size_t cli_text_encode(uint32_t character, char *out);

#endif
