/* A directory that is a volume mounted on a file system which cannot sync (squashfs), or belongs to somebody else. */
#include "tests/support/temp_directory.h"

#include <dgraft/storage.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct dgraft_fs_ops ops;
static int above; /* what syncing the directory above returns */

static int sync_directory(struct dgraft_fs *fs, const char *path)
{
    return strcmp(path, ".") == 0 ? above : dgraft_fs_posix()->ops->sync_directory(fs, path);
}

Test(mounted, a_store_opens_although_the_directory_above_cannot_be_synced)
{
    static const struct {
        int result;
        enum dgraft_status status;
    } cases[] = {{0, DGRAFT_OK}, {-EINVAL, DGRAFT_OK}, {-EACCES, DGRAFT_OK}, {-EIO, DGRAFT_STATUS_IO}};
    const struct dgraft_identity identity = {.cluster = 1, .store = 2, .node = 3, .cluster_name = "mounted"};
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    struct dgraft_fs fs = {&ops};
    struct dgraft_why why = {.text = ""};
    char top_directory[] = "/tmp/dgraft-mounted-XXXXXX";
    ops = *dgraft_fs_posix()->ops;
    ops.sync_directory = sync_directory;
    temp_directory_make(top_directory);
    cr_assert_eq(chdir(top_directory), 0);
    cr_assert_eq(dgraft_storage_format(dgraft_fs_posix(), "node", &identity, NULL, 0, &why), DGRAFT_OK, "%s", why.text);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct dgraft_storage *storage = NULL;
        above = cases[i].result;
        cr_assert_eq(dgraft_storage_open(&fs, "node", &options, &storage, &why), cases[i].status, "%zu: %s", i,
                     why.text);
        if (storage != NULL) {
            cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
        }
    }
    temp_directory_remove(top_directory);
}

/* Has no space for larger files. */
static ssize_t write_within(struct dgraft_fs *fs, int file, const struct iovec *pieces, int count, uint64_t offset)
{
    struct dgraft_fs *posix = dgraft_fs_posix();
    (void)fs;
    return (int64_t)(offset + pieces->iov_len) > posix->ops->size(posix, file)
               ? -ENOSPC
               : posix->ops->pwritev(posix, file, pieces, count, offset);
}

/* The storage has one segment only, so it also syncs the directory above. */
Test(mounted, a_young_store_on_a_full_disk_is_opened_again_from_another_working_directory)
{
    const struct dgraft_identity identity = {.cluster = 1, .store = 2, .node = 3, .cluster_name = "moved"};
    const struct dgraft_storage_write mark = {.log = true, .first = 1};
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    struct dgraft_fs fs = {&ops};
    struct dgraft_storage *storage = NULL;
    struct dgraft_why why = {.text = ""};
    char top_directory[] = "/tmp/dgraft-mounted-XXXXXX";
    char path[64];
    ops = *dgraft_fs_posix()->ops;
    temp_directory_make(top_directory);
    cr_assert_eq(chdir("/tmp"), 0);
    (void)snprintf(path, sizeof path, "%s/node", top_directory + strlen("/tmp/"));
    cr_assert_eq(dgraft_storage_format(&fs, path, &identity, NULL, 0, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_storage_open(&fs, path, &options, &storage, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(chdir("/"), 0);
    ops.pwritev = write_within;
    cr_assert_eq(dgraft_storage_prepare(storage, &mark), DGRAFT_OK);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_STATUS_POISONED);
    ops.pwritev = dgraft_fs_posix()->ops->pwritev;
    dgraft_storage_spare(storage);
    cr_assert(dgraft_storage_room_again(storage));
    cr_assert_eq(dgraft_storage_reopen(&options, &storage, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    temp_directory_remove(top_directory);
}
