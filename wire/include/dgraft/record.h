/* A record is an entry as bytes. The leader encodes it once, and the same bytes are sent, written to the log,
 * and passed to the state machine.
 *
 *   offset  width  field                                 (little-endian)
 *        0      4  payload length in bytes
 *        4      1  kind: enum dgraft_entry_kind
 *        5      1  flags: DGRAFT_RECORD_IN_SESSION or 0
 *        6      2  tag: a number that the user gives the command
 *        8      8  index
 *       16      8  term
 *       24      8  log time in ns: the cluster's time of day when the entry was encoded. It never decreases in a log:
 *                  while the clocks are behind the log, the time runs on from the last entry's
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
/* A record's flag: the payload begins with a session and a sequence (session_entry.h). Only for COMMAND. */
#define DGRAFT_RECORD_IN_SESSION 0x01u
/* The tag of a NOOP that a restore has written in place of an entry that was not a command. */
#define DGRAFT_RECORD_TAG_INHERITED 1u
/* The tag of a NOOP that a restore has written in place of an entry that it has dropped. */
#define DGRAFT_RECORD_TAG_DROPPED 2u

struct dgraft_record {
    struct dgraft_entry entry; /* index, term, kind, payload_bytes, checksum */
    uint16_t tag;              /* a number that the user gives the command */
    uint8_t flags;             /* DGRAFT_RECORD_IN_SESSION or 0 */
    uint64_t log_time_ns;      /* the cluster's time of day, unless that is behind the log: see above */
    const uint8_t *payload;    /* view of the decoded buffer; NULL if only a header was decoded */
};

/* Computes a CRC32C (Castagnoli). Pass 0 to begin, and the last result to continue: crc(crc(0, a), b) is the checksum
 * of a followed by b. */
uint32_t dgraft_crc32c(uint32_t crc, const void *bytes, size_t size);

/* Returns the CRC32C of bytes 0 to 35 of a record's header, which belongs in its last four bytes. */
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

/* Writes the 40 bytes of a record's header. record->entry.checksum must hold the payload's CRC. */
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

/* Checks the record at the beginning of `bytes` as dgraft_record_decode does, but fills in only its entry. *consumed
 * gets the record's size; `consumed` must not be NULL. */
enum dgraft_refusal dgraft_record_check(const uint8_t *bytes, size_t size, struct dgraft_entry *out, size_t *consumed);

/* Checks a record as dgraft_record_check does, except for the payload's checksum. Use it for bytes that another
 * checksum has already verified. */
enum dgraft_refusal dgraft_record_check_covered(const uint8_t *bytes, size_t size, struct dgraft_entry *out,
                                                size_t *consumed);

/* Skips up to `count` consecutive commands in bytes that another checksum has already verified; this is faster than
 * checking them one by one. It continues as long as dgraft_record_check_covered would accept each, their indexes follow
 * `last`, and they all have the same term, not lower than that of `last`. `last` becomes the position of the last one
 * skipped. Returns how many were skipped; *consumed is their size. Use dgraft_record_check_covered for the record at
 * which it stops. */
uint32_t dgraft_record_pass_covered(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position *last,
                                    size_t *consumed);

/* Skips up to `count` consecutive commands as dgraft_record_pass_covered does, but also checks their payloads'
 * checksums, and fills in one of `entries` for each; there must be space for `count`. Returns how many were skipped.
 * Use dgraft_record_check for the record at which it stops. */
uint32_t dgraft_record_pass(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position *last,
                            struct dgraft_entry *entries, size_t *consumed);

/* Reads and checks a record's header alone: 40 bytes are enough, the payload is not checked, and out->payload is NULL.
 * Returns DGRAFT_ACCEPT, or the reason for a refusal. */
enum dgraft_refusal dgraft_record_decode_header(const uint8_t *bytes, size_t size, struct dgraft_record *out);

/* Reads a record without checking it; out->payload is a view of `bytes`. A function such as dgraft_record_check must
 * have accepted the record, and it must not have changed since. */
void dgraft_record_view(const uint8_t *bytes, struct dgraft_record *out);

/* Writes a 16-bit little-endian number at any alignment, on any machine. Compilers turn this into one store. */
static inline void dgraft_put_u16(uint8_t *at, uint16_t value)
{
    at[0] = (uint8_t)(value & 0xffu);
    at[1] = (uint8_t)(value >> 8);
}

/* Writes a 32-bit little-endian number at any alignment. */
static inline void dgraft_put_u32(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value & 0xffu);
    at[1] = (uint8_t)((value >> 8) & 0xffu);
    at[2] = (uint8_t)((value >> 16) & 0xffu);
    at[3] = (uint8_t)(value >> 24);
}

/* Writes a 64-bit little-endian number at any alignment. */
static inline void dgraft_put_u64(uint8_t *at, uint64_t value)
{
    dgraft_put_u32(at, (uint32_t)(value & 0xffffffffu));
    dgraft_put_u32(at + 4, (uint32_t)(value >> 32));
}

/* Reads a 16-bit little-endian number at any alignment, on any machine. Compilers turn this into one load. */
static inline uint16_t dgraft_get_u16(const uint8_t *at)
{
    return (uint16_t)((unsigned)at[0] | (unsigned)at[1] << 8);
}

/* Reads a 32-bit little-endian number at any alignment. */
static inline uint32_t dgraft_get_u32(const uint8_t *at)
{
    return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* Reads a 64-bit little-endian number at any alignment. */
static inline uint64_t dgraft_get_u64(const uint8_t *at)
{
    return (uint64_t)dgraft_get_u32(at) | (uint64_t)dgraft_get_u32(at + 4) << 32;
}

/* Returns the flags in a record's header, which this node must have encoded or checked. */
static inline uint8_t dgraft_record_flags(const uint8_t *header)
{
    return header[5];
}

/* Returns the tag in a record's header, which this node must have encoded or checked. */
static inline uint16_t dgraft_record_tag(const uint8_t *header)
{
    return dgraft_get_u16(header + 6);
}

/* Returns the log time in a record's header, which this node must have encoded or checked. */
static inline uint64_t dgraft_record_log_time_ns(const uint8_t *header)
{
    return dgraft_get_u64(header + 24);
}

#ifdef __cplusplus
}
#endif
#endif
