/* kv_pauses KEYS: the longest step of raftd's store while it grows, writes a snapshot, loads one, and frees the store
 * that this replaces. For docs/performance.md. */
#include "tools/common/kv/kv_snapshot.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The smallest piece that a node reads. It reads larger ones only as long as they take less than 4 ms. */
#define PIECE_BYTES ((size_t)16 * 1024)

/* Spreads consecutive numbers over twelve digits. Up to 29 million of them stay distinct. */
#define SCATTER 618033988749u

/* Takes the place of node/'s, and keeps all bytes. */
struct dgraft_snapshot_writer {
    uint8_t *bytes;
    size_t size;
};

bool dgraft_snapshot_write(struct dgraft_snapshot_writer *writer, const void *bytes, size_t size)
{
    memcpy(writer->bytes + writer->size, bytes, size);
    writer->size += size;
    return true;
}

static const clockid_t clocks[2] = {CLOCK_THREAD_CPUTIME_ID, CLOCK_MONOTONIC};
static double last_ms[2];
static double longest_ms[2];

static void end_step(bool good)
{
    if (!good) {
        abort();
    }
    for (size_t i = 0; i < 2; i++) {
        struct timespec now;
        (void)clock_gettime(clocks[i], &now);
        const double now_ms = (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
        longest_ms[i] = last_ms[i] > 0 && now_ms - last_ms[i] > longest_ms[i] ? now_ms - last_ms[i] : longest_ms[i];
        last_ms[i] = now_ms;
    }
}

static void report(const char *phase)
{
    (void)printf("%-28s %8.1f ms of CPU %8.1f ms in all\n", phase, longest_ms[0], longest_ms[1]);
    memset(longest_ms, 0, sizeof longest_ms);
}

/* Puts keys in no order, with values of 100 bytes, 256 in each step. */
static void put(struct kv *kv, unsigned long count)
{
    static const uint8_t value[100];
    for (unsigned long i = 0; i < count; i++) {
        char key[32];
        const int size = snprintf(key, sizeof key, "key%012lu", i * SCATTER % 1000000000000u);
        const struct kv_pair pair = {
            .key = (const uint8_t *)key, .value = value, .key_bytes = (uint32_t)size, .value_bytes = sizeof value};
        const bool stored = kv_items_put(kv->items, &pair);
        if (!stored || i % 256 == 255) {
            end_step(stored);
        }
    }
}

static void save(struct kv *kv, struct dgraft_snapshot_writer *writer)
{
    void *saving = kv_save_begin(kv);
    end_step(saving != NULL);
    for (enum dgraft_save_step step = DGRAFT_SAVE_MORE; step != DGRAFT_SAVE_DONE;) {
        step = kv_save_piece(kv, saving, writer);
        end_step(step != DGRAFT_SAVE_FAILED);
    }
    kv_save_end(kv, saving);
    end_step(true);
}

static void load(struct kv *kv, const struct dgraft_snapshot_writer *writer)
{
    void *loading = kv_load_begin(kv, writer->size);
    end_step(loading != NULL);
    for (size_t at = 0; at < writer->size; at += PIECE_BYTES) {
        const size_t left = writer->size - at;
        end_step(kv_load_piece(kv, loading, writer->bytes + at, left < PIECE_BYTES ? left : PIECE_BYTES));
    }
    report("a snapshot is read");
    end_step(kv_load_take(kv, loading));
    report("it replaces the store");
}

int main(int count, char **arguments)
{
    const unsigned long keys = count == 2 ? strtoul(arguments[1], NULL, 10) : 0;
    (void)mallopt(M_ARENA_MAX, 1); /* as raftd does */
    struct dgraft_snapshot_writer writer = {.bytes = malloc(keys * 128 + (size_t)1024 * 1024)};
    struct kv *kv = kv_new();
    end_step(writer.bytes != NULL && kv != NULL);
    put(kv, keys);
    report("the store grows");
    save(kv, &writer);
    report("a snapshot is written");
    load(kv, &writer);
    put(kv, keys);
    report("writes while the old is freed");
    kv_free(kv);
    free(writer.bytes);
    return 0;
}
