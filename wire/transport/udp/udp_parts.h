/* The types and functions that the files of the udp transport share: the transport itself, its send queue and its
 * receive buffers.
 *
 * The cost of UDP depends on the number of datagrams and system calls, not on the bytes. Datagrams to send are
 * therefore queued, as lists of pieces, and passed to the kernel in one sendmmsg. Datagrams of the same size become one
 * message with UDP_SEGMENT, whose pieces the kernel gathers. Received messages that the kernel has coalesced (UDP_GRO)
 * are split into views of one buffer. */
#ifndef DGRAFT_UDP_PARTS_H
#define DGRAFT_UDP_PARTS_H

#include "udp_names.h"
#include "wire/transport/pieces.h"
#include "wire/transport/tcp/tcp.h"
#include "wire/transport/without_key.h"

#include <dgraft/transport.h>

#include <netinet/in.h>
#include <sys/socket.h>

/* The size that every path carries in one piece, even through a tunnel: the smallest MTU of IPv6 without its headers
 * [RFC 8085]. */
#define UDP_DATAGRAM_BYTES_DEFAULT 1232u
#define UDP_DATAGRAM_BYTES_MAX     65000u
#define UDP_SOCKET_BUFFER_DEFAULT  (4u * 1024 * 1024)

#define UDP_DIRECT_BYTES     8192u /* from this size on, borrowed pieces are sent at once, and not copied */
#define UDP_SEND_BATCH       128u  /* two of the largest sets of receivers */
#define UDP_SEND_VECTORS     1024u /* the most that one message may have (IOV_MAX) */
#define UDP_SEND_ARENA_BYTES (512u * 1024)

/* A coalesced message has up to 64 KiB, so each place in the receive buffer is that large. If a place never held much,
 * only its first pages are ever used, so small datagrams do not cost 64 KiB of memory each. */
#define UDP_PLACE_BYTES   (64u * 1024)
#define UDP_RECEIVE_BATCH 32u
#define UDP_POOL_PLACES   128u
#define UDP_SPILL_BATCH   8u
#define UDP_SPILL_BYTES   (32u * 1024 * 1024)
#define UDP_CONTROL_BYTES 96u /* the size of segments, the count of losses, and the local address */
#define UDP_SEGMENTS_MAX  64u /* the kernel's limit per message */

/* An address of this host, as the kernel takes it for the source of a datagram. */
union dgraft_udp_local {
    struct in6_pktinfo six; /* the larger one */
    struct in_pktinfo four;
};

#define UDP_LOCALS_MAX 64u

/* The addresses at which datagrams have arrived (udp_local.c). */
struct dgraft_udp_locals {
    union dgraft_udp_local of[UDP_LOCALS_MAX]; /* a ring; dgraft_address.local is a place in it, from 1 */
    uint64_t added;
};

/* The options of a message: its source address, then the size of its segments. Either may be missing. */
struct dgraft_udp_control {
    _Alignas(struct cmsghdr) uint8_t bytes[CMSG_SPACE(sizeof(union dgraft_udp_local)) + CMSG_SPACE(sizeof(uint16_t))];
    size_t source_bytes;
    size_t width;
};

/* Messages for the next sendmmsg. Datagrams of the same size to the same receivers, queued one after the other, become
 * one message with several segments. Their vectors are contiguous, and the messages to all receivers share them. */
struct dgraft_udp_outbox {
    struct mmsghdr messages[UDP_SEND_BATCH];
    struct dgraft_udp_control controls[UDP_SEND_BATCH];
    size_t bytes[UDP_SEND_BATCH];      /* of the message */
    unsigned segments[UDP_SEND_BATCH]; /* number of datagrams in it */
    unsigned open_count;               /* how many of the newest messages, one per receiver, can take further segments;
                                          0: none */
    size_t open_width;                 /* size of their segments */
    uint8_t open_local;                /* their source */
    struct sockaddr_in6 receivers[UDP_SEND_BATCH];
    int errors[UDP_SEND_BATCH]; /* after sending: the errno of a refused message, otherwise 0 */
    unsigned count;
    struct iovec vectors[UDP_SEND_VECTORS]; /* they refer to the arena, or to bytes that the sender retains */
    unsigned vector_count;
    uint8_t *arena; /* copies of bytes that were borrowed for a call */
    size_t arena_bytes;
    size_t arena_used;
    bool was_full;   /* the socket has refused a message for lack of buffer space */
    bool sent_large; /* in this round of probes, a datagram of more than the size that always arrives */
};

