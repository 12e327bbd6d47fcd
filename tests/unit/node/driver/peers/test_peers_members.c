/* A follower goes by the members that its log names, whatever index they stand at: an index may be used again. */
#include "node/directory/moved_members.h"
#include "tests/support/temp_directory.h"
#include "tests/unit/node/driver/lone_driver.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct lone_driver lone;
static unsigned port;          /* base of the ports that the others send from */
static bool newer;             /* memberships have a version that is not known yet */
static dgraft_index committed; /* as the leader says */

static unsigned warnings;

static void count_warnings(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context, (void)text;
    warnings += level == DGRAFT_LOG_WARNING;
}

static void open_driver(void)
{
    lone.options.sink.log = count_warnings;
    port = 7000;
    committed = 1;
    warnings = 0;
    lone_start(&lone);
}

static void begin(void)
{
    lone_prepare(&lone, "[::1]:7001", "1=[::1]:7001,2=[::1]:7002,3=[::1]:7003");
    open_driver();
}

/* Node `from` leads in `term`, and sends the entry behind `prev`: members, or no more than a sign of life. */
static void append(dgraft_node_id from, dgraft_term term, struct dgraft_position prev, const char *text)
{
    char why[256];
    char name[32];
    struct dgraft_members members;
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    uint8_t *payload = bytes + DGRAFT_RECORD_HEADER_BYTES;
    struct dgraft_record record = {.entry = {.index = prev.index + 1, .term = term, .kind = DGRAFT_ENTRY_NOOP}};
    if (text != NULL) {
        cr_assert_eq(dgraft_members_parse(text, &members, why, sizeof why), DGRAFT_OK, "%s", why);
        members.items[members.count - 1].roles = DGRAFT_MEMBER_LEARNER;
        record.entry.kind = DGRAFT_ENTRY_MEMBERSHIP;
        record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&members, payload);
        payload[0] = newer ? 3 : payload[0];
    }
    record.entry.checksum = dgraft_crc32c(0, payload, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec tail = {bytes, dgraft_record_bytes(record.entry.payload_bytes)};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_APPEND, .from = from, .term = term};
    message.u.append = (struct dgraft_append){.prev = prev, .commit = committed, .round = 1, .count = 1};
    (void)snprintf(name, sizeof name, "[::1]:%u", port + from);
    lone_deliver(&lone, name, &message, &tail);
    lone_run(&lone, 3);
}

/* Says where the transport sends what is for a node; empty: nowhere. */
static const char *route_to(dgraft_node_id id)
{
    static char text[DGRAFT_ADDRESS_TEXT_BYTES];
    struct dgraft_address address;
    text[0] = '\0';
    if (lone.transport->ops->peer_address(lone.transport, id, &address)) {
        dgraft_address_text(&address, text, sizeof text);
    }
    return text;
}

static const char *listed(dgraft_node_id id)
{
    const struct dgraft_member *member = dgraft_members_find(&lone.driver->peers.members.now, id);
    return member == NULL ? "" : member->address;
}

#define INITIAL_MEMBERS "1=[::1]:7001,2=[::1]:7002,3=[::1]:7003"

static const struct dgraft_position first = {1, 1};

Test(driver_members, take_the_place_of_others_at_the_same_index)
{
    begin();
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    cr_assert_str_eq(listed(4), "[::1]:7004");
    cr_assert_str_neq(route_to(4), "");
    append(3, 6, first, INITIAL_MEMBERS ",5=[::1]:7005");
    cr_assert_str_eq(listed(4), "");
    cr_assert_str_eq(listed(5), "[::1]:7005");
    cr_assert_str_eq(route_to(4), "");
    cr_assert_str_neq(route_to(5), "");
    lone_close(&lone);
}

Test(driver_members, of_a_newer_version_wait_until_this_node_is_upgraded)
{
    begin();
    newer = true;
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    cr_assert_eq(lone.driver->counts.refused[DGRAFT_REFUSAL_VERSION], 1u);
    cr_assert_eq(lone.driver->peers.members.now.count, 3u);
    newer = false;
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    cr_assert_str_eq(listed(4), "[::1]:7004", "nothing was left behind");
    lone_close(&lone);
}

