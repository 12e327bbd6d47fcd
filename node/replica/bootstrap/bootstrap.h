/* The first start of a member, and how it joins a cluster.
 *
 *   bootstrap.c            waits for a decision, and makes the directory
 *   bootstrap_discovery.c  the requests, and what follows from the answers: is this a new cluster, or one to join?
 *   bootstrap_sockets.c    sends the requests to all members at once, and repeats them
 *   bootstrap_names.c      looks up names without blocking
 *   bootstrap_serve.c      answers such members once this one runs */
#ifndef BOOTSTRAP_H
#define BOOTSTRAP_H

#include "node/protocol/request_kinds.h"

#include <dgraft/node.h>

struct dgraft_replica;

#define REPLICA_CLUSTER "replica" /* the name of every cluster; its number distinguishes it from others */

/* The address of an only member that was given none. No process listens there. If other members are added, they learn
 * the real address from its datagrams. */
#define REPLICA_NOWHERE "127.0.0.1:1"

/* Space for a list of members as text. */
#define REPLICA_LIST_BYTES (DGRAFT_MEMBERS_MAX * (sizeof "64=/learner," + DGRAFT_ADDRESS_TEXT_BYTES))

/* A WHO request contains the checksum of the sender's list. The answer has the cluster's number, and one of these
 * values. */
enum replica_known {
    REPLICA_NOT_MEMBER = 0,
    REPLICA_EXPECTED = 1,
    REPLICA_HAD_DISK = 2,
    REPLICA_UNSURE = 3 /* the member that answers has not been told who the members are */
};
/* The `index` of an objection. */
enum {
    REPLICA_OBJECTS_REMOVED = 1, /* to WHO or JOIN; its text says that the sender was removed */
    REPLICA_OBJECTS_LOST = 2,    /* to WHO; the member that answers has run, and has no directory */
    REPLICA_OBJECTS_CARRIER = 3  /* the request came by UDP, and the member that answers has a carrier */
};

enum { REPLICA_WHO_BYTES = 8, REPLICA_KNOWN_BYTES = 16 };

/* Checks the addresses for a first start, and that it is not cancelled. Returns false and a sentence if it fails. */
bool dgraft_replica_check_start(const struct dgraft_replica *replica, struct dgraft_why *why);

/* Does that, determines what a first start should do, and makes the directory. `keys` are the cluster's two keys, or NULL. Returns
 * false and a sentence if it fails. */
bool dgraft_replica_bootstrap(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why);

/* Asks the leader to add this member, whose node is open, and waits until the members have accepted it. */
bool dgraft_replica_join(struct dgraft_replica *replica, struct dgraft_why *why);

/* Each answers a request of one kind. They are called by the node's request handler. */
void dgraft_replica_answer_who(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                               const struct dgraft_request *request);
void dgraft_replica_answer_newcomer(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                                    const struct dgraft_request *request);
void dgraft_replica_answer_join(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                                const struct dgraft_request *request);
void dgraft_replica_answer_initial_members(struct dgraft_driver *driver, const struct dgraft_request *request);

#endif
