/* The replicated state: hands committed entries to the state machine, and keeps the session table and the bookmark.
 *
 * Invariants: applied <= apply_limit <= offered <= the core's commit index, and `apply_limit` lags only while an entry
 * is awaited. Unless the state is lost or being rebuilt, the core has the same applied index, the log continues from
 * there, and the applied members are those of that index. */
#ifndef DGRAFT_NODE_APPLIER_H
#define DGRAFT_NODE_APPLIER_H

#include "comparison.h"
#include "node/directory/marker_files.h"
#include "node/driver/forward/forwarder.h"
#include "node/driver/jobs/jobs.h"
#include "node/state/feed_ring.h"
#include "node/state/snapshot_loader.h"

/* The most commands that the state machine gets at once. A larger batch would spread the cost of a call further, but
 * its first command would wait longer for its answer, and the arrays in struct applier would grow. */
#define APPLY_BATCH_MAX 256u

/* How fast the state machine applies (applier_backpressure.c). */
struct apply_backpressure {
    dgraft_index from;         /* applied when the watch began */
    dgraft_index to;           /* committed at that time */
    dgraft_time_ns at_ns;      /* that time */
    dgraft_time_ns cost_ns;    /* of an entry in the watch before; 0: the machine kept up */
    dgraft_index limit;        /* while it lags, later entries are taken only if they are committed */
    dgraft_index step_from;    /* the next limit counts from here */
    dgraft_index step_applied; /* applied when the limit was set */
    dgraft_time_ns step_at_ns; /* the earliest time for the next limit */
    dgraft_time_ns log_at_ns;
};

#define APPLY_WARN_EVERY_NS (10 * NS_PER_S) /* between two lines about a slow program */

/* The state machine's call under way, as seen by the turns beside it. */
struct apply_watchdog {
    dgraft_time_ns since_ns;         /* time of the first of these turns; 0: there was none */
    atomic_bool progressed;          /* `snapshot` has written bytes since the last of these turns */
    dgraft_time_ns progress_at_ns;   /* when that was last seen; at first since_ns */
    dgraft_time_ns ask_at_ns;        /* when to ask the voters again to lead; 0: they were not asked */
    dgraft_time_ns refuses_until_ns; /* until then this node does not take over from a leader */
    dgraft_time_ns waited_ns;        /* for the program's thread, as last seen (struct dgraft_machine_dispatch) */
    dgraft_time_ns warn_at_ns;       /* the earliest time for the next line about a late loop */
};

/* What this node compares with the other members (applier_checkpoints.c). */
struct apply_checkpoints {
    dgraft_index after;             /* the current period has the entries after this one */
    uint64_t period_end_ns;         /* an entry with this log time, or a later one, begins the next */
    uint64_t results;               /* checksum of the period's answers */
    dgraft_time_ns digest_every_ns; /* the shortest period that is worth a digest */
    dgraft_time_ns digest_from_ns;  /* the earliest time for the next one */
    dgraft_index idle_at;           /* `applied` has had this value since idle_since_ns */
    dgraft_time_ns idle_since_ns;
    bool unreported; /* there is a new checkpoint */
    dgraft_time_ns report_at_ns;
    dgraft_time_ns judge_at_ns;
    struct saved_digest loaded; /* of the snapshot that was just loaded, until it is checked */
    dgraft_index load_differs;
    dgraft_index diverged_from; /* `wrong_from` in the status */
    dgraft_index disputed_from; /* a disputed state may be wrong from here on; 0: not disputed */
    struct dgraft_difference logged[ASPECT_TOTAL];
    struct comparison comparison;
};

enum rebuild_stage {
    REBUILD_NONE = 0,
    REBUILD_REPORTED, /* the state machine has lost its state during a batch */
    REBUILD_WAITS,    /* `applied` and the sessions are forgotten; the next attempt begins at at_ns */
    REBUILD_REPLAYS   /* the state was replaced, and has not reached `until` yet */
};

/* The way back from a state that the program has reported as lost (applier_rebuild.c). */
struct apply_rebuild {
    enum rebuild_stage stage;
    dgraft_index until;
    uint32_t version; /* the highest of any state that was lost */
    dgraft_time_ns at_ns;
    dgraft_time_ns backoff_ns; /* before the attempt after the next */
    dgraft_time_ns ended_ns;
    dgraft_index checked_to; /* for the next attempt, the log was read up to here, */
    dgraft_index check_end;  /* and must be up to here; 0: that has not begun */
    struct dgraft_why why;
};

