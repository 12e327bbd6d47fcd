/* Gives a part of an input a buffer of its own, so that the address sanitizer sees a read beyond its end. */
#ifndef EXACT_COPY_H
#define EXACT_COPY_H

#include <sanitizer/asan_interface.h>
#include <stdlib.h>
#include <string.h>

/* The caller frees the copy. */
static inline void *exact_copy(const void *bytes, size_t size)
{
    void *copy = malloc(size > 0 ? size : 1);
    if (copy == NULL) {
        abort();
    }
    if (size == 0) { /* even malloc(0) has a readable byte */
        ASAN_POISON_MEMORY_REGION(copy, 1);
        return copy;
    }
    return memcpy(copy, bytes, size);
}

#endif
