/* Dials the peers of a bus, watches which connections work, and routes messages (bus_links.h). */
#include "bus_links.h"

#include "bus_parts.h"

#include <errno.h>
#include <stdlib.h>

/* A peer that has missed two beacons on a connection is not reached there. */
#define QUIET_POLLS 5u
#define QUIET_MS    3000u

int dgraft_bus_links_open(struct bus_links *links, const struct dgraft_bus_options *options)
{
    if (!dgraft_bus_inbox_open(&links->inbox)) {
        return errno == ENOMEM ? NNG_ENOMEM : NNG_ENOFILES;
    }

    links->self = options->self;
    links->tls = (struct dgraft_nng_tls){.identity = options->tls_identity, .authority = options->tls_authority};
    links->drops = calloc(1, sizeof *links->drops);
    const int error =
        links->drops != NULL ? dgraft_bus_socket_open(&links->inbox, links->drops, 0, &links->listening) : NNG_ENOMEM;
    if (error != 0) {
        dgraft_bus_links_close(links);
    }
    return error;
}

void dgraft_bus_links_stop(struct bus_links *links, nng_listener listener)
{
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_nng_peer_stop_receiving(&links->of[id - 1].peer);
    }
    dgraft_nng_listener_stop_receiving(listener);
}

void dgraft_bus_links_close(struct bus_links *links)
{
    dgraft_bus_socket_close(links->listening); /* first, so that its port is free even if another one hangs */
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_bus_socket_close(links->of[id - 1].socket);
    }
    dgraft_bus_inbox_close(&links->inbox);
    free(links->drops);
}

/* Opens the socket for a peer, unless it has one. Returns 0 or an nng error. */
static int ensure_socket(struct bus_links *links, dgraft_node_id id)
{
    struct bus_link *link = &links->of[id - 1];
    return link->socket != NULL ? 0 : dgraft_bus_socket_open(&links->inbox, links->drops, id, &link->socket);
}

enum dgraft_status dgraft_bus_links_dial(struct bus_links *links, dgraft_node_id id, const char *url)
{
    static const struct dgraft_nng_connections no_connections;
    struct bus_link *link = &links->of[id - 1];
    dgraft_nng_peer_set(&link->peer, url, link->socket != NULL ? &link->socket->connections : &no_connections);
    link->is_at_earlier_address = true;

    const int error = ensure_socket(links, id);
    if (error != 0) {
        return dgraft_nng_status(error); /* the next poll tries again */
    }
    return dgraft_nng_peer_dial(&link->peer, link->socket->handle, &links->tls);
}

void dgraft_bus_links_remove(struct bus_links *links, dgraft_node_id id)
{
    struct bus_link *link = &links->of[id - 1];
    dgraft_nng_peer_clear(&link->peer);
    *link = (struct bus_link){.socket = link->socket};
    links->added &= ~dgraft_node_set_of(id);
    links->heard &= ~dgraft_node_set_of(id);
}

/* A peer that gets messages rarely is also heard rarely. So only the time between messages counts, not that after the
 * newest one. */
static void count_silence(struct bus_links *links, dgraft_node_id id)
{
    struct bus_link *link = &links->of[id - 1];
    const bool asked = dgraft_node_set_has(links->asked & links->heard, id);
    if (asked || link->silent_polls > 0) {
        link->silent_polls++;
    }
    if (asked) {
        link->unanswered = link->silent_polls;
    }
    if (link->accepted_polls_left > 0) {
        link->accepted_polls_left--;
    }
}

struct bus_poll_result dgraft_bus_links_poll(struct bus_links *links)
{
    const uint64_t now_ms = dgraft_nng_now_ms();
    struct bus_poll_result result = {0};
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct bus_link *link = &links->of[id - 1];
        count_silence(links, id);
        if (!link->peer.known || ensure_socket(links, id) != 0) {
            continue;
        }

        dgraft_nng_peer_redial_if_silent(&link->peer, link->socket->handle, &links->tls, &link->socket->connections,
                                         link->unanswered);
        if (link->answered_ms != 0 && now_ms - link->answered_ms < QUIET_MS) {
            result.answered |= dgraft_node_set_of(id);
        }
        if (dgraft_nng_peer_connected(&link->peer, &link->socket->connections)) {
            result.connected |= dgraft_node_set_of(id);
        }
    }

    links->asked = 0;
    return result;
}

static void remember_source(struct bus_source *source, nng_pipe pipe)
{
    source->pipe = nng_pipe_id(pipe);
    dgraft_bus_source(pipe, &source->address);
}

static struct bus_source *accepted_by_age(struct bus_links *links, uint32_t age)
{
    return &links->accepted[(links->accepted_next - 1 - age) % BUS_SOURCES];
}

