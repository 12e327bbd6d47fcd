/* Follows a batch that the state machine has rolled back, because it lacks disk space. The state is intact, so nothing
 * is rebuilt: the same commands are handed over again after a pause.
 *
 *     applied               taken_to        apply_limit
 *        |--- in the sessions ---|--- waiting ---|
 *
 * The sessions and members have taken those entries already, and cannot go back. So no snapshot, backup or checkpoint
 * is made until the state has caught up with them.
 *
 * The log may share the state's disk, and would take the space that the state waits for. So this node submits no new
 * commands, and asks its leader whether it may stop storing entries. Only the leader knows whether a majority commits
 * without it. */
#include "applier.h"
#include "wire/posix/min_max.h"

/* The pauses double between these limits. They stay short, because space may be freed at any time, and an attempt costs
 * only one batch. */
#define BACKOFF_MIN_NS (100 * NS_PER_MS)
#define BACKOFF_MAX_NS NS_PER_S

/* A leader that does not answer is asked ever less often, but at least this often. The limit trades useless datagrams
 * against the delay once answers get through again. */
#define ASK_EVERY_MAX_NS (10 * NS_PER_S)

void dgraft_applier_keep_unstored_batch(struct applier *applier, dgraft_index last)
{
    struct unstored_batch *unstored = &applier->unstored_batch;
    unstored->taken_to = dgraft_max(last, unstored->taken_to);
    unstored->backoff_ns = unstored->backoff_ns == 0 ? BACKOFF_MIN_NS : 2 * unstored->backoff_ns;
    unstored->backoff_ns = dgraft_min(unstored->backoff_ns, BACKOFF_MAX_NS);
    unstored->at_ns = applier->base->now_ns + unstored->backoff_ns;
    if (!unstored->logged) { /* this is the first failure, and not a further attempt */
        unstored->logged = true;
        dgraft_forwarder_hold(applier->forwarder); /* this node could not apply new commands */
        dgraft_base_note_change(applier->base);
        dgraft_base_request_turn(applier->base); /* its chores tell the core that this node should not lead */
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
            unstored->at_ns = 0; /* the pause is over */
        }
    } else if (unstored->logged) {
        /* There was such a batch until now. It was stored, unless a new or lost state has cleared `taken_to`. */
        if (unstored->taken_to != 0) {
            dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "node %u stores its state again",
                            applier->base->identity.node);
        }
        *unstored = (struct unstored_batch){.taken_to = 0};
        dgraft_forwarder_release(applier->forwarder);
        dgraft_base_note_change(applier->base);
    }
}

bool dgraft_applier_pauses_storing(struct applier *applier, dgraft_node_id leader)
{
    struct unstored_batch *unstored = &applier->unstored_batch;
    const struct base *base = applier->base;
    if (!dgraft_applier_has_unstored_batch(applier)) {
        return false;
    }
    if (applier->apply_limit <= applier->applied) {
        /* It has nothing to apply again, as while its log is repaired. Without entries, it would never find out that
         * there is space again. */
        return false;
    }
    if (leader != unstored->leader) { /* an earlier leader's answer does not count */
        unstored->leader = leader;
        unstored->since_ns = unstored->ask_at_ns = base->now_ns;
    }

    const struct peer_consent *answer = &applier->peers->of[leader].pause_answer;
    const bool answered = answer->at_ns > unstored->since_ns;
    const dgraft_time_ns silent_ns = base->now_ns - (answered ? answer->at_ns : unstored->since_ns);
    const bool is_silent = silent_ns > base->options.core.election_timeout_ns;

    /* An answer holds only for an election timeout, and the leader may need this node at any time, so the question is
     * repeated twice in a heartbeat interval. A silent leader is asked after a quarter of its silence. */
    if (base->now_ns >= unstored->ask_at_ns) {
        const dgraft_time_ns backoff_ns = dgraft_min(silent_ns / 4, ASK_EVERY_MAX_NS);
        unstored->ask_at_ns = base->now_ns + (is_silent ? backoff_ns : base->options.core.heartbeat_interval_ns / 2);
        dgraft_peers_send_consent(applier->peers, leader, (struct dgraft_consent){.kind = DGRAFT_CONSENT_PAUSE_ASKED});
    }

    /* The node pauses even before the first answer, or it would store the leader's whole backlog in the meantime. If no
     * answer comes, it stores, because the majority may depend on it. */
    const bool is_refused = answered && answer->consent.kind == DGRAFT_CONSENT_PAUSE_REFUSED;
    return !is_silent && !is_refused;
}
