/* The consumers of the act "feed", their calls, and the host that they run on (sim_feed.h). */
#include "sim_feed.h"

#include <stdlib.h>
#include <string.h>

#define INBOX_MAX 512u

static dgraft_time_ns read_clock(void *consumer)
{
    return ((const struct sim_feed_consumer *)consumer)->feed->world->now_ns;
}

static bool draw_number(void *consumer, uint64_t *out)
{
    *out = sim_random_next(((const struct sim_feed_consumer *)consumer)->feed->world->random);
    return true;
}

/* The port shows whose socket it is. */
static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    const struct sim_feed_consumer *consumer = context;
    struct sim_feed *feed = consumer->feed;
    char address[SIM_LIFE_TEXT_BYTES];
    (void)snprintf(address, sizeof address, SIM_SUBNET "%u:%u", SIM_LIFE_OPERATOR,
                   SIM_FEED_FIRST_PORT + SIM_FEED_CONSUMERS * feed->ports++ + sim_feed_number(consumer));
    (void)snprintf(why, why_bytes, "out of memory");
    return dgraft_memory_open(feed->world->hub, address, SIM_SOCKET_DATAGRAM_BYTES, INBOX_MAX, out);
}

struct sim_feed_consumer *sim_feed_find(struct sim_feed *feed, const struct dgraft_address *address)
{
    if (feed == NULL || dgraft_sim_host_of(address) != SIM_LIFE_OPERATOR) {
        return NULL;
    }
    const unsigned long port = strtoul(strchr((const char *)address->bytes, ':') + 1, NULL, 10);
    return port >= SIM_FEED_FIRST_PORT ? &feed->consumers[(port - SIM_FEED_FIRST_PORT) % SIM_FEED_CONSUMERS] : NULL;
}

static void wake_consumer(struct sim_feed_consumer *consumer, uint64_t at_ns)
{
    struct sim_life_world *world = consumer->feed->world;
    at_ns = dgraft_max(at_ns, consumer->frozen_until_ns);
    if (at_ns < consumer->due_ns) {
        consumer->due_ns = at_ns;
        sim_life_later(world, at_ns - world->now_ns, SIM_LIFE_CONSUMER, sim_feed_number(consumer));
    }
}

/* A client knows its servers by their IPv4 addresses, not by their names in the hub. */
void sim_feed_deliver(struct sim_feed_consumer *consumer, dgraft_node_id from, const struct dgraft_address *to,
                      const uint8_t *bytes, size_t size)
{
    const struct sim_life_world *world = consumer->feed->world;
    const struct dgraft_address source = dgraft_sim_member_ipv4(from);
    dgraft_memory_hub_inject(world->hub, &source, to, bytes, size);
    wake_consumer(consumer, world->now_ns);
}

void sim_feed_freeze(struct sim_feed_consumer *consumer, uint64_t duration_ns)
{
    const uint64_t now_ns = consumer->feed->world->now_ns;
    consumer->frozen_until_ns = now_ns + duration_ns;
    consumer->due_ns = UINT64_MAX;
    wake_consumer(consumer, now_ns);
}

static void begin_call(struct sim_feed_consumer *consumer)
{
    struct sim_life_world *world = consumer->feed->world;
    const bool may_skip =
        world->is_faulty && sim_feed_number(consumer) >= SIM_FEED_STEADY && !feed_cursor_is_empty(consumer->cursor);
    if (may_skip && sim_random_chance(world->random, SIM_PERCENT(3))) {
        consumer->cursor.index += sim_random_between(world->random, 1, 10);
        consumer->has_skipped = true;
    }

    uint8_t bytes[sizeof consumer->cursor + SIM_LIFE_TEXT_BYTES];
    const size_t prefix_size = strlen(consumer->prefix);
    memcpy(bytes, &consumer->cursor, sizeof consumer->cursor);
    memcpy(bytes + sizeof consumer->cursor, consumer->prefix, prefix_size);
    consumer->ask =
        (struct client_request){.kind = consumer->wants_state ? CALLER_QUERY : FEED_EVENTS, .server = CLIENT_LEADER};
    consumer->payload = dgraft_client_call_encode(&consumer->ask, caller_program_sum("life"), bytes,
                                                  sizeof consumer->cursor + prefix_size);
    consumer->begun_restores = world->restores;
    consumer->must = sim_feed_newest(world);
    if (consumer->payload == NULL || !dgraft_client_begin(consumer->client, &consumer->ask)) {
        sim_check_fail(&world->run->check, "feed: a call does not begin");
    }
}

static void free_call(struct sim_feed_consumer *consumer)
{
    dgraft_client_clear(&consumer->ask);
    free(consumer->payload);
    consumer->payload = NULL;
}

