/* Splits messages that are larger than a datagram into equal fragments, which are acknowledged selectively and
 * reassembled in bounded memory.
 *
 * This part has no clock and no socket: the caller passes the time, and datagrams leave through a transport. It does
 * not look into the messages. For each address a window bounds the unacknowledged bytes. It follows the path's delivery
 * rate and base round trip time, so that queues stay short, and shrinks on loss (RFC 8085). Messages that fit into a
 * datagram are sent directly.
 *
 * The driver also sends *bursts*: messages in fragments that are neither acknowledged nor repeated. Up to 64 are
 * reassembled at once. An incomplete one is dropped after 16 retry_ns of silence, or if any message needs its memory.
 *
 *   offset  width  field of a fragment's datagram        (little-endian)
 *        0      4  magic "dgfr"
 *        4      4  length of this datagram in bytes
 *        8      8  XXH3-64 over every byte from 16 on, seeded with bytes 0 to 7 as one number
 *       16      1  version: 1
 *       17      1  kind: 1 piece, 2 acknowledgement
 *       18      2  piece: fragment number; acknowledgement: how many fragments have arrived without a gap
 *       20      4  message length in bytes
 *       24      8  stream: a random number for each start of a sender and each address that it sends to;
 *                  all its bursts share one
 *       32      8  message number, from 1, per stream; the highest bit is set in a burst
 *       40      4  fragment length in bytes, a multiple of 8: equal for all but the last, which may be shorter
 *       44      4  0
 *       48      -  the piece; or up to 16 words of 64 bits: bit n says that fragment (number + n) has arrived */
#ifndef DGRAFT_FRAGMENT_H
#define DGRAFT_FRAGMENT_H

#include <dgraft/refusal.h>
#include <dgraft/transport.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_FRAGMENT_MAGIC        0x72666764u /* "dgfr" */
#define DGRAFT_FRAGMENT_HEADER_BYTES 48u
#define DGRAFT_FRAGMENT_BURST        (UINT64_C(1) << 63) /* in a message number */

struct dgraft_fragments; /* opaque; one per transport */

struct dgraft_fragments_options {
    uint64_t seed;            /* for the random stream numbers; must differ at each start */
    size_t message_bytes_max; /* larger messages are refused, both sent and received; 1 byte to 1 GiB */
    size_t window_bytes;      /* limit for unacknowledged bytes per address, at least 1 KiB; 0: 64 KiB. With a round
                                 trip time of N ms the window can grow to 1 + 4 * N times this, and 128 times at most */
    /* Memory for all messages being reassembled. If it is full, a new message replaces the oldest from the same
     * address, or one from another address that has been silent for 16 retry_ns; a peer's message replaces any that is
     * not from a peer. Addresses that are not peers', such as clients, share half of it. */
    size_t incoming_bytes_max;
    size_t outgoing_bytes_max;     /* memory for all messages being sent. One address may use a quarter of it, or more
                                     for a single message; addresses that are not peers' share half of it. If it is
                                     full, messages to an address that is not a peer's are dropped after 6 timeouts in a
                                     row; otherwise, further messages are BUSY */
    uint32_t incoming_per_source;  /* how many messages may be reassembled at once per address, and sent at once to one;
                                     the same at both ends; 0: 4. The library's own clients and members may agree on
                                     more */
    dgraft_time_ns retry_ns;       /* first wait for an acknowledgement; 0: 20 ms. It doubles up to 32 times this, and
                                     follows the round trip time once that is known */
    dgraft_time_ns give_up_ns;     /* a message is dropped if nothing of it was acknowledged for this long; one to an
                                     address that is not a peer's also after 12 times this in total, or 16 timeouts in
                                     a row, which take 6 s or more; 0: 5 s */
    dgraft_time_ns queue_delay_ns; /* how long the first fragments of a transfer may delay urgent datagrams, such as
                                      heartbeats, on a link of 1 Mbit/s; 0: nothing else is urgent */
};

/* Returns OK, NO_MEMORY, or CONFIG if options are out of bounds or the transport carries less than 112 bytes a
 * datagram. */
