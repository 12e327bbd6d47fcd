/* A transport that seals datagrams before it passes them to another transport (the inner one), and opens those that it
 * receives from there. */
#include "pieces.h"
#include "seal_peers.h"
#include "wire/posix/min_max.h"
#include "wire/posix/sparse_memory.h"
#include "wire/sealing/aes.h"
#include "wire/sealing/replays.h"
#include "wire/sealing/seal_ciphers.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ARENA_BYTES      (512u * 1024)
#define WAITING_MAX      1024u /* datagrams for the second side: as many as a node receives in two turns */
#define INSIDE_BYTES_MIN 112u  /* the smallest datagram that fragments need */

/* Between a client and a server, AES-256-GCM pays from this size on: a server keeps few clients' ciphers, and may have
 * to derive the key again. */
#define CLIENT_AES_BYTES_MIN 512u

struct sealed;

/* The sealers for one key and one side. */
struct keyed {
    uint32_t name; /* from dgraft_key_name; 0: there is no such key */
    enum dgraft_seal_side side;
    struct dgraft_sealer out;
    struct dgraft_sealer in;
    struct seal_cipher cipher; /* AES-256-GCM for `out`, made at the latest when it is first needed */
    struct seal_senders senders;
};

/* The first key seals, and the first two open. The third is the first key again, for a server's own requests. The
 * monitors' keys for the first two follow, and then the callers'. */
enum { KEYS = 7, KEY_AS_CLIENT = 2, KEY_MONITORS = 3, KEY_CALLERS = 5 };

/* One side of the transport. */
struct end {
    struct dgraft_transport transport;
    struct sealed *sealed; /* NULL: not open */
    struct keyed keys[KEYS];
    struct dgraft_replays replays;
    struct dgraft_replays monitor_replays; /* separate, or a monitor could use up a client's counts */
    struct dgraft_replays caller_replays;
};

struct sealed {
    struct dgraft_transport *inner;
    struct end ends[2];
    struct seal_peers peers;
    bool fast_aes;  /* the processor has instructions for it */
    uint8_t *arena; /* datagrams sealed since the last flush: the inner transport reads them here */
    size_t arena_bytes;
    size_t arena_used;
    struct dgraft_datagram waiting[WAITING_MAX]; /* opened datagrams for the second side; a ring */
    size_t waiting_first;
    size_t waiting_count;
    uint64_t dropped; /* lost because that ring was full */
};

static struct end *end_of(struct dgraft_transport *transport)
{
    return (struct end *)(void *)transport;
}

static const struct end *end_of_const(const struct dgraft_transport *transport)
{
    return (const struct end *)(const void *)transport;
}

static bool is_second(const struct end *end)
{
    return end == &end->sealed->ends[1];
}

/* Updates the sizes of datagrams, because the paths to the peers may have changed. */
static void follow(struct sealed *sealed)
{
    const size_t bytes = sealed->inner->peer_bytes_max;
    for (int i = 0; i < 2; i++) {
        sealed->ends[i].transport.peer_bytes_max = bytes != 0 ? bytes - DGRAFT_SEAL_BYTES : 0;
    }
}

/* `add` is an operation of the inner transport; NULL: its peer_add. */
static enum dgraft_status add_by(struct dgraft_transport *transport,
                                 enum dgraft_status (*add)(struct dgraft_transport *, dgraft_node_id, const char *),
                                 dgraft_node_id id, const char *text)
{
    struct sealed *sealed = end_of(transport)->sealed;
    const enum dgraft_status status = (add != NULL ? add : sealed->inner->ops->peer_add)(sealed->inner, id, text);
    if (status == DGRAFT_OK) {
        dgraft_seal_peers_add(&sealed->peers, id);
    }
    follow(sealed);
    return status;
}

static enum dgraft_status sealed_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    return add_by(transport, NULL, id, text);
}

static enum dgraft_status sealed_peer_divert(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    return add_by(transport, end_of(transport)->sealed->inner->ops->peer_divert, id, text);
}

