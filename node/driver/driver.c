/* Opens and closes a driver, with the defaults of its options; driver_state.h lists the other files. */
#include "driver_acquaint.h"
#include "driver_corrections.h"
#include "driver_flow.h"
#include "driver_parts.h"
#include "driver_ways.h"
#include "only_voter.h"
#include "options_check.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define RING_CHUNK_MIN    (64u * 1024)
#define RING_CHUNK_MAX    (256u * 1024)
#define RING_CHUNKS_FREE  16u /* kept in addition to the memory for recent records */
#define APPLY_BATCH_SLOTS 256u

/* Returns the size of the memory chunks that hold records: smaller for a node with a small cache. */
static size_t ring_chunk_bytes(size_t cache_bytes_max)
{
    const size_t fitting = cache_bytes_max / 4;
    return fitting < RING_CHUNK_MIN ? RING_CHUNK_MIN : fitting > RING_CHUNK_MAX ? RING_CHUNK_MAX : fitting;
}

/* Peers ignore messages with a number that they have already seen, so each start needs other numbers. */
static uint64_t draw_seed(dgraft_time_ns now_ns)
{
    uint64_t seed = 0;
    const ssize_t drawn = getrandom(&seed, sizeof seed, 0);
    return drawn == (ssize_t)sizeof seed ? seed : now_ns;
}

static void defaults(struct dgraft_driver_options *options, dgraft_time_ns now_ns)
{
    /* Limit the bytes in flight to a peer to half of its receive buffer, which is assumed to be as large as ours. */
    struct dgraft_transport_stats stats = {0};
    options->transport->ops->stats(options->transport, &stats);
    if (stats.receive_buffer_bytes != 0 && options->core.inflight_bytes_max > stats.receive_buffer_bytes / 2) {
        options->core.inflight_bytes_max = stats.receive_buffer_bytes / 2;
    }
    uint32_t on_way = options->transport->on_way_max;
    /* One half is for appends, because heartbeats, votes and answers need places, too. */
    if (on_way != 0 && options->core.inflight_max > (on_way + 1) / 2) {
        options->core.inflight_max = (on_way + 1) / 2;
    }
    options->cache_bytes_max = options->cache_bytes_max != 0 ? options->cache_bytes_max : 16u * 1024 * 1024;
    options->small_bytes = options->small_bytes != 0 ? options->small_bytes : 1024;
    options->fragment_seed = options->fragment_seed != 0 ? options->fragment_seed : draw_seed(now_ns);
    options->proposals_max = options->proposals_max != 0 ? options->proposals_max : 65536;
    /* A small payload and its header must fit into a chunk of the ring. */
    const size_t small_max = ring_chunk_bytes(options->cache_bytes_max) / 4;
    if (options->small_bytes > small_max) {
        options->small_bytes = small_max;
    }
}

static enum dgraft_status allocate(struct dgraft_driver *driver)
{
    const struct dgraft_config *config = &driver->options.core;
    size_t scratch = driver->options.transport->datagram_bytes_max + DRIVER_FRAGMENTED_BYTES;
    void *core = calloc(1, dgraft_core_size(config));
    void *actions = calloc(1, dgraft_actions_size(config));
    if (driver->options.check_invariants) {
        driver->pump.before = calloc(1, dgraft_core_size(config));
    }
    driver->reads.groups_max = config->reads_max;
    driver->reads.groups = calloc(config->reads_max, sizeof *driver->reads.groups);
    driver->scratch.named = calloc(1, sizeof *driver->scratch.named);
    driver->members.addresses = calloc(DGRAFT_NODE_ID_MAX + 1, sizeof *driver->members.addresses);
    driver->applying.batch = calloc(APPLY_BATCH_SLOTS, sizeof *driver->applying.batch);
    driver->sending.heads = calloc(DRIVER_HEADS_MAX, sizeof *driver->sending.heads);
    driver->applying.remembered = calloc(APPLY_BATCH_SLOTS, sizeof *driver->applying.remembered);
    driver->flow = dgraft_driver_flow_new();
    driver->core = core;
    driver->actions = actions;
    driver->acquaint = calloc(1, sizeof *driver->acquaint);
    driver->ways = calloc(1, sizeof *driver->ways);
    if (driver->options.addresses != NULL) {
        driver->members.corrections = dgraft_driver_corrections_new(driver->options.addresses);
        driver->options.addresses = NULL; /* borrowed for the call */
        if (driver->members.corrections == NULL) {
            return DGRAFT_STATUS_NO_MEMORY;
        }
    }
    if (core == NULL || driver->acquaint == NULL || driver->ways == NULL || actions == NULL ||
        driver->reads.groups == NULL || driver->scratch.named == NULL || driver->members.addresses == NULL ||
        driver->applying.batch == NULL || driver->sending.heads == NULL || driver->applying.remembered == NULL ||
        driver->flow == NULL || (driver->options.check_invariants && driver->pump.before == NULL) ||
        !dgraft_driver_grow(&driver->sending.scratch, &driver->sending.scratch_bytes, scratch) ||
        !dgraft_pieces_add(&driver->sending.pieces, driver->sending.scratch, 1)) {
        return DGRAFT_STATUS_NO_MEMORY;
    }
    driver->core = dgraft_core_init(core, config);
    driver->actions = dgraft_actions_init(actions, config);
    return driver->core != NULL && driver->actions != NULL ? DGRAFT_OK : DGRAFT_STATUS_CONFIG;
}

