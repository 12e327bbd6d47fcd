/* The folder is laid out as a node's directory without a snapshot (log_aside.h). */
#include "log_aside.h"

#include "storage_private.h"

#include <dgraft/inspect.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* A restore reads these besides the segments and `state`. */
static const char *const OTHER_FILES[] = {DGRAFT_PROGRAM_FILE, DGRAFT_ORIGIN_FILE,  DGRAFT_CLUSTER_FILE,
                                          DGRAFT_LOST_FILE,    DGRAFT_REBUILT_FILE, DGRAFT_UNSAVED_FILE,
                                          DGRAFT_EMPTY_FILE,   DGRAFT_ASSUMED_FILE};

#define OTHER_COUNT (sizeof OTHER_FILES / sizeof OTHER_FILES[0])

struct copy {
    struct dgraft_disk *disk;
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES]; /* of the folder */
    struct log_aside *aside;
    char unread[DGRAFT_SEGMENT_NAME_BYTES]; /* the node's file that could not be read; empty: none */
    char name[DGRAFT_SEGMENT_NAME_BYTES];   /* of the file that is removed next */
};

struct log_aside dgraft_log_aside_plan(const struct dgraft_storage *storage)
{
    const uint64_t first = dgraft_storage_first_needed(storage, storage->snapshot.position.index);
    const struct dgraft_batch *newest = &storage->log.newest;
    const uint64_t blocks = (newest->offset + newest->length) / DGRAFT_BLOCK_BYTES + 2; /* with the zeros after it */
    return (struct log_aside){.after = storage->snapshot.position.index,
                              .end = storage->log.last,
                              .first = first,
                              .next = first,
                              .last = storage->segments,
                              .last_bytes = blocks * DGRAFT_BLOCK_BYTES};
}

static int note_unread(struct copy *copy, const char *name, int64_t error)
{
    (void)snprintf(copy->unread, sizeof copy->unread, "%s", name);
    return (int)error;
}

static int copy_blocks(struct copy *copy, const char *name, int from, int to, uint64_t most)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    const int64_t size = dgraft_disk_size(copy->disk, from);
    const uint64_t end = (uint64_t)size < most ? (uint64_t)size : most;
    int result = size < 0 ? note_unread(copy, name, size) : 0;
    for (uint64_t at = 0; result >= 0 && at < end; at += sizeof block) {
        const size_t bytes = end - at < sizeof block ? (size_t)(end - at) : sizeof block;
        memset(block, 0, sizeof block);
        const int64_t got = dgraft_disk_read(copy->disk, from, block, bytes, at);
        result = got < 0 ? note_unread(copy, name, got)
                         : dgraft_disk_write(&copy->folder, to, &(struct iovec){block, bytes}, 1, at);
    }
    if (result >= 0 && end < (uint64_t)size) { /* a shorter segment would count as damaged */
        result = dgraft_disk_truncate(&copy->folder, to, (uint64_t)size);
    }
    return result < 0 ? result : dgraft_disk_sync(&copy->folder, to);
}

/* A missing file is left out. */
static int copy_file(struct copy *copy, const char *name, const char *copy_name, uint64_t most)
{
    const int from = dgraft_disk_open(copy->disk, name, DGRAFT_FS_READ);
    if (from < 0) {
        return from == -ENOENT ? 0 : note_unread(copy, name, from);
    }
    const int to = dgraft_disk_open(&copy->folder, copy_name, DGRAFT_FS_CREATE);
    const int result = to < 0 ? to : copy_blocks(copy, name, from, to, most);
    dgraft_disk_close(&copy->folder, to);
    dgraft_disk_close(copy->disk, from);
    return result;
}

/* `state` comes last, because a batch may name the newest save of it. */
static int copy_others(struct copy *copy)
{
    int result = 0;
    for (size_t i = 0; result == 0 && i < OTHER_COUNT; i++) {
        result = copy_file(copy, OTHER_FILES[i], OTHER_FILES[i], UINT64_MAX);
    }
    result = result < 0 ? result : copy_file(copy, DGRAFT_STATE_FILE, DGRAFT_STATE_DRAFT, UINT64_MAX);
    return result < 0 ? result : dgraft_disk_sync_directory(&copy->folder);
}

