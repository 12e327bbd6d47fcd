/* Finds out how large a datagram can be to reach every peer in one piece [RFC 8899].
 *
 * The kernel knows the MTU of the route to a peer: that of its device, or less if a router has reported so by ICMP.
 * That is not sufficient, because some paths silently lose datagrams that are too large. So twice a second each peer is
 * sent two probes that must not be fragmented: a small one and one of the route's size. A peer normally answers each of
 * them before the next round.
 *
 *   - A size that was answered is used. While no large datagrams are sent, it is checked only every five seconds, and
 *     if all peers answer, the small probes are sent once a second.
 *   - If a peer answers only small probes, its path loses larger ones, and it is sent datagrams of the size that always
 *     arrives.
 *   - If a peer answers none, it is away, which says nothing about its path. It is then sent only small probes: the
 *     address may have been named by an untrusted host, and its owner has not requested anything.
 *
 * The small probes also show whether a peer is heard at all, and whether it answers at the address in use, if its name
 * has several (udp_names.h). So they are sent even if a size is configured. A small probe with a token of its own shows
 * whether a peer's port is closed (udp_errors.c).
 *
 *   offset  width  field of a probe, which is filled up with zeros, and of its answer, which is not (little-endian)
 *        0      4  magic "dgpp"; of an answer "dgpa"
 *        4      4  length of the probe's datagram in bytes
 *        8      8  token: drawn at random by the sender of the probe, for each round
 *       16      4  id of the receiver of the probe, as its sender knows it; 0: all that receive the multicast group
 *       20      4  id of the sender of this datagram; 0: unknown
 *       24      8  mark of bytes 0 to 23, which nobody can make without the cluster's key; 0: there is no key */
#include "udp_parts.h"
#include "wire/posix/clock.h"
#include "wire/posix/min_max.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define PROBE_MAGIC     0x70706764u /* "dgpp" */
#define ANSWER_MAGIC    0x61706764u /* "dgpa" */
#define MARKED_BYTES    24u
#define ROUND_NS        (500 * NS_PER_MS)
#define MISSES_MAX      3u
#define RESTS_MAX       9u
#define FOUR_HEAD_BYTES 28u /* headers of IPv4 and UDP */
#define SIX_HEAD_BYTES  48u /* headers of IPv6 and UDP */
#define ROUTE_BYTES_MIN 512u

static dgraft_time_ns clock_now(void)
{
    return clock_now_ns(CLOCK_MONOTONIC_COARSE);
}

/* Returns the size of the largest datagram that the route to an address carries, as far as the kernel knows; 0: there
 * is no route, or the system does not tell its MTU. The route may depend on the source address. */
