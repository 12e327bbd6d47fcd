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

/* Returns the configured address of a member, or NULL if its address in the log is used, or the log does not name
 * it. */
static const struct configured_address *find(const struct peers *peers, dgraft_node_id id)
{
    const struct configured_address *configured = &peers->of[id].configured;
    return dgraft_node_set_has(peers->members.overridden, id) && configured->in_log[0] != '\0' ? configured : NULL;
}

void dgraft_peers_follow_configured(struct peers *peers, const struct dgraft_members *in_log)
{
    for (uint32_t i = 0; peers->members.overridden != 0 && i < in_log->count; i++) {
        const struct dgraft_member *member = &in_log->items[i];
        struct configured_address *configured = &peers->of[member->id].configured;
        const bool is_new = configured->in_log[0] == '\0';
        if (is_new) {
            memcpy(configured->in_log, member->address, sizeof member->address);
        }
        if (strcmp(member->address, configured->given) == 0 || strcmp(member->address, configured->in_log) != 0) {
            peers->members.overridden &= ~dgraft_node_set_of(member->id);
        }
        if (is_new) { /* its route begins again: it may have left the given address since it was heard there */
            peers->members.reached &= ~(peers->members.overridden & dgraft_node_set_of(member->id));
        }
    }
}

void dgraft_peers_use_configured(const struct peers *peers, struct dgraft_members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        struct dgraft_member *member = &members->items[i];
        const struct configured_address *configured = find(peers, member->id);
        if (configured != NULL && strcmp(member->address, configured->in_log) == 0) {
            memcpy(member->address, configured->given, sizeof member->address);
        }
    }
}

/* Returns whether a member was heard at the given address, to which the listed one is set while it is corrected. */
static bool answers(const struct peers *peers, dgraft_node_id id)
{
    return id == peers->base->identity.node || peers->of[id].route.listed_at_ns != 0;
}

bool dgraft_peers_configured_due(const struct peers *peers)
{
    const struct dgraft_members *now = &peers->members.now;
    bool due = false;
    for (uint32_t i = 0; i < now->count && peers->members.overridden != 0; i++) {
        due = due || (find(peers, now->items[i].id) != NULL && answers(peers, now->items[i].id));
    }
    return due;
}

const char *dgraft_peers_address_to_log(const struct peers *peers, const struct dgraft_member *member)
{
    const struct configured_address *configured = find(peers, member->id);
    return configured != NULL && !answers(peers, member->id) ? configured->in_log : member->address;
}

const char *dgraft_peers_address_in_log(const struct peers *peers, dgraft_node_id id)
{
    const struct configured_address *configured = find(peers, id);
    return configured != NULL ? configured->in_log : NULL;
}
