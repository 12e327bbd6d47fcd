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
    uint32_t size; /* number of `bytes` in use; 0: no address */
    /* On a sealed transport: the name (dgraft_key_name) of the key that sealed the received datagram, so that the
     * answer is sealed with the same key. 0: seal with the first key. */
    uint32_t key;
    bool opens_aes; /* on a sealed transport: the sender of the datagram can also open AES-256-GCM */
    bool monitor;   /* on a sealed transport: the datagram was sealed with the monitors' key */
    bool caller;    /* on a sealed transport: the datagram was sealed with the callers' key */
    /* On udp: says at which of this host's addresses the datagram arrived, so that the answer leaves from there. Only that
     * transport can read it. 0: the system chooses. */
    uint8_t local;
};

/* The kind of a message, for transports that can match a question with its answers. Others treat all as ONE_WAY. */
enum dgraft_send_class {
    DGRAFT_SEND_ONE_WAY = 1,
    DGRAFT_SEND_QUESTION = 2, /* a message that expects answers, such as a vote request */
    /* The answer to a QUESTION, with the `token` that came with it. If the token is 0 or has expired, the answer is
     * sent as ONE_WAY. */
    DGRAFT_SEND_ANSWER = 3
};

/* How long the bytes that dgraft_outgoing.pieces points to stay valid and unchanged. */
enum dgraft_piece_life {
    DGRAFT_PIECES_FOR_CALL = 0,   /* borrowed for the call: a transport with a queue must copy them, or flush */
    DGRAFT_PIECES_UNTIL_FLUSH = 1 /* retained until the next flush or close: the transport need not copy them */
};

/* A datagram to send, or several of equal size, and their receivers. */
struct dgraft_outgoing {
    dgraft_node_set to;            /* the peers to send to; 0: send to `address` */
    struct dgraft_address address; /* the receiver if `to` is 0 */
    enum dgraft_send_class class_;
    uint64_t token; /* for an ANSWER: the token of the datagram that it answers */
    /* For a QUESTION: answers that take longer than this are useless; 0: unknown. It is only a hint, and the library's
     * transports ignore it. */
    uint64_t answers_within_ns;
    /* The bytes to send, in order. The array is borrowed for the call; `life` says how long the bytes stay valid. */
    const struct iovec *pieces;
    size_t piece_count;
    enum dgraft_piece_life life;
    /* 0: send one datagram. Otherwise the pieces are split into datagrams of this size, the last of which may be
     * shorter. A transport with segmentation offload sends them with one system call. */
    size_t segment_bytes;
    /* Keeps these datagrams out of segmentation offload batches, which some hosts silently drop. Set it for
     * retransmissions. */
    bool singly;
};

/* A received datagram. */
struct dgraft_datagram {
    const uint8_t *bytes; /* view into buffer */
    size_t size;
    struct dgraft_buffer *buffer; /* one reference, which the receiver must release; may be NULL if `size` is 0 */
    struct dgraft_address source;
    uint64_t token;              /* for a QUESTION: the token to send with the answer; 0: none */
    enum dgraft_refusal refusal; /* ACCEPT, or why the transport refused this datagram, which is then empty */
};

struct dgraft_transport_stats {
    uint64_t sent_datagrams;
    uint64_t sent_bytes;
    uint64_t received_datagrams;
    uint64_t received_bytes;
    uint64_t send_failures;    /* datagrams that could not be sent, and were lost */
    uint64_t dropped_overflow; /* datagrams lost because a receive buffer was full, as far as the transport knows */
    uint64_t system_calls;
    /* Size of the receive buffer that the system granted; 0: unknown. It is half of what Linux reports, so that it can
     * be compared with the requested size. */
    uint32_t receive_buffer_bytes;
    /* Size of the send buffer that the system granted, halved like `receive_buffer_bytes`; 0: unknown. */
    uint32_t send_buffer_bytes;
    /* Peers that the network has reported as unreachable, and that have not been heard since. It is only a hint. */
    dgraft_node_set unreachable;
    dgraft_node_set hears_group;     /* peers that a datagram to the multicast group reaches; empty without a group */
    dgraft_time_ns majority_trip_ns; /* time within which enough peers for a majority answer; 0: unknown */
    dgraft_node_set unresolved;      /* peers whose names cannot be looked up */
    bool probes;                     /* the transport probes all peers regularly, even if there is nothing to send */
    uint8_t probes_heard[DGRAFT_NODE_ID_MAX]; /* at [id - 1]: count of that peer's probes and answers, modulo 256 */
};

struct dgraft_sealer;

