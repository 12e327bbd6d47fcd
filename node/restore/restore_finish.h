/* The steps of a restore, also for a caller that cannot apply commands, and copies them into the new log instead. */
#ifndef DGRAFT_NODE_RESTORE_FINISH_H
#define DGRAFT_NODE_RESTORE_FINISH_H

#include "node/system/node_system.h"
#include "wire/posix/min_max.h"

#include <dgraft/restore.h>

#define RESTORE_START_TEXT_BYTES 400u

/* Why a suspect state is refused. The option that accepts it follows. */
#define RESTORE_SUSPECT_TEXT "use another backup or another member's directory. To use this state anyway, "

struct load_observer {
    void *context;
    /* Is called after each entry, whatever its kind and effect, with the version of the commands after it. */
    void (*passed)(void *context, const struct dgraft_record *record, uint32_t version);
    /* Where the loading begins. They are set before the first entry. */
    struct dgraft_log_point base;
    uint32_t base_version;
};

/* As dgraft_stored_state_load_to. `observer` may be NULL. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_stored_state_observe(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                            const struct dgraft_state_machine *machine, struct load_observer *observer,
                            struct dgraft_stored_state *state, struct dgraft_why *why);

/* Raises each of the three numbers of a point. */
static inline void dgraft_log_point_raise(struct dgraft_log_point *point, struct dgraft_position position,
                                          uint64_t log_time_ns)
{
    point->position.index = dgraft_max(position.index, point->position.index);
    point->position.term = dgraft_max(position.term, point->position.term);
    point->log_time_ns = dgraft_max(log_time_ns, point->log_time_ns);
}

/* Where a restored member begins. It may differ between the members of a cluster. */
struct restore_start {
    struct dgraft_position position; /* the last index that it inherits, and its first term */
    dgraft_index now;                /* the index of its clock's time; 0: the clock is not set */
    dgraft_index written;            /* the same for the log time of the files */
    uint64_t source;                 /* the old cluster's number, which the caller adds; 0: unknown */
    bool may_be_ahead;               /* of other voters, which read their own clocks */
    bool awaits_voters;              /* it is a learner, and leaves the skipping to them */
};

struct restore_log {
    struct restore_start start;
    /* The snapshot that entries follow, or else entry 1 of term 1. All zero: none follow, and it is at `start`. */
    struct dgraft_log_point after;
    /* Gets the machine's context and a closed directory. Appends the entries, up to `continues` if that is set. If
     * they end before the skipped indexes do, the first start skips those (driver_skip.c). */
    enum dgraft_status (*finish)(void *context, const char *directory, struct dgraft_why *why);
};

/* Returns the fingerprint of a state that was loaded from `path`; 0: unknown. */
uint64_t dgraft_restore_fingerprint(struct dgraft_fs *fs, const char *path, const struct dgraft_stored_state *state);

/* Adds the remedy to `why`, in which dgraft_restore_is_complete_to has said what may be missing from a state that was
 * loaded with a limit or a backup. */
void dgraft_restore_advise_point(const struct dgraft_stored_state *state, struct dgraft_why *why);

/* Returns whether the wanted time is after the state that the source was restored with, and before its cluster's first
 * entry. The earlier cluster may have had another state then; `why` gets that warning. */
bool dgraft_restore_is_before_beginning(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                        const struct dgraft_stored_state *state, struct dgraft_why *why);

/* Returns the end of the old log, or else the initial membership. */
struct dgraft_log_point dgraft_restore_end(const struct dgraft_restore *what);

/* Returns where every member would begin without a clock. */
struct dgraft_position dgraft_restore_fixed_start(const struct dgraft_restore *what);

/* Reads the clock, and returns where this member begins. By default that is also after `used`, an entry of which only
 * this member may know; {0,0}: none. */
struct restore_start dgraft_restore_start(const struct node_system *system, const struct dgraft_restore *what,
                                          struct dgraft_position used);

/* Returns a sentence about it, usually in `text`. `option` comes directly before a number of indexes to skip. */
const char *dgraft_restore_describe_start(const struct restore_start *start, const char *option,
                                          char text[RESTORE_START_TEXT_BYTES]);

/* As dgraft_restore, on this system. It takes `continues` as it is, and writes no text after OK. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore_on(const struct node_system *system,
                                                     const struct dgraft_restore *what,
                                                     const struct restore_start *start, struct dgraft_why *why);

/* The same. If the machine cannot save, there is no snapshot. A fingerprint of 0 means none, whatever this
 * thread has loaded. If `log` is NULL, it only checks `what` and the directory, and does not call the machine. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore_and_finish(const struct node_system *system,
                                                             const struct dgraft_restore *what,
                                                             const struct restore_log *log, struct dgraft_why *why);

#endif
