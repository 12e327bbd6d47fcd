#include "node/state/file_read.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

static const char contents[] = "0123456789";
static int interruptions_each; /* before each byte */
static int interruptions;
static uint64_t fails_at = UINT64_MAX;

/* Reads one byte at a time. */
static ssize_t slow_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    (void)fs, (void)file, (void)size;
    if (interruptions++ < interruptions_each) {
        return -EINTR;
    }
    interruptions = 0;
    if (offset == fails_at) {
        return -EIO;
    }
    if (offset >= strlen(contents)) {
        return 0;
    }
    memcpy(bytes, contents + offset, 1);
    return 1;
}

static const struct dgraft_fs_ops ops = {.pread = slow_pread};
static struct dgraft_fs fs = {.ops = &ops};
static uint8_t bytes[16];

Test(file_read, continues_after_partial_and_interrupted_reads)
{
    interruptions_each = 900;
    cr_assert_eq(dgraft_file_read_at(&fs, 3, bytes, 4, 2), 4);
    cr_assert_str_eq((const char *)bytes, "2345");
}

Test(file_read, stops_at_the_end_of_the_file)
{
    cr_assert_eq(dgraft_file_read_at(&fs, 3, bytes, sizeof bytes, 7), 3);
    cr_assert_str_eq((const char *)bytes, "789");
}

Test(file_read, returns_an_error_that_follows_some_bytes)
{
    fails_at = 3;
    cr_assert_eq(dgraft_file_read_at(&fs, 3, bytes, 8, 0), -EIO);
}

Test(file_read, gives_up_if_interruptions_do_not_end)
{
    interruptions_each = 1000000;
    cr_assert_eq(dgraft_file_read_at(&fs, 3, bytes, 8, 0), -EINTR);
}
