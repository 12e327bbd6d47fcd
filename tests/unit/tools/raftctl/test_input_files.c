/* Archives that were cut short or hold odd names, and the names of numbers in frames. */
#include "tools/raftctl/common/field_names.h"
#include "tools/raftctl/input/input_files.h"
#include "tools/raftctl/input/input_store.h"

#include <archive.h>
#include <archive_entry.h>
#include <criterion/criterion.h>
#include <dgraft/admin.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static uint8_t packed[1 << 20];
static size_t packed_bytes;

/* Makes a tar archive. A name that begins with @ is a symbolic link; each file begins as a backup does. */
static void pack(int filter, const char *const *names, size_t count, size_t file_bytes)
{
    struct archive *tar = archive_write_new();
    cr_assert_eq(archive_write_set_format_ustar(tar), ARCHIVE_OK);
    cr_assert_eq(archive_write_add_filter(tar, filter), ARCHIVE_OK);
    cr_assert_eq(archive_write_set_bytes_in_last_block(tar, 1), ARCHIVE_OK);
    cr_assert_eq(archive_write_open_memory(tar, packed, sizeof packed, &packed_bytes), ARCHIVE_OK);
    for (size_t i = 0; i < count; i++) {
        const bool link = names[i][0] == '@';
        struct archive_entry *entry = archive_entry_new();
        archive_entry_set_pathname(entry, names[i]);
        archive_entry_set_filetype(entry, link ? AE_IFLNK : AE_IFREG);
        archive_entry_set_symlink(entry, link ? "elsewhere" : NULL);
        archive_entry_set_size(entry, link ? 0 : (la_int64_t)file_bytes);
        cr_assert_eq(archive_write_header(tar, entry), ARCHIVE_OK);
        cr_assert_geq(archive_write_data(tar, "dgsn", 4), 0);
        archive_entry_free(entry);
    }
    cr_assert_eq(archive_write_free(tar), ARCHIVE_OK);
}

static bool open_first(size_t size, struct input *input)
{
    const int file = memfd_create("packed", 0);
    cr_assert_eq(pwrite(file, packed, size, 0), (ssize_t)size);
    cr_assert_eq(dup2(file, STDIN_FILENO), STDIN_FILENO);
    cr_assert_eq(close(file), 0);
    input_close();
    return input_open("-", input);
}

Test(input_files, are_incomplete_wherever_a_compressed_file_ends)
{
    static const int filters[] = {ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_ZSTD};
    struct input input;
    for (size_t i = 0; i < 2; i++) {
        pack(filters[i], (const char *[]){"a", "b"}, 2, 100000);
        cr_assert(open_first(packed_bytes, &input), "%s", input.why.text);
        for (size_t size = 4; size < packed_bytes; size++) {
            cr_assert(!open_first(size, &input) && input.incomplete, "%zu of %zu: %s", size, packed_bytes,
                      input.why.text);
        }
        memcpy(packed + packed_bytes, packed, packed_bytes); /* the stream goes on long after the end marker */
        cr_assert(open_first(2 * packed_bytes, &input), "%s", input.why.text);
        cr_assert(!open_first(2 * packed_bytes - 1, &input) && input.incomplete);
    }
}

Test(input_files, are_incomplete_also_if_an_archive_ends_between_members)
{
    struct input input;
    pack(ARCHIVE_FILTER_NONE, (const char *[]){"a", "b"}, 2, 512);
    for (size_t size = 384; size <= 2048; size += 128) {
        cr_assert(!open_first(size, &input) && input.incomplete, "%zu: %s", size, input.why.text);
    }
}

Test(input_files, are_intact_or_refused_whichever_byte_changes)
{
    static const int filters[] = {ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_XZ, ARCHIVE_FILTER_BZIP2};
    static const char expected[70000] = "dgsn";
    static char found[sizeof expected + 1];
    struct input input;
    for (size_t i = 0; i < 3; i++) {
        pack(filters[i], (const char *[]){"a"}, 1, sizeof expected);
        for (size_t at = 5; at < packed_bytes; at++) { /* without its magic number, it counts as not compressed */
            packed[at] ^= 16;
            if (open_first(packed_bytes, &input)) {
                FILE *file = input_store_stream(input.paths[0]);
                cr_assert(fread(found, 1, sizeof found, file) == sizeof expected && fclose(file) == 0);
                cr_assert(memcmp(found, expected, sizeof expected) == 0 && (at < packed_bytes - 8 || i == 2),
                          "%zu, %zu", i, at);
            } else {
                cr_assert_not_null(strstr(input.why.text, "damaged in transit"), "%zu, %zu: %s", i, at, input.why.text);
            }
            packed[at] ^= 16;
        }
    }
}

