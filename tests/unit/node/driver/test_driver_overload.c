/* When a node drops clients' requests, so that the members still hear each other. */
#include "driver_rig.h"
#include "node/protocol/request_kinds.h"

#include <dgraft/sealing.h>

#include <criterion/criterion.h>
#include <stdio.h>

#define PER_TURN     512u /* datagrams that a turn receives at most */
#define HEARTBEAT_MS 10u
#define SOON_MS      60u /* a little longer than a node bears a crowd */

enum sockets { SHARED, SHARED_WITH_KEY, APART, APART_WITH_KEY };

static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of the crowd"};
static struct rig_cluster cluster;
static struct dgraft_transport *client;
static struct dgraft_transport_ops socket_ops;
static uint64_t served;

static void count_request(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    (void)context, (void)driver;
    served += request->request.sequence; /* 1 for a probe, 0 for the crowd */
}

static int give_descriptor(const struct dgraft_transport *transport)
{
    (void)transport;
    return 1000; /* nobody waits for it */
}

static struct dgraft_transport *open_socket(const char *name, dgraft_node_id id)
{
    char address[16];
    struct dgraft_transport *transport = NULL;
    (void)snprintf(address, sizeof address, "%s:%u", name, id);
    cr_assert_eq(dgraft_memory_open(cluster.hub, address, 1400, 8 * PER_TURN, &transport), DGRAFT_OK);
    return transport;
}

static void seal(struct dgraft_transport **transport, enum dgraft_seal_side side)
{
    const struct dgraft_seal_options options = {.side = side, .key = &key, .cluster = side == DGRAFT_SIDE_PEER};
    cr_assert_eq(dgraft_sealed_open(*transport, &options, transport), DGRAFT_OK);
}

static void open_sockets(struct rig_node *node, enum sockets sockets)
{
    struct dgraft_transport **clients = &node->options.client_transport;
    node->transport = open_socket("node", node->id);
    if (sockets == APART || sockets == APART_WITH_KEY) {
        *clients = open_socket("clients", node->id);
    }
    if (sockets == SHARED_WITH_KEY) {
        const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_SERVER, .key = &key};
        seal(&node->transport, DGRAFT_SIDE_PEER);
        cr_assert_eq(dgraft_sealed_open_beside(node->transport, &options, clients), DGRAFT_OK);
    } else if (sockets == APART_WITH_KEY) {
        socket_ops = *(*clients)->ops;
        socket_ops.descriptor = give_descriptor;
        (*clients)->ops = &socket_ops;
        seal(&node->transport, DGRAFT_SIDE_PEER);
        seal(clients, DGRAFT_SIDE_SERVER);
    }
}

/* Returns the leader. */
static dgraft_node_id start_cluster(enum sockets sockets)
{
    rig_open(&cluster, 3, 1000, 100, 1024);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        struct rig_node *node = &cluster.nodes[id];
        node->options.requests.request = count_request;
        node->options.core.heartbeat_interval_ns = HEARTBEAT_MS * RIG_MS;
        open_sockets(node, sockets);
    }
    client = open_socket("client", 1);
    if (sockets == SHARED_WITH_KEY || sockets == APART_WITH_KEY) {
        seal(&client, DGRAFT_SIDE_CLIENT);
    }
    rig_start_all(&cluster);
    return rig_lead(&cluster);
}

static void close_cluster(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        struct rig_node *node = &cluster.nodes[id];
        dgraft_driver_close(node->driver);
        node->driver = NULL;
        if (node->options.client_transport != NULL) {
            node->options.client_transport->ops->close(node->options.client_transport);
        }
    }
    client->ops->close(client);
    rig_close(&cluster);
}

TestSuite(driver_overload, .fini = close_cluster);

static void send_requests(const char *name, dgraft_node_id id, struct dgraft_client_request request, unsigned count)
{
    static const uint8_t zeros[8];
    char address[16];
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    request.client = 5;
    const size_t head_bytes = dgraft_frame_encode_request(&(struct dgraft_frame_header){0}, &request, head, &padding);
    const struct iovec pieces[3] = {{head, head_bytes},
                                    {(void *)(uintptr_t)request.payload, request.payload_bytes},
                                    {(void *)(uintptr_t)zeros, padding}};
    struct dgraft_outgoing outgoing = {.pieces = pieces, .piece_count = request.payload_bytes > 0 ? 3 : 1};
    (void)snprintf(address, sizeof address, "%s:%u", name, id);
    dgraft_memory_address(address, &outgoing.address);
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(client->ops->send(client, &outgoing), DGRAFT_OK);
        client->ops->flush(client);
    }
}

/* For so many turns, a node gets as many requests as a turn can receive. */
static void flood(dgraft_node_id id, uint32_t kind, unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        send_requests("node", id, (struct dgraft_client_request){.kind = kind}, PER_TURN);
        rig_run(&cluster, 1);
    }
}

/* Returns whether a request is served while the flood goes on. */
static bool serves(dgraft_node_id id, uint32_t kind, uint32_t payload_bytes)
{
    uint8_t payload[1032] = {0};
    const struct dgraft_client_request probe = {
        .sequence = 1, .kind = kind, .payload = payload, .payload_bytes = payload_bytes};
    dgraft_put_u32(payload, DGRAFT_ADMIN_STATUS_BRIEF);
    served = 0;
    send_requests("node", id, probe, 1);
    flood(id, KV_GET, 2);
    return served == 1;
}

