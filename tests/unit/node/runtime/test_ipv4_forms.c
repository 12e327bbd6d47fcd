/* An IPv4 address that is typed has four decimal numbers. A directory that holds another form still opens. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/record.h>
#include <dgraft/replica.h>
#include <dgraft/storage.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SENTENCE "four decimal numbers"

static char folder[] = "/tmp/dgraft-ipv4-XXXXXX";
static char directory[64];
static char octal[40]; /* a loopback address of this process alone */
static char decimal[40];
static char members[48];

static void make_folder(void)
{
    temp_directory_make(folder);
    (void)snprintf(directory, sizeof directory, "%s/node", folder);
    const char *last = strrchr(own_address(decimal, 7001), '.') + 1;
    (void)snprintf(octal, sizeof octal, "%.*s0%lo:7001", (int)(last - decimal), decimal, strtoul(last, NULL, 10));
    (void)snprintf(members, sizeof members, "1=%s", octal);
}

static void remove_folder(void)
{
    temp_directory_remove(folder);
}

TestSuite(ipv4, .init = make_folder, .fini = remove_folder);

Test(ipv4, has_four_decimal_numbers_or_is_refused)
{
    static const struct {
        const char *text;
        const char *meaning; /* in a log; NULL: it has none */
    } refused[] = {{"127.0.0.010:1", "127.0.0.8:1"}, {"127.0.5:1", "127.0.0.5:1"},    {"0x7f.0.0.1:1", "127.0.0.1:1"},
                   {"2130706433:1", "127.0.0.1:1"},  {"0X7F000001:1", "127.0.0.1:1"}, {"[127.1]:1", "[127.0.0.1]:1"},
                   {"127.0.0.08:1", NULL},           {"127.0.0.256:1", NULL},         {"127.0.0.1.:1", NULL},
                   {"127.0.0.1.1:1", NULL}};
    static const char *const accepted[] = {"127.0.0.10:1",
                                           "0.0.0.0:0",
                                           "[::1]:1",
                                           "[::ffff:127.0.0.1]:1",
                                           "[fe80::1%eth0.010]:1",
                                           "face.de:1",
                                           "1.example:1",
                                           "123456789012:1",
                                           "ipc:///1:1",
                                           "inproc://1:1",
                                           "tcp://127.0.0.1:1",
                                           "",
                                           "["};
    struct dgraft_members list;
    struct dgraft_address address;
    char text[64];
    char why[300];
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        cr_assert_eq(dgraft_udp_resolve(refused[i].text, &address, why, sizeof why), DGRAFT_STATUS_ADDRESS);
        cr_assert_not_null(strstr(why, SENTENCE), "%s", why);
        (void)snprintf(text, sizeof text, "1=a:1,2=%s/learner", refused[i].text);
        cr_assert_eq(dgraft_members_parse(text, &list, why, sizeof why), DGRAFT_STATUS_CONFIG, "%s", text);
        cr_assert_not_null(strstr(why, SENTENCE), "%s", why);
        dgraft_address_normalize(refused[i].text, text, sizeof text);
        cr_assert_str_eq(text, refused[i].meaning != NULL ? refused[i].meaning : refused[i].text);
    }
    cr_assert_eq(dgraft_address_check("tls+tcp://127.1:1", NULL, 0), DGRAFT_STATUS_ADDRESS);
    cr_assert_eq(dgraft_address_check("[::ffff:127.0.0.01]:1", NULL, 0), DGRAFT_STATUS_ADDRESS);
    for (size_t i = 0; i < sizeof accepted / sizeof accepted[0]; i++) {
        cr_assert_eq(dgraft_address_check(accepted[i], NULL, 0), DGRAFT_OK, "%s", accepted[i]);
        dgraft_address_normalize(accepted[i], text, sizeof text);
        cr_assert_str_eq(text, accepted[i]);
    }
}

/* Makes the directory as version 0.1 does. */
static void format_octal(void)
{
    struct dgraft_members list;
    struct dgraft_identity identity = {.node = 1, .store = 5, .cluster_name = "replica"};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    cr_assert_eq(dgraft_members_parse_stored(members, &list, NULL, 0), DGRAFT_OK);
    identity.cluster = dgraft_cluster_id(identity.cluster_name, &list);
    list.items[0].store = identity.store;
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&list, bytes + DGRAFT_RECORD_HEADER_BYTES);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    cr_assert_eq(dgraft_storage_format(dgraft_fs_posix(), directory, &identity, &first, 1, NULL), DGRAFT_OK);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

Test(ipv4, in_a_directory_keeps_its_meaning_but_options_are_checked)
{
    const struct dgraft_node_options plain = {
        .directory = directory, .machine = {.apply = apply}, .addresses = members};
    struct dgraft_node_options wrong[3] = {plain, plain, plain};
    struct dgraft_node *node = NULL;
    struct dgraft_why why = {.text = ""};
    char address[64];
    format_octal();
    cr_assert_eq(dgraft_node_open(&plain, &node, &why), DGRAFT_OK, "%s", why.text);
    dgraft_node_address(node, address, sizeof address);
    dgraft_node_close(node);
    cr_assert_str_eq(address, decimal);
    wrong[0].listen = octal;
    wrong[1].addresses = "1=127.1:7001";
    wrong[2].multicast = "239.1:7002";
    cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "1", 1), 0); /* for the group */
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        cr_assert_neq(dgraft_node_open(&wrong[i], &node, &why), DGRAFT_OK, "%zu", i);
        cr_assert_not_null(strstr(why.text, SENTENCE), "%s", why.text);
    }
}

static size_t apply_command(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

Test(ipv4, in_a_replicas_list_is_refused_only_at_the_first_start)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    char two[100];
    struct dgraft_replica_options options = {.directory = directory, .id = 1, .apply = apply_command};
    (void)snprintf(two, sizeof two, "1=%s,2=%s", decimal, octal);
    options.members = two;
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert_not_null(strstr(why, SENTENCE), "%s", why);
    options.members = members;
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert_not_null(strstr(why, SENTENCE), "%s", why);
    format_octal();
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    cr_assert_not_null(replica, "%s", why);
    dgraft_replica_close(replica);
}
