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

/* X(kind, name in JSON, severity, function that describes it). A comment is about the row below it. It names fields of
 * struct status_cause, and "it" is the member `node`. */
#define STATUS_CAUSES(X)                                                                                               \
    /* `count` servers were asked; `server`, if set, answers for another cluster */                                    \
    X(NOBODY, "nobody_answers", STATUS_FAULT, describe_nobody)                                                         \
    /* `server` is not in the cluster of `best`, whose member `node` (`peer`, if ambiguous) should be there */         \
    X(TWO_CLUSTERS, "two_clusters", STATUS_FAULT, describe_two_clusters)                                               \
    /* `peer`, if set, answers at its `address`; by TCP, `nodes` hear it, so that only this client misses it */        \
    X(SILENT, "no_answer", STATUS_FAULT, describe_silent)                                                              \
    /* another node with its id runs at `server` */                                                                    \
    X(CLAIMED, "another_node", STATUS_CONFLICT, describe_claimed)                                                      \
    /* another node with its id runs somewhere, but not at its `address` */                                            \
    X(CLAIMED_UNSEEN, "another_disk", STATUS_PASSING, describe_claimed_unseen)                                         \
    /* it runs at `server` (NULL: unknown), and not at its `address` */                                                \
    X(ELSEWHERE, "runs_elsewhere", STATUS_PASSING, describe_elsewhere)                                                 \
    /* it runs at `server`, which is the address of `peer`, and not at its own `address` */                            \
    X(EXCHANGED, "exchanged_address", STATUS_CONFLICT, describe_exchanged)                                             \
    /* `message` and `fault` say why */                                                                                \
    X(HALTED, "takes_no_part", STATUS_FAULT, describe_halted)                                                          \
    /* its files are lost, and no other node is known to have its data */                                              \
    X(LAST_COPY, "last_copy", STATUS_FAULT, describe_last_copy)                                                        \
    /* its files are lost, but leader `peer` has its data */                                                           \
    X(REPLACEABLE, "replaceable", STATUS_FAULT, describe_replaceable)                                                  \
    /* it waits for space */                                                                                           \
    X(DISK_FULL, "disk_full", STATUS_FAULT, describe_disk_full)                                                        \
    /* it has no space for a segment, or for a snapshot */                                                             \
    X(DISK_SHORT, "disk_short", STATUS_FAULT, describe_disk_short)                                                     \
    X(DISK_SLOW, "disk_slow", STATUS_FAULT, describe_disk_slow)                                                        \
    /* it answers at `server` */                                                                                       \
    X(SNAPSHOT_FAILED, "snapshot_failed", STATUS_FAULT, describe_snapshot_failed)                                      \
    /* it cannot open what `peer` seals with `key` */                                                                  \
    X(OTHER_KEY, "other_key", STATUS_CONFLICT, describe_other_key)                                                     \
    X(RECOVERING, "recovering", STATUS_FAULT, describe_recovering)                                                     \
    /* it lacks `count` entries */                                                                                     \
    X(DAMAGED, "damaged", STATUS_FAULT, describe_damaged)                                                              \
    X(FOREIGN_DISK, "foreign_store", STATUS_CONFLICT, describe_foreign_disk)                                           \
    /* `peer` says that its disk is another cluster's */                                                               \
    X(OTHER_CLUSTER, "stranger", STATUS_CONFLICT, describe_other_cluster)                                              \
    /* `peer` remembers another disk of it, so it does not vote */                                                     \
    X(REMEMBERED, "new_disk", STATUS_FAULT, describe_remembered)                                                       \
    /* its log ends at `index`, and it had acknowledged `other_index` */                                               \
    X(SET_BACK, "set_back", STATUS_PASSING, describe_set_back)                                                         \
    /* it has committed `index`, and the leader's log ends at `other_index` */                                         \
    X(AHEAD, "committed_more", STATUS_CONFLICT, describe_ahead)                                                        \
    /* its data differs from that of `peer` at `index` */                                                              \
    X(DIFFERS, "other_data", STATUS_FAULT, describe_differs)                                                           \
    X(UNHEARD, "leader_cannot_hear", STATUS_PASSING, describe_unheard)                                                 \
    /* it leads `term` */                                                                                              \
    X(STILL_LEADS, "still_leads", STATUS_PASSING, describe_still_leads)                                                \
    X(FOLLOWS_NOBODY, "follows_nobody", STATUS_PASSING, describe_follows_nobody)                                       \
    /* it follows `peer` */                                                                                            \
    X(FOLLOWS_OTHER, "follows_another", STATUS_PASSING, describe_follows_other)                                        \
    /* it has `count` entries to apply */                                                                              \
    X(BEHIND, "behind", STATUS_PASSING, describe_behind)                                                               \
    /* it says so itself, in `message` */                                                                              \
    X(UNHEALTHY, "unhealthy", STATUS_PASSING, describe_unhealthy)                                                      \
    /* `peer` cannot look up its `address` */                                                                          \
    X(UNRESOLVED, "unknown_name", STATUS_CONFLICT, describe_unresolved)                                                \
    /* voter `peer` does not hear it, and neither leads */                                                             \
    X(CUT_APART, "voters_cut_apart", STATUS_PASSING, describe_cut_apart)                                               \
    /* it is judged alone, and is silent at its `address` (NULL: not a member); `nodes` as for SILENT */               \
    X(NODE_ABSENT, "node_absent", STATUS_FAULT, describe_node_absent)                                                  \
    /* `peer` is judged alone, and does not hear it */                                                                 \
    X(PEER_SILENT, "member_silent", STATUS_NOTE, describe_peer_silent)                                                 \
    /* `message`, if set, is the leader's explanation */                                                               \
    X(NOT_COMMITTING, "nothing_committed", STATUS_PASSING, describe_not_committing)                                    \
    /* it has received nothing yet; the members can reach it at `server` (NULL: unknown) */                            \
    X(EMPTY, "holds_nothing", STATUS_FAULT, describe_empty)                                                            \
    /* no leader: too few voters know what they promised */                                                            \
    X(FEW_REMEMBER, "few_remember", STATUS_FAULT, describe_few_remember)                                               \
    /* no leader: too few voters take part, for whatever reason */                                                     \
    X(FEW_VOTE, "few_vote", STATUS_FAULT, describe_few_vote)                                                           \
    /* no leader: `count` of `silent_count` voters must be started */                                                  \
    X(FEW_ANSWER, "few_answer", STATUS_FAULT, describe_few_answer)                                                     \
    /* no leader: too many voters are not at the addresses at which the others look for them */                        \
    X(SCATTERED, "members_moved", STATUS_PASSING, describe_scattered)                                                  \
    /* it leads and `followers` hear it, but it does not answer at its `address` */                                    \
    X(LEADER_HIDDEN, "leader_out_of_reach", STATUS_PASSING, describe_leader_hidden)                                    \
    /* it led, and the others have still to notice that it has stopped */                                              \
    X(LEADER_GONE, "leader_gone", STATUS_PASSING, describe_leader_gone)                                                \
    X(ELECTION, "election", STATUS_PASSING, describe_election)                                                         \
    /* no leader, and nobody campaigns */                                                                              \
    X(NO_CANDIDATE, "no_candidate", STATUS_PASSING, describe_no_candidate)                                             \
    /* stopping one more voter stops all writes */                                                                     \
    X(FRAGILE, "no_spare_voter", STATUS_NOTE, describe_fragile)                                                        \
    /* both: its store takes `used_mib` of `limit_mib` */                                                              \
    X(STORE_FULL, "store_full", STATUS_FAULT, describe_store_full)                                                     \
    X(STORE_FILLS, "store_fills", STATUS_NOTE, describe_store_fills)                                                   \
    /* there are `count` sessions, and there can be no more */                                                         \
    X(CROWDED, "many_clients", STATUS_NOTE, describe_crowded)                                                          \
    /* it answers at `server`, and nothing does at its `address` */                                                    \
    X(AWAY, "answers_elsewhere", STATUS_NOTE, describe_away)                                                           \
    /* the same of the leader: clients do not find it */                                                               \
    X(LEADER_AWAY, "leader_elsewhere", STATUS_CONFLICT, describe_leader_away)                                          \
    X(PROMOTING, "promoting", STATUS_NOTE, describe_promoting)                                                         \
    X(JOINT, "voters_changing", STATUS_NOTE, describe_joint)                                                           \
    /* it runs all the same */                                                                                         \
    X(NO_MEMBER, "no_member", STATUS_NOTE, describe_no_member)                                                         \
    /* both: `nodes` are the minority, or all that differ if `node` is 0; first in `index` to `other_index` */         \
    X(STATE_DIFFERS, "state_differs", STATUS_FAULT, describe_state_differs)                                            \
    X(RESULTS_DIFFER, "results_differ", STATUS_NOTE, describe_results_differ)                                          \
    /* the state that it loaded is not the one that was saved at `index` */                                            \
    X(LOAD_DIFFERS, "load_differs", STATUS_FAULT, describe_load_differs)                                               \
    /* it understands `version`, and needs `cluster_version` */                                                        \
    X(TOO_OLD, "too_old", STATUS_FAULT, describe_too_old)                                                              \
    /* it runs dgraft `release` (NULL: unknown), which is before STATUS_OLDEST_RELEASE */                              \
    X(UNSUPPORTED, "unsupported_release", STATUS_NOTE, describe_unsupported)                                           \
    /* the log's time is `ahead_ms` ahead of its clock */                                                              \
    X(TIME_AHEAD, "log_time_ahead", STATUS_NOTE, describe_time_ahead)                                                  \
    /* its clock is `ahead_ms` ahead of the majority's, or `behind_ms` behind it */                                    \
    X(CLOCK_DIFFERS, "clock_differs", STATUS_NOTE, describe_clock_differs)                                             \
    /* it leads with leases, and has none, because `nodes` have not promised it */                                     \
    X(LEASE_UNUSED, "lease_unused", STATUS_NOTE, describe_lease_unused)                                                \
    /* it leads, and its program keeps asking for the same due command */                                              \
    X(TIMER_STUCK, "timer_stuck", STATUS_NOTE, describe_timer_stuck)                                                   \
    /* its state has no room, as its `message` says */                                                                 \
    X(NOT_STORED, "state_not_stored", STATUS_FAULT, describe_not_stored)                                               \
    /* its log takes no entries until a snapshot has made room; `message`, if set, says what hinders that */           \
    X(SNAPSHOT_WAIT, "waits_for_snapshot", STATUS_NOTE, describe_snapshot_wait)                                        \
    /* the same of a leader, for long */                                                                               \
    X(WRITES_WAIT, "writes_wait_for_snapshot", STATUS_FAULT, describe_writes_wait)

