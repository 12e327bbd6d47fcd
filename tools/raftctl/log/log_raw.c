/* Chooses and writes the entry for --raw (log_raw.h). */
#include "log_raw.h"

#include <inttypes.h>
#include <stdlib.h>

bool log_raw_add(struct log_raw *chosen, const struct log_line *line)
{
    const struct log_entry *entry = &line->entry;
    const bool superseded = line->status == INSPECT_STATUS_REPLACED || line->status == INSPECT_STATUS_DAMAGED;
    const bool is_copy = chosen->matches != 0 && entry->record->entry.index == chosen->index &&
                         entry->record->entry.term == chosen->term; /* from a repair */
    if (entry->bytes == NULL || is_copy) {
        return true;
    }

    *(superseded ? &chosen->replaced : &chosen->matches) += 1;
    if (chosen->matches > (superseded ? 0 : 1)) {
        return true;
    }

    free(chosen->bytes);
    chosen->index = entry->record->entry.index;
    chosen->term = entry->record->entry.term;
    chosen->status = line->status;
    chosen->status_name = log_line_status(line);
    chosen->condition = line->condition;
    const bool has_value = entry->kind == LOG_KIND_PUT || entry->kind == LOG_KIND_PUT_IF;
    chosen->size = has_value ? entry->command.value_bytes : entry->size;
    chosen->bytes = malloc(chosen->size + 1);
    if (chosen->bytes != NULL) {
        memcpy(chosen->bytes, has_value ? entry->command.value : entry->bytes, chosen->size);
    }
    return chosen->bytes != NULL;
}

bool log_raw_write(const struct log_raw *chosen, const struct log_options *options, const char *path)
{
    const uint64_t count = chosen->matches != 0 ? chosen->matches : chosen->replaced;
    if (count != 1 || chosen->bytes == NULL) {
        log_print_message(options, path,
                          "--raw writes one entry, but %" PRIu64 " readable entries match; choose one with --index",
                          count);
        return false;
    }

    (void)fwrite(chosen->bytes, 1, chosen->size, options->stream);
    const char *doubt = chosen->condition == LOG_CONDITION_FAILED ? "; its condition did not hold"
                        : chosen->condition == LOG_CONDITION_UNKNOWN
                            ? "; these files do not show whether its condition held"
                            : NULL;
    if (chosen->status != INSPECT_STATUS_OK || doubt != NULL) {
        log_print_message(options, path, "the status of entry %" PRIu64 " is \"%s\"%s", chosen->index,
                          chosen->status_name, doubt != NULL ? doubt : "");
    }

    /* A script must not take the bytes for those of a write that took effect. */
    return doubt == NULL && (chosen->status == INSPECT_STATUS_OK || chosen->status == INSPECT_STATUS_UNCOMMITTED ||
                             chosen->status == INSPECT_STATUS_UNVERIFIED);
}
