/* The callers of the act "callers", their calls, and the host that they run on (sim_callers.h). */
#include "sim_callers.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define INBOX_MAX  512u
#define FIRST_PORT 10000u

static dgraft_time_ns read_clock(void *context)
{
    const struct sim_callers_client *client = context;
    return client->world->now_ns;
}

static bool draw_number(void *context, uint64_t *out)
{
    const struct sim_callers_client *client = context;
    *out = sim_random_next(client->world->random);
    return true;
}

static uint32_t index_of(const struct sim_callers_client *client)
{
    return (uint32_t)(client - client->world->callers->clients);
}

static struct sim_callers_call *end_of_calls(struct sim_callers_client *client)
{
    return client->calls + SIM_CALLERS_THREADS + client->world->callers->waiters;
}

/* The port shows whose socket it is. */
static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    const struct sim_callers_client *client = context;
    struct sim_life_world *world = client->world;
    char address[SIM_LIFE_TEXT_BYTES];
    (void)snprintf(address, sizeof address, "10.0.0.%u:%u", SIM_CALLERS_HOST,
                   FIRST_PORT + SIM_CALLERS_COUNT * world->callers->ports++ + index_of(client));
    (void)snprintf(why, why_bytes, "out of memory");
    return dgraft_memory_open(world->hub, address, SIM_SOCKET_DATAGRAM_BYTES, INBOX_MAX, out);
}

void sim_callers_wake(struct sim_callers_client *client, uint64_t at_ns)
{
    struct sim_life_world *world = client->world;
    if (at_ns < client->due_ns) {
        client->due_ns = at_ns;
        sim_life_later(world, at_ns - world->now_ns, SIM_LIFE_CALLER, index_of(client));
    }
}

void sim_callers_set_idle(struct sim_callers_client *client, bool is_idle)
{
    client->is_idle = is_idle;
    sim_callers_wake(client, client->world->now_ns);
}

/* A client knows its servers by their IPv4 addresses, not by their names in the hub. */
void sim_callers_deliver(struct sim_life_world *world, dgraft_node_id from, const struct dgraft_address *to,
                         const uint8_t *bytes, size_t size)
{
    const struct dgraft_address source = dgraft_sim_member_ipv4(from);
    const unsigned long port = strtoul(strchr((const char *)to->bytes, ':') + 1, NULL, 10);
    if (world->callers->has_met_crowd && world->is_faulty && sim_random_chance(world->random, SIM_PERCENT(50))) {
        return; /* a crowd overflows the queues, and a lost answer lets a duplicate's answer count */
    }
    dgraft_memory_hub_inject(world->hub, &source, to, bytes, size);
    sim_callers_wake(&world->callers->clients[(port - FIRST_PORT) % SIM_CALLERS_COUNT], world->now_ns);
}

static uint32_t draw_reply_bytes(struct sim_random *random)
{
    if (sim_random_chance(random, 2000)) {
        return DGRAFT_CALLER_BYTES_MAX + 1;
    }
    if (sim_random_chance(random, SIM_PERCENT(30))) {
        return 0;
    }
    return (uint32_t)sim_random_between(random, 1, sim_random_chance(random, SIM_PERCENT(5)) ? 12000 : 200);
}

static void draw_call(const struct sim_callers_client *client, struct sim_callers_call *call)
{
    struct sim_life_world *world = client->world;
    const bool waits = call >= client->calls + SIM_CALLERS_THREADS;
    struct sim_random *random = world->random;
    const uint32_t most_bytes = sim_random_chance(random, SIM_PERCENT(3)) ? SIM_CALLERS_COMMAND_BYTES_MAX : 100;

    *call = (struct sim_callers_call){.kind = CALLER_QUERY, .must = world->history.count, .begun_ns = world->now_ns};
    call->size = (uint32_t)sim_random_between(random, 16, most_bytes);
    call->reply_bytes = draw_reply_bytes(random);
    if (waits) {
        sim_callers_draw_waiter(client, call);
    }
    if (waits || world->submitted == SIM_LIFE_COMMANDS_MAX || sim_random_chance(random, SIM_PERCENT(30))) {
        call->number = (uint32_t)sim_random_below(random, UINT16_MAX);
        return;
    }

    call->kind = CALLER_SUBMIT;
    call->number = ++world->submitted;
    if (sim_random_chance(random, SIM_PERCENT(50))) {
        call->rule = (enum sim_callers_rule)sim_random_between(random, SIM_CALLERS_NEVER, SIM_CALLERS_AFTER);
    }
    world->callers->commands[call->number].is_callers = true;
}

