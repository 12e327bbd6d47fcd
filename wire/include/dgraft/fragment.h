/* Splits messages that are larger than a datagram into equal fragments, which are acknowledged selectively and
 * reassembled in bounded memory.
 *
 * The fragment layer has no clock and no socket: the caller passes the time, and datagrams leave through a transport.
 * It does not look into the messages. For each address a window bounds the unacknowledged bytes. The window follows the
 * path's delivery rate and base round trip time, so that queues stay short, and shrinks on loss (RFC 8085). The caller
 * normally passes a message that fits into one datagram directly to the transport. A *piece* is a fragment's payload.
 *
 * The driver also sends *bursts*: messages in fragments that are neither acknowledged nor repeated. Up to 64 are
 * reassembled at once. An incomplete one is dropped after 16 retry_ns of silence, or if another one needs its memory.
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
 *                  all bursts of a sender share one stream
 *       32      8  message number, from 1, counted over all streams of the sender;
 *                  bursts are counted separately, and have the highest bit set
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
#define DGRAFT_FRAGMENT_BURST        (UINT64_C(1) << 63) /* set in the message number of a burst */

struct dgraft_fragments; /* opaque; one per transport */

struct dgraft_fragments_options {
    /* Seed for the random stream numbers. It must differ at each start of the process. */
    uint64_t seed;
    /* Size of the largest message that is sent or accepted: 1 byte to 1 GiB. */
    size_t message_bytes_max;
    /* Limit for unacknowledged bytes per address, at least 1 KiB; 0: 64 KiB. With a round trip time of N ms the window
     * can grow to 1 + 4 * N times this, and to 128 times at most. */
    size_t window_bytes;
    /* Memory for all messages being reassembled. Non-peers, such as clients, share half of it. If it is full, a new
     * message first replaces incomplete bursts. A peer's message then replaces any non-peer's, or one that has been
     * silent for 16 retry_ns. A non-peer's message replaces only another non-peer's that has been silent that long. */
    size_t incoming_bytes_max;
    /* Memory for all messages being sent. One address may use a quarter of it, and non-peers share half of it; a single
     * message may exceed these shares. If it is full, the messages to a non-peer that has timed out 6 times in a row
     * are dropped. If that frees too little, dgraft_fragments_send returns BUSY. */
    size_t outgoing_bytes_max;
    /* How many messages are reassembled at once per address, and sent at once to one; 0: 4. A further incoming message
     * replaces the one from that address that has been silent longest, so use the same value at both ends. The
     * library's own clients and members may agree on more. */
    uint32_t incoming_per_source;
    /* The first wait for an acknowledgement, at most an hour; 0: 20 ms. Timeouts double the wait, up to 32 times this
     * value. The wait follows the round trip time once that is known. */
    dgraft_time_ns retry_ns;
    /* Sender and receiver drop a message that makes no progress for this long, at most an hour; 0: 5 s. A message to a
     * non-peer is also dropped after 12 times this in total, or after 16 timeouts in a row, which take 6 s or more. */
    dgraft_time_ns give_up_ns;
    /* How long the first fragments of a transfer may delay urgent datagrams, such as heartbeats, on a link of 1 Mbit/s;
     * 0: no datagrams are urgent. */
    dgraft_time_ns queue_delay_ns;
};

/* Opens the fragment layer on a transport, which is retained until dgraft_fragments_close. Returns OK, NO_MEMORY, or
 * CONFIG if an option is out of bounds or the transport's datagrams hold fewer than 112 bytes. */
DGRAFT_MUST_USE enum dgraft_status dgraft_fragments_open(const struct dgraft_fragments_options *options,
                                                         struct dgraft_transport *transport,
                                                         struct dgraft_fragments **out);

/* Frees the fragment layer and all messages in flight. The transport's queue refers to their pieces: flush the
 * transport first, or close it without a flush. NULL is ignored. */
void dgraft_fragments_close(struct dgraft_fragments *fragments);

/* Returns whether a datagram belongs to a fragmented message. Checks only the magic. */
bool dgraft_fragments_claims(const uint8_t *bytes, size_t size);

