/* How a process that is no member follows a cluster. It asks the leader for what comes after its *cursor*, and the
 * leader keeps nothing but the open request. Little-endian.
 *
 *   request   fingerprint u64 (0: any), after u64 (FEED_NOW: only the present cursor), the kind's fields
 *   answer    fingerprint u64, through u64, newest u64, then the page
 *
 * `through` is the next cursor, and `newest` the last entry that the leader has applied. FEED_NOW is a linearizable
 * read. Any other request waits until something follows its cursor. Refusals are those of caller_protocol.h: NOT_YET
 * while nothing does, QUEUED while it waits for its turn, and GAP if the leader cannot continue from the cursor, or a
 * read confirms that the cursor is beyond its log.
 *
 * LOG adds time u64, offset u32 and size u32 to the request. Its page has up to `size` bytes of whole records, as they
 * are stored. A larger record comes in parts: `through` stays until the last one, and `offset` counts the bytes before
 * each. An entry `after` whose log time is not `time` (0: any) is a gap: if an only voter's directory is set back,
 * other entries get the same indexes and terms. The page for FEED_NOW is a struct feed_present. It has `earliest` only
 * if `offset` is FEED_WITH_EARLIEST, and never from 0.10.0.
 *
 * EVENTS adds due u64, program u32 (as in caller_protocol.h), 0 u32, and a prefix. Its page has the events of whole
 * commands whose topics begin with the prefix. It may be empty: once the entry `due` (0: none) is applied, and if the
 * cursor has grown old. The answer to FEED_NOW has no page, and names the leader's program in its `index`.
 *
 *   event     index u64, log time u64, topic size u16, kind u16, size u32, topic, data, zeros to a multiple of 8 */
#ifndef DGRAFT_NODE_FEED_PROTOCOL_H
#define DGRAFT_NODE_FEED_PROTOCOL_H

#include "caller_protocol.h"

#include <dgraft/feed.h>
#include <dgraft/program.h>
#include <dgraft/stored_state.h>

#define FEED_NOW           UINT64_MAX
#define FEED_WITH_EARLIEST 1u

#define FEED_REQUEST_BYTES     32u /* before the prefix */
#define FEED_ANSWER_BYTES      24u /* before the page */
#define FEED_PRESENT_BYTES     192u
#define FEED_EARLIEST_BYTES    24u /* the last ones of those */
#define FEED_PAGE_BYTES_MIN    4096u
#define FEED_PAGE_BYTES_MAX    (1024u * 1024)
#define FEED_EVENT_HEAD_BYTES  24u
#define FEED_EVENTS_PAGE_BYTES ((size_t)256 * 1024) /* unless it has only one command */

#define FEED_SET_BACK_TEXT "the cluster no longer has that entry, as after a copy of a directory was put back"

struct feed_request {
    uint64_t fingerprint;
    dgraft_index after;

    uint64_t time_ns; /* these three are of LOG */
    uint32_t offset;
    uint32_t size;

    dgraft_index due; /* the others are of EVENTS */
    uint32_t program;
    uint32_t prefix_bytes;
    const uint8_t *prefix;
};

/* What an archive needs to begin after an entry. */
struct feed_present {
    dgraft_term term;
    uint64_t log_time_ns;
    uint64_t quiet_until_ns; /* the log's present time if the leader has no later entry; otherwise 0 */
    /* The cluster's number and name, and a node id that no member has. The disk id is 0. */
    struct dgraft_identity identity;
    char program[DGRAFT_PROGRAM_NAME_BYTES];
    struct dgraft_log_point earliest; /* the oldest known entry that the cluster has made itself; all zero: none */
};

/* `kind` is FEED_LOG or FEED_EVENTS. The encoder writes FEED_REQUEST_BYTES and the prefix. The decoders return false if
 * the bytes are malformed. */
void dgraft_feed_request_encode(uint32_t kind, const struct feed_request *request, uint8_t *out);
bool dgraft_feed_request_decode(uint32_t kind, const uint8_t *bytes, size_t size, struct feed_request *out);
void dgraft_feed_present_encode(const struct feed_present *present, uint8_t out[FEED_PRESENT_BYTES]);
bool dgraft_feed_present_decode(const uint8_t *bytes, size_t size, struct feed_present *out);

/* Returns the size of an event whose topic and data have so many bytes together. */
static inline size_t feed_padded_bytes(size_t content_bytes)
{
    return (FEED_EVENT_HEAD_BYTES + content_bytes + 7) / 8 * 8;
}

static inline dgraft_index feed_event_index(const uint8_t *event)
{
    return dgraft_get_u64(event);
}

static inline uint32_t feed_event_topic_bytes(const uint8_t *event)
{
    return dgraft_get_u16(event + 16);
}

/* Only for an event whose sizes were checked. */
static inline size_t feed_event_bytes(const uint8_t *event)
{
    return feed_padded_bytes((size_t)feed_event_topic_bytes(event) + dgraft_get_u32(event + 20));
}

static inline void feed_event_encode(const struct dgraft_feed_event *event, uint8_t *out)
{
    dgraft_put_u64(out + feed_padded_bytes(event->topic_size + event->size) - 8, 0);
    dgraft_put_u64(out, event->index);
    dgraft_put_u64(out + 8, event->time_ns);
    dgraft_put_u16(out + 16, (uint16_t)event->topic_size);
    dgraft_put_u16(out + 18, (uint16_t)event->kind);
    dgraft_put_u32(out + 20, (uint32_t)event->size);
    memcpy(out + FEED_EVENT_HEAD_BYTES, event->topic, event->topic_size);
    memcpy(out + FEED_EVENT_HEAD_BYTES + event->topic_size, event->data, event->size);
}

/* Returns the event's size, and views of `bytes` in *out; 0 if it is malformed. */
size_t dgraft_feed_event_decode(const uint8_t *bytes, size_t size, struct dgraft_feed_event *out);

#endif
