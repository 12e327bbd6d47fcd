/* What befalls datagrams on their way from one place to another: by rules that can change at any time, and by chance,
 * which a seed decides. Where they come from and go to is the caller's matter. */
#ifndef DGRAFT_RELAY_WAYS_H
#define DGRAFT_RELAY_WAYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RELAY_NODES_MAX   64 /* nodes have the places 1 to 64 */
#define RELAY_CLIENTS_MAX 64 /* clients those behind them; for the rules all of them are place 0 */
#define RELAY_PLACES      (1 + RELAY_NODES_MAX + RELAY_CLIENTS_MAX)

struct relay_rule {
    double lose_percent;
    double repeat_percent;
    double reorder_percent; /* held back for up to 5 ms, so that others overtake */
    uint64_t delay_ns;
    uint64_t jitter_ns;     /* and up to so much more */
    double kbit_per_second; /* datagrams queue for a link of this rate; 0: no limit */
    bool cut;
};

struct relay_counts {
    uint64_t taken; /* datagrams that came to be carried */
    uint64_t taken_bytes;
    uint64_t lost; /* by chance */
    uint64_t cut;
    uint64_t repeated;
    uint64_t reordered;
    uint64_t delayed;    /* by a rule of the way; what is held back to be reordered is not */
    uint64_t overflowed; /* lost because 64 MiB were on their way */
};

typedef void relay_deliver(void *context, int from, int to, const uint8_t *bytes, size_t size);

struct relay_ways;

/* NULL when there is no memory. */
struct relay_ways *relay_ways_open(uint64_t seed, relay_deliver *deliver, void *context);
void relay_ways_close(struct relay_ways *ways);

/* The rule of a way, to be read and changed; 0 stands for the clients. */
struct relay_rule *relay_ways_rule(struct relay_ways *ways, int from, int to);
const struct relay_counts *relay_ways_counts(const struct relay_ways *ways, int from, int to);

/* Decides the fate of a datagram: delivers it now, keeps a copy for later, or neither. */
void relay_ways_carry(struct relay_ways *ways, uint64_t now_ns, int from, int to, const uint8_t *bytes, size_t size);

/* Delivers what is due. Returns when the next is; UINT64_MAX when nothing is on its way. */
uint64_t relay_ways_wake(struct relay_ways *ways, uint64_t now_ns);

#endif
