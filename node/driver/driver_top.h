/* The driver: a core, and the modules that carry out its actions. Only the files of this folder see this struct, and
 * only they step the core. A module returns its events and failures to them. docs/architecture.md has the table of
 * modules.
 *
 *   driver.c          open and close
 *   driver_calls.c    the functions of driver.h that one module answers
 *   driver_turn.c     the order of a turn, and when the next one is due
 *   driver_receive.c  turns datagrams into events and clients' requests
 *   driver_reorder.c  keeps appends and forwarded commands that come early
 *   driver_forward.c  steps forwarded commands, and serves the layer above the node
 *   driver_jobs.c     the order of the jobs on files
 *   driver_start.c    starts the core with the contents of the storage
 *   driver_reopen.c   opens the storage again, after damage or when a full disk has free space
 *   driver_stop.c     stops a node whose disk fails or is full
 *   driver_step.c     passes one event through the core
 *   driver_actions.c  hands each action to its module
 *   driver_leave.c    closes sessions and hands over, before the node closes
 *   driver_leaders.c  hands over to the members that should lead
 *   driver_status.c   the status for people and programs
 *   driver_health.c   judges whether the node is healthy
 *   driver_stalls.c   measures for how long its disk, its followers and its commits have been hanging
 *   driver_watch.c    tells the members and the log about its health
 *   driver_standing.c decides whether it was removed, or has stopped for good
 *   driver_flight.c   the flight recorder */
#ifndef DGRAFT_NODE_DRIVER_TOP_H
#define DGRAFT_NODE_DRIVER_TOP_H

#include "early_frames.h"
#include "health_cause.h"
#include "scrubber.h"

/* How many answers the core may wait for. They are stepped after the actions that requested them. */
#define DRIVER_ANSWERS_MAX 64u

/* How often a node whose disk ran full checks whether it can continue. This reads its log, so not more often. */
#define DRIVER_RESUME_NS UINT64_C(1000000000)

/* A peer's frame that is being handled. */
struct driver_frame {
    struct log_records records;
    const struct frame_memberships *named; /* NULL: it cannot contain any */
};

/* Buffers into which driver_receive.c decodes a frame; reused for each. */
struct driver_scratch {
    struct dgraft_entry *entries;
    size_t entries_max;
    struct frame_memberships *named;
};

struct driver_reorder {
    dgraft_term term; /* this and the leader are those that the frames were kept for */
    dgraft_node_id leader;
    dgraft_node_set senders; /* those whose frames may hold memory */
    struct early_frames from[DGRAFT_NODE_ID_MAX + 1];
    dgraft_time_ns reorders_until_ns[DGRAFT_NODE_ID_MAX + 1];
};

struct driver_event_queue {
    struct dgraft_core *before;                      /* copy of the core before a step, for checking invariants */
    struct dgraft_event answers[DRIVER_ANSWERS_MAX]; /* ring: first, count */
    uint32_t answers_first;
    uint32_t answers_count;
    uint64_t steps;
};

struct driver_recorder {
    struct dgraft_flight *flight; /* NULL: no recorder */
    bool failed;                  /* it failed, and this was logged */
};

struct driver_reopening {
    bool damage_found; /* when the storage was last opened */
    uint64_t count;
    uint32_t for_nothing;          /* openings in close succession that found no damage */
    uint32_t in_a_row;             /* openings in close succession, for any reason */
    dgraft_time_ns quiet_since_ns; /* time of the first turn after the storage was opened; 0: not yet */
};

struct driver_stop {
    bool files_lost; /* poisoned, and the directory no longer holds what the state machine has applied */
    bool restart_helps;
    struct dgraft_why why;
    dgraft_time_ns poisoned_at_ns;
    dgraft_time_ns resume_at_ns; /* poisoned because the disk is full: when to check again; 0: it is not */
    uint64_t came_back;
    dgraft_time_ns look_at_ns; /* when to check whether the directory still exists */
};

struct driver_counts {
    uint64_t refused[DGRAFT_REFUSAL_TOTAL];
    struct dgraft_address refused_last;
    uint64_t frames_received;
    uint64_t frames_overheard;
};

/* How closely the node follows the leader (driver_health.c). */
struct driver_progress {
    dgraft_time_ns opened_at_ns;
    dgraft_time_ns led_at_ns;    /* when a leader was last heard, or this node led; 0: never */
    dgraft_index leader_commit;  /* as it was then */
    dgraft_time_ns led_since_ns; /* since when without a long pause */
    dgraft_index goal;           /* the commit index at goal_at_ns */
    dgraft_time_ns goal_at_ns;
    bool idle; /* the goal was applied already when it was set */
    bool caught_up;
    bool reported_removed; /* by another node, since a leader was last heard */
};

/* A follower, as its leader last saw it (driver_stalls.c). */
struct follower_stall {
    dgraft_index match;
    uint64_t snapshot_offset;
    uint64_t round;
    dgraft_time_ns stalled_ns; /* for how long it has stored nothing, although it lacks entries */
    dgraft_time_ns unheard_ns; /* for how long it has answered no new round */
};

