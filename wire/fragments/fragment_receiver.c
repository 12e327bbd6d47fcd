/* The receiving part of the fragment layer: it reassembles messages in bounded memory.
 *
 * Anyone can announce a message, so a new message may only take memory that is no longer used: from other messages of
 * the same source, and from messages that have been silent for longer than a sender waits before it repeats something.
 * A peer's message may also replace any non-peer's. Non-peers, including clients, share half of the memory.
 *
 * An incomplete burst may never be completed, so it gives way to every message, and replaces only other bursts. */
#include "fragment_parts.h"
#include "wire/posix/min_max.h"

#include <dgraft/record.h>

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SOURCES_MAX    128u
#define BURSTS_MAX     64u   /* incomplete at once, on paths that reorder */
#define FINISHED_MAX   64u   /* completed messages remembered per source, to recognize repeated ones */
#define ACK_EACH_BYTES 6144u /* acknowledge after this many bytes, or at the end of the turn */
#define SINGLY_ACKS    256u  /* after a repeated piece: the host may have dropped a batch of them */
#define SILENT_RETRIES 16u   /* a sender doubles its waits up to this */

/* An address, and one start of the sender there. */
struct dgraft_source {
    struct dgraft_source *next;
    struct dgraft_address address;
    uint64_t stream;
    bool peer;
    dgraft_time_ns heard_ns;
    uint32_t incoming_count;
    uint32_t singly_left;            /* so many more acknowledgements are sent unbatched */
    uint32_t finished_count;         /* never reset; the ring holds the newest FINISHED_MAX */
    uint64_t finished[FINISHED_MAX]; /* numbers of completed messages */
};

struct dgraft_incoming {
    struct dgraft_incoming *next;
    struct dgraft_source *source;
    uint64_t number;
    uint32_t message_bytes;
    uint32_t fragment_bytes;
    uint32_t count;
    uint32_t base;        /* the first missing piece */
    uint32_t highest;     /* the piece after the last one that arrived */
    uint32_t received;    /* how many pieces have arrived */
    uint32_t fresh_bytes; /* received since the last acknowledgement */
    bool ack_due;
    dgraft_time_ns heard_ns;
    size_t memory_bytes;
    struct dgraft_buffer *buffer;
    uint64_t bits[];
};

static bool bit_get(const uint64_t *bits, uint32_t at)
{
    return (bits[at / 64] >> (at % 64) & 1u) != 0;
}

static void bit_set(uint64_t *bits, uint32_t at)
{
    bits[at / 64] |= UINT64_C(1) << (at % 64);
}

/* Finds a source and moves it to the front of the list. A caller's pieces must not end up in a client's message, which
 * has more rights. */
static struct dgraft_source *find_source(struct dgraft_fragments *fragments, const struct dgraft_address *address,
                                         uint64_t stream)
{
    for (struct dgraft_source **at = &fragments->sources; *at != NULL; at = &(*at)->next) {
        struct dgraft_source *source = *at;
        if (source->stream == stream && dgraft_address_equal(&source->address, address) &&
            dgraft_fragments_is_caller(fragments, &source->address) == dgraft_fragments_is_caller(fragments, address)) {
            *at = source->next;
            source->next = fragments->sources;
            fragments->sources = source;
            return source;
        }
    }
    return NULL;
}

static bool finished(const struct dgraft_source *source, uint64_t number)
{
    const uint32_t count = dgraft_min32(source->finished_count, FINISHED_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (source->finished[i] == number) {
            return true;
        }
    }
    return false;
}

/* Forgets the non-peer that was silent longest, or if there is none, a peer; but never a source with a message under
 * way. */
static bool forget_source(struct dgraft_fragments *fragments)
{
    struct dgraft_source **victim = NULL;
    for (struct dgraft_source **at = &fragments->sources; *at != NULL; at = &(*at)->next) {
        if ((*at)->incoming_count == 0 && (victim == NULL || !(*at)->peer || (*victim)->peer)) {
            victim = at;
        }
    }

    if (victim == NULL) {
        return false;
    }

    struct dgraft_source *source = *victim;
    *victim = source->next;
    fragments->source_count--;
    free(source);
    return true;
}

