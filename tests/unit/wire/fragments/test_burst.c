/* Bursts: how they are cut and reassembled, and that a broken one harms no other message. */
#include "wire/fragments/flow/burst.h"
#include "wire/posix/time_units.h"

#include <criterion/criterion.h>
#include <string.h>

enum { DATAGRAM_BYTES = 1400, FRAGMENT_BYTES = 1352, MESSAGE_BYTES = 2 * FRAGMENT_BYTES, PACKETS_MAX = 512 };

static struct packet {
    uint8_t bytes[DATAGRAM_BYTES];
    size_t size;
} packets[PACKETS_MAX];

static size_t packet_count;
static uint8_t message[70000];
static struct dgraft_memory_hub *hub;
static struct dgraft_transport *transport;
static struct dgraft_fragments *sender;
static struct dgraft_fragments *receiver;
static struct dgraft_address peer;
static struct dgraft_address stranger;
static dgraft_time_ns now_ns = NS_PER_S;

static void capture(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    (void)context, (void)from, (void)to;
    cr_assert_lt(packet_count, PACKETS_MAX);
    memcpy(packets[packet_count].bytes, bytes, size);
    packets[packet_count++].size = size;
}

static void open_ends(size_t incoming_bytes_max)
{
    for (size_t i = 0; i < sizeof message; i++) {
        message[i] = (uint8_t)(i % 251);
    }
    dgraft_memory_address("peer", &peer);
    dgraft_memory_address("stranger", &stranger);

    hub = dgraft_memory_hub_open(capture, NULL);
    cr_assert_eq(dgraft_memory_open(hub, "self", DATAGRAM_BYTES, 1, &transport), DGRAFT_OK);
    cr_assert_eq(transport->ops->peer_add(transport, 2, "peer"), DGRAFT_OK);

    const struct dgraft_fragments_options options = {.seed = 1,
                                                     .message_bytes_max = sizeof message,
                                                     .incoming_bytes_max = incoming_bytes_max,
                                                     .outgoing_bytes_max = 1 << 20};
    cr_assert_eq(dgraft_fragments_open(&options, transport, &sender), DGRAFT_OK);
    cr_assert_eq(dgraft_fragments_open(&options, transport, &receiver), DGRAFT_OK);
}

static void close_ends(void)
{
    transport->ops->close(transport);
    dgraft_fragments_close(sender);
    dgraft_fragments_close(receiver);
    dgraft_memory_hub_close(hub);
}

/* Both send a message of two fragments, and return the first. */
static const struct packet *send_burst(void)
{
    const struct iovec piece = {message, MESSAGE_BYTES};
    dgraft_burst_send(sender,
                      &(struct dgraft_outgoing){.to = dgraft_node_set_of(2), .pieces = &piece, .piece_count = 1});
    return &packets[packet_count - 2];
}

static const struct packet *send_acknowledged(void)
{
    const struct iovec piece = {message, MESSAGE_BYTES};
    cr_assert_eq(dgraft_fragments_send(sender, now_ns, &peer, 0, &piece, 1), DGRAFT_OK);
    transport->ops->flush(transport);
    return &packets[packet_count - 2];
}

/* Returns the size of the message that the packet completes; 0: none. */
static size_t arrive(const struct packet *packet, const struct dgraft_address *from)
{
    const struct dgraft_datagram datagram = {.bytes = packet->bytes, .size = packet->size, .source = *from};
    struct dgraft_datagram whole;
    if (!dgraft_fragments_receive(receiver, now_ns++, &datagram, &whole, NULL)) {
        return 0;
    }

    cr_assert_eq(memcmp(whole.bytes, message, whole.size), 0);
    dgraft_buffer_release(whole.buffer);
    return whole.size;
}

static void break_bursts(unsigned count, const struct dgraft_address *from)
{
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(arrive(send_burst(), from), 0);
    }
}

static struct dgraft_fragments_stats received(void)
{
    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(receiver, &stats);
    return stats;
}

TestSuite(burst, .fini = close_ends);

Test(burst, has_equal_fragments_that_may_arrive_twice_and_in_any_order)
{
    struct iovec pieces[371];
    size_t bytes = 0;
    for (size_t i = 0; i < 371; i++) {
        pieces[i] = (struct iovec){message + bytes, i};
        bytes += i;
    }
    open_ends(1 << 20);
    dgraft_burst_send(sender,
                      &(struct dgraft_outgoing){.to = dgraft_node_set_of(2), .pieces = pieces, .piece_count = 371});
    const size_t count = packet_count;
    cr_assert_eq(count, bytes / FRAGMENT_BYTES + 1);

    for (size_t i = count - 1; i > 0; i--) {
        cr_assert_eq(packets[i - 1].size, DATAGRAM_BYTES);
        cr_assert_eq(arrive(&packets[i], &peer), 0);
        cr_assert_eq(arrive(&packets[i], &peer), 0);
    }
    cr_assert_eq(arrive(&packets[0], &peer), bytes);
    cr_assert_eq(arrive(&packets[0], &peer), 0);
    cr_assert_eq(received().incoming_bytes, 0);

    (void)dgraft_fragments_wake(receiver, now_ns);
    (void)dgraft_fragments_wake(sender, now_ns + NS_PER_S);
    transport->ops->flush(transport);
    cr_assert_eq(packet_count, count, "nothing is acknowledged or repeated");
}

