/* The records of the peers: opens them, decides whether a message counts, and logs what the core reports about a
 * peer. */
#include "peers_parts.h"
#include "wire/posix/plural.h"

#include <string.h>

void dgraft_peers_open(struct peers *peers, struct log *log, const struct dgraft_members *given)
{
    peers->base = log->base;
    peers->log = log;
    for (uint32_t i = 0; given != NULL && i < given->count; i++) {
        const struct dgraft_member *member = &given->items[i];
        peers->members.overridden |= dgraft_node_set_of(member->id);
        memcpy(peers->of[member->id].configured.given, member->address, sizeof member->address);
    }
}

void dgraft_peers_reset(struct peers *peers)
{
    dgraft_peers_follow_leader(peers, 0);
    peers->promises.told_missing = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        peers->of[id].lag_bytes = 0;
    }
}

enum admission dgraft_peers_admit(struct peers *peers, const struct dgraft_message *message,
                                  const struct dgraft_address *source)
{
    dgraft_peers_note_sender(peers, message->from, source);
    const enum admission admission = dgraft_peers_check_cluster(peers, message, source);
    /* A leader knows the members better than this node. */
    const bool leads = message->type == DGRAFT_MESSAGE_APPEND || message->type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK;
    if (admission != ADMISSION_GRANTED ||
        (!leads && dgraft_peers_misleads(peers, message->from, message->generation, source))) {
        return admission;
    }
    return dgraft_peers_check_source(peers, message->from, source) ? ADMISSION_GRANTED : ADMISSION_IGNORED;
}

void dgraft_peers_report_lag(struct peers *peers, struct dgraft_action_notice *notice)
{
    struct dgraft_core_status status;
    dgraft_core_status(peers->base->core, &status);
    notice->before_bytes = notice->before == 0 ? 0 : peers->of[notice->peer].lag_bytes;
    notice->after_bytes = dgraft_storage_bytes_after(peers->log->storage, status.last.index - notice->after);
    peers->of[notice->peer].lag_bytes = notice->after_bytes;
    dgraft_base_log(peers->base, DGRAFT_LOG_INFO, "node %u lacks %llu %s, %llu byte%s (lacked %llu, %llu)",
                    notice->peer, (unsigned long long)notice->after, plural(notice->after, "entry", "entries"),
                    (unsigned long long)notice->after_bytes, plural_s(notice->after_bytes),
                    (unsigned long long)notice->before, (unsigned long long)notice->before_bytes);
}

static bool recovers(struct peers *peers, dgraft_node_id id)
{
    struct dgraft_core_status status;
    dgraft_core_status(peers->base->core, &status);
    for (uint32_t i = 0; i < status.peer_count; i++) {
        if (status.peers[i].id == id) {
            return status.peers[i].recovering;
        }
    }
    return false;
}

void dgraft_peers_report_foreign(struct peers *peers, dgraft_node_id id, uint64_t disk_id)
{
    if (recovers(peers, id)) {
        dgraft_base_log(
            peers->base, DGRAFT_LOG_WARNING,
            "node %u has a new disk, id %016llx, or has lost its term, vote or log tail. The leader brings it up to "
            "date by itself, as a learner first. If another node %u runs, stop the one with the wrong disk: `raftctl "
            "status` says where it is",
            id, (unsigned long long)disk_id, id);
        return;
    }

    dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                    "node %u has the disk id %016llx, which is not the one known of it, so its votes are ignored. If "
                    "another node %u runs, stop the one with the wrong disk: `raftctl status` says where it is. "
                    "Otherwise its disk was wiped or exchanged: remove node %u and add it again",
                    id, (unsigned long long)disk_id, id, id);
}

const char *dgraft_peers_check(const struct peers *peers, const struct dgraft_core_status *core)
{
    const struct peers_members *members = &peers->members;
    const dgraft_node_set others =
        dgraft_membership_all(&core->membership) & ~dgraft_node_set_of(core->self) & ~members->unusable;
    if (peers->watch.follows && peers->watch.leader != core->leader) {
        return "the watched leader is the core's";
    }
    if ((others & ~members->reached) != 0 || (others & members->non_members) != 0) {
        return "every member with a usable address is reached as a member";
    }

    for (dgraft_node_set left = others & ~peers->routes.rerouted; left != 0; left &= left - 1) {
        if (peers->of[dgraft_node_set_first(left)].route.uses_other) {
            return "a diverted route is probed";
        }
    }
    return NULL;
}
