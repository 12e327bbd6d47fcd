/* A membership's payload, and the same bytes as the list that people write. Mutations hardly ever make 16 valid
 * members, so a short input is also read as one member per byte, from which both forms are built. */
#include <dgraft/membership.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LISTED_MAX = DGRAFT_MEMBERS_MAX + 4 };                /* the longest input that is read as one member per byte */
enum { ID_BITS = 0x3f, LEARNER_BIT = 0x40 };                 /* of such a byte */
enum { HEAD_BYTES = 8, MEMBER_BYTES = 88, AT_ADDRESS = 24 }; /* of a payload of version 1, as in membership.h */

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

/* What was accepted is written and read again alike. */
static void there_and_back(const struct dgraft_members *members, const uint8_t *bytes, size_t size)
{
    uint8_t payload[DGRAFT_MEMBERSHIP_BYTES_MAX];
    struct dgraft_members again;
    struct dgraft_membership sets;
    const size_t payload_bytes = dgraft_membership_encode(members, payload);
    require(bytes == NULL || (payload_bytes == size && memcmp(payload, bytes, size) == 0));
    require(dgraft_membership_decode(payload, payload_bytes, &again) == DGRAFT_ACCEPT);
    require(memcmp(members, &again, sizeof again) == 0);
    dgraft_membership_of(members, 1, &sets);
    require(sets.voters != 0 && (sets.learners & sets.voters) == 0 && (sets.promote & ~sets.learners) == 0);
    require(dgraft_cluster_id("fuzz", members) != 0);
}

/* Writes these members in both forms, without the library's encoder, which takes no more than the limit. Both forms
 * must be accepted up to the limit, and refused beyond it. */
static void check_members_limit(dgraft_node_set all, dgraft_node_set learners)
{
    const uint32_t count = dgraft_node_set_count(all);
    uint8_t payload[HEAD_BYTES + LISTED_MAX * MEMBER_BYTES] = {1, (uint8_t)count};
    char text[LISTED_MAX * sizeof "64=n64:1/learner,"];
    size_t payload_bytes = HEAD_BYTES;
    size_t text_bytes = 0;
    for (dgraft_node_set left = all; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        const bool is_learner = dgraft_node_set_has(learners, id);
        uint8_t *member = payload + payload_bytes;
        char *address = (char *)member + AT_ADDRESS;
        member[0] = (uint8_t)id;
        member[4] = is_learner ? DGRAFT_MEMBER_LEARNER : DGRAFT_MEMBER_VOTER;
        (void)snprintf(address, MEMBER_BYTES - AT_ADDRESS, "n%u:1", (unsigned)id);
        payload_bytes += MEMBER_BYTES;
        text_bytes += (size_t)snprintf(text + text_bytes, sizeof text - text_bytes, "%u=%s%s,", (unsigned)id, address,
                                       is_learner ? "/learner" : "");
    }
    struct dgraft_members decoded;
    struct dgraft_members parsed;
    const enum dgraft_refusal refusal = dgraft_membership_decode(payload, payload_bytes, &decoded);
    const enum dgraft_status status = dgraft_members_parse(text, &parsed, NULL, 0);
    if (count > DGRAFT_MEMBERS_MAX) {
        require(refusal == DGRAFT_REFUSAL_COUNT && status == DGRAFT_STATUS_CONFIG);
        return;
    }
    require(refusal == DGRAFT_ACCEPT && status == DGRAFT_OK);
    there_and_back(&decoded, payload, payload_bytes);
    there_and_back(&parsed, payload, payload_bytes);
}

static void read_member_per_byte(const uint8_t *data, size_t size)
{
    dgraft_node_set all = 0;
    dgraft_node_set learners = 0;
    for (size_t i = 0; i < size; i++) {
        const dgraft_node_set member = dgraft_node_set_of(1u + (data[i] & ID_BITS));
        all |= member;
        if ((data[i] & LEARNER_BIT) != 0) {
            learners |= member;
        }
    }
    if (all != learners) { /* there is a voter */
        check_members_limit(all, learners);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dgraft_members members;
    char why[160];
    if (dgraft_membership_decode(data, size, &members) == DGRAFT_ACCEPT) {
        there_and_back(&members, data, size);
    }
    char *text = malloc(size + 1);
    require(text != NULL);
    memcpy(text, data, size);
    text[size] = '\0';
    if (dgraft_members_parse(text, &members, why, sizeof why) == DGRAFT_OK) {
        there_and_back(&members, NULL, 0);
    } else {
        require(strlen(why) < sizeof why);
    }
    free(text);
    if (size <= LISTED_MAX) {
        read_member_per_byte(data, size);
    }
    return 0;
}
