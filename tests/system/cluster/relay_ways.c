/* Delays, loses, repeats and damages datagrams by the rules in force (relay_ways.h). */
#include "relay_ways.h"

#include <stdlib.h>
#include <string.h>

#define FLYING_BYTES_MAX (64u * 1024 * 1024)
#define HELD_BACK_NS     5000000u

struct way {
    struct relay_rule rule;
    struct relay_counts counts;
    uint64_t busy_until_ns; /* with the datagrams that queue for its link */
    uint64_t random;        /* of its own, so that the fates of one way do not depend on what others carry */
};

/* A datagram on its way; the one that is due first is first in the heap. */
struct flying {
    uint64_t due_ns;
    uint64_t tie; /* of two that are due at once the older goes first */
    int from;
    int to;
    size_t size;
    uint8_t bytes[];
};

struct relay_ways {
    relay_deliver *deliver;
    void *context;
    struct way ways[RELAY_NODES_MAX + 1][RELAY_NODES_MAX + 1];
    struct flying **heap;
    size_t count;
    size_t room;
    size_t bytes;
    uint64_t tie;
};

static struct way *way_of(struct relay_ways *ways, int from, int to)
{
    return &ways->ways[from > RELAY_NODES_MAX ? 0 : from][to > RELAY_NODES_MAX ? 0 : to];
}

/* The next number of a way (splitmix64). */
static uint64_t draw(struct way *way)
{
    uint64_t x = way->random += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

static bool chance(struct way *way, double percent)
{
    return (double)(draw(way) >> 11) * 0x1p-53 * 100 < percent;
}

static uint64_t up_to(struct way *way, uint64_t most)
{
    return draw(way) % (most + 1);
}

static bool before(const struct flying *a, const struct flying *b)
{
    return a->due_ns != b->due_ns ? a->due_ns < b->due_ns : a->tie < b->tie;
}

static bool push(struct relay_ways *ways, struct flying *flying)
{
    if (ways->count == ways->room) {
        const size_t room = ways->room == 0 ? 1024 : ways->room * 2;
        struct flying **heap = realloc(ways->heap, room * sizeof *heap);
        if (heap == NULL) {
            return false;
        }
        ways->heap = heap;
        ways->room = room;
    }
    size_t at = ways->count++;
    for (; at > 0 && before(flying, ways->heap[(at - 1) / 2]); at = (at - 1) / 2) {
        ways->heap[at] = ways->heap[(at - 1) / 2];
    }
    ways->heap[at] = flying;
    ways->bytes += sizeof *flying + flying->size;
    return true;
}

static struct flying *pop(struct relay_ways *ways)
{
    struct flying *first = ways->heap[0];
    struct flying *last = ways->heap[--ways->count];
    size_t at = 0;
    for (size_t child = 1; child < ways->count; child = 2 * at + 1) {
        if (child + 1 < ways->count && before(ways->heap[child + 1], ways->heap[child])) {
            child++;
        }
        if (!before(ways->heap[child], last)) {
            break;
        }
        ways->heap[at] = ways->heap[child];
        at = child;
    }
    ways->heap[at] = last;
    ways->bytes -= sizeof *first + first->size;
    return first;
}

struct relay_ways *relay_ways_open(uint64_t seed, relay_deliver *deliver, void *context)
{
    struct relay_ways *ways = calloc(1, sizeof *ways);
    if (ways == NULL) {
        return NULL;
    }
    ways->deliver = deliver;
    ways->context = context;
    for (int from = 0; from <= RELAY_NODES_MAX; from++) {
        for (int to = 0; to <= RELAY_NODES_MAX; to++) {
            ways->ways[from][to].random = seed * 1000003 + (uint64_t)(from * 1000 + to);
        }
    }
    return ways;
}

void relay_ways_close(struct relay_ways *ways)
{
    while (ways->count > 0) {
        free(pop(ways));
    }
    free(ways->heap);
    free(ways);
}

struct relay_rule *relay_ways_rule(struct relay_ways *ways, int from, int to)
{
    return &way_of(ways, from, to)->rule;
}

const struct relay_counts *relay_ways_counts(const struct relay_ways *ways, int from, int to)
{
    return &ways->ways[from][to].counts;
}

static void fly(struct relay_ways *ways, struct way *way, uint64_t due_ns, int from, int to, const uint8_t *bytes,
                size_t size)
{
    struct flying *flying = ways->bytes + size <= FLYING_BYTES_MAX ? malloc(sizeof *flying + size) : NULL;
    if (flying != NULL) {
        *flying = (struct flying){.due_ns = due_ns, .tie = ways->tie++, .from = from, .to = to, .size = size};
        memcpy(flying->bytes, bytes, size);
        if (push(ways, flying)) {
            return;
        }
        free(flying);
    }
    way->counts.overflowed++;
}

/* Returns how long a datagram takes to pass the way's link. */
static uint64_t queue_for_link(struct way *way, uint64_t now_ns, size_t size)
{
    if (way->rule.kbit_per_second <= 0) {
        return 0;
    }
    const uint64_t begin_ns = way->busy_until_ns > now_ns ? way->busy_until_ns : now_ns;
    way->busy_until_ns = begin_ns + (uint64_t)((double)size * 8e6 / way->rule.kbit_per_second);
    return way->busy_until_ns - now_ns;
}

void relay_ways_carry(struct relay_ways *ways, uint64_t now_ns, int from, int to, const uint8_t *bytes, size_t size)
{
    struct way *way = way_of(ways, from, to);
    const struct relay_rule *rule = &way->rule;
    way->counts.taken++;
    way->counts.taken_bytes += size;
    /* All is drawn each time, so that changing one rule leaves the other fates as they are. */
    const bool lost = chance(way, rule->lose_percent);
    const bool repeated = chance(way, rule->repeat_percent);
    const bool reordered = chance(way, rule->reorder_percent);
    const uint64_t delay_ns = rule->delay_ns + up_to(way, rule->jitter_ns);
    const uint64_t held_ns = up_to(way, HELD_BACK_NS);
    if (rule->cut || lost) {
        way->counts.cut += rule->cut;
        way->counts.lost += !rule->cut;
        return;
    }
    way->counts.reordered += reordered;
    way->counts.repeated += repeated;
    way->counts.delayed += delay_ns > 0;
    const uint64_t wait_ns = queue_for_link(way, now_ns, size) + delay_ns + (reordered ? held_ns : 0);
    if (wait_ns == 0) {
        ways->deliver(ways->context, from, to, bytes, size);
    } else {
        fly(ways, way, now_ns + wait_ns, from, to, bytes, size);
    }
    if (repeated) {
        fly(ways, way, now_ns + delay_ns + held_ns, from, to, bytes, size);
    }
}

uint64_t relay_ways_wake(struct relay_ways *ways, uint64_t now_ns)
{
    while (ways->count > 0 && ways->heap[0]->due_ns <= now_ns) {
        struct flying *flying = pop(ways);
        /* What is cut now is cut for what was on its way, too. */
        if (!way_of(ways, flying->from, flying->to)->rule.cut) {
            ways->deliver(ways->context, flying->from, flying->to, flying->bytes, flying->size);
        }
        free(flying);
    }
    return ways->count > 0 ? ways->heap[0]->due_ns : UINT64_MAX;
}
