/* Opens a flight record's file and finds where to continue, or makes a new file. */
#include "flight_codec.h"
#include "flight_recorder.h"
#include "node/state/file_read.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/file_errors.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INTERRUPTIONS_MAX 1000

/* How many files that cannot be continued are kept. */
#define OLD_MAX 9

static enum dgraft_status explain_failure(const struct dgraft_flight *flight, struct dgraft_why *why, const char *verb,
                                          int error)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_IO, "cannot %s the flight record %.300s: %s", verb, flight->path,
                         dgraft_errno_text(error));
    return error == ENOENT ? DGRAFT_STATUS_NOT_FOUND : file_error_status(error);
}

/* Opens the file, and tries again after an interruption by a signal. */
static int open_file(const struct dgraft_flight *flight, enum dgraft_fs_open mode)
{
    struct dgraft_fs *fs = flight->options.fs;
    int result = -EINTR;
    for (int i = 0; i < INTERRUPTIONS_MAX && result == -EINTR; i++) {
        result = fs->ops->open(fs, flight->path, mode);
    }
    return result;
}

static enum dgraft_status create_file(struct dgraft_flight *flight, struct dgraft_why *why)
{
    uint8_t *bytes = calloc(1, FLIGHT_HEADER_BYTES);
    if (bytes == NULL) {
        return explain_failure(flight, why, "make", ENOMEM);
    }

    int result = flight->file >= 0 ? flight->file : open_file(flight, DGRAFT_FS_CREATE);
    if (result >= 0) {
        flight->file = result;
        dgraft_flight_header_encode(&flight->header, bytes);
        result = dgraft_flight_file_write(flight, bytes, FLIGHT_HEADER_BYTES, 0);
    }

    free(bytes);
    flight->start = 1;
    return result < 0 ? explain_failure(flight, why, "make", -result) : DGRAFT_OK;
}

/* Finds a name for a file that cannot be continued: FILE.old, then FILE.old2 and so on. The last one is used again. */
static void name_old_file(const struct dgraft_flight *flight, char *old, size_t capacity)
{
    struct dgraft_fs *fs = flight->options.fs;
    (void)snprintf(old, capacity, "%s.old", flight->path);
    for (int i = 2; i <= OLD_MAX; i++) {
        const int file = fs->ops->open(fs, old, DGRAFT_FS_READ);
        if (file < 0) {
            return;
        }
        (void)fs->ops->close(fs, file);
        (void)snprintf(old, capacity, "%s.old%d", flight->path, i);
    }
}

/* Renames a file that cannot be continued, and makes a new one. */
static enum dgraft_status replace_file(struct dgraft_flight *flight, struct dgraft_why *why)
{
    struct dgraft_fs *fs = flight->options.fs;
    const size_t capacity = strlen(flight->path) + sizeof ".old9";
    char *old = malloc(capacity);
    if (old == NULL) {
        return explain_failure(flight, why, "replace", ENOMEM);
    }

    name_old_file(flight, old, capacity);
    (void)fs->ops->close(fs, flight->file);
    flight->file = -1;
    const int result = fs->ops->rename(fs, flight->path, old);
    free(old);
    return result < 0 ? explain_failure(flight, why, "rename", -result) : create_file(flight, why);
}

/* Counts the events of a block. */
static uint64_t count_events(const uint8_t *block, uint32_t block_bytes, const struct flight_block_header *header)
{
    const uint8_t *at = block + flight_records_begin(header->image_bytes);
    uint64_t count = 0;
    size_t body_bytes = 0;
    const uint8_t *body;
    while ((body = dgraft_flight_record_open(&at, block + block_bytes, block, header->number, &body_bytes)) != NULL) {
        count += body[0] == FLIGHT_RECORD_EVENT;
    }
    return count;
}

/* Continues after the newest block, which is left unchanged even if its end is damaged. */
static enum dgraft_status continue_file(struct dgraft_flight *flight, struct dgraft_why *why)
{
    struct dgraft_fs *fs = flight->options.fs;
    const struct flight_header *file = &flight->header;
    struct flight_block_header newest = {.number = 0};
    uint8_t *block = flight->buffers[0].bytes; /* it is not in use yet */
    int64_t got = 0;

    for (uint32_t i = 0; i < file->block_count && got >= 0; i++) {
        struct flight_block_header header;
        got = dgraft_file_read_at(fs, flight->file, block, FLIGHT_BLOCK_HEADER_BYTES, flight_block_offset(file, i));
        if (got == FLIGHT_BLOCK_HEADER_BYTES && dgraft_flight_block_decode(block, file->block_bytes, &header) &&
            header.number % file->block_count == i && header.number > newest.number) {
            newest = header;
        }
    }

    if (got >= 0 && newest.number != 0) {
        memset(block, 0, file->block_bytes);
        got = dgraft_file_read_at(fs, flight->file, block, file->block_bytes, flight_block_offset(file, newest.number));
        flight->number = newest.first - 1 + count_events(block, file->block_bytes, &newest);
    }

    flight->block_number = newest.number;
    flight->start = newest.start + 1;
    return got < 0 ? explain_failure(flight, why, "read", (int)-got) : DGRAFT_OK;
}

static enum dgraft_status adopt_file(struct dgraft_flight *flight, struct dgraft_why *why)
{
    struct dgraft_fs *fs = flight->options.fs;
    struct flight_header found;
    uint8_t *bytes = flight->buffers[0].bytes;
    const int64_t got = dgraft_file_read_at(fs, flight->file, bytes, FLIGHT_HEADER_BYTES, 0);
    if (got < 0) {
        return explain_failure(flight, why, "read", (int)-got);
    }
    if (got == 0) {
        return create_file(flight, why);
    }

    memset(bytes + got, 0, FLIGHT_HEADER_BYTES - (size_t)got);
    const enum dgraft_status status = dgraft_flight_header_decode(bytes, &found);
    if (status == DGRAFT_STATUS_FOREIGN) {
        return dgraft_why_set(why, status, "%.300s is no flight record, and is left alone: choose another file for it",
                              flight->path);
    }
    if (status == DGRAFT_OK && (found.cluster != flight->header.cluster || found.node != flight->header.node)) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_FOREIGN,
            "%.300s is the flight record of node %u of another cluster or number: choose another file for it",
            flight->path, found.node);
    }
    if (status != DGRAFT_OK || found.block_bytes != flight->header.block_bytes ||
        found.block_count != flight->header.block_count) {
        return replace_file(flight, why);
    }
    return continue_file(flight, why);
}

enum dgraft_status dgraft_flight_file_open(struct dgraft_flight *flight, struct dgraft_why *why)
{
    const int file = open_file(flight, DGRAFT_FS_WRITE);
    if (file == -ENOENT) {
        return create_file(flight, why);
    }
    if (file < 0) {
        return explain_failure(flight, why, "open", -file);
    }
    flight->file = file;
    return adopt_file(flight, why);
}
