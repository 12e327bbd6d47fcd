/* Parses an export (load_json.h). Jansson parses each object. It is given one byte at a time, so that it reads nothing
 * after the object, and the lines can be counted. */
#include "load_json.h"
#include "node/client/kv/kv_protocol.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* A key or a value, as it stands in an object. */
struct field {
    const char *text;
    size_t bytes; /* after decoding */
    bool hex;
};

__attribute__((format(printf, 2, 3))) static bool refuse(struct load_json *json, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(json->why, sizeof json->why, format, arguments);
    va_end(arguments);
    return false;
}

void load_json_begin(struct load_json *json, FILE *stream)
{
    *json = (struct load_json){.text = cli_text_open_stream(stream)};
}

static int next_byte(struct load_json *json)
{
    const int byte = cli_text_byte(&json->text);
    json->line_ends += byte == '\r' || (byte == '\n' && json->previous != '\r') ? 1 : 0;
    json->previous = byte;
    return byte;
}

static size_t feed_object(void *buffer, size_t size, void *context)
{
    struct load_json *json = context;
    (void)size;
    const int byte = json->object_bytes++ == 0 ? '{' : next_byte(json);
    *(uint8_t *)buffer = (uint8_t)byte;
    return byte == EOF || json->object_bytes > LOAD_JSON_OBJECT_BYTES_MAX ? 0 : 1;
}

/* Skips what may stand between objects, and returns the byte after it. Files that were joined have several byte order
 * marks, and DOS programs end a file with Ctrl-Z. */
static int skip_between(struct load_json *json)
{
    for (;;) {
        const int byte = next_byte(json);
        json->line = json->line_ends + 1;
        if (byte == (json->in_array ? ']' : '[')) {
            json->in_array = !json->in_array;
        } else if (byte == 0xef) {
            const int second = next_byte(json);
            if (second != 0xbb || next_byte(json) != 0xbf) {
                return CLI_TEXT_INVALID_BYTE;
            }
        } else if (byte <= 0 || strchr(" \t\r\n,\x1a", byte) == NULL) {
            return byte;
        }
    }
}

static bool find_field(struct load_json *json, const json_t *object, const char *name, struct field *field)
{
    char hex_name[16];
    (void)snprintf(hex_name, sizeof hex_name, "%s_hex", name);
    const json_t *plain = json_object_get(object, name);
    const json_t *hex = json_object_get(object, hex_name);
    const json_t *string = hex != NULL ? hex : plain;
    *field = (struct field){.text = json_string_value(string), .bytes = json_string_length(string), .hex = hex != NULL};
    if ((plain == NULL) == (hex == NULL)) {
        return refuse(json, "it needs either \"%s\" or \"%s\"%s", name, hex_name,
                      json_object_get(object, "bytes") != NULL ? "; export without --sizes" : "");
    }
    if (field->text == NULL) {
        return refuse(json, "\"%s\" is not a string; put it in quotes", field->hex ? hex_name : name);
    }
    if (field->hex && (field->bytes % 2 != 0 || strspn(field->text, "0123456789abcdefABCDEF") != field->bytes)) {
        return refuse(json, "\"%s\" needs two hexadecimal digits for each byte", hex_name);
    }

    field->bytes /= field->hex ? 2 : 1;
    return true;
}

static int digit_value(char digit)
{
    return digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10;
}

static void copy_field(const struct field *field, uint8_t *out)
{
    for (size_t i = 0; i < field->bytes; i++) {
        out[i] = field->hex ? (uint8_t)(digit_value(field->text[2 * i]) * 16 + digit_value(field->text[2 * i + 1]))
                            : (uint8_t)field->text[i];
    }
}

static bool make_payload(struct load_json *json, const json_t *object, uint8_t **payload, uint32_t *payload_bytes)
{
    struct field key;
    struct field value;
    if (!find_field(json, object, "key", &key) || !find_field(json, object, "value", &value)) {
        return false;
    }
    if (json_object_size(object) != 2) {
        return refuse(json, "it has other fields than a key and a value; remove them");
    }
    if (key.bytes == 0 || key.bytes > KV_KEY_BYTES_MAX) {
        return refuse(json, "the key has %zu bytes; keys have 1 to %u", key.bytes, KV_KEY_BYTES_MAX);
    }
    if (value.bytes > KV_VALUE_BYTES_MAX) {
        return refuse(json, "the value has %zu bytes; values have at most %u", value.bytes, KV_VALUE_BYTES_MAX);
    }

    *payload_bytes = (uint32_t)(8 + key.bytes + value.bytes);
    *payload = malloc(*payload_bytes);
    if (*payload == NULL) {
        return refuse(json, "out of memory");
    }

    dgraft_put_u64(*payload, 0);
    dgraft_put_u32(*payload, (uint32_t)key.bytes);
    copy_field(&key, *payload + 8);
    copy_field(&value, *payload + 8 + key.bytes);
    return true;
}

static bool read_pair(struct load_json *json, uint8_t **payload, uint32_t *payload_bytes)
{
    json_error_t error;
    json->object_bytes = 0;
    json_t *object =
        json_load_callback(feed_object, json, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    if (object == NULL && json->object_bytes > LOAD_JSON_OBJECT_BYTES_MAX) {
        return refuse(json, "the object is longer than %u MiB", LOAD_JSON_OBJECT_BYTES_MAX >> 20);
    }
    if (object == NULL) {
        return refuse(json, "invalid JSON: %s%s", error.text,
                      json_error_code(&error) == json_error_invalid_utf8 ? "; save the file as UTF-8" : "");
    }

    const bool made = make_payload(json, object, payload, payload_bytes);
    json_decref(object);
    return made;
}

enum load_json_result load_json_next(struct load_json *json, uint8_t **payload, uint32_t *payload_bytes)
{
    const int byte = skip_between(json);
    if (byte == '{' && read_pair(json, payload, payload_bytes)) {
        return LOAD_JSON_PAIR;
    }
    if (json->text.fault != NULL) {
        (void)refuse(json, "cannot be read: %s", json->text.fault);
    } else if (byte == EOF && !json->in_array) {
        return LOAD_JSON_END;
    } else if (byte == EOF) {
        (void)refuse(json, "the array does not end: the file is incomplete");
    } else if (byte != '{') {
        (void)refuse(json,
                     "expected an object such as {\"key\":\"a\",\"value\":\"b\"}, as `raftctl list --json` writes");
    }
    return LOAD_JSON_BAD;
}