enum status_cause_kind {
    STATUS_CAUSE_NONE = 0,
#define STATUS_CAUSE_ENUM(kind, name, severity, describe) STATUS_CAUSE_##kind,
    STATUS_CAUSES(STATUS_CAUSE_ENUM)
#undef STATUS_CAUSE_ENUM
};

/* Each kind uses a few of the fields. They are not a union, because the checks fill some in before they choose the
 * kind. Strings point into a row or its JSON; NULL: none. */
struct status_cause {
    enum status_cause_kind kind;
    uint64_t node;     /* the member that the cause is about; 0: the cluster */
    uint64_t since_ms; /* for how long; STATUS_UNKNOWN_MS: unknown */

    uint64_t peer; /* another node; 0: none */
    dgraft_node_set nodes;
    dgraft_node_set followers;

    uint64_t index;
    uint64_t other_index;
    uint64_t term;
    uint64_t count;
    uint64_t silent_count; /* of the causes that have `must_start` */
    uint64_t used_mib;
    uint64_t limit_mib;
    uint64_t version;
    uint64_t cluster_version; /* 0: unknown */
    uint64_t ahead_ms;
    uint64_t behind_ms;

    const char *address; /* from the list of members */
    const char *server;  /* an address at which this client got an answer */
    const char *key;     /* as the status names it */
    const char *release; /* of dgraft, as the status names it */
    const char *message; /* what is wrong, usually in the node's own words */
    const char *fault;   /* `message` without its remedy */

