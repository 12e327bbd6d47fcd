/* A program that submits, retries and reads with short and long timeouts (sim_calls.h). */
#include "sim_calls.h"

#include "wire/posix/min_max.h"

#include <assert.h>
#include <stdlib.h>

static struct sim_random *random_of(struct sim_run *run)
{
    return &run->act_random[SIM_ACT_CALLS];
}

struct sim_call *sim_call_new(struct sim_replica *replica, enum sim_call_kind kind)
{
    struct sim_run *run = replica->node->run;
    struct sim_call *call = calloc(1, sizeof *call);
    if (call == NULL) {
        sim_check_fail(&run->check, "out of memory");
        return NULL;
    }
    *call = (struct sim_call){.run = run, .kind = kind, .node = replica->node->id, .end = DGRAFT_REPLICA_UNKNOWN};
    *(run->calls->last != NULL ? &run->calls->last->next : &run->calls->first) = call;
    run->calls->last = call;
    return call;
}

bool sim_call_waits(const struct sim_call *call)
{
    const struct sim_node *node = &call->run->nodes[call->node];
    return call->pending && node->driver != NULL && node->incarnation == call->incarnation && sim_call_counts(call);
}

bool sim_call_counts(const struct sim_call *call)
{
    return call->operation != NULL ? !sim_of_before(call->run, call->operation) : call->begun_ns > call->run->began_ns;
}

/* I-REPLY: a command's reply is its own. A member that has run without a break, and installed no snapshot, loses none. */
static void check_reply(const struct sim_call *call, const struct dgraft_replica_result *result)
{
    const struct sim_node *node = &call->run->nodes[call->node];
    const uint64_t number = call->operation->number;
    struct dgraft_driver_status status;
    dgraft_driver_status(node->driver, &status);
    const bool may_be_lost = status.snapshots.received > 0 || (call->retried && node->incarnation > 1);
    if (result->reply_lost ? !may_be_lost
                           : result->reply_size != sizeof number || dgraft_get_u64(result->reply) != number) {
        sim_check_fail(&call->run->check, "I-REPLY: operation %llu ends without its reply", (unsigned long long)number);
    }
}

static void note_command(struct sim_call *call, const struct dgraft_replica_result *result)
{
    struct sim_run *run = call->run;
    struct sim_operation *operation = call->operation;
    assert(operation != NULL);
    const bool done = call->end == DGRAFT_REPLICA_DONE;

    operation->counts = call->end != DGRAFT_REPLICA_NOT_DONE;
    operation->end = done ? ++run->moments : UINT64_MAX;
    call->session = result->session;
    call->sequence = result->sequence;
    call->token = result->token;
    run->counts.of[SIM_COUNT_CALLS_RETRY_DONE] += done && call->retried;
    run->counts.of[SIM_COUNT_CALLS_GIVEN_UP] += call->end == DGRAFT_REPLICA_GIVEN_UP;
    if (call->end == (call->retried ? DGRAFT_REPLICA_NOT_DONE : DGRAFT_REPLICA_GIVEN_UP)) {
        sim_check_fail(&run->check, "I-CALL: a try of operation %llu ends as %d", (unsigned long long)operation->number,
                       (int)call->end);
    }
    if (done && run->plan.durable == 0) { /* otherwise the machines return nothing */
        call->result = result->size == 16 && dgraft_get_u64(result->bytes) == operation->number
                           ? dgraft_get_u64(result->bytes + 8)
                           : UINT64_MAX;
    }
    if (done) {
        check_reply(call, result);
        sim_served(run, operation);
    }
}

