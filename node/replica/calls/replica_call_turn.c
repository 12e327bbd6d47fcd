/* Serves the calls on the node's threads: passes them to the driver, applies commands, and calls `look`, `done` and
 * `leader_changed` (replica_call.h). These functions run one at a time. */
#include "node_private.h"
#include "replica_call.h"

#include <assert.h>
#include <string.h>

/* How long a read that was refused waits, unless another member becomes the leader. */
#define STALL_NS (5 * REPLICA_MS)

/* How often the deadlines are checked, at most. */
#define EXPIRE_EVERY_NS REPLICA_MS

/* A call of the program's `apply`. */
struct applying {
    const struct dgraft_applied *entry;
    struct call_pool *pool;
    struct call *call; /* that submitted the command here; NULL: none */
    bool holds;        /* its caller waits, and cannot leave */
};

/* The one that runs on this thread. */
static _Thread_local struct applying *applying;

/* Keeps the caller from leaving until the call has ENDED. Returns false if it has left, or the call has ended. */
static bool begin_running(struct call *call)
{
    uint32_t state = atomic_load_explicit(&call->command.state, memory_order_acquire);
    while (state <= COMMAND_SENT) {
        if (atomic_compare_exchange_weak(&call->command.state, &state, COMMAND_RUNNING)) {
            return true;
        }
    }
    return false;
}

static void end_command(struct call *call, enum dgraft_proposal_fate fate, const struct dgraft_remembered *result)
{
    if (fate == DGRAFT_PROPOSAL_COMMITTED && call->kind != CALL_OPERATION) {
        dgraft_metrics_count_proposal(call->replica->pool->metrics, fate);
    }
    call->fate = fate;
    call->size = result != NULL ? result->size : 0;
    if (result != NULL) {
        memcpy(call->bytes, result->bytes, sizeof call->bytes);
    }
    atomic_store_explicit(&call->command.state, COMMAND_ENDED, memory_order_release);
}

/* Returns the call that is a proposal's context; NULL if it is a request of another member. */
static struct call *call_of(struct call_pool *pool, void *proposal)
{
    return (uintptr_t)proposal - (uintptr_t)pool->calls < sizeof pool->calls ? proposal : NULL;
}

static bool hold_caller(struct applying *now)
{
    now->holds = now->holds || (now->call != NULL && begin_running(now->call));
    return now->holds;
}

/* A program that was written for version 0.1.1 may block `apply` until the caller's time is up. So the caller is held
 * only if it may be given a large result. */
void dgraft_calls_apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct dgraft_replica *replica = context;
    struct dgraft_remembered unheard = {.size = 0};
    struct applying now = {.pool = replica->pool};
    dgraft_replica_enter(replica, "apply");
    applying = &now;
    for (size_t i = 0; i < count; i++) {
        struct dgraft_remembered *result = entries[i].remembered != NULL ? entries[i].remembered : &unheard;
        now.entry = &entries[i];
        now.call = call_of(replica->pool, entries[i].proposal);
        now.holds = false;
        if (now.call != NULL && (now.pool->uses_context || now.call->argument != NULL)) {
            (void)hold_caller(&now);
        }
        const size_t size =
            replica->program.apply(replica->program.state, entries[i].payload, entries[i].payload_bytes, result->bytes);
        assert(size <= DGRAFT_REPLICA_RESULT_BYTES_MAX); /* the size of apply's result */
        result->size = (uint32_t)size;
        if (now.call != NULL && hold_caller(&now)) {
            now.call->delivered = true;
            end_command(now.call, DGRAFT_PROPOSAL_COMMITTED, result);
        }
    }
    applying = NULL;
    dgraft_replica_return(replica);
}

bool dgraft_replica_get_context_own(struct dgraft_replica_context *context)
{
    *context = (struct dgraft_replica_context){.index = 0};
    if (applying == NULL) {
        return false;
    }
    applying->pool->uses_context = true;
    context->index = applying->entry->position.index;
    context->term = applying->entry->position.term;
    context->time_ns = applying->entry->log_time_ns;
    context->version = applying->entry->version;
    const bool held = hold_caller(applying);
    context->caller_waits = held || applying->pool->pretends_caller;
    context->argument = held ? applying->call->argument : applying->pool->pretended_argument;
    return true;
}