static void sealed_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct sealed *sealed = end_of(transport)->sealed;
    sealed->inner->ops->peer_remove(sealed->inner, id);
    dgraft_seal_peers_remove(&sealed->peers, id);
    follow(sealed);
}

static bool sealed_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct dgraft_transport *inner = end_of_const(transport)->sealed->inner;
    return inner->ops->peer_address(inner, id, out);
}

static void sealed_flush(struct dgraft_transport *transport)
{
    struct sealed *sealed = end_of(transport)->sealed;
    if (is_second(end_of(transport)) && sealed->arena_used == 0) {
        return; /* nothing was sent, and the first side's flushes do the inner transport's periodic work */
    }

    sealed->inner->ops->flush(sealed->inner);
    sealed->arena_used = 0;
    follow(sealed);
}

/* Returns the key for a datagram. For an answer it is the one with which the receiver sealed its request. */
static struct keyed *key_to(struct end *end, const struct dgraft_outgoing *outgoing)
{
    if (outgoing->to != 0 || outgoing->address.key == 0) {
        return &end->keys[0];
    }

    unsigned first = 0;
    unsigned after = KEY_MONITORS;
    if (outgoing->address.monitor && end->keys[KEY_MONITORS].name != 0) {
        first = KEY_MONITORS;
        after = KEY_CALLERS;
    } else if (outgoing->address.caller && end->keys[KEY_CALLERS].name != 0) {
        first = KEY_CALLERS;
        after = KEYS;
    }

    for (unsigned i = first; i < after; i++) {
        if (outgoing->address.key == end->keys[i].name) {
            return &end->keys[i];
        }
    }
    return &end->keys[first];
}

/* Returns the key that a datagram's header names; NULL: none of this side's. Several keys may have the same name
 * there: then the authenticator decides. */
static struct keyed *key_of(struct end *end, const uint8_t *bytes, size_t size)
{
    struct keyed *found = NULL;
    for (unsigned i = 0; i < KEYS; i++) {
        struct keyed *key = &end->keys[i];
        if (key->name != 0 && dgraft_sealer_claims(&key->in, bytes, size) &&
            (found == NULL || dgraft_sealer_knows(&key->in, bytes, size))) {
            found = key;
        }
    }
    return found;
}

/* Returns whether to seal datagrams of this size with AES-256-GCM. */
static bool takes_aes(struct sealed *sealed, struct keyed *key, const struct dgraft_outgoing *outgoing, size_t size)
{
    if (!sealed->fast_aes || (key->out.count & DGRAFT_SEAL_COUNT_OPENS_AES) == 0) {
        return false;
    }
    if (key->side == DGRAFT_SIDE_PEER) {
        return dgraft_seal_peers_take_aes(&sealed->peers, sealed->inner, outgoing);
    }
    if (size < CLIENT_AES_BYTES_MIN) {
        return false;
    }

    /* A server is told by each request. A client sends few datagrams, so it doubts a silent server at once. */
    bool is_opened = outgoing->address.opens_aes;
    if (key->side == DGRAFT_SIDE_CLIENT) {
        is_opened = !outgoing->singly && dgraft_seal_peers_take_aes(&sealed->peers, sealed->inner, outgoing);
    }
    return is_opened && dgraft_seal_cipher_begin(&key->cipher, &key->out);
}

/* Seals each datagram separately. Datagrams of the same size stay equal in size and contiguous, as the inner transport
 * needs them. */
