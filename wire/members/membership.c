/* Encodes and decodes a membership's payload; membership.h describes the layout. */
#include <dgraft/membership.h>
#include <dgraft/record.h>

#include <assert.h>
#include <string.h>

#define SHORT       1u /* versions */
#define LONG        2u
#define HEAD_BYTES  8u
#define AT_ROLES    4u
#define AT_DISK_ID  8u
#define AT_RESERVED 16u
#define AT_ADDRESS  24u
#define ROLES_ALL                                                                                                      \
    ((uint32_t)DGRAFT_MEMBER_VOTER | DGRAFT_MEMBER_OUTGOING | DGRAFT_MEMBER_LEARNER | DGRAFT_MEMBER_PROMOTE)

static size_t address_bytes(uint32_t version)
{
    return version == SHORT ? DGRAFT_ADDRESS_SHORT_BYTES : DGRAFT_ADDRESS_TEXT_BYTES;
}

/* Returns the oldest version that has space for all addresses. */
static uint32_t version_of(const struct dgraft_members *members)
{
    uint32_t version = SHORT;
    for (uint32_t i = 0; i < members->count; i++) {
        const size_t length = strnlen(members->items[i].address, DGRAFT_ADDRESS_TEXT_BYTES);
        if (length >= DGRAFT_ADDRESS_SHORT_BYTES) {
            version = LONG;
        }
    }
    return version;
}

size_t dgraft_membership_encode(const struct dgraft_members *members, uint8_t *out)
{
    assert(members->count >= 1 && members->count <= DGRAFT_MEMBERS_MAX);
    const uint32_t version = version_of(members);
    const size_t member_bytes = AT_ADDRESS + address_bytes(version);
    const size_t whole = HEAD_BYTES + members->count * member_bytes;

    memset(out, 0, whole);
    out[0] = (uint8_t)version;
    out[1] = (uint8_t)members->count;
    uint8_t *at = out + HEAD_BYTES;
    for (uint32_t i = 0; i < members->count; i++, at += member_bytes) {
        const struct dgraft_member *member = &members->items[i];
        const size_t length = strnlen(member->address, DGRAFT_ADDRESS_TEXT_BYTES - 1);
        dgraft_put_u32(at, member->id);
        at[AT_ROLES] = (uint8_t)member->roles;
        dgraft_put_u64(at + AT_DISK_ID, member->store);
        memcpy(at + AT_ADDRESS, member->address, length);
    }
    return whole;
}

uint32_t dgraft_members_checksum(const struct dgraft_members *members)
{
    uint8_t payload[DGRAFT_MEMBERSHIP_BYTES_MAX];
    return members->count == 0 ? 0 : dgraft_crc32c(0, payload, dgraft_membership_encode(members, payload));
}

static bool all_zero(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] != 0) {
            return false;
        }
    }
    return true;
}

/* Learners are not voters, but may be in the outgoing set. Only learners can be promoted. */
static bool roles_valid(uint32_t roles)
{
    const uint32_t voter = roles & DGRAFT_MEMBER_VOTER;
    const uint32_t learner = roles & DGRAFT_MEMBER_LEARNER;
    if (roles == 0 || (roles & ~ROLES_ALL) != 0 || (voter != 0 && learner != 0)) {
        return false;
    }
    return learner != 0 || (roles & DGRAFT_MEMBER_PROMOTE) == 0;
}

/* Checks that an address is printable, has no spaces, and is filled up with zeros, at least one. */
static enum dgraft_refusal check_address(const uint8_t *text, size_t space)
{
    size_t length = 0;
    while (length < space && text[length] != 0) {
        if (text[length] <= ' ' || text[length] > '~') {
            return DGRAFT_REFUSAL_FIELD;
        }
        length++;
    }
    if (length == 0 || length == space) {
        return DGRAFT_REFUSAL_FIELD;
    }
    return all_zero(text + length, space - length) ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_PADDING;
}