/* Removes a message from the list, and frees its buffer unless that was handed over. */
static void remove_incoming(struct dgraft_fragments *fragments, struct dgraft_incoming *incoming)
{
    struct dgraft_incoming **at = &fragments->incoming;
    while (*at != incoming) {
        at = &(*at)->next;
    }

    *at = incoming->next;
    incoming->source->incoming_count--;
    fragments->stats.incoming_bytes -= incoming->memory_bytes;
    if (!incoming->source->peer) {
        fragments->non_peer_bytes -= incoming->memory_bytes;
    }
    if (incoming->ack_due) {
        fragments->acks_due--;
    }
    if (dgraft_fragment_is_burst(incoming->number)) {
        fragments->burst_count--;
        fragments->stats.bursts_broken += incoming->received < incoming->count;
    }

    dgraft_buffer_release(incoming->buffer);
    free(incoming);
}

/* Whose message may be dropped to make space for a new one. */
enum eviction { SAME_ADDRESS, ANY_NON_PEER, SILENT_NON_PEER, SILENT, NON_PEER_BURST, ANY_BURST };

/* A message that needs space. */
struct newcomer {
    const struct dgraft_address *address;
    bool peer;
    bool burst;
    uint32_t message_bytes;
    dgraft_time_ns now_ns;
};

static dgraft_time_ns silence_ns(const struct dgraft_fragments *fragments)
{
    return SILENT_RETRIES * fragments->options.retry_ns;
}

static bool may_evict(const struct dgraft_fragments *fragments, const struct dgraft_incoming *incoming,
                      enum eviction rule, const struct newcomer *newcomer)
{
    const bool silent = newcomer->now_ns - incoming->heard_ns >= silence_ns(fragments);
    const bool burst = dgraft_fragment_is_burst(incoming->number);
    if (newcomer->burst && !burst) {
        return false;
    }

    switch (rule) {
    case SAME_ADDRESS:
        return !burst && dgraft_address_equal(&incoming->source->address, newcomer->address);
    case ANY_NON_PEER:
        return !incoming->source->peer;
    case SILENT_NON_PEER:
        return !incoming->source->peer && silent;
    case SILENT:
        return silent;
    case NON_PEER_BURST:
        return burst && !incoming->source->peer;
    case ANY_BURST:
        return burst;
    }
    return false;
}

/* Drops the message that was heard least recently among those that the rule allows. Returns false if there is none. */
static bool evict(struct dgraft_fragments *fragments, enum eviction rule, const struct newcomer *newcomer)
{
    struct dgraft_incoming *victim = NULL;
    for (struct dgraft_incoming *at = fragments->incoming; at != NULL; at = at->next) {
        if (may_evict(fragments, at, rule, newcomer) && (victim == NULL || at->heard_ns <= victim->heard_ns)) {
            victim = at;
        }
    }
    if (victim != NULL) {
        remove_incoming(fragments, victim);
    }
    return victim != NULL;
}

/* Drops a burst, but no peer's for a non-peer's. */
static bool evict_burst(struct dgraft_fragments *fragments, const struct newcomer *newcomer)
{
    return evict(fragments, NON_PEER_BURST, newcomer) ||
           ((newcomer->peer || !newcomer->burst) && evict(fragments, ANY_BURST, newcomer));
}

/* Drops a message of any address: a burst, any non-peer's for a peer's, otherwise a silent one. */
static bool evict_another(struct dgraft_fragments *fragments, const struct newcomer *newcomer)
{
    if (evict_burst(fragments, newcomer)) {
        return true;
    }
    if (newcomer->peer) {
        return evict(fragments, ANY_NON_PEER, newcomer) || evict(fragments, SILENT, newcomer);
    }
    return evict(fragments, SILENT_NON_PEER, newcomer);
}

/* Returns whether an address may have another message besides those that it has. Bursts do not count. */
static bool has_slot(const struct dgraft_fragments *fragments, const struct newcomer *newcomer)
{
    uint32_t count = 1;
    uint64_t bytes = newcomer->message_bytes;
    for (const struct dgraft_incoming *at = fragments->incoming; at != NULL; at = at->next) {
        if (!dgraft_fragment_is_burst(at->number) && dgraft_address_equal(&at->source->address, newcomer->address)) {
            count++;
            bytes += at->message_bytes;
        }
    }

    if (count <= fragments->options.incoming_per_source) {
        return true;
    }
    return dgraft_fragments_may_be_wide(fragments, newcomer->peer) && dgraft_fragments_fit_wide_lane(count, bytes);
}

/* Keeps the number of messages within its limit. Returns false if no other message may be dropped. */
static bool make_slot(struct dgraft_fragments *fragments, const struct newcomer *newcomer)
{
    if (newcomer->burst) {
        return fragments->burst_count < BURSTS_MAX || evict_burst(fragments, newcomer);
    }
    while (!has_slot(fragments, newcomer)) {
        if (!evict(fragments, SAME_ADDRESS, newcomer)) {
            return false;
        }
    }
    return true;
}