/* A batch that the state machine could not store (applier_unstored.c). */
struct unstored_batch {
    dgraft_index taken_to; /* the sessions and the members include the entries up to here; 0: there is no such batch */
    dgraft_time_ns at_ns;  /* when to apply again; 0: applying goes on */
    dgraft_time_ns backoff_ns; /* the last wait for that */
    dgraft_node_id leader;     /* which was last asked whether this node may stop storing, */
    dgraft_time_ns since_ns;   /* from this time on */
    dgraft_time_ns ask_at_ns;
    bool logged;
    struct dgraft_why why;
};

/* The replacements of a state that the program stores (quarantine_markers.c). */
struct apply_stored {
    bool owes_empty_marker;
    dgraft_index handed_to; /* the highest bookmark that the program may have stored */
    struct rebuilt_state rebuilt;
    uint32_t stamps;  /* drawn since the start */
    bool unconfirmed; /* that replacement has not been confirmed, so a start would repeat it */
};

/* What a call of a durable state machine costs, however few commands it has. */
struct apply_cost {
    dgraft_time_ns fixed_ns;
    dgraft_time_ns slow_ns; /* how long the last call took, if the batch was halved for that; otherwise 0 */
};

/* The copy of the session table on the disk, with which the next start begins. */
struct apply_cache {
    dgraft_index index;                   /* of the newest one */
    struct dgraft_snapshot_writer writer; /* its bytes, for the job */
};

/* What the process before this one has left, if it closed cleanly (event_cache.h). */
struct apply_inherited {
    dgraft_index applied;           /* by that process; 0: unknown */
    struct dgraft_feed_ring events; /* until they join the program's ring; `through` 0: none */
};

struct applier {
    struct base *base;
    struct log *log;
    struct peers *peers;
    struct sender *sender;
    struct requests *requests;
    struct forwarder *forwarder;
    dgraft_index applied;
    _Atomic dgraft_index machine_at; /* what the state machine has applied, for threads that ask outside of a turn */
    struct sessions sessions;        /* after entry `applied` */
    bool state_lost;          /* the state machine says so, or freed state for a snapshot that was not installed */
    dgraft_index offered;     /* the core wants entries applied up to here */
    dgraft_index apply_limit; /* the same, but not beyond the bookmark while an entry is awaited */
    dgraft_index awaited;     /* `last` of struct dgraft_machine_ahead, until it is offered or replaced; 0: none */
    bool yielded;             /* applying was postponed in the last turn, because of a write */
    uint64_t arrived;         /* entries from a leader since the last applying */
    apply_hook *hook;         /* NULL: none */
    void *hook_context;
    uint32_t batch_max;              /* how many commands the state machine gets at once, depending on its speed */
    bool read_no_command;            /* the last read from the segments gave the state machine nothing to do */
    bool in_sessions;                /* the batch has a command of a session */
    bool keeps_slot;                 /* see dgraft_applier_keep_slot */
    bool in_snapshot_call;           /* `snapshot` or `restore` runs, and another thread runs brief turns */
    dgraft_time_ns snapshot_call_ns; /* the metrics have its time up to here; 0: none is timed */
    dgraft_time_ns warn_at_ns;
    dgraft_time_ns events_warn_at_ns;
    bool doubts_events; /* the state has diverged since the ring of events was last emptied */
    struct dgraft_applied *batch;
    struct dgraft_remembered *remembered; /* where it writes the answers to remember */
    struct driver_command **awaiting;     /* for each command of a session: the one submitted here; NULL: none */
    struct bytes scratch;
    uint64_t disk_id;                /* the disk id when the directory was made, for bookmarks */
    struct dgraft_bookmark bookmark; /* the newest one of a machine that is durable by itself; otherwise all zero */
    dgraft_index loaded_from;        /* the last entry of the snapshot that the machine was last given; 0: none */
    struct dgraft_position
        may_have_applied;       /* the machine may have applied up to here before the start; index 0: it has not */
    dgraft_time_ns retry_at_ns; /* nothing is applied before then, after a failed read; UINT64_MAX: a failed load */
    struct apply_backpressure backpressure;
    struct apply_watchdog watchdog;
    struct apply_rebuild rebuild;
    struct unstored_batch unstored_batch;
    struct apply_stored stored;
    struct apply_cost cost;
    struct apply_cache cache;
    struct apply_inherited inherited;
    struct apply_checkpoints checkpoints;
};

/* Why applying has ended. */
enum apply_result {
    APPLY_OK = 1,  /* nothing is left, the turn's share is used up, or it tries again by itself */
    APPLY_DAMAGED, /* an entry is damaged */
    APPLY_FATAL    /* this node must stop */
};

/* applier.c */

