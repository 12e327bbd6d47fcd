/* Escapes bytes for a terminal, for JSON, or for a shell: keys, file names and payloads may contain anything, including
 * control sequences. Keep a text raw until it is printed, and then pass it through exactly one of these. */
#ifndef CLI_ESCAPE_H
#define CLI_ESCAPE_H

#include <stddef.h>
#include <stdio.h>

/* As dgraft_escape in node/admin/admin_escape.h. */
char *cli_escape(const void *bytes, size_t size, char *text, size_t text_bytes);

/* The same for a string. */
char *cli_escape_text(const char *string, char *text, size_t text_bytes);

/* Prints a string of any length in that way, and a newline. */
void cli_escape_print(FILE *stream, const char *string);

/* As dgraft_escape_json. */
char *cli_escape_json(const char *string, char *text, size_t text_bytes);

/* Prints whole characters of encoded JSON. Invisible ones get JSON's own escapes, which changes no value. */
void cli_escape_print_json(FILE *stream, const char *json, size_t size);

/* Enough for any path. */
#define CLI_QUOTE_BYTES 20000u

/* Writes a file's name for a suggested command. A POSIX shell reads it as one word that names the file, no program takes
 * it for an option, and it is safe on a terminal. A plain name is unchanged. One that does not fit becomes "...". */
char *cli_quote_path(const char *path, char *text, size_t text_bytes);

/* The same for a word that is no path, such as an address. */
char *cli_quote(const char *word, char *text, size_t text_bytes);

/* Escapes a text of several lines, parts of which may be escaped already: newlines, tabs and backslashes stay as they
 * are. `text` has space for 4 * size + 8 bytes. Returns its length; it is not terminated. */
size_t cli_escape_lines(const char *bytes, size_t size, char *text);

#endif
