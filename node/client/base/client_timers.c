/* The timers of client_timers.h, as a pairing heap: no timer is earlier than its parent. */
#include "client_timers.h"

#include <stddef.h>

static void point_at(struct client_timer **source, struct client_timer *timer)
{
    *source = timer;
    if (timer != NULL) {
        timer->source = source;
    }
}

/* Returns the root of both heaps, without siblings. `other` may be NULL. */
static struct client_timer *merge_heaps(struct client_timer *one, struct client_timer *other)
{
    struct client_timer *root = one;
    if (other != NULL) {
        struct client_timer *child = other;
        if (other->at_ns <= one->at_ns) {
            root = other;
            child = one;
        }
        point_at(&child->sibling, root->child);
        point_at(&root->child, child);
    }

    root->sibling = NULL;
    return root;
}

/* Merging in pairs, and then from the last pair on, keeps the heap shallow. */
static struct client_timer *merge_siblings(struct client_timer *next)
{
    struct client_timer *pairs = NULL;
    while (next != NULL) {
        struct client_timer *one = next;
        next = one->sibling != NULL ? one->sibling->sibling : NULL;
        struct client_timer *pair = merge_heaps(one, one->sibling);
        pair->sibling = pairs;
        pairs = pair;
    }

    struct client_timer *root = NULL;
    while (pairs != NULL) {
        struct client_timer *pair = pairs;
        pairs = pair->sibling;
        root = merge_heaps(pair, root);
    }
    return root;
}

void dgraft_client_timer_clear(struct client_timer *timer)
{
    if (timer->source == NULL) {
        return;
    }

    struct client_timer *successor = merge_siblings(timer->child);
    if (successor != NULL) {
        point_at(&successor->sibling, timer->sibling);
    } else {
        successor = timer->sibling;
    }
    point_at(timer->source, successor);
    *timer = (struct client_timer){.source = NULL};
}

void dgraft_client_timer_set(struct client_timers *timers, struct client_timer *timer, dgraft_time_ns at_ns)
{
    dgraft_client_timer_clear(timer);
    timer->at_ns = at_ns;
    point_at(&timers->first, merge_heaps(timer, timers->first));
}
