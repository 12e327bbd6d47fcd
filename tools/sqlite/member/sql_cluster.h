/* The cluster, as the connections of one member use it: views that are up to date, and commits with a true outcome.
 *
 * Every wait here lasts for as long as the member makes progress, and fails after `wait_ms` without any. */
#ifndef SQL_CLUSTER_H
#define SQL_CLUSTER_H

#include "sql_gate.h"
#include "sql_report.h"
#include "tools/sqlite/state/sql_machine.h"

#include <stdatomic.h>

struct sql_cluster {
    struct sql_machine machine; /* first, because the replica passes it to `log` */
    const char *path;           /* of the stub file */
    unsigned id;
    uint32_t first_counter; /* in the database file's header at the start */
    struct dgraft_replica *replica;
    atomic_bool closed;            /* is set under the machine's lock */
    atomic_bool has_caught_up;     /* since its start */
    atomic_bool old_data_is_spent; /* `data.old` has nothing that the new file lacks */
    struct sql_gate gate;
    int (*hand_over)(struct sql_cluster *cluster, struct sql_why *why); /* as SQL_CALL_HAND_OVER; may be NULL */
    _Atomic uint64_t has_room_until_ns; /* for so long a majority is taken to have room (sql_space.h) */
    _Atomic uint64_t token_wait_ns;     /* that its writers have slept, in all */
    /* The rest is under the machine's lock. A commit of an epoch below this one may still be under way: one that has no
     * result, one of a dead guest, or one of the member's last process. 0 until the member has caught up. */
    uint64_t settled_epoch;
    const struct sql_sending *sending; /* the writer's command; NULL: none */
};

/* The connection that commits. */
struct sql_caller {
    unsigned wait_ms;
    int socket; /* of a guest; -1: the connection is in this process */
};

/* A transaction that has held the write lock for 20 seconds or more. Otherwise both fields are 0. */
struct sql_long_writer {
    int pid; /* 0: its process cannot be seen from here */
    unsigned seconds;
};

enum sql_freshness {
    SQL_FRESHNESS_STORED, /* any version that is at hand, without waiting */
    SQL_FRESHNESS_LOCAL,  /* the newest that this member has */
    SQL_FRESHNESS_NEWEST  /* one with every commit that has ended, anywhere and in any way */
};

/* Waits until this member has all that a majority has committed. */
int sql_cluster_catch_up(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why);

/* Waits until no commit of this member can still take effect, unless its caller still waits for it. */
int sql_cluster_settle(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why);

/* Fails if this member knows that its copy has diverged. Views do not pass through the replica, so they need this. It
 * takes no lock unless it fails. */
int sql_cluster_check_not_diverged(struct sql_cluster *cluster, struct sql_why *why);

int sql_cluster_open_view(struct sql_cluster *cluster, enum sql_freshness freshness, unsigned wait_ms,
                          struct sql_view *view, struct sql_why *why);

/* Explains an errno of a view, and has damage repaired. */
int sql_cluster_fail_read(struct sql_cluster *cluster, const struct sql_view *view, int error, struct sql_why *why);

/* Submits a command that has no changes, and waits until it is applied. */
int sql_cluster_tell(struct sql_cluster *cluster, struct sql_command command, unsigned wait_ms, struct sql_why *why);

/* Returns whether the status calls a member silent. */
bool sql_cluster_is_silent(struct sql_cluster *cluster, unsigned id);

/* Gives up the write token, if this member holds it. It waits for `timeout_ms` at most, whatever the progress. */
void sql_cluster_give_back(struct sql_cluster *cluster, unsigned timeout_ms);

/* Submits a PART or COMMIT. `bytes` has space for its head, followed by its changes. A commit moves `view` to the new
 * version. It ends as SQL_UNKNOWN only if this member cannot get a FENCE done either, or its guest has died. */
int sql_cluster_submit(struct sql_cluster *cluster, const struct sql_command *command, uint8_t *bytes,
                       struct sql_view *view, struct sql_caller caller, struct sql_why *why);

/* Writes the answer to PRAGMA dgraft_status. */
void sql_cluster_describe(struct sql_cluster *cluster, struct sql_long_writer writer, char *text, size_t text_bytes);

/* The `write_metrics` of the replica. Any thread. */
size_t sql_cluster_write_metrics(void *cluster, unsigned node, char *text, size_t text_bytes);

#endif
