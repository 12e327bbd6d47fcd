/* Asynchronous commands and reads, results of any size, events, timers, and local reads. The following rules hold for
 * all functions of replica.h.
 *
 * A thread that is cancelled (pthread_cancel) during a call completes that call, and is cancelled in its next call at
 * the latest.
 *
 * Signals: handlers must not call these functions. Let the handler set a flag, and close the replica elsewhere; or end
 * the process without closing it: nothing is lost. If a handler has interrupted a call on its own thread, calls from
 * the handler are rejected, and dgraft_replica_close does nothing. The replica's threads block all signals except
 * SIGPROF and those raised by faults. Threads and child processes that your callbacks start there inherit this signal
 * mask, so reset it in them. With `own_loop`, callbacks run with the mask of your thread.
 *
 * Priority: the replica's threads do not inherit a real-time priority that the program gives to its own threads. They
 * keep one that the whole process was started with, as by chrt.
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

/* Limits for the calls that one member has in progress. Beyond them, an asynchronous call returns BUSY, and a blocking
 * call waits for its `timeout_ms` at most. A read that has timed out still counts until the leader has answered this
 * member. A slot can therefore become free without a `done`, so after BUSY also try again on a timer. Local reads have
 * a separate limit of the same number of calls. */
#define DGRAFT_REPLICA_CALLS_MAX      4096u
#define DGRAFT_REPLICA_CALL_BYTES_MAX 67108864u /* of their commands together */

/* Options of one call. They are copied. */
struct dgraft_replica_call {
    /* For the _async functions: receives the outcome of the call. `result` is valid until it returns. */
    void (*done)(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);
    void *argument;      /* passed to `look` and the functions here, and offered to `apply` in its context */
    unsigned timeout_ms; /* 0: 10,000 */

    /* For a command: the result of a call that ended as UNKNOWN, which this one continues as dgraft_replica_retry does.
     * NULL: the command is new. */
    const struct dgraft_replica_result *retry;

    /* For a read: reads this member's state as it is. That needs no other member, but the state may be stale. */
    bool local;

    /* For the _with functions. If this is set, `timeout_ms` counts from this member's last progress, so the call waits
     * for as long as the member is catching up. The member makes progress while it transfers, commits or applies a
     * backlog or a saved state. A single step of that, such as a sync, counts as progress for up to a minute. The
     * call also waits while a voter's full log waits for a snapshot that advances. The member makes no progress while
     * it cannot store its state, while it sends or receives commands that are refused again and again, or while it
     * merely keeps up with other members' commands.
     *
     * The function is called on the thread that made the call, about ten times a second, and must not call the replica.
     * It may set *progress to a number that changes while a long `apply` or load advances. If it returns false, the
     * call times out. NULL: `timeout_ms` counts from the start of the call. */
    bool (*keeps_waiting)(void *argument, uint64_t *progress);

    /* For a read: reads the state even if this member has diverged, to rescue data that may be wrong. */
    bool accept_suspect;
};

/* Whether an asynchronous call was started. If not, nothing was done and `done` is not called. */
enum dgraft_replica_start {
    DGRAFT_REPLICA_STARTED = 0,
    DGRAFT_REPLICA_BUSY = 1,   /* too many calls are in progress: try again when one has ended */
    DGRAFT_REPLICA_CLOSED = 2, /* the replica is closed, or belongs to the parent process */
    DGRAFT_REPLICA_INVALID = 3 /* no `done`, too large a command, nothing to retry, or called from a signal handler */
};

/* Returns a sentence with the cause and the remedy. */
const char *dgraft_replica_start_text(enum dgraft_replica_start start);

/* As dgraft_replica_submit and dgraft_replica_read, but they return at once. The command is copied. After STARTED,
 * `done` is called exactly once: perhaps before this function has returned, and before dgraft_replica_close returns at
 * the latest.
 *
 * `done` runs on one of the replica's threads, or with `own_loop` on yours (see below). It never runs inside these two
 * functions, nor at the same time as your other callbacks. It may therefore use the state, but it is delayed while
 * another callback runs. It may call these two functions, but no blocking one. Commands wait while it runs; heartbeats
 * do not. To get the result in an event loop, set `own_loop`, as docs/examples/uv_server.c does.
 *
 * Commands of one thread that end as DONE took effect in the order in which the thread submitted them, even if the
 * leader changed. All calls from your callbacks count as one thread; with `own_loop`, your thread and its callbacks
 * together do. A retry may take effect in any order. A read includes the commands that had ended before it began.
 *
 * A read's timeout counts from this call. If it is up before `look` can run, as behind slow callbacks, the read ends as
 * NOT_DONE without it. That also holds for a local read. */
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

