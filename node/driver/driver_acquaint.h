/* What a driver knows about the nodes that send it messages: whether they belong to its cluster, and which features
 * they understand. */
#ifndef DGRAFT_DRIVER_ACQUAINT_H
#define DGRAFT_DRIVER_ACQUAINT_H

#include <dgraft/frame.h>
#include <dgraft/transport.h>

struct dgraft_driver;

/* Another node, by id. */
struct acquaintance {
    uint64_t store;               /* the store that uses this id; the following fields are about it */
    struct dgraft_address source; /* of its newest datagram: the address in the members' list may be older */
    bool heard;
    bool admitted; /* it belongs to this cluster, which never changes */
    bool told;     /* its ABOUT was received */
    bool complained;
    uint32_t asked; /* requests since its last answer */
    struct dgraft_about about;
    dgraft_time_ns asked_at_ns;
    bool asked_once;        /* so that it is known which request is answered */
    dgraft_time_ns trip_ns; /* time from a request to its answer; 0: unknown */
    dgraft_time_ns told_at_ns;
    dgraft_time_ns heard_at_ns;   /* until it is admitted */
    dgraft_time_ns refused_at_ns; /* its newest message that was refused; 0: none */
};

struct driver_acquaint {
    struct acquaintance of[DGRAFT_NODE_ID_MAX + 1];
    uint64_t birth;               /* 0: unknown */
    dgraft_index kept_for;        /* the members' list for which the store keeps `birth`, or need not */
    uint64_t kept;                /* what the store keeps as `birth` */
    uint64_t origin;              /* fingerprint of the state that this founder was restored with; 0: none */
    bool joined;                  /* the disk was made to join, or to replace a lost one */
    bool settled;                 /* this node knows of committed entries after the founders' */
    dgraft_node_id remembered_by; /* a member that remembers another disk under this node's id; 0: none */
    dgraft_time_ns introduce_at_ns;
};

/* What to do with a message. */
enum admission {
    ADMISSION_GRANTED = 1,
    ADMISSION_WAITS = 2,  /* its sender has not said yet whether it belongs to this cluster: treat it as lost */
    ADMISSION_REFUSED = 3 /* its sender belongs to another cluster */
};

enum admission dgraft_driver_admit(struct dgraft_driver *driver, const struct dgraft_message *message,
                                   const struct dgraft_address *source);

/* Handles an ABOUT, and answers it. */
void dgraft_driver_take_about(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                              const struct dgraft_address *source);

/* Once a turn: requests an ABOUT from members that have not sent one, a few times, and tells those that are silent or
 * do not belong to this cluster to which one this node belongs. */
void dgraft_driver_introduce(struct dgraft_driver *driver);

/* Returns the members heard lately whose disks belong to another cluster. */
dgraft_node_set dgraft_driver_strangers(const struct dgraft_driver *driver);

/* Returns the features that every member is known to understand: bits of enum dgraft_understands. */
uint64_t dgraft_driver_understood(const struct dgraft_driver *driver);

/* Returns the first member that is not known to understand a feature; 0: all do. */
dgraft_node_id dgraft_driver_member_without(const struct dgraft_driver *driver, enum dgraft_understands what);

/* Finds the first member of a version that sends no ABOUT; *old 0: none is. Returns false if it is not known yet: the
 * members are being asked. Members that were never heard do not count. */
bool dgraft_driver_find_old(struct dgraft_driver *driver, dgraft_node_id *old);

enum about_kind { ABOUT_ANSWER = 1, ABOUT_QUESTION };

/* Sends this node's ABOUT to an address; NULL: where the transport sends all messages for that node. */
void dgraft_driver_send_about(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *address,
                              enum about_kind kind);

/* Returns the time within which enough members answered for a majority; 0: unknown. Asks them again, for the next call,
 * which should be a second later. */
dgraft_time_ns dgraft_driver_ask_trip(struct dgraft_driver *driver);

#endif
