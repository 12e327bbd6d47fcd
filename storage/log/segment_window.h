/* Keeps a part of a segment's file in memory, and reads ahead, so that many small reads need few system calls. It knows
 * nothing of the format: segment_scan.h and the other readers of the log parse its bytes. */
#ifndef DGRAFT_SEGMENT_WINDOW_H
#define DGRAFT_SEGMENT_WINDOW_H

#include "full_io.h"

/* A part of a file in memory. It grows up to the size of the largest record. */
struct dgraft_window {
    struct dgraft_disk *disk;
    int file;
    uint64_t file_bytes;
    size_t read_ahead; /* read at least this many bytes at once */
    bool slides;       /* a read keeps the bytes that it needs of the old part, instead of reading them again */
    uint8_t *memory;
    uint8_t *bytes; /* the file's bytes; they start within the first 64 of `memory` */
    size_t capacity;
    uint64_t begin; /* offset of the part in memory */
    size_t size;
};

void dgraft_window_init(struct dgraft_window *window, struct dgraft_disk *disk, size_t read_ahead);

/* Switches the window to another file, and discards the old contents. */
void dgraft_window_switch(struct dgraft_window *window, int file, uint64_t file_bytes);
void dgraft_window_free(struct dgraft_window *window);

/* Reads `size` bytes at `offset`, which are not in the window, and returns a view of them. */
const uint8_t *dgraft_window_read(struct dgraft_window *window, uint64_t offset, size_t size, int *error);

/* Returns a view of `size` bytes at `offset`, valid until the next call. NULL with *error 0: the file ends before that.
 * NULL with another *error: a negative errno. */
static inline const uint8_t *dgraft_window_view(struct dgraft_window *window, uint64_t offset, size_t size, int *error)
{
    const uint64_t at = offset - window->begin; /* wraps around to a large number for offsets before the window */
    if (window->size > 0 && at <= window->size && size <= window->size - at) {
        *error = 0;
        return window->bytes + at;
    }
    return dgraft_window_read(window, offset, size, error);
}

#endif
