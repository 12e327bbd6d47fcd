/* Starts, cancels and retries the calls of a caller's queue (sim_callers_queue.h). */
#include "sim_callers_queue.h"

#include <stdlib.h>

#define STEP_NS (20 * NS_PER_MS)

struct steady_call {
    struct client_call queued;
    struct sim_callers_call call;
    struct client_link cancel_link; /* in `to_cancel`, or in no list */
};

static void queue_try(struct sim_steady_caller *caller, struct steady_call *steady_call)
{
    struct sim_callers_call *call = &steady_call->call;
    sim_callers_prepare_try(caller->client, call);
    steady_call->queued = (struct client_call){.request = call->ask, .is_urgent = call->kind == CALLER_SUBMIT};
    client_list_init(&steady_call->queued.link);
    dgraft_client_queue_add(&caller->queue, &steady_call->queued);
    sim_callers_wake(caller->client, caller->client->world->now_ns);
}

static void begin_call(void *context)
{
    struct sim_steady_caller *caller = context;
    struct sim_life_world *world = caller->client->world;
    struct steady_call *steady_call = calloc(1, sizeof *steady_call);
    if (steady_call == NULL) {
        sim_check_fail(&world->run->check, "out of memory");
        return;
    }

    const bool is_query =
        sim_random_chance(world->random, caller->queries) || world->submitted == SIM_LIFE_COMMANDS_MAX;
    sim_callers_make_plain(world, &steady_call->call, is_query ? CALLER_QUERY : CALLER_SUBMIT);
    steady_call->call.size = caller->call_bytes;
    steady_call->call.timeout_ns = caller->steady.timeout_ns;
    caller->in_progress++;
    client_list_init(&steady_call->cancel_link);
    if (sim_random_chance(world->random, caller->cancels)) {
        client_list_append(&caller->to_cancel, &steady_call->cancel_link);
    }
    queue_try(caller, steady_call);
}

static void end_try(struct sim_steady_caller *caller, struct steady_call *steady_call)
{
    struct sim_callers_call *call = &steady_call->call;
    client_list_remove(&steady_call->cancel_link);
    call->ask = steady_call->queued.request;
    const enum dgraft_replica_end end =
        sim_callers_judge_try(caller->client, call, steady_call->queued.answer, steady_call->queued.answer_bytes);
    if (end == DGRAFT_REPLICA_UNKNOWN && call->ask.extra_session != NULL) {
        sim_callers_count(caller->client->world, SIM_COUNT_CALLERS_EXTRA_LEFT);
    }

    caller->steady.unknown += end == DGRAFT_REPLICA_UNKNOWN;
    caller->steady.not_done += end == DGRAFT_REPLICA_NOT_DONE;
    if (end == DGRAFT_REPLICA_UNKNOWN && caller->retries) {
        queue_try(caller, steady_call);
        return;
    }

    if (end == DGRAFT_REPLICA_DONE) {
        sim_steady_note_done(&caller->steady, call->begun_ns);
    }
    caller->in_progress--;
    free(steady_call);
}

static void end_tries(struct sim_steady_caller *caller)
{
    struct client_call *ended;
    while ((ended = sim_client_queue_take_ended(&caller->queue)) != NULL) {
        end_try(caller, CLIENT_OWNER(ended, struct steady_call, queued));
    }
}

static void cancel_overdue_calls(struct sim_steady_caller *caller, uint64_t now_ns)
{
    while (!client_list_is_empty(&caller->to_cancel)) {
        struct steady_call *oldest = CLIENT_OWNER(caller->to_cancel.next, struct steady_call, cancel_link);
        if (now_ns < oldest->call.begun_ns + caller->max_wait_ns) {
            return;
        }
        client_list_remove(&oldest->cancel_link);
        dgraft_client_queue_cancel(&caller->queue, &oldest->queued);
    }
}

uint64_t sim_callers_steady_step(struct sim_steady_caller *caller)
{
    const uint64_t now_ns = caller->client->world->now_ns;
    cancel_overdue_calls(caller, now_ns);
    const uint64_t due_ns = sim_client_queue_step(&caller->queue, now_ns);
    end_tries(caller);
    return due_ns;
}

bool sim_callers_steady_loses(const struct sim_steady_caller *caller, uint32_t sender)
{
    return caller->has_outage && (sender != SIM_CALLERS_HOST || caller->loses_requests);
}

static void set_outage(void *context, bool is_on)
{
    struct sim_steady_caller *caller = context;
    caller->has_outage = is_on;
}

static bool wait_a_while(void *context, uint64_t duration_ns)
{
    const struct sim_steady_caller *caller = context;
    return sim_life_wait(caller->client->world, duration_ns);
}

bool sim_callers_keep_in_progress(struct sim_steady_caller *caller, uint32_t count, uint64_t duration_ns)
{
    caller->steady.unknown = caller->steady.not_done = 0;
    for (uint64_t passed_ns = 0; passed_ns < duration_ns; passed_ns += STEP_NS) {
        for (uint32_t i = caller->in_progress; i < count; i++) {
            begin_call(caller);
        }
        if (!wait_a_while(caller, STEP_NS)) {
            return false;
        }
    }
    return true;
}

void sim_callers_queue_open(struct sim_steady_caller *caller, struct sim_callers_client *client, uint32_t call_bytes)
{
    struct sim_life_world *world = client->world;
    *caller = (struct sim_steady_caller){.steady = {.run = world->run,
                                                    .random = world->random,
                                                    .now_ns = &world->now_ns,
                                                    .timeout_ns = 2 * NS_PER_S,
                                                    .context = caller,
                                                    .begin_call = begin_call,
                                                    .set_outage = set_outage,
                                                    .wait = wait_a_while},
                                         .client = client,
                                         .call_bytes = call_bytes};
    client_list_init(&caller->to_cancel);
    sim_client_queue_open(&caller->queue, client->client, &client->host);
    client->steady = caller;
}

void sim_callers_queue_close(struct sim_steady_caller *caller)
{
    caller->client->steady = NULL;
    caller->retries = false;
    dgraft_client_queue_turn(&caller->queue, 0);
    dgraft_client_queue_end_all(&caller->queue);
    end_tries(caller);
}
