/* Operations: the calls of replica.h that change the members, the leader or the version, or save the state. Each is a
 * call of the pool (replica_call.h) whose bytes are a struct operation. The node's turns take it through its stages.
 *
 *   replica_operate.c            the functions of replica.h, which check their arguments and wait
 *   replica_operate_turn.c       asks the leader, one operation at a time
 *   replica_operate_serve.c      the leader's side
 *   replica_operate_save.c       waits for snapshots
 *   replica_operate_unsettled.c  remembers the requests that may still take effect
 *   replica_removed.c            asks the other members whether this one was removed
 *   replica_backup.c             writes a backup */
#ifndef REPLICA_OPERATE_H
#define REPLICA_OPERATE_H

#include "admin_change.h"
#include "admin_transfer.h"
#include "admin_upgrade.h"

#include <dgraft/node.h>
#include <dgraft/replica.h>

#include <stdatomic.h>

/* The `kind` of a client's request, besides those of enum replica_first_kind. */
enum replica_operate_kind {
    REPLICA_OPERATE = 0x64670006, /* carries a CHANGE, TRANSFER or UPGRADE of node/admin to the leader */
    REPLICA_REMOVED = 0x64670007  /* was the sender removed? The answer's index is that of the members, or 0 if not.
                                     The payload is its disk id u64, if its log names that */
};

/* The payload of OPERATE: a mark u64 of all that follows, the cluster's number u64, the kind of the request that is
 * carried u64, and its payload. The mark needs the cluster's key, so clients cannot use this request. Its `client` has
 * the sender's id in the lowest byte, and above it the only term in which the request is valid; 0: any. */
enum {
    OPERATE_TERM_SHIFT = 8,
    OPERATE_HEAD_BYTES = 24,
    OPERATE_BYTES_MAX =
        OPERATE_HEAD_BYTES + DGRAFT_ADMIN_CHANGE_HEAD_BYTES + DGRAFT_ADDRESS_TEXT_BYTES + DGRAFT_ADMIN_CHANGE_TAIL_BYTES
};

enum operation_kind { OPERATION_ADD = 1, OPERATION_REMOVE, OPERATION_TRANSFER, OPERATION_UPGRADE, OPERATION_SAVE };

struct operation {
    enum operation_kind kind;
    dgraft_node_id id;
    uint32_t version;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];

    bool for_backup; /* a SAVE whose snapshot must be complete without the directory */

    /* The state of a SAVE, for the node's threads. */
    dgraft_index save_index; /* the snapshot must reach this far; 0: the operation has not begun */
    bool save_requested;
    uint64_t saves_failed; /* before the request */

    /* The result, once the call has ENDED. */
    enum dgraft_replica_end end;
    char why[DGRAFT_REPLICA_WHY_BYTES];
};

struct call;

struct call_list {
    struct call *first;
    struct call *last;
};

/*     IDLE --> READING --read done--> ASKING --OK--> ACCEPTED
 *                                        \--> REFUSED
 *
 * ASKING and ACCEPTED end as DONE as soon as this member sees the result. ACCEPTED also ends after another read,
 * because somebody else may have undone the result. */
enum operation_stage { STAGE_IDLE = 0, STAGE_READING, STAGE_ASKING, STAGE_ACCEPTED, STAGE_REFUSED };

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

/* How far the oldest operation is. */
struct operation_progress {
    enum operation_stage stage;
    bool read_begun; /* in this stage */
    bool read_done;  /* the same read */
    dgraft_time_ns began_ns;
    dgraft_time_ns due_ns;     /* when to send or read again */
    dgraft_node_id old_leader; /* when the request was first sent */
    bool sent;                 /* by this call */
    bool continues;            /* the request is that of an earlier call, so the leader may repeat an old answer */
    bool is_stale;             /* that call has ended seconds ago, or the members have changed since */
    struct operation_tries tries;
    char refusal[DGRAFT_REPLICA_WHY_BYTES];
};