/* The memory for received messages. It exists until the transport is closed and all references are released. */
struct dgraft_udp_pool {
    uint8_t *memory; /* UDP_POOL_PLACES places */
    struct dgraft_buffer buffers[UDP_POOL_PLACES];
    struct dgraft_buffer *free;
    size_t lent;        /* number of buffers with references, including those on the heap */
    size_t spill_bytes; /* size of those on the heap */
    bool closed;
};

/* A received message: one datagram, or several coalesced ones. */
struct dgraft_udp_arrival {
    struct dgraft_buffer *buffer;
    size_t offset; /* of the next datagram */
    size_t size;
    size_t segment_bytes; /* size of each datagram except the last */
    struct dgraft_address source;
    bool to_group; /* it was sent to the multicast group */
};

struct dgraft_udp_inbox {
    struct dgraft_udp_pool *pool;
    uint8_t *spill; /* UDP_SPILL_BATCH places, which are used only if the pool is exhausted */
    struct dgraft_udp_arrival arrivals[UDP_RECEIVE_BATCH];
    unsigned came_before; /* messages that the last system call has received into the pool */
    unsigned first;
    unsigned count;
    uint32_t overflow_seen; /* the kernel's counter, which wraps around */
    bool from_group;        /* the group's socket is being read, not the transport's own */
};

/* What is known about the path to a peer. */
struct dgraft_udp_path {
    size_t bytes;    /* the largest datagram that arrives in one piece */
    size_t asked;    /* size of the large probe in the last round; 0: none */
    unsigned misses; /* rounds in a row in which only the small probe was answered */
    unsigned rested; /* rounds in a row without a large probe, because the last one was answered */
    unsigned pause;  /* rounds for which its port still counts as closed */
    unsigned pauses; /* since it was last heard */
    bool doubted;    /* it was sent another probe in this round, because its port may be closed */
    bool small_came;
    bool large_came;
    dgraft_time_ns trip_ns;       /* round trip time, without single delays; 0: unknown */
    struct dgraft_address source; /* of the peer's newest frame, which address translation may have changed */
};

/* A multicast group, and the peers that receive datagrams sent to it. */
struct dgraft_udp_group {
    int descriptor; /* socket that receives from the group; -1: there is no group */
    int either;     /* polls readable if this socket or the transport's own does; -1 without a group */
    struct dgraft_address address;
    struct dgraft_address self; /* the transport's own address, because it receives its own datagrams, too */
    dgraft_node_set hears;      /* peers that answered the last round's probe */
    size_t bytes;               /* and the probe's size: larger datagrams are not sent to the group */
    dgraft_node_set answered;   /* peers that answered in this round */
    size_t asked;
    uint64_t token; /* of this round's probe */
};

/* The probe of a peer's port, and the news for port_report. */
struct dgraft_udp_port_probe {
    dgraft_node_id id; /* 0: none is under way */
    uint64_t token;
    enum dgraft_port_report report;
    dgraft_node_set refused; /* peers to which the network refused any datagram */
};

#define UDP_PROBE_BYTES  32u
#define UDP_QUOTED_BYTES 40u   /* of a refused datagram: the header of a seal, and 64 encrypted bits */
#define UDP_WATCHED_MAX  4096u /* a whole window of forwarded commands */
#define UDP_PLAIN_MAX    3u    /* datagrams in a round trip that need no marker */

struct dgraft_udp_token {
    uint64_t bits;
    dgraft_time_ns at_ns;
};

