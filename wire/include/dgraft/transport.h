/* A transport sends and receives datagrams. It does not interpret them, except that it knows the peers' addresses.
 * Datagrams may be lost, repeated, late or out of order.
 *
 * One thread at a time may use a transport. Sending and receiving never block. */
#ifndef DGRAFT_TRANSPORT_H
#define DGRAFT_TRANSPORT_H

#include <dgraft/buffer.h>
#include <dgraft/refusal.h>
#include <dgraft/status.h>
#include <dgraft/types.h>

#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The address that a datagram came from or is sent to: opaque, compared by its bytes. 28 bytes hold a sockaddr_in6. */
struct dgraft_address {
    uint8_t bytes[32];
    uint32_t size;  /* 0: none */
    uint32_t key;   /* on a sealed transport with two keys: the name of the key that sealed the datagram
                      (dgraft_key_name), so that the answer is sealed with the same; 0: the first key */
    bool opens_aes; /* on a sealed transport: the sender of the datagram also opens AES-256-GCM */
    bool monitor;   /* on a sealed transport: the sender has only the monitors' key */
    bool caller;    /* the same for the callers' key */
};

/* The kind of a message, for transports that can match a question with its answers. Others treat all as ONE_WAY. */
enum dgraft_send_class {
    DGRAFT_SEND_ONE_WAY = 1,
    DGRAFT_SEND_QUESTION = 2,
    DGRAFT_SEND_ANSWER = 3 /* `token` came with the question; if it is 0 or expired, the answer is sent as ONE_WAY */
};

/* How long the bytes of the pieces stay valid and unchanged. */
enum dgraft_piece_life {
    DGRAFT_PIECES_FOR_CALL = 0,   /* borrowed for the call: a transport with a queue must copy them, or flush */
    DGRAFT_PIECES_UNTIL_FLUSH = 1 /* retained until the next flush or close: the transport need not copy them */
};

struct dgraft_outgoing {
    dgraft_node_set to; /* the peers to send to; 0: send to `address` */
    struct dgraft_address address;
    enum dgraft_send_class class_;
    uint64_t token;             /* of an answer */
    uint64_t answers_within_ns; /* for a question: later answers are useless; 0: unknown. Only a hint */
    const struct iovec *pieces; /* the array is borrowed for the call; `life` says how long the bytes are */
    size_t piece_count;
    enum dgraft_piece_life life;
    size_t segment_bytes; /* 0: send one datagram. Otherwise the pieces are split into datagrams of this size, the last
                             of which may be shorter: a transport with segmentation sends them with one system call */
    bool singly; /* set for repetitions: no datagram of these is passed to the system in a batch with others, because
                    some hosts silently drop such batches */
};

struct dgraft_datagram {
    const uint8_t *bytes; /* view into buffer */
    size_t size;
    struct dgraft_buffer *buffer; /* one reference, which the receiver must release */
    struct dgraft_address source;
    uint64_t token;              /* of a question; 0 none */
    enum dgraft_refusal refusal; /* not ACCEPT: the transport refused this datagram for this reason; it is empty then */
};

struct dgraft_transport_stats {
    uint64_t sent_datagrams;
    uint64_t sent_bytes;
    uint64_t received_datagrams;
    uint64_t received_bytes;
    uint64_t send_failures;    /* refused by the operating system, and lost */
    uint64_t dropped_overflow; /* lost because a receive buffer was full, as far as the transport knows */
    uint64_t system_calls;
    uint32_t receive_buffer_bytes; /* size that the system granted, in the terms of the requested one; 0: unknown */
    uint32_t send_buffer_bytes;
    dgraft_node_set
        unreachable; /* a hint: peers that the network reported as unreachable, and that were not heard since */
    dgraft_node_set hears_group;     /* peers that a datagram to the multicast group reaches; empty without a group */
    dgraft_time_ns majority_trip_ns; /* time within which enough peers for a majority answer; 0: unknown */
    dgraft_node_set unresolved;      /* peers whose names cannot be looked up */
    bool probes;                     /* the transport probes all peers regularly, even if there is nothing to send */
    uint8_t probes_heard[DGRAFT_NODE_ID_MAX]; /* by id - 1: probes and answers from each peer, modulo 256 */
};

