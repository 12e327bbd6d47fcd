/* Closes the sockets of nodes in a child made by fork, and lets the child close them safely (forks.h). */
#include "forks.h"

#include "wire/posix/time_units.h"

/* In this time a child runs for the first time, even on a busy machine. */
#define A_MOMENT_NS NS_PER_S

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct node_loop *first; /* of the open ones */
static _Atomic dgraft_time_ns forked_at_ns;

static void before_fork(void)
{
    (void)pthread_mutex_lock(&lock);
}

static void in_parent(void)
{
    atomic_store(&forked_at_ns, dgraft_loop_now_ns());
    (void)pthread_mutex_unlock(&lock);
}

static void close_sockets(const struct node_loop *loop)
{
    if (loop->udp != NULL) {
        dgraft_udp_close_sockets(loop->udp);
    }
}

static void in_child(void)
{
    for (struct node_loop *loop = first; loop != NULL; loop = loop->next_open) {
        close_sockets(loop);
        loop->in_child = true;
    }
    first = NULL;
    (void)pthread_mutex_unlock(&lock);
}

static void watch_forks(void)
{
    /* This fails only without memory: then a child keeps the ports. */
    (void)pthread_atfork(before_fork, in_parent, in_child);
}

void dgraft_forks_add(struct node_loop *loop)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, watch_forks);
    (void)pthread_mutex_lock(&lock);
    loop->next_open = first;
    first = loop;
    (void)pthread_mutex_unlock(&lock);
}

void dgraft_forks_remove(struct node_loop *loop)
{
    (void)pthread_mutex_lock(&lock);
    struct node_loop **at = &first;
    while (*at != NULL && *at != loop) {
        at = &(*at)->next_open;
    }
    if (*at != NULL) {
        *at = loop->next_open;
    }
    close_sockets(loop);
    (void)pthread_mutex_unlock(&lock);
}

bool dgraft_forks_just_now(void)
{
    const dgraft_time_ns at_ns = atomic_load(&forked_at_ns);
    return at_ns != 0 && dgraft_loop_now_ns() - at_ns < A_MOMENT_NS;
}

bool dgraft_forks_in_child(const struct dgraft_node *node)
{
    return node->loop.in_child;
}
