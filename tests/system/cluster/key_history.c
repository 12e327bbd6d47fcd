/* Searches for an order in which the operations on one key can have taken effect (key_history.h). */
#include "key_history.h"

#include <stdbool.h>
#include <stdlib.h>

#define ORDERS_MAX 50000u

/* What an order of the operations so far has come to. Two that agree in all three have the same future. */
struct order {
    uint64_t done;  /* which of those under way have taken effect, a bit each */
    uint64_t value; /* of the key now */
    size_t deletes; /* how many of the deletes without an end were used */
};

struct orders {
    struct order *list;
    size_t count;
};

struct moment {
    uint64_t time;
    size_t operation;
    bool end;
};

struct search {
    const struct key_operation *operations;
    const struct key_operation *pending[KEY_HISTORY_PENDING_MAX]; /* NULL: a free place */
    size_t deletes;                                               /* without an end, begun so far */
    struct orders now;
    struct orders next;
};

static int by_begin(const void *a, const void *b)
{
    const struct key_operation *x = a;
    const struct key_operation *y = b;
    return (x->begin > y->begin) - (x->begin < y->begin);
}

/* Of two moments at the same time the begin is first: what may have overlapped did. */
static int by_time(const void *a, const void *b)
{
    const struct moment *x = a;
    const struct moment *y = b;
    return x->time != y->time ? (x->time > y->time) - (x->time < y->time) : x->end - y->end;
}

/* Adds an order, unless one is there that is like it and has used no more deletes. */
static bool add(struct orders *orders, struct order order)
{
    for (size_t i = 0; i < orders->count; i++) {
        const struct order *old = &orders->list[i];
        if (old->done == order.done && old->value == order.value && old->deletes <= order.deletes) {
            return true;
        }
    }
    if (orders->count == ORDERS_MAX) {
        return false;
    }
    orders->list[orders->count++] = order;
    return true;
}

/* Lets an operation take effect now. Returns false when it cannot have. */
static bool take_effect(const struct search *search, const struct key_operation *operation, struct order *order)
{
    if (operation->kind != KEY_GET) {
        order->value = operation->kind == KEY_PUT ? operation->value : 0;
        return true;
    }
    /* A delete of which nobody knows is seen only by a get that finds nothing: there it takes effect, if at all. */
    if (operation->value == 0 && order->value != 0 && order->deletes < search->deletes) {
        order->value = 0;
        order->deletes++;
    }
    return order->value == operation->value;
}

/* Of the doubted deletes, only the one that ends first is worth trying, and only if it changes the value. */
static bool is_worth_trying(const struct search *search, unsigned slot, const struct order *order)
{
    const struct key_operation *operation = search->pending[slot];
    if (operation == NULL || (order->done >> slot & 1) != 0) {
        return false;
    }
    if (operation->kind != KEY_DOUBTED_DELETE) {
        return true;
    }

    for (unsigned i = 0; i < KEY_HISTORY_PENDING_MAX; i++) {
        const struct key_operation *other = search->pending[i];
        if (other != NULL && other->kind == KEY_DOUBTED_DELETE && (order->done >> i & 1) == 0 &&
            other->end < operation->end) {
            return false;
        }
    }
    return order->value != 0;
}

