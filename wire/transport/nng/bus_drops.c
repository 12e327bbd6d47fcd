/* Counts the messages that nng drops silently (bus_parts.h explains how). */
#include "bus_parts.h"

#include <string.h>

#define WAITING_MAX (BUS_QUEUE_MESSAGES + 1) /* the queue, and the message being sent */

void dgraft_bus_drops_watch(struct dgraft_bus_drops *drops, int pipe)
{
    struct dgraft_bus_watch *watch = &drops->watched[(unsigned)pipe % BUS_WATCHED];
    atomic_store(&watch->before, atomic_load(&drops->handed_over));
    atomic_store(&watch->pipe, pipe);
}

/* Compares how many messages a connection sent with how many it should have. */
static void compare(struct dgraft_bus_drops *drops, int pipe, uint64_t sent)
{
    struct dgraft_bus_watch *watch = &drops->watched[(unsigned)pipe % BUS_WATCHED];
    if (atomic_load(&watch->pipe) != pipe) {
        return; /* it belongs to another socket, or another connection uses its place */
    }
    if (watch->seen != pipe) {
        drops->dropped += watch->dropped;
        watch->dropped = 0;
        watch->seen = pipe;
    }

    const uint64_t given = atomic_load(&drops->handed_over) - atomic_load(&watch->before);
    if (given > sent + WAITING_MAX + watch->dropped) {
        watch->dropped = given - sent - WAITING_MAX;
    }
}

uint64_t dgraft_bus_drops_count(struct dgraft_bus_drops *drops)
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
