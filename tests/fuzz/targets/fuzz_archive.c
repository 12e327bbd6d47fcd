/* An archive with two folders (archive_rig.h) is inspected and restored. The input damages its files:
 *
 *   flags u8, entry u8, then patches {file u8, offset u16, size u8, bytes}     (little-endian)
 *
 * A size of 255 truncates the file there, 254 removes it, 253 puts file number `offset` in its place, and 252
 * copies a piece into the run with that id. Flags: bit 0,
 * the checksums of pieces are corrected afterwards; bit 1, the point is a time, in units of 16 ms; bits 2 to 7, the
 * length of a folder's name that the last bytes of the input spell. Entry 0 restores to the end.
 *
 * Nothing is written. Unless checksums were corrected, a restore gives the state that the intact archive gives. */
#include "tests/fuzz/support/archive_rig.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/printable_stream.h"
#include "tests/fuzz/support/storage_input.h"
#include "tools/raftctl/inspect/inspect_archive.h"

#include <dgraft/stored_state.h>

enum { FILES_MAX = 48, CUT = 255, REMOVED = 254, REPLACED = 253, BRANCHED = 252, FIX = 1, BY_TIME = 2 };

static struct memory_fs *intact;
static char paths[FILES_MAX][MEMORY_PATH_BYTES];
static size_t path_count;

static int note_file(void *folder, const char *name)
{
    require(path_count < FILES_MAX);
    (void)snprintf(paths[path_count++], MEMORY_PATH_BYTES, "a/%.50s/%.42s", (const char *)folder, name);
    return 0;
}

static void make_archive(void)
{
    struct archive_list list;
    archive_rig_open();
    for (uint8_t key = 0; key < 12; key++) {
        archive_rig_put(key, 20);
        archive_rig_pass(200 * SMALL_MS);
        if (key == 1 || key == 8) {
            archive_rig_back_up();
        }
    }

    require(archiver_tip(&rig.archiver).is_complete);
    require(dgraft_archive_list(rig.system.fs, "a", &list, NULL) == DGRAFT_OK && list.count == 2);
    for (size_t i = 0; i < list.count; i++) {
        char path[ARCHIVE_PATH_BYTES];
        dgraft_archive_path("a", list.names[i].text, path);
        require(rig.system.fs->ops->list(rig.system.fs, path, note_file, list.names[i].text) == 0);
    }
    intact = memory_fs_copy(rig.disk);
    free(list.names);
    archive_rig_close();
}

static void put_file(struct memory_fs *memory, const char *path, const char *source, uint64_t most)
{
    char folder[ARCHIVE_PATH_BYTES];
    uint64_t size = 0;
    const uint8_t *bytes = memory_fs_bytes(intact, source, &size);
    memory_fs_put(memory, dgraft_archive_parent(path, folder), path, bytes, size < most ? size : most);
}

static void copy_into_run(struct memory_fs *memory, const char *source, uint32_t id)
{
    char folder[ARCHIVE_PATH_BYTES];
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    const uint64_t sequence = dgraft_archive_piece_named(strrchr(source, '/') + 1).first;
    const struct archive_runs runs = {.items = {{.first = sequence, .id = id}}, .count = 1};
    if (sequence != 0) {
        (void)dgraft_archive_piece_name(&runs, sequence, name);
        put_file(memory, dgraft_archive_path(dgraft_archive_parent(source, folder), name, path), source, UINT64_MAX);
    }
}

static void patch_file(struct memory_fs *memory, struct input *input, bool fixes)
{
    const char *path = paths[input_byte(input) % path_count];
    size_t offset = input_byte(input);
    offset += (size_t)input_byte(input) << 8;
    const uint8_t length = input_byte(input);
    if (length == REMOVED) {
        (void)memory_fs_seam(memory)->ops->unlink(memory_fs_seam(memory), path);
        return;
    }
    if (length == BRANCHED) {
        copy_into_run(memory, path, (uint32_t)offset);
        return;
    }
    if (length >= REPLACED) {
        put_file(memory, path, length == CUT ? path : paths[offset % path_count], length == CUT ? offset : UINT64_MAX);
        return;
    }

    uint64_t size = 0;
    struct archive_piece piece;
    const struct input patch = input_take(input, length);
    uint8_t *bytes = memory_fs_bytes(memory, path, &size);
    for (size_t i = 0; bytes != NULL && i < patch.left && offset + i < size; i++) {
        bytes[offset + i] = patch.at[i];
    }
    if (bytes != NULL && fixes && dgraft_archive_read_piece(memory_fs_seam(intact), path, &piece, NULL) == DGRAFT_OK &&
        piece.sequence != 0) {
        storage_input_fix(bytes, size, piece.identity.store, piece.sequence);
    }
}

/* Returns the hash of the keys, and sets *applied; to 0 if the restore is refused. */
static uint64_t restore(struct memory_fs *memory, const struct dgraft_stored_source *source, dgraft_index *applied)
{
    struct kv *kv = kv_new();
    const struct dgraft_state_machine machine = kv_machine(kv);
    struct dgraft_stored_state state;
    struct dgraft_why why;
    const bool is_loaded =
        dgraft_stored_state_load_to(memory_fs_seam(memory), source, &machine, &state, &why) == DGRAFT_OK;
    const uint64_t hash = kv_hash(kv);
    *applied = is_loaded ? state.applied.index : 0;
    kv_free(kv);
    return hash;
}

static void parse_name(struct input text)
{
    char *string = input_string(text);
    struct archive_name name;
    if (dgraft_archive_name_parse(string, &name)) {
        dgraft_archive_name_write(&name);
        require(strcmp(name.text, string) == 0);
    }
    free(string);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    const uint8_t flags = input_byte(&input);
    const uint8_t point = input_byte(&input);
    if (intact == NULL) {
        make_archive();
    }
    if (flags >> 2 <= input.left) {
        input.left -= flags >> 2;
        parse_name((struct input){input.at + input.left, flags >> 2});
    }

    struct memory_fs *memory = memory_fs_copy(intact);
    while (input.left > 0) {
        patch_file(memory, &input, (flags & FIX) != 0);
    }

    const uint64_t before = memory_fs_hash(memory);
    const struct inspect_options options = {.to = UINT64_MAX};
    FILE *stream = printable_stream();
    const bool is_healthy = inspect_show_archive(stream, memory_fs_seam(memory), "a", &options, INSPECT_AS_TEXT);
    require(is_healthy == inspect_show_archive(stream, memory_fs_seam(memory), "a", &options, INSPECT_AS_JSON));
    require(printable_stream_end(stream) > 0);

    const struct dgraft_stored_source source = {.path = "a",
                                                .last_index = (flags & BY_TIME) == 0 ? point : 0,
                                                .last_time_ns = (flags & BY_TIME) != 0 ? 16 * SMALL_MS * point : 0};
    dgraft_index applied = 0;
    const uint64_t hash = restore(memory, &source, &applied);
    require(applied != 0 || size > 0);
    if (applied != 0 && (flags & FIX) == 0) {
        dgraft_index again = 0;
        require(source.last_index == 0 || applied == source.last_index);
        require(hash == restore(intact, &(struct dgraft_stored_source){.path = "a", .last_index = applied}, &again));
    }

    require(memory_fs_hash(memory) == before);
    memory_fs_free(memory);
    return 0;
}
