/* A follower that catches up over a transport with connections, and how a pair's halves are treated. */
#include "node/driver/send/frame_send.h"
#include "tests/unit/node/driver/driver_rig.h"
#include "wire/transport/nng/pair_address.h"

#include <criterion/criterion.h>

#define KIB UINT64_C(1024)

static struct rig_cluster cluster;
static struct dgraft_driver *leader;
static dgraft_node_id behind;
static dgraft_node_id healthy;

static void begin(void)
{
    rig_open(&cluster, 3, 20, 2, 1000);
    cluster.has_connections = true;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].machine.padding = 60000;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 1000));
    leader = cluster.nodes[rig_lead(&cluster)].driver;
    behind = rig_lead(&cluster) % 3 + 1;
    healthy = behind % 3 + 1;
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(connections, .init = begin, .fini = end);

static void fall_behind_the_snapshot(void)
{
    cluster.cut = dgraft_node_set_of(behind);
    rig_commit(&cluster, 45);
    rig_run(&cluster, 1000);
}

Test(connections, carry_each_chunk_once)
{
    fall_behind_the_snapshot();
    const uint64_t before = leader->snapshotter.stats.chunks_sent;
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000) && rig_installed(&cluster, behind));
    cr_assert_leq(leader->snapshotter.stats.chunks_sent - before, 64);
}

Test(connections, carry_a_snapshot_although_messages_are_lost)
{
    fall_behind_the_snapshot();
    cluster.cut = 0;
    cluster.lose_of_8 = 1;
    cr_assert(rig_settled(&cluster, 30000) && rig_installed(&cluster, behind));
}

Test(connections, get_no_chunk_again_until_a_later_heartbeat_is_answered)
{
    fall_behind_the_snapshot();
    const uint64_t before = leader->snapshotter.stats.chunks_sent;
    cluster.cut = 0;
    while (leader->snapshotter.stats.chunks_sent < before + 10) {
        rig_run(&cluster, 1);
    }

    cluster.nodes[behind].busy_until_ns = UINT64_MAX;
    rig_run(&cluster, 2);
    const uint64_t sent = leader->snapshotter.stats.chunks_sent;
    rig_run(&cluster, leader->base.options.core.election_timeout_ns / RIG_MS - 10);
    cr_assert_eq(leader->snapshotter.stats.chunks_sent, sent);
}

/* Returns how many bytes may leave for a follower whose next entry is committed, or is not. */
static size_t budget_for(dgraft_node_id id, dgraft_index commit)
{
    const struct peer_flow *peer = &leader->sender.flow.peers[id];
    const struct dgraft_action_send send = {
        .receivers = dgraft_node_set_of(id),
        .message.u.append = {.prev.index = peer->count > 0 ? peer->newest.last : 1000, .commit = commit}};
    const struct flow_choice choice = dgraft_sender_flow_choose(&leader->sender, &send);
    cr_assert_eq(choice.in_fragments, 0);
    return choice.in_datagrams != 0 ? choice.datagrams_bytes : 0;
}

static void put_in_flight(dgraft_node_id id, uint64_t bytes)
{
    dgraft_sender_flow_sent(&leader->sender, dgraft_node_set_of(id), &(struct flow_sent){.last = 1001, .bytes = bytes});
}

Test(connections, limit_only_committed_entries)
{
    cr_assert_eq(budget_for(healthy, 1000), SIZE_MAX);
    cr_assert_eq(budget_for(behind, 2000), 256 * KIB);
    put_in_flight(behind, 256 * KIB);
    cr_assert_eq(budget_for(behind, 2000), 0);
}

Test(connections, give_a_quick_path_more)
{
    dgraft_sender_flow_chunk_sent(&leader->sender, behind);
    dgraft_sender_flow_chunks_delivered(&leader->sender, behind, 8192 * KIB);
    cr_assert_geq(budget_for(behind, 2000), 4096 * KIB);
}

Test(connections, give_a_follower_that_catches_up_more_than_the_load_takes)
{
    (void)budget_for(healthy, 1000);
    put_in_flight(healthy, 2048 * KIB);
    cr_assert_eq(budget_for(behind, 2000), 3072 * KIB);

    (void)budget_for(healthy, 2000); /* two that catch up must not drive each other */
    cr_assert_eq(budget_for(behind, 2000), 256 * KIB);
}

/* Lets the watched entry be overdue, while commits go on. */
static void make_commits_late(void)
{
    const dgraft_time_ns now_ns = leader->base.now_ns;
    leader->sender.yield.watch = (struct commit_watch){
        .commit = leader->base.commit, .advanced_ns = now_ns, .watched = UINT64_MAX, .since_ns = now_ns - 100 * RIG_MS};
    dgraft_sender_yield_update(&leader->sender);
}

