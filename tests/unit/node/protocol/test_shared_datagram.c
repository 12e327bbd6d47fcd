/* Which frames share a datagram. */
#include "node/protocol/shared_datagram.h"

#include <criterion/criterion.h>

enum { FRAME_BYTES = 100, SENT_MAX = 8 };

static struct shared_datagram shared;
static struct dgraft_outgoing sent[SENT_MAX];
static size_t sent_bytes[SENT_MAX];
static unsigned sent_count;

static enum dgraft_status note_sent(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    (void)transport;
    cr_assert_lt(sent_count, SENT_MAX);
    sent[sent_count] = *outgoing;
    sent_bytes[sent_count++] = outgoing->pieces[0].iov_len;
    return DGRAFT_OK;
}

static const struct dgraft_transport_ops ops = {.send = note_sent};
static struct dgraft_transport transport = {.ops = &ops, .datagram_bytes_max = 1400};
static const struct dgraft_address here = {.size = 1, .bytes = "h"};

static void send_frames(struct dgraft_address to, unsigned count, size_t size, bool singly)
{
    static uint8_t bytes[1400];
    const struct iovec piece = {bytes, size};
    const struct dgraft_outgoing frame = {.address = to, .pieces = &piece, .piece_count = 1, .singly = singly};
    for (unsigned i = 0; i < count; i++) {
        if (!dgraft_shared_datagram_add(&shared, &transport, &frame)) {
            (void)note_sent(&transport, &frame);
        }
    }
}

Test(shared_datagram, takes_all_but_the_first_frame_and_keeps_none_after_a_flush)
{
    send_frames(here, 16, FRAME_BYTES, false);
    dgraft_shared_datagram_flush(&shared, &transport);
    cr_assert_eq(sent_count, 3);
    cr_assert_arr_eq(sent_bytes, ((size_t[]){100, 1200, 300}), 3 * sizeof sent_bytes[0]);

    send_frames(here, 1, FRAME_BYTES, false);
    cr_assert_eq(sent_count, 4, "a lone frame is copied");
}

Test(shared_datagram, fits_a_narrow_transport)
{
    transport.datagram_bytes_max = 250;
    send_frames(here, 5, FRAME_BYTES, false);
    dgraft_shared_datagram_flush(&shared, &transport);
    cr_assert_arr_eq(sent_bytes, ((size_t[]){100, 200, 200}), 3 * sizeof sent_bytes[0]);
}

Test(shared_datagram, is_sent_before_a_frame_that_does_not_fit)
{
    send_frames(here, 3, FRAME_BYTES, false);
    send_frames(here, 1, 1300, false);
    cr_assert_arr_eq(sent_bytes, ((size_t[]){100, 200, 1300}), 3 * sizeof sent_bytes[0]);
}

Test(shared_datagram, keeps_answers_under_different_keys_apart)
{
    struct dgraft_address others[] = {here, here, here, here};
    others[0].bytes[0] = 'x';
    others[1].key = 1;
    others[2].monitor = true;
    others[3].caller = true;
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        sent_count = 0;
        send_frames(here, 2, FRAME_BYTES, false);
        send_frames(others[i], 1, FRAME_BYTES, false);
        dgraft_shared_datagram_flush(&shared, &transport);
        cr_assert_eq(sent_count, 3, "%u", i);
    }
}

Test(shared_datagram, stays_out_of_batches_if_one_of_its_frames_must)
{
    send_frames(here, 2, FRAME_BYTES, false);
    send_frames(here, 1, FRAME_BYTES, true);
    send_frames(here, 12, FRAME_BYTES, false);
    dgraft_shared_datagram_flush(&shared, &transport);
    cr_assert(sent[1].singly);
    cr_assert_not(sent[2].singly);
}