void sim_callers_prepare_try(struct sim_callers_client *client, struct sim_callers_call *call)
{
    uint8_t bytes[SIM_CALLERS_COMMAND_BYTES_MAX];
    const uint64_t timeout_ns = call->timeout_ns != 0 ? call->timeout_ns : client->timeout_ns;
    sim_callers_write_call(call, bytes);
    call->ask = (struct client_request){.kind = call->kind,
                                        .server = CLIENT_LEADER,
                                        .until_ns = client->world->now_ns + timeout_ns,
                                        .timeout_ns = call->timeout_ns,
                                        .retried = call->ticket};
    call->payload = dgraft_client_call_encode(&call->ask, caller_program_sum("life"), bytes, call->size);
    if (call->payload == NULL) {
        sim_check_fail(&client->world->run->check, "out of memory");
    }
}

void sim_callers_make_plain(struct sim_life_world *world, struct sim_callers_call *call, uint32_t kind)
{
    *call =
        (struct sim_callers_call){.kind = kind, .size = 16, .must = world->history.count, .begun_ns = world->now_ns};
    if (kind == CALLER_SUBMIT) {
        call->number = ++world->submitted;
        world->callers->commands[call->number].is_callers = true;
    }
}

void sim_callers_begin_plain(struct sim_callers_client *client, uint32_t kind)
{
    sim_callers_make_plain(client->world, &client->calls[0], kind);
    sim_callers_wake(client, client->world->now_ns);
}

enum dgraft_replica_end sim_callers_judge_try(struct sim_callers_client *client, struct sim_callers_call *call,
                                              uint8_t *answer, size_t answer_bytes)
{
    struct sim_life_world *world = client->world;
    struct dgraft_replica_result result;
    free(call->payload);
    call->payload = NULL;
    const enum dgraft_replica_end end = dgraft_client_call_report(&call->ask, answer, answer_bytes, &result);
    const uint32_t shown[2] = {call->number, (uint32_t)end};

    sim_trace_event(&world->run->trace, 0, SIM_EVENT_ANSWER, shown, sizeof shown);
    sim_trace_line(&world->run->trace, 0, "callers: %s %u of caller %u ends with %d: %s",
                   call->kind == CALLER_QUERY ? "query" : "command", call->number, index_of(client), (int)end,
                   result.why);
    sim_callers_check_end(world, call, end, &result);
    free(result.reply);
    if (end == DGRAFT_REPLICA_UNKNOWN) {
        call->ticket = (struct client_ticket){result.session, result.sequence, result.token};
        if (call->unknown_ns == 0) {
            call->unknown_ns = world->now_ns;
        }
        if (!dgraft_client_ticket_is_valid(&call->ticket)) {
            sim_check_fail(&world->run->check, "L-CALL: command %u is UNKNOWN, and cannot be retried", call->number);
        }
    }
    return end;
}

