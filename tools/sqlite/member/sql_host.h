/* Serves a member's guests: the other processes on its machine. Each of their connections gets a thread. */
#ifndef SQL_HOST_H
#define SQL_HOST_H

#include "sql_queue.h"

#define SQL_GUESTS_MAX 1000u

struct sql_host {
    struct sql_queue *queue;
    int listener;
    atomic_uint guests;
    atomic_uint busy_guests; /* inside a call or a transaction */
    atomic_bool stopping;
};

/* The host is never freed. */
bool sql_host_start(struct sql_host *host, struct sql_queue *queue, struct sql_why *why);

/* Serves one guest on this thread, until it closes its socket. */
void sql_host_serve(struct sql_host *host, int socket);

/* Refuses new transactions, so that they find the next member, and gives open ones a second to end. It may be called again. */
void sql_host_stop(struct sql_host *host);

#endif
