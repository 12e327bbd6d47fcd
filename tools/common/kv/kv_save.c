/* Writes a snapshot of the store as it was at the beginning, while commands are applied to it. The numbers are copied
 * at the beginning, and the keys have a walk that changes do not disturb. The checksums of parts follow the keys. */
#include "kv_snapshot.h"
#include "node/client/kv/kv_protocol.h"
#include "wire/posix/min_max.h"

#include <dgraft/record.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define PIECE_BYTES    (256u * 1024)
#define SIZES_BYTES    8u
#define PART_BYTES_MAX (KV_PART_BYTES_MIN + SIZES_BYTES + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX)

/* Beyond the limit, pairs that are only kept for the snapshot may take this fraction of it. */
#define KEPT_SHARE 32u

struct saving {
    uint8_t head[KV_SNAPSHOT_HEAD_BYTES];
    bool begun;
    uint8_t *records; /* with the checksums of parts; as many as there may be */
    uint64_t record_count;
    uint64_t written; /* of the records */
    uint64_t parts;
    uint64_t at; /* how many bytes of the store were written */
    uint32_t part_bytes;
    uint8_t part[PART_BYTES_MAX]; /* the part that is written next */
};

/* Reserves the records. Their number is in the head, so it is an upper bound: each part except the last has at least
 * KV_PART_BYTES_MIN, and one key. */
static bool reserve_records(struct saving *saving, uint64_t keys, uint64_t bytes)
{
    const uint64_t most = bytes / KV_PART_BYTES_MIN + 1;
    const uint64_t parts = dgraft_min(keys, most);
    saving->record_count = (parts + KV_PARTS_EACH - 1) / KV_PARTS_EACH;
    saving->records = calloc(dgraft_size_or_max(saving->record_count + 1), KV_SNAPSHOT_CLIENT_BYTES);
    return saving->records != NULL;
}

static void free_saving(struct saving *saving)
{
    free(saving->records);
    free(saving);
}

void *kv_save_begin(void *context)
{
    struct kv *kv = context;
    const struct kv_stats *stats = &kv->stats;
    const uint64_t keys = kv_items_count(kv->items);
    struct saving *saving = kv->partial ? NULL : calloc(1, sizeof(*saving));
    if (saving == NULL) {
        return NULL;
    }

    dgraft_put_u32(saving->head, KV_SNAPSHOT_MAGIC);
    dgraft_put_u64(saving->head + 8, kv->hash);
    dgraft_put_u64(saving->head + 16, stats->applied);
    dgraft_put_u64(saving->head + 24, stats->commands);
    dgraft_put_u64(saving->head + 40, stats->ignored);
    dgraft_put_u64(saving->head + 48, keys);
    if (!reserve_records(saving, keys, kv_items_bytes(kv->items) + keys * SIZES_BYTES)) {
        free_saving(saving);
        return NULL;
    }

    dgraft_put_u64(saving->head + 56, saving->record_count);
    saving->at = KV_SNAPSHOT_HEAD_BYTES;
    kv_items_walk_begin(kv->items);
    return saving;
}

/* Writes the part and notes its checksum. */
static bool write_part(struct saving *saving, struct dgraft_snapshot_writer *writer)
{
    uint8_t *record = saving->records + saving->parts / KV_PARTS_EACH * KV_SNAPSHOT_CLIENT_BYTES;
    const uint64_t index = saving->parts % KV_PARTS_EACH;
    uint8_t *entry = record + KV_PARTS_HEAD_BYTES + index * KV_PART_ENTRY_BYTES;
    const uint32_t size = saving->part_bytes;
    if (index == 0) {
        dgraft_put_u64(record + 48, saving->at);
    }

    dgraft_put_u32(entry, size);
    dgraft_put_u64(entry + 4, XXH3_64bits(saving->part, size));
    saving->part_bytes = 0;
    saving->at += size;
    saving->parts++;
    return dgraft_snapshot_write(writer, saving->part, size);
}

static bool write_pair(struct saving *saving, const struct kv_pair *pair, struct dgraft_snapshot_writer *writer)
{
    uint8_t *at = saving->part + saving->part_bytes;
    dgraft_put_u32(at, pair->key_bytes);
    dgraft_put_u32(at + 4, pair->value_bytes);
    memcpy(at + SIZES_BYTES, pair->key, pair->key_bytes);
    if (pair->value_bytes > 0) {
        memcpy(at + SIZES_BYTES + pair->key_bytes, pair->value, pair->value_bytes);
    }
    saving->part_bytes += SIZES_BYTES + pair->key_bytes + pair->value_bytes;
    return saving->part_bytes < KV_PART_BYTES_MIN || write_part(saving, writer);
}

/* Fills in what is the same in all records, and the digest. */
static void complete_record(const struct saving *saving, uint8_t *record)
{
    dgraft_put_u32(record, KV_PARTS_MAGIC);
    dgraft_put_u32(record + 4, (uint32_t)saving->written);
    dgraft_put_u64(record + 16, saving->record_count);
    dgraft_put_u64(record + 24, saving->at);
    dgraft_put_u64(record + 32, dgraft_get_u64(saving->head + 48));
    dgraft_put_u64(record + 40, dgraft_get_u64(saving->head + 16));
    dgraft_put_u64(record + 8, XXH3_64bits(record, KV_SNAPSHOT_CLIENT_BYTES));
}

static enum dgraft_save_step write_records(struct saving *saving, struct dgraft_snapshot_writer *writer)
{
    if (saving->part_bytes > 0 && !write_part(saving, writer)) {
        return DGRAFT_SAVE_FAILED;
    }

    for (size_t size = 0; saving->written < saving->record_count; size += KV_SNAPSHOT_CLIENT_BYTES) {
        uint8_t *record = saving->records + saving->written * KV_SNAPSHOT_CLIENT_BYTES;
        if (size >= PIECE_BYTES) {
            return DGRAFT_SAVE_MORE;
        }
        complete_record(saving, record);
        if (!dgraft_snapshot_write(writer, record, KV_SNAPSHOT_CLIENT_BYTES)) {
            return DGRAFT_SAVE_FAILED;
        }
        saving->written++;
    }
    return DGRAFT_SAVE_DONE;
}

enum dgraft_save_step kv_save_piece(void *context, void *begun, struct dgraft_snapshot_writer *writer)
{
    const struct kv *kv = context;
    struct saving *saving = begun;
    struct kv_pair pair;
    size_t size = 0;
    if (kv->partial) {
        return DGRAFT_SAVE_FAILED;
    }
    if (!saving->begun && !dgraft_snapshot_write(writer, saving->head, sizeof(saving->head))) {
        return DGRAFT_SAVE_FAILED;
    }

    saving->begun = true;
    while (kv_items_walk_at(kv->items, &pair)) {
        if (size >= PIECE_BYTES) {
            return DGRAFT_SAVE_MORE;
        }
        if (!write_pair(saving, &pair, writer)) {
            return DGRAFT_SAVE_FAILED;
        }
        size += (size_t)pair.key_bytes + pair.value_bytes;
        kv_items_walk_on(kv->items);
    }
    return write_records(saving, writer);
}

bool kv_save_is_urgent(void *context, void *begun)
{
    const struct kv *kv = context;
    (void)begun;
    return kv->memory_max != 0 && kv_items_total_memory(kv->items) > kv->memory_max &&
           kv_items_kept_memory(kv->items) > kv->memory_max / KEPT_SHARE;
}

void kv_save_end(void *context, void *begun)
{
    const struct kv *kv = context;
    kv_items_walk_end(kv->items);
    free_saving(begun);
}
