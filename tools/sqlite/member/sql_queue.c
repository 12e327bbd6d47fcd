/* Queues a member's writers, and asks for, keeps and gives the write token (sql_queue.h). */
#include "sql_queue.h"

#include "sql_process.h"
#include "sql_space.h"
#include "wire/posix/min_max.h"

#include <stdio.h>
#include <utlist.h>

#define STREAK_MAX   4u
#define TICK_NS      (10 * NS_PER_MS)
#define ASK_EVERY_NS (250 * NS_PER_MS)
#define REMIND_NS    (500 * NS_PER_MS)
#define PART_NS      (5 * NS_PER_S)    /* how long another member's large commit may stand still */
#define ALIVE_NS     (2 * NS_PER_S)    /* how long after a part it certainly counts as under way */
#define QUIET_NS     (5 * NS_PER_S)    /* without a command; the status takes as long to call a member silent */
#define PLACE_NS     (5 * NS_PER_MS)   /* how long a place is kept for a program that sleeps elsewhere */
#define STARVED_NS   (250 * NS_PER_MS) /* after so long, it is kept for twice that program's pause */
#define PLACE_MAX_NS NS_PER_S
#define LONG_NS      (20 * NS_PER_S) /* a writer is logged after so long, and whenever its age has doubled */

static const struct sql_ledger *ledger_of(const struct sql_queue *queue)
{
    return &queue->cluster->machine.state.ledger;
}

static pthread_mutex_t *lock_of(const struct sql_queue *queue)
{
    return &queue->cluster->machine.lock;
}

static bool holds_write_token(const struct sql_queue *queue)
{
    return ledger_of(queue)->holder == queue->cluster->id;
}

static bool owes_write_token(const struct sql_queue *queue)
{
    return holds_write_token(queue) && ledger_of(queue)->waiting != 0;
}

/* The holder's KEEP queues behind its next part, which lost datagrams can delay for seconds. A TAKE would then take the
 * write token, and the whole commit would fail. */
static bool awaits_part(const struct sql_queue *queue)
{
    const struct sql_ledger *ledger = ledger_of(queue);
    return ledger->answer_by_ns != 0 && ledger->staged_member == ledger->holder &&
           sql_now_ns() < queue->staged_ns + PART_NS;
}

static bool must_ask(const struct sql_queue *queue)
{
    return !holds_write_token(queue) && !queue->taking && !awaits_part(queue) &&
           (!sql_rules_is_waiting(ledger_of(queue), queue->cluster->id) ||
            sql_now_ns() > queue->asked_ns + ASK_EVERY_NS);
}

static bool may_write(const struct sql_queue *queue)
{
    return holds_write_token(queue) && queue->writer == NULL && !queue->giving && queue->streak < STREAK_MAX;
}

static void remove_waiter(struct sql_queue *queue, struct sql_waiter *waiter)
{
    if (waiter->queued) {
        LL_DELETE(queue->waiters, waiter);
        waiter->queued = false;
    }
}

static struct sql_waiter *first_waiter(struct sql_queue *queue)
{
    while (queue->waiters != NULL && sql_now_ns() > queue->waiters->place_until_ns) {
        remove_waiter(queue, queue->waiters);
    }
    return queue->waiters;
}

/* What is still to do after a failure is left to the timer, so that a removed member does not spin. */
static void end_answer(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct sql_queue *queue = argument;
    (void)end, (void)result;
    (void)pthread_mutex_lock(lock_of(queue));
    queue->giving = queue->keeping = false;
    if (queue->waiters != NULL) {
        (void)pthread_cond_signal(&queue->waiters->woken);
    }
    (void)pthread_mutex_unlock(lock_of(queue));
}

static void ignore_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)end, (void)result;
}

static bool start_command(struct sql_queue *queue, enum sql_command_kind kind, const struct dgraft_replica_call *call)
{
    const struct sql_cluster *cluster = queue->cluster;
    const struct sql_command command = {
        .kind = kind, .member = cluster->id, .flags = queue->waiters != NULL ? SQL_WANTS_AGAIN : 0};
    uint8_t bytes[SQL_COMMAND_HEAD_BYTES];
    return !cluster->closed && dgraft_replica_submit_async(cluster->replica, bytes, sql_command_encode(&command, bytes),
                                                           call) == DGRAFT_REPLICA_STARTED;
}