struct dgraft_sealer;

struct dgraft_transport {
    const struct dgraft_transport_ops *ops;
    size_t datagram_bytes_max; /* size of the largest datagram that it can send to any address */
    /* Size of the largest datagram that reaches all peers in one piece. It may change with every flush and receive;
     * larger datagrams that were made before that are still sent. 0: unknown, use datagram_bytes_max */
    size_t peer_bytes_max;
    bool one_send_for_all; /* sending to a set costs as much as to one peer; other peers may hear it */
    bool overhears;        /* datagrams for other peers may arrive here, too */
    bool encrypted;
    const struct dgraft_sealer *sealer; /* marks the transport's own datagrams, to prove that they come from a peer.
                                           NULL: they have no mark */
    uint32_t on_way_max; /* how many messages to one peer may be under way before further ones are lost; 0: unknown */
    const struct dgraft_sealer *other_sealer; /* marks made with it are accepted, too; NULL: none */
    uint32_t keys[2]; /* names of a sealed transport's keys: the first one seals, both open; 0: none */
};

/* Returns how large datagrams to peers should be. */
static inline size_t dgraft_transport_peer_bytes(const struct dgraft_transport *transport)
{
    return transport->peer_bytes_max != 0 ? transport->peer_bytes_max : transport->datagram_bytes_max;
}

/* What a transport has learned about a peer's port. */
enum dgraft_port_report {
    DGRAFT_PORT_NO_NEWS = 0,
    DGRAFT_PORT_SUSPECT = 1, /* the network refused some datagram to it; anybody can forge such a report */
    DGRAFT_PORT_CLOSED = 2,  /* the network refused the probe, and quoted its random bytes */
    DGRAFT_PORT_OPEN = 3     /* the peer answered the probe */
};

struct dgraft_transport_ops {
    const char *name; /* such as "udp" */
    /* Adds a peer or changes its address. `text` has the transport's form of address ("127.0.0.1:7001",
     * "[::1]:7001"). Returns UNSUPPORTED for an IPv6 link-local address if only udp can use it. */
    enum dgraft_status (*peer_add)(struct dgraft_transport *transport, dgraft_node_id id, const char *text);
    void (*peer_remove)(struct dgraft_transport *transport, dgraft_node_id id);
    /* Writes a peer's address, for fragments and answers. Returns false if there is no such peer. */
    bool (*peer_address)(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out);
    /* Sends a datagram, or queues it until flush. A failure for one receiver does not affect the others; it is counted,
     * and the datagram is lost. Returns TOO_LARGE if the datagram is larger than the transport can send, otherwise
     * OK. */
    enum dgraft_status (*send)(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing);
    /* Passes everything queued to the operating system. Pieces sent with UNTIL_FLUSH must not be freed or changed
     * before this. Afterwards the transport never reads them again, even if sending failed. */
    void (*flush)(struct dgraft_transport *transport);
    /* Takes up to `count` datagrams without waiting; returns how many. Each has a reference to release. If this returns
     * `count`, there may be more, although the descriptor does not show it, because the transport may have read several
     * at once: wait for the descriptor only after a smaller result. */
    size_t (*receive)(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count);
    /* Returns a file descriptor that polls readable when `receive` has something; -1 if there is none. */
    int (*descriptor)(const struct dgraft_transport *transport);
    /* Writes the address that the transport listens on as text, for example with the port that the system chose. */
    void (*local_address)(const struct dgraft_transport *transport, char *text, size_t text_bytes);
    void (*stats)(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats);
    /* Closes the transport. Queued datagrams that were not flushed are lost, and their pieces are not read. */
    void (*close)(struct dgraft_transport *transport);
    /* Tells a transport that has connections, looks up names or probes paths that a datagram from `source` came from
     * this peer. NULL: the transport does not need this. */
    void (*peer_heard)(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source);
    /* Sends a probe with random bytes at once, to find out whether a process still listens at a peer's port. Another
     * call for the same peer repeats the probe. Id 0, or another peer, ends it: its reports no longer count. NULL: the
     * transport cannot tell, and a crashed leader is replaced after the election timeout. */
    void (*port_probe)(struct dgraft_transport *transport, dgraft_node_id id);
    /* Returns what `receive` has learned about this peer's port since the last call, and forgets the news about all
     * peers. The id may be 0. NULL if port_probe is. */
    enum dgraft_port_report (*port_report)(struct dgraft_transport *transport, dgraft_node_id id);
    /* As peer_add, for an address that stands in for the peer's own: its name is still looked up, for `unresolved`.
     * NULL: peer_add is used. */
    enum dgraft_status (*peer_divert)(struct dgraft_transport *transport, dgraft_node_id id, const char *text);
    /* Returns the round trip time to a peer; 0: unknown. May be NULL. */
    dgraft_time_ns (*peer_trip_ns)(const struct dgraft_transport *transport, dgraft_node_id id);
    /* Watches for reports of a closed port about any datagram to this peer; id 0: to none. Datagrams count as sent at
     * `now_ns` until the next call. Returns that time for the newest one whose unguessable bytes a report has quoted
     * since the last call; 0: none. NULL: only reports about probes count. */
    dgraft_time_ns (*port_watch)(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns);
    /* Names the current members; peers may be other nodes, too. A transport relays its clients' datagrams only to
     * these. NULL: it relays nothing. */
    void (*members_set)(struct dgraft_transport *transport, dgraft_node_set members);
};

