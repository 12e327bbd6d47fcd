/* What a member asks the others at its first start, or when it joins, and what follows from their answers. This part
 * has no socket and no clock.
 *
 * A member without a directory asks WHO. There are four outcomes:
 *
 *   - Another member belongs to a cluster that expects this one, and has not heard it yet. Then this is an initial
 *     member, like the others. If the list has been corrected since, it must get the initial list of members, which is
 *     in all their logs.
 *   - Another member belongs to a cluster that does not know this one. It joins. If the lists differ only in
 *     this member, NEWCOMER finds that out; this member then runs, so that raftctl finds it, and waits to be added.
 *   - Another member belongs to a cluster that knows a disk of this one. That disk is lost, or the directory is the
 *     wrong one.
 *   - All others are as new as this one. Together they form a new cluster.
 *
 * A majority would be enough to form one. But suppose that the only member with data is down while its list grows from
 * one to three. The two new ones would be a majority, and would begin with an empty state.
 *
 * A cluster with a corrected list gets another initial member only if all other members answer, and none has voted or
 * has entries. Otherwise this member may have had a disk that did so, and was lost: it joins, and does not vote until a
 * leader accepts its disk.
 *
 * A member that knows that it has run is never an initial member again, because its cluster would begin empty. It joins
 * instead, or gives up if no other member has a directory. It objects to WHO, so that others do not count it as new.
 *
 * All requests to one member have the same sequence, which is drawn for the discovery. So an answer counts however late
 * it is, and an answer to an earlier start does not. */
#ifndef BOOTSTRAP_DISCOVERY_H
#define BOOTSTRAP_DISCOVERY_H

#include "bootstrap.h"
#include "bootstrap_names.h"

#include <dgraft/frame.h>

enum { DISCOVERY_FRAME_BYTES = DGRAFT_FRAME_HEAD_MAX + REPLICA_KNOWN_BYTES, DISCOVERY_REASON_BYTES = 300 };

/* Why a member has not given the answer that is needed. A greater value tells the user more. */
enum wait_reason {
    REASON_NONE = 0,        /* it has not been heard, or it has answered */
    REASON_KEY = 1,         /* `reason_text` says how the keys differ */
    REASON_ADDRESS = 2,     /* another member answers at its address */
    REASON_NOT_LEADING = 3, /* it could not change the membership */
    REASON_OBJECTION = 4,
    REASON_REMOVED = 5 /* `reason_text` says that this member was removed */
};

/* Another member. */
struct discovery_peer {
    const struct dgraft_member *member;
    char address[DGRAFT_ADDRESS_TEXT_BYTES]; /* normalized */
    struct bootstrap_name name;
    bool is_new;             /* it has no directory yet, or one without entries */
    uint64_t cluster;        /* 0: it has not reported one */
    bool wants_initial_list; /* INITIAL_MEMBERS should be sent; the sender clears this */
    enum wait_reason reason;
    char reason_text[DISCOVERY_REASON_BYTES]; /* printable ASCII */
};

enum discovery_outcome {
    DISCOVERY_OPEN = 0,
    DISCOVERY_FORM = 1,     /* this is an initial member: of `initial` or, if that is empty, of the program's list */
    DISCOVERY_JOIN = 2,     /* it must join `cluster` */
    DISCOVERY_REPLACE = 3,  /* it had another disk in `cluster` */
    DISCOVERY_ACCEPTED = 4, /* the only outcome of JOIN and LEARN */
    DISCOVERY_ALL_LOST = 5  /* it has run, and no member has a directory */
};

struct discovery {
    enum request_kind kind; /* WHO, JOIN or LEARN */
    dgraft_node_id self;
    uint32_t version; /* that the program understands; the caller may set it. 0: 1 */
    bool has_run;     /* the caller may set it */
    bool is_on_bus;   /* likewise. All members then hear each request */
    uint64_t sequence;
    uint32_t list_checksum;
    uint32_t others_checksum; /* of the list without this member */
    uint64_t list_cluster;    /* the cluster that the program's list forms */
    uint32_t count;
    struct discovery_peer peers[DGRAFT_MEMBERS_MAX];
    char stray[DISCOVERY_REASON_BYTES]; /* about a datagram with another key from an address that is not in the list */

    bool loopback_only; /* there is no key, so members elsewhere are not asked */

    enum discovery_outcome outcome; /* never changes once it is not OPEN */
    uint64_t cluster;
    dgraft_index accepted_by; /* a commit index at which this one is a member; 0: the answer names none */
    char initial[REPLICA_LIST_BYTES];
};

/* `list` has at least two members, and is retained. `sequence` must be random. A learner sends LEARN instead of
 * JOIN. */
void dgraft_discovery_init(struct discovery *discovery, enum request_kind kind, const struct dgraft_members *list,
                           dgraft_node_id self, uint64_t sequence);

/* Writes a request to a member, and returns its size. */
size_t dgraft_discovery_request(const struct discovery *discovery, const struct discovery_peer *peer,
                                enum request_kind kind, uint8_t out[DISCOVERY_FRAME_BYTES]);

/* Takes a datagram, which may be a refused one, or a reassembled message. Returns the size of the reply to its source
 * that it has written, or 0 if no request is due. */
size_t dgraft_discovery_take(struct discovery *discovery, const struct dgraft_datagram *message,
                             uint8_t reply[DISCOVERY_FRAME_BYTES]);

/* Says why a discovery is still OPEN, and what to do. */
void dgraft_discovery_explain(const struct discovery *discovery, struct dgraft_why *why);

#endif
