/* Keeps the waiters by name, and in their lists (feed_state.h). */
#include "feed_state.h"

#include <stdlib.h>

#define SPREAD_FACTOR UINT64_C(0x9e3779b97f4a7c15)

static struct feed_waiter **bucket_of(const struct feed *feed, const struct dgraft_client_answer *name)
{
    return &feed->tables->named[((name->client + name->sequence) * SPREAD_FACTOR >> 32) % FEED_BUCKETS];
}

static void link_waiter(struct feed_waiter *waiter, struct feed_list *list)
{
    waiter->list = list;
    waiter->next = NULL;
    waiter->previous = list->last;
    *(list->last != NULL ? &list->last->next : &list->first) = waiter;
    list->last = waiter;
    list->count++;
}

static void unlink_waiter(const struct feed_waiter *waiter)
{
    *(waiter->previous != NULL ? &waiter->previous->next : &waiter->list->first) = waiter->next;
    *(waiter->next != NULL ? &waiter->next->previous : &waiter->list->last) = waiter->previous;
    waiter->list->count--;
}

void dgraft_feed_move(struct feed_waiter *waiter, struct feed_list *list)
{
    unlink_waiter(waiter);
    link_waiter(waiter, list);
}

void dgraft_feed_wake_list(struct feed *feed, struct feed_list *list)
{
    while (list->first != NULL) {
        dgraft_feed_move(list->first, &feed->queues[list->first->source]);
    }
}

struct feed_waiter *dgraft_feed_add_waiter(struct feed *feed, const struct feed_waiter *model)
{
    const struct feed_request *asked = &model->asked;
    const uint32_t count_max = model->source == FEED_OF_LOG ? FEED_LOG_WAITERS_MAX : FEED_EVENT_WAITERS_MAX;
    if (feed->tables == NULL) {
        feed->tables = calloc(1, sizeof *feed->tables);
    }
    if (feed->tables == NULL || feed->counts[model->source] == count_max) {
        return NULL;
    }

    struct feed_waiter *waiter = malloc(sizeof *waiter);
    if (waiter == NULL) {
        return NULL;
    }
    *waiter = *model;
    waiter->asked.prefix = NULL;
    if (model->source == FEED_OF_EVENTS && asked->after != FEED_NOW) {
        waiter->prefix = dgraft_feed_use_prefix(feed, asked->prefix, asked->prefix_bytes);
        if (waiter->prefix == NULL) {
            free(waiter);
            return NULL;
        }
    }

    struct feed_waiter **bucket = bucket_of(feed, &waiter->reply.answer);
    waiter->next_named = *bucket;
    *bucket = waiter;
    feed->counts[waiter->source]++;
    link_waiter(waiter, &feed->queues[waiter->source]);
    return waiter;
}

struct feed_waiter *dgraft_feed_find_waiter(const struct feed *feed, const struct dgraft_client_answer *name)
{
    struct feed_waiter *waiter = feed->tables != NULL ? *bucket_of(feed, name) : NULL;
    while (waiter != NULL &&
           (waiter->reply.answer.client != name->client || waiter->reply.answer.sequence != name->sequence)) {
        waiter = waiter->next_named;
    }
    return waiter;
}

void dgraft_feed_free_waiter(struct feed *feed, struct feed_waiter *waiter)
{
    struct feed_waiter **link = bucket_of(feed, &waiter->reply.answer);
    while (*link != waiter) {
        link = &(*link)->next_named;
    }
    *link = waiter->next_named;

    unlink_waiter(waiter);
    if (waiter->prefix != NULL) {
        waiter->prefix->users--;
        waiter->prefix->used_at_ns = feed->base->now_ns;
    }
    feed->counts[waiter->source]--;
    free(waiter);
}

void dgraft_feed_visit_waiters(struct feed *feed, void (*visit)(struct feed *feed, struct feed_waiter *waiter))
{
    for (size_t i = 0; feed->tables != NULL && i < FEED_BUCKETS; i++) {
        struct feed_waiter *next = NULL;
        for (struct feed_waiter *waiter = feed->tables->named[i]; waiter != NULL; waiter = next) {
            next = waiter->next_named;
            visit(feed, waiter);
        }
    }
}

const char *dgraft_feed_check(const struct feed *feed)
{
    const struct feed_list *const lists[] = {&feed->confirming, &feed->queues[FEED_OF_LOG],
                                             &feed->queues[FEED_OF_EVENTS], &feed->resting, &feed->blocked};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (const struct feed_waiter *waiter = lists[i]->first; waiter != NULL; waiter = waiter->next) {
            if (waiter->list != lists[i] || dgraft_feed_find_waiter(feed, &waiter->reply.answer) != waiter) {
                return "each waiter of the feed is in its list, and in the table of names";
            }
        }
    }
    return NULL;
}