/* Begins to send a message to one address. `pieces` are copied; unless the transport is sealed, that is the only copy
 * of a large command on its way out. A `key` other than 0 identifies the message: if dgraft_fragments_has_key is true
 * for it, nothing is sent and OK is returned. As much as the window allows is passed to the transport's `send` before
 * this returns; the caller must flush. Returns OK, TOO_LARGE, BUSY (a limit is reached: treat the message as lost),
 * NO_MEMORY, or MISUSE (no bytes, or no address). */
DGRAFT_MUST_USE enum dgraft_status dgraft_fragments_send(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                                         const struct dgraft_address *address, uint64_t key,
                                                         const struct iovec *pieces, size_t piece_count);

/* Returns whether messages to this address are in flight. If so, a small message that must not overtake them has to be
 * sent with dgraft_fragments_send, too. */
bool dgraft_fragments_under_way(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns whether dgraft_fragments_send would skip a message with this key as a duplicate: one with the same key is in
 * flight to this address, or has arrived so recently that the receiver may still be writing it to disk. False for key
 * 0. */
bool dgraft_fragments_has_key(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                              const struct dgraft_address *address, uint64_t key);

/* Returns whether at least `incoming_per_source` messages to this address are in flight, so that another one would
 * normally have to wait until one of them has arrived. */
bool dgraft_fragments_would_queue(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns how many messages this address has acknowledged in full. The count restarts at 0 if the address is forgotten
 * to make space for another one. */
uint64_t dgraft_fragments_completed(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Returns when this address last acknowledged a new fragment; 0 if it never has, or if no messages to it are in
 * flight. */
dgraft_time_ns dgraft_fragments_advanced_at(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Drops all messages to an address, for when the receiver no longer needs them. May flush the transport. */
void dgraft_fragments_cancel(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Handles a datagram for which dgraft_fragments_claims returned true. If it completes a message, returns true and fills
 * in *message, with the datagram's source and a buffer reference that the caller must release. *refusal (may be NULL)
 * gets the reason why the datagram was refused, or DGRAFT_ACCEPT. The datagram's own reference stays with the
 * caller. */
bool dgraft_fragments_receive(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                              const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                              enum dgraft_refusal *refusal);

/* Resends fragments that were not acknowledged in time, sends the acknowledgements that are due, and drops expired
 * messages. Call it also after each batch of received datagrams; it is cheap if there is nothing to do. Returns when to
 * call it next; UINT64_MAX if no timer is pending. */
dgraft_time_ns dgraft_fragments_wake(struct dgraft_fragments *fragments, dgraft_time_ns now_ns);

/* Prints a fragment's datagram as one line of text: "PIECE" or "PIECE_ACK", and name=value pairs. Returns
 * DGRAFT_ACCEPT, or the reason why the datagram is invalid; the text is then empty. For diagnostic tools only. */
enum dgraft_refusal dgraft_fragment_print(const uint8_t *bytes, size_t size, char *text, size_t text_bytes);

/* Statistics of the fragment layer. Only `incoming_bytes` and the `bursts_` fields include bursts. */
struct dgraft_fragments_stats {
    uint64_t messages_sent;     /* messages that the receiver has acknowledged in full */
    uint64_t messages_received; /* messages that were reassembled in full */
    uint64_t messages_given_up; /* outgoing messages that were dropped or cancelled */
    uint64_t pieces_sent;       /* fragments sent, including retransmissions */
    uint64_t pieces_sent_again; /* retransmitted fragments */
    size_t incoming_bytes;      /* memory now in use for messages being reassembled */
    size_t outgoing_bytes;      /* memory now in use for messages being sent */
    uint64_t pieces_overtaken;  /* fragments regarded as lost because later ones arrived; timeouts do not count */
    uint64_t pieces_reordered;  /* fragments counted in `pieces_overtaken` that arrived after all */
    uint64_t peer_bytes;        /* bytes received from peers or acknowledged by them; a fragment counts once */
    uint64_t bursts_sent;       /* a burst to several receivers counts once */
    uint64_t bursts_received;   /* bursts that were reassembled in full */
    uint64_t bursts_broken;     /* incoming bursts that were dropped while they lacked a fragment */
};

/* Copies the current statistics to *stats. */
void dgraft_fragments_stats(const struct dgraft_fragments *fragments, struct dgraft_fragments_stats *stats);

#ifdef __cplusplus
}
#endif
#endif
