/* Who may ask what: the options that turn the answers to raftctl on, and the monitors' key. */
#include "node/client/kv/kv_frontend.h"
#include "node/protocol/admin_payload.h"
#include "tests/support/harness.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <dgraft/replica.h>
#include <ftw.h>
#include <jansson.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_NS  UINT64_C(60000000000)
#define SILENCE_NS UINT64_C(300000000)

static char folder[] = "/tmp/dgraft-admin-XXXXXX";
static char address[64];
static char members[80];
static atomic_uint served; /* requests that reached the program */

static void enter(void)
{
    cr_assert(mkdtemp(folder) != NULL && chdir(folder) == 0);
    (void)own_address(address, 7001);
    (void)snprintf(members, sizeof members, "1=%s", address);
}

static int remove_file(const char *path, const struct stat *about, int type, struct FTW *walk)
{
    (void)about, (void)type, (void)walk;
    return remove(path);
}

static void leave(void)
{
    (void)nftw(folder, remove_file, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(access, .init = enter, .fini = leave);

static enum client_outcome_state ask(const char *key_file, uint32_t kind, dgraft_time_ns timeout_ns)
{
    char why[CLIENT_WHY_BYTES];
    struct client_engine *client = NULL;
    struct client_request request = {.kind = kind, .server = 0};
    cr_assert_eq(dgraft_client_open(address, key_file, timeout_ns, &client, why, sizeof why), DGRAFT_OK, "%s", why);
    dgraft_client_call(client, &request);
    const enum client_outcome_state fate = request.outcome.state;
    dgraft_client_clear(&request);
    dgraft_client_close(client);
    return fate;
}

/* Asks the only member, which has no `save`, for a snapshot. */
static void expect_refused_snapshot(void)
{
    char why[CLIENT_WHY_BYTES];
    uint8_t payload[ADMIN_PAYLOAD_BYTES_MAX];
    struct client_engine *client = NULL;
    struct client_request request = {.kind = DGRAFT_ADMIN_STATUS, .server = 0};
    cr_assert_eq(dgraft_client_open(address, NULL, ANSWER_NS, &client, why, sizeof why), DGRAFT_OK, "%s", why);
    dgraft_client_call(client, &request);
    json_t *status = json_loadb((const char *)request.outcome.answer, request.outcome.answer_bytes, 0, NULL);
    const char *disk_id = json_string_value(json_object_get(status, "store"));
    cr_assert_not_null(disk_id);
    const uint32_t size = dgraft_snapshot_payload_encode(strtoull(disk_id, NULL, 16), 1, payload);
    json_decref(status);
    dgraft_client_clear(&request);

    request =
        (struct client_request){.kind = DGRAFT_ADMIN_SNAPSHOT, .payload = payload, .payload_bytes = size, .server = 0};
    dgraft_client_call(client, &request);
    cr_assert_eq(request.outcome.state, CLIENT_NOT_DONE);
    cr_assert_not_null(strstr(request.outcome.why, "cannot save"), "%s", request.outcome.why);
    dgraft_client_clear(&request);
    dgraft_client_close(client);
}

static size_t apply_one(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

Test(access, a_replica_answers_if_it_has_members_or_is_told_to)
{
    for (unsigned i = 0; i < 6; i++) {
        char why[512];
        char directory[8];
        (void)snprintf(directory, sizeof directory, "r%u", i / 3);
        const struct dgraft_replica_options options = {.directory = directory,
                                                       .members = i < 3 ? NULL : members,
                                                       .listen = address,
                                                       .apply = apply_one,
                                                       .admin = (enum dgraft_replica_admin)(i % 3)};
        static const enum client_outcome_state expected[] = {CLIENT_NOT_DONE, CLIENT_DONE, CLIENT_NOT_DONE,
                                                             CLIENT_DONE,     CLIENT_DONE, CLIENT_NOT_DONE};
        struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
        cr_assert_not_null(replica, "%s", why);
        cr_assert_eq(ask(NULL, DGRAFT_ADMIN_STATUS, ANSWER_NS), expected[i], "case %u", i);
        if (expected[i] == CLIENT_DONE) {
            expect_refused_snapshot();
        }
        cr_assert_eq(ask(NULL, 0x64670003, ANSWER_NS), CLIENT_UNKNOWN, "a reserved kind opens no session");
        cr_assert_eq(ask(NULL, 0x64670004, ANSWER_NS), CLIENT_UNKNOWN, "a reserved kind submits no command");
        dgraft_replica_close(replica);
    }
}

static atomic_bool hangs;

static size_t apply_slowly(void *state, const void *command, size_t size, void *result)
{
    hangs = true;
    AWAIT(!hangs);
    return apply_one(state, command, size, result);
}

static void ignore_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)end, (void)result;
}

Test(access, status_and_metrics_do_not_wait_for_apply)
{
    char why[512];
    const struct dgraft_replica_options options = {.directory = "r", .members = members, .apply = apply_slowly};
    const struct dgraft_replica_call call = {.done = ignore_end, .timeout_ms = 60000};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    cr_assert_not_null(replica, "%s", why);
    cr_assert_eq(dgraft_replica_submit_async(replica, "+", 1, &call), DGRAFT_REPLICA_STARTED);
    AWAIT(hangs);
    cr_expect_eq(ask(NULL, DGRAFT_ADMIN_STATUS, ANSWER_NS), CLIENT_DONE);
    cr_expect_eq(ask(NULL, DGRAFT_ADMIN_METRICS, ANSWER_NS), CLIENT_DONE);
    hangs = false;
    dgraft_replica_close(replica);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_client_answer answer = {.client = request->request.client,
                                                .sequence = request->request.sequence,
                                                .kind = request->request.kind,
                                                .result = DGRAFT_CLIENT_OK};
    (void)context;
    served++;
    dgraft_driver_answer(driver, &request->source, &answer);
}

/* Draws a cluster's key, and writes it and its monitors' key to files. */
static struct dgraft_key make_key(const char *cluster_file, const char *monitor_file)
{
    char why[256];
    struct dgraft_key key;
    struct dgraft_key monitors;
    cr_assert_eq(dgraft_key_draw(&key), DGRAFT_OK);
    dgraft_key_for_monitors(&key, &monitors);
    cr_assert_eq(dgraft_key_name(&monitors), dgraft_key_name(&key));
    cr_assert_eq(dgraft_key_write(cluster_file, &key, why, sizeof why), DGRAFT_OK);
    cr_assert_eq(dgraft_key_write(monitor_file, &monitors, why, sizeof why), DGRAFT_OK);
    return key;
}

static struct dgraft_node *open_node(struct dgraft_node_options options)
{
    struct dgraft_why why;
    struct dgraft_node *node = NULL;
    options.directory = "n";
    options.machine.apply = apply;
    options.requests.request = serve;
    cr_assert_eq(dgraft_node_format("n", "demo", 1, members, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    return node;
}

Test(access, without_the_option_all_kinds_are_the_programs_and_monitors_get_none)
{
    const struct dgraft_key key = make_key("cluster", "monitor");
    struct dgraft_node *node = open_node((struct dgraft_node_options){.key = &key});
    cr_assert_eq(ask("monitor", DGRAFT_ADMIN_STATUS, SILENCE_NS), CLIENT_UNREACHABLE);
    cr_assert_eq(served, 0);
    cr_assert_eq(ask("cluster", DGRAFT_ADMIN_STATUS, ANSWER_NS), CLIENT_DONE);
    cr_assert_gt(served, 0);
    dgraft_node_close(node);
}

Test(access, a_monitor_gets_the_status_and_reaches_nothing_else)
{
    static const uint32_t others[] = {2,  5,          6,          7,          8,          12,        14,
                                      15, 0x64670001, 0x64670002, 0x64670003, 0x64670004, 0x64670005};
    const struct dgraft_key key = make_key("cluster", "monitor");
    struct dgraft_node *node = open_node((struct dgraft_node_options){.key = &key, .admin = true, .forward = true});
    cr_assert_eq(ask("monitor", DGRAFT_ADMIN_STATUS, ANSWER_NS), CLIENT_DONE);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        cr_assert_eq(ask("monitor", others[i], ANSWER_NS), CLIENT_NOT_DONE, "kind %u", others[i]);
    }
    cr_assert_eq(served, 0);
    cr_assert_eq(ask("cluster", 15, ANSWER_NS), CLIENT_DONE);
    cr_assert_gt(served, 0);
    dgraft_node_close(node);
}

/* Waits until the node has taken the new keys. */
static void change_keys(struct dgraft_node *node, const struct dgraft_key *key, const struct dgraft_key *other)
{
    struct dgraft_why why;
    struct dgraft_driver_status status;
    cr_assert_eq(dgraft_node_change_keys(node, key, other, &why), DGRAFT_OK, "%s", why.text);
    AWAIT((dgraft_node_status(node, &status),
           status.keys[0] == dgraft_key_name(key) && (status.keys[1] != 0) == (other != NULL)));
}

Test(access, monitors_of_both_keys_are_answered_during_a_key_change)
{
    const struct dgraft_key old = make_key("old", "old-monitor");
    const struct dgraft_key next = make_key("next", "next-monitor");
    struct dgraft_node *node = open_node((struct dgraft_node_options){.key = &old, .admin = true});
    change_keys(node, &next, &old);
    cr_assert_eq(ask("old-monitor", DGRAFT_ADMIN_STATUS, ANSWER_NS), CLIENT_DONE);
    cr_assert_eq(ask("next-monitor", DGRAFT_ADMIN_STATUS, ANSWER_NS), CLIENT_DONE);
    cr_assert_eq(ask("old-monitor", 14, ANSWER_NS), CLIENT_NOT_DONE);
    change_keys(node, &next, NULL);
    cr_assert_eq(ask("old-monitor", DGRAFT_ADMIN_STATUS, SILENCE_NS), CLIENT_UNREACHABLE);
    dgraft_node_close(node);
}

/* The kind in a key file is only a label: the bytes must be useless as a clients' key. */
Test(access, a_monitors_key_under_another_label_gains_nothing)
{
    char why[256];
    const struct dgraft_key key = make_key("cluster", "monitor");
    struct dgraft_node *node = open_node((struct dgraft_node_options){.key = &key, .admin = true});
    struct dgraft_key relabelled;
    dgraft_key_for_monitors(&key, &relabelled);
    relabelled.kind = DGRAFT_KEY_CLIENTS;
    cr_assert_eq(dgraft_key_write("relabelled", &relabelled, why, sizeof why), DGRAFT_OK);
    cr_assert_eq(ask("relabelled", 14, ANSWER_NS), CLIENT_NOT_DONE);
    cr_assert_eq(served, 0);
    dgraft_node_close(node);
}

/* Sends bytes sealed with a key, and waits until the node has counted a refusal for this reason. */
static void expect_refusal(struct dgraft_node *node, const struct dgraft_key *key, struct iovec bytes,
                           enum dgraft_refusal reason)
{
    char why[256];
    struct dgraft_transport *udp = NULL;
    struct dgraft_transport *sealed = NULL;
    struct dgraft_driver_status status;
    struct dgraft_outgoing outgoing = {.class_ = DGRAFT_SEND_ONE_WAY, .pieces = &bytes, .piece_count = 1};
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_CLIENT, .key = key};
    cr_assert_eq(dgraft_udp_open(&(struct dgraft_udp_options){.listen = NULL}, &udp, why, sizeof why), DGRAFT_OK);
    cr_assert_eq(dgraft_sealed_open(udp, &options, &sealed), DGRAFT_OK);
    cr_assert_eq(dgraft_udp_resolve(address, &outgoing.address, why, sizeof why), DGRAFT_OK);
    cr_assert_eq(sealed->ops->send(sealed, &outgoing), DGRAFT_OK);
    sealed->ops->flush(sealed);
    AWAIT((dgraft_node_status(node, &status), status.refused[reason] != 0));
    cr_assert_eq(status.refused[reason], 1);
    sealed->ops->close(sealed);
}

/* A node that forwards takes answers at its clients' socket, and large requests arrive there in fragments. */
Test(access, a_monitor_sends_neither_answers_nor_fragments)
{
    static const uint8_t large[4000];
    const struct dgraft_key key = make_key("cluster", "monitor");
    struct dgraft_node *node = open_node((struct dgraft_node_options){.key = &key, .admin = true, .forward = true});
    struct dgraft_key monitors;
    uint8_t frame[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const struct dgraft_client_answer answer = {.client = 1, .sequence = 1, .kind = 4, .result = DGRAFT_CLIENT_OK};
    const size_t size = dgraft_frame_encode_answer(&(struct dgraft_frame_header){.from = 2}, &answer, frame, &padding);
    dgraft_key_for_monitors(&key, &monitors);
    expect_refusal(node, &monitors, (struct iovec){frame, size}, DGRAFT_REFUSAL_KEY);

    char why[CLIENT_WHY_BYTES];
    struct client_engine *client = NULL;
    struct client_request request = {.kind = DGRAFT_ADMIN_STATUS, .payload = large, .payload_bytes = sizeof large};
    cr_assert_eq(dgraft_client_open(address, "monitor", SILENCE_NS, &client, why, sizeof why), DGRAFT_OK);
    dgraft_client_call(client, &request);
    cr_assert_neq(request.outcome.state, CLIENT_DONE);
    dgraft_client_clear(&request);
    dgraft_client_close(client);
    dgraft_node_close(node);
}
