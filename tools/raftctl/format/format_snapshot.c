/* Reads the keys of a damaged snapshot that are certainly intact (format_snapshot.h).
 *
 * The digest of a snapshot covers all of its bytes, so it cannot tell which of them are damaged. The store's checksums of
 * parts can (kv_snapshot.h). Their records are looked for only where the file's end says that they are: a value may
 * itself be a snapshot that has such records. Offsets and lengths come from these records alone, so no damage to a
 * length or to the beginning of the file hides the keys after it. */
#include "format_snapshot.h"

#include "node/client/kv/kv_protocol.h"
#include "node/state/file_read.h"
#include "node/state/snapshot_state.h"
#include "tools/common/kv/kv_snapshot.h"
#include "wire/posix/min_max.h"

#include <dgraft/inspect.h>
#include <dgraft/record.h>
#include <stdlib.h>

enum { PART_BYTES_MAX = KV_PART_BYTES_MIN + 8 + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX };

struct file {
    struct dgraft_fs *fs;
    int number;
    uint64_t end;  /* where the snapshot ends, even if the file is shorter */
    uint64_t size; /* less than `end` if the file was truncated */
};

/* Where the store is in the file, according to its records. */
struct parts {
    uint64_t records;
    uint64_t first_record; /* offset in the file */
    uint64_t store;        /* offset in the file */
    uint64_t store_bytes;  /* before the first record */
};

static bool read_at(const struct file *file, uint64_t offset, uint8_t *bytes, size_t size)
{
    return dgraft_file_read_at(file->fs, file->number, bytes, size, offset) == (int64_t)size;
}

static bool read_record(const struct file *file, uint64_t offset, uint8_t record[KV_SNAPSHOT_CLIENT_BYTES])
{
    if (!read_at(file, offset, record, KV_SNAPSHOT_CLIENT_BYTES) || dgraft_get_u32(record) != KV_PARTS_MAGIC) {
        return false;
    }
    const uint64_t digest = dgraft_get_u64(record + 8);
    dgraft_put_u64(record + 8, 0);
    return dgraft_snapshot_digest(record, KV_SNAPSHOT_CLIENT_BYTES) == digest;
}

/* Finds the last intact record. Returns false if every record is damaged. */
static bool find_parts(const struct file *file, struct parts *parts, struct format_snapshot *out)
{
    const uint64_t most = file->end / ((uint64_t)KV_PARTS_EACH * KV_PART_BYTES_MIN) + 2;
    uint8_t record[KV_SNAPSHOT_CLIENT_BYTES];
    const uint64_t cut_off = file->end > file->size ? (file->end - file->size) / sizeof record : 0;

    for (uint64_t back = cut_off + 1; back <= most && back * sizeof record < file->end; back++) {
        const uint64_t offset = file->end - back * sizeof record;
        if (!read_record(file, offset, record)) {
            continue;
        }
        const uint64_t number = dgraft_get_u32(record + 4);
        parts->records = dgraft_get_u64(record + 16);
        parts->store_bytes = dgraft_get_u64(record + 24);
        if (parts->records == number + back && parts->records * sizeof record < file->end) {
            parts->first_record = file->end - parts->records * sizeof record;
            parts->store = parts->first_record - parts->store_bytes;
            out->keys = dgraft_get_u64(record + 32);
            if (out->position.index == 0) {
                out->position.index = dgraft_get_u64(record + 40);
            }
            return parts->store_bytes <= parts->first_record && parts->store >= SNAPSHOT_FILE_HEADER_BYTES;
        }
    }
    return false;
}

/* Takes the keys of an intact part. Returns false if there is no memory. */
static bool take_part(struct kv_items *items, const uint8_t *at, size_t left)
{
    while (left >= 8) {
        struct kv_pair pair = {.key_bytes = dgraft_get_u32(at), .value_bytes = dgraft_get_u32(at + 4)};
        const uint64_t size = (uint64_t)pair.key_bytes + pair.value_bytes;
        if (pair.key_bytes == 0 || pair.key_bytes > KV_KEY_BYTES_MAX || size > left - 8) {
            return true;
        }
        pair.key = at + 8;
        pair.value = pair.key + pair.key_bytes;
        if (!kv_items_put(items, &pair)) {
            return false;
        }
        at += 8 + size;
        left -= dgraft_size_or_max(8 + size);
    }
    return true;
}

/* Takes the intact parts that a record names. Returns false if there is no memory. */
static bool take_record(const struct file *file, const struct parts *parts, const uint8_t *record, uint8_t *bytes,
                        struct format_snapshot *out)
{
    uint64_t at = dgraft_get_u64(record + 48);
    for (unsigned i = 0; i < KV_PARTS_EACH; i++) {
        const uint8_t *part = record + KV_PARTS_HEAD_BYTES + (size_t)i * KV_PART_ENTRY_BYTES;
        const uint32_t size = dgraft_get_u32(part);
        if (size == 0 || size > PART_BYTES_MAX || at > parts->store_bytes || size > parts->store_bytes - at) {
            break;
        }
        if (read_at(file, parts->store + at, bytes, size) &&
            dgraft_snapshot_digest(bytes, size) == dgraft_get_u64(part + 4)) {
            out->mark = (out->mark ^ at) * UINT64_C(0x9e3779b97f4a7c15) + 1;
            if (!take_part(out->items, bytes, size)) {
                return false;
            }
        }
        at += size;
    }
    return true;
}

