/* Member 1 relays to member 2. Node 3 is a peer, but no member. */
#include "tests/unit/wire/tcp_ends.h"
#include "wire/fragments/fragment_format.h"
#include "wire/transport/tcp/tcp_relay.h"

#include <dgraft/frame.h>
#include <dgraft/sealing.h>
#include <fcntl.h>

static struct dgraft_transport *second, *third, *client;
static const uint8_t sealed_request[DGRAFT_SEAL_BYTES] = {'d', 'g', 's', 'l', 1, DGRAFT_SEAL_REQUESTS};

static void open_all(void)
{
    hold_clocks();
    open_member(FILES);
    second = open_any();
    third = open_any();
    add_peer(member, 2, second);
    add_peer(member, 3, third);
    member->ops->members_set(member, dgraft_node_set_of(1) | dgraft_node_set_of(2));
    client = open_client();
}

static void close_all(void)
{
    client->ops->close(client);
    second->ops->close(second);
    third->ops->close(third);
    close_member();
}

TestSuite(tcp_relay, .init = open_all, .fini = close_all);

static struct dgraft_address relayed(dgraft_node_id id)
{
    const struct dgraft_address address = member_address();
    return dgraft_tcp_tagged(&address, id);
}

static void send_now(struct dgraft_transport *transport, struct dgraft_address to, const void *bytes, size_t size)
{
    send_to(transport, to, bytes, size);
    transport->ops->flush(transport);
}

static void get_offer(void)
{
    send_now(member, ask(client), "pong", 4);
    expect_text(client, "pong");
}

/* Lets the member relay until this datagram arrives, and no other before it. Returns its source. */
static struct dgraft_address await_relayed(struct dgraft_transport *receiver, const void *bytes, size_t size)
{
    struct dgraft_datagram datagram;
    while (receiver->ops->receive(receiver, &datagram, 1) == 0) {
        serve_until_readable(receiver->ops->descriptor(receiver));
    }
    cr_assert(datagram.size == size && memcmp(datagram.bytes, bytes, size) == 0);
    dgraft_buffer_release(datagram.buffer);
    return datagram.source;
}

static struct dgraft_address relay_request(void)
{
    send_now(client, relayed(2), sealed_request, sizeof sealed_request);
    return await_relayed(second, sealed_request, sizeof sealed_request);
}

static void expect_unreachable(dgraft_node_id id)
{
    dgraft_tcp_client_tag_peer(client, id);
    send_now(client, relayed(id), sealed_request, sizeof sealed_request);
    serve_until_readable(client->ops->descriptor(client));
    expect_nothing(client);
    cr_assert_eq(client->ops->port_report(client, 1), DGRAFT_PORT_SUSPECT);
}

Test(tcp_relay, passes_a_members_answer_and_no_strangers)
{
    struct dgraft_transport *stranger = open_any();
    get_offer();
    const struct dgraft_address socket = relay_request();
    send_now(stranger, socket, "forged", 6);
    send_now(second, socket, "answer", 6);

    const struct dgraft_address source = await_relayed(client, "answer", 6);
    cr_assert_eq(dgraft_tcp_tag(&source), 2);
    stranger->ops->close(stranger);
}

Test(tcp_relay, reaches_only_current_members)
{
    get_offer();
    expect_unreachable(3);
    expect_unreachable(DGRAFT_NODE_ID_MAX);
    (void)relay_request();

    member->ops->members_set(member, dgraft_node_set_of(1));
    expect_unreachable(2);
    expect_nothing(second);
    expect_nothing(third);
}

Test(tcp_relay, reports_a_closed_port)
{
    get_offer();
    (void)relay_request();
    dgraft_udp_close_sockets(second);
    expect_unreachable(2);
}

Test(tcp_relay, a_member_that_is_named_itself_sees_a_link_and_answers_by_name)
{
    get_offer();
    send_now(client, relayed(1), sealed_request, sizeof sealed_request);
    struct dgraft_address source = take_source();
    cr_assert_neq(dgraft_tcp_tag(&source), 0);

    send_now(member, source, "answer", 6);
    source = await_relayed(client, "answer", 6);
    cr_assert_eq(dgraft_tcp_tag(&source), 1);
}

Test(tcp_relay, a_client_names_no_member_before_the_offer)
{
    (void)ask(client);
    send_now(client, relayed(2), sealed_request, sizeof sealed_request);
    cr_assert_eq(stats_of(client).sent_datagrams, 1);
}

/* The file has a client's items for members 0, 2 and 3, and then all that it has received. */
struct stored_stream {
    uint8_t ping[16], for_second[56], for_third[56], received[64];
};

static struct stored_stream read_stored(void)
{
    struct stored_stream stored;
    const int file = open(RELAY_STREAM, O_RDONLY);
    cr_assert_eq(read(file, &stored, sizeof stored), (ssize_t)sizeof stored);
    (void)close(file);
    return stored;
}

