/* Waits for the replica on behalf of connections (sql_cluster.h). */
#include "sql_cluster.h"

#include "node/replica/base/replica_open.h"
#include "sql_outcome.h"
#include "sql_process.h"
#include "sql_sibling.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/sqlite/member/ahead/sql_ahead.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FENCE_MIN_MS 500u
#define FIND_OUT_NS  (20 * NS_PER_S)

/* A PART or COMMIT that is under way. */
struct sql_sending {
    struct sql_cluster *cluster;
    struct sql_caller caller;
    bool commits;
    uint32_t epoch;
    uint64_t version; /* that its transaction has read */
    struct sql_awaited awaited;
};

/* The kernel closes a process's sockets before anybody can see that it has ended. */
static bool has_died(const struct sql_caller *caller)
{
    struct pollfd hangup = {.fd = caller->socket};
    return caller->socket >= 0 && poll(&hangup, 1, 0) > 0;
}

/* Fails if waiting would not help. */
static int check_usable(struct sql_cluster *cluster, struct sql_why *why)
{
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const int fault = cluster->machine.full != 0 ? cluster->machine.full : cluster->machine.fault;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    if (cluster->closed) {
        return SQL_FAIL(why, SQL_NOT_DONE, "the member's process is ending");
    }
    return sql_fail_io(why, fault, "this member cannot store the database") == SQLITE_FULL ? SQLITE_FULL : SQLITE_OK;
}

/* A member that runs out of room ends the calls that wait, as it refuses new ones. */
static bool report_progress(void *argument, uint64_t *progress)
{
    struct sql_cluster *cluster = argument;
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const bool is_full = cluster->machine.full != 0;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    *progress = cluster->machine.progress;
    return !is_full;
}

/* Returns the options of a call that waits until this member has made no progress for `wait_ms`. */
static struct dgraft_replica_call patient_call(struct sql_cluster *cluster, unsigned wait_ms)
{
    return (struct dgraft_replica_call){.argument = cluster, .timeout_ms = wait_ms, .keeps_waiting = report_progress};
}

/* A member without room for its log or a snapshot lets calls wait until their time is up. */
static int fail_to_begin(struct sql_cluster *cluster, const char *what, const struct dgraft_replica_result *result,
                         struct sql_why *why)
{
    const int code = check_usable(cluster, why);
    if (code != SQLITE_OK) {
        return code;
    }
    struct dgraft_replica_status status = {.lacks_room = false};
    dgraft_replica_get_status(cluster->replica, &status);
    const int error = sql_machine_check_room(&cluster->machine, 0, 0);
    const bool is_full = error != 0 ? sql_is_full(error) : status.lacks_room;
    return SQL_FAIL(why, is_full ? SQLITE_FULL : SQL_NOT_DONE, "%s: %s", what, result->why);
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
    const size_t size = sql_command_encode(&command, bytes);
    if (code == SQLITE_OK &&
        dgraft_replica_submit_with(cluster->replica, bytes, size, &call, &result) != DGRAFT_REPLICA_DONE) {
        return fail_to_begin(cluster, "the transaction cannot begin", &result, why);
    }
    return code;
}

