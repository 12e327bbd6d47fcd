/* The node's health and participation: whether it can do its part, whether it is still a member, and why it has stopped.
 * The modules below report their faults to `base`, or show them in their fields. This one reads all that, adds what only
 * time can tell, and comes to one judgement. It steps nothing: driver_health.c passes its events to the core.
 *
 * Invariants: only a node that has stopped waits to resume. */
#ifndef DGRAFT_NODE_HEALTH_TRACKER_H
#define DGRAFT_NODE_HEALTH_TRACKER_H

#include "node/driver/quarantine/quarantine.h"
#include "node/driver/snapshot/bound_rule.h"
#include "node/metrics/health_cause.h"

/* How often a node whose disk ran full checks whether it can continue. This reads its log, so not more often. */
#define DRIVER_RESUME_NS NS_PER_S

/* Why the node has stopped taking part. */
struct health_tracker_stop {
    bool files_lost; /* halted, and the directory no longer holds what the state machine has applied */
    bool restart_helps;
    struct dgraft_why why;
    dgraft_time_ns halted_at_ns;
    dgraft_time_ns resume_at_ns;  /* halted because the disk is full: when to check again; 0: it is not */
    uint64_t came_back;           /* how often it has resumed */
    dgraft_time_ns next_check_ns; /* when to check whether the directory still exists */
};

/* How long the node has been able to hear a leader since its start. */
struct health_tracker_listening {
    dgraft_time_ns first_turn_at_ns; /* 0: there was none */
    dgraft_time_ns last_turn_at_ns;
    dgraft_time_ns lasted_ns;
};

/* How closely the node follows the leader. */
struct health_tracker_progress {
    dgraft_time_ns led_at_ns;    /* when a leader was last heard, or this node led; 0: never */
    dgraft_index leader_commit;  /* as it was then */
    dgraft_time_ns led_since_ns; /* since when without a long pause */
    dgraft_index goal;           /* the commit index at goal_at_ns */
    dgraft_time_ns goal_at_ns;
    bool idle; /* the goal was applied already when it was set */
    bool caught_up;
    bool reported_removed; /* by another node, since a leader was last heard */
};

/* A follower, as its leader last saw it. */
struct follower_stall {
    dgraft_index match;
    uint64_t snapshot_offset;
    uint64_t farthest_offset; /* this and the next count since it last stored entries or a whole snapshot */
    uint32_t restarts;        /* of a snapshot's transfer */
    uint64_t completed;       /* large messages that have reached it */
    uint64_t unstored;        /* those of them that came after it last stored something */
    uint64_t round;
    dgraft_time_ns stalled_ns; /* for how long it has stored nothing, although it lacks entries */
    dgraft_time_ns unheard_ns; /* for how long it has answered no new round */
};

struct health_tracker_stalls {
    dgraft_term term; /* this and the next three are as of the last look */
    dgraft_index commit;
    dgraft_index last;
    dgraft_node_set watched; /* the members, if this node led */
    dgraft_node_set stalled;
    dgraft_node_set unheard;
    dgraft_time_ns uncommitted_ns;
    struct follower_stall of[DGRAFT_NODE_ID_MAX + 1];
};

struct health_tracker_watch {
    dgraft_time_ns looked_at_ns;
    enum health_cause cause; /* at that time */
    dgraft_time_ns lasted_ns;
    enum health_cause logged;
};

struct health_tracker_room {
    enum dgraft_consent_kind kind; /* at the last look; 0: there was none */
    dgraft_index commit;
    dgraft_time_ns looked_at_ns;
    dgraft_time_ns told_at_ns;
    bool is_at_bound;         /* the notice of a state on a disk keeps the room for the next snapshot */
    bool snapshot_lacks_room; /* the next one would not fit; only the status shows that */
    bool own_files_fill;      /* as in the status */
    dgraft_time_ns measure_at_ns;
};

/* The snapshots for which logs wait, as of the last look. */
struct health_tracker_snapshot {
    bool advances;                 /* this node's own does */
    bool hangs;                    /* its draft has stood still for the write-stall time */
    dgraft_time_ns advanced_at_ns; /* as `snapshot_advanced_at_ns` in the status */
};

/* The last write of the log that was slow (health_tracker_slow_disk.c). */
struct health_tracker_slow_disk {
    dgraft_time_ns write_ns;         /* how long it took */
    dgraft_time_ns refuses_until_ns; /* until then this node does not take over from a leader */
    dgraft_time_ns leader_unfit_ns;  /* for how long the leader has been saying that it cannot store */
    dgraft_time_ns asked_after_ns;   /* the present write's age when this leader last asked others to take over */
};

