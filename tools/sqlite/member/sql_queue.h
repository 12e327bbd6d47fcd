/* Lets one connection of a member write at a time, while the member has the write token (sql_rules.h).
 *
 * SQLite waits for a lock by trying again and again, with a new view each time. A connection keeps its place in the
 * queue between these tries, so that a steady writer cannot starve it. All fields are under the machine's lock. */
#ifndef SQL_QUEUE_H
#define SQL_QUEUE_H

#include "sql_cluster.h"
#include "sql_pace.h"

struct sql_waiter {
    struct sql_waiter *next;
    pthread_cond_t woken;
    int pid; /* of its program */
    bool queued;
    bool insists; /* it waits here, or has slept here and is about to try again */
    uint64_t place_until_ns;
    uint64_t first_refused_ns; /* when this series of tries began, or 0 */
    uint64_t refused_ns;
};

struct sql_queue {
    struct sql_cluster *cluster;
    struct sql_waiter *waiters;
    struct sql_waiter *writer;
    uint64_t writer_since_ns;
    uint64_t warn_ns;   /* when that writer is logged next */
    bool writer_slept;  /* the database is busy, so this member will probably write again, and can save that TAKE */
    unsigned streak;    /* transactions under this write token while another member waited */
    uint64_t asked_ns;  /* of the last TAKE */
    uint64_t remind_ns; /* when the next KEEP is sent unasked; 0: the writer sends no parts */
    bool taking;        /* these commands are under way */
    bool giving;
    bool keeping;
    bool timer_sleeps;
    pthread_cond_t timer_woken;
    uint64_t staged;      /* changes with each part of a large commit */
    uint64_t staged_ns;   /* when it last did */
    struct sql_pace pace; /* belongs to the writer, and needs no lock */
};

/* Starts the queue's thread. The replica must be open, and the queue is never freed. */
bool sql_queue_start(struct sql_queue *queue, struct sql_cluster *cluster);

/* Makes the waiter the writer. SQLITE_BUSY: another transaction writes, or has committed since `version`. */
int sql_queue_acquire(struct sql_queue *queue, struct sql_waiter *waiter, uint64_t version, unsigned wait_ms,
                      struct sql_why *why);

/* Sleeps for the busy handler, but only until another try is worthwhile. */
void sql_queue_sleep(struct sql_queue *queue, struct sql_waiter *waiter, uint64_t duration_ns);

/* Sets the member, epoch and flags of the writer's next command. From its first PART to its COMMIT, the writer says KEEP unasked,
 * because a TAKE reaches it only after the parts that precede it in the log. */
void sql_queue_stamp(struct sql_queue *queue, struct sql_command *command);

struct sql_long_writer sql_queue_long_writer(struct sql_queue *queue);

/* Ends the waiter's writing or waiting. */
void sql_queue_leave(struct sql_queue *queue, struct sql_waiter *waiter);

#endif
