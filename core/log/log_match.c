/* Compares this node's log with the leader's, entry by entry [§3.5].
 *
 * The core knows only the newest runs of terms. Usually these reach back to the commit index, and so include every
 * entry that a leader may contradict. After many elections without a commit they do not: then only the host knows the
 * terms of the uncommitted entries before them (the *forgotten* ones). An unknown term is never compared.
 *
 * The core rarely needs them. Two logs that hold the same entry are equal before it (Log Matching), and terms never
 * fall, so the answer usually follows from a later entry in the same append, or from the oldest known run. Otherwise
 * the core asks the host for one term (LOOKUP), and the leader sends the entries again if they differ. */
#include "../parts.h"

bool dgraft_core_forgotten(const struct dgraft_core *core, dgraft_index index)
{
    if (index <= core->commit) {
        return false; /* no leader contradicts it, so its term is not needed */
    }
    if (index >= core->last.index || core->runs_count == 0) {
        return false; /* the last entry's term is always known */
    }
    return index < dgraft_core_run(core, 0)->first;
}

/* The previous membership is committed, even if this node does not know that yet, because a leader appends a new
 * membership only after the last one is committed. If entries are damaged, its entry may be one of them, and
 * unknown. */
dgraft_index dgraft_core_matched_prefix(const struct dgraft_core *core)
{
    const dgraft_index known = dgraft_core_max(core->commit, core->verified);
    const dgraft_index members = core->before.voters != 0 ? core->before.index : core->membership.index;
    return core->repairing ? known : dgraft_core_max(known, members);
}

enum agreement dgraft_core_agreement(const struct dgraft_core *core, struct dgraft_position leaders)
{
    const dgraft_term known = dgraft_core_term_at(core, leaders.index);
    if (known != 0 || leaders.index > core->last.index) {
        return known == leaders.term ? AGREEMENT_SAME : AGREEMENT_OTHER;
    }
    if (leaders.index <= dgraft_core_matched_prefix(core)) {
        return AGREEMENT_SAME;
    }
    if (core->asked.index == leaders.index && core->asked.here != 0) {
        return core->asked.here == leaders.term ? AGREEMENT_SAME : AGREEMENT_OTHER;
    }

    /* Terms never fall, so an entry before the oldest run cannot have a later term than that run. */
    const bool later = dgraft_core_forgotten(core, leaders.index) && dgraft_core_run(core, 0)->term != 0 &&
                       leaders.term > dgraft_core_run(core, 0)->term;
    return later ? AGREEMENT_OTHER : AGREEMENT_UNKNOWN;
}

/* Asks the host for one term at a time. An answer that arrives late may be about an entry that was truncated
 * meanwhile. */
static void look_up_term(struct step *step, struct dgraft_position leaders)
{
    struct dgraft_core *core = step->core;
    if (core->lookups != 0 || !dgraft_core_forgotten(core, leaders.index)) {
        return;
    }
    core->lookups++;
    core->asked = (struct asked_term){.index = leaders.index, .leaders = leaders.term};
    dgraft_core_emit(step, DGRAFT_ACTION_LOOKUP)->u.lookup = (struct dgraft_action_lookup){.index = leaders.index};
}

dgraft_index dgraft_core_agreed(struct step *step, const struct dgraft_append *append, dgraft_index from,
                                dgraft_index limit, bool *differs)
{
    /* An unknown term does not end the search: a later entry that is the same settles all before it. */
    dgraft_index same = from;
    struct dgraft_position entry = {0, 0};
    *differs = false;
    for (dgraft_index index = from + 1; index <= limit && !*differs; index++) {
        entry = (struct dgraft_position){index, append->entries[index - append->prev.index - 1].term};
        const enum agreement agreement = dgraft_core_agreement(step->core, entry);
        if (agreement == AGREEMENT_SAME) {
            same = index;
        }
        *differs = agreement == AGREEMENT_OTHER;
    }

    if (same < limit && !*differs) {
        look_up_term(step, entry);
    }
    return same;
}

void dgraft_core_agreement_told(struct dgraft_core *core, struct dgraft_position position)
{
    struct asked_term *asked = &core->asked;
    if (asked->index == 0 || asked->index != position.index || asked->here != 0) {
        return; /* the entry was truncated, or its leader has changed */
    }
    if (position.term == 0) {
        asked->index = 0; /* the host could not read it */
        return;
    }

    asked->here = position.term;
    if (asked->here == asked->leaders) { /* then the logs are equal up to there (Log Matching [§3.5]) */
        core->verified = dgraft_core_max(core->verified, asked->index);
        core->ack_due = true;
    }
}