/* The metrics at the start of the present interval (health_tracker_slowness.c). */
struct health_tracker_slowness {
    dgraft_time_ns began_ns; /* 0: none has begun */
    dgraft_time_ns quiet_until_ns;
    uint64_t syncs;
    uint64_t sync_ns;
    uint64_t callbacks_ns[CALLBACK_KINDS];
};

struct health_tracker {
    struct base *base;
    const struct jobs *jobs;
    struct log *log;
    struct peers *peers;
    const struct sender *sender;
    const struct applier *applier;
    const struct quarantine *quarantine;
    struct health_tracker_listening listening;
    struct health_tracker_progress progress;
    struct health_tracker_stalls stalls;
    struct health_tracker_watch watch;
    struct health_tracker_stop stop;
    struct health_tracker_room room;
    struct health_tracker_snapshot snapshot;
    struct health_tracker_slow_disk slow_disk;
    struct health_tracker_slowness slowness;
    dgraft_index joined_by; /* see dgraft_driver_note_joined; 0: unknown */
};

/* health_tracker_room.c */

void dgraft_health_tracker_watch_room(struct health_tracker *health_tracker);
/* The same for a state in memory, after the log's bound was set. */
void dgraft_health_tracker_watch_bound(struct health_tracker *health_tracker);
void dgraft_health_tracker_send_room_notices(struct health_tracker *health_tracker);
/* `status` has its members, and those that are silent. */
bool dgraft_health_tracker_majority_lacks_room(const struct health_tracker *health_tracker,
                                               const struct dgraft_driver_status *status);

/* health_tracker_snapshot.c */

/* Call it with each look at the node's health. */
void dgraft_health_tracker_watch_snapshot(struct health_tracker *health_tracker, struct snapshot_pace pace);
/* Notes whether a member says that its snapshot advances. */
void dgraft_health_tracker_take_consent(struct health_tracker *health_tracker, dgraft_node_id from,
                                        const struct dgraft_consent *consent);

/* health_tracker_slow_disk.c */

/* Notes a write of the log that has just ended. */
void dgraft_health_tracker_note_write(struct health_tracker *health_tracker, dgraft_time_ns planned_ns);
/* Returns an event if this node leads, and should ask the others to take over because its write hangs. */
bool dgraft_health_tracker_hand_over_event(struct health_tracker *health_tracker, struct dgraft_event *event);
void dgraft_health_tracker_watch_leader(struct health_tracker *health_tracker,
                                        const struct dgraft_driver_status *status, dgraft_time_ns passed_ns);
/* Returns whether this node's disk or program has lately been so slow that it must not take over from a leader. */
bool dgraft_health_tracker_refuses_to_lead(const struct health_tracker *health_tracker);

/* health_tracker_slowness.c */

void dgraft_health_tracker_log_slowness(struct health_tracker *health_tracker);

/* health_tracker_watch.c */

void dgraft_health_tracker_open(struct health_tracker *health_tracker, const struct quarantine *quarantine);
/* Returns the time since the last look at the node's health if the next one is due, and otherwise 0. */
dgraft_time_ns dgraft_health_tracker_begin_check(struct health_tracker *health_tracker);
/* Follows it, with a status that was taken after it: tells the members and the log. */
void dgraft_health_tracker_end_check(struct health_tracker *health_tracker, const struct dgraft_driver_status *status,
                                     dgraft_time_ns passed_ns);
/* Returns when a turn is needed for a look; UINT64_MAX: never. */
dgraft_time_ns dgraft_health_tracker_wake_at(const struct health_tracker *health_tracker);
const char *dgraft_health_tracker_check(const struct health_tracker *health_tracker);

/* health_tracker_judge.c */

/* Notes what a peer's message says about the leader. */
void dgraft_health_tracker_note_message(struct health_tracker *health_tracker, const struct dgraft_message *message);
/* A chore, also of a brief turn. */
void dgraft_health_tracker_note_progress(struct health_tracker *health_tracker);
/* Returns whether the state machine has applied an entry of the current term. */
bool dgraft_health_tracker_applied_this_term(const struct health_tracker *health_tracker);
/* Adds the judgement to a status that is otherwise complete. */
void dgraft_health_tracker_judge_health(const struct health_tracker *health_tracker,
                                        struct dgraft_driver_status *status);
