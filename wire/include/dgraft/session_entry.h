/* The parts of records that belong to client sessions [§6.3]: the payload of a SESSION entry, and the head of the
 * payload of a command in a session (flag DGRAFT_RECORD_IN_SESSION).
 *
 *   offset  width  field of a SESSION entry's payload    (little-endian)
 *        0      4  act: enum dgraft_session_act
 *        4      4  0
 *        8      8  OPEN: timeout in ns; CLOSE: session; UPGRADE: version
 *
 *   offset  width  field of a command's payload
 *        0      8  session: index of the entry that opened it
 *        8      8  sequence, from 1 on
 *       16      -  the command
 *
 * UPGRADE concerns no session: it raises the version of the cluster's commands. */
#ifndef DGRAFT_SESSION_ENTRY_H
#define DGRAFT_SESSION_ENTRY_H

#include <dgraft/refusal.h>
#include <dgraft/types.h>

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Size of a SESSION entry's payload, and of the session and sequence that precede a command in a session. */
#define DGRAFT_SESSION_BYTES 16u
/* The longest timeout of a session: 366 days. */
#define DGRAFT_SESSION_TIMEOUT_MAX_NS (UINT64_C(366) * 24 * 3600 * 1000000000)

/* The action of a SESSION entry: it opens a session, closes one, or raises the cluster's command version. */
enum dgraft_session_act { DGRAFT_SESSION_OPEN = 1, DGRAFT_SESSION_CLOSE = 2, DGRAFT_SESSION_UPGRADE = 3 };

/* The decoded payload of a SESSION entry. */
struct dgraft_session_entry {
    enum dgraft_session_act act;
    uint64_t timeout_ns;  /* for OPEN: the session's timeout, 1 to DGRAFT_SESSION_TIMEOUT_MAX_NS */
    dgraft_index session; /* for CLOSE: the session to close */
    uint32_t version;     /* for UPGRADE: the new command version, at least 2 */
};

/* Identifies a command in a session. */
struct dgraft_session_head {
    dgraft_index session; /* index of the entry that opened the session */
    uint64_t sequence;    /* the command's number in the session, from 1 on */
};

/* Writes the payload of a SESSION entry. The field that its act uses must be valid: a timeout from 1 to
 * DGRAFT_SESSION_TIMEOUT_MAX_NS, a session from 1 to DGRAFT_RECORD_NUMBER_MAX, or a version of at least 2. */
void dgraft_session_entry_encode(const struct dgraft_session_entry *entry, uint8_t out[DGRAFT_SESSION_BYTES]);

/* Reads the payload of a SESSION entry. Returns ACCEPT; or LENGTH, TYPE (an unknown act) or FIELD. */
enum dgraft_refusal dgraft_session_entry_decode(const uint8_t *payload, size_t size, struct dgraft_session_entry *out);

/* Writes the session and sequence that precede a command in a session. Both must be from 1 to
 * DGRAFT_RECORD_NUMBER_MAX. */
void dgraft_session_head_encode(const struct dgraft_session_head *head, uint8_t out[DGRAFT_SESSION_BYTES]);

/* Reads the session and sequence at the beginning of a command's payload. Returns ACCEPT, LENGTH or FIELD. */
enum dgraft_refusal dgraft_session_head_decode(const uint8_t *payload, size_t size, struct dgraft_session_head *out);

/* The number of sequences in a block. A session's token (driver.h) can travel in the sequences of its requests, so that
 * a protocol needs no field for it. Each session uses one block, and the block's number is the token. A client
 * begins at a random block, and moves to the next one whenever it opens a session. */
#define DGRAFT_SESSION_BLOCK UINT64_C(1000000)
/* The lowest sequence that carries a session token of its own. Clients that count from 1 stay below it, and share the
 * token 1. */
#define DGRAFT_SESSION_BLOCKS_FROM UINT64_C(1000000000000)

/* Returns the first sequence of a block that 64 random bits select. It has at most 15 digits, which JSON readers keep
 * exact. */
static inline uint64_t dgraft_session_random_block(uint64_t random)
{
    return DGRAFT_SESSION_BLOCKS_FROM + random % UINT64_C(990000000) * DGRAFT_SESSION_BLOCK;
}

/* Returns the first sequence of the block after the one that contains `sequence`. */
static inline uint64_t dgraft_session_next_block(uint64_t sequence)
{
    return (sequence / DGRAFT_SESSION_BLOCK + 1) * DGRAFT_SESSION_BLOCK;
}

/* Returns the session token that a sequence carries; never 0. */
static inline uint64_t dgraft_session_token(uint64_t sequence)
{
    return sequence < DGRAFT_SESSION_BLOCKS_FROM ? 1 : sequence / DGRAFT_SESSION_BLOCK;
}

#ifdef __cplusplus
}
#endif
#endif
