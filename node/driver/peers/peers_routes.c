/* Decides where each member is sent to, and from which source addresses its messages count.
 *
 * A member may have moved while this node was away. The list of members here then has an address at which nobody
 * answers, and the entry that would correct it can never be acknowledged. So the driver sends to the address from which
 * the member sends, under two conditions:
 *   - The listed address is used as long as the member answers there: a recorded datagram that is sent again from
 *     elsewhere diverts nothing.
 *   - If the member falls silent, both addresses are tried in turn. It may have moved back, and a learner sends nothing
 *     until it is asked.
 * A datagram from a third address may be a late one, whose translated address has expired since. So that address is held
 * back while the one in use is being heard.
 * If the list gives a member a new address before the member is there, the old one is used meanwhile. If the program
 * gives another address than the log has (peers_configured.c), that is the listed one, and the log's is the other one
 * from the beginning.
 *
 * While a process answers at the listed address, only the messages of that process count. Another one runs with a copy
 * of the directory, as when a node was moved to another machine and the old one is started again. Its acknowledgements
 * are for a disk that the next leader may not hear. Source addresses cannot tell the two apart: behind address
 * translation, or on a host with several addresses, one process has several. So each process draws a number, its
 * instance, and reports it in every ABOUT. A source counts if it has reported the same instance as the listed
 * address. */
#include "peers_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/min_max.h"

#include <string.h>

/* After this many silent election timeouts, an address may no longer be in use. */
#define SILENT_TIMEOUTS 2u

/* A source that sends while the listed address answers this often is asked for its instance. If that is another one,
 * and the listed address answers this often again, both processes run: one has not merely followed the other. */
#define SUSPECT_AFTER_ANSWERS 3u

#define RTT_INTERVAL_NS (1000 * NS_PER_MS)
#define FAR_CHECKS      3u
#define TIMEOUT_RTTS    5u

static dgraft_time_ns timeout_ns(const struct peers *peers)
{
    return peers->base->options.core.election_timeout_ns;
}

static bool silent_since(const struct peers *peers, dgraft_time_ns at_ns)
{
    return peers->base->now_ns - at_ns > SILENT_TIMEOUTS * timeout_ns(peers);
}

/* Tells the transport where a node is sent to. No other function does. The first address that applies is used:
 *   1. for ROUTE_OTHER, the address from which the member sends;
 *   2. for ROUTE_OTHER, the address in the log, if the program gives another one;
 *   3. the address that the program gives, or the file `moved`;
 *   4. the address in the members' list, or in the previous one;
 *   5. for a node that is in neither list, the address from which it sends.
 * The last three are the peer's listed address, which peers_members.c keeps. */
enum dgraft_status dgraft_peers_route(struct peers *peers, dgraft_node_id id, enum route_choice choice)
{
    struct dgraft_transport *transport = peers->base->options.transport;
    const struct peer_record *peer = &peers->of[id];
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *address = peer->address;
    if (choice == ROUTE_OTHER && peer->route.source.size != 0) {
        dgraft_address_text(&peer->route.source, text, sizeof text);
        address = text;
        if (transport->ops->peer_divert != NULL) {
            return transport->ops->peer_divert(transport, id, text);
        }
    } else if (choice == ROUTE_OTHER) {
        address = dgraft_peers_address_in_log(peers, id);
    }
    return address != NULL ? transport->ops->peer_add(transport, id, address) : DGRAFT_STATUS_NOT_FOUND;
}

static void send_to(struct peers *peers, dgraft_node_id id, enum route_choice choice)
{
    if (dgraft_peers_route(peers, id, choice) == DGRAFT_OK) {
        peers->of[id].route.uses_other = choice == ROUTE_OTHER;
    }
}

/* The listed address may be a name, whose meaning can change. */
static void check_list(struct peers *peers, dgraft_node_id id)
{
    const struct dgraft_transport *transport = peers->base->options.transport;
    struct peer_route *route = &peers->of[id].route;
    if (!route->uses_other) {
        (void)transport->ops->peer_address(transport, id, &route->listed);
    }
}

