/* A member's program submits at a fixed rate over slow links, and retries each UNKNOWN at once (sim_steady.h). */
#include "sim_calls.h"
#include "sim_stage.h"
#include "sim_steady.h"
#include "wire/posix/min_max.h"

#define EVERY_SEEDS      3u
#define COMMAND_BYTES    1000u
#define OVERHEAD_BYTES   250u /* for each command and follower: heads, heartbeats and acknowledgements */
#define CAPACITY         50u  /* commands a second */
#define LINK_QUEUE_BYTES 6000u
#define TIMEOUT_MS       1000u
#define RECOVERY_S       25u

struct steady_member {
    struct sim_steady steady;
    dgraft_node_id id;
};

static void retry_or_count(struct sim_call *call)
{
    struct sim_steady *steady = call->run->calls->steady;
    if (steady == NULL) {
        return;
    }
    if (call->end == DGRAFT_REPLICA_DONE) {
        sim_steady_note_done(steady, call->operation->begun_ns);
    }
    steady->unknown += call->end == DGRAFT_REPLICA_UNKNOWN;
    steady->not_done += call->end == DGRAFT_REPLICA_NOT_DONE;
    sim_call_retry(call, TIMEOUT_MS);
}

static void submit_command(void *context)
{
    const struct steady_member *member = context;
    struct sim_replica *replica = sim_replica_of(member->steady.run, member->id);
    struct sim_call *call = replica != NULL ? sim_call_submit(replica, COMMAND_BYTES, TIMEOUT_MS) : NULL;
    if (call != NULL) {
        call->then = retry_or_count;
    }
}

static void set_outage(void *context, bool is_on)
{
    const struct steady_member *member = context;
    struct sim_run *run = member->steady.run;
    dgraft_sim_network_heal(&run->network);
    if (is_on) {
        dgraft_sim_network_isolate(&run->network, run->plan.nodes, member->id);
    }
}

static bool wait_a_while(void *context, uint64_t duration_ns)
{
    const struct steady_member *member = context;
    struct sim_run *run = member->steady.run;
    return sim_go_on(run, run->now_ns + duration_ns);
}

bool sim_calls_steady(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (run->calls == NULL || run->options.seed % EVERY_SEEDS != 0 || leader == NULL || !sim_stage_is_clear(run)) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    const dgraft_node_set members = dgraft_membership_all(&membership);
    const uint64_t followers = dgraft_node_set_count(members) - 1;
    if (followers == 0) {
        return true;
    }

    /* Followers that fall behind leave the link to those that a majority needs. */
    const uint32_t needed = dgraft_max32(dgraft_node_set_count(membership.voters) / 2, 1);
    struct steady_member member = {.steady = {.run = run,
                                              .random = &run->act_random[SIM_ACT_CALLS],
                                              .now_ns = &run->now_ns,
                                              .capacity = CAPACITY,
                                              .timeout_ns = TIMEOUT_MS * NS_PER_MS,
                                              .recovery_s = RECOVERY_S,
                                              .peak_times_max = 6,
                                              .sheds_load = true,
                                              .capacity_max = (uint32_t)followers * CAPACITY / needed,
                                              .context = &member,
                                              .begin_call = submit_command,
                                              .set_outage = set_outage,
                                              .wait = wait_a_while},
                                   .id = sim_stage_pick(run, SIM_ACT_CALLS, membership.voters)->id};
    run->network.link = (struct sim_link){.bytes_per_s = followers * CAPACITY * (COMMAND_BYTES + OVERHEAD_BYTES),
                                          .queue_bytes = followers * LINK_QUEUE_BYTES};
    run->calls->steady = &member.steady;
    run->stages_health = true;
    const bool holds = sim_steady_survives(&member.steady, SIM_COUNT_CALLS_STEADY);

    run->calls->steady = NULL;
    run->network.link = (struct sim_link){.bytes_per_s = 0};
    const bool has_settled =
        holds && wait_a_while(&member, 2 * member.steady.timeout_ns) && sim_stage_settle(run, members) != NULL;
    run->stages_health = false;
    return has_settled;
}
