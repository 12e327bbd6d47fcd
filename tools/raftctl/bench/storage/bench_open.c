/* Measures opening a log: the time, compared with reading its files, and the memory. */
#include "bench_storage.h"

#include "bench_records.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <dgraft/fs.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CAT_BYTES     (128u * 1024)
#define DISK_ID       UINT64_C(0x73746f7265)
#define MEASURED_NODE 1u
#define KIB           1024u

static int no_sync(struct dgraft_fs *fs, int file)
{
    (void)fs;
    (void)file;
    return 0;
}

/* Writes as many entries as requested, in batches. */
static bool fill_log(struct dgraft_storage *storage, const struct bench_open_point *point, struct dgraft_why *why)
{
    struct bench_records records;
    bool done = bench_records_init(&records, point->batch, point->bytes) || bench_fail(why, "records", ENOMEM);
    for (uint64_t left = point->entries; done && left > 0;) {
        const uint32_t part = left < point->batch ? (uint32_t)left : point->batch;
        struct dgraft_storage_write write;
        bench_records_next(&records, part, &write);
        done = dgraft_storage_prepare(storage, &write) == DGRAFT_OK || bench_fail(why, "a batch is refused", EINVAL);
        if (done) {
            dgraft_storage_perform(storage);
            done = dgraft_storage_complete(storage, why) == DGRAFT_OK;
        }
        left -= part;
    }
    bench_records_free(&records);
    return done;
}

bool bench_open_prepare(const char *path, const struct bench_open_point *point, struct dgraft_why *why)
{
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    struct dgraft_fs fs = {.ops = &ops};
    const struct dgraft_identity identity = {
        .cluster = DISK_ID, .store = DISK_ID, .node = MEASURED_NODE, .cluster_name = "bench"};
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    struct dgraft_storage *storage = NULL;
    struct dgraft_why unheard;

    ops.sync = no_sync; /* it is read only after everything was written */
    if (dgraft_storage_format(&fs, path, &identity, NULL, 0, why) != DGRAFT_OK ||
        dgraft_storage_open(&fs, path, &options, &storage, why) != DGRAFT_OK) {
        return false;
    }

    const bool filled = fill_log(storage, point, why);
    const bool done = dgraft_storage_close(storage, filled ? why : &unheard) == DGRAFT_OK && filled;
    const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory >= 0) {
        (void)syncfs(directory); /* pending writes must not disturb the measurement */
        (void)close(directory);
    }
    return done;
}

/* Reads the log's files and discards their contents. Returns their size; 0 if one cannot be read. */
static uint64_t cat(const char *path)
{
    uint8_t *bytes = malloc(CAT_BYTES);
    const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    uint64_t all = 0;
    bool good = bytes != NULL && nowhere >= 0;

    for (uint64_t sequence = 1; good; sequence++) {
        char name[BENCH_PATH_MAX];
        (void)snprintf(name, sizeof name, "%.480s/" DGRAFT_SEGMENT_FORMAT, path, sequence);
        const int file = open(name, O_RDONLY | O_CLOEXEC);
        if (file < 0) {
            break; /* after the last one */
        }
        ssize_t got = 1;
        while (good && got > 0) {
            got = read(file, bytes, CAT_BYTES);
            good = got >= 0 && write(nowhere, bytes, (size_t)got) == got;
            all += got > 0 ? (uint64_t)got : 0;
        }
        (void)close(file);
    }

    if (nowhere >= 0) {
        (void)close(nowhere);
    }

    free(bytes);
    return good ? all : 0;
}

/* Makes the kernel forget the largest resident set so far. */
static void forget_peak(void)
{
    const int file = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!write(file, "5", 1);
        (void)close(file);
    }
}

/* Returns a number from /proc/self/status, in bytes; 0 if it is missing. */
static uint64_t memory_of(const char *name)
{
    char line[128];
    uint64_t bytes = 0;
    FILE *status = fopen("/proc/self/status", "re");

    while (status != NULL && fgets(line, sizeof line, status) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            bytes = strtoull(line + strlen(name), NULL, 10) * KIB;
        }
    }

    if (status != NULL) {
        (void)fclose(status);
    }
    return bytes;
}

static uint64_t heap_bytes(void)
{
    const struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

static uint64_t more(uint64_t after, uint64_t before)
{
    return dgraft_sub_or_zero(after, before);
}

bool bench_open_measure(const char *path, const struct bench_open_point *point, struct bench_open_sample *sample,
                        struct dgraft_why *why)
{
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    struct dgraft_storage *storage = NULL;
    struct dgraft_found found;
    const uint64_t cat_begun = bench_now_ns();

    sample->file_bytes = cat(path);
    sample->cat_ns = bench_now_ns() - cat_begun;
    if (sample->file_bytes == 0) {
        return bench_fail(why, "the log's files cannot be read", errno);
    }

    (void)malloc_trim(0); /* memory freed earlier must not hide new allocations */
    forget_peak();
    const uint64_t heap_before = heap_bytes();
    const uint64_t resident_before = memory_of("VmRSS:");
    const uint64_t open_begun = bench_now_ns();
    if (dgraft_storage_open(dgraft_fs_posix(), path, &options, &storage, why) != DGRAFT_OK) {
        return false;
    }

    sample->open_ns = bench_now_ns() - open_begun;
    sample->heap_bytes = more(heap_bytes(), heap_before);
    sample->peak_bytes = more(memory_of("VmHWM:"), resident_before);
    dgraft_storage_found(storage, &found);
    const bool whole = found.last.index == point->entries;
    dgraft_storage_abandon(storage);
    return whole || bench_fail(why, "the log that was opened is not the one that was written", EIO);
}
