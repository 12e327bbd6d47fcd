/* The sparse array, beside a sorted list of keys and their values. */
#include "tools/sqlite/state/sql_map.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

static size_t allocated_bytes;
static unsigned allocations;
static unsigned failing_allocation; /* its number; 0: none fails */
static unsigned frees;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp) */
void *__real_malloc(size_t size);
void __real_free(void *memory);
void *__wrap_malloc(size_t size);
void __wrap_free(void *memory);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

void *__wrap_malloc(size_t size)
{
    if (allocations + 1 == failing_allocation) {
        return NULL;
    }
    allocations++;
    allocated_bytes += size;
    return __real_malloc(size);
}

void __wrap_free(void *memory)
{
    frees += memory != NULL;
    __real_free(memory);
}

static size_t bytes_for_keys(uint32_t first, uint32_t count)
{
    struct sql_map map = {0};
    allocated_bytes = allocations = frees = 0;
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_eq(sql_map_set(&map, first + i, 1), 0);
    }

    sql_map_clear(&map);
    cr_assert(allocations > 0 && frees == allocations);
    return allocated_bytes;
}

Test(sql_map, takes_little_memory_for_one_key_however_high)
{
    cr_assert_leq(bytes_for_keys(1, 1), 512u);
    cr_assert_leq(bytes_for_keys(12000000, 1), 4096u, "the last block of 50 GB");
    cr_assert_leq(bytes_for_keys(UINT32_MAX, 1), 6144u);
}

Test(sql_map, takes_little_more_than_four_bytes_for_each_block_of_a_file)
{
    cr_assert_leq(bytes_for_keys(0, 100000), 440000u);
}

Test(sql_map, is_unchanged_by_a_failed_allocation_and_needs_none_for_a_known_key)
{
    int error = ENOMEM;
    for (unsigned failing = 1; error != 0; failing++) {
        struct sql_map map = {0};
        allocations = frees = 0;
        failing_allocation = failing;
        const bool has_low_key = sql_map_set(&map, 5, 0) == 0;
        error = sql_map_set(&map, UINT32_MAX, 7);
        const bool sets_again = sql_map_set(&map, 5, 6) == 0;
        failing_allocation = 0;

        uint32_t key = 6;
        cr_assert(sets_again == has_low_key && sql_map_get(&map, 5) == (has_low_key ? 6 : 0));
        cr_assert_eq(sql_map_find(&map, &key), error == 0);
        sql_map_clear(&map);
        cr_assert_eq(frees, allocations);
    }
}

enum { KEYS = 95 };

static void expect_values(const struct sql_map *map, const uint32_t keys[KEYS], const uint32_t values[KEYS])
{
    for (size_t i = 0; i < KEYS; i++) {
        cr_assert_eq(sql_map_get(map, keys[i]), values[i]);

        size_t next = i;
        while (next < KEYS && values[next] == 0) {
            next++;
        }
        uint32_t key = keys[i];
        cr_assert_eq(sql_map_find(map, &key), next < KEYS);
        cr_assert_eq(key, keys[next < KEYS ? next : i]);
    }
}

Test(sql_map, agrees_with_a_sorted_list)
{
    uint32_t keys[KEYS] = {0, 1, 2, [KEYS - 2] = UINT32_MAX - 1, UINT32_MAX};
    for (uint32_t i = 3; i < KEYS - 2; i++) {
        keys[i] = (UINT32_C(2) << (i / 3)) + i % 3 - 1; /* around each power of two */
    }

    unsigned seed = 1;
    for (int reach = 1; reach <= KEYS; reach++) {
        struct sql_map map = {0};
        uint32_t values[KEYS] = {0};
        for (int step = 0; step < 3 * reach; step++) {
            expect_values(&map, keys, values);
            const int i = rand_r(&seed) % reach;
            values[i] = rand_r(&seed) % 3 == 0 ? (uint32_t)rand_r(&seed) : 0;
            cr_assert_eq(sql_map_set(&map, keys[i], values[i]), 0);
        }
        sql_map_clear(&map);
    }
}
