/* The key-value store: applies commands and answers look-ups (kv_store.h). */
#include "kv_command.h"
#include "kv_snapshot.h"
#include "node/client/kv/kv_protocol.h"
#include "node/state/feed_ring.h"

#include <assert.h>
#include <endian.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* A store with at most this much memory is freed without a thread. */
#define FREED_AT_ONCE_BYTES (UINT64_C(4) * 1024 * 1024)

struct kv *kv_new(void)
{
    struct kv *kv = calloc(1, sizeof(*kv));
    if (kv == NULL) {
        return NULL;
    }
    kv->items = kv_items_new();
    if (kv->items == NULL) {
        kv_free(kv);
        return NULL;
    }
    return kv;
}

void kv_free(struct kv *kv)
{
    if (kv == NULL) {
        return;
    }
    kv_await_freed(kv);
    kv_items_free(kv->items);
    free(kv);
}

static void *free_store(void *store)
{
    kv_free(store);
    return NULL;
}

void kv_free_in_background(struct kv *kv, struct kv *store)
{
    assert(!kv->freeing);
    kv->freeing = kv_items_total_memory(store->items) > FREED_AT_ONCE_BYTES &&
                  pthread_create(&kv->freer, NULL, free_store, store) == 0;
    if (!kv->freeing) {
        kv_free(store);
    }
}

void kv_await_freed(struct kv *kv)
{
    if (kv->freeing) {
        (void)pthread_join(kv->freer, NULL);
        kv->freeing = false;
    }
}

static bool state_is_lost(void *context)
{
    return !kv_whole(context);
}

static void state_clear(void *context)
{
    struct kv *kv = context;
    kv_await_freed(kv); /* the store is about to grow again */
    kv_items_clear(kv->items);
    *kv = (struct kv){.items = kv->items, .memory_max = kv->memory_max, .size = kv->size, .feed = kv->feed};
}

static uint64_t digest(void *context, uint32_t version)
{
    const struct kv *kv = context;
    (void)version;
    return kv_items_digest(kv->items);
}

/* A snapshot has the sizes of each key and value, too. */
uint64_t kv_saved_bytes(const struct kv *kv)
{
    return 1 + kv_items_bytes(kv->items) + 8 * kv_items_count(kv->items);
}

static uint64_t state_bytes(void *context)
{
    return kv_saved_bytes(context);
}

struct dgraft_state_machine kv_machine(struct kv *kv)
{
    static const struct dgraft_state_stream stream = {.save_begin = kv_save_begin,
                                                      .save_piece = kv_save_piece,
                                                      .save_end = kv_save_end,
                                                      .load_begin = kv_load_begin,
                                                      .load_piece = kv_load_piece,
                                                      .load_take = kv_load_take,
                                                      .load_drop = kv_load_drop,
                                                      .save_is_urgent = kv_save_is_urgent,
                                                      .state_is_lost = state_is_lost,
                                                      .state_clear = state_clear};
    return (struct dgraft_state_machine){.context = kv,
                                         .apply = kv_apply,
                                         .stream = &stream,
                                         .digest = digest,
                                         .version = KV_VERSION,
                                         .state_bytes = state_bytes,
                                         .feed = kv->feed};
}

void kv_limit(struct kv *kv, uint64_t bytes)
{
    kv->memory_max = bytes;
}

void kv_publish_to(struct kv *kv, struct dgraft_feed_ring *feed)
{
    kv->feed = feed;
}

bool kv_whole(const struct kv *kv)
{
    return !kv->partial;
}

static void put(struct kv *kv, const struct kv_command *command)
{
    const struct kv_pair pair = {.key = command->key,
                                 .value = command->value,
                                 .key_bytes = command->key_bytes,
                                 .value_bytes = command->value_bytes};
    if (!kv_items_put(kv->items, &pair)) {
        (void)fprintf(stderr, "kv: out of %s for a store of %llu MiB. The log is intact and needs no restore: %s\n",
                      sizeof(void *) < 8 ? "memory or of 32-bit addresses" : "memory",
                      (unsigned long long)(kv_items_bytes(kv->items) >> 20),
                      sizeof(void *) < 8 ? "start this member with 64 bits and enough memory"
                                         : "give this member more memory");
        abort();
    }
}

/* Parses a command. Versions without sessions wrote commands with a head of their own. */
static const char *parse(const struct dgraft_applied *entry, struct kv_command *command)
{
    if (kv_kind_has_condition(entry->tag) && entry->version < KV_VERSION_CONDITIONS) {
        return "a command of a later version"; /* as members of version 1 find */
    }
    return entry->session != 0 ? kv_command_parse(entry->tag, entry->payload, entry->payload_bytes, command)
                               : kv_entry_parse(entry->tag, entry->payload, entry->payload_bytes, command);
}

