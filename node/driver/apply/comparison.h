/* Compares this node's checkpoints with the other members'. It only keeps and judges them, and calls nothing. */
#ifndef DGRAFT_NODE_COMPARISON_H
#define DGRAFT_NODE_COMPARISON_H

#include <dgraft/driver.h>

/* Members are compared while they are fewer checkpoints apart than this, which is about as many seconds under load.
 * More would cover a longer lag, but each judgement goes through them all. */
#define CHECKPOINTS_KEPT 16u

/* In a report, `first` has this value if the sender knows that it has diverged. No checkpoint begins there, so all
 * versions leave out its results. */
#define CHECKPOINT_DISTRUSTED 0u

enum comparison_aspect { ASPECT_RESULTS, ASPECT_STATES, ASPECT_TOTAL };

/* What is known of one member. */
struct compared_member {
    dgraft_node_id id; /* 0: this place is free */
    uint32_t instance;
    struct dgraft_checkpoint checkpoints[CHECKPOINTS_KEPT]; /* the newest first; `last` 0 ends them */
    dgraft_index judged[ASPECT_TOTAL];                      /* the newest checkpoint that was compared */
    dgraft_index equal_state_at;                            /* the newest with this node's digest */
    struct dgraft_checkpoint contested; /* with other results, of which it is reminded; `last` 0: none */
    bool has_restarted;                 /* since it reported that one */
};

/* A difference from trusted voters, about which no majority has said who is right. Unlike the difference, it outlasts
 * their restarts: this node's state may be the wrong one. */
struct dispute {
    dgraft_node_set with;         /* 0: no dispute */
    dgraft_index first;           /* this node's state may be wrong from this entry on */
    struct dgraft_checkpoint own; /* at which it began; `last` 0: this node knows of it only by reminders */
};

/* Tells a member that its results have differed. It forgets that when it restarts, but may keep the state that gave
 * them. A member that no longer has that state sends the reminder back, with REMINDER_IS_VOID. */
struct reminder {
    dgraft_index first; /* of the checkpoint; 0: there is no reminder */
    uint32_t flags;
};

enum reminder_flag {
    REMINDER_OF_EARLIER_PROCESS = 1, /* the member has restarted since */
    REMINDER_OF_VERDICT = 2,         /* a majority has had other results */
    REMINDER_IS_VOID = 4
};

struct comparison {
    struct compared_member own;
    struct compared_member others[DGRAFT_MEMBERS_MAX];
    dgraft_time_ns waits_since_ns[ASPECT_TOTAL]; /* for more members, before a difference is reported; 0: it does not */
    struct dgraft_difference differences[ASPECT_TOTAL];
    struct dispute disputes[ASPECT_TOTAL];
    dgraft_index compared;
    dgraft_node_set discredited; /* members that know that they have diverged */
    dgraft_node_set learners;
    dgraft_index confirmed;        /* the newest checkpoint at which a majority had this node's digest; 0: none */
    dgraft_index outvoted;         /* the same for another digest */
    dgraft_index results_outvoted; /* the same for results, since the state was last replaced */
    dgraft_index kept_through;     /* the state has the entries up to here from an earlier process; 0: none */
    dgraft_index dropped_through;  /* the checkpoints up to here were of a state that has been replaced */
    bool results_are_erratic;      /* three members have had three different results, which no single fault explains */
};

/* Adds a checkpoint, or replaces the one with the same last entry. */
void dgraft_comparison_add_own(struct comparison *comparison, const struct dgraft_checkpoint *checkpoint);
/* The same for another member. If it has restarted, all but its contested results are forgotten first; if it has
 * rebuilt its state differently, or trusts it again, its digests are. */
void dgraft_comparison_add_report(struct comparison *comparison, dgraft_node_id id, const struct dgraft_report *report);
/* Forgets this node's checkpoints, because its state was replaced. */
void dgraft_comparison_drop_own(struct comparison *comparison);
/* Forgets all nodes but these. */
void dgraft_comparison_keep_members(struct comparison *comparison, dgraft_node_set members);
/* Compares what has not been compared yet, and updates the differences and disputes. `members` includes this node. */
void dgraft_comparison_judge(struct comparison *comparison, dgraft_node_id self, dgraft_node_set members,
                             dgraft_time_ns now_ns);

/* Returns what a member is to be reminded of. */
struct reminder dgraft_comparison_reminder(const struct comparison *comparison, dgraft_node_id id);
/* Takes a reminder, or one of this node's that has come back. Returns true if it is to be sent back as void. */
bool dgraft_comparison_take_reminder(struct comparison *comparison, dgraft_node_id from, struct reminder reminder);

/* Returns the aspect of the dispute that began first, or ASPECT_TOTAL if nothing is disputed. */
enum comparison_aspect dgraft_comparison_disputed(const struct comparison *comparison);

/* Writes a sentence about a difference. */
void dgraft_comparison_describe(const struct comparison *comparison, enum comparison_aspect aspect, dgraft_node_id self,
                                char text[DGRAFT_WHY_BYTES]);
/* The same about a dispute. `absent` are the voters that do not report. */
void dgraft_comparison_describe_dispute(const struct comparison *comparison, dgraft_node_id self,
                                        dgraft_node_set absent, char text[DGRAFT_WHY_BYTES]);

#endif
