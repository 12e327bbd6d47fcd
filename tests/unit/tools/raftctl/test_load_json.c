/* What `raftctl load --json` accepts, and how it names what it refuses. */
#include "node/client/kv/kv_protocol.h"
#include "tools/raftctl/store/list_print.h"
#include "tools/raftctl/store/load_json.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define A "{\"key\":\"a\",\"value\":\"1\"}"
#define B "{\"value_hex\":\"4A\",\"key\":\"b\"}"

static struct load_json json;

/* Returns all keys and values, joined; NULL if the text is refused. */
static const char *parsed(const char *text, size_t size)
{
    static char joined[64];
    uint8_t *payload;
    uint32_t bytes;
    enum load_json_result result;
    FILE *stream = fmemopen((void *)(uintptr_t)text, size, "r");
    joined[0] = '\0';
    load_json_begin(&json, stream);
    while ((result = load_json_next(&json, &payload, &bytes)) == LOAD_JSON_PAIR) {
        (void)snprintf(joined + strlen(joined), 16, "%.*s", (int)bytes - 8, (const char *)payload + 8);
        free(payload);
    }
    (void)fclose(stream);
    return result == LOAD_JSON_END ? joined : NULL;
}

Test(load_json, reads_files_as_editors_and_jq_save_them)
{
    static const char *const texts[] = {A "\n" B, "\xef\xbb\xbf" A "\r\n\r\n" B "\r\n\x1a", A "\r" B "\r",
                                        "[\n {\n \"key\": \"a\",\n \"value\": \"1\"\n },\n" B "]\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        cr_assert_not_null(parsed(texts[i], strlen(texts[i])), "%zu: %s", i, json.why);
        cr_assert_str_eq(parsed(texts[i], strlen(texts[i])), "a1bJ");
    }
}

Test(load_json, reads_utf16)
{
    static const uint_least16_t units[] = u"\ufeff{\"key\":\"\u00e9\u20ac\",\"value\":\"\U0001F600\"}\r\n";
    char bytes[sizeof units - 2];
    for (unsigned variant = 0; variant < 4; variant++) {
        const size_t skipped = variant & 2; /* the byte order mark */
        for (size_t i = 0; i < sizeof bytes; i++) {
            bytes[i] = (char)(units[i / 2] >> (8 * ((i ^ variant) & 1)));
        }
        cr_assert_str_eq(parsed(bytes + skipped, sizeof bytes - skipped), "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80");
        cr_assert_null(parsed(bytes, sizeof bytes - 1));
    }
}

Test(load_json, names_a_bad_line)
{
    static const char *const lines[][2] = {{"a=1", "expected an object"},
                                           {"{\"key\":\"a\",\"value\":\"1", "invalid JSON"},
                                           {"{\"key\":\"a\",\"value\":\"\xe9\"}", "UTF-8"},
                                           {"{\"key\":\"a\",\"bytes\":1}", "--sizes"},
                                           {"{\"key\":\"a\",\"value\":1}", "string"},
                                           {"{\"key\":\"\",\"value\":\"\"}", "4096"},
                                           {"{\"key_hex\":\"0g\",\"value\":\"\"}", "hexadecimal"},
                                           {"{\"key_hex\":\"012\",\"value\":\"\"}", "hexadecimal"},
                                           {"{\"key\":\"a\",\"key_hex\":\"00\",\"value\":\"\"}", "either"},
                                           {"{\"key\":\"a\",\"value\":\"\",\"kind\":\"delete\"}", "other fields"},
                                           {"[" B, "incomplete"}};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        char text[128];
        cr_assert_null(parsed(text, (size_t)snprintf(text, sizeof text, A "\r\n\n%s", lines[i][0])), "%s", text);
        cr_assert_eq(json.line, 3);
        cr_assert_not_null(strstr(json.why, lines[i][1]), "%s", json.why);
    }
}

/* Exports a pair whose bytes are all the same, and imports it. */
static enum load_json_result round_trip(uint8_t byte, uint32_t key_bytes, uint32_t value_bytes)
{
    static uint8_t bytes[2 * KV_VALUE_BYTES_MAX];
    const struct kv_pair pair = {.key = bytes, .key_bytes = key_bytes, .value = bytes, .value_bytes = value_bytes};
    uint8_t *payload = NULL;
    uint32_t payload_bytes;
    FILE *stream = tmpfile();
    memset(bytes, byte, sizeof bytes);
    cr_assert(list_print(stream, LIST_FORM_JSON, false, &pair));
    rewind(stream);
    load_json_begin(&json, stream);
    const enum load_json_result result = load_json_next(&json, &payload, &payload_bytes);
    if (result == LOAD_JSON_PAIR) {
        cr_assert_eq(dgraft_get_u64(payload), key_bytes);
        cr_assert_eq(payload_bytes, 8 + key_bytes + value_bytes);
        cr_assert_eq(memcmp(payload + 8, bytes, payload_bytes - 8), 0);
    }
    free(payload);
    (void)fclose(stream);
    return result;
}

Test(load_json, reads_what_list_writes_up_to_the_limits)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        cr_assert_eq(round_trip((uint8_t)byte, 1, byte % 3), LOAD_JSON_PAIR, "%u: %s", byte, json.why);
    }
    cr_assert_eq(round_trip(0, KV_KEY_BYTES_MAX, KV_VALUE_BYTES_MAX), LOAD_JSON_PAIR, "%s", json.why);
    cr_assert_eq(round_trip('a', KV_KEY_BYTES_MAX + 1, 0), LOAD_JSON_BAD);
    cr_assert_eq(round_trip('a', 1, KV_VALUE_BYTES_MAX + 1), LOAD_JSON_BAD);
    cr_assert_eq(round_trip(0, 1, 3 * KV_VALUE_BYTES_MAX / 2), LOAD_JSON_BAD);
    cr_assert_not_null(strstr(json.why, "8 MiB"), "%s", json.why);
}