static void end_try(struct sim_callers_client *client, struct sim_callers_call *call)
{
    struct sim_life_world *world = client->world;
    const size_t answer_bytes = call->ask.outcome.answer_bytes;
    uint8_t *answer = answer_bytes > 0 ? calloc(1, answer_bytes + 1) : NULL;
    if (answer != NULL) {
        memcpy(answer, call->ask.outcome.answer, answer_bytes);
    }
    dgraft_client_clear(&call->ask);
    call->is_begun = false;

    const enum dgraft_replica_end end = sim_callers_judge_try(client, call, answer, answer_bytes);
    call->next_ns = world->now_ns + sim_random_between(world->random, 1, 2 * world->callers->call_every_ns);
    if (end == DGRAFT_REPLICA_UNKNOWN) {
        return;
    }
    if (end == DGRAFT_REPLICA_DONE && call->kind == CALLER_SUBMIT) {
        client->submit_ns = call->begun_ns;
        client->session = call->ask.session;
    } else if (end == DGRAFT_REPLICA_DONE) {
        client->query_ns = call->begun_ns;
    }
    call->kind = 0;
}

static void end_unsent_try(struct sim_callers_client *client, struct sim_callers_call *call)
{
    dgraft_client_refuse(&call->ask, "it was not sent");
    end_try(client, call);
}

static void begin_if_due(struct sim_callers_client *client, struct sim_callers_call *call)
{
    struct sim_life_world *world = client->world;
    if (call->payload == NULL && world->now_ns >= call->next_ns && (call->kind != 0 || !client->is_idle)) {
        if (call->kind == 0) {
            draw_call(client, call);
        }
        sim_callers_prepare_try(client, call);
    }
    if (call->payload == NULL || call->is_begun) {
        return;
    }
    if (world->now_ns >= call->ask.until_ns) {
        end_unsent_try(client, call);
    } else {
        call->is_begun = dgraft_client_begin(client->client, &call->ask);
    }
}

/* Returns whether the try has ended, or must begin again as in client_queue.c. */
static bool collect_try(struct sim_callers_client *client, struct sim_callers_call *call)
{
    struct sim_life_world *world = client->world;
    if (!call->is_begun) {
        return false;
    }
    if (call->ask.outcome.state == CLIENT_UNDER_WAY) {
        if (world->now_ns > call->ask.until_ns) {
            sim_check_fail(&world->run->check, "L-CALL: call %u goes on after its timeout", call->number);
        }
        return false;
    }
    if (call->ask.history.declined_since_ns != 0) {
        sim_callers_count(world, SIM_COUNT_CALLERS_DECLINED);
    }
    if (call->ask.outcome.ending == ENDING_OUTDATED) {
        sim_callers_count(world, SIM_COUNT_CALLERS_OUTDATED);
    }

    const enum client_ending ending = call->ask.outcome.ending;
    if ((ending == ENDING_NO_SESSION || ending == ENDING_NO_SESSION_PROMPT) && world->callers->has_met_crowd) {
        sim_callers_count(world, SIM_COUNT_CALLERS_CROWD);
    }
    if (dgraft_client_repeats(&call->ask)) {
        sim_trace_line(&world->run->trace, 0, "callers: command %u begins again: %s", call->number,
                       call->ask.outcome.why);
        call->ask.outcome.state = CLIENT_UNDER_WAY;
        call->is_begun = false;
    } else {
        end_try(client, call);
    }
    return true;
}

/* As in caller.h, the client works only while a call is under way. Returns when the next step is due. */
static uint64_t step_threads(struct sim_callers_client *client)
{
    const uint64_t now_ns = client->world->now_ns;
    struct sim_callers_call *const end = end_of_calls(client);
    bool is_called = false;
    for (struct sim_callers_call *call = client->calls; call < end; call++) {
        begin_if_due(client, call);
        is_called = is_called || call->payload != NULL;
    }

    uint64_t due_ns = is_called ? dgraft_client_step(client->client) : UINT64_MAX;
    for (struct sim_callers_call *call = client->calls; call < end; call++) {
        uint64_t at_ns = UINT64_MAX;
        if (collect_try(client, call)) {
            at_ns = now_ns;
        } else if (call->payload != NULL && !call->is_begun) {
            at_ns = call->ask.until_ns;
        } else if (call->payload == NULL && (call->kind != 0 || !client->is_idle)) {
            at_ns = call->next_ns;
        }
        due_ns = dgraft_min(due_ns, at_ns);
    }
    return due_ns;
}

