/* The thread that applies commands does not wait until a store that a snapshot has replaced is freed. */
#include <criterion/criterion.h>
#include <dgraft/record.h>
#include <kv_snapshot.h>
#include <time.h>

enum { KEYS = 200000 };

static uint64_t cpu_ns(void)
{
    struct timespec now;
    cr_assert_eq(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now), 0);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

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
    struct kv *plain = full_store();
    struct kv *replaced = full_store();
    const uint64_t begun_ns = cpu_ns();
    load_empty_store(replaced);
    const uint64_t replaced_ns = cpu_ns();
    kv_free(plain);
    const uint64_t freed_ns = cpu_ns();
    cr_assert_lt(4 * (replaced_ns - begun_ns), freed_ns - replaced_ns);
    cr_assert_eq(kv_items_count(replaced->items), 0u);
    load_empty_store(replaced); /* waits for the thread */
    cr_assert_not(replaced->freeing);
    kv_free(replaced);
}
