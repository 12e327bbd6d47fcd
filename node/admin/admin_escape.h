/* Escapes bytes for people: names, paths and payloads may contain anything, including control sequences. */
#ifndef DGRAFT_ADMIN_ESCAPE_H
#define DGRAFT_ADMIN_ESCAPE_H

#include <stddef.h>

/* Writes bytes as printable, valid UTF-8. Visible characters are unchanged. A backslash becomes \\; newline, tab and
 * return become \n, \t, \r. All other bytes, including those of invisible characters, become \xHH. A text that needs
 * more than text_bytes - 1 is truncated after a whole character and ends in "...". text_bytes must be at least 8; the
 * text is always zero-terminated. Returns text. */
char *dgraft_escape(const void *bytes, size_t size, char *text, size_t text_bytes);

/* Returns the length of the visible character beyond ASCII that begins at `bytes`, or 0. size must be at least 1. */
size_t dgraft_escape_visible_bytes(const void *bytes, size_t size);

/* Writes a string for use between the quotes of JSON. A reader of the JSON gets UTF-8 back unchanged, and \xHH for any
 * other byte. Invisible characters use JSON's own escapes, so the text is safe on a terminal. It is truncated and
 * terminated as above. Returns text. */
char *dgraft_escape_json(const char *string, char *text, size_t text_bytes);

/* The same for the first character of `bytes`. Returns how many bytes that has. */
#define DGRAFT_ESCAPE_PIECE_BYTES 16u
size_t dgraft_escape_json_character(const void *bytes, size_t size, char piece[DGRAFT_ESCAPE_PIECE_BYTES]);

#endif
