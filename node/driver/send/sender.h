/* Sends the core's messages to peers, and answers to clients. It has the fragments of both transports.
 *
 * Invariants: a turn flushes every append, so the transport keeps no view of a record after it. */
#ifndef DGRAFT_NODE_SENDER_H
#define DGRAFT_NODE_SENDER_H

#include "answer_repeats.h"
#include "frame_send.h"
#include "node/driver/peers/peers.h"
#include "node/protocol/shared_datagram.h"
#include "sender_flow.h"
#include "sender_spare.h"
#include "sender_yield.h"

/* How many bytes of records may be in all datagrams of one SEND, and in a frame that is sent in fragments on any
 * path. It is about what the kernel accepts in one message. */
#define SENDER_FRAGMENTED_BYTES (64u * 1024)

/* How many appends may wait for a flush, because their heads are kept until then. More would cost memory, and fewer
 * would cost system calls. */
#define SENDER_HEADS_MAX 128u

/* A SEND of entries has receivers in datagrams, receivers in fragments, and some that must wait. */
#define SENDER_REPORTS_MAX 3u

struct deferred_answer;

struct sender {
    struct base *base;
    struct log *log;
    const struct peers *peers;
    struct dgraft_fragments *fragments;
    struct dgraft_fragments *client_fragments; /* NULL: clients use the peers' transport */
    dgraft_time_ns fragments_at_ns;            /* when the fragments need their next call; 0: at once */
    dgraft_time_ns beacon_at_ns;
    struct pieces pieces;                    /* of the frame being made; the first one is its head */
    uint8_t (*heads)[DGRAFT_FRAME_HEAD_MAX]; /* of appends sent since the last flush */
    uint32_t heads_count;
    struct bytes scratch;                                 /* for appends of records that are read from segments */
    struct bytes fetched;                                 /* the same for answers to a FETCH */
    struct dgraft_event_sent reports[SENDER_REPORTS_MAX]; /* how far the newest SEND got */
    uint32_t reports_count;
    uint64_t frames_sent;
    bool has_sent;                          /* frames or fragments, since the last flush */
    uint64_t asked[DGRAFT_NODE_ID_MAX + 1]; /* token of each peer's newest question; 0: none, or answered */
    struct dgraft_address fragments_to[DGRAFT_NODE_ID_MAX + 1]; /* where each peer was last sent fragments */
    pthread_mutex_t answers_lock;
    struct deferred_answer *answers; /* to clients, given by the state machine while it applies */
    struct answer_repeats repeats;
    struct shared_datagram shared; /* of answers */
    struct sender_flow flow;
    struct sender_yield yield;
    struct sender_spare spare;
};

/* sender.c */

/* Returns OK, NO_MEMORY or CONFIG. It must be closed in any case. */
enum dgraft_status dgraft_sender_open(struct sender *sender, const struct peers *peers, struct dgraft_why *why);
void dgraft_sender_close(struct sender *sender);
const char *dgraft_sender_check(const struct sender *sender);
/* Flushes the peers' transport. Appends are sent without copying heads and records; after this the transport no longer
 * needs them. */
void dgraft_sender_flush(struct sender *sender);
/* The same at the end of a turn, with the beacon if it is due, and flushes the clients' transport. */
void dgraft_sender_flush_all(struct sender *sender);
/* The same, if an append was sent since the last flush. Call it before records are released or overwritten. */
void dgraft_sender_flush_appends(struct sender *sender);
/* The same, if this module has sent anything since the last flush. */
void dgraft_sender_flush_frames(struct sender *sender);
/* Decides who yields the link, and sends and repeats fragments if that is due. */
void dgraft_sender_wake(struct sender *sender);
/* Passes a fragment to one of the two sets of fragments, as dgraft_fragments_receive does. */
bool dgraft_sender_reassemble(struct sender *sender, struct dgraft_fragments *fragments,
                              const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                              enum dgraft_refusal *refusal);
/* Notes what a peer's message means for later sends, before the core gets it. `token` is that of its datagram. */
void dgraft_sender_note_message(struct sender *sender, const struct dgraft_message *message, uint64_t token);

/* sender_frames.c */

/* Sends an encoded frame to peers, or to a client's address. */
struct frame_sent dgraft_sender_send_frame(struct sender *sender, const struct dgraft_outgoing *frame,
                                           struct frame_options options);
/* Sends a message that has no payload. The core asks again, or gives up, at wake_at_ns. */
void dgraft_sender_send_message(struct sender *sender, const struct dgraft_message *message, dgraft_node_set receivers,
                                dgraft_time_ns wake_at_ns);
/* Sends a message followed by a payload: as a datagram, or in fragments with this key. `next_frame` is NULL, or an
 * encoded frame that arrives together with it. */
void dgraft_sender_send_payload(struct sender *sender, const struct dgraft_action_send *send,
                                const struct iovec *payload, const struct iovec *next_frame, uint64_t key);

/* sender_appends.c */

/* Sends an APPEND. Afterwards `reports` has what the core must be told. */
void dgraft_sender_send_append(struct sender *sender, const struct dgraft_action_send *send);

/* sender_fetched.c */

/* Answers a FETCH. */
void dgraft_sender_send_fetched(struct sender *sender, const struct dgraft_action_send *send);

/* sender_answers.c */

/* Returns whether the fragments of an answer to the same request are under way. */
bool dgraft_sender_is_answering(struct sender *sender, const struct dgraft_address *to,
                                const struct dgraft_client_answer *answer);
/* As dgraft_driver_answer. Returns false if there is no memory for its fragments. */
bool dgraft_sender_answer(struct sender *sender, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer);
/* Returns whether an answer with this payload surely needs no fragments. */
bool dgraft_sender_fits_datagram(const struct sender *sender, size_t payload_bytes);
/* Return the memory of the answers that are under way to an address in fragments; that of all messages that share their
 * fragment layer; and the limit of that. */
size_t dgraft_sender_unacknowledged_bytes(const struct sender *sender, const struct dgraft_address *to);
size_t dgraft_sender_outgoing_bytes(const struct sender *sender);
size_t dgraft_sender_fragment_memory(const struct sender *sender);
void dgraft_sender_cancel_answers(struct sender *sender, const struct dgraft_address *to);
/* Sends the answers that the state machine gave while it applied. */
void dgraft_sender_send_deferred(struct sender *sender);
/* Answers at once, also in a brief turn. */
void dgraft_sender_answer_now(struct sender *sender, const struct dgraft_request *request,
                              enum dgraft_client_result result, const char *text);

#endif
