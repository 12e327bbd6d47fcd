/* The callers' requests that are under way, and their limits (callers.h). */
#include "callers.h"

#include <stdlib.h>
#include <string.h>

/* Returns the pointer to a request's struct, which is NULL if the request is not under way. */
static struct caller_request **find_link(struct callers *callers, const struct dgraft_client_answer *id)
{
    struct caller_request **link = &callers->buckets[(67 * id->client + id->sequence) % CALLER_BUCKETS];
    for (; *link != NULL; link = &(*link)->next_in_bucket) {
        const struct dgraft_client_answer *other = &(*link)->to.answer;
        if (other->client == id->client && other->sequence == id->sequence && other->kind == id->kind) {
            break;
        }
    }
    return link;
}

struct caller_request *dgraft_callers_find(struct callers *callers, const struct dgraft_client_answer *id)
{
    return callers->used > 0 ? *find_link(callers, id) : NULL;
}

static bool reserve_tables(struct callers *callers)
{
    if (callers->requests == NULL) {
        callers->requests = calloc(CALLER_REQUESTS_MAX, sizeof *callers->requests);
    }
    if (callers->buckets == NULL) {
        callers->buckets = calloc(CALLER_BUCKETS, sizeof(struct caller_request *));
    }
    return callers->requests != NULL && callers->buckets != NULL;
}

struct caller_request *dgraft_callers_take(struct dgraft_replica *replica, struct reply to, const uint8_t *bytes,
                                           size_t size)
{
    struct callers *callers = replica->callers;
    const bool is_full = callers->free == NULL && callers->used == CALLER_REQUESTS_MAX;
    if (is_full || callers->bytes + size > CALLER_BYTES_MAX || !reserve_tables(callers)) {
        return NULL;
    }

    uint8_t *copy = malloc(size + 1);
    if (copy == NULL) {
        return NULL;
    }
    if (size > 0) {
        memcpy(copy, bytes, size);
    }

    struct caller_request *request = callers->free;
    if (request == NULL) {
        request = &callers->requests[callers->used++];
    }

    callers->free = request->next;
    callers->bytes += size;
    *request = (struct caller_request){.replica = replica, .to = to, .bytes.iov_len = size};
    request->bytes.iov_base = copy;
    *find_link(callers, &to.answer) = request;
    return request;
}

void dgraft_callers_release(struct caller_request *request)
{
    struct callers *callers = request->replica->callers;
    *find_link(callers, &request->to.answer) = request->next_in_bucket;
    dgraft_callers_leave_source(request);
    if (request->is_held) {
        callers->held_bytes -= request->bytes.iov_len;
    } else {
        callers->bytes -= request->bytes.iov_len;
    }

    free(request->bytes.iov_base);
    request->bytes.iov_base = NULL;
    dgraft_reply_free(&request->reply);
    request->next = callers->free;
    callers->free = request;
}

/* Held answers have a limit of their own, or those of a caller that has died would keep all others out. */
void dgraft_callers_hold(struct caller_request *request, const void *answer, size_t size)
{
    struct callers *callers = request->replica->callers;
    void *copy = NULL;
    if (callers->held_bytes + size <= CALLER_HELD_BYTES_MAX) {
        copy = realloc(request->bytes.iov_base, size);
    }
    if (copy == NULL) {
        dgraft_callers_release(request);
        return;
    }

    callers->bytes -= request->bytes.iov_len;
    callers->held_bytes += size;
    request->bytes.iov_base = memcpy(copy, answer, size);
    request->bytes.iov_len = size;
    request->is_held = true;
    dgraft_callers_leave_source(request);
    dgraft_reply_free(&request->reply);
    dgraft_callers_push(&callers->held, request);
}

void dgraft_callers_release_held(struct callers *callers, dgraft_time_ns since_ns)
{
    struct caller_list held = callers->held;
    callers->held = (struct caller_list){.first = NULL};
    while (held.first != NULL) {
        struct caller_request *request = dgraft_callers_pop(&held);
        if (request->heard_at_ns < since_ns) {
            dgraft_callers_release(request);
        } else {
            dgraft_callers_push(&callers->held, request);
        }
    }
}

void dgraft_callers_list_users(const struct callers *callers, struct caller_users *users)
{
    memset(users, 0, sizeof *users);
    for (unsigned i = 0; i < CALLER_BUCKETS && callers->used > 0; i++) {
        for (const struct caller_request *request = callers->buckets[i]; request != NULL;
             request = request->next_in_bucket) {
            const struct dgraft_client_answer *id = &request->to.answer;
            if (id->kind == CALLER_SUBMIT || id->kind == CALLER_CLOSE) {
                users->bits[id->client % CALLER_USER_BITS / 8] |= (uint8_t)(1u << id->client % 8);
            }
        }
    }
}

struct caller_request *dgraft_callers_request_of(const struct callers *callers, void *context)
{
    const uintptr_t offset = (uintptr_t)context - (uintptr_t)callers->requests;
    return offset < callers->used * sizeof *callers->requests ? context : NULL;
}

void dgraft_callers_push(struct caller_list *list, struct caller_request *request)
{
    request->next = NULL;
    if (list->first == NULL) {
        list->first = request;
    } else {
        list->last->next = request;
        request->previous = list->last;
    }
    list->last = request;
}

struct caller_request *dgraft_callers_pop(struct caller_list *list)
{
    struct caller_request *request = list->first;
    if (request != NULL) {
        list->first = request->next;
    }
    return request;
}

struct caller_request *dgraft_callers_pop_last(struct caller_list *list)
{
    struct caller_request *request = list->last;
    if (list->first == NULL || list->first == request) {
        return dgraft_callers_pop(list);
    }
    list->last = request->previous;
    list->last->next = NULL;
    return request;
}

void dgraft_callers_free(struct callers *callers)
{
    for (unsigned i = 0; i < callers->used; i++) {
        free(callers->requests[i].bytes.iov_base);
        free(callers->requests[i].reply.bytes);
    }
    free(callers->requests);
    free((void *)callers->buckets);
    dgraft_callers_free_sources(&callers->sources);
    dgraft_callers_replies_clear(&callers->replies);
}
