/* Passes the loop from a thread that is away to one that stands by (loop_role.h). */
#include "loop_role.h"

#include "wire/posix/clock.h"
#include "wire/posix/time_units.h"

#include <assert.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

/* Values of loop_role.state. */
#define OWNS(thread) (2u * (thread))
#define AWAY(thread) (2u * (thread) + 1u)

/* The poller is closed if no inputs were added for this long. */
enum { POLLER_IDLE_MS = 1000 };

bool dgraft_role_open(struct loop_role *role)
{
    *role = (struct loop_role){.state = OWNS(0), .lock = PTHREAD_MUTEX_INITIALIZER, .poller = -1};
    return dgraft_stall_timer_open(&role->stall);
}

static void close_poller(struct loop_role *role)
{
    if (role->poller >= 0) {
        (void)close(role->poller);
    }
    role->poller = -1;
    role->added_count = 0;
}

void dgraft_role_close(struct loop_role *role)
{
    close_poller(role);
    dgraft_stall_timer_close(&role->stall);
    (void)pthread_mutex_destroy(&role->lock);
}

bool dgraft_role_is_owner(const struct loop_role *role, uint32_t thread)
{
    return atomic_load(&role->state) / 2 == thread;
}

void dgraft_role_leave(struct loop_role *role, uint32_t thread)
{
    uint32_t expected = OWNS(thread);
    if (atomic_compare_exchange_strong(&role->state, &expected, AWAY(thread))) {
        dgraft_stall_timer_start(&role->stall);
    }
}

/* An input that cannot be added waits for the owner or the timer. */
static void add_inputs(struct loop_role *role, const struct loop_inputs *inputs)
{
    assert(role->added_count == 0);
    for (uint32_t i = 0; i < LOOP_INPUTS; i++) {
        const int input = inputs->descriptors[i];
        if (input >= 0 &&
            epoll_ctl(role->poller, EPOLL_CTL_ADD, input, &(struct epoll_event){.events = EPOLLIN}) == 0) {
            role->added[role->added_count++] = input;
        }
    }
}

void dgraft_role_leave_listening(struct loop_role *role, uint32_t thread, const struct loop_inputs *inputs)
{
    (void)pthread_mutex_lock(&role->lock);
    assert(atomic_load(&role->state) == OWNS(thread));
    dgraft_role_leave(role, thread);
    role->listened_at_ns = clock_now_ns(CLOCK_MONOTONIC);
    if (role->poller >= 0) {
        add_inputs(role, inputs);
    } else { /* no thread could watch them yet, so one takes over at once */
        role->wants_poller = true;
        dgraft_stall_timer_expire(&role->stall);
    }
    (void)pthread_mutex_unlock(&role->lock);
}

/* Makes `thread` the owner if `away` is the owner, and is away. Input then no longer wakes a standby thread. */
static bool take_loop(struct loop_role *role, uint32_t thread, uint32_t away)
{
    uint32_t expected = AWAY(away);
    (void)pthread_mutex_lock(&role->lock);
    const bool taken = atomic_compare_exchange_strong(&role->state, &expected, OWNS(thread));
    while (taken && role->added_count > 0) {
        (void)epoll_ctl(role->poller, EPOLL_CTL_DEL, role->added[--role->added_count], NULL);
    }
    (void)pthread_mutex_unlock(&role->lock);
    return taken;
}

bool dgraft_role_return(struct loop_role *role, uint32_t thread)
{
    return take_loop(role, thread, thread);
}

/* Returns the poller if this thread is to watch it, or -1. */
static int begin_watching(struct loop_role *role)
{
    int poller = -1;
    (void)pthread_mutex_lock(&role->lock);
    if (role->wants_poller) {
        role->wants_poller = false;
        role->poller = epoll_create1(EPOLL_CLOEXEC); /* after a failure, the next slow sync asks again */
    }
    if (role->poller >= 0 && !role->is_watched) {
        role->is_watched = true;
        poller = role->poller;
    }
    (void)pthread_mutex_unlock(&role->lock);
    return poller;
}

static void end_watching(struct loop_role *role)
{
    (void)pthread_mutex_lock(&role->lock);
    role->is_watched = false;
    const dgraft_time_ns idle_ns = clock_now_ns(CLOCK_MONOTONIC) - role->listened_at_ns;
    if (role->added_count == 0 && idle_ns >= POLLER_IDLE_MS * NS_PER_MS) {
        close_poller(role);
    }
    (void)pthread_mutex_unlock(&role->lock);
}

bool dgraft_role_stand_by(struct loop_role *role, uint32_t thread)
{
    const int poller = begin_watching(role);
    struct pollfd files[2] = {{.fd = role->stall.descriptor, .events = POLLIN}, {.fd = poller, .events = POLLIN}};
    (void)poll(files, 2, poller >= 0 ? POLLER_IDLE_MS : -1);
    if (poller >= 0) {
        end_watching(role);
    }

    const bool has_expired = files[0].revents != 0 && dgraft_stall_timer_take_expiry(&role->stall);
    if (!has_expired && files[1].revents == 0) {
        return false;
    }
    return take_loop(role, thread, atomic_load(&role->state) / 2);
}