/* The newest datagrams to the peer of port_watch. Times are the caller's. */
struct dgraft_udp_watch {
    dgraft_node_id id; /* 0: none */
    bool is_wanted;    /* the transport's user acts on reports of closed ports */
    dgraft_time_ns now_ns;
    dgraft_time_ns refused_ns;
    unsigned markers;                             /* queued since the last flush */
    dgraft_time_ns plain_until_ns[UDP_PLAIN_MAX]; /* a ring: when the round trips of those without a token end */
    uint64_t plain_count;
    uint64_t sent_count;
    struct dgraft_udp_token sent[UDP_WATCHED_MAX]; /* a ring */
};

struct dgraft_udp {
    struct dgraft_transport transport;
    int descriptor;
    int family;
    bool both_families;                              /* an IPv6 socket that also reaches IPv4: a client's */
    bool segmentation;                               /* UDP_SEGMENT works, as far as known */
    size_t segment_bytes_max;                        /* larger segments were refused, because they exceed the device's
                                                        MTU */
    bool errors_wait;                                /* a system call reported an error of an earlier datagram */
    struct dgraft_address peers[DGRAFT_NODE_ID_MAX]; /* id is at [id - 1]; size 0: none */
    struct dgraft_udp_names *names;                  /* NULL: all peers have numeric addresses */
    dgraft_node_set closed;                          /* peers whose port counts as closed (udp_pause.c) */
    dgraft_node_set named_heard;                     /* peers heard from their addresses in this round, if there are
                                                        names */
    dgraft_node_id self;                             /* 0: unknown */
    bool serves;                                     /* it listens, so it may be a peer */
    bool loopback_only;                              /* as in struct dgraft_udp_options */
    dgraft_node_set beyond_loopback;                 /* peers that have no address because of that, and were reported */
    char *listen_name;                               /* HOST:PORT, if HOST is a name; otherwise NULL */
    unsigned listen_rounds;                          /* rounds since the address of the socket was checked */
    unsigned listen_misses;                          /* checks in a row in which the host did not have it */
    void (*report)(void *context, const char *text); /* as in struct dgraft_udp_options */
    void *report_context;
    bool follows_paths; /* no size was configured: the paths determine it */
    struct dgraft_udp_path paths[DGRAFT_NODE_ID_MAX];
    dgraft_time_ns path_round_ns; /* when to send the next probes */
    bool skipped_round;           /* the last round of probes was left out */
    uint64_t path_tokens[2];      /* of this round and the one before, because an answer may take longer than a round */
    dgraft_time_ns path_sent_ns[2];
    struct dgraft_udp_port_probe port_probe;
    struct dgraft_udp_group group;
    struct dgraft_udp_locals locals;
    struct tcp_server *tcp; /* NULL: clients come by UDP only */
    struct tcp_peers tcp_peers;
    struct dgraft_transport_stats stats;
    struct dgraft_udp_outbox out;
    struct dgraft_udp_inbox in;
    struct dgraft_udp_watch watch;
};

static inline struct dgraft_udp *dgraft_udp_of(struct dgraft_transport *transport)
{
    return (struct dgraft_udp *)(void *)transport;
}

static inline const struct dgraft_udp *dgraft_udp_of_const(const struct dgraft_transport *transport)
{
    return (const struct dgraft_udp *)(const void *)transport;
}

/* Returns whether the transport may listen at an address, or exchange datagrams with it. */
static inline bool dgraft_udp_may_use(const struct dgraft_udp *udp, const struct dgraft_address *address)
{
    return !udp->loopback_only || dgraft_address_is_loopback(address);
}

/* Returns the descriptor that polls readable when a datagram has arrived by UDP. */
static inline int dgraft_udp_sockets_descriptor(const struct dgraft_udp *udp)
{
    return udp->group.either >= 0 ? udp->group.either : udp->descriptor;
}

enum dgraft_udp_port { DGRAFT_UDP_PORT_ANY = 1, DGRAFT_UDP_PORT_GIVEN = 2 };

/* Resolves "HOST:PORT" to a socket address of `family`. AF_UNSPEC prefers IPv4 to IPv6, so that a name with both means
 * the same for listening and for sending. Waits for the name service; numeric addresses never wait. */
enum dgraft_status dgraft_udp_lookup(const char *text, int family, enum dgraft_udp_port kind,
                                     struct dgraft_address *out, char *why, size_t why_bytes);

