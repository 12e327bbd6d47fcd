/* Writes JSON into a growing buffer (admin_json.h). */
#include "admin_json.h"

#include "admin_escape.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void append(struct dgraft_json *json, const char *bytes, size_t size)
{
    if (!json->failed && json->capacity - json->size <= size) {
        const size_t capacity = 2 * json->capacity + size + 4096;
        char *grown = realloc(json->text, capacity);
        json->failed = grown == NULL;
        if (grown != NULL) {
            json->text = grown;
            json->capacity = capacity;
        }
    }
    if (!json->failed) {
        memcpy(json->text + json->size, bytes, size);
        json->size += size;
        json->text[json->size] = '\0';
    }
}

static void append_string(struct dgraft_json *json, const char *text)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    (void)dgraft_escape_json(text, escaped, sizeof escaped);
    append(json, "\"", 1);
    append(json, escaped, strlen(escaped));
    append(json, "\"", 1);
}

/* Adds a field whose value is, or begins with, `literal`. */
static void add_field(struct dgraft_json *json, const char *name, const char *literal)
{
    if (json->size > 0 && json->text[json->size - 1] != '{' && json->text[json->size - 1] != '[') {
        append(json, ",", 1);
    }
    if (name != NULL) {
        append_string(json, name);
        append(json, ":", 1);
    }
    append(json, literal, strlen(literal));
}

void dgraft_json_null(struct dgraft_json *json, const char *name)
{
    add_field(json, name, "null");
}

void dgraft_json_boolean(struct dgraft_json *json, const char *name, bool value)
{
    add_field(json, name, value ? "true" : "false");
}

void dgraft_json_number(struct dgraft_json *json, const char *name, uint64_t value)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%" PRIu64, value > INT64_MAX ? (uint64_t)INT64_MAX : value);
    add_field(json, name, digits);
}

void dgraft_json_text(struct dgraft_json *json, const char *name, const char *text)
{
    add_field(json, name, text == NULL ? "null" : "");
    if (text != NULL) {
        append_string(json, text);
    }
}

void dgraft_json_identifier(struct dgraft_json *json, const char *name, uint64_t value)
{
    char quoted[24];
    (void)snprintf(quoted, sizeof quoted, "\"%016" PRIx64 "\"", value);
    add_field(json, name, quoted);
}

void dgraft_json_begin_object(struct dgraft_json *json, const char *name)
{
    add_field(json, name, "{");
}

void dgraft_json_end_object(struct dgraft_json *json)
{
    append(json, "}", 1);
}

void dgraft_json_begin_array(struct dgraft_json *json, const char *name)
{
    add_field(json, name, "[");
}

void dgraft_json_end_array(struct dgraft_json *json)
{
    append(json, "]", 1);
}

void dgraft_json_nodes(struct dgraft_json *json, const char *name, dgraft_node_set set)
{
    dgraft_json_begin_array(json, name);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        if (dgraft_node_set_has(set, id)) {
            dgraft_json_number(json, NULL, id);
        }
    }
    dgraft_json_end_array(json);
}
