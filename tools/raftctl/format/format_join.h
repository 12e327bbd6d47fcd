/* Makes the directory of a node for a cluster that exists: raftctl format --join and --replace. */
#ifndef RAFTCTL_FORMAT_JOIN_H
#define RAFTCTL_FORMAT_JOIN_H

#include <dgraft/membership.h>
#include <dgraft/node.h>

struct format_join {
    const char *directory;
    const char *servers; /* of the cluster */
    const char *key_file;
    uint64_t node;
    bool replace; /* the node is a member whose disk is lost */
    /* Results: */
    bool raftd;                              /* the servers are raftd */
    bool listens_by_tcp;                     /* they have udp+tcp:// in `listen` */
    bool taken;                              /* the cluster already has a member with this id */
    char address[DGRAFT_ADDRESS_TEXT_BYTES]; /* of the member that is replaced */
};

/* Asks the cluster to join for its name and number, and makes the directory. */
enum dgraft_status format_join(struct format_join *join, struct dgraft_why *why);

#endif
