/* Accepts clients' links, and limits their number and their time (tcp.h).
 *
 * A link is *known* once the node has sent a datagram on it. With a key, the node answers only those who have it. A new
 * link displaces only one that is not known, so nobody without the key can push a client out. */
#include "tcp_links.h"

#include "min_max.h"
#include "time_units.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define KNOWN_MAX       1024u /* or a quarter of the process's descriptors */
#define SPARE_SLOTS     16u   /* for links that are not known, when all others are taken */
#define ACCEPTS_AT_ONCE 8u
#define UNKNOWN_NS      (2 * NS_PER_S)
#define IDLE_NS         (60 * NS_PER_S)
#define SWEEP_NS        (100 * NS_PER_MS)

enum { EVENT_LISTENER = TCP_SLOTS_MAX, EVENT_OTHER };

struct tcp_server {
    struct tcp_links links; /* first, for the callbacks */
    int listener;
    bool listener_rests;
    uint32_t serial; /* a tag is this times TCP_SLOTS_MAX, plus the slot */
    dgraft_time_ns sweep_at_ns;
};

/* Returns a free slot; or else that of the oldest link that is not known. SPARE_SLOTS ensures that there is one. */
static struct tcp_link *choose_slot(struct tcp_links *links)
{
    struct tcp_link *oldest = NULL;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        if (link->descriptor < 0) {
            return link;
        }
        if (!link->is_known && (oldest == NULL || link->opened_at_ns < oldest->opened_at_ns)) {
            oldest = link;
        }
    }
    assert(oldest != NULL);
    return oldest;
}

/* If that makes too many known links, drops the one that has been silent longest. */
static void make_known(struct tcp_links *links, struct tcp_link *newcomer)
{
    struct tcp_link *idlest = NULL;
    unsigned known = 0;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        known += link->is_known ? 1 : 0;
        if (link->is_known && (idlest == NULL || link->heard_at_ns < idlest->heard_at_ns)) {
            idlest = link;
        }
    }
    if (idlest != NULL && known + SPARE_SLOTS == links->slot_count) {
        dgraft_tcp_link_drop(links, idlest);
    }
    newcomer->is_known = true;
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
    struct tcp_link *link = choose_slot(links);
    struct dgraft_address source = {.size = size};
    memcpy(source.bytes, &from, sizeof from);
    server->serial = server->serial % (UINT32_MAX / TCP_SLOTS_MAX) + 1;
    dgraft_put_u32(source.bytes + dgraft_tcp_tag_offset(&source),
                   server->serial * TCP_SLOTS_MAX + (uint32_t)(link - links->slots));
    dgraft_tcp_link_drop(links, link);
    if (dgraft_tcp_link_begin(links, link, descriptor, &source)) {
        dgraft_tcp_link_send(links, link, &(struct dgraft_outgoing){.piece_count = 0}); /* the greeting */
    }
    return true;
}

static void take_other_event(struct tcp_links *links, uint32_t number)
{
    struct tcp_server *server = (struct tcp_server *)(void *)links;
    for (unsigned i = 0; number == EVENT_LISTENER && i < ACCEPTS_AT_ONCE && accept_link(server); i++) {
    }
    dgraft_tcp_links_flush(links);
}

static void sweep(struct tcp_server *server, dgraft_time_ns now_ns)
{
    struct tcp_links *links = &server->links;
    server->sweep_at_ns = now_ns + SWEEP_NS;
    if (server->listener_rests) {
        server->listener_rests =
            !dgraft_tcp_links_watch(links, EPOLL_CTL_MOD, server->listener, EPOLLIN, EVENT_LISTENER);
    }
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        const dgraft_time_ns end_ns = link->is_known ? link->heard_at_ns + IDLE_NS : link->opened_at_ns + UNKNOWN_NS;
        if (link->descriptor >= 0 && now_ns > end_ns) {
            dgraft_tcp_link_drop(links, link);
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
    struct tcp_link *link = &links->slots[dgraft_tcp_tag(&outgoing->address) % TCP_SLOTS_MAX % links->slot_count];
    if (!dgraft_address_equal(&link->address, &outgoing->address)) {
        return; /* that link has ended */
    }
    if (!link->is_known) {
        make_known(links, link);
    }
    dgraft_tcp_link_send(links, link, outgoing);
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

/* Returns false and sets errno on failure. */
static bool listen_beside(struct tcp_server *server, int udp_socket)
{
    struct sockaddr_in6 local = {.sin6_family = AF_UNSPEC};
    socklen_t size = sizeof local;
    const int on = 1;
    if (getsockname(udp_socket, (struct sockaddr *)&local, &size) != 0) {
        return false;
    }
    server->listener = socket(local.sin6_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (server->listener < 0) {
        return false;
    }
    (void)setsockopt(server->listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    (void)setsockopt(server->listener, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    return bind(server->listener, (struct sockaddr *)&local, size) == 0 && listen(server->listener, SOMAXCONN) == 0 &&
           dgraft_tcp_links_watch(&server->links, EPOLL_CTL_ADD, server->listener, EPOLLIN, EVENT_LISTENER);
}

void dgraft_tcp_server_move(struct tcp_server *server, int udp_socket, int other)
{
    (void)dgraft_tcp_links_watch(&server->links, EPOLL_CTL_DEL, server->listener, 0, 0);
    dgraft_tcp_close(&server->listener);
    server->listener_rests = false;
    (void)listen_beside(server, udp_socket);
    (void)dgraft_tcp_links_watch(&server->links, EPOLL_CTL_ADD, other, EPOLLIN, EVENT_OTHER); /* dup3 has removed it */
}

static void ignore_ending(struct tcp_links *links, const struct tcp_link *link)
{
    (void)links;
    (void)link;
}

struct tcp_server *dgraft_tcp_server_open(int udp_socket, int other)
{
    struct rlimit files = {.rlim_cur = 0};
    struct tcp_server *server = malloc(sizeof *server);
    if (server == NULL) {
        return NULL;
    }
    *server = (struct tcp_server){.links = {.accepts = true, .ending = ignore_ending, .other_event = take_other_event},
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
