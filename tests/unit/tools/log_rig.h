/* Writes a log entry by entry, and runs `raftctl log` on it. Unit tests and a fuzz target share it. */
#ifndef LOG_RIG_H
#define LOG_RIG_H

#include "directory_rig.h"
#include "kv_bytes.h"
#include "node/state/snapshot_state.h"
#include "tests/unit/storage/memory_fs.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/inspect/inspect_view.h"
#include "tools/raftctl/log/log_show.h"

#include <dgraft/session_entry.h>
#include <stdlib.h>

#define S UINT64_C(1000000000)

static struct memory_fs *memory;
static struct dgraft_fs *fs;
static struct log_options options;
static struct dgraft_why why;
static char *out;
static char *messages;
static size_t out_bytes;
static size_t messages_bytes;

/* The batch that is being put together. */
static uint8_t records[1 << 19];
static struct dgraft_entry entries[4096];
static size_t records_bytes;
static uint32_t count;
static dgraft_index keep = 1;
static dgraft_term restart; /* of a snapshot at `keep`; 0: none */
static dgraft_term term = 1;
static uint64_t time_ns = 1000 * S;

#define RIG_REQUIRE(holds) ((holds) ? (void)0 : ((void)fprintf(stderr, "%s is false; %s\n", #holds, why.text), abort()))

static inline void setup(void)
{
    keep = term = 1, count = 0, records_bytes = 0;
    out = messages = NULL;
    memory = memory_fs_new();
    fs = memory_fs_seam(memory);
    directory_format(fs, "n1", 1, 7);
    options = (struct log_options){.filter = LOG_FILTER_ALL, .json = true};
}

static inline void teardown(void)
{
    memory_fs_free(memory);
    free(out);
    free(messages);
}

static inline void add(enum dgraft_entry_kind kind, uint8_t flags, uint16_t tag, const void *payload, size_t size)
{
    const struct dgraft_record record = {.entry = {.index = keep + 1 + count,
                                                   .term = term,
                                                   .kind = kind,
                                                   .payload_bytes = (uint32_t)size,
                                                   .checksum = dgraft_crc32c(0, payload, size)},
                                         .flags = flags,
                                         .tag = tag,
                                         .log_time_ns = time_ns,
                                         .payload = payload};
    entries[count++] = record.entry;
    (void)dgraft_record_encode(&record, records + records_bytes);
    records_bytes += dgraft_record_bytes((uint32_t)size);
}

static inline void add_text(const char *text)
{
    add(DGRAFT_ENTRY_COMMAND, 0, 0, text, strlen(text));
}

static inline void add_put(const char *key, const char *value)
{
    uint8_t bytes[8192];
    add(DGRAFT_ENTRY_COMMAND, 0, KV_PUT, bytes, kv_bytes_entry(bytes, key, value));
}

static inline void add_session(struct dgraft_session_entry entry)
{
    uint8_t bytes[DGRAFT_SESSION_BYTES];
    dgraft_session_entry_encode(&entry, bytes);
    add(DGRAFT_ENTRY_SESSION, 0, 0, bytes, sizeof bytes);
}

static struct dgraft_session_head session; /* of the next write; all zero: none */

/* Keys and values have one letter, or are "" if the command has none. Returns a view of the command. */
static inline struct dgraft_applied add_write(uint16_t tag, const char *key, const char *expected, const char *value)
{
    static uint8_t bytes[64];
    char both[8];
    (void)snprintf(both, sizeof both, "%s%s", expected, value);
    const size_t size = kv_bytes_entry(bytes, key, both);
    bytes[KV_ENTRY_HEAD_BYTES + 4] = (uint8_t)strlen(expected);
    if (session.session != 0) {
        dgraft_session_head_encode(&session, bytes);
    }
    add(DGRAFT_ENTRY_COMMAND, session.session != 0 ? DGRAFT_RECORD_IN_SESSION : 0, tag, bytes, size);
    return (struct dgraft_applied){
        .position = {keep + count, term}, .tag = tag, .payload = bytes, .payload_bytes = (uint32_t)size, .version = 2};
}

static inline void add_upgrade(void)
{
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_UPGRADE, .version = 2});
}

static inline void add_in_session(dgraft_index id, uint64_t sequence)
{
    uint8_t bytes[DGRAFT_SESSION_BYTES + 2] = {[DGRAFT_SESSION_BYTES] = 'h', 'i'};
    dgraft_session_head_encode(&(struct dgraft_session_head){id, sequence}, bytes);
    add(DGRAFT_ENTRY_COMMAND, DGRAFT_RECORD_IN_SESSION, 0, bytes, sizeof bytes);
}

static inline struct dgraft_storage *open_storage(void)
{
    struct dgraft_storage *storage;
    const struct dgraft_storage_options small = {.segment_bytes = 8192};
    RIG_REQUIRE(dgraft_storage_open(fs, "n1", &small, &storage, &why) == DGRAFT_OK);
    return storage;
}

