/* What an operation asks for, and the operations that were sent and have had no final answer. replica_operate.h carries
 * them out. */
#ifndef REPLICA_OPERATION_H
#define REPLICA_OPERATION_H

#include <dgraft/node.h>
#include <dgraft/replica.h>

enum operation_kind {
    OPERATION_ADD = 1,
    OPERATION_REMOVE,
    OPERATION_TRANSFER,
    OPERATION_UPGRADE,
    OPERATION_SAVE,
    OPERATION_ADD_LEARNER,
    OPERATION_PROMOTE,
    OPERATION_DEMOTE
};

static inline bool dgraft_operation_adds(enum operation_kind kind)
{
    return kind == OPERATION_ADD || kind == OPERATION_ADD_LEARNER;
}

struct operation {
    enum operation_kind kind;
    dgraft_node_id id;
    uint32_t version;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];

    bool for_backup; /* a SAVE into a file for the caller */

    /* The state of a SAVE, for the node's threads. */
    dgraft_index save_index; /* the snapshot must reach this far; 0: the operation has not begun */
    bool save_requested;
    uint64_t saves_failed; /* before the request */
    uint64_t backup_id;    /* 0: the backup has not begun */

    /* The result, once the call has ENDED. */
    enum dgraft_replica_end end;
    int file; /* of a backup that is DONE; transferred to the caller */
    char why[DGRAFT_REPLICA_WHY_BYTES];
};

/* The tries of one request. */
struct operation_tries {
    uint64_t sequence; /* 0: none was sent */
    dgraft_time_ns first_ns;
    dgraft_time_ns newest_ns;
    dgraft_node_id leader; /* the receiver of the newest, and what that was meant for */
    dgraft_term term;
    dgraft_index membership;
    dgraft_node_id first_leader; /* the receiver of the first */
    bool is_renewed;             /* it replaces a request whose refusal was stale, so its own counts however late */
    bool in_doubt;               /* one went to an earlier leadership, which may have carried it out */
};

#define PENDING_MAX 16u

struct pending_operation {
    enum operation_kind kind; /* 0: the place is free */
    dgraft_node_id id;
    uint32_t version;
    uint32_t address_checksum;
    struct operation_tries tries;
};

/* replica_pending.c. Any thread may call these. */

/* Returns whether a request for the same operation may still take effect, and copies its tries unless that is NULL. */
bool dgraft_pending_find(struct dgraft_replica *replica, const struct operation *operation,
                         struct operation_tries *tries);
void dgraft_pending_note(struct dgraft_replica *replica, const struct operation *operation,
                         const struct operation_tries *tries);
void dgraft_pending_forget(struct dgraft_replica *replica, const struct operation *operation);

#endif