/* Reads the keys. Returns false if there is no memory. */
static bool read_items(const struct file *file, struct format_snapshot *out)
{
    struct parts parts;
    uint8_t record[KV_SNAPSHOT_CLIENT_BYTES];
    if (!find_parts(file, &parts, out)) {
        return true;
    }

    uint8_t *bytes = malloc(PART_BYTES_MAX);
    out->items = kv_items_new();
    bool good = bytes != NULL && out->items != NULL;
    for (uint64_t i = 0; i < parts.records && parts.first_record + i * sizeof record < file->size && good; i++) {
        good = !read_record(file, parts.first_record + i * sizeof record, record) ||
               take_record(file, &parts, record, bytes, out);
    }
    free(bytes);
    out->intact = good ? kv_items_count(out->items) : 0;
    return good;
}

/* Reads the bytes of the table of sessions. format_sessions_load checks them. */
static void read_sessions(const struct file *file, struct format_snapshot *out)
{
    const struct snapshot_front front = dgraft_snapshot_front_find(file->fs, file->number);
    const uint64_t end = SNAPSHOT_FILE_HEADER_BYTES + front.bytes;
    const uint32_t size = front.sessions_bytes;
    if (size == 0 || size > SESSIONS_ENCODED_MAX || end > file->end) {
        return;
    }

    uint8_t *table = malloc(size);
    if (table != NULL && read_at(file, end - size, table, size)) {
        out->sessions = table;
        out->sessions_bytes = size;
        return;
    }
    free(table);
}

static void on_header(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    (void)path;
    *(struct dgraft_snapshot_header *)context = *header;
}

/* Opens the file, and reads its header if that is intact. Returns false if it cannot be read, or a newer version wrote
 * it. */
static bool open_file(struct dgraft_fs *fs, const char *path, struct file *file, struct format_snapshot *out)
{
    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_EMPTY};
    const struct dgraft_inspect_visitor visitor = {.context = &header, .snapshot = on_header};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    if (dgraft_inspect(fs, path, &visitor, &summary, &why) != DGRAFT_OK) {
        header.refusal = DGRAFT_REFUSAL_EMPTY; /* the first bytes may be damaged: the end says what it is */
    }

    *file = (struct file){.fs = fs, .number = fs->ops->open(fs, path, DGRAFT_FS_READ)};
    const int64_t size = file->number < 0 ? -1 : fs->ops->size(fs, file->number);
    if (size < 0 || header.refusal == DGRAFT_REFUSAL_VERSION) {
        return false;
    }

    file->end = file->size = (uint64_t)size;
    if (header.refusal == DGRAFT_ACCEPT) {
        file->end = SNAPSHOT_FILE_HEADER_BYTES + header.snapshot.size;
        out->position = header.snapshot.position;
        out->cluster = header.identity.cluster;
        out->suspect = header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT;
    }
    return true;
}

static void close_file(const struct file *file)
{
    if (file->number >= 0) {
        (void)file->fs->ops->close(file->fs, file->number);
    }
}

bool format_snapshot_read(struct dgraft_fs *fs, const char *path, struct format_snapshot *out)
{
    struct file file;
    bool good = true;
    *out = (struct format_snapshot){.keys = 0};
    if (open_file(fs, path, &file, out)) {
        read_sessions(&file, out);
        good = read_items(&file, out);
    }
    close_file(&file);
    return good;
}

void format_snapshot_read_sessions(struct dgraft_fs *fs, const char *path, struct format_snapshot *out)
{
    const struct file file = {.fs = fs, .number = fs->ops->open(fs, path, DGRAFT_FS_READ), .end = UINT64_MAX};
    *out = (struct format_snapshot){.keys = 0};
    if (file.number >= 0) {
        read_sessions(&file, out);
    }
    close_file(&file);
}

bool format_snapshot_add(struct format_snapshot *snapshot, struct kv_items **items)
{
    struct kv_pair pair;
    if (snapshot->intact == snapshot->keys || kv_items_count(*items) == 0) {
        struct kv_items *old = *items;
        *items = snapshot->items;
        snapshot->items = old;
        return true;
    }

    for (kv_items_walk_begin(snapshot->items); kv_items_walk_at(snapshot->items, &pair);
         kv_items_walk_on(snapshot->items)) {
        if (!kv_items_put(*items, &pair)) {
            return false;
        }
    }

    kv_items_walk_end(snapshot->items);
    return true;
}

void format_snapshot_free(struct format_snapshot *snapshot)
{
    if (snapshot->items != NULL) {
        kv_items_free(snapshot->items);
    }
    free(snapshot->sessions);
    *snapshot = (struct format_snapshot){.keys = 0};
}