/* Makes space for a message of this size. Returns false if no other message may be dropped. */
static bool make_space(struct dgraft_fragments *fragments, const struct newcomer *newcomer, size_t need_bytes)
{
    const size_t all = fragments->options.incoming_bytes_max;
    const size_t share = dgraft_max_size(all / 2, need_bytes); /* one message of a non-peer always fits */
    if (need_bytes > all || !make_slot(fragments, newcomer)) {
        return false;
    }

    while (!newcomer->peer && fragments->non_peer_bytes > share - need_bytes) {
        if (!evict(fragments, NON_PEER_BURST, newcomer) && !evict(fragments, SILENT_NON_PEER, newcomer)) {
            return false;
        }
    }
    while (fragments->stats.incoming_bytes > all - need_bytes) {
        if (!evict_another(fragments, newcomer)) {
            return false;
        }
    }
    return true;
}

/* Adds a source, and forgets another one if there are too many. Otherwise a non-peer with a few bytes under way could
 * block the others as much as one with many. */
static struct dgraft_source *add_source(struct dgraft_fragments *fragments, const struct newcomer *newcomer,
                                        uint64_t stream)
{
    while (fragments->source_count >= SOURCES_MAX && !forget_source(fragments)) {
        if (!evict_another(fragments, newcomer)) {
            return NULL;
        }
    }

    struct dgraft_source *source = calloc(1, sizeof *source);
    if (source == NULL) {
        return NULL;
    }

    source->address = *newcomer->address;
    source->stream = stream;
    source->peer = newcomer->peer;
    source->next = fragments->sources;
    fragments->sources = source;
    fragments->source_count++;
    return source;
}

static struct dgraft_incoming *find_incoming(const struct dgraft_fragments *fragments,
                                             const struct dgraft_source *source, uint64_t number)
{
    for (struct dgraft_incoming *at = fragments->incoming; at != NULL; at = at->next) {
        if (at->source == source && at->number == number) {
            return at;
        }
    }
    return NULL;
}

/* Returns when a message is dropped if nothing more arrives. */
static dgraft_time_ns dropped_at_ns(const struct dgraft_fragments *fragments, const struct dgraft_incoming *incoming)
{
    if (dgraft_fragment_is_burst(incoming->number)) {
        return incoming->heard_ns + silence_ns(fragments);
    }

    /* A peer sends its oldest message first. Its others may have to wait for that one, and should not be dropped
     * meanwhile. */
    const dgraft_time_ns heard_ns = incoming->source->peer ? incoming->source->heard_ns : incoming->heard_ns;
    return heard_ns + fragments->options.give_up_ns;
}

/* Begins to reassemble a message, of which this is the first piece to arrive. Returns NULL if there is no space. */
static struct dgraft_incoming *begin(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                     const struct dgraft_address *address, const struct dgraft_fragment *piece)
{
    const bool peer = dgraft_fragments_is_peer(fragments->transport, address);
    const struct newcomer newcomer = {.address = address,
                                      .peer = peer,
                                      .burst = dgraft_fragment_is_burst(piece->message),
                                      .message_bytes = piece->message_bytes,
                                      .now_ns = now_ns};
    const size_t words = (piece->count + 63u) / 64u;
    const size_t struct_bytes = sizeof(struct dgraft_incoming) + words * sizeof(uint64_t);
    const size_t memory_bytes = struct_bytes + sizeof(struct dgraft_buffer) + piece->message_bytes;
    if (!make_space(fragments, &newcomer, memory_bytes)) {
        return NULL;
    }

    struct dgraft_source *source = find_source(fragments, address, piece->stream);
    if (source == NULL) {
        source = add_source(fragments, &newcomer, piece->stream);
    }
    if (source == NULL) {
        return NULL;
    }
    if (source->incoming_count == 0) {
        source->peer = peer; /* it may have become a peer, or ceased to be one */
    }

    struct dgraft_incoming *incoming = calloc(1, struct_bytes);
    struct dgraft_buffer *buffer = dgraft_buffer_new(piece->message_bytes);
    if (incoming == NULL || buffer == NULL) {
        free(incoming);
        dgraft_buffer_release(buffer);
        return NULL;
    }

