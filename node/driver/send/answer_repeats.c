/* Recognizes repeated answers, so that they leave singly and not in a batch of datagrams (answer_repeats.h). Some hosts
 * silently drop such a batch. The client then repeats all its requests, and their answers would form the same batch
 * again. */
#include "answer_repeats.h"

#include <string.h>

/* The tables are cleared after this many answers, so a new answer finds both its bits set about once in 256 times at
 * most. */
#define COUNT_MAX (ANSWER_REPEATS_BITS / 16)

/* This many repetitions in a row suggest a lost batch, rather than a wrong guess or one lost datagram. */
#define LOST_BATCH_MIN 4u

/* So many answers then leave singly. More would cost more CPU time, and fewer would soon lose the next batch. */
#define SINGLY_ANSWERS 1024u

/* 2^64 divided by the golden ratio. The high bits of a product with it are a good hash. */
#define SPREAD_FACTOR UINT64_C(0x9e3779b97f4a7c15)

/* Sets a bit. Returns whether it was set already. */
static bool set_bit(uint64_t table[ANSWER_REPEATS_BITS / 64], uint64_t number)
{
    uint64_t *word = &table[number % ANSWER_REPEATS_BITS / 64];
    const uint64_t mask = UINT64_C(1) << number % 64;
    const bool was_set = (*word & mask) != 0;
    *word |= mask;
    return was_set;
}

/* Notes an answer, and returns whether it was noted already. The result is part of its identity, because the final
 * answer to a query that was postponed repeats nothing.
 *
 * In the first table a session's sequences get consecutive bits, so they do not collide with each other. But the runs
 * of a client's many sessions overlap, and the second table tells those apart. */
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

/* Returns whether the answer should leave singly. */
bool dgraft_answer_repeats_note(struct answer_repeats *repeats, const struct dgraft_address *to,
                                const struct dgraft_client_answer *answer)
{
    /* Only consecutive answers to one address can form a batch. */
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

    /* A new answer leaves singly only while a lost batch is recent. */
    repeats->in_a_row = 0;
    if (repeats->singly_left == 0) {
        return false;
    }
    repeats->singly_left--;
    return true;
}
