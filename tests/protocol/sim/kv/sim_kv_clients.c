/* The clients of the act "kv", their calls, and the host that they run on (sim_kv.h). */
#include "sim_kv.h"

#include "node/client/kv/kv_request.h"
#include "wire/posix/min_max.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_BYTES_MAX 3000u /* several datagrams */
#define REST_NS         (3 * NS_PER_S)

struct lookup {
    uint64_t ends_ns;
    struct name_result found;
};

static bool has_faults(const struct sim_kv *world)
{
    return world->now_ns < world->faulty_until_ns;
}

static dgraft_time_ns read_clock(void *context)
{
    const struct sim_kv_client *client = context;
    return client->world->now_ns;
}

static bool draw_number(void *context, uint64_t *out)
{
    const struct sim_kv_client *client = context;
    *out = sim_random_next(client->world->random);
    return true;
}

static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    struct sim_kv_client *client = context;
    client->port = ++client->world->next_port;
    sim_trace_line(&client->world->run->trace, 0, "kv: a client opens port %u", client->port);
    (void)snprintf(why, why_bytes, "out of memory");
    return sim_kv_socket(client->world, 'c', client->port, out);
}

static enum dgraft_status read_key(void *context, const char *path, struct dgraft_key *out, char *why, size_t why_bytes)
{
    const struct sim_kv_client *client = context;
    *out = client->world->key_file;
    (void)snprintf(why, why_bytes, "%s is missing", path);
    return out->kind != 0 ? DGRAFT_OK : DGRAFT_STATUS_NOT_FOUND;
}

static char *copy_path(void *context, const char *path)
{
    (void)context;
    return strdup(path);
}

/* The result is what the name meant when the lookup began. While there are faults, it may be late or fail. */
static void *begin_lookup(void *context, const char *text)
{
    struct sim_kv_client *client = context;
    struct sim_kv *world = client->world;
    const struct sim_kv_node *node = &world->nodes[(uint32_t)(text[2] - '0') % SIM_NODES_MAX];
    struct lookup *lookup = calloc(1, sizeof *lookup);
    if (lookup == NULL) {
        return NULL;
    }

    const bool is_open = client->client != NULL; /* time cannot pass while it opens */
    const uint64_t longest_ns = has_faults(world) ? 1500 * NS_PER_MS : 5 * NS_PER_MS;
    lookup->ends_ns = world->now_ns + (is_open ? sim_random_below(world->random, longest_ns) : 0);
    const bool fails = is_open && has_faults(world) && sim_random_chance(world->random, SIM_PERCENT(30));
    if (node->disk == NULL || fails) {
        (void)snprintf(lookup->found.why, NAME_WHY_BYTES, "the host in %.80s is unknown: %s", text,
                       gai_strerror(EAI_AGAIN));
    } else {
        sim_kv_address(0, node->host, &lookup->found.addresses[lookup->found.count++]);
    }
    return lookup;
}

static bool lookup_result(void *context, const void *handle, struct name_result *out)
{
    const struct sim_kv_client *client = context;
    const struct lookup *lookup = handle;
    *out = lookup->found;
    return client->world->now_ns >= lookup->ends_ns;
}

static void release_lookup(void *context, void *handle)
{
    (void)context;
    free(handle);
}

static void list_given(const struct sim_kv *world, char *list, size_t list_bytes)
{
    size_t used = 0;
    for (uint32_t seat = 1; seat <= world->given && used < list_bytes; seat++) {
        char text[DGRAFT_ADDRESS_TEXT_BYTES];
        struct dgraft_address forwarder;
        sim_kv_member_address(world, seat, text);
        if (world->access == SIM_KV_BY_FORWARDING) {
            sim_kv_address(1, seat, &forwarder);
            dgraft_address_text(&forwarder, text, sizeof text);
        }
        used += (size_t)snprintf(list + used, list_bytes - used, "%s,", text);
    }
}

