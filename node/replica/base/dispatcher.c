/* Passes work from the node's thread to the program's (dispatcher.h). */
#include "dispatcher.h"

#include "wire/posix/brief_poll.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/time_units.h"

#include <assert.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* How long the node's thread polls for the end of the work, and how late that may end before it pauses polling. */
#define POLL_NS      (100 * NS_PER_US)
#define POLL_LATE_NS (2 * NS_PER_MS)

/* Work that has not begun by then is late. Without a standby thread, the log would wait for each pass of a busy loop. */
#define LATE_NS (300 * NS_PER_US)

#define AWAIT_NS (100 * NS_PER_MS)

/* The dispatcher whose work this thread is running. */
static _Thread_local const struct dispatcher *running;

/* Unlike a pthread_t, the number is not used again after its thread has ended. */
static uint64_t own_number(void)
{
    static _Atomic uint64_t newest;
    static _Thread_local uint64_t number;
    if (number == 0) {
        number = atomic_fetch_add(&newest, 1) + 1;
    }
    return number;
}

static dgraft_time_ns read_clock(const struct dispatcher *dispatcher)
{
    return dispatcher->host.clock(dispatcher->host.context);
}

static void call_for_driver(void *dispatcher, void (*run)(void *argument), void *argument)
{
    dgraft_dispatcher_call(dispatcher, run, argument);
}

bool dgraft_dispatcher_open(struct dispatcher *dispatcher, struct dispatcher_host host)
{
    const int descriptor = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (descriptor < 0) {
        return false;
    }

    *dispatcher = (struct dispatcher){.is_on = true,
                                      .descriptor = descriptor,
                                      .host = host,
                                      .shared = {.call = call_for_driver, .context = dispatcher},
                                      .thread = own_number(),
                                      .lock = PTHREAD_MUTEX_INITIALIZER};
    dgraft_condition_init(&dispatcher->changed);
    return true;
}

void dgraft_dispatcher_close(struct dispatcher *dispatcher)
{
    if (dispatcher->is_on) {
        (void)close(dispatcher->descriptor);
    }
}

void dgraft_dispatcher_begin_closing(struct dispatcher *dispatcher)
{
    atomic_store(&dispatcher->closer, own_number());
}

bool dgraft_dispatcher_is_here(const struct dispatcher *dispatcher)
{
    if (!dispatcher->is_on) {
        return false;
    }
    const uint64_t closer = atomic_load(&dispatcher->closer);
    return own_number() == (closer != 0 ? closer : atomic_load(&dispatcher->thread));
}

/* Work goes on where it has begun, even if another thread has become the program's meanwhile. */
bool dgraft_dispatcher_must_offer(const struct dispatcher *dispatcher)
{
    return dispatcher->is_on && running != dispatcher && !dgraft_dispatcher_is_here(dispatcher);
}

void dgraft_dispatcher_wake(struct dispatcher *dispatcher)
{
    if (dispatcher->is_on) {
        (void)pthread_mutex_lock(&dispatcher->lock);
        atomic_fetch_add(&dispatcher->wakes, 1);
        (void)pthread_mutex_unlock(&dispatcher->lock);
        (void)pthread_cond_broadcast(&dispatcher->changed);
    }
}

dgraft_time_ns dgraft_dispatcher_waited_ns(const struct dispatcher *dispatcher)
{
    const dgraft_time_ns ended_ns = atomic_load(&dispatcher->shared.waited_ns);
    if (atomic_load(&dispatcher->shared.stage) != DISPATCH_OFFERED) {
        return ended_ns;
    }
    const dgraft_time_ns offered_ns = atomic_load(&dispatcher->offered_ns);
    return ended_ns + (read_clock(dispatcher) - offered_ns);
}

static void set_stage(struct dispatcher *dispatcher, enum dispatch_stage stage)
{
    (void)pthread_mutex_lock(&dispatcher->lock);
    atomic_store(&dispatcher->shared.stage, stage);
    (void)pthread_mutex_unlock(&dispatcher->lock);
    (void)pthread_cond_broadcast(&dispatcher->changed);
}

/* Sleeps until the dispatcher is at this stage or is woken, or until a time. Returns whether it is at that stage. */
static bool await_stage(struct dispatcher *dispatcher, enum dispatch_stage stage, uint32_t wakes,
                        dgraft_time_ns until_ns)
{
    const struct timespec until = timespec_of_ns(until_ns);
    int error = 0;
    (void)pthread_mutex_lock(&dispatcher->lock);
    while (error == 0 && atomic_load(&dispatcher->shared.stage) != stage && atomic_load(&dispatcher->wakes) == wakes) {
        error = pthread_cond_timedwait(&dispatcher->changed, &dispatcher->lock, &until);
    }
    (void)pthread_mutex_unlock(&dispatcher->lock);
    return atomic_load(&dispatcher->shared.stage) == stage;
}

