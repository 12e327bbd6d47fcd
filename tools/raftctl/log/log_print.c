/* Prints entries and messages for `raftctl log` (log_print.h). */
#include "log_print.h"

#include "tools/common/cli/cli_column.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/raftctl/common/json_output.h"
#include "tools/raftctl/inspect/inspect_hint.h"
#include "tools/raftctl/inspect/inspect_object.h"
#include "tools/raftctl/inspect/inspect_payload.h"

#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>

enum { COLUMNS_BYTES = 160, TERMINAL_BYTES_MAX = 1000 };

/* A session's id is an index. */
static int index_width(const struct log_line *line)
{
    return cli_column_width(8, line->entry.record->entry.index);
}

void log_print_heading(const struct log_options *options, const struct log_line *first)
{
    (void)fprintf(options->stream, "%*s  %-27s %*s  %-10s %*s  %-11s  %s\n", index_width(first), "index", "time",
                  cli_column_width(5, first->entry.record->entry.term), "term", "kind", index_width(first), "session",
                  "status", "content");
}

static const char *condition_name(enum log_condition condition)
{
    return condition == LOG_CONDITION_HELD ? "held" : condition == LOG_CONDITION_FAILED ? "failed" : "unknown";
}

const char *log_line_status(const struct log_line *line)
{
    const bool applied = line->status == INSPECT_STATUS_OK || line->status == INSPECT_STATUS_UNVERIFIED;
    const bool held = line->condition == LOG_CONDITION_NONE || line->condition == LOG_CONDITION_HELD;
    return applied && !held ? condition_name(line->condition) : inspect_status_name(line->status);
}

char *log_line_content(const struct log_line *line)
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

char *log_line_text(const struct log_line *line, size_t content_bytes_max)
{
    const struct dgraft_record *record = line->entry.record;
    char time[CLI_RFC3339_BYTES];
    char session[24] = "-";
    char *content = log_line_content(line);
    if (content == NULL) {
        return NULL;
    }
    if (record->payload != NULL && inspect_session_of(record).session != 0) {
        (void)snprintf(session, sizeof session, "%" PRIu64, inspect_session_of(record).session);
    }

    const size_t size = strlen(content);
    size_t shown = content_bytes_max != 0 && size > content_bytes_max ? content_bytes_max : size;
    while (shown > 0 && (content[shown] & 0xc0) == 0x80) { /* within a character */
        shown--;
    }

    char *text = malloc(COLUMNS_BYTES + shown);
    if (text != NULL) {
        (void)snprintf(text, COLUMNS_BYTES + shown, "%8" PRIu64 "  %-27s %5" PRIu64 "  %-10s %*s  %-*s%.*s%s",
                       record->entry.index, cli_rfc3339(record->log_time_ns, time), record->entry.term,
                       inspect_kind_name(record->entry.kind), index_width(line), session, size == 0 ? 0 : 13,
                       log_line_status(line), (int)shown, content, shown < size ? "..." : "");
    }

    free(content);
    return text;
}

static bool print_text(const struct log_options *options, const char *path, const struct log_line *line)
{
    const bool shorten = options->terminal && line->entry.kind == LOG_KIND_COMMAND;
    char *text = log_line_text(line, shorten ? TERMINAL_BYTES_MAX : 0);
    if (text == NULL) {
        return false;
    }
    if (options->with_path) {
        char escaped[PATH_MAX];
        (void)fprintf(options->stream, "%s: ", cli_escape_text(path, escaped, sizeof escaped));
    }

    (void)fprintf(options->stream, "%s\n", text);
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

    char *text = log_line_content(line);
    const bool added = json_object_set_new(object, "text", text == NULL ? NULL : json_string(text)) == 0;
    output_set_bytes(object, "payload", entry->bytes, entry->size);
    free(text);
    return added;
}

json_t *log_line_object(const struct log_line *line, const char *type, const char *path)
{
    const struct dgraft_record *record = line->entry.record;
    json_t *object =
        output_object_with(type, path,
                           json_pack("{sI sI ss si sI}", "index", (json_int_t)record->entry.index, "term",
                                     (json_int_t)record->entry.term, "kind", inspect_kind_name(record->entry.kind),
                                     "tag", (int)record->tag, "length", (json_int_t)record->entry.payload_bytes));
    if (object == NULL) {
        return NULL;
    }

    inspect_object_entry(object, record, record->payload != NULL ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_CHECKSUM,
                         line->status);
    if ((record->payload != NULL && !add_content(object, line)) ||
        (line->condition != LOG_CONDITION_NONE &&
         (json_object_set_new(object, "status", json_string(log_line_status(line))) != 0 ||
          json_object_set_new(object, "condition", json_string(condition_name(line->condition))) != 0))) {
        json_decref(object);
        return NULL;
    }
    return object;
}

static bool print_json(const struct log_options *options, const char *path, const struct log_line *line)
{
    json_t *object = log_line_object(line, "entry", path);
    if (object == NULL) {
        return false;
    }
    inspect_object_print(options->stream, object);
    return true;
}

bool log_print_entry(const struct log_options *options, const char *path, const struct log_line *line)
{
    return options->json ? print_json(options, path, line) : print_text(options, path, line);
}

void log_print_message(const struct log_options *options, const char *path, const char *format, ...)
{
    char text[2 * DGRAFT_WHY_BYTES];
    char escaped_text[4 * sizeof text];
    char escaped_path[PATH_MAX];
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
    log_print_message(options, path, "entries %" PRIu64 " to %" PRIu64 " %s", range.first, range.last, text);
    if (options->json && options->mode != LOG_MODE_STATS) {
        inspect_object_print(options->stream, output_object_with(type, path,
                                                                 json_pack("{sI sI}", "first", (json_int_t)range.first,
                                                                           "last", (json_int_t)range.last)));
    }
}
