/* Uses the addresses that the program gives for members, and has the leader write them into the log.
 *
 * Programs may give different addresses: while they are started again one by one with a corrected list, or because one
 * of them still has an old list. So a given address is a proposal that is tested:
 *   - A member is sent to at the given address and, while it is silent, at the one in the log (peers_routes.c). So two
 *     members find each other if either is right.
 *   - The leader writes a given address into the log only after the member has answered there. For itself it trusts its
 *     own program.
 *   - Each start corrects an address in the log once at most. So two lists that both work, such as a name and a number,
 *     do not replace each other again and again. */
#include "peers_parts.h"

#include <string.h>

/* Returns the correction of a member, or NULL if its address in the log is used, or the log does not name it. */
static const struct correction *find(const struct peers *peers, dgraft_node_id id)
{
    const struct correction *correction = &peers->of[id].correction;
    return dgraft_node_set_has(peers->members.corrected, id) && correction->in_log[0] != '\0' ? correction : NULL;
}

void dgraft_peers_follow_configured(struct peers *peers, const struct dgraft_members *in_log)
{
    for (uint32_t i = 0; peers->members.corrected != 0 && i < in_log->count; i++) {
        const struct dgraft_member *member = &in_log->items[i];
        struct correction *correction = &peers->of[member->id].correction;
        if (correction->in_log[0] == '\0') {
            memcpy(correction->in_log, member->address, sizeof member->address);
        }
        if (strcmp(member->address, correction->given) == 0 || strcmp(member->address, correction->in_log) != 0) {
            peers->members.corrected &= ~dgraft_node_set_of(member->id);
        }
    }
}

void dgraft_peers_use_configured(const struct peers *peers, struct dgraft_members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        struct dgraft_member *member = &members->items[i];
        const struct correction *correction = find(peers, member->id);
        if (correction != NULL && strcmp(member->address, correction->in_log) == 0) {
            memcpy(member->address, correction->given, sizeof member->address);
        }
    }
}

/* Returns whether a member was heard at the given address, to which the listed one is set while it is corrected. */
static bool answers(const struct peers *peers, dgraft_node_id id)
{
    return id == peers->base->identity.node || peers->of[id].way.listed_at_ns != 0;
}

bool dgraft_peers_has_configured(const struct peers *peers)
{
    bool corrects = false;
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        corrects = corrects || find(peers, peers->members.now.items[i].id) != NULL;
    }
    return corrects;
}

bool dgraft_peers_configured_due(const struct peers *peers)
{
    const struct dgraft_members *now = &peers->members.now;
    bool due = false;
    for (uint32_t i = 0; i < now->count && peers->members.corrected != 0; i++) {
        due = due || (find(peers, now->items[i].id) != NULL && answers(peers, now->items[i].id));
    }
    return due;
}

const char *dgraft_peers_address_to_log(const struct peers *peers, const struct dgraft_member *member)
{
    const struct correction *correction = find(peers, member->id);
    return correction != NULL && !answers(peers, member->id) ? correction->in_log : member->address;
}

const char *dgraft_peers_address_in_log(const struct peers *peers, dgraft_node_id id)
{
    const struct correction *correction = find(peers, id);
    return correction != NULL ? correction->in_log : NULL;
}
