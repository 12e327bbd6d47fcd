/* The flight recorder writes every event of a core, with a chained hash of the resulting actions, to a ring of bounded
 * size in a file. The replay rebuilds the exact state from such a file and stops at the first difference.
 *
 * A driver has a recorder if its options say so. A program with its own loop around a core calls, for every step,
 *
 *     dgraft_flight_event(flight, core, &event);
 *     status = dgraft_step(core, &event, actions);
 *     dgraft_flight_actions(flight, core, status, actions);
 *
 * and from another thread, several times a second, dgraft_flight_write. Recording never fails a step, and never blocks
 * unless `write_through` is set: if the recorder's memory is full, events are lost, and the record says how many.
 * docs/flight-format.md describes the format. */
#ifndef DGRAFT_FLIGHT_H
#define DGRAFT_FLIGHT_H

#include <dgraft/core.h>
#include <dgraft/fs.h>
#include <dgraft/inspect.h>
#include <dgraft/storage.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_flight; /* opaque: a recorder */

struct dgraft_flight_options {
    struct dgraft_fs *fs; /* retained until close */
    /* The path of the file. The file is created, or continued if it is this node's record already. */
    const char *path;
    uint64_t bytes; /* the largest size of the file; 0: 8 MiB */
    /* The cluster's number. With the node id in the core's configuration, it identifies the record's owner. */
    uint64_t cluster;
    uint64_t wall_clock_ns; /* the time of day, for people; 0: unknown */
    bool write_through;     /* write every event to the file before its step is made: slow, for simulators */
};

/* Opens a record for a core that was just made with `config`, before its START. Events of earlier starts stay in the
 * file until the ring overwrites them. A record of another size or version, or with a damaged header, is renamed to
 * "PATH.old", or to "PATH.old2" up to "PATH.old9" if that exists. Returns OK; CONFIG if `config` is invalid or `bytes`
 * is too small for it; FOREIGN if the file is not a flight record, or is that of another node or cluster; NO_MEMORY; or
 * an error of the file system. `why` names the cause. */
DGRAFT_MUST_USE enum dgraft_status dgraft_flight_open(const struct dgraft_flight_options *options,
                                                      const struct dgraft_config *config, struct dgraft_flight **out,
                                                      struct dgraft_why *why);

/* Records the event of the next step; its now_ns must be set. `core` is the state before the step. */
void dgraft_flight_event(struct dgraft_flight *flight, const struct dgraft_core *core,
                         const struct dgraft_event *event);

/* Records the actions of the last step. `core` is the state after the step. */
void dgraft_flight_actions(struct dgraft_flight *flight, const struct dgraft_core *core, enum dgraft_status status,
                           const struct dgraft_actions *actions);

/* Writes the newly recorded events from memory to the file, without syncing it: they survive the end of the process,
 * but not a power failure. Any thread, one at a time, also while events are being recorded. */
void dgraft_flight_write(struct dgraft_flight *flight);

/* Sets the time of day that is recorded with the events that follow, for people. */
void dgraft_flight_wall_clock(struct dgraft_flight *flight, uint64_t wall_clock_ns);

/* Writes the remaining events as dgraft_flight_write does, for a process that is about to die. It may be called from a
 * signal handler, whatever other threads do. The recorder cannot be used afterwards. */
void dgraft_flight_save(const struct dgraft_flight *flight);

struct dgraft_flight_stats {
    uint64_t events; /* events passed to the recorder since it was opened, including lost ones */
    /* Events that were not recorded: they came faster than they could be written, were too large for a block of the
     * record, or came after a failed write. */
    uint64_t lost;
    uint64_t bytes_written; /* bytes written to the file */
    int error;              /* errno of a failed write, after which nothing is recorded; 0: none */
};

/* Fills in the recorder's counters. Any thread. */
void dgraft_flight_stats(const struct dgraft_flight *flight, struct dgraft_flight_stats *stats);

/* Writes the remaining events, with a hash of the core's last state (unless `core` is NULL), closes the file and frees
 * the recorder. NULL is ignored. No dgraft_flight_write may be running. */
void dgraft_flight_close(struct dgraft_flight *flight, const struct dgraft_core *core);

/* Closes the file without writing anything, as kill -9 would, and frees the recorder. NULL is ignored. */
void dgraft_flight_abandon(struct dgraft_flight *flight);

/* Returns an id of this build's core: a hash of its memory and actions after a fixed START event. It differs between
 * builds whose cores have another layout in memory or start differently. Other changes of behavior do not change it. 0:
 * there was no memory. */
uint64_t dgraft_flight_fingerprint(void);

/* ---- replay */

/* A series of events without a gap, from one start of the node. The record holds the state before its first event, from
 * which the replay begins. */