void dgraft_peers_reset_route(struct peers *peers, dgraft_node_id id)
{
    struct peer_route *route = &peers->of[id].route;
    peers->routes.rerouted &= ~dgraft_node_set_of(id);
    *route = (struct peer_route){.heard_at_ns = route->heard_at_ns};
    check_list(peers, id);
    if (dgraft_peers_address_in_log(peers, id) != NULL && !peers->base->options.transport->one_send_for_all) {
        route->heard_at_ns = peers->base->now_ns; /* the given address is tried first */
        peers->routes.rerouted |= dgraft_node_set_of(id);
    }
}

void dgraft_peers_move_route(struct peers *peers, dgraft_node_id id)
{
    struct peer_route *route = &peers->of[id].route;
    const struct peer_route before = *route;
    const struct dgraft_address *there = before.uses_other ? &before.source : &before.listed;
    dgraft_peers_reset_route(peers, id);
    if (there->size != 0 && !silent_since(peers, before.heard_at_ns) && !dgraft_address_equal(there, &route->listed) &&
        !peers->base->options.transport->one_send_for_all) {
        route->source = *there;
        peers->routes.rerouted |= dgraft_node_set_of(id);
        send_to(peers, id, ROUTE_OTHER);
    }
}

/* Returns whether a datagram comes from the address that the log has, while the program gives another one. */
static bool comes_as_logged(const struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *in_log = dgraft_peers_address_in_log(peers, id);
    if (in_log == NULL) {
        return false;
    }
    dgraft_address_text(source, text, sizeof text);
    return strcmp(text, in_log) == 0;
}

/* Returns whether a node is a member that is sent to at an address of its own. */
static bool has_routes(const struct peers *peers, dgraft_node_id id)
{
    return dgraft_node_set_has(peers->members.reached & ~peers->members.non_members, id) &&
           !peers->base->options.transport->one_send_for_all;
}

static bool is_listed(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    const struct peer_route *route = &peers->of[id].route;
    if (!dgraft_address_equal(source, &route->listed)) {
        check_list(peers, id);
    }
    return dgraft_address_equal(source, &route->listed);
}

bool dgraft_peers_misleads(struct peers *peers, dgraft_node_id id, uint32_t generation,
                           const struct dgraft_address *source)
{
    return dgraft_peers_address_in_log(peers, id) != NULL && dgraft_peers_is_other_disk(peers, id, generation) &&
           is_listed(peers, id, source);
}

/* Notes that the member can be reached at the listed address. */
static void use_listed(struct peers *peers, dgraft_node_id id)
{
    struct peer_route *route = &peers->of[id].route;
    route->listed_at_ns = peers->base->now_ns;
    route->heard_at_ns = peers->base->now_ns;
    route->tried_since_ns = 0;
    route->held.size = 0;
    peers->routes.rerouted &= ~dgraft_node_set_of(id);
    if (route->uses_other) {
        send_to(peers, id, ROUTE_LISTED);
    }
}

/* Returns the record of a source address. A new one replaces the one that has been silent longest. */
static struct route_source *find_source(struct peers *peers, dgraft_node_id id, const struct dgraft_address *address)
{
    struct peer_route *route = &peers->of[id].route;
    struct route_source *found = &route->sources[0];
    for (uint32_t i = 1; i < ROUTE_SOURCES_MAX && !dgraft_address_equal(&found->address, address); i++) {
        struct route_source *next = &route->sources[i];
        if (dgraft_address_equal(&next->address, address) || next->heard_at_ns < found->heard_at_ns) {
            found = next;
        }
    }

    if (!dgraft_address_equal(&found->address, address)) {
        *found = (struct route_source){.address = *address, .answers = route->answers};
    }

    found->heard_at_ns = peers->base->now_ns;
    return found;
}

static bool is_listed_process(const struct peer_route *route, const struct route_source *source)
{
    return route->answers > 0 && source->identified && source->instance == route->instance;
}