/* All addresses of a name, IPv4 before IPv6. Beyond the limit they are ignored. */
#define UDP_ANSWERS_MAX 8u
struct dgraft_udp_answers {
    struct dgraft_address of[UDP_ANSWERS_MAX];
    unsigned count;
};
enum dgraft_status dgraft_udp_lookup_all(const char *text, int family, struct dgraft_udp_answers *out);
bool dgraft_udp_answers_have(const struct dgraft_udp_answers *answers, const struct dgraft_address *address);

/* The same as dgraft_udp_lookup for a numeric address. Returns NOT_FOUND for a name; UNSUPPORTED, as
 * dgraft_udp_lookup_all does, if there are only addresses of the other family. */
enum dgraft_status dgraft_udp_read_numbers(const char *text, int family, struct dgraft_address *out);

/* Returns whether a text must be looked up now and then. That holds for the name of a host or of an interface. */
bool dgraft_udp_needs_lookups(const char *text, int family);

/* udp.c: reports a fault to the transport's user. */
void dgraft_udp_report(const struct dgraft_udp *udp, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* udp.c: uses the addresses that were found for names. */
void dgraft_udp_names_take(struct dgraft_udp *udp);
/* A peer whose name has several addresses may send from another one than the one in use here. Invalid ids are
 * ignored. */
void dgraft_udp_peer_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source);

enum dgraft_status dgraft_udp_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing);
void dgraft_udp_flush(struct dgraft_transport *transport);
/* Passes messages to the kernel; errors[] has the result for each. A refused message does not stop the others, except
 * that a full socket buffer also stops all later ones. No other function sends: the kernel may report an error of an
 * earlier datagram here, and if nobody read it, the socket would stay readable and keep its owner busy. */
void dgraft_udp_hand_over(struct dgraft_udp *udp, struct mmsghdr *messages, int *errors, unsigned count);

/* Reads the socket's errors and marks the peers that they are about; marks a peer that was heard as reachable. */
void dgraft_udp_errors_take(struct dgraft_udp *udp);
void dgraft_udp_heard(struct dgraft_udp *udp, const struct dgraft_address *source);
enum dgraft_port_report dgraft_udp_port_report(struct dgraft_transport *transport, dgraft_node_id id);

/* udp_watch.c: notes a probe's token; notes a datagram, and returns true and a marker that must be sent before it; notes
 * a report of a closed port. */
void dgraft_udp_watch_remember(struct dgraft_udp *udp, dgraft_node_id id, uint64_t token);
bool dgraft_udp_watch_sending(struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing,
                              uint8_t marker[UDP_PROBE_BYTES]);
void dgraft_udp_watch_refused(struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *quoted, size_t size);
dgraft_time_ns dgraft_udp_port_watch(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns);

/* udp_local.c: asks the kernel for the local address of each datagram, if the socket has several. */
void dgraft_udp_local_watch(const struct dgraft_udp *udp);
/* Returns the value for dgraft_address.local that an item of a received message's control data gives; 0: none. */
uint8_t dgraft_udp_local_note(struct dgraft_udp *udp, const struct cmsghdr *item);
/* Makes a message leave from that address. `control` is retained until the message is sent. */
void dgraft_udp_local_attach(const struct dgraft_udp *udp, uint8_t place, struct dgraft_udp_control *control,
                             struct msghdr *message);
/* Returns whether a send fails with this error if the host has lost the source address. */
bool dgraft_udp_local_may_be_gone(int error);
/* Writes an item of control data. Returns the space that it takes. */
size_t dgraft_udp_control_put(uint8_t *at, int level, int type, const void *value, size_t size);

/* Where a datagram may be fragmented that is too large for a link. */
enum dgraft_udp_cutting { DGRAFT_UDP_CUT_ANYWHERE = 1, DGRAFT_UDP_CUT_NOWHERE = 2 };
void dgraft_udp_cutting_set(struct dgraft_udp *udp, enum dgraft_udp_cutting cutting);

/* Sets options that improve performance if the kernel has them, but are not required. Sizes 0: the default. */
void dgraft_udp_options_set(struct dgraft_udp *udp, uint32_t receive_buffer_bytes, uint32_t send_buffer_bytes);

