/* A distant server starts a thread for each request, at a fixed rate. All share one client, through its real queue
 * (sim_steady.h). */
#include "sim_kv.h"
#include "tests/protocol/sim/acts/sim_steady.h"

#include <stdlib.h>

#define IN_FLIGHT  32u /* of one client, if some are changes */
#define RECOVERY_S 4u
#define ENDING_NS  (11 * NS_PER_S) /* longer than any timeout */

struct steady_call {
    struct client_call queued;
    struct sim_kv_call *call;
};

struct sim_steady_kv {
    struct sim_steady steady;
    struct sim_kv_client *client;
    struct client_queue queue;
};

static void begin_call(void *context)
{
    struct sim_steady_kv *server = context;
    struct sim_kv *world = server->client->world;
    struct steady_call *steady_call = calloc(1, sizeof *steady_call);
    struct sim_kv_call *call = steady_call != NULL ? sim_kv_draw_call(server->client, 0) : NULL;
    if (call == NULL) {
        free(steady_call);
        sim_check_fail(&world->run->check, "out of memory");
        return;
    }

    world->calls[world->call_count++] = steady_call->call = call;
    steady_call->queued.request = call->ask;
    steady_call->queued.request.timeout_ns = server->steady.timeout_ns;
    steady_call->queued.request.until_ns = world->now_ns + server->steady.timeout_ns;
    client_list_init(&steady_call->queued.link);
    dgraft_client_queue_add(&server->queue, &steady_call->queued);
    sim_kv_client_wake(server->client, world->now_ns);
}

static void end_calls(struct sim_steady_kv *server)
{
    struct client_call *ended;
    while ((ended = sim_client_queue_take_ended(&server->queue)) != NULL) {
        struct steady_call *steady_call = CLIENT_OWNER(ended, struct steady_call, queued);
        struct sim_kv_call *call = steady_call->call;
        call->ask = ended->request;
        call->ask.outcome.answer = ended->answer;
        sim_kv_check_ended(server->client->world, call);
        if (call->end == DGRAFT_KV_DONE) {
            sim_steady_note_done(&server->steady, call->begun_ns);
        }
        server->steady.unknown += call->end == DGRAFT_KV_UNKNOWN;
        server->steady.not_done += call->end == DGRAFT_KV_NOT_DONE;

        call->ask.outcome.answer = NULL;
        free(ended->answer);
        free(steady_call);
    }
}

uint64_t sim_kv_steady_step(struct sim_steady_kv *server)
{
    const uint64_t due_ns = sim_client_queue_step(&server->queue, server->client->world->now_ns);
    end_calls(server);
    return due_ns;
}

static void set_outage(void *context, bool is_on)
{
    const struct sim_steady_kv *server = context;
    server->client->world->loses_answers = is_on;
}

static bool wait_a_while(void *context, uint64_t duration_ns)
{
    const struct sim_steady_kv *server = context;
    return sim_kv_wait(server->client->world, duration_ns);
}

/* Lets the calls of the client's own threads end. Returns false after a finding. */
static bool await_threads(struct sim_kv_client *client)
{
    struct sim_kv *world = client->world;
    for (uint32_t thread = 0; thread < SIM_KV_THREADS; thread++) {
        while (client->calls[thread] != NULL) {
            if (!sim_kv_wait(world, NS_PER_MS)) {
                return false;
            }
        }
        client->next_ns[thread] = world->now_ns + SIM_KV_THREADS * ENDING_NS;
    }
    return true;
}

bool sim_kv_survive_steady_load(struct sim_kv_client *client)
{
    struct sim_kv *world = client->world;
    if (!await_threads(client)) {
        return false;
    }

    world->answer_delay_ns = sim_random_between(world->random, 250, 400) * NS_PER_MS;
    const uint64_t trip_ns = world->answer_delay_ns + 4 * world->network.rates.delay_max_ns;
    struct sim_steady_kv server = {.steady = {.run = world->run,
                                              .random = world->random,
                                              .now_ns = &world->now_ns,
                                              .capacity = (uint32_t)(IN_FLIGHT * NS_PER_S / trip_ns),
                                              .timeout_ns = 2 * NS_PER_S,
                                              .recovery_s = RECOVERY_S,
                                              .peak_times_max = 2,
                                              .sheds_load = world->block == 0, /* a new session takes round trips */
                                              .context = &server,
                                              .begin_call = begin_call,
                                              .set_outage = set_outage,
                                              .wait = wait_a_while},
                                   .client = client};
    sim_client_queue_open(&server.queue, client->client, &client->host);

    client->steady = &server;
    const bool holds = sim_steady_survives(&server.steady, SIM_COUNT_KV_STEADY);
    client->steady = NULL;

    dgraft_client_queue_turn(&server.queue, 0);
    dgraft_client_queue_end_all(&server.queue);
    end_calls(&server);
    return holds;
}
