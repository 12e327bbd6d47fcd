#include "tcp_max_wait.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define WAIT_MIN_NS    (900 * NS_PER_MS) /* less than the longest wait between two attempts */
#define WAIT_MAX_NS    (30 * NS_PER_S)
#define DOUBLED_MAX_NS (4 * WAIT_MIN_NS) /* without news, the balancer may have chosen a member that hangs */
#define QUEUE_FACTOR   3u                /* the queue may still be growing */
#define RECENT_NS      (3 * NS_PER_S)

struct tcp_max_wait *dgraft_tcp_max_wait_for(struct tcp_max_waits *all, const struct dgraft_address *address)
{
    for (unsigned i = 0; i < dgraft_min(all->added, TCP_MAX_WAIT_ADDRESSES); i++) {
        if (dgraft_address_equal(&all->items[i].address, address)) {
            return &all->items[i];
        }
    }

    struct tcp_max_wait *max_wait = &all->items[all->added++ % TCP_MAX_WAIT_ADDRESSES];
    *max_wait = (struct tcp_max_wait){.address = *address, .wait_ns = WAIT_MIN_NS};
    return max_wait;
}

void dgraft_tcp_max_wait_learn(struct tcp_max_wait *max_wait, dgraft_time_ns took_ns, dgraft_time_ns now_ns)
{
    /* One slow link may only show a stall. If a member still hangs after it, a long wait would be spent on that one. */
    const dgraft_time_ns most_ns =
        dgraft_min(dgraft_max(QUEUE_FACTOR * max_wait->took_ns, DOUBLED_MAX_NS), WAIT_MAX_NS);
    max_wait->wait_ns = dgraft_min(dgraft_max(QUEUE_FACTOR * took_ns, WAIT_MIN_NS), most_ns);
    max_wait->took_ns = took_ns;
    max_wait->learned_at_ns = now_ns;
}

void dgraft_tcp_max_wait_double(struct tcp_max_wait *max_wait)
{
    max_wait->wait_ns = dgraft_max(max_wait->wait_ns, dgraft_min(2 * max_wait->wait_ns, DOUBLED_MAX_NS));
}

void dgraft_tcp_max_wait_forget(struct tcp_max_wait *max_wait)
{
    max_wait->wait_ns = WAIT_MIN_NS;
    max_wait->took_ns = 0;
}

void dgraft_tcp_max_wait_forget_old(struct tcp_max_wait *max_wait, dgraft_time_ns now_ns)
{
    if (now_ns - max_wait->learned_at_ns > RECENT_NS) {
        dgraft_tcp_max_wait_forget(max_wait);
    }
}