struct dgraft_flight_stretch {
    uint64_t start;         /* which start of the node, from 1 */
    uint64_t first;         /* number of the stretch's first event; numbers continue from one start to the next */
    uint64_t lost;          /* events that the recorder lost right before the stretch */
    dgraft_time_ns now_ns;  /* the time of the stretch's first event */
    uint64_t wall_clock_ns; /* the time of day at the stretch's beginning, for people; 0: unknown */
    const char *version;    /* version of the library that recorded the stretch */
    bool same_core;         /* recorded by a build with the same dgraft_flight_fingerprint as this one */
    struct dgraft_config config;
};

/* Receives the progress of a replay. Any callback may be NULL. Pointers are valid during the call. */
struct dgraft_flight_visitor {
    void *context;
    /* Called at the beginning of each stretch that can be replayed. */
    void (*stretch)(void *context, const struct dgraft_flight_stretch *stretch);
    /* Called before the event is stepped, so that a core which crashes in the step does so after this call. */
    void (*event)(void *context, uint64_t number, const struct dgraft_event *event);
    /* Called after the event was stepped, with the actions of this build's core. */
    void (*stepped)(void *context, uint64_t number, const struct dgraft_event *event,
                    const struct dgraft_actions *actions);
    /* Reports damage, or a note such as lost events. `number` is that of the last event before the finding. */
    void (*finding)(void *context, uint64_t number, enum dgraft_severity severity, const char *text);
};

/* Why a replay has ended. */
enum dgraft_flight_end {
    DGRAFT_FLIGHT_END = 1,        /* the replay reached the record's end */
    DGRAFT_FLIGHT_UNTIL = 2,      /* the replay reached event number `until` */
    DGRAFT_FLIGHT_DIFFERENCE = 3, /* this core's actions or state differ from the recorded ones */
    DGRAFT_FLIGHT_BROKEN = 4      /* dgraft_core_check found a broken invariant after the last event replayed */
};

struct dgraft_flight_summary {
    dgraft_node_id node;
    uint64_t cluster;
    enum dgraft_flight_end end;
    uint64_t last;    /* number of the last event replayed, at which DIFFERENCE or BROKEN was found */
    uint64_t events;  /* number of events replayed */
    uint64_t lost;    /* events that the recorder lost before or between the replayed ones */
    uint32_t starts;  /* starts of the node of which the record still has events */
    uint32_t notes;   /* number of findings of severity NOTE */
    uint32_t damages; /* number of findings of severity DAMAGE */
    bool has_state;   /* `state` and `state_hash` are valid, and describe the core after the last event */
    struct dgraft_core_status state;
    uint64_t state_hash;
    char text[512]; /* for DIFFERENCE and BROKEN: describes the difference or the broken invariant */
};

/* Replays a record up to event number `until` (UINT64_MAX: all), in bounded memory, without changing the file.
 * `visitor` may be NULL. Returns OK if the file could be read, whatever was found: see the summary. Otherwise returns
 * NOT_FOUND, READ_ONLY (no permission), IO or NO_MEMORY; FOREIGN if the file is not a flight record; TOO_NEW if its
 * format is newer; DAMAGED if its header is damaged; UNSUPPORTED if a build with another core recorded all of it, and
 * its START is gone or its events have another form. */
DGRAFT_MUST_USE enum dgraft_status dgraft_flight_replay(struct dgraft_fs *fs, const char *path, uint64_t until,
                                                        const struct dgraft_flight_visitor *visitor,
                                                        struct dgraft_flight_summary *summary, struct dgraft_why *why);

/* ---- names and numbers of events and actions, for printing */

struct dgraft_flight_field_visitor {
    void *context;
    void (*field)(void *context, const char *name, uint64_t value);
};

/* Returns the name of a kind of event, such as "RECEIVE"; "?" for an unknown number. */
const char *dgraft_flight_event_name(enum dgraft_event_kind kind);

/* Returns the name of a kind of action, such as "OUTCOME"; "?" for an unknown number. */
const char *dgraft_flight_action_name(enum dgraft_action_kind kind);

/* Calls field() for every number in an event, including those of its message, but not for entries and runs. The name is
 * valid during the call; names from a message's body begin with "body.". */
void dgraft_flight_event_fields(const struct dgraft_event *event, const struct dgraft_flight_field_visitor *visitor);

/* Calls field() for every number in an action, including those of its message, but not for entries and runs. The name
 * is valid during the call; names from a message's body begin with "body.". */
void dgraft_flight_action_fields(const struct dgraft_action *action, const struct dgraft_flight_field_visitor *visitor);

#ifdef __cplusplus
}
#endif
#endif
