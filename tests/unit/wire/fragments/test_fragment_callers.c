/* Fragments keep apart senders that have the same address, but keys with different rights. */
#include "tests/unit/wire/lossy_net.h"

#include <dgraft/record.h>

#include <criterion/criterion.h>

static struct lossy_net net;
static struct dgraft_fragments *ends[2];

static void open_ends(void)
{
    const struct dgraft_fragments_options options = {
        .seed = 1, .message_bytes_max = 1u << 20, .incoming_bytes_max = 1u << 20, .outgoing_bytes_max = 1u << 20};
    lossy_net_init(&net, 1, 1400);
    for (unsigned i = 0; i < 2; i++) {
        net.ends[i].transport.encrypted = true;
        cr_assert_eq(dgraft_fragments_open(&options, &net.ends[i].transport, &ends[i]), DGRAFT_OK);
    }
}

static void close_ends(void)
{
    dgraft_fragments_close(ends[0]);
    dgraft_fragments_close(ends[1]);
    lossy_net_close(&net);
}

TestSuite(fragment_callers, .init = open_ends, .fini = close_ends);

/* Sends a message from end 0, and takes its two pieces from the network. */
static void send_pieces(const struct dgraft_address *to, struct dgraft_datagram pieces[2])
{
    static uint8_t bytes[2000];
    const struct iovec message = {bytes, sizeof bytes};
    const dgraft_time_ns now_ns = net.now_ns;
    int end = 0;
    cr_assert_eq(dgraft_fragments_send(ends[0], now_ns, to, 0, &message, 1), DGRAFT_OK);
    (void)dgraft_fragments_wake(ends[0], now_ns);
    net.now_ns = UINT64_MAX;
    cr_assert(lossy_take(&net, &pieces[0], &end) && lossy_take(&net, &pieces[1], &end));
    net.now_ns = now_ns;
}

enum sender { CLIENT, CALLER, MONITOR };

static bool completes_message(struct dgraft_datagram piece, enum sender sender)
{
    struct dgraft_datagram message;
    piece.source.caller = sender == CALLER;
    if (!dgraft_fragments_receive(ends[1], net.now_ns, &piece, &message, NULL)) {
        return false;
    }
    cr_assert_eq(message.source.caller, sender == CALLER);
    dgraft_buffer_release(message.buffer);
    return true;
}

Test(fragment_callers, never_join_a_message_of_a_client)
{
    const struct dgraft_address to = lossy_address(1);
    struct dgraft_datagram pieces[2];
    send_pieces(&to, pieces);
    cr_assert_not(completes_message(pieces[0], CALLER));
    cr_assert_not(completes_message(pieces[1], CLIENT));
    cr_assert(completes_message(pieces[0], CLIENT));
    cr_assert(completes_message(pieces[1], CALLER));
    dgraft_buffer_release(pieces[0].buffer);
    dgraft_buffer_release(pieces[1].buffer);
}

Test(fragment_callers, share_no_stream_with_a_client_or_a_monitor)
{
    uint64_t streams[3];
    for (enum sender sender = CLIENT; sender <= MONITOR; sender++) {
        struct dgraft_address to = lossy_address(1);
        struct dgraft_datagram pieces[2];
        to.caller = sender == CALLER;
        to.monitor = sender == MONITOR;
        send_pieces(&to, pieces);
        streams[sender] = dgraft_get_u64(pieces[0].bytes + 24);
        dgraft_buffer_release(pieces[0].buffer);
        dgraft_buffer_release(pieces[1].buffer);
    }
    cr_assert_neq(streams[CALLER], streams[CLIENT]);
    cr_assert_neq(streams[CALLER], streams[MONITOR]);
}