Test(burst, is_soon_forgotten_if_it_is_broken_while_others_arrive)
{
    open_ends(1 << 20);
    break_bursts(1, &peer);

    for (int i = 0; i < 4; i++) {
        now_ns += 100 * NS_PER_MS;
        const struct packet *whole = send_burst();
        cr_assert_eq(arrive(whole, &peer), 0);
        cr_assert_eq(arrive(whole + 1, &peer), MESSAGE_BYTES);
        (void)dgraft_fragments_wake(receiver, now_ns);
    }
    cr_assert_eq(received().incoming_bytes, 0);
    cr_assert_eq(received().bursts_broken, 1);
    cr_assert_eq(received().bursts_received, 4);
}

Test(burst, takes_no_slot_of_an_acknowledged_message)
{
    open_ends(1 << 20);
    const struct packet *first = send_acknowledged();
    cr_assert_eq(arrive(first, &peer), 0);

    break_bursts(100, &peer);
    cr_assert_eq(received().bursts_broken, 100 - 64);
    cr_assert_eq(arrive(send_acknowledged(), &peer), 0);
    cr_assert_eq(arrive(first + 1, &peer), MESSAGE_BYTES);
}

Test(burst, takes_no_memory_from_an_acknowledged_message)
{
    open_ends(MESSAGE_BYTES + 1000);
    const struct packet *first = send_acknowledged();
    cr_assert_eq(arrive(first, &stranger), 0);

    break_bursts(1, &peer);
    cr_assert_eq(arrive(first + 1, &stranger), MESSAGE_BYTES);
}

Test(burst, gives_up_its_memory_for_any_acknowledged_message)
{
    const struct dgraft_address *sources[] = {&peer, &stranger};
    open_ends(MESSAGE_BYTES + 1000);

    for (int i = 0; i < 4; i++) {
        break_bursts(1, sources[i / 2]);
        const struct packet *first = send_acknowledged();
        cr_assert_eq(arrive(first, sources[i % 2]), 0);
        cr_assert_eq(arrive(first + 1, sources[i % 2]), MESSAGE_BYTES);
    }
}

Test(burst, of_a_peer_survives_those_of_a_stranger)
{
    open_ends(1 << 20);
    const struct packet *first = send_burst();
    cr_assert_eq(arrive(first, &peer), 0);

    break_bursts(100, &stranger);
    cr_assert_eq(arrive(first + 1, &peer), MESSAGE_BYTES);
}

Test(burst, follows_the_path_mtu)
{
    open_ends(1 << 20);
    cr_assert_eq(dgraft_burst_full_bytes(transport), 44 * (size_t)FRAGMENT_BYTES);

    transport->peer_bytes_max = 1003;
    (void)send_burst();
    cr_assert_eq(packets[0].size, 1000);

    transport->peer_bytes_max = 65000;
    cr_assert_eq(dgraft_burst_full_bytes(transport), 0);
}

Test(burst, is_printed_with_its_plain_number)
{
    char text[200];
    open_ends(1 << 20);
    const struct packet *first = send_burst();

    cr_assert_eq(dgraft_fragment_print(first->bytes, first->size, text, sizeof text), DGRAFT_ACCEPT);
    cr_assert(strstr(text, " message=1 ") != NULL && strstr(text, " burst=1") != NULL, "%s", text);
}

Test(burst_pause, ends_only_after_both_its_time_and_its_bytes)
{
    struct burst_pause pause = {0};
    cr_assert_not(dgraft_burst_is_paused(&pause, 0));

    dgraft_burst_pause_begin(&pause, 0, 100 * NS_PER_MS);
    dgraft_burst_pause_note_delivered(&pause, 3 << 20);
    cr_assert(dgraft_burst_is_paused(&pause, 100 * NS_PER_S));

    dgraft_burst_pause_note_delivered(&pause, 3 << 20);
    cr_assert(dgraft_burst_is_paused(&pause, 2 * NS_PER_S - 1));
    cr_assert_not(dgraft_burst_is_paused(&pause, 2 * NS_PER_S));
}
