/* Keeps the lanes of the fragment layer's sending part (fragment_lane.h): finds and adds them, and frees their messages
 * when these end or are evicted. */
#include "fragment_lane.h"

#include "wire/posix/min_max.h"

#include <sodium.h>
#include <stdlib.h>

#define LANES_MAX     128u
#define SILENCES_GONE 6u /* timeouts in a row after which a client may have left: some round trips, or a second */

/* Returns the stream to an address. Only receivers of the stream can know its number, so an acknowledgement that names
 * it may come from any address: a host with several may answer from another one than it was asked at. */
uint64_t dgraft_fragments_stream_to(const struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    uint64_t stream = 0;
    _Static_assert(sizeof stream == crypto_shorthash_BYTES, "the hash is the number");
    _Static_assert(sizeof fragments->stream_key == crypto_shorthash_KEYBYTES, "of this key");
    const size_t size = dgraft_min_size(address->size, sizeof address->bytes);
    (void)crypto_shorthash((uint8_t *)&stream, address->bytes, size, fragments->stream_key);

    /* A lane is sealed with the key of its newest message, so clients, monitors and callers must not share one. */
    const bool is_caller = dgraft_fragments_is_caller(fragments, address);
    if (is_caller || dgraft_fragments_is_monitor(fragments, address)) {
        const uint64_t of_client = is_caller ? ~stream : stream;
        (void)crypto_shorthash((uint8_t *)&stream, (const uint8_t *)&of_client, sizeof of_client,
                               fragments->stream_key);
    }
    return stream != 0 ? stream : 1;
}

struct dgraft_lane *dgraft_lane_find(struct dgraft_fragments *fragments, uint64_t stream)
{
    for (struct dgraft_lane **at = &fragments->lanes; *at != NULL; at = &(*at)->next) {
        struct dgraft_lane *lane = *at;
        if (lane->stream == stream) {
            *at = lane->next;
            lane->next = fragments->lanes;
            fragments->lanes = lane;
            return lane;
        }
    }
    return NULL;
}

struct dgraft_lane *dgraft_lane_to(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    return dgraft_lane_find(fragments, dgraft_fragments_stream_to(fragments, address));
}

bool dgraft_fragments_under_way(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    if (fragments->stats.outgoing_bytes == 0) {
        return false;
    }
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    return lane != NULL && lane->first != NULL;
}

size_t dgraft_fragments_bytes_to(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    return lane != NULL ? lane->memory_bytes : 0;
}

bool dgraft_fragments_would_queue(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    return lane != NULL && lane->message_count >= fragments->options.incoming_per_source;
}

dgraft_time_ns dgraft_fragments_advanced_at(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    return lane != NULL && lane->first != NULL ? lane->advanced_ns : 0;
}

uint64_t dgraft_fragments_completed(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    return lane != NULL ? lane->completed : 0;
}

/* Removes a message from its lane. Its pieces in flight no longer count. */
static void remove_message(struct dgraft_fragments *fragments, struct dgraft_lane *lane, struct outgoing *message)
{
    struct outgoing **at = &lane->first;
    if (message == lane->first) {
        lane->round_bytes = 0;
    }

    while (*at != message) {
        at = &(*at)->next;
    }

    *at = message->next;
    lane->message_count--;
    fragments->clients.lanes -= !lane->peer && lane->first == NULL;
    for (uint32_t i = message->base; i < message->unsent; i++) {
        const uint32_t bytes = datagram_bytes(message, i);
        if (message->pieces[i].state != ACKNOWLEDGED) {
            lane->unacknowledged_bytes -= bytes;
        }
        if (message->pieces[i].state == IN_FLIGHT) {
            lane->flow.in_flight_bytes -= bytes;
        }
    }

    lane->memory_bytes -= message->memory_bytes;
    fragments->stats.outgoing_bytes -= message->memory_bytes;
    fragments->non_peer_outgoing_bytes -= lane->peer ? 0 : message->memory_bytes;
    free(message->image);
    free(message);
}

void dgraft_lane_end_message(struct dgraft_fragments *fragments, struct dgraft_lane *lane, struct outgoing *message)
{
    fragments->transport->ops->flush(fragments->transport);
    remove_message(fragments, lane, message);
}

