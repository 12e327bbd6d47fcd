/* Prints entries and messages for `raftctl log` (log_print.h). */
#include "log_print.h"

#include "json_output.h"

#include <cli_escape.h>
#include <cli_rfc3339.h>
#include <inspect_hint.h>
#include <inspect_object.h>
#include <inspect_payload.h>
#include <inspect_view.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

enum { PATH_BYTES = 4096, TERMINAL_BYTES_MAX = 1000 };

void log_print_heading(const struct log_options *options)
{
    (void)fprintf(options->stream, "%8s  %-27s %5s  %-10s %8s  %-11s  %s\n", "index", "time", "term", "kind", "session",
                  "status", "content");
}

/* Returns the entry as text, which the caller frees; NULL if there is no memory. */
static char *describe(const struct log_line *line)
{
    const struct dgraft_record *record = line->entry.record;
    const size_t size = line->decoded != NULL ? 4 * line->decoded_bytes + 8 : inspect_hint_bytes(record);
    char *text = malloc(size);
    if (text == NULL) {
        return NULL;
    }
    if (line->decoded != NULL) {
        return cli_escape(line->decoded, line->decoded_bytes, text, size);
    }
    return (log_entry_has_key(&line->entry) ? inspect_hint : inspect_hint_foreign)(record, DGRAFT_ACCEPT, text, size);
}

static bool print_text(const struct log_options *options, const char *path, const struct log_line *line)
{
    const struct dgraft_record *record = line->entry.record;
    char time[CLI_RFC3339_BYTES];
    char session[24] = "-";
    char *text = describe(line);
    if (text == NULL) {
        return false;
    }
    if (record->payload != NULL && inspect_session_of(record).session != 0) {
        (void)snprintf(session, sizeof session, "%" PRIu64, inspect_session_of(record).session);
    }
    if (options->with_path) {
        char escaped[PATH_BYTES];
        (void)fprintf(options->stream, "%s: ", cli_escape_text(path, escaped, sizeof escaped));
    }
    (void)fprintf(options->stream, "%8" PRIu64 "  %-27s %5" PRIu64 "  %-10s %8s  ", record->entry.index,
                  cli_rfc3339(record->log_time_ns, time), record->entry.term, inspect_kind_name(record->entry.kind),
                  session);
    const bool shorten = options->terminal && line->entry.kind == LOG_KIND_COMMAND;
    inspect_text_finish(options->stream, line->status, text, shorten ? TERMINAL_BYTES_MAX : 0);
    free(text);
    return true;
}

static bool add_content(json_t *object, const struct log_line *line)
{
    const struct log_entry *entry = &line->entry;
    if (line->decoded != NULL) {
        output_set_bytes(object, "decoded", line->decoded, line->decoded_bytes);
    }
    if (log_entry_has_key(entry)) {
        inspect_payload_add_command(object, "operation", entry->record->tag, &entry->command);
        return true;
    }
    if (entry->kind == LOG_KIND_COMMAND) {
        output_set_bytes(object, "command", entry->bytes, entry->size);
        return true;
    }
    char *text = describe(line);
    const bool added = json_object_set_new(object, "text", text == NULL ? NULL : json_string(text)) == 0;
    output_set_bytes(object, "payload", entry->bytes, entry->size);
    free(text);
    return added;
}

static bool print_json(const struct log_options *options, const char *path, const struct log_line *line)
{
    const struct dgraft_record *record = line->entry.record;
    char escaped[PATH_BYTES];
    json_t *object = json_pack("{ss ss sI sI ss si sI}", "type", "entry", "path",
                               cli_escape_text(path, escaped, sizeof escaped), "index", (json_int_t)record->entry.index,
                               "term", (json_int_t)record->entry.term, "kind", inspect_kind_name(record->entry.kind),
                               "tag", (int)record->tag, "length", (json_int_t)record->entry.payload_bytes);
    if (object == NULL) {
        return false;
    }
    inspect_object_entry(object, record, record->payload != NULL ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_CHECKSUM,
                         line->status);
    const bool complete = record->payload == NULL || add_content(object, line);
    inspect_object_print(options->stream, object);
    return complete;
}

bool log_print_entry(const struct log_options *options, const char *path, const struct log_line *line)
{
    return options->json ? print_json(options, path, line) : print_text(options, path, line);
}

void log_print_message(const struct log_options *options, const char *path, const char *format, ...)
{
    char text[2 * DGRAFT_WHY_BYTES];
    char escaped_text[4 * sizeof text];
    char escaped_path[PATH_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)fflush(options->stream); /* the message belongs after the lines so far */
    (void)fprintf(options->messages, "raftctl log: %s%s%s\n", cli_escape_text(path, escaped_path, sizeof escaped_path),
                  path[0] == '\0' ? "" : ": ", cli_escape_text(text, escaped_text, sizeof escaped_text));
}

void log_print_range(const struct log_options *options, const char *path, const char *type,
                     struct dgraft_inspect_stretch range, const char *text)
{
    char escaped[PATH_BYTES];
    log_print_message(options, path, "entries %" PRIu64 " to %" PRIu64 " %s", range.first, range.last, text);
    if (options->json) {
        inspect_object_print(options->stream, json_pack("{ss ss sI sI}", "type", type, "path",
                                                        cli_escape_text(path, escaped, sizeof escaped), "first",
                                                        (json_int_t)range.first, "last", (json_int_t)range.last));
    }
}