/* Writes an address as text, for messages to people. */
void dgraft_address_text(const struct dgraft_address *address, char *text, size_t text_bytes);

/* Returns ADDRESS and a sentence if the host in "[SCHEME://]HOST:PORT" is an IPv4 address in any other form than four
 * decimal numbers without leading zeros; otherwise OK. It checks nothing else. Options and dgraft_udp_resolve refuse
 * such an address. A transport accepts it for a peer, because a log of version 0.1 may hold it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_address_check(const char *text, char *why, size_t why_bytes);

/* Copies a member's address. If it has such a form, writes four decimal numbers instead, with the meaning that
 * inet_aton(3) gives it. */
void dgraft_address_normalize(const char *stored, char *text, size_t text_bytes);

bool dgraft_address_equal(const struct dgraft_address *a, const struct dgraft_address *b);

struct dgraft_udp_options {
    const char *listen;        /* "HOST:PORT", "[IPv6]:PORT"; port 0: any. NULL: this is a client, with any address.
                                * With "udp+tcp://" before it, clients may also come by TCP, at the same port */
    size_t datagram_bytes_max; /* at most 65,000; 0: to peers as large as their paths allow, to others 1,232 */
    const char *multicast;     /* "GROUP:PORT", the same for all peers: a message to several peers is sent only once.
                                  NULL: none */
    dgraft_node_id self;       /* this node's id, for answers to probes of the group; 0: unknown */
    uint32_t receive_buffer_bytes; /* requested size; 0: 4 MiB */
    uint32_t send_buffer_bytes;    /* requested size; 0: 4 MiB */
    /* Gets a sentence about a fault that only a person can fix, each once. Called on the thread that uses the
     * transport. NULL: none */
    void (*report)(void *context, const char *text);
    void *report_context;
};

/* Opens a UDP socket. A listening IPv6 socket serves IPv6 only; a client's socket reaches both families. If a name has
 * both an IPv4 and an IPv6 address, the IPv4 address is used. *why (unless NULL) gets one sentence on failure. Returns
 * OK, CONFIG, ADDRESS, ADDRESS_IN_USE, NETWORK, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_open(const struct dgraft_udp_options *options,
                                                   struct dgraft_transport **out, char *why, size_t why_bytes);

/* Closes the sockets of a transport that dgraft_udp_open made, and changes nothing else. A child made by fork calls it,
 * so that it does not keep the ports of its parent. Afterwards only `close` may be called. */
void dgraft_udp_close_sockets(struct dgraft_transport *transport);

