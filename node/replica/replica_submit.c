/* Submits a command, and repeats it until its result is known or the time is up (replica_state.h). */
#include "node_private.h"
#include "replica_state.h"
#include "sessions.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_FIRST_NS (1 * REPLICA_MS)
#define PAUSE_MAX_NS   (50 * REPLICA_MS)

enum { TIMEOUT_MS = 10000 };

static dgraft_time_ns deadline_of(unsigned timeout_ms)
{
    return dgraft_replica_now_ns() + (timeout_ms != 0 ? timeout_ms : TIMEOUT_MS) * REPLICA_MS;
}

__attribute__((format(printf, 3, 4))) static enum dgraft_replica_end
end(struct dgraft_replica_result *result, enum dgraft_replica_end how, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(result->why, sizeof result->why, format, arguments);
    va_end(arguments);
    return how;
}

/* Begins a call. Returns false and a sentence if it would wait for itself, or if the replica is closed. */
static bool begin(struct dgraft_replica *replica, struct dgraft_replica_result *result)
{
    if (dgraft_replica_entered(replica)) {
        (void)end(result, DGRAFT_REPLICA_NOT_DONE,
                  "called from within apply, save, load, log or look, this would wait for itself: call it from another "
                  "thread");
        return false;
    }
    const char *refusal = dgraft_replica_begin(replica);
    if (refusal != NULL) {
        (void)end(result, DGRAFT_REPLICA_NOT_DONE, "%s", refusal);
    }
    return refusal == NULL;
}

/* Finds the address at which this node reaches the leader. While the node is busy, the last address counts. *ended
 * becomes true if the request's session is known to have ended. */
static bool find_leader(struct dgraft_replica *replica, dgraft_node_id leader, const struct replica_ask *ask,
                        struct dgraft_address *to, bool *ended)
{
    const struct node_route route =
        dgraft_node_route(replica->node, leader, ask->kind == REPLICA_COMMAND ? ask->client : 0);
    *ended = route.session_ended;
    (void)pthread_mutex_lock(&replica->lock);
    if (route.found) {
        replica->leader_at = route.address;
        replica->leader_was = leader;
    }
    const bool found = replica->leader_was == leader;
    *to = replica->leader_at;
    (void)pthread_mutex_unlock(&replica->lock);
    return found;
}

static enum replica_verdict try_leader(struct dgraft_replica *replica, struct replica_connection *connection,
                                       struct replica_ask *ask)
{
    struct dgraft_address to;
    bool ended = false;
    const dgraft_node_id leader = atomic_load(&replica->leader);
    if (leader == replica->id) {
        return dgraft_replica_try_here(replica, connection, ask);
    }
    if (leader == 0 || !find_leader(replica, leader, ask, &to, &ended)) {
        return REPLICA_VERDICT_AGAIN;
    }
    if (ended && !ask->maybe_done) {
        return REPLICA_VERDICT_NO_SESSION; /* once the command is sent, it can no longer move to another session */
    }
    return dgraft_replica_try_there(replica, connection, &to, ask);
}

/* Waits a little, or less if another member becomes the leader. Returns false if there is no time left. */
static bool pause_before_retry(struct dgraft_replica *replica, dgraft_time_ns *pause_ns, dgraft_time_ns deadline_ns)
{
    const dgraft_time_ns now_ns = dgraft_replica_now_ns();
    const dgraft_time_ns until_ns = now_ns + *pause_ns;
    *pause_ns = 2 * *pause_ns < PAUSE_MAX_NS ? 2 * *pause_ns : PAUSE_MAX_NS;
    (void)pthread_mutex_lock(&replica->lock);
    if (!replica->closing) {
        dgraft_replica_wait(replica, &replica->changed, until_ns < deadline_ns ? until_ns : deadline_ns);
    }
    const bool closing = replica->closing;
    (void)pthread_mutex_unlock(&replica->lock);
    return !closing && dgraft_replica_now_ns() < deadline_ns;
}

/* Tries until the request is done or refused, or the time is up. */
static enum replica_verdict carry_out(struct dgraft_replica *replica, struct replica_connection *connection,
                                      struct replica_ask *ask)
{
    dgraft_time_ns pause_ns = PAUSE_FIRST_NS;
    enum replica_verdict verdict;
    do {
        verdict = try_leader(replica, connection, ask);
        ask->maybe_done = ask->maybe_done || verdict == REPLICA_VERDICT_SILENT;
    } while ((verdict == REPLICA_VERDICT_AGAIN || verdict == REPLICA_VERDICT_SILENT) &&
             pause_before_retry(replica, &pause_ns, ask->deadline_ns));
    return verdict;
}