static void answer_others(struct sql_queue *queue, enum sql_command_kind kind)
{
    const struct dgraft_replica_call call = {.done = end_answer, .argument = queue};
    if (!queue->giving && !queue->keeping && start_command(queue, kind, &call)) {
        *(kind == SQL_COMMAND_GIVE ? &queue->giving : &queue->keeping) = true;
    }
}

static bool needs_timer(const struct sql_queue *queue)
{
    return owes_write_token(queue) || queue->remind_ns != 0;
}

static void wake_timer(struct sql_queue *queue)
{
    if (queue->timer_sleeps && needs_timer(queue)) {
        queue->timer_sleeps = false;
        (void)pthread_cond_signal(&queue->timer_woken);
    }
}

/* Acts on any change of the ledger or the queue. */
static void advance_queue(void *context)
{
    struct sql_queue *queue = context;
    struct sql_waiter *first = first_waiter(queue);
    const uint64_t staged = ledger_of(queue)->staged_transaction + ledger_of(queue)->staged_bytes;
    if (staged != queue->staged) {
        queue->staged = staged;
        queue->staged_ns = sql_now_ns();
    }
    if (!owes_write_token(queue)) {
        queue->streak = 0;
    } else if (queue->writer == NULL && (first == NULL || queue->streak >= STREAK_MAX)) {
        answer_others(queue, SQL_COMMAND_GIVE);
    }
    if (first != NULL && queue->writer == NULL) {
        (void)pthread_cond_signal(&first->woken);
    }
    wake_timer(queue);
}

static struct sql_long_writer find_long_writer(const struct sql_queue *queue)
{
    const uint64_t age_ns = queue->writer != NULL ? sql_now_ns() - queue->writer_since_ns : 0;
    return age_ns >= LONG_NS ? (struct sql_long_writer){queue->writer->pid, (unsigned)(age_ns / NS_PER_S)}
                             : (struct sql_long_writer){0, 0};
}

struct sql_long_writer sql_queue_long_writer(struct sql_queue *queue)
{
    (void)pthread_mutex_lock(lock_of(queue));
    const struct sql_long_writer writer = find_long_writer(queue);
    (void)pthread_mutex_unlock(lock_of(queue));
    return writer;
}

/* The program's logger may be slow, and the timer must go on keeping the write token. */
static void *log_long_writer(void *argument)
{
    struct sql_queue *queue = argument;
    const struct sql_long_writer writer = sql_queue_long_writer(queue);
    struct sql_why why;
    char process[48] = "a process in another PID namespace";
    if (writer.pid != 0) {
        (void)snprintf(process, sizeof process, "process %d", writer.pid);
    }
    if (writer.seconds > 0) {
        sql_explain(&why,
                    "a transaction of %s has held the write lock for %u s, so nobody else can write, on any member: "
                    "end it, or that process",
                    process, writer.seconds);
        sql_log(SQLITE_WARNING, queue->cluster->path, why.text);
    }
    return NULL;
}

/* A writer that waits for the cluster, as for a snapshot, is not to blame. It gets time for its next command, too. */
static void watch_writer(struct sql_queue *queue)
{
    if (queue->cluster->sending != NULL) {
        queue->warn_ns = dgraft_max(queue->warn_ns, sql_now_ns() + PART_NS);
    }
    if (queue->writer != NULL && sql_now_ns() >= queue->warn_ns) {
        queue->warn_ns += sql_now_ns() - queue->writer_since_ns;
        (void)sql_thread_start(log_long_writer, queue);
    }
}

/* Short transactions answer with their COMMIT, so KEEP waits for a tick. */
static void *run_timer(void *argument)
{
    struct sql_queue *queue = argument;
    (void)pthread_mutex_lock(lock_of(queue));
    while (!queue->cluster->closed) {
        const uint64_t answer_by_ns = ledger_of(queue)->answer_by_ns;
        watch_writer(queue);
        queue->timer_sleeps = !needs_timer(queue);
        if (queue->timer_sleeps) {
            sql_wait_until(&queue->timer_woken, lock_of(queue), sql_now_ns() + NS_PER_S);
            continue;
        }
        sql_wait_until(&queue->timer_woken, lock_of(queue), sql_now_ns() + TICK_NS);
        advance_queue(queue);
        if (owes_write_token(queue) && answer_by_ns != 0 && ledger_of(queue)->answer_by_ns == answer_by_ns &&
            queue->writer != NULL) {
            answer_others(queue, SQL_COMMAND_KEEP);
        }
        if (queue->remind_ns != 0 && sql_now_ns() >= queue->remind_ns) {
            queue->remind_ns = sql_now_ns() + REMIND_NS;
            (void)start_command(queue, SQL_COMMAND_KEEP, &(struct dgraft_replica_call){.done = ignore_end});
        }
    }
    (void)pthread_mutex_unlock(lock_of(queue));
    return NULL;
}

