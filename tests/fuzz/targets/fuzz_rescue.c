/* Keys are restored or rescued from a damaged directory or backup. The files are those of a node of small_cluster.h,
 * with a snapshot, sessions, retried commands and a file `moved`. The input damages them:
 *
 *   flags u8, then patches {file u8, offset u16, size u8, bytes}     (little-endian)
 *
 * File 0 is `state`, 1 the snapshot, 2 `moved`, 3 to 7 are segments, and 8 is a backup. With bit 7 of `file`, the offset
 * counts from the end. A size of 255 truncates the file there, 254 removes it, and 253 renames it. Flags: bit 0, the
 * checksums of segments, `moved` and the store's parts are corrected afterwards; bit 1, those of the whole snapshot
 * too; bits 2 to 6, the entry to go back to; bit 7, that limit is a time.
 *
 * Unless checksums were corrected, every key that is rescued has a value that was stored under it. */
#include "node/client/kv/kv_protocol.h"
#include "node/directory/moved_members.h"
#include "node/state/snapshot_state.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/printable_stream.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tests/fuzz/support/small_cluster.h"
#include "tests/fuzz/support/storage_input.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/backup/backup_check.h"
#include "tools/raftctl/format/format_damaged.h"

#include <dgraft/node.h>
#include <dgraft/restore.h>

enum { STATE, SNAPSHOT, MOVED, SEGMENTS, BACKUP = 8, FILES = 9, FILE_BYTES = 20480 };
enum { KEYS = 24, VALUE_BYTES = 150 };

struct file {
    char name[64]; /* empty: there is no such file */
    size_t size;
    uint8_t bytes[FILE_BYTES];
};

static struct file intact[FILES];
static struct file files[FILES];

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

/* Stores a key of one byte, whose value repeats that byte. */
static void put(struct small_cluster *cluster, uint8_t key, dgraft_index session, uint64_t sequence)
{
    uint8_t payload[8 + 1 + VALUE_BYTES];
    const struct iovec piece = {payload, sizeof payload};
    struct dgraft_proposal proposals[2];
    memset(payload, key, sizeof payload);
    dgraft_put_u64(payload, 1);
    for (unsigned i = 0; i < (key % 8 == 1 ? 2U : 1U); i++) { /* the retry comes through the other node */
        proposals[i] = (struct dgraft_proposal){.pieces = &piece,
                                                .piece_count = 1,
                                                .tag = KV_PUT,
                                                .answered = ignore_answer,
                                                .session = session,
                                                .sequence = sequence};
        require(dgraft_driver_propose(cluster->nodes[i].driver, &proposals[i]) == DGRAFT_OK);
    }
    small_cluster_pass(cluster, 200 * SMALL_MS);
}

static int keep_file(void *context, const char *name)
{
    char path[MEMORY_PATH_BYTES];
    uint64_t size = 0;
    const size_t slot = strncmp(name, "log-", 4) == 0          ? SEGMENTS - 1 + strtoul(name + 4, NULL, 10)
                        : strncmp(name, "snapshot-0", 10) == 0 ? SNAPSHOT
                                                               : STATE;
    (void)snprintf(path, sizeof path, "node/%s", name);
    const uint8_t *bytes = memory_fs_bytes(context, path, &size);
    if (slot != STATE || strcmp(name, "state") == 0) {
        require(slot < BACKUP && size <= FILE_BYTES);
        (void)snprintf(intact[slot].name, sizeof intact[slot].name, "%s", name);
        intact[slot].size = size;
        memcpy(intact[slot].bytes, bytes, size);
    }
    return 0;
}

static void write_files(const struct file *all)
{
    for (const struct file *file = all; file < all + FILES; file++) {
        if (file->name[0] != '\0') {
            scratch_write(file->name, file->bytes, file->size);
        }
    }
}