static enum dgraft_status sealed_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct end *end = end_of(transport);
    struct sealed *sealed = end->sealed;
    struct keyed *key = key_to(end, outgoing);
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    const size_t unit = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : left;
    if (unit + DGRAFT_SEAL_BYTES > sealed->arena_bytes) { /* the inner transport would refuse such a datagram */
        return DGRAFT_STATUS_TOO_LARGE;
    }

    const bool aes = takes_aes(sealed, key, outgoing, unit);
    enum dgraft_status status = DGRAFT_OK;
    do {
        const size_t size = dgraft_min_size(left, unit);
        if (size + DGRAFT_SEAL_BYTES > sealed->arena_bytes - sealed->arena_used) {
            sealed_flush(transport);
        }
        struct iovec piece = {.iov_base = sealed->arena + sealed->arena_used};
        dgraft_pieces_copy(&pieces, (uint8_t *)piece.iov_base + DGRAFT_SEAL_HEADER_BYTES, size);
        piece.iov_len = aes ? dgraft_seal_cipher_seal(&key->cipher, &key->out, piece.iov_base, size)
                            : dgraft_sealer_seal(&key->out, piece.iov_base, size);
        sealed->arena_used += piece.iov_len;
        struct dgraft_outgoing one = *outgoing;
        one.pieces = &piece;
        one.piece_count = 1;
        one.life = DGRAFT_PIECES_UNTIL_FLUSH;
        one.segment_bytes = 0;
        status = sealed->inner->ops->send(sealed->inner, &one);
        left -= size;
    } while (left > 0 && status == DGRAFT_OK);
    return status;
}

/* Keeps a datagram for the second side. */
static void queue_for_second(struct sealed *sealed, const struct dgraft_datagram *datagram)
{
    if (sealed->waiting_count == WAITING_MAX) {
        sealed->dropped++;
        dgraft_buffer_release(datagram->buffer);
        return;
    }
    sealed->waiting[(sealed->waiting_first + sealed->waiting_count++) % WAITING_MAX] = *datagram;
}

static size_t take_waiting(struct sealed *sealed, struct dgraft_datagram *out, size_t count)
{
    size_t taken = 0;
    while (taken < count && sealed->waiting_count > 0) {
        out[taken++] = sealed->waiting[sealed->waiting_first];
        sealed->waiting_first = (sealed->waiting_first + 1) % WAITING_MAX;
        sealed->waiting_count--;
    }
    return taken;
}

/* Opens a datagram in place. A datagram for the second side leaves an empty one behind, so that the number stays the
 * same: a caller that gets fewer than requested stops receiving. */
static void take_in(struct sealed *sealed, struct dgraft_datagram *datagram)
{
    struct end *end = &sealed->ends[1];
    if (datagram->refusal != DGRAFT_ACCEPT) {
        return;
    }

    struct keyed *key = end->sealed != NULL ? key_of(end, datagram->bytes, datagram->size) : NULL;
    const bool for_second = key != NULL;
    if (!for_second) {
        end = &sealed->ends[0];
        key = key_of(end, datagram->bytes, datagram->size);
    }
    if (key == NULL) {
        key = &end->keys[0]; /* it gives the reason for the refusal */
    }

    const bool caller = key >= &end->keys[KEY_CALLERS];
    const bool monitor = key >= &end->keys[KEY_MONITORS] && !caller;
    struct dgraft_replays *replays = monitor ? &end->monitor_replays : &end->replays;
    uint8_t *bytes = datagram->buffer->bytes + (datagram->bytes - datagram->buffer->bytes);
    datagram->refusal = dgraft_seal_senders_open(&key->senders, &key->in, bytes, datagram->size);
    const uint64_t count = datagram->refusal == DGRAFT_ACCEPT ? dgraft_get_u64(bytes + 24) : 0;
    if (datagram->refusal == DGRAFT_ACCEPT) {
        datagram->refusal = dgraft_replays_note(caller ? &end->caller_replays : replays, bytes + 8, count);
    }
    if (datagram->refusal != DGRAFT_ACCEPT) {
        datagram->size = 0;
        return;
    }

    datagram->source.key = key->name;
    datagram->source.monitor = monitor;
    datagram->source.caller = caller;
    datagram->source.opens_aes = (count & DGRAFT_SEAL_COUNT_OPENS_AES) != 0;
    if (key->side == DGRAFT_SIDE_CLIENT && !for_second) {
        dgraft_seal_peers_hear_at(&sealed->peers, sealed->inner, &datagram->source);
    }

    datagram->bytes += DGRAFT_SEAL_HEADER_BYTES;
    datagram->size -= DGRAFT_SEAL_BYTES;
    if (for_second) {
        queue_for_second(sealed, datagram);
        datagram->buffer = NULL;
        datagram->size = 0;
    }
}

