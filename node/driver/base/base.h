/* What all modules of the driver share: options, identity, time, logging, calls of the program, and the node's health.
 * It is the lowest module. It has the core only to read it: the top files alone step it.
 *
 * Invariants: `commit` and `leads` agree with the core. */
#ifndef DGRAFT_NODE_BASE_H
#define DGRAFT_NODE_BASE_H

#include "node/directory/marker_files.h"
#include "node/driver/private/driver_private.h"
#include "node/metrics/metrics_record.h"
#include "node/state/machine_stream.h"
#include "wire/posix/time_units.h"

#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>

struct deferred_call;
struct queued_line;

/* Lines that wait for the program's `log`. */
struct base_lines {
    struct queued_line *first;
    struct queued_line *last;
    size_t bytes;
    uint64_t dropped;
};

struct base_callbacks {
    atomic_uintptr_t thread;     /* the thread in whose turn callbacks are made; 0: none */
    bool machine_runs;           /* the state machine is being called, and the turn is not locked */
    bool published;              /* nothing unusual has happened since `publish_status` was called */
    _Atomic dgraft_index commit; /* as of the last answer, for other threads */
    struct deferred_call *first; /* calls that wait until it has returned */
    struct deferred_call *last;
    uint32_t requests;    /* number of clients' requests among them */
    size_t request_bytes; /* of their payloads */
    struct driver_threads threads;
    struct driver_upper_layer upper_layer; /* all NULL: none */
};

/* Entries that cannot be read because of an I/O error, not because they are damaged. */
struct health_unread {
    dgraft_time_ns since_ns;
    dgraft_time_ns newest_ns;
};

struct health_damage {
    bool noticed;     /* an entry could not be read: the core must be told */
    bool saves_first; /* before that, a snapshot should be made that includes the damaged entries */
    bool reported;    /* the core was told: nothing more is read before the storage is opened again */
    bool fatal;       /* the damage cannot be repaired: this node must stop taking part */
    struct dgraft_why why;
    struct health_unread unread;
};

struct health {
    _Atomic dgraft_time_ns turn_began_ns; /* of the newest turn, for threads that find it still under way */
    atomic_bool turn_waits_for_disk;      /* a turn is waiting for the disk, and not for the program */
    atomic_bool distrusts_state;          /* it has diverged, or is disputed: no answer may come from it */
    bool halted;                          /* this node acknowledges nothing more */
    bool reported_full;                   /* what the core was last told about the disk's space */
    bool reluctant;                       /* what it was last told about leading */
    bool reopen_wanted;                   /* the core has asked for the storage to be opened again */
    bool save_failed;                     /* the newest attempt to make a snapshot, but not one for a backup */
    bool save_lacked_memory;              /* or threads: the newest attempt that has failed, also one for a backup */
    struct health_damage damage;
};

struct base {
    struct dgraft_driver_options options; /* with defaults */
    char path[PATH_MAX];                  /* the directory, for marker files: see dgraft_marker_path */
    struct dgraft_driver *driver;         /* only to be passed to the program's callbacks */
    const struct dgraft_core *core;
    struct dgraft_identity identity;
    uint32_t generation;
    dgraft_time_ns opened_at_ns;
    dgraft_time_ns now_ns;
    uint64_t wall_ns;
    dgraft_time_ns gap_ns;          /* the newest gap of half an election timeout or more between two turns, */
    dgraft_time_ns gap_ended_at_ns; /* and its end */
    uint64_t turns;
    uint64_t changes; /* calls of dgraft_base_note_change */
    dgraft_time_ns changed_at_ns;
    uint64_t last_id;    /* of the requests that the core was given */
    dgraft_index commit; /* from the core's notices */
    dgraft_term term;    /* the same; 0 until it has changed */
    bool leads;
    bool turn_requested; /* the next turn is due at once */
    bool closing;
    enum initial_state initial_state; /* see snapshotter_initial_state.c */
    struct base_callbacks calls;
    struct base_lines lines;
    struct health health;
    struct metrics metrics; /* every module records here */
};

/* base.c */

/* Copies the options, and fills in their defaults. */
void dgraft_base_open(struct base *base, const struct dgraft_driver_options *options, dgraft_time_ns now_ns,
                      struct dgraft_driver *driver);
void dgraft_base_set_core(struct base *base, const struct dgraft_core *core);
/* Returns whether the driver is still being opened: it has had no turn yet. */
static inline bool dgraft_base_is_starting(const struct base *base)
{
    return base->turns == 0;
}

