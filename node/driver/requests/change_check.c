/* Checks a change of the members before the driver proposes it (change_check.h). */
#include "change_check.h"
#include "wire/advice/words.h"

#include <stdio.h>
#include <string.h>

bool dgraft_change_made(const struct dgraft_members *members, const struct dgraft_change *change)
{
    const struct dgraft_member *member = dgraft_members_find(members, change->member);
    const uint32_t roles = member != NULL ? member->roles : 0;

    /* A learner that is to be promoted counts as a voter: the leader finishes that by itself. */
    const bool votes = (roles & (DGRAFT_MEMBER_VOTER | DGRAFT_MEMBER_PROMOTE)) != 0;
    const bool at = member != NULL && change->address != NULL && strcmp(member->address, change->address) == 0;

    /* Another disk at the same address is another node. A disk id of 0 is unknown, and fits any. */
    const bool are_disks_known = at && change->store != 0 && member->store != 0;
    const bool has_other_disk = are_disks_known && change->store != member->store;
    const bool there = at && !has_other_disk;

    switch (change->kind) {
    case DGRAFT_CHANGE_ADD_LEARNER:
        return there && !votes;
    case DGRAFT_CHANGE_ADD_VOTER:
        return there && votes;
    case DGRAFT_CHANGE_PROMOTE:
        return votes;
    case DGRAFT_CHANGE_DEMOTE:
        return member != NULL && !votes;
    case DGRAFT_CHANGE_REMOVE:
        return member == NULL;
    case DGRAFT_CHANGE_MOVE:
        return at;
    }
    return false;
}

dgraft_node_set dgraft_change_lacks(const struct dgraft_core_status *leader, dgraft_node_set voters, uint64_t round,
                                    dgraft_index commit)
{
    /* A voter counts if it is alive since the request came, and has stored all that was committed then. Rounds
     * of heartbeats show the former, and times would not: an answer may arrive long after its sender has died. */
    dgraft_node_set heard = leader->durable >= commit ? dgraft_node_set_of(leader->self) : 0;
    for (uint32_t i = 0; i < leader->peer_count; i++) {
        const struct dgraft_peer_status *peer = &leader->peers[i];
        if (peer->answered_round > round && peer->match >= commit) {
            heard |= dgraft_node_set_of(peer->id);
        }
    }

    /* Until the change is committed, the new and the present voters each need a majority. */
    if (dgraft_node_set_majority(heard, voters) && dgraft_node_set_majority(heard, leader->membership.voters)) {
        return 0;
    }
    return (voters | leader->membership.voters) & ~heard;
}

void dgraft_change_explain(const struct dgraft_members *members, dgraft_node_id member, dgraft_node_set lacks,
                           char *why, size_t why_bytes)
{
    int used = snprintf(why, why_bytes,
                        "without node %u the voters that answer and keep up would be no majority, and nothing could be "
                        "written until others return or catch up (%s does it anyway); first start, wait for or "
                        "remove",
                        member, dgraft_words()->force);
    const char *separator = " node";
    for (; lacks != 0 && used >= 0 && (size_t)used < why_bytes; lacks &= lacks - 1) {
        const struct dgraft_member *silent = dgraft_members_find(members, dgraft_node_set_first(lacks));
        used += snprintf(why + used, why_bytes - (size_t)used, "%s %u (%s)", separator, dgraft_node_set_first(lacks),
                         silent != NULL ? silent->address : "?");
        separator = ",";
    }
}
