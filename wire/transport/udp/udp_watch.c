/* Remembers 64 unguessable bits of the datagrams to one peer, so that a report about any of them can be believed. A host
 * reports only six datagrams in a row, and a busy node has sent more than that before the first report arrives.
 *
 * A sealed datagram has such bits: the first encrypted ones. Others have none. So if several of them are under way, a
 * marker with random bits goes between them. It looks like a late answer to a probe, which every version ignores. */
#include "udp_parts.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <string.h>

/* The datagrams of one flush arrive together, so one marker serves for all. But a long path may shuffle them. Each
 * further marker splits a message that the kernel would have sent in one piece. */
#define LONG_TRIP_NS (2 * NS_PER_MS)
#define MARKERS_MAX  8u

/* Returns the unguessable bits at the beginning of a datagram; 0: it has none. */
static uint64_t token_of(const uint8_t *bytes, size_t size)
{
    if (size >= UDP_QUOTED_BYTES && dgraft_get_u32(bytes) == DGRAFT_SEAL_MAGIC) {
        return dgraft_get_u64(bytes + DGRAFT_SEAL_HEADER_BYTES);
    }
    return dgraft_udp_probe_claims(bytes, size) ? dgraft_get_u64(bytes + 8) : 0;
}

void dgraft_udp_watch_remember(struct dgraft_udp *udp, dgraft_node_id id, uint64_t token)
{
    struct dgraft_udp_watch *watch = &udp->watch;
    if (id == watch->id) {
        watch->sent[watch->sent_count++ % UDP_WATCHED_MAX] = (struct dgraft_udp_token){token, watch->now_ns};
    }
}

static bool is_watched(const struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing)
{
    const dgraft_node_id id = udp->watch.id;
    return id != 0 && (outgoing->to != 0 ? dgraft_node_set_has(outgoing->to, id)
                                         : dgraft_address_equal(&outgoing->address, &udp->peers[id - 1]));
}

bool dgraft_udp_watch_sending(struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing,
                              uint8_t marker[UDP_PROBE_BYTES])
{
    struct dgraft_udp_watch *watch = &udp->watch;
    if (!is_watched(udp, outgoing) || outgoing->piece_count == 0) {
        return false;
    }

    const uint64_t token = token_of(outgoing->pieces[0].iov_base, outgoing->pieces[0].iov_len);
    if (token != 0) {
        dgraft_udp_watch_remember(udp, watch->id, token);
        return false;
    }

    const dgraft_time_ns trip_ns = udp->paths[watch->id - 1].trip_ns;
    const unsigned most = trip_ns < LONG_TRIP_NS ? 1 : MARKERS_MAX;
    dgraft_time_ns *oldest_ns = &watch->plain_until_ns[watch->plain_count++ % UDP_PLAIN_MAX];
    const bool crowded = watch->now_ns < *oldest_ns || outgoing->segment_bytes != 0;
    const bool marks = crowded && watch->markers < most && dgraft_udp_marker_make(udp, marker);
    if (marks) {
        dgraft_udp_watch_remember(udp, watch->id, token_of(marker, UDP_PROBE_BYTES));
        memset(watch->plain_until_ns, 0, sizeof watch->plain_until_ns);
        watch->markers++;
    }

    *oldest_ns = watch->now_ns + trip_ns + 1;
    return marks;
}

void dgraft_udp_watch_refused(struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *quoted, size_t size)
{
    struct dgraft_udp_watch *watch = &udp->watch;
    const uint64_t token = id == watch->id ? token_of(quoted, size) : 0;
    for (uint64_t i = 0; token != 0 && i < watch->sent_count && i < UDP_WATCHED_MAX; i++) {
        struct dgraft_udp_token *sent = &watch->sent[i];
        if (sent->bits == token) {
            watch->refused_ns = dgraft_max(sent->at_ns, watch->refused_ns);
            sent->bits = 0; /* a copy of the report is no news */
        }
    }
}

dgraft_time_ns dgraft_udp_port_watch(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns)
{
    struct dgraft_udp_watch *watch = &dgraft_udp_of(transport)->watch;
    const dgraft_time_ns refused_ns = id == watch->id ? watch->refused_ns : 0;
    if (id != watch->id) {
        watch->sent_count = 0;
    }
    watch->id = dgraft_node_id_valid(id) ? id : 0;
    watch->now_ns = now_ns;
    watch->is_wanted = true;
    watch->refused_ns = 0;
    return refused_ns;
}
