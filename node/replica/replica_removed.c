/* Finds out that this member was removed (replica_operate.h). Its own log says so if it was running at the time.
 * Otherwise no leader talks to it any more, so a member that hears none asks the others. */
#include "driver_private.h"
#include "replica_state.h"

#define ASK_EVERY_NS (1000 * REPLICA_MS)

static void ask_members(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    const struct dgraft_client_request request = {.kind = REPLICA_REMOVED, .client = replica->id, .sequence = 1};
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    for (uint32_t i = 0; i < status.members.count; i++) {
        if (status.members.items[i].id != replica->id) {
            dgraft_driver_ask(driver, status.members.items[i].id, &request);
        }
    }
}

void dgraft_removed_watch(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    struct replica_operating *operating = &replica->operating;
    const bool removed = dgraft_driver_standing(driver) == STANDING_REMOVED;
    if (removed != atomic_load_explicit(&operating->removed, memory_order_relaxed)) {
        atomic_store(&operating->removed, removed);
        if (removed) {
            dgraft_driver_log(driver, DGRAFT_LOG_WARNING, REPLICA_REMOVED_TEXT, replica->id);
        }
    }
    if (removed || dgraft_driver_hears_leader(driver)) {
        operating->ask_at_ns = 0;
        return;
    }
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    if (now_ns >= operating->ask_at_ns) {
        operating->ask_at_ns = now_ns + ASK_EVERY_NS;
        ask_members(replica, driver);
    }
}

void dgraft_removed_serve(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const uint64_t id = request->request.client;
    const struct dgraft_client_answer answer = {
        .client = id,
        .sequence = request->request.sequence,
        .kind = REPLICA_REMOVED,
        .result = DGRAFT_CLIENT_OK,
        .index = id <= DGRAFT_NODE_ID_MAX ? dgraft_driver_removal_of(driver, (dgraft_node_id)id) : 0};
    dgraft_driver_answer(driver, &request->source, &answer);
}
