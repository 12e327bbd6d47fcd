/* A client for your own replicated program. Any process can use it to submit commands to the members of replica.h, and
 * to ask them questions. The members need the callbacks `accept` and `query`.
 *
 *     char why[DGRAFT_REPLICA_WHY_BYTES];
 *     struct dgraft_replica_result result;
 *     struct dgraft_caller_options options = {.servers = "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"};
 *     struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
 *     if (caller != NULL && dgraft_caller_submit(caller, "add", 3, &result) == DGRAFT_REPLICA_DONE) ...
 *     dgraft_caller_close(caller);
 *
 * Each call finds the leader, and repeats its request until it is answered or the time is up. A command is applied at
 * most once, however often it is repeated. Calls end as those of replica.h do, and fill in the same result.
 *
 * A caller may stay open, and idle, for any time. During calls, and only then, it follows changes of members, names and
 * keys, and a restore, as the client of kv.h does. It must be able to reach every member.
 *
 * Threads: any number of threads may share a caller, and their requests travel together. It has 32 commands in flight,
 * and queues the others. A thread that is cancelled (pthread_cancel) during a call completes it. Signal handlers must
 * not call these functions. A member's callbacks must call none that waits: they could wait for themselves.
 *
 * Processes: a caller belongs to the process that opened it. In a child made by fork, calls end as NOT_DONE, or
 * GIVEN_UP for a retry. Asynchronous ones are refused as CLOSED, and no `done` runs. Cancelling, stopping and closing
 * do nothing: open another caller there. */
#ifndef DGRAFT_CALLER_H
#define DGRAFT_CALLER_H

#include "replica.h"

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_CALLER_BYTES_MAX 1048576u /* largest size of a command, a question, or the reply to either */
#define DGRAFT_CALLER_CALLS_MAX 8192u    /* asynchronous calls of one caller that are under way */

struct dgraft_caller; /* a client of one cluster */

/* The `cause` in the result of a call that is NOT_DONE. After any other end it is OTHER. */
enum dgraft_caller_cause {
    DGRAFT_CALLER_OTHER = 0,       /* see `why`: a wrong argument, a stopped caller, or no member takes such calls */
    DGRAFT_CALLER_REFUSED = 1,     /* by `accept` or `query`, or `query` has failed */
    DGRAFT_CALLER_UNAVAILABLE = 2, /* no leader has answered in time */
    DGRAFT_CALLER_NOT_YET = 3      /* the time is up, and a leader had postponed the question in the last 1.15 s */
};

/* Strings are needed only until dgraft_caller_open returns. */
struct dgraft_caller_options {
    /* 1 to 64 members, as "HOST:PORT,HOST:PORT" or as in their option `members`. One that runs is enough to find the
     * others. After "tcp://", the caller uses TCP: one member with "udp+tcp://" in `listen` relays to all. */
    const char *servers;

    /* File with the callers' key, made by `raftctl key callers`. The clients' and the cluster's key work, too. NULL: the
     * cluster has no key. */
    const char *key_file;

    /* The members' option `program`. Members with another name refuse the calls, which guards against a wrong port.
     * Only a key tells two clusters of one program apart. NULL: any program. */
    const char *program;

    unsigned timeout_ms; /* how long each call waits at most; 0: 10,000 */
};

/* Opens a caller. It looks up names, but contacts no member, so the cluster need not run yet. Returns NULL on failure,
 * as when no name in `servers` resolves, and writes a sentence to `why`, which has space for `why_bytes`
 * (DGRAFT_REPLICA_WHY_BYTES is enough). errno is then EAGAIN if threads were short. */
struct dgraft_caller *dgraft_caller_open(const struct dgraft_caller_options *options, char *why, size_t why_bytes);

/* Submits a command, and waits until the leader has applied it. `result` may be NULL.
 *
 * After DONE, `bytes` has what `apply` returned, and `reply` what it passed to dgraft_replica_reply; pass that to
 * free(). `reply_lost` is set if the reply is too large, or if the request had to be repeated and the leader no longer
 * has the reply: each member keeps the newest 16 MiB of them in memory. `result_lost` is set, and `size` is 0, if a
 * start with a `bookmark` has skipped the command.
 *
 * After NOT_DONE, see `cause` and `why`. If `accept` has refused the command, that is the program's own sentence. After
 * UNKNOWN, call dgraft_caller_retry. */
enum dgraft_replica_end dgraft_caller_submit(struct dgraft_caller *caller, const void *command, size_t size,
                                             struct dgraft_replica_result *result);

/* Continues a command that ended as UNKNOWN: pass the same command and the same `result`. If the command was done
 * meanwhile, this returns DONE with its result. Otherwise the command is done now, or ends as NOT_DONE. Call it as long
 * as it returns UNKNOWN. Any caller of the cluster can make the retry, also in another process: it needs only `session`,
 * `sequence` and `token` of the result.
 *
 * Returns GIVEN_UP if the members no longer remember whether the command was done. They do so for at least five minutes,
 * unless 2,048 other callers open or use sessions meanwhile, or the cluster is restored. It also returns GIVEN_UP if the
 * caller was stopped. Returns NOT_DONE if `result` does not come from an UNKNOWN command. */