static void expect_follower_to_drop(enum sockets sockets)
{
    const dgraft_node_id follower = start_cluster(sockets) % 3 + 1;
    flood(follower, KV_GET, 45);
    cr_assert(serves(follower, KV_PUT, 8));
    flood(follower, KV_GET, 10);
    cr_assert_not(serves(follower, KV_PUT, 1024));
    cr_assert_not(serves(follower, CALLER_QUERY, 8));
    cr_assert_not(serves(follower, DGRAFT_ADMIN_STATUS, 4));
    cr_assert(serves(follower, KV_PUT, 1025));
    cr_assert(serves(follower, DGRAFT_ADMIN_STATUS, 0));
    cr_assert(serves(follower, DGRAFT_ADMIN_TRANSFER, 16));
    cr_assert(serves(follower, REPLICA_WHO, 8));
    cr_assert_not(serves(follower, CALLER_SUBMIT, 8));
    rig_run(&cluster, 1);
    cr_assert(serves(follower, KV_PUT, 8), "after one turn that was not crowded");
}

Test(driver_overload, is_dropped_by_a_follower_without_a_key)
{
    expect_follower_to_drop(SHARED);
}

Test(driver_overload, is_dropped_by_a_follower_with_a_key)
{
    expect_follower_to_drop(SHARED_WITH_KEY);
}

Test(driver_overload, is_dropped_by_a_leader_only_if_it_hears_no_majority)
{
    const dgraft_node_id leader = start_cluster(SHARED);
    cluster.cut = dgraft_node_set_of(leader % 3 + 1);
    for (unsigned i = 0; i < SOON_MS; i++) {
        cr_assert(serves(leader, KV_PUT, 8), "after %u ms", 2 * i);
    }
    cluster.cut |= dgraft_node_set_of((leader + 1) % 3 + 1);
    flood(leader, KV_GET, 2 * HEARTBEAT_MS + 2);
    cr_assert_not(serves(leader, KV_PUT, 8));
    cluster.cut = 0;
    flood(leader, KV_GET, 2 * HEARTBEAT_MS);
    cr_assert_not(serves(leader, KV_PUT, 8), "the crowd would drown the followers' answers again");
    cr_assert_eq(rig_status(&cluster, leader).core.role, DGRAFT_ROLE_LEADER);
}

/* Floods a follower that has lost its leader, and returns it. */
static dgraft_node_id flood_without_leader(void)
{
    const dgraft_node_id follower = start_cluster(SHARED) % 3 + 1;
    cluster.cut = dgraft_node_set_of(follower % 3 + 1) | dgraft_node_set_of((follower + 1) % 3 + 1);
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, follower).core.leader, 0);
    flood(follower, KV_GET, SOON_MS);
    return follower;
}

Test(driver_overload, is_dropped_for_another_second_without_a_leader)
{
    const dgraft_node_id follower = flood_without_leader();
    rig_run(&cluster, 900);
    cr_assert_not(serves(follower, KV_PUT, 8));
    rig_run(&cluster, 1010);
    cr_assert(serves(follower, KV_PUT, 8));
}

Test(driver_overload, leaves_room_for_an_operators_local_read)
{
    const dgraft_node_id follower = flood_without_leader();
    uint8_t payload[16] = {0};
    dgraft_put_u32(payload + 4, KV_READ_LOCAL);
    cr_assert_not(serves(follower, KV_GET, sizeof payload));
    served = 0;
    for (const uint32_t *kind = (const uint32_t[]){KV_GET, KV_LIST, KV_LIST_VALUES, KV_PUT, 0}; *kind != 0; kind++) {
        const struct dgraft_client_request local = {
            .sequence = 1, .kind = *kind, .payload = payload, .payload_bytes = sizeof payload};
        send_requests("node", follower, local, 1);
    }
    flood(follower, KV_GET, 2);
    cr_assert_eq(served, 3);
}

Test(driver_overload, is_served_again_as_soon_as_there_is_a_leader)
{
    const dgraft_node_id follower = flood_without_leader();
    cluster.cut = 0;
    rig_run(&cluster, 700);
    cr_assert_neq(rig_status(&cluster, follower).core.leader, 0);
    cr_assert(serves(follower, KV_PUT, 8));
}

Test(driver_overload, is_not_made_by_other_traffic)
{
    const dgraft_node_id follower = start_cluster(SHARED) % 3 + 1;
    flood(follower, REPLICA_WHO, SOON_MS);
    cr_assert(serves(follower, KV_PUT, 8));
}

/* Both sockets are always full. */
static void expect_all_to_be_served(enum sockets sockets)
{
    const dgraft_node_id follower = start_cluster(sockets) % 3 + 1;
    for (unsigned i = 0; i < SOON_MS; i++) {
        send_requests("clients", follower, (struct dgraft_client_request){.sequence = 1, .kind = KV_GET}, PER_TURN);
        flood(follower, KV_GET, 1);
    }
    cr_assert_eq(served, (uint64_t)SOON_MS * PER_TURN);
}

Test(driver_overload, is_served_on_a_socket_of_its_own_without_a_key)
{
    expect_all_to_be_served(APART);
}

Test(driver_overload, is_served_on_a_socket_of_its_own_with_a_key)
{
    expect_all_to_be_served(APART_WITH_KEY);
}