static size_t route_bytes(const struct dgraft_udp *udp, const struct dgraft_address *address)
{
    const bool four = udp->family == AF_INET;
    const size_t head = four ? FOUR_HEAD_BYTES : SIX_HEAD_BYTES;
    struct sockaddr_in6 to;
    struct sockaddr_in6 from;
    int mtu = 0;
    socklen_t size = sizeof mtu;
    socklen_t from_size = sizeof from;
    const int asks = socket(udp->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (asks < 0) {
        return 0;
    }

    memcpy(&to, address->bytes, address->size);
    if (getsockname(udp->descriptor, (struct sockaddr *)&from, &from_size) == 0) {
        from.sin6_port = 0; /* the port is at the same place for IPv4 */
        (void)bind(asks, (struct sockaddr *)&from, from_size);
    }
    if (connect(asks, (struct sockaddr *)&to, address->size) != 0 ||
        getsockopt(asks, four ? IPPROTO_IP : IPPROTO_IPV6, four ? IP_MTU : IPV6_MTU, &mtu, &size) != 0) {
        mtu = 0;
    }

    close(asks);
    if (mtu <= 0) {
        return 0;
    }

    const size_t bytes = (size_t)mtu > head + ROUTE_BYTES_MIN ? (size_t)mtu - head : ROUTE_BYTES_MIN;
    return dgraft_min_size(bytes, UDP_DATAGRAM_BYTES_MAX);
}

/* Uses the smallest size over all peers, because a message to several peers is encoded once. */
static void update_datagram_size(struct dgraft_udp *udp)
{
    size_t least = 0;
    for (unsigned i = 0; i < DGRAFT_NODE_ID_MAX; i++) {
        if (udp->peers[i].size != 0 && (least == 0 || udp->paths[i].bytes < least)) {
            least = udp->paths[i].bytes;
        }
    }
    udp->transport.peer_bytes_max = least;
}

void dgraft_udp_path_begin(struct dgraft_udp *udp, dgraft_node_id id)
{
    if (udp->follows_paths) {
        udp->paths[id - 1] = (struct dgraft_udp_path){.bytes = UDP_DATAGRAM_BYTES_DEFAULT};
        udp->path_round_ns = 0;
        update_datagram_size(udp);
    }
}

void dgraft_udp_path_end(struct dgraft_udp *udp)
{
    if (udp->follows_paths) {
        update_datagram_size(udp);
    }
}

/* Sends a datagram at once. It does not count in the statistics, which are about datagrams of the transport's user. */
static void send_now(struct dgraft_udp *udp, const struct dgraft_address *address, uint8_t *bytes, size_t size)
{
    struct sockaddr_in6 to;
    struct iovec piece = {.iov_base = bytes, .iov_len = size};
    struct mmsghdr message = {
        .msg_hdr = {.msg_name = &to, .msg_namelen = address->size, .msg_iov = &piece, .msg_iovlen = 1}};
    struct dgraft_udp_control control;
    int error = 0; /* a failure counts as a lost datagram */
    const uint64_t system_calls = udp->stats.system_calls;
    memcpy(&to, address->bytes, address->size);
    dgraft_udp_local_attach(udp, address->local, &control, &message.msg_hdr);
    dgraft_udp_hand_over(udp, &message, &error, 1);
    udp->stats.system_calls = system_calls;
}

static uint64_t mark_by(const struct dgraft_sealer *sealer, const uint8_t *bytes)
{
    return sealer != NULL ? dgraft_sealer_mark(sealer, bytes, MARKED_BYTES) : 0;
}

/* Returns whether a mark is valid, and the key that made it; NULL: there is no key. */
static bool check_mark(const struct dgraft_udp *udp, const uint8_t *bytes, const struct dgraft_sealer **sealer)
{
    const struct dgraft_sealer *const known[] = {udp->transport.sealer, udp->transport.other_sealer};
    *sealer = NULL;
    for (size_t i = 0; i < 2 && *sealer == NULL; i++) {
        if (known[i] != NULL && dgraft_get_u64(bytes + MARKED_BYTES) == mark_by(known[i], bytes)) {
            *sealer = known[i];
        }
    }
    return *sealer != NULL || known[0] == NULL;
}

/* Builds a probe in `datagram`, and sends it to a peer; id 0: to the group. */
static void send_probe(struct dgraft_udp *udp, dgraft_node_id id, uint64_t token, uint8_t *datagram, size_t bytes)
{
    memset(datagram, 0, bytes);
    dgraft_put_u32(datagram, PROBE_MAGIC);
    dgraft_put_u32(datagram + 4, (uint32_t)bytes);
    dgraft_put_u64(datagram + 8, token);
    dgraft_put_u32(datagram + 16, id);
    dgraft_put_u32(datagram + 20, udp->self);
    dgraft_put_u64(datagram + MARKED_BYTES, mark_by(udp->transport.sealer, datagram));
    send_now(udp, id != 0 ? &udp->peers[id - 1] : &udp->group.address, datagram, bytes);
}

static void probe(struct dgraft_udp *udp, dgraft_node_id id, size_t bytes)
{
    uint8_t *datagram = udp->out.arena; /* unused after a flush */
    send_probe(udp, id, id != 0 ? udp->path_tokens[0] : udp->group.token, datagram, bytes);
}

void dgraft_udp_port_probe(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    struct dgraft_udp_port_probe *port = &udp->port_probe;
    uint8_t datagram[UDP_PROBE_BYTES];
    if (id != port->id) {
        const bool drawn = dgraft_node_id_valid(id) &&
                           getrandom(&port->token, sizeof port->token, GRND_NONBLOCK) == sizeof port->token;
        port->id = drawn ? id : 0;
        port->report = DGRAFT_PORT_NO_NEWS;
        if (drawn) { /* the peer's last messages may end the probe before its report arrives */
            dgraft_udp_watch_remember(udp, id, port->token);
        }
    }
    if (port->id != 0 && udp->peers[id - 1].size != 0) {
        send_probe(udp, id, port->token, datagram, sizeof datagram);
    }
}

bool dgraft_udp_marker_make(const struct dgraft_udp *udp, uint8_t marker[UDP_PROBE_BYTES])
{
    memset(marker, 0, UDP_PROBE_BYTES);
    dgraft_put_u32(marker, ANSWER_MAGIC);
    dgraft_put_u32(marker + 4, UDP_PROBE_BYTES);
    dgraft_put_u32(marker + 16, udp->self);
    dgraft_put_u32(marker + 20, udp->self);
    return getrandom(marker + 8, 8, GRND_NONBLOCK) == 8;
}

bool dgraft_udp_port_probe_quoted(const struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *bytes, size_t size)
{
    return id != 0 && id == udp->port_probe.id && size >= 16 && dgraft_get_u64(bytes + 8) == udp->port_probe.token;
}

void dgraft_udp_path_probe(struct dgraft_udp *udp, dgraft_node_id id)
{
    uint8_t datagram[UDP_PROBE_BYTES];
    send_probe(udp, id, udp->path_tokens[0], datagram, sizeof datagram);
}

/* Evaluates the answers of the last round. Returns whether there were any. */
static bool conclude(struct dgraft_udp_path *path)
{
    const bool answered = path->small_came || path->large_came;
    if (path->large_came) {
        path->misses = 0;
    } else if (path->small_came && path->asked != 0 && ++path->misses >= MISSES_MAX &&
               path->bytes > UDP_DATAGRAM_BYTES_DEFAULT) {
        path->bytes = UDP_DATAGRAM_BYTES_DEFAULT;
    }
    path->small_came = false;
    path->large_came = false;
    return answered;
}

/* Returns whether the small probe is enough for this round. The large one, and asking for the route, are most of an idle
 * node's work. */
static bool may_rest(const struct dgraft_udp *udp, const struct dgraft_udp_path *path)
{
    const bool is_confirmed = path->large_came || path->rested > 0 || !udp->follows_paths;
    return path->small_came && is_confirmed && !udp->out.sent_large && path->rested < RESTS_MAX;
}

/* Leaves out every second round while all paths rest: the answers to the last one then count for both. Returns whether it
 * has left out this one. */
static bool skip_round(struct dgraft_udp *udp)
{
    bool skips = !udp->skipped_round && udp->group.descriptor < 0 && udp->closed == 0;
    for (unsigned i = 0; i < DGRAFT_NODE_ID_MAX && skips; i++) {
        skips = udp->peers[i].size == 0 || may_rest(udp, &udp->paths[i]);
    }
    for (unsigned i = 0; i < DGRAFT_NODE_ID_MAX && skips; i++) {
        if (udp->peers[i].size != 0) {
            udp->paths[i].rested++;
        }
    }
    udp->skipped_round = skips;
    return skips;
}

/* Sends a probe to the group. Peers that answer receive its datagrams; the others are sent them directly, at least
 * until the next round. The probe may be fragmented, as all datagrams to the group may be. */
static void ask_group(struct dgraft_udp *udp)
{
    struct dgraft_udp_group *group = &udp->group;
    group->hears = group->answered;
    group->bytes = group->asked;
    group->answered = 0;
    group->asked = dgraft_transport_peer_bytes(&udp->transport);
    probe(udp, 0, group->asked);
}

void dgraft_udp_paths_probe(struct dgraft_udp *udp)
{
    const bool asks = udp->serves || udp->group.descriptor >= 0;
    const dgraft_time_ns now_ns = asks ? clock_now() : 0;
    dgraft_node_set answered = 0;
    uint64_t drawn[2];
    if (!asks || now_ns < udp->path_round_ns) {
        return;
    }

    udp->path_round_ns = now_ns + ROUND_NS;
    dgraft_udp_listen_check(udp);
    if (skip_round(udp) || getrandom(drawn, sizeof drawn, GRND_NONBLOCK) != sizeof drawn) {
        return;
    }

    udp->path_tokens[1] = udp->path_tokens[0];
    udp->path_sent_ns[1] = udp->path_sent_ns[0];
    udp->path_tokens[0] = drawn[0];
    udp->path_sent_ns[0] = now_ns;
    udp->group.token = drawn[1]; /* the whole group learns it, so it must not be valid for the paths */
    udp->segment_bytes_max = UDP_DATAGRAM_BYTES_MAX; /* sizes that were refused may be possible now */
    dgraft_udp_cutting_set(udp, DGRAFT_UDP_CUT_NOWHERE);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct dgraft_udp_path *path = &udp->paths[id - 1];
        if (udp->peers[id - 1].size == 0 || !udp->serves) {
            continue;
        }
        const bool rests = may_rest(udp, path);
        const bool here = conclude(path);
        answered |= here ? dgraft_node_set_of(id) : 0;
        path->rested = rests ? path->rested + 1 : 0;
        dgraft_udp_pause_count_round(udp, id);
        if (dgraft_node_set_has(dgraft_udp_paused(udp), id)) {
            path->asked = path->rested = 0;
            continue;
        }
        if (rests) {
            path->asked = 0;
            probe(udp, id, UDP_PROBE_BYTES);
            continue;
        }
        const size_t route = route_bytes(udp, &udp->peers[id - 1]);
        path->asked = here && udp->follows_paths ? route : 0;
        if (route != 0) {
            path->bytes = dgraft_min_size(route, path->bytes);
        }
        probe(udp, id, UDP_PROBE_BYTES);
        if (path->asked != 0) {
            probe(udp, id, path->asked);
        }
    }

    if (udp->follows_paths) {
        update_datagram_size(udp);
    }

    dgraft_udp_names_judge(udp->names, answered | udp->named_heard, 0);
    udp->named_heard = 0;
    udp->out.sent_large = false;
    dgraft_udp_cutting_set(udp, DGRAFT_UDP_CUT_ANYWHERE);
    if (udp->group.descriptor >= 0) {
        ask_group(udp);
    }
}

