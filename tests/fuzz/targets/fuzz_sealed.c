/* Datagrams that come to a node's sealed transport: the input is a list of them, of any bytes, or of any bytes sealed
 * by a peer, with either cipher, or by a client, a monitor or a caller, with any number, or the one before once more, as
 * it was or with a bit flipped. What is handed on is what was sealed, byte by byte, by whom it should be, and never twice;
 * everything else is empty and has a reason.
 *
 *   kind  size  bytes of the datagram
 *
 * The kind divided by KIND_TOTAL chooses a client's key.
 */
#include "wire/sealing/seal_ciphers.h"

#include <dgraft/record.h>

#include <stdlib.h>
#include <string.h>

#define DATAGRAM_MAX 400u

enum kind {
    KIND_RAW = 0,
    KIND_PEER = 1,
    KIND_CLIENT = 2,
    KIND_AGAIN = 3,
    KIND_FLIPPED = 4,
    KIND_PEER_AES = 5,
    KIND_TOTAL = 6
};

enum sender { SENDER_PEER = 0, SENDER_CLIENT, SENDER_MONITOR, SENDER_CALLER, SENDER_TOTAL };

struct scene {
    struct dgraft_memory_hub *hub;
    struct dgraft_transport *peers;
    struct dgraft_transport *clients;
    struct dgraft_sealer sealers[SENDER_TOTAL];
    struct seal_cipher cipher;      /* of the peer */
    uint64_t came[SENDER_TOTAL][4]; /* numbers 0 to 255, one bit each */
    uint8_t last[DATAGRAM_MAX];
    size_t last_bytes;
};

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static void scene_open(struct scene *scene)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of the fuzzer"};
    /* Both keys have the same name in a header, so the authenticator must decide. */
    const struct dgraft_seal_options peer = {.side = DGRAFT_SIDE_PEER, .key = &key, .other_key = &key, .cluster = 1};
    const struct dgraft_seal_options server = {
        .side = DGRAFT_SIDE_SERVER, .key = &key, .monitors = true, .callers = true};
    struct dgraft_transport *carrier = NULL;
    memset(scene, 0, sizeof *scene);
    scene->hub = dgraft_memory_hub_open(NULL, NULL);
    require(dgraft_memory_open(scene->hub, "node", DATAGRAM_MAX, 1, &carrier) == DGRAFT_OK);
    require(dgraft_sealed_open(carrier, &peer, &scene->peers) == DGRAFT_OK);
    require(dgraft_sealed_open_beside(scene->peers, &server, &scene->clients) == DGRAFT_OK);
    require(dgraft_sealer_init(&scene->sealers[0], &key, DGRAFT_SEAL_PEERS, 1) == DGRAFT_OK);
    require(dgraft_seal_cipher_begin(&scene->cipher, &scene->sealers[0]));
    require(dgraft_sealer_init(&scene->sealers[1], &key, DGRAFT_SEAL_REQUESTS, 0) == DGRAFT_OK);
    struct dgraft_key derived;
    dgraft_key_for_monitors(&key, &derived);
    require(dgraft_sealer_init(&scene->sealers[SENDER_MONITOR], &derived, DGRAFT_SEAL_REQUESTS, 0) == DGRAFT_OK);
    dgraft_key_for_callers(&key, &derived);
    require(dgraft_sealer_init(&scene->sealers[SENDER_CALLER], &derived, DGRAFT_SEAL_REQUESTS, 0) == DGRAFT_OK);
}

/* The node stays, because to open it takes a thousand times as long as a datagram: for each input others speak to it.
 */
static void scene_begin(struct scene *scene, uint64_t input)
{
    for (unsigned i = 0; i < SENDER_TOTAL; i++) {
        memset(scene->sealers[i].start, 0, sizeof scene->sealers[i].start);
        dgraft_put_u64(scene->sealers[i].start, input);
    }
    memset(scene->came, 0, sizeof scene->came);
    scene->last_bytes = 0;
}

/* Hands the last datagram to the node. Returns what came of it: at the peers' end, or else at the clients'. */
static struct dgraft_datagram deliver(struct scene *scene, bool *by_client)
{
    struct dgraft_address address;
    struct dgraft_datagram first = {.size = 0};
    struct dgraft_datagram second = {.size = 0};
    dgraft_memory_address("node", &address);
    dgraft_memory_hub_inject(scene->hub, &address, &address, scene->last, scene->last_bytes);
    require(scene->peers->ops->receive(scene->peers, &first, 1) == 1);
    *by_client = scene->clients->ops->receive(scene->clients, &second, 1) == 1;
    require(!*by_client || (first.buffer == NULL && first.size == 0 && first.refusal == DGRAFT_ACCEPT));
    return *by_client ? second : first;
}

/* Returns whether a number came before, and notes it. */
static bool noted(struct scene *scene, unsigned sender, uint8_t number)
{
    const uint64_t bit = UINT64_C(1) << number % 64;
    const bool before = (scene->came[sender][number / 64] & bit) != 0;
    scene->came[sender][number / 64] |= bit;
    return before;
}

static void play(struct scene *scene, enum kind kind, unsigned client, const uint8_t *bytes, size_t size)
{
    bool by_client = false;
    bool before = true;
    const unsigned sender = kind == KIND_CLIENT ? client : SENDER_PEER;
    const bool sealed = (kind == KIND_PEER || kind == KIND_PEER_AES || kind == KIND_CLIENT) && size > 0;
    if (kind == KIND_RAW) {
        memcpy(scene->last, bytes, size);
        scene->last_bytes = size;
    } else if (sealed) {
        scene->sealers[sender].count = bytes[0];
        memcpy(scene->last + DGRAFT_SEAL_HEADER_BYTES, bytes, size);
        scene->last_bytes = kind == KIND_PEER_AES
                                ? dgraft_seal_cipher_seal(&scene->cipher, &scene->sealers[0], scene->last, size)
                                : dgraft_sealer_seal(&scene->sealers[sender], scene->last, size);
        before = noted(scene, sender, bytes[0]);
    } else if (kind == KIND_FLIPPED && size > 0 && scene->last_bytes > 0) {
        scene->last[bytes[0] % scene->last_bytes] ^= (uint8_t)(1u << (size % 8));
    }
    const struct dgraft_datagram got = deliver(scene, &by_client);
    if (sealed && !before) {
        require(got.refusal == DGRAFT_ACCEPT && by_client == (kind == KIND_CLIENT));
        require(got.source.monitor == (sender == SENDER_MONITOR) && got.source.caller == (sender == SENDER_CALLER));
        require(got.size == size && memcmp(got.bytes, bytes, size) == 0);
    } else {
        require(got.refusal != DGRAFT_ACCEPT && got.size == 0 && !by_client);
    }
    dgraft_buffer_release(got.buffer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct scene scene;
    static uint64_t inputs;
    if (scene.hub == NULL) {
        scene_open(&scene);
    }
    scene_begin(&scene, ++inputs);
    for (size_t at = 0; size - at >= 2;) {
        const enum kind kind = (enum kind)(data[at] % KIND_TOTAL);
        const unsigned client = SENDER_CLIENT + data[at] / KIND_TOTAL % 3u;
        size_t bytes = data[at + 1];
        at += 2;
        bytes = bytes < size - at ? bytes : size - at;
        play(&scene, kind, client, data + at, bytes);
        at += bytes;
    }
    return 0;
}
