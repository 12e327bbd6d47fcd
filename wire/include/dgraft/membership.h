/* The payload of an entry of kind MEMBERSHIP: the members, with their roles, addresses and disk ids.
 *
 *   offset  width  field                                 (little-endian)
 *        0      1  version: 1; 2 when an address has more than 63 characters
 *        1      1  count of members, 1 to DGRAFT_MEMBERS_MAX
 *        2      6  0
 *   then for each member, in ascending order of id, 88 bytes (288 in version 2):
 *        0      4  node id
 *        4      1  roles: 1 voter, 2 voter of the outgoing set, 4 learner, 8 learner that becomes a voter by itself;
 *                  2 may be combined with 1 or with 4; 8 requires 4
 *        5      3  0
 *        8      8  disk id: 0 until known
 *       16      8  0
 *       24     64  address as text, padded with at least one zero; 264 bytes in version 2
 */
#ifndef DGRAFT_MEMBERSHIP_H
#define DGRAFT_MEMBERSHIP_H

#include <dgraft/core.h>
#include <dgraft/refusal.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Space for an address as text: a host name of 255 characters, a port and the terminating zero. */
#define DGRAFT_ADDRESS_TEXT_BYTES 264u
/* Space for the longest address in version 1 of a membership's payload: 63 characters and the terminating zero. */
#define DGRAFT_ADDRESS_SHORT_BYTES 64u
/* Size of the largest payload of a MEMBERSHIP entry. */
#define DGRAFT_MEMBERSHIP_BYTES_MAX (8u + DGRAFT_MEMBERS_MAX * (24u + DGRAFT_ADDRESS_TEXT_BYTES))

enum dgraft_member_role {
    DGRAFT_MEMBER_VOTER = 1,
    DGRAFT_MEMBER_OUTGOING = 2, /* a voter of the old set during a joint change */
    DGRAFT_MEMBER_LEARNER = 4,
    DGRAFT_MEMBER_PROMOTE = 8 /* a learner that becomes a voter once it has caught up */
};

struct dgraft_member {
    dgraft_node_id id;
    uint32_t roles; /* bits of enum dgraft_member_role */
    uint64_t store; /* the member's disk id; 0 until known */
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
};

struct dgraft_members {
    uint32_t count;
    struct dgraft_member items[DGRAFT_MEMBERS_MAX]; /* ascending by id */
};

/* Writes the payload of a MEMBERSHIP entry, and returns its size. `out` needs space for DGRAFT_MEMBERSHIP_BYTES_MAX
 * bytes. There must be at least one member. */
size_t dgraft_membership_encode(const struct dgraft_members *members, uint8_t *out);

/* Reads the payload of a MEMBERSHIP entry. Checks that ids are valid, ascending and unique, that there is a voter, and
 * that roles and addresses are well-formed. Returns DGRAFT_ACCEPT, or the reason for a refusal. */
enum dgraft_refusal dgraft_membership_decode(const uint8_t *bytes, size_t size, struct dgraft_members *out);

/* Returns the CRC32C of the MEMBERSHIP payload for these members; 0 if there are none. Together with the index of its
 * entry, the checksum identifies a membership among all those of a cluster. */
uint32_t dgraft_members_checksum(const struct dgraft_members *members);

/* Returns a node's roles in a membership, as bits of enum dgraft_member_role; 0 if it is not a member. */
uint32_t dgraft_membership_roles(const struct dgraft_membership *membership, dgraft_node_id id);

/* Converts the members to the form that the core uses. `index` is that of the MEMBERSHIP entry. */
void dgraft_membership_of(const struct dgraft_members *members, dgraft_index index, struct dgraft_membership *out);

/* Returns the member with this id, or NULL. */
const struct dgraft_member *dgraft_members_find(const struct dgraft_members *members, dgraft_node_id id);

/* Parses a list of members such as "1=HOST:PORT,2=HOST:PORT", in any order, separated by commas, spaces or line ends. A
 * member is a voter unless it is written as "3=HOST:PORT/learner"; at least one must be a voter. For the bus transport
 * an address may also be "ipc:///PATH". Returns OK; or CONFIG, and in `why` one sentence that names the invalid
 * part. */
DGRAFT_MUST_USE enum dgraft_status dgraft_members_parse(const char *text, struct dgraft_members *out, char *why,
                                                        size_t why_bytes);

/* Parses a list of members as dgraft_members_parse does, but also accepts the IPv4 notations that dgraft_address_check
 * refuses. Use it for a list that may repeat addresses from an existing log. */
DGRAFT_MUST_USE enum dgraft_status dgraft_members_parse_stored(const char *text, struct dgraft_members *out, char *why,
                                                               size_t why_bytes);

/* The members that should lead, in order of preference. */
struct dgraft_leaders {
    uint32_t count; /* number of `ids`; 0: any voter may lead */
    dgraft_node_id ids[DGRAFT_MEMBERS_MAX];
};

/* Parses a list of preferred leaders: node ids separated by commas or spaces, such as "1,2". NULL and "" are the empty
 * list. Returns OK; or CONFIG, with an empty list in *out and one sentence in `why`. */
DGRAFT_MUST_USE enum dgraft_status dgraft_leaders_parse(const char *text, struct dgraft_leaders *out, char *why,
                                                        size_t why_bytes);

/* Returns a node's position in the list of preferred leaders, from 0; leaders->count if it is not in the list. */
uint32_t dgraft_leaders_rank(const struct dgraft_leaders *leaders, dgraft_node_id id);

/* Returns the cluster's number: the XXH3-64 of its name and its initial members (`founders`) without their disk ids;
 * never 0. Initial members that were formatted with different lists of members belong to different clusters. They
 * refuse each other's frames, which prevents them from sharing a log while their first entries differ. */
uint64_t dgraft_cluster_id(const char *name, const struct dgraft_members *founders);

#ifdef __cplusplus
}
#endif
#endif
