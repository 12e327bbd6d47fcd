/* Large blocks of which most is never used, and which should be resident only where they are.
 *
 * calloc and malloc do not promise that: once a large block has been freed, glibc takes blocks of its size from the heap,
 * and calloc clears them. These still come from there, so that sanitizers see them, and `free` frees them. */
#ifndef DGRAFT_SPARSE_MEMORY_H
#define DGRAFT_SPARSE_MEMORY_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Gives the whole pages of a block back to the kernel, which supplies zeros when they are used. Returns `block`. */
static inline void *sparse_release(void *block, size_t bytes)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t front = (page - (uintptr_t)block % page) % page;
    if (block != NULL && bytes >= front + page) {
        (void)madvise((char *)block + front, (bytes - front) / page * page, MADV_DONTNEED);
    }
    return block;
}

static inline void *sparse_malloc(size_t bytes)
{
    return sparse_release(malloc(bytes), bytes);
}

static inline void *sparse_calloc(size_t count, size_t each)
{
    return sparse_release(calloc(count, each), count * each);
}

/* The same for the pages of a block that were cleared since, and hold only zeros. No other thread may use it. */
static inline void sparse_trim(void *block, size_t bytes)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    char *const end = (char *)block + bytes;
    char *begin = (char *)block + (page - (uintptr_t)block % page) % page;
    for (char *at = begin; at < end; at += page) {
        if ((size_t)(end - at) < page || at[0] != 0 || memcmp(at, at + 1, page - 1) != 0) {
            (void)sparse_release(begin, (size_t)(at - begin));
            begin = at + page;
        }
    }
}

#endif
