/* How a process that is no member follows a cluster. It asks the leader for what comes after its *cursor*, and the
 * leader keeps nothing but the open request. Little-endian.
 *
 *   request   fingerprint u64 (0: any), after u64 (FEED_NOW: only the present cursor), time u64, the kind's fields
 *   answer    fingerprint u64, through u64, newest u64, then the page
 *
 * `through` is the next cursor, and `newest` the last entry that the leader has applied. FEED_NOW is a linearizable
 * read. Any other request waits until something follows its cursor. Refusals are those of caller_protocol.h: NOT_YET
 * while it waits, and GAP if the leader cannot continue from the cursor. That includes an entry `after` whose log time is
 * not `time` (0: any): if an only voter's directory is set back, other entries get the same indexes and terms.
 *
 * LOG adds offset u32 and size u32 to the request. Its page has up to `size` bytes of whole records, as they are stored.
 * A larger record comes in parts: `through` stays until the last one, and `offset` counts the bytes before each. The
 * page for FEED_NOW is a struct feed_present. */
#ifndef DGRAFT_NODE_FEED_PROTOCOL_H
#define DGRAFT_NODE_FEED_PROTOCOL_H

#include "caller_protocol.h"

#include <dgraft/program.h>
#include <dgraft/storage.h>

#define FEED_NOW UINT64_MAX

#define FEED_LOG_REQUEST_BYTES 32u
#define FEED_ANSWER_BYTES      24u /* before the page */
#define FEED_PRESENT_BYTES     168u
#define FEED_PAGE_BYTES_MIN    4096u
#define FEED_PAGE_BYTES_MAX    (1024u * 1024)

#define FEED_SET_BACK_TEXT "the cluster no longer has that entry, as after a copy of a directory was put back"

struct feed_request {
    uint64_t fingerprint;
    dgraft_index after;
    uint64_t time_ns;
    uint32_t offset;
    uint32_t size;
};

/* What an archive needs to begin after an entry. */
struct feed_present {
    dgraft_term term;
    uint64_t log_time_ns;
    uint64_t quiet_until_ns; /* the log's present time if the leader has no later entry; otherwise 0 */
    /* The cluster's number and name, and a node id that no member has. The disk id is 0. */
    struct dgraft_identity identity;
    char program[DGRAFT_PROGRAM_NAME_BYTES];
};

/* The decoders return false if the bytes are malformed. */
void dgraft_feed_request_encode(const struct feed_request *request, uint8_t out[FEED_LOG_REQUEST_BYTES]);
bool dgraft_feed_request_decode(const uint8_t *bytes, size_t size, struct feed_request *out);
void dgraft_feed_present_encode(const struct feed_present *present, uint8_t out[FEED_PRESENT_BYTES]);
bool dgraft_feed_present_decode(const uint8_t *bytes, size_t size, struct feed_present *out);

#endif
