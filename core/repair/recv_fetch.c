/* Handles FETCH, with which another node requests entries that are damaged there. A node in any role can supply them if
 * its log holds the anchor: the reply promises nothing and changes nothing here. It also says what this node cannot
 * supply, so that operators learn which disk would help. */
#include "../parts.h"

/* Returns whether a node could have sent this request. */
static bool fetch_valid(const struct dgraft_message *message)
{
    const struct dgraft_fetch *fetch = &message->u.fetch;
    if (fetch->first == 0 || fetch->first > fetch->last) {
        return false;
    }
    if (fetch->anchor.index < fetch->last || fetch->anchor.index - fetch->last > 1) {
        return false; /* the anchor is the last requested entry, or the one after it */
    }
    return fetch->anchor.term != 0 && fetch->anchor.term <= message->term; /* it is in the sender's log */
}

/* The entries that this node can supply; none if first > last. */
struct fetch_range {
    dgraft_index first;
    dgraft_index last;
};

/* Finds the first requested entries that are neither compacted nor damaged here, and on disk. On a node that repairs
 * its log, all entries were on disk when it started, even those after the damage. */
static struct fetch_range available_range(const struct dgraft_core *core, const struct dgraft_fetch *fetch)
{
    struct fetch_range range = {.first = dgraft_core_max(fetch->first, core->compacted.index + 1)};
    range.last = dgraft_core_min(fetch->last, core->repairing ? core->last.index : core->durable);
    for (uint32_t i = 0; i < core->damage_count; i++) {
        const struct dgraft_damage *damage = &core->damage[i].damage;
        if (damage->last < range.first || damage->first > range.last) {
            continue;
        }
        if (damage->first > range.first) {
            range.last = damage->first - 1;
            break;
        }
        range.first = damage->last + 1;
    }
    return range;
}

/* Returns the result as far as the core knows it. If the anchor is before the known runs of terms, the host must
 * compare its term. */
static enum dgraft_fetch_verdict verdict_of(const struct dgraft_core *core, const struct dgraft_fetch *fetch,
                                            struct fetch_range range)
{
    const dgraft_term known = dgraft_core_term_at(core, fetch->anchor.index);
    if (fetch->anchor.index > core->last.index || (known != 0 && known != fetch->anchor.term)) {
        return DGRAFT_FETCH_HAVE_NOT; /* without the anchor, the entries here may be others (Log Matching [§3.5]) */
    }
    if (range.first <= range.last) {
        return DGRAFT_FETCH_HAVE;
    }
    return fetch->first <= core->compacted.index ? DGRAFT_FETCH_COMPACTED : DGRAFT_FETCH_DAMAGED;
}

/* `peer` is NULL if the sender is not a member here, or not the known disk of one. */
void dgraft_core_recv_fetch(struct step *step, struct peer *peer, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_fetch *fetch = &message->u.fetch;

    /* A reply needs a durable term (rule C4), and a log that is not about to be reopened. The sender will ask
     * again. */
    const bool can_answer = dgraft_core_state_durable(core) && !core->reopen_due;
    if (!fetch_valid(message) || !can_answer) {
        core->ignored++;
        return;
    }

    const struct fetch_range range = available_range(core, fetch);
    const enum dgraft_fetch_verdict verdict = verdict_of(core, fetch, range);
    if (peer != NULL) {
        peer->log_short_since_ns = 0; /* the peer is repairing what it lacks */
        if (verdict != DGRAFT_FETCH_HAVE && fetch->first <= core->compacted.index && core->role == DGRAFT_ROLE_LEADER) {
            peer->snapshot_wanted = true; /* it lacks entries that it once acknowledged, or its log differs */
            step->consider_sends = true;
        }
    }

    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(message->from), DGRAFT_MESSAGE_FETCH_ANSWER);
    send->message.u.fetch_answer =
        (struct dgraft_fetch_answer){.verdict = verdict, .first = fetch->first, .anchor = fetch->anchor};
    if (verdict == DGRAFT_FETCH_HAVE) {
        send->message.u.fetch_answer.first = range.first;
        send->last.index = range.last;

        /* The receiver may store the committed ones without the rest (recv_fetch_answer.c). */
        const dgraft_index committed = dgraft_core_min(range.last, core->commit);
        send->message.u.fetch_answer.here = (struct dgraft_position){committed, dgraft_core_term_at(core, committed)};
    } else if (verdict == DGRAFT_FETCH_HAVE_NOT && core->role == DGRAFT_ROLE_LEADER) {
        /* Only a leader says where the logs differ. A candidate's log may end early because this term has no leader
         * yet, and its reply may arrive when it has become the leader (repair.c). */
        const dgraft_index index = dgraft_core_min(fetch->anchor.index, core->last.index);
        const dgraft_term term = dgraft_core_term_at(core, index);
        send->message.u.fetch_answer.here = (struct dgraft_position){term == 0 ? 0 : index, term};
    }
    if (verdict != DGRAFT_FETCH_HAVE) {
        dgraft_core_snapshot_offer(step, message);
    }
}