/* Asks which process is at the listed address, unless that was asked a moment ago. */
static void ask_listed(struct peers *peers, dgraft_node_id id)
{
    struct peer_route *route = &peers->of[id].route;
    if (route->asked_listed_at_ns != 0 && peers->base->now_ns - route->asked_listed_at_ns < timeout_ns(peers) / 4) {
        return;
    }
    if (route->uses_other) {
        send_to(peers, id, ROUTE_LISTED);
    }
    route->asked_listed_at_ns = peers->base->now_ns;
    dgraft_peers_send_about(peers, id, NULL, ABOUT_QUESTION);
}

void dgraft_peers_asked_elsewhere(struct peers *peers, dgraft_node_id id)
{
    peers->of[id].route.asked_elsewhere_at_ns = peers->base->now_ns;
}

/* Returns whether an answer that arrives now can only be for a question to the listed address. */
static bool only_listed_is_asked(const struct peers *peers, const struct peer_route *route)
{
    return route->asked_listed_at_ns != 0 && !silent_since(peers, route->asked_listed_at_ns) &&
           (route->asked_elsewhere_at_ns == 0 ||
            peers->base->now_ns - route->asked_elsewhere_at_ns > timeout_ns(peers));
}

/* Notes the instance of the process at the listed address. If the member was restarted, its sources may be stale. */
static void identify_listed(struct peers *peers, dgraft_node_id id, uint32_t instance)
{
    struct peer_route *route = &peers->of[id].route;
    for (uint32_t i = 0; i < ROUTE_SOURCES_MAX && instance != route->instance; i++) {
        struct route_source *source = &route->sources[i];
        source->identified = source->identified && source->instance == instance;
        source->answers = route->answers;
    }
    route->instance = instance;
    route->answers++;
    route->answered_at_ns = peers->base->now_ns;
    use_listed(peers, id);
}

/* A member that is silent at both addresses may have lost a translated one, and a learner then sends only ABOUTs and
 * reports. */
static void renew_source(struct peers *peers, dgraft_node_id id, const struct dgraft_address *address)
{
    struct peer_route *route = &peers->of[id].route;
    if (route->source.size != 0 && dgraft_node_set_has(peers->routes.rerouted, id) &&
        silent_since(peers, route->heard_at_ns) && dgraft_peers_belongs(peers, id)) {
        route->source = *address;
        if (route->uses_other) {
            send_to(peers, id, ROUTE_OTHER);
        }
    }
}

void dgraft_peers_hear_about(struct peers *peers, dgraft_node_id id, const struct dgraft_address *address,
                             const struct dgraft_about *about)
{
    struct peer_route *route = &peers->of[id].route;
    const bool listed = is_listed(peers, id, address);
    if (listed || (!about->asks && only_listed_is_asked(peers, route))) {
        identify_listed(peers, id, about->instance);
    }
    if (listed || !has_routes(peers, id)) {
        return;
    }

    renew_source(peers, id, address);
    struct route_source *source = find_source(peers, id, address);
    if (!source->identified || source->instance != about->instance) {
        source->identified = true;
        source->instance = about->instance;
        source->answers = route->answers;
    }
    if (about->asks && !route->uses_other && !is_listed_process(route, source)) {
        ask_listed(peers, id); /* other messages will follow, and should count at once */
    }
}

/* Finds out whether a source that does not count is a second process, and logs that once. */
static void investigate_source(struct peers *peers, dgraft_node_id id, struct route_source *source)
{
    struct peer_route *route = &peers->of[id].route;
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    if (route->answers - source->answers < SUSPECT_AFTER_ANSWERS) {
        return;
    }
    if (!source->identified) {
        source->answers = route->answers;
        dgraft_peers_send_about(peers, id, &source->address, ABOUT_QUESTION);
    } else if (!route->copy_logged) {
        route->copy_logged = true;
        dgraft_address_text(&source->address, text, sizeof text);
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u runs twice: one process answers at its address %s, and another one sends from %s "
                        "and is ignored. One directory may be a copy of the other: stop the second process, and keep "
                        "its directory until all members are up to date",
                        id, peers->of[id].address, text);
    }
}