void dgraft_calls_pretend_caller(struct dgraft_replica *replica, void *argument)
{
    replica->pool->pretends_caller = true;
    replica->pool->pretended_argument = argument;
}

bool dgraft_calls_finish(struct call *call, enum dgraft_proposal_fate fate, const struct dgraft_remembered *result)
{
    struct dgraft_replica *replica = call->replica;
    if (begin_running(call)) {
        call->standing = dgraft_driver_standing(replica->driver);
        dgraft_driver_before_answer(replica->driver);
        end_command(call, fate, result);
    }
    const bool received = atomic_load_explicit(&call->command.state, memory_order_relaxed) == COMMAND_ENDED;
    if (received && call->done != NULL) {
        dgraft_calls_push(&replica->pool->ready, call);
        return true;
    }
    if (received) {
        dgraft_calls_note_ended(call);
    }
    dgraft_calls_release(call, 1);
    return received;
}

static void stall_read(struct call *call)
{
    struct call_pool *pool = call->replica->pool;
    if (pool->stalled.first == NULL) {
        pool->stalled_until_ns = dgraft_replica_clock_ns(call->replica) + STALL_NS;
        pool->stalled_leader = atomic_load(&call->replica->leader);
    }
    dgraft_calls_push(&pool->stalled, call);
}

static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct call *call = context;
    struct call_pool *pool = call->replica->pool;
    (void)leader;
    if (dgraft_calls_is_withdrawn(call)) {
        dgraft_calls_release(call, 1);
    } else if (status != DGRAFT_OK) {
        stall_read(call);
    } else if (call->kind == CALL_READ) {
        dgraft_calls_push(&pool->ready, call);
    } else {
        dgraft_driver_submit(call->replica->driver, &call->command);
    }
}

static void start_read(struct call *call)
{
    call->read = (struct dgraft_read){.context = call, .ready = read_ready};
    if (dgraft_calls_is_withdrawn(call)) {
        dgraft_calls_release(call, 1);
    } else if (dgraft_driver_standing(call->replica->driver) != STANDING_TAKES_PART) {
        (void)dgraft_calls_finish(call, DGRAFT_PROPOSAL_REFUSED, NULL);
    } else if (dgraft_driver_read(call->replica->driver, &call->read) != DGRAFT_OK) {
        stall_read(call);
    }
}

static bool command_ended(struct driver_command *command, const struct dgraft_proposal_answer *answer)
{
    struct call *call = (struct call *)(void *)command;
    if (answer->fate == DGRAFT_PROPOSAL_REFUSED && answer->reason == DGRAFT_OUTCOME_BUSY && call->kind == CALL_RETRY &&
        !call->caught_up) {
        /* This member lags, or the session is another cluster's. */
        call->caught_up = true;
        start_read(call);
        return true;
    }
    return dgraft_calls_finish(call, answer->fate, answer->remembered);
}

void dgraft_calls_queue(struct call *call)
{
    struct dgraft_replica *replica = call->replica;
    const unsigned takes = atomic_load_explicit(&replica->pool->takes, memory_order_relaxed);
    call->bit = UINT32_C(1) << (takes % 16 + (dgraft_calls_is_read(call) ? 16 : 0));
    call->next = atomic_load_explicit(&replica->pool->incoming, memory_order_relaxed);
    while (!atomic_compare_exchange_weak(&replica->pool->incoming, &call->next, call)) {
    }
    dgraft_replica_wake(replica);
}

static void start_call(struct call_pool *pool, struct call *call, dgraft_time_ns now_ns)
{
    if (call->done != NULL) {
        call->deadline_ns = now_ns + call->timeout_ns;
        call->timed = true;
        if (pool->timed++ == 0 || call->deadline_ns < pool->expire_at_ns) {
            pool->expire_at_ns = call->deadline_ns;
        }
    }
    if (call->kind == CALL_LOCAL_READ) {
        dgraft_calls_push(&pool->ready, call);
    } else if (call->kind == CALL_READ) {
        start_read(call);
    } else if (call->kind == CALL_OPERATION) {
        pool->hooks->start(call);
    } else {
        call->command.ended = command_ended;
        dgraft_driver_submit(call->replica->driver, &call->command);
    }
}

