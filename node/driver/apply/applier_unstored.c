/* Follows a batch that the state machine has rolled back, because it has no room. The state is whole, so nothing is
 * rebuilt: the same commands are handed over again after a pause.
 *
 *     applied          taken_to            to
 *        |--- in the sessions ---|--- waiting ---|
 *
 * The sessions and members have taken those entries already, and cannot go back. So no snapshot, backup or checkpoint is
 * made until the state has caught up with them.
 *
 * The log may share the state's disk, and would take the room that the state waits for. So this node submits no new
 * commands, and asks its leader whether it may stop storing. Only the leader knows whether a majority commits without it. */
#include "applier.h"
#include "wire/posix/min_max.h"

#define BACKOFF_MIN_NS (100 * NS_PER_MS)
#define BACKOFF_MAX_NS NS_PER_S

/* A leader that does not answer is asked this seldom in the end. */
#define ASK_EVERY_MAX_NS (10 * NS_PER_S)

void dgraft_applier_keep_unstored_batch(struct applier *applier, dgraft_index last)
{
    struct unstored_batch *unstored = &applier->unstored_batch;
    unstored->taken_to = dgraft_max(last, unstored->taken_to);
    unstored->backoff_ns = unstored->backoff_ns == 0 ? BACKOFF_MIN_NS : 2 * unstored->backoff_ns;
    unstored->backoff_ns = dgraft_min(unstored->backoff_ns, BACKOFF_MAX_NS);
    unstored->at_ns = applier->base->now_ns + unstored->backoff_ns;
    if (!unstored->logged) {
        unstored->logged = true;
        dgraft_forwarder_hold(applier->forwarder);
        dgraft_base_note_change(applier->base);
        dgraft_base_request_turn(applier->base);
        dgraft_base_log(applier->base, DGRAFT_LOG_ERROR,
                        "node %u cannot store its state, keeps it as it is, and tries again: %.400s",
                        applier->base->identity.node, unstored->why.text);
    }
}

void dgraft_applier_watch_unstored_batch(struct applier *applier)
{
    struct unstored_batch *unstored = &applier->unstored_batch;
    if (dgraft_applier_has_unstored_batch(applier)) {
        if (applier->base->now_ns >= unstored->at_ns) {
            unstored->at_ns = 0;
        }
    } else if (unstored->logged) {
        if (unstored->taken_to != 0) {
            dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "node %u stores its state again",
                            applier->base->identity.node);
        }
        *unstored = (struct unstored_batch){.taken_to = 0};
        dgraft_forwarder_release(applier->forwarder);
        dgraft_base_note_change(applier->base);
    }
}

/* A new leader gets an election timeout to answer, or this node would take its whole backlog in that time. A node
 * that has nothing to apply again, as while its log is repaired, must store, or it would never find its room. */
bool dgraft_applier_pauses_storing(struct applier *applier, dgraft_node_id leader)
{
    struct unstored_batch *unstored = &applier->unstored_batch;
    const struct base *base = applier->base;
    if (!dgraft_applier_has_unstored_batch(applier) || applier->apply_limit <= applier->applied) {
        return false;
    }
    if (leader != unstored->leader) {
        unstored->leader = leader;
        unstored->since_ns = unstored->ask_at_ns = base->now_ns;
    }

    const struct peer_consent *answer = &applier->peers->of[leader].pause_answer;
    const bool answered = answer->at_ns > unstored->since_ns;
    const dgraft_time_ns silent_ns = base->now_ns - (answered ? answer->at_ns : unstored->since_ns);
    const bool is_silent = silent_ns > base->options.core.election_timeout_ns;
    if (base->now_ns >= unstored->ask_at_ns) {
        const dgraft_time_ns backoff_ns = dgraft_min(silent_ns / 4, ASK_EVERY_MAX_NS);
        unstored->ask_at_ns = base->now_ns + (is_silent ? backoff_ns : base->options.core.heartbeat_interval_ns / 2);
        dgraft_peers_send_consent(applier->peers, leader, (struct dgraft_consent){.kind = DGRAFT_CONSENT_PAUSE_ASKED});
    }
    return !is_silent && !(answered && answer->consent.kind == DGRAFT_CONSENT_PAUSE_REFUSED);
}
