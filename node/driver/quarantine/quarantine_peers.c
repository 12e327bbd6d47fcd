/* Tells a node that is behind that a suspect snapshot is withheld (quarantine.h), so that the status of both can say so. */
#include "quarantine.h"

void dgraft_quarantine_withhold_from(struct quarantine *quarantine, dgraft_node_id id)
{
    const struct dgraft_consent consent = {.snapshot = dgraft_storage_snapshot(quarantine->log->storage).digest,
                                           .kind = DGRAFT_CONSENT_SUSPECT_WITHHELD};
    quarantine->withheld_at_ns[id] = quarantine->base->now_ns;
    dgraft_peers_send_consent(quarantine->peers, id, consent);
}

dgraft_node_set dgraft_quarantine_waiting(const struct quarantine *quarantine)
{
    const struct dgraft_members *members = &quarantine->peers->members.now;
    dgraft_node_set waiting = 0;
    if (!dgraft_quarantine_forbids_sending(quarantine)) {
        return 0;
    }

    for (uint32_t i = 0; i < members->count; i++) {
        const dgraft_time_ns at_ns = quarantine->withheld_at_ns[members->items[i].id];
        if (at_ns != 0 && quarantine->base->now_ns - at_ns < dgraft_peers_silence_ns(quarantine->peers)) {
            waiting |= dgraft_node_set_of(members->items[i].id);
        }
    }
    return waiting;
}

dgraft_node_id dgraft_quarantine_withheld_by(const struct quarantine *quarantine)
{
    struct dgraft_core_status core;
    dgraft_core_status(quarantine->base->core, &core);
    const struct peer_consent *said = &quarantine->peers->of[core.leader].withheld;
    const bool waits = dgraft_peers_consent_kind(quarantine->peers, core.leader, said) != 0;
    return waits && said->at_ns > quarantine->received_at_ns ? core.leader : 0;
}