/* Returns whether this node leads, or has heard a leader lately. */
bool dgraft_health_tracker_hears_leader(const struct health_tracker *health_tracker);
/* As the functions of driver_private.h. */
bool dgraft_health_tracker_listens_for_leader(const struct health_tracker *health_tracker);
bool dgraft_health_tracker_misses_leader(const struct health_tracker *health_tracker);
bool dgraft_health_tracker_judge_turns(const struct health_tracker *health_tracker, struct dgraft_driver_status *status,
                                       dgraft_time_ns due_at_ns);
void dgraft_health_tracker_status_age(const struct health_tracker *health_tracker, struct dgraft_driver_status *status,
                                      dgraft_time_ns now_ns);

/* health_tracker_stalls.c */

/* Returns after how long a write counts as hanging. */
dgraft_time_ns dgraft_health_tracker_hang_ns(const struct health_tracker *health_tracker);
dgraft_time_ns dgraft_health_tracker_disk_wait_ns(const struct health_tracker *health_tracker, dgraft_time_ns now_ns);
/* Compares the followers and the commit index with those of the last call. */
void dgraft_health_tracker_watch_stalls(struct health_tracker *health_tracker, const struct dgraft_core_status *core,
                                        dgraft_time_ns passed_ns);
/* At a leader: returns false if a follower has reported that it cannot store entries, or has not answered or stored
 * any for an election timeout, or not yet in this term. */
bool dgraft_health_tracker_follower_stores(const struct health_tracker *health_tracker, dgraft_node_id id);
/* Returns whether this node leads, has committed nothing for too long, and has no majority without these members. */
bool dgraft_health_tracker_commits_stall(const struct health_tracker *health_tracker, dgraft_node_set unfit);
/* Returns whether this node leads, and a majority keeps up without this member and others that want to stop storing. */
bool dgraft_health_tracker_commits_without(const struct health_tracker *health_tracker, dgraft_node_id id);

/* health_tracker_participation.c */

bool dgraft_health_tracker_is_removed(const struct health_tracker *health_tracker);
/* Follows a peer's ABOUT, in which a leader may say that this node is no member. */
void dgraft_health_tracker_note_about(struct health_tracker *health_tracker, dgraft_node_id from);
/* As the functions of driver_private.h. */
dgraft_node_set dgraft_health_tracker_removed(const struct health_tracker *health_tracker);
dgraft_index dgraft_health_tracker_removal_of(const struct health_tracker *health_tracker, dgraft_node_id id,
                                              uint64_t disk_id);
void dgraft_health_tracker_note_removal(struct health_tracker *health_tracker, dgraft_index index);
void dgraft_health_tracker_note_joined(struct health_tracker *health_tracker, dgraft_index index);
enum driver_participation dgraft_health_tracker_participation(const struct health_tracker *health_tracker);

/* health_tracker_stop.c */

/* Looks now and then whether the directory was deleted. Returns true and the cause if it was. */
bool dgraft_health_tracker_finds_deletion(struct health_tracker *health_tracker, struct dgraft_why *why);
/* Return an event if the disk has become short of space, or the state diverged, lost or not stored; and when that
 * ends. */
bool dgraft_health_tracker_disk_event(struct health_tracker *health_tracker, struct dgraft_event *event);
bool dgraft_health_tracker_reluctance_event(struct health_tracker *health_tracker, struct dgraft_event *event);
/* As dgraft_driver_halt and dgraft_driver_lose_files. They return whether the node took part until now: then the core
 * must be told. */
bool dgraft_health_tracker_halt(struct health_tracker *health_tracker, const struct dgraft_why *why);
bool dgraft_health_tracker_lose_files(struct health_tracker *health_tracker, const struct dgraft_why *why);
/* Returns whether a node whose disk ran full has space again. No other thread may be using the storage. */
bool dgraft_health_tracker_may_resume(struct health_tracker *health_tracker);
/* Called when the core was started again with the storage's contents, or that has failed. */
void dgraft_health_tracker_note_restart(struct health_tracker *health_tracker);
/* Takes the result of an attempt to resume. Returns false if it has failed for another reason than lack of space. */
bool dgraft_health_tracker_end_resume(struct health_tracker *health_tracker, enum dgraft_status status,
                                      const struct dgraft_why *why);

#endif