static void fill_link(void)
{
    dgraft_sender_yield_note_trip(&leader->sender, healthy, 500 * RIG_MS);
    make_commits_late();
}

Test(connections, keep_their_window_if_commits_are_late_on_a_free_link)
{
    (void)budget_for(behind, 1000000);
    make_commits_late();
    cr_assert_eq(budget_for(behind, 1000000), 256 * KIB);
}

Test(connections, give_little_to_a_follower_that_is_far_behind_while_commits_are_late)
{
    (void)budget_for(healthy, 1001);
    (void)budget_for(behind, 1000000);
    fill_link();
    cr_assert_eq(budget_for(behind, 1000000), TRICKLE_BYTES);
    cr_assert_eq(budget_for(healthy, 1001), 256 * KIB);

    dgraft_sender_flow_chunk_sent(&leader->sender, behind);
    leader->base.now_ns += 10 * RIG_MS;
    dgraft_sender_flow_chunks_delivered(&leader->sender, behind, TRICKLE_BYTES);
    cr_assert_eq(budget_for(behind, 1000000), 0);
    leader->base.now_ns += 30 * RIG_MS;
    cr_assert_eq(budget_for(behind, 1000000), TRICKLE_BYTES);
}

Test(connections, keep_serving_a_follower_whose_program_waits_unless_it_lacks_much_more)
{
    dgraft_sender_yield_note_waiting(&leader->sender, behind);
    leader->sender.flow.peers[behind].newest = (struct flow_sent){.last = 1, .bytes = KIB};
    (void)budget_for(behind, 1200);
    fill_link();
    cr_assert_eq(budget_for(behind, 1200), 256 * KIB);

    (void)budget_for(behind, 1000000);
    fill_link();
    cr_assert_eq(budget_for(behind, 1000000), TRICKLE_BYTES);
}

Test(connections, let_a_follower_yield_until_it_has_nearly_caught_up)
{
    leader->sender.flow.peers[behind].newest = (struct flow_sent){.last = 1, .bytes = KIB};
    dgraft_sender_yield_note_waiting(&leader->sender, behind);
    (void)budget_for(behind, 1000000);
    make_commits_late();
    leader->sender.yield.watch.since_ns = 0;

    (void)budget_for(behind, 1200);
    dgraft_sender_yield_update(&leader->sender);
    cr_assert_eq(leader->sender.yield.yielding, dgraft_node_set_of(behind));
    (void)budget_for(behind, 1050);
    dgraft_sender_yield_update(&leader->sender);
    cr_assert_eq(leader->sender.yield.yielding, 0);
}

static size_t sent_bytes;

static enum dgraft_status note_size(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    (void)transport;
    sent_bytes = outgoing->pieces[0].iov_len;
    return DGRAFT_OK;
}

Test(connections, carry_a_large_answer_whole_on_a_bus)
{
    static uint8_t answer[5000];
    static const struct dgraft_transport_ops ops = {.send = note_size};
    struct dgraft_transport pair = {
        .ops = &ops, .datagram_bytes_max = 1232, .peer_bytes_max = 2048 * KIB, .one_send_for_all = true};
    struct dgraft_outgoing frame = {
        .address.size = 16, .pieces = &(struct iovec){answer, sizeof answer}, .piece_count = 1};
    dgraft_pair_tag_set(&frame.address, PAIR_TAG_BUS);
    cr_assert_not(dgraft_frame_send(&pair, leader->sender.fragments, 0, &frame, (struct frame_options){0}).fragmented);
    cr_assert_eq(sent_bytes, sizeof answer);
}

static const struct dgraft_transport_ops *memory_ops;

static size_t receive_as_clients(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    const size_t taken = memory_ops->receive(transport, out, count);
    for (size_t i = 0; i < taken; i++) {
        dgraft_pair_tag_set(&out[i].source, PAIR_TAG_CLIENTS);
    }
    return taken;
}

Test(connections, refuse_members_at_the_clients_socket)
{
    static struct dgraft_transport_ops ops;
    struct dgraft_transport *transport = cluster.nodes[behind].transport;
    memory_ops = transport->ops;
    ops = *memory_ops;
    ops.receive = receive_as_clients;
    transport->ops = &ops;
    transport->one_send_for_all = true;

    rig_commit(&cluster, 1);
    cr_assert_not(rig_settled(&cluster, 100));
    cr_assert_gt(rig_status(&cluster, behind).refused[DGRAFT_REFUSAL_SENDER], 0);
}
