/* The history of a state, which no node can see, and the rules that are checked after every move. Rules that concern a
 * single node are checked when it is stepped: in explore_host.c, explore_event.c, and in the core itself.
 *
 *   I-LEAD    at most one leader in a term, ever, and it has the votes of a majority
 *   I-VOTE    at most one vote of a node in a term, ever, on the wire
 *   I-LM      two logs with the same (index, term) are equal up to there
 *   I-LC      every committed entry is in the log of every leader of a later term
 *   I-SMS     entries that a node regards as committed are those that were committed
 *   I-CQ      when an index is first committed, a majority of the members' recorded disks holds that entry, or held it
 *             before the disk was replaced; and it is of the leader's term
 *   I-TRUNC   a disk never loses an entry that was committed
 *   I-ACK     an acknowledged prefix is on the sender's disk and equals the log of that term's leader
 *   I-MATCH   entries that a leader regards as a follower's are on the follower's disk
 *   I-DAMAGE  damaged entries are neither applied nor sent, no entry after them is acknowledged, and no node leads with
 *             them; for all other rules they count as undamaged
 *   I-MEND    a MEND writes the same entries that were damaged
 *   I-READ    a read sees everything that was committed when it began
 *
 * A disk that is replaced takes its promises with it: I-VOTE and I-TRUNC begin again for the next one.
 *
 * The history keeps only what can still matter. Votes in terms that their node has left, and leaders of terms that
 * every disk has left, are removed: they could only return if I-TERM were broken first. */
#ifndef EXPLORE_HISTORY_H
#define EXPLORE_HISTORY_H

#include "explore.h"

/* A disk that was replaced. The promises that it made are not those of the next disk. */
struct explore_lost {
    uint16_t before; /* as explore_history.lost */
    struct explore_log log;
};

struct explore_history {
    uint16_t lost[EXPLORE_NODES_MAX + 1];  /* by id: 1 + the number of the previous disk; 0: none */
    uint8_t leaders[EXPLORE_TERM_MAX + 1]; /* by term */
    uint8_t voted_term[EXPLORE_NODES_MAX + 1];
    uint8_t voted_for[EXPLORE_NODES_MAX + 1]; /* by id: the newest vote that the node has sent */
    uint8_t committed_in[EXPLORE_LOG_MAX];    /* by index - 1: the term of the leader that committed it */
    uint8_t reformatted;                      /* 1: an initial member has begun again */
    uint8_t read_floor[EXPLORE_READS_MAX];    /* 1 + what was committed when the read began; 0: no read waits */
    struct explore_log committed;
};

/* Returns the number of the history of a new cluster. */
uint32_t explore_history_first(struct explore *explore);

/* Checks the rules after an event at node `node` of the state, which had the number `former` before, and updates the
 * state's history. Returns false if a rule is broken. */
bool explore_history_follow(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t former,
                            const struct explore_effects *effects);

/* Call it before the disk of a node is replaced. */
void explore_history_format(struct explore *explore, struct explore_state *state, uint32_t node,
                            enum explore_origin origin);

/* Returns whether a node may begin again as an initial member without creating another cluster: all nodes are initial
 * members, at least three; the logs of all others name the disk that it loses; and no other initial member has begun
 * again. */
bool explore_history_may_found(const struct explore *explore, const struct explore_state *state, uint32_t node);

/* Call it when a read begins. */
void explore_history_read(struct explore *explore, struct explore_state *state, uint32_t read);

/* Returns the history with other ids: id becomes names[id]. */
uint32_t explore_history_rename(struct explore *explore, uint32_t number, const uint8_t *names);

#endif