/* Files that an operator has put there stay. */
static int find_copied(void *context, const char *name)
{
    struct copy *copy = context;
    bool is_copied = dgraft_name_is_segment(name) || strcmp(name, DGRAFT_STATE_DRAFT) == 0;
    for (size_t i = 0; i < OTHER_COUNT; i++) {
        is_copied = is_copied || strcmp(name, OTHER_FILES[i]) == 0;
    }
    return is_copied && snprintf(copy->name, sizeof copy->name, "%s", name) > 0;
}

static int clear_folder(struct copy *copy)
{
    int result = dgraft_disk_list(&copy->folder, find_copied, copy);
    while (result > 0) {
        result = dgraft_disk_unlink(&copy->folder, copy->name);
        result = result < 0 ? result : dgraft_disk_list(&copy->folder, find_copied, copy);
    }
    return result;
}

static int copy_next(struct copy *copy, bool *is_done)
{
    struct log_aside *aside = copy->aside;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    int result = aside->next == aside->first ? clear_folder(copy) : 0;
    *is_done = aside->next == aside->last;
    dgraft_segment_name(aside->next++, name);
    result = result < 0 ? result : copy_file(copy, name, name, *is_done ? aside->last_bytes : UINT64_MAX);
    result = result < 0 || !*is_done ? result : copy_others(copy);
    if (result < 0) {
        (void)clear_folder(copy);
    }
    return result;
}

static int is_state(void *unused, const char *name)
{
    (void)unused;
    return strcmp(name, DGRAFT_STATE_FILE) == 0;
}

static void name_folder(struct copy *copy)
{
    (void)snprintf(copy->path, sizeof copy->path, "%s/" DGRAFT_ASIDE_LOG_FORMAT, copy->disk->place,
                   copy->aside->number);
    dgraft_disk_init(&copy->folder, copy->disk->fs, copy->path);
}

/* Logs of one directory that end with the same entry have the same entries. */
static bool has_entries(const struct copy *copy, const struct dgraft_identity *own)
{
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    const struct log_aside *aside = copy->aside;
    struct dgraft_inspect_summary found;
    struct dgraft_why unread;
    if (dgraft_inspect(copy->disk->fs, copy->path, &silent, &found, &unread) != DGRAFT_OK || found.refused ||
        found.end_lost || found.recovering || found.identity.store != own->store) {
        return false;
    }
    return found.first.index <= aside->after + 1 && found.last.index == aside->end.index &&
           found.last.term == aside->end.term &&
           (found.missing_count == 0 || found.missing[found.missing_count - 1].last <= aside->after);
}

/* Skips the folders that have complete copies of other logs. Returns 1 if the chosen one already has these entries, 0 if
 * they must be copied, or a negative errno. */
static int choose_folder(struct copy *copy, const struct dgraft_identity *own)
{
    struct log_aside *aside = copy->aside;
    for (aside->number = 1;; aside->number++) {
        name_folder(copy);
        int result = dgraft_disk_make_directory(&copy->folder);
        result = result < 0 && result != -EEXIST ? result : dgraft_disk_list(&copy->folder, is_state, NULL);
        if (result <= 0 || aside->number == aside->copied_to || has_entries(copy, own)) {
            return result;
        }
    }
}

/* The name `state` says that a copy is complete. A rename that reports an error may have given it, so the files stay. */
enum dgraft_status dgraft_log_aside_step(struct dgraft_storage *storage, struct log_aside *aside, bool *is_done,
                                         struct dgraft_why *why)
{
    struct copy copy = {.disk = &storage->disk, .aside = aside};
    int result = aside->next == aside->first ? choose_folder(&copy, &storage->identity) : 0;
    const bool copies = result == 0;
    name_folder(&copy);
    *is_done = result > 0;
    result = copies ? copy_next(&copy, is_done) : result;
    if (result >= 0 && *is_done) {
        aside->copied_to = aside->number;
        result = copies ? dgraft_disk_rename(&copy.folder, DGRAFT_STATE_DRAFT, DGRAFT_STATE_FILE) : 0;
        result = result < 0 ? result : dgraft_disk_sync_directory(&copy.folder);
        result = result < 0 ? result : dgraft_disk_sync_directory(copy.disk);
    }
    if (copy.unread[0] != '\0') {
        return dgraft_why_running(why, &storage->disk, "copy", copy.unread, result);
    }
    return result < 0 ? dgraft_why_running(why, &storage->disk, "copy the log to", strrchr(copy.path, '/') + 1, result)
                      : DGRAFT_OK;
}
