/* Gives a simulated node a replica, whose clock, waking and status are the node's (sim_calls.h). */
#include "sim_calls.h"

#include <stdlib.h>

static dgraft_time_ns read_clock(void *context)
{
    const struct sim_replica *replica = context;
    return sim_node_clock(replica->node);
}

static void wake(void *context)
{
    const struct sim_replica *replica = context;
    sim_node_plan_turn(replica->node, replica->node->run->now_ns);
}

static void read_status(void *context, struct dgraft_driver_status *status)
{
    const struct sim_replica *replica = context;
    *status = replica->published;
    dgraft_driver_status_catch_up(replica->node->driver, status);
}

static void publish_status(void *context)
{
    struct sim_replica *replica = context;
    dgraft_driver_status(replica->node->driver, &replica->published);
}

void sim_replica_check_status(const struct sim_replica *replica)
{
    struct dgraft_driver_status copy = replica->published;
    struct dgraft_driver_status now;
    dgraft_driver_status_catch_up(replica->node->driver, &copy);
    dgraft_driver_status(replica->node->driver, &now);
    if (copy.core.membership.index != now.core.membership.index || copy.core.leader != now.core.leader ||
        copy.core.commit != now.core.commit || copy.version != now.version || copy.poisoned != now.poisoned ||
        copy.core.snapshot.position.index != now.core.snapshot.position.index) {
        sim_check_fail(&replica->node->run->check, "I-STATUS: node %u ends a call, and its status is from before that",
                       replica->node->id);
    }
}

static void take_notice(void *context, const struct dgraft_action_notice *notice)
{
    struct sim_replica *replica = context;
    if (notice->kind == DGRAFT_NOTICE_LEADER) {
        atomic_store(&replica->replica.leader, (unsigned)notice->after);
    }
    replica->listener.notice(replica->listener.context, notice);
}

static void take_request(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct sim_replica *replica = context;
    if (request->request.kind >= REPLICA_WHO || replica->requests.request == NULL) {
        dgraft_replica_serve(&replica->replica, driver, request);
    } else {
        replica->requests.request(replica->requests.context, driver, request);
    }
}

/* The node's state machine writes the result into the entry, where `result` is. */
static size_t apply_command(void *state, const void *command, size_t size, void *result)
{
    struct sim_replica *replica = state;
    struct sim_command decoded;
    (void)result;
    if (sim_command_decode(command, (uint32_t)size, replica->entry->tag, &decoded)) {
        dgraft_replica_reply(&decoded.operation, sizeof decoded.operation);
    }

    sim_node_apply(replica->node, replica->entry, 1);
    if (replica->apply_ns != 0) {
        sim_program_is_busy(replica->node, replica->apply_ns);
    }

    const struct dgraft_remembered *remembered = replica->entry->remembered;
    replica->entry++;
    return remembered != NULL ? remembered->size : 0;
}

bool sim_replica_apply(struct sim_node *node, const struct dgraft_applied *entries, size_t count)
{
    struct sim_replica *replica = node->run->calls != NULL ? node->run->calls->replicas[node->id] : NULL;
    if (replica != NULL) {
        replica->entry = entries;
        dgraft_calls_apply(&replica->replica, entries, count);
    }
    return replica != NULL;
}

/* sim_durable.c stores the state. */
static void commit(void *state, const void *bookmark)
{
    (void)state, (void)bookmark;
}

void sim_replica_free(struct sim_run *run, dgraft_node_id id)
{
    struct sim_replica *replica = run->calls != NULL ? run->calls->replicas[id] : NULL;
    if (replica != NULL) {
        dgraft_calls_close(&replica->replica);
        free(replica);
        run->calls->replicas[id] = NULL;
    }
}

/* Returns `list`, with the addresses at which the nodes are meant to run now. */
static const struct dgraft_members *list_homes(const struct sim_run *run, struct dgraft_members *list)
{
    list->count = run->plan.nodes;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        struct dgraft_member *member = &list->items[id - 1];
        *member = (struct dgraft_member){.id = id};
        (void)snprintf(member->address, sizeof member->address, "%s", sim_address(run->nodes[id].home));
    }
    return list;
}

void sim_replica_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    struct sim_run *run = node->run;
    sim_replica_free(run, node->id);
    struct sim_replica *replica = run->calls != NULL ? malloc(sizeof *replica) : NULL;
    if (replica == NULL) {
        return;
    }

    *replica = (struct sim_replica){
        .replica = {.host = {.clock = read_clock, .wake = wake, .status = read_status, .context = replica},
                    .program = {.state = replica,
                                .apply = apply_command,
                                .commit = options->machine.apply_durably != NULL ? commit : NULL},
                    .id = node->id,
                    .list = &replica->list,
                    .lock = PTHREAD_MUTEX_INITIALIZER,
                    .changed = PTHREAD_COND_INITIALIZER,
                    .operating = &replica->operating},
        .operating.sequence = node->incarnation << 32,
        .node = node,
        .listener = options->listener,
        .requests = options->requests};
    dgraft_replica_note_process(&replica->replica);
    if (!dgraft_calls_open(&replica->replica)) {
        free(replica);
        return;
    }

    run->calls->replicas[node->id] = replica;
    options->addresses = list_homes(run, &replica->homes); /* a replica passes on its option `members` */
    options->listener = (struct dgraft_listener){.context = replica, .notice = take_notice};
    options->requests = (struct dgraft_request_handler){.context = replica, .request = take_request};
}

void sim_replica_opened(struct sim_node *node)
{
    struct sim_replica *replica = node->run->calls != NULL ? node->run->calls->replicas[node->id] : NULL;
    if (replica == NULL) {
        return;
    }
    const struct driver_upper_layer caller =
        dgraft_operate_attach(&replica->replica, dgraft_driver_recorded(node->driver));
    dgraft_driver_set_upper_layer(node->driver, &caller);
    dgraft_driver_set_threads(node->driver,
                              &(struct driver_threads){.publish_status = publish_status, .context = replica});
    publish_status(replica);
}

struct sim_replica *sim_replica_of(const struct sim_run *run, dgraft_node_id id)
{
    struct sim_replica *replica = run->calls->replicas[id];
    const struct sim_node *node = &run->nodes[id];
    return replica != NULL && node->driver != NULL && node->check == &run->check && replica->usable && !replica->closing
               ? replica
               : NULL;
}

bool sim_replica_may_close(struct sim_node *node)
{
    struct sim_replica *replica = node->run->calls != NULL ? node->run->calls->replicas[node->id] : NULL;
    if (replica == NULL || atomic_load(&replica->replica.calls) == 0) {
        return true;
    }
    if (!replica->closing) {
        replica->closing = true;
        node->run->counts.of[SIM_COUNT_CALLS_CLOSED]++;
        sim_trace_line(&node->run->trace, node->id, "closes its replica");
        dgraft_calls_interrupt(&replica->replica);
    }
    return false;
}

void sim_replica_turned(struct sim_node *node)
{
    struct sim_run *run = node->run;
    struct sim_replica *replica = run->calls != NULL ? run->calls->replicas[node->id] : NULL;
    if (replica == NULL) {
        return;
    }
    replica->usable = replica->usable || dgraft_driver_has_member(node->driver, node->id);
    sim_calls_operation_turned(run, node->id);
    if (replica->closing && atomic_load(&replica->replica.calls) == 0) {
        sim_node_close(node);
    }
}
