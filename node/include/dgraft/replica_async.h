/* Submits and reads without waiting, and has results of any size and reads that need no majority. The following rules
 * hold for all functions of replica.h.
 *
 * A thread that is cancelled (pthread_cancel) during a call completes it, and ends with its next one at the latest.
 *
 * Signals: handlers must not call these functions. Let the handler set a flag, and close the replica elsewhere; or end
 * the process without closing it: nothing is lost. If a handler interrupted a call on its own thread, calls from it are
 * refused, and dgraft_replica_close does nothing. The replica's threads block all signals but those of faults and
 * SIGPROF. Threads and child processes that your functions start inherit this, so reset their signal masks.
 *
 * Processes: a replica belongs to the process that opened it. In a child made by fork, calls end as NOT_DONE, or
 * GIVEN_UP for dgraft_replica_retry, the status says why, and dgraft_replica_close does nothing. So a program that
 * calls daemon() must open its replica after that. The parent is not affected. */
#include "replica.h" /* which includes this header in its place */

#ifndef DGRAFT_REPLICA_ASYNC_H
#define DGRAFT_REPLICA_ASYNC_H

#ifdef __cplusplus
extern "C" {
#endif

/* Limits for the calls of one member that are under way. Beyond them a call that does not wait is refused as BUSY, and
 * the others wait, for their `timeout_ms` at most. A read whose time is up still counts while this member waits for its
 * leader's answer, so after BUSY try again on a timer, too. Local reads have a separate limit of as many calls. */
#define DGRAFT_REPLICA_CALLS_MAX      4096u
#define DGRAFT_REPLICA_CALL_BYTES_MAX 67108864u /* of their commands together */

/* Options of one call. They are copied. */
struct dgraft_replica_call {
    /* For the _async functions: receives the end of the call. `result` is valid until it returns. */
    void (*done)(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);
    void *argument;      /* passed to `look` and the functions here, and offered to `apply` in its context */
    unsigned timeout_ms; /* 0: 10,000 */

    /* For a command: the result of a call that ended as UNKNOWN, which this one continues as dgraft_replica_retry does.
     * NULL: the command is new. */
    const struct dgraft_replica_result *retry;

    /* For a read: looks at this member's state as it is. That needs no other member, but the state may be old. */
    bool local;
    unsigned char reserved[7]; /* 0 */

    /* For the _with functions: `timeout_ms` counts from this member's last progress, so the call waits for as long as
     * the member catches up. It makes progress while it transfers, commits or applies a backlog or a saved state, and
     * for up to a minute in one step of that, such as a sync. It makes none while it cannot store its state, or merely
     * keeps up with the commands of others.
     *
     * The function is called on the caller's thread, about ten times a second, and must not call the replica. It may set
     * *progress to a number that changes while a long `apply` or load advances. If it returns false, the time is up.
     * NULL: `timeout_ms` counts from the start of the call. */
    bool (*keeps_waiting)(void *argument, uint64_t *progress);
};

/* Whether a call that does not wait was started. If not, nothing was done and `done` is not called. */
enum dgraft_replica_start {
    DGRAFT_REPLICA_STARTED = 0,
    DGRAFT_REPLICA_BUSY = 1,   /* too many calls are under way: try again when one has ended */
    DGRAFT_REPLICA_CLOSED = 2, /* the replica is closed, or belongs to the parent process */
    DGRAFT_REPLICA_INVALID = 3 /* no `done`, too large a command, nothing to retry, or called from a signal handler */
};

/* Returns a sentence with the cause and the remedy. */
const char *dgraft_replica_start_text(enum dgraft_replica_start start);

/* As dgraft_replica_submit and dgraft_replica_read, but they return at once. The command is copied. After STARTED,
 * `done` is called exactly once: perhaps before this function has returned, and before dgraft_replica_close returns at
 * the latest.
 *
 * `done` runs on one of the replica's threads, never on the caller's, and one call at a time with your other functions.
 * So it may use the state, and it comes late while another of them runs. It may call these two functions, but none that
 * waits. Commands wait while it runs; heartbeats do not. To pass the result to an event loop, queue it and wake the
 * loop, as docs/examples/uv_server.c does.
 *
 * Commands of one thread that end as DONE took effect in the order in which it submitted them, also if the leader
 * changed. All calls from your functions count as one thread. A retry has no order. While a member of version 0.1.1
 * leads, the commands of a thread are sent one by one. A read includes the commands that had ended before it began. */
enum dgraft_replica_start dgraft_replica_submit_async(struct dgraft_replica *replica, const void *command, size_t size,
                                                      const struct dgraft_replica_call *call);
enum dgraft_replica_start dgraft_replica_read_async(struct dgraft_replica *replica,
                                                    void (*look)(void *state, void *argument),
                                                    const struct dgraft_replica_call *call);

/* As dgraft_replica_submit and dgraft_replica_read, with the options of `call`. They wait, and do not use `done`. */
enum dgraft_replica_end dgraft_replica_submit_with(struct dgraft_replica *replica, const void *command, size_t size,
                                                   const struct dgraft_replica_call *call,
                                                   struct dgraft_replica_result *result);
enum dgraft_replica_end dgraft_replica_read_with(struct dgraft_replica *replica,
                                                 void (*look)(void *state, void *argument),
                                                 const struct dgraft_replica_call *call,
                                                 struct dgraft_replica_result *result);

/* What `apply` can learn about its command. */
struct dgraft_replica_context {
    /* These are the same on all members, so the state may depend on them. */
    uint64_t index; /* the command's place in the log: it grows, with gaps */
    uint64_t term;  /* grows with each new leader */
    /* The leader's time of day when it took the command, since 1970. It never falls: after a leader whose clock was
     * ahead, it goes on at 63/64 of real time until the clocks have caught up. */
    uint64_t time_ns;

    /* Whether a call on this member waits for the command, and that call's `argument`. `apply` can store a result of any
     * size there: a call that has an `argument`, and every call once `apply` has asked for a context, does not end while
     * its `apply` runs, even if its time is up. The call's result then says `delivered`. It does not if `apply` ran
     * before a retry began, or if this member received the command's effect in a snapshot. The state and the bytes that
     * `apply` returns must not depend on these two fields. */
    bool caller_waits;
    void *argument;

    unsigned version; /* of the cluster's commands, from 1 on: the same on all members, like `index` */
};

/* For `apply` only: describes the command that it was given. Returns false anywhere else. */
bool dgraft_replica_get_context(struct dgraft_replica_context *context);

/* How many replies a member keeps for retries, and how many bytes. Beyond either, it drops the oldest. */
#define DGRAFT_REPLICA_KEPT_REPLIES_MAX     8192u
#define DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX 67108864u /* the newest one may be larger */

/* For `apply`: adds bytes to the command's *reply*, a result of any size besides the bytes that `apply` returns.
 * Call it on every member alike: only the caller's member copies them. If the call has ended as UNKNOWN, that member keeps
 * the reply until a retry has it. The result says `reply_lost` if the member has dropped it, had no memory for it, was
 * closed meanwhile, or received the command's effect in a saved state. Members do not compare replies.
 *
 * `query` gives its answer with this function, too. caller.h has the limits for callers. */
void dgraft_replica_reply(const void *bytes, size_t size);

/* For `query` only: refuses the question, whatever was replied before or is replied afterwards. The call ends as NOT_DONE,
 * and its `why` has up to 400 bytes of this sentence. */
void dgraft_replica_refuse(const char *why);

/* For `query` only: there is no answer yet, whatever this run replies, unless it refuses. The caller waits, and `query`
 * runs again after later commands, until it answers or the call's time is up. Nothing goes into the log.
 *
 * Runs may skip states, so wait for what lasts: "the version is not 7", not "the version is 8". All waiting questions
 * run each time, in a tenth of the leader's time, so keep `query` quick. The leader keeps 4,096 questions of up to 4 KiB;
 * others run about once a second. */
void dgraft_replica_postpone(void);

#ifdef __cplusplus
}
#endif

#endif
