/* The payload of an entry of kind MEMBERSHIP: who the members are, where they listen, which disk ids they have.
 *
 *   offset  width  field                                 (little-endian)
 *        0      1  version: 1; 2 when an address has more than 63 characters
 *        1      1  count of members, 1 to DGRAFT_MEMBERS_MAX
 *        2      6  0
 *   then for each member, in ascending order of id, 88 bytes; in version 2 288:
 *        0      4  node id
 *        4      1  roles: 1 voter, 2 voter of the outgoing set, 4 learner, 8 learner that becomes a voter by itself;
 *                  2 may stand beside 1 and beside 4, 8 beside 4 only
 *        5      3  0
 *        8      8  disk id: 0 until known
 *       16      8  0
 *       24     64  address as text, filled up with zeros; the last byte is zero. In version 2 264 bytes
 */
#ifndef DGRAFT_MEMBERSHIP_H
#define DGRAFT_MEMBERSHIP_H

#include <dgraft/core.h>
#include <dgraft/refusal.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_ADDRESS_TEXT_BYTES   264u /* space for a name of 255 characters and a port */
#define DGRAFT_ADDRESS_SHORT_BYTES  64u  /* the longest address that nodes of every version can read */
#define DGRAFT_MEMBERSHIP_BYTES_MAX (8u + DGRAFT_MEMBERS_MAX * (24u + DGRAFT_ADDRESS_TEXT_BYTES))

enum dgraft_member_role {
    DGRAFT_MEMBER_VOTER = 1,
    DGRAFT_MEMBER_OUTGOING = 2,
    DGRAFT_MEMBER_LEARNER = 4,
    DGRAFT_MEMBER_PROMOTE = 8
};

struct dgraft_member {
    dgraft_node_id id;
    uint32_t roles; /* bits of enum dgraft_member_role */
    uint64_t store;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
};

struct dgraft_members {
    uint32_t count;
    struct dgraft_member items[DGRAFT_MEMBERS_MAX]; /* ascending by id */
};

/* Writes a payload of up to DGRAFT_MEMBERSHIP_BYTES_MAX; returns its size. */
size_t dgraft_membership_encode(const struct dgraft_members *members, uint8_t *out);

/* Reads a payload. Checks that ids are valid, ascending and unique, that there is a voter, and that roles and addresses
 * are well-formed. */
enum dgraft_refusal dgraft_membership_decode(const uint8_t *bytes, size_t size, struct dgraft_members *out);

/* Returns the CRC32C of the payload for these members. Together with the index of its entry it identifies a membership
 * among all those of a cluster. 0 if there are no members. */
uint32_t dgraft_members_checksum(const struct dgraft_members *members);

/* Returns the roles that a membership gives a node; 0: it is not a member. */
uint32_t dgraft_membership_roles(const struct dgraft_membership *membership, dgraft_node_id id);

/* Converts the members to the form that the core uses. `index` is that of the MEMBERSHIP entry. */
void dgraft_membership_of(const struct dgraft_members *members, dgraft_index index, struct dgraft_membership *out);

/* Returns the member with this id, or NULL. */
const struct dgraft_member *dgraft_members_find(const struct dgraft_members *members, dgraft_node_id id);

/* Parses "1=HOST:PORT,2=HOST:PORT" in any order, separated by commas, spaces or lines. Members are voters; "3=HOST:PORT/learner" is a learner. For the bus
 * transport an address may also be "ipc:///PATH". Returns OK; or CONFIG, and in `why` one sentence that names the
 * invalid part. */
DGRAFT_MUST_USE enum dgraft_status dgraft_members_parse(const char *text, struct dgraft_members *out, char *why,
                                                        size_t why_bytes);

/* The same for a list that may repeat addresses from a log: accepts those that dgraft_address_check refuses. */
DGRAFT_MUST_USE enum dgraft_status dgraft_members_parse_stored(const char *text, struct dgraft_members *out, char *why,
                                                               size_t why_bytes);

/* The members that should lead, the best first. */
struct dgraft_leaders {
    uint32_t count; /* 0: any voter */
    dgraft_node_id ids[DGRAFT_MEMBERS_MAX];
};

/* Parses ids that are separated by commas or spaces: "1,2". NULL and "" are the empty list. Returns OK; or CONFIG, an
 * empty list, and in `why` one sentence. */
DGRAFT_MUST_USE enum dgraft_status dgraft_leaders_parse(const char *text, struct dgraft_leaders *out, char *why,
                                                        size_t why_bytes);

/* Returns how many members of the list are better than this one: `count` if it is not in the list. */
uint32_t dgraft_leaders_rank(const struct dgraft_leaders *leaders, dgraft_node_id id);

/* Returns the cluster's number: the XXH3-64 of its name and initial members, never 0. Initial members that were
 * formatted with different lists of members belong to different clusters. They refuse each other's frames, which
 * prevents them from sharing a log while their first entries differ. */
uint64_t dgraft_cluster_id(const char *name, const struct dgraft_members *founders);

#ifdef __cplusplus
}
#endif
#endif