static inline void write_batch_to(struct dgraft_storage *storage, dgraft_index commit)
{
    const struct iovec piece = {records, records_bytes};
    const struct dgraft_storage_write write = {.state = true,
                                               .term = term,
                                               .log = true,
                                               .restart = restart,
                                               .keep = keep,
                                               .first = keep + 1,
                                               .count = count,
                                               .last = {keep + count, term},
                                               .records = &piece,
                                               .record_pieces = 1,
                                               .commit = commit,
                                               .membership = 1,
                                               .entries = entries};
    RIG_REQUIRE(dgraft_storage_prepare(storage, &write) == DGRAFT_OK);
    dgraft_storage_perform(storage);
    RIG_REQUIRE(dgraft_storage_complete(storage, &why) == DGRAFT_OK);
    keep += count;
    restart = 0;
    count = 0;
    records_bytes = 0;
}

static inline void write_batch(dgraft_index commit)
{
    struct dgraft_storage *storage = open_storage();
    write_batch_to(storage, commit);
    RIG_REQUIRE(dgraft_storage_close(storage, &why) == DGRAFT_OK);
}

/* Writes one committed entry that fills a segment. */
static inline void fill_segment(void)
{
    static const uint8_t filler[8192];
    add(DGRAFT_ENTRY_COMMAND, 0, 0, filler, sizeof filler);
    write_batch(keep + count);
}

static inline void write_snapshot(dgraft_index index, const struct sessions *sessions, struct kv *store)
{
    const struct dgraft_members members = {
        .count = 1, .items = {{.id = 1, .roles = DGRAFT_MEMBER_VOTER, .address = "127.0.0.1:1"}}};
    struct dgraft_snapshot_writer writer = {.size = 0};
    struct dgraft_storage *storage = open_storage();
    RIG_REQUIRE(dgraft_snapshot_state_begin(&writer, 1, &members, sessions));
    if (store != NULL) {
        void *saving = kv_save_begin(store);
        while (kv_save_piece(store, saving, &writer) == DGRAFT_SAVE_MORE) {
        }
        kv_save_end(store, saving);
    }
    const struct dgraft_snapshot snapshot = {
        {index, term}, writer.size, dgraft_snapshot_digest(writer.bytes, writer.size)};
    RIG_REQUIRE(dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, 65536, &why) == DGRAFT_OK);
    RIG_REQUIRE(dgraft_storage_snapshot_write(storage, DGRAFT_SNAPSHOT_OWN, 0, writer.bytes, writer.size, &why) ==
                DGRAFT_OK);
    for (bool done = false; !done;) {
        RIG_REQUIRE(dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, &why) == DGRAFT_OK);
    }
    RIG_REQUIRE(dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, &why) == DGRAFT_OK);
    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
    RIG_REQUIRE(dgraft_storage_close(storage, &why) == DGRAFT_OK);
    free(writer.bytes);
}

static inline bool has_segment(unsigned sequence, char path[64])
{
    (void)snprintf(path, 64, "n1/log-%016u", sequence);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    return file >= 0 && fs->ops->close(fs, file) == 0;
}

/* Removes all segments but the newest. */
static inline void compact(void)
{
    char path[64];
    for (unsigned sequence = 1; has_segment(sequence + 1, path) && has_segment(sequence, path); sequence++) {
        RIG_REQUIRE(fs->ops->unlink(fs, path) == 0);
    }
}

static inline bool show(void)
{
    free(out);
    free(messages);
    options.stream = open_memstream(&out, &out_bytes);
    options.messages = open_memstream(&messages, &messages_bytes);
    const bool good = log_show(&options, fs, "n1");
    RIG_REQUIRE(fclose(options.stream) == 0 && fclose(options.messages) == 0);
    return good;
}

/* Returns "INDEX:STATUS " for each entry in the output, and "TYPE:FIRST-LAST " for each range. */
static inline const char *story(void)
{
    static char text[1024];
    size_t used = 0;
    text[0] = '\0';
    for (const char *line = out; *line != '\0'; line = strchr(line, '\n') + 1) {
        const char *word;
        int first;
        int last;
        json_t *object = json_loadb(line, strcspn(line, "\n"), JSON_ALLOW_NUL, NULL);
        RIG_REQUIRE(object != NULL);
        if (json_unpack(object, "{si ss}", "index", &first, "status", &word) == 0) {
            used += (size_t)snprintf(text + used, sizeof text - used, "%d:%s ", first, word);
        } else if (json_object_get(object, "verdict") == NULL &&
                   json_unpack(object, "{ss si si}", "type", &word, "first", &first, "last", &last) == 0) {
            used += (size_t)snprintf(text + used, sizeof text - used, "%s:%d-%d ", word, first, last);
        }
        json_decref(object);
    }
    return text;
}

/* Changes the directory when --follow lists it after its first output. */
static struct dgraft_fs_ops hooked;
static const struct dgraft_fs_ops *plain;
static void (*meanwhile)(void);

static inline int list_after_change(struct dgraft_fs *self, const char *path, int (*found)(void *, const char *),
                                    void *context)
{
    if (out_bytes > 0) {
        self->ops = plain;
        meanwhile();
    }
    return plain->list(self, path, found, context);
}

static inline bool follow(dgraft_index from, dgraft_index to, void (*change)(void))
{
    plain = fs->ops;
    hooked = *plain;
    hooked.list = list_after_change;
    fs->ops = &hooked;
    meanwhile = change;
    options.mode = LOG_MODE_FOLLOW;
    options.duration_ns = 20000000000;
    options.filter.from = from;
    options.filter.to = to;
    return show();
}

#endif