/* Returns the size of the largest frame that a peer with the same configuration sends: one entry and small ones with
 * it, or a part of a snapshot. */
static size_t message_bytes_max(const struct dgraft_config *config)
{
    const size_t append = dgraft_record_bytes(config->entry_bytes_max) + 65536;
    const size_t chunk = (size_t)config->snapshot_chunk_bytes + 8;
    return DGRAFT_FRAME_HEAD_MAX + (append > chunk ? append : chunk);
}

/* Messages of the largest size for which there is always room. Clients get half of it, and each sends four at once. If
 * a client's later messages took the room of its oldest, it would keep repeating that one, and finish none. */
enum { INCOMING_MESSAGES_MIN = 32, OUTGOING_MESSAGES_MIN = 6 };

static size_t fragmented_bytes_max(const struct dgraft_driver_options *options, size_t messages_min)
{
    const size_t least = messages_min * message_bytes_max(&options->core);
    if (options->fragmented_bytes_max == 0) {
        return (size_t)64 * 1024 * 1024;
    }
    return options->fragmented_bytes_max > least ? options->fragmented_bytes_max : least;
}

static enum dgraft_status open_all(struct dgraft_driver *driver, struct dgraft_why *why)
{
    struct dgraft_driver_options *options = &driver->options;
    enum dgraft_status status = allocate(driver);
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "%s", dgraft_status_text(status));
    }
    struct dgraft_fragments_options fragments = {
        .seed = options->fragment_seed,
        .message_bytes_max = message_bytes_max(&options->core),
        .incoming_bytes_max = fragmented_bytes_max(options, INCOMING_MESSAGES_MIN),
        .outgoing_bytes_max = fragmented_bytes_max(options, OUTGOING_MESSAGES_MIN),
        .give_up_ns = 20 * options->core.election_timeout_ns,
        .queue_delay_ns = dgraft_driver_queue_delay_ns(driver)};
    status = dgraft_fragments_open(&fragments, options->transport, &driver->fragments);
    if (status == DGRAFT_OK && options->client_transport != NULL) {
        status = dgraft_fragments_open(&fragments, options->client_transport, &driver->client_fragments);
    }
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "fragments: %s", dgraft_status_text(status));
    }
    /* The cache fills and empties whenever a follower pauses. Memory returned to the heap would have to be requested
     * from the system again, which fills it with zeros. */
    const size_t chunk_bytes = ring_chunk_bytes(driver->options.cache_bytes_max);
    dgraft_record_ring_open(&driver->ring, chunk_bytes,
                            RING_CHUNKS_FREE + driver->options.cache_bytes_max / chunk_bytes);
    options->storage.runs_max = dgraft_config_runs(&options->core);
    if (driver->storage == NULL) {
        status = dgraft_storage_open(options->fs, options->directory, &options->storage, &driver->storage, why);
    }
    if (status != DGRAFT_OK) {
        driver->storage = NULL;
        return status;
    }
    return dgraft_driver_start(driver, why);
}

enum dgraft_status dgraft_driver_open(const struct dgraft_driver_options *options, dgraft_time_ns now_ns,
                                      struct dgraft_driver **out, struct dgraft_why *why)
{
    const char *reason = NULL;
    enum dgraft_status status = dgraft_config_check(&options->core, &reason);
    *out = NULL;
    if (status == DGRAFT_OK) {
        reason = dgraft_driver_options_fault(options);
        status = reason == NULL ? DGRAFT_OK : DGRAFT_STATUS_CONFIG;
    }
    if (status != DGRAFT_OK) {
        (void)dgraft_why_set(why, status, "%s", reason);
        dgraft_storage_abandon(options->opened);
        return status;
    }
    struct dgraft_driver *driver = calloc(1, sizeof *driver);
    if (driver == NULL) {
        dgraft_storage_abandon(options->opened);
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }
    /* On Linux neither can fail without attributes. */
    (void)pthread_rwlock_init(&driver->store_lock, NULL);
    (void)pthread_mutex_init(&driver->door.lock, NULL);
    driver->options = *options;
    driver->carry_out = dgraft_driver_carry_out;
    driver->applying.batch_max = 1;
    driver->applying.bookmark = options->machine.bookmark;
    driver->storage = options->opened;
    driver->now_ns = now_ns;
    driver->identity.node = options->core.self;
    defaults(&driver->options, now_ns);
    status = open_all(driver, why);
    if (status != DGRAFT_OK) {
        dgraft_driver_abandon(driver);
        return status;
    }
    *out = driver;
    return DGRAFT_OK;
}

/* Returns a key for an answer's fragments. A client repeats its request while a large answer is under way, and must not
 * be sent another copy each time. */
