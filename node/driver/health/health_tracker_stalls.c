/* Measures what hangs instead of failing: this node's disk and, on a leader, its followers and its commits. Nothing is
 * written to probe them. health_tracker_judge.c judges by these times.
 *
 * The limits are staggered, so that a cause is known before its effect is reported. With the write-stall time W, but
 * two seconds at least, and the silence limit S:
 *
 *   3/4 S       a follower that does not answer is unheard
 *   W           a disk hangs, and a follower that stores nothing is stalled
 *   W + 2/5 S   a leader commits nothing */
#include "health_tracker.h"
#include "wire/posix/min_max.h"

#define HANG_MIN_NS     (2 * NS_PER_S)
#define HANG_DEFAULT_NS (10 * NS_PER_S) /* without a write-stall time */

/* How many large messages may reach a follower before it stores one: the chunks that the core keeps in flight. */
#define UNSTORED_MAX 4u

/* A transfer that has begun again so often makes progress only where it gets farther than before. */
#define RESTARTS_MAX 3u

dgraft_time_ns dgraft_health_tracker_hang_ns(const struct health_tracker *health_tracker)
{
    const dgraft_time_ns stall_ns = health_tracker->base->options.core.write_stall_ns;
    return stall_ns == 0 ? HANG_DEFAULT_NS : dgraft_max(HANG_MIN_NS, stall_ns);
}

dgraft_time_ns dgraft_health_tracker_disk_wait_ns(const struct health_tracker *health_tracker, dgraft_time_ns now_ns)
{
    const dgraft_time_ns write_ns = dgraft_log_waits_since(health_tracker->log);
    const dgraft_time_ns job_ns = dgraft_jobs_waits_since(health_tracker->jobs);
    const dgraft_time_ns since_ns = dgraft_min(write_ns, job_ns);
    return now_ns > since_ns ? now_ns - since_ns : 0;
}

/* Returns whether a follower has stored more since the last look, or has everything up to `last`. */
static bool note_stored(struct follower_stall *follower, const struct dgraft_peer_status *peer, dgraft_index last)
{
    if (peer->match >= last || peer->match > follower->match) {
        follower->restarts = 0;
        follower->farthest_offset = 0;
        return true;
    }
    if (peer->snapshot_offset > follower->farthest_offset) {
        follower->farthest_offset = peer->snapshot_offset;
        return true;
    }
    follower->restarts += peer->snapshot_offset < follower->snapshot_offset;
    return peer->snapshot_offset > follower->snapshot_offset && follower->restarts < RESTARTS_MAX;
}

/* The time in which a large message is arriving does not count, unless the follower has dropped a whole window of them:
 * one without room is sent the same messages again and again. */
static void watch_follower(struct health_tracker *health_tracker, const struct dgraft_peer_status *peer,
                           dgraft_time_ns passed_ns)
{
    struct health_tracker_stalls *stalls = &health_tracker->stalls;
    struct follower_stall *follower = &stalls->of[peer->id];
    const uint64_t completed = dgraft_sender_flow_completed(health_tracker->sender, peer->id);

    follower->unstored += completed > follower->completed ? completed - follower->completed : 0;
    follower->completed = completed;
    if (note_stored(follower, peer, stalls->last)) {
        follower->stalled_ns = 0;
        follower->unstored = 0;
    } else if (follower->unstored > UNSTORED_MAX || !dgraft_sender_flow_advances(health_tracker->sender, peer->id)) {
        follower->stalled_ns += passed_ns;
    }

    follower->unheard_ns = peer->answered_round != follower->round ? 0 : follower->unheard_ns + passed_ns;
    follower->match = peer->match;
    follower->snapshot_offset = peer->snapshot_offset;
    follower->round = peer->answered_round;
    if (follower->stalled_ns >= dgraft_health_tracker_hang_ns(health_tracker)) {
        stalls->stalled |= dgraft_node_set_of(peer->id);
    }
    if (follower->unheard_ns >= dgraft_peers_silence_ns(health_tracker->peers) / 4 * 3) {
        stalls->unheard |= dgraft_node_set_of(peer->id);
    }
}

