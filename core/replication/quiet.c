/* A quiet leader skips every other heartbeat, so that the members of an idle cluster wake half as often. It skips one
 * only if all peers have answered the last, and have the whole log. A heartbeat that is not answered is repeated after
 * one interval, as always.
 *
 * The skipped heartbeat must not cost the leadership in a pause or under loss. So the leader's check of its quorum
 * counts from the time at which it would have been sent, and no follower campaigns sooner than an election timeout
 * after that time. */
#include "../parts.h"
#include "../probes/skipped_heartbeats.h"

static bool is_quiet(const struct dgraft_core *core)
{
    if (core->round != core->quiet.round || core->now_ns < core->steady_until_ns) {
        return false; /* entries were sent in this round, or shortly before */
    }
    if (core->now_ns < core->forwarded_until_ns) {
        return false; /* a follower that sends commands must notice a crash soon */
    }

    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].match != core->last.index) {
            return false;
        }
    }
    return true;
}

void dgraft_core_quiet_note_answered(struct dgraft_core *core, dgraft_time_ns sent_ns)
{
    if (!config_skips_heartbeats(&core->config) || !is_quiet(core)) {
        return;
    }

    core->quiet.skipped_ns = sent_ns + core->config.heartbeat_interval_ns;
    core->heartbeat_due_ns =
        dgraft_core_max(core->heartbeat_due_ns, core->quiet.skipped_ns + core->config.heartbeat_interval_ns);
}

/* A follower that has received entries expects the next message after one interval. */
void dgraft_core_quiet_end(struct dgraft_core *core)
{
    core->quiet.round = 0;
    core->heartbeat_due_ns =
        dgraft_core_min(core->heartbeat_due_ns, dgraft_core_after(core, core->config.heartbeat_interval_ns));
}

/* A transfer or a change of members begins such a round, and then waits for the peers that were not asked. */
void dgraft_core_quiet_note_read_round(struct dgraft_core *core)
{
    if (core->now_ns < core->quiet.skipped_ns) {
        core->heartbeat_due_ns = dgraft_core_min(core->heartbeat_due_ns, core->quiet.skipped_ns);
    }
}

/* Only the shortest of the drawn timeouts are too short. They move by a whole interval, so that they stay apart. */
void dgraft_core_quiet_expect(struct dgraft_core *core)
{
    const struct dgraft_config *config = &core->config;
    const dgraft_time_ns earliest_ns =
        dgraft_core_after(core, config->election_timeout_ns + config->heartbeat_interval_ns);
    if (config_skips_heartbeats(config) && core->election_deadline_ns < earliest_ns) {
        core->election_deadline_ns += config->heartbeat_interval_ns;
    }
}