bool sim_kv_client_open(struct sim_kv *world, struct sim_kv_client *client)
{
    static const uint64_t timeouts_ms[] = {400, 2000, 10000};
    char list[128] = "";
    char why[CLIENT_WHY_BYTES];

    *client = (struct sim_kv_client){.world = world,
                                     .host = {client, read_clock, read_clock, draw_number, open_socket, read_key,
                                              copy_path, begin_lookup, lookup_result, .lookup_release = release_lookup},
                                     .due_ns = UINT64_MAX};
    list_given(world, list, sizeof list);
    const struct client_config options = {.servers = list,
                                          .frontend = dgraft_client_kv_frontend(),
                                          .key_file = world->key_file.kind != 0 ? "client.key" : NULL,
                                          .timeout_ns = timeouts_ms[sim_random_below(world->random, 3)] * NS_PER_MS,
                                          .mode = CLIENT_PERSISTENT,
                                          .host = &client->host};
    if (dgraft_client_open_with(&options, &client->client, why, sizeof why) != DGRAFT_OK) {
        return sim_check_fail(&world->run->check, "kv: a client does not open: %s", why);
    }

    sim_kv_client_wake(client, world->now_ns);
    return true;
}

void sim_kv_client_wake(struct sim_kv_client *client, uint64_t at_ns)
{
    struct sim_kv *world = client->world;
    if (at_ns < client->due_ns) {
        client->due_ns = at_ns;
        sim_kv_plan(world, at_ns, SIM_KV_STEP, (uint32_t)(client - world->clients));
    }
}

static bool make_room(struct sim_kv *world)
{
    if (world->call_count < world->call_capacity) {
        return true;
    }
    const uint64_t capacity = 2 * world->call_capacity + 256;
    struct sim_kv_call **larger =
        realloc((void *)world->calls, dgraft_size_or_max(capacity * sizeof(struct sim_kv_call *)));
    if (larger != NULL) {
        world->calls = larger;
        world->call_capacity = capacity;
    }
    return larger != NULL;
}

static void free_call(struct sim_kv_call *call)
{
    if (call != NULL) {
        free(call->payload);
        free(call);
    }
}

struct sim_kv_call *sim_kv_draw_call(struct sim_kv_client *client, uint32_t thread)
{
    struct sim_kv *world = client->world;
    struct sim_kv_call *call = make_room(world) ? calloc(1, sizeof *call) : NULL;
    uint8_t value[VALUE_BYTES_MAX] = {0};
    if (call == NULL) {
        return NULL;
    }

    const bool puts = sim_random_chance(world->random, SIM_PERCENT(60));
    const bool is_large = has_faults(world) && sim_random_chance(world->random, SIM_PERCENT(40));
    call->number = world->call_count + 1;
    call->client = (uint32_t)(client - world->clients);
    call->key = puts ? call->client * SIM_KV_THREADS + thread
                     : (uint32_t)sim_random_below(world->random, (uint64_t)SIM_KV_KEYS);
    call->begun_ns = world->now_ns;
    call->begun_in = world->generation;
    call->must = world->newest[call->key];
    dgraft_put_u64(value, call->number);
    const uint8_t key = (uint8_t)call->key;
    const size_t value_bytes = is_large ? dgraft_size_or_max(sim_random_between(world->random, 8, sizeof value)) : 8;
    const struct kv_request request = {puts ? KV_PUT : KV_GET, &key, 1, value, puts ? value_bytes : 0, NULL, 0};
    call->ask = (struct client_request){.kind = request.kind, .server = CLIENT_LEADER};
    call->ask.payload = call->payload = dgraft_client_kv_encode(&request, &call->ask.payload_bytes);
    if (call->payload == NULL) {
        free_call(call);
        return NULL;
    }
    return call;
}

/* Returns whether a call has begun. If the client has no room, the thread tries again after the next step. */
static bool begin_call(struct sim_kv_client *client, uint32_t thread)
{
    struct sim_kv *world = client->world;
    struct sim_kv_call *call = sim_kv_draw_call(client, thread);
    if (call == NULL || !dgraft_client_begin(client->client, &call->ask)) {
        free_call(call);
        return false;
    }
    world->calls[world->call_count++] = call;
    client->calls[thread] = call;
    return true;
}