/* Returns whether this host has an address, also if that is unknown; and whether a node whose host has lost the address
 * `from` may listen at `to`: this host must have it, and no other host would reach a loopback address. */
bool dgraft_udp_host_has(const struct dgraft_address *address);
bool dgraft_udp_host_moved(const struct dgraft_address *from, const struct dgraft_address *to);

/* A host may get another address while a node runs, and the node's name follows. Once a round, checks whether the host
 * still has the address of the socket; if not, looks up the name that the node listens at. Then listens at an address
 * that was found for it, if the host has that one. */
void dgraft_udp_listen_check(struct dgraft_udp *udp);
void dgraft_udp_listen_move(struct dgraft_udp *udp, const struct dgraft_address *address);

/* Requests a size for a socket buffer, beyond the system's limit if permitted. Returns the size that was granted. */
uint32_t dgraft_udp_buffer_ask(int descriptor, int option, int force, uint32_t bytes);

/* udp_group.c. The caller must close what was opened, even after a failure. */
enum dgraft_status dgraft_udp_group_open(struct dgraft_udp *udp, const char *text, uint32_t receive_buffer_bytes,
                                         char *why, size_t why_bytes);
/* Sends to the group, and receives from it, at the interface of the transport's new socket. */
void dgraft_udp_group_move(struct dgraft_udp *udp);
void dgraft_udp_group_close(struct dgraft_udp_group *group);
/* Returns which of these peers a datagram of this size should reach through the group: several, or none. */
dgraft_node_set dgraft_udp_group_reaches(const struct dgraft_udp *udp, dgraft_node_set to, size_t datagram_bytes);

/* udp_path.c: a peer was added or changed its address; a peer was removed; sends probes if it is time (call it after a
 * flush). */
void dgraft_udp_path_begin(struct dgraft_udp *udp, dgraft_node_id id);
void dgraft_udp_path_end(struct dgraft_udp *udp);
void dgraft_udp_paths_probe(struct dgraft_udp *udp);
void dgraft_udp_port_probe(struct dgraft_transport *transport, dgraft_node_id id);
/* Writes an answer to no probe, with a random token. Returns false if there are no random bytes. */
bool dgraft_udp_marker_make(const struct dgraft_udp *udp, uint8_t marker[UDP_PROBE_BYTES]);
dgraft_time_ns dgraft_udp_peer_trip_ns(const struct dgraft_transport *transport, dgraft_node_id id);
/* Returns whether these bytes, of which there may be any number, repeat the token of the probe of this peer's port. */
bool dgraft_udp_port_probe_quoted(const struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *bytes, size_t size);
/* Sends a peer the small probe of this round. */
void dgraft_udp_path_probe(struct dgraft_udp *udp, dgraft_node_id id);
/* Returns the time within which enough peers answer to form a majority with this node; 0: unknown. */
dgraft_time_ns dgraft_udp_majority_trip(const struct dgraft_udp *udp);
/* Handles a probe or the answer to one. Returns false if the datagram is neither. */
bool dgraft_udp_path_take(struct dgraft_udp *udp, const struct dgraft_datagram *datagram, bool to_group);

/* udp_pause.c: handles a report that a peer's port is closed, which quotes these bytes; a peer was heard, or has another
 * address; a round of probes begins; returns the peers that are sent nothing. */
void dgraft_udp_pause_begin(struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *bytes, size_t size);
void dgraft_udp_pause_end(struct dgraft_udp *udp, dgraft_node_id id);
void dgraft_udp_pause_count_round(struct dgraft_udp *udp, dgraft_node_id id);
dgraft_node_set dgraft_udp_paused(const struct dgraft_udp *udp);

/* Writes the source address of a message. Returns false if no answer can reach it. */
bool dgraft_udp_source(const struct sockaddr_in6 *source, socklen_t size, struct dgraft_address *out);

/* Returns false if there is no memory. */
bool dgraft_udp_inbox_open(struct dgraft_udp_inbox *inbox);
void dgraft_udp_inbox_close(struct dgraft_udp_inbox *inbox);
size_t dgraft_udp_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count);

#endif
