/* Accepts clients' links, and limits their number and their time (tcp.h).
 *
 * A link is *known* once the node has sent a datagram on it. With a key, the node answers only those who have it. A new
 * link displaces only one that is not known, so nobody without the key can push a client out. Only a known link may
 * use the relay, whose socket counts as another known link. */
#include "tcp_relay.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define KNOWN_MAX       1024u /* or a quarter of the process's descriptors */
#define SPARE_SLOTS     16u   /* for links that are not known, when all others are taken */
#define ACCEPTS_AT_ONCE 8u
#define UNKNOWN_NS      (2 * NS_PER_S)
#define IDLE_NS         (60 * NS_PER_S)
#define RELAY_IDLE_NS   (5 * NS_PER_S) /* a client that awaits an answer asks again sooner */
#define SWEEP_NS        (100 * NS_PER_MS)
#define TAG_NAMED       (UINT32_C(1) << 31) /* in a tag: the client has named this member, so the answer must, too */

enum { EVENT_LISTENER = TCP_SLOTS_MAX, EVENT_OTHER };

struct tcp_server {
    struct tcp_links links; /* first, for the callbacks */
    const struct tcp_peers *peers;
    struct dgraft_address local;
    int listener; /* -1: it could not follow a move */
    bool listener_rests;
    uint32_t serial; /* a tag is this times TCP_SLOTS_MAX, plus the slot */
    dgraft_time_ns sweep_at_ns;
};

/* If all descriptors are taken, drops the oldest link that is not known. SPARE_SLOTS ensures that there is one. */
static void displace_stranger(struct tcp_links *links)
{
    struct tcp_link *oldest = NULL;
    unsigned used = 0;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        used += (unsigned)(link->descriptor >= 0) + (unsigned)(link->relay >= 0);
        if (link->descriptor >= 0 && !link->is_known && (oldest == NULL || link->opened_at_ns < oldest->opened_at_ns)) {
            oldest = link;
        }
    }

    if (used >= links->slot_count) {
        assert(oldest != NULL);
        dgraft_tcp_link_drop(links, oldest);
    }
}

static dgraft_time_ns last_use_ns(const struct tcp_link *link)
{
    return link->relay >= 0 ? link->relayed_at_ns : link->heard_at_ns;
}

/* If the known links have all descriptors that they may, closes the one that has been idle longest. */
static void displace_idlest(struct tcp_links *links, const struct tcp_link *needy)
{
    struct tcp_link *idlest = NULL;
    unsigned used = 0;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        used += (unsigned)link->is_known + (unsigned)(link->relay >= 0);
        if (link->is_known && link != needy && (idlest == NULL || last_use_ns(link) < last_use_ns(idlest))) {
            idlest = link;
        }
    }

    if (idlest == NULL || used + SPARE_SLOTS < links->slot_count) {
        return;
    }
    if (idlest->relay >= 0) {
        dgraft_tcp_link_close_relay(links, idlest);
    } else {
        dgraft_tcp_link_drop(links, idlest);
    }
}