struct dgraft_transport {
    const struct dgraft_transport_ops *ops;
    /* Size of the largest datagram that the transport can send to every address. */
    size_t datagram_bytes_max;
    /* Size of the largest datagram that reaches all peers without IP fragmentation. It may change with every flush and
     * receive; larger datagrams that were made before that are still sent. 0: unknown, use datagram_bytes_max. */
    size_t peer_bytes_max;
    bool one_send_for_all; /* it finds its own way to each peer, as a bus does; other peers may hear what is sent */
    bool overhears;        /* datagrams for other peers may arrive here, too */
    bool encrypted;        /* this is a sealed transport (sealing.h) */
    /* Makes the MACs that prove that the transport's own datagrams, such as probes, come from a peer. NULL: they have
     * no MAC. */
    const struct dgraft_sealer *sealer;
    /* How many messages to one peer may be in flight before further ones are lost; 0: unknown. */
    uint32_t on_way_max;
    /* The sealer of a second key, whose MACs are accepted as well as those of `sealer`; NULL: none. */
    const struct dgraft_sealer *other_sealer;
    /* The names (dgraft_key_name) of a sealed transport's `key` and `other_key`; 0: none. */
    uint32_t keys[2];
};

/* Returns the size that datagrams to peers should not exceed. */
static inline size_t dgraft_transport_peer_bytes(const struct dgraft_transport *transport)
{
    return transport->peer_bytes_max != 0 ? transport->peer_bytes_max : transport->datagram_bytes_max;
}

/* What a transport has learned about a peer's port. */
enum dgraft_port_report {
    DGRAFT_PORT_NO_NEWS = 0,
    DGRAFT_PORT_SUSPECT = 1, /* the network refused some datagram to the port; anybody can forge such a report */
    DGRAFT_PORT_CLOSED = 2,  /* the network refused the probe, and quoted its random bytes */
    DGRAFT_PORT_OPEN = 3     /* the peer answered the probe */
};

struct dgraft_transport_ops {
    const char *name; /* such as "udp" */
    /* Adds a peer or changes its address. `text` is an address in the transport's own form, such as "127.0.0.1:7001" or
     * "[::1]:7001". Bus and survey return UNSUPPORTED for an IPv6 link-local address, which only udp can use. */
    enum dgraft_status (*peer_add)(struct dgraft_transport *transport, dgraft_node_id id, const char *text);
    /* Forgets a peer and its address. An unknown id is ignored. */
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
    /* Takes up to `count` datagrams without waiting, and returns how many. The caller must release each one's buffer.
     * If the result is `count`, more may be waiting although the descriptor does not show it, because the transport may
     * have read several at once. So wait for the descriptor only after a smaller result. */
    size_t (*receive)(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count);
    /* Returns a file descriptor that polls readable when `receive` has a datagram; -1 if the transport has no
     * descriptor. */
    int (*descriptor)(const struct dgraft_transport *transport);
    /* Writes the address that the transport listens on as text, for example with the port that the system chose. */
    void (*local_address)(const struct dgraft_transport *transport, char *text, size_t text_bytes);
    /* Copies the transport's current statistics to *stats. */
    void (*stats)(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats);
    /* Closes the transport. Queued datagrams that were not flushed are lost, and their pieces are not read. */
    void (*close)(struct dgraft_transport *transport);
    /* Tells a transport that has connections, looks up names or probes paths that a datagram from `source` came from
     * this peer. NULL: the transport does not need this. */
    void (*peer_heard)(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source);
    /* Sends a probe with random bytes at once, to find out whether a process still listens at a peer's port. Another
     * call for the same peer repeats the probe. A call with id 0 or another peer ends the probe, and reports about it
     * no longer count. NULL: the transport cannot tell, and a crashed leader is replaced only after the election
     * timeout. */
    void (*port_probe)(struct dgraft_transport *transport, dgraft_node_id id);
    /* Returns what `receive` has learned about this peer's port since the last call, and clears the reports about all
     * peers. With id 0 it only clears them. NULL if `port_probe` is NULL. */
    enum dgraft_port_report (*port_report)(struct dgraft_transport *transport, dgraft_node_id id);
    /* Sends a peer's datagrams to a substitute address, given as for `peer_add`. The host name of the peer's own
     * address is still looked up, for `unresolved` in the statistics. This function may be NULL: the driver then calls
     * `peer_add`. */
    enum dgraft_status (*peer_divert)(struct dgraft_transport *transport, dgraft_node_id id, const char *text);
    /* Returns the round trip time to a peer; 0: unknown. May be NULL. */
    dgraft_time_ns (*peer_trip_ns)(const struct dgraft_transport *transport, dgraft_node_id id);
    /* Watches for "port unreachable" errors about any datagram to this peer; id 0 ends the watch. Returns the send time
     * of the newest datagram that has caused such an error since the last call; 0: none. An error counts only if it
     * quotes bytes that a forger cannot guess. A datagram's send time is the `now_ns` of the last call before it was
     * sent. NULL: only errors about probes count. */
    dgraft_time_ns (*port_watch)(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns);
    /* Tells the transport which nodes are the current members; its peers may include other nodes. The transport relays
     * its TCP clients' datagrams only to members. NULL: it relays nothing. */
    void (*members_set)(struct dgraft_transport *transport, dgraft_node_set members);
};

