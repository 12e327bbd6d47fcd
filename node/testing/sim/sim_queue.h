/* The planned events, ordered by virtual time. Events at the same time keep the order in which they were planned. */
#ifndef SIM_QUEUE_H
#define SIM_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_planned {
    uint64_t at_ns;
    uint64_t order;
    uint32_t kind; /* the owner's */
    uint32_t node;
    uint64_t number; /* set by the owner, to recognize an outdated event */
    void *data;
};

struct sim_queue {
    struct sim_planned *items; /* a heap */
    size_t count;
    size_t capacity;
    uint64_t order;
};

/* Plans an event. Returns false if there is no memory. */
bool dgraft_sim_queue_push(struct sim_queue *queue, const struct sim_planned *planned);

/* Removes the next event. Returns false if there is none. */
bool dgraft_sim_queue_pop(struct sim_queue *queue, struct sim_planned *out);

/* Frees the queue, but not what `data` points to. */
void dgraft_sim_queue_close(struct sim_queue *queue);

#endif
