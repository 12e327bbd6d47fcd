/* Decides where each member is sent to, and from which source addresses its messages count.
 *
 * A member may have moved while this node was away. The list of members here then has an address at which nobody
 * answers, and the entry that would correct it can never be acknowledged. So the driver sends to the address from which
 * the member sends, under two conditions:
 *   - The listed address is used as long as the member answers there: a recorded datagram that is sent again from
 *     elsewhere diverts nothing.
 *   - If the member falls silent, both addresses are tried in turn. It may have moved back, and a learner sends nothing
 *     until it is asked.
 * If the list gives a member a new address before the member is there, the old one is used meanwhile. If the program
 * gives another address than the log has (driver_corrections.h), that is the listed one, and the log's is the other one
 * from the beginning.
 *
 * While a process answers at the listed address, only the messages of that process count. Another one runs with a copy
 * of the directory, as when a node was moved to another machine and the old one is started again. Its acknowledgements
 * are for a disk that the next leader may not hear. Source addresses cannot tell the two apart: behind address
 * translation, or on a host with several addresses, one process has several. So each process draws a number, its
 * instance, and reports it in every ABOUT. A source counts if it has reported the same instance as the listed
 * address. */
#include "driver_ways.h"

#include "driver_acquaint.h"
#include "driver_corrections.h"
#include "driver_parts.h"

#include <dgraft/advice.h>
#include <string.h>

/* After this many silent election timeouts, an address may no longer be in use. */
#define SILENT_TIMEOUTS 2u

/* A source that sends while the listed address answers this often is asked for its instance. If that is another one,
 * and the listed address answers this often again, both processes run: one has not merely followed the other. */
#define ANSWERS_OF_DOUBT 3u

#define NS_PER_MS     UINT64_C(1000000)
#define TRIP_EVERY_NS (1000 * NS_PER_MS)
#define FAR_LOOKS     3u
#define TIMEOUT_TRIPS 5u

static dgraft_time_ns timeout_ns(const struct dgraft_driver *driver)
{
    return driver->options.core.election_timeout_ns;
}

static bool silent_since(const struct dgraft_driver *driver, dgraft_time_ns at_ns)
{
    return driver->now_ns - at_ns > SILENT_TIMEOUTS * timeout_ns(driver);
}

static void send_to(struct dgraft_driver *driver, dgraft_node_id id, bool aside)
{
    struct dgraft_transport *transport = driver->options.transport;
    struct way *way = &driver->ways->of[id];
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *address = driver->members.addresses[id];
    if (aside && way->source.size != 0) {
        dgraft_address_text(&way->source, text, sizeof text);
        address = text;
    } else if (aside) {
        address = dgraft_driver_address_in_log(driver, id);
    }
    if (address != NULL && transport->ops->peer_add(transport, id, address) == DGRAFT_OK) {
        way->aside = aside;
    }
}

/* The listed address may be a name, whose meaning can change. */
static void look_at_list(struct dgraft_driver *driver, dgraft_node_id id)
{
    const struct dgraft_transport *transport = driver->options.transport;
    struct way *way = &driver->ways->of[id];
    if (!way->aside) {
        (void)transport->ops->peer_address(transport, id, &way->listed);
    }
}

void dgraft_driver_list_way(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct way *way = &driver->ways->of[id];
    driver->ways->strays &= ~dgraft_node_set_of(id);
    *way = (struct way){.heard_at_ns = way->heard_at_ns};
    look_at_list(driver, id);
    if (dgraft_driver_address_in_log(driver, id) != NULL && !driver->options.transport->one_send_for_all) {
        way->heard_at_ns = driver->now_ns; /* the given address is tried first */
        driver->ways->strays |= dgraft_node_set_of(id);
    }
}

void dgraft_driver_move_way(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct way *way = &driver->ways->of[id];
    const struct way before = *way;
    const struct dgraft_address *there = before.aside ? &before.source : &before.listed;
    dgraft_driver_list_way(driver, id);
    if (there->size != 0 && !silent_since(driver, before.heard_at_ns) && !dgraft_address_equal(there, &way->listed) &&
        !driver->options.transport->one_send_for_all) {
        way->source = *there;
        driver->ways->strays |= dgraft_node_set_of(id);
        send_to(driver, id, true);
    }
}

/* Returns whether a datagram comes from the address that the log has, while the program gives another one. */
static bool comes_as_logged(const struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *in_log = dgraft_driver_address_in_log(driver, id);
    if (in_log == NULL) {
        return false;
    }
    dgraft_address_text(source, text, sizeof text);
    return strcmp(text, in_log) == 0;
}

/* Returns whether a node is a member that is sent to at an address of its own. */
static bool has_routes(const struct dgraft_driver *driver, dgraft_node_id id)
{
    return dgraft_node_set_has(driver->members.reached & ~driver->members.guests, id) &&
           !driver->options.transport->one_send_for_all;
}