static void make_intact_files(void)
{
    static struct small_cluster cluster;
    static struct dgraft_members members;
    struct dgraft_proposal session = {.answered = ignore_answer};
    struct dgraft_why why;
    char path[SCRATCH_PATH_BYTES];
    small_cluster_init(&cluster);
    small_cluster_start(&cluster);
    small_cluster_pass(&cluster, 400 * SMALL_MS);
    struct dgraft_driver *leader = cluster.nodes[0].driver;
    struct dgraft_driver_status status;
    dgraft_driver_status(leader, &status);
    const dgraft_index id = status.core.last.index + 1;
    require(dgraft_driver_session_open(leader, &session, KV_SESSION_TIMEOUT_NS) == DGRAFT_OK);
    small_cluster_pass(&cluster, 200 * SMALL_MS);
    for (unsigned key = 0; key < KEYS; key++) {
        put(&cluster, (uint8_t)key, key % 4 == 3 ? 0 : id, key % 4 == 3 ? 0 : (key ^ 2) + 1);
        require(key != 16 || dgraft_driver_snapshot(leader) == DGRAFT_OK);
    }
    require(dgraft_driver_session_close(leader, &session, id) == DGRAFT_OK);
    small_cluster_pass(&cluster, 200 * SMALL_MS);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[0].disk);
    require(fs->ops->list(fs, "node", keep_file, cluster.nodes[0].disk) == 0 && intact[SNAPSHOT].size > 0);
    small_cluster_close(&cluster);

    intact[BACKUP] = intact[SNAPSHOT];
    (void)snprintf(intact[BACKUP].name, sizeof intact[BACKUP].name, "backup");
    write_files(intact);
    require(dgraft_node_move(scratch_path("", path), "2=other:2", &members, &why) == DGRAFT_OK);
    FILE *moved = fopen(scratch_path("moved", path), "re");
    require(moved != NULL);
    intact[MOVED] = (struct file){.name = "moved"};
    intact[MOVED].size = fread(intact[MOVED].bytes, 1, FILE_BYTES, moved);
    (void)fclose(moved);
    scratch_clear();
}

static void rename_file(struct file *file, size_t choice)
{
    static const char *const names[] = {"snapshot-0000000000000002-0000000000000002",
                                        "snapshot-0000000000000099-0000000000000002",
                                        "snapshot.new",
                                        "snapshot.part",
                                        "log-0000000000000009",
                                        "other"};
    const char *name = names[choice % (sizeof names / sizeof names[0])];
    for (size_t i = 0; i < FILES; i++) {
        if (strcmp(files[i].name, name) == 0) {
            return;
        }
    }
    (void)snprintf(file->name, sizeof file->name, "%s", name);
}

static void patch(struct input *input)
{
    const uint8_t which = input_byte(input);
    struct file *file = &files[which % 128 % FILES];
    const size_t low = input_byte(input);
    const size_t distance = (low | (size_t)input_byte(input) << 8) % (file->size + 1);
    const size_t offset = which >= 128 ? file->size - distance : distance;
    const size_t size = input_byte(input);
    if (size == 255) {
        file->size = offset;
    } else if (size == 254) {
        file->name[0] = '\0';
    } else if (size == 253) {
        rename_file(file, low);
    } else {
        const struct input bytes = input_take(input, size);
        memcpy(file->bytes + offset, bytes.at, bytes.left < file->size - offset ? bytes.left : file->size - offset);
    }
}

/* Corrects the last record of the store's parts (kv_snapshot.h). */
static void correct_parts(struct file *file)
{
    if (file->size < KV_SNAPSHOT_CLIENT_BYTES) {
        return;
    }
    const size_t end = file->size - KV_SNAPSHOT_CLIENT_BYTES;
    uint8_t *record = file->bytes + end;
    uint64_t at = end - (dgraft_get_u64(record + 16) - 1) * KV_SNAPSHOT_CLIENT_BYTES - dgraft_get_u64(record + 24) +
                  dgraft_get_u64(record + 48);
    for (size_t i = 0; i < KV_PARTS_EACH; i++) {
        uint8_t *part = record + KV_PARTS_HEAD_BYTES + i * KV_PART_ENTRY_BYTES;
        const uint32_t size = dgraft_get_u32(part);
        if (size == 0 || at > end || size > end - at) {
            break;
        }
        dgraft_put_u64(part + 4, dgraft_snapshot_digest(file->bytes + at, size));
        at += size;
    }
    dgraft_put_u64(record + 8, 0);
    dgraft_put_u64(record + 8, dgraft_snapshot_digest(record, KV_SNAPSHOT_CLIENT_BYTES));
}

static void correct_checksums(uint8_t flags)
{
    struct file *snapshot = &files[SNAPSHOT];
    if ((flags & 1) != 0) {
        for (unsigned i = SEGMENTS; i < BACKUP; i++) {
            storage_input_fix(files[i].bytes, files[i].size, SMALL_STORE + 1, i - SEGMENTS + 1);
        }
        if (files[MOVED].size >= 8) {
            dgraft_put_u32(files[MOVED].bytes + 4, dgraft_crc32c(0, files[MOVED].bytes + 8, files[MOVED].size - 8));
        }
        correct_parts(snapshot);
    }
    if ((flags & 2) != 0 && snapshot->size >= SNAPSHOT_FILE_HEADER_BYTES) {
        dgraft_put_u64(snapshot->bytes + 40, dgraft_snapshot_digest(snapshot->bytes + SNAPSHOT_FILE_HEADER_BYTES,
                                                                    snapshot->size - SNAPSHOT_FILE_HEADER_BYTES));
        dgraft_put_u64(snapshot->bytes + 8, 0);
        dgraft_put_u64(snapshot->bytes + 8, dgraft_snapshot_digest(snapshot->bytes, SNAPSHOT_FILE_HEADER_BYTES));
    }
}

