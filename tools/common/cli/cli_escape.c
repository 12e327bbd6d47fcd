#include "cli_escape.h"

#include <admin_escape.h>
#include <string.h>

char *cli_escape(const void *bytes, size_t size, char *text, size_t text_bytes)
{
    return dgraft_escape(bytes, size, text, text_bytes);
}

char *cli_escape_text(const char *string, char *text, size_t text_bytes)
{
    return cli_escape(string, strlen(string), text, text_bytes);
}

size_t cli_escape_lines(const char *bytes, size_t size, char *text)
{
    size_t used = 0;
    for (size_t at = 0; at < size;) {
        size_t end = at;
        while (end < size && bytes[end] != '\n' && bytes[end] != '\t' && bytes[end] != '\\') {
            end++;
        }
        used += strlen(dgraft_escape(bytes + at, end - at, text + used, 4 * (end - at) + 8));
        if (end < size) {
            text[used++] = bytes[end];
        }
        at = end + 1;
    }
    return used;
}
