/* The addresses at which members answer, if these differ from the list of members. */
#ifndef DGRAFT_DRIVER_WAYS_H
#define DGRAFT_DRIVER_WAYS_H

#include <dgraft/frame.h>
#include <dgraft/transport.h>

struct dgraft_driver;

#define WAY_SOURCES_MAX 4u

/* An address from which a member sends, other than the listed one. */
struct way_source {
    struct dgraft_address address;
    dgraft_time_ns heard_at_ns;
    bool identified; /* an ABOUT came from it, with `instance` */
    uint32_t instance;
    uint64_t answers; /* the member's `answers` when this source was first heard, last asked or identified */
};

/* The addresses of a member. */
struct way {
    struct dgraft_address listed;  /* as in the list of members */
    struct dgraft_address source;  /* another one, from which it sent while the listed one was silent */
    dgraft_time_ns listed_at_ns;   /* when it was last known to be at the listed address */
    dgraft_time_ns heard_at_ns;    /* time of the last message from any address that counted */
    dgraft_time_ns tried_since_ns; /* since when the listed address is asked, because the member is heard elsewhere */
    bool aside;                    /* the transport sends to `source` */
    bool copy_told;                /* that another node runs with a copy of the disk */

    struct way_source sources[WAY_SOURCES_MAX];
    uint32_t instance;             /* of the process at the listed address */
    uint64_t answers;              /* how many ABOUTs came from that address or answered a question to it */
    dgraft_time_ns answered_at_ns; /* time of the last one */
    dgraft_time_ns asked_listed_at_ns;
    dgraft_time_ns asked_elsewhere_at_ns;
};

struct driver_ways {
    struct way of[DGRAFT_NODE_ID_MAX + 1];
    dgraft_node_set strays; /* members with a `source` */
    dgraft_time_ns look_at_ns;
    dgraft_time_ns trip_at_ns; /* when to check next how long answers take */
    uint32_t far_looks;        /* consecutive checks at which they took too long */
    dgraft_term trip_term;     /* at the last of these checks */
};

/* The transport got a member's address from the list of members. */
void dgraft_driver_list_way(struct dgraft_driver *driver, dgraft_node_id id);

/* The same, if the same disk is moving to that address, or has moved there. */
void dgraft_driver_move_way(struct dgraft_driver *driver, dgraft_node_id id);

/* A message from a member of this cluster arrived from this address. Returns whether it counts: not while the listed
 * address may have another process than this source. */
bool dgraft_driver_hear_way(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source);

/* Notes which process an ABOUT from a member of this cluster came from. */
void dgraft_driver_hear_about(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *address,
                              const struct dgraft_about *about);

/* Notes a request for an ABOUT that may not go to the listed address: its answer says nothing about that address. */
void dgraft_driver_asked_elsewhere(struct dgraft_driver *driver, dgraft_node_id id);

/* Once a turn: tries the other address of silent members. */
void dgraft_driver_try_ways(struct dgraft_driver *driver);

#endif
