/* Keeps the queries that `query` has postponed, and runs them again in *rounds* (callers.h).
 *
 * A round runs every waiter, so no change of the state can be missed. It needs no further read: the first run followed a
 * confirmed one, and the state has only moved on since, even if this member has been deposed. */
#include "callers.h"

#include "wire/posix/min_max.h"

#define SLICE_NS       NS_PER_MS /* then a round yields to commands */
#define PAUSE_PER_COST 9u        /* so rounds take a tenth of the time at most */
#define PAUSE_MAX_NS   NS_PER_S  /* also while nothing is applied */

static void set_waiting(struct caller_request *request, bool is_waiting)
{
    struct caller_waiters *waiters = &request->replica->callers->waiters;
    request->is_waiting = is_waiting;
    waiters->count = is_waiting ? waiters->count + 1 : waiters->count - 1;
    atomic_store(&dgraft_driver_recorded(request->to.driver)->queries_waiting, waiters->count);
}

/* A member that leads in another term, or rebuilds its state, names nobody: the caller finds it again. */
static void send_away(struct caller_request *request, const struct driver_leadership *leadership)
{
    dgraft_callers_answer_not_leader(request, leadership->own_term == 0 ? leadership->leader : 0);
}

static bool may_wait(const struct caller_request *request, const struct driver_leadership *leadership)
{
    return request->term == leadership->own_term && !leadership->is_behind;
}

void dgraft_callers_begin_wait(struct caller_request *request)
{
    struct caller_waiters *waiters = &request->replica->callers->waiters;
    const struct driver_leadership leadership = dgraft_driver_leadership(request->to.driver);
    if (request->timeout_ms == 0) { /* the caller cannot wait here, and asks again */
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
        return;
    }
    if (!may_wait(request, &leadership)) {
        send_away(request, &leadership);
        return;
    }

    dgraft_callers_say_not_yet(request);
    if (waiters->count == CALLER_WAITERS_MAX || request->bytes.iov_len > CALLER_WAITER_BYTES_MAX) {
        dgraft_callers_release(request); /* it runs whenever it is repeated */
        return;
    }

    set_waiting(request, true);
    waiters->batches_seen = dgraft_min(waiters->batches_seen, request->batches_seen);
    dgraft_callers_push(&waiters->resting, request);
}

dgraft_time_ns dgraft_callers_round_at(const struct callers *callers)
{
    const struct caller_waiters *waiters = &callers->waiters;
    if (waiters->count == 0) {
        return UINT64_MAX;
    }
    const bool has_changed = atomic_load(&waiters->batches) != waiters->batches_seen;
    const dgraft_time_ns pause_ns = has_changed ? PAUSE_PER_COST * waiters->cost_ns : PAUSE_MAX_NS;
    return waiters->ran_at_ns + dgraft_min(pause_ns, PAUSE_MAX_NS);
}

/* All waiters of a list are of one term, because this runs before any joins. */
static void dismiss_deposed(struct caller_list *list, const struct driver_leadership *leadership)
{
    while (list->first != NULL && !may_wait(list->first, leadership)) {
        struct caller_request *request = dgraft_callers_pop(list);
        set_waiting(request, false);
        send_away(request, leadership);
    }
}

void dgraft_callers_watch_waiters(struct dgraft_replica *replica, const struct dgraft_driver *driver)
{
    struct callers *callers = replica->callers;
    struct caller_waiters *waiters = &callers->waiters;
    if (waiters->count == 0) {
        return;
    }

    const struct driver_leadership leadership = dgraft_driver_leadership(driver);
    dismiss_deposed(&waiters->round, &leadership);
    dismiss_deposed(&waiters->resting, &leadership);
    if (waiters->round.first == NULL && dgraft_replica_clock_ns(replica) >= dgraft_callers_round_at(callers)) {
        waiters->round = waiters->resting;
        waiters->resting = (struct caller_list){.first = NULL};
        waiters->batches_seen = atomic_load(&waiters->batches);
        waiters->cost_ns = 0;
    }
}

static void run_waiter(struct caller_request *request, void (*query)(struct caller_request *request),
                       dgraft_time_ns now_ns)
{
    struct callers *callers = request->replica->callers;
    if (now_ns > request->heard_at_ns + dgraft_min(request->timeout_ms * NS_PER_MS, CALLER_FORGET_NS)) {
        set_waiting(request, false);
        dgraft_callers_release(request);
        return;
    }

    query(request);
    if (request->is_postponed) {
        dgraft_callers_push(&callers->waiters.resting, request);
        return;
    }

    set_waiting(request, false);
    dgraft_callers_push(&callers->answered, request);
}

void dgraft_callers_run_waiters(struct dgraft_replica *replica, void (*query)(struct caller_request *request))
{
    struct caller_waiters *waiters = &replica->callers->waiters;
    if (waiters->round.first == NULL) {
        return;
    }
    const dgraft_time_ns began_ns = dgraft_replica_clock_ns(replica);
    waiters->ran_at_ns = began_ns;
    while (waiters->round.first != NULL && waiters->ran_at_ns - began_ns < SLICE_NS) {
        run_waiter(dgraft_callers_pop(&waiters->round), query, waiters->ran_at_ns);
        waiters->ran_at_ns = dgraft_replica_clock_ns(replica);
    }
    waiters->cost_ns += waiters->ran_at_ns - began_ns;
    dgraft_callers_time(replica, CALLBACK_QUERY, waiters->ran_at_ns - began_ns);
}
