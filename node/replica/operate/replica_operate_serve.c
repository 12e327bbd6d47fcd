/* The leader's side of an operation (replica_operate.h). It uses the handlers of node/admin, whether or not these also
 * answer raftctl. */
#include "replica_operate.h"

#include <dgraft/record.h>

bool dgraft_operate_set_keys(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why)
{
    for (size_t i = 0; i < 2; i++) {
        const struct dgraft_key *key = keys[i].kind == DGRAFT_KEY_CLUSTER ? &keys[i] : &keys[0];
        /* Opening the node explains a key of the wrong kind. */
        if (dgraft_sealer_init(&replica->operating->mac_sealers[i], key, DGRAFT_SEAL_PEERS, 0) ==
            DGRAFT_STATUS_UNSUPPORTED) {
            (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                 "the system provides no random numbers: allow getrandom");
            return false;
        }
    }
    return true;
}

uint64_t dgraft_operate_mac(const struct dgraft_replica *replica, size_t key, const uint8_t *payload, size_t size)
{
    return replica->sealed ? dgraft_sealer_mark(&replica->operating->mac_sealers[key], payload + 8, size - 8) : 0;
}

/* Two fields of the carried request are filled in here, because only the leader knows them: its count of transfers, and
 * the checksum of the members, whose addresses each member takes from its own list. */
static void serve_carried(struct admin_operations *admin, struct reply reply, const struct dgraft_members *members,
                          const uint8_t *bytes, size_t size)
{
    if (reply.answer.kind == DGRAFT_ADMIN_TRANSFER) {
        struct transfer_payload transfer;
        const struct transfer_payload *decoded = dgraft_transfer_payload_decode(bytes, size, &transfer);
        transfer.transfers = admin->transfers;
        dgraft_admin_transfer(admin, reply, decoded);
    } else if (reply.answer.kind == DGRAFT_ADMIN_CHANGE) {
        struct change_payload change;
        const struct change_payload *decoded = dgraft_change_payload_decode(bytes, size, &change);
        change.membership_checksum = dgraft_members_checksum(members);
        dgraft_admin_change(admin, reply, decoded);
    } else if (reply.answer.kind == DGRAFT_ADMIN_UPGRADE) {
        dgraft_admin_upgrade(admin, reply, dgraft_upgrade_payload_decode(bytes, size, &(struct upgrade_payload){0}));
    }
}

void dgraft_operate_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request)
{
    const uint8_t *payload = request->request.payload;
    const size_t size = request->request.payload_bytes;
    struct dgraft_driver_status status;

    dgraft_driver_status(driver, &status);
    if (size < OPERATE_HEAD_BYTES + DGRAFT_ADMIN_TRANSFER_BYTES || size > OPERATE_BYTES_MAX ||
        (dgraft_get_u64(payload) != dgraft_operate_mac(replica, 0, payload, size) &&
         dgraft_get_u64(payload) != dgraft_operate_mac(replica, 1, payload, size)) ||
        dgraft_get_u64(payload + 8) != status.identity.cluster || dgraft_get_u64(payload + 16) > UINT32_MAX) {
        return;
    }

    const dgraft_term term = request->request.client >> OPERATE_TERM_SHIFT;
    if (term != 0 && term != status.core.term) {
        return; /* the sender repeats it when it knows the leader of this term */
    }

    struct reply reply = reply_to(driver, request);
    reply.answer.kind = dgraft_get_u32(payload + 16);
    serve_carried(&replica->operating->admin, reply, &status.members, payload + OPERATE_HEAD_BYTES,
                  size - OPERATE_HEAD_BYTES);
}