/* Returns whether a source belongs to the process at the listed address, and keeps that knowledge fresh. */
static bool from_listed_process(struct peers *peers, dgraft_node_id id, const struct dgraft_address *address)
{
    const struct peer_route *route = &peers->of[id].route;
    struct route_source *source = find_source(peers, id, address);
    const bool same = is_listed_process(route, source);
    if (!same || silent_since(peers, route->answered_at_ns)) {
        ask_listed(peers, id);
    }
    if (!same) {
        investigate_source(peers, id, source);
    }
    return same;
}

/* Returns whether nobody answers at the listed address, and so the member may have moved to this source. A follower is
 * silent for long without being asked, so it first gets time to answer. */
static bool list_is_silent(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    struct peer_route *route = &peers->of[id].route;
    if (route->listed.size == 0 || (route->uses_other && dgraft_address_equal(source, &route->source))) {
        return true;
    }
    if (!silent_since(peers, route->listed_at_ns)) {
        return false;
    }
    if (comes_as_logged(peers, id, source)) {
        return true;
    }
    if (route->tried_since_ns == 0) {
        route->tried_since_ns = peers->base->now_ns;
    }
    return silent_since(peers, route->tried_since_ns);
}

/* Returns whether the member was heard so recently that its address is not in doubt. If that address has just expired,
 * this time and one more heartbeat must pass without an election. */
static bool was_just_heard(const struct peers *peers, const struct peer_route *route)
{
    const dgraft_time_ns quiet_ns = peers->base->now_ns - route->heard_at_ns;
    return quiet_ns < 2 * peers->base->options.core.heartbeat_interval_ns && quiet_ns < timeout_ns(peers) / 2;
}

static void use_source(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    struct peer_route *route = &peers->of[id].route;
    route->source = *source;
    route->held.size = 0;
    peers->routes.rerouted |= dgraft_node_set_of(id);
    send_to(peers, id, ROUTE_OTHER);
}

/* Decides where a member is sent to, after a message from this source while its listed address is silent. */
static void follow_source(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    struct peer_route *route = &peers->of[id].route;
    if (route->uses_other && dgraft_address_equal(source, &route->source)) {
        route->held.size = 0; /* the address in use still works */
        route->heard_at_ns = peers->base->now_ns;
    } else if (route->uses_other && was_just_heard(peers, route)) {
        route->held = *source; /* either address may be the expired one */
    } else {
        use_source(peers, id, source); /* no other address is known to work */
        route->heard_at_ns = peers->base->now_ns;
    }
}

bool dgraft_peers_check_source(struct peers *peers, dgraft_node_id id, const struct dgraft_address *source)
{
    if (is_listed(peers, id, source)) {
        use_listed(peers, id);
        return true;
    }
    if (!has_routes(peers, id)) {
        peers->of[id].route.heard_at_ns = peers->base->now_ns;
        return true; /* it has no address of its own to compare the source with */
    }
    if (list_is_silent(peers, id, source)) {
        follow_source(peers, id, source);
        return true; /* the member may have moved */
    }
    if (from_listed_process(peers, id, source)) {
        peers->of[id].route.heard_at_ns = peers->base->now_ns;
        return true; /* one process has several addresses */
    }
    return false; /* it may be a second process, with a copy of the directory */
}

/* A follower whose address has changed answers from the new one once, and then waits for the next heartbeat. Only a
 * leader expects answers all the time, so only it can conclude from silence that the held address is the right one. */
void dgraft_peers_use_held_sources(struct peers *peers)
{
    for (dgraft_node_set left = peers->routes.rerouted; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct peer_route *route = &peers->of[id].route;
        if (route->held.size == 0 || was_just_heard(peers, route)) {
            continue;
        }
        if (peers->base->leads && has_routes(peers, id)) {
            use_source(peers, id, &route->held);
        } else {
            route->held.size = 0;
        }
    }
}

/* Returns how long it takes until a majority has answered; 0: unknown. If the transport does not measure it, members
 * are asked as long as no leader lasts. */
