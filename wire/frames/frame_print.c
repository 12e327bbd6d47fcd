/* Prints a frame as one line of text, with the table of messages. */
#include "frame_table.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* A text that keeps counting when its buffer is full, as snprintf does. */
struct line {
    char *text;
    size_t capacity;
    int length;
};

__attribute__((format(printf, 2, 3))) static void add(struct line *line, const char *format, ...)
{
    va_list arguments;
    const size_t used = dgraft_min_size((size_t)line->length, line->capacity);
    va_start(arguments, format);
    const int more = vsnprintf(line->capacity > 0 ? line->text + used : NULL, line->capacity - used, format, arguments);
    va_end(arguments);
    line->length += more > 0 ? more : 0;
}

static void add_set(struct line *line, dgraft_node_set set)
{
    const char *separator = "";
    if (set == 0) {
        add(line, "anyone");
    }
    for (; set != 0; set &= set - 1) {
        add(line, "%s%" PRIu32, separator, dgraft_node_set_first(set));
        separator = ",";
    }
}

int dgraft_frame_print(const struct dgraft_frame *frame, char *text, size_t text_bytes)
{
    const struct dgraft_frame_header *header = &frame->header;
    const struct dgraft_frame_layout *layout = dgraft_frame_layout(header->type);
    struct line line = {.text = text, .capacity = text_bytes};
    if (layout == NULL) {
        add(&line, "unknown type %u", (unsigned)header->type);
        return line.length;
    }

    struct dgraft_frame copy = *frame; /* it is only read */
    const void *part = dgraft_frame_part(&copy, header->type);
    add(&line, "%s from=%" PRIu32 " to=", layout->name, header->from);
    add_set(&line, header->to);
    add(&line,
        " cluster=%016" PRIx64 " group=%" PRIu32 " store=%016" PRIx64 " generation=%" PRIu32 " frame_term=%" PRIu64,
        header->cluster, header->group, header->store, header->generation, header->term);
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct dgraft_frame_field *field = &layout->fields[i];
        if (field->name != NULL) {
            add(&line, " %s=%" PRIu64, field->name, dgraft_frame_field_get(field, part));
        }
    }

    add(&line, " bytes=%zu", frame->frame_bytes);
    return line.length;
}
