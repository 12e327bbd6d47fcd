/* Counts the messages that nng drops silently (bus_drops.h explains how). */
#include "bus_drops.h"

#include "nng_version.h"

#include <string.h>

/* The queues of the socket and of the connection, and the message that has just left each. */
#define WAITING_MAX (2 * (BUS_QUEUE_MESSAGES + 1))

void dgraft_bus_drops_watch(struct bus_drops *drops, int pipe, const _Atomic uint64_t *handed_over)
{
    struct bus_watch *watch = &drops->watched[(unsigned)pipe % BUS_WATCHED];
    atomic_store(&watch->pipe, 0);
    atomic_store(&watch->handed_over, handed_over);
    atomic_store(&watch->before, atomic_load(handed_over));
    atomic_store(&watch->pipe, pipe);
}

/* Compares how many messages a connection sent with how many it should have. */
static void compare(struct bus_drops *drops, int pipe, uint64_t sent)
{
    struct bus_watch *watch = &drops->watched[(unsigned)pipe % BUS_WATCHED];
    if (atomic_load(&watch->pipe) != pipe) {
        return; /* it belongs to another transport, or another connection uses its place */
    }

    const uint64_t given = atomic_load(atomic_load(&watch->handed_over)) - atomic_load(&watch->before);
    if (atomic_load(&watch->pipe) != pipe) {
        return; /* another connection has just taken its place */
    }
    if (watch->seen != pipe) {
        drops->dropped += watch->dropped;
        watch->dropped = 0;
        watch->seen = pipe;
    }

    if (given > sent + WAITING_MAX + watch->dropped) {
        watch->dropped = given - sent - WAITING_MAX;
    }
}

uint64_t dgraft_bus_drops_count(struct bus_drops *drops)
{
    nng_stat *all = NULL;
    if (nng_stats_get(&all) == 0) {
        for (dgraft_nng_stat *item = nng_stat_child(all); item != NULL; item = nng_stat_next(item)) {
            if (strcmp(nng_stat_name(item), "pipe") != 0) {
                continue;
            }
            uint64_t sent = 0;
            for (dgraft_nng_stat *part = nng_stat_child(item); part != NULL; part = nng_stat_next(part)) {
                if (strcmp(nng_stat_name(part), "tx_msgs") == 0) {
                    sent = nng_stat_value(part);
                }
            }
            compare(drops, (int)nng_stat_value(item), sent);
        }
        nng_stats_free(all);
    }

    uint64_t sum = drops->dropped;
    for (unsigned i = 0; i < BUS_WATCHED; i++) {
        sum += drops->watched[i].dropped;
    }
    return sum;
}
