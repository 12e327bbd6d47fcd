/* The directory of a cluster's only voter: a start that finds its log damaged refuses it and changes nothing, whatever
 * the file system does meanwhile. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/fs.h>
#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BYTES_MAX = 65536 };

static const char *const files[] = {"node/state", "node/log-0000000000000001", "node/log-0000000000000002"};

/* The operating system's files, except that one call of open fails. */
static struct {
    struct dgraft_fs fs;
    struct dgraft_fs_ops ops;
    unsigned opened;
    unsigned fails_at;
} disk;

static int failing_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    (void)fs;
    return ++disk.opened == disk.fails_at ? -EMFILE : dgraft_fs_posix()->ops->open(dgraft_fs_posix(), path, mode);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static enum dgraft_status open_node(struct dgraft_node **node, struct dgraft_why *why)
{
    const struct dgraft_node_options options = {.directory = "node",
                                                .fs = &disk.fs,
                                                .listen = "127.0.0.1:0",
                                                .segment_bytes = BYTES_MAX / 4,
                                                .election_timeout_ns = 10000000,
                                                .machine.apply = apply};
    return dgraft_node_open(&options, node, why);
}

static size_t read_file(const char *path, uint8_t bytes[BYTES_MAX])
{
    FILE *file = fopen(path, "r");
    cr_assert_not_null(file, "%s", path);
    const size_t size = fread(bytes, 1, BYTES_MAX, file);
    (void)fclose(file);
    return size;
}

static void write_file(const char *path, const uint8_t *bytes, size_t size)
{
    FILE *file = fopen(path, "w");
    cr_assert(file != NULL && fwrite(bytes, 1, size, file) == size && fclose(file) == 0, "%s", path);
}

Test(only_voter, is_refused_and_left_as_it_is)
{
    static uint8_t before[3][BYTES_MAX];
    static uint8_t after[BYTES_MAX];
    char name[] = "/tmp/only-voter-XXXXXX";
    size_t sizes[3];
    struct dgraft_node *node = NULL;
    struct dgraft_why why = {.text = ""};
    disk.ops = *dgraft_fs_posix()->ops;
    disk.ops.open = failing_open;
    disk.fs.ops = &disk.ops;
    temp_directory_make(name);
    cr_assert_eq(chdir(name), 0);
    cr_assert_eq(dgraft_node_format("node", "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(open_node(&node, &why), DGRAFT_OK, "%s", why.text);
    AWAIT(access(files[2], F_OK) == 0); /* until it leads */
    dgraft_node_close(node);
    for (int i = 0; i < 3; i++) {
        sizes[i] = read_file(files[i], before[i]);
    }
    memset(before[2], 0, 4096); /* the newest segment's header */
    write_file(files[2], before[2], sizes[2]);
    disk.opened = 0;
    for (disk.fails_at = 1; disk.fails_at <= disk.opened + 1; disk.fails_at++) {
        disk.opened = 0;
        const enum dgraft_status status = open_node(&node, &why);
        cr_assert(status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_IO, "open %u: %s", disk.fails_at,
                  why.text);
        for (int i = 0; i < 3; i++) {
            cr_assert(read_file(files[i], after) == sizes[i] && memcmp(before[i], after, sizes[i]) == 0,
                      "open %u changed %s", disk.fails_at, files[i]);
        }
    }
    cr_assert_gt(disk.fails_at, 10);
    cr_expect(chdir("/") == 0);
    temp_directory_remove(name);
}
