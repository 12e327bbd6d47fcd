/* Tells a client's cluster from others (client_cluster.h). The decoder has checked that an answer's `from` is an id. */
#include "client_cluster.h"

static bool is_same_disk(const struct client_cluster *cluster, dgraft_node_id node, uint64_t disk)
{
    return disk != 0 && cluster->disks[node - 1] == disk;
}

static bool is_other_disk(const struct client_cluster *cluster, dgraft_node_id node, uint64_t disk)
{
    return disk != 0 && cluster->disks[node - 1] != 0 && cluster->disks[node - 1] != disk;
}

void dgraft_client_cluster_pin(struct client_cluster *cluster, const struct dgraft_frame_header *sender)
{
    if (cluster->number == 0) {
        cluster->number = sender->cluster;
        cluster->disks[sender->from - 1] = sender->store;
    }
}

bool dgraft_client_cluster_has(const struct client_cluster *cluster, const struct dgraft_frame_header *sender)
{
    return cluster->number == 0 ||
           (sender->cluster == cluster->number && !is_other_disk(cluster, sender->from, sender->store));
}

bool dgraft_client_cluster_knows(const struct client_cluster *cluster, const struct dgraft_frame_header *sender)
{
    return sender->cluster == cluster->number && is_same_disk(cluster, sender->from, sender->store);
}

bool dgraft_client_cluster_has_new_disk(const struct client_cluster *cluster, const struct dgraft_frame_header *sender)
{
    return sender->cluster == cluster->number && is_other_disk(cluster, sender->from, sender->store);
}

bool dgraft_client_cluster_has_disks(const struct client_cluster *cluster)
{
    for (unsigned i = 0; i < DGRAFT_NODE_ID_MAX; i++) {
        if (cluster->disks[i] != 0) {
            return true;
        }
    }
    return false;
}

bool dgraft_client_cluster_is_contradicted(const struct client_cluster *cluster, const struct client_report *report)
{
    return cluster->fingerprint != 0 && report->fingerprint != 0 && report->fingerprint != cluster->fingerprint;
}

bool dgraft_client_cluster_is_named(const struct client_cluster *cluster, const struct dgraft_frame_header *sender,
                                    const struct client_report *report)
{
    bool agrees = is_same_disk(cluster, sender->from, sender->store) ||
                  (report->fingerprint != 0 && report->fingerprint == cluster->fingerprint);
    for (const struct report_member *member = report->members; member < report->members + report->member_count;
         member++) {
        agrees = agrees || is_same_disk(cluster, member->id, member->disk);
    }
    return agrees;
}

/* A follower's list may be out of date, so it only fills gaps. */
static void learn_disks(struct client_cluster *cluster, const struct dgraft_frame_header *sender,
                        const struct client_report *report)
{
    for (const struct report_member *member = report->members; member < report->members + report->member_count;
         member++) {
        if (member->disk != 0 && (report->leader == sender->from || cluster->disks[member->id - 1] == 0)) {
            cluster->disks[member->id - 1] = member->disk;
        }
    }
    cluster->disks[sender->from - 1] = sender->store;
}

bool dgraft_client_cluster_take_report(struct client_cluster *cluster, const struct dgraft_frame_header *sender,
                                       const struct client_report *report)
{
    if (cluster->number == 0 || sender->cluster != cluster->number) {
        return cluster->number == 0;
    }

    const bool agrees = dgraft_client_cluster_is_named(cluster, sender, report);

    /* Without fingerprints, a status that names nothing known may be of members that joined during a pause. */
    const bool could_agree =
        dgraft_client_cluster_has_disks(cluster) && (cluster->fingerprint != 0 || report->fingerprint != 0);
    bool differs = could_agree || is_other_disk(cluster, sender->from, sender->store);
    for (const struct report_member *member = report->members; member < report->members + report->member_count;
         member++) {
        differs = differs || is_other_disk(cluster, member->id, member->disk);
    }

    if (agrees || (!differs && report->leader != 0)) {
        learn_disks(cluster, sender, report);
    }
    if (agrees && report->fingerprint != 0) {
        cluster->fingerprint = report->fingerprint;
    }
    return agrees || !differs;
}