static void take_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct sim_call *call = argument;
    struct sim_run *run = call->run;
    const struct sim_replica *replica = run->calls->replicas[call->node];
    const uint64_t shown[3] = {call->kind, call->operation != NULL ? call->operation->number : call->subject, end};
    if (run->nodes[call->node].dying) {
        return;
    }
    if (!call->pending || (end != DGRAFT_REPLICA_DONE) != (result->why[0] != '\0')) {
        sim_check_fail(&run->check, "I-CALL: a call of node %u ends twice, or with a wrong `why`", call->node);
        return;
    }

    call->pending = false;
    call->end = end;
    call->ended_ns = run->now_ns;
    run->counts.of[SIM_COUNT_ACT_CALLS]++;
    sim_trace_event(&run->trace, call->node, SIM_EVENT_ANSWER, shown, sizeof shown);
    sim_trace_line(&run->trace, call->node, "ends call %llu of kind %d as %d: %s", (unsigned long long)shown[1],
                   (int)call->kind, (int)end, result->why);
    sim_replica_check_status(replica);
    if (call->kind == SIM_CALL_COMMAND) {
        note_command(call, result);
    } else if (call->kind == SIM_CALL_LOCAL_READ && end != DGRAFT_REPLICA_DONE && !replica->closing &&
               replica->node->losses == 0 && sim_node_clock(replica->node) < call->deadline_ns) {
        sim_check_fail(&run->check, "I-LOCAL: a local read of node %u is not done: %s", call->node, result->why);
    } else if (call->kind == SIM_CALL_READ && call->operation != NULL &&
               call->operation->counts != (end == DGRAFT_REPLICA_DONE)) {
        sim_check_fail(&run->check, "I-CALL: whether a read of node %u has looked differs from its end", call->node);
    }
    if (call->then != NULL) {
        call->then(call);
    }
}

struct dgraft_replica_call sim_call_options(struct sim_call *call, const struct sim_replica *replica,
                                            unsigned timeout_ms)
{
    call->pending = true;
    call->incarnation = replica->node->incarnation;
    call->begun_ns = call->run->now_ns;
    call->deadline_ns = sim_node_clock(replica->node) + timeout_ms * NS_PER_MS;
    return (struct dgraft_replica_call){
        .done = take_end, .argument = call, .timeout_ms = timeout_ms, .local = call->kind == SIM_CALL_LOCAL_READ};
}

bool sim_call_started(struct sim_call *call, enum dgraft_replica_start start)
{
    call->pending = start == DGRAFT_REPLICA_STARTED;
    if (!call->pending && !call->retried) {
        call->end = DGRAFT_REPLICA_NOT_DONE;
    }
    if (!call->pending && (start != DGRAFT_REPLICA_BUSY || call->kind == SIM_CALL_LOCAL_READ)) {
        sim_check_fail(&call->run->check, "%s: node %u refuses a call: %s",
                       call->kind == SIM_CALL_LOCAL_READ ? "I-LOCAL" : "I-CALL", call->node,
                       dgraft_replica_start_text(start));
    }
    return call->pending;
}

/* Adds a call to the history. All that the history needs is known when it ends, so it never counts as unanswered. */
static struct sim_call *new_in_history(struct sim_replica *replica, enum sim_call_kind kind)
{
    struct sim_call *call = sim_call_new(replica, kind);
    if (call == NULL || (call->operation = sim_operation_new(call->run, replica->node)) == NULL) {
        sim_check_fail(&replica->node->run->check, "out of memory");
        return NULL;
    }
    call->operation->ended = true;
    return call;
}

struct sim_call *sim_call_submit(struct sim_replica *replica, uint32_t bytes, unsigned timeout_ms)
{
    struct sim_call *call = new_in_history(replica, SIM_CALL_COMMAND);
    if (call == NULL || (call->operation->payload = malloc(bytes)) == NULL) {
        sim_check_fail(&replica->node->run->check, "out of memory");
        return NULL;
    }

    struct sim_operation *operation = call->operation;
    operation->write = true;
    operation->value = operation->number;
    operation->payload_bytes = bytes;
    operation->end = UINT64_MAX;
    sim_command_encode(&(struct sim_command){.operation = operation->number, .key = operation->key, .bytes = bytes},
                       operation->payload);
    const struct dgraft_replica_call options = sim_call_options(call, replica, timeout_ms);
    operation->counts =
        sim_call_started(call, dgraft_replica_submit_async(&replica->replica, operation->payload, bytes, &options));
    return operation->counts ? call : NULL;
}

