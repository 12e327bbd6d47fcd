/* Grows and shrinks a client's window (client_growth.h). */
#include "client_growth.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define PERIOD_NS NS_PER_S

/* A command may wait for the sync of the batch before its own, so a queue begins at twice the shortest latency. */
#define UNQUEUED_TIMES 2u

/* A window grows below the first of these delays in a queue, and halves above the second. A busy machine adds some
 * milliseconds by itself. */
#define SHORT_QUEUE_NS (5 * NS_PER_MS)
#define LONG_QUEUE_NS  (20 * NS_PER_MS)

/* So many queued requests keep a leader busy. More would only take the room that it has for other clients, and make
 * them wait long if the requests suddenly become expensive. A window shrinks above the second number. */
#define QUEUED_MAX    256u
#define QUEUED_EXCESS 768u

#define STUCK_PERIODS 10u /* after so many in a full basic window, its latency is no longer taken for a queue */

#define DRAINING_TURNS 16u /* a leader can send so many of the largest answers at once */

#define REPEATED_PARTS 16u /* a larger part of a round's requests shows an overflow */

static dgraft_time_ns quicker_of(dgraft_time_ns known_ns, dgraft_time_ns latency_ns)
{
    return known_ns == 0 ? latency_ns : dgraft_min(known_ns, latency_ns);
}

bool dgraft_growth_admits(struct client_growth *growth)
{
    if (growth->is_draining) {
        return false;
    }
    if (growth->under_way < growth->room) {
        return true;
    }

    growth->period.was_full = true;
    if (growth->round.last == 0 || !growth->round.is_full) {
        growth->round = (struct growth_round){.last = growth->serial, .is_full = true};
    }
    return false;
}

uint64_t dgraft_growth_begin(struct client_growth *growth, bool is_extra)
{
    growth->serial++;
    if (is_extra) {
        growth->under_way++;
        growth->period.peak = dgraft_max32(growth->period.peak, growth->under_way);
    }

    if (is_extra && growth->round.last == 0) {
        growth->round = (struct growth_round){.last = growth->serial};
    }
    return growth->serial;
}

void dgraft_growth_end(struct client_growth *growth, bool is_extra)
{
    if (is_extra) {
        growth->under_way--;
        growth->is_draining = growth->is_draining && growth->under_way > DRAINING_TURNS;
    }
}

bool dgraft_growth_take_turn(struct client_growth *growth, bool *has_turn)
{
    if (growth->is_draining && !*has_turn && growth->turns < DRAINING_TURNS) {
        growth->turns++;
        *has_turn = true;
    }
    return !growth->is_draining || *has_turn;
}

void dgraft_growth_end_turn(struct client_growth *growth, bool *has_turn)
{
    if (*has_turn) {
        growth->turns--;
        *has_turn = false;
    }
}

static unsigned grown_room(const struct client_growth *growth)
{
    const unsigned window = growth->basic + growth->room;
    return dgraft_min32(growth->room + (growth->shrunk_at != 0 ? window / 8 : window), growth->room_max);
}

static void shrink_to(struct client_growth *growth, unsigned room)
{
    growth->room = growth->next_room = room;
    growth->shrunk_at = growth->serial;
}

static dgraft_time_ns long_queue_ns(const struct client_growth *growth)
{
    return UNQUEUED_TIMES * growth->shortest_ns + LONG_QUEUE_NS;
}

/* The window must halve before repetitions lengthen a queue. */
dgraft_time_ns dgraft_growth_patience_ns(const struct client_growth *growth)
{
    const bool is_busy = growth->room > 0 || growth->period.was_full || growth->stuck_periods > 0;
    return is_busy ? long_queue_ns(growth) + growth->shortest_ns / 2 : 0;
}

static bool shows_overload(const struct client_growth *growth)
{
    const struct growth_round *round = &growth->round;
    return round->repeated > round->answers / REPEATED_PARTS || round->quickest_ns > long_queue_ns(growth);
}

static dgraft_time_ns queued_ns(const struct client_growth *growth, dgraft_time_ns latency_ns)
{
    return dgraft_sub_or_zero(latency_ns, UNQUEUED_TIMES * growth->shortest_ns);
}

/* By Little's law. */
static uint64_t count_queued(const struct client_growth *growth, dgraft_time_ns latency_ns)
{
    return (growth->basic + growth->room) * queued_ns(growth, latency_ns) / latency_ns;
}

