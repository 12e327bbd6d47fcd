/* Escapes bytes for a terminal: keys, file names and payloads may contain anything, including control sequences. */
#ifndef CLI_ESCAPE_H
#define CLI_ESCAPE_H

#include <stddef.h>

/* As dgraft_escape in node/admin/admin_escape.h. */
char *cli_escape(const void *bytes, size_t size, char *text, size_t text_bytes);

/* The same for a string. */
char *cli_escape_text(const char *string, char *text, size_t text_bytes);

/* Escapes a text of several lines, parts of which may be escaped already: newlines, tabs and backslashes stay as they
 * are. `text` has space for 4 * size + 8 bytes. Returns its length; it is not terminated. */
size_t cli_escape_lines(const char *bytes, size_t size, char *text);

#endif