static size_t sealed_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct sealed *sealed = end_of(transport)->sealed;
    if (is_second(end_of(transport))) {
        return take_waiting(sealed, out, count);
    }
    const size_t taken = sealed->inner->ops->receive(sealed->inner, out, count);
    follow(sealed);
    for (size_t i = 0; i < taken; i++) {
        take_in(sealed, &out[i]);
    }
    return taken;
}

static void sealed_peer_heard(struct dgraft_transport *transport, dgraft_node_id id,
                              const struct dgraft_address *source)
{
    struct sealed *sealed = end_of(transport)->sealed;
    dgraft_seal_peers_hear(&sealed->peers, id, source->opens_aes);
    if (sealed->inner->ops->peer_heard != NULL) {
        sealed->inner->ops->peer_heard(sealed->inner, id, source);
    }
}

static dgraft_time_ns sealed_peer_trip_ns(const struct dgraft_transport *transport, dgraft_node_id id)
{
    const struct dgraft_transport *inner = end_of_const(transport)->sealed->inner;
    return inner->ops->peer_trip_ns != NULL ? inner->ops->peer_trip_ns(inner, id) : 0;
}

static dgraft_time_ns sealed_port_watch(struct dgraft_transport *transport, dgraft_node_id id, dgraft_time_ns now_ns)
{
    struct dgraft_transport *inner = end_of(transport)->sealed->inner;
    return inner->ops->port_watch != NULL ? inner->ops->port_watch(inner, id, now_ns) : 0;
}

static void sealed_members_set(struct dgraft_transport *transport, dgraft_node_set members)
{
    struct dgraft_transport *inner = end_of(transport)->sealed->inner;
    if (inner->ops->members_set != NULL) {
        inner->ops->members_set(inner, members);
    }
}

static void sealed_port_probe(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct dgraft_transport *inner = end_of(transport)->sealed->inner;
    if (inner->ops->port_probe != NULL) {
        inner->ops->port_probe(inner, id);
    }
}

static enum dgraft_port_report sealed_port_report(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct dgraft_transport *inner = end_of(transport)->sealed->inner;
    return inner->ops->port_report != NULL ? inner->ops->port_report(inner, id) : DGRAFT_PORT_NO_NEWS;
}

static int sealed_descriptor(const struct dgraft_transport *transport)
{
    const struct end *end = end_of_const(transport);
    return is_second(end) ? -1 : end->sealed->inner->ops->descriptor(end->sealed->inner);
}

static void sealed_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    const struct dgraft_transport *inner = end_of_const(transport)->sealed->inner;
    inner->ops->local_address(inner, text, text_bytes);
}

static void sealed_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct end *end = end_of_const(transport);
    *stats = (struct dgraft_transport_stats){0};
    if (!is_second(end)) {
        end->sealed->inner->ops->stats(end->sealed->inner, stats);
        stats->dropped_overflow += end->sealed->dropped;
    }
}

static void keys_clear(struct keyed keys[KEYS])
{
    for (unsigned i = 0; i < KEYS; i++) {
        dgraft_seal_cipher_end(&keys[i].cipher);
        dgraft_seal_senders_end(&keys[i].senders);
    }
    explicit_bzero(keys, KEYS * sizeof *keys);
}

static void end_clear(struct end *end)
{
    keys_clear(end->keys);
    dgraft_replays_clear(&end->replays);
    dgraft_replays_clear(&end->monitor_replays);
    dgraft_replays_clear(&end->caller_replays);
    end->sealed = NULL;
}