bool sql_queue_start(struct sql_queue *queue, struct sql_cluster *cluster)
{
    *queue = (struct sql_queue){.cluster = cluster, .timer_woken = PTHREAD_COND_INITIALIZER};
    (void)pthread_mutex_lock(lock_of(queue));
    cluster->machine.changed = advance_queue;
    cluster->machine.context = queue;
    (void)pthread_mutex_unlock(lock_of(queue));
    return sql_thread_start(run_timer, queue);
}

/* Spares the waiters the two seconds. A holder that only this member cannot hear shows in the log that it runs. */
static void give_for_silent_holder(struct sql_queue *queue, unsigned wait_ms)
{
    const uint64_t *active_ns = queue->cluster->machine.active_ns;
    (void)pthread_mutex_lock(lock_of(queue));
    const unsigned holder = ledger_of(queue)->holder;
    const bool is_awaited = holder != 0 && ledger_of(queue)->answer_by_ns != 0 &&
                            active_ns[holder - 1] + QUIET_NS < active_ns[queue->cluster->id - 1];
    (void)pthread_mutex_unlock(lock_of(queue));
    if (is_awaited && sql_cluster_is_silent(queue->cluster, holder)) {
        const struct sql_command give = {.kind = SQL_COMMAND_GIVE, .member = holder};
        (void)sql_cluster_tell(queue->cluster, give, wait_ms, &(struct sql_why){""});
    }
}

static int ask_for_write_token(struct sql_queue *queue, unsigned wait_ms, struct sql_why *why)
{
    queue->taking = true;
    (void)pthread_mutex_unlock(lock_of(queue));
    int code = sql_space_check(queue->cluster, 0, 0, why);
    if (code == SQLITE_OK) {
        const struct sql_command take = {.kind = SQL_COMMAND_TAKE, .member = queue->cluster->id};
        code = sql_cluster_tell(queue->cluster, take, wait_ms, why);
    }
    if (code == SQLITE_OK) {
        give_for_silent_holder(queue, wait_ms);
    }

    (void)pthread_mutex_lock(lock_of(queue));
    queue->taking = false;
    queue->asked_ns = code == SQLITE_OK ? sql_now_ns() : 0;
    return code;
}

/* Returns whether the holder has answered this member's TAKE with KEEP. */
static bool is_kept(const struct sql_queue *queue)
{
    return sql_rules_is_waiting(ledger_of(queue), queue->cluster->id) && ledger_of(queue)->answer_by_ns == 0;
}

/* A program without a busy handler must not fail unless somebody really writes. So this waits for a holder that is idle
 * or dead, unless its large commit is under way, and for a waiter that may have given up. The time that this member needs to catch up with its own TAKE does
 * not count, nor does the wait for a late part. */
static int await_write_token(struct sql_queue *queue, struct sql_waiter *waiter, uint64_t version, unsigned wait_ms,
                             struct sql_why *why)
{
    for (uint64_t waited_ns = 0, rounds = 0;; rounds++) {
        const struct sql_waiter *first = first_waiter(queue);
        if (queue->writer != NULL || (first != NULL && first != waiter && first->insists) ||
            waited_ns > wait_ms * NS_PER_MS || (rounds > 0 && is_kept(queue))) {
            return SQLITE_BUSY;
        }
        const int code = must_ask(queue) ? ask_for_write_token(queue, wait_ms, why) : SQLITE_OK;
        const bool goes_on = awaits_part(queue) && sql_now_ns() < queue->staged_ns + ALIVE_NS;
        if (code != SQLITE_OK || ledger_of(queue)->version != version || is_kept(queue) || goes_on) {
            return code != SQLITE_OK ? code : SQLITE_BUSY;
        }
        if (may_write(queue) && first_waiter(queue) == waiter) {
            return SQLITE_OK;
        }
        const uint64_t now_ns = sql_now_ns();
        sql_wait_until(&waiter->woken, lock_of(queue), now_ns + PLACE_NS);
        if (!awaits_part(queue)) {
            waited_ns += sql_now_ns() - now_ns;
        }
    }
}

