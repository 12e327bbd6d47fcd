/* Finds out for how long this cluster has run at least. Nothing stores its beginning, so a node that restarts knows
 * only the oldest entry in its log. A restored cluster's age tells it from a copy that ran beside the old one, and says
 * when the old one's leases have ended. */
#include "peers_parts.h"
#include "wire/posix/min_max.h"

#include <dgraft/restore.h>

static bool read_earliest(struct peers *peers, dgraft_index index)
{
    struct dgraft_record record;
    struct dgraft_why why;
    if (dgraft_log_read_header(peers->log, index, &record, &why) != DGRAFT_OK) {
        return false;
    }

    peers->age.earliest = (struct dgraft_log_point){{index, record.entry.term}, record.log_time_ns};
    return true;
}

/* A node that has joined cannot tell inherited entries from its cluster's own, except those of the present term. */
void dgraft_peers_watch_age(struct peers *peers)
{
    struct peers_age *age = &peers->age;
    const dgraft_index last = dgraft_min(peers->base->commit, peers->log->durable);
    if (age->seen_at_ns != 0 || !peers->admission.commit_seen || last == age->tried) {
        return;
    }

    age->tried = last;
    const dgraft_index oldest = dgraft_max(dgraft_peers_first_own_entry(peers), age->first_at_start);
    struct dgraft_core_status core;
    dgraft_core_status(peers->base->core, &core);
    if (peers->log->forget == 0 &&
        ((!peers->admission.joined && oldest <= last && read_earliest(peers, oldest)) ||
         (dgraft_log_term_at(peers->log, last) == core.term && read_earliest(peers, last)))) {
        age->seen_at_ns = peers->base->now_ns;
    }
}

/* When the initial members are gone, only the indexes show a restore. */
static bool was_restored(const struct peers *peers)
{
    return peers->admission.inherited != 0 || peers->base->commit >= DGRAFT_RESTORE_SKIP_DEFAULT ||
           dgraft_peers_know_restored_member(peers);
}

/* The log's time may jump ahead, so it counts only for an entry that is older than this process. */
uint64_t dgraft_peers_restored_for_ns(const struct peers *peers)
{
    const struct peers_age *age = &peers->age;
    if (!was_restored(peers)) {
        return UINT64_MAX;
    }
    if (age->seen_at_ns == 0) {
        return 0;
    }

    const uint64_t logged_ns = dgraft_sub_or_zero(dgraft_log_time_now_ns(peers->log), age->earliest.log_time_ns);
    return dgraft_max(peers->base->now_ns - age->seen_at_ns,
                      age->earliest.position.index <= age->last_at_start ? logged_ns : 0);
}
