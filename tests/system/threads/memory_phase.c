/* Counts allocations and resident memory of a part of a program (memory_phase.h). */
#include "memory_phase.h"

#include "tests/support/harness.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

static atomic_llong live;
static atomic_llong most; /* since the phase began */
static atomic_ullong allocations;

/* The linker sends every call of the archives here. */
void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *memory, size_t size);
void __real_free(void *memory);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *memory, size_t size);
void __wrap_free(void *memory);

void memory_count(long long size)
{
    const long long now = atomic_fetch_add(&live, size) + size;
    long long before = atomic_load(&most);
    while (now > before && !atomic_compare_exchange_weak(&most, &before, now)) {
    }
}

static void *gained(void *memory)
{
    atomic_fetch_add(&allocations, 1);
    memory_count(memory != NULL ? (long long)malloc_usable_size(memory) : 0);
    return memory;
}

void *__wrap_malloc(size_t size)
{
    return gained(__real_malloc(size));
}

void *__wrap_calloc(size_t count, size_t size)
{
    return gained(__real_calloc(count, size));
}

void *__wrap_realloc(void *memory, size_t size)
{
    const long long before = memory != NULL ? (long long)malloc_usable_size(memory) : 0;
    void *moved = __real_realloc(memory, size);
    if (moved != NULL) {
        (void)gained(moved);
        atomic_fetch_sub(&live, before);
    }
    return moved;
}

void __wrap_free(void *memory)
{
    atomic_fetch_sub(&live, memory != NULL ? (long long)malloc_usable_size(memory) : 0);
    __real_free(memory);
}

/* A line's number of /proc/self/status, in bytes. */
static size_t memory_of(const char *name)
{
    char line[128];
    size_t bytes = 0;
    FILE *status = fopen("/proc/self/status", "re");
    while (status != NULL && fgets(line, sizeof line, status) != NULL) {
        bytes = strncmp(line, name, strlen(name)) == 0 ? strtoull(line + strlen(name), NULL, 10) * 1024 : bytes;
    }
    if (status != NULL) {
        (void)fclose(status);
    }
    return bytes;
}

long long memory_live(void)
{
    return atomic_load(&live);
}

unsigned long long memory_allocations(void)
{
    return atomic_load(&allocations);
}

struct memory_phase memory_phase_begin(void)
{
    const int file = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    CHECK(file >= 0 && write(file, "5", 1) == 1, "the largest resident set is not to be reset");
    (void)close(file);
    atomic_store(&most, atomic_load(&live));
    return (struct memory_phase){atomic_load(&live), memory_of("VmRSS:"), clock_seconds()};
}

long long memory_phase_end(const struct memory_phase *phase, long long state, const char *what)
{
    const long long heap = atomic_load(&most) - phase->live - state;
    const long long resident = (long long)memory_of("VmHWM:") - (long long)phase->resident - state;
    (void)printf("%-34s %7.2f s, %6.2f MiB of heap, %6.2f MiB resident above idle\n", what,
                 clock_seconds() - phase->begun, (double)heap / 1048576,
                 (double)(resident > 0 ? resident : 0) / 1048576);
    return heap;
}
