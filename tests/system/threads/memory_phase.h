/* What a part of a program takes above what it took before: every allocation of the archives is counted (the program is
 * linked with --wrap for malloc, calloc, realloc and free), and the largest resident set.
 */
#ifndef MEMORY_PHASE_H
#define MEMORY_PHASE_H

#include <stddef.h>

struct memory_phase {
    long long live; /* bytes of heap when it began */
    size_t resident;
    double begun; /* by clock_seconds */
};

struct memory_phase memory_phase_begin(void);

/* Prints what it took above `state` bytes, which it was to take. Returns how much heap, in bytes. */
long long memory_phase_end(const struct memory_phase *phase, long long state, const char *what);

/* Counts bytes as heap that were taken in another way; below zero: given back. */
void memory_count(long long size);

/* Bytes of heap now: below zero by what the C library allocated, and the archives gave back. */
long long memory_live(void);

/* How often the archives have allocated since the program began. */
unsigned long long memory_allocations(void);

#endif
