/* The body of a message as an array of numbers, defined by the table in wire/frames/messages.def. It is for code that stores
 * messages in its own format, such as the flight recorder. A new type of message works here as soon as the table has
 * it.
 *
 * The array does not contain the header (type, from, term, store, generation), nor the descriptors of an APPEND's
 * entries. */
#ifndef DGRAFT_MESSAGE_FIELDS_H
#define DGRAFT_MESSAGE_FIELDS_H

#include <dgraft/message.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_MESSAGE_FIELDS_MAX 16u

/* Writes the body's numbers in the table's order. Returns their count; 0 if the type is not a peer's. */
uint32_t dgraft_message_fields_get(const struct dgraft_message *message, uint64_t values[DGRAFT_MESSAGE_FIELDS_MAX]);

/* Returns how many numbers the body of a type has; UINT32_MAX if the type is not a peer's. */
uint32_t dgraft_message_fields_count(uint32_t type);

/* Fills in a body; message->type must be a peer's. Returns false if a value is outside of the table's bounds: the body
 * is then undefined. */
bool dgraft_message_fields_set(struct dgraft_message *message, const uint64_t *values);

/* Returns the name of a field of the body, as in docs/wire-format.md; NULL if there is no such field. */
const char *dgraft_message_field_name(uint32_t type, uint32_t field);

#ifdef __cplusplus
}
#endif
#endif
