/* Selects the entries that `raftctl log` shows or counts. */
#ifndef LOG_FILTER_H
#define LOG_FILTER_H

#include "tools/common/kv/kv_command.h"
#include "tools/raftctl/inspect/inspect_hint.h"

#include <dgraft/record.h>
#include <string.h>

/* The kinds of entries, with raftd's commands apart. */
enum log_kind {
    LOG_KIND_COMMAND,
    LOG_KIND_PUT,
    LOG_KIND_DELETE,
    LOG_KIND_NOOP,
    LOG_KIND_MEMBERSHIP,
    LOG_KIND_SESSION,
    LOG_KIND_PUT_IF,
    LOG_KIND_DELETE_IF
};
#define LOG_KINDS 8u

/* A bit for each of raftd's commands. */
#define LOG_KINDS_KEYED (1u << LOG_KIND_PUT | 1u << LOG_KIND_DELETE | 1u << LOG_KIND_PUT_IF | 1u << LOG_KIND_DELETE_IF)

/* Views of a record's contents. */
struct log_entry {
    const struct dgraft_record *record;
    enum log_kind kind;
    const uint8_t *bytes; /* the payload without the library's head; NULL if it cannot be read */
    size_t size;
    struct kv_command command; /* for raftd's commands */
};

struct log_filter {
    dgraft_index from;
    dgraft_index to;
    uint64_t since_ns;
    uint64_t until_ns;
    unsigned kinds; /* a bit for each log_kind; 0: all */
    bool has_tag;
    uint16_t tag;
    dgraft_index session; /* 0: any */
    const char *prefix;   /* NULL: any */
    size_t prefix_bytes;
    const char *key; /* NULL: any */
    size_t key_bytes;
    const char *text; /* NULL: any */
    size_t text_bytes;
};

#define LOG_FILTER_ALL ((struct log_filter){.from = 1, .to = UINT64_MAX, .until_ns = UINT64_MAX})

enum log_owner { LOG_OWNER_RAFTD = 0, LOG_OWNER_OTHER = 1 };

const char *log_kind_name(enum log_kind kind);

/* Parses names of kinds, separated by commas. "command" includes all of raftd's, "put" includes PUT-IF, and "delete" DELETE-IF. Returns 0 if a name is unknown. */
unsigned log_kinds_parse(const char *text);

/* These run for each entry of the log, where a call costs as much as their work. */
#define LOG_INLINE __attribute__((always_inline)) static inline

/* A command that is not raftd's has the kind COMMAND, whoever the owner is. */
LOG_INLINE void log_entry_view(const struct dgraft_record *record, enum log_owner owner, struct log_entry *entry)
{
    const enum dgraft_entry_kind kind = record->entry.kind;
    const bool readable = record->payload != NULL;
    entry->record = record;
    entry->bytes = readable ? record->payload + inspect_head_bytes(record) : NULL;
    entry->size = readable ? record->entry.payload_bytes - inspect_head_bytes(record) : 0;
    if (kind != DGRAFT_ENTRY_COMMAND) {
        entry->kind = kind == DGRAFT_ENTRY_NOOP      ? LOG_KIND_NOOP
                      : kind == DGRAFT_ENTRY_SESSION ? LOG_KIND_SESSION
                                                     : LOG_KIND_MEMBERSHIP;
    } else if (owner == LOG_OWNER_RAFTD && readable &&
               kv_entry_parse(record->tag, record->payload, record->entry.payload_bytes, &entry->command) == NULL) {
        entry->kind = record->tag == KV_PUT       ? LOG_KIND_PUT
                      : record->tag == KV_DELETE  ? LOG_KIND_DELETE
                      : kv_kind_puts(record->tag) ? LOG_KIND_PUT_IF
                                                  : LOG_KIND_DELETE_IF;
    } else {
        entry->kind = LOG_KIND_COMMAND;
    }
}

LOG_INLINE bool log_entry_has_key(const struct log_entry *entry)
{
    return (LOG_KINDS_KEYED >> entry->kind & 1) != 0;
}

LOG_INLINE bool log_entry_has_condition(const struct log_entry *entry)
{
    return entry->kind == LOG_KIND_PUT_IF || entry->kind == LOG_KIND_DELETE_IF;
}

/* Checks the payload's own checksum, which the passes skip in an intact batch. */
LOG_INLINE bool log_entry_is_intact(const struct log_entry *entry)
{
    const struct dgraft_record *record = entry->record;
    return entry->bytes != NULL &&
           dgraft_crc32c(0, record->payload, record->entry.payload_bytes) == record->entry.checksum;
}

LOG_INLINE bool log_filter_selects_key(const struct log_filter *filter, const uint8_t *key, size_t size)
{
    return (filter->key == NULL || (size == filter->key_bytes && memcmp(key, filter->key, size) == 0)) &&
           (filter->prefix == NULL ||
            (size >= filter->prefix_bytes && memcmp(key, filter->prefix, filter->prefix_bytes) == 0));
}

/* Another program's commands have no keys, so their beginning counts. */
LOG_INLINE bool log_entry_has_prefix(const struct log_filter *filter, const struct log_entry *entry)
{
    const bool keyed = log_entry_has_key(entry);
    const uint8_t *bytes = keyed ? entry->command.key : entry->bytes;
    const size_t size = keyed ? entry->command.key_bytes : entry->size;
    return entry->record->entry.kind == DGRAFT_ENTRY_COMMAND && bytes != NULL && size >= filter->prefix_bytes &&
           (filter->prefix_bytes == 0 ||
            (bytes[0] == (uint8_t)filter->prefix[0] && memcmp(bytes, filter->prefix, filter->prefix_bytes) == 0));
}

/* Checks everything but the text. An entry that cannot be read has no key and no session. */
LOG_INLINE bool log_filter_selects(const struct log_filter *filter, const struct log_entry *entry)
{
    const struct dgraft_record *record = entry->record;
    return record->entry.index >= filter->from && record->entry.index <= filter->to &&
           record->log_time_ns >= filter->since_ns && record->log_time_ns <= filter->until_ns &&
           (filter->kinds == 0 || (filter->kinds >> entry->kind & 1) != 0) &&
           (!filter->has_tag || record->tag == filter->tag) &&
           (filter->prefix == NULL || log_entry_has_prefix(filter, entry)) &&
           (filter->key == NULL || (log_entry_has_key(entry) &&
                                    log_filter_selects_key(filter, entry->command.key, entry->command.key_bytes))) &&
           (filter->session == 0 || (entry->bytes != NULL && inspect_session_of(record).session == filter->session));
}

/* Returns whether bytes contain the filter's text. */
bool log_filter_finds(const struct log_filter *filter, const uint8_t *bytes, size_t size);

#endif
