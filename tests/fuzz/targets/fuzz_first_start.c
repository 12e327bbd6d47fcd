/* Member 1 of three hears anything at its first start, or while it joins. The first byte of the input says which. Then
 * steps follow:
 *
 *   1 byte   what: 0 a datagram, 1 the same with the magic, length and checksum of a frame, 2 an answer to a request
 *   1 byte   for an answer: the member that was asked (bit 0), the sender (bit 1), the kind (2 to 3), the result (4 to 6)
 *   2 bytes  size; then the datagram, or the answer's payload
 *
 * An outcome never changes, an initial list belongs to its cluster, and the explanation is printable. */
#include "node/replica/bootstrap/bootstrap_discovery.h"
#include "tests/fuzz/support/exact_copy.h"

#include <dgraft/record.h>

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define LIST "1=127.0.0.1:7001,2=127.0.0.2:7001,3=127.0.0.3:7001"

enum { SEQUENCE = 5000 };

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

/* Turns `size` bytes at `data` into a datagram, and returns its size. */
static size_t make_datagram(unsigned what, unsigned which, const uint8_t *data, size_t size, uint8_t *out)
{
    static const uint32_t kinds[] = {REPLICA_WHO, REPLICA_JOIN, REPLICA_INITIAL_MEMBERS, 1};
    size_t head = 0;
    size_t padding = 0;
    if (what == 2) {
        const struct dgraft_frame_header header = {.from = 2 + ((which ^ which >> 1) & 1)};
        const struct dgraft_client_answer answer = {.client = 1,
                                                    .sequence = SEQUENCE + 2 + (which & 1),
                                                    .kind = kinds[which >> 2 & 3],
                                                    .result = 1 + (which >> 4) % 6,
                                                    .payload = data,
                                                    .payload_bytes = (uint32_t)size};
        head = dgraft_frame_encode_answer(&header, &answer, out, &padding);
    }
    memcpy(out + head, data, size);
    memset(out + head + size, 0, padding);
    if (what == 1 && size >= 16) {
        dgraft_put_u32(out, DGRAFT_FRAME_MAGIC);
        dgraft_put_u32(out + 4, (uint32_t)size);
        dgraft_put_u64(out + 8, XXH3_64bits_withSeed(out + 16, size - 16, dgraft_get_u64(out)));
    }
    return head + size + padding;
}

static void deliver(struct discovery *discovery, const uint8_t *bytes, size_t size)
{
    uint8_t reply[DISCOVERY_FRAME_BYTES];
    struct dgraft_frame frame;
    struct dgraft_members initial;
    struct dgraft_why why;
    const enum discovery_outcome outcome = discovery->outcome;
    const uint64_t cluster = discovery->cluster;
    uint8_t *exact = exact_copy(bytes, size);
    const size_t reply_bytes =
        dgraft_discovery_take(discovery, &(struct dgraft_datagram){.bytes = exact, .size = size}, reply);
    free(exact);
    require(reply_bytes == 0 || dgraft_frame_decode(reply, reply_bytes, NULL, 0, &frame) == DGRAFT_ACCEPT);
    require(outcome == DISCOVERY_OPEN || (discovery->outcome == outcome && discovery->cluster == cluster));
    require((discovery->outcome != DISCOVERY_JOIN && discovery->outcome != DISCOVERY_REPLACE) ||
            discovery->cluster != 0);
    require(discovery->outcome != (discovery->has_run ? DISCOVERY_FORM : DISCOVERY_ALL_LOST));
    if (discovery->outcome == DISCOVERY_FORM && discovery->initial[0] != 0) {
        require(dgraft_members_parse(discovery->initial, &initial, NULL, 0) == DGRAFT_OK);
        const uint64_t formed = dgraft_cluster_id(REPLICA_CLUSTER, &initial);
        require(formed == discovery->cluster);
    }
    dgraft_discovery_explain(discovery, &why);
    for (const char *at = why.text; *at != 0; at++) {
        require(*at >= ' ' && *at <= '~');
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct discovery discovery;
    static struct dgraft_members list;
    static uint8_t bytes[DGRAFT_FRAME_HEAD_MAX + UINT16_MAX + 8];
    require(dgraft_members_parse(LIST, &list, NULL, 0) == DGRAFT_OK);
    dgraft_discovery_init(&discovery, size > 0 && data[0] % 2 != 0 ? REPLICA_JOIN : REPLICA_WHO, &list, 1, SEQUENCE);
    discovery.has_run = size > 0 && data[0] >= 0xf0;
    for (size_t at = 1; at + 4 <= size;) {
        const size_t wanted = dgraft_get_u16(data + at + 2);
        const size_t length = wanted < size - at - 4 ? wanted : size - at - 4;
        deliver(&discovery, bytes, make_datagram(data[at] % 3U, data[at + 1], data + at + 4, length, bytes));
        at += 4 + length;
    }
    return 0;
}