/* Returns false if there is no memory. It must be closed in any case. */
bool dgraft_applier_open(struct applier *applier, struct forwarder *forwarder);
/* Forgets what was to be applied, before the storage is opened again. */
void dgraft_applier_reset(struct applier *applier);
void dgraft_applier_close(struct applier *applier);
void dgraft_applier_take_apply(struct applier *applier, const struct dgraft_action_apply *apply);
/* If the stored state has commands after `keep`, where the log ends, makes the program preserve that state, and begins
 * a rebuild (struct dgraft_machine_ahead). */
enum dgraft_status dgraft_applier_note_log_end(struct applier *applier, dgraft_index keep, struct dgraft_why *why);
/* The same before the entries after `keep` are removed from the log. A failure is fatal. */
void dgraft_applier_note_truncation(struct applier *applier, dgraft_index keep);
/* Notes that entries have arrived from a leader. */
void dgraft_applier_note_arrived(struct applier *applier, uint32_t count);
/* Makes applying pause before an entry that may take the last place in the session table, or ends that. */
void dgraft_applier_keep_slot(struct applier *applier);
void dgraft_applier_release_slot(struct applier *applier);
/* Uses a loaded snapshot: the state machine's state, the sessions (owned from then on) and the members. Returns DONE;
 * or MACHINE or MACHINE_MEMORY if the state machine fails. */
enum loader_step dgraft_applier_restore(struct applier *applier, struct snapshot_loader *loader);
/* As dgraft_applier_restore, while another thread runs brief turns. The core has installed the snapshot in an earlier
 * step, and dgraft_applier_await_restore was called then. After a failure nothing more is applied. A state
 * that is lost is rebuilt later, which counts as DONE. */
enum loader_step dgraft_applier_restore_unlocked(struct applier *applier, struct snapshot_loader *loader);
/* Prepares for the entries that follow a snapshot, which may be appended and committed before it is restored. */
void dgraft_applier_await_restore(struct applier *applier, const struct snapshot_loader *loader);
/* Lets another thread run brief turns during a call of `snapshot` or `restore`, if there are threads.
 * dgraft_applier_resume must follow the end. */
void dgraft_applier_begin_snapshot_call(struct applier *applier);
void dgraft_applier_end_snapshot_call(struct applier *applier);
/* Follows dgraft_base_end_apply: sends the answers and makes the calls that waited for the state machine. If a brief
 * turn has run meanwhile, it requests a whole one. */
void dgraft_applier_resume(struct applier *applier);
/* Notes that the state machine has lost its state. Nothing is applied until dgraft_applier_clear. */
void dgraft_applier_lose_state(struct applier *applier);
/* Returns the state machine and the node's own part of the state to what they are before the first entry. */
void dgraft_applier_clear(struct applier *applier);
/* The node's two parts of that: the position and the sessions; and the members and the version. */
void dgraft_applier_rewind(struct applier *applier);
void dgraft_applier_forget_cluster(struct applier *applier);
/* Call it after a new list of members was applied. Records the `known` nodes that are not in it as removed. */
void dgraft_applier_note_removed(struct applier *applier, dgraft_node_set known);
dgraft_time_ns dgraft_applier_wake_at(const struct applier *applier);
const char *dgraft_applier_check(const struct applier *applier, const struct dgraft_core_status *core);

/* applier_entries.c */

/* Returns whether applying should wait for the next turn, because a write is more urgent. */
bool dgraft_applier_yields(struct applier *applier);
/* Applies committed entries, and answers their proposals. `saving` is the state machine's handle of a snapshot that it
 * is writing; NULL: none. Unless the result is OK, `why` has the cause. */
enum apply_result dgraft_applier_run(struct applier *applier, void *saving, struct dgraft_why *why);

/* applier_batch.c */

void dgraft_applier_set_hook(struct applier *applier, apply_hook *hook, void *context);
/* Makes a state machine that is durable by itself store its position, if entries without a command have followed its
 * last batch. Returns false if it cannot store that now; `unstored_batch.why` then has the cause. */
bool dgraft_applier_save_bookmark(struct applier *applier, struct dgraft_position position);

/* applier_events.c */

/* These two enclose dgraft_applier_run. */
void dgraft_applier_begin_events(struct applier *applier);
void dgraft_applier_end_events(struct applier *applier);
/* Omits the events of the batch's commands that the state may have had before the start. */
void dgraft_applier_omit_repeated(struct applier *applier, size_t commands);
/* Call it before the ring is read. */
void dgraft_applier_check_events(struct applier *applier);
/* Take the file of events after a start, and write it at a clean close. */
void dgraft_applier_load_events(struct applier *applier);
void dgraft_applier_save_events(struct applier *applier);