static void join_queue(struct sql_queue *queue, struct sql_waiter *waiter)
{
    if (!waiter->queued) {
        LL_APPEND(queue->waiters, waiter);
    }
    waiter->queued = waiter->insists = true;
    waiter->place_until_ns = UINT64_MAX;
}

static void keep_place(struct sql_waiter *waiter)
{
    const uint64_t now_ns = sql_now_ns();
    const uint64_t pause_ns = now_ns - waiter->refused_ns;
    if (waiter->first_refused_ns == 0 || 2 * pause_ns > PLACE_MAX_NS) {
        waiter->first_refused_ns = now_ns;
    }
    waiter->refused_ns = now_ns;
    waiter->place_until_ns = now_ns + PLACE_NS + (now_ns - waiter->first_refused_ns > STARVED_NS ? 2 * pause_ns : 0);
}

int sql_queue_acquire(struct sql_queue *queue, struct sql_waiter *waiter, uint64_t version, unsigned wait_ms,
                      struct sql_why *why)
{
    (void)pthread_mutex_lock(lock_of(queue));
    const bool has_slept = waiter->insists;
    join_queue(queue, waiter);
    const int code = await_write_token(queue, waiter, version, wait_ms, why);
    waiter->insists = false;
    if (code == SQLITE_BUSY) {
        keep_place(waiter);
    } else {
        remove_waiter(queue, waiter);
        waiter->first_refused_ns = 0;
    }
    if (code == SQLITE_OK) {
        queue->writer = waiter;
        queue->writer_since_ns = sql_now_ns();
        queue->warn_ns = queue->writer_since_ns + LONG_NS;
        queue->writer_slept = has_slept;
        queue->streak += owes_write_token(queue);
    }
    (void)pthread_mutex_unlock(lock_of(queue));
    return code;
}

void sql_queue_sleep(struct sql_queue *queue, struct sql_waiter *waiter, uint64_t duration_ns)
{
    const uint64_t began_ns = sql_now_ns();
    const uint64_t end_ns = began_ns + duration_ns;
    (void)pthread_mutex_lock(lock_of(queue));
    join_queue(queue, waiter);
    while (sql_now_ns() < end_ns &&
           !(first_waiter(queue) == waiter && queue->writer == NULL && (may_write(queue) || must_ask(queue)))) {
        sql_wait_until(&waiter->woken, lock_of(queue), end_ns);
    }

    const uint64_t now_ns = sql_now_ns();
    queue->cluster->token_wait_ns += now_ns - began_ns;
    waiter->place_until_ns = now_ns + PLACE_MAX_NS;
    waiter->first_refused_ns = 0;
    (void)pthread_mutex_unlock(lock_of(queue));
}

void sql_queue_stamp(struct sql_queue *queue, struct sql_command *command)
{
    (void)pthread_mutex_lock(lock_of(queue));
    command->member = queue->cluster->id;
    command->epoch = (uint32_t)queue->cluster->settled_epoch;
    if (first_waiter(queue) != NULL) {
        command->flags = queue->streak < STREAK_MAX ? SQL_KEEPS_WRITE_TOKEN : SQL_WANTS_AGAIN;
    } else {
        command->flags = queue->writer_slept ? SQL_WANTS_AGAIN : 0;
    }
    if (command->kind != SQL_COMMAND_PART) {
        queue->remind_ns = 0;
    } else if (queue->remind_ns == 0) {
        queue->remind_ns = sql_now_ns() + REMIND_NS;
        wake_timer(queue);
    }
    (void)pthread_mutex_unlock(lock_of(queue));
}

void sql_queue_leave(struct sql_queue *queue, struct sql_waiter *waiter)
{
    (void)pthread_mutex_lock(lock_of(queue));
    remove_waiter(queue, waiter);
    waiter->insists = false;
    if (queue->writer == waiter) {
        queue->writer = NULL;
        queue->remind_ns = 0;
    }
    advance_queue(queue);
    (void)pthread_mutex_unlock(lock_of(queue));
}
