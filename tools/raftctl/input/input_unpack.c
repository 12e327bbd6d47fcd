/* Stores a decompressed stream, or the members of the tar archive in it (input_unpack.h). The stream is read beyond
 * the archive's end marker, because its checksum comes last. */
#include "input_unpack.h"

#include "input_store.h"
#include "input_stream.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define TAR_BLOCK_BYTES 512
#define TAR_MAGIC_AT    257u

struct unpack {
    const char *name;
    uint64_t bytes_max;
    uint64_t stream_bytes; /* after decompression */
    uint64_t member_bytes; /* sparse members are larger than they are in the stream */
    bool stream_ended;
    struct input_stream *stream;
    enum input_unpacked result;
    struct dgraft_why *why;
};

static bool is_tar(const uint8_t *head, size_t size)
{
    return size >= TAR_MAGIC_AT + 5 && memcmp(head + TAR_MAGIC_AT, "ustar", 5) == 0;
}

bool input_is_packed(const uint8_t *head, size_t size)
{
    return input_is_compressed(head, size) || is_tar(head, size);
}

/* Returns where to write the reason for a failure: NULL after the first one, which causes the others. */
static struct dgraft_why *fail(struct unpack *unpack, enum input_unpacked result)
{
    if (unpack->result != INPUT_UNPACKED) {
        return NULL;
    }
    unpack->result = result;
    return unpack->why;
}

static bool fail_incomplete(struct unpack *unpack)
{
    (void)dgraft_why_set(fail(unpack, INPUT_INCOMPLETE), DGRAFT_STATUS_DAMAGED,
                         "the tar archive is cut short; copy it again, or use another copy");
    return false;
}

/* A reader that fails after it has asked for more than there is has met a file that was cut short. */
static bool fail_reader(struct unpack *unpack, struct archive *tar)
{
    const char *reason = archive_error_string(tar);
    if (unpack->stream_ended) {
        return fail_incomplete(unpack);
    }
    (void)dgraft_why_set(fail(unpack, INPUT_FAILED), DGRAFT_STATUS_DAMAGED,
                         "the tar archive is damaged (%.200s); copy it again, or use another copy",
                         reason != NULL ? reason : "invalid data");
    return false;
}

/* Adds to a count of bytes. Returns false if that exceeds the limit. */
static bool count_bytes(struct unpack *unpack, uint64_t *count, uint64_t more)
{
    if (more > unpack->bytes_max - *count) {
        (void)dgraft_why_set(fail(unpack, INPUT_FAILED), DGRAFT_STATUS_CONFIG,
                             "it unpacks to more than the limit of %" PRIu64
                             " MiB; unpack it yourself, or set " INPUT_MIB_NAME " to a higher limit",
                             unpack->bytes_max >> 20);
        return false;
    }
    *count += more;
    return true;
}

static bool check_stored(struct unpack *unpack, int error)
{
    if (error != 0) {
        (void)dgraft_why_set(fail(unpack, INPUT_FAILED), DGRAFT_STATUS_IO,
                             "cannot unpack it in %.200s: %s; set TMPDIR to a writable directory with enough space",
                             input_store_directory(), strerror(-error));
    }
    return error == 0;
}

/* Returns the size of the next decompressed bytes; 0 at the end, -1 after a failure. */
static la_ssize_t read_stream(struct archive *reader, void *context, const void **bytes)
{
    struct unpack *unpack = context;
    const ssize_t got = input_stream_read(unpack->stream, bytes);
    (void)reader;
    unpack->stream_ended = got == 0;
    return got >= 0 && count_bytes(unpack, &unpack->stream_bytes, (uint64_t)got) ? got : -1;
}

/* Writes `name`/member, without empty parts, "." and "..". Returns false if that is too long. */
static bool member_path(struct unpack *unpack, const char *member, char path[PATH_MAX])
{
    size_t used = (size_t)snprintf(path, PATH_MAX, "%s", unpack->name);
    while (member != NULL && *member != '\0' && used < PATH_MAX) {
        const size_t length = strcspn(member, "/");
        if (length > 2 || strspn(member, ".") < length) {
            used += (size_t)snprintf(path + used, PATH_MAX - used, "/%.*s", (int)length, member);
        }
        member += length + (member[length] == '/' ? 1 : 0);
    }

    if (used >= PATH_MAX) {
        (void)dgraft_why_set(fail(unpack, INPUT_FAILED), DGRAFT_STATUS_CONFIG,
                             "a path in it is longer than the limit of %u bytes; unpack it yourself", PATH_MAX - 1);
    }
    return used < PATH_MAX;
}

