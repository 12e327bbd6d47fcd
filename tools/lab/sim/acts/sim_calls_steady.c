/* A member's program submits at a fixed rate over slow links, and retries each UNKNOWN at once (sim_steady.h). */
#include "sim_calls.h"
#include "sim_stage.h"
#include "sim_steady.h"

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

/* The links have room to send each command once to each follower. A follower that falls behind in a peak receives
 * snapshots instead. If each is larger than the commands since the last one, the links cannot carry CAPACITY. */
static bool snapshots_outweigh_commands(const struct sim_node *leader)
{
    const struct sim_snapshot_plan *plan = &leader->run->plan.snapshots;
    if (plan->every == 0 || plan->by_bytes) {
        return false;
    }
    return sim_stage_status(leader).core.snapshot.size > plan->every * COMMAND_BYTES;
}

/* Restarts the members so that a snapshot is due only when the log has grown by the size of the last one, as in a
 * replica. Returns false after a finding. */
static bool restart_with_snapshots_by_bytes(struct sim_run *run, dgraft_node_set members)
{
    sim_trace_line(&run->trace, 0, "steady: the members restart, and the size of the log decides on snapshots");
    run->plan.snapshots.by_bytes = true;
    for (dgraft_node_set left = members; left != 0; left &= left - 1) {
        sim_stage_restart(&run->nodes[dgraft_node_set_first(left)]);
    }
    return sim_stage_settle(run, members) != NULL;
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

    run->stages_health = true;
    if (snapshots_outweigh_commands(leader) && !restart_with_snapshots_by_bytes(run, members)) {
        return false;
    }

    struct steady_member member = {.steady = {.run = run,
                                              .random = &run->act_random[SIM_ACT_CALLS],
                                              .now_ns = &run->now_ns,
                                              .capacity = CAPACITY,
                                              .timeout_ns = TIMEOUT_MS * NS_PER_MS,
                                              .recovery_s = RECOVERY_S,
                                              .peak_times_max = 6,
                                              .sheds_load = true,
                                              .context = &member,
                                              .begin_call = submit_command,
                                              .set_outage = set_outage,
                                              .wait = wait_a_while},
                                   .id = sim_stage_pick(run, SIM_ACT_CALLS, membership.voters)->id};
    run->network.link = (struct sim_link){.bytes_per_s = followers * CAPACITY * (COMMAND_BYTES + OVERHEAD_BYTES),
                                          .queue_bytes = followers * LINK_QUEUE_BYTES};
    run->calls->steady = &member.steady;
    const bool holds = sim_steady_survives(&member.steady, SIM_COUNT_CALLS_STEADY);

    run->calls->steady = NULL;
    run->network.link = (struct sim_link){.bytes_per_s = 0};
    const bool has_settled =
        holds && wait_a_while(&member, 2 * member.steady.timeout_ns) && sim_stage_settle(run, members) != NULL;
    run->stages_health = false;
    return has_settled;
}
