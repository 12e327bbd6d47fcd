/* The contents of messages.def as tables, which the codec and the printer use. Private to wire. */
#ifndef DGRAFT_FRAME_TABLE_H
#define DGRAFT_FRAME_TABLE_H

#include <dgraft/frame.h>

/* Offsets of the header's fields. */
enum {
    DGRAFT_AT_MAGIC = 0,
    DGRAFT_AT_LENGTH = 4,
    DGRAFT_AT_DIGEST = 8,
    DGRAFT_AT_VERSION = 16,
    DGRAFT_AT_FLAGS = 17,
    DGRAFT_AT_TYPE = 18,
    DGRAFT_AT_FROM = 20,
    DGRAFT_AT_CLUSTER = 24,
    DGRAFT_AT_GROUP = 32,
    DGRAFT_AT_GENERATION = 36,
    DGRAFT_AT_TO = 40,
    DGRAFT_AT_DISK_ID = 48,
    DGRAFT_AT_TERM = 56
};

/* A number in a body. name NULL: bytes that are always zero. */
struct dgraft_frame_field {
    const char *name;
    uint8_t bytes;        /* on the wire: 4 or 8 */
    uint8_t member_bytes; /* in the struct: 1, 4 or 8 */
    uint16_t offset;      /* in the struct */
    uint64_t least;
    uint64_t most;
};

struct dgraft_frame_layout {
    const char *name;
    const struct dgraft_frame_field *fields;
    uint32_t field_count;
    uint32_t body_bytes;
};

/* Returns the layout of a type; NULL if it is unknown. */
const struct dgraft_frame_layout *dgraft_frame_layout(uint16_t type);

/* Returns whether the type is a client's request or the answer to one. */
static inline bool dgraft_frame_is_client(uint16_t type)
{
    return type >= DGRAFT_FRAME_CLIENT_REQUEST;
}

/* Returns whether the type is one of enum dgraft_message_type. */
static inline bool dgraft_frame_is_message(uint16_t type)
{
    return type < DGRAFT_FRAME_FORWARD && type != DGRAFT_FRAME_ABOUT;
}

/* Returns the struct in a decoded frame that holds the fields of its type. */
static inline void *dgraft_frame_part(struct dgraft_frame *frame, uint16_t type)
{
    switch (type) {
    case DGRAFT_FRAME_CLIENT_REQUEST:
        return &frame->request;
    case DGRAFT_FRAME_CLIENT_ANSWER:
        return &frame->answer;
    case DGRAFT_FRAME_ABOUT:
        return &frame->about;
    case DGRAFT_FRAME_FORWARD:
    case DGRAFT_FRAME_FORWARD_ACK:
        return &frame->forward;
    case DGRAFT_FRAME_REPORT:
        return &frame->report;
    case DGRAFT_FRAME_EXTRAS:
        return &frame->extras;
    case DGRAFT_FRAME_CONSENT:
        return &frame->consent;
    default:
        return &frame->message;
    }
}

/* Read and write a field's member of that struct. */
uint64_t dgraft_frame_field_get(const struct dgraft_frame_field *field, const void *part);
void dgraft_frame_field_set(const struct dgraft_frame_field *field, uint64_t value, void *part);

#endif