    unsigned voter_groups; /* SILENT: a bit for each group of voters that lacks it (status_check.h) */
    bool must_start;       /* SILENT: it is among the voters that FEW_ANSWER asks for */
    bool is_first_start;   /* FEW_ANSWER: the cluster is new, and waits for all its initial members */
    bool has_other_key;    /* SILENT: a server has refused its key */
    bool own_files_fill;   /* DISK_FULL, DISK_SHORT, SNAPSHOT_FAILED: there are hardly any other files to remove */
    bool has_other_disk;   /* ELSEWHERE, LEADER_HIDDEN: a node with another disk answers at `address` */
    bool is_catching_up;   /* BEHIND: it has applied entries since the first poll */
    bool is_too_slow;      /* BEHIND: the leader has restarted its transfer twice */
    bool is_mutual;        /* CUT_APART: it does not hear `peer` either */
    bool is_replacement;   /* EMPTY: it replaces a member's disk */
    bool is_volume;        /* STORE_FULL, STORE_FILLS: the limit is that of a volume, and not of memory */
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
    dgraft_node_set ignored;       /* as in the view */
    const struct status_row *best; /* the leader, or the best-informed server; NULL: none answers */
    unsigned members;
    unsigned reachable;
    unsigned count;
    struct status_cause causes[STATUS_CAUSES_MAX];
    bool is_for_json; /* set by the caller: the texts will be encoded as JSON, so file names are not escaped */
};

/* Compares the servers' first answers with their present ones; both may be the same view. `out` has views of `now`. */
void status_judge(const struct status_view *first, const struct status_view *now, struct status_judgement *out);

/* Judges one node alone, by its own report. It is healthy whatever the other members are, as long as it hears a
 * leader. */
void status_judge_node(const struct status_view *now, uint64_t node, struct status_judgement *out);

/* Returns whether a cause is about a member that does not answer this client by TCP, although another one hears it. */
bool status_is_only_missed(const struct status_cause *cause);

/* Returns whether a judgement may be reported; otherwise another poll is needed. `before` is the judgement of the
 * previous poll; NULL: there was none. */
bool status_is_stable(const struct status_judgement *before, const struct status_judgement *now);

/* Returns whether the judged cluster has a promotion ahead, or a change of its members that is not committed. It may be
 * healthy, but does not tolerate the faults yet that its list of members suggests. False if one node was judged.
 * The promotion of an ignored learner does not count. */
bool status_members_are_changing(const struct status_judgement *judged);

/* Return the name and the severity of a kind. */
const char *status_cause_name(enum status_cause_kind kind);
enum status_severity status_cause_severity(enum status_cause_kind kind);

/* Returns whether a judgement has a cause of this kind for the node. */
bool status_has_cause(const struct status_judgement *judged, enum status_cause_kind kind, uint64_t node);

#endif
