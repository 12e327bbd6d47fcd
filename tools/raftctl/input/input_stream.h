/* Reads a descriptor, removes each layer of compression, and verifies the layers' checksums. */
#ifndef INPUT_STREAM_H
#define INPUT_STREAM_H

#include <dgraft/why.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct input_stream; /* opaque */

struct input_failure {
    bool incomplete; /* the file was cut short, or is empty */
    struct dgraft_why why;
};

/* Returns whether a file that begins with these bytes is compressed. */
bool input_is_compressed(const uint8_t *head, size_t size);

/* Reads the first bytes of `source`, which is retained until the stream is freed. Returns NULL if there is no memory. */
struct input_stream *input_stream_new(int source);
void input_stream_free(struct input_stream *stream);

/* Gives a view of the next 64 KiB, or of the rest. Returns its size; 0 at the end; -1 from the first failure on.
 * Checksums come last, so no bytes can be trusted before it has returned 0. */
ssize_t input_stream_read(struct input_stream *stream, const void **bytes);

/* The same, but the next read returns these bytes again. */
ssize_t input_stream_peek(struct input_stream *stream, const void **bytes);

/* Returns the first failure; NULL if there was none. */
const struct input_failure *input_stream_failure(const struct input_stream *stream);

#endif