static uint64_t answer_key(const struct dgraft_client_answer *answer)
{
    return ((answer->client * UINT64_C(0x9e3779b97f4a7c15) + answer->sequence) * UINT64_C(0xbf58476d1ce4e5b9)) | 1;
}

void dgraft_driver_answer(struct dgraft_driver *driver, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer)
{
    static const uint8_t zeros[8];
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    struct pieces pieces = {0};
    size_t padding = 0;
    if (driver->calls.machine_runs) { /* another thread may be using the transport */
        dgraft_driver_answer_late(driver, to, answer);
        return;
    }
    bool apart = driver->client_fragments != NULL;
    struct dgraft_transport *transport = apart ? driver->options.client_transport : driver->options.transport;
    struct dgraft_fragments *fragments = apart ? driver->client_fragments : driver->fragments;
    struct dgraft_frame_header header = {.cluster = driver->identity.cluster,
                                         .group = driver->identity.group,
                                         .from = driver->identity.node,
                                         .store = driver->identity.store,
                                         .generation = driver->generation};
    size_t size = dgraft_frame_encode_answer(&header, answer, head, &padding);
    if (dgraft_pieces_add(&pieces, head, size) && dgraft_pieces_add(&pieces, answer->payload, answer->payload_bytes) &&
        dgraft_pieces_add(&pieces, zeros, padding)) {
        enum dgraft_status status;
        driver->counts.frames_sent++;
        if (size + answer->payload_bytes + padding > transport->datagram_bytes_max) {
            status =
                dgraft_fragments_send(fragments, driver->now_ns, to, answer_key(answer), pieces.items, pieces.count);
            driver->fragments_at_ns = 0;
        } else {
            struct dgraft_outgoing outgoing = {
                .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces.items, .piece_count = pieces.count};
            status = transport->ops->send(transport, &outgoing);
        }
        /* The client repeats its request if the answer is lost. */
        (void)status;
    }
    free(pieces.items);
}

void dgraft_driver_abandon(struct dgraft_driver *driver)
{
    if (driver == NULL) {
        return;
    }
    for (size_t i = 0; i < driver->writing.buffers_count; i++) {
        dgraft_buffer_release(driver->writing.buffers[i]);
    }
    if (driver->window.slots != NULL) {
        dgraft_window_close(&driver->window);
    }
    dgraft_record_ring_close(&driver->ring);
    dgraft_driver_end_files(driver);
    if (driver->storage != NULL) {
        dgraft_storage_abandon(driver->storage);
    }
    if (driver->fragments != NULL) {
        dgraft_fragments_close(driver->fragments);
        dgraft_fragments_close(driver->client_fragments);
    }
    dgraft_flight_abandon(driver->recorder.flight);
    free(driver->mend.bytes);
    free(driver->mend.entries);
    (void)pthread_rwlock_destroy(&driver->store_lock);
    (void)pthread_mutex_destroy(&driver->door.lock);
    free(driver->acquaint);
    free(driver->ways);
    free(driver->pump.before);
    free(driver->flow);
    free(driver->core);
    free(driver->actions);
    free(driver->reads.groups);
    free(driver->scratch.entries);
    free(driver->scratch.named);
    free(driver->members.addresses);
    free(driver->members.corrections);
    free(driver->applying.batch);
    free(driver->applying.remembered);
    dgraft_sessions_free(&driver->sessions);
    free(driver->applying.scratch);
    free(driver->sending.chunk);
    free(driver->sending.heads);
    free(driver->sending.scratch);
    free(driver->sending.pieces.items);
    free(driver->writing.pieces.items);
    free(driver->writing.entries);
    free(driver->writing.buffers);
    free(driver);
}

/* Writes everything that is still pending, so that no acknowledged entry is only in memory after a clean close. */
static void write_pending(struct dgraft_driver *driver)
{
    for (int i = 0; i < 4; i++) {
        dgraft_driver_complete_write(driver);
        dgraft_driver_plan_write(driver);
        if (!dgraft_driver_write_ready(driver)) {
            return;
        }
        dgraft_driver_perform(driver);
    }
    dgraft_driver_complete_write(driver);
}

void dgraft_driver_close(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};
    if (driver == NULL) {
        return;
    }
    driver->closing = true;
    dgraft_driver_door_close(driver);
    write_pending(driver);
    dgraft_driver_apply(driver);
    dgraft_driver_answer_reads(driver);
    dgraft_driver_end_proposals(driver);
    dgraft_driver_end_reads(driver);
    dgraft_driver_end_transfer(driver);
    dgraft_driver_end_changes(driver);
    dgraft_driver_flush_all(driver);
    dgraft_driver_end_files(driver); /* its callbacks may ask for the status */
    enum dgraft_status status = dgraft_storage_close(driver->storage, &why);
    driver->storage = NULL;
    if (status != DGRAFT_OK && !driver->room.poisoned) {
        dgraft_driver_log(driver, DGRAFT_LOG_ERROR, "closing %s: %s", driver->options.directory, why.text);
    }
    dgraft_flight_close(driver->recorder.flight, driver->core);
    driver->recorder.flight = NULL;
    dgraft_driver_abandon(driver);
}
