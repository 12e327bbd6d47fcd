/* The commands, retries and reads of the act "stored", and the rules for their ends (sim_stored.h). */
#include "sim_stored.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

static uint32_t number_of(const struct sim_stored_call *call)
{
    return (uint32_t)(call - call->member->world->calls);
}

/* The member's `status` is that of its last turn, and it may have found out since. */
static bool knows_divergence(const struct sim_stored_member *member)
{
    struct dgraft_driver_status status;
    if (member->host.process.driver == NULL) {
        return false;
    }
    dgraft_driver_status(member->host.process.driver, &status);
    return sim_stored_distrusts(&status);
}

/* Returns whether a member may have withheld an answer since a call began. */
static bool has_known_divergence(const struct sim_stored_call *call)
{
    return knows_divergence(call->member) || call->member->diverged_ns >= call->began_ns;
}

static void take_done(struct sim_stored_call *call, const struct dgraft_replica_result *result)
{
    struct sim_stored_member *member = call->member;
    struct sim_stored_world *world = member->world;
    const bool fits = result->result_lost
                          ? call->place <= world->skipped || has_known_divergence(call)
                          : result->size == sizeof call->place && dgraft_get_u64(result->bytes) == call->place;
    if (call->place == 0 || !fits) {
        sim_stored_fail(member, "I-CALL", "answers command %u, which is at place %llu, with %zu bytes: %llu",
                        number_of(call), (unsigned long long)call->place, result->size,
                        (unsigned long long)dgraft_get_u64(result->bytes));
        return;
    }

    if (!result->result_lost && knows_divergence(member)) {
        sim_stored_fail(member, "I-ANSWER", "gives command %u a result from its diverged state", number_of(call));
        return;
    }

    world->run->counts.of[SIM_COUNT_ACT_STORED]++;
    world->run->counts.of[SIM_COUNT_STORED_RETRY_DONE] += call->retried;
    if (world->done == NULL || call->place > world->done->place) {
        world->done = call;
    }
    world->done_ns[member->id] = world->now_ns;
}

static void end_command(struct sim_stored_call *call, enum dgraft_replica_end end,
                        const struct dgraft_replica_result *result)
{
    if (end == DGRAFT_REPLICA_DONE) {
        take_done(call, result);
    } else if (end == DGRAFT_REPLICA_NOT_DONE) {
        call->refused = true;
        if (call->place != 0) {
            sim_stored_fail(call->member, "I-CALL", "says that command %u is not done", number_of(call));
        }
    } else if (end == DGRAFT_REPLICA_UNKNOWN && result->session != 0) {
        call->unknown = malloc(sizeof *call->unknown);
        if (call->unknown != NULL) {
            *call->unknown = (struct dgraft_replica_result){
                .session = result->session, .sequence = result->sequence, .token = result->token};
        }
    }
}

static void take_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct sim_stored_call *call = argument;
    struct sim_stored_member *member = call->member;
    const uint32_t shown[2] = {number_of(call), end};
    if (sim_stored_is_dead(member)) {
        return;
    }

    sim_trace_event(&member->world->run->trace, member->id, SIM_EVENT_ANSWER, shown, sizeof shown);
    sim_trace_line(&member->world->run->trace, member->id, "stored: ends call %u of kind %d as %d: %s", shown[0],
                   (int)call->kind, (int)end, result->why);
    sim_stored_check_thread(member, "done");
    if (call->open_in != member->host.starts) {
        sim_stored_fail(member, "I-DONE", "ends call %u twice", shown[0]);
        return;
    }

    call->open_in = 0;
    call->has_ended = true;
    if (call->kind == SIM_STORED_COMMAND) {
        end_command(call, end, result);
    } else if (call->kind == SIM_STORED_LOCAL_READ && end != DGRAFT_REPLICA_DONE && !call->may_fail &&
               call->losses == member->process->losses && member->world->now_ns < call->deadline_ns &&
               !has_known_divergence(call)) {
        sim_stored_fail(member, "I-LOCAL", "does not do a local read: %s", result->why);
    }
}

static void look(void *state, void *argument)
{
    struct sim_stored_member *member = state;
    struct sim_stored_process *process = member->process;
    const struct sim_stored_call *call = argument;
    if (!sim_stored_use_state(member, "look")) {
        return;
    }

    if (knows_divergence(member)) {
        sim_stored_fail(member, "I-ANSWER", "shows its diverged state to call %u", number_of(call));
    }

    const uint64_t must = dgraft_max(call->must, process->seen);
    process->seen = process->state.data.count;
    if (process->seen < must) {
        sim_stored_fail(member, "I-READ", "shows %llu commands to call %u, and not %llu",
                        (unsigned long long)process->seen, number_of(call), (unsigned long long)must);
    }

    member->world->run->counts.of[SIM_COUNT_STORED_READ_WITHOUT_ROOM] +=
        member->status.health == DGRAFT_HEALTH_NOT_STORED;
}

