/* Reads the names and the ends of an archive's folders (archive_files.h). */
#include "archive_files.h"

#include "storage/log/disk_format.h"
#include "storage/storage_why.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIME_BYTES        16u /* 20270105T142345Z */
#define FINGERPRINT_BYTES 16u

void dgraft_archive_name_write(struct archive_name *name)
{
    const time_t seconds = (time_t)name->time_s;
    struct tm parts;
    char date[TIME_BYTES + 1];
    if (gmtime_r(&seconds, &parts) == NULL || strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", &parts) == 0) {
        date[0] = '\0';
    }
    char salt[sizeof "-01234567"] = "";
    if (name->salt != 0) {
        (void)snprintf(salt, sizeof salt, "-%08" PRIx32, name->salt);
    }
    (void)snprintf(name->text, sizeof name->text, "%s-%016" PRIx64 "-%" PRIu64 "%s", date, name->fingerprint,
                   name->begin, salt);
}

/* Only the way in which a name is written again shows that it has no signs, spaces or impossible dates. */
bool dgraft_archive_name_parse(const char *text, struct archive_name *name)
{
    if (strlen(text) <= TIME_BYTES + FINGERPRINT_BYTES + 2) {
        return false;
    }

    const int day = (int)(strtoul(text, NULL, 10) % 100000000);
    const int clock = (int)(strtoul(text + 9, NULL, 10) % 1000000);
    struct tm parts = {.tm_year = day / 10000 - 1900,
                       .tm_mon = day / 100 % 100 - 1,
                       .tm_mday = day % 100,
                       .tm_hour = clock / 10000,
                       .tm_min = clock / 100 % 100,
                       .tm_sec = clock % 100};
    char *rest = NULL;
    *name = (struct archive_name){.time_s = (uint64_t)timegm(&parts),
                                  .fingerprint = strtoull(text + TIME_BYTES + 1, NULL, 16),
                                  .begin = strtoull(text + TIME_BYTES + FINGERPRINT_BYTES + 2, &rest, 10)};
    name->salt = *rest == '-' ? (uint32_t)strtoul(rest + 1, NULL, 16) : 0;
    dgraft_archive_name_write(name);
    return parts.tm_year >= 70 && strcmp(name->text, text) == 0;
}

const char *dgraft_archive_path(const char *directory, const char *name, char path[ARCHIVE_PATH_BYTES])
{
    const size_t length = strlen(directory);
    const char *slash = length > 0 && directory[length - 1] == '/' ? "" : "/";
    (void)snprintf(path, ARCHIVE_PATH_BYTES, "%.958s%s%.63s", directory, slash, name);
    return path;
}

const char *dgraft_archive_parent(const char *folder, char path[ARCHIVE_PATH_BYTES])
{
    size_t length = strlen(folder);
    while (length > 1 && folder[length - 1] == '/') {
        length--;
    }
    while (length > 0 && folder[length - 1] != '/') {
        length--;
    }

    if (length == 0) {
        return memcpy(path, ".", sizeof ".");
    }
    (void)snprintf(path, ARCHIVE_PATH_BYTES, "%.*s", (int)dgraft_max_size(length - 1, 1), folder);
    return path;
}

static void note_slot_term(void *term, const char *path, const struct dgraft_state_slot *slot)
{
    (void)path;
    if (slot->refusal == DGRAFT_ACCEPT) {
        *(dgraft_term *)term = slot->term;
    }
}

struct glimpse {
    bool has_folder;
    uint64_t segment; /* any; 0: none */
};

static int glimpse_name(void *context, const char *text)
{
    struct glimpse *glimpse = context;
    struct archive_name name;
    glimpse->has_folder = glimpse->has_folder || dgraft_archive_name_parse(text, &name);
    glimpse->segment = dgraft_max(glimpse->segment, dgraft_segment_sequence(text));
    return 0;
}

/* The term in `state` decides. A copy may lack that file, and each piece has the term, too. */
enum archive_kind dgraft_archive_kind(struct dgraft_fs *fs, const char *path)
{
    char file[ARCHIVE_PATH_BYTES];
    dgraft_term term = 0;
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor visitor = {.context = &term, .state_slot = note_slot_term};
    (void)!dgraft_inspect(fs, dgraft_archive_path(path, DGRAFT_STATE_FILE, file), &visitor, &summary, NULL);
    if (term != 0) {
        return term == DGRAFT_ARCHIVE_TERM ? ARCHIVE_FOLDER : ARCHIVE_NONE;
    }

