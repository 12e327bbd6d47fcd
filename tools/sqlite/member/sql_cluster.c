/* Waits for the replica on behalf of connections (sql_cluster.h). */
#include "sql_cluster.h"

#include "sql_process.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Fails if waiting would not help. */
static int check_usable(struct sql_cluster *cluster, struct sql_why *why)
{
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const int fault = cluster->machine.fault;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    if (cluster->closed) {
        return SQL_FAIL(why, SQL_NOT_DONE, "the member's process is ending");
    }
    return sql_fail_io(why, fault, "this member cannot store the database") == SQLITE_FULL ? SQLITE_FULL : SQLITE_OK;
}

static bool report_progress(void *argument, uint64_t *progress)
{
    struct sql_cluster *cluster = argument;
    *progress = cluster->machine.progress;
    return true;
}

/* Returns the options of a call that waits until this member has made no progress for `wait_ms`. */
static struct dgraft_replica_call patient_call(struct sql_cluster *cluster, unsigned wait_ms)
{
    return (struct dgraft_replica_call){.argument = cluster, .timeout_ms = wait_ms, .keeps_waiting = report_progress};
}

static int fail_to_begin(struct sql_cluster *cluster, const char *what, const struct dgraft_replica_result *result,
                         struct sql_why *why)
{
    const int code = check_usable(cluster, why);
    return code != SQLITE_OK ? code : SQL_FAIL(why, SQL_NOT_DONE, "%s: %s", what, result->why);
}

/* Waits for a state of this freshness. A local one has to wait only while it is rebuilt. */
static int await_state(struct sql_cluster *cluster, enum sql_freshness freshness, unsigned wait_ms, struct sql_why *why)
{
    struct dgraft_replica_call call = patient_call(cluster, wait_ms);
    struct dgraft_replica_result result;
    const int code = check_usable(cluster, why);
    call.local = freshness != SQL_FRESHNESS_NEWEST;
    if (code == SQLITE_OK && dgraft_replica_read_with(cluster->replica, NULL, &call, &result) != DGRAFT_REPLICA_DONE) {
        return fail_to_begin(cluster, "the transaction cannot begin", &result, why);
    }
    return code;
}

int sql_cluster_tell(struct sql_cluster *cluster, struct sql_command command, unsigned wait_ms, struct sql_why *why)
{
    uint8_t bytes[SQL_COMMAND_HEAD_BYTES];
    const struct dgraft_replica_call call = patient_call(cluster, wait_ms);
    struct dgraft_replica_result result;
    const int code = check_usable(cluster, why);
    command.member = cluster->id;
    const size_t size = sql_command_encode(&command, bytes);
    if (code == SQLITE_OK &&
        dgraft_replica_submit_with(cluster->replica, bytes, size, &call, &result) != DGRAFT_REPLICA_DONE) {
        return fail_to_begin(cluster, "the transaction cannot begin", &result, why);
    }
    return code;
}

void sql_cluster_give_back(struct sql_cluster *cluster, unsigned timeout_ms)
{
    const struct sql_command give = {.kind = SQL_COMMAND_GIVE, .member = cluster->id};
    const struct dgraft_replica_call call = {.timeout_ms = timeout_ms};
    struct dgraft_replica_result result;
    uint8_t bytes[SQL_COMMAND_HEAD_BYTES];
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const bool holds_write_token = cluster->machine.state.ledger.holder == cluster->id;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    if (holds_write_token) {
        (void)dgraft_replica_submit_with(cluster->replica, bytes, sql_command_encode(&give, bytes), &call, &result);
    }
}

static uint32_t epoch_of(const struct sql_cluster *cluster)
{
    return cluster->machine.state.ledger.members[cluster->id - 1].epoch;
}

/* Runs only on a state that is up to date, and not lost. */
static void note_caught_up(void *state, void *argument)
{
    struct sql_cluster *cluster = argument;
    (void)state;
    (void)pthread_mutex_lock(&cluster->machine.lock);
    cluster->machine.unconfirmed = false;
    if (cluster->settled_epoch == 0) {
        cluster->settled_epoch = epoch_of(cluster) + UINT64_C(1);
    }
    (void)pthread_mutex_unlock(&cluster->machine.lock);
}

int sql_cluster_catch_up(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why)
{
    const struct dgraft_replica_call call = patient_call(cluster, wait_ms);
    struct dgraft_replica_result result;
    const int code = check_usable(cluster, why);
    if (code == SQLITE_OK &&
        dgraft_replica_read_with(cluster->replica, note_caught_up, &call, &result) != DGRAFT_REPLICA_DONE) {
        return fail_to_begin(cluster, "this member has not caught up since its start, which needs a majority once",
                             &result, why);
    }
    return code;
}

int sql_cluster_settle(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why)
{
    for (;;) {
        (void)pthread_mutex_lock(&cluster->machine.lock);
        const uint64_t wanted = cluster->settled_epoch;
        const bool settled = epoch_of(cluster) >= wanted;
        (void)pthread_mutex_unlock(&cluster->machine.lock);
        if (wanted != 0) {
            const struct sql_command fence = {.kind = SQL_COMMAND_FENCE, .epoch = (uint32_t)(wanted - 1)};
            return settled ? SQLITE_OK : sql_cluster_tell(cluster, fence, wait_ms, why);
        }
        const int code = sql_cluster_catch_up(cluster, wait_ms, why);
        if (code != SQLITE_OK) {
            return code;
        }
    }
}

