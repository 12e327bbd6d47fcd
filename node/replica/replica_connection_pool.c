/* Lends connections to calls (replica_state.h). There are at most REPLICA_CONNECTIONS_MAX, so that a program with more
 * threads keeps files for itself, and the members of a cluster together need fewer sessions than the state can hold.
 * Further calls wait, and get their connections in the order in which they came. */
#include "replica_state.h"

/* Idle connections beyond this number close their sockets, unless as many calls are under way. */
#define IDLE_SOCKETS 8u

struct replica_waiter {
    struct replica_waiter *next;
    pthread_cond_t given;
    struct replica_connection *connection;
};

static void stop_waiting(struct dgraft_replica *replica, const struct replica_waiter *waiter)
{
    struct replica_waiter *before = NULL;
    for (struct replica_waiter *at = replica->waiters; at != waiter; at = at->next) {
        before = at;
    }
    *(before != NULL ? &before->next : &replica->waiters) = waiter->next;
    replica->newest_waiter = waiter->next == NULL ? before : replica->newest_waiter;
}

/* Waits for a connection that another call gives back. `self` is in the queue only during this call. Called with the
 * lock held. */
static struct replica_connection *wait_for_connection(struct dgraft_replica *replica, struct replica_waiter *self,
                                                      dgraft_time_ns deadline_ns)
{
    dgraft_replica_condition(&self->given);
    *(replica->newest_waiter != NULL ? &replica->newest_waiter->next : &replica->waiters) = self;
    replica->newest_waiter = self;
    while (self->connection == NULL && !replica->closing && dgraft_replica_now_ns() < deadline_ns) {
        dgraft_replica_wait(replica, &self->given, deadline_ns);
    }
    if (self->connection == NULL) {
        stop_waiting(replica, self);
    }
    (void)pthread_cond_destroy(&self->given);
    return self->connection;
}

struct replica_connection *dgraft_replica_connection_take(struct dgraft_replica *replica, dgraft_time_ns deadline_ns)
{
    struct replica_waiter self = {.connection = NULL};
    (void)pthread_mutex_lock(&replica->lock);
    struct replica_connection *connection = replica->free_connections;
    if (connection != NULL) {
        replica->free_connections = connection->next;
    } else if (replica->connections < REPLICA_CONNECTIONS_MAX) {
        connection = dgraft_replica_connection_new();
        replica->connections += connection != NULL ? 1 : 0;
    }
    if (connection == NULL) {
        connection = wait_for_connection(replica, &self, deadline_ns);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    return connection;
}

/* Called with the lock held. The connections used last are the first ones in the list. */
static void close_idle_sockets(struct dgraft_replica *replica)
{
    const unsigned kept = replica->calls > IDLE_SOCKETS ? replica->calls : IDLE_SOCKETS;
    unsigned count = 0;
    for (struct replica_connection *connection = replica->free_connections; connection != NULL;
         connection = connection->next) {
        if (++count > kept) {
            dgraft_replica_connection_close_socket(connection);
        }
    }
}

void dgraft_replica_connection_give(struct dgraft_replica *replica, struct replica_connection *connection)
{
    (void)pthread_mutex_lock(&replica->lock);
    struct replica_waiter *first = replica->waiters;
    if (first != NULL) {
        replica->waiters = first->next;
        replica->newest_waiter = first->next == NULL ? NULL : replica->newest_waiter;
        first->connection = connection;
        (void)pthread_cond_signal(&first->given);
    } else {
        connection->next = replica->free_connections;
        replica->free_connections = connection;
        close_idle_sockets(replica);
    }
    (void)pthread_mutex_unlock(&replica->lock);
}

void dgraft_replica_connections_stop(struct dgraft_replica *replica)
{
    for (struct replica_waiter *waiter = replica->waiters; waiter != NULL; waiter = waiter->next) {
        (void)pthread_cond_signal(&waiter->given);
    }
}
