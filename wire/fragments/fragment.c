/* Opens and closes the fragment layer, and passes calls to its sending and receiving part. */
#include "fragment_parts.h"
#include "wire/posix/time_units.h"

#include <dgraft/record.h>

#include <stdlib.h>

#define WINDOW_BYTES        (64u * 1024)
#define WINDOW_BYTES_MIN    1024u
#define INCOMING_PER_SOURCE 4u
#define RETRY_NS            (20 * NS_PER_MS)
#define GIVE_UP_NS          (5 * NS_PER_S)
#define TIME_NS_MAX         (3600 * NS_PER_S) /* the largest that an option may have: an hour */
#define MESSAGE_BYTES_TOP   (1u << 30)
#define BOOKKEEPING_BYTES   256u /* more than a receiver needs for a message, besides its bytes */

static void fill_defaults(struct dgraft_fragments_options *options)
{
    if (options->window_bytes == 0) {
        options->window_bytes = WINDOW_BYTES;
    }
    if (options->incoming_per_source == 0) {
        options->incoming_per_source = INCOMING_PER_SOURCE;
    }
    if (options->retry_ns == 0) {
        options->retry_ns = RETRY_NS;
    }
    if (options->give_up_ns == 0) {
        options->give_up_ns = GIVE_UP_NS;
    }
}

static bool options_hold(const struct dgraft_fragments_options *options)
{
    return options->message_bytes_max >= 1 && options->message_bytes_max <= MESSAGE_BYTES_TOP &&
           options->window_bytes >= WINDOW_BYTES_MIN && options->retry_ns <= TIME_NS_MAX &&
           options->give_up_ns <= TIME_NS_MAX;
}

enum dgraft_status dgraft_fragments_open(const struct dgraft_fragments_options *options,
                                         struct dgraft_transport *transport, struct dgraft_fragments **out)
{
    struct dgraft_fragments_options filled = *options;
    fill_defaults(&filled);
    if (!options_hold(&filled)) {
        return DGRAFT_STATUS_CONFIG;
    }
    if (transport->datagram_bytes_max < DGRAFT_FRAGMENT_HEADER_BYTES + DGRAFT_FRAGMENT_BYTES_MIN) {
        return DGRAFT_STATUS_CONFIG;
    }

    size_t words = (transport->datagram_bytes_max - DGRAFT_FRAGMENT_HEADER_BYTES) / 8;
    if (words > DGRAFT_FRAGMENT_WORDS_MAX) {
        words = DGRAFT_FRAGMENT_WORDS_MAX;
    }

    struct dgraft_fragments *fragments = malloc(sizeof *fragments);
    if (fragments == NULL) {
        return DGRAFT_STATUS_NO_MEMORY;
    }

    *fragments = (struct dgraft_fragments){.options = filled,
                                           .transport = transport,
                                           .span = (uint32_t)words * 64,
                                           .wake_at_ns = DGRAFT_FRAGMENT_NEVER,
                                           .next_message = 1};
    dgraft_put_u64(fragments->stream_key, filled.seed);
    dgraft_put_u64(fragments->stream_key + 8, ~filled.seed);
    *out = fragments;
    return DGRAFT_OK;
}

void dgraft_fragments_widen(struct dgraft_fragments *fragments, enum wide_lanes lanes)
{
    const struct dgraft_fragments_options *options = &fragments->options;
    const uint64_t wide_bytes = WIDE_BYTES_MAX + WIDE_MESSAGES_MAX * BOOKKEEPING_BYTES;
    const uint64_t narrow_bytes = (uint64_t)options->incoming_per_source * options->message_bytes_max;
    if (wide_bytes <= narrow_bytes && wide_bytes <= options->incoming_bytes_max / 2) {
        fragments->wide_lanes = lanes;
    }
}

void dgraft_fragments_close(struct dgraft_fragments *fragments)
{
    if (fragments != NULL) {
        dgraft_fragments_close_lanes(fragments);
        dgraft_fragments_close_incoming(fragments);
        free(fragments);
    }
}

bool dgraft_fragments_is_peer(const struct dgraft_transport *transport, const struct dgraft_address *address)
{
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct dgraft_address peer;
        if (transport->ops->peer_address(transport, id, &peer) && dgraft_address_equal(&peer, address)) {
            return true;
        }
    }
    return false;
}

bool dgraft_fragments_is_monitor(const struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    return fragments->transport->encrypted && address->monitor;
}

bool dgraft_fragments_is_caller(const struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    return fragments->transport->encrypted && address->caller;
}

uint32_t dgraft_fragments_peer_count(const struct dgraft_transport *transport)
{
    uint32_t count = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct dgraft_address peer;
        count += transport->ops->peer_address(transport, id, &peer) ? 1 : 0;
    }
    return count;
}

bool dgraft_fragments_claims(const uint8_t *bytes, size_t size)
{
    return size >= 4 && dgraft_get_u32(bytes) == DGRAFT_FRAGMENT_MAGIC;
}

bool dgraft_fragments_receive(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                              const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                              enum dgraft_refusal *refusal)
{
    struct dgraft_fragment fragment;
    enum dgraft_refusal why =
        dgraft_fragment_decode(datagram->bytes, datagram->size, fragments->options.message_bytes_max, &fragment);
    bool complete = false;
    if (why == DGRAFT_ACCEPT && fragment.kind == DGRAFT_FRAGMENT_ACK) {
        why = dgraft_fragments_take_ack(fragments, now_ns, &fragment);
    } else if (why == DGRAFT_ACCEPT && dgraft_fragments_is_monitor(fragments, &datagram->source)) {
        why = DGRAFT_REFUSAL_SENDER; /* its requests are small, and its pieces must not end up in a client's */
    } else if (why == DGRAFT_ACCEPT) {
        complete = dgraft_fragments_take_piece(fragments, now_ns, datagram, &fragment, message, &why);
    }
    if (refusal != NULL) {
        *refusal = why;
    }
    return complete;
}

dgraft_time_ns dgraft_fragments_wake(struct dgraft_fragments *fragments, dgraft_time_ns now_ns)
{
    if (fragments->acks_due == 0 && now_ns < fragments->wake_at_ns) {
        return fragments->wake_at_ns;
    }
    fragments->wake_at_ns = DGRAFT_FRAGMENT_NEVER;
    dgraft_fragments_wake_incoming(fragments, now_ns);
    dgraft_fragments_wake_lanes(fragments, now_ns);
    return fragments->wake_at_ns;
}

void dgraft_fragments_stats(const struct dgraft_fragments *fragments, struct dgraft_fragments_stats *stats)
{
    *stats = fragments->stats;
}
