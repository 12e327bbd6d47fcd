/* The option `own_loop`: connects a replica's dispatcher with its node and with the program's loop (replica_top.h). */
#include "node/runtime/node_private.h"
#include "replica_top.h"
#include "wire/advice/words.h"
#include "wire/posix/c_locale.h"

#include <errno.h>

static dgraft_time_ns read_clock(void *replica)
{
    return dgraft_system_now_ns(((struct dgraft_replica *)replica)->private_options.system);
}

static void call_standby(void *replica)
{
    dgraft_node_call_standby(((struct dgraft_replica *)replica)->node);
}

bool dgraft_replica_open_dispatcher(struct dgraft_replica *replica, struct dgraft_why *why)
{
    const struct node_system *simulation = dgraft_replica_simulation(replica);
    if (!replica->program.own_loop) {
        return true;
    }
    if (simulation != NULL && simulation->run_loop == NULL) {
        return true; /* a test cluster runs one thread at a time, so there the program needs no loop */
    }

    struct dispatcher_host host = {.clock = read_clock, .note_late = call_standby, .context = replica};
    if (simulation != NULL) {
        host = (struct dispatcher_host){
            .clock = simulation->now_ns, .run_loop = simulation->run_loop, .context = simulation->context};
    }
    if (!dgraft_dispatcher_open(&replica->dispatcher, host)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_IO, "eventfd: %s%s", dgraft_errno_text(errno),
                             errno == EMFILE ? "; " DGRAFT_ADVICE_FILES : "");
        return false;
    }
    return true;
}

void dgraft_replica_end_dispatching(struct dgraft_replica *replica)
{
    if (!replica->dispatcher.is_on || replica->node == NULL || dgraft_replica_simulation(replica) != NULL) {
        return; /* no thread can offer work */
    }
    while (!dgraft_node_end_turns(replica->node)) {
        dgraft_replica_serve_briefly(replica);
    }
}

int dgraft_replica_descriptor(struct dgraft_replica *replica)
{
    const bool has_one = replica != NULL && replica->dispatcher.is_on && !atomic_load(&replica->closing) &&
                         !dgraft_replica_in_child(replica);
    return has_one ? replica->dispatcher.descriptor : -1;
}

void dgraft_replica_dispatch(struct dgraft_replica *replica)
{
    const char *refusal;
    if (replica == NULL || !replica->dispatcher.is_on ||
        dgraft_replica_begin(replica, &refusal) != DGRAFT_REPLICA_STARTED) {
        return;
    }

    if (dgraft_replica_running() == NULL) {
        dgraft_dispatcher_dispatch(&replica->dispatcher);
    } else { /* a nested loop: the program's functions run one at a time, also those of different replicas */
        dgraft_dispatcher_remind(&replica->dispatcher);
    }
    dgraft_replica_leave(replica);
}

bool dgraft_replica_calls_back(void)
{
    return dgraft_replica_running() != NULL;
}
