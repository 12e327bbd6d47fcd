/* Memory for the store's pairs, without gaps (kv_heap.h). */
#include "kv_heap.h"

#include "wire/posix/min_max.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Classes are 8 bytes apart up to 512 bytes. From there on, each doubling of the size has this many. */
#define CLASSES_PER_DOUBLING 32u
#define FINEST_SHIFT         3u

/* An array's mapping changes in steps of at most this fraction of its size. */
#define STEPS 64u

/* The most that one call unmaps. Other threads cannot change mappings meanwhile. */
#define UNMAPPED_BYTES_MAX ((size_t)16 * 1024 * 1024)

#if defined(__SANITIZE_THREAD__)
#define THREAD_SANITIZER 1
#elif defined(__has_feature)
#define THREAD_SANITIZER __has_feature(thread_sanitizer)
#else
#define THREAD_SANITIZER 0
#endif

static unsigned class_of(size_t bytes)
{
    unsigned shift = FINEST_SHIFT;
    while ((bytes - 1) >> shift >= (size_t)2 * CLASSES_PER_DOUBLING) {
        shift++;
    }
    return (shift - FINEST_SHIFT) * CLASSES_PER_DOUBLING + (unsigned)((bytes - 1) >> shift) + 1;
}

static size_t class_bytes(unsigned size_class)
{
    const unsigned doublings = size_class > CLASSES_PER_DOUBLING ? (size_class - 1) / CLASSES_PER_DOUBLING - 1 : 0;
    return (size_t)(size_class - doublings * CLASSES_PER_DOUBLING) << (doublings + FINEST_SHIFT);
}

/* Returns the step for an array of this size: a power of two, and at least a page. */
static size_t step_bytes(size_t used)
{
    size_t step = (size_t)sysconf(_SC_PAGESIZE);
    while (2 * step <= used / STEPS) {
        step *= 2;
    }
    return step;
}

static size_t round_up(size_t bytes, size_t step)
{
    return (bytes + step - 1) & ~(step - 1);
}

static void *map(size_t size)
{
    return mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
}

static void *remap(const struct kv_array *array, size_t size)
{
#if THREAD_SANITIZER /* it forgets earlier accesses to an address only when mmap returns that address */
    void *place = map(size);
    return place != MAP_FAILED ? mremap(array->bytes, array->mapped, size, MREMAP_MAYMOVE | MREMAP_FIXED, place)
                               : place;
#else
    return mremap(array->bytes, array->mapped, size, MREMAP_MAYMOVE);
#endif
}

static bool grow(struct kv_array *array, size_t used)
{
    const size_t mapped = round_up(used, step_bytes(used));
    void *bytes = array->mapped == 0 ? map(mapped) : remap(array, mapped);
    if (bytes == MAP_FAILED) {
        return false;
    }
    array->bytes = bytes;
    array->mapped = mapped;
    return true;
}

/* Unmaps the end of an array, down to `mapped` bytes or by UNMAPPED_BYTES_MAX. Returns false if that fails. */
static bool shrink(struct kv_array *array, size_t mapped)
{
    const size_t size = dgraft_min_size(array->mapped - mapped, UNMAPPED_BYTES_MAX);
    if (munmap(array->bytes + array->mapped - size, size) != 0) {
        return false;
    }
    array->mapped -= size;
    return true;
}

kv_ref kv_heap_allocate(struct kv_heap *heap, size_t bytes)
{
    if (bytes > KV_HEAP_BLOCK_BYTES_MAX) {
        return 0;
    }

    const unsigned size_class = class_of(bytes);
    struct kv_array *array = &heap->arrays[size_class];
    const size_t offset = array->used;
    const size_t used = offset + class_bytes(size_class);
    if (used > array->mapped && !grow(array, used)) {
        return 0;
    }

    array->used = used;
    return (kv_ref)offset << KV_HEAP_CLASS_BITS | size_class;
}

bool kv_heap_fits(kv_ref block, size_t bytes)
{
    return class_of(bytes) == kv_ref_class(block);
}

kv_ref kv_heap_release(struct kv_heap *heap, kv_ref block)
{
    const unsigned size_class = kv_ref_class(block);
    struct kv_array *array = &heap->arrays[size_class];
    array->used -= class_bytes(size_class);
    const kv_ref last = (kv_ref)array->used << KV_HEAP_CLASS_BITS | size_class;
    if (last != block) {
        memcpy(kv_heap_at(heap, block), kv_heap_at(heap, last), class_bytes(size_class));
    }

    /* One spare step stays, or a pair that comes and goes would change the mapping each time. */
    const size_t step = step_bytes(array->used);
    const size_t kept = round_up(array->used, step) + step;
    if (array->mapped > kept) {
        (void)shrink(array, kept);
    }
    return last != block ? last : 0;
}

void kv_heap_clear(struct kv_heap *heap)
{
    for (unsigned i = 0; i < KV_HEAP_CLASSES; i++) {
        struct kv_array *array = &heap->arrays[i];
        while (array->mapped > 0 && shrink(array, 0)) {
        }
        *array = (struct kv_array){.bytes = NULL};
    }
}
