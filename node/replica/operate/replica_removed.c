/* Finds out that this member was removed (replica_operate.h). Its own log says so if it was running at the time.
 * Otherwise no leader talks to it any more, so a member that hears none asks the others. */
#include "driver_private.h"
#include "replica_operate.h"

#define QUERY_EVERY_NS (1000 * REPLICA_MS)

/* A disk that the members have not accepted yet must not take the one that it replaces for its successor. */
static void query_members(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    uint8_t disk_id[8];
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    dgraft_put_u64(disk_id, status.identity.store);
    const bool is_named = dgraft_membership_store(&status.core.membership, replica->id) == status.identity.store;
    const struct dgraft_client_request request = {.kind = REPLICA_REMOVED,
                                                  .client = replica->id,
                                                  .sequence = 1,
                                                  .payload = disk_id,
                                                  .payload_bytes = is_named ? sizeof disk_id : 0};
    /* A new member has no list until its first snapshot has arrived, but it can reach the leader that sent it. */
    const struct dgraft_members *members = status.members.count > 0 ? &status.members : replica->list;
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->items[i].id != replica->id) {
            dgraft_driver_ask(driver, members->items[i].id, &request);
        }
    }
}

void dgraft_removed_watch(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    struct replica_operating *operating = replica->operating;
    const bool removed = dgraft_driver_standing(driver) == STANDING_REMOVED;
    if (removed != atomic_load_explicit(&replica->removed, memory_order_relaxed)) {
        atomic_store(&replica->removed, removed);
        if (removed) {
            dgraft_driver_log(driver, DGRAFT_LOG_WARNING, REPLICA_REMOVED_TEXT, replica->id);
        }
    }
    if (removed || dgraft_driver_hears_leader(driver)) {
        operating->query_at_ns = 0;
        return;
    }
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    if (now_ns >= operating->query_at_ns) {
        operating->query_at_ns = now_ns + QUERY_EVERY_NS;
        query_members(replica, driver);
    }
}

void dgraft_removed_serve(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const uint64_t id = request->request.client;
    const uint64_t disk_id =
        request->request.payload_bytes == sizeof disk_id ? dgraft_get_u64(request->request.payload) : 0;
    struct reply reply = reply_to(driver, request);
    reply.answer.index = id <= DGRAFT_NODE_ID_MAX ? dgraft_driver_removal_of(driver, (dgraft_node_id)id, disk_id) : 0;
    reply_text(reply, DGRAFT_CLIENT_OK, "");
}
