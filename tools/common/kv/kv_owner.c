/* Judges whose data files hold (kv_owner.h), by the directory's marker file and by the contents.
 *
 * The contents count even if the marker file says "raftd", because programs without a name may open any directory.
 * Each file is read by itself, so that damage in one does not hide the others. */
#include "kv_owner.h"

#include "kv_command.h"
#include "kv_snapshot.h"
#include "node/state/snapshot_state.h"
#include "storage/names/file_names.h"

#include <dgraft/inspect.h>
#include <dgraft/program.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

struct evidence {
    struct dgraft_fs *fs;
    const char *directory;
    uint64_t newest;              /* sequence of the newest segment that was listed; 0: none */
    uint64_t below;               /* only segments before this one are listed */
    const struct kv_seen *seen;   /* NULL: the log must be read */
    dgraft_index intact_snapshot; /* 0: none is known to be intact */
    uint64_t own_commands;
    dgraft_index foreign_command; /* 0: none */
    bool foreign_snapshot;
};

bool kv_state_head_read(struct dgraft_fs *fs, const char *path, uint8_t *head, size_t size)
{
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }
    const uint64_t front_bytes = dgraft_snapshot_front_find(fs, file).bytes;
    const bool read = front_bytes != 0 && dgraft_snapshot_contents_read(fs, file, front_bytes, head, size);
    (void)fs->ops->close(fs, file);
    return read;
}

static void see_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                       enum dgraft_refusal refusal)
{
    struct evidence *evidence = context;
    struct kv_command command;
    (void)path, (void)offset;
    if (refusal != DGRAFT_ACCEPT || record->entry.kind != DGRAFT_ENTRY_COMMAND) {
        return;
    }
    if (kv_entry_parse(record->tag, record->payload, record->entry.payload_bytes, &command) == NULL) {
        evidence->own_commands++;
    } else if (evidence->foreign_command == 0) {
        evidence->foreign_command = record->entry.index;
    }
}

void kv_seen_add(struct kv_seen *seen, uint64_t sequence, const struct dgraft_record *record)
{
    struct kv_command command;
    if (record->entry.kind != DGRAFT_ENTRY_COMMAND) {
        return;
    }
    seen->sequence = sequence;
    if (kv_entry_parse(record->tag, record->payload, record->entry.payload_bytes, &command) != NULL) {
        seen->foreign_sequence = sequence;
        seen->foreign_command = record->entry.index;
    }
}

/* Reads a segment or a snapshot. A snapshot that does not begin like a store is foreign only if it is intact. */
static void see_file(struct evidence *evidence, const char *path)
{
    const struct dgraft_inspect_visitor visitor = {.context = evidence, .record = see_record, .trust_batches = true};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    uint8_t magic[8];
    const bool has_head = kv_state_head_read(evidence->fs, path, magic, sizeof magic);
    if (has_head && dgraft_get_u64(magic) == KV_SNAPSHOT_MAGIC) {
        return;
    }

    const char *slash = strrchr(path, '/');
    const bool is_intact = has_head && slash != NULL && evidence->intact_snapshot != 0 &&
                           dgraft_snapshot_named(slash + 1).index == evidence->intact_snapshot;
    if (is_intact ||
        (dgraft_inspect(evidence->fs, path, &visitor, &summary, &why) == DGRAFT_OK && summary.snapshot.index != 0)) {
        evidence->foreign_snapshot = true;
    }
}

/* Finds the newest segment before evidence->below. */
static int see_segment_name(void *context, const char *name)
{
    struct evidence *evidence = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence < evidence->below && sequence > evidence->newest) {
        evidence->newest = sequence;
    }
    return 0;
}

static int see_snapshot_name(void *context, const char *name)
{
    struct evidence *evidence = context;
    char path[PATH_MAX];
    if (dgraft_name_resembles_snapshot(name)) {
        (void)snprintf(path, sizeof path, "%s/%s", evidence->directory, name);
        see_file(evidence, path);
    }
    return 0;
}

/* Writes the path of the segment evidence->newest. Returns whether that exists. */
static bool name_segment(const struct evidence *evidence, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" DGRAFT_SEGMENT_FORMAT, evidence->directory, evidence->newest);
    const int file = evidence->fs->ops->open(evidence->fs, path, DGRAFT_FS_READ);
    if (file >= 0) {
        (void)evidence->fs->ops->close(evidence->fs, file);
    }
    return file >= 0;
}

/* Reads segments from the newest one back, until a command is foreign, or `enough` are raftd's. */
static void see_log(struct evidence *evidence, uint64_t enough)
{
    struct dgraft_fs *fs = evidence->fs;
    char path[PATH_MAX];
    evidence->below = UINT64_MAX;
    while (evidence->foreign_command == 0 && evidence->own_commands < enough) {
        evidence->newest = evidence->below - 1;
        if (!name_segment(evidence, path)) { /* an archive has too many files to list them for each */
            evidence->newest = 0;
            if (fs->ops->list(fs, evidence->directory, see_segment_name, evidence) != 0 || evidence->newest == 0) {
                return;
            }
            (void)name_segment(evidence, path);
        }
        see_file(evidence, path);
        evidence->below = evidence->newest;
    }
}

static bool judge(struct evidence evidence, struct dgraft_why *why)
{
    struct dgraft_fs *fs = evidence.fs;
    const char *path = evidence.directory;
    struct dgraft_program marker;
    struct dgraft_why unread;
    char reason[128] = "";
    if (dgraft_program_read(fs, path, &marker, &unread) != DGRAFT_OK) {
        marker.marked = false;
    }
    if (marker.marked && marker.name[0] == '\0') {
        (void)snprintf(reason, sizeof reason, "a program without a name has marked it as its own");
    } else if (marker.marked && strcmp(marker.name, KV_PROGRAM) != 0) {
        (void)snprintf(reason, sizeof reason, "it is marked as that of \"%s\"", marker.name);
    } else if (fs->ops->list(fs, path, see_snapshot_name, &evidence) == -ENOTDIR) {
        see_file(&evidence, path);
    } else if (evidence.seen == NULL) {
        see_log(&evidence, marker.marked ? 1 : UINT64_MAX);
    } else if (!marker.marked || evidence.seen->foreign_sequence == evidence.seen->sequence) {
        evidence.foreign_command = evidence.seen->foreign_command;
    }
    if (evidence.foreign_snapshot) {
        (void)snprintf(reason, sizeof reason, "the state in its snapshot is not a store of keys");
    } else if (evidence.foreign_command != 0) {
        (void)snprintf(reason, sizeof reason, "entry %" PRIu64 " is not a command of raftd", evidence.foreign_command);
    }
    if (reason[0] != '\0') {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             "%.250s holds the data of another program, not of raftd: %s; nothing was changed; check "
                             "the path, or use that program",
                             path, reason);
    }
    return reason[0] != '\0';
}

bool kv_foreign(struct dgraft_fs *fs, const char *path, struct dgraft_why *why)
{
    return judge((struct evidence){.fs = fs, .directory = path}, why);
}

bool kv_foreign_apart_from_log(struct dgraft_fs *fs, const char *path)
{
    return kv_foreign_as_seen(fs, path, &(struct kv_seen){.sequence = 0}, 0);
}

bool kv_foreign_as_seen(struct dgraft_fs *fs, const char *path, const struct kv_seen *seen, dgraft_index snapshot)
{
    return judge((struct evidence){.fs = fs, .directory = path, .seen = seen, .intact_snapshot = snapshot}, NULL);
}
