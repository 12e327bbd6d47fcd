/* Describes a record's payload in a few words (inspect_hint.h). */
#include "inspect_hint.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/common/kv/kv_command.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"
#include "wire/posix/time_units.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define WORD_BYTES 4u
#define SIZE_BYTES sizeof " (1048576 bytes)"

const char *inspect_kind_name(enum dgraft_entry_kind kind)
{
    switch (kind) {
    case DGRAFT_ENTRY_COMMAND:
        return "COMMAND";
    case DGRAFT_ENTRY_NOOP:
        return "NOOP";
    case DGRAFT_ENTRY_MEMBERSHIP:
        return "MEMBERSHIP";
    case DGRAFT_ENTRY_SESSION:
        return "SESSION";
    }
    return "?";
}

struct dgraft_session_head inspect_session_of(const struct dgraft_record *record)
{
    struct dgraft_session_head head;
    struct dgraft_session_entry entry;
    const size_t size = record->entry.payload_bytes;
    if (inspect_head_bytes(record) != 0 && dgraft_session_head_decode(record->payload, size, &head) == DGRAFT_ACCEPT) {
        return head;
    }
    if (record->entry.kind == DGRAFT_ENTRY_SESSION &&
        dgraft_session_entry_decode(record->payload, size, &entry) == DGRAFT_ACCEPT) {
        return (struct dgraft_session_head){entry.act == DGRAFT_SESSION_OPEN ? record->entry.index : entry.session, 0};
    }
    return (struct dgraft_session_head){0, 0};
}

/* Returns whether escaped bytes read better than hexadecimal digits: few needed escaping, or they contain a word. */
static bool reads_as_text(const uint8_t *bytes, size_t size, const char *escaped)
{
    size_t run = 0;
    size_t escapes = 0;
    for (size_t i = 0; i < size && run < WORD_BYTES; i++) {
        run = bytes[i] >= ' ' && bytes[i] <= '~' ? run + 1 : 0;
    }
    for (const char *at = strchr(escaped, '\\'); at != NULL && at[1] != '\0'; at = strchr(at + 2, '\\')) {
        escapes += at[1] == 'x' ? 1 : 0;
    }
    return run == WORD_BYTES || escapes * 4 <= size;
}

static void hint_bytes(const uint8_t *bytes, size_t size, char *text, size_t text_bytes)
{
    static const char digits[] = "0123456789abcdef";
    const size_t fitting = (text_bytes - 4) / 4;
    size_t shown = dgraft_min_size(size, fitting);
    if (reads_as_text(bytes, shown, cli_escape(bytes, shown, text, text_bytes))) {
        if (shown < size) {
            (void)cli_escape(bytes, size, text, text_bytes);
        }
        return;
    }

    for (size_t i = 0; i < shown; i++) {
        text[3 * i] = digits[bytes[i] >> 4];
        text[3 * i + 1] = digits[bytes[i] & 15];
        text[3 * i + 2] = ' ';
    }
    (void)snprintf(text + 3 * shown, 4, "%s", shown < size ? "..." : "");
}

void inspect_hint_members(const struct dgraft_members *members, char *text, size_t text_bytes)
{
    size_t used = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < members->count && used + 1 < text_bytes; i++) {
        const struct dgraft_member *member = &members->items[i];
        char address[DGRAFT_ADDRESS_TEXT_BYTES + 8];
        const char *suffix = (member->roles & DGRAFT_MEMBER_LEARNER) != 0    ? "/learner"
                             : (member->roles & DGRAFT_MEMBER_OUTGOING) == 0 ? ""
                             : (member->roles & DGRAFT_MEMBER_VOTER) != 0    ? "/staying"
                                                                             : "/outgoing";
        int length = snprintf(text + used, text_bytes - used, "%s%u=%s%s", i == 0 ? "" : ", ", member->id,
                              cli_escape_text(member->address, address, sizeof(address)), suffix);
        used += length < 0 ? 0 : (size_t)length;
    }

    if (used >= text_bytes) {
        memcpy(text + text_bytes - 4, "...", 4);
    }
}

/* The log does not say whether a condition held, so its words come first, where they are never truncated. */
static const char *command_verb(uint16_t tag)
{
    switch (tag) {
    case KV_PUT:
        return "PUT ";
    case KV_PUT_IF_ABSENT:
        return "IF ABSENT: put ";
    case KV_PUT_IF_VALUE:
        return "IF EQUAL: put ";
    case KV_DELETE_IF_VALUE:
        return "IF EQUAL: delete ";
    default:
        return "DELETE ";
    }
}

static void hint_command(const struct kv_command *command, uint16_t tag, char *text, size_t text_bytes)
{
    const size_t verb = (size_t)snprintf(text, text_bytes, "%s", command_verb(tag));
    const size_t used =
        verb + strlen(cli_escape(command->key, command->key_bytes, text + verb, text_bytes - verb - SIZE_BYTES));
    if (kv_kind_puts(tag)) {
        (void)snprintf(text + used, text_bytes - used, " (%u byte%s)", command->value_bytes,
                       plural_s(command->value_bytes));
    }
}

static void hint_session(const struct dgraft_session_entry *entry, char *text, size_t text_bytes)
{
    switch (entry->act) {
    case DGRAFT_SESSION_OPEN:
        (void)snprintf(text, text_bytes, "OPEN, for %" PRIu64 " s unused", entry->timeout_ns / NS_PER_S);
        break;
    case DGRAFT_SESSION_CLOSE:
        (void)snprintf(text, text_bytes, "CLOSE %" PRIu64, entry->session);
        break;
    case DGRAFT_SESSION_UPGRADE:
        (void)snprintf(text, text_bytes, "UPGRADE to version %" PRIu32, entry->version);
        break;
    }
}

char *inspect_hint_foreign(const struct dgraft_record *record, enum dgraft_refusal refusal, char *text,
                           size_t text_bytes)
{
    const uint8_t *payload = record->payload;
    size_t size = record->entry.payload_bytes;
    struct dgraft_members members;
    struct dgraft_session_entry session;

    text[0] = '\0';
    if (refusal != DGRAFT_ACCEPT || payload == NULL || size == 0) {
        return text;
    }
    if (record->entry.kind == DGRAFT_ENTRY_MEMBERSHIP &&
        dgraft_membership_decode(payload, size, &members) == DGRAFT_ACCEPT) {
        inspect_hint_members(&members, text, text_bytes);
    } else if (record->entry.kind == DGRAFT_ENTRY_SESSION &&
               dgraft_session_entry_decode(payload, size, &session) == DGRAFT_ACCEPT) {
        hint_session(&session, text, text_bytes);
    } else {
        hint_bytes(payload + inspect_head_bytes(record), size - inspect_head_bytes(record), text, text_bytes);
    }
    return text;
}

char *inspect_hint(const struct dgraft_record *record, enum dgraft_refusal refusal, char *text, size_t text_bytes)
{
    struct kv_command command;
    if (refusal != DGRAFT_ACCEPT || record->payload == NULL || record->entry.kind != DGRAFT_ENTRY_COMMAND ||
        kv_entry_parse(record->tag, record->payload, record->entry.payload_bytes, &command) != NULL) {
        return inspect_hint_foreign(record, refusal, text, text_bytes);
    }
    hint_command(&command, record->tag, text, text_bytes);
    return text;
}