static void sealed_close(struct dgraft_transport *transport)
{
    struct end *end = end_of(transport);
    struct sealed *sealed = end->sealed;
    struct dgraft_datagram datagram;

    while (is_second(end) && take_waiting(sealed, &datagram, 1) == 1) {
        dgraft_buffer_release(datagram.buffer);
    }

    end_clear(end);
    if (sealed->ends[0].sealed == NULL && sealed->ends[1].sealed == NULL) {
        sealed->inner->ops->close(sealed->inner);
        free(sealed->arena);
        free(sealed);
    }
}

/* Making a cipher starts libcrypto, which takes longer than most clients' work. So only a peer always makes one now. */
static bool opens_aes(struct keyed *keyed)
{
    if (keyed->side != DGRAFT_SIDE_PEER && dgraft_aes_is_in_libsodium()) {
        return true;
    }
    return (keyed->side == DGRAFT_SIDE_PEER || dgraft_aes_is_fast()) &&
           dgraft_seal_cipher_begin(&keyed->cipher, &keyed->out);
}

static enum dgraft_status keyed_init(struct keyed *keyed, const struct dgraft_key *key,
                                     const struct dgraft_seal_options *options)
{
    static const enum dgraft_seal_way out[] = {0, DGRAFT_SEAL_PEERS, DGRAFT_SEAL_ANSWERS, DGRAFT_SEAL_REQUESTS,
                                               DGRAFT_SEAL_ANSWERS};
    static const enum dgraft_seal_way in[] = {0, DGRAFT_SEAL_PEERS, DGRAFT_SEAL_REQUESTS, DGRAFT_SEAL_ANSWERS,
                                              DGRAFT_SEAL_REQUESTS};
    enum dgraft_status status = dgraft_sealer_init(&keyed->out, key, out[options->side], options->cluster);
    if (status == DGRAFT_OK) {
        status = dgraft_sealer_init(&keyed->in, key, in[options->side], options->cluster);
    }

    keyed->name = status == DGRAFT_OK ? dgraft_key_name(key) : 0;
    keyed->side = options->side;
    if (status == DGRAFT_OK && opens_aes(keyed)) {
        keyed->out.count = DGRAFT_SEAL_COUNT_OPENS_AES;
    }
    return status;
}

/* Replaces the keys of a side. After an error nothing has changed. */
static enum dgraft_status end_take_keys(struct end *end, const struct dgraft_seal_options *options)
{
    struct keyed keys[KEYS] = {{.name = 0}};
    enum dgraft_status status = keyed_init(&keys[0], options->key, options);
    if (status == DGRAFT_OK && options->other_key != NULL && options->other_key->kind != 0) {
        status = keyed_init(&keys[1], options->other_key, options);
    }
    if (status == DGRAFT_OK && options->side == DGRAFT_SIDE_SERVER_AND_CLIENT) {
        status =
            keyed_init(&keys[KEY_AS_CLIENT], options->key, &(struct dgraft_seal_options){.side = DGRAFT_SIDE_CLIENT});
        keys[KEY_AS_CLIENT].name = ~keys[0].name;
    }

    for (unsigned i = 0; i < 2 && keys[i].name != 0; i++) {
        const struct dgraft_key *key = i == 0 ? options->key : options->other_key;
        struct dgraft_key derived;
        if (status == DGRAFT_OK && options->monitors) {
            dgraft_key_for_monitors(key, &derived);
            status = keyed_init(&keys[KEY_MONITORS + i], &derived, options);
        }
        if (status == DGRAFT_OK && options->callers) {
            dgraft_key_for_callers(key, &derived);
            status = keyed_init(&keys[KEY_CALLERS + i], &derived, options);
        }
        explicit_bzero(&derived, sizeof derived);
    }

    if (status != DGRAFT_OK) {
        keys_clear(keys);
        return status;
    }

    keys_clear(end->keys);
    memcpy(end->keys, keys, sizeof keys);
    explicit_bzero(keys, sizeof keys);
    end->transport.keys[0] = end->keys[0].name;
    end->transport.keys[1] = end->keys[1].name;
    return status;
}