void dgraft_lane_give_up(struct dgraft_fragments *fragments, struct dgraft_lane *lane)
{
    while (lane->first != NULL) {
        fragments->stats.messages_given_up++;
        dgraft_lane_end_message(fragments, lane, lane->first);
    }
    lane->timer_ns = DGRAFT_FRAGMENT_NEVER;
}

void dgraft_fragments_cancel(struct dgraft_fragments *fragments, const struct dgraft_address *address)
{
    struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    if (lane != NULL) {
        dgraft_lane_give_up(fragments, lane);
    }
}

void dgraft_fragments_withdraw(struct dgraft_fragments *fragments, const struct dgraft_address *address, uint64_t key)
{
    struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    struct outgoing *message = lane != NULL ? lane->first : NULL;
    while (message != NULL && message->key != key) {
        message = message->next;
    }
    if (message != NULL && message->unsent == 0) {
        fragments->stats.messages_given_up++;
        remove_message(fragments, lane, message);
    }
}

/* Returns whether a non-peer has acknowledged nothing for so long that its messages may be evicted for others. */
static bool seems_gone(const struct dgraft_lane *lane)
{
    return !lane->peer && lane->first != NULL && lane->flow.silences >= SILENCES_GONE;
}

bool dgraft_lane_evict_gone(struct dgraft_fragments *fragments)
{
    struct dgraft_lane *lane = fragments->lanes;
    while (lane != NULL && !seems_gone(lane)) {
        lane = lane->next;
    }
    if (lane != NULL) {
        dgraft_lane_give_up(fragments, lane);
    }
    return lane != NULL;
}

/* Makes space for a new lane by forgetting the one that has been idle longest, or a non-peer's that seems gone. If all
 * are in use, a lane for a peer replaces the non-peer's that was used least recently, so that many clients which send
 * requests and acknowledge nothing cannot block messages between nodes. Returns false if there is no such lane. */
static bool forget_lane(struct dgraft_fragments *fragments, bool for_peer)
{
    struct dgraft_lane **idle = NULL;
    struct dgraft_lane **non_peer = NULL;
    for (struct dgraft_lane **at = &fragments->lanes; *at != NULL; at = &(*at)->next) {
        if ((*at)->first == NULL || (idle == NULL && seems_gone(*at))) {
            idle = at;
        } else if (!(*at)->peer) {
            non_peer = at;
        }
    }

    struct dgraft_lane **victim = idle != NULL ? idle : for_peer ? non_peer : NULL;
    if (victim == NULL) {
        return false;
    }

    struct dgraft_lane *lane = *victim;
    dgraft_lane_give_up(fragments, lane);
    *victim = lane->next;
    fragments->lane_count--;
    free(lane);
    return true;
}

enum dgraft_status dgraft_lane_add(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                   const struct dgraft_address *address, bool peer, struct dgraft_lane **out)
{
    if (fragments->lane_count >= LANES_MAX && !forget_lane(fragments, peer)) {
        return DGRAFT_STATUS_BUSY;
    }

    struct dgraft_lane *lane = malloc(sizeof *lane);
    if (lane == NULL) {
        return DGRAFT_STATUS_NO_MEMORY;
    }

    *lane = (struct dgraft_lane){.next = fragments->lanes,
                                 .address = *address,
                                 .stream = dgraft_fragments_stream_to(fragments, address),
                                 .late_ns = DGRAFT_FRAGMENT_NEVER,
                                 .timer_ns = DGRAFT_FRAGMENT_NEVER,
                                 .used_ns = now_ns};
    fragments->lanes = lane;
    fragments->lane_count++;
    *out = lane;
    return DGRAFT_OK;
}

void dgraft_fragments_close_lanes(struct dgraft_fragments *fragments)
{
    struct dgraft_lane *lane = NULL;
    while ((lane = fragments->lanes) != NULL) {
        while (lane->first != NULL) {
            remove_message(fragments, lane, lane->first);
        }
        fragments->lanes = lane->next;
        free(lane);
    }
}
