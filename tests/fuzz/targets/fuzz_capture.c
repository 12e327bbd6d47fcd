/* A packet capture, or a datagram in a file, as `raftctl decode` shows it. Any bytes give lines that are printable, or
 * a sentence that says why it has no packets; packets are counted once each. Each datagram is also shown after it was
 * sealed with a key that the decoder has.
 */
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/printable_stream.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/raftctl/decode/decode_datagram.h"

#include <pcap/pcap.h>
#include <stdlib.h>
#include <string.h>

struct count {
    struct decode decode;
    uint64_t packets;
};

static struct decode_seals seals;

static void read_key(void)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = {1}};
    char path[SCRATCH_PATH_BYTES];
    char why[256];
    if (dgraft_key_write(scratch_path("key", path), &key, why, sizeof why) != DGRAFT_OK ||
        !decode_seals_begin(&seals, path, 1, why, sizeof why)) {
        abort();
    }
}

/* Shows two sealed copies as one packet, as a capture of segmented datagrams has them. */
static void show_sealed(struct decode *decode, const struct decode_packet *packet)
{
    struct decode_packet sealed = *packet;
    const size_t size = packet->size + DGRAFT_SEAL_BYTES;
    const uint64_t unopened = decode->counts.sealed;
    uint8_t *bytes = malloc(2 * size);
    if (bytes == NULL) {
        abort();
    }
    memcpy(bytes + DGRAFT_SEAL_HEADER_BYTES, packet->bytes, packet->size);
    (void)dgraft_sealer_seal(&seals.sealers[packet->number % seals.count], bytes, packet->size);
    memcpy(bytes + size, bytes, size);
    sealed.bytes = bytes;
    sealed.size = 2 * size;
    decode_packet_show(decode, &sealed);
    if (decode->counts.sealed != unopened) {
        abort();
    }
    free(bytes);
}

/* The linker redirects pcap_next_ex to this function, because libpcap reads all packets into one large buffer. */
int next_exact_packet(pcap_t *capture, struct pcap_pkthdr **header,
                      const u_char **bytes) __asm__("__wrap_pcap_next_ex");
int real_pcap_next_ex(pcap_t *capture, struct pcap_pkthdr **header,
                      const u_char **bytes) __asm__("__real_pcap_next_ex");

int next_exact_packet(pcap_t *capture, struct pcap_pkthdr **header, const u_char **bytes)
{
    static u_char *exact;
    const int result = real_pcap_next_ex(capture, header, bytes);
    free(exact);
    exact = result == 1 ? exact_copy(*bytes, (*header)->caplen) : NULL;
    *bytes = exact;
    return result;
}

static void take(void *context, const struct decode_packet *packet)
{
    struct count *count = context;
    const struct decode_counts before = count->decode.counts;
    count->packets++;
    struct decode_packet exact = *packet;
    uint8_t *bytes = exact_copy(packet->bytes, packet->size);
    exact.bytes = bytes;
    decode_packet_show(&count->decode, &exact);
    free(bytes);
    const struct decode_counts *after = &count->decode.counts;
    if (after->frames + after->fragments + after->refused + after->sealed + after->probes + after->foreign +
            after->cut ==
        before.frames + before.fragments + before.refused + before.sealed + before.probes + before.foreign +
            before.cut) {
        abort(); /* a datagram about which nothing was said */
    }
    show_sealed(&count->decode, packet);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    if (seals.count == 0) {
        read_key();
    }
    for (int json = 0; json < 2; json++) {
        struct count count = {
            .decode = {.seals = seals, .stream = printable_stream(), .json = json == 1, .records = true}};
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