static uint64_t draw_timeout_ms(struct sim_stored_world *world)
{
    static const uint64_t most_ms[3] = {20, 400, 3000};
    return sim_random_between(world->random, 1, most_ms[sim_random_below(world->random, 3)]);
}

static void start_call(struct sim_stored_call *call, uint64_t timeout_ms)
{
    struct sim_stored_member *member = call->member;
    struct sim_stored_world *world = member->world;
    struct dgraft_replica_result *earlier = call->unknown;
    uint8_t command[SIM_STORED_LARGE_BYTES] = {0};
    const struct dgraft_replica_call options = {.done = take_end,
                                                .argument = call,
                                                .timeout_ms = (unsigned)timeout_ms,
                                                .local = call->kind == SIM_STORED_LOCAL_READ,
                                                .retry = earlier};

    call->open_in = member->host.starts;
    call->unknown = NULL;
    call->retried = earlier != NULL;
    call->may_fail = sim_stored_is_lost(member) || member->status.health == DGRAFT_HEALTH_STATE_LOST;
    call->losses = member->process->losses;
    call->began_ns = world->now_ns;
    call->deadline_ns = world->now_ns + timeout_ms * NS_PER_MS;
    call->must = call->kind == SIM_STORED_READ && world->done != NULL ? world->done->place : 0;
    dgraft_put_u32(command, number_of(call));
    const enum dgraft_replica_start start =
        call->kind == SIM_STORED_COMMAND
            ? dgraft_replica_submit_async(member->host.process.replica, command, call->bytes, &options)
            : dgraft_replica_read_async(member->host.process.replica, look, &options);
    if (start != DGRAFT_REPLICA_STARTED) {
        sim_stored_fail(member, "I-CALL", "refuses a call: %s", dgraft_replica_start_text(start));
    }
    free(earlier);
}

/* Returns the member's newest command whose fate is unknown; NULL: there is none. */
static struct sim_stored_call *find_unknown(const struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    for (uint32_t i = world->call_count; i > 0; i--) {
        if (world->calls[i - 1].member == member && world->calls[i - 1].unknown != NULL) {
            return &world->calls[i - 1];
        }
    }
    return NULL;
}

static void call_member(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    const uint64_t drawn = sim_random_below(world->random, 10);
    struct sim_stored_call *unknown = drawn < 3 ? find_unknown(member) : NULL;
    if (unknown != NULL) {
        start_call(unknown, draw_timeout_ms(world));
        return;
    }

    const uint64_t count =
        sim_random_chance(world->random, SIM_PERCENT(10)) ? sim_random_between(world->random, 2, 12) : 1;
    for (uint64_t i = 0; i < count && world->call_count < SIM_STORED_CALLS_MAX; i++) {
        struct sim_stored_call *call = &world->calls[world->call_count++];
        *call = (struct sim_stored_call){
            .member = member,
            .kind = drawn < 8    ? SIM_STORED_COMMAND
                    : drawn == 8 ? SIM_STORED_READ
                                 : SIM_STORED_LOCAL_READ,
            .bytes = (uint32_t)sim_random_between(world->random, 4, SIM_STORED_COMMAND_BYTES_MAX)};
        start_call(call, draw_timeout_ms(world));
    }
}

void sim_stored_call(struct sim_stored_world *world)
{
    struct sim_stored_member *member = &world->members[sim_random_between(world->random, 1, world->plan.members)];
    if (world->calling && member->process != NULL && member->process->usable) {
        call_member(member);
    }
    sim_stored_later(world, sim_random_between(world->random, 1, 2 * world->plan.call_every_ns), SIM_STORED_CALL, 0);
}

const struct sim_stored_call *sim_stored_submit(struct sim_stored_member *member, uint32_t bytes, uint64_t timeout_ms)
{
    struct sim_stored_world *world = member->world;
    if (world->call_count == SIM_STORED_CALLS_MAX) {
        sim_stored_fail(member, "I-CALL", "needs more than %u calls", SIM_STORED_CALLS_MAX);
        return NULL;
    }

    struct sim_stored_call *call = &world->calls[world->call_count++];
    *call = (struct sim_stored_call){.member = member, .kind = SIM_STORED_COMMAND, .bytes = bytes};
    start_call(call, timeout_ms);
    return call;
}