Test(driver_members, of_a_newer_version_are_not_taken_for_damage)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    uint8_t *payload = bytes + DGRAFT_RECORD_HEADER_BYTES;
    const struct dgraft_identity identity = {.cluster = 1, .store = 1, .node = 1, .cluster_name = "test"};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct dgraft_members members;
    struct dgraft_why why = {.text = ""};
    begin();
    struct dgraft_driver_options options = lone.driver->base.options;
    options.directory = "members-newer";
    cr_assert_eq(dgraft_members_parse(INITIAL_MEMBERS, &members, NULL, 0), DGRAFT_OK);
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&members, payload);
    payload[0] = 3;
    record.entry.checksum = dgraft_crc32c(0, payload, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec piece = {bytes, dgraft_record_bytes(record.entry.payload_bytes)};
    cr_assert_eq(dgraft_storage_format(options.fs, options.directory, &identity, &piece, 1, &why), DGRAFT_OK);
    struct dgraft_driver *other = NULL;
    const enum dgraft_status status = dgraft_driver_open(&options, lone.now_ns, &other, &why);
    temp_directory_remove("members-newer");
    cr_assert_eq(status, DGRAFT_STATUS_TOO_NEW, "%s", why.text);
    lone_close(&lone);
}

Test(driver_members, may_differ_from_those_before_by_an_address_alone)
{
    char before[DGRAFT_ADDRESS_TEXT_BYTES];
    begin();
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    (void)snprintf(before, sizeof before, "%s", route_to(4));
    append(3, 6, first, INITIAL_MEMBERS ",4=[::1]:7044");
    cr_assert_str_eq(listed(4), "[::1]:7044");
    cr_assert_str_neq(route_to(4), before);
    lone_close(&lone);
}

Test(driver_members, are_those_before_when_their_entry_is_truncated)
{
    begin();
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    append(3, 6, first, NULL);
    cr_assert_str_eq(listed(4), "");
    cr_assert_str_eq(route_to(4), "");
    cr_assert_eq(lone.driver->peers.members.index, 1u);
    append(3, 6, (struct dgraft_position){2, 6}, INITIAL_MEMBERS ",5=[::1]:7005");
    append(3, 6, (struct dgraft_position){3, 6}, INITIAL_MEMBERS ",6=[::1]:7006");
    cr_assert_str_neq(route_to(5), "", "a node that is removed is still to be told");
    cr_assert_str_neq(route_to(6), "");
    lone_close(&lone);
}

/* The only disk that has the list may never return. */
Test(driver_members, have_accepted_another_when_its_list_is_committed)
{
    begin();
    cr_assert(dgraft_driver_has_member(lone.driver, 1), "a founder");
    cr_assert_not(dgraft_driver_has_member(lone.driver, 4));
    append(2, 5, first, INITIAL_MEMBERS ",4=[::1]:7004");
    cr_assert_str_eq(listed(4), "[::1]:7004");
    cr_assert_not(dgraft_driver_has_member(lone.driver, 4));
    cr_assert(dgraft_driver_has_member(lone.driver, 1), "the list before names it, too");
    committed = 2;
    append(2, 5, (struct dgraft_position){2, 5}, NULL);
    cr_assert(dgraft_driver_has_member(lone.driver, 4));
    append(2, 5, (struct dgraft_position){3, 5}, INITIAL_MEMBERS ",4=[::1]:7044");
    cr_assert(dgraft_driver_has_member(lone.driver, 4), "only its address is new");
    lone_close(&lone);
}

/* Node 1 joins a cluster whose log names an earlier disk of a node 1, which was removed. */
Test(driver_members, of_the_past_are_no_reason_for_a_new_one_to_warn)
{
    struct dgraft_why why;
    lone_prepare(&lone, "[::1]:7001", NULL);
    cr_assert_eq(dgraft_node_format_joiner(lone.directory, "test", 77, 1, &why), DGRAFT_OK, "%s", why.text);
    open_driver();
    append(2, 5, (struct dgraft_position){0, 0}, INITIAL_MEMBERS);
    append(2, 5, (struct dgraft_position){1, 5}, "2=[::1]:7002,3=[::1]:7003");
    append(2, 5, (struct dgraft_position){2, 5}, "2=[::1]:7002,3=[::1]:7003,4=[::1]:7004");
    cr_assert_eq(lone.driver->peers.members.index, 3u);
    cr_assert_eq(warnings, 0u);
    lone_close(&lone);
}

