/* Recognizes repeated answers (answer_repeats.h). */
#include "answer_repeats.h"

#include <string.h>

#define COUNT_MAX      (ANSWER_REPEATS_BITS / 16)
#define LOST_BATCH_MIN 4u    /* repetitions in a row */
#define SINGLY_ANSWERS 1024u /* after those */
#define SPREAD_FACTOR  UINT64_C(0x9e3779b97f4a7c15)

/* A client's sequences get consecutive bits, so they do not collide with each other. The result counts, because the
 * answer to a question that was postponed repeats nothing. */
static uint32_t bit_of(const struct dgraft_client_answer *answer)
{
    const uint64_t first = (answer->client * SPREAD_FACTOR + answer->result) * SPREAD_FACTOR >> 32;
    return (uint32_t)((first + answer->sequence) % ANSWER_REPEATS_BITS);
}

/* Sets a bit. Returns whether it was set already. */
static bool set_bit(struct answer_repeats *repeats, uint32_t bit)
{
    const uint64_t mask = UINT64_C(1) << bit % 64;
    if ((repeats->bits[bit / 64] & mask) != 0) {
        return true;
    }

    if (repeats->count == COUNT_MAX) {
        memset(repeats->bits, 0, sizeof repeats->bits);
        repeats->count = 0;
    }
    repeats->bits[bit / 64] |= mask;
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

    if (set_bit(repeats, bit_of(answer))) {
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
