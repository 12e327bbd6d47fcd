/* The body of a message as an array of numbers, defined by the table in wire/frames/messages.def. It is for code that
 * stores messages in its own format, such as the flight recorder. A new type of message works here as soon as the table
 * has it.
 *
 * The array does not contain the header (type, from, term, store, generation), nor the descriptors of the entries
 * of an APPEND or FETCH_ANSWER. */
#ifndef DGRAFT_MESSAGE_FIELDS_H
#define DGRAFT_MESSAGE_FIELDS_H

#include <dgraft/message.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Space for the fields of any message's body. */
#define DGRAFT_MESSAGE_FIELDS_MAX 16u

/* Writes the fields of a message's body to `values`, in wire order. Returns their count; 0 if the message's type is not
 * one of enum dgraft_message_type. */
uint32_t dgraft_message_fields_get(const struct dgraft_message *message, uint64_t values[DGRAFT_MESSAGE_FIELDS_MAX]);

/* Returns how many fields the body of this message type has; UINT32_MAX if it is not one of enum
 * dgraft_message_type. */
uint32_t dgraft_message_fields_count(uint32_t type);

/* Fills in the body that belongs to message->type from `values`, in wire order. Returns false if the type is not one of
 * enum dgraft_message_type, or if a value is outside of its field's bounds; the body is then undefined. */
bool dgraft_message_fields_set(struct dgraft_message *message, const uint64_t *values);

/* Returns the name of a field of this message type's body, as in docs/wire-format.md; NULL if there is no such field.
 * Fields are numbered from 0, in wire order. */
const char *dgraft_message_field_name(uint32_t type, uint32_t field);

#ifdef __cplusplus
}
#endif
#endif
