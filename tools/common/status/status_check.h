/* What the parts of the judgement of a cluster share: the input, the result, and how to find a member's answer. */
#ifndef STATUS_CHECK_H
#define STATUS_CHECK_H

#include "status_judge.h"

/* While the voters change, a majority of the old and one of the new ones must agree [§4.3]. */
enum { VOTERS_PRESENT, VOTERS_OUTGOING, VOTERS_GROUPS };

struct voters {
    unsigned all;
    unsigned answering;
    unsigned good; /* they answer, follow, and have everything committed */
    unsigned forgetful;
    unsigned mute;     /* they answer here, but do not vote; includes the forgetful ones */
    unsigned hindered; /* mute ones whose directory is whole: their disk is full, hangs or has failed a write */
    unsigned damaged;  /* they vote, but cannot lead */
    unsigned away;     /* they answer here, and nothing does at their own address */
    unsigned missed;   /* only by this client; they count as answering, but not as good */
};

/* The input and the result of the judgement, with counts of voters. */
struct status_check {
    const struct status_view *first;
    const struct status_view *now;
    struct status_judgement *out;
    struct voters voters[VOTERS_GROUPS];
    unsigned at_home; /* members that answer at their own address */
};

void status_check_add(struct status_check *check, struct status_cause cause);

/* Notes the servers that run, but refuse to give their status. */
void status_check_note_refusals(struct status_check *check);

/* Return the set of one node, and that of the nodes in an array. Invalid ids are left out. */
dgraft_node_set status_set_of_node(uint64_t node);
dgraft_node_set status_nodes_in(const json_t *array);

/* Returns how long ago something happened, as reported by a server. */
uint64_t status_since(const json_t *object, const char *name);

/* Returns for how long a node has had its leader, or none. */
uint64_t status_since_leader(const struct status_row *row);

/* Returns whether a server has the disk that is recorded for a member; false if that is unknown. */
bool status_has_own_disk(const struct status_row *row, const json_t *member);

/* Returns whether a server has another disk than the one that is recorded for a member; false if that is unknown. */
bool status_has_other_disk(const struct status_row *row, const json_t *member);

/* Returns the answer of a node; NULL: none. If several have the id of a member, that is the one at the member's address,
 * otherwise the one with the member's disk. */
const struct status_row *status_row_of(const struct status_check *check, const struct status_view *view, uint64_t node);

/* Returns an index up to which two nodes have applied different commands, as far as their hashes tell; 0: none. While
 * they apply more, they are compared at round indexes that both have passed. */
uint64_t status_differs_at(json_t *mine, const json_t *other);

/* Returns the set of `witness` alone, if it was asked by TCP and hears this member of its list; otherwise 0. */
dgraft_node_set status_heard_by(const struct status_view *view, const struct status_row *witness, const json_t *member);

unsigned status_majority_of(const struct voters *voters);

/* Checks what a node reports about its disk. Returns whether the node takes part fully. */
bool status_judge_disk(struct status_check *check, const struct status_row *row);

/* Adds the causes that concern one member, and counts it among the voters. */
void status_judge_member(struct status_check *check, const json_t *member);

/* Adds a cause if a node calls itself unhealthy. Returns false then. */
bool status_judge_own_health(struct status_check *check, const struct status_row *row);

/* Adds a cause if a node's program is too old for its cluster. Returns false then. */
bool status_judge_version(struct status_check *check, const struct status_row *row);

/* Returns whether a node calls itself unhealthy because its state differs. status_judge_program names that cause. */
bool status_doubts_own_state(const struct status_row *row);

/* Adds what the members, or the one node that is judged, report about their releases, states and results, and the
 * log's time. */
void status_judge_program(struct status_check *check);

/* Finds out why there is no leader. This becomes the first cause. */
void status_judge_leaderless(struct status_check *check);

bool status_disk_hangs(const struct status_row *row);

/* Returns for how long a node's log has waited for a snapshot; 0: it does not. */
static inline uint64_t status_snapshot_wait_ms(const struct status_row *row)
{
    return status_number(json_object_get(row->json, "health"), "snapshot_wait_ms");
}

/* Returns whether a node applies no commands, because its state is lost or cannot be stored. */
bool status_cannot_apply(const struct status_row *row);
bool status_store_is_full(const struct status_row *row);

#endif
