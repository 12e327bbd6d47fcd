/* Remembers which sealed datagrams have arrived, so that none is accepted twice.
 *
 * A sender is identified by the 16 random bytes in its datagrams. Senders without the key are never recorded, because
 * only authenticated datagrams are checked.
 *
 * A recent sender has a window: its newest number, and which of the REPLAYS_WINDOW numbers before that have arrived.
 * Windows are stored in sets of REPLAYS_WAYS, and a new sender takes the one in its set that was silent longest. The
 * displaced sender moves to a hash table that keeps only its newest number; all numbers up to that one are refused.
 *
 * There are two such tables. When the newer one holds REPLAYS_SENDERS, it replaces the older one. So a sender is
 * remembered until at least that many others were displaced after it, and the tables take at most 10 MiB. */
#ifndef DGRAFT_REPLAYS_H
#define DGRAFT_REPLAYS_H

#include <dgraft/refusal.h>

#include <stdint.h>

#define REPLAYS_SETS    64u
#define REPLAYS_WAYS    4u
#define REPLAYS_WINDOW  2048u   /* how many datagrams may overtake another one */
#define REPLAYS_SENDERS 200000u /* in one table */

struct replays_sender {
    uint64_t id;     /* a hash of its 16 bytes; 0: unused */
    uint64_t newest; /* the newest number */
};

struct replays_window {
    struct replays_sender sender;
    uint64_t heard; /* when it was heard, counted in datagrams; 0: unused */
    uint64_t came[REPLAYS_WINDOW / 64];
};

struct replays_table {
    struct replays_sender *slots;
    uint32_t capacity; /* 0, or a power of two */
    uint32_t count;
};

/* Must be all zero at the beginning. */
struct dgraft_replays {
    uint64_t heard;
    struct replays_window windows[REPLAYS_SETS][REPLAYS_WAYS];
    struct replays_table newer;
    struct replays_table older;
};

/* Records a datagram. Returns ACCEPT; REPEATED if it arrived before, or is so old that it may have; MEMORY if it cannot
 * be recorded. */
enum dgraft_refusal dgraft_replays_note(struct dgraft_replays *replays, const uint8_t start[16], uint64_t count);

/* Forgets all senders, and frees the tables. */
void dgraft_replays_clear(struct dgraft_replays *replays);

#endif