/* Makes a link known, and relays for it. Returns the address of its socket. */
static struct dgraft_address relay_plain(int plain, const struct stored_stream *stored)
{
    write_plain(plain, stored->ping, sizeof stored->ping);
    send_now(member, take_source(), "pong", 4);
    write_plain(plain, stored->for_third, sizeof stored->for_third);
    write_plain(plain, stored->for_second, sizeof stored->for_second);
    return await_relayed(second, sealed_request, sizeof sealed_request);
}

Test(tcp_relay, answers_the_stored_stream_alike)
{
    const struct stored_stream stored = read_stored();
    uint8_t received[sizeof stored.received];
    const int plain = connect_plain();
    send_now(second, relay_plain(plain, &stored), "relayed", 7);
    for (size_t i = 0; i < sizeof received; i++) {
        serve_until_readable(plain);
        cr_assert_eq(recv(plain, &received[i], 1, 0), 1);
    }
    cr_assert_arr_eq(received, stored.received, sizeof received);
}

Test(tcp_relay, serves_only_a_link_that_was_answered)
{
    const struct stored_stream stored = read_stored();
    const int plain = dial();
    for (unsigned i = 0; i < 2; i++) {
        write_plain(plain, stored.for_second, sizeof stored.for_second);
        write_plain(plain, stored.ping, sizeof stored.ping);
        (void)take_source();
    }
    expect_nothing(second);
}

static void relay_first_piece(const uint8_t *message, size_t message_bytes)
{
    uint8_t bytes[DGRAFT_FRAGMENT_HEADER_BYTES + DGRAFT_FRAGMENT_BYTES_MIN];
    const struct dgraft_fragment piece = {.kind = DGRAFT_FRAGMENT_PIECE,
                                          .message_bytes = (uint32_t)message_bytes,
                                          .stream = 1,
                                          .message = 1,
                                          .fragment_bytes = DGRAFT_FRAGMENT_BYTES_MIN,
                                          .payload_bytes = DGRAFT_FRAGMENT_BYTES_MIN};
    memcpy(bytes + DGRAFT_FRAGMENT_HEADER_BYTES, message, DGRAFT_FRAGMENT_BYTES_MIN);
    dgraft_fragment_encode(&piece, bytes);
    send_now(client, relayed(2), bytes, sizeof bytes);
}

Test(tcp_relay, passes_only_requests)
{
    uint8_t frames[2 * DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const struct dgraft_frame_header header = {.cluster = 1, .to = dgraft_node_set_of(2)};
    const struct dgraft_client_request request = {.client = 1, .sequence = 1, .kind = 1};
    const struct dgraft_message vote = {
        .type = DGRAFT_MESSAGE_VOTE_REQUEST, .from = 1, .term = 1, .u.vote_request.term = 1};
    const size_t request_bytes = dgraft_frame_encode_request(&header, &request, frames, &padding);
    const size_t vote_bytes = dgraft_frame_encode(&header, &vote, NULL, 0, frames + request_bytes);
    get_offer();

    send_now(client, relayed(2), frames + request_bytes, vote_bytes);
    send_now(client, relayed(2), frames, request_bytes + vote_bytes);
    relay_first_piece(frames + request_bytes, vote_bytes);
    relay_first_piece(frames, request_bytes + vote_bytes);
    send_now(client, relayed(2), (uint8_t[DGRAFT_SEAL_BYTES]){'d', 'g', 's', 'l', 1, DGRAFT_SEAL_PEERS},
             DGRAFT_SEAL_BYTES);
    send_now(client, relayed(2), (uint8_t[DGRAFT_SEAL_BYTES]){'d', 'g', 's', 'l', 1, DGRAFT_SEAL_ANSWERS},
             DGRAFT_SEAL_BYTES);
    send_now(client, relayed(2), "anything else", 13);

    send_now(client, relayed(2), frames, request_bytes);
    (void)await_relayed(second, frames, request_bytes);
    relay_first_piece(frames, request_bytes);
    (void)ask(client);
    dgraft_buffer_release(take_one(second).buffer);
}

static unsigned count_descriptors(void)
{
    unsigned count = 0;
    for (int descriptor = 0; descriptor < 500; descriptor++) {
        count += fcntl(descriptor, F_GETFD) >= 0;
    }
    return count;
}

Test(tcp_relay, its_sockets_count_against_the_limit_of_links)
{
    const struct stored_stream stored = read_stored();
    get_offer();
    const unsigned before = count_descriptors() - 1;
    for (unsigned plains = 1; plains <= 4 * KNOWN_MAX; plains++) {
        const int plain = dial();
        const bool has_strangers = plains > 2 * KNOWN_MAX;
        if (!has_strangers || plains % 2 == 0) {
            (void)relay_plain(plain, &stored);
        }
        (void)relay_request(); /* a client that is busy keeps its link */
        cr_assert_leq(count_descriptors() - before - plains, KNOWN_MAX + (has_strangers ? 16 : 0));
    }
}

Test(tcp_relay, an_idle_socket_is_closed_and_opened_again)
{
    get_offer();
    const unsigned before = count_descriptors();
    (void)relay_request(); /* the link outlasts the silence of that member */

    clock_advance_ms(CLOCK_MONOTONIC, 5001);
    expect_nothing(member);
    cr_assert_eq(count_descriptors(), before);
    (void)relay_request();
}
