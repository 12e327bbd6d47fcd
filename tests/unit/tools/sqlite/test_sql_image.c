/* The checksums of a database file. */
#include "sql_image.h"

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
