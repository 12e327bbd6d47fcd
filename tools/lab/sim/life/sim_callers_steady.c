/* A distant caller starts asynchronous calls at a fixed rate, through its real queue (sim_steady.h). Its program
 * retries each UNKNOWN, or cancels some calls, or does both.
 *
 * In some seeds it keeps a fixed number of calls in progress instead. L-PEAK: soon after a peak, none of them fails any
 * more. */
#include "sim_callers.h"
#include "sim_steady.h"

#include <stdlib.h>

#define IN_FLIGHT       32u /* commands of one caller */
#define RECOVERY_S      4u
#define COMMANDS_NEEDED 2500u
#define FIXED_EVERY     3u              /* seeds */
#define FIXED_CALLS     (2 * IN_FLIGHT) /* each waits for one round trip, which is over an eighth of its timeout */
#define FIXED_STEP_NS   (20 * NS_PER_MS)

struct steady_call {
    struct client_call queued;
    struct sim_callers_call call;
    struct client_link cancel_link; /* in `to_cancel`, or in no list */
};

struct sim_steady_caller {
    struct sim_steady steady;
    struct sim_callers_client *client;
    struct client_queue queue;
    uint32_t queries; /* this and the next are per million calls */
    uint32_t cancels;
    uint64_t max_wait_ns;         /* after which such a call is cancelled */
    struct client_link to_cancel; /* oldest first */
    uint32_t in_progress;
    bool retries;
    bool loses_requests; /* in the outage; otherwise only the answers are lost */
    bool has_outage;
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

/* Replaces each call that ends, for some timeouts. */
static bool keep_in_progress(struct sim_steady_caller *caller, uint32_t count, uint32_t timeouts)
{
    caller->steady.unknown = caller->steady.not_done = 0;
    for (uint64_t passed_ns = 0; passed_ns < timeouts * caller->steady.timeout_ns; passed_ns += FIXED_STEP_NS) {
        for (uint32_t i = caller->in_progress; i < count; i++) {
            begin_call(caller);
        }
        if (!wait_a_while(caller, FIXED_STEP_NS)) {
            return false;
        }
    }
    return true;
}

static bool survives_peak_of_fixed_load(struct sim_steady_caller *caller)
{
    const struct sim_steady *steady = &caller->steady;
    caller->steady.origin_ns = *steady->now_ns;
    caller->retries = false;
    caller->cancels = caller->queries = 0;
    sim_trace_line(&steady->run->trace, 0, "steady: %u calls stay in progress, after a peak", FIXED_CALLS);
    if (!keep_in_progress(caller, 4 * FIXED_CALLS, 2) || !keep_in_progress(caller, FIXED_CALLS, 4) ||
        !keep_in_progress(caller, FIXED_CALLS, 1)) {
        return false;
    }
    return steady->not_done == 0 ||
           sim_check_fail(&steady->run->check, "L-PEAK: %u calls are refused, four timeouts after a peak",
                          steady->not_done);
}

bool sim_callers_survive_steady_load(struct sim_callers_client *client)
{
    struct sim_life_world *world = client->world;
    if (world->submitted + COMMANDS_NEEDED > SIM_LIFE_COMMANDS_MAX) {
        return true;
    }

    const uint64_t trip_ns = world->callers->answer_delay_ns = sim_life_draw_ms(world, 250, 400);
    struct sim_steady_caller caller = {.steady = {.run = world->run,
                                                  .random = world->random,
                                                  .now_ns = &world->now_ns,
                                                  .capacity = (uint32_t)(IN_FLIGHT * NS_PER_S / trip_ns),
                                                  .timeout_ns = 2 * NS_PER_S,
                                                  .recovery_s = RECOVERY_S,
                                                  .peak_times_max = 2,
                                                  .context = &caller,
                                                  .begin_call = begin_call,
                                                  .set_outage = set_outage,
                                                  .wait = wait_a_while},
                                       .client = client};
    caller.steady.sheds_load = world->callers->block == 0; /* each new session takes a round trip */
    caller.queries = sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_PERCENT(30) : 0;
    caller.cancels = sim_random_chance(world->random, SIM_PERCENT(50)) ? SIM_PERCENT(60) : 0;
    caller.max_wait_ns = sim_life_draw_ms(world, 1200, 1900);
    caller.retries = caller.cancels == 0 || sim_random_chance(world->random, SIM_PERCENT(50));
    caller.loses_requests = sim_random_chance(world->random, SIM_PERCENT(50));
    client_list_init(&caller.to_cancel);
    sim_client_queue_open(&caller.queue, client->client, &client->host);

    client->steady = &caller;
    const bool has_fixed_load = caller.steady.sheds_load && world->run->options.seed % FIXED_EVERY == 0;
    if (caller.cancels != 0 && caller.max_wait_ns + trip_ns > caller.steady.timeout_ns) {
        caller.steady.sheds_load = false; /* calls get their turn too late, and yet few time out and begin a cutoff */
    }
    const bool holds = has_fixed_load ? survives_peak_of_fixed_load(&caller)
                                      : sim_steady_survives(&caller.steady, SIM_COUNT_CALLERS_STEADY);
    client->steady = NULL;

    caller.retries = false;
    dgraft_client_queue_turn(&caller.queue, 0);
    dgraft_client_queue_end_all(&caller.queue);
    end_tries(&caller);
    return holds;
}