void dgraft_health_tracker_watch_stalls(struct health_tracker *health_tracker, const struct dgraft_core_status *core,
                                        dgraft_time_ns passed_ns)
{
    struct health_tracker_stalls *stalls = &health_tracker->stalls;
    const dgraft_node_set watched = health_tracker->base->leads && stalls->term == core->term ? stalls->watched : 0;
    const bool commits = watched == 0 || core->commit > stalls->commit || core->commit >= stalls->last;

    stalls->uncommitted_ns = commits ? 0 : stalls->uncommitted_ns + passed_ns;
    stalls->watched = health_tracker->base->leads ? dgraft_membership_all(&core->membership) : 0;
    stalls->stalled = stalls->unheard = 0;
    for (const struct dgraft_peer_status *peer = core->peers; peer < core->peers + core->peer_count; peer++) {
        if (dgraft_node_set_has(watched, peer->id)) {
            watch_follower(health_tracker, peer, passed_ns);
        } else {
            stalls->of[peer->id] = (struct follower_stall){.completed = UINT64_MAX};
        }
    }

    stalls->term = core->term;
    stalls->commit = core->commit;
    stalls->last = core->last.index;
}

bool dgraft_health_tracker_follower_stores(const struct health_tracker *health_tracker, dgraft_node_id id)
{
    const struct follower_stall *follower = &health_tracker->stalls.of[id];
    const dgraft_time_ns timeout_ns = health_tracker->base->options.core.election_timeout_ns;
    if (health_tracker->stalls.term != health_tracker->applier->forwarder->term || follower->round == 0) {
        return false; /* this leader has not seen it answer yet, and it may be the one that led and crashed */
    }
    return follower->stalled_ns < timeout_ns && follower->unheard_ns < timeout_ns &&
           !dgraft_peers_may_not_store(health_tracker->peers, id);
}

bool dgraft_health_tracker_commits_stall(const struct health_tracker *health_tracker, dgraft_node_set unfit)
{
    const struct health_tracker_stalls *stalls = &health_tracker->stalls;
    const struct dgraft_membership *members = dgraft_core_membership(health_tracker->base->core);
    return health_tracker->base->leads && health_tracker->base->commit == stalls->commit &&
           stalls->uncommitted_ns >=
               dgraft_health_tracker_hang_ns(health_tracker) + dgraft_peers_silence_ns(health_tracker->peers) / 5 * 2 &&
           !(dgraft_node_set_majority(~unfit, members->voters) && dgraft_node_set_majority(~unfit, members->outgoing));
}

bool dgraft_health_tracker_commits_without(const struct health_tracker *health_tracker, dgraft_node_id id)
{
    const struct peers *peers = health_tracker->peers;
    struct dgraft_core_status core;
    dgraft_core_status(health_tracker->base->core, &core);
    dgraft_node_set storing = dgraft_node_set_of(core.self);
    for (const struct dgraft_peer_status *peer = core.peers; peer < core.peers + core.peer_count; peer++) {
        const bool asks =
            peer->id == id || dgraft_peers_consent_kind(peers, peer->id, &peers->of[peer->id].pause_request) != 0;
        const bool keeps_up =
            (peer->match >= health_tracker->stalls.commit || health_tracker->stalls.term != core.term) &&
            health_tracker->stalls.of[peer->id].stalled_ns < health_tracker->base->options.core.election_timeout_ns;
        storing |= keeps_up && !asks ? dgraft_node_set_of(peer->id) : 0;
    }

    return health_tracker->base->leads && dgraft_node_set_majority(storing, core.membership.voters) &&
           dgraft_node_set_majority(storing, core.membership.outgoing);
}