DGRAFT_MUST_USE enum dgraft_status dgraft_fragments_open(const struct dgraft_fragments_options *options,
                                                         struct dgraft_transport *transport,
                                                         struct dgraft_fragments **out);
/* Frees all messages under way. The transport's queue refers to their pieces: flush the transport first, or close it
 * without a flush. */
void dgraft_fragments_close(struct dgraft_fragments *fragments);

/* Returns whether a datagram belongs to a fragmented message. Checks only the magic. */
bool dgraft_fragments_claims(const uint8_t *bytes, size_t size);

/* Begins to send a message to one address; its pieces are copied (the only copy of a large command on its way out).
 * `key` other than 0 identifies the message: while one with the same key to the same address is under way, or arrived
 * there so recently that the peer may still be writing it to its disk, nothing is sent and OK is returned. As much as
 * the window allows is passed to the transport's `send` before this returns; the caller must flush. Returns OK,
 * TOO_LARGE, BUSY (limits reached: treat the message as lost), NO_MEMORY, MISUSE (no bytes, or no address). */
DGRAFT_MUST_USE enum dgraft_status dgraft_fragments_send(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                                         const struct dgraft_address *address, uint64_t key,
                                                         const struct iovec *pieces, size_t piece_count);

/* Returns whether messages to this address are under way. Then send smaller ones as fragments, too, if they must not
 * overtake them. */
bool dgraft_fragments_under_way(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns whether dgraft_fragments_send would send nothing for this key, because such a message is under way. */
bool dgraft_fragments_has_key(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                              const struct dgraft_address *address, uint64_t key);

/* Returns whether another message to this address would have to wait until an earlier one has arrived. */
bool dgraft_fragments_would_queue(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns how many messages this address has acknowledged in full. The count may restart at 0 after a pause. */
uint64_t dgraft_fragments_completed(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns when this address last acknowledged a piece; 0 if no messages to it are under way. */
dgraft_time_ns dgraft_fragments_advanced_at(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Drops the messages to an address, because its receiver has no use for them any more. May flush the transport. */
void dgraft_fragments_cancel(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Handles a datagram for which dgraft_fragments_claims returned true. If it completes a message, returns true and the
 * message in *message (a buffer with one reference, and the datagram's source). *refusal (may be NULL) says why a
 * datagram was refused, otherwise DGRAFT_ACCEPT. The datagram's own reference stays with the caller. */
bool dgraft_fragments_receive(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                              const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                              enum dgraft_refusal *refusal);

/* Sends again what was not acknowledged in time, and sends the acknowledgements that are due. Call it also after each
 * batch of received datagrams; it is cheap if there is nothing to do. Returns when to call it next; UINT64_MAX if
 * nothing is under way. */
dgraft_time_ns dgraft_fragments_wake(struct dgraft_fragments *fragments, dgraft_time_ns now_ns);

/* Prints a fragment's datagram as one line of text: "PIECE" or "PIECE_ACK", and name=value pairs. Returns
 * DGRAFT_ACCEPT; or why the datagram is invalid, and an empty text. For diagnostic tools only. */
enum dgraft_refusal dgraft_fragment_print(const uint8_t *bytes, size_t size, char *text, size_t text_bytes);

struct dgraft_fragments_stats {
    uint64_t messages_sent; /* completely acknowledged */
    uint64_t messages_received;
    uint64_t messages_given_up;
    uint64_t pieces_sent;
    uint64_t pieces_sent_again;
    size_t incoming_bytes;
    size_t outgoing_bytes;
    uint64_t pieces_overtaken; /* regarded as lost because later ones arrived; timeouts do not count */
    uint64_t pieces_reordered; /* those of them that arrived after all */
    uint64_t peer_bytes;       /* that have arrived from peers or at peers; a piece counts once */
    uint64_t bursts_sent;      /* once for all receivers. Of the fields above, only incoming_bytes includes bursts */
    uint64_t bursts_received;
    uint64_t bursts_broken; /* dropped here while they lacked a fragment */
};
void dgraft_fragments_stats(const struct dgraft_fragments *fragments, struct dgraft_fragments_stats *stats);

#ifdef __cplusplus
}
#endif
#endif
