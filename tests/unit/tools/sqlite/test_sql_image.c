/* The checksums of a database file. */
#include "tools/sqlite/state/sql_image.h"

#include <criterion/criterion.h>
#include <fcntl.h>

/* The file was cut before the crash, and the checkpoint still has the checksums of the longer one. */
Test(sql_image, forgets_blocks_that_a_vacuum_had_removed_before_a_crash)
{
    struct sql_image *image = sql_image_open("/tmp", O_RDWR | O_TMPFILE, "/tmp");
    cr_assert_not_null(image);
    cr_assert_eq(sql_image_resize(image, SQL_BLOCK_BYTES), 0);
    cr_assert_eq(sql_image_expect(image, 0, 11), 0);
    const uint64_t digest = sql_image_digest(image);
    cr_assert_eq(sql_image_expect(image, 1, 22), 0);
    cr_assert_neq(sql_image_digest(image), digest);
    cr_assert_eq(sql_image_shrink(image, SQL_BLOCK_BYTES, 2 * SQL_BLOCK_BYTES), 0);
    cr_assert_eq(sql_image_digest(image), digest);
    sql_image_close(image);
}

/* The number was found by trying each in turn. */
Test(sql_image, keeps_a_truncated_block_for_a_view_even_if_it_has_the_checksum_of_zeros)
{
    const uint64_t number = 1230408011u;
    uint8_t written[SQL_BLOCK_BYTES] = {0};
    uint8_t bytes[SQL_BLOCK_BYTES];
    sql_put(&(uint8_t *){written + SQL_BLOCK_BYTES - 8}, 8, number);
    cr_assert_eq(sql_block_checksum(written), 0);

    struct sql_view view;
    struct sql_image *image = sql_image_open("/tmp", O_RDWR | O_TMPFILE, "/tmp");
    cr_assert_not_null(image);
    cr_assert_eq(sql_image_change(image, &(struct sql_change){.block = 2, .lines = UINT64_MAX, .bytes = written}), 0);
    sql_view_open(&view, image, 1, sql_block_offset(3));
    cr_assert_eq(sql_image_shrink(image, SQL_BLOCK_BYTES, sql_block_offset(3)), 0);

    cr_assert_eq(sql_view_read(&view, 2, bytes), 0);
    cr_assert_arr_eq(bytes, written, sizeof bytes);
    cr_assert_eq(sql_map_get(&view.copies, 1), 0, "zeros need no copy");
    sql_view_close(&view);
    sql_image_close(image);
}