static void end_call(struct sim_feed_consumer *consumer)
{
    struct sim_life_world *world = consumer->feed->world;
    struct client_request *ask = &consumer->ask;
    const bool was_now = feed_cursor_is_empty(consumer->cursor);
    consumer->wants_state = false;
    if (ask->outcome.state == CLIENT_DONE && ask->kind == CALLER_QUERY) {
        sim_feed_take_state(consumer);
    } else if (ask->outcome.state == CLIENT_DONE) {
        sim_feed_take_page(consumer);
        consumer->pages += consumer->ask.outcome.answer_bytes > FEED_ANSWER_BYTES;
        consumer->wants_state = was_now && sim_random_chance(world->random, SIM_PERCENT(50));
    } else if (dgraft_client_has_gap(ask)) {
        const bool is_restored = consumer->cursor.cluster == consumer->feed->lost_cluster;
        sim_feed_count(consumer->feed, is_restored ? SIM_COUNT_FEED_RESTORED : SIM_COUNT_FEED_GAP);
        consumer->cursor = (struct dgraft_feed_cursor){0, 0};
        consumer->has_skipped = false;
        consumer->gaps++;
    } else if (ask->outcome.ending == ENDING_REJECTED) {
        sim_check_fail(&world->run->check, "L-FEED: a call is refused: %s", ask->outcome.why);
    }

    sim_trace_event(&world->run->trace, 0, SIM_EVENT_ANSWER, &consumer->cursor, sizeof consumer->cursor);
    sim_trace_line(&world->run->trace, 0, "feed: consumer %u is at entry %llu: %s", sim_feed_number(consumer),
                   (unsigned long long)consumer->cursor.index, ask->outcome.why);
    free_call(consumer);
    sim_feed_freeze(consumer, sim_random_between(world->random, 1, world->is_faulty ? consumer->pause_ns : NS_PER_MS));
}

void sim_feed_step(struct sim_feed_consumer *consumer)
{
    const uint64_t now_ns = consumer->feed->world->now_ns;
    if (consumer->due_ns != now_ns) {
        return;
    }

    consumer->due_ns = UINT64_MAX;
    if (consumer->payload == NULL) {
        begin_call(consumer);
    }
    const uint64_t due_ns = dgraft_client_step(consumer->client);
    if (consumer->ask.outcome.state == CLIENT_UNDER_WAY) {
        wake_consumer(consumer, dgraft_max(due_ns, now_ns + 1));
    } else {
        end_call(consumer);
    }
}

void sim_feed_close(struct sim_feed_consumer *consumer)
{
    if (consumer->payload != NULL) {
        dgraft_client_drop(consumer->client, &consumer->ask);
        free_call(consumer);
    }
    dgraft_client_close(consumer->client);
    consumer->client = NULL;
    consumer->due_ns = UINT64_MAX;
}

void sim_feed_reopen(struct sim_feed_consumer *consumer)
{
    static const char *const prefixes[] = {"silent", "rare", "", "", "a", "a/", "a/1", "b"};
    static const uint64_t timeouts_ms[] = {100, 400, 2000, 10000};
    struct sim_life_world *world = consumer->feed->world;
    const unsigned number = sim_feed_number(consumer);
    const bool lags = number >= SIM_FEED_STEADY && sim_random_chance(world->random, SIM_PERCENT(60));
    const char *prefix =
        prefixes[number == 0 ? 0 : sim_random_below(world->random, sizeof prefixes / sizeof *prefixes)];
    consumer->pause_ns = lags ? sim_life_draw_ms(world, 100, 3000) : NS_PER_MS;
    sim_feed_reopen_for(consumer, prefix, timeouts_ms[sim_random_below(world->random, 4)] * NS_PER_MS);
}

void sim_feed_reopen_for(struct sim_feed_consumer *consumer, const char *prefix, uint64_t timeout_ns)
{
    struct sim_life_world *world = consumer->feed->world;
    sim_feed_close(consumer);
    consumer->prefix = prefix;

    char list[SIM_LIFE_TEXT_BYTES];
    int used = 0;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        char address[SIM_HOST_ADDRESS_BYTES];
        sim_host_address(id, address);
        used += snprintf(list + used, sizeof list - (size_t)used, "%.20s,", address);
    }

    char why[CLIENT_WHY_BYTES];
    consumer->host = (struct client_host){.context = consumer,
                                          .clock = read_clock,
                                          .session_clock = read_clock,
                                          .draw = draw_number,
                                          .open_socket = open_socket};
    const struct client_config config = {.servers = list,
                                         .timeout_ns = timeout_ns,
                                         .mode = CLIENT_PERSISTENT,
                                         .host = &consumer->host,
                                         .frontend = dgraft_client_caller_frontend()};
    if (dgraft_client_open_with(&config, &consumer->client, why, sizeof why) != DGRAFT_OK) {
        sim_check_fail(&world->run->check, "feed: a client does not open: %s", why);
        return;
    }
    wake_consumer(consumer, world->now_ns);
}