/* Ends a call whose time was up, or which was interrupted by closing. `connection` is NULL if it had none. */
static enum dgraft_replica_end end_timed_out(struct dgraft_replica *replica,
                                             const struct replica_connection *connection,
                                             struct dgraft_replica_result *result, bool maybe)
{
    const enum dgraft_replica_end how = maybe ? DGRAFT_REPLICA_UNKNOWN : DGRAFT_REPLICA_NOT_DONE;
    const char *rest = maybe ? "; the command may have been done: dgraft_replica_retry finds out" : "";
    struct dgraft_replica_status status;
    (void)pthread_mutex_lock(&replica->lock);
    const bool closing = replica->closing;
    (void)pthread_mutex_unlock(&replica->lock);
    if (closing) {
        return end(result, how, "the replica was closed before the call was through%s",
                   maybe ? "; the command may have been done" : "");
    }
    dgraft_replica_describe(replica, &status);
    if (status.healthy && connection != NULL && connection->obstacle[0] != 0) {
        return end(result, how, "not done in time: %s%s", connection->obstacle, rest);
    }
    if (!status.healthy) {
        return end(result, how, "not done in time: %.300s%s", status.why, rest);
    }
    return end(result, how, "not done in time, although member %u leads: give it more time, or look at its load%s",
               status.leader, rest);
}

/* Ends a command: the result gets the bytes that apply returned, or a sentence. */
static enum dgraft_replica_end end_command(struct dgraft_replica *replica, const struct replica_connection *connection,
                                           const struct replica_ask *ask, enum replica_verdict verdict,
                                           struct dgraft_replica_result *result)
{
    const size_t size = ask->got_size < sizeof result->bytes ? ask->got_size : sizeof result->bytes;
    switch (verdict) {
    case REPLICA_VERDICT_DONE:
        result->size = size;
        memcpy(result->bytes, ask->got, size);
        return DGRAFT_REPLICA_DONE;
    case REPLICA_VERDICT_REFUSED:
        return end(result, DGRAFT_REPLICA_UNKNOWN, "the leader refused it, but it may have been done: %.400s",
                   (const char *)ask->got);
    case REPLICA_VERDICT_NO_SESSION:
        return end(result, DGRAFT_REPLICA_UNKNOWN,
                   "nobody remembers whether the command was done, because that is too long ago or the cluster was "
                   "restored: look at the state");
    case REPLICA_VERDICT_NONE:
    case REPLICA_VERDICT_AGAIN:
    case REPLICA_VERDICT_SILENT:
        break;
    }
    return end_timed_out(replica, connection, result, ask->maybe_done);
}

/* Returns whether the connection's session will last long enough, has a sequence left, and still remembers a command
 * whose end is unknown if it gets one more. */
static bool session_usable(const struct replica_connection *connection)
{
    return connection->session != 0 && dgraft_replica_now_ns() - connection->used_at_ns < REPLICA_SESSION_NS / 2 &&
           dgraft_session_token(connection->sequence + 1) == connection->token &&
           (connection->unsure == 0 || connection->sequence + 1 - connection->unsure < SESSION_WINDOW);
}

/* Opens a session, unless the connection has a usable one. */
static bool session_open(struct dgraft_replica *replica, struct replica_connection *connection,
                         dgraft_time_ns deadline_ns)
{
    struct replica_ask ask = {.kind = REPLICA_SESSION, .client = replica->id, .deadline_ns = deadline_ns};
    if (session_usable(connection)) {
        return true;
    }
    /* If this fails, the next request has the same sequence, and a late answer to this one counts. */
    ask.sequence = dgraft_session_next_block(connection->sequence);
    if (carry_out(replica, connection, &ask) != REPLICA_VERDICT_DONE) {
        return false;
    }
    connection->sequence = ask.sequence;
    connection->token = dgraft_session_token(ask.sequence);
    connection->session = ask.index;
    connection->unsure = 0;
    return true;
}

/* Submits a command in the connection's session. A session that has ended is replaced, unless the command may have been
 * done in it. */
static enum dgraft_replica_end submit(struct dgraft_replica *replica, struct replica_connection *connection,
                                      struct replica_ask *ask, struct dgraft_replica_result *result)
{
    enum replica_verdict verdict = REPLICA_VERDICT_NO_SESSION;
    while (verdict == REPLICA_VERDICT_NO_SESSION && !ask->maybe_done) {
        if (!session_open(replica, connection, ask->deadline_ns)) {
            return end_timed_out(replica, connection, result, false);
        }
        ask->client = connection->session;
        ask->sequence = ++connection->sequence;
        connection->used_at_ns = dgraft_replica_now_ns();
        verdict = carry_out(replica, connection, ask);
        connection->session = verdict == REPLICA_VERDICT_NO_SESSION ? 0 : connection->session;
    }
    const enum dgraft_replica_end how = end_command(replica, connection, ask, verdict, result);
    if (how == DGRAFT_REPLICA_UNKNOWN) {
        connection->unsure = connection->unsure != 0 ? connection->unsure : ask->sequence;
        result->session = ask->client;
        result->sequence = ask->sequence;
    }
    return how;
}