static dgraft_time_ns majority_rtt(struct peers *peers)
{
    const struct dgraft_driver_options *options = &peers->base->options;
    struct dgraft_transport_stats stats;
    struct dgraft_core_status core;
    options->transport->ops->stats(options->transport, &stats);
    if (!options->transport->one_send_for_all) {
        return stats.majority_trip_ns;
    }
    dgraft_core_status(peers->base->core, &core);
    const bool lasts = core.leader != 0 && core.term == peers->routes.rtt_term;
    peers->routes.rtt_term = core.term;
    return lasts ? 0 : dgraft_peers_ask_rtt(peers);
}

/* Logs once that no leader lasts here, and what to do. An election timeout must be several round trips long, because
 * candidates ask twice, and others begin meanwhile. */
static void check_rtts(struct peers *peers)
{
    struct route_state *routes = &peers->routes;
    if (routes->far_checks == FAR_CHECKS || peers->base->now_ns < routes->rtt_at_ns) {
        return;
    }

    routes->rtt_at_ns = peers->base->now_ns + RTT_INTERVAL_NS;
    const dgraft_time_ns rtt_ns = majority_rtt(peers);
    routes->far_checks = 2 * rtt_ns > timeout_ns(peers) ? routes->far_checks + 1 : 0;
    if (routes->far_checks == FAR_CHECKS) {
        const unsigned long long rtt_ms = rtt_ns / NS_PER_MS;
        dgraft_base_log(peers->base, DGRAFT_LOG_WARNING,
                        "it takes %llu ms until a majority of the members answers, which is too long for an election "
                        "timeout of %llu ms: there may be no leader, or none that lasts. Start all nodes with "
                        "%s%llu%s",
                        rtt_ms, (unsigned long long)(timeout_ns(peers) / NS_PER_MS), dgraft_words()->election_timeout,
                        (TIMEOUT_RTTS * rtt_ms + 99) / 100 * 100, dgraft_words()->election_timeout_zeros);
    }
}

/* Two followers exchange only reports, which nobody answers. So a member that is still alive is asked at the listed
 * address, or else half of the reports would go to the other one for ever. An address that the program gives is not
 * asked: a late answer from elsewhere could pass for its own, and have it written into the log. */
static void try_next_route(struct peers *peers, dgraft_node_id id)
{
    const struct peer_record *peer = &peers->of[id];
    const dgraft_time_ns about_at_ns = peer->handshake.about_at_ns;
    const dgraft_time_ns heard_ns = dgraft_max(peer->report.at_ns, about_at_ns);
    if (!peer->route.uses_other) {
        send_to(peers, id, ROUTE_OTHER);
    } else if (heard_ns != 0 && peers->base->now_ns - heard_ns < dgraft_peers_silence_ns(peers) &&
               dgraft_peers_address_in_log(peers, id) == NULL) {
        ask_listed(peers, id);
    } else {
        send_to(peers, id, ROUTE_LISTED);
    }
}

void dgraft_peers_probe_routes(struct peers *peers)
{
    struct route_state *routes = &peers->routes;
    check_rtts(peers);
    if (routes->rerouted == 0 || peers->base->now_ns < routes->next_check_ns) {
        return;
    }

    routes->next_check_ns = peers->base->now_ns + timeout_ns(peers);
    routes->rerouted &= peers->members.reached & ~peers->members.non_members;
    for (dgraft_node_set left = routes->rerouted; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (silent_since(peers, peers->of[id].route.heard_at_ns)) {
            try_next_route(peers, id);
        }
    }
}

void dgraft_peers_report_addresses(const struct peers *peers, struct dgraft_members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        struct dgraft_member *member = &members->items[i];
        const struct peer_route *route = &peers->of[member->id].route;
        const char *in_log = dgraft_peers_address_in_log(peers, member->id);
        if (in_log != NULL && route->uses_other && !silent_since(peers, route->heard_at_ns)) {
            memcpy(member->address, in_log, sizeof member->address);
        }
    }
}
