#include "node/driver/log/record_arena.h"

#include <criterion/criterion.h>

Test(record_arena, hands_out_consecutive_bytes_and_uses_a_chunk_again_when_all_of_it_is_given_back)
{
    struct record_arena arena;
    struct dgraft_buffer *first = NULL;
    struct dgraft_buffer *second = NULL;
    struct dgraft_buffer *third = NULL;
    dgraft_record_arena_open(&arena, 100, 16);
    cr_assert(dgraft_record_arena_reserve(&arena, 60));
    uint8_t *a = dgraft_record_arena_take(&arena, 30, &first);
    uint8_t *b = dgraft_record_arena_take(&arena, 30, &second);
    cr_assert_eq(b, a + 30);
    cr_assert_eq(first, second);
    cr_assert(dgraft_record_arena_reserve(&arena, 60), "40 are left: another chunk");
    uint8_t *c = dgraft_record_arena_take(&arena, 60, &third);
    cr_assert_neq(third, first);
    cr_assert_neq(c, a);
    dgraft_buffer_release(first);
    cr_assert_eq(arena.free_count, 0, "its second record is still held");
    dgraft_buffer_release(second);
    cr_assert_eq(arena.free_count, 1);
    cr_assert(dgraft_record_arena_reserve(&arena, 100));
    cr_assert_eq(arena.current, first, "no allocation: the chunk is used again");
    dgraft_buffer_release(third);
    dgraft_record_arena_close(&arena);
}

Test(record_arena, keeps_no_more_free_chunks_than_it_was_told_to)
{
    struct record_arena arena;
    struct dgraft_buffer *chunks[5];
    dgraft_record_arena_open(&arena, 100, 3);
    for (size_t i = 0; i < 5; i++) {
        cr_assert(dgraft_record_arena_reserve(&arena, 100));
        (void)dgraft_record_arena_take(&arena, 100, &chunks[i]);
    }
    for (size_t i = 0; i < 4; i++) { /* the fifth is still being filled */
        dgraft_buffer_release(chunks[i]);
        cr_assert_eq(arena.free_count, i < 3 ? i + 1 : 3);
    }
    dgraft_buffer_release(chunks[4]);
    dgraft_record_arena_close(&arena);
}