/* Notes the present hash for the round indexes between the last command and the next one. */
static void mark(struct kv *kv, dgraft_index next)
{
    for (unsigned level = 0; level < KV_MARK_LEVELS; level++) {
        struct kv_mark *marks = &kv->marks[2 * level];
        const dgraft_index round = (next - 1) & ~((UINT64_C(16) << (4 * level)) - 1);
        if (round < kv->stats.applied || round <= marks[0].index) {
            return; /* it is no multiple of a higher level either */
        }
        marks[1] = marks[0];
        marks[0] = (struct kv_mark){.index = round, .hash = kv->hash};
    }
}

/* Checks a command's condition, and remembers the outcome for the answer and for retries. */
static bool condition_holds(const struct kv *kv, const struct dgraft_applied *entry, const struct kv_command *command)
{
    struct kv_pair pair;
    const bool found = kv_items_find(kv->items, command->key, command->key_bytes, &pair);
    const bool holds = command->expected == NULL ? !found
                                                 : found && pair.value_bytes == command->expected_bytes &&
                                                       memcmp(pair.value, command->expected, pair.value_bytes) == 0;
    if (entry->remembered != NULL) {
        entry->remembered->bytes[0] = holds ? KV_CONDITION_HELD : KV_CONDITION_FAILED;
        entry->remembered->size = 1;
    }
    return holds;
}

static void publish(const struct kv *kv, const struct dgraft_applied *entry, const struct kv_command *command)
{
    const bool is_put = kv_kind_puts(entry->tag);
    if (kv->feed != NULL) {
        dgraft_feed_ring_add(kv->feed,
                             &(struct dgraft_feed_event){.kind = is_put ? DGRAFT_FEED_PUT : DGRAFT_FEED_DELETE,
                                                         .index = entry->position.index,
                                                         .time_ns = entry->log_time_ns,
                                                         .topic = command->key,
                                                         .topic_size = command->key_bytes,
                                                         .data = is_put ? command->value : command->key,
                                                         .size = is_put ? command->value_bytes : 0});
    }
}

static void apply_one(struct kv *kv, const struct dgraft_applied *entry)
{
    struct kv_command command;
    const uint64_t place[2] = {htole64(entry->position.index), htole64(entry->tag)}; /* members compare the hash */
    mark(kv, entry->position.index);
    kv->hash = XXH3_64bits_withSeed(place, sizeof(place), kv->hash);
    kv->hash = XXH3_64bits_withSeed(entry->payload, entry->payload_bytes, kv->hash);
    kv->stats.applied = entry->position.index;
    kv->stats.commands++;
    if (parse(entry, &command) != NULL) {
        kv->stats.ignored++;
        return;
    }

    /* A partial store skips the command, and remembers no outcome: the snapshot that is being read has both, or the
     * command is applied again after state_clear. */
    if (kv->partial && kv->feed != NULL) {
        dgraft_feed_ring_omit(kv->feed, entry->position.index);
    }
    if (kv->partial || (kv_kind_has_condition(entry->tag) && !condition_holds(kv, entry, &command))) {
        return;
    }

    if (kv_kind_puts(entry->tag)) {
        put(kv, &command);
        publish(kv, entry, &command);
    } else if (kv_items_delete(kv->items, command.key, command.key_bytes)) {
        publish(kv, entry, &command);
    }
}

void kv_apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        apply_one(context, &entries[i]);
    }
    kv_report_size(context);
}

bool kv_find(const struct kv *kv, const uint8_t *key, uint32_t key_bytes, const uint8_t **value, uint32_t *value_bytes)
{
    struct kv_pair pair;
    if (!kv_items_find(kv->items, key, key_bytes, &pair)) {
        return false;
    }
    *value = pair.value;
    *value_bytes = pair.value_bytes;
    return true;
}

uint64_t kv_hash(const struct kv *kv)
{
    return kv->hash;
}

void kv_marks(const struct kv *kv, struct kv_mark marks[KV_MARKS])
{
    memcpy(marks, kv->marks, sizeof(kv->marks));
}

void kv_stats(const struct kv *kv, struct kv_stats *stats)
{
    *stats = kv->stats;
    stats->keys = kv_items_count(kv->items);
    stats->bytes = kv_items_bytes(kv->items);
    stats->memory = kv_items_memory(stats->keys, stats->bytes);
}

void kv_report_size_to(struct kv *kv, struct kv_size *size)
{
    kv->size = size;
}

void kv_report_size(const struct kv *kv)
{
    struct kv_stats stats;
    if (kv->size != NULL) {
        kv_stats(kv, &stats);
        atomic_store_explicit(&kv->size->keys, stats.keys, memory_order_relaxed);
        atomic_store_explicit(&kv->size->memory, stats.memory, memory_order_relaxed);
    }
}
