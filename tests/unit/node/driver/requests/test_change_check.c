/* What a driver looks at before it asks its core for other members. */
#include "node/driver/requests/change_check.h"

#include <criterion/criterion.h>
#include <string.h>

#define V DGRAFT_MEMBER_VOTER
#define L DGRAFT_MEMBER_LEARNER
#define P DGRAFT_MEMBER_PROMOTE

static dgraft_node_set set(const char *digits)
{
    dgraft_node_set made = 0;
    for (; *digits != 0; digits++) {
        made |= dgraft_node_set_of((dgraft_node_id)(*digits - '0'));
    }
    return made;
}

/* Node 1 leads, and `heard` have answered a round of heartbeats since. */
static dgraft_node_set lacks(const char *voters, const char *heard, const char *next)
{
    struct dgraft_core_status status = {.self = 1, .membership.voters = set(voters)};
    for (dgraft_node_set left = set(voters) & ~set("1"); left != 0; left &= left - 1) {
        struct dgraft_peer_status *peer = &status.peers[status.peer_count++];
        peer->id = dgraft_node_set_first(left);
        peer->heard_at_ns = 200; /* even so: what arrives late says nothing */
        peer->answered_round = dgraft_node_set_has(set(heard), peer->id) ? 11 : 10;
    }
    return dgraft_change_lacks(&status, set(next), 10, 0);
}

Test(change_check, needs_a_majority_of_the_new_and_of_the_old_voters)
{
    static const struct {
        const char *voters, *heard, *next, *lacks;
    } rows[] = {
        {"123", "23", "13", ""},       /* all are there */
        {"123", "2", "13", "3"},       /* the wrong one goes */
        {"123", "2", "12", ""},        /* the one that is lost goes */
        {"123", "2", "23", "3"},       /* the leader itself */
        {"12345", "23", "1245", "45"}, /* 1 and 2 of four */
        {"12345", "23", "1234", ""},   {"12345", "2345", "1", ""},
        {"123", "", "1", "23"}, /* the old ones must agree, too */
        {"12", "", "1", "2"},          {"1", "", "1", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        cr_expect_eq(lacks(rows[i].voters, rows[i].heard, rows[i].next), set(rows[i].lacks), "row %zu", i);
    }
}

Test(change_check, wants_voters_that_have_what_is_committed)
{
    struct dgraft_core_status status = {
        .self = 1,
        .membership.voters = set("123"),
        .durable = 20,
        .peer_count = 2,
        .peers = {{.id = 2, .answered_round = 11, .match = 20}, {.id = 3, .answered_round = 11, .match = 19}}};
    cr_assert_eq(dgraft_change_lacks(&status, set("13"), 10, 20), set("3"));
    cr_assert_eq(dgraft_change_lacks(&status, set("13"), 10, 19), 0u);
    cr_assert_eq(dgraft_change_lacks(&status, set("12"), 10, 20), 0u);
    status.durable = 19;
    cr_assert_eq(dgraft_change_lacks(&status, set("12"), 10, 20), set("13"), "the leader's own disk");
}

Test(change_check, names_the_missing_voters)
{
    const struct dgraft_members members = {.count = 3, .items = {{1, V, 0, "h:1"}, {2, V, 0, "h:2"}, {3, V, 0, "h:3"}}};
    char why[400];
    dgraft_change_explain(&members, 2, set("3"), why, sizeof why);
    cr_assert_not_null(strstr(why, "node 3 (h:3)"), "%s", why);
    cr_assert_not_null(strstr(why, "force"), "%s", why);
    for (size_t room = 1; room < sizeof why; room++) {
        why[room] = 'x';
        dgraft_change_explain(&members, 2, set("3456789"), why, room);
        cr_assert(strlen(why) < room && why[room] == 'x');
    }
}

Test(change_check, knows_a_change_that_is_made)
{
    const struct dgraft_members members = {
        .count = 4, .items = {{1, V, 7, "h:1"}, {2, L, 8, "h:2"}, {3, L | P, 0, "h:3"}, {4, V, 0, "h:4"}}};
    static const struct {
        enum dgraft_change_kind kind;
        dgraft_node_id member;
        const char *address;
        uint64_t store;
        bool made;
    } rows[] = {
        {DGRAFT_CHANGE_REMOVE, 5, NULL, 0, true},        {DGRAFT_CHANGE_REMOVE, 2, NULL, 0, false},
        {DGRAFT_CHANGE_MOVE, 2, "h:2", 0, true},         {DGRAFT_CHANGE_MOVE, 2, "h:9", 0, false},
        {DGRAFT_CHANGE_MOVE, 5, "h:2", 0, false},        {DGRAFT_CHANGE_MOVE, 2, NULL, 0, false},
        {DGRAFT_CHANGE_DEMOTE, 2, NULL, 0, true},        {DGRAFT_CHANGE_DEMOTE, 1, NULL, 0, false},
        {DGRAFT_CHANGE_DEMOTE, 5, NULL, 0, false},       {DGRAFT_CHANGE_PROMOTE, 1, NULL, 0, true},
        {DGRAFT_CHANGE_PROMOTE, 3, NULL, 0, true},       {DGRAFT_CHANGE_PROMOTE, 2, NULL, 0, false},
        {DGRAFT_CHANGE_PROMOTE, 5, NULL, 0, false},      {DGRAFT_CHANGE_ADD_VOTER, 1, "h:1", 7, true},
        {DGRAFT_CHANGE_ADD_VOTER, 1, "h:1", 6, false},   {DGRAFT_CHANGE_ADD_VOTER, 1, "h:9", 7, false},
        {DGRAFT_CHANGE_ADD_VOTER, 3, "h:3", 9, true},    {DGRAFT_CHANGE_ADD_VOTER, 2, "h:2", 8, false},
        {DGRAFT_CHANGE_ADD_LEARNER, 2, "h:2", 8, true},  {DGRAFT_CHANGE_ADD_LEARNER, 3, "h:3", 9, false},
        {DGRAFT_CHANGE_ADD_LEARNER, 5, "h:5", 9, false}, {DGRAFT_CHANGE_ADD_VOTER, 5, NULL, 0, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct dgraft_change change = {
            .kind = rows[i].kind, .member = rows[i].member, .address = rows[i].address, .store = rows[i].store};
        cr_expect_eq(dgraft_change_made(&members, &change), rows[i].made, "row %zu", i);
    }
}
