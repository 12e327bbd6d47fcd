/* The parts of entries that `raftctl inspect` and `raftctl log` print alike (inspect_object.h). */
#include "inspect_object.h"

#include "inspect_hint.h"

#include <cli_escape.h>
#include <cli_rfc3339.h>

void inspect_object_entry(json_t *object, const struct dgraft_record *record, enum dgraft_refusal refusal,
                          enum inspect_status status)
{
    char time[CLI_RFC3339_BYTES];
    const uint64_t time_ns = record->log_time_ns <= DGRAFT_RECORD_NUMBER_MAX ? record->log_time_ns : 0;
    json_object_set_new(object, "time", time_ns == 0 ? json_null() : json_string(cli_rfc3339(time_ns, time)));
    json_object_set_new(object, "time_ns", json_integer((json_int_t)time_ns));
    json_object_set_new(object, "status", json_string(inspect_status_name(status)));
    if (refusal != DGRAFT_ACCEPT) {
        return;
    }

    const struct dgraft_session_head head = inspect_session_of(record);
    if (head.session != 0) {
        json_object_set_new(object, "session", json_integer((json_int_t)head.session));
    }
    if (head.sequence != 0) {
        json_object_set_new(object, "sequence", json_integer((json_int_t)head.sequence));
    }
}

/* Prints the UTF-8 character that begins at `bytes`, and returns its length. */
static size_t print_character(FILE *stream, const uint8_t *bytes)
{
    const size_t length = bytes[0] >= 0xf0 ? 4 : bytes[0] >= 0xe0 ? 3 : bytes[0] >= 0xc0 ? 2 : 1;
    uint32_t code = length == 1 ? bytes[0] : bytes[0] & (0x7fu >> length);
    char escaped[24];

    for (size_t i = 1; i < length; i++) {
        code = code << 6 | (bytes[i] & 0x3fu);
    }

    if (cli_escape(bytes, length, escaped, sizeof escaped)[0] != '\\') {
        (void)fputs(escaped, stream);
    } else if (code < 0x10000) {
        (void)fprintf(stream, "\\u%04x", code);
    } else {
        (void)fprintf(stream, "\\u%04x\\u%04x", 0xd800 | (code - 0x10000) >> 10, 0xdc00 | (code & 0x3ff));
    }
    return length;
}

/* Jansson passes whole characters, and has escaped those below the space. */
static int print_piece(const char *piece, size_t size, void *context)
{
    const uint8_t *bytes = (const uint8_t *)piece;
    for (size_t at = 0; at < size;) {
        size_t end = at;
        while (end < size && bytes[end] < 0x7f) {
            end++;
        }
        (void)fwrite_unlocked(bytes + at, 1, end - at, context);
        at = end < size ? end + print_character(context, bytes + end) : end;
    }
    return 0;
}

void inspect_object_print(FILE *stream, json_t *object)
{
    (void)json_dump_callback(object, print_piece, stream, JSON_COMPACT);
    (void)fputc('\n', stream);
    json_decref(object);
}
