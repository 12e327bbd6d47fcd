/* Builds and prints the JSON output of commands. */
#ifndef RAFTCTL_JSON_OUTPUT_H
#define RAFTCTL_JSON_OUTPUT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* Returns a string of hexadecimal digits, two for each byte; NULL if there is no memory. */
json_t *output_hex(const uint8_t *bytes, size_t size);

/* Returns a number, or a string if it exceeds INT64_MAX: readers of JSON cannot represent that exactly. */
json_t *output_number(uint64_t value);
void output_set_number(json_t *object, const char *name, uint64_t value);

/* Returns an id or a hash as 16 hexadecimal digits. */
json_t *output_id(uint64_t value);

/* Returns a path or a sentence, which the caller has not escaped. UTF-8 is unchanged; any other text is escaped as for
 * a terminal. */
json_t *output_text(const char *string);

/* Adds the exact bytes: as `name` if they are UTF-8, otherwise as `name`_hex. Returns false if there is no memory. */
bool output_set_bytes(json_t *object, const char *name, const uint8_t *bytes, size_t size);

/* Prints an object, with these flags of Jansson, and a newline. No character of it can control a terminal. Releases the
 * object. */
void output_print(FILE *stream, json_t *object, size_t flags);

/* Jansson's flags for one line of ASCII. */
#define OUTPUT_LINE (JSON_COMPACT | JSON_ENSURE_ASCII)

/* Returns an object with a "type", and with a "path" unless that is NULL. One that is not UTF-8 is escaped, and
 * "path_hex" has its bytes. */
json_t *output_object(const char *type, const char *path);

/* The same, followed by `fields`, which it releases. Returns NULL if there is no memory. */
json_t *output_object_with(const char *type, const char *path, json_t *fields);

#endif
