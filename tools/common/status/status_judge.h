/* Finds out what is wrong with a cluster, from two statuses of each server, taken one after the other. These are pure
 * functions, which ask no server and make no text (status_verdict.h does).
 *
 * A cluster is healthy if all members follow one leader, have applied everything that was committed at the first poll,
 * and report no fault. Then each of them will have the next write within moments. It must also be able to lose its
 * leader: the members' names can be looked up, and the other voters hear each other. The second poll distinguishes a
 * fault from normal changes, such as an entry that is not committed yet, or a member that is a few entries behind.
 *
 * The servers answer one after the other, in any order, and the cluster changes meanwhile. Within one poll, a healthy
 * follower may therefore have committed more than the leader's log has. Two rules prevent a false alarm:
 * - Logs are compared across two polls: what one server said in the first with what the other says now.
 * - Other contradictions between servers (STATUS_CONFLICT) must appear in two consecutive polls.
 * The judgement of a single poll is thus preliminary, unless status_is_stable. */
#ifndef STATUS_JUDGE_H
#define STATUS_JUDGE_H

#include "status_view.h"

#define STATUS_CAUSES_MAX 128u
#define STATUS_UNKNOWN_MS UINT64_MAX

/* A node that has had no leader for so long is not just waiting for an election. */
#define STATUS_LONG_ELECTION_MS 10000u

enum status_severity {
    STATUS_FAULT = 1,   /* lasts until somebody acts, or something slow has ended */
    STATUS_PASSING = 2, /* may end in a moment: poll again */
    STATUS_NOTE = 3,    /* no fault */
    STATUS_CONFLICT = 4 /* a fault, unless the servers' answers differ only because of the time between them */
};