/* An operation ends: goes on with the orders in which it has taken effect, or need not have. */
static enum key_verdict end(struct search *search, unsigned slot)
{
    const uint64_t bit = UINT64_C(1) << slot;
    struct orders *now = &search->now;
    for (size_t i = 0; i < now->count; i++) { /* the list grows meanwhile */
        for (unsigned other = 0; other < KEY_HISTORY_PENDING_MAX && (now->list[i].done & bit) == 0; other++) {
            struct order order = now->list[i];
            if (!is_worth_trying(search, other, &order) || !take_effect(search, search->pending[other], &order)) {
                continue;
            }
            order.done |= UINT64_C(1) << other;
            if (!add(now, order)) {
                return KEY_NOT_CHECKED;
            }
        }
    }
    search->next.count = 0;
    for (size_t i = now->count; i-- > 0;) { /* of those alike, the last has used the fewest deletes */
        struct order order = now->list[i];
        if ((order.done & bit) != 0 || search->pending[slot]->kind == KEY_DOUBTED_DELETE) {
            order.done &= ~bit;
            (void)add(&search->next, order); /* no more than there were */
        }
    }
    search->pending[slot] = NULL;
    const struct orders old = search->now;
    search->now = search->next;
    search->next = old;
    return search->now.count > 0 ? KEY_LINEARIZABLE : KEY_NOT_LINEARIZABLE;
}

static enum key_verdict step(struct search *search, const struct moment *moment)
{
    const struct key_operation *operation = &search->operations[moment->operation];
    const struct key_operation *wanted = moment->end ? operation : NULL;
    unsigned slot = 0;
    if (operation->end == UINT64_MAX) { /* a delete */
        search->deletes++;
        return KEY_LINEARIZABLE;
    }
    while (slot < KEY_HISTORY_PENDING_MAX && search->pending[slot] != wanted) {
        slot++;
    }
    if (slot == KEY_HISTORY_PENDING_MAX) {
        return KEY_NOT_CHECKED;
    }
    if (moment->end) {
        return end(search, slot);
    }
    search->pending[slot] = operation;
    return KEY_LINEARIZABLE;
}

/* When the first get of a value had ended; UINT64_MAX when there is none. */
static uint64_t first_got(const struct key_operation *operations, size_t count, uint64_t value)
{
    uint64_t first = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        if (operations[i].kind == KEY_GET && operations[i].value == value && operations[i].end < first) {
            first = operations[i].end;
        }
    }
    return first;
}

/* Writes down when operations begin and end. A get without an end says nothing. A put without one took effect before
 * the first get of its value had ended; when there is none, nobody can tell it from one that never happened. */
static size_t moments_make(struct key_operation *operations, size_t count, struct moment *moments)
{
    size_t made = 0;
    for (size_t i = 0; i < count; i++) {
        struct key_operation *operation = &operations[i];
        if (operation->kind == KEY_PUT && operation->end == UINT64_MAX) {
            const uint64_t got = first_got(operations, count, operation->value);
            operation->end = got >= operation->begin ? got : UINT64_MAX;
        }
        if (operation->end != UINT64_MAX || operation->kind == KEY_DELETE) {
            moments[made++] = (struct moment){.time = operation->begin, .operation = i};
        }
        if (operation->end != UINT64_MAX) {
            moments[made++] = (struct moment){.time = operation->end, .operation = i, .end = true};
        }
    }
    qsort(moments, made, sizeof *moments, by_time);
    return made;
}

enum key_verdict key_history_check(struct key_operation *operations, size_t count, size_t *at)
{
    struct search search = {.operations = operations};
    struct moment *moments = calloc(2 * count + 1, sizeof *moments);
    enum key_verdict verdict = KEY_NOT_CHECKED;
    search.now.list = malloc(ORDERS_MAX * sizeof *search.now.list);
    search.next.list = malloc(ORDERS_MAX * sizeof *search.next.list);
    if (moments != NULL && search.now.list != NULL && search.next.list != NULL) {
        qsort(operations, count, sizeof *operations, by_begin);
        const size_t made = moments_make(operations, count, moments);
        search.now.list[0] = (struct order){0}; /* nothing done, nothing there */
        search.now.count = 1;
        verdict = KEY_LINEARIZABLE;
        for (size_t i = 0; i < made && verdict == KEY_LINEARIZABLE; i++) {
            *at = moments[i].operation;
            verdict = step(&search, &moments[i]);
        }
    }
    free(moments);
    free(search.now.list);
    free(search.next.list);
    return verdict;
}
