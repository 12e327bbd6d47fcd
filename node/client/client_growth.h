/* Decides how many requests of one class may be under way beyond the basic window. Pure arithmetic.
 *
 * A *round* begins when a request finds the window full, and ends with the answer to the last one that fitted. That
 * answer has waited behind the whole window, so it shows what the window costs:
 *
 *   - The window grows if the answer has met hardly any queue. It doubles, or grows by an eighth once it has shrunk.
 *   - It halves if every answer of the round has met a long queue, or if many requests had to be repeated.
 *
 * So a window changes only while requests wait for room, at most once in a round trip, and never before its last growth
 * has been paid for. A window that is not used shrinks within two seconds. */
#ifndef CLIENT_GROWTH_H
#define CLIENT_GROWTH_H

#include <dgraft/types.h>

#include <stdbool.h>

/* How a request has ended. */
struct growth_sample {
    uint64_t serial;           /* from dgraft_growth_begin */
    dgraft_time_ns latency_ns; /* 0: it says nothing about queues */
    bool was_repeated;         /* it was lost, turned away, or never answered */
};

struct growth_round {
    uint64_t last; /* the serial whose answer ends it; 0: none is under way */
    unsigned answers;
    unsigned repeated;
    dgraft_time_ns quickest_ns; /* 0: none */
};

/* What was seen in about a second. */
struct growth_period {
    dgraft_time_ns end_ns;
    bool was_full;
    unsigned peak; /* of `under_way` */
    dgraft_time_ns quickest_ns;
};

/* The owner sets the first two fields, and the others begin as zero. */
struct client_growth {
    unsigned basic; /* so many requests need no room here */
    unsigned room_max;

    unsigned room;              /* for extra requests */
    unsigned next_room;         /* what that will probably be after this round; never less */
    unsigned under_way;         /* extra requests */
    uint64_t serial;            /* of the newest request, extra or not */
    uint64_t shrunk_at;         /* requests up to this serial have begun in a larger window; 0: it has not shrunk */
    dgraft_time_ns shortest_ns; /* the latency without a queue; 0: unknown */
    struct growth_round round;
    struct growth_period period;
};

/* For a request that the basic window has no room for. Returns whether it may begin. */
bool dgraft_growth_admits(struct client_growth *growth);

/* Count a request as it begins, and as it no longer needs room. The first returns its serial. */
uint64_t dgraft_growth_begin(struct client_growth *growth, bool is_extra);
void dgraft_growth_end(struct client_growth *growth, bool is_extra);

void dgraft_growth_measure(struct client_growth *growth, struct growth_sample sample);

/* Notes a latency that no request of this client has lengthened. */
void dgraft_growth_note_alone(struct client_growth *growth, dgraft_time_ns latency_ns);

/* Call it often. Returns whether a period has ended. */
bool dgraft_growth_age(struct client_growth *growth, dgraft_time_ns now_ns);

/* Returns to the basic window, and forgets the path. */
void dgraft_growth_restart(struct client_growth *growth);

#endif