/* X(kind, name in JSON, severity). `node` is the member that it is about, 0 the cluster. */
#define STATUS_CAUSES(X)                                                                                                \
    X(NOBODY, "nobody_answers", STATUS_FAULT)                                                                           \
    /* detail, other_detail: servers; other: the member of the second that should be at the first */                    \
    X(TWO_CLUSTERS, "two_clusters", STATUS_FAULT)                                                                       \
    /* detail: its address; other: the node that answers there; other_detail: a server that refused its key; \
     * nodes: by TCP, a member that hears it, so that only this client misses it */          \
    X(SILENT, "no_answer", STATUS_FAULT)                                                                                \
    X(CLAIMED, "another_node", STATUS_CONFLICT)       /* detail: where another node with its id runs */                 \
    X(CLAIMED_UNSEEN, "another_disk", STATUS_PASSING) /* detail: its address, at which the other one is not */          \
    /* detail: where it runs, NULL: unknown; other_detail: its address, where (other) another disk is */                \
    X(ELSEWHERE, "runs_elsewhere", STATUS_PASSING)                                                                      \
    /* detail: where it runs, which is the address of member `other`; other_detail: its own address */                  \
    X(EXCHANGED, "exchanged_address", STATUS_CONFLICT)                                                                  \
    X(POISONED, "takes_no_part", STATUS_FAULT)  /* detail: why; other_detail: that without the remedy */                \
    X(LAST_COPY, "last_copy", STATUS_FAULT)     /* its files are lost, and no other node is known to have its data */   \
    X(REPLACEABLE, "replaceable", STATUS_FAULT) /* its files are lost, but leader `other` has its data */               \
    X(DISK_FULL, "disk_full", STATUS_FAULT)     /* it waits for space */                                                \
    X(DISK_SHORT, "disk_short", STATUS_FAULT)   /* no space for a segment, or for a snapshot */                         \
    X(DISK_SLOW, "disk_slow", STATUS_FAULT)                                                                             \
    X(SNAPSHOT_FAILED, "snapshot_failed", STATUS_FAULT) /* detail: its server */                                        \
    X(OTHER_KEY, "other_key", STATUS_CONFLICT)          /* it cannot open what `other` seals with the key `detail` */   \
    X(RECOVERING, "recovering", STATUS_FAULT)                                                                           \
    X(DAMAGED, "damaged", STATUS_FAULT) /* amount: entries */                                                           \
    X(FOREIGN_DISK, "foreign_store", STATUS_CONFLICT)                                                                   \
    X(OTHER_CLUSTER, "stranger", STATUS_CONFLICT) /* its disk is another cluster's, says node `other` */                \
    X(REMEMBERED, "new_disk", STATUS_FAULT)       /* node `other` remembers another disk of it: it does not vote */     \
    X(SET_BACK, "set_back", STATUS_PASSING)       /* its log ends at `amount`, it had acknowledged `other` */           \
    X(AHEAD, "committed_more", STATUS_CONFLICT)   /* it has committed `amount`, the leader's log ends at `other` */     \
    X(DIFFERS, "other_data", STATUS_FAULT)        /* than `other`, at entry `amount` */                                 \
    X(UNHEARD, "leader_cannot_hear", STATUS_PASSING)                                                                    \
    X(STILL_LEADS, "still_leads", STATUS_PASSING) /* amount: its term */                                                \
    X(FOLLOWS_NOBODY, "follows_nobody", STATUS_PASSING)                                                                 \
    X(FOLLOWS_OTHER, "follows_another", STATUS_PASSING) /* other: whom */                                               \
    X(BEHIND, "behind", STATUS_PASSING)                 /* amount: entries */                                           \
    X(UNHEALTHY, "unhealthy", STATUS_PASSING)           /* by its own judgement; detail: why */                         \
    X(UNRESOLVED, "unknown_name", STATUS_CONFLICT)      /* node `other` cannot look up its address `detail` */          \
    X(CUT_APART, "voters_cut_apart",                                                                                    \
      STATUS_PASSING) /* voter `other` does not hear it, and neither leads; amount: mutual */                           \
    X(NODE_ABSENT, "node_absent", STATUS_FAULT)  /* of one node only; detail: its address, NULL: not a member */        \
    X(PEER_SILENT, "member_silent", STATUS_NOTE) /* of one node only, `other`, which does not hear it */                \
    X(NOT_COMMITTING, "nothing_committed", STATUS_PASSING)                                                              \
    /* it has received nothing yet. detail: its address, NULL: unknown; amount: not 0 if it replaces a member's disk */ \
    X(EMPTY, "holds_nothing", STATUS_FAULT)                                                                             \
    X(FEW_REMEMBER, "few_remember", STATUS_FAULT) /* no leader: too few voters know what they promised */               \
    X(FEW_VOTE, "few_vote", STATUS_FAULT)         /* no leader: too few voters take part, for whatever reason */        \
    X(FEW_ANSWER, "few_answer", STATUS_FAULT)     /* no leader: `amount` more voters must be started */                 \
    /* no leader: too many voters are not at the addresses at which the others look for them */                         \
    X(SCATTERED, "members_moved", STATUS_PASSING)                                                                       \
    /* no leader answers, but the members of the set `amount` hear node `node`, at whose address `detail` nothing \
     * answers, or (other) another disk of it */     \
    X(LEADER_HIDDEN, "leader_out_of_reach", STATUS_PASSING)                                                             \
    X(LEADER_GONE, "leader_gone", STATUS_PASSING) /* the others have still to notice */                                 \
    X(ELECTION, "election", STATUS_PASSING)                                                                             \
    X(NO_CANDIDATE, "no_candidate", STATUS_PASSING) /* no leader, and nobody campaigns */                               \
    X(FRAGILE, "no_spare_voter", STATUS_NOTE)       /* stopping one more voter stops all writes */                      \
    X(STORE_FULL, "store_full", STATUS_FAULT)  /* amount: its bound in MiB; other: MiB in use; detail: its kind */      \
    X(STORE_FILLS, "store_fills", STATUS_NOTE) /* the same */                                                           \
    X(CROWDED, "many_clients", STATUS_NOTE)    /* amount: sessions, and there can be no more */                         \
    /* detail: where it answers; other_detail: its address, at which nothing does */                                    \
    X(AWAY, "answers_elsewhere", STATUS_NOTE)                                                                           \
    X(LEADER_AWAY, "leader_elsewhere", STATUS_CONFLICT) /* the same of the leader: clients do not find it */            \
    X(PROMOTING, "promoting", STATUS_NOTE)                                                                              \
    X(JOINT, "voters_changing", STATUS_NOTE)                                                                            \
    X(NO_MEMBER, "no_member", STATUS_NOTE) /* it runs all the same */                                                   \
    /* `nodes` are the minority, or all that differ if `node` is 0; first in the entries `amount` to `other` */         \
    X(STATE_DIFFERS, "state_differs", STATUS_FAULT)                                                                     \
    X(RESULTS_DIFFER, "results_differ", STATUS_NOTE) /* the same */                                                     \
    X(LOAD_DIFFERS, "load_differs", STATUS_FAULT)    /* from the state that was saved at entry `amount` */              \
    X(TOO_OLD, "too_old", STATUS_FAULT) /* it understands version `amount`; other: the cluster's, 0: unknown */         \
    X(TIME_AHEAD, "log_time_ahead", STATUS_NOTE)             /* of its clock, by `amount` ms */                         \
    X(NOT_STORED, "state_not_stored", STATUS_FAULT)          /* its state has no room; detail: its own words */         \
    X(SNAPSHOT_WAIT, "waits_for_snapshot", STATUS_NOTE)      /* its log takes no entries until that has made room */    \
    X(WRITES_WAIT, "writes_wait_for_snapshot", STATUS_FAULT) /* the same of a leader, for long */