static int count_name(void *count, const char *name)
{
    (void)name;
    ++*(int *)count;
    return 0;
}

Test(input_files, count_kept_segments_as_part_of_their_node)
{
    static const char *const names[] = {"n1/kept/log-0000000000000001",
                                        "n1/kept/log-0000000000000002",
                                        "n1/state",
                                        "n1/log-0000000000000003",
                                        "kept/state",
                                        "kept/log-0000000000000001"};
    struct input input;
    int count = 0;
    pack(ARCHIVE_FILTER_GZIP, names, 6, 4);
    cr_assert(open_first(packed_bytes, &input) && input.count == 2);
    cr_assert_str_eq(input.paths[0], "standard input/kept");
    cr_assert_str_eq(input.paths[1], "standard input/n1");
    cr_assert(input_fs()->ops->list(input_fs(), "standard input/n1/kept", count_name, &count) == 0 && count == 2);
    cr_assert(input_open("/dev/stdin/n1", &input) && input.count == 1);
    cr_assert_eq(input_fs()->ops->list(input_fs(), "/dev/stdin/kept/kept", count_name, &count), -ENOENT);
}

Test(input_files, stay_below_the_name_of_their_archive)
{
    struct input input;
    pack(ARCHIVE_FILTER_NONE, (const char *[]){"../../a", "/b", "@link", "./c//d"}, 4, 4);
    cr_assert(open_first(packed_bytes, &input));
    cr_assert_eq(input.count, 3);
    cr_assert_str_eq(input.paths[0], "standard input/a");
    cr_assert_str_eq(input.paths[1], "standard input/b");
    cr_assert_str_eq(input.paths[2], "standard input/c/d");
}

Test(input_files, are_refused_beyond_the_limits)
{
    static const char *names[10001];
    struct input input;
    pack(ARCHIVE_FILTER_ZSTD, (const char *[]){"a", "b"}, 2, 600000);
    cr_assert(open_first(packed_bytes, &input));
    cr_assert_eq(setenv("DGRAFT_UNPACK_MIB", "1", 1), 0);
    cr_assert_not(open_first(packed_bytes, &input));
    cr_assert_eq(input.why.code, DGRAFT_STATUS_CONFIG);
    cr_assert_eq(unsetenv("DGRAFT_UNPACK_MIB"), 0);
    for (size_t i = 0; i < 10001; i++) {
        names[i] = i == 0 ? "a" : "@link";
    }
    pack(ARCHIVE_FILTER_ZSTD, names, 10000, 4);
    cr_assert(open_first(packed_bytes, &input));
    pack(ARCHIVE_FILTER_ZSTD, names, 10001, 4);
    cr_assert_not(open_first(packed_bytes, &input));
    cr_assert_eq(input.why.code, DGRAFT_STATUS_CONFIG);
}

Test(field_names, depend_on_the_owner_of_the_field)
{
    char text[FIELD_NAME_BYTES];
    cr_assert_str_eq(field_value_name("CLIENT_REQUEST", "kind", 1, text), "PUT");
    cr_assert_str_eq(field_value_name("NOTICE", "kind", 1, text), "ROLE");
    cr_assert_str_eq(field_value_name("CLIENT_ANSWER", "kind", DGRAFT_ADMIN_METRICS, text), "METRICS");
    cr_assert_str_eq(field_value_name("SEND", "body.reason", 5, text), "MISMATCH");
    cr_assert_str_eq(field_value_name("ABOUT", "understands", 0x105, text), "ABOUT,FORWARD,256");
    cr_assert_null(field_value_name("CLIENT_REQUEST", "kind", 999, text));
    cr_assert_null(field_value_name("WRITE", "state", 1, text));
}