Test(driver_members, warn_a_node_once_that_they_have_removed)
{
    begin();
    append(2, 5, first, "2=[::1]:7002,3=[::1]:7003");
    cr_assert_eq(warnings, 1u);
    append(2, 5, (struct dgraft_position){2, 5}, "2=[::1]:7002,3=[::1]:7003,4=[::1]:7004");
    cr_assert_eq(lone.driver->peers.members.index, 3u);
    cr_assert_eq(warnings, 1u);
    lone_close(&lone);
}

static dgraft_node_set relayed_to;

static void note_members(struct dgraft_transport *transport, dgraft_node_set members)
{
    (void)transport;
    relayed_to = members;
}

Test(driver_members, that_were_removed_stay_peers_but_leave_the_relay)
{
    static struct dgraft_transport_ops ops;
    begin();
    ops = *lone.transport->ops;
    ops.members_set = note_members;
    lone.transport->ops = &ops;

    append(2, 5, first, "1=[::1]:7001,2=[::1]:7002");
    cr_assert_str_eq(route_to(3), "[::1]:7003");
    cr_assert_eq(relayed_to, dgraft_node_set_of(1) | dgraft_node_set_of(2));
    lone_close(&lone);
}

/* Has node 2 lead in term 5 and show a sign of life, after `silence` election timeouts. */
static void hear_leader_from(unsigned base, unsigned silence)
{
    lone.now_ns += silence * lone.driver->base.options.core.election_timeout_ns;
    port = base;
    append(2, 5, first, NULL);
}

Test(driver_members, that_have_moved_are_answered_where_they_speak_from)
{
    begin();
    hear_leader_from(7000, 0);
    hear_leader_from(7100, 1);
    cr_assert_str_eq(route_to(2), "[::1]:7002", "it was heard from there a moment ago");
    hear_leader_from(7100, 2);
    cr_assert_str_eq(route_to(2), "[::1]:7002", "it may have had no reason to speak, and is asked");
    hear_leader_from(7100, 3);
    cr_assert_str_eq(route_to(2), "[::1]:7102");
    cr_assert_str_eq(listed(2), "[::1]:7002");
    hear_leader_from(7000, 0);
    cr_assert_str_eq(route_to(2), "[::1]:7002", "the members' list is right again");
    lone_close(&lone);
}

Test(driver_members, that_fall_silent_are_tried_at_both_addresses)
{
    unsigned there = 0;
    unsigned listed_again = 0;
    begin();
    hear_leader_from(7100, 3);
    hear_leader_from(7100, 3);
    for (int i = 0; i < 8; i++) {
        lone.now_ns += 2 * lone.driver->base.options.core.election_timeout_ns;
        lone_run(&lone, 3);
        there += strcmp(route_to(2), "[::1]:7102") == 0;
        listed_again += strcmp(route_to(2), "[::1]:7002") == 0;
    }
    cr_assert_geq(there, 3);
    cr_assert_geq(listed_again, 3);
    lone_close(&lone);
}

/* Addresses that members were given while their nodes were stopped. */
static struct dgraft_members initial_members;
static char directory[] = "moved-XXXXXX";

static void found(void)
{
    struct dgraft_why why;
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "test", 1, "1=a:1,2=b:2,3=c:3", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_members_parse("1=a:1,2=b:2,3=c:3", &initial_members, NULL, 0), DGRAFT_OK);
}

static void leave(void)
{
    temp_directory_remove(directory);
}

TestSuite(moved_members, .init = found, .fini = leave);

static enum dgraft_status move(const char *addresses)
{
    struct dgraft_members members;
    struct dgraft_why why;
    return dgraft_node_move(directory, addresses, &members, &why);
}

/* The addresses of the founders as their node would have them. */
static const char *addresses(dgraft_index index)
{
    static char text[800];
    struct dgraft_members members = initial_members;
    struct dgraft_why why;
    bool moved;
    cr_assert_eq(dgraft_moved_members(dgraft_fs_posix(), directory, index, &members, &moved, &why), DGRAFT_OK);
    (void)snprintf(text, sizeof text, "%s%s %s %s", moved ? "moved " : "", members.items[0].address,
                   members.items[1].address, members.items[2].address);
    return text;
}