/* Updates the round trip time. A busy peer answers late now and then; a long path takes long each time. */
static void measure(struct dgraft_udp_path *path, dgraft_time_ns trip_ns)
{
    const bool less = path->trip_ns == 0 || trip_ns < path->trip_ns;
    path->trip_ns = less ? trip_ns + 1 : (7 * path->trip_ns + trip_ns) / 8;
}

dgraft_time_ns dgraft_udp_peer_trip_ns(const struct dgraft_transport *transport, dgraft_node_id id)
{
    return dgraft_node_id_valid(id) ? dgraft_udp_of_const(transport)->paths[id - 1].trip_ns : 0;
}

static int by_time(const void *a, const void *b)
{
    const dgraft_time_ns one = *(const dgraft_time_ns *)a;
    const dgraft_time_ns other = *(const dgraft_time_ns *)b;
    return one < other ? -1 : one > other;
}

dgraft_time_ns dgraft_udp_majority_trip(const struct dgraft_udp *udp)
{
    dgraft_time_ns trips[DGRAFT_NODE_ID_MAX] = {0};
    size_t peers = 0;
    size_t known = 0;

    for (unsigned i = 0; i < DGRAFT_NODE_ID_MAX; i++) {
        peers += udp->peers[i].size != 0;
        if (udp->peers[i].size != 0 && udp->paths[i].trip_ns != 0) {
            trips[known++] = udp->paths[i].trip_ns;
        }
    }

    const size_t wanted = (peers + 1) / 2;
    qsort(trips, known, sizeof trips[0], by_time);
    return wanted > 0 && known >= wanted ? trips[wanted - 1] : 0;
}