static bool shows_spare_capacity(const struct client_growth *growth, dgraft_time_ns latency_ns)
{
    return queued_ns(growth, latency_ns) < SHORT_QUEUE_NS && count_queued(growth, latency_ns) < QUEUED_MAX;
}

/* `latency_ns` is that of the round's last request. */
static void end_round(struct client_growth *growth, dgraft_time_ns latency_ns)
{
    if (shows_overload(growth)) {
        if (growth->room > 0) {
            shrink_to(growth, (unsigned)dgraft_sub_or_zero((growth->basic + growth->room) / 2, growth->basic));
        }
    } else if (growth->round.quickest_ns != 0 && count_queued(growth, growth->round.quickest_ns) > QUEUED_EXCESS) {
        shrink_to(growth, growth->room - (growth->basic + growth->room) / 8);
    } else if (growth->round.is_full && latency_ns != 0 && shows_spare_capacity(growth, latency_ns)) {
        growth->room = grown_room(growth);
        growth->next_room = grown_room(growth);
    } else {
        growth->next_room = dgraft_min32(growth->next_room, grown_room(growth));
    }
    growth->round.last = 0;
}

static void note_latency(struct client_growth *growth, dgraft_time_ns latency_ns)
{
    growth->shortest_ns = quicker_of(growth->shortest_ns, latency_ns);
    growth->period.quickest_ns = quicker_of(growth->period.quickest_ns, latency_ns);
}

void dgraft_growth_note_first(struct client_growth *growth, dgraft_time_ns latency_ns)
{
    if (growth->shortest_ns == 0) {
        note_latency(growth, latency_ns);
    }
}

void dgraft_growth_measure(struct client_growth *growth, struct growth_sample sample)
{
    struct growth_round *round = &growth->round;
    if (sample.latency_ns != 0) {
        note_latency(growth, sample.latency_ns);
    }
    if (round->last == 0 || sample.serial <= growth->shrunk_at) {
        return;
    }

    round->answers++;
    round->repeated += sample.was_repeated || sample.unanswered_ns > long_queue_ns(growth);
    if (sample.latency_ns != 0) {
        round->quickest_ns = quicker_of(round->quickest_ns, sample.latency_ns);
    }

    /* In fewer answers, a single loss would be too large a part. */
    if (sample.serial >= round->last && round->answers >= REPEATED_PARTS) {
        end_round(growth, sample.latency_ns);
    }
}

/* The path may have become longer for good. If this is an overload instead, the first small step halves the window. */
static void doubt_shortest(struct client_growth *growth)
{
    const bool is_stuck = growth->period.was_full && growth->room == 0;
    growth->stuck_periods = is_stuck ? growth->stuck_periods + 1 : 0;
    if (growth->stuck_periods >= STUCK_PERIODS) {
        growth->shortest_ns = dgraft_max(growth->shortest_ns, growth->period.quickest_ns / UNQUEUED_TIMES);
        growth->shrunk_at = growth->serial;
        growth->stuck_periods = 0;
    }
}

bool dgraft_growth_age(struct client_growth *growth, dgraft_time_ns now_ns)
{
    struct growth_period *period = &growth->period;
    if (now_ns < period->end_ns) {
        return false;
    }

    /* No call has come for a whole period. */
    if (now_ns >= period->end_ns + PERIOD_NS) {
        period->was_full = false;
        period->peak = 0;
    }

    if (!period->was_full) {
        growth->room = growth->next_room = dgraft_min32(growth->room, 2 * period->peak);
        growth->round.last = 0;
    }

    /* The client has made no queue, so the path may have become longer, and an earlier overload is over. */
    if (!period->was_full && period->peak == 0) {
        growth->shortest_ns = period->quickest_ns != 0 ? period->quickest_ns : growth->shortest_ns;
        growth->shrunk_at = 0;
    }

    doubt_shortest(growth);
    *period = (struct growth_period){.end_ns = now_ns + PERIOD_NS, .peak = growth->under_way};
    return true;
}

void dgraft_growth_restart(struct client_growth *growth)
{
    growth->room = growth->next_room = 0;
    growth->shrunk_at = 0;
    growth->shortest_ns = growth->period.quickest_ns = 0;
    growth->round.last = 0;
    growth->is_draining = false;
}

void dgraft_growth_drain(struct client_growth *growth)
{
    dgraft_growth_restart(growth);
    growth->is_draining = growth->under_way > DRAINING_TURNS;
}
