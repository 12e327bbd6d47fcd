/* Queries that wait until the state has a certain number of commands: I-CALL-WAIT and L-CALL-WAIT (sim_callers.h). */
#include "sim_callers.h"

#include "node/driver/private/driver_private.h"
#include "node/replica/callers/callers.h"
#include "wire/posix/min_max.h"

#define AHEAD_MAX   60u               /* commands: a second or two, if nothing is wrong */
#define MAX_WAIT_NS (30 * NS_PER_S)   /* outlasts the faults */
#define LATE_NS     (4 * NS_PER_S)    /* a repetition, and a search that begins with the longest waits */
#define PROMPT_NS   (200 * NS_PER_MS) /* far below the time between repetitions, and between idle rounds */

void sim_callers_draw_waiter(const struct sim_callers_client *client, struct sim_callers_call *call)
{
    struct sim_random *random = client->world->random;
    call->wanted = call->must + (uint32_t)sim_random_between(random, 1, AHEAD_MAX);
    call->size += SIM_CALLERS_WANTED_BYTES;
    call->size = (uint32_t)dgraft_min(call->size, SIM_CALLERS_COMMAND_BYTES_MAX);
    if (!client->polls) {
        call->timeout_ns = sim_random_chance(random, SIM_PERCENT(70)) ? MAX_WAIT_NS : client->timeout_ns;
    }
}

void sim_callers_check_waiter(struct sim_life_world *world, const struct sim_callers_call *call,
                              enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    const enum client_ending ending = call->ask.outcome.ending;
    const bool was_postponed = call->ask.history.postponed_at_ns != 0;
    const bool may_end_early = ending == ENDING_DROPPED || ending == ENDING_NOT_BEGUN ||
                               call->ask.history.declined_since_ns != 0 ||
                               (result->cause == DGRAFT_CALLER_REFUSED && call->reply_bytes > DGRAFT_CALLER_BYTES_MAX);
    const char *fault = NULL;
    if (was_postponed && call->timeout_ns == 0) {
        fault = "is told NOT_YET, which its caller does not know";
    } else if (end == DGRAFT_REPLICA_DONE && (result->reply_size < 4 || dgraft_get_u32(result->reply) < call->wanted)) {
        fault = "is answered before its condition holds";
    } else if (end != DGRAFT_REPLICA_DONE && world->now_ns < call->ask.until_ns && !may_end_early) {
        fault = "fails before its timeout";
    } else if (result->cause == DGRAFT_CALLER_NOT_YET && !was_postponed) {
        fault = "has the cause NOT_YET, which no leader has said";
    }
    if (fault != NULL) {
        sim_check_fail(&world->run->check, "I-CALL-WAIT: query %u %s", call->number, fault);
    } else if (end == DGRAFT_REPLICA_DONE && was_postponed) {
        sim_callers_count(world, SIM_COUNT_CALLERS_WAITED);
    } else if (end == DGRAFT_REPLICA_DONE && call->timeout_ns == 0 && call->ask.history.rejections > 0) {
        sim_callers_count(world, SIM_COUNT_CALLERS_POLLED);
    }
}

/* A leader that keeps a query sends the answer unasked. That holds for certain only if the query is younger than
 * the faults and the leader's term, and if the answer needs no fragments. After an attempt without an answer the caller
 * may have a new socket, and a late request from the old one leaves the leader with that address. */
static uint64_t allowed_ns(const struct sim_callers *callers, const struct sim_callers_call *call)
{
    const bool is_kept = call->ask.attempt.state == ATTEMPT_POSTPONED && !call->ask.may_be_done &&
                         call->begun_ns > callers->calm_since_ns && call->size <= CALLER_WAITER_BYTES_MAX &&
                         call->reply_bytes < SIM_SOCKET_DATAGRAM_BYTES / 2;
    return is_kept ? PROMPT_NS : LATE_NS;
}

static bool watch_waiter(const struct sim_life_member *leader, struct sim_callers_call *call)
{
    const struct sim_life_world *world = leader->world;
    if (!call->is_begun || leader->state.data.count < call->wanted) {
        return true;
    }
    if (call->holds_since_ns < world->callers->calm_since_ns) {
        call->holds_since_ns = world->now_ns;
    }
    if (world->now_ns - call->holds_since_ns > allowed_ns(world->callers, call)) {
        return sim_life_fail(leader, "L-CALL-WAIT", "has not answered query %u, whose condition has held for %llu ms",
                             call->number, (unsigned long long)((world->now_ns - call->holds_since_ns) / NS_PER_MS));
    }
    return true;
}

bool sim_callers_watch_waiters(struct sim_life_world *world, const struct sim_life_member *leader)
{
    struct sim_callers *callers = world->callers;
    dgraft_term term = 0;
    bool is_behind = false;
    if (leader != NULL && leader->host.process.replica != NULL) {
        const struct driver_leadership leadership = dgraft_driver_leadership(leader->host.process.driver);
        term = leadership.own_term;
        is_behind = leadership.is_behind;
    }
    if (term == 0 || term != callers->calm_term || is_behind) {
        callers->calm_term = term;
        callers->calm_since_ns = world->now_ns;
        return true;
    }

    for (uint32_t i = 0; i < SIM_CALLERS_COUNT; i++) {
        for (uint32_t thread = SIM_CALLERS_THREADS; thread < SIM_CALLERS_THREADS + callers->waiters; thread++) {
            if (!watch_waiter(leader, &callers->clients[i].calls[thread])) {
                return false;
            }
        }
    }
    return true;
}