/* applier_unstored.c */

/* Returns whether a batch was rolled back, and not stored since. The state is intact, but behind the sessions. */
static inline bool dgraft_applier_has_unstored_batch(const struct applier *applier)
{
    return applier->unstored_batch.taken_to > applier->applied;
}

/* Notes that the entries up to `last` were taken, and are to be applied again later. */
void dgraft_applier_keep_unstored_batch(struct applier *applier, dgraft_index last);
/* Ends the pause when it is over, and forgets the batch once its entries are applied or the state was replaced. */
void dgraft_applier_watch_unstored_batch(struct applier *applier);
/* Call it for each APPEND and SNAPSHOT_CHUNK of a leader. Returns whether their contents are to be dropped. */
bool dgraft_applier_pauses_storing(struct applier *applier, dgraft_node_id leader);

/* applier_rebuild.c */

static inline bool dgraft_applier_rebuilds(const struct applier *applier)
{
    return applier->rebuild.stage != REBUILD_NONE;
}

/* Asks the state machine whether it has lost its state, and returns `state_lost`. It may be called within a batch. */
bool dgraft_applier_notice_loss(struct applier *applier);
/* Returns the version of the cluster's commands, which does not fall during a rebuild. */
uint32_t dgraft_applier_known_version(const struct applier *applier);
/* Outside of a batch: forgets what was applied to a lost state, and ends a rebuild that has caught up. */
void dgraft_applier_watch_loss(struct applier *applier);
/* Notes that the state was replaced by one at `applied`, or that an attempt at that has failed. */
void dgraft_applier_note_replaced(struct applier *applier);
void dgraft_applier_note_not_replaced(struct applier *applier, const char *cause);
/* Treats the state as lost, although the state machine does not say so. */
void dgraft_applier_report_loss(struct applier *applier, const char *cause);
/* Reads a further part of the log after `after`. Returns true when all of it is known to be intact. */
bool dgraft_applier_check_log(struct applier *applier, dgraft_index after);
/* Replaces a lost state by that before the first entry. */
void dgraft_applier_rebuild_empty(struct applier *applier);
/* Makes no further attempt at a rebuild, and names this remedy. A leader's snapshot may still replace the state. */
void dgraft_applier_await_operator(struct applier *applier, const char *remedy);

/* applier_bookmark.c */

/* Returns whether the state machine has already applied an entry, according to its bookmark. */
bool dgraft_applier_has_applied(const struct applier *applier, dgraft_index index);
/* Returns whether the state machine is ahead of the node, which must still read sessions and members from the log. */
bool dgraft_applier_machine_ahead(const struct applier *applier);
/* The same, or the machine's bookmark may be older than its state, so that it is applying commands a second time. */
bool dgraft_applier_may_be_ahead(const struct applier *applier);
/* Makes the state machine store a bookmark, because it has the state of a snapshot that ends here. */
void dgraft_applier_give_bookmark(struct applier *applier, struct dgraft_position position, uint64_t log_time_ns);
struct dgraft_bookmark dgraft_applier_bookmark_at(const struct applier *applier, struct dgraft_position position,
                                                  uint64_t log_time_ns);
/* Returns false if the bookmark names another entry at this position. */
bool dgraft_applier_bookmark_fits(const struct applier *applier, struct dgraft_position position, uint64_t log_time_ns);
/* Reports that. Returns FOREIGN. */
enum dgraft_status dgraft_applier_bookmark_differs(const struct applier *applier, struct dgraft_why *why);
/* At a start: takes what the directory says about earlier states. */
void dgraft_applier_recall_rebuilt(struct applier *applier, struct rebuilt_state rebuilt);
/* Notes that the program has another state, whose bookmarks must differ from all that it was given. */
void dgraft_applier_stamp_state(struct applier *applier);
/* At a start: ignores the bookmark. The program may have stored any up to `last`. */
void dgraft_applier_invalidate_bookmark(struct applier *applier, dgraft_index last);
/* Writes empty.mark just before the first command. Until then, a program without `is_empty` could bring data. */
void dgraft_applier_defer_empty_marker(struct applier *applier);
/* Notes that the next start need not replace the state. */
void dgraft_applier_confirm_state(struct applier *applier);
/* Logs why a stored state is about to be replaced by the snapshot that ends with `index`; 0: by an empty one. */
void dgraft_applier_log_replacement(const struct applier *applier, dgraft_index index);
/* Takes what bookmarks need to know of the storage, each time it was opened. */
void dgraft_applier_load_identity(struct applier *applier, const struct dgraft_found *found);
/* Checks the bookmark against the storage's contents. */
enum dgraft_status dgraft_applier_check_bookmark(struct applier *applier, const struct dgraft_found *found,
                                                 struct dgraft_why *why);