static bool is_listed(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source)
{
    const struct way *way = &driver->ways->of[id];
    if (!dgraft_address_equal(source, &way->listed)) {
        look_at_list(driver, id);
    }
    return dgraft_address_equal(source, &way->listed);
}

/* Notes that the member can be reached at the listed address. */
static void use_listed(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct way *way = &driver->ways->of[id];
    way->listed_at_ns = driver->now_ns;
    way->heard_at_ns = driver->now_ns;
    way->tried_since_ns = 0;
    driver->ways->strays &= ~dgraft_node_set_of(id);
    if (way->aside) {
        send_to(driver, id, false);
    }
}

/* Returns the record of a source address. A new one replaces the one that has been silent longest. */
static struct way_source *find_source(struct dgraft_driver *driver, dgraft_node_id id,
                                      const struct dgraft_address *address)
{
    struct way *way = &driver->ways->of[id];
    struct way_source *found = &way->sources[0];
    for (uint32_t i = 1; i < WAY_SOURCES_MAX && !dgraft_address_equal(&found->address, address); i++) {
        struct way_source *next = &way->sources[i];
        found = dgraft_address_equal(&next->address, address) || next->heard_at_ns < found->heard_at_ns ? next : found;
    }
    if (!dgraft_address_equal(&found->address, address)) {
        *found = (struct way_source){.address = *address, .answers = way->answers};
    }
    found->heard_at_ns = driver->now_ns;
    return found;
}

static bool is_listed_process(const struct way *way, const struct way_source *source)
{
    return way->answers > 0 && source->identified && source->instance == way->instance;
}

/* Asks which process is at the listed address, unless that was asked a moment ago. */
static void ask_listed(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct way *way = &driver->ways->of[id];
    if (way->asked_listed_at_ns != 0 && driver->now_ns - way->asked_listed_at_ns < timeout_ns(driver) / 4) {
        return;
    }
    if (way->aside) {
        send_to(driver, id, false);
    }
    way->asked_listed_at_ns = driver->now_ns;
    dgraft_driver_send_about(driver, id, NULL, ABOUT_QUESTION);
}

void dgraft_driver_asked_elsewhere(struct dgraft_driver *driver, dgraft_node_id id)
{
    driver->ways->of[id].asked_elsewhere_at_ns = driver->now_ns;
}

/* Returns whether an answer that arrives now can only be for a question to the listed address. */
static bool only_listed_is_asked(const struct dgraft_driver *driver, const struct way *way)
{
    return way->asked_listed_at_ns != 0 && !silent_since(driver, way->asked_listed_at_ns) &&
           (way->asked_elsewhere_at_ns == 0 || driver->now_ns - way->asked_elsewhere_at_ns > timeout_ns(driver));
}

/* Notes the instance of the process at the listed address. If the member was restarted, its sources may be stale. */
static void identify_listed(struct dgraft_driver *driver, dgraft_node_id id, uint32_t instance)
{
    struct way *way = &driver->ways->of[id];
    for (uint32_t i = 0; i < WAY_SOURCES_MAX && instance != way->instance; i++) {
        struct way_source *source = &way->sources[i];
        source->identified = source->identified && source->instance == instance;
        source->answers = way->answers;
    }
    way->instance = instance;
    way->answers++;
    way->answered_at_ns = driver->now_ns;
    use_listed(driver, id);
}

void dgraft_driver_hear_about(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *address,
                              const struct dgraft_about *about)
{
    struct way *way = &driver->ways->of[id];
    const bool listed = is_listed(driver, id, address);
    if (listed || (!about->asks && only_listed_is_asked(driver, way))) {
        identify_listed(driver, id, about->instance);
    }
    if (listed || !has_routes(driver, id)) {
        return;
    }
    struct way_source *source = find_source(driver, id, address);
    if (!source->identified || source->instance != about->instance) {
        source->identified = true;
        source->instance = about->instance;
        source->answers = way->answers;
    }
    if (about->asks && !way->aside && !is_listed_process(way, source)) {
        ask_listed(driver, id); /* other messages will follow, and should count at once */
    }
}

/* Finds out whether a source that does not count is a second process, and logs that once. */
static void investigate_source(struct dgraft_driver *driver, dgraft_node_id id, struct way_source *source)
{
    struct way *way = &driver->ways->of[id];
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    if (way->answers - source->answers < ANSWERS_OF_DOUBT) {
        return;
    }
    if (!source->identified) {
        source->answers = way->answers;
        dgraft_driver_asked_elsewhere(driver, id);
        dgraft_driver_send_about(driver, id, &source->address, ABOUT_QUESTION);
    } else if (!way->copy_told) {
        way->copy_told = true;
        dgraft_address_text(&source->address, text, sizeof text);
        dgraft_driver_log(driver, DGRAFT_LOG_ERROR,
                          "node %u runs twice: one process answers at its address %s, and another one sends from %s "
                          "and is ignored. One directory may be a copy of the other: stop the second process, and keep "
                          "its directory until all members are up to date",
                          id, driver->members.addresses[id], text);
    }
}

