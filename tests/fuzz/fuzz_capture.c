/* A packet capture, or a datagram in a file, as `raftctl decode` shows it. Any bytes give lines that are printable, or
 * a sentence about why there are none; packets are counted once each.
 */
#include "printable_stream.h"

#include <decode_datagram.h>
#include <stdlib.h>
#include <string.h>

struct count {
    struct decode decode;
    uint64_t packets;
};

static void take(void *context, const struct decode_packet *packet)
{
    struct count *count = context;
    const struct decode_counts before = count->decode.counts;
    count->packets++;
    decode_packet_show(&count->decode, packet);
    const struct decode_counts *after = &count->decode.counts;
    if (after->frames + after->fragments + after->refused + after->sealed + after->probes + after->foreign +
            after->cut ==
        before.frames + before.fragments + before.refused + before.sealed + before.probes + before.foreign +
            before.cut) {
        abort(); /* a datagram about which nothing was said */
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    for (int json = 0; json < 2; json++) {
        struct count count = {.decode = {.stream = printable_stream(), .json = json == 1, .records = true}};
        struct decode_packets packets;
        char why[512] = "";
        FILE *file = fmemopen((void *)(uintptr_t)data, size, "rb");
        if (file == NULL || !decode_open(&count.decode)) {
            abort();
        }
        const bool whole = decode_capture_read(file, take, &count, &packets, why, sizeof(why));
        if (packets.taken != count.packets || whole == (why[0] != '\0')) {
            abort();
        }
        decode_close(&count.decode);
        (void)printable_stream_end(count.decode.stream);
    }
    return 0;
}
