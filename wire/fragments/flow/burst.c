/* Sends bursts, and times their pauses (burst.h). fragment_receiver.c reassembles them. */
#include "burst.h"

#include "connections.h"
#include "wire/fragments/fragment_parts.h"
#include "wire/posix/min_max.h"
#include "wire/transport/pieces.h"

#include <dgraft/sealing.h>

#include <assert.h>
#include <stdlib.h>

/* The limits of one message with UDP_SEGMENT. */
#define MESSAGE_BYTES_MAX 65000u
#define SEGMENTS_MAX      64u

/* With fewer datagrams in a message, reassembly costs more than the kernel saves. */
#define SEGMENTS_MIN 4u

/* A pause lasts so many timeouts. Whatever the rate of loss, broken bursts then waste at most 5 % of the time. */
#define PAUSE_TIMEOUTS 20u

/* Under a light load, a time without loss says little about a path. This is about 3,000 datagrams. */
#define PAUSE_BYTES (UINT64_C(4) * 1024 * 1024)

static size_t datagram_bytes(const struct dgraft_transport *transport)
{
    return dgraft_transport_peer_bytes(transport) / 8 * 8;
}

size_t dgraft_burst_full_bytes(const struct dgraft_transport *transport)
{
    const size_t datagram = datagram_bytes(transport);
    const size_t count = dgraft_min_size(MESSAGE_BYTES_MAX / (datagram + DGRAFT_SEAL_BYTES), SEGMENTS_MAX);
    if (has_connections(transport) || count < SEGMENTS_MIN) {
        return 0;
    }
    return count * (datagram - DGRAFT_FRAGMENT_HEADER_BYTES);
}

/* All bursts share the stream of the empty address, which no lane has. So an acknowledgement of one is ignored. */
static uint64_t burst_stream(const struct dgraft_fragments *fragments)
{
    return dgraft_fragments_stream_to(fragments, &(struct dgraft_address){.size = 0});
}

/* Writes the vectors of one datagram: its header, and views of the next bytes of `rest`. Returns their number. */
static size_t cut_fragment(const struct dgraft_fragment *fragment, struct dgraft_pieces *rest, uint8_t *header,
                           struct iovec *vectors)
{
    size_t count = 1;
    for (size_t left = fragment->payload_bytes; left > 0; count++) {
        vectors[count] = dgraft_pieces_next(rest, left);
        left -= vectors[count].iov_len;
    }

    dgraft_fragment_encode_apart(fragment, vectors + 1, count - 1, header);
    vectors[0] = (struct iovec){.iov_base = header, .iov_len = DGRAFT_FRAGMENT_HEADER_BYTES};
    return count;
}

void dgraft_burst_send(struct dgraft_fragments *fragments, const struct dgraft_outgoing *message)
{
    struct dgraft_transport *transport = fragments->transport;
    const size_t datagram = datagram_bytes(transport);
    struct dgraft_fragment fragment = {.kind = DGRAFT_FRAGMENT_PIECE,
                                       .message_bytes =
                                           (uint32_t)dgraft_pieces_bytes(message->pieces, message->piece_count),
                                       .stream = burst_stream(fragments),
                                       .message = ++fragments->stats.bursts_sent | DGRAFT_FRAGMENT_BURST,
                                       .fragment_bytes = (uint32_t)(datagram - DGRAFT_FRAGMENT_HEADER_BYTES)};
    const size_t count = dgraft_fragment_count(fragment.message_bytes, fragment.fragment_bytes);
    assert(message->to != 0 && count > 0 && count <= DGRAFT_FRAGMENT_COUNT_MAX);

    /* Each fragment adds a header, and may split a piece. */
    const size_t vectors_max = message->piece_count + 2 * count;
    struct iovec *vectors = malloc(vectors_max * sizeof *vectors + count * DGRAFT_FRAGMENT_HEADER_BYTES);
    if (vectors == NULL) {
        return;
    }

    struct dgraft_outgoing datagrams = {.to = message->to,
                                        .class_ = DGRAFT_SEND_ONE_WAY,
                                        .pieces = vectors,
                                        .segment_bytes = datagram,
                                        .singly = message->singly};
    struct dgraft_pieces rest = {.items = message->pieces, .count = message->piece_count};
    uint8_t *header = (uint8_t *)(vectors + vectors_max);
    for (size_t i = 0; i < count; i++) {
        fragment.number = (uint16_t)i;
        fragment.payload_bytes =
            dgraft_fragment_piece_bytes(fragment.message_bytes, fragment.fragment_bytes, fragment.number);
        datagrams.piece_count += cut_fragment(&fragment, &rest, header, vectors + datagrams.piece_count);
        header += DGRAFT_FRAGMENT_HEADER_BYTES;
    }

    /* Nothing can join this message to the kernel, and its sealed copy is still in the processor's cache. */
    (void)transport->ops->send(transport, &datagrams);
    transport->ops->flush(transport);
    free(vectors);
}

void dgraft_burst_pause_begin(struct burst_pause *pause, dgraft_time_ns now_ns, dgraft_time_ns timeout_ns)
{
    *pause = (struct burst_pause){.until_ns = now_ns + PAUSE_TIMEOUTS * timeout_ns, .bytes_left = PAUSE_BYTES};
}

void dgraft_burst_pause_note_delivered(struct burst_pause *pause, uint64_t bytes)
{
    pause->bytes_left -= dgraft_min(bytes, pause->bytes_left);
}

bool dgraft_burst_is_paused(const struct burst_pause *pause, dgraft_time_ns now_ns)
{
    return now_ns < pause->until_ns || pause->bytes_left > 0;
}