Test(moved_members, take_the_place_of_those_in_the_log)
{
    cr_assert_str_eq(addresses(1), "a:1 b:2 c:3");
    cr_assert_eq(move("3=d:3"), DGRAFT_OK);
    cr_assert_str_eq(addresses(1), "moved a:1 b:2 d:3");
    cr_assert_eq(move("1=b:2,2=a:1"), DGRAFT_OK, "two may change places");
    cr_assert_str_eq(addresses(1), "moved b:2 a:1 d:3");
}

Test(moved_members, mean_no_other_membership)
{
    cr_assert_eq(move("3=d:3"), DGRAFT_OK);
    cr_assert_str_eq(addresses(2), "a:1 b:2 c:3");
    initial_members.items[0].store = 7;
    cr_assert_str_eq(addresses(1), "a:1 b:2 c:3");
}

Test(moved_members, are_refused_when_they_cannot_be)
{
    cr_assert_eq(move("4=d:4"), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(move("3=b:2"), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(move("3=0.0.0.0:3"), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(move("3"), DGRAFT_STATUS_CONFIG);
    cr_assert_str_eq(addresses(1), "a:1 b:2 c:3");
}

Test(moved_members, that_are_damaged_mean_nothing)
{
    char path[64];
    cr_assert_eq(move("3=d:3"), DGRAFT_OK);
    (void)snprintf(path, sizeof path, "%s/moved", directory);
    FILE *file = fopen(path, "r+");
    cr_assert_not_null(file);
    for (long at = 0; at < 24 + 8 + 3 * 88; at++) {
        (void)fseek(file, at, SEEK_SET);
        const int byte = fgetc(file);
        (void)fseek(file, at, SEEK_SET);
        (void)fputc(byte ^ 1, file);
        (void)fflush(file);
        cr_assert_str_eq(addresses(1), "a:1 b:2 c:3", "byte %ld", at);
        (void)fseek(file, at, SEEK_SET);
        (void)fputc(byte, file);
        (void)fflush(file);
    }
    cr_assert_str_eq(addresses(1), "moved a:1 b:2 d:3");
    (void)fclose(file);
}

/* Returns a sum of the names and contents of all files except `moved`. */
static unsigned long others(void)
{
    char command[128];
    unsigned long sum = 0;
    (void)snprintf(command, sizeof command, "cd %s && ls -A --ignore=moved | xargs cksum | cksum", directory);
    FILE *file = popen(command, "r");
    cr_assert(file != NULL && fscanf(file, "%lu", &sum) == 1);
    (void)pclose(file);
    return sum;
}

/* A service often runs as another user than the person who looks after it. */
Test(moved_members, can_be_read_by_the_node)
{
    char path[64];
    struct stat state;
    struct stat moved;
    (void)snprintf(path, sizeof path, "%s/state", directory);
    cr_assert_eq(chmod(path, 0604), 0);
    if (geteuid() == 0) {
        cr_assert_eq(chown(path, 65534, 65533), 0);
    }
    cr_assert_eq(stat(path, &state), 0);
    const unsigned long before = others();
    cr_assert_eq(move("3=d:3"), DGRAFT_OK);
    cr_expect_eq(others(), before, "no other file changes, or belongs to this user now");
    (void)snprintf(path, sizeof path, "%s/moved", directory);
    cr_assert_eq(stat(path, &moved), 0);
    cr_expect(moved.st_uid == state.st_uid && moved.st_gid == state.st_gid && moved.st_mode == state.st_mode);
}

Test(moved_members, that_cannot_be_read_end_a_start)
{
    char path[64];
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = lone_apply};
    (void)snprintf(path, sizeof path, "%s/moved", directory);
    cr_assert_eq(mkdir(path, 0700), 0);
    cr_expect_eq(dgraft_node_open(&options, &node, &why), DGRAFT_STATUS_IO);
    cr_expect(strstr(why.text, "/moved") != NULL && why.remedy != NULL, "%s", why.text);
    cr_expect_eq(move("3=d:3"), DGRAFT_STATUS_IO);
}