/* Most work ends sooner than a sleeping thread could be woken. This yields and pauses as poll_briefly does. */
static void poll_for_end(struct dispatcher *dispatcher, dgraft_time_ns now_ns)
{
    const dgraft_time_ns until_ns = now_ns + POLL_NS;
    if (now_ns < dispatcher->polls_from_ns) {
        return;
    }

    while (atomic_load(&dispatcher->shared.stage) != DISPATCH_IDLE && now_ns < until_ns) {
        (void)sched_yield();
        now_ns = read_clock(dispatcher);
    }
    dispatcher->polls_from_ns = now_ns > until_ns + POLL_LATE_NS ? now_ns + BRIEF_POLL_PAUSE_NS : 0;
}

void dgraft_dispatcher_offer(struct dispatcher *dispatcher, void (*run)(void *argument), void *argument)
{
    const dgraft_time_ns now_ns = read_clock(dispatcher);
    const uint32_t wakes = dgraft_dispatcher_wakes(dispatcher);
    assert(atomic_load(&dispatcher->shared.stage) == DISPATCH_IDLE);

    dispatcher->run = run;
    dispatcher->argument = argument;
    atomic_store(&dispatcher->offered_ns, now_ns);
    set_stage(dispatcher, DISPATCH_OFFERED);
    (void)eventfd_write(dispatcher->descriptor, 1);
    if (dispatcher->host.run_loop != NULL) {
        return;
    }

    poll_for_end(dispatcher, now_ns);
    if (atomic_load(&dispatcher->shared.stage) == DISPATCH_OFFERED) {
        (void)await_stage(dispatcher, DISPATCH_IDLE, wakes, now_ns + LATE_NS);
    }
    if (atomic_load(&dispatcher->shared.stage) == DISPATCH_OFFERED) {
        dispatcher->host.note_late(dispatcher->host.context);
    }
}

bool dgraft_dispatcher_await(struct dispatcher *dispatcher, uint32_t wakes)
{
    if (dispatcher->host.run_loop != NULL) {
        dispatcher->host.run_loop(dispatcher->host.context);
        return atomic_load(&dispatcher->shared.stage) == DISPATCH_IDLE;
    }
    return atomic_load(&dispatcher->shared.stage) == DISPATCH_IDLE ||
           await_stage(dispatcher, DISPATCH_IDLE, wakes, read_clock(dispatcher) + AWAIT_NS);
}

void dgraft_dispatcher_call(struct dispatcher *dispatcher, void (*run)(void *argument), void *argument)
{
    if (!dgraft_dispatcher_must_offer(dispatcher)) {
        run(argument);
        return;
    }

    dgraft_dispatcher_offer(dispatcher, run, argument);
    while (!dgraft_dispatcher_await(dispatcher, dgraft_dispatcher_wakes(dispatcher))) {
    }
}

static void run_offered(struct dispatcher *dispatcher)
{
    enum dispatch_stage stage = DISPATCH_OFFERED;
    if (!dgraft_dispatcher_is_here(dispatcher) ||
        !atomic_compare_exchange_strong(&dispatcher->shared.stage, &stage, DISPATCH_RUNNING)) {
        return;
    }

    /* After the change of stage, so that nobody counts the wait twice. */
    atomic_fetch_add(&dispatcher->shared.waited_ns, read_clock(dispatcher) - atomic_load(&dispatcher->offered_ns));

    running = dispatcher;
    dispatcher->run(dispatcher->argument);
    running = NULL;
    set_stage(dispatcher, DISPATCH_IDLE);
}

/* The descriptor is emptied first, so that every later offer makes it readable again. */
void dgraft_dispatcher_dispatch(struct dispatcher *dispatcher)
{
    eventfd_t count;
    atomic_store(&dispatcher->thread, own_number());
    (void)eventfd_read(dispatcher->descriptor, &count);
    run_offered(dispatcher);
}

void dgraft_dispatcher_serve(struct dispatcher *dispatcher, uint32_t wakes, dgraft_time_ns until_ns)
{
    if (await_stage(dispatcher, DISPATCH_OFFERED, wakes, until_ns)) {
        run_offered(dispatcher);
    }
}

void dgraft_dispatcher_remind(struct dispatcher *dispatcher)
{
    if (atomic_load(&dispatcher->shared.stage) == DISPATCH_OFFERED) {
        (void)eventfd_write(dispatcher->descriptor, 1);
    }
}