/* Writes an address as text, for messages to people. */
void dgraft_address_text(const struct dgraft_address *address, char *text, size_t text_bytes);

/* Checks the notation of an IPv4 address in "[SCHEME://]HOST:PORT". Returns ADDRESS and a sentence in `why` if the host
 * is numeric, but not four decimal numbers from 0 to 255 without leading zeros; otherwise OK. It checks nothing else.
 * Options and dgraft_udp_resolve refuse such an address. A transport accepts it for a peer, because a log of version
 * 0.1 may hold it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_address_check(const char *text, char *why, size_t why_bytes);

/* Copies a member's address to `text`. If the host is an IPv4 address in an unusual notation that inet_aton(3) reads,
 * such as 10.0.5, the copy has the same address as four decimal numbers. */
void dgraft_address_normalize(const char *stored, char *text, size_t text_bytes);

/* Returns whether two addresses have the same `size` and `bytes`. The other fields are ignored. */
bool dgraft_address_equal(const struct dgraft_address *a, const struct dgraft_address *b);

struct dgraft_udp_options {
    /* The address to listen on: "HOST:PORT" or "[IPv6]:PORT"; port 0: any. With the prefix "udp+tcp://", clients may
     * also connect by TCP at the same port. NULL: this is a client, and the system chooses its address. */
    const char *listen;
    /* Size of the largest datagram to send, at most 65,000. 0: 1,232, but a listening transport sends its peers
     * datagrams as large as their paths allow. */
    size_t datagram_bytes_max;
    /* A multicast group as "GROUP:PORT", the same on all peers; NULL: none. A datagram to several peers that are known
     * to receive the group is then sent only once, unless it is very small. */
    const char *multicast;
    /* This node's id, which the transport puts into its probes and its answers to probes; 0: unknown. */
    dgraft_node_id self;
    uint32_t receive_buffer_bytes; /* size to request for the socket's receive buffer; 0: 4 MiB */
    uint32_t send_buffer_bytes;    /* size to request for the socket's send buffer; 0: 4 MiB */
    /* Called with a sentence when the transport finds a fault that only a person can fix, once for each fault. It runs
     * on the thread that uses the transport. May be NULL. */
    void (*report)(void *context, const char *text);
    void *report_context; /* passed to `report` */
    /* Keeps the transport on this machine, as datagrams that are not sealed should be: `listen` must be a loopback
     * address, `multicast` is refused, and nothing is sent to or received from any other address. */
    bool loopback_only;
};

/* Opens a UDP transport. A listening IPv6 socket serves IPv6 only; a client's socket reaches both families. If a name
 * has both an IPv4 and an IPv6 address, the IPv4 address is used. Returns OK, CONFIG, ADDRESS, ADDRESS_IN_USE, NETWORK
 * or NO_MEMORY; NO_KEY if `loopback_only` forbids an option. After an error `why` has one sentence; it may be NULL if
 * `why_bytes` is 0. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_open(const struct dgraft_udp_options *options,
                                                   struct dgraft_transport **out, char *why, size_t why_bytes);

/* Closes the sockets of a transport that dgraft_udp_open made, and changes nothing else. A child made by fork calls it,
 * so that it does not keep the ports of its parent. Afterwards only `close` may be called. */
void dgraft_udp_close_sockets(struct dgraft_transport *transport);

/* Resolves "HOST:PORT" to an address that a client can send to. Returns OK; or ADDRESS and a sentence in `why`. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_resolve(const char *text, struct dgraft_address *out, char *why,
                                                      size_t why_bytes);

/* Resolves "HOST:PORT" to all its addresses, IPv4 before IPv6. *count is the space in `out` before the call, and the
 * number of addresses after it: at most 8, and 0 on failure. A name that resolves only to 127.0.1.1, as a Debian host's
 * own name does, also gets [::1]. Returns OK; ADDRESS if the text is invalid; or NOT_FOUND if the name service does not
 * know the host or does not answer. After an error `why` has a sentence. */
DGRAFT_MUST_USE enum dgraft_status dgraft_udp_resolve_all(const char *text, struct dgraft_address *out, size_t *count,
                                                          char *why, size_t why_bytes);

/* Returns whether a datagram is one of the udp transport's probes, such as a path MTU probe, or the answer to one.
 * Checks only the magic and the minimum size. Packet captures contain such datagrams, but `receive` does not return
 * them, except that a sealed transport refuses one with a wrong MAC. */
