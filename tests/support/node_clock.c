/* A clock for nodes that a test can stop (node_clock.h). Nodes read CLOCK_BOOTTIME, and sleep in ppoll. */
#include "node_clock.h"

#include <poll.h>
#include <stdatomic.h>

#define MS      UINT64_C(1000000)
#define TICK_NS UINT64_C(1000)

enum { NODES = 3, NONE_MAY_WAKE = 1 << 16 };

/* Readings use relaxed order, so that they hide no race from the thread sanitizer. */
static atomic_bool stopped;
static _Atomic dgraft_time_ns offset_ns; /* of the running clock from the real one */
static _Atomic dgraft_time_ns latest_ns; /* the highest reading of any thread */
static atomic_uint sleepers;             /* their number, and the flag NONE_MAY_WAKE */

static _Thread_local bool has_stopped_clock;
static _Thread_local dgraft_time_ns own_reading_ns; /* the last one; a timeout for ppoll was computed from it */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);
int __real_ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals);
int __wrap_ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

static dgraft_time_ns to_ns(const struct timespec *time)
{
    return (uint64_t)time->tv_sec * 1000 * MS + (uint64_t)time->tv_nsec;
}

static dgraft_time_ns real_ns(void)
{
    struct timespec now;
    (void)__real_clock_gettime(CLOCK_BOOTTIME, &now);
    return to_ns(&now);
}

static bool is_stopped(void)
{
    return atomic_load_explicit(&stopped, memory_order_acquire);
}

dgraft_time_ns node_clock_now_ns(void)
{
    const dgraft_time_ns real_now_ns = real_ns();
    if (is_stopped()) {
        const dgraft_time_ns tick_ns = has_stopped_clock ? 0 : TICK_NS;
        return atomic_fetch_add_explicit(&latest_ns, tick_ns, memory_order_relaxed) + tick_ns;
    }
    const dgraft_time_ns now_ns = real_now_ns + atomic_load_explicit(&offset_ns, memory_order_relaxed);
    dgraft_time_ns seen_ns = atomic_load_explicit(&latest_ns, memory_order_relaxed);
    while (seen_ns < now_ns && !atomic_compare_exchange_weak_explicit(&latest_ns, &seen_ns, now_ns,
                                                                      memory_order_relaxed, memory_order_relaxed)) {
    }
    return seen_ns < now_ns ? now_ns : seen_ns;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    if (clock != CLOCK_BOOTTIME) {
        return __real_clock_gettime(clock, now);
    }
    own_reading_ns = node_clock_now_ns();
    *now = (struct timespec){.tv_sec = (time_t)(own_reading_ns / (1000 * MS)),
                             .tv_nsec = (long)(own_reading_ns % (1000 * MS))};
    return 0;
}

int __wrap_ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals)
{
    static const struct timespec slice = {.tv_nsec = MS};
    if (!is_stopped() || timeout == NULL || to_ns(timeout) == 0) {
        return __real_ppoll(files, count, timeout, signals);
    }
    const dgraft_time_ns until_ns = own_reading_ns + to_ns(timeout);
    int ready = 0;
    atomic_fetch_add_explicit(&sleepers, 1, memory_order_relaxed);
    while (ready == 0 && is_stopped() && atomic_load_explicit(&latest_ns, memory_order_relaxed) < until_ns) {
        ready = __real_ppoll(files, count, &slice, signals);
    }
    unsigned seen = atomic_fetch_sub_explicit(&sleepers, 1, memory_order_acquire);
    while ((seen & NONE_MAY_WAKE) != 0) {
        seen = atomic_load_explicit(&sleepers, memory_order_acquire);
    }
    return ready;
}

void node_clock_stop(void)
{
    has_stopped_clock = true;
    (void)node_clock_now_ns();
    atomic_store(&stopped, true);
}

void node_clock_run(void)
{
    atomic_store(&offset_ns, node_clock_now_ns() - real_ns());
    atomic_store(&stopped, false);
}

void node_clock_skip_ms(unsigned ms)
{
    CHECK(is_stopped(), "the clock runs");
    atomic_fetch_add_explicit(&latest_ns, ms * MS, memory_order_relaxed);
}

unsigned node_clock_sleepers(void)
{
    return atomic_load(&sleepers);
}

static struct dgraft_core_status core_of(struct dgraft_node *node)
{
    struct dgraft_driver_status status;
    dgraft_node_status(node, &status);
    return status.core;
}

static struct dgraft_peer_status peer_of(const struct dgraft_core_status *core, dgraft_node_id id)
{
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == id) {
            return core->peers[i];
        }
    }
    return (struct dgraft_peer_status){.id = 0};
}

/* Returns whether this node leads, its followers have its log, and they have heard each other since that time. */
static bool leads_all(struct dgraft_node *const nodes[NODES], int leader, dgraft_time_ns since_ns)
{
    const struct dgraft_core_status leading = core_of(nodes[leader]);
    bool leads = leading.role == DGRAFT_ROLE_LEADER && leading.transfer_target == 0;
    for (int i = 0; leads && i < NODES; i++) {
        if (i != leader && nodes[i] != NULL) {
            const struct dgraft_core_status following = core_of(nodes[i]);
            const struct dgraft_peer_status follower = peer_of(&leading, following.self);
            leads = following.term == leading.term && following.leader == leading.self &&
                    follower.match == leading.last.index && follower.heard_at_ns >= since_ns &&
                    peer_of(&following, leading.self).heard_at_ns >= since_ns;
        }
    }
    return leads;
}

int node_clock_stop_with_leader(struct dgraft_node *const nodes[NODES], unsigned election_timeout_ms)
{
    node_clock_stop();
    for (unsigned step = 1; step * step / 2 < PATIENCE_MS; step++) {
        const dgraft_time_ns since_ns = node_clock_now_ns();
        node_clock_skip_ms(election_timeout_ms / 6);
        nap_ms(step); /* time passes ever more slowly, until the machine keeps up */
        for (int i = 0; i < NODES; i++) {
            if (nodes[i] != NULL && leads_all(nodes, i, since_ns)) {
                return i;
            }
        }
    }
    CHECK(false, "no node leads all others");
    return -1;
}

/* Skips time if all nodes sleep, and returns whether they did. A turn that began before the skip would date the next
 * heartbeat back to its own start, and no later one would follow on the stopped clock. */
static bool skip_between_turns(struct dgraft_node *const nodes[NODES], unsigned ms, dgraft_time_ns *now_ns)
{
    unsigned running = 0;
    for (int i = 0; i < NODES; i++) {
        running += nodes[i] != NULL ? 1 : 0;
    }
    const bool all_sleep = atomic_fetch_or(&sleepers, NONE_MAY_WAKE) >= running;
    if (all_sleep) {
        node_clock_skip_ms(ms);
        *now_ns = node_clock_now_ns();
    }
    atomic_fetch_sub(&sleepers, NONE_MAY_WAKE);
    return all_sleep;
}

void node_clock_pass_timeout(struct dgraft_node *const nodes[NODES], int leader, unsigned election_timeout_ms)
{
    for (int thirds = 0; thirds < 4; thirds++) {
        dgraft_time_ns since_ns = 0;
        AWAIT(skip_between_turns(nodes, election_timeout_ms / 3, &since_ns));
        AWAIT(leads_all(nodes, leader, since_ns));
    }
}

struct dgraft_node_options node_clock_patient(struct dgraft_node_options options)
{
    options.election_timeout_ns = PATIENCE_MS * MS;
    options.heartbeat_interval_ns = 50 * MS;
    options.write_stall_ns = 100 * options.election_timeout_ns; /* time is skipped during writes */
    return options;
}
