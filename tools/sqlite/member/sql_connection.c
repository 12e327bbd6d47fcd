/* Carries out the calls of one connection (sql_connection.h). */
#include "sql_connection.h"

#include <string.h>
#include <unistd.h>

#define SLEEP_MAX_US 1000000u

void sql_connection_open(struct sql_connection *connection, struct sql_queue *queue, struct sql_access access)
{
    *connection = (struct sql_connection){.access = access,
                                          .transaction = {.queue = queue,
                                                          .caller = {.wait_ms = access.wait_ms, .socket = -1},
                                                          .written.directory = queue->cluster->machine.directory},
                                          .waiter = {.woken = PTHREAD_COND_INITIALIZER, .pid = getpid()}};
}

static void end_write(struct sql_connection *connection)
{
    if (connection->writes || connection->waiter.insists) {
        sql_queue_leave(connection->transaction.queue, &connection->waiter);
    }
    sql_transaction_discard(&connection->transaction);
    connection->writes = false;
    connection->write_failure = SQLITE_OK;
}

static struct sql_cluster *cluster_of(const struct sql_connection *connection)
{
    return connection->transaction.queue->cluster;
}

static void end_read(struct sql_connection *connection)
{
    sql_view_close(&connection->transaction.view);
    end_write(connection);
    if (connection->reads) {
        cluster_of(connection)->gate.transactions--;
    }
    connection->reads = false;
}

static int begin_read(struct sql_connection *connection, enum sql_freshness freshness, uint8_t *header)
{
    struct sql_cluster *cluster = connection->transaction.queue->cluster;
    struct sql_view *view = &connection->transaction.view;
    int code = sql_cluster_open_view(cluster, freshness, connection->access.wait_ms, view, &connection->why);
    if (code == SQLITE_OK) {
        code = sql_cluster_fail_read(cluster, view, sql_view_read_header(view, header), &connection->why);
    }

    connection->reads = true;
    cluster->gate.transactions++;
    if (code != SQLITE_OK) {
        memset(header, 0, SQL_HEADER_BYTES);
        end_read(connection);
    }
    return code;
}

static int read_bytes(struct sql_connection *connection, const struct sql_call *call, uint8_t *bytes)
{
    if (connection->write_failure != SQLITE_OK) {
        return connection->write_failure;
    }

    const int code = sql_cluster_check_not_diverged(cluster_of(connection), &connection->why);
    if (code != SQLITE_OK) {
        return code;
    }
    return sql_transaction_read(&connection->transaction, call->number, bytes, call->size, &connection->why);
}

/* It settles as the writer, because the commit of the writer before may just have ended as unknown. */
static int begin_write(struct sql_connection *connection)
{
    struct sql_queue *queue = connection->transaction.queue;
    const struct sql_view *view = &connection->transaction.view;
    const unsigned wait_ms = connection->access.wait_ms;
    if (!connection->access.may_write) {
        return SQL_FAIL(&connection->why, SQLITE_READONLY, "this connection may not write");
    }

    int code = view->image != NULL
                   ? sql_queue_acquire(queue, &connection->waiter, view->version, wait_ms, &connection->why)
                   : SQLITE_BUSY;
    connection->writes = code == SQLITE_OK;
    if (connection->writes && (code = sql_cluster_settle(queue->cluster, wait_ms, &connection->why)) != SQLITE_OK) {
        end_write(connection);
    }
    return code;
}

static int sync_file(struct sql_connection *connection)
{
    const int code = connection->write_failure != SQLITE_OK
                         ? connection->write_failure
                         : sql_transaction_commit(&connection->transaction, &connection->why);
    if (code == SQLITE_EMPTY) {
        sql_transaction_discard(&connection->transaction);
    } else {
        end_write(connection);
    }
    return code;
}

static bool is_allowed(const struct sql_connection *connection, const struct sql_call *call)
{
    switch ((enum sql_call_kind)call->kind) {
    case SQL_CALL_PEEK:
    case SQL_CALL_BEGIN_READ:
        return call->size == SQL_HEADER_BYTES && !connection->reads;
    case SQL_CALL_BEGIN_WRITE:
        return call->size == 0 && connection->reads && !connection->writes;
    case SQL_CALL_READ:
        return connection->reads;
    case SQL_CALL_WRITE:
        return connection->writes;
    case SQL_CALL_SYNC:
        return call->size == 0 && connection->writes;
    case SQL_CALL_END_WRITE:
    case SQL_CALL_END_READ:
        return call->size == 0;
    case SQL_CALL_SLEEP:
        return call->size == 0 && connection->access.may_write && !connection->reads && call->number <= SLEEP_MAX_US;
    case SQL_CALL_STATUS:
        return call->size == SQL_STATUS_BYTES;
    case SQL_CALL_HAND_OVER:
        return call->size == 0 && cluster_of(connection)->hand_over != NULL;
    }
    return false;
}

static int carry_out(struct sql_connection *connection, const struct sql_call *call, uint8_t *bytes)
{
    struct sql_transaction *transaction = &connection->transaction;
    if (!is_allowed(connection, call)) {
        return SQL_FAIL(&connection->why, SQLITE_IOERR, "call %u is unknown, or comes at the wrong time", call->kind);
    }

    switch ((enum sql_call_kind)call->kind) {
    case SQL_CALL_PEEK:
        (void)begin_read(connection, SQL_FRESHNESS_STORED, bytes);
        end_read(connection);
        break;
    case SQL_CALL_BEGIN_READ:
        return begin_read(connection, connection->access.local ? SQL_FRESHNESS_LOCAL : SQL_FRESHNESS_NEWEST, bytes);
    case SQL_CALL_BEGIN_WRITE:
        return begin_write(connection);
    case SQL_CALL_READ:
        return read_bytes(connection, call, bytes);
    case SQL_CALL_WRITE:
        if (connection->write_failure == SQLITE_OK) {
            connection->write_failure =
                sql_transaction_write(transaction, call->number, bytes, call->size, &connection->why);
        }
        return connection->write_failure;
    case SQL_CALL_SYNC:
        return sync_file(connection);
    case SQL_CALL_END_WRITE:
        end_write(connection);
        break;
    case SQL_CALL_END_READ:
        end_read(connection);
        break;
    case SQL_CALL_SLEEP:
        sql_queue_sleep(transaction->queue, &connection->waiter, 1000 * call->number);
        break;
    case SQL_CALL_STATUS:
        memset(bytes, 0, call->size);
        sql_cluster_describe(cluster_of(connection), sql_queue_long_writer(transaction->queue), (char *)bytes,
                             call->size);
        break;
    case SQL_CALL_HAND_OVER:
        return cluster_of(connection)->hand_over(cluster_of(connection), &connection->why);
    }
    return SQLITE_OK;
}

int sql_connection_call(struct sql_connection *connection, const struct sql_call *call, uint8_t *bytes)
{
    struct sql_gate *gate = &cluster_of(connection)->gate;
    if (!sql_gate_enter(gate, connection->reads)) {
        return SQL_FAIL(&connection->why, SQL_MEMBER_GONE,
                        "the member has moved to `" SQL_PROGRAM " serve`: run the transaction again");
    }
    const int code = carry_out(connection, call, bytes);
    sql_gate_leave(gate);
    return code;
}

void sql_connection_close(struct sql_connection *connection)
{
    end_read(connection);
    sql_queue_leave(connection->transaction.queue, &connection->waiter);
    (void)pthread_cond_destroy(&connection->waiter.woken);
}
