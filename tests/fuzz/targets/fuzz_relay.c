/* The relay's filter. The input is tried as a datagram, and as a message in fragments, with the checksums of its frames
 * made to fit. In whatever passes, a member's own decoders must find nothing but a client's request. */
#include "tests/fuzz/support/input_reader.h"
#include "wire/fragments/fragment_format.h"
#include "wire/transport/tcp/tcp_relay.h"

#include <dgraft/frame.h>
#include <dgraft/sealing.h>
#include <xxhash.h>

enum { ENTRIES_MAX = 64, CHECKED_FROM = 16 };

/* Frames and fragments keep their length and checksum in the same places. */
static void fit_checksums(uint8_t *bytes, size_t size)
{
    while (size >= CHECKED_FROM) {
        const size_t length = dgraft_get_u32(bytes + 4);
        if (length < CHECKED_FROM || length > size) {
            return;
        }
        dgraft_put_u64(bytes + 8,
                       XXH3_64bits_withSeed(bytes + CHECKED_FROM, length - CHECKED_FROM, dgraft_get_u64(bytes)));
        bytes += length;
        size -= length;
    }
}

static bool passes_in_fragments(const uint8_t *message, uint32_t size)
{
    const uint32_t unit = DGRAFT_FRAGMENT_BYTES_MIN;
    for (uint32_t number = 0; number < dgraft_fragment_count(size, unit); number++) {
        uint8_t datagram[DGRAFT_FRAGMENT_HEADER_BYTES + DGRAFT_FRAGMENT_BYTES_MIN];
        const struct dgraft_fragment piece = {.kind = DGRAFT_FRAGMENT_PIECE,
                                              .number = (uint16_t)number,
                                              .message_bytes = size,
                                              .stream = 1,
                                              .message = 1,
                                              .fragment_bytes = unit,
                                              .payload_bytes = dgraft_fragment_piece_bytes(size, unit, number)};
        memcpy(datagram + DGRAFT_FRAGMENT_HEADER_BYTES, message + (size_t)number * unit, piece.payload_bytes);
        dgraft_fragment_encode(&piece, datagram);
        if (!dgraft_tcp_relay_allows(datagram, DGRAFT_FRAGMENT_HEADER_BYTES + piece.payload_bytes)) {
            return false;
        }
    }
    return true;
}

static void check_datagram(const uint8_t *bytes, size_t size)
{
    static struct dgraft_entry entries[ENTRIES_MAX];
    const bool passes = dgraft_tcp_relay_allows(bytes, size);
    require(!passes || !dgraft_udp_probe_claims(bytes, size));
    require(!passes || memcmp(bytes, "dgsl", 4) != 0 || bytes[5] == DGRAFT_SEAL_REQUESTS);

    struct dgraft_frame frame;
    if (dgraft_frame_decode(bytes, size, entries, ENTRIES_MAX, &frame) == DGRAFT_ACCEPT) {
        const bool is_request = frame.header.type == DGRAFT_FRAME_CLIENT_REQUEST && frame.frame_bytes == size;
        require(passes == (is_request && size <= TCP_CLIENT_BYTES));
        require(passes_in_fragments(bytes, (uint32_t)size) == is_request);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = size > 0 ? malloc(size) : NULL;
    if (bytes != NULL) {
        memcpy(bytes, data, size);
        check_datagram(bytes, size);
        fit_checksums(bytes, size);
        check_datagram(bytes, size);
    }
    free(bytes);
    return 0;
}
