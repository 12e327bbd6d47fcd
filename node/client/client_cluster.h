/* Tells a client's cluster from others.
 *
 * Every answer names a cluster's number, a node and that node's disk id. Two clusters have the same number if they were
 * formatted with the same name and members, so the client also remembers disk ids. A node with another disk than the
 * known one belongs to the cluster only after a status has connected it with a known disk, or has
 * shown the known fingerprint. Not every cluster shows one. */
#ifndef CLIENT_CLUSTER_H
#define CLIENT_CLUSTER_H

#include "client_report.h"

#include <dgraft/frame.h>

/* All zero: the client has met no cluster yet, and every answer counts. */
struct client_cluster {
    uint64_t number;
    uint64_t fingerprint;               /* 0: unknown */
    uint64_t disks[DGRAFT_NODE_ID_MAX]; /* by id - 1; 0: unknown */
};

/* Makes the sender's cluster the client's own, unless it has one. */
void dgraft_client_cluster_pin(struct client_cluster *cluster, const struct dgraft_frame_header *sender);

/* Returns whether an answer comes from the client's cluster. */
bool dgraft_client_cluster_has(const struct client_cluster *cluster, const struct dgraft_frame_header *sender);

/* Returns whether the sender's disk is a known one. */
bool dgraft_client_cluster_knows(const struct client_cluster *cluster, const struct dgraft_frame_header *sender);

/* Returns whether the sender has the cluster's number, but another disk than the one that is known for it. */
bool dgraft_client_cluster_has_new_disk(const struct client_cluster *cluster, const struct dgraft_frame_header *sender);

/* Returns whether any disk is known, with which a status could be compared. */
bool dgraft_client_cluster_has_disks(const struct client_cluster *cluster);

/* Returns whether a status has another fingerprint than the known one. */
bool dgraft_client_cluster_is_contradicted(const struct client_cluster *cluster, const struct client_report *report);

/* Returns whether a status names the known fingerprint or a known disk, its sender's included. */
bool dgraft_client_cluster_is_named(const struct client_cluster *cluster, const struct dgraft_frame_header *sender,
                                    const struct client_report *report);

/* As dgraft_client_cluster_has for an answer with a status, from which it also learns the disk ids. */
bool dgraft_client_cluster_take_report(struct client_cluster *cluster, const struct dgraft_frame_header *sender,
                                       const struct client_report *report);

#endif