void sim_call_retry(struct sim_call *call, unsigned timeout_ms)
{
    struct sim_replica *replica = sim_replica_of(call->run, call->node);
    const struct dgraft_replica_result earlier = {
        .session = call->session, .sequence = call->sequence, .token = call->token};
    if (replica == NULL || call->kind != SIM_CALL_COMMAND || call->end != DGRAFT_REPLICA_UNKNOWN ||
        call->session == 0 || sim_call_waits(call) || !sim_call_counts(call)) {
        return;
    }

    struct dgraft_replica_call options = sim_call_options(call, replica, timeout_ms);
    options.retry = &earlier;
    call->retried = true;
    (void)sim_call_started(call, dgraft_replica_submit_async(&replica->replica, call->operation->payload,
                                                             call->operation->payload_bytes, &options));
}

static void look(void *state, void *argument)
{
    const struct sim_replica *replica = state;
    const struct sim_call *call = argument;
    struct sim_operation *operation = call->operation;
    const struct sim_machine *machine = &replica->node->machine;
    if (replica->node->dying) {
        return;
    }
    if (sim_node_clock(replica->node) >= call->deadline_ns) {
        sim_check_fail(&call->run->check, "I-LOOK: a read of node %u looks after its deadline", call->node);
    }
    if (operation == NULL) {
        return;
    }

    sim_served(call->run, operation);
    operation->counts = true;
    operation->end = ++call->run->moments;
    operation->value = machine->values[operation->key];
    if (machine->applied < operation->must) {
        sim_check_fail(&call->run->check, "I-READ: node %u looks with %llu applied; %llu was committed before",
                       call->node, (unsigned long long)machine->applied, (unsigned long long)operation->must);
    }
}

struct sim_call *sim_call_read(struct sim_replica *replica, enum sim_call_kind kind, unsigned timeout_ms)
{
    struct sim_call *call = kind == SIM_CALL_READ ? new_in_history(replica, kind) : sim_call_new(replica, kind);
    if (call == NULL) {
        return NULL;
    }
    if (call->operation != NULL) {
        call->operation->must = sim_check_read_made(call->operation->check);
    }
    const struct dgraft_replica_call options = sim_call_options(call, replica, timeout_ms);
    return sim_call_started(call, dgraft_replica_read_async(&replica->replica, look, &options)) ? call : NULL;
}

unsigned sim_call_draw_timeout_ms(struct sim_run *run)
{
    static const uint64_t most_ms[4] = {3, 40, 400, 2500};
    return (unsigned)sim_random_between(random_of(run), 1, most_ms[sim_random_below(random_of(run), 4)]);
}

/* Most programs retry at once, from `done`. The other commands are retried when the faults have ended. */
static void retry_at_once(struct sim_call *call)
{
    if (call->run->phase == SIM_PHASE_FAULTS && sim_random_chance(random_of(call->run), SIM_PERCENT(70))) {
        sim_call_retry(call, sim_call_draw_timeout_ms(call->run));
    }
}

static void submit_some(struct sim_replica *replica)
{
    struct sim_run *run = replica->node->run;
    struct sim_random *random = random_of(run);
    const uint64_t count = sim_random_chance(random, run->plan.bursts) ? sim_random_between(random, 2, 80) : 1;
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t more = sim_random_below(random, sim_random_chance(random, run->plan.large) ? 6000 : 120);
        struct sim_call *call =
            sim_call_submit(replica, SIM_COMMAND_BYTES_MIN + (uint32_t)more, sim_call_draw_timeout_ms(run));
        if (call != NULL) {
            call->then = retry_at_once;
        }
    }
}

/* Fills all places with reads that wait for a leader. */
static void flood(struct sim_replica *replica)
{
    struct sim_run *run = replica->node->run;
    run->calls->flooded = true;
    run->counts.of[SIM_COUNT_CALLS_FLOODED]++;
    for (bool started = true; started;) {
        struct sim_call *call = sim_call_new(replica, SIM_CALL_READ);
        if (call == NULL) {
            return;
        }
        const struct dgraft_replica_call options = sim_call_options(call, replica, 10);
        started = sim_call_started(call, dgraft_replica_read_async(&replica->replica, NULL, &options));
    }
    (void)sim_call_read(replica, SIM_CALL_LOCAL_READ, 10);
}

