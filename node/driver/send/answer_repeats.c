/* Recognizes repeated answers (answer_repeats.h). */
#include "answer_repeats.h"

#include <string.h>

#define COUNT_MAX      (ANSWER_REPEATS_BITS / 16)
#define LOST_BATCH_MIN 4u    /* repetitions in a row */
#define SINGLY_ANSWERS 1024u /* after those */
#define SPREAD_FACTOR  UINT64_C(0x9e3779b97f4a7c15)

/* Sets a bit. Returns whether it was set already. */
static bool set_bit(uint64_t table[ANSWER_REPEATS_BITS / 64], uint64_t number)
{
    uint64_t *word = &table[number % ANSWER_REPEATS_BITS / 64];
    const uint64_t mask = UINT64_C(1) << number % 64;
    const bool was_set = (*word & mask) != 0;
    *word |= mask;
    return was_set;
}

/* Notes an answer, and returns whether it was noted already. The result counts, because the answer to a question that
 * was postponed repeats nothing.
 *
 * In the first table a session's sequences get consecutive bits, so they do not collide with each other. But the runs of
 * a client's many sessions overlap, and the second table tells those apart. */
static bool was_sent(struct answer_repeats *repeats, const struct dgraft_client_answer *answer)
{
    if (repeats->count == COUNT_MAX) {
        memset(repeats->in_order, 0, sizeof repeats->in_order);
        memset(repeats->scattered, 0, sizeof repeats->scattered);
        repeats->count = 0;
    }

    const uint64_t session_start = (answer->client * SPREAD_FACTOR + answer->result) * SPREAD_FACTOR >> 32;
    const bool was_in_order = set_bit(repeats->in_order, session_start + answer->sequence);
    const bool was_scattered = set_bit(repeats->scattered, (session_start + answer->sequence) * SPREAD_FACTOR >> 48);
    if (was_in_order && was_scattered) {
        return true;
    }

    repeats->count++;
    return false;
}

bool dgraft_answer_repeats_note(struct answer_repeats *repeats, const struct dgraft_address *to,
                                const struct dgraft_client_answer *answer)
{
    if (!dgraft_address_equal(to, &repeats->last_to)) {
        repeats->last_to = *to;
        return false;
    }

    if (was_sent(repeats, answer)) {
        if (++repeats->in_a_row >= LOST_BATCH_MIN) {
            repeats->singly_left = SINGLY_ANSWERS;
        }
        return true;
    }

    repeats->in_a_row = 0;
    if (repeats->singly_left == 0) {
        return false;
    }
    repeats->singly_left--;
    return true;
}
