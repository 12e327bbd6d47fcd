/* Parses what `raftctl list --json` writes: JSON objects with a key and its value. They may also be indented, or be the
 * elements of an array. The text is UTF-8 or UTF-16, with any line ends and an optional byte order mark. */
#ifndef RAFTCTL_LOAD_JSON_H
#define RAFTCTL_LOAD_JSON_H

#include "tools/common/cli/cli_text.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* The largest key and value fit even if every byte is escaped. */
#define LOAD_JSON_OBJECT_BYTES_MAX (8u * 1024 * 1024)

enum load_json_result { LOAD_JSON_PAIR = 1, LOAD_JSON_END = 2, LOAD_JSON_BAD = 3 };

struct load_json {
    uint64_t line; /* on which the last object, or the error, begins */
    char why[256]; /* after BAD; it may quote the input */

    /* The following fields belong to the parser. */
    struct cli_text text;
    int previous;
    uint64_t line_ends;
    uint32_t object_bytes;
    bool in_array;
};

/* The stream is borrowed. */
void load_json_begin(struct load_json *json, FILE *stream);

/* Reads the next pair as the payload of a PUT (kv_protocol.h), which the caller frees. Do not call it again after END
 * or BAD. */
enum load_json_result load_json_next(struct load_json *json, uint8_t **payload, uint32_t *payload_bytes);

#endif
