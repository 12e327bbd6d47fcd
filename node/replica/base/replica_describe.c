/* Reports the node's status in the terms of replica.h (replica_state.h). */
#include "replica_state.h"
#include "wire/advice/words.h"

#include <stdio.h>
#include <string.h>

_Static_assert(DGRAFT_REPLICA_MEMBERS_MAX == DGRAFT_MEMBERS_MAX, "every member is listed");
_Static_assert(DGRAFT_REPLICA_ADDRESS_BYTES == DGRAFT_ADDRESS_TEXT_BYTES, "every address fits");

void dgraft_replica_describe(struct dgraft_replica *replica, struct dgraft_replica_status *status)
{
    struct dgraft_driver_status node;
    replica->host.status(replica->host.context, &node);
    *status = (struct dgraft_replica_status){
        .id = replica->id, .leader = node.core.leader, .members = node.members.count, .healthy = node.healthy};
    const char *function = atomic_load(&replica->function);
    if (node.removed) {
        (void)snprintf(status->why, sizeof status->why, REPLICA_REMOVED_TEXT, replica->id, dgraft_words()->add_member);
    } else if (node.health == DGRAFT_HEALTH_STUCK && function != NULL) {
        (void)snprintf(status->why, sizeof status->why, "`%s` has not returned: %.400s", function, node.unhealthy_why);
    } else {
        (void)snprintf(status->why, sizeof status->why, "%s", node.unhealthy_why);
    }

    status->term = node.core.term;
    status->stands_in = node.stands_in;
    status->majority_lacks_room = node.majority_lacks_room;
    const bool log_lacks_room = node.waits_for_room ? node.poisoned_why.code == DGRAFT_STATUS_FULL : node.lacks_room;
    status->lacks_room = log_lacks_room || node.health == DGRAFT_HEALTH_NOT_STORED ||
                         (node.health == DGRAFT_HEALTH_STATE_LOST && atomic_load(&replica->batch.lacks_room));
    status->version = node.version;
    status->states_differ = node.comparison.states.members != 0 || node.wrong_from != 0;
    status->diverged = node.wrong_from != 0 || node.comparison.disputed_by != 0;
    status->results_differ = node.comparison.results.members != 0;
    (void)snprintf(status->difference, sizeof status->difference, "%s", node.comparison.why);
    status->time_ahead_ns = node.log_time_ahead_ns;
    for (uint32_t i = 0; i < node.members.count; i++) {
        const struct dgraft_member *member = &node.members.items[i];
        struct dgraft_replica_member *listed = &status->member[i];
        listed->id = member->id;
        listed->votes = (member->roles & (DGRAFT_MEMBER_VOTER | DGRAFT_MEMBER_OUTGOING)) != 0;
        listed->silent = dgraft_node_set_has(node.silent, member->id);
        listed->version = node.versions[i];
        memcpy(listed->address, member->address, sizeof listed->address);
    }
}