/* Returns the term of the newest committed entry; 0 if the core no longer knows it. */
dgraft_term dgraft_base_commit_term(const struct base *base);
/* Takes the identity that the storage has, each time it was opened. */
void dgraft_base_load_identity(struct base *base, const struct dgraft_found *found);
/* Replaces the identity that is kept ready for a disk that has forgotten its promises, because it was used. */
void dgraft_base_draw_successor(struct base *base);
/* Forgets what depended on the storage before it is opened again. */
void dgraft_base_reset(struct base *base);
void dgraft_base_begin_closing(struct base *base);
void dgraft_base_set_time(struct base *base, dgraft_time_ns now_ns, uint64_t wall_ns);
/* Enclose a turn in which this thread makes callbacks. */
void dgraft_base_begin_turn(struct base *base);
void dgraft_base_end_turn(struct base *base);
/* Follows the role and the commit index. */
void dgraft_base_take_notice(struct base *base, const struct dgraft_action_notice *notice);
void dgraft_base_set_commit(struct base *base, dgraft_index commit);
const char *dgraft_base_check(const struct base *base, const struct dgraft_core_status *core);
void dgraft_base_log(struct base *base, enum dgraft_log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void dgraft_base_vlog(struct base *base, enum dgraft_log_level level, const char *format, va_list arguments)
    __attribute__((format(printf, 3, 0)));
/* Writes the two frames that go with every ABOUT, REPORT and message about votes: this node's time of day, and its
 * commit index. Returns their size. */
#define BASE_NEWS_BYTES_MAX (2 * DGRAFT_FRAME_HEAD_MAX)
size_t dgraft_base_encode_news(const struct base *base, dgraft_node_set to, uint8_t *frames);
/* Returns the size of the log's segments. */
static inline uint64_t dgraft_base_segment_bytes(const struct base *base)
{
    return base->options.storage.segment_bytes != 0 ? base->options.storage.segment_bytes : UINT64_C(8) << 20;
}
/* Returns the current time, to measure how long something takes; 0: there is no clock. */
dgraft_time_ns dgraft_base_clock_ns(const struct base *base);
/* The same, but it stands still while a call waits for the program's thread. A smaller batch would wait just as long,
 * and the program's functions are not to blame. */
static inline dgraft_time_ns dgraft_base_machine_clock_ns(const struct base *base)
{
    return dgraft_base_clock_ns(base) - dgraft_machine_waited_ns(&base->options.machine);
}

/* Counts the time since a reading of the second clock as spent in a function of the program. */
void dgraft_base_time_callback(struct base *base, enum callback_kind kind, dgraft_time_ns began_ns);
/* Returns the size of the memory chunks that hold records: smaller for a node with a small cache. */
size_t dgraft_base_chunk_bytes(const struct base *base);
/* Returns the header for a frame of this node, without type and term. */
struct dgraft_frame_header dgraft_base_frame_header(const struct base *base, dgraft_node_set to);

/* Makes the next turn due at once, with its chores. */
static inline void dgraft_base_request_turn(struct base *base)
{
    base->turn_requested = true;
}

/* Returns a new id for a request to the core. */
static inline uint64_t dgraft_base_next_id(struct base *base)
{
    return ++base->last_id;
}

/* base_callbacks.c: calls the program's functions, at once or after its state machine has returned. */
void dgraft_base_call_answered(struct base *base, const struct dgraft_proposal *proposal,
                               const struct dgraft_proposal_answer *reply);
void dgraft_base_call_released(struct base *base, void (*released)(void *context), void *context);
void dgraft_base_call_ready(struct base *base, const struct dgraft_read *read, enum dgraft_status status,
                            dgraft_node_id leader);
void dgraft_base_call_ended(struct base *base, const struct dgraft_transfer *transfer, enum dgraft_outcome how,
                            dgraft_node_id leader);
void dgraft_base_call_changed(struct base *base, const struct dgraft_change *change,
                              const struct dgraft_change_answer *reply);
void dgraft_base_call_notice(struct base *base, const struct dgraft_action_notice *notice);
void dgraft_base_call_request(struct base *base, const struct dgraft_request *request);
void dgraft_base_set_threads(struct base *base, const struct driver_threads *threads);
void dgraft_base_set_upper_layer(struct base *base, const struct driver_upper_layer *caller);
/* Lets another thread run brief turns while the state machine applies commands. Returns false if there is no such
 * thread; otherwise dgraft_base_end_apply must follow. */
bool dgraft_base_begin_apply(struct base *base);
void dgraft_base_end_apply(struct base *base);
/* Makes all further calls at once, because the process is about to end. */
void dgraft_base_stop_deferring(struct base *base);
/* Makes the calls that waited. */
void dgraft_base_run_deferred(struct base *base);

/* Notes that more has happened than commands, reads and heartbeats. The chores follow, and the next answer is preceded
 * by a new status. */
static inline void dgraft_base_note_change(struct base *base)
{
    base->calls.published = false;
    base->changes++;
    base->changed_at_ns = base->now_ns;
}

/* Renews the copy of the status that other threads read during a turn. */
static inline void dgraft_base_publish_status(struct base *base)
{
    base->calls.published = true;
    if (base->calls.threads.publish_status != NULL) {
        base->calls.threads.publish_status(base->calls.threads.context);
    }
}

/* Makes sure that a thread which learns of an answer finds no status from before it. After routine work,
 * dgraft_driver_status_catch_up suffices. */
static inline void dgraft_base_before_answer(struct base *base)
{
    atomic_store_explicit(&base->calls.commit, base->commit, memory_order_release);
    if (!base->calls.published) {
        dgraft_base_publish_status(base);
    }
}

/* Returns whether the calling thread is in a callback within a turn, and may therefore use the driver's state. While
 * the state machine applies commands it may not, because another thread may run brief turns. */
static inline bool dgraft_base_in_callback(const struct base *base)
{
    return atomic_load_explicit(&base->calls.thread, memory_order_relaxed) == (uintptr_t)pthread_self() &&
           !base->calls.machine_runs;
}

/* base_lines.c */

/* Queues a line, or logs it at once if the driver has no threads. There must be a sink. */
void dgraft_base_call_log(struct base *base, enum dgraft_log_level level, const char *text);
/* Logs the queued lines. Returns whether another thread could run brief turns meanwhile. */
bool dgraft_base_write_lines(struct base *base);
/* Frees the lines that wait, without logging them. */
void dgraft_base_drop_lines(struct base *base);

static inline bool dgraft_base_has_lines(const struct base *base)
{
    return base->lines.first != NULL || base->lines.dropped != 0;
}

/* base_health.c. A module that finds a fault reports it here. The top files act on it with the next chores. */

/* Reports stored data that is damaged. */
void dgraft_health_notice_damage(struct base *base, const struct dgraft_why *why);
/* Reports a fault after which this node must stop taking part. */
void dgraft_health_notice_fatal(struct base *base, const struct dgraft_why *why);
/* Handles entries from `first` on that cannot be read at the moment, for another reason than damage. They are read
 * again later. If that fails for long, and not for a shortage, this node stops taking part. */
void dgraft_health_notice_unreadable(struct base *base, dgraft_index first, enum dgraft_status status,
                                     const struct dgraft_why *why);
/* Takes the report of damage. Returns false if nothing is left to do about it. */
bool dgraft_health_take_damage(struct base *base);
/* Puts the damage off until a snapshot is made. Returns false if it is put off already. */
bool dgraft_health_await_snapshot(struct base *base, const struct dgraft_why *why);
void dgraft_health_snapshot_made(struct base *base);

static inline void dgraft_health_note_save(struct base *base, bool succeeded)
{
    base->health.save_failed = !succeeded;
}

/* Notes why a snapshot has failed, also one for a backup. */
static inline void dgraft_health_note_save_error(struct base *base, enum dgraft_status status)
{
    base->health.save_lacked_memory = status == DGRAFT_STATUS_NO_MEMORY;
}

/* Returns the event that tells the core about damage. Nothing more is read until the storage is opened again. */
struct dgraft_event dgraft_health_damage_event(struct base *base, const struct dgraft_why *why);
/* Returns the event that tells the core that the disk has become short of space, or no longer is. */
struct dgraft_event dgraft_health_disk_event(struct base *base);
/* Returns the event that makes the core reluctant to lead, or ends that. */
struct dgraft_event dgraft_health_reluctance_event(struct base *base);
void dgraft_health_want_reopen(struct base *base);
void dgraft_health_begin_reopen(struct base *base);
void dgraft_health_stop(struct base *base);
void dgraft_health_resume(struct base *base);
void dgraft_health_reset(struct base *base);

#endif