    struct glimpse glimpse = {.has_folder = false};
    (void)fs->ops->list(fs, path, glimpse_name, &glimpse);
    if (glimpse.segment == 0) {
        return glimpse.has_folder ? ARCHIVE_ROOT : ARCHIVE_NONE;
    }

    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(glimpse.segment, name);
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    const bool is_read =
        dgraft_inspect(fs, dgraft_archive_path(path, name, file), &silent, &summary, NULL) == DGRAFT_OK;
    return is_read && summary.term == DGRAFT_ARCHIVE_TERM ? ARCHIVE_FOLDER : ARCHIVE_NONE;
}

static int add_folder_name(void *context, const char *text)
{
    struct archive_list *list = context;
    struct archive_name name;
    if (!dgraft_archive_name_parse(text, &name)) {
        return 0;
    }

    struct archive_name *names = realloc(list->names, (list->count + 1) * sizeof *names);
    if (names == NULL) {
        return -ENOMEM;
    }
    list->names = names;
    names[list->count++] = name;
    return 0;
}

static int compare_names(const void *one, const void *other)
{
    return strcmp(((const struct archive_name *)one)->text, ((const struct archive_name *)other)->text);
}

enum dgraft_status dgraft_archive_list(struct dgraft_fs *fs, const char *root, struct archive_list *list,
                                       struct dgraft_why *why)
{
    *list = (struct archive_list){.count = 0};
    if (strlen(root) > ARCHIVE_ROOT_BYTES_MAX) {
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "the path of an archive has at most %u bytes",
                              ARCHIVE_ROOT_BYTES_MAX);
    }

    const int error = fs->ops->list(fs, root, add_folder_name, list);
    if (error != 0) {
        struct dgraft_disk disk;
        free(list->names);
        *list = (struct archive_list){.count = 0};
        dgraft_disk_init(&disk, fs, root);
        return dgraft_why_errno(why, &disk, "list", "", error);
    }

    if (list->count > 1) {
        qsort(list->names, list->count, sizeof *list->names, compare_names);
    }
    return DGRAFT_OK;
}

static void note_piece_header(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct archive_piece *piece = context;
    (void)path;
    if (header->refusal == DGRAFT_ACCEPT && header->file_bytes == header->made_bytes) {
        piece->sequence = header->sequence;
        piece->identity = header->identity;
        piece->chain = header->chain;
    }
}

/* The batch with the records comes first, and then the mark. */
static void note_piece_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct archive_piece *piece = context;
    (void)path;
    piece->through_ns = piece->run_ns;
    piece->run_ns = batch->wall_clock_ns;
    piece->mark = *batch;
}

static void note_piece_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                              enum dgraft_refusal refusal)
{
    (void)path, (void)offset, (void)refusal;
    ((struct archive_piece *)context)->log_time_ns = record->log_time_ns;
}

enum dgraft_status dgraft_archive_read_piece(struct dgraft_fs *fs, const char *path, struct archive_piece *piece,
                                             struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {.context = piece,
                                                   .segment = note_piece_header,
                                                   .batch = note_piece_batch,
                                                   .record = note_piece_record,
                                                   .trust_batches = true};
    struct dgraft_inspect_summary summary;
    *piece = (struct archive_piece){.sequence = 0};
    const enum dgraft_status status = dgraft_inspect(fs, path, &visitor, &summary, why);

    const bool is_intact = status == DGRAFT_OK && summary.damages == 0 && summary.torn_bytes == 0;
    const bool is_piece = summary.batches == 2 && piece->mark.count == 0 && summary.term == DGRAFT_ARCHIVE_TERM;
    if (!is_intact || !is_piece || piece->sequence < ARCHIVE_FIRST_PIECE) {
        *piece = (struct archive_piece){.sequence = 0};
    }
    return status == DGRAFT_STATUS_NOT_FOUND || status == DGRAFT_STATUS_DAMAGED ? DGRAFT_OK : status;
}