bool dgraft_udp_probe_claims(const uint8_t *bytes, size_t size);

struct dgraft_bus_options {
    /* The address to listen on: "HOST:PORT" or "[IPv6]:PORT" for tcp, port 0: any; "tls+tcp://HOST:PORT";
     * "ws://HOST:PORT"; "ipc:///PATH"; or "inproc://NAME" within a process. NULL: do not listen. */
    const char *listen;
    /* This node's id; 0: unknown. A datagram to this id alone is a beacon (see dgraft_bus_open). */
    dgraft_node_id self;
    /* Size of the largest datagram to send, at most 2 MiB; 0: 2 MiB. Received datagrams may always have 2 MiB. */
    size_t datagram_bytes_max;
    /* For tls+tcp: the name of a PEM file with this node's certificate and its key, retained until close; NULL: none. A
     * node is dialed by its IP address, so its certificate must have that address as a name: as its common name or a
     * DNS entry, not as an IP entry. */
    const char *tls_identity;
    /* For tls+tcp: the name of a PEM file with the certificate of the authority that signed all nodes' certificates,
     * retained until close; NULL: none. Peers without a valid certificate are refused. */
    const char *tls_authority;
    /* Refuses a `listen` with NO_KEY, and dials no peer, unless its address is loopback, ipc or inproc. */
    bool loopback_only;
};

/* Opens a transport on BUS sockets of nng (nanomsg-next-generation). Peers' addresses have the form of options->listen.
 * It dials each peer, and sends that peer's datagrams over that connection. If a receiver cannot be dialed, all nodes
 * that have dialed this one hear the datagram. If you call `peer_heard`, also send two datagrams to options->self once
 * a second, as the driver does. One takes the accepted connections and one the dialed ones, to show that they work.
 *
 * Returns OK, CONFIG, ADDRESS, ADDRESS_IN_USE or NETWORK; NO_MEMORY, also if nng cannot start its threads; UNSUPPORTED
 * if the bus was left out of the build, or the process was forked after a use of nng. After an error `why` has one
 * sentence; it may be NULL if `why_bytes` is 0. */
DGRAFT_MUST_USE enum dgraft_status dgraft_bus_open(const struct dgraft_bus_options *options,
                                                   struct dgraft_transport **out, char *why, size_t why_bytes);

/* Opens a bus as dgraft_bus_open does, and also nng's survey sockets, which carry the classes QUESTION and ANSWER over
 * connections of their own. They listen at the bus's port plus 1,000, or at its name followed by "-survey". A QUESTION
 * also goes over the bus, so it may arrive twice. Options and results are those of dgraft_bus_open. */
DGRAFT_MUST_USE enum dgraft_status dgraft_survey_open(const struct dgraft_bus_options *options,
                                                      struct dgraft_transport **out, char *why, size_t why_bytes);

/* Connects in-memory transports within one process, for simulators and tests. The hub's owner can decide whether, when
 * and how often each datagram arrives: see dgraft_memory_deliver. */
struct dgraft_memory_hub;

/* Called by a memory hub for each datagram that is sent; `bytes` are borrowed for the call. The datagram arrives only
 * if the hub's owner passes it to dgraft_memory_hub_inject, now or later. */
typedef void dgraft_memory_deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                                   const uint8_t *bytes, size_t size);

/* Opens a hub for in-memory transports. If `deliver` is NULL, every datagram arrives at once and in order. Returns NULL
 * if there is no memory. */
struct dgraft_memory_hub *dgraft_memory_hub_open(dgraft_memory_deliver *deliver, void *context);

/* Frees a hub. Its transports must still be closed; datagrams that they send from now on are lost. NULL is ignored. */
void dgraft_memory_hub_close(struct dgraft_memory_hub *hub);

/* Copies a datagram into the inbox of the transport at `to`. It is lost if there is none, or if the inbox is full. */
void dgraft_memory_hub_inject(struct dgraft_memory_hub *hub, const struct dgraft_address *from,
                              const struct dgraft_address *to, const uint8_t *bytes, size_t size);

/* Opens an in-memory transport on a hub. `name` is its address: 1 to 31 printable ASCII characters. `inbox_max` is the
 * number of datagrams that may wait to be received. Returns OK; CONFIG if a limit is 0 or too large; ADDRESS if the
 * name is invalid; ADDRESS_IN_USE; or NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_memory_open(struct dgraft_memory_hub *hub, const char *name,
                                                      size_t datagram_bytes_max, size_t inbox_max,
                                                      struct dgraft_transport **out);

/* Writes the address of the in-memory transport with this name, which need not exist. */
void dgraft_memory_address(const char *name, struct dgraft_address *out);

#ifdef __cplusplus
}
#endif
#endif