/* With the option `own_loop`, your functions run on *your thread*: the one that has called dgraft_replica_open or
 * dgraft_replica_dispatch last. They run only inside those two, dgraft_replica_close, and that thread's blocking calls.
 * In between, the thread may read the state without a lock. It meets no open transaction or unfinished `load`, but the
 * state may be stale, even older than before while it is rebuilt. After a `load` that has failed, or
 * dgraft_replica_state_lost, it stays as you have left it until the rebuild. Only `apply` may change it. Such a read
 * bypasses the replica, so check `diverged` in the status first.
 *
 * Watch the descriptor for reading, level- or edge-triggered, and call dgraft_replica_dispatch when it is readable.
 * That runs at most one batch of your functions, and waits for nothing. Within your functions it does nothing. Do not
 * read or close the descriptor. Stop watching it before you call dgraft_replica_close, on the same thread.
 *
 * A busy loop causes no election. But a call needs several dispatches, so the loop delays this member's calls and their
 * timeouts, and on the leader those of callers. A follower takes only as many commands as it can apply in about a
 * second, which slows the whole cluster if the majority needs that follower. When a batch has waited for 2 s, the
 * status says so; after 10 s, a leader hands over. `log` gets its lines only when you dispatch.
 *
 * The exceptions:
 *   - dgraft_replica_open blocks, at a first start for up to `first_start_ms`. Call it before your loop begins, or on
 *     another thread; then dispatch once before your first blocking call.
 *   - A blocking call runs the functions of its own replica only, and none while dgraft_replica_backup copies its file.
 *     A blocking call of caller.h runs none. Your functions can neither close another replica with this option, nor
 *     make a blocking call on one that this thread dispatches.
 *   - With `freeze`, `save` runs on a thread of its own. Without it, up to 32 MiB of saved bytes wait in memory for
 *     the disk, and commands wait for them. Beyond that, `save` and your loop wait for the disk, and `log` says so.
 *   - dgraft_replica_take reads the disk, and dgraft_replica_state_lost syncs a file, on your thread. After a crash,
 *     the replay notes its progress in a file there.
 *   - After `load`, `commit` may first get an empty bookmark. The real one follows in a batch without commands.
 *   - If dgraft aborts the process for a broken invariant, it writes the reason to stderr instead of `log`.
 *
 * Without the option, the descriptor is -1 and dgraft_replica_dispatch does nothing. The same holds in a test cluster,
 * which ignores the option, as do dgraft_replica_check and dgraft_replica_restore. */
int dgraft_replica_descriptor(struct dgraft_replica *replica);
void dgraft_replica_dispatch(struct dgraft_replica *replica);

/* What `apply` can learn about its command. */
struct dgraft_replica_context {
    /* These are the same on all members, so the state may depend on them. */
    uint64_t index; /* the command's place in the log: it grows, with gaps */
    uint64_t term;  /* grows with each new leader */
    /* The time of day when the leader accepted the command, since 1970, by the clocks of a majority. It never
     * decreases: if those are set back, it advances at 63/64 of real time until they have caught up. */
    uint64_t time_ns;

    /* Whether a call on this member waits for the command, and that call's `argument`. `apply` can store a result of
     * any size there. This is safe, because a call that has an `argument` does not end while its `apply` runs, even if
     * it times out. The same holds for every call once `apply` has asked for a context. If `apply` ran with
     * `caller_waits` set, the call's result has `delivered` set. `delivered` is false if `apply` ran before a retry
     * began, if this member received the command's effect in a snapshot, or if it has diverged. The state and the bytes
     * that `apply` returns must not depend on these two fields. `caller_waits` is false for a command from caller.h,
     * although its caller gets the reply. */
    bool caller_waits;
    void *argument;

    unsigned version; /* of the cluster's commands, from 1 on: the same on all members, like `index` */
};

/* In `apply`, describes the command that it was given. In a read or a query, it describes the newest applied entry, so
 * no later command has an earlier time; `caller_waits` is then false. Returns false anywhere else. */
bool dgraft_replica_get_context(struct dgraft_replica_context *context);

#define DGRAFT_REPLICA_NEVER UINT64_MAX

