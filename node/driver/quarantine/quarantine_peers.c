/* Decides whether a node that is behind gets a suspect snapshot (quarantine.h). It does if no voter can send a better one,
 * and if it has accepted the offer. An older version never does, and would take the state for right. */
#include "quarantine.h"

#define REPEAT_NS NS_PER_S

static void tell_wrong_members(struct peers *peers, enum dgraft_consent_kind kind)
{
    const struct dgraft_members *members = &peers->members.now;
    for (const struct dgraft_member *member = members->items; member < members->items + members->count; member++) {
        if (dgraft_peers_says_wrong(peers, member->id)) {
            dgraft_peers_send_consent(peers, member->id, (struct dgraft_consent){.kind = kind});
        }
    }
}

/* A trusted node declines once it has avoided leading for the silence limit. A shorter break does not reset that timer,
 * because the leader may not ask in time. The withdrawal is repeated until the notice would have expired. */
void dgraft_quarantine_decline_to_lead(struct quarantine *quarantine)
{
    const struct base *base = quarantine->base;
    struct quarantine_lead *lead = &quarantine->lead;
    const dgraft_time_ns silence_ns = dgraft_peers_silence_ns(quarantine->peers);
    const bool avoids =
        quarantine->applier->checkpoints.wrong_from == 0 && (base->health.reluctant || base->health.reported_full);
    const bool declined = lead->declines;
    if (avoids) {
        lead->first_ns =
            lead->last_ns != 0 && base->now_ns - lead->last_ns < silence_ns ? lead->first_ns : base->now_ns;
        lead->last_ns = base->now_ns;
    }
    const bool lasts = lead->last_ns - lead->first_ns >= silence_ns && base->now_ns - lead->last_ns < silence_ns;
    lead->declines = avoids && lasts;
    if (lead->declines != declined || (lasts && base->now_ns - lead->told_at_ns >= REPEAT_NS)) {
        lead->told_at_ns = base->now_ns;
        tell_wrong_members(quarantine->peers,
                           lead->declines ? DGRAFT_CONSENT_LEAD_DECLINED : DGRAFT_CONSENT_LEAD_AGAIN);
    }
}

static dgraft_node_set needed_lately(const struct quarantine *quarantine)
{
    const struct dgraft_members *members = &quarantine->peers->members.now;
    dgraft_node_set nodes = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        const dgraft_time_ns at_ns = quarantine->withheld_at_ns[members->items[i].id];
        const bool needs = at_ns != 0 && quarantine->base->now_ns - at_ns < dgraft_peers_silence_ns(quarantine->peers);
        nodes |= needs ? dgraft_node_set_of(members->items[i].id) : 0;
    }
    return nodes;
}

/* Such a voter takes over, or is this node, which then replaces its snapshot. */
static bool has_trusted_voter(const struct quarantine *quarantine)
{
    const struct peers *peers = quarantine->peers;
    const struct dgraft_membership *members = dgraft_core_membership(quarantine->base->core);
    const dgraft_node_set others = (members->voters | members->outgoing) & ~needed_lately(quarantine) &
                                   ~dgraft_peers_unfit(peers) & ~dgraft_node_set_of(quarantine->base->identity.node);
    for (dgraft_node_set left = others; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (!dgraft_peers_says_wrong(peers, id) && peers->of[id].contact.quiet_ns < dgraft_peers_silence_ns(peers) &&
            dgraft_peers_consent_kind(peers, id, &peers->of[id].lead) != DGRAFT_CONSENT_LEAD_DECLINED) {
            return true;
        }
    }
    return quarantine->applier->checkpoints.wrong_from == 0 && !quarantine->lead.declines;
}

static bool has_accepted(const struct quarantine *quarantine, dgraft_node_id id)
{
    const struct peer_consent *said = &quarantine->peers->of[id].suspect;
    return dgraft_peers_consent_kind(quarantine->peers, id, said) == DGRAFT_CONSENT_SUSPECT_ACCEPTED &&
           said->consent.snapshot == dgraft_storage_snapshot(quarantine->log->storage).digest;
}

bool dgraft_quarantine_may_send(struct quarantine *quarantine, dgraft_node_id id)
{
    quarantine->withheld_at_ns[id] = quarantine->base->now_ns;
    const bool offers = quarantine->base->leads && !has_trusted_voter(quarantine);
    if (offers && has_accepted(quarantine, id)) {
        return true;
    }
    const struct dgraft_consent consent = {.snapshot = dgraft_storage_snapshot(quarantine->log->storage).digest,
                                           .kind = offers ? DGRAFT_CONSENT_SUSPECT_OFFERED
                                                          : DGRAFT_CONSENT_SUSPECT_WITHHELD};
    dgraft_peers_send_consent(quarantine->peers, id, consent);
    return false;
}

dgraft_node_set dgraft_quarantine_waiting(const struct quarantine *quarantine)
{
    dgraft_node_set waiting = 0;
    for (dgraft_node_set left = dgraft_quarantine_must_offer(quarantine) ? needed_lately(quarantine) : 0; left != 0;
         left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        waiting |= has_accepted(quarantine, id) ? 0 : dgraft_node_set_of(id);
    }
    return waiting;
}

dgraft_node_id dgraft_quarantine_withheld_by(const struct quarantine *quarantine)
{
    struct dgraft_core_status core;
    dgraft_core_status(quarantine->base->core, &core);
    const struct peer_consent *said = &quarantine->peers->of[core.leader].suspect;
    const uint32_t kind = dgraft_peers_consent_kind(quarantine->peers, core.leader, said);
    const bool arrives =
        said->consent.snapshot == core.receiving.digest || said->consent.snapshot == core.snapshot.digest;
    const bool waits = kind == DGRAFT_CONSENT_SUSPECT_WITHHELD || (kind == DGRAFT_CONSENT_SUSPECT_OFFERED && !arrives);
    return waits && said->at_ns > quarantine->received_at_ns ? core.leader : 0;
}

void dgraft_quarantine_note_held_back(struct quarantine *quarantine, bool holds_back)
{
    quarantine->holds_back = holds_back;
}

bool dgraft_quarantine_is_offered(const struct quarantine *quarantine, dgraft_node_id id)
{
    return quarantine->peers->of[id].suspect.consent.kind == DGRAFT_CONSENT_SUSPECT_OFFERED &&
           quarantine->base->options.machine.digest != NULL;
}
