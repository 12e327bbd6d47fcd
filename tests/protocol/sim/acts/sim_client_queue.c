/* Runs a client's queue without threads, and shortens its sessions (sim_client_queue.h). */
#include "sim_client_queue.h"

#include "node/client/client_state.h"
#include "wire/posix/min_max.h"

#include <dgraft/session_entry.h>

static void await_nothing(void *context, struct dgraft_transport *transport, int descriptor, dgraft_time_ns wait_ns)
{
    (void)context, (void)transport, (void)descriptor, (void)wait_ns;
}

void sim_client_queue_open(struct client_queue *queue, struct client_engine *client, struct client_host *host)
{
    static const struct client_scheduler scheduler = {.await_datagram = await_nothing};
    host->scheduler = &scheduler;
    dgraft_client_queue_init(queue, client, host);
}

/* The first turn takes the answers, and the second begins the calls for which they have made room. */
uint64_t sim_client_queue_step(struct client_queue *queue, uint64_t now_ns)
{
    dgraft_client_queue_turn(queue, 0);
    dgraft_client_queue_turn(queue, 0);

    const uint64_t due_ns = dgraft_client_step(queue->client);
    if (!client_list_is_empty(&queue->finished)) {
        return now_ns;
    }
    return dgraft_min(due_ns, client_timers_due_ns(&queue->deadlines));
}

struct client_call *sim_client_queue_take_ended(struct client_queue *queue)
{
    struct client_call *call = client_first_call(&queue->ended);
    if (call != NULL) {
        client_list_remove(&call->link);
    }
    return call;
}

uint64_t sim_client_draw_block(struct sim_random *random)
{
    return sim_random_chance(random, SIM_PERCENT(30)) ? sim_random_between(random, 70, 700) : 0;
}

void sim_client_shorten_block(struct client_engine *client, uint64_t block)
{
    const uint64_t first = dgraft_session_next_block(client->sequence) - block;
    if (block != 0 && client->session != 0 && dgraft_session_token(client->sequence) == client->token) {
        client->sequence = dgraft_max(client->sequence, first);
    }
}
