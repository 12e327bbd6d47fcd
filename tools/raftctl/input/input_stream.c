/* Decompresses a stream (input_stream.h). The first layer reads the descriptor, and each further one decompresses the
 * layer before it. zlib reads gzip, because libarchive skips the checksum and the length that end a gzip member.
 * libarchive reads zstd, xz and bzip2, whose libraries verify their checksums. */
#include "input_stream.h"

#define ZLIB_CONST
#include <archive.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

enum { BUFFER_BYTES = 65536, LAYERS_MAX = 5, GZIP_WINDOW_BITS = 16 + MAX_WBITS };

#define GZIP_MAGIC "\x1f\x8b"
#define REMEDY     "; copy it again, or use another copy"

struct layer {
    struct input_stream *stream;
    size_t (*produce)(struct layer *layer, uint8_t *out, size_t size); /* returns 0 at the end or after a failure */
    struct archive *archive;
    z_stream gzip;
    bool in_member; /* of a gzip file, which may have several */
    bool ended;
    bool exhausted; /* its reader has asked for more than it had */
    size_t unread;
    uint8_t *bytes; /* BUFFER_BYTES */
};

struct input_stream {
    int source;
    bool failed;
    struct input_failure failure;
    unsigned count;
    struct layer layers[LAYERS_MAX];
};

static bool has_magic(const uint8_t *head, size_t size, const char *magic)
{
    return size >= strlen(magic) && memcmp(head, magic, strlen(magic)) == 0;
}

bool input_is_compressed(const uint8_t *head, size_t size)
{
    static const char *const magics[] = {GZIP_MAGIC, "\x28\xb5\x2f\xfd", "\x50\x2a\x4d\x18", "\xfd\x37zXZ", "BZh"};
    for (size_t i = 0; i < sizeof magics / sizeof magics[0]; i++) {
        if (has_magic(head, size, magics[i])) {
            return true;
        }
    }
    return false;
}

/* Returns where to write the reason for a failure: NULL after the first one, which causes the others. */
static struct dgraft_why *fail_stream(struct input_stream *stream)
{
    const bool first = !stream->failed;
    stream->failed = true;
    return first ? &stream->failure.why : NULL;
}

static void fail_memory(struct input_stream *stream)
{
    (void)dgraft_why_set(fail_stream(stream), DGRAFT_STATUS_NO_MEMORY, "out of memory");
}

static void fail_incomplete(struct input_stream *stream, const char *text)
{
    stream->failure.incomplete |= !stream->failed;
    (void)dgraft_why_set(fail_stream(stream), DGRAFT_STATUS_DAMAGED, "%s", text);
}

static void fail_layer(struct layer *layer, const char *reason)
{
    if (layer[-1].exhausted) {
        fail_incomplete(layer->stream, "the compressed file is cut short, or was damaged in transit" REMEDY);
        return;
    }
    (void)dgraft_why_set(fail_stream(layer->stream), DGRAFT_STATUS_DAMAGED,
                         "the compressed file was damaged in transit (%.200s)" REMEDY,
                         reason != NULL ? reason : "invalid data");
}

/* Fills the buffer, because a pipe may deliver even a magic number in pieces. */
static ssize_t peek_layer(struct layer *layer, const void **bytes)
{
    while (!layer->ended && !layer->stream->failed && layer->unread < BUFFER_BYTES) {
        const size_t got = layer->produce(layer, layer->bytes + layer->unread, BUFFER_BYTES - layer->unread);
        layer->unread += got;
        layer->ended = got == 0;
    }
    *bytes = layer->bytes;
    return layer->stream->failed ? -1 : (ssize_t)layer->unread;
}

static ssize_t read_layer(struct layer *layer, const void **bytes)
{
    const ssize_t got = peek_layer(layer, bytes);
    layer->unread = 0;
    layer->exhausted = got == 0;
    return got;
}

static size_t produce_source(struct layer *layer, uint8_t *out, size_t size)
{
    struct pollfd source = {.fd = layer->stream->source, .events = POLLIN};
    ssize_t got = read(source.fd, out, size);
    while (got < 0 && (errno == EINTR || errno == EAGAIN)) { /* an inherited pipe may be non-blocking */
        (void)poll(&source, 1, -1);
        got = read(source.fd, out, size);
    }
    if (got < 0) {
        (void)dgraft_why_set(fail_stream(layer->stream), DGRAFT_STATUS_IO, "cannot read it: %s", strerror(errno));
    }
    return got < 0 ? 0 : (size_t)got;
}