/* Resolves "HOST:PORT" to an address that a client can send to. Returns OK; or ADDRESS and a sentence in `why`. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_resolve(const char *text, struct dgraft_address *out, char *why,
                                                      size_t why_bytes);

/* The same for all addresses of a name, IPv4 before IPv6. *count is the space in `out` before the call, and the number
 * of addresses after it: at most 8, and 0 on failure. Returns NOT_FOUND instead of ADDRESS if the text is valid, and
 * the name service does not know the host or does not answer. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_resolve_all(const char *text, struct dgraft_address *out, size_t *count,
                                                          char *why, size_t why_bytes);

/* Returns whether a datagram is a probe, or the answer to one, with which udp transports find out how large datagrams
 * to peers may be. Checks only the magic. `receive` never returns them, but packet captures contain them. */
bool dgraft_udp_probe_claims(const uint8_t *bytes, size_t size);

struct dgraft_bus_options {
    /* "HOST:PORT" or "[IPv6]:PORT" for tcp, port 0: any; "ipc:///PATH"; "inproc://NAME" within a process; HOST:PORT
     * after "tls+tcp://" or "ws://"; NULL: do not listen */
    const char *listen;
    /* This node dials peers with larger ids. Peers with smaller ids dial this node, which dials them only if it does
     * not hear them (see peer_heard). 0: dial all peers. */
    dgraft_node_id self;
    size_t datagram_bytes_max; /* limit for sent datagrams; 0: 2 MiB, the largest. Received ones may always be that
                                  large */
    /* For tls+tcp only; NULL: none. Names of PEM files, retained until close: this node's certificate, with its key;
     * and the certificate of the authority that signed all nodes' certificates. Peers without a valid certificate are
     * refused. A peer is dialed by its IP address, so its certificate matches only if it has that address as a name: as
     * its common name or a DNS entry, not as an IP entry. */
    const char *tls_identity;
    const char *tls_authority;
};

/* Opens a BUS of nanomsg-next-generation. Every connected peer receives everything that is sent. Unreachable peers are
 * dialed again. Peers' addresses have the form of `listen`. nng starts threads of its own; after a fork only one of the
 * processes may use the bus. *why (unless NULL) gets one sentence on failure. Returns OK, CONFIG, ADDRESS,
 * ADDRESS_IN_USE, NETWORK, NO_MEMORY; UNSUPPORTED if the bus was left out of the build. */
DGRAFT_MUST_USE enum dgraft_status dgraft_bus_open(const struct dgraft_bus_options *options,
                                                   struct dgraft_transport **out, char *why, size_t why_bytes);

/* Opens a bus as dgraft_bus_open does, and in addition surveys of nanomsg-next-generation for questions and their
 * answers, over connections of their own. These listen at the port 1,000 above that of the bus, or at its name followed
 * by "-survey". Options and results are those of dgraft_bus_open. */
DGRAFT_MUST_USE enum dgraft_status dgraft_survey_open(const struct dgraft_bus_options *options,
                                                      struct dgraft_transport **out, char *why, size_t why_bytes);

/* Transports within one process that share a hub, for simulators and tests. The hub calls `deliver` for each datagram
 * sent, and its owner decides whether, when and how often the datagram arrives. */
struct dgraft_memory_hub;

typedef void dgraft_memory_deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                                   const uint8_t *bytes, size_t size);

/* `deliver` NULL: every datagram arrives at once and in order. */
struct dgraft_memory_hub *dgraft_memory_hub_open(dgraft_memory_deliver *deliver, void *context);
void dgraft_memory_hub_close(struct dgraft_memory_hub *hub);

/* Copies a datagram into the inbox of the transport at `to`. It is lost if there is none, or if the inbox is full. */
void dgraft_memory_hub_inject(struct dgraft_memory_hub *hub, const struct dgraft_address *from,
                              const struct dgraft_address *to, const uint8_t *bytes, size_t size);

/* `name` is the transport's address, up to 31 bytes. `inbox_max` is the number of datagrams that may wait. */
DGRAFT_MUST_USE enum dgraft_status dgraft_memory_open(struct dgraft_memory_hub *hub, const char *name,
                                                      size_t datagram_bytes_max, size_t inbox_max,
                                                      struct dgraft_transport **out);
/* Writes the address of the transport with this name. */
void dgraft_memory_address(const char *name, struct dgraft_address *out);

#ifdef __cplusplus
}
#endif
#endif
