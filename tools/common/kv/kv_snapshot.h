/* The store as bytes, for a snapshot; written and read in pieces. Little-endian; what is read may come from anybody.
 *
 *   offset  width  field
 *        0      4  magic "kvs1"
 *        4      4  0
 *        8     48  hash, applied, commands, 0, ignored, keys: u64 each (kv_store.h)
 *       56      8  clients: how many records of KV_SNAPSHOT_CLIENT_BYTES follow the keys
 *       64      -  each key: its length u32, the value's length u32, key, value; in any order
 *        -      -  these records, which loading skips
 *
 * Versions without sessions remembered clients in the records, and counted retries where the 0 is. Since every version
 * skips them, they can hold the checksums of parts, with which `raftctl format` saves the intact keys of a damaged
 * snapshot. A part is some whole keys with their lengths and values. There may be more records than parts need:
 *
 *   offset  width  field
 *        0      4  magic "kvp1"
 *        4      4  number of this record, from 0
 *        8      8  XXH3-64 of the record, with these eight bytes taken as zero
 *       16      8  records
 *       24      8  bytes of the store before the first record
 *       32      8  keys in the store
 *       40      8  index of the last command applied
 *       48      8  offset of the record's first part in the store's bytes
 *       56    468  39 parts, one after the other: bytes u32, their XXH3-64 u64; unused ones are zero
 *      524      4  0
 */
#ifndef KV_SNAPSHOT_H
#define KV_SNAPSHOT_H

#include "kv_items.h"
#include "kv_store.h"

#include <pthread.h>

#define KV_SNAPSHOT_MAGIC        0x3173766bu
#define KV_SNAPSHOT_HEAD_BYTES   64u
#define KV_SNAPSHOT_CLIENT_BYTES 528u
#define KV_PARTS_MAGIC           0x3170766bu
#define KV_PARTS_HEAD_BYTES      56u
#define KV_PARTS_EACH            39u   /* parts in a record */
#define KV_PART_ENTRY_BYTES      12u   /* of one part in a record */
#define KV_PART_BYTES_MIN        1024u /* of the keys in a part, except in the last one */

/* The store, as kv_save.c and kv_load.c use it. */
struct kv {
    struct kv_size *size;          /* NULL: it is not reported */
    struct dgraft_feed_ring *feed; /* NULL: changes are not published */
    struct kv_items *items;
    uint64_t hash;
    struct kv_mark marks[KV_MARKS]; /* two for each level, the newer one first; not part of a snapshot */
    struct kv_stats stats;          /* except keys and bytes, which `items` counts */
    uint64_t memory_max;            /* for the keys of this store and of one that is read; 0: no limit */
    bool partial;                   /* keys were removed to make room for a snapshot */
    bool only_digests;              /* a snapshot's pairs are dropped as they are read, and count only for the digest */
    bool freeing;                   /* `freer` was started, and is not joined yet */
    pthread_t freer;                /* frees the keys that a snapshot has replaced */
};

/* Frees the keys of a store that is no longer used. If they are many, another thread does it, so that `kv` can go on
 * at once. */
void kv_free_in_background(struct kv *kv, struct kv *store);

/* Waits until the thread that kv_free_in_background started has finished. */
void kv_await_freed(struct kv *kv);

/* kv_save.c and kv_load.c: the functions of struct dgraft_state_stream, with a struct kv as context. */
void *kv_save_begin(void *context);
enum dgraft_save_step kv_save_piece(void *context, void *begun, struct dgraft_snapshot_writer *writer);
bool kv_save_is_urgent(void *context, void *begun);
void kv_save_end(void *context, void *begun);
void *kv_load_begin(void *context, uint64_t size);
bool kv_load_piece(void *context, void *begun, const uint8_t *bytes, size_t size);
bool kv_load_take(void *context, void *begun);
void kv_load_drop(void *context, void *begun);

void kv_report_size(const struct kv *kv);

#endif