/* applier_cache.c */

/* Plans a job that renews the cache of the sessions, if that is due. Returns whether it has. */
bool dgraft_applier_plan_cache(struct applier *applier, struct jobs *jobs);
/* During a start, after the stored snapshot: advances to the cache, if that fits the log and the bookmark. */
void dgraft_applier_load_cache(struct applier *applier);

/* applier_checkpoints.c */

/* Returns whether the checkpoint before an entry whose log time ends the current period is worth a call of its own. */
bool dgraft_applier_period_ends_batch(const struct applier *applier, uint64_t log_time_ns);
/* Ends the current period with the entry `last`, and takes a checkpoint if that entry is applied. */
void dgraft_applier_end_period(struct applier *applier, dgraft_index last, uint64_t log_time_ns);
/* Leaves the results up to this entry out of the comparison, because this node has not computed that of the entry. */
void dgraft_applier_omit_results(struct applier *applier, dgraft_index index);
/* Begins again after the state and the sessions were replaced. */
void dgraft_applier_restart_checkpoints(struct applier *applier);
/* Checks the digest of a state that was just loaded. It must be called before further entries are applied. */
void dgraft_applier_check_loaded(struct applier *applier);
/* Marks the state as diverged from `first` on, until a majority confirms it at `last` or later. */
void dgraft_applier_mark_diverged(struct applier *applier, dgraft_index first, dgraft_index last);
/* Returns the first entry from which the state has diverged or is disputed; 0: it is neither. */
dgraft_index dgraft_applier_distrusts_from(const struct applier *applier);
/* Returns whether the state has diverged, and no digest can confirm it, because other results have shown the fault. */
bool dgraft_applier_needs_rebuild(const struct applier *applier);
/* Returns the digest for a snapshot of the current state, if there is one. */
struct saved_digest dgraft_applier_digest_to_save(struct applier *applier);
/* Returns whether there is such a digest, without computing it. */
bool dgraft_applier_saves_digest(const struct applier *applier);
/* A chore: reports and judges checkpoints if that is due. */
void dgraft_applier_compare(struct applier *applier);
dgraft_time_ns dgraft_applier_compare_at(const struct applier *applier);
/* Takes a member's REPORT. */
void dgraft_applier_take_report(struct applier *applier, const struct dgraft_frame *frame);
/* Is called when another member's new process is first heard. */
void dgraft_applier_note_process(struct applier *applier, dgraft_node_id id, uint32_t instance);
/* Takes the value of a CONSENT frame of the kind CHECKPOINT: a request for a report, or a reminder. */
void dgraft_applier_take_checkpoint_notice(struct applier *applier, dgraft_node_id from, uint64_t value);
/* Fills in a struct that is all zero. */
void dgraft_applier_report_comparison(const struct applier *applier, struct dgraft_comparison *out);

/* applier_backpressure.c */

/* Call it after a snapshot was loaded. That ends a backlog, but does not show that the machine has become quick. */
void dgraft_applier_restart_watch(struct applier *applier);
/* Returns how many of an append's entries this node takes; the others are as good as lost. */
uint32_t dgraft_applier_entries_to_take(struct applier *applier, const struct dgraft_append *append);

/* applier_watchdog.c */

/* Call it in each turn beside a call of the state machine. Returns a TRANSFER if another node should lead. */
bool dgraft_applier_watchdog_event(struct applier *applier, struct dgraft_event *event);
void dgraft_applier_machine_returned(struct applier *applier);
/* Adds the time of the `snapshot` or `restore` under way to the metrics, up to this reading of the machine's clock. */
void dgraft_applier_time_snapshot_call(struct applier *applier, dgraft_time_ns until_ns);
/* Returns whether requests wait for the machine's `snapshot`, and that is writing bytes. The reader of a backup must
 * then be told, or it would take this node for stalled. */
bool dgraft_applier_save_advances(const struct applier *applier);
/* Returns since when the call under way has run, or has waited for the program's thread; 0: only just. */
dgraft_time_ns dgraft_applier_called_at_ns(const struct applier *applier);
/* Notes that the call under way is not stuck. Any thread. */
void dgraft_applier_note_progress(struct applier *applier);
/* Returns whether this node should not take over from a leader that asks it to, because its machine is slow. */
bool dgraft_applier_refuses_to_lead(const struct applier *applier);

#endif
