/* Without a key, a member opens no port, and nothing goes beyond loopback.
 * tests/system/network/keys.sh watches the packets. */
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/caller.h>
#include <dgraft/kv.h>
#include <dgraft/node.h>
#include <dgraft/replica.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DESCRIPTORS_MAX 1024

static char base[] = "/tmp/dgraft-without-key-XXXXXX";
static char why[DGRAFT_WHY_BYTES];

static void enter(void)
{
    temp_directory_make(base);
    cr_assert(chdir(base) == 0 && unsetenv("DGRAFT_WITHOUT_KEY") == 0);
}

static void leave(void)
{
    temp_directory_remove(base);
}

TestSuite(without_key, .init = enter, .fini = leave);

static size_t apply_nothing(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static void apply_no_entries(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void expect_remedy(const char *text)
{
    cr_assert(strstr(text, "raftctl key new") != NULL && strstr(text, "DGRAFT_WITHOUT_KEY=1") != NULL, "%s", text);
}

static unsigned count_sockets(void)
{
    struct stat about;
    unsigned count = 0;
    for (int descriptor = 0; descriptor < DESCRIPTORS_MAX; descriptor++) {
        count += fstat(descriptor, &about) == 0 && S_ISSOCK(about.st_mode);
    }
    return count;
}

Test(without_key, a_lone_replica_has_no_socket_unless_it_is_told_to_listen)
{
    struct dgraft_replica_options options = {
        .directory = "member", .apply = apply_nothing, .admin = DGRAFT_REPLICA_ADMIN_ON};
    const unsigned before = count_sockets();
    for (unsigned sockets = 0; sockets < 2; sockets++) {
        struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
        cr_assert_not_null(replica, "%s", why);
        cr_assert_eq(dgraft_replica_submit(replica, "x", 1, NULL, 60000), DGRAFT_REPLICA_DONE);
        cr_assert_eq(count_sockets(), before + sockets);
        dgraft_replica_close(replica);
        options.listen = "127.0.0.1:0";
        options.key_file = "key";
        cr_assert(dgraft_replica_ensure_key("key", why, sizeof why), "%s", why);
    }
}

Test(without_key, a_replica_opens_no_port_on_loopback_unless_the_environment_allows_it)
{
    const struct dgraft_replica_options options = {
        .directory = "member", .listen = "127.0.0.1:0", .apply = apply_nothing};
    for (int has_directory = 0; has_directory < 2; has_directory++) {
        cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
        cr_assert_not_null(strstr(why, "DGRAFT_WITHOUT_KEY=loopback"), "%s", why);
        cr_assert_eq(access("member", F_OK) == 0, has_directory);

        cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "loopback", 1), 0);
        struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
        cr_assert_not_null(replica, "%s", why);
        dgraft_replica_close(replica);
        cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "0", 1), 0);
    }
}

Test(without_key, a_replica_is_refused_before_it_makes_its_directory)
{
    static const struct {
        const char *members;
        const char *listen;
    } rows[] = {{NULL, "0.0.0.0:7001"},
                {"1=192.0.2.1:7001", NULL},
                {"1=127.0.0.1:7001,2=127.0.0.1:7002", "udp+tcp://[::]:7001"}};
    cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "loopback", 1), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct dgraft_replica_options options = {.directory = "member",
                                                       .members = rows[i].members,
                                                       .listen = rows[i].listen,
                                                       .apply = apply_nothing,
                                                       .first_start_ms = 1};
        cr_assert_null(dgraft_replica_open(&options, why, sizeof why), "row %zu", i);
        expect_remedy(why);
        cr_assert_neq(access("member", F_OK), 0);
    }
}

Test(without_key, a_node_is_refused_unless_the_environment_allows_it)
{
    const struct dgraft_node_options options = {
        .directory = "node", .listen = "0.0.0.0:0", .machine = {.apply = apply_no_entries}};
    struct dgraft_node *node = NULL;
    struct dgraft_why cause;
    cr_assert_eq(dgraft_node_format("node", "one", 1, "1=127.0.0.1:1", &cause), DGRAFT_OK);
    cr_assert_eq(dgraft_node_open(&options, &node, &cause), DGRAFT_STATUS_NO_KEY);
    cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "loopback", 1), 0);
    cr_assert_eq(dgraft_node_open(&options, &node, &cause), DGRAFT_STATUS_NO_KEY);
    expect_remedy(cause.text);

    cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "1", 1), 0);
    cr_assert_eq(dgraft_node_open(&options, &node, &cause), DGRAFT_OK, "%s", cause.text);
    dgraft_node_close(node);
}

Test(without_key, a_bus_listens_at_any_port_of_loopback)
{
    struct dgraft_bus_options options = {.listen = "127.0.0.1:0", .loopback_only = true};
    struct dgraft_transport *bus = NULL;
    cr_assert_eq(dgraft_bus_open(&options, &bus, why, sizeof why), DGRAFT_OK, "%s", why);
    bus->ops->close(bus);

    options.listen = "tcp://0.0.0.0:0";
    cr_assert_eq(dgraft_bus_open(&options, &bus, why, sizeof why), DGRAFT_STATUS_NO_KEY);
}

/* Opening a client sends nothing, and none of these makes a call. */
Test(without_key, a_client_is_refused_if_one_server_is_elsewhere)
{
    cr_assert_null(dgraft_kv_open("127.0.0.1:7001,192.0.2.1:7001", NULL, 0, why));
    expect_remedy(why);
    cr_assert_null(dgraft_kv_open("[::ffff:192.0.2.1]:7001", NULL, 0, why));
    struct dgraft_kv *kv = dgraft_kv_open("[::ffff:127.0.0.1]:7001", NULL, 0, why);
    cr_assert_not_null(kv, "%s", why);
    dgraft_kv_close(kv);

    const struct dgraft_caller_options options = {.servers = "tcp://[2001:db8::1]:7001"};
    cr_assert_null(dgraft_caller_open(&options, why, sizeof why));
    expect_remedy(why);
}