/* The option `next_due` writes the command that is due next into this struct, and returns when it is due, or
 * DGRAFT_REPLICA_NEVER. If that time has come, the leader submits the command, bypassing `accept`. All times are log
 * times, like `time_ns` above. The function must not change the state, but need not be deterministic.
 *
 * It runs on a leader that has applied all earlier commands: at once, when the returned time comes, and after commands
 * or an upgrade, but then at most every 10 ms. One command is under way at a time, and at most 100 a second.
 *
 * A command that stays due is applied once a leader serves. It may come late, twice or needlessly, and slightly early if
 * a clock steps back, so `apply` must check the deadline against its own `time_ns`. To add such a command to a running
 * service, return DGRAFT_REPLICA_NEVER until `version` has risen.
 *
 * While a command is overdue, as after an outage, linearizable reads and queries wait for that one command. They do not
 * if the log is full, or if a hanging disk or a long callback keeps the leader from applying the command that has set
 * the deadline. A read can skip the expired items that remain, by the time in its context.
 *
 * If the same command is due at the same time 100 times in a row, the leader slows it down to one a second, and
 * the status says `timer_stuck`. To work off a longer backlog at full pace, let the command or its time change.
 *
 * Give each kind of deadline its own command. If a delayed job's command also ended leases, they would get no grace.
 *
 * The struct belongs to the library, and is valid until the function returns. */
struct dgraft_replica_due {
    char command[64]; /* you write these two */
    size_t size;

    unsigned version; /* of the cluster's commands */

    /* When this leader began, or came back from a stall: more than a second in which it could not take commands, as in
     * a pause, a long `save`, a hanging or full disk, or a jump of the clocks. Nobody could renew a lease just before. */
    uint64_t serving_since_ns;

    /* At [id]: when this leader last heard that member, but at least `serving_since_ns`, and later by a pause of the
     * leader since. Its own is the present time. A member is heard even if its program hangs, but not while a full or
     * failed disk has halted it, or its disk hangs in an election. Allow at least an election timeout. */
    uint64_t heard_ns[65];
};

/* How many replies a member keeps for retries, and how many bytes. Beyond either, it drops the oldest. */
#define DGRAFT_REPLICA_KEPT_REPLIES_MAX     8192u
#define DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX 67108864u /* the newest one may be larger */

/* For `apply`: adds bytes to the command's *reply*, a result of any size besides the bytes that `apply` returns.
 * Call it on every member alike: only the member where the command was submitted copies the bytes. If the call has
 * ended as UNKNOWN, that member keeps the reply until a retry fetches it. The result has `reply_lost` set if the member
 * has dropped the reply, had no memory for it, was closed meanwhile, or received the command's effect in a saved state.
 * Members do not compare replies.
 *
 * `query` gives its answer with this function, too. caller.h has the limits for callers. Outside `apply` and `query`,
 * it silently does nothing, so a reply cannot be given later or from another thread. */
void dgraft_replica_reply(const void *bytes, size_t size);

/* For `apply` only: publishes an *event*, which callers get in order with dgraft_caller_follow. They choose events by
 * a prefix of the topic. Both arguments are copied. feed.h has the guarantees and the limits; a command that exceeds
 * those is a gap for all consumers, and is logged. Outside `apply`, it silently does nothing.
 *
 * Events must depend on the state and the command alone, like the state: a consumer gets them from whichever member
 * leads. So a program that changes what it publishes, or begins to publish, must do so from a new `version` of the
 * cluster on. dgraft_replica_check compares events, but running members do not. */
void dgraft_replica_publish(const char *topic, const void *data, size_t size);

/* For `query` only: rejects the query, and discards any reply made before or after this call. The caller's call ends as
 * NOT_DONE, and its `why` has the first 400 bytes of this sentence, escaped for printing as caller.h describes. Outside
 * `query`, it silently does nothing. */
void dgraft_replica_refuse(const char *why);

/* For `query` only: says that there is no answer yet. The caller waits, and `query` runs again after later commands,
 * and about once a second without any, until it answers or the call times out. Any reply of this run is discarded, but
 * dgraft_replica_refuse takes precedence. Nothing goes into the log. Outside `query`, it silently does nothing.
 *
 * `query` does not run after every single command, so it can miss a state. Wait for a condition that stays true: "the
 * version is not 7", not "the version is 8".
 *
 * After a change, the leader runs all waiting queries again, but gives them only about a tenth of its time, so keep
 * `query` quick. The leader keeps up to 4,096 waiting queries of up to 4 KiB each. A further or larger query still
 * waits, but runs only when its caller resends it, about once a second. */
void dgraft_replica_postpone(void);

/* Returns whether this thread runs one of your functions for a replica, so that it must not wait for a call. It is for
 * bindings whose language may run any code there, such as destructors. */
bool dgraft_replica_calls_back(void);

#ifdef __cplusplus
}
#endif

#endif
