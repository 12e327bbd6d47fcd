/* Collects frames in one datagram (shared_datagram.h). */
#include "shared_datagram.h"

#include "wire/posix/min_max.h"

#include <string.h>

/* An answer leaves under the key of its request, and from the address at which that has arrived. */
static bool is_same_path(const struct dgraft_address *a, const struct dgraft_address *b)
{
    return dgraft_address_equal(a, b) && a->key == b->key && a->monitor == b->monitor && a->caller == b->caller &&
           a->opens_aes == b->opens_aes && a->local == b->local;
}

static void send_frames(struct shared_datagram *shared, struct dgraft_transport *transport)
{
    if (shared->size == 0) {
        return;
    }

    const struct iovec piece = {shared->bytes, shared->size};
    const struct dgraft_outgoing outgoing = {.address = shared->to,
                                             .class_ = DGRAFT_SEND_ONE_WAY,
                                             .pieces = &piece,
                                             .piece_count = 1,
                                             .singly = shared->singly};
    (void)transport->ops->send(transport, &outgoing);
    shared->size = 0;
    shared->singly = false;
}

bool dgraft_shared_datagram_add(struct shared_datagram *shared, struct dgraft_transport *transport,
                                const struct dgraft_outgoing *frame)
{
    if (!is_same_path(&shared->to, &frame->address)) {
        send_frames(shared, transport);
        shared->to = frame->address;
        return false;
    }

    const size_t room = dgraft_min_size(transport->datagram_bytes_max, sizeof shared->bytes);
    size_t size = 0;
    for (size_t i = 0; i < frame->piece_count; i++) {
        size += frame->pieces[i].iov_len;
    }
    if (shared->size + size > room) {
        send_frames(shared, transport);
    }
    if (size > room / 2 && shared->size == 0) {
        return false; /* no other of its size could join it */
    }

    for (size_t i = 0; i < frame->piece_count; i++) {
        if (frame->pieces[i].iov_len > 0) {
            memcpy(shared->bytes + shared->size, frame->pieces[i].iov_base, frame->pieces[i].iov_len);
            shared->size += frame->pieces[i].iov_len;
        }
    }
    shared->singly = shared->singly || frame->singly;
    return true;
}

void dgraft_shared_datagram_flush(struct shared_datagram *shared, struct dgraft_transport *transport)
{
    send_frames(shared, transport);
    shared->to.size = 0;
}