    source->heard_ns = now_ns;
    incoming->source = source;
    incoming->number = piece->message;
    incoming->message_bytes = piece->message_bytes;
    incoming->fragment_bytes = piece->fragment_bytes;
    incoming->count = piece->count;
    incoming->heard_ns = now_ns;
    incoming->memory_bytes = memory_bytes;
    incoming->buffer = buffer;
    incoming->next = fragments->incoming;
    fragments->incoming = incoming;
    source->incoming_count++;
    fragments->burst_count += newcomer.burst;
    fragments->stats.incoming_bytes += memory_bytes;
    if (!source->peer) {
        fragments->non_peer_bytes += memory_bytes;
    }

    dgraft_fragments_wake_by(fragments, dropped_at_ns(fragments, incoming));
    return incoming;
}

static void send_datagram(struct dgraft_fragments *fragments, struct dgraft_source *source, struct dgraft_fragment *ack,
                          uint8_t *bytes)
{
    ack->kind = DGRAFT_FRAGMENT_ACK;
    dgraft_fragment_encode(ack, bytes);
    const struct iovec span = {.iov_base = bytes, .iov_len = DGRAFT_FRAGMENT_HEADER_BYTES + ack->payload_bytes};
    const struct dgraft_outgoing outgoing = {.address = source->address,
                                             .class_ = DGRAFT_SEND_ONE_WAY,
                                             .pieces = &span,
                                             .piece_count = 1,
                                             .singly = source->singly_left > 0};
    if (outgoing.singly) {
        source->singly_left--;
    }

    /* If this acknowledgement is lost, the next one replaces it. */
    (void)fragments->transport->ops->send(fragments->transport, &outgoing);
}

/* Acknowledges the pieces that have arrived: how many without a gap, and which ones after it. */
static void acknowledge(struct dgraft_fragments *fragments, struct dgraft_incoming *incoming)
{
    uint8_t bytes[DGRAFT_FRAGMENT_HEADER_BYTES + DGRAFT_FRAGMENT_WORDS_MAX * 8] = {0};
    uint32_t end = incoming->highest;
    if (end - incoming->base > fragments->span) {
        end = incoming->base + fragments->span;
    }

    for (uint32_t i = incoming->base; i < end; i++) {
        const uint32_t bit = i - incoming->base;
        const uint8_t mask = (uint8_t)(1u << (bit % 8));
        if (bit_get(incoming->bits, i)) {
            bytes[DGRAFT_FRAGMENT_HEADER_BYTES + bit / 8] |= mask;
        }
    }

    struct dgraft_fragment ack = {.number = (uint16_t)incoming->base,
                                  .message_bytes = incoming->message_bytes,
                                  .stream = incoming->source->stream,
                                  .message = incoming->number,
                                  .fragment_bytes = incoming->fragment_bytes,
                                  .payload_bytes = (end - incoming->base + 63u) / 64u * 8u};
    send_datagram(fragments, incoming->source, &ack, bytes);
    incoming->fresh_bytes = 0;
    if (incoming->ack_due) {
        incoming->ack_due = false;
        fragments->acks_due--;
    }
}

/* Acknowledges a complete message. An empty word lets the sender's lane be wide. */
static void acknowledge_whole(struct dgraft_fragments *fragments, struct dgraft_source *source,
                              const struct dgraft_fragment *piece)
{
    uint8_t bytes[DGRAFT_FRAGMENT_HEADER_BYTES + 8] = {0};
    struct dgraft_fragment ack = *piece;
    ack.number = (uint16_t)piece->count;
    ack.payload_bytes = dgraft_fragments_may_be_wide(fragments, source->peer) ? 8 : 0;
    send_datagram(fragments, source, &ack, bytes);
}

/* Copies a piece into the message. Returns whether it was missing. */
static bool place(struct dgraft_incoming *incoming, const struct dgraft_fragment *piece)
{
    if (bit_get(incoming->bits, piece->number)) {
        return false;
    }

    const size_t at = (size_t)piece->number * incoming->fragment_bytes;
    assert(at + piece->payload_bytes <= incoming->message_bytes);
    memcpy(incoming->buffer->bytes + at, piece->payload, piece->payload_bytes);
    bit_set(incoming->bits, piece->number);
    incoming->received++;
    incoming->fresh_bytes += (uint32_t)piece->payload_bytes;
    if (piece->number >= incoming->highest) {
        incoming->highest = piece->number + 1u;
    }

    while (incoming->base < incoming->count && bit_get(incoming->bits, incoming->base)) {
        incoming->base++;
    }
    return true;
}

