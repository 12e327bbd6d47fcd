/* A record is an entry as bytes. It is framed once, where it is proposed, and the same bytes are sent, written to the
 * log, and passed to the state machine.
 *
 *   offset  width  field                                 (little-endian)
 *        0      4  payload length in bytes
 *        4      1  kind: enum dgraft_entry_kind
 *        5      1  flags: DGRAFT_RECORD_IN_SESSION or 0
 *        6      2  tag: a number that the user gives the command
 *        8      8  index
 *       16      8  term
 *       24      8  log time: the leader's time of day in ns when it framed the entry; never falls in a log
 *       32      4  CRC32C of the payload
 *       36      4  CRC32C of bytes 0 to 35
 *       40      n  payload, then zeros up to a multiple of 8; session_entry.h says what sessions add to it */
#ifndef DGRAFT_RECORD_H
#define DGRAFT_RECORD_H

#include <dgraft/refusal.h>
#include <dgraft/status.h>
#include <dgraft/types.h>

#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_RECORD_HEADER_BYTES 40u
#define DGRAFT_RECORD_PAYLOAD_MAX  (16u * 1024 * 1024)
/* The largest index, term and log time, so that adding a count to one cannot overflow. */
#define DGRAFT_RECORD_NUMBER_MAX (UINT64_MAX / 2)
/* Flag: the payload begins with session and sequence. Only for COMMAND. */
#define DGRAFT_RECORD_IN_SESSION 0x01u
/* The tags of a NOOP that a restore has made: for an entry that was no command, and for one that it has dropped. */
#define DGRAFT_RECORD_TAG_INHERITED 1u
#define DGRAFT_RECORD_TAG_DROPPED   2u

struct dgraft_record {
    struct dgraft_entry entry; /* index, term, kind, payload_bytes, checksum */
    uint16_t tag;
    uint8_t flags; /* DGRAFT_RECORD_IN_SESSION or 0 */
    uint64_t log_time_ns;
    const uint8_t *payload; /* view of the decoded buffer; NULL if only a header was decoded */
};

/* Computes a CRC32C (Castagnoli). Pass 0 to begin, and the last result to continue: crc(crc(0, a), b) is the checksum
 * of a followed by b. */
uint32_t dgraft_crc32c(uint32_t crc, const void *bytes, size_t size);

/* Returns the CRC32C for the last four bytes of a record's header. */
uint32_t dgraft_record_header_checksum(const uint8_t header[DGRAFT_RECORD_HEADER_BYTES]);

/* Returns how many zero bytes follow a payload of this size, 0 to 7. */
static inline size_t dgraft_record_padding(uint32_t payload_bytes)
{
    return (8u - payload_bytes % 8u) % 8u;
}

/* Returns the size of a record with this payload: header, payload and padding. */
static inline size_t dgraft_record_bytes(uint32_t payload_bytes)
{
    return DGRAFT_RECORD_HEADER_BYTES + (size_t)payload_bytes + dgraft_record_padding(payload_bytes);
}

/* Writes the header's 40 bytes. record->entry.checksum must hold the payload's CRC. */
void dgraft_record_encode_header(const struct dgraft_record *record, uint8_t out[DGRAFT_RECORD_HEADER_BYTES]);

/* Writes a whole record of dgraft_record_bytes() bytes, with the payload at record->payload, which must not overlap
 * `out`. Returns the payload's CRC; record->entry.checksum is ignored. */
uint32_t dgraft_record_encode(const struct dgraft_record *record, uint8_t *out);

/* Returns the CRC32C of a payload that consists of several pieces. */
uint32_t dgraft_record_payload_checksum(const struct iovec *pieces, size_t count);

/* Reads the record at the beginning of `bytes`; `out` has views of it, and nothing is copied. *consumed (may be NULL)
 * is its whole size. It checks both checksums, the padding, kind, flags, index, term, log time and the fields of
 * sessions. Returns DGRAFT_ACCEPT, or the reason for a refusal; `out` is then undefined. */
enum dgraft_refusal dgraft_record_decode(const uint8_t *bytes, size_t size, struct dgraft_record *out,
                                         size_t *consumed);

/* Makes the same checks, for callers that need only the entry. `consumed` must not be NULL here. */
enum dgraft_refusal dgraft_record_check(const uint8_t *bytes, size_t size, struct dgraft_entry *out, size_t *consumed);

/* As dgraft_record_check, but without the payload's checksum, for bytes whose integrity another checksum has already
 * verified. */
enum dgraft_refusal dgraft_record_check_covered(const uint8_t *bytes, size_t size, struct dgraft_entry *out,
                                                size_t *consumed);

/* Skips consecutive commands in such bytes, faster than checking one by one: at most `count`, as long as
 * dgraft_record_check_covered accepts each, their indexes follow `last`, and they all have the same term, not lower
 * than that of `last`. `last` becomes the position of the last one skipped. Returns how many were skipped; *consumed is
 * their size. Use dgraft_record_check_covered for the record at which it stops. */
uint32_t dgraft_record_pass_covered(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position *last,
                                    size_t *consumed);

/* The same for commands that dgraft_record_check accepts, so their payloads are checked, too. Fills in one of `entries`
 * for each; there must be space for `count`. */
uint32_t dgraft_record_pass(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position *last,
                            struct dgraft_entry *entries, size_t *consumed);

/* As dgraft_record_decode, for a header alone: 40 bytes are enough, and the payload is neither needed nor checked;
 * out->payload is NULL. */
enum dgraft_refusal dgraft_record_decode_header(const uint8_t *bytes, size_t size, struct dgraft_record *out);

/* Reads a record that one of the checks above accepted and that has not changed since; `out` has views of it. */
void dgraft_record_view(const uint8_t *bytes, struct dgraft_record *out);

/* Read and write little-endian numbers at any address, on any machine. Compilers turn each into one load or store. */
static inline void dgraft_put_u16(uint8_t *at, uint16_t value)
{
    at[0] = (uint8_t)(value & 0xffu);
    at[1] = (uint8_t)(value >> 8);
}

static inline void dgraft_put_u32(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value & 0xffu);
    at[1] = (uint8_t)((value >> 8) & 0xffu);
    at[2] = (uint8_t)((value >> 16) & 0xffu);
    at[3] = (uint8_t)(value >> 24);
}

static inline void dgraft_put_u64(uint8_t *at, uint64_t value)
{
    dgraft_put_u32(at, (uint32_t)(value & 0xffffffffu));
    dgraft_put_u32(at + 4, (uint32_t)(value >> 32));
}

static inline uint16_t dgraft_get_u16(const uint8_t *at)
{
    return (uint16_t)((unsigned)at[0] | (unsigned)at[1] << 8);
}

static inline uint32_t dgraft_get_u32(const uint8_t *at)
{
    return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

static inline uint64_t dgraft_get_u64(const uint8_t *at)
{
    return (uint64_t)dgraft_get_u32(at) | (uint64_t)dgraft_get_u32(at + 4) << 32;
}

/* Single fields of a header that was framed or checked on this node. */
static inline uint8_t dgraft_record_flags(const uint8_t *header)
{
    return header[5];
}

static inline uint16_t dgraft_record_tag(const uint8_t *header)
{
    return dgraft_get_u16(header + 6);
}

static inline uint64_t dgraft_record_log_time_ns(const uint8_t *header)
{
    return dgraft_get_u64(header + 24);
}

#ifdef __cplusplus
}
#endif
#endif