enum dgraft_replica_end dgraft_replica_submit(struct dgraft_replica *replica, const void *command, size_t size,
                                              struct dgraft_replica_result *result, unsigned timeout_ms)
{
    struct dgraft_replica_result own = {.size = 0};
    struct replica_ask ask = {
        .kind = REPLICA_COMMAND, .bytes = command, .size = size, .deadline_ns = deadline_of(timeout_ms)};
    result = result != NULL ? result : &own;
    memset(result, 0, sizeof *result);
    if (size > DGRAFT_REPLICA_COMMAND_BYTES_MAX) {
        return end(result, DGRAFT_REPLICA_NOT_DONE,
                   "the command has %zu bytes, and at most %u are possible: submit it in parts", size,
                   DGRAFT_REPLICA_COMMAND_BYTES_MAX);
    }
    if (!begin(replica, result)) {
        return DGRAFT_REPLICA_NOT_DONE;
    }
    enum dgraft_replica_end how;
    struct replica_connection *connection = dgraft_replica_connection_take(replica, ask.deadline_ns);
    if (connection != NULL) {
        how = submit(replica, connection, &ask, result);
        dgraft_replica_connection_give(replica, connection);
    } else {
        how = end_timed_out(replica, NULL, result, false);
    }
    dgraft_replica_leave(replica);
    return how;
}

enum dgraft_replica_end dgraft_replica_retry(struct dgraft_replica *replica, const void *command, size_t size,
                                             struct dgraft_replica_result *result, unsigned timeout_ms)
{
    struct replica_ask ask = {.kind = REPLICA_COMMAND,
                              .bytes = command,
                              .size = size,
                              .client = result->session,
                              .sequence = result->sequence,
                              .deadline_ns = deadline_of(timeout_ms),
                              .maybe_done = true};
    if (result->session == 0 || size > DGRAFT_REPLICA_COMMAND_BYTES_MAX) {
        return end(result, result->session == 0 ? DGRAFT_REPLICA_NOT_DONE : DGRAFT_REPLICA_GIVEN_UP,
                   "there is nothing to retry: give the command and the result of a call that ended as UNKNOWN");
    }
    if (!begin(replica, result)) {
        return DGRAFT_REPLICA_GIVEN_UP;
    }
    enum dgraft_replica_end how;
    struct replica_connection *connection = dgraft_replica_connection_take(replica, ask.deadline_ns);
    if (connection != NULL) {
        const enum replica_verdict verdict = carry_out(replica, connection, &ask);
        how = end_command(replica, connection, &ask, verdict, result);
        result->session = how == DGRAFT_REPLICA_UNKNOWN ? result->session : 0;
        how = verdict == REPLICA_VERDICT_NO_SESSION ? DGRAFT_REPLICA_GIVEN_UP : how;
        dgraft_replica_connection_give(replica, connection);
    } else {
        how = end_timed_out(replica, NULL, result, true);
    }
    dgraft_replica_leave(replica);
    return how;
}

enum dgraft_replica_end dgraft_replica_read(struct dgraft_replica *replica, void (*look)(void *state, void *argument),
                                            void *argument, struct dgraft_replica_result *result, unsigned timeout_ms)
{
    struct dgraft_replica_result own = {.size = 0};
    const dgraft_time_ns deadline_ns = deadline_of(timeout_ms);
    dgraft_time_ns pause_ns = PAUSE_FIRST_NS;
    enum replica_verdict verdict;
    result = result != NULL ? result : &own;
    result->why[0] = 0; /* the rest may belong to a command that is still to be retried */
    if (!begin(replica, result)) {
        return DGRAFT_REPLICA_NOT_DONE;
    }
    do {
        verdict = dgraft_replica_look_here(replica, look, argument, deadline_ns);
    } while (verdict == REPLICA_VERDICT_AGAIN && pause_before_retry(replica, &pause_ns, deadline_ns));
    const enum dgraft_replica_end how =
        verdict == REPLICA_VERDICT_DONE ? DGRAFT_REPLICA_DONE : end_timed_out(replica, NULL, result, false);
    dgraft_replica_leave(replica);
    return how;
}
