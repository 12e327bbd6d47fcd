/* A storage in memory with the oracle of its log, for the tests of snapshots. */
#ifndef SNAPSHOT_STORE_H
#define SNAPSHOT_STORE_H

#include "storage_rig.h"

#include <dgraft/inspect.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct store {
    struct memory_fs *memory;
    struct dgraft_storage *storage;
    struct rig_log *log;
};

static const struct dgraft_storage_options options = {.segment_bytes = 12288, .runs_max = 8};

static inline void start(struct store *store)
{
    struct dgraft_why why = {.text = "-"};
    const enum dgraft_status status =
        dgraft_storage_open(memory_fs_seam(store->memory), "node", &options, &store->storage, &why);
    cr_assert_eq(status, DGRAFT_OK, "%s", why.text);
}

static inline void make(struct store *store)
{
    store->memory = memory_fs_new();
    store->log = calloc(1, sizeof *store->log);
    cr_assert_eq(rig_format(memory_fs_seam(store->memory), store->log, NULL), DGRAFT_OK);
    start(store);
}

static inline void end(struct store *store)
{
    dgraft_storage_abandon(store->storage);
    memory_fs_free(store->memory);
    free(store->log);
}

static inline void run(struct store *store, struct rig_write write)
{
    cr_assert_eq(rig_do(store->storage, store->log, &write), DGRAFT_OK);
    rig_apply(store->log, &write);
}

static inline void append(struct store *store, uint32_t count, dgraft_term term)
{
    run(store, (struct rig_write){
                   .log = true, .keep = store->log->last, .count = count, .entry_term = term, .payload_bytes = 900});
}

static inline void judge(struct store *store)
{
    const char *differs = rig_differs(store->storage, store->log);
    cr_assert_null(differs, "%s", differs);
}

static inline void again(struct store *store)
{
    cr_assert_eq(dgraft_storage_close(store->storage, NULL), DGRAFT_OK);
    start(store);
    judge(store);
}

static inline struct dgraft_found found_in(const struct store *store)
{
    struct dgraft_found found;
    dgraft_storage_found(store->storage, &found);
    return found;
}

/* Flips a bit of an entry's payload, in whatever segment it lies. */
static inline void damage_entry(struct store *store, dgraft_index index)
{
    struct dgraft_record record;
    char path[64];
    for (int i = 1; i <= 4; i++) {
        uint64_t size = 0;
        snprintf(path, sizeof path, "node/log-%016d", i);
        uint8_t *bytes = memory_fs_bytes(store->memory, path, &size);
        for (uint64_t at = 4096; bytes != NULL && at < size; at += 8) {
            if (dgraft_record_decode(bytes + at, size - at, &record, NULL) == DGRAFT_ACCEPT &&
                record.entry.index == index) {
                bytes[at + DGRAFT_RECORD_HEADER_BYTES + 3] ^= 1;
                return;
            }
        }
    }
    cr_assert_fail("no such entry");
}

/* Where the second batch of the newest segment lies. */
struct second {
    char path[64];
    uint64_t offset;
};

static inline void note_second(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct second *second = context;
    if (strcmp(second->path, path) != 0) {
        (void)snprintf(second->path, sizeof second->path, "%s", path);
        second->offset = 0;
    } else if (second->offset == 0) {
        second->offset = batch->offset;
    }
}

#endif