static void start_incoming(struct dgraft_replica *replica)
{
    struct call_pool *pool = replica->pool;
    struct call *oldest = NULL;
    if (atomic_load_explicit(&pool->incoming, memory_order_relaxed) == NULL) {
        return;
    }
    for (struct call *call = atomic_exchange(&pool->incoming, NULL), *next; call != NULL; call = next) {
        next = call->next;
        call->next = oldest;
        oldest = call;
    }
    atomic_fetch_add_explicit(&pool->takes, 1, memory_order_relaxed);
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    for (struct call *call = oldest, *next; call != NULL; call = next) {
        next = call->next;
        start_call(pool, call, now_ns);
    }
}

static dgraft_time_ns time_until(const struct dgraft_replica *replica, dgraft_time_ns at_ns)
{
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    return at_ns > now_ns ? at_ns - now_ns : 0;
}

static dgraft_time_ns stalled_due_in_ns(struct dgraft_replica *replica)
{
    const struct call_pool *pool = replica->pool;
    return pool->stalled.first == NULL                             ? UINT64_MAX
           : pool->stalled_leader != atomic_load(&replica->leader) ? 0
                                                                   : time_until(replica, pool->stalled_until_ns);
}

static dgraft_time_ns expiry_due_in_ns(struct dgraft_replica *replica)
{
    return replica->pool->timed == 0        ? UINT64_MAX
           : atomic_load(&replica->closing) ? 0
                                            : time_until(replica, replica->pool->expire_at_ns);
}

static bool has_new_leader(struct dgraft_replica *replica)
{
    return replica->program.leader_changed != NULL && replica->pool->told_leader != atomic_load(&replica->leader) &&
           !atomic_load(&replica->closing);
}

static bool collect_calls(void *context, struct dgraft_driver *driver)
{
    struct dgraft_replica *replica = context;
    struct call_pool *pool = replica->pool;
    replica->driver = driver;
    const bool withdrawn = atomic_load(&pool->withdrawn) && atomic_exchange(&pool->withdrawn, false);
    pool->hooks->watch(replica, driver);
    start_incoming(replica);
    pool->hooks->step(replica, driver);
    if (withdrawn) {
        dgraft_driver_drop_withdrawn(driver);
    }
    if (withdrawn || stalled_due_in_ns(replica) == 0) {
        for (struct call *call = dgraft_calls_take_all(&pool->stalled), *next; call != NULL; call = next) {
            next = call->next;
            start_read(call);
        }
    }
    dgraft_calls_wake(pool);
    return pool->ready.first != NULL || expiry_due_in_ns(replica) == 0 || has_new_leader(replica);
}

static dgraft_time_ns due_in_ns(void *context)
{
    struct dgraft_replica *replica = context;
    struct call_pool *pool = replica->pool;
    if (atomic_load(&pool->incoming) != NULL || atomic_load(&pool->withdrawn) || pool->ready.first != NULL ||
        pool->ended != 0 || has_new_leader(replica)) {
        return 0;
    }
    const dgraft_time_ns stalled_ns = stalled_due_in_ns(replica);
    const dgraft_time_ns expiry_ns = expiry_due_in_ns(replica);
    const dgraft_time_ns calls_ns = stalled_ns < expiry_ns ? stalled_ns : expiry_ns;
    const dgraft_time_ns operate_at_ns = pool->hooks->due_at(replica);
    const dgraft_time_ns operate_ns = operate_at_ns != UINT64_MAX ? time_until(replica, operate_at_ns) : UINT64_MAX;
    return calls_ns < operate_ns ? calls_ns : operate_ns;
}