bool sql_cluster_is_silent(struct sql_cluster *cluster, unsigned id)
{
    struct dgraft_replica_status status = {.members = 0};
    if (!cluster->closed) {
        dgraft_replica_get_status(cluster->replica, &status);
    }
    for (unsigned i = 0; i < status.members; i++) {
        if (status.member[i].id == id) {
            return status.member[i].silent;
        }
    }
    return false;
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
    if (!atomic_exchange(&cluster->has_caught_up, true)) {
        atomic_store(&cluster->old_data_is_spent, sql_ahead_settle(cluster->path, cluster->machine.directory));
    }

    (void)pthread_mutex_lock(&cluster->machine.lock);
    cluster->machine.unconfirmed = false;
    if (cluster->settled_epoch == 0) {
        cluster->settled_epoch = epoch_of(cluster) + UINT64_C(1);
    }
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    sql_machine_note_caught_up(&cluster->machine);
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
        const struct sql_sending *sending = cluster->sending;
        if (sending != NULL && sending->commits && has_died(&sending->caller)) {
            cluster->settled_epoch = sending->epoch + UINT64_C(1);
        }
        const uint64_t wanted = cluster->settled_epoch;
        const bool settled = epoch_of(cluster) >= wanted;
        (void)pthread_mutex_unlock(&cluster->machine.lock);
        if (wanted != 0) {
            const struct sql_command fence = {
                .kind = SQL_COMMAND_FENCE, .member = cluster->id, .epoch = (uint32_t)(wanted - 1)};
            return settled ? SQLITE_OK : sql_cluster_tell(cluster, fence, wait_ms, why);
        }
        const int code = sql_cluster_catch_up(cluster, wait_ms, why);
        if (code != SQLITE_OK) {
            return code;
        }
    }
}

static int await_rebuild(struct sql_cluster *cluster, unsigned wait_ms, struct sql_why *why)
{
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const bool unconfirmed = cluster->machine.unconfirmed;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    if (!unconfirmed) {
        return await_state(cluster, SQL_FRESHNESS_LOCAL, wait_ms, why);
    }

    const int code = sql_cluster_catch_up(cluster, wait_ms, why);

    /* A replay that stops early may leave the file whole at an older version. */
    const bool is_confirmed =
        code == SQLITE_FULL &&
        sql_sibling_counter(cluster->machine.directory, SQL_DATA_NAME).value >= cluster->first_counter &&
        sql_machine_confirm_by_reading(&cluster->machine);
    return is_confirmed ? SQLITE_OK : code;
}

int sql_cluster_check_not_diverged(struct sql_cluster *cluster, struct sql_why *why)
{
    struct dgraft_replica_status status;
    if (cluster->closed || !dgraft_replica_distrusts_state(cluster->replica)) {
        return SQLITE_OK;
    }

    dgraft_replica_get_status(cluster->replica, &status);
    return SQL_FAIL(why, SQL_NOT_DONE, "this member's copy may have diverged, so use another member: %s",
                    status.difference);
}

int sql_cluster_open_view(struct sql_cluster *cluster, enum sql_freshness freshness, unsigned wait_ms,
                          struct sql_view *view, struct sql_why *why)
{
    int code = freshness == SQL_FRESHNESS_LOCAL ? sql_cluster_check_not_diverged(cluster, why) : SQLITE_OK;
    if (freshness == SQL_FRESHNESS_NEWEST && (code = sql_cluster_settle(cluster, wait_ms, why)) == SQLITE_OK) {
        code = await_state(cluster, freshness, wait_ms, why);
    }

    for (uint64_t end_ns = 0; code == SQLITE_OK && !sql_machine_open_view(&cluster->machine, view);) {
        if (freshness == SQL_FRESHNESS_STORED || (end_ns != 0 && sql_now_ns() >= end_ns)) {
            return SQL_FAIL(why, SQL_NOT_DONE, "this member is still rebuilding its file");
        }
        sql_pause_ms(2);
        code = await_rebuild(cluster, wait_ms, why);
        if (end_ns == 0) {
            end_ns = sql_now_ns() + wait_ms * NS_PER_MS;
        }
    }

