/* Describes a record's payload in a few printable words. */
#ifndef INSPECT_HINT_H
#define INSPECT_HINT_H

#include <dgraft/membership.h>
#include <dgraft/record.h>

#include <stddef.h>

/* Writes the description to `text` and returns it: "PUT key (N bytes)" and "DELETE key" for raftd's commands, the
 * members of a MEMBERSHIP, and otherwise the first bytes, as text if possible or as hexadecimal digits; "" if there is
 * no payload, or its checksum is wrong. text_bytes is at least 64. */
char *inspect_hint(const struct dgraft_record *record, enum dgraft_refusal refusal, char *text, size_t text_bytes);

/* The same for a log of another program, whose commands are only bytes. */
char *inspect_hint_foreign(const struct dgraft_record *record, enum dgraft_refusal refusal, char *text,
                           size_t text_bytes);

/* Writes "1=HOST:PORT, 2=HOST:PORT/learner", as far as there is room. */
void inspect_hint_members(const struct dgraft_members *members, char *text, size_t text_bytes);

/* Returns the kind's name, such as "COMMAND"; "?" for an unknown number. */
const char *inspect_kind_name(enum dgraft_entry_kind kind);

#endif