static bool store_member(struct unpack *unpack, struct archive *tar, struct archive_entry *entry)
{
    char path[PATH_MAX];
    char target[PATH_MAX];
    const uint64_t size = (uint64_t)archive_entry_size(entry);
    if (!member_path(unpack, archive_entry_pathname(entry), path) ||
        !member_path(unpack, archive_entry_hardlink(entry), target)) {
        return false;
    }
    if (archive_entry_hardlink(entry) != NULL) { /* tar stores the content of a file with two names once */
        const int error = input_store_link(path, target);
        return error == -ENOENT || check_stored(unpack, error);
    }
    if (archive_entry_filetype(entry) != AE_IFREG) {
        return true;
    }

    bool good = count_bytes(unpack, &unpack->member_bytes, size) && check_stored(unpack, input_store_add(path));
    while (good) {
        const void *bytes = NULL;
        size_t got = 0;
        la_int64_t offset = 0;
        const int status = archive_read_data_block(tar, &bytes, &got, &offset);
        if (status == ARCHIVE_EOF) {
            return check_stored(unpack, input_store_write("", 0, size));
        }
        good = status == ARCHIVE_OK && (uint64_t)offset <= size && got <= size - (uint64_t)offset
                   ? check_stored(unpack, input_store_write(bytes, got, (uint64_t)offset))
                   : fail_reader(unpack, tar);
    }
    return false;
}

static bool store_members(struct unpack *unpack, struct archive *tar)
{
    if (archive_read_support_format_tar(tar) != ARCHIVE_OK ||
        archive_read_open(tar, unpack, NULL, read_stream, NULL) != ARCHIVE_OK) {
        return fail_reader(unpack, tar);
    }

    for (unsigned count = 0;; count++) {
        struct archive_entry *entry = NULL;
        const int status = archive_read_next_header(tar, &entry);
        if (status == ARCHIVE_EOF) { /* libarchive also accepts an end between two members, without the marker */
            return archive_filter_bytes(tar, 0) - archive_read_header_position(tar) >= TAR_BLOCK_BYTES ||
                   fail_incomplete(unpack);
        }
        if (status != ARCHIVE_OK && status != ARCHIVE_WARN) { /* it warns of names that are not ASCII */
            return fail_reader(unpack, tar);
        }
        if (count == INPUT_FILES_MAX) {
            (void)dgraft_why_set(fail(unpack, INPUT_FAILED), DGRAFT_STATUS_CONFIG,
                                 "it holds more than the limit of %u files; unpack it yourself", INPUT_FILES_MAX);
            return false;
        }
        if (!store_member(unpack, tar, entry)) {
            return false;
        }
    }
}

static void store_tar(struct unpack *unpack)
{
    const void *bytes;
    struct archive *tar = archive_read_new();
    if (tar != NULL) {
        (void)store_members(unpack, tar);
    } else {
        (void)check_stored(unpack, -ENOMEM);
    }
    while (read_stream(NULL, unpack, &bytes) > 0) { /* also after a failure, which a wrong checksum would explain */
    }
    (void)archive_read_free(tar);
}

static void store_plain(struct unpack *unpack)
{
    bool more = check_stored(unpack, input_store_add(unpack->name));
    for (uint64_t offset = 0; more;) {
        const void *bytes;
        const la_ssize_t got = read_stream(NULL, unpack, &bytes);
        more = got > 0 && check_stored(unpack, input_store_write(bytes, (size_t)got, offset));
        offset += (uint64_t)got;
    }
}

enum input_unpacked input_unpack(int source, const char *name, uint64_t bytes_max, struct dgraft_why *why)
{
    struct unpack unpack = {
        .name = name, .bytes_max = bytes_max, .stream = input_stream_new(source), .result = INPUT_UNPACKED, .why = why};
    const void *head;
    size_t before;
    if (unpack.stream == NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        return INPUT_FAILED;
    }

    (void)input_store_files(&before);
    const ssize_t size = input_stream_peek(unpack.stream, &head);
    if (size > 0) {
        (is_tar(head, (size_t)size) ? store_tar : store_plain)(&unpack);
    }

    const struct input_failure *failure = input_stream_failure(unpack.stream);
    if (failure != NULL) {
        unpack.result = failure->incomplete ? INPUT_INCOMPLETE : INPUT_FAILED;
        *why = failure->why;
    }
    if (unpack.result != INPUT_UNPACKED) {
        input_store_keep(before);
    }

    input_stream_free(unpack.stream);
    return unpack.result;
}