static void make_call(struct sim_replica *replica)
{
    struct sim_run *run = replica->node->run;
    const uint64_t drawn = sim_random_below(random_of(run), 100);
    if (!run->calls->flooded && atomic_load(&replica->replica.leader) == 0) {
        flood(replica);
    } else if (drawn < 55) {
        submit_some(replica);
    } else if (drawn < 85) {
        (void)sim_call_read(replica, drawn < 80 ? SIM_CALL_READ : SIM_CALL_LOCAL_READ, sim_call_draw_timeout_ms(run));
    } else {
        sim_calls_operate(replica);
    }
}

void sim_calls_act(struct sim_run *run)
{
    if (run->calls == NULL || run->phase != SIM_PHASE_FAULTS) {
        return;
    }
    struct sim_random *random = random_of(run);
    struct sim_replica *replica = sim_replica_of(run, (dgraft_node_id)sim_random_between(random, 1, run->plan.nodes));
    if (replica != NULL && (!run->storming || sim_random_chance(random, SIM_PERCENT(10)))) {
        make_call(replica);
    }
    sim_later(run, sim_random_between(random, 1, 2 * run->calls->every_ns), SIM_PLAN_CALL, 0, 0, NULL);
}

void sim_calls_draw(struct sim_run *run)
{
    run->calls = sim_does(run, SIM_ACT_CALLS) ? calloc(1, sizeof *run->calls) : NULL;
    if (run->calls != NULL) {
        run->calls->every_ns = sim_random_between(random_of(run), 5, 60) * NS_PER_MS;
        run->calls->flooded = !sim_random_chance(random_of(run), SIM_PERCENT(10));
    }
}

/* Checks a command against the entry at which it took effect; 0: none. */
static bool check_command(const struct sim_call *call, dgraft_index effect, const struct sim_call **before)
{
    struct sim_check *check = &call->run->check;
    const unsigned long long number = call->operation->number;
    if (call->end == DGRAFT_REPLICA_NOT_DONE && effect != 0) {
        return sim_check_fail(check, "I-CALL: operation %llu is NOT_DONE, and took effect at %llu", number,
                              (unsigned long long)effect);
    }
    if (call->end != DGRAFT_REPLICA_DONE) {
        return true;
    }
    if (effect == 0 || (call->result != 0 && call->result != effect)) {
        return sim_check_fail(check, "I-CALL: operation %llu is DONE, and took no effect with that result", number);
    }

    call->operation->done_by = effect;
    if (!call->retried && *before != NULL && (*before)->incarnation == call->incarnation &&
        (*before)->operation->done_by > effect) {
        return sim_check_fail(check, "I-CALL: operation %llu took effect before operation %llu", number,
                              (unsigned long long)(*before)->operation->number);
    }
    if (!call->retried) {
        *before = call;
    }
    return true;
}

bool sim_calls_check(struct sim_run *run)
{
    const struct sim_call *newest[SIM_NODES_MAX] = {NULL};
    if (run->calls == NULL) {
        return true;
    }

    dgraft_index *effects = calloc(dgraft_size_or_max(run->operation_count + 1), sizeof *effects); /* by operation */
    if (effects == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    for (dgraft_index index = 1; index <= run->check.committed_last; index++) {
        const struct sim_committed *committed = &run->check.committed[index];
        effects[committed->effect == SIM_EFFECT_APPLIED ? committed->operation : 0] = index;
    }

    bool good = true;
    for (const struct sim_call *call = run->calls->first; call != NULL && good; call = call->next) {
        if (sim_call_counts(call) && call->kind == SIM_CALL_COMMAND) {
            good = check_command(call, effects[call->operation->number], &newest[call->node]);
        } else if (sim_call_counts(call) && call->kind == SIM_CALL_OPERATION) {
            good = sim_calls_check_operation(call);
        }
    }

    free(effects);
    return good;
}

void sim_calls_free(struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        sim_replica_free(run, id);
    }
    for (struct sim_call *call = run->calls != NULL ? run->calls->first : NULL, *next; call != NULL; call = next) {
        next = call->next;
        free(call);
    }
    free(run->calls);
}