/* Returns false if no further connection can be accepted now. */
static bool accept_link(struct tcp_server *server)
{
    struct tcp_links *links = &server->links;
    struct sockaddr_in6 from = {.sin6_family = AF_UNSPEC};
    socklen_t size = sizeof from;
    const int descriptor = accept4(server->listener, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (descriptor < 0) {
        if (errno != EAGAIN) { /* without descriptors the listener would stay readable */
            server->listener_rests = dgraft_tcp_links_watch(links, EPOLL_CTL_MOD, server->listener, 0, EVENT_LISTENER);
        }
        return false;
    }

    displace_stranger(links);
    struct tcp_link *link = links->slots;
    while (link->descriptor >= 0) {
        link++;
    }

    struct dgraft_address source = {.size = size};
    memcpy(source.bytes, &from, sizeof from);
    server->serial = server->serial % ((TAG_NAMED - 1) / TCP_SLOTS_MAX) + 1;
    dgraft_put_u32(source.bytes + dgraft_tcp_tag_offset(&source),
                   server->serial * TCP_SLOTS_MAX + (uint32_t)(link - links->slots));
    if (dgraft_tcp_link_begin(links, link, descriptor, &source)) {
        dgraft_tcp_link_send(links, link, 0, &(struct dgraft_outgoing){.piece_count = 0}); /* the greeting */
    }
    return true;
}

static void take_other_event(struct tcp_links *links, const struct epoll_event *event)
{
    struct tcp_server *server = (struct tcp_server *)(void *)links;
    for (unsigned i = 0; event->data.u32 == EVENT_LISTENER && i < ACCEPTS_AT_ONCE && accept_link(server); i++) {
    }
    if (event->data.u32 >= TCP_EVENT_RELAY) {
        dgraft_tcp_relay_receive(links, server->peers, event);
    }
    dgraft_tcp_links_flush(links);
}

static void relay_datagram(struct tcp_server *server, struct tcp_link *link, dgraft_node_id member,
                           const struct dgraft_datagram *datagram)
{
    struct tcp_links *links = &server->links;
    const struct dgraft_transport *transport = server->peers->transport;
    struct dgraft_address to;
    const bool is_member =
        dgraft_node_set_has(server->peers->members, member) && transport->ops->peer_address(transport, member, &to);

    if (is_member && link->relay < 0) {
        displace_idlest(links, link);
        displace_stranger(links);
        dgraft_tcp_relay_open(links, link, &server->local);
    }
    if (is_member && link->relay >= 0) {
        dgraft_tcp_relay_send(link, &to, datagram);
    } else {
        dgraft_tcp_relay_refuse(links, link, member);
        dgraft_tcp_links_flush(links);
    }
}

static bool sort_item(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                      struct dgraft_datagram *datagram)
{
    struct tcp_server *server = (struct tcp_server *)(void *)links;
    if (member == 0) {
        return true;
    }
    if (!link->relays || !dgraft_tcp_relay_allows(datagram->bytes, datagram->size)) {
        return false;
    }

    if (member == server->peers->self) { /* behind a balancer, a client need not know where its link leads */
        datagram->source = dgraft_tcp_tagged(&link->address, dgraft_tcp_tag(&link->address) | TAG_NAMED);
        return true;
    }
    relay_datagram(server, link, member, datagram);
    return false;
}

/* Returns false and sets errno on failure. */
static bool open_listener(struct tcp_server *server)
{
    const int on = 1;
    struct sockaddr_in6 local;
    memcpy(&local, server->local.bytes, sizeof local);
    server->listener = socket(local.sin6_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (server->listener < 0) {
        return false;
    }

    (void)setsockopt(server->listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    (void)setsockopt(server->listener, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (bind(server->listener, (struct sockaddr *)&local, server->local.size) != 0 ||
        listen(server->listener, SOMAXCONN) != 0 ||
        !dgraft_tcp_links_watch(&server->links, EPOLL_CTL_ADD, server->listener, EPOLLIN, EVENT_LISTENER)) {
        dgraft_tcp_close(&server->listener);
    }
    return server->listener >= 0;
}

static void sweep(struct tcp_server *server, dgraft_time_ns now_ns)
{
    struct tcp_links *links = &server->links;
    server->sweep_at_ns = now_ns + SWEEP_NS;
    if (server->listener < 0) {
        (void)open_listener(server);
    } else if (server->listener_rests) {
        server->listener_rests =
            !dgraft_tcp_links_watch(links, EPOLL_CTL_MOD, server->listener, EPOLLIN, EVENT_LISTENER);
    }

    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        const dgraft_time_ns end_ns = link->is_known ? link->heard_at_ns + IDLE_NS : link->opened_at_ns + UNKNOWN_NS;
        if (link->descriptor >= 0 && now_ns > end_ns) {
            dgraft_tcp_link_drop(links, link);
        } else if (now_ns > link->relayed_at_ns + RELAY_IDLE_NS) {
            dgraft_tcp_link_close_relay(links, link);
        }
    }
}

size_t dgraft_tcp_server_receive(struct tcp_server *server, struct dgraft_datagram *out, size_t count)
{
    const dgraft_time_ns now_ns = tcp_now_ns();
    if (now_ns >= server->sweep_at_ns) {
        sweep(server, now_ns);
    }
    return dgraft_tcp_links_receive(&server->links, out, count);
}

void dgraft_tcp_server_send(struct tcp_server *server, const struct dgraft_outgoing *outgoing)
{
    struct tcp_links *links = &server->links;
    const uint32_t tag = dgraft_tcp_tag(&outgoing->address);
    const struct dgraft_address source = dgraft_tcp_tagged(&outgoing->address, tag & ~TAG_NAMED);
    struct tcp_link *link = &links->slots[tag % TCP_SLOTS_MAX % links->slot_count];
    if (!dgraft_address_equal(&link->address, &source)) {
        return; /* that link has ended */
    }

    if (!link->is_known) {
        displace_idlest(links, link);
        link->is_known = true;
    }
    if (!link->relays && server->peers->members != 0) {
        dgraft_tcp_relay_offer(links, link);
    }
    dgraft_tcp_link_send(links, link, (tag & TAG_NAMED) != 0 ? server->peers->self : 0, outgoing);
}

void dgraft_tcp_server_flush(struct tcp_server *server)
{
    dgraft_tcp_links_flush(&server->links);
}

void dgraft_tcp_server_count(const struct tcp_server *server, struct dgraft_transport_stats *stats)
{
    const struct dgraft_transport_stats *own = &server->links.stats;
    stats->sent_datagrams += own->sent_datagrams;
    stats->sent_bytes += own->sent_bytes;
    stats->received_datagrams += own->received_datagrams;
    stats->received_bytes += own->received_bytes;
    stats->send_failures += own->send_failures;
    stats->system_calls += own->system_calls;
}

int dgraft_tcp_server_descriptor(const struct tcp_server *server)
{
    return server->links.poller;
}

static bool listen_beside(struct tcp_server *server, int udp_socket)
{
    struct sockaddr_in6 local = {.sin6_family = AF_UNSPEC};
    socklen_t size = sizeof local;
    if (getsockname(udp_socket, (struct sockaddr *)&local, &size) != 0) {
        return false;
    }

    server->local.size = size;
    memcpy(server->local.bytes, &local, sizeof local);
    return open_listener(server);
}

bool dgraft_tcp_server_move(struct tcp_server *server, int udp_socket, int other)
{
    struct tcp_links *links = &server->links;
    (void)dgraft_tcp_links_watch(links, EPOLL_CTL_ADD, other, EPOLLIN, EVENT_OTHER); /* dup3 has removed it */
    for (unsigned i = 0; i < links->slot_count; i++) {
        dgraft_tcp_link_close_relay(links, &links->slots[i]);
    }

    (void)dgraft_tcp_links_watch(links, EPOLL_CTL_DEL, server->listener, 0, 0);
    dgraft_tcp_close(&server->listener);
    server->listener_rests = false;
    return listen_beside(server, udp_socket);
}

static void ignore_ending(struct tcp_links *links, const struct tcp_link *link)
{
    (void)links;
    (void)link;
}

struct tcp_server *dgraft_tcp_server_open(int udp_socket, int other, const struct tcp_peers *peers)
{
    struct rlimit files = {.rlim_cur = 0};
    struct tcp_server *server = malloc(sizeof *server);
    if (server == NULL) {
        return NULL;
    }

    *server = (struct tcp_server){
        .links = {.accepts = true, .ending = ignore_ending, .sort_item = sort_item, .other_event = take_other_event},
        .peers = peers,
        .listener = -1};
    (void)getrlimit(RLIMIT_NOFILE, &files);
    const unsigned known_max = (unsigned)dgraft_max(dgraft_min(files.rlim_cur / 4, KNOWN_MAX), 1);
    if (dgraft_tcp_links_open(&server->links, known_max + SPARE_SLOTS) && listen_beside(server, udp_socket) &&
        dgraft_tcp_links_watch(&server->links, EPOLL_CTL_ADD, other, EPOLLIN, EVENT_OTHER)) {
        return server;
    }

    const int error = errno;
    dgraft_tcp_server_free(server);
    errno = error;
    return NULL;
}

void dgraft_tcp_server_close_sockets(struct tcp_server *server)
{
    dgraft_tcp_close(&server->listener);
    dgraft_tcp_links_close_sockets(&server->links);
}

void dgraft_tcp_server_free(struct tcp_server *server)
{
    dgraft_tcp_close(&server->listener);
    dgraft_tcp_links_free(&server->links);
    free(server);
}