/* Delivers a complete message, and remembers its number. */
static void finish(struct dgraft_fragments *fragments, struct dgraft_incoming *incoming,
                   struct dgraft_datagram *message)
{
    struct dgraft_source *source = incoming->source;
    source->finished[source->finished_count++ % FINISHED_MAX] = incoming->number;
    *message = (struct dgraft_datagram){.bytes = incoming->buffer->bytes,
                                        .size = incoming->message_bytes,
                                        .buffer = incoming->buffer,
                                        .source = source->address};
    incoming->buffer = NULL;
    remove_incoming(fragments, incoming);
}

/* Returns whether the piece completes the burst. */
static bool add_to_burst(struct dgraft_fragments *fragments, dgraft_time_ns now_ns, struct dgraft_incoming *incoming,
                         const struct dgraft_fragment *piece, struct dgraft_datagram *message)
{
    if (place(incoming, piece)) {
        incoming->heard_ns = now_ns;
    }
    if (incoming->received < incoming->count) {
        return false;
    }

    fragments->stats.bursts_received++;
    finish(fragments, incoming, message);
    return true;
}

/* The piece has arrived before, so its acknowledgement was lost, or is late. */
static void note_repetition(struct dgraft_fragments *fragments, struct dgraft_source *source, dgraft_time_ns now_ns)
{
    source->singly_left = SINGLY_ACKS;
    if (!source->peer) {
        fragments->clients.repeated_at_ns = now_ns;
    }
}

bool dgraft_fragments_take_piece(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                 const struct dgraft_datagram *datagram, const struct dgraft_fragment *piece,
                                 struct dgraft_datagram *message, enum dgraft_refusal *refusal)
{
    struct dgraft_source *source = find_source(fragments, &datagram->source, piece->stream);
    if (source != NULL) {
        source->address = datagram->source; /* the sender's key may have changed */
    }

    const bool burst = dgraft_fragment_is_burst(piece->message);
    struct dgraft_incoming *incoming = source != NULL ? find_incoming(fragments, source, piece->message) : NULL;
    if (incoming == NULL && source != NULL && finished(source, piece->message)) {
        if (!burst) {
            note_repetition(fragments, source, now_ns);
            acknowledge_whole(fragments, source, piece);
        }
        return false;
    }
    if (incoming == NULL) {
        incoming = begin(fragments, now_ns, &datagram->source, piece);
        if (incoming == NULL) {
            *refusal = DGRAFT_REFUSAL_MEMORY;
            return false;
        }
    }
    if (incoming->message_bytes != piece->message_bytes || incoming->fragment_bytes != piece->fragment_bytes) {
        *refusal = DGRAFT_REFUSAL_LENGTH;
        return false;
    }
    if (burst) {
        return add_to_burst(fragments, now_ns, incoming, piece, message);
    }

    const bool missing = place(incoming, piece);
    fragments->stats.peer_bytes += missing && incoming->source->peer ? piece->payload_bytes : 0;
    if (incoming->received == incoming->count) {
        acknowledge_whole(fragments, incoming->source, piece);
        fragments->stats.messages_received++;
        finish(fragments, incoming, message);
        return true;
    }
    if (missing) {
        incoming->source->heard_ns = now_ns;
        incoming->heard_ns = now_ns;
    } else {
        note_repetition(fragments, incoming->source, now_ns);
    }

    /* A gap or a repeated piece is reported at once, so that the sender learns what to send again and what not. */
    if (!missing || incoming->base < incoming->highest || incoming->fresh_bytes >= ACK_EACH_BYTES) {
        acknowledge(fragments, incoming);
    } else if (!incoming->ack_due) {
        incoming->ack_due = true;
        fragments->acks_due++;
    }
    return false;
}

void dgraft_fragments_wake_incoming(struct dgraft_fragments *fragments, dgraft_time_ns now_ns)
{
    struct dgraft_incoming *next = NULL;
    for (struct dgraft_incoming *incoming = fragments->incoming; incoming != NULL; incoming = next) {
        next = incoming->next;
        if (incoming->ack_due) {
            acknowledge(fragments, incoming);
        }
        const dgraft_time_ns until_ns = dropped_at_ns(fragments, incoming);
        if (now_ns >= until_ns) {
            remove_incoming(fragments, incoming);
        } else {
            dgraft_fragments_wake_by(fragments, until_ns);
        }
    }
    assert(fragments->acks_due == 0);
}

void dgraft_fragments_close_incoming(struct dgraft_fragments *fragments)
{
    while (fragments->incoming != NULL) {
        remove_incoming(fragments, fragments->incoming);
    }
    struct dgraft_source *source = NULL;
    while ((source = fragments->sources) != NULL) {
        fragments->sources = source->next;
        free(source);
    }
}