/* Calls `done`. The call is released first, so that `done` can use it again. */
static void call_back(struct call *call, enum command_state state, unsigned holders)
{
    struct dgraft_replica *replica = call->replica;
    struct dgraft_replica_result *result = &replica->pool->result;
    void (*done)(void *, enum dgraft_replica_end, const struct dgraft_replica_result *) = call->done;
    void *argument = call->argument;
    if (call->kind != CALL_COMMAND && call->kind != CALL_RETRY) {
        result->size = 0;
        result->session = 0;
        result->delivered = false;
    }
    const enum dgraft_replica_end end = dgraft_calls_report(call, state, result);
    dgraft_calls_count_failure(replica->pool, call->kind, end);
    call->timed = false;
    replica->pool->timed--;
    dgraft_calls_release(call, holders);
    atomic_store_explicit(&replica->function, "done", memory_order_relaxed);
    done(argument, end, result);
    dgraft_replica_count_down(replica);
}

/* Lets a read look at the state. Returns false if its caller has left. */
static bool run_look(struct call *call)
{
    struct dgraft_replica *replica = call->replica;
    if (!begin_running(call)) {
        return !dgraft_calls_is_withdrawn(call); /* it was refused */
    }
    call->fate = DGRAFT_PROPOSAL_COMMITTED;
    if (call->look != NULL) {
        atomic_store_explicit(&replica->function, "look", memory_order_relaxed);
        call->look(replica->program.state, call->argument);
    }
    atomic_store_explicit(&call->command.state, COMMAND_ENDED, memory_order_release);
    return true;
}

/* Withdraws the calls whose time is up. Their `done` follows in the next round, when the driver has dropped them, so
 * that it finds room for another call. */
static void expire_calls(struct dgraft_replica *replica)
{
    struct call_pool *pool = replica->pool;
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    const bool closing = atomic_load(&replica->closing);
    dgraft_time_ns next_ns = UINT64_MAX;
    bool withdrew = false;
    for (unsigned i = 0; i < atomic_load(&pool->count); i++) {
        struct call *call = &pool->calls[i];
        if (call->timed && dgraft_calls_is_withdrawn(call)) {
            call_back(call, call->withdrawn_in, 1);
        } else if (call->timed && (closing || now_ns >= call->deadline_ns)) {
            call->withdrawn_in = dgraft_calls_withdraw(call);
            withdrew = true;
        } else if (call->timed && call->deadline_ns < next_ns) {
            next_ns = call->deadline_ns;
        }
    }
    next_ns = next_ns > now_ns + EXPIRE_EVERY_NS ? next_ns : now_ns + EXPIRE_EVERY_NS;
    pool->expire_at_ns = withdrew ? now_ns : next_ns;
}

static void deliver_results(void *context)
{
    struct dgraft_replica *replica = context;
    struct call_pool *pool = replica->pool;
    dgraft_replica_enter(replica, "leader_changed");
    if (has_new_leader(replica)) {
        pool->told_leader = atomic_load(&replica->leader);
        replica->program.leader_changed(replica->program.state, replica, pool->told_leader);
    }
    for (struct call *call = dgraft_calls_take_all(&pool->ready), *next; call != NULL; call = next) {
        next = call->next;
        if (dgraft_calls_is_read(call) && !run_look(call)) {
            dgraft_calls_release(call, 1);
        } else if (call->done != NULL) {
            call_back(call, COMMAND_ENDED, 2);
        } else {
            dgraft_calls_note_ended(call);
            dgraft_calls_release(call, 1);
        }
    }
    dgraft_calls_wake(pool);
    if (expiry_due_in_ns(replica) == 0) {
        expire_calls(replica);
    }
    dgraft_replica_return(replica);
}

struct driver_caller dgraft_calls_attach(struct dgraft_replica *replica, struct metrics *metrics,
                                         const struct call_hooks *hooks)
{
    replica->pool->hooks = hooks;
    replica->pool->metrics = metrics;
    return (struct driver_caller){.collect = collect_calls,
                                  .deliver = deliver_results,
                                  .due_in_ns = due_in_ns,
                                  .answered = hooks->answered,
                                  .context = replica};
}
