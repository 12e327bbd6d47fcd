#include "json_output.h"
#include "tools/common/cli/cli_escape.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

json_t *output_hex(const uint8_t *bytes, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    char *text = malloc(2 * size + 1);
    json_t *value = NULL;
    if (text != NULL) {
        for (size_t i = 0; i < size; i++) {
            text[2 * i] = digits[bytes[i] >> 4];
            text[2 * i + 1] = digits[bytes[i] & 15];
        }
        value = json_stringn(text, 2 * size);
    }
    free(text);
    return value;
}

json_t *output_number(uint64_t value)
{
    char text[24];
    if (value <= INT64_MAX) {
        return json_integer((json_int_t)value);
    }
    (void)snprintf(text, sizeof(text), "%" PRIu64, value);
    return json_string(text);
}

json_t *output_id(uint64_t value)
{
    char hex[17];
    (void)snprintf(hex, sizeof(hex), "%016" PRIx64, value);
    return json_string(hex);
}

json_t *output_text(const char *string)
{
    char escaped[4 * PATH_MAX];
    json_t *text = json_string(string);
    return text != NULL ? text : json_string(cli_escape_text(string, escaped, sizeof(escaped)));
}

void output_set_number(json_t *object, const char *name, uint64_t value)
{
    json_object_set_new(object, name, output_number(value));
}

bool output_set_bytes(json_t *object, const char *name, const uint8_t *bytes, size_t size)
{
    char hex_name[32];
    json_t *text = json_stringn((const char *)bytes, size);
    if (text != NULL) {
        return json_object_set_new(object, name, text) == 0;
    }
    (void)snprintf(hex_name, sizeof hex_name, "%s_hex", name);
    return json_object_set_new(object, hex_name, output_hex(bytes, size)) == 0;
}

/* Jansson passes whole characters, and has escaped those below the space. */
static int print_piece(const char *piece, size_t size, void *stream)
{
    cli_escape_print_json(stream, piece, size);
    return 0;
}

void output_print(FILE *stream, json_t *object, size_t flags)
{
    (void)json_dump_callback(object, print_piece, stream, flags);
    (void)fputc('\n', stream);
    json_decref(object);
}

json_t *output_object(const char *type, const char *path)
{
    json_t *object = json_pack("{ss}", "type", type);
    if (path != NULL && output_set_bytes(object, "path", (const uint8_t *)path, strlen(path)) &&
        json_object_get(object, "path") == NULL) {
        json_object_set_new(object, "path", output_text(path));
    }
    return object;
}

json_t *output_object_with(const char *type, const char *path, json_t *fields)
{
    json_t *object = output_object(type, path);
    if (json_object_update_new(object, fields) != 0) {
        json_decref(object);
        return NULL;
    }
    return object;
}