struct driver_stalls {
    dgraft_term term; /* this and the next three are as of the last look */
    dgraft_index commit;
    dgraft_index last;
    dgraft_node_set watched; /* the members, if this node led */
    dgraft_node_set stalled;
    dgraft_node_set unheard;
    dgraft_time_ns uncommitted_ns;
    struct follower_stall of[DGRAFT_NODE_ID_MAX + 1];
};

struct driver_watch {
    dgraft_time_ns looked_at_ns;
    enum health_cause cause; /* at that time */
    dgraft_time_ns lasted_ns;
    enum health_cause logged;
};

/* The recent handovers to a member, whether they succeeded or not. */
struct handover_attempts {
    uint32_t count;
    dgraft_time_ns newest_ns;
};

struct driver_leaders {
    struct dgraft_leaders list;
    struct handover_attempts attempts[DGRAFT_MEMBERS_MAX]; /* by rank */
    dgraft_node_id leader; /* the last one known, its term, and when that was first seen */
    dgraft_term term;
    dgraft_time_ns since_ns;
    dgraft_index due;      /* a member that keeps up has this entry */
    dgraft_index next_due; /* the commit index at marked_at_ns */
    dgraft_time_ns marked_at_ns;
};

enum leaving_stage { LEAVING_NOT = 0, LEAVING_SESSIONS, LEAVING_OFFERS, LEAVING_LEADERSHIP, LEAVING_DONE };

struct driver_leaving {
    atomic_bool asked; /* the next two fields are set */
    void (*left)(void *context, dgraft_node_id successor);
    void *context;
    enum leaving_stage stage;
    dgraft_time_ns until_ns; /* when the stage is given up */
    bool transferred;        /* it has begun a transfer to any voter */
    bool preferred;          /* it has begun one to a member of `leaders` */
};

struct dgraft_driver {
    struct dgraft_core *core;
    struct dgraft_actions *actions;
    struct driver_event_queue events;
    struct driver_recorder recorder;
    struct driver_scratch scratch;
    struct driver_reorder reorder;
    struct driver_reopening reopening;
    struct driver_stop stop;
    struct driver_counts counts;
    struct driver_progress progress;
    dgraft_index joined_by; /* see dgraft_driver_note_joined; 0: unknown */
    struct driver_stalls stalls;
    struct driver_watch watch;
    struct driver_leaving leaving;
    struct driver_leaders leaders;

    /* The modules, from the bottom up. */
    struct base base;
    struct jobs jobs;
    struct log log;
    struct peers peers;
    struct sender sender;
    struct requests requests;
    struct forwarder forwarder;
    struct applier applier;
    struct compactor compactor;
    struct quarantine quarantine;
    struct snapshotter snapshotter;
    struct scrubber scrubber;
};

/* Returns whether no other thread uses the storage for a write or a job. */
static inline bool dgraft_driver_files_idle(const struct dgraft_driver *driver)
{
    return dgraft_log_write_state(&driver->log) == WRITE_IDLE && dgraft_jobs_idle(&driver->jobs);
}

/* driver_leave.c: continues what dgraft_driver_leave has begun. */
void dgraft_driver_continue_leaving(struct dgraft_driver *driver);

/* driver_leaders.c */

/* Once a turn: offers to take over, or hands over. */
void dgraft_driver_prefer_leaders(struct dgraft_driver *driver);
/* In the stage LEAVING_OFFERS: begins a transfer to the best member that offers. Returns whether it still waits. */
bool dgraft_driver_awaits_offers(struct dgraft_driver *driver);
/* Fills in `leaders` and `stands_in` of a status that has its core. */
void dgraft_driver_report_leaders(const struct dgraft_driver *driver, struct dgraft_driver_status *status);

/* driver_turn.c: phases of a turn that closing needs, too. */
void dgraft_driver_complete_write(struct dgraft_driver *driver);
void dgraft_driver_begin_write(struct dgraft_driver *driver);
void dgraft_driver_apply(struct dgraft_driver *driver);

/* driver_jobs.c */

/* Early in a turn: takes the result of a job that is done, and does what had to wait for that. */
void dgraft_driver_complete_job(struct dgraft_driver *driver);
/* Late in a turn: begins or continues a snapshot if that is due, and plans the next job. */
void dgraft_driver_begin_job(struct dgraft_driver *driver);

/* driver_forward.c */

/* Takes new commands, and sends or appends those whose turn has come, as far as *budget lasts, in bytes. */
void dgraft_driver_forward(struct dgraft_driver *driver, size_t *budget);
/* Handles a FORWARD or FORWARD_ACK. */
void dgraft_driver_take_forward(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                const struct dgraft_datagram *datagram);
/* Adds a FORWARD to those of this turn. One that is early makes the leader report the gap. */
void dgraft_driver_gather_forward(struct dgraft_driver *driver, const struct dgraft_frame *frame);
/* Appends the commands that members have forwarded in this turn, and answers them. */
void dgraft_driver_append_forwarded(struct dgraft_driver *driver);
/* Lets the layer above the node call the program. */
void dgraft_driver_serve_caller(struct dgraft_driver *driver);

