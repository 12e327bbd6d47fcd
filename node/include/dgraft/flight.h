/* The flight recorder writes every event of a core, with a chained hash of the resulting actions, to a ring of bounded
 * size in a file. The replay rebuilds the exact state from such a file and stops at the first difference.
 *
 * A driver has a recorder if its options say so. A program with its own loop around a core calls, for every step,
 *
 *     dgraft_flight_event(flight, core, &event);
 *     status = dgraft_step(core, &event, actions);
 *     dgraft_flight_actions(flight, core, status, actions);
 *
 * and from another thread, several times a second, dgraft_flight_write. Recording never blocks and never fails a step:
 * if there is no space, events are lost, and the record says how many. docs/flight-format.md describes the format. */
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
    struct dgraft_fs *fs;   /* retained until close */
    const char *path;       /* of the file: it is created, or continued if it is this node's record already */
    uint64_t bytes;         /* the largest size of the file; 0: 8 MiB */
    uint64_t cluster;       /* the cluster's number; with the node id of the core's configuration it says whose record
                               this is */
    uint64_t wall_clock_ns; /* the time of day, for people; 0 unknown */
    bool write_through;     /* write every event to the file before its step is made: slow, for simulators */
};

/* Opens a record for a core that was just made with `config`, before its START. What the file holds of earlier starts
 * stays until the ring overwrites it. A file of another size or version is kept as "PATH.old". Returns OK; CONFIG if
 * `bytes` is too small for this configuration; FOREIGN if the file is not a flight record; or an error of the file
 * system. `why` names the cause. */
DGRAFT_MUST_USE enum dgraft_status dgraft_flight_open(const struct dgraft_flight_options *options,
                                                      const struct dgraft_config *config, struct dgraft_flight **out,
                                                      struct dgraft_why *why);

/* Notes the event of the next step; its now_ns must be set. `core` is the state before the step. */
void dgraft_flight_event(struct dgraft_flight *flight, const struct dgraft_core *core,
                         const struct dgraft_event *event);

/* Notes the actions of the last step. `core` is the state after the step. */
void dgraft_flight_actions(struct dgraft_flight *flight, const struct dgraft_core *core, enum dgraft_status status,
                           const struct dgraft_actions *actions);

/* Writes the notes to the file, without syncing it: they survive the end of the process, but not a power failure. Any
 * thread, one at a time, also while events are noted. */
void dgraft_flight_write(struct dgraft_flight *flight);

/* Sets the time of day that is recorded with the events that follow, for people. */
void dgraft_flight_wall_clock(struct dgraft_flight *flight, uint64_t wall_clock_ns);

/* As dgraft_flight_write, for a process that is about to die. It may be called from a signal handler, whatever other
 * threads do. The recorder cannot be used afterwards. */
void dgraft_flight_save(const struct dgraft_flight *flight);

struct dgraft_flight_stats {
    uint64_t events;        /* noted since the recorder was opened */
    uint64_t lost;          /* of these, lost because there was no space in memory: events came faster than the disk
                               took them */
    uint64_t bytes_written; /* to the file */
    int error;              /* errno of a failed write, after which nothing is recorded; 0: none */
};
void dgraft_flight_stats(const struct dgraft_flight *flight, struct dgraft_flight_stats *stats);

/* Writes the remaining notes, with a hash of the core's last state (unless `core` is NULL), and closes the file. NULL
 * is ignored. No dgraft_flight_write may be running. */
void dgraft_flight_close(struct dgraft_flight *flight, const struct dgraft_core *core);

/* Closes the file without writing anything, as kill -9 would. NULL is ignored. */
void dgraft_flight_abandon(struct dgraft_flight *flight);

/* Returns a number that differs between builds whose cores behave differently or have another layout in memory. */
uint64_t dgraft_flight_fingerprint(void);

/* ---- replay */

/* A series of events without a gap, from one start of the node. The record holds the state before its first event, from
 * which the replay begins. */
struct dgraft_flight_stretch {
    uint64_t start;         /* which start of the node, from 1 */
    uint64_t first;         /* number of its first event; the numbers continue from one start to the next */
    uint64_t lost;          /* events that the recorder lost right before it */
    dgraft_time_ns now_ns;  /* the core's time before its first event */
    uint64_t wall_clock_ns; /* the time of day then, for people; 0: unknown */
    const char *version;    /* version of the library that recorded it */
    bool same_core;         /* recorded by a core that behaves like this build's */
    struct dgraft_config config;
};

/* Any callback may be NULL. Pointers are valid during the call. */
struct dgraft_flight_visitor {
    void *context;
    void (*stretch)(void *context, const struct dgraft_flight_stretch *stretch);
    /* Called before the event is stepped, so that a core which crashes in the step does so after this call. */
    void (*event)(void *context, uint64_t number, const struct dgraft_event *event);
    void (*stepped)(void *context, uint64_t number, const struct dgraft_event *event,
                    const struct dgraft_actions *actions);
    void (*finding)(void *context, uint64_t number, enum dgraft_severity severity, const char *text);
};

enum dgraft_flight_end {
    DGRAFT_FLIGHT_END = 1,        /* the record's end */
    DGRAFT_FLIGHT_UNTIL = 2,      /* the event that the caller named */
    DGRAFT_FLIGHT_DIFFERENCE = 3, /* this core acts differently than the recorded one */
    DGRAFT_FLIGHT_BROKEN = 4      /* after this event a rule of dgraft_core_check is broken */
};

struct dgraft_flight_summary {
    dgraft_node_id node;
    uint64_t cluster;
    enum dgraft_flight_end end;
    uint64_t last;   /* number of the last event replayed; if one is different or broken, it is this one */
    uint64_t events; /* replayed */
    uint64_t lost;   /* events that the recorder lost between those that are there */
    uint32_t starts; /* starts of the node from which events are left */
    uint32_t notes;  /* number of findings */
    uint32_t damages;
    bool has_state; /* `state` and `state_hash` are valid: those after the last event */
    struct dgraft_core_status state;
    uint64_t state_hash;
    char text[512]; /* describes what is different or broken */
};

/* Replays a record up to event number `until` (UINT64_MAX: all), in bounded memory, without changing the file. Returns
 * OK if it could be read, whatever was found: see the summary. Otherwise NOT_FOUND, READ_ONLY (no permission), IO,
 * NO_MEMORY; FOREIGN if it is not a flight record; TOO_NEW; DAMAGED if nothing in it can be read; UNSUPPORTED if
 * another core recorded all of it and its beginning is gone. */
DGRAFT_MUST_USE enum dgraft_status dgraft_flight_replay(struct dgraft_fs *fs, const char *path, uint64_t until,
                                                        const struct dgraft_flight_visitor *visitor,
                                                        struct dgraft_flight_summary *summary, struct dgraft_why *why);

/* ---- names and numbers of events and actions, for printing */

struct dgraft_flight_field_visitor {
    void *context;
    void (*field)(void *context, const char *name, uint64_t value);
};

/* Return the kind's name, such as "RECEIVE"; "?" for an unknown number. */
const char *dgraft_flight_event_name(enum dgraft_event_kind kind);
const char *dgraft_flight_action_name(enum dgraft_action_kind kind);

/* Call field() for every number in an event or action, including those of its message, but not for entries and runs.
 * The name is valid during the call; names from a message's body begin with "body.". */
void dgraft_flight_event_fields(const struct dgraft_event *event, const struct dgraft_flight_field_visitor *visitor);
void dgraft_flight_action_fields(const struct dgraft_action *action, const struct dgraft_flight_field_visitor *visitor);

#ifdef __cplusplus
}
#endif
#endif