    /* A rebuild that has ended meanwhile may have brought a diverged state back. */
    if (code == SQLITE_OK && freshness != SQL_FRESHNESS_STORED &&
        (code = sql_cluster_check_not_diverged(cluster, why)) != SQLITE_OK) {
        sql_view_close(view);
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

static bool hears_majority(struct sql_cluster *cluster)
{
    struct dgraft_replica_status status = {.members = 0};
    int lead = 0;
    dgraft_replica_get_status(cluster->replica, &status);
    for (const struct dgraft_replica_member *member = status.member; member < status.member + status.members;
         member++) {
        lead += !member->votes ? 0 : member->silent ? -1 : 1;
    }
    return lead > 0;
}

/* Returns whether another transaction has committed first. Needs the lock. */
static bool is_overtaken(const struct sql_sending *sending)
{
    return !sending->awaited.committed && sending->cluster->machine.state.ledger.version > sending->version;
}

/* Needs the lock. */
static struct sql_ledger_facts read_ledger(const struct sql_sending *sending)
{
    return (struct sql_ledger_facts){.has_commit = sending->awaited.committed,
                                     .is_overtaken = is_overtaken(sending),
                                     .is_fenced = epoch_of(sending->cluster) > sending->epoch};
}

/* Fences a commit that has no result. An election or a long round trip can outlast `wait_ms`, so a FENCE that has timed
 * out is tried again while a majority is heard. That has a limit, because a majority may answer and store nothing.
 * Needs the lock, and releases it meanwhile. */
static int find_outcome(struct sql_cluster *cluster, const struct sql_sending *sending)
{
    const unsigned try_ms = dgraft_max32(sending->caller.wait_ms, FENCE_MIN_MS);
    const uint64_t end_ns = sql_now_ns() + FIND_OUT_NS;
    struct sql_why ignored;

    cluster->settled_epoch = sending->epoch + UINT64_C(1);
    bool tries = true;
    while (tries && sql_outcome_from_ledger(read_ledger(sending)) == SQL_UNKNOWN && !has_died(&sending->caller)) {
        (void)pthread_mutex_unlock(&cluster->machine.lock);
        const uint64_t timeout_ns = sql_now_ns() + try_ms * NS_PER_MS;
        tries = sql_cluster_settle(cluster, try_ms, &ignored) != SQLITE_OK && sql_now_ns() >= timeout_ns &&
                sql_now_ns() < end_ns && !cluster->closed && hears_majority(cluster);
        (void)pthread_mutex_lock(&cluster->machine.lock);
    }
    return sql_outcome_from_ledger(read_ledger(sending));
}

/* Returns the code of a command whose call has ended. Needs the lock, and releases it while it fences a commit. */
static int judge_changes(struct sql_cluster *cluster, const struct sql_sending *sending, enum dgraft_replica_end end,
                         const struct dgraft_replica_result *result, struct sql_why *why)
{
    const bool has_result = end == DGRAFT_REPLICA_DONE && result->size == 1;
    const struct sql_outcome_facts facts = {.commits = sending->commits,
                                            .end = end,
                                            .has_result = has_result,
                                            .is_accepted = has_result && result->bytes[0] != 0,
                                            .ledger = read_ledger(sending)};

    switch (sql_outcome_decide(&facts)) {
    case SQL_OUTCOME_OK:
        return SQLITE_OK;
    case SQL_OUTCOME_CONFLICT:
        return SQL_FAIL(why, SQL_NOT_DONE, "not committed, because another member has written meanwhile: run it again");
    case SQL_OUTCOME_CALL_FAILED:
        return SQL_FAIL(why, SQL_NOT_DONE, "not committed: %s", result->why);
    case SQL_OUTCOME_IN_DOUBT:
        break;
    }

    const int code = find_outcome(cluster, sending);
    if (code == SQL_UNKNOWN) {
        return SQL_FAIL(why, code, "the commit's outcome is unknown, and the next read here shows it: %s", result->why);
    }
    if (code == SQL_NOT_DONE) {
        return SQL_FAIL(why, code, "not committed, because it was delayed on its way: run it again");
    }
    return code;
}

/* A command that would be refused, or that of a guest that has died, is not sent again. */
static bool keeps_sending(void *argument, uint64_t *progress)
{
    const struct sql_sending *sending = argument;
    (void)pthread_mutex_lock(&sending->cluster->machine.lock);
    const bool is_useless = is_overtaken(sending);
    (void)pthread_mutex_unlock(&sending->cluster->machine.lock);
    return report_progress(sending->cluster, progress) && !is_useless && !has_died(&sending->caller);
}

/* A guest's death is checked only after the command is published. Otherwise:
 *
 *   1. this thread finds the guest alive        3. a read finds no command to fence, and shows the commit as absent
 *   2. the guest dies                           4. this thread submits the COMMIT */
int sql_cluster_submit(struct sql_cluster *cluster, const struct sql_command *command, uint8_t *bytes,
                       struct sql_view *view, struct sql_caller caller, struct sql_why *why)
{
    struct sql_machine *machine = &cluster->machine;
    struct sql_sending sending = {
        .cluster = cluster,
        .caller = caller,
        .commits = command->kind == SQL_COMMAND_COMMIT,
        .epoch = command->epoch,
        .version = command->version,
        .awaited = {.member = cluster->id, .transaction = command->transaction, .view = view}};
    const struct dgraft_replica_call call = {
        .argument = &sending, .timeout_ms = caller.wait_ms, .keeps_waiting = keeps_sending};
    struct dgraft_replica_result result;
    const size_t size = sql_command_encode(command, bytes) + command->change_bytes;
    int code = check_usable(cluster, why);
    if (code != SQLITE_OK) {
        return code;
    }

    (void)pthread_mutex_lock(&machine->lock);
    machine->awaited = &sending.awaited;
    cluster->sending = &sending;
    (void)pthread_mutex_unlock(&machine->lock);
    const bool sends = !has_died(&caller);
    const enum dgraft_replica_end end =
        sends ? dgraft_replica_submit_with(cluster->replica, bytes, size, &call, &result) : DGRAFT_REPLICA_NOT_DONE;
    (void)pthread_mutex_lock(&machine->lock);
    code = sends ? judge_changes(cluster, &sending, end, &result, why)
                 : SQL_FAIL(why, SQL_NOT_DONE, "not committed, because the guest has ended");
    machine->awaited = NULL;
    cluster->sending = NULL;
    (void)pthread_mutex_unlock(&machine->lock);
    if (code == SQLITE_OK && sending.commits && (!sending.awaited.committed || view->image == NULL)) {
        sql_view_close(view);
        view->size = command->file_bytes; /* so that reading a new page fails, instead of giving zeros */
    }
    return code;
}

void sql_cluster_describe(struct sql_cluster *cluster, struct sql_long_writer writer, char *text, size_t text_bytes)
{
    struct dgraft_replica_status status = {.why = "the member's process is ending"};
    char escaped[6 * sizeof status.why];
    if (!cluster->closed) {
        dgraft_replica_get_status(cluster->replica, &status);
    }
    (void)cli_escape_json(status.states_differ ? status.difference : status.why, escaped, sizeof escaped);

    (void)pthread_mutex_lock(&cluster->machine.lock);
    const struct sql_ledger *ledger = &cluster->machine.state.ledger;
    (void)snprintf(
        text, text_bytes,
        "{\"id\": %u, \"leader\": %u, \"members\": %u, \"healthy\": %s, \"why\": \"%s\", \"commits\": %" PRIu64
        ", \"bytes\": %" PRIu64 ", \"turn\": %u, \"pid\": %d, \"writer_pid\": %d, \"writer_seconds\": %u}",
        cluster->id, status.leader, status.members, status.healthy ? "true" : "false", escaped, ledger->version,
        ledger->file_bytes, ledger->holder, (int)getpid(), writer.pid, writer.seconds);
    (void)pthread_mutex_unlock(&cluster->machine.lock);
}

size_t sql_cluster_write_metrics(void *cluster, unsigned node, char *text, size_t text_bytes)
{
    const uint64_t waited_ns = ((struct sql_cluster *)cluster)->token_wait_ns;
    return (size_t)snprintf(
        text, text_bytes,
        "# HELP dgraft_token_wait_seconds_total Time that SQLite's writers on this node have waited "
        "for other writers.\n# TYPE dgraft_token_wait_seconds_total counter\n"
        "dgraft_token_wait_seconds_total{node=\"%u\"} %" PRIu64 ".%09" PRIu64 "\n",
        node, waited_ns / NS_PER_S, waited_ns % NS_PER_S);
}
