/* Reads, writes and explains the marker of the entries that are being applied (apply_marker.h). The file is never synced:
 * it has to outlive the process, not the machine. */
#include "apply_marker.h"

#include "node/state/file_read.h"
#include "node/state/file_write.h"
#include "wire/advice/words.h"

#include <dgraft/record.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define MAGIC 0x70616764u /* "dgap" */

static uint32_t head_checksum(const struct apply_marker *marker)
{
    return dgraft_crc32c(0, marker->head + 8, APPLY_MARKER_HEAD_BYTES - 8);
}

void dgraft_apply_marker_encode(uint64_t store, const struct apply_interruption *interruption,
                                struct apply_marker *marker)
{
    dgraft_apply_marker_end(marker);
    dgraft_put_u32(marker->head, MAGIC);
    dgraft_put_u64(marker->head + 8, store);
    dgraft_put_u64(marker->head + 16, interruption->first);
    dgraft_put_u64(marker->head + 24, interruption->last);
    dgraft_put_u32(marker->head + 32, interruption->times);
    dgraft_put_u32(marker->head + 36, 0);
    dgraft_put_u32(marker->head + 4, head_checksum(marker));
}

/* Returns the part of an interruption that is still to be applied. */
static struct apply_interruption still_ahead(struct apply_interruption found, const struct apply_marker_scope *scope)
{
    if (found.first == 0 || found.first > found.last || found.times == 0 || found.last <= scope->applied ||
        found.last > scope->last) {
        return (struct apply_interruption){.times = 0};
    }
    if (found.first <= scope->applied) {
        found.first = scope->applied + 1;
    }
    return found;
}

bool dgraft_apply_marker_is_valid(const struct apply_marker *marker, uint64_t store)
{
    return dgraft_get_u32(marker->head) == MAGIC && dgraft_get_u32(marker->head + 4) == head_checksum(marker) &&
           dgraft_get_u64(marker->head + 8) == store && dgraft_get_u32(marker->head + 36) == 0;
}

struct apply_interruption dgraft_apply_marker_decode(const struct apply_marker *marker,
                                                     const struct apply_marker_scope *scope)
{
    if (!dgraft_apply_marker_is_valid(marker, scope->store)) {
        return (struct apply_interruption){.times = 0};
    }

    const struct apply_interruption recorded = {dgraft_get_u64(marker->head + 16), dgraft_get_u64(marker->head + 24),
                                                dgraft_get_u32(marker->head + 32)};
    const struct apply_interruption under_way = {le64toh(marker->first), le64toh(marker->last), 1};
    const struct apply_interruption earlier = still_ahead(recorded, scope);
    struct apply_interruption latest = still_ahead(under_way, scope);
    if (scope->running || latest.times == 0 ||
        le64toh(marker->check) != dgraft_apply_marker_check(under_way.first, under_way.last)) {
        return earlier;
    }
    if (latest.first >= earlier.first && latest.last <= earlier.last) {
        latest.times = earlier.times < UINT32_MAX ? earlier.times + 1 : UINT32_MAX;
    }
    return latest;
}

static bool name_file(const char *directory, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/" DGRAFT_APPLY_FILE, directory) < PATH_MAX;
}

void dgraft_apply_marker_read(struct dgraft_fs *fs, const char *directory, struct apply_marker *marker)
{
    char path[PATH_MAX];
    if (!name_file(directory, path) ||
        dgraft_file_read(fs, path, (uint8_t *)marker, sizeof *marker, 0) != (int64_t)sizeof *marker) {
        memset(marker, 0, sizeof *marker);
    }
}

/* The file is a new one, because a copy of the directory may share the old one's inode. */
int dgraft_apply_marker_create(const char *directory, const struct apply_marker *marker)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char path[PATH_MAX];
    if (!name_file(directory, path)) {
        return -1;
    }
    (void)fs->ops->unlink(fs, path);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_CREATE);
    if (file >= 0) {
        dgraft_apply_marker_write(file, marker);
    }
    return file;
}

void dgraft_apply_marker_write(int file, const struct apply_marker *marker)
{
    (void)dgraft_file_write_at(dgraft_fs_posix(), file, marker, sizeof *marker, 0);
}

char *dgraft_apply_marker_describe(const struct apply_interruption *interruption, char text[APPLY_MARKER_TEXT_BYTES])
{
    const unsigned long long first = interruption->first;
    char restore[96];
    if (interruption->first != interruption->last) {
        (void)snprintf(text, APPLY_MARKER_TEXT_BYTES,
                       "the process last ended while it was applying entries %llu to %llu. That is harmless if it was "
                       "killed, the power failed, or this is a copy of a running node. They are applied one by one "
                       "next, so that another crash names the command",
                       first, (unsigned long long)interruption->last);
        return text;
    }

    (void)snprintf(restore, sizeof restore, "with %s%llu`", dgraft_words()->restore_to, first - 1);
    if (interruption->times == 1) {
        (void)snprintf(text, APPLY_MARKER_TEXT_BYTES,
                       "the process last ended while it was applying entry %llu. That is harmless if it was killed, "
                       "the power failed, or this is a copy of a running node. If `apply` crashed, start a corrected "
                       "program, or restore up to the entry before, %s",
                       first, restore);
    } else {
        (void)snprintf(text, APPLY_MARKER_TEXT_BYTES,
                       "the process ended %u times in a row while it was applying entry %llu. Unless it was killed "
                       "each time, this command crashes `apply`: start a corrected program, or restore up to the "
                       "entry before, %s, which drops all later commands. If no other member crashes, replace only "
                       "this one's data",
                       interruption->times, first, restore);
    }
    return text;
}