static int note_file_name(void *context, const char *name)
{
    struct archive_folder *folder = context;
    if (dgraft_snapshot_named(name).index > folder->backup.index) {
        folder->backup = dgraft_snapshot_named(name);
    } else if (strcmp(name, DGRAFT_STATE_FILE) == 0) {
        folder->has_state = true;
    }
    return 0;
}

/* Forgets a backup whose file has not been copied to its end. Returns 0 or a negative errno. */
static int check_backup_size(struct dgraft_disk *disk, struct archive_folder *folder)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    uint8_t block[DGRAFT_BLOCK_BYTES];
    dgraft_snapshot_name(folder->backup, name);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, block, sizeof block, 0);
    const int64_t size = got < 0 ? got : dgraft_disk_size(disk, file);
    dgraft_disk_close(disk, file);

    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_EMPTY};
    if (size >= 0) {
        dgraft_snapshot_decode(block, (size_t)got, &header);
    }
    if (header.refusal == DGRAFT_ACCEPT && (uint64_t)size == DGRAFT_BLOCK_BYTES + header.snapshot.size) {
        folder->backup_bytes = header.snapshot.size;
    } else {
        folder->backup = (struct dgraft_position){0, 0};
    }
    return size < 0 && size != -ENOENT ? (int)size : 0;
}

/* Returns the sequence of the first piece that is missing. A listing alone is no proof: it may skip a file that is added
 * meanwhile. */
static uint64_t find_hole(struct dgraft_disk *disk, const struct archive_runs *runs)
{
    uint64_t sequence = ARCHIVE_FIRST_PIECE;
    for (int file = 0; sequence <= runs->newest; sequence++) {
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        if ((file = dgraft_disk_open(disk, dgraft_archive_piece_name(runs, sequence, name), DGRAFT_FS_READ)) ==
            -ENOENT) {
            break;
        }
        dgraft_disk_close(disk, file);
    }
    return sequence;
}

/* Finds the last intact piece before `end`. The time of its last entry may be in an earlier one, which is found by
 * bisection, because an idle cluster leaves many empty pieces. */
static enum dgraft_status read_last_piece(struct dgraft_disk *disk, uint64_t end, struct archive_folder *folder,
                                          struct dgraft_why *why)
{
    struct archive_piece *last = &folder->last;
    uint64_t low = ARCHIVE_FIRST_PIECE; /* that piece is one from here, and before `end` */
    while (low < end && last->log_time_ns == 0) {
        const uint64_t sequence = last->sequence == 0 ? end - 1 : low + (end - low) / 2;
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        char path[ARCHIVE_PATH_BYTES];
        struct archive_piece piece;
        (void)dgraft_archive_path(disk->directory, dgraft_archive_piece_name(&folder->runs, sequence, name), path);
        const enum dgraft_status status = dgraft_archive_read_piece(disk->fs, path, &piece, why);
        if (status != DGRAFT_OK) {
            return status;
        }

        if (piece.sequence != sequence) { /* a hole */
            *last = (struct archive_piece){.sequence = 0};
            low = ARCHIVE_FIRST_PIECE;
        } else if (last->sequence == 0) {
            *last = piece;
        } else if (piece.mark.floor.index < last->mark.floor.index) {
            low = sequence + 1;
            continue;
        } else {
            last->log_time_ns = piece.log_time_ns;
        }
        end = sequence;
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_archive_read_folder(struct dgraft_fs *fs, const char *path, struct archive_folder *folder,
                                              struct dgraft_why *why)
{
    struct dgraft_disk disk;
    const struct archive_runs *runs = &folder->runs;
    *folder = (struct archive_folder){.has_state = false};
    dgraft_disk_init(&disk, fs, path);

    int error = dgraft_archive_find_runs(fs, path, &folder->runs, note_file_name, folder);
    folder->has_snapshot_file = folder->backup.index != 0;
    if (error == 0 && folder->has_snapshot_file) {
        error = check_backup_size(&disk, folder);
    }
    if (error != 0 && error != -ENOENT && error != -ENOTDIR) {
        return dgraft_why_errno(why, &disk, "read", "", error);
    }
    return read_last_piece(&disk, runs->has_all ? runs->newest + 1 : find_hole(&disk, runs), folder, why);
}
