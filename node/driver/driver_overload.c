/* Decides when clients' requests are dropped, so that the members still hear each other.
 *
 * On a shared socket, votes and appends wait behind clients' requests, and clients that wait send more of them. A turn
 * is overloaded if a limit stops its receiving, and most datagrams were such requests. After OVERLOADED_NS of
 * overloaded turns, a node drops the requests unanswered, which costs little, until a turn is not overloaded.
 *
 * A node without a leader goes on for ELECTION_NS more. Its answers would only bring the clients back sooner, and on a
 * busy machine they use up its share of the processor, so that its votes come too late.
 *
 * A leader begins to drop only if it no longer hears a majority. The requests are its work, and the clients that it
 * ignores go to the other members. */
#include "driver_top.h"
#include "node/protocol/request_kinds.h"

/* Long enough to serve a short burst in full, and well below the default election timeout of 300 ms. */
#define OVERLOADED_NS (50 * NS_PER_MS)

/* Enough for an election. It is limited because a node in a minority finds no leader, and must answer again. */
#define ELECTION_NS NS_PER_S

/* A follower counts as heard for so many heartbeat intervals, so that one late answer drops no requests. */
#define HEARD_HEARTBEATS 2u

/* Clients ask silent members for their status several times a second, and pause after BUSY. So a few such answers soon
 * quiet a whole crowd. */
#define BUSY_EVERY 4u

/* Larger requests are never dropped: they may have come in fragments, which have been acknowledged. */
#define DROPPED_BYTES_MAX 1024u

/* Returns whether every client that waits repeats this request. Only those are dropped: operators and members send few,
 * and should be answered especially now. */
static bool is_repeated_by_clients(const struct dgraft_client_request *request)
{
    switch (request->kind) {
    case KV_GET:
    case KV_LIST:
    case KV_LIST_VALUES:
        /* All but a local read, which has KV_READ_LOCAL in its second field. Only raftctl reads locally, often because
         * there is no leader. */
        return request->payload_bytes < 2 * sizeof(uint32_t) ||
               dgraft_get_u32(request->payload + sizeof(uint32_t)) != KV_READ_LOCAL;
    case KV_PUT:
    case KV_DELETE:
    case KV_OPEN:
    case KV_OPEN_EXTRA:
    case KV_CANCEL:
    case KV_PUT_IF_ABSENT:
    case KV_PUT_IF_VALUE:
    case KV_DELETE_IF_VALUE:
    case CALLER_OPEN:
    case CALLER_OPEN_EXTRA:
    case CALLER_SUBMIT:
    case CALLER_QUERY:
    case FEED_EVENTS:
        return true;
    default:
        return request_is_brief_status(request);
    }
}

static bool leads_and_hears_majority(const struct dgraft_driver *driver)
{
    const dgraft_time_ns lately_ns = HEARD_HEARTBEATS * driver->base.options.core.heartbeat_interval_ns;
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    if (core.role != DGRAFT_ROLE_LEADER) {
        return false;
    }

    dgraft_node_set heard = dgraft_node_set_of(core.self);
    for (uint32_t i = 0; i < core.peer_count; i++) {
        if (core.peers[i].heard_at_ns + lately_ns > driver->base.now_ns) {
            heard |= dgraft_node_set_of(core.peers[i].id);
        }
    }

    /* During a change of members, the old voters must have a majority, too [§4.3]. */
    return dgraft_node_set_majority(heard, core.membership.voters) &&
           dgraft_node_set_majority(heard, core.membership.outgoing);
}

static bool awaits_election(const struct dgraft_driver *driver)
{
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    return core.leader == 0 && driver->base.now_ns < driver->overload.last_ns + ELECTION_NS;
}

void dgraft_driver_overload_begin(struct dgraft_driver *driver)
{
    struct driver_overload *overload = &driver->overload;
    overload->requests = 0;
    if (!overload->is_overloaded) { /* the last turn was not, so dropping ends, unless an election needs it */
        overload->drops = overload->drops && awaits_election(driver);
    } else if (!overload->drops && driver->base.now_ns > overload->since_ns + OVERLOADED_NS) {
        overload->drops = !leads_and_hears_majority(driver);
    }
}

bool dgraft_driver_overload_admit(struct driver_overload *overload, const struct dgraft_frame *frame, size_t rest_bytes)
{
    const struct dgraft_client_request *request = &frame->request;
    if (request->payload_bytes > DROPPED_BYTES_MAX || !is_repeated_by_clients(request)) {
        return true;
    }

    /* The count is compared with that of datagrams, so only the last frame of each counts. */
    if (frame->frame_bytes == rest_bytes) {
        overload->requests++;
    }
    return !overload->drops;
}

bool dgraft_driver_overload_answers_busy(struct driver_overload *overload, const struct dgraft_client_request *request)
{
    return request_is_brief_status(request) && overload->dropped_statuses++ % BUSY_EVERY == 0;
}

/* The members' own traffic makes no turn overloaded, or a follower that catches up would ignore its clients. Requests
 * that are left in the clients' transport have not been counted. */
void dgraft_driver_overload_end(struct driver_overload *overload, struct driver_intake intake, dgraft_time_ns now_ns)
{
    if (!overload->is_overloaded) {
        overload->since_ns = now_ns; /* if an overload follows, it begins with this turn */
    }

    /* `intake` has a transport's count only if a limit has stopped the receiving, and 0 if it was emptied. */
    const bool socket_has_more = intake.socket != 0;
    const bool mostly_requests = 2 * overload->requests > intake.socket;
    const bool requests_are_left = intake.clients != 0;
    overload->is_overloaded = socket_has_more && (mostly_requests || requests_are_left);
    if (overload->is_overloaded) {
        overload->last_ns = now_ns;
    }
}