#define UNSETTLED_MAX 16u

struct unsettled_operation {
    enum operation_kind kind; /* 0: the place is free */
    dgraft_node_id id;
    uint32_t version;
    uint32_t address_sum;
    struct operation_tries tries;
};

struct replica_operating {
    struct dgraft_sealer markers[2]; /* for the cluster's two keys, if the replica is sealed */
    atomic_bool removed;             /* this member is known to be removed */

    struct unsettled_operation unsettled[UNSETTLED_MAX]; /* protected by the replica's lock */

    /* For the node's threads, one at a time. */
    struct call_list queue; /* the operations for the leader */
    struct operation_progress progress;
    uint64_t sequence; /* of the newest request; it must differ from those of earlier starts */
    struct dgraft_read read;
    bool reading; /* the driver has `read`, perhaps for an earlier stage */
    struct call_list saves;
    dgraft_time_ns save_at_ns; /* when to request a snapshot again */
    dgraft_time_ns ask_at_ns;  /* when to send REMOVED next; 0: a leader is heard */

    /* The same, at the leader. */
    struct admin_verdicts verdicts;
    struct admin_change change;
    struct admin_transfer transfer;
    struct admin_upgrade upgrade;
};

/* How long to wait after the driver has refused a read or a snapshot. */
#define OPERATE_PAUSE_NS UINT64_C(5000000)

/* replica_operate_turn.c */

/* Takes over a call of the kind CALL_OPERATION. */
void dgraft_operate_start(struct call *call);
/* Takes all operations as far as they can go now. */
void dgraft_operate_step(struct dgraft_replica *replica, struct dgraft_driver *driver);
/* Returns when to call it again; UINT64_MAX: not before something happens. */
dgraft_time_ns dgraft_operate_due_at(const struct dgraft_replica *replica);
/* The `answered` of struct driver_caller. */
void dgraft_operate_take_answer(void *context, const struct dgraft_client_answer *answer);
/* Ends a call that has left its list, with a sentence for its caller. */
__attribute__((format(printf, 3, 4))) void dgraft_operate_end(struct call *call, enum dgraft_replica_end end,
                                                              const char *format, ...);

/* replica_operate_unsettled.c. Any thread may call these. */

/* Returns whether a request for the same operation may still take effect, and copies its tries unless that is NULL. */
bool dgraft_unsettled_find(struct dgraft_replica *replica, const struct operation *operation,
                           struct operation_tries *tries);
void dgraft_unsettled_note(struct dgraft_replica *replica, const struct operation *operation,
                           const struct operation_tries *tries);
void dgraft_unsettled_forget(struct dgraft_replica *replica, const struct operation *operation);

/* replica_operate_serve.c */

/* Prepares the marks, before the node is opened. `keys` are the cluster's two keys. */
bool dgraft_operate_set_keys(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why);
/* Returns the mark of an OPERATE under the first or second key. */
uint64_t dgraft_operate_mark(const struct dgraft_replica *replica, size_t key, const uint8_t *payload, size_t size);
/* Answers OPERATE. */
void dgraft_operate_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request);

/* replica_operate_save.c */

#define REPLICA_NO_SAVE_TEXT                                                                                           \
    "the program cannot save its state, because it has no `save` and `load`: set both in its options"

void dgraft_operate_step_saves(struct dgraft_replica *replica, struct dgraft_driver *driver);

/* replica_removed.c */

#define REPLICA_REMOVED_TEXT                                                                                           \
    "member %u was removed from the cluster, and takes no part: stop it, or add it again with "                        \
    "dgraft_replica_add_member"

/* Notes whether this member was removed, and asks the others while it hears no leader. Called in each turn. */
void dgraft_removed_watch(struct dgraft_replica *replica, struct dgraft_driver *driver);
/* Answers REMOVED. */
void dgraft_removed_serve(struct dgraft_driver *driver, const struct dgraft_request *request);

#endif