void sim_callers_step(struct sim_callers_client *client)
{
    const uint64_t now_ns = client->world->now_ns;
    if (client->due_ns != now_ns) {
        return;
    }

    client->due_ns = UINT64_MAX;
    if (client->is_paused) {
        return;
    }

    if (client->client != NULL) {
        sim_client_shorten_block(client->client, client->world->callers->block);
    }
    const uint64_t due_ns = client->steady != NULL ? sim_callers_steady_step(client->steady) : step_threads(client);
    sim_callers_wake(client, due_ns > now_ns ? due_ns : now_ns + 1);
}

void sim_callers_close(struct sim_callers_client *client)
{
    for (struct sim_callers_call *call = client->calls; call < end_of_calls(client); call++) {
        if (call->is_begun) {
            dgraft_client_drop(client->client, &call->ask);
            end_try(client, call);
        } else if (call->payload != NULL) {
            end_unsent_try(client, call);
        }
    }
    dgraft_client_close(client->client);
    client->client = NULL;
}

/* Half of the callers are given only one member. */
static void list_servers(struct sim_life_world *world, char list[SIM_LIFE_TEXT_BYTES])
{
    const uint32_t first = (uint32_t)sim_random_below(world->random, world->size);
    const uint32_t count = sim_random_chance(world->random, SIM_PERCENT(50)) ? 1 : world->size;
    int used = 0;
    for (uint32_t i = 0; i < count; i++) {
        char address[SIM_LIFE_TEXT_BYTES];
        sim_host_address(1 + (first + i) % world->size, address);
        used += snprintf(list + used, SIM_LIFE_TEXT_BYTES - (size_t)used, "%.20s,", address);
    }
}

void sim_callers_reopen(struct sim_callers_client *client)
{
    static const uint64_t timeouts_ms[] = {100, 400, 2000, 10000};
    struct sim_life_world *world = client->world;
    char list[SIM_LIFE_TEXT_BYTES];

    sim_callers_close(client);
    list_servers(world, list);
    if (world->callers->balancer != SIM_BALANCER_NONE) {
        (void)snprintf(list, sizeof list, "tcp://" SIM_CALLERS_BALANCER);
    }
    sim_callers_reopen_with(client, list, timeouts_ms[sim_random_below(world->random, 4)] * NS_PER_MS);
}

void sim_callers_reopen_with(struct sim_callers_client *client, const char *servers, uint64_t timeout_ns)
{
    struct sim_life_world *world = client->world;
    char why[CLIENT_WHY_BYTES];

    sim_callers_close(client);
    client->timeout_ns = timeout_ns;
    client->polls = world->callers->waiters > 0 && sim_random_chance(world->random, SIM_PERCENT(25));
    client->host = (struct client_host){.context = client,
                                        .clock = read_clock,
                                        .session_clock = read_clock,
                                        .draw = draw_number,
                                        .open_socket = open_socket,
                                        .open_tcp = sim_callers_open_balancer,
                                        .relays = sim_callers_balancer_relays,
                                        .tag_peer = sim_callers_balancer_tag_peer};
    sim_trace_line(&world->run->trace, 0, "callers: caller %u opens with %s", index_of(client), servers);
    const struct client_config options = {.servers = servers,
                                          .timeout_ns = client->timeout_ns,
                                          .mode = CLIENT_PERSISTENT,
                                          .host = &client->host,
                                          .frontend = dgraft_client_caller_frontend()};
    if (dgraft_client_open_with(&options, &client->client, why, sizeof why) != DGRAFT_OK) {
        sim_check_fail(&world->run->check, "callers: a caller does not open: %s", why);
        return;
    }
    sim_callers_wake(client, world->now_ns);
}
