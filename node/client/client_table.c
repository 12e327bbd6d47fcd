/* Keeps the requests that are under way, so that no turn and no answer has to read all waiters.
 *
 *     requests:  | ordinary ones, oldest first | waiters that seek the leader | waiters that it has postponed |
 *                0                       ordinary_count                  awake_count                  request_count
 *
 * Each turn reads the few ordinary requests. A waiter is found by its timer, or by its sequence. Rare events, such as a
 * new socket, still read the whole array. */
#include "client_state.h"

#include <assert.h>

static struct client_request **bucket_of(struct client_engine *client, uint64_t sequence)
{
    return &client->waiters_by_sequence[client_hash(sequence)];
}

/* Exchanges a request with the one at that place. */
static void move_request(struct client_engine *client, struct client_request *request, unsigned place)
{
    struct client_request *other = client->requests[place];
    assert(client->requests[request->place] == request);

    client->requests[request->place] = other;
    other->place = request->place;
    client->requests[place] = request;
    request->place = place;
}

/* The other ordinary requests keep their order. */
static void leave_ordinary(struct client_engine *client, struct client_request *request)
{
    client->ordinary_count--;
    while (request->place < client->ordinary_count) {
        move_request(client, request, request->place + 1);
    }
}

void dgraft_client_table_add(struct client_engine *client, struct client_request *request)
{
    request->timer = (struct client_timer){.source = NULL};
    request->place = client->request_count++;
    client->requests[request->place] = request;

    move_request(client, request, client->awake_count++);
    move_request(client, request, client->ordinary_count++);
}

void dgraft_client_table_remove(struct client_engine *client, struct client_request *request)
{
    if (request->place < client->ordinary_count) {
        leave_ordinary(client, request);
    } else {
        struct client_request **source = bucket_of(client, request->sequence);
        while (*source != request) {
            source = &(*source)->next_in_bucket;
        }
        *source = request->next_in_bucket;
        dgraft_client_timer_clear(&request->timer);
    }

    if (request->place < client->awake_count) {
        move_request(client, request, --client->awake_count);
    }
    move_request(client, request, --client->request_count);
}

bool dgraft_client_table_has(const struct client_engine *client, const struct client_request *request)
{
    return request->place < client->request_count && client->requests[request->place] == request;
}

void dgraft_client_table_schedule(struct client_engine *client, struct client_request *waiter, dgraft_time_ns at_ns)
{
    assert(client_is_waiter(waiter));
    if (waiter->place < client->ordinary_count) {
        struct client_request **bucket = bucket_of(client, waiter->sequence);
        waiter->next_in_bucket = *bucket;
        *bucket = waiter;
        leave_ordinary(client, waiter);
    }

    const bool is_postponed = waiter->attempt.state == ATTEMPT_POSTPONED;
    if (is_postponed && waiter->place < client->awake_count) {
        move_request(client, waiter, --client->awake_count);
    } else if (!is_postponed && waiter->place >= client->awake_count) {
        move_request(client, waiter, client->awake_count++);
    }
    dgraft_client_timer_set(&client->waiter_timers, &waiter->timer, at_ns);
}

bool dgraft_client_has_only_waiters(const struct client_engine *client)
{
    return client->request_count > 0 && client->ordinary_count == 0;
}

static bool is_answer_to(const struct client_request *request, const struct dgraft_client_answer *answer)
{
    return request->session == answer->client && request->sequence == answer->sequence && request->kind == answer->kind;
}

struct client_request *dgraft_client_table_find(struct client_engine *client, const struct dgraft_client_answer *answer)
{
    for (unsigned i = 0; i < client->ordinary_count; i++) {
        if (is_answer_to(client->requests[i], answer)) {
            return client->requests[i];
        }
    }

    struct client_request *waiter = *bucket_of(client, answer->sequence);
    while (waiter != NULL && !is_answer_to(waiter, answer)) {
        waiter = waiter->next_in_bucket;
    }
    return waiter;
}
