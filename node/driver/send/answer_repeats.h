/* Recognizes answers that a client has been sent before, so that they can leave singly. Some hosts silently drop a
 * batch of datagrams. A client repeats all requests of that batch together, and their answers would form the same batch
 * again.
 *
 * Only an answer that follows another one to the same address can join a batch. Each such answer sets a bit in each of
 * two tables, and is a repetition if both were set. A wrong guess only splits a batch. The tables are cleared when one
 * bit in sixteen may be set.
 *
 * Several repetitions in a row suggest that a whole batch was lost. The next would be, too, so for a while all answers
 * leave singly. */
#ifndef DGRAFT_NODE_ANSWER_REPEATS_H
#define DGRAFT_NODE_ANSWER_REPEATS_H

#include <dgraft/frame.h>
#include <dgraft/transport.h>

#define ANSWER_REPEATS_BITS 65536u

/* Must be all zero at the beginning. */
struct answer_repeats {
    struct dgraft_address last_to;
    uint32_t in_a_row;    /* repetitions */
    uint32_t singly_left; /* so many more answers leave singly in any case */
    uint32_t count;       /* of the answers in the tables */
    uint64_t in_order[ANSWER_REPEATS_BITS / 64];
    uint64_t scattered[ANSWER_REPEATS_BITS / 64];
};

/* Notes an answer. Returns whether it should leave singly. */
bool dgraft_answer_repeats_note(struct answer_repeats *repeats, const struct dgraft_address *to,
                                const struct dgraft_client_answer *answer);

#endif