/* Returns the peer with this address, as a set; 0: none. */
static dgraft_node_set peer_at(const struct dgraft_udp *udp, const struct dgraft_address *address)
{
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        if (dgraft_address_equal(&udp->peers[id - 1], address)) {
            return dgraft_node_set_of(id);
        }
    }
    return 0;
}

/* Returns the peer that a datagram names as its sender, as a set. A mark alone does not prove the sender, because
 * others can repeat the datagram, or send it back. */
static dgraft_node_set speaker(const uint8_t *bytes)
{
    const uint32_t id = dgraft_get_u32(bytes + 20);
    return id == 0 ? ~(dgraft_node_set)0 : id <= DGRAFT_NODE_ID_MAX ? dgraft_node_set_of(id) : 0;
}

/* Returns whether a probe comes from a peer's address, or from the source of the frames of the peer that it names. */
static bool comes_from_peer(const struct dgraft_udp *udp, const struct dgraft_datagram *probe)
{
    const uint32_t id = dgraft_get_u32(probe->bytes + 20);
    return peer_at(udp, &probe->source) != 0 || (dgraft_node_id_valid(id) && udp->peers[id - 1].size != 0 &&
                                                 dgraft_address_equal(&udp->paths[id - 1].source, &probe->source));
}

/* Answers a probe, with a mark by the same key. Hosts that are not peers get no answer. Nor does a probe for the group
 * that arrived directly: another node forwarded it, to make it seem that this node receives the group's datagrams. */