/* Lets the inner transport mark its own datagrams with the peers' keys. */
static void lend_keys(struct sealed *sealed, enum dgraft_seal_side side)
{
    const struct keyed *keys = sealed->ends[0].keys;
    const bool peers = side == DGRAFT_SIDE_PEER;
    sealed->inner->sealer = peers ? &keys[0].out : NULL;
    sealed->inner->other_sealer = peers && keys[1].name != 0 ? &keys[1].out : NULL;
}

static enum dgraft_status end_open(struct sealed *sealed, struct end *end, const struct dgraft_seal_options *options)
{
    static const struct dgraft_transport_ops ops = {.name = "sealed",
                                                    .peer_add = sealed_peer_add,
                                                    .peer_remove = sealed_peer_remove,
                                                    .peer_address = sealed_peer_address,
                                                    .send = sealed_send,
                                                    .flush = sealed_flush,
                                                    .receive = sealed_receive,
                                                    .descriptor = sealed_descriptor,
                                                    .local_address = sealed_local_address,
                                                    .stats = sealed_stats,
                                                    .close = sealed_close,
                                                    .peer_heard = sealed_peer_heard,
                                                    .port_probe = sealed_port_probe,
                                                    .port_report = sealed_port_report,
                                                    .port_watch = sealed_port_watch,
                                                    .members_set = sealed_members_set,
                                                    .peer_trip_ns = sealed_peer_trip_ns,
                                                    .peer_divert = sealed_peer_divert};
    end->transport = *sealed->inner;
    const enum dgraft_status status = end_take_keys(end, options);
    if (status != DGRAFT_OK) {
        return status;
    }

    end->transport.ops = &ops;
    end->transport.datagram_bytes_max -= DGRAFT_SEAL_BYTES;
    end->transport.encrypted = true;
    end->sealed = sealed;
    follow(sealed);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_sealed_open(struct dgraft_transport *inner, const struct dgraft_seal_options *options,
                                      struct dgraft_transport **out)
{
    const size_t largest = inner->datagram_bytes_max;
    if (largest < DGRAFT_SEAL_BYTES + INSIDE_BYTES_MIN) {
        return DGRAFT_STATUS_CONFIG;
    }

    struct sealed *sealed = calloc(1, sizeof *sealed);
    const size_t arena_bytes = dgraft_max_size(dgraft_max(largest, inner->peer_bytes_max), ARENA_BYTES);
    uint8_t *arena = sparse_malloc(arena_bytes);
    enum dgraft_status status = DGRAFT_STATUS_NO_MEMORY;
    if (sealed != NULL && arena != NULL) {
        sealed->inner = inner;
        sealed->arena = arena;
        sealed->arena_bytes = arena_bytes;
        status = end_open(sealed, &sealed->ends[0], options);
    }
    if (status != DGRAFT_OK) {
        free(arena);
        free(sealed);
        return status;
    }

    sealed->fast_aes = dgraft_aes_is_fast();
    lend_keys(sealed, options->side);
    *out = &sealed->ends[0].transport;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_sealed_open_beside(struct dgraft_transport *first, const struct dgraft_seal_options *options,
                                             struct dgraft_transport **out)
{
    struct sealed *sealed = end_of(first)->sealed;
    assert(first == &sealed->ends[0].transport && sealed->ends[1].sealed == NULL);
    enum dgraft_status status = end_open(sealed, &sealed->ends[1], options);
    if (status == DGRAFT_OK) {
        *out = &sealed->ends[1].transport;
    }
    return status;
}

enum dgraft_status dgraft_sealed_change_keys(struct dgraft_transport *transport,
                                             const struct dgraft_seal_options *options)
{
    struct end *end = end_of(transport);
    const enum dgraft_status status = end_take_keys(end, options);
    if (status == DGRAFT_OK && !is_second(end)) {
        lend_keys(end->sealed, options->side);
    }
    return status;
}
