/* The thread that prepares segments and works on snapshot files (background_thread.h). */
#include "background_thread.h"

#include "node/driver/private/driver_private.h"
#include "node/metrics/metrics_record.h"
#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"

#include <errno.h>
#include <time.h>

/* After this time without a write a node counts as quiet. */
#define QUIET_NS (50 * NS_PER_MS)

/* How often a full disk is checked for space. */
#define SPACE_CHECK_NS NS_PER_S

#define MEASURE_WAIT_NS (500 * NS_PER_MS)

/* A watch outlasts the interval of `raftctl status --slow`. Its timer is far shorter than a CPU limit's usual period. */
#define WATCH_NS       (10 * NS_PER_S)
#define WATCH_TIMER_NS (20 * NS_PER_MS)

/* Waits for a signal. Returns true if there was none for this long. */
static bool wait_for(struct background_thread *background, pthread_cond_t *signal, uint64_t wait_ns)
{
    const struct timespec until = clock_deadline(CLOCK_MONOTONIC, wait_ns);
    return pthread_cond_timedwait(signal, &background->lock, &until) == ETIMEDOUT;
}

/* Waits for a signal, or for a short timer, whose lateness it records. */
static void wait_and_time(struct background_thread *background)
{
    const uint64_t due_ns = clock_now_ns(CLOCK_MONOTONIC) + WATCH_TIMER_NS;
    (void)wait_for(background, &background->wanted, WATCH_TIMER_NS);

    const uint64_t now_ns = clock_now_ns(CLOCK_MONOTONIC);
    if (now_ns >= due_ns) {
        dgraft_histogram_add(&dgraft_driver_recorded(background->driver)->timer_lateness, now_ns - due_ns, 1);
    }
}

/* Waits until there is work, until a full disk must be checked again, or until the node is quiet and the pool lacks
 * segments. Returns with the lock held. */
static void wait_for_work(struct background_thread *background)
{
    if (dgraft_driver_lacks_room(background->driver)) {
        if (wait_for(background, &background->wanted, SPACE_CHECK_NS)) {
            atomic_store(&background->woken, true);
        }
        return;
    }
    if (dgraft_driver_wants_fill(background->driver)) {
        if (atomic_load(&background->quiet)) { /* the last attempt was interrupted, or has failed */
            (void)wait_for(background, &background->wanted, QUIET_NS);
            return;
        }
        atomic_store(&background->awaits_quiet, true);
        background->worked(background->worked_context);
    }

    if (clock_now_ns(CLOCK_MONOTONIC) < background->watches_until_ns) {
        wait_and_time(background);
    } else {
        (void)pthread_cond_wait(&background->wanted, &background->lock);
    }
}

/* Fills the pool in slices, as long as there are no writes. */
static void fill_pool(struct background_thread *background)
{
    bool more = true;
    while (more && !atomic_load(&background->woken) && !atomic_load(&background->stopping) &&
           atomic_load(&background->quiet)) {
        more = dgraft_driver_fill(background->driver);
    }
}

static void measure_directory(struct background_thread *background)
{
    struct dgraft_storage_usage usage;
    dgraft_driver_measure(background->driver, &usage);
    (void)pthread_mutex_lock(&background->lock);
    background->usage = usage;
    atomic_store(&background->measures, false);
    (void)pthread_cond_broadcast(&background->measured);
    (void)pthread_mutex_unlock(&background->lock);
}

static void *background_main(void *context)
{
    struct background_thread *background = context;
    (void)pthread_mutex_lock(&background->lock);
    while (!atomic_load(&background->stopping)) {
        bool wanted = atomic_load(&background->woken);
        atomic_store(&background->woken, false);
        (void)pthread_mutex_unlock(&background->lock);
        if (atomic_load(&background->measures)) {
            measure_directory(background);
        }
        if (wanted) {
            dgraft_driver_spare(background->driver);
            if (dgraft_driver_file_work(background->driver)) {
                background->worked(background->worked_context);
            }
        } else {
            fill_pool(background);
        }
        (void)pthread_mutex_lock(&background->lock);
        if (!atomic_load(&background->woken) && !atomic_load(&background->stopping)) {
            wait_for_work(background);
        }
    }
    (void)pthread_mutex_unlock(&background->lock);
    return NULL;
}

void dgraft_background_init(struct background_thread *background)
{
    (void)pthread_mutex_init(&background->lock, NULL);
    dgraft_condition_init(&background->wanted);
    dgraft_condition_init(&background->measured);
}

void dgraft_background_free(struct background_thread *background)
{
    (void)pthread_cond_destroy(&background->wanted);
    (void)pthread_cond_destroy(&background->measured);
    (void)pthread_mutex_destroy(&background->lock);
}

bool dgraft_background_start(struct background_thread *background, struct dgraft_driver *driver, dgraft_time_ns now_ns)
{
    background->driver = driver;
    dgraft_background_note_write(background, now_ns);
    return dgraft_thread_create(&background->thread, NULL, background_main, background) == 0;
}

static void set_and_signal(struct background_thread *background, atomic_bool *what)
{
    (void)pthread_mutex_lock(&background->lock);
    atomic_store(what, true);
    (void)pthread_cond_signal(&background->wanted);
    (void)pthread_mutex_unlock(&background->lock);
}

void dgraft_background_note_write(struct background_thread *background, dgraft_time_ns now_ns)
{
    atomic_store(&background->wrote_at_ns, now_ns);
    atomic_store(&background->quiet, false);
}

dgraft_time_ns dgraft_background_watch_writes(struct background_thread *background, dgraft_time_ns now_ns)
{
    const dgraft_time_ns quiet_at_ns =
        atomic_load(&background->awaits_quiet) ? atomic_load(&background->wrote_at_ns) + QUIET_NS : UINT64_MAX;
    if (now_ns < quiet_at_ns) {
        return quiet_at_ns;
    }
    atomic_store(&background->awaits_quiet, false);
    set_and_signal(background, &background->quiet);
    return UINT64_MAX;
}

void dgraft_background_stop(struct background_thread *background)
{
    set_and_signal(background, &background->stopping);
    (void)pthread_join(background->thread, NULL);
}

void dgraft_background_measure(struct background_thread *background, struct dgraft_storage_usage *usage)
{
    (void)pthread_mutex_lock(&background->lock);
    bool waits = !atomic_exchange(&background->measures, true) || !background->usage.known;
    atomic_store(&background->woken, true);
    (void)pthread_cond_signal(&background->wanted);
    while (waits && atomic_load(&background->measures)) {
        waits = !wait_for(background, &background->measured, MEASURE_WAIT_NS);
    }
    *usage = background->usage;
    (void)pthread_mutex_unlock(&background->lock);
}

void dgraft_background_watch_timers(struct background_thread *background)
{
    (void)pthread_mutex_lock(&background->lock);
    background->watches_until_ns = clock_now_ns(CLOCK_MONOTONIC) + WATCH_NS;
    (void)pthread_cond_signal(&background->wanted);
    (void)pthread_mutex_unlock(&background->lock);
}

void dgraft_background_wake(struct background_thread *background)
{
    set_and_signal(background, &background->woken);
}