/* A copy of a refused put is a risk only until the client's next put is done, and with a key only after a restart. */
static void rest_after_refusal(struct sim_kv_client *client)
{
    struct sim_kv *world = client->world;
    for (uint32_t thread = 0; thread < SIM_KV_THREADS; thread++) {
        client->next_ns[thread] = dgraft_min(world->now_ns + REST_NS, world->faulty_until_ns);
    }
    sim_kv_restart_leaders(world);
}

static void end_call(struct sim_kv_client *client, uint32_t thread)
{
    struct sim_kv *world = client->world;
    struct sim_kv_call *call = client->calls[thread];
    sim_kv_check_ended(world, call);
    dgraft_client_clear(&call->ask);
    if (call->end == DGRAFT_KV_DONE) {
        *(call->ask.kind == KV_PUT ? &client->put_ns : &client->get_ns) = call->begun_ns;
        world->run->counts.of[SIM_COUNT_ACT_KV]++;
    }
    client->calls[thread] = NULL;
    client->next_ns[thread] = world->now_ns + sim_random_between(world->random, 1, 2 * world->call_every_ns);

    const bool is_refused = call->end == DGRAFT_KV_NOT_DONE && call->ask.kind == KV_PUT && call->ask.sent;
    if (is_refused && has_faults(world) && sim_random_chance(world->random, SIM_PERCENT(30))) {
        rest_after_refusal(client);
    }
}

/* As in kv.h, the client works only while a call is under way. Returns when the next step is due. */
static uint64_t step_threads(struct sim_kv_client *client)
{
    struct sim_kv *world = client->world;
    const bool watches = world->watch != NULL && client == &world->clients[SIM_KV_CLIENTS - 1];
    bool is_called = watches || (client == &world->clients[0] && world->operating.waits);
    if (watches) {
        sim_kv_watch_begin_calls(world->watch, client);
    }
    for (uint32_t thread = 0; thread < SIM_KV_THREADS; thread++) {
        const bool is_due = client->calls[thread] == NULL && world->now_ns >= client->next_ns[thread];
        is_called = (is_due && begin_call(client, thread)) || client->calls[thread] != NULL || is_called;
    }

    uint64_t due_ns = is_called ? dgraft_client_step(client->client) : UINT64_MAX;
    if (watches) {
        sim_kv_watch_end_calls(world->watch, client);
    }
    for (uint32_t thread = 0; thread < SIM_KV_THREADS; thread++) {
        if (client->calls[thread] != NULL && client->calls[thread]->ask.outcome.state != CLIENT_UNDER_WAY) {
            end_call(client, thread);
        }
        const struct sim_kv_call *call = client->calls[thread];
        if (call != NULL && (world->now_ns >= call->ask.deadline_ns || due_ns > call->ask.deadline_ns)) {
            sim_check_fail(&world->run->check, "I-KV-END: call %llu goes on after its timeout",
                           (unsigned long long)call->number);
        }
        if (call == NULL && client->next_ns[thread] > world->now_ns) {
            sim_kv_client_wake(client, client->next_ns[thread]);
        }
    }
    return due_ns;
}

void sim_kv_client_step(struct sim_kv_client *client)
{
    const struct sim_kv *world = client->world;
    client->due_ns = UINT64_MAX;
    sim_client_shorten_block(client->client, world->block);

    const uint64_t due_ns = client->steady != NULL ? sim_kv_steady_step(client->steady) : step_threads(client);
    sim_kv_client_wake(client, due_ns > world->now_ns ? due_ns : world->now_ns + 1);
}

void sim_kv_clients_close(struct sim_kv *world)
{
    for (uint32_t i = 0; i < SIM_KV_CLIENTS; i++) {
        dgraft_client_close(world->clients[i].client);
    }
    for (uint64_t i = 0; i < world->call_count; i++) {
        dgraft_client_clear(&world->calls[i]->ask);
        free_call(world->calls[i]);
    }
    dgraft_client_clear(&world->operating.ask);
    free((void *)world->calls);
}
