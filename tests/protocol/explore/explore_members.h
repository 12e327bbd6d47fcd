/* The memberships in the logs of the model. Entries refer to them by number; a search finds a few hundred at most. */
#ifndef EXPLORE_MEMBERS_H
#define EXPLORE_MEMBERS_H

#include "explore_nodes.h"

#include <stdio.h>

/* struct dgraft_membership without its index; sets as there. */
struct explore_members {
    uint8_t voters;
    uint8_t outgoing;
    uint8_t learners;
    uint8_t promote;
    uint8_t stores[EXPLORE_NODES_MAX + 1]; /* by id; 0: unknown, or not a member */
};

/* The argument of a CHANGE: the kind of change, the member, and the member's disk id. */
enum explore_ask {
    EXPLORE_ASK_LEARNER = 0, /* adds one */
    EXPLORE_ASK_VOTER = 1,   /* adds one, first as a learner */
    EXPLORE_ASK_PROMOTE = 2,
    EXPLORE_ASK_DEMOTE = 3,
    EXPLORE_ASK_REMOVE = 4
};

static inline uint32_t explore_change(enum explore_ask ask, uint32_t id, uint32_t store)
{
    return (uint32_t)ask << 16 | id << 8 | store;
}

static inline enum explore_ask explore_change_ask(uint32_t change)
{
    return (enum explore_ask)(change >> 16);
}

static inline uint32_t explore_change_id(uint32_t change)
{
    return change >> 8 & 255;
}

static inline uint32_t explore_change_disk_id(uint32_t change)
{
    return change & 255;
}

static inline bool explore_entry_is_members(uint16_t entry)
{
    return explore_entry_content(entry) == EXPLORE_CONTENT_INITIAL ||
           explore_entry_content(entry) >= EXPLORE_CONTENT_MEMBERS;
}

/* Returns the index of the newest membership in a log at or before `last`; 0 if there is none. */
static inline uint32_t explore_members_newest(const struct explore_log *log, uint32_t last)
{
    while (last > 0 && !explore_entry_is_members(log->entries[last - 1])) {
        last--;
    }
    return last;
}

/* Gives the initial membership the number 0. Part of explore_nodes_open. */
void explore_members_found(struct explore_nodes *nodes);

/* Returns the contents of an entry with this membership. */
uint32_t explore_members_put(struct explore_nodes *nodes, const struct dgraft_membership *membership);

/* Returns the membership in an entry. */
struct explore_members explore_members_get(const struct explore_nodes *nodes, uint16_t entry);

/* Gives the nodes in a log's entries other ids, where members change: id becomes names[id]. */
void explore_members_rename(struct explore_nodes *nodes, uint16_t *entries, uint32_t count, const uint8_t *names);

/* Writes the membership at `index` for the core; all fields are 0 if there is none. */
void explore_members_tell(const struct explore_nodes *nodes, const struct explore_log *log, uint32_t index,
                          struct dgraft_membership *membership);

/* Computes the membership that a CHANGE requests from the present one. Returns false if the change is invalid. */
bool explore_members_ask(const struct explore_members *now, uint32_t change, struct explore_members *target);

void explore_members_widen(const struct explore_members *members, struct dgraft_membership *membership);

/* Returns whether the set contains a majority of the voters and, in a joint membership, of the outgoing ones. */
bool explore_members_decide(const struct explore_members *members, uint32_t set);

/* Prints {1,2'} for voters, 2' with its second disk, 2? with one that is not recorded; +3 for a learner, +3^ for one
 * that will become a voter; /1,2 for the outgoing voters of a joint membership. */
void explore_members_print(const struct explore_members *members, const uint8_t *names, FILE *out);

#endif
