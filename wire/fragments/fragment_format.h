/* The fields of a fragment's datagram; fragment.h describes the layout. Private to wire. */
#ifndef DGRAFT_FRAGMENT_FORMAT_H
#define DGRAFT_FRAGMENT_FORMAT_H

#include <dgraft/fragment.h>

/* The most 64-bit words in an acknowledgement; there are fewer if datagrams are tiny. A sender never sends fragments
 * further after the first unacknowledged one than an acknowledgement can name. */
#define DGRAFT_FRAGMENT_WORDS_MAX 16u
#define DGRAFT_FRAGMENT_COUNT_MAX 65535u
/* Every fragment except the last carries at least this much, so that the headers stay small compared to the message. */
#define DGRAFT_FRAGMENT_BYTES_MIN 64u
#define DGRAFT_FRAGMENT_BYTES_MAX 65536u

enum dgraft_fragment_kind { DGRAFT_FRAGMENT_PIECE = 1, DGRAFT_FRAGMENT_ACK = 2 };

struct dgraft_fragment {
    uint8_t kind;    /* enum dgraft_fragment_kind */
    uint16_t number; /* number of a piece; in an acknowledgement, how many have arrived without a gap */
    uint32_t message_bytes;
    uint64_t stream;
    uint64_t message;
    uint32_t fragment_bytes;
    uint32_t count;         /* number of the message's fragments; follows from the two sizes */
    const uint8_t *payload; /* view of a piece, or of the bits */
    size_t payload_bytes;
};

static inline bool dgraft_fragment_is_burst(uint64_t message)
{
    return (message & DGRAFT_FRAGMENT_BURST) != 0;
}

/* Returns how many fragments of fragment_bytes a message needs. */
uint32_t dgraft_fragment_count(uint32_t message_bytes, uint32_t fragment_bytes);

/* Returns the size of the fragment with this number. */
uint32_t dgraft_fragment_piece_bytes(uint32_t message_bytes, uint32_t fragment_bytes, uint32_t number);

/* Returns whether an acknowledgement names the fragment that is `bit` places after the first missing one. */
static inline bool dgraft_fragment_bit(const struct dgraft_fragment *ack, size_t bit)
{
    return bit < ack->payload_bytes * 8 && ((uint32_t)ack->payload[bit / 8] >> (bit % 8) & 1u) != 0;
}

/* Writes the header of a datagram, whose payload is already at `at` + DGRAFT_FRAGMENT_HEADER_BYTES. */
void dgraft_fragment_encode(const struct dgraft_fragment *fragment, uint8_t *at);

/* Writes the header of a datagram whose payload lies elsewhere, in `count` pieces. */
void dgraft_fragment_encode_apart(const struct dgraft_fragment *fragment, const struct iovec *payload, size_t count,
                                  uint8_t *at);

/* Reads a whole datagram; `out` has views of it. */
enum dgraft_refusal dgraft_fragment_decode(const uint8_t *bytes, size_t size, size_t message_bytes_max,
                                           struct dgraft_fragment *out);

#endif
