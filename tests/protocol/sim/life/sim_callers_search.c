/* A caller that holds a lease searches for the leader among silent addresses, and a distant one stays with its leader:
 * the rules CALL-SEARCH, L-CALL-QUIET and L-CALL-FAR (sim_callers.h). */
#include "sim_callers.h"

#include "node/driver/private/driver_private.h"

#include <string.h>

#define SILENT_HOST    SIM_LIFE_MEMBERS_MAX /* this act has three members at most */
#define SILENT_MAX     8u
#define STEP_NS        (5 * NS_PER_MS)
#define TIMEOUT_NS     (60 * NS_PER_S)
#define FOUND_NS       (500 * NS_PER_MS)
#define GRACE_NS       (3 * NS_PER_S) /* which the manual calls enough */
#define ASKED_PER_S    3u             /* how often a caller may ask each address, */
#define REPEATED_PER_S 12u            /* and repeat a request that is a second old */
#define FAR_CALLS      4u

struct sim_search {
    uint32_t sent;           /* datagrams of the caller */
    dgraft_node_set queried; /* the members that were sent its queries */
};

void sim_callers_search_note(struct sim_search *search, uint32_t receiver, const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    search->sent++;
    if (dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT && frame.request.kind == CALLER_QUERY) {
        search->queried |= dgraft_node_set_of(receiver);
    }
}

/* The silent addresses stand at any place among the members'. */
static void reopen_with_silent_addresses(struct sim_callers_client *client, uint32_t silent)
{
    struct sim_life_world *world = client->world;
    char list[(SILENT_MAX + SIM_LIFE_MEMBERS_MAX) * SIM_HOST_ADDRESS_BYTES];
    int used = 0;
    for (uint32_t members = world->size; members + silent > 0;) {
        const bool is_silent = sim_random_below(world->random, members + silent) < silent;
        const uint32_t host = is_silent ? SILENT_HOST : members--;
        const uint32_t port = SIM_MEMBER_PORT + (is_silent ? silent-- : 0);
        used += snprintf(list + used, sizeof list - (size_t)used, SIM_SUBNET "%u:%u,", host, port);
    }
    sim_callers_reopen_with(client, list, TIMEOUT_NS);
}

/* Cuts the caller off, or the members from each other, or both. */
static void begin_outage(struct sim_life_world *world)
{
    const uint64_t kind = sim_random_below(world->random, 3);
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        if (kind != 0) {
            dgraft_sim_network_isolate(&world->network, world->size, id);
        }
        world->network.blocked[id][SIM_CALLERS_HOST] = kind != 1 || world->size == 1;
    }
}

static bool has_serving_leader(struct sim_life_world *world)
{
    const struct sim_life_member *leader = sim_callers_find_leader(world);
    return leader != NULL && !dgraft_driver_leadership(leader->host.process.driver).is_behind;
}

static bool stays_quiet(struct sim_life_world *world, uint32_t addresses)
{
    struct sim_search *search = world->callers->search;
    const uint32_t seconds = (uint32_t)sim_random_between(world->random, 2, 10);
    if (!sim_life_wait(world, sim_life_draw_ms(world, 1000, 2000))) {
        return false;
    }

    search->sent = 0;
    return sim_life_wait(world, seconds * NS_PER_S) &&
           (search->sent <= seconds * (ASKED_PER_S * addresses + REPEATED_PER_S) + 2 * addresses ||
            sim_check_fail(&world->run->check, "L-CALL-QUIET: a caller sends %u datagrams to %u addresses in %u s",
                           search->sent, addresses, seconds));
}

/* A query needs no session, so its time is that of the search, and of the leader's round to its followers. */
static bool finds_leader(struct sim_callers_client *client, uint32_t silent)
{
    struct sim_life_world *world = client->world;
    begin_outage(world);
    sim_callers_begin_plain(client, CALLER_QUERY);
    if (!stays_quiet(world, world->size + silent)) {
        return false;
    }

    dgraft_sim_network_heal(&world->network);
    uint64_t served_ns = 0;
    while (client->calls[0].kind != 0) {
        served_ns = has_serving_leader(world) ? served_ns + STEP_NS : 0;
        if (served_ns > GRACE_NS) {
            return sim_check_fail(&world->run->check, "L-CALL-SEARCH: %u silent addresses cost a caller its lease",
                                  silent);
        }
        if (!sim_life_wait(world, STEP_NS)) {
            return false;
        }
    }

    const uint64_t trip_ns = world->callers->answer_delay_ns + 2 * world->network.rates.delay_max_ns + STEP_NS;
    sim_target_judge(world->run, SIM_TARGET_CALL_SEARCH, served_ns <= FOUND_NS + 2 * trip_ns,
                     "a caller finds the leader after %llu ms", (unsigned long long)(served_ns / NS_PER_MS));
    sim_callers_count(world, SIM_COUNT_CALLERS_SEARCH);
    return true;
}

static bool stays_with_distant_leader(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    struct sim_search *search = world->callers->search;
    world->callers->answer_delay_ns = sim_life_draw_ms(world, 350, 800);
    for (uint32_t i = 0; i < FAR_CALLS; i++) {
        if (i == FAR_CALLS / 2) {
            search->queried = 0; /* the earlier calls have shown the round trip */
        }
        if (!sim_callers_make_call(client, CALLER_QUERY)) {
            return false;
        }
    }
    return !sim_callers_is_calm(world) || dgraft_node_set_count(search->queried) == 1 ||
           sim_check_fail(&world->run->check, "L-CALL-FAR: a caller leaves a leader that is %llu ms away",
                          (unsigned long long)(world->callers->answer_delay_ns / NS_PER_MS));
}

bool sim_callers_search(struct sim_life_world *world)
{
    struct sim_callers_client *client = &world->callers->clients[0];
    const uint32_t silent = (uint32_t)sim_random_between(world->random, 1, SILENT_MAX);
    struct sim_search search = {.sent = 0};
    reopen_with_silent_addresses(client, silent);
    world->callers->search = &search;

    bool holds = sim_callers_make_call(client, CALLER_QUERY) && stays_with_distant_leader(client);
    world->callers->answer_delay_ns = sim_life_draw_ms(world, 0, 100);
    holds = holds && sim_life_wait(world, NS_PER_S) && sim_callers_make_call(client, CALLER_QUERY);
    holds = holds && finds_leader(client, silent);

    world->callers->search = NULL;
    sim_callers_reopen(client);
    return holds;
}