/* A state that is being rebuilt passes through old versions, which nobody may see. */
static bool try_open_view(struct sql_machine *machine, struct sql_view *view)
{
    (void)pthread_mutex_lock(&machine->lock);
    const bool readable =
        machine->fault == 0 && !machine->unconfirmed && machine->state.ledger.version == machine->newest_version;
    if (readable) {
        sql_view_open(view, machine->state.image, machine->newest_version);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    return readable;
}

static int await_rebuild(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why)
{
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const bool unconfirmed = cluster->machine.unconfirmed;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    return unconfirmed ? sql_cluster_catch_up(cluster, wait_ms, why)
                       : await_state(cluster, SQL_FRESHNESS_LOCAL, wait_ms, why);
}

int sql_cluster_open_view(struct sql_cluster *cluster, enum sql_freshness freshness, unsigned wait_ms,
                          struct sql_view *view, struct sql_why *why)
{
    int code = SQLITE_OK;
    if (freshness == SQL_FRESHNESS_NEWEST && (code = sql_cluster_settle(cluster, wait_ms, why)) == SQLITE_OK) {
        code = await_state(cluster, freshness, wait_ms, why);
    }
    for (uint64_t end_ns = 0; code == SQLITE_OK && !try_open_view(&cluster->machine, view);) {
        if (freshness == SQL_FRESHNESS_STORED || (end_ns != 0 && sql_now_ns() >= end_ns)) {
            return SQL_FAIL(why, SQL_NOT_DONE, "this member is still rebuilding its file");
        }
        sql_pause_ms(2);
        code = await_rebuild(cluster, wait_ms, why);
        end_ns = end_ns != 0 ? end_ns : sql_now_ns() + wait_ms * NS_PER_MS;
    }
    return code;
}

int sql_cluster_fail_read(struct sql_cluster *cluster, const struct sql_view *view, int error, struct sql_why *why)
{
    if (error != 0 && !cluster->closed) {
        sql_machine_report(&cluster->machine, cluster->replica, view, error);
    }
    return sql_fail_io(why, error, "cannot read this member's copy, so run the transaction again");
}

/* The outcome of a commit is taken from the ledger, which has it even if the result is lost or late. */
int sql_cluster_submit(struct sql_cluster *cluster, const struct sql_command *command, uint8_t *bytes,
                       struct sql_view *view, unsigned wait_ms, struct sql_why *why)
{
    struct sql_machine *machine = &cluster->machine;
    struct sql_awaited awaited = {.member = cluster->id, .transaction = command->transaction, .view = view};
    struct dgraft_replica_result result;
    const bool commits = command->kind == SQL_COMMAND_COMMIT;
    const size_t size = sql_command_encode(command, bytes) + command->change_bytes;
    const struct dgraft_replica_call call = patient_call(cluster, wait_ms);
    int code = check_usable(cluster, why);
    if (code != SQLITE_OK) {
        return code;
    }
    (void)pthread_mutex_lock(&machine->lock);
    machine->awaited = &awaited;
    (void)pthread_mutex_unlock(&machine->lock);
    const enum dgraft_replica_end end = dgraft_replica_submit_with(cluster->replica, bytes, size, &call, &result);
    (void)pthread_mutex_lock(&machine->lock);
    machine->awaited = NULL;
    /* DONE without a result may come from a saved state that could not be loaded. */
    const bool judged = end == DGRAFT_REPLICA_DONE && result.size == 1;
    if (awaited.committed || (judged && result.bytes[0] != 0)) {
        code = SQLITE_OK;
    } else if (judged) {
        code = SQL_FAIL(why, SQL_NOT_DONE, "not committed, because another member has written meanwhile: run it again");
    } else if (end == DGRAFT_REPLICA_NOT_DONE || !commits) {
        code = SQL_FAIL(why, SQL_NOT_DONE, "not committed: %s", result.why);
    } else {
        cluster->settled_epoch = command->epoch + UINT64_C(1);
        code = SQL_FAIL(why, SQL_UNKNOWN, "the commit's outcome is unknown, and the next read here shows it: %s",
                        result.why);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    if (code == SQLITE_OK && commits && (!awaited.committed || view->image == NULL)) {
        sql_view_close(view);
        view->size = command->file_bytes; /* so that reading a new page fails, instead of giving zeros */
    }
    return code;
}

void sql_cluster_describe(struct sql_cluster *cluster, char *text, size_t text_bytes)
{
    struct dgraft_replica_status status = {.why = "the member's process is ending"};
    char escaped[6 * sizeof status.why] = "";
    char *end = escaped;
    if (!cluster->closed) {
        dgraft_replica_get_status(cluster->replica, &status);
    }
    for (const char *at = status.states_differ ? status.difference : status.why; *at != '\0'; at++) {
        const bool plain = (unsigned char)*at >= ' ' && *at != '"' && *at != '\\';
        end += snprintf(end, 7, plain ? "%c" : "\\u%04x", (unsigned char)*at);
    }
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const struct sql_ledger *ledger = &cluster->machine.state.ledger;
    (void)snprintf(
        text, text_bytes,
        "{\"id\": %u, \"leader\": %u, \"members\": %u, \"healthy\": %s, \"why\": \"%s\", \"commits\": %" PRIu64
        ", \"bytes\": %" PRIu64 ", \"turn\": %u, \"pid\": %d}",
        cluster->id, status.leader, status.members, status.healthy ? "true" : "false", escaped, ledger->version,
        ledger->file_bytes, ledger->holder, (int)getpid());
    (void)pthread_mutex_unlock(&cluster->machine.lock);
}
