#include "tcp_patience.h"

#include "min_max.h"
#include "time_units.h"

#define WAIT_MIN_NS    (900 * NS_PER_MS) /* less than the longest wait between two attempts */
#define WAIT_MAX_NS    (30 * NS_PER_S)
#define DOUBLED_MAX_NS (4 * WAIT_MIN_NS) /* without news, the balancer may have chosen a member that hangs */
#define QUEUE_FACTOR   3u                /* the queue may still be growing */
#define RECENT_NS      (3 * NS_PER_S)

struct tcp_patience *dgraft_tcp_patience_for(struct tcp_patiences *all, const struct dgraft_address *address)
{
    for (unsigned i = 0; i < dgraft_min(all->added, TCP_PATIENCE_ADDRESSES); i++) {
        if (dgraft_address_equal(&all->items[i].address, address)) {
            return &all->items[i];
        }
    }

    struct tcp_patience *patience = &all->items[all->added++ % TCP_PATIENCE_ADDRESSES];
    *patience = (struct tcp_patience){.address = *address, .wait_ns = WAIT_MIN_NS};
    return patience;
}

void dgraft_tcp_patience_learn(struct tcp_patience *patience, dgraft_time_ns took_ns, dgraft_time_ns now_ns)
{
    /* One slow link may only show a stall. If a member still hangs after it, a long wait would be spent on that one. */
    const dgraft_time_ns most_ns =
        dgraft_min(dgraft_max(QUEUE_FACTOR * patience->took_ns, DOUBLED_MAX_NS), WAIT_MAX_NS);
    patience->wait_ns = dgraft_min(dgraft_max(QUEUE_FACTOR * took_ns, WAIT_MIN_NS), most_ns);
    patience->took_ns = took_ns;
    patience->learned_at_ns = now_ns;
}

void dgraft_tcp_patience_double(struct tcp_patience *patience)
{
    patience->wait_ns = dgraft_max(patience->wait_ns, dgraft_min(2 * patience->wait_ns, DOUBLED_MAX_NS));
}

void dgraft_tcp_patience_forget(struct tcp_patience *patience)
{
    patience->wait_ns = WAIT_MIN_NS;
    patience->took_ns = 0;
}

void dgraft_tcp_patience_forget_old(struct tcp_patience *patience, dgraft_time_ns now_ns)
{
    if (now_ns - patience->learned_at_ns > RECENT_NS) {
        dgraft_tcp_patience_forget(patience);
    }
}
