/* flood ADDRESS KEYFILE PER_SECOND SECONDS: sends strange datagrams to a node, and says how many.
 *
 * A third is not sealed, a third has another key, and a third copies its header from what the nodes say to each other:
 * these cost a node most, because only the seal tells them from a peer's. Without a key file ("") none is sealed.
 */
#include "tests/support/harness.h"

#include <dgraft/frame.h>
#include <dgraft/sealing.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KINDS          3u
#define BATCH          60u
#define DATAGRAM_BYTES 200u

static void die(const char *why)
{
    (void)fprintf(stderr, "flood: %s\n", why);
    exit(EXIT_FAILURE);
}

static void make(const char *key_file, uint8_t datagrams[KINDS][DATAGRAM_BYTES])
{
    struct dgraft_key key;
    struct dgraft_sealer sealer;
    char why[400];
    for (unsigned i = 0; i < KINDS; i++) {
        memset(datagrams[i], (int)i, DATAGRAM_BYTES);
        dgraft_put_u32(datagrams[i], i == 0 || key_file[0] == '\0' ? DGRAFT_FRAME_MAGIC : DGRAFT_SEAL_MAGIC);
        dgraft_put_u32(datagrams[i] + 4, DATAGRAM_BYTES);
    }
    if (key_file[0] == '\0') {
        return;
    }
    if (dgraft_key_read(key_file, &key, why, sizeof why) != DGRAFT_OK) {
        die(why);
    }
    /* The peers' key depends on the cluster's number, which is not known here; the clients' is as dear to check. */
    if (dgraft_sealer_init(&sealer, &key, DGRAFT_SEAL_REQUESTS, 0) != DGRAFT_OK) {
        die("the key cannot be used");
    }
    memcpy(datagrams[1], sealer.head, 6);
    memcpy(datagrams[2], sealer.head, sizeof sealer.head);
}

int main(int argc, char **argv)
{
    struct dgraft_udp_options options = {.listen = NULL};
    struct dgraft_transport *transport = NULL;
    static uint8_t datagrams[KINDS][DATAGRAM_BYTES];
    char why[400];
    if (argc != 5) {
        die("ADDRESS KEYFILE PER_SECOND SECONDS");
    }
    const double rate = strtod(argv[3], NULL);
    const double duration = strtod(argv[4], NULL);
    make(argv[2], datagrams);
    if (dgraft_udp_open(&options, &transport, why, sizeof why) != DGRAFT_OK ||
        transport->ops->peer_add(transport, 1, argv[1]) != DGRAFT_OK) {
        die("no socket, or no such address");
    }
    const double begun = clock_seconds();
    double now = begun;
    uint64_t sent = 0;
    while (now - begun < duration) {
        while ((double)sent < (now - begun) * rate) {
            for (unsigned i = 0; i < BATCH; i++) {
                struct iovec piece = {.iov_base = datagrams[i % KINDS], .iov_len = DATAGRAM_BYTES};
                const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(1),
                                                         .class_ = DGRAFT_SEND_ONE_WAY,
                                                         .pieces = &piece,
                                                         .piece_count = 1,
                                                         .life = DGRAFT_PIECES_UNTIL_FLUSH};
                if (transport->ops->send(transport, &outgoing) != DGRAFT_OK) {
                    die("a datagram is too large");
                }
            }
            transport->ops->flush(transport);
            sent += BATCH;
            now = clock_seconds();
            if (now - begun >= duration) {
                break;
            }
        }
        nap_us(200);
        now = clock_seconds();
    }
    struct dgraft_transport_stats stats;
    transport->ops->stats(transport, &stats);
    (void)printf("%.0f datagrams a second\n", (double)stats.sent_datagrams / (now - begun));
    transport->ops->close(transport);
    return EXIT_SUCCESS;
}