/* Returns whether a source belongs to the process at the listed address, and keeps that knowledge fresh. */
static bool check_source(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *address)
{
    const struct way *way = &driver->ways->of[id];
    struct way_source *source = find_source(driver, id, address);
    const bool same = is_listed_process(way, source);
    if (!same || silent_since(driver, way->answered_at_ns)) {
        ask_listed(driver, id);
    }
    if (!same) {
        investigate_source(driver, id, source);
    }
    return same;
}

/* Returns whether nobody answers at the listed address, and so the member may have moved to this source. A follower is
 * silent for long without being asked, so it first gets time to answer. */
static bool list_is_silent(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source)
{
    struct way *way = &driver->ways->of[id];
    if (way->listed.size == 0 || (way->aside && dgraft_address_equal(source, &way->source))) {
        return true;
    }
    if (!silent_since(driver, way->listed_at_ns)) {
        return false;
    }
    if (comes_as_logged(driver, id, source)) {
        return true;
    }
    if (way->tried_since_ns == 0) {
        way->tried_since_ns = driver->now_ns;
    }
    return silent_since(driver, way->tried_since_ns);
}

bool dgraft_driver_hear_way(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source)
{
    struct way *way = &driver->ways->of[id];
    if (is_listed(driver, id, source)) {
        use_listed(driver, id);
        return true;
    }
    if (has_routes(driver, id)) {
        if (!list_is_silent(driver, id, source)) {
            if (!check_source(driver, id, source)) {
                return false;
            }
        } else if (!way->aside || !dgraft_address_equal(source, &way->source)) {
            way->source = *source;
            driver->ways->strays |= dgraft_node_set_of(id);
            send_to(driver, id, true);
        }
    }
    way->heard_at_ns = driver->now_ns;
    return true;
}

/* Returns how long it takes until a majority has answered; 0: unknown. If the transport does not measure it, members
 * are asked as long as no leader lasts. */
static dgraft_time_ns majority_trip(struct dgraft_driver *driver)
{
    struct dgraft_transport_stats stats;
    struct dgraft_core_status core;
    driver->options.transport->ops->stats(driver->options.transport, &stats);
    if (!driver->options.transport->one_send_for_all) {
        return stats.majority_trip_ns;
    }
    dgraft_core_status(driver->core, &core);
    const bool lasts = core.leader != 0 && core.term == driver->ways->trip_term;
    driver->ways->trip_term = core.term;
    return lasts ? 0 : dgraft_driver_ask_trip(driver);
}

/* Logs once that no leader lasts here, and what to do. An election timeout must be several round trips long, because
 * candidates ask twice, and others begin meanwhile. */
static void look_at_trips(struct dgraft_driver *driver)
{
    struct driver_ways *ways = driver->ways;
    if (ways->far_looks == FAR_LOOKS || driver->now_ns < ways->trip_at_ns) {
        return;
    }
    ways->trip_at_ns = driver->now_ns + TRIP_EVERY_NS;
    const dgraft_time_ns trip_ns = majority_trip(driver);
    ways->far_looks = 2 * trip_ns > timeout_ns(driver) ? ways->far_looks + 1 : 0;
    if (ways->far_looks == FAR_LOOKS) {
        const unsigned long long trip_ms = trip_ns / NS_PER_MS;
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING,
                          "it takes %llu ms until a majority of the members answers, which is too long for an election "
                          "timeout of %llu ms: there may be no leader, or none that lasts. Start all nodes with "
                          "%s %llu",
                          trip_ms, (unsigned long long)(timeout_ns(driver) / NS_PER_MS),
                          dgraft_advice("an `election_timeout_ns` in milliseconds of", "--election-timeout"),
                          (TIMEOUT_TRIPS * trip_ms + 99) / 100 * 100);
    }
}

void dgraft_driver_try_ways(struct dgraft_driver *driver)
{
    struct driver_ways *ways = driver->ways;
    look_at_trips(driver);
    if (ways->strays == 0 || driver->now_ns < ways->look_at_ns) {
        return;
    }
    ways->look_at_ns = driver->now_ns + timeout_ns(driver);
    ways->strays &= driver->members.reached & ~driver->members.guests;
    for (dgraft_node_set left = ways->strays; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (silent_since(driver, ways->of[id].heard_at_ns)) {
            send_to(driver, id, !ways->of[id].aside);
        }
    }
}
