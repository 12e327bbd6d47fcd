/* The leader's side of an operation (replica_operate.h). It uses the handlers of node/admin, whether or not these also
 * answer raftctl. */
#include "replica_operate.h"

#include <dgraft/record.h>

#include <string.h>

bool dgraft_operate_set_keys(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why)
{
    for (size_t i = 0; i < 2; i++) {
        const struct dgraft_key *key = keys[i].kind == DGRAFT_KEY_CLUSTER ? &keys[i] : &keys[0];
        /* Opening the node explains a key of the wrong kind. */
        if (dgraft_sealer_init(&replica->operating->markers[i], key, DGRAFT_SEAL_PEERS, 0) ==
            DGRAFT_STATUS_UNSUPPORTED) {
            (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                 "the system provides no random numbers: allow getrandom");
            return false;
        }
    }
    return true;
}

uint64_t dgraft_operate_mark(const struct dgraft_replica *replica, size_t key, const uint8_t *payload, size_t size)
{
    return replica->sealed ? dgraft_sealer_mark(&replica->operating->markers[key], payload + 8, size - 8) : 0;
}

/* Two fields of the carried request are filled in here, because only the leader knows them: its count of transfers, and
 * the checksum of the members, whose addresses each member takes from its own list. */
void dgraft_operate_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request)
{
    const uint8_t *payload = request->request.payload;
    const size_t size = request->request.payload_bytes;
    struct dgraft_driver_status status;
    uint8_t bytes[OPERATE_BYTES_MAX];
    dgraft_driver_status(driver, &status);
    if (size < OPERATE_HEAD_BYTES + DGRAFT_ADMIN_TRANSFER_BYTES || size > OPERATE_BYTES_MAX ||
        (dgraft_get_u64(payload) != dgraft_operate_mark(replica, 0, payload, size) &&
         dgraft_get_u64(payload) != dgraft_operate_mark(replica, 1, payload, size)) ||
        dgraft_get_u64(payload + 8) != status.identity.cluster) {
        return;
    }
    const dgraft_term term = request->request.client >> OPERATE_TERM_SHIFT;
    if (term != 0 && term != status.core.term) {
        return; /* the sender repeats it when it knows the leader of this term */
    }
    struct replica_operating *operating = replica->operating;
    struct dgraft_request carried = *request;
    carried.request.payload = bytes;
    carried.request.payload_bytes = (uint32_t)(size - OPERATE_HEAD_BYTES);
    memcpy(bytes, payload + OPERATE_HEAD_BYTES, carried.request.payload_bytes);
    if (dgraft_get_u64(payload + 16) == DGRAFT_ADMIN_TRANSFER) {
        carried.request.kind = DGRAFT_ADMIN_TRANSFER;
        dgraft_put_u32(bytes + 4, operating->transfer.transfers);
        dgraft_admin_transfer(&operating->transfer, &operating->verdicts, driver, &carried);
    } else if (dgraft_get_u64(payload + 16) == DGRAFT_ADMIN_CHANGE) {
        carried.request.kind = DGRAFT_ADMIN_CHANGE;
        dgraft_put_u32(bytes + carried.request.payload_bytes - DGRAFT_ADMIN_CHANGE_TAIL_BYTES + 4,
                       dgraft_members_checksum(&status.members));
        dgraft_admin_change(&operating->change, &operating->verdicts, driver, &carried);
    } else if (dgraft_get_u64(payload + 16) == DGRAFT_ADMIN_UPGRADE) {
        carried.request.kind = DGRAFT_ADMIN_UPGRADE;
        dgraft_admin_upgrade(&operating->upgrade, &operating->verdicts, driver, &carried);
    }
}
