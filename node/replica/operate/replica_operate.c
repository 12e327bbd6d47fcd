/* The functions that add and remove members, transfer the leadership, raise the version, and save the state
 * (replica_operate.h). */
#include "replica_operate.h"

#include <string.h>

static enum dgraft_replica_end refuse_id(unsigned id, struct dgraft_replica_result *result)
{
    return dgraft_calls_explain(result, DGRAFT_REPLICA_NOT_DONE,
                                "there can be no member %u: give a number from 1 to %u", id, DGRAFT_NODE_ID_MAX);
}

enum dgraft_replica_end dgraft_replica_add_member_own(struct dgraft_replica *replica, unsigned id, const char *address,
                                                      struct dgraft_replica_result *result, unsigned timeout_ms)
{
    struct operation operation = {.kind = OPERATION_ADD, .id = id};
    if (!dgraft_node_id_valid(id)) {
        return refuse_id(id, result);
    }
    if (address == NULL || strlen(address) >= sizeof operation.address) {
        return dgraft_calls_explain(result, DGRAFT_REPLICA_NOT_DONE,
                                    "member %u needs an address of at most %u characters: give HOST:PORT", id,
                                    DGRAFT_ADDRESS_TEXT_BYTES - 1);
    }
    if (replica != NULL && replica->program.members == NULL) {
        return dgraft_calls_explain(result, DGRAFT_REPLICA_NOT_DONE,
                                    "no other member could reach this one, because it was opened without `members`: "
                                    "open it with a list of one first");
    }
    memcpy(operation.address, address, strlen(address) + 1);
    return dgraft_calls_operate(replica, &operation, result, timeout_ms);
}

enum dgraft_replica_end dgraft_replica_remove_member_own(struct dgraft_replica *replica, unsigned id,
                                                         struct dgraft_replica_result *result, unsigned timeout_ms)
{
    const struct operation operation = {.kind = OPERATION_REMOVE, .id = id};
    return dgraft_node_id_valid(id) ? dgraft_calls_operate(replica, &operation, result, timeout_ms)
                                    : refuse_id(id, result);
}

enum dgraft_replica_end dgraft_replica_transfer_own(struct dgraft_replica *replica, unsigned id,
                                                    struct dgraft_replica_result *result, unsigned timeout_ms)
{
    const struct operation operation = {.kind = OPERATION_TRANSFER, .id = id};
    return id <= DGRAFT_NODE_ID_MAX ? dgraft_calls_operate(replica, &operation, result, timeout_ms)
                                    : refuse_id(id, result);
}

enum dgraft_replica_end dgraft_replica_upgrade_own(struct dgraft_replica *replica, unsigned version,
                                                   struct dgraft_replica_result *result, unsigned timeout_ms)
{
    const struct operation operation = {.kind = OPERATION_UPGRADE, .version = version};
    return dgraft_calls_operate(replica, &operation, result, timeout_ms);
}

enum dgraft_replica_end dgraft_replica_save_own(struct dgraft_replica *replica, struct dgraft_replica_result *result,
                                                unsigned timeout_ms)
{
    if (replica != NULL && replica->program.save == NULL) {
        return dgraft_calls_explain(result, DGRAFT_REPLICA_NOT_DONE, REPLICA_NO_SAVE_TEXT);
    }
    return dgraft_calls_operate(replica, &(struct operation){.kind = OPERATION_SAVE}, result, timeout_ms);
}