static enum dgraft_refusal get_member(const uint8_t *at, size_t space, dgraft_node_id before, struct dgraft_member *out)
{
    *out = (struct dgraft_member){
        .id = dgraft_get_u32(at), .roles = at[AT_ROLES], .store = dgraft_get_u64(at + AT_DISK_ID)};
    if (!dgraft_node_id_valid(out->id) || !roles_valid(out->roles)) {
        return DGRAFT_REFUSAL_FIELD;
    }
    if (out->id <= before) {
        return DGRAFT_REFUSAL_ORDER;
    }
    if (!all_zero(at + AT_ROLES + 1, AT_DISK_ID - AT_ROLES - 1) ||
        !all_zero(at + AT_RESERVED, AT_ADDRESS - AT_RESERVED)) {
        return DGRAFT_REFUSAL_PADDING;
    }

    memcpy(out->address, at + AT_ADDRESS, space);
    return check_address(at + AT_ADDRESS, space);
}

enum dgraft_refusal dgraft_membership_decode(const uint8_t *bytes, size_t size, struct dgraft_members *out)
{
    if (size < HEAD_BYTES) {
        return DGRAFT_REFUSAL_SHORT;
    }

    const uint32_t version = bytes[0];
    if (version < SHORT || version > LONG) {
        return version > LONG ? DGRAFT_REFUSAL_VERSION : DGRAFT_REFUSAL_FIELD;
    }

    const uint32_t count = bytes[1];
    if (count == 0 || count > DGRAFT_MEMBERS_MAX) {
        return DGRAFT_REFUSAL_COUNT;
    }

    const size_t space = address_bytes(version);
    const size_t whole = HEAD_BYTES + count * (AT_ADDRESS + space);
    if (size != whole) {
        return size < whole ? DGRAFT_REFUSAL_SHORT : DGRAFT_REFUSAL_LENGTH;
    }
    if (!all_zero(bytes + 2, HEAD_BYTES - 2)) {
        return DGRAFT_REFUSAL_PADDING;
    }

    memset(out, 0, sizeof *out);
    out->count = count;
    dgraft_node_id before = 0;
    bool voter = false;
    for (uint32_t i = 0; i < count; i++) {
        struct dgraft_member *member = &out->items[i];
        const enum dgraft_refusal refusal =
            get_member(bytes + HEAD_BYTES + i * (AT_ADDRESS + space), space, before, member);
        if (refusal != DGRAFT_ACCEPT) {
            return refusal;
        }
        before = member->id;
        voter = voter || (member->roles & DGRAFT_MEMBER_VOTER) != 0;
    }
    return voter && version == version_of(out) ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_FIELD;
}

void dgraft_membership_of(const struct dgraft_members *members, dgraft_index index, struct dgraft_membership *out)
{
    *out = (struct dgraft_membership){.index = index};
    for (uint32_t i = 0; i < members->count; i++) {
        const struct dgraft_member *member = &members->items[i];
        const dgraft_node_set set = dgraft_node_set_of(member->id);
        out->voters |= (member->roles & DGRAFT_MEMBER_VOTER) != 0 ? set : 0;
        out->outgoing |= (member->roles & DGRAFT_MEMBER_OUTGOING) != 0 ? set : 0;
        out->learners |= (member->roles & DGRAFT_MEMBER_LEARNER) != 0 ? set : 0;
        out->promote |= (member->roles & DGRAFT_MEMBER_PROMOTE) != 0 ? set : 0;
        out->stores[i] = member->store; /* both are in the order of ids */
    }
}

uint32_t dgraft_membership_roles(const struct dgraft_membership *membership, dgraft_node_id id)
{
    uint32_t roles = dgraft_node_set_has(membership->voters, id) ? DGRAFT_MEMBER_VOTER : 0u;
    roles |= dgraft_node_set_has(membership->outgoing, id) ? DGRAFT_MEMBER_OUTGOING : 0u;
    roles |= dgraft_node_set_has(membership->learners, id) ? DGRAFT_MEMBER_LEARNER : 0u;
    roles |= dgraft_node_set_has(membership->promote, id) ? DGRAFT_MEMBER_PROMOTE : 0u;
    return roles;
}

const struct dgraft_member *dgraft_members_find(const struct dgraft_members *members, dgraft_node_id id)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->items[i].id == id) {
            return &members->items[i];
        }
    }
    return NULL;
}
