/* Passes the fingerprint and the end of a loaded state from dgraft_stored_state_load to dgraft_restore.
 *
 * Programs pass only the `origin` between the two. It determines the new cluster's number, so it cannot change, and it
 * is the same for two clusters that one script has set up with different data. The bytes that a machine saves are no
 * substitute: equal states need not give equal bytes. So each thread remembers what it loaded last. */
#ifndef DGRAFT_NODE_LAST_LOAD_H
#define DGRAFT_NODE_LAST_LOAD_H

#include <dgraft/stored_state.h>

struct last_load {
    const void *context; /* of the machine that was filled; only compared */
    uint64_t origin;
    uint64_t cluster; /* its number */
    struct dgraft_log_point end;
    uint64_t fingerprint; /* 0: unknown, or the load failed */
    uint64_t digest;      /* as it was saved; 0: none was, or the state has changed since */
    uint32_t version;     /* of that digest */
    bool refused;         /* the state is suspect, and that was not accepted */
};

/* Returns what this thread's last call of dgraft_stored_state_load has loaded. */
struct last_load dgraft_last_load(void);

#endif
