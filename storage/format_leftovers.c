/* Recognizes the files of an unfinished format by their names and contents (format_leftovers.h). A file may end early,
 * and any of its sectors may be zero. */
#include "format_leftovers.h"

#include "storage/log/disk_format.h"
#include "storage/log/segment_scan.h"

#include <errno.h>
#include <string.h>

enum { WINDOW_BYTES = 65536, FORMAT_BATCHES = 2 };

/* Ends the list with 1 at a name that a format does not make. */
static int refuse_name(void *context, const char *name)
{
    const bool known = strcmp(name, DGRAFT_LOCK_FILE) == 0 || strcmp(name, DGRAFT_STATE_DRAFT) == 0 ||
                       dgraft_segment_sequence(name) == 1 ||
                       strcmp(name, "lost+found") == 0; /* in the root of a file system, for fsck */
    (void)context;
    return known ? 0 : 1;
}

/* Returns whether no batch in a segment is newer than those that a format writes. *error is a negative errno if this
 * cannot be determined. */
static bool has_first_batches(struct dgraft_scan *scan, int *error)
{
    for (uint64_t offset = DGRAFT_BLOCK_BYTES;; offset += 8) {
        const uint8_t *bytes = dgraft_window_view(&scan->window, offset, DGRAFT_BATCH_HEADER_BYTES, error);
        if (bytes == NULL) {
            return *error == 0;
        }
        if (dgraft_batch_begins(bytes) && dgraft_get_u64(bytes + 16) > FORMAT_BATCHES) {
            return false;
        }
    }
}

/* Returns 1 if a file is missing, or is what a format may leave: at most `most` bytes, which begin with `magic` or were
 * never written. */
static int is_leftover(struct dgraft_disk *disk, const char *name, const char *magic, uint64_t most)
{
    struct dgraft_scan scan = {.store = 0};
    uint8_t begin[4] = {0};
    dgraft_window_init(&scan.window, disk, WINDOW_BYTES);
    int error = dgraft_scan_open(&scan, name, 1);
    if (error < 0) {
        return error == -ENOENT ? 1 : error;
    }

    const int64_t got = dgraft_disk_read(disk, scan.window.file, begin, sizeof begin, 0);
    error = got < 0 ? (int)got : 0;
    const bool left = error == 0 && scan.window.file_bytes <= most &&
                      (memcmp(begin, magic, sizeof begin) == 0 || dgraft_all_zero(begin, sizeof begin)) &&
                      has_first_batches(&scan, &error);
    dgraft_scan_close(&scan);
    dgraft_window_free(&scan.window);
    return error < 0 ? error : left;
}

int dgraft_format_may_begin(struct dgraft_disk *disk)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    int result = dgraft_disk_list(disk, refuse_name, NULL);
    if (result != 0) {
        return result < 0 ? result : 0;
    }
    dgraft_segment_name(1, name);
    result = is_leftover(disk, DGRAFT_LOCK_FILE, "\0\0\0", 0);
    if (result == 1) {
        result = is_leftover(disk, DGRAFT_STATE_DRAFT, "dgst", DGRAFT_STATE_BYTES);
    }
    return result == 1 ? is_leftover(disk, name, "dglg", UINT64_MAX) : result;
}