enum dgraft_replica_end dgraft_caller_retry(struct dgraft_caller *caller, const void *command, size_t size,
                                            struct dgraft_replica_result *result);

/* Has the leader's `query` answer a question. The answer reflects every command that was done before this call. Returns
 * DONE or NOT_DONE; it is always safe to ask again. After DONE, `reply` is the answer, or NULL if that is empty; pass it
 * to free(). A zero byte follows every reply, which `reply_size` does not count. `result` may be NULL.
 *
 * If `query` calls dgraft_replica_postpone, this call waits for a later state, also across a change of leader. Waiting
 * questions hold up no other call, unless their repetitions fill the link: 1,000 take about 2 Mbit/s. A caller may have
 * 4,096; a further one ends as NOT_DONE. */
enum dgraft_replica_end dgraft_caller_query(struct dgraft_caller *caller, const void *question, size_t size,
                                            struct dgraft_replica_result *result);

enum dgraft_caller_kind { DGRAFT_CALLER_SUBMIT = 1, DGRAFT_CALLER_RETRY = 2, DGRAFT_CALLER_QUERY = 3 };

/* Makes one of the three calls above with a timeout of its own; 0: the caller's.
 *
 *     dgraft_caller_call(caller, DGRAFT_CALLER_QUERY, question, size, &result, 60000)
 *
 * The macro passes the size of your result. Bindings pass 632 for that of version 0.5.0, the smallest there is. */
#define dgraft_caller_call(...) dgraft_caller_call_sized(dgraft_replica_header_sizes.result, __VA_ARGS__)
enum dgraft_replica_end dgraft_caller_call_sized(size_t result_bytes, struct dgraft_caller *caller,
                                                 enum dgraft_caller_kind kind, const void *bytes, size_t size,
                                                 struct dgraft_replica_result *result, unsigned timeout_ms);

/* Starts one of the three calls, and returns at once. The bytes are copied. Of `call`, it uses `done`, `argument`,
 * `timeout_ms`, which counts from now (0: the caller's), and `retry`, which only a RETRY has.
 *
 *     struct dgraft_replica_call call = {.done = take_answer, .argument = request, .timeout_ms = 60000};
 *     if (dgraft_caller_call_async(caller, DGRAFT_CALLER_QUERY, question, size, &call) != DGRAFT_REPLICA_STARTED) ...
 *
 * After STARTED, `done` is called exactly once: perhaps before this function has returned, and before
 * dgraft_caller_close returns at the latest. The result and its `reply` are valid until `done` returns; free neither.
 *
 * `done` runs on the caller's one thread, which the first such call starts, and which blocks signals as a replica's
 * threads do. All calls of the caller wait meanwhile, so queue the result and wake your event loop. `done` may start
 * and cancel calls, and stop or close the caller. Calls that wait end there as NOT_DONE, or GIVEN_UP for a retry.
 *
 * Unlike a replica's, these commands have no order. If one depends on another, start it when that is DONE.
 *
 * Returns BUSY beyond DGRAFT_CALLER_CALLS_MAX calls or 64 MiB, or if memory or threads are short: try again on a timer.
 * Returns CLOSED if the caller was stopped, and INVALID for wrong arguments. A retry that does not start leaves its
 * command UNKNOWN. */
#define dgraft_caller_call_async(...) dgraft_caller_call_async_sized(&dgraft_replica_header_sizes, __VA_ARGS__)
enum dgraft_replica_start dgraft_caller_call_async_sized(const struct dgraft_replica_sizes *sizes,
                                                         struct dgraft_caller *caller, enum dgraft_caller_kind kind,
                                                         const void *bytes, size_t size,
                                                         const struct dgraft_replica_call *call);

/* Cancels the asynchronous calls that are under way with this `argument`, and returns at once. Each still gets its
 * `done`, so keep the argument's memory until then. A NULL caller is ignored.
 *
 * A question ends as NOT_DONE, with the cause OTHER, unless its answer comes first. So does a command that has not been
 * sent, but a retry stays UNKNOWN. A command or retry that has been sent goes on to its own end. */
void dgraft_caller_cancel(struct dgraft_caller *caller, void *argument);

/* Ends the calls under way, as UNKNOWN or NOT_DONE, and refuses all later ones. It waits for nothing. If other threads
 * may still begin calls, call this, wait for these threads, and then close the caller. NULL is ignored. */
void dgraft_caller_stop(struct dgraft_caller *caller);

/* Stops the caller, and waits for every `done`, so hold no lock that these need. If `done` itself closes the caller,
 * the others follow when it has returned. As soon as all calls have returned, the session ends and the caller is freed.
 * From now on only `done` may use the caller, and its calls are refused. NULL is ignored. */
void dgraft_caller_close(struct dgraft_caller *caller);

#ifdef __cplusplus
}
#endif

#endif
