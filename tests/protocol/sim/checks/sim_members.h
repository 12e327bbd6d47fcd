/* The checker's own record of the members: every MEMBERSHIP entry that was ever sent or written, by position. It
 * determines majorities itself, without the core's functions. */
#ifndef SIM_MEMBERS_H
#define SIM_MEMBERS_H

#include <dgraft/types.h>

#define SIM_MEMBERSHIPS_MAX 4096u

struct sim_membership {
    struct dgraft_position position;
    struct dgraft_membership membership;
    bool judged; /* against the one before it */
};

struct sim_members {
    struct sim_membership *items;
    uint32_t count;
    uint32_t capacity;
    uint32_t judged; /* all before this one are */
};

struct sim_check;

/* Notes the payload of a MEMBERSHIP entry at a position. */
bool sim_members_note(struct sim_check *check, struct dgraft_position position, const uint8_t *payload, size_t size);

/* Returns the newest membership at or before `tip` in the log that ends there, or NULL. */
const struct sim_membership *sim_members_at(const struct sim_check *check, struct dgraft_position tip);

/* Returns the disk id of a member: the one that the membership names or, if it names none for an initial member, that
 * of its first disk. 0: unknown. */
uint64_t sim_members_disk_id(const struct sim_check *check, const struct dgraft_membership *membership,
                             dgraft_node_id id);

/* Returns whether `set` holds a majority of each set of voters. */
bool sim_members_majority(const struct dgraft_membership *membership, dgraft_node_set set);

/* Returns whether the nodes in `set` may commit the entry at a position: with the membership in force there, with the
 * next one, or with `claimed` (NULL: none), which its leader has appended and not sent yet. */
bool sim_members_may_commit(const struct sim_check *check, struct dgraft_position position, dgraft_node_set set,
                            const struct dgraft_membership *claimed);

/* I-CFG: checks new memberships. Each may differ from the previous one in learners, promotions and disk ids, or begin
 * or end a joint membership; and the previous one must have been committed when it was made. */
bool sim_members_judge(struct sim_check *check);

/* Returns whether a node is a voter of the membership before `newest` in the log that ends with `last`. */
bool sim_members_before(const struct sim_check *check, struct dgraft_position last,
                        const struct dgraft_membership *newest, dgraft_node_id node);

/* I-CFG: checks that a node uses the newest membership of its log. */
bool sim_members_in_force(struct sim_check *check, dgraft_node_id node, struct dgraft_position last,
                          const struct dgraft_membership *claimed);

/* I-CFG: checks that a snapshot contains the newest membership up to its position. `index` is that of the membership's
 * entry. */
bool sim_members_snapshot(struct sim_check *check, dgraft_node_id node, struct dgraft_position position,
                          dgraft_index index, const uint8_t *bytes, size_t size);

/* Returns the newest that is committed, or NULL. */
const struct sim_membership *sim_members_committed(const struct sim_check *check);

#endif
