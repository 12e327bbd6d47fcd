/* Fills the window through which the readers of the log see a file (segment_window.h). */
#include "segment_window.h"

#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = 64 };

void dgraft_window_init(struct dgraft_window *window, struct dgraft_disk *disk, size_t read_ahead)
{
    memset(window, 0, sizeof *window);
    window->disk = disk;
    window->file = -1;
    window->read_ahead = read_ahead;
}

void dgraft_window_switch(struct dgraft_window *window, int file, uint64_t file_bytes)
{
    window->file = file;
    window->file_bytes = file_bytes;
    window->begin = 0;
    window->size = 0;
}

void dgraft_window_free(struct dgraft_window *window)
{
    free(window->memory);
    window->memory = NULL;
    window->bytes = NULL;
    window->capacity = 0;
    window->size = 0;
}

const uint8_t *dgraft_window_read(struct dgraft_window *window, uint64_t offset, size_t size, int *error)
{
    *error = 0;
    if (offset > window->file_bytes || size > window->file_bytes - offset) {
        return NULL;
    }

    uint64_t wanted = dgraft_max(size, window->read_ahead);
    if (wanted > window->file_bytes - offset) {
        wanted = window->file_bytes - offset;
    }

    size_t kept = 0;
    size_t kept_at = 0; /* in `memory` */
    if (window->slides && offset - window->begin < window->size) {
        kept = window->size - (size_t)(offset - window->begin);
        kept_at = (size_t)(window->bytes - window->memory) + window->size - kept;
    }
    if (wanted > window->capacity) {
        uint8_t *larger = realloc(window->memory, dgraft_size_or_max(wanted + LINE_BYTES));
        if (larger == NULL) {
            *error = -ENOMEM;
            return NULL;
        }
        window->memory = larger;
        window->capacity = (size_t)wanted;
    }
    if (window->memory == NULL) { /* the file is empty */
        return NULL;
    }

    /* The kernel copies faster if the bytes keep their places within the lines of the processor's cache. */
    window->bytes = window->memory + (offset - (uintptr_t)window->memory) % LINE_BYTES;
    window->size = 0;
    memmove(window->bytes, window->memory + kept_at, kept);
    const int64_t got =
        dgraft_disk_read(window->disk, window->file, window->bytes + kept, (size_t)wanted - kept, offset + kept);
    if (got < 0) {
        *error = (int)got;
        return NULL;
    }

    window->begin = offset;
    window->size = kept + (size_t)got;
    return window->size >= size ? window->bytes : NULL;
}
