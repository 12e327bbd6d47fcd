/* The payloads of CHANGE, TRANSFER, UPGRADE and SNAPSHOT (dgraft/admin.h). An encoder writes ADMIN_PAYLOAD_BYTES_MAX at
 * most, and returns the size. A decoder returns `out`, or NULL if the payload is malformed. */
#ifndef DGRAFT_NODE_ADMIN_PAYLOAD_H
#define DGRAFT_NODE_ADMIN_PAYLOAD_H

#include <dgraft/admin.h>

#define ADMIN_PAYLOAD_BYTES_MAX                                                                                        \
    (DGRAFT_ADMIN_CHANGE_HEAD_BYTES + DGRAFT_ADDRESS_TEXT_BYTES + DGRAFT_ADMIN_CHANGE_TAIL_BYTES)

struct change_payload {
    enum dgraft_change_kind kind;
    dgraft_node_id member;
    uint64_t disk_id;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    dgraft_index membership; /* never 0 */
    uint32_t membership_checksum;
    bool force;
};

struct transfer_payload {
    dgraft_node_id target;
    uint32_t transfers;
    dgraft_term term;
};

struct upgrade_payload {
    uint32_t version;
    uint64_t cluster;
};

uint32_t dgraft_change_payload_encode(const struct change_payload *change, uint8_t *out);
struct change_payload *dgraft_change_payload_decode(const uint8_t *bytes, size_t size, struct change_payload *out);

uint32_t dgraft_transfer_payload_encode(const struct transfer_payload *transfer, uint8_t *out);
struct transfer_payload *dgraft_transfer_payload_decode(const uint8_t *bytes, size_t size,
                                                        struct transfer_payload *out);

uint32_t dgraft_upgrade_payload_encode(const struct upgrade_payload *upgrade, uint8_t *out);
struct upgrade_payload *dgraft_upgrade_payload_decode(const uint8_t *bytes, size_t size, struct upgrade_payload *out);

/* Writes the text of an upgrade's refusal, for the leader and for raftctl. `understands` is 0 for a member that is
 * down. Returns false, and writes nothing, if the member has the version. */
bool dgraft_upgrade_obstacle(dgraft_node_id id, uint32_t understands, uint32_t version, char text[DGRAFT_WHY_BYTES]);

uint32_t dgraft_snapshot_payload_encode(uint64_t disk_id, dgraft_index index, uint8_t *out);

/* Returns whether a REFUSED holds for every copy of its request, at any leader: a zero byte follows its text. */
static inline bool admin_refusal_is_lasting(const struct dgraft_client_answer *answer)
{
    return answer->payload_bytes > 0 && answer->payload[answer->payload_bytes - 1] == 0;
}

#endif
