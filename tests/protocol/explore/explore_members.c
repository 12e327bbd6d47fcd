/* The memberships in the logs of the model (explore_members.h). */
#include "explore_members.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void explore_members_found(struct explore_nodes *nodes)
{
    struct explore_members initial_members = {.voters = (uint8_t)((1u << nodes->cluster.initial_members) - 1)};
    for (uint32_t id = 1; nodes->cluster.disk_ids_named && id <= nodes->cluster.initial_members; id++) {
        initial_members.stores[id] = 1;
    }
    const uint32_t number = explore_pool_put(&nodes->members, &initial_members, sizeof initial_members);
    assert(number == 0);
    (void)number;
}

static uint32_t content_of(struct explore_nodes *nodes, const struct explore_members *members)
{
    const uint32_t number = explore_pool_put(&nodes->members, members, sizeof *members);
    if (number + EXPLORE_CONTENT_MEMBERS >= 1u << EXPLORE_CONTENT_BITS) {
        (void)fputs("dgraft_explore: there are more memberships than entries can name\n", stderr);
        exit(EXIT_FAILURE);
    }
    return number == 0 ? EXPLORE_CONTENT_INITIAL : EXPLORE_CONTENT_MEMBERS + number;
}

uint32_t explore_members_put(struct explore_nodes *nodes, const struct dgraft_membership *membership)
{
    struct explore_members members = {.voters = (uint8_t)membership->voters,
                                      .outgoing = (uint8_t)membership->outgoing,
                                      .learners = (uint8_t)membership->learners,
                                      .promote = (uint8_t)membership->promote};
    for (dgraft_node_set left = dgraft_membership_all(membership); left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        members.stores[id] = (uint8_t)dgraft_membership_store(membership, id);
    }
    return content_of(nodes, &members);
}

static uint8_t rename_set(uint8_t set, const uint8_t *names)
{
    uint8_t renamed = 0;
    for (uint32_t id = 1; id <= EXPLORE_NODES_MAX; id++) {
        renamed |= (uint8_t)((set >> (id - 1) & 1) << (names[id] - 1));
    }
    return renamed;
}

void explore_members_rename(struct explore_nodes *nodes, uint16_t *entries, uint32_t count, const uint8_t *names)
{
    for (uint32_t i = 0; !nodes->cluster.disk_ids_named && i < count; i++) {
        if (!explore_entry_is_members(entries[i])) {
            continue;
        }
        const struct explore_members from = explore_members_get(nodes, entries[i]);
        struct explore_members to = {.voters = rename_set(from.voters, names),
                                     .outgoing = rename_set(from.outgoing, names),
                                     .learners = rename_set(from.learners, names),
                                     .promote = rename_set(from.promote, names)};
        for (uint32_t id = 1; id <= EXPLORE_NODES_MAX; id++) {
            to.stores[names[id]] = from.stores[id];
        }
        entries[i] = explore_entry(explore_entry_term(entries[i]), content_of(nodes, &to));
    }
}

struct explore_members explore_members_get(const struct explore_nodes *nodes, uint16_t entry)
{
    struct explore_members members;
    const uint32_t content = explore_entry_content(entry);
    uint32_t size = 0;
    const uint8_t *bytes =
        explore_pool_get(&nodes->members, content == 0 ? 0 : content - EXPLORE_CONTENT_MEMBERS, &size);
    assert(explore_entry_is_members(entry) && size == sizeof members);
    memcpy(&members, bytes, sizeof members);
    return members;
}

void explore_members_widen(const struct explore_members *members, struct dgraft_membership *membership)
{
    uint32_t slot = 0;
    *membership = (struct dgraft_membership){.voters = members->voters,
                                             .outgoing = members->outgoing,
                                             .learners = members->learners,
                                             .promote = members->promote};
    for (dgraft_node_set left = dgraft_membership_all(membership); left != 0; left &= left - 1) {
        membership->stores[slot++] = members->stores[dgraft_node_set_first(left)];
    }
}

void explore_members_tell(const struct explore_nodes *nodes, const struct explore_log *log, uint32_t index,
                          struct dgraft_membership *membership)
{
    *membership = (struct dgraft_membership){.index = 0};
    if (index != 0) {
        const struct explore_members members = explore_members_get(nodes, log->entries[index - 1]);
        explore_members_widen(&members, membership);
        membership->index = index;
    }
}

bool explore_members_ask(const struct explore_members *now, uint32_t change, struct explore_members *target)
{
    const uint32_t id = explore_change_id(change);
    const uint8_t set = (uint8_t)(1u << (id - 1));
    const bool voter = (now->voters & set) != 0;
    const bool learner = (now->learners & set) != 0;

    *target = *now;
    target->outgoing = 0;
    switch (explore_change_ask(change)) {
    case EXPLORE_ASK_LEARNER:
    case EXPLORE_ASK_VOTER:
        target->learners |= set;
        target->promote |= explore_change_ask(change) == EXPLORE_ASK_VOTER ? set : 0;
        target->stores[id] = (uint8_t)explore_change_disk_id(change);
        return !voter && !learner;
    case EXPLORE_ASK_PROMOTE:
        target->promote |= set;
        return learner && (now->promote & set) == 0;
    case EXPLORE_ASK_DEMOTE:
        target->voters &= (uint8_t)~set;
        target->learners |= set;
        return voter && target->voters != 0;
    case EXPLORE_ASK_REMOVE:
        target->voters &= (uint8_t)~set;
        target->learners &= (uint8_t)~set;
        target->promote &= (uint8_t)~set;
        target->stores[id] = 0;
        return (voter || learner) && target->voters != 0;
    }
    return false;
}

static bool majority(uint32_t set, uint32_t all)
{
    return 2 * __builtin_popcount(set & all) > __builtin_popcount(all);
}

bool explore_members_decide(const struct explore_members *members, uint32_t set)
{
    return majority(set, members->voters) && (members->outgoing == 0 || majority(set, members->outgoing));
}

static void print_set(const struct explore_members *members, uint32_t set, const uint8_t *names, FILE *out)
{
    const char *between = "";
    for (uint32_t id = 1; id <= EXPLORE_NODES_MAX; id++) {
        if ((set >> (id - 1) & 1) == 0) {
            continue;
        }
        (void)fprintf(out, "%s%u%s", between, names[id], members->stores[id] == 0 ? "?" : "");
        for (uint32_t store = 1; store < members->stores[id]; store++) {
            (void)fputc('\'', out);
        }
        (void)fputs((members->promote >> (id - 1) & 1) != 0 ? "^" : "", out);
        between = ",";
    }
}

void explore_members_print(const struct explore_members *members, const uint8_t *names, FILE *out)
{
    (void)fputc('{', out);
    print_set(members, members->voters, names, out);
    if (members->outgoing != 0) {
        (void)fputc('/', out);
        print_set(members, members->outgoing, names, out);
    }
    if (members->learners != 0) {
        (void)fputc('+', out);
        print_set(members, members->learners, names, out);
    }
    (void)fputc('}', out);
}
