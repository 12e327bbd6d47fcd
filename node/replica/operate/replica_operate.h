/* Operations: the calls of replica.h that change the members, the leader or the version, or save the state. Each is a
 * call of the pool (replica_call.h) whose bytes are a struct operation. The node's turns take it through its stages.
 *
 *   replica_operate.c            the functions of replica.h, which check their arguments and wait
 *   replica_operate_turn.c       asks the leader, one operation at a time
 *   replica_operate_serve.c      the leader's side
 *   replica_operate_save.c       waits for snapshots
 *   replica_removed.c            asks the other members whether this one was removed
 *   replica_backup.c             writes a backup */
#ifndef REPLICA_OPERATE_H
#define REPLICA_OPERATE_H

#include "node/admin/admin_operations.h"
#include "node/replica/calls/replica_call.h"
#include "wire/posix/time_units.h"

/* The payload of OPERATE: a MAC u64 of all that follows, the cluster's number u64, the kind of the request that is
 * carried u64, and its payload. The MAC needs the cluster's key, so clients cannot use this request. Its `client` has
 * the sender's id in the lowest byte, and above it the only term in which the request is valid; 0: any. */
enum {
    OPERATE_TERM_SHIFT = 8,
    OPERATE_HEAD_BYTES = 24,
    OPERATE_BYTES_MAX = OPERATE_HEAD_BYTES + ADMIN_PAYLOAD_BYTES_MAX
};

/*     IDLE --> READING --read done--> REQUESTING --OK--> ACCEPTED
 *                                            \--> REFUSED
 *
 * Each stage after READING ends as DONE as soon as this member sees the result. ACCEPTED also ends after another read,
 * because somebody else may have undone the result. REFUSED waits only while a pending list shows the result. */
enum operation_stage { STAGE_IDLE = 0, STAGE_READING, STAGE_REQUESTING, STAGE_ACCEPTED, STAGE_REFUSED };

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

struct replica_operating {
    struct dgraft_sealer mac_sealers[2]; /* for the cluster's two keys, if the replica is sealed */

    /* For the node's threads, one at a time. */
    struct call_list queue; /* the operations for the leader */
    struct operation_progress progress;
    uint64_t sequence; /* of the newest request; it must differ from those of earlier starts */
    struct dgraft_read read;
    bool reading; /* the driver has `read`, perhaps for an earlier stage */
    struct call_list saves;
    uint64_t backups;            /* that were begun */
    dgraft_time_ns save_at_ns;   /* when to request a snapshot again */
    dgraft_time_ns query_at_ns;  /* when to send REMOVED next; 0: a leader is heard */
    dgraft_time_ns listen_at_ns; /* when the driver needs a turn while it listens for a leader; 0: it does not */

    /* The same, at the leader. */
    struct admin_operations admin;
};

/* How long to wait after the driver has refused a read or a snapshot. */
#define OPERATE_PAUSE_NS (5 * NS_PER_MS)

/* replica_operate_turn.c */

/* As dgraft_calls_attach, for a replica that carries out operations. It must have `operating`. */
struct driver_upper_layer dgraft_operate_attach(struct dgraft_replica *replica, struct metrics *metrics);
/* The `answered` of struct driver_upper_layer. */
void dgraft_operate_take_answer(void *context, const struct dgraft_client_answer *answer);
/* Ends a call that has left its list, with a sentence for its caller. */
__attribute__((format(printf, 3, 4))) void dgraft_operate_end(struct call *call, enum dgraft_replica_end end,
                                                              const char *format, ...);

/* replica_operate_serve.c */

/* Prepares the MACs, before the node is opened. `keys` are the cluster's two keys. */
bool dgraft_operate_set_keys(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why);
/* Returns the MAC of an OPERATE under the first or second key. */
uint64_t dgraft_operate_mac(const struct dgraft_replica *replica, size_t key, const uint8_t *payload, size_t size);
/* Answers OPERATE. */
void dgraft_operate_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request);

/* replica_operate_save.c */

#define REPLICA_NO_SAVE_TEXT                                                                                           \
    "the program cannot save its state, because it has no `save` and `load`: set both in its options"

void dgraft_operate_step_saves(struct dgraft_replica *replica, struct dgraft_driver *driver);

/* replica_removed.c */

/* Notes whether this member was removed, and asks the others while it hears no leader. Called with each `collect`. */
void dgraft_removed_watch(struct dgraft_replica *replica, struct dgraft_driver *driver);
/* Answers REMOVED. */
void dgraft_removed_serve(struct dgraft_driver *driver, const struct dgraft_request *request);

#endif