static void answer(struct dgraft_udp *udp, const struct dgraft_datagram *asked, const struct dgraft_sealer *sealer,
                   bool to_group)
{
    uint8_t bytes[UDP_PROBE_BYTES];
    const bool asks_group = dgraft_get_u32(asked->bytes + 16) == 0;
    if (comes_from_peer(udp, asked) && dgraft_get_u32(asked->bytes + 4) == asked->size && asks_group == to_group) {
        memcpy(bytes, asked->bytes, sizeof bytes);
        dgraft_put_u32(bytes, ANSWER_MAGIC);
        dgraft_put_u32(bytes + 20, udp->self);
        dgraft_put_u64(bytes + MARKED_BYTES, mark_by(sealer, bytes));
        send_now(udp, &asked->source, bytes, sizeof bytes);
    }
}

bool dgraft_udp_probe_claims(const uint8_t *bytes, size_t size)
{
    const uint32_t magic = size >= UDP_PROBE_BYTES ? dgraft_get_u32(bytes) : 0;
    return magic == PROBE_MAGIC || magic == ANSWER_MAGIC;
}

bool dgraft_udp_path_take(struct dgraft_udp *udp, const struct dgraft_datagram *datagram, bool to_group)
{
    const struct dgraft_sealer *sealer = NULL;
    if (!dgraft_udp_probe_claims(datagram->bytes, datagram->size)) {
        return false;
    }
    if (!check_mark(udp, datagram->bytes, &sealer)) {
        return false; /* the sealed transport refuses and counts it */
    }
    if (dgraft_get_u32(datagram->bytes) == PROBE_MAGIC) {
        const uint32_t sender = dgraft_get_u32(datagram->bytes + 20);
        if (dgraft_node_id_valid(sender) && dgraft_get_u32(datagram->bytes + 16) == udp->self) {
            udp->stats.probes_heard[sender - 1]++; /* from any address: it may be translated */
        }
        dgraft_udp_peer_heard(&udp->transport, sender, &datagram->source);
        answer(udp, datagram, sealer, to_group);
        return true;
    }

    const uint32_t id = dgraft_get_u32(datagram->bytes + 16);
    const uint32_t bytes = dgraft_get_u32(datagram->bytes + 4);
    const uint64_t token = dgraft_get_u64(datagram->bytes + 8);
    if (dgraft_udp_port_probe_quoted(udp, id, datagram->bytes, datagram->size) &&
        dgraft_node_set_has(speaker(datagram->bytes), id)) {
        udp->port_probe.report = DGRAFT_PORT_OPEN;
        return true;
    }

    const unsigned round = token == udp->path_tokens[0] ? 0 : 1;
    if (bytes == 0 || token == 0 || token != (id != 0 ? udp->path_tokens[round] : udp->group.token)) {
        return true; /* late, or forged */
    }
    if (id == 0 && bytes == udp->group.asked) {
        udp->group.answered |= peer_at(udp, &datagram->source) & speaker(datagram->bytes);
    } else if (udp->serves && id >= 1 && id <= DGRAFT_NODE_ID_MAX &&
               dgraft_node_set_has(speaker(datagram->bytes), id)) {
        struct dgraft_udp_path *path = &udp->paths[id - 1];
        udp->stats.probes_heard[id - 1]++;
        path->small_came = path->small_came || bytes == UDP_PROBE_BYTES;
        measure(path, clock_now() - udp->path_sent_ns[round]);
        if (bytes == path->asked) { /* 0 if a size is configured */
            path->large_came = true;
            path->bytes = path->asked;
            update_datagram_size(udp);
        }
    }
    return true;
}
