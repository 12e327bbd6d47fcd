/* What a node that repairs its log answers to STATUS. */
#include "node/admin/admin_status.h"

#include <criterion/criterion.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static struct dgraft_driver_status driver;

static bool contradicted;

static json_t *asked(void)
{
    const struct admin_status status = {
        .driver = &driver,
        .now_ns = UINT64_C(9000000000),
        .since = {.start_ns = UINT64_C(1000000000), .leader_ns = UINT64_C(2000000000), .contradicted = contradicted}};
    char *text = dgraft_admin_status_json(&status);
    cr_assert_not_null(text);
    json_t *json = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    cr_assert_not_null(json, "%s", text);
    free(text);
    return json;
}

static bool is(const json_t *object, const char *wanted)
{
    json_t *other = json_loads(wanted, 0, NULL);
    cr_assert_not_null(other, "%s", wanted);
    const bool same = json_equal(object, other) == 1;
    json_decref(other);
    return same;
}

Test(admin_status, a_node_that_is_whole_says_so)
{
    driver.core.self = 1;
    driver.core.membership.voters = dgraft_node_set_of(1) | dgraft_node_set_of(2);
    driver.datagram_bytes = 1452;
    driver.transport.hears_group = dgraft_node_set_of(2);
    json_t *json = asked();
    const json_t *transport = json_object_get(json, "transport");
    cr_assert_eq(json_integer_value(json_object_get(transport, "datagram_bytes")), 1452);
    cr_assert(is(json_object_get(transport, "hears_group"), "[2]"));
    cr_assert(is(json_object_get(json, "repair"), "{\"reopened\":0,\"under_way\":false,\"damage\":[]}"));
    json_decref(json);
}

Test(admin_status, lists_the_answers_of_peers_about_damaged_entries)
{
    struct dgraft_core_status *core = &driver.core;
    core->self = 2;
    core->membership.voters = dgraft_node_set_of(1) | dgraft_node_set_of(2) | dgraft_node_set_of(3);
    core->membership.outgoing = dgraft_node_set_of(4) | dgraft_node_set_of(2);
    core->membership.learners = dgraft_node_set_of(64);
    core->repairing = true;
    core->damage_count = 2;
    core->damage[0] = (struct dgraft_damage_status){.damage = {6, 10, {11, 5}},
                                                    .have_not = dgraft_node_set_of(1),
                                                    .damaged = dgraft_node_set_of(3),
                                                    .compacted = dgraft_node_set_of(64)};
    core->damage[1] = (struct dgraft_damage_status){.damage = {20, 20, {20, 7}}};
    driver.reopened = 3;
    json_t *json = asked();
    cr_assert(is(json_object_get(json, "repair"),
                 "{\"reopened\":3,\"under_way\":true,\"damage\":["
                 "{\"first\":6,\"last\":10,\"anchor_index\":11,\"anchor_term\":5,\"have_not\":[1],\"damaged\":[3],"
                 "\"compacted\":[64],\"waiting\":[4]},"
                 "{\"first\":20,\"last\":20,\"anchor_index\":20,\"anchor_term\":7,\"have_not\":[],\"damaged\":[],"
                 "\"compacted\":[],\"waiting\":[1,3,4,64]}]}"));
    json_decref(json);
}

Test(admin_status, shows_which_members_are_recovering)
{
    struct dgraft_core_status *core = &driver.core;
    core->self = 2;
    driver.members.count = 2;
    driver.members.items[0] = (struct dgraft_member){.id = 1, .roles = DGRAFT_MEMBER_VOTER};
    driver.members.items[1] = (struct dgraft_member){.id = 2, .roles = DGRAFT_MEMBER_VOTER};
    core->peer_count = 1;
    core->peers[0] = (struct dgraft_peer_status){.id = 1, .foreign_store = 4711};
    for (int i = 0; i < 4; i++) {
        core->recovering = (i & 1) != 0;
        core->peers[0].recovering = (i & 2) != 0;
        json_t *json = asked();
        const json_t *members = json_object_get(json, "members");
        cr_assert_eq(json_is_true(json_object_get(json, "recovering")), core->recovering);
        cr_assert_eq(json_is_true(json_object_get(json_array_get(members, 0), "recovering")),
                     core->peers[0].recovering);
        cr_assert_eq(json_is_true(json_object_get(json_array_get(members, 1), "recovering")), core->recovering);
        json_decref(json);
    }
}

Test(admin_status, says_what_its_disk_lacks_and_since_when)
{
    driver.core.disk_alarm = true;
    driver.lacks_room = true;
    json_t *json = asked();
    cr_assert(is(json_object_get(json, "disk"),
                 "{\"lacks_room\":true,\"waits_for_room\":false,\"slow\":false,\"files_"
                 "lost\":false,\"majority_lacks_room\":false,\"log_lacks_room\":true,\"own_files_fill\":false}"));
    json_decref(json);
    driver.lacks_room = false;
    driver.waits_for_room = true;
    driver.poisoned_why.code = DGRAFT_STATUS_IO;
    json = asked();
    cr_assert(json_is_true(json_object_get(json_object_get(json, "disk"), "other_shortage")));
    json_decref(json);
    driver.poisoned_why.code = DGRAFT_STATUS_FULL;
    driver.poisoned_at_ns = UINT64_C(8500000000);
    json = asked();
    cr_assert(is(json_object_get(json, "disk"),
                 "{\"lacks_room\":false,\"waits_for_room\":true,\"slow\":true,\"files_"
                 "lost\":false,\"majority_lacks_room\":false,\"log_lacks_room\":false,\"own_files_fill\":false}"));
    cr_assert(is(json_object_get(json, "since"),
                 "{\"leader_ms\":7000,\"commit_ms\":null,\"poisoned_ms\":500,\"disk_ms\":null,\"start_ms\":8000}"));
    json_decref(json);
}

/* A node with a damaged disk, and one whose committed entries a leader replaced, need different remedies. */
Test(admin_status, says_what_to_do_when_it_takes_no_part)
{
    static const char *const remedies[] = {"start the node again", "dgraft_node_format_replacement for node 3;",
                                           "why."};
    driver.identity.node = 3;
    driver.poisoned = true;
    (void)strcpy(driver.poisoned_why.text, "why");
    for (size_t i = 0; i < sizeof remedies / sizeof remedies[0]; i++) {
        contradicted = i == 1;
        if (i == 2) {
            (void)strcpy(driver.poisoned_why.text, "why.");
            driver.poisoned_why.remedy = "."; /* it ends the text */
        }
        json_t *json = asked();
        const char *said = json_string_value(json_object_get(json, "poisoned"));
        cr_assert_not_null(said);
        const size_t length = strlen(said);
        cr_assert(strstr(said, remedies[i]) != NULL && (i != 2 || length == strlen(remedies[i])), "%s", said);
        json_decref(json);
    }
}

Test(admin_status, says_which_process_it_is_and_whether_its_last_snapshot_failed)
{
    driver.snapshot_failed = true;
    driver.members.count = 1;
    driver.members.items[0] = (struct dgraft_member){.id = 1, .roles = DGRAFT_MEMBER_LEARNER | DGRAFT_MEMBER_OUTGOING};
    json_t *json = asked();
    const json_t *member = json_array_get(json_object_get(json, "members"), 0);
    cr_assert(json_is_true(json_object_get(json_object_get(json, "snapshots"), "last_failed")));
    cr_assert(json_is_true(json_object_get(member, "outgoing")));
    cr_assert_str_eq(json_string_value(json_object_get(json, "process")), "000000003b9aca00");
    json_decref(json);
}
