/* The thread that applies commands does not wait until a store that a snapshot has replaced is freed. */
#include "tools/common/kv/kv_snapshot.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>

enum { KEYS = 200000 };

static struct kv *full_store(void)
{
    struct kv *kv = kv_new();
    uint8_t key[4];
    bool stored = kv != NULL;
    for (uint32_t i = 0; i < KEYS && stored; i++) {
        dgraft_put_u32(key, i);
        stored = kv_items_put(kv->items, &(struct kv_pair){.key = key, .key_bytes = sizeof key});
    }
    cr_assert(stored);
    return kv;
}

static void load_empty_store(struct kv *kv)
{
    uint8_t head[KV_SNAPSHOT_HEAD_BYTES] = {0};
    dgraft_put_u32(head, KV_SNAPSHOT_MAGIC);
    void *loading = kv_load_begin(kv, sizeof head);
    cr_assert(loading != NULL && kv_load_piece(kv, loading, head, sizeof head) && kv_load_take(kv, loading));
}

Test(replaced_stores, are_freed_by_another_thread)
{
    struct kv *replaced = full_store();
    load_empty_store(replaced);
    cr_assert(replaced->freeing);
    cr_assert_eq(kv_items_count(replaced->items), 0u);
    load_empty_store(replaced); /* waits for the thread */
    cr_assert_not(replaced->freeing);
    kv_free(replaced);
}