/* nng does not use an id of a connection again before two billion others. */
const struct dgraft_address *dgraft_bus_links_source(struct bus_links *links, const struct bus_message *received)
{
    const nng_pipe pipe = nng_msg_get_pipe(received->message);
    if (received->dialed != 0) {
        struct bus_link *link = &links->of[received->dialed - 1];
        if (link->dialed.pipe != nng_pipe_id(pipe)) {
            remember_source(&link->dialed, pipe);
            link->is_at_earlier_address = nng_dialer_id(nng_pipe_dialer(pipe)) != nng_dialer_id(link->peer.dialer);
        }
        return &link->dialed.address;
    }

    for (uint32_t age = 0; age < BUS_SOURCES; age++) {
        if (accepted_by_age(links, age)->pipe == nng_pipe_id(pipe)) {
            return &accepted_by_age(links, age)->address;
        }
    }
    links->accepted_next++;
    remember_source(accepted_by_age(links, 0), pipe);
    return &accepted_by_age(links, 0)->address;
}

/* Returns the newest connection of the listening socket that came from this address; NULL: none. */
static const struct bus_source *find_accepted(struct bus_links *links, const struct dgraft_address *address)
{
    for (uint32_t age = 0; age < BUS_SOURCES; age++) {
        const struct bus_source *source = accepted_by_age(links, age);
        if (source->pipe != 0 && dgraft_address_equal(&source->address, address)) {
            return source;
        }
    }
    return NULL;
}

void dgraft_bus_links_heard(struct bus_links *links, dgraft_node_id id, const struct dgraft_address *source)
{
    struct bus_link *link = &links->of[id - 1];
    links->heard |= dgraft_node_set_of(id);
    if (dgraft_address_equal(source, &link->dialed.address)) {
        link->silent_polls = 0;
        link->unanswered = 0;
        links->asked &= ~dgraft_node_set_of(id);
        if (!link->is_at_earlier_address) {
            link->answered_ms = dgraft_nng_now_ms();
        }
        return;
    }

    /* Any other source is a survey, or an address that was dialed for another peer. */
    if (dgraft_address_equal(source, &link->accepted) || find_accepted(links, source) != NULL) {
        link->accepted = *source;
        link->accepted_polls_left = QUIET_POLLS;
    }
}

/* Returns whether a message on the listening socket reaches a peer. */
static bool has_dialed_us(struct bus_links *links, const struct bus_link *link)
{
    const struct bus_source *source = link->accepted_polls_left > 0 ? find_accepted(links, &link->accepted) : NULL;
    return source != NULL && nng_socket_id(nng_pipe_socket((nng_pipe){.id = (uint32_t)source->pipe})) > 0;
}

static bool needs_listener(struct bus_links *links, dgraft_node_id id)
{
    const struct bus_link *link = &links->of[id - 1];
    if (!dgraft_node_set_has(links->added, id)) {
        return true; /* it may have dialed this node */
    }
    if (dgraft_bus_socket_is_connected(link->socket) && link->unanswered <= QUIET_POLLS) {
        return false;
    }

    /* The messages for a peer that is down must not burden the others. */
    return has_dialed_us(links, link);
}

/* The two beacons of a pair take different connections. One beacon cannot take both: a sealed transport would drop its
 * second copy as a replay, and so hear the sender on only one of them. */
static struct bus_route route_beacon(struct bus_links *links)
{
    if (links->beacons++ % 2 == 0) {
        return (struct bus_route){.by_listener = true};
    }

    links->asked |= links->added;
    return (struct bus_route){.dialed = links->added};
}

struct bus_route dgraft_bus_links_route(struct bus_links *links, dgraft_node_set to)
{
    const dgraft_node_set self = links->self != 0 ? dgraft_node_set_of(links->self) : 0;
    if (to == self) {
        return route_beacon(links);
    }

    to &= ~self;
    struct bus_route route = {.dialed = to & links->added};
    links->asked |= to;
    for (dgraft_node_set left = to; left != 0 && !route.by_listener; left &= left - 1) {
        route.by_listener = needs_listener(links, dgraft_node_set_first(left));
    }
    if (!route.by_listener) {
        return route;
    }

    /* Receivers that hear the listening socket need no second copy. */
    for (dgraft_node_set left = route.dialed; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (has_dialed_us(links, &links->of[id - 1])) {
            route.dialed &= ~dgraft_node_set_of(id);
        }
    }
    return route;
}

struct bus_route dgraft_bus_links_route_back(struct bus_links *links, const struct dgraft_address *source)
{
    for (dgraft_node_set left = links->added; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        const struct bus_link *link = &links->of[id - 1];
        if (dgraft_address_equal(source, &link->dialed.address)) {
            return (struct bus_route){.dialed = dgraft_node_set_of(id)};
        }
        if (dgraft_address_equal(source, &link->accepted)) {
            return dgraft_bus_links_route(links, dgraft_node_set_of(id));
        }
    }
    return (struct bus_route){.by_listener = true};
}