/* Only zeros, with which tar pads its output, or another member may follow a member. */
static void inflate_piece(struct layer *layer)
{
    z_stream *gzip = &layer->gzip;
    if (!layer->in_member && gzip->next_in[0] == 0) {
        gzip->next_in++;
        gzip->avail_in--;
        return;
    }

    const int status = inflate(gzip, Z_NO_FLUSH);
    layer->in_member = status != Z_STREAM_END;
    if (status == Z_STREAM_END) {
        (void)inflateReset(gzip);
    } else if (status == Z_MEM_ERROR) {
        fail_memory(layer->stream);
    } else if (status != Z_OK) {
        fail_layer(layer, gzip->msg);
    }
}

static size_t produce_gzip(struct layer *layer, uint8_t *out, size_t size)
{
    z_stream *gzip = &layer->gzip;
    gzip->next_out = out;
    gzip->avail_out = (uInt)size;
    while (gzip->avail_out > 0 && !layer->stream->failed) {
        if (gzip->avail_in == 0) {
            const void *bytes;
            const ssize_t got = read_layer(layer - 1, &bytes);
            if (got <= 0) {
                break;
            }
            gzip->next_in = bytes;
            gzip->avail_in = (uInt)got;
        }
        inflate_piece(layer);
    }

    if (gzip->avail_out > 0 && layer->in_member) {
        fail_layer(layer, NULL);
    }
    return size - gzip->avail_out;
}

static size_t produce_other(struct layer *layer, uint8_t *out, size_t size)
{
    const la_ssize_t got = archive_read_data(layer->archive, out, size);
    if (got < 0) {
        fail_layer(layer, archive_error_string(layer->archive));
    }
    /* libarchive may stop before the end, and the layer below has its checksum there. */
    for (const void *rest; got == 0 && read_layer(layer - 1, &rest) > 0;) {
    }
    return got < 0 ? 0 : (size_t)got;
}

static la_ssize_t feed_archive(struct archive *archive, void *layer, const void **bytes)
{
    (void)archive;
    return read_layer(layer, bytes);
}

static void open_gzip(struct layer *layer)
{
    layer->produce = produce_gzip;
    if (inflateInit2(&layer->gzip, GZIP_WINDOW_BITS) != Z_OK) {
        fail_memory(layer->stream);
    }
}

static void open_other(struct layer *layer)
{
    struct archive_entry *entry = NULL;
    layer->produce = produce_other;
    layer->archive = archive_read_new();
    if (layer->archive == NULL) {
        fail_memory(layer->stream);
        return;
    }

    (void)archive_read_support_filter_zstd(layer->archive);
    (void)archive_read_support_filter_xz(layer->archive);
    (void)archive_read_support_filter_bzip2(layer->archive);
    (void)archive_read_support_format_raw(layer->archive);
    if (archive_read_open(layer->archive, layer - 1, NULL, feed_archive, NULL) != ARCHIVE_OK ||
        archive_read_next_header(layer->archive, &entry) != ARCHIVE_OK ||
        archive_filter_count(layer->archive) == 1) { /* no filter has recognized the header */
        fail_layer(layer, archive_error_string(layer->archive));
    }
}

static struct layer *add_layer(struct input_stream *stream)
{
    struct layer *layer = &stream->layers[stream->count++];
    layer->stream = stream;
    layer->bytes = malloc(BUFFER_BYTES);
    if (layer->bytes == NULL) {
        fail_memory(stream);
    }
    return layer;
}

struct input_stream *input_stream_new(int source)
{
    const void *head;
    struct input_stream *stream = calloc(1, sizeof *stream);
    if (stream == NULL) {
        return NULL;
    }

    stream->source = source;
    add_layer(stream)->produce = produce_source;
    ssize_t size = input_stream_peek(stream, &head);
    for (; size > 0 && input_is_compressed(head, (size_t)size); size = input_stream_peek(stream, &head)) {
        if (stream->count == LAYERS_MAX) {
            (void)dgraft_why_set(fail_stream(stream), DGRAFT_STATUS_CONFIG,
                                 "it was compressed more than %d times; unpack it yourself", LAYERS_MAX - 1);
        } else {
            (has_magic(head, (size_t)size, GZIP_MAGIC) ? open_gzip : open_other)(add_layer(stream));
        }
    }

    if (size == 0) {
        fail_incomplete(stream, "it is empty; check the command that wrote it");
    }
    return stream;
}

void input_stream_free(struct input_stream *stream)
{
    for (unsigned i = stream->count; i-- > 0;) {
        (void)inflateEnd(&stream->layers[i].gzip);
        (void)archive_read_free(stream->layers[i].archive);
        free(stream->layers[i].bytes);
    }
    free(stream);
}

ssize_t input_stream_read(struct input_stream *stream, const void **bytes)
{
    return read_layer(&stream->layers[stream->count - 1], bytes);
}

ssize_t input_stream_peek(struct input_stream *stream, const void **bytes)
{
    return peek_layer(&stream->layers[stream->count - 1], bytes);
}

const struct input_failure *input_stream_failure(const struct input_stream *stream)
{
    return stream->failed ? &stream->failure : NULL;
}
