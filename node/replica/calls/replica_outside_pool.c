/* The callers' requests that are under way, and their limits (replica_outside.h). */
#include "replica_call.h"

#include <stdlib.h>

/* Returns the pointer to a request's struct, which is NULL if there is none. */
static struct outside_request **find_link(struct outside *outside, const struct dgraft_client_answer *name)
{
    struct outside_request **link = &outside->buckets[(67 * name->client + name->sequence) % OUTSIDE_BUCKETS];
    for (; *link != NULL; link = &(*link)->next_in_bucket) {
        const struct dgraft_client_answer *other = &(*link)->to.answer;
        if (other->client == name->client && other->sequence == name->sequence && other->kind == name->kind) {
            break;
        }
    }
    return link;
}

struct outside_request *dgraft_outside_find(struct outside *outside, const struct dgraft_client_answer *name)
{
    return outside->used > 0 ? *find_link(outside, name) : NULL;
}

static bool reserve_tables(struct outside *outside)
{
    if (outside->requests == NULL) {
        outside->requests = calloc(OUTSIDE_REQUESTS_MAX, sizeof *outside->requests);
    }
    if (outside->buckets == NULL) {
        outside->buckets = calloc(OUTSIDE_BUCKETS, sizeof(struct outside_request *));
    }
    return outside->requests != NULL && outside->buckets != NULL;
}

struct outside_request *dgraft_outside_take(struct dgraft_replica *replica, struct reply to, const uint8_t *bytes,
                                            size_t size)
{
    struct outside *outside = &replica->pool->outside;
    const bool is_full = outside->free == NULL && outside->used == OUTSIDE_REQUESTS_MAX;
    if (is_full || outside->bytes + size > OUTSIDE_BYTES_MAX || !reserve_tables(outside)) {
        return NULL;
    }
    uint8_t *copy = malloc(size + 1);
    if (copy == NULL) {
        return NULL;
    }
    if (size > 0) {
        memcpy(copy, bytes, size);
    }
    struct outside_request *request = outside->free != NULL ? outside->free : &outside->requests[outside->used++];
    outside->free = request->next;
    outside->bytes += size;
    *request = (struct outside_request){.replica = replica, .to = to, .bytes.iov_len = size};
    request->bytes.iov_base = copy;
    *find_link(outside, &to.answer) = request;
    return request;
}

void dgraft_outside_release(struct outside_request *request)
{
    struct outside *outside = &request->replica->pool->outside;
    *find_link(outside, &request->to.answer) = request->next_in_bucket;
    *(request->is_held ? &outside->held_bytes : &outside->bytes) -= request->bytes.iov_len;
    free(request->bytes.iov_base);
    request->bytes.iov_base = NULL;
    dgraft_reply_free(&request->reply);
    request->next = outside->free;
    outside->free = request;
}

/* Held answers have a limit of their own, or those of a caller that has died would keep all others out. */
void dgraft_outside_hold(struct outside_request *request, const void *answer, size_t size)
{
    struct outside *outside = &request->replica->pool->outside;
    void *copy = outside->held_bytes + size <= OUTSIDE_HELD_BYTES_MAX ? realloc(request->bytes.iov_base, size) : NULL;
    if (copy == NULL) {
        dgraft_outside_release(request);
        return;
    }
    outside->bytes -= request->bytes.iov_len;
    outside->held_bytes += size;
    request->bytes.iov_base = memcpy(copy, answer, size);
    request->bytes.iov_len = size;
    request->is_held = true;
    dgraft_reply_free(&request->reply);
    dgraft_outside_push(&outside->held, request);
}

void dgraft_outside_release_held(struct outside *outside, dgraft_time_ns since_ns)
{
    struct outside_list held = outside->held;
    outside->held = (struct outside_list){.first = NULL};
    while (held.first != NULL) {
        struct outside_request *request = dgraft_outside_pop(&held);
        if (request->heard_at_ns < since_ns) {
            dgraft_outside_release(request);
        } else {
            dgraft_outside_push(&outside->held, request);
        }
    }
}

void dgraft_outside_list_users(const struct outside *outside, struct outside_users *users)
{
    memset(users, 0, sizeof *users);
    for (unsigned i = 0; i < OUTSIDE_BUCKETS && outside->used > 0; i++) {
        for (const struct outside_request *request = outside->buckets[i]; request != NULL;
             request = request->next_in_bucket) {
            const struct dgraft_client_answer *name = &request->to.answer;
            if (name->kind == CALLER_SUBMIT || name->kind == CALLER_CLOSE) {
                users->bits[name->client % OUTSIDE_USER_BITS / 8] |= (uint8_t)(1u << name->client % 8);
            }
        }
    }
}

struct outside_request *dgraft_outside_request_of(const struct outside *outside, void *context)
{
    return (uintptr_t)context - (uintptr_t)outside->requests < outside->used * sizeof *outside->requests ? context
                                                                                                         : NULL;
}

void dgraft_outside_push(struct outside_list *list, struct outside_request *request)
{
    request->next = NULL;
    *(list->first != NULL ? &list->last->next : &list->first) = request;
    list->last = request;
}

struct outside_request *dgraft_outside_pop(struct outside_list *list)
{
    struct outside_request *request = list->first;
    if (request != NULL) {
        list->first = request->next;
    }
    return request;
}

void dgraft_outside_free(struct outside *outside)
{
    for (unsigned i = 0; i < outside->used; i++) {
        free(outside->requests[i].bytes.iov_base);
        free(outside->requests[i].reply.bytes);
    }
    free(outside->requests);
    free((void *)outside->buckets);
    dgraft_outside_replies_clear(&outside->replies);
}