/* driver_receive.c */

void dgraft_driver_receive(struct dgraft_driver *driver);
/* Reserves memory for a step, and adds to an append the memberships in its records. */
enum dgraft_refusal dgraft_driver_prepare_message(struct dgraft_driver *driver, struct dgraft_frame *frame);
/* Steps the message that was prepared last. Its records are in `buffer`. */
void dgraft_driver_step_message(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                struct dgraft_buffer *buffer);

/* driver_reorder.c */

/* Keeps an admitted APPEND or FORWARD, or steps it and those that have waited for it. `datagram` begins with it. */
void dgraft_driver_take_in_order(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                 const struct dgraft_datagram *datagram);
/* Once a turn, after receiving: reports the gaps that have stayed open. */
void dgraft_driver_report_gaps(struct dgraft_driver *driver);
dgraft_time_ns dgraft_driver_gaps_due_at(const struct dgraft_driver *driver);
void dgraft_driver_drop_early(struct dgraft_driver *driver, dgraft_node_set senders);

/* driver_start.c */

/* Starts the core with the contents of the storage. */
enum dgraft_status dgraft_driver_start(struct dgraft_driver *driver, struct dgraft_why *why);

/* driver_reopen.c */

/* Handles an entry that is damaged. */
void dgraft_driver_damaged(struct dgraft_driver *driver, const struct dgraft_why *why);
/* Opens the storage again if that is needed and nothing is under way. */
void dgraft_driver_reopen(struct dgraft_driver *driver);
/* Resumes after the disk was full, if it has free space again. */
void dgraft_driver_resume(struct dgraft_driver *driver);

/* driver_stop.c */

/* Tells the core when the disk becomes short of space or the state wrong, and when that ends. */
void dgraft_driver_watch_fitness(struct dgraft_driver *driver);
/* Stops taking part, because the disk failed, or because of another error after which this node's messages cannot be
 * trusted. It lasts until the node is started again; or, if only space is lacking, until there is some. */
void dgraft_driver_poison(struct dgraft_driver *driver, const struct dgraft_why *why);
/* The same, if the directory no longer holds what the state machine has applied. The remedy of `why` is replaced. */
void dgraft_driver_lose_files(struct dgraft_driver *driver, const struct dgraft_why *why);

/* driver_step.c */

/* Steps one event, and everything that follows from it at once. */
void dgraft_driver_step(struct dgraft_driver *driver, struct dgraft_event *event);
/* The same, for an event from a peer's frame. */
void dgraft_driver_step_frame(struct dgraft_driver *driver, struct dgraft_event *event,
                              const struct driver_frame *frame);

/* driver_actions.c */

/* Carries out the core's actions after a step. */
void dgraft_driver_carry_out(struct dgraft_driver *driver, const struct driver_frame *frame);

/* driver_health.c */

/* Notes what a peer's message says about the leader. */
void dgraft_driver_note_message(struct dgraft_driver *driver, const struct dgraft_message *message);
/* Returns whether the state machine has applied an entry of the current term. */
bool dgraft_driver_applied_this_term(const struct dgraft_driver *driver);
/* Once a turn, after receiving and applying. */
void dgraft_driver_note_progress(struct dgraft_driver *driver);
/* Adds the judgement to a status that is otherwise complete. */
void dgraft_driver_judge_health(const struct dgraft_driver *driver, struct dgraft_driver_status *status);

/* driver_stalls.c */

/* Returns after how long a write counts as hanging. */
dgraft_time_ns dgraft_driver_hang_ns(const struct dgraft_driver *driver);
dgraft_time_ns dgraft_driver_disk_wait_ns(const struct dgraft_driver *driver, dgraft_time_ns now_ns);
/* Compares the followers and the commit index with those of the last call. */
void dgraft_driver_watch_stalls(struct dgraft_driver *driver, const struct dgraft_core_status *core,
                                dgraft_time_ns passed_ns);
/* Returns whether this node leads, has committed nothing for too long, and has no majority without these members. */
bool dgraft_driver_commits_stall(const struct dgraft_driver *driver, dgraft_node_set unfit);

/* driver_watch.c */

/* Once a turn, before what was sent is flushed. */
void dgraft_driver_watch_health(struct dgraft_driver *driver);
/* Returns when a turn is needed for that; UINT64_MAX: never. */
dgraft_time_ns dgraft_driver_watch_at(const struct dgraft_driver *driver);

/* driver_standing.c */

bool dgraft_driver_is_removed(const struct dgraft_driver *driver);
/* Handles an ABOUT, in which a leader may say that this node is no member. */
void dgraft_driver_take_about(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                              const struct dgraft_address *source);

/* driver_flight.c */

enum dgraft_status dgraft_driver_flight_open(struct dgraft_driver *driver, struct dgraft_why *why);
/* Once a turn: sets the time of day, and checks whether the recorder has failed. */
void dgraft_driver_flight_turn(struct dgraft_driver *driver);

#endif
