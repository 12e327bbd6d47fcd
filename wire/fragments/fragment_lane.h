/* The state of the fragment layer's sending part: a lane for each address, with its messages and their pieces. Private
 * to wire. */
#ifndef DGRAFT_FRAGMENT_LANE_H
#define DGRAFT_FRAGMENT_LANE_H

#include "fragment_parts.h"
#include "fragment_path.h"

/* How many delivered messages a lane remembers, unless it is wide: as many as a leader has chunks of a snapshot in
 * flight. */
#define DELIVERED_MAX 4u

enum piece_state { UNSENT = 0, IN_FLIGHT = 1, LOST = 2, ACKNOWLEDGED = 3 };

struct piece {
    dgraft_time_ns sent_at_ns;
    uint64_t order; /* number in the flow when it was last sent */
    dgraft_time_ns first_at_ns;
    uint64_t first_order; /* the same for the first time that it was sent */
    uint8_t state;        /* enum piece_state */
    bool again;           /* sent more than once: an acknowledgement may belong to any of them */
    bool probed;          /* regarded as lost at the first of some timeouts */
    bool overtaken;       /* regarded as lost once, because later ones had overtaken it */
};

struct outgoing {
    struct outgoing *next;
    uint64_t key;
    uint64_t number;
    uint32_t message_bytes;
    uint32_t fragment_bytes;
    uint32_t count;
    uint32_t base;   /* the first piece that is not acknowledged */
    uint32_t unsent; /* the first piece that was never sent */
    uint32_t lost_count;
    uint32_t acknowledged_count;
    uint64_t newest; /* number of its newest piece acknowledged */
    dgraft_time_ns begun_ns;
    dgraft_time_ns deadline_ns; /* when to give up; postponed by each acknowledgement, */
    dgraft_time_ns latest_ns;   /* but not beyond this time */
    size_t memory_bytes;
    uint8_t *image;
    struct piece pieces[];
};

/* A message that was completely acknowledged. */
struct delivered {
    uint64_t key;
    uint64_t number;
    dgraft_time_ns ack_due_ns; /* if the peer asks for it again after this time, it did not get it */
};

/* The messages to one address, and the state of the path to it. */
struct dgraft_lane {
    struct dgraft_lane *next;
    struct dgraft_address address;
    uint64_t stream;
    bool peer;                        /* may change while no message is under way, */
    struct dgraft_flow_bounds bounds; /* as may these: a datagram is as large as the path allows */
    bool is_wide;                     /* the receiver has just said that it keeps many messages (fragment_private.h) */
    bool trickles;                    /* see dgraft_fragments_set_pace */
    struct dgraft_flow flow;
    struct dgraft_path path;
    struct outgoing *first; /* messages under way, the oldest first */
    uint32_t message_count;
    uint32_t singly_left;                          /* so many more pieces are sent unbatched */
    uint64_t round_bytes;                          /* bytes sent since the oldest message became the oldest */
    size_t memory_bytes;                           /* memory used by its messages */
    size_t unacknowledged_bytes;                   /* of pieces that were sent and are not acknowledged */
    struct delivered delivered[WIDE_MESSAGES_MAX]; /* a ring */
    uint32_t delivered_count;
    uint64_t newest;         /* number of the newest piece acknowledged, of any message */
    dgraft_time_ns late_ns;  /* when the next overtaken piece is regarded as lost */
    dgraft_time_ns timer_ns; /* when something must have been acknowledged */
    dgraft_time_ns pace_ns;  /* when all that was sent would have left at the rate of dgraft_flow_pace */
    dgraft_time_ns used_ns;
    dgraft_time_ns advanced_ns;     /* when a piece was last acknowledged */
    dgraft_time_ns crowded_at_ns;   /* when it last stood in a lasting queue, or lost a piece; 0: never */
    dgraft_time_ns queued_round_ns; /* when the last of `queued_rounds` ended */
    uint32_t queued_rounds;         /* round trips in a row that have met a queue */
    uint64_t completed;             /* messages that were acknowledged in full */
};

static inline uint32_t datagram_bytes(const struct outgoing *message, uint32_t number)
{
    return DGRAFT_FRAGMENT_HEADER_BYTES +
           dgraft_fragment_piece_bytes(message->message_bytes, message->fragment_bytes, number);
}

static inline uint32_t dgraft_lane_delivered_ring_size(const struct dgraft_lane *lane)
{
    return lane->is_wide ? WIDE_MESSAGES_MAX : DELIVERED_MAX;
}

/* Finds the lane of a stream and moves it to the front of the list. Returns NULL if there is none. */
struct dgraft_lane *dgraft_lane_find(struct dgraft_fragments *fragments, uint64_t stream);

/* The same for an address. */
struct dgraft_lane *dgraft_lane_to(struct dgraft_fragments *fragments, const struct dgraft_address *address);

/* Frees a message, after a flush: a piece of it that was sent again may still be in the transport's queue, which refers
 * to the image. */
void dgraft_lane_end_message(struct dgraft_fragments *fragments, struct dgraft_lane *lane, struct outgoing *message);

/* Drops all messages of a lane. */
void dgraft_lane_give_up(struct dgraft_fragments *fragments, struct dgraft_lane *lane);

/* Drops the messages to a non-peer that seems gone. Returns false if no non-peer does. */
bool dgraft_lane_evict_gone(struct dgraft_fragments *fragments);

/* Adds a lane for an address. Returns OK, BUSY or NO_MEMORY. */
enum dgraft_status dgraft_lane_add(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                   const struct dgraft_address *address, bool peer, struct dgraft_lane **out);

/* Returns how many bytes the window and the pace allow now. */
size_t dgraft_lane_sendable_now(struct dgraft_fragments *fragments, const struct dgraft_lane *lane,
                                dgraft_time_ns now_ns);

/* Begins or ends the modest window of a client's lane, after a round trip was measured. */
void dgraft_lane_pace_client(const struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns);

/* Counts bytes that were sent against the pace. */
void dgraft_lane_count_paced(struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns,
                             size_t bytes);

/* fragment_sender.c */

/* Returns the size of a fragment to a peer, or to another address. */
uint32_t dgraft_fragments_piece_bytes_to(const struct dgraft_fragments *fragments, bool peer);

/* Sends as much as the window allows. */
void dgraft_lane_send_window(struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns);

#endif
