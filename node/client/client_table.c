/* Keeps the requests that are under way, so that no turn and no answer has to read them all.
 *
 *     requests:  | ordinary ones | waiters that seek the leader | waiters that it has postponed |
 *                0        ordinary_count                   awake_count                   request_count
 *
 * A request is found by its timer, or by its sequence. Only rare events, such as a new socket, read the array, which has
 * no order within its parts. The few ordinary requests that are not extra (client_window.c) are also in the list `basic`,
 * oldest first. */
#include "client_state.h"

#include <assert.h>

/* Consecutive sequences get consecutive buckets. */
static struct client_request **bucket_of(struct client_engine *client, uint64_t session, uint64_t sequence)
{
    return &client->by_sequence[(session * CLIENT_SESSION_WINDOW + sequence) % CLIENT_SEQUENCE_BUCKETS];
}

static struct client_timers *timers_of(struct client_engine *client, const struct client_request *request)
{
    return request->place < client->ordinary_count ? &client->ordinary_timers : &client->waiter_timers;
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

static void leave_ordinary(struct client_engine *client, struct client_request *request)
{
    if (!request->is_extra) {
        client->basic_count--;
    }
    client_list_remove(&request->basic_link);
    client_list_remove(&request->attempt_link);
    move_request(client, request, --client->ordinary_count);
}

void dgraft_client_table_open(struct client_engine *client)
{
    client_list_init(&client->basic);
}

void dgraft_client_table_add(struct client_engine *client, struct client_request *request)
{
    assert(client->request_count < sizeof client->requests / sizeof client->requests[0]);
    request->place = client->request_count++;
    client->requests[request->place] = request;
    move_request(client, request, client->awake_count++);
    move_request(client, request, client->ordinary_count++);

    struct client_request **bucket = bucket_of(client, request->session, request->sequence);
    request->next_in_bucket = *bucket;
    *bucket = request;

    client_list_init(&request->attempt_link);
    client_list_init(&request->basic_link);
    if (!request->is_extra) {
        client_list_append(&client->basic, &request->basic_link);
        client->basic_count++;
    }

    /* The next turn finds out what is due first. */
    request->timer = (struct client_timer){.source = NULL};
    dgraft_client_timer_set(&client->ordinary_timers, &request->timer, request->begun_ns);
}

void dgraft_client_table_remove(struct client_engine *client, struct client_request *request)
{
    struct client_request **source = bucket_of(client, request->session, request->sequence);
    while (*source != request) {
        source = &(*source)->next_in_bucket;
    }
    *source = request->next_in_bucket;
    dgraft_client_timer_clear(&request->timer);

    if (request->place < client->ordinary_count) {
        leave_ordinary(client, request);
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

void dgraft_client_table_schedule(struct client_engine *client, struct client_request *request, dgraft_time_ns at_ns)
{
    if (client_is_waiter(request) && request->place < client->ordinary_count) {
        leave_ordinary(client, request);
    }

    const bool is_postponed = request->attempt.state == ATTEMPT_POSTPONED;
    if (is_postponed && request->place < client->awake_count) {
        move_request(client, request, --client->awake_count);
    } else if (!is_postponed && request->place >= client->awake_count) {
        move_request(client, request, client->awake_count++);
    }
    dgraft_client_timer_set(timers_of(client, request), &request->timer, at_ns);
}

void dgraft_client_table_wake_by(struct client_engine *client, struct client_request *request, dgraft_time_ns at_ns)
{
    if (request->timer.source != NULL && at_ns < request->timer.at_ns) {
        dgraft_client_timer_set(timers_of(client, request), &request->timer, at_ns);
    }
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
    struct client_request *request = *bucket_of(client, answer->client, answer->sequence);
    while (request != NULL && !is_answer_to(request, answer)) {
        request = request->next_in_bucket;
    }
    return request;
}
