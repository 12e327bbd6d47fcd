/* Large blocks of which most is never used, and which should be resident only where they are.
 *
 * calloc and malloc do not promise that: once a large block has been freed, glibc takes blocks of its size from the heap,
 * and calloc clears them. These still come from there, so that sanitizers see them, and `free` frees them. */
#ifndef DGRAFT_SPARSE_MEMORY_H
#define DGRAFT_SPARSE_MEMORY_H

#include <stdint.h>
#include <stdlib.h>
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

#endif
