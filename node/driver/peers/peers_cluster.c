/* Keeps what this node knows about its own cluster: whether it has committed entries, and its fingerprint. Learns that
 * from the log, the files or another member, and has it stored while admission needs it (peers_admission.c). */
#include "node/directory/marker_files.h"
#include "peers_parts.h"

/* Handles the first committed entries: the nodes that sent or accepted them belong to this cluster. */
static void admit_at_first_commit(struct peers *peers)
{
    struct dgraft_core_status core;
    dgraft_core_status(peers->base->core, &core);
    struct peer_handshake *leader = &peers->of[core.leader].handshake;
    leader->admitted = core.leader != peers->base->identity.node;
    if (peers->admission.fingerprint == 0 && leader->has_about) { /* a snapshot came instead of the first entries */
        peers->admission.fingerprint = leader->about.birth;
    }

    for (uint32_t i = 0; i < core.peer_count; i++) {
        struct peer_handshake *peer = &peers->of[core.peers[i].id].handshake;
        peer->admitted = peer->admitted || (core.peers[i].match >= dgraft_peers_first_own_entry(peers) &&
                                            core.peers[i].store == peer->disk_id);
    }
}

/* Returns whether a start finds the fingerprint in the log, or in the marker file beside a snapshot. */
static bool is_in_files(const struct peers *peers)
{
    return dgraft_storage_snapshot(peers->log->storage).position.index != 0 ||
           dgraft_peers_fingerprint_in_log(peers) != 0;
}

static bool all_disks_are_named(const struct peers *peers)
{
    const struct dgraft_members *members = &peers->members.now;
    for (uint32_t i = 0; i < members->count; i++) {
        if (dgraft_membership_store(dgraft_core_membership(peers->base->core), members->items[i].id) == 0) {
            return false;
        }
    }
    return members->count > 0; /* otherwise the list is damaged */
}

/* Returns whether the storage must keep the cluster fingerprint, because the log will lose its first entries. */
static bool needs_stored_fingerprint(const struct peers *peers, bool all_named, bool list_is_committed)
{
    if (!all_named) {
        return true; /* an initial member may be recognized only by it */
    }
    if (!list_is_committed) {
        return true; /* the list that names them may be superseded */
    }
    if (dgraft_peers_waits_to_be_named(peers)) {
        return true; /* it alone says where the entries on this replacement disk come from */
    }
    return !is_in_files(peers);
}

/* Decides that once for each list of members, and again while a list that names all disks is not committed. */
static void keep_fingerprint(struct peers *peers)
{
    struct peers_members *members = &peers->members;
    struct admission_state *admission = &peers->admission;
    if (admission->fingerprint == 0 || admission->kept_for == members->index) {
        return;
    }

    const bool all_named = all_disks_are_named(peers);
    const bool list_is_committed = peers->base->commit >= members->index;
    const uint64_t before = admission->kept;
    admission->kept = needs_stored_fingerprint(peers, all_named, list_is_committed) ? admission->fingerprint : 0;
    admission->kept_for = all_named && !list_is_committed ? UINT64_MAX : members->index;
    dgraft_storage_keep_birth(peers->log->storage, admission->kept);
    if (admission->kept != 0 && admission->kept != before) {
        /* It is saved with the next write: soon, because the entry from which it is computed may be damaged until
         * then. */
        dgraft_log_write_soon(peers->log);
    }
}

/* Lets a member that received a snapshot instead of the first entries learn the cluster fingerprint
 * from a member that its list names. Otherwise clients and other members might not recognize it. */
void dgraft_peers_learn_fingerprint(struct peers *peers, dgraft_node_id id)
{
    struct admission_state *admission = &peers->admission;
    const struct peer_handshake *peer = &peers->of[id].handshake;
    if (admission->fingerprint == 0 && admission->commit_seen && peer->about.settled == DGRAFT_SETTLED &&
        (peer->admitted || dgraft_peers_names_disk(peers, id, peer->disk_id))) {
        admission->fingerprint = peer->about.birth;
    }
}

/* From when this node knows of committed entries, another cluster could contradict them. The cluster fingerprint is
 * then saved, before the log loses its entry. */
void dgraft_peers_watch_beginning(struct peers *peers)
{
    const struct base *base = peers->base;
    struct admission_state *admission = &peers->admission;
    keep_fingerprint(peers);
    if (admission->commit_seen || !dgraft_peers_reach_own_entry(peers)) {
        return;
    }

    admission->commit_seen = admission->fingerprint != 0 || dgraft_core_membership(base->core)->voters != 0;
    if (admission->commit_seen && base->turns > 1) {
        admit_at_first_commit(peers);
        for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
            dgraft_peers_learn_fingerprint(peers, id);
        }
        if (admission->fingerprint == 0) {
            admission->handshake_at_ns = base->now_ns;
        }
    }
}

/* Returns the cluster fingerprint, and reads it from the log if it is not known yet: its entry may have been damaged
 * when the first commit was known, and be readable again. */
uint64_t dgraft_peers_load_fingerprint(struct peers *peers)
{
    struct admission_state *admission = &peers->admission;
    if (admission->fingerprint != 0) {
        return admission->fingerprint;
    }
    const uint64_t in_log = dgraft_peers_fingerprint_in_log(peers);
    if (admission->commit_seen) { /* before that, the entry may still be overwritten */
        admission->fingerprint = in_log;
    }
    return in_log;
}

enum dgraft_status dgraft_peers_load_markers(struct peers *peers, uint64_t disk_id, struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &peers->base->options;
    struct admission_state *admission = &peers->admission;
    const enum dgraft_status status = dgraft_origin_read(options->fs, options->directory, &admission->origin, why);
    return status != DGRAFT_OK ? status
                               : dgraft_marker_read_hash(options->fs, options->directory, MARKER_CLUSTER, disk_id,
                                                         &admission->fingerprint, why);
}

uint64_t dgraft_peers_fingerprint(const struct peers *peers)
{
    return peers->admission.commit_seen ? peers->admission.fingerprint : 0;
}

void dgraft_peers_load_cluster(struct peers *peers, const struct dgraft_found *found)
{
    struct admission_state *admission = &peers->admission;
    admission->joined = found->joined;
    admission->inherited = found->inherited;
    admission->kept_for = UINT64_MAX; /* nothing was kept yet */
    admission->kept = found->birth;
    if (found->birth != 0) {
        admission->fingerprint = found->birth;
    }
    if (dgraft_base_is_starting(peers->base)) {
        peers->age =
            (struct peers_age){.first_at_start = found->compacted.index + 1, .last_at_start = found->last.index};
    }
}