static void check_keys(const struct kv *kv)
{
    struct kv_stats stats;
    uint64_t found = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        const uint8_t key = (uint8_t)i;
        const uint8_t *value = NULL;
        uint32_t size = 0;
        if (kv_find(kv, &key, 1, &value, &size)) {
            require(size == VALUE_BYTES && value[0] == key && memcmp(value, value + 1, size - 1) == 0);
            found++;
        }
    }
    kv_stats(kv, &stats);
    require(stats.keys == found);
}

/* Does what `raftctl format --from PATH --accept-loss` does before it writes. */
static void load(const char *path, const char *intact_snapshot, bool forged)
{
    static struct format_damaged damaged;
    struct dgraft_inspect_summary summary;
    struct dgraft_position applied;
    struct dgraft_why why;
    struct kv *stores[2] = {kv_new(), kv_new()};
    require(stores[0] != NULL && stores[1] != NULL);
    const struct dgraft_state_machine machine = kv_machine(stores[0]);
    require(!kv_foreign(dgraft_fs_posix(), path, &why) || forged);
    if (dgraft_stored_state_load(dgraft_fs_posix(), path, &machine, &summary, &applied, &why) == DGRAFT_OK) {
        (void)dgraft_restore_is_complete(dgraft_fs_posix(), path, &summary, &applied, &why);
        if (!forged) {
            check_keys(stores[0]);
        }
    } else {
        (void)format_damaged_helps(path);
    }
    if (format_damaged_load(path, intact_snapshot, SMALL_CLUSTER, stores[1], &applied, &damaged) == DGRAFT_OK) {
        FILE *const output = stdout;
        stdout = printable_stream();
        format_damaged_print(&damaged);
        (void)printable_stream_end(stdout);
        stdout = output;
        if (!forged) {
            check_keys(stores[1]);
        }
    }
    kv_free(stores[0]);
    kv_free(stores[1]);
}

/* Opens the directory and reads its members, as a start does. */
static void start(const char *directory, struct dgraft_members *members)
{
    const struct dgraft_storage_options options = {.segment_bytes = 8192};
    struct dgraft_storage *storage = NULL;
    struct dgraft_why why;
    dgraft_index index = 0;
    if (dgraft_storage_open(dgraft_fs_posix(), directory, &options, &storage, &why) == DGRAFT_OK) {
        (void)dgraft_newest_members(storage, members, &index, &why);
        dgraft_storage_abandon(storage);
    }
}

static void go_back(const char *path, const char *backup, uint8_t flags)
{
    const uint64_t limit = flags >> 2 & 31;
    const struct dgraft_stored_source source = {.path = path,
                                                .backup = backup,
                                                .last_index = flags < 128 ? limit : 0,
                                                .last_time_ns = flags < 128 ? 0 : limit * 200 * SMALL_MS};
    struct dgraft_stored_state state;
    struct dgraft_why why;
    struct kv *kv = kv_new();
    require(kv != NULL);
    const struct dgraft_state_machine machine = kv_machine(kv);
    if (dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, &why) == DGRAFT_OK) {
        require(source.last_index == 0 || state.applied.index == source.last_index);
        if ((flags & 3) == 0) {
            check_keys(kv);
        }
    }
    kv_free(kv);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct dgraft_members members;
    struct input input = {data, size};
    const uint8_t flags = input_byte(&input);
    struct backup_contents contents;
    struct dgraft_why why;
    char directory[SCRATCH_PATH_BYTES];
    char backup[SCRATCH_PATH_BYTES];
    if (intact[STATE].size == 0) {
        make_intact_files();
    }
    memcpy(files, intact, sizeof files);
    while (input.left >= 4) {
        patch(&input);
    }
    correct_checksums(flags);
    write_files(files);
    (void)scratch_path("", directory);
    if (flags >= 4) {
        go_back(directory, NULL, flags);
        go_back(directory, scratch_path("backup", backup), flags);
        go_back(backup, NULL, flags);
    } else {
        const bool whole = backup_check(scratch_path(files[SNAPSHOT].name, backup), &contents);
        load(backup, NULL, flags != 0);
        load(directory, whole ? backup : NULL, flags != 0);
        (void)dgraft_node_move(directory, "3=other:3", &members, &why);
        start(directory, &members);
    }
    scratch_clear();
    return 0;
}
