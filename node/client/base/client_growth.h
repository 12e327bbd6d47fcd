/* Decides how many requests of one class may be under way beyond the basic window. Pure arithmetic.
 *
 * A *round* begins with an extra request, or when a request finds the window full. It ends with the answer to the newest
 * request of that time. That answer has waited behind all the others, so it shows what the window costs:
 *
 *   - A full window grows if the answer has met hardly any queue. It doubles, or grows by an eighth once it has shrunk.
 *   - It shrinks by an eighth if every answer has waited behind far more requests than keep a leader busy.
 *   - It halves if every answer of the round has met a long queue, or if many requests had to be repeated.
 *
 * So a window grows only while requests wait for room, at most once in a round trip, and never before its last growth
 * has been paid for. A window that is not used shrinks within two seconds. */
#ifndef CLIENT_GROWTH_H
#define CLIENT_GROWTH_H

#include <dgraft/types.h>

#include <stdbool.h>

/* How a request has ended. */
struct growth_sample {
    uint64_t serial;              /* from dgraft_growth_begin */
    dgraft_time_ns latency_ns;    /* at most; 0: it says nothing about queues */
    dgraft_time_ns unanswered_ns; /* how long it was under way when its time was up; 0: it has not timed out */
    bool was_repeated;            /* it was lost, or turned away */
};

struct growth_round {
    uint64_t last; /* the serial whose answer ends it; 0: none is under way */
    bool is_full;  /* it began with a full window */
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
    unsigned stuck_periods;     /* in a row, with a full basic window */
    bool is_draining;
    unsigned turns; /* that requests have */
    struct growth_round round;
    struct growth_period period;
};

/* For a request that the basic window has no room for. Returns whether it may begin. */
bool dgraft_growth_admits(struct client_growth *growth);

/* Count a request as it begins, and as it no longer needs room. The first returns its serial. */
uint64_t dgraft_growth_begin(struct client_growth *growth, bool is_extra);
void dgraft_growth_end(struct client_growth *growth, bool is_extra);

void dgraft_growth_measure(struct client_growth *growth, struct growth_sample sample);

/* Gives a first idea of the latency without a queue, before a burst of requests. */
void dgraft_growth_note_first(struct client_growth *growth, dgraft_time_ns latency_ns);

/* Returns how long a busy client waits before it repeats a request, so that a long path does not look like a lossy one;
 * 0: it is not busy. */
dgraft_time_ns dgraft_growth_patience_ns(const struct client_growth *growth);

/* Call it often. Returns whether a period has ended. */
bool dgraft_growth_age(struct client_growth *growth, dgraft_time_ns now_ns);

/* Returns to the basic window, and forgets the path. */
void dgraft_growth_restart(struct client_growth *growth);

/* The same after a large answer. The window then *drains*: only a few extra requests at a time may be repeated. */
void dgraft_growth_drain(struct client_growth *growth);

/* `has_turn` belongs to an extra request. The first returns whether that may be repeated; call the second at its end. */
bool dgraft_growth_take_turn(struct client_growth *growth, bool *has_turn);
void dgraft_growth_end_turn(struct client_growth *growth, bool *has_turn);

#endif