enum status_cause_kind {
    STATUS_CAUSE_NONE = 0,
#define STATUS_CAUSE_ENUM(kind, name, severity) STATUS_CAUSE_##kind,
    STATUS_CAUSES(STATUS_CAUSE_ENUM)
#undef STATUS_CAUSE_ENUM
};

struct status_cause {
    enum status_cause_kind kind;
    uint64_t node;
    uint64_t amount;
    uint64_t other;
    uint64_t since_ms;  /* for how long; STATUS_UNKNOWN_MS: unknown */
    const char *detail; /* points into a row or its JSON; NULL: none */
    const char *other_detail;
    dgraft_node_set nodes;
};

struct status_judgement {
    uint64_t node; /* the only node that was judged, whose answer is `best`; 0: the cluster was */
    bool healthy;
    bool passing; /* not healthy, but another poll may show that it is */
    bool led;
    bool has_majority;             /* of voters without a fault, who have all that is committed */
    bool lacks_disks;              /* without a leader: the voters that answer have too few whole directories for one */
    bool lacks_entries;            /* without a leader: the voters that answer and have no damage are no majority */
    bool is_ambiguous;             /* the servers are of two clusters, and it is unknown which one is meant */
    bool by_tcp;                   /* as in the view */
    bool refused;                  /* some server runs, but its program does not answer raftctl */
    uint64_t refusing;             /* those among them that are known as members: bit N - 1 for node N */
    const struct status_row *best; /* the leader, or the best-informed server; NULL: none answers */
    unsigned members;
    unsigned reachable;
    unsigned count;
    struct status_cause causes[STATUS_CAUSES_MAX];
};

/* Compares the servers' first answers with their present ones; both may be the same view. `out` has views of `now`. */
void status_judge(const struct status_view *first, const struct status_view *now, struct status_judgement *out);

/* The same for one node alone. It is healthy whatever the other members are, as long as it hears a leader. */
void status_judge_node(const struct status_view *first, const struct status_view *now, uint64_t node,
                       struct status_judgement *out);

/* Returns whether a cause is about a member that does not answer this client by TCP, although another one hears it. */
bool status_is_only_missed(const struct status_cause *cause);

/* Returns whether a judgement may be reported; otherwise another poll is needed. `before` is the judgement of the
 * previous poll; NULL: there was none. */
bool status_is_stable(const struct status_judgement *before, const struct status_judgement *now);

/* Returns whether the judged cluster has a promotion ahead, or a change of its members that is not committed. It may be
 * healthy, but does not tolerate the faults yet that its list of members suggests. False if one node was judged. */
bool status_members_are_changing(const struct status_judgement *judged);

/* Return the name and the severity of a kind. */
const char *status_cause_name(enum status_cause_kind kind);
enum status_severity status_cause_severity(enum status_cause_kind kind);

/* Returns whether a judgement has a cause of this kind for the node. */
bool status_has_cause(const struct status_judgement *judged, enum status_cause_kind kind, uint64_t node);

#endif
