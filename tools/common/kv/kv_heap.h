/* Memory for the store's pairs, without gaps.
 *
 * malloc cannot move a block, so after deletes its gaps may take more memory than the pairs themselves. Here all blocks
 * of one size class form one array, and the last block is moved into the place of a freed one. Each array is a mapping
 * that grows and shrinks with it. The heap therefore takes at most 7 % more than its blocks, plus up to 4 MiB, in
 * resident memory and in address space, whatever was allocated and freed before.
 *
 * A mapping may move when it grows, so blocks are named by references instead of pointers. */
#ifndef KV_HEAP_H
#define KV_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KV_HEAP_BLOCK_BYTES_MAX ((size_t)2 * 1024 * 1024)
#define KV_HEAP_CLASSES         449u /* class 0 is unused */
#define KV_HEAP_CLASS_BITS      9u

/* A block's offset in its array, and its class in the low bits; 0: no block. */
typedef uint64_t kv_ref;

struct kv_array {
    uint8_t *bytes;
    size_t used;
    size_t mapped;
};

/* All zero: empty. */
struct kv_heap {
    struct kv_array arrays[KV_HEAP_CLASSES];
};

static inline unsigned kv_ref_class(kv_ref block)
{
    return (unsigned)(block & ((1u << KV_HEAP_CLASS_BITS) - 1));
}

/* Returns a block's address, a multiple of 8. It is valid until the next allocation or release. */
static inline void *kv_heap_at(const struct kv_heap *heap, kv_ref block)
{
    return heap->arrays[kv_ref_class(block)].bytes + (block >> KV_HEAP_CLASS_BITS);
}

/* Allocates a block of at least 1 byte. Returns 0 if there is no memory, or the size is above
 * KV_HEAP_BLOCK_BYTES_MAX. */
kv_ref kv_heap_allocate(struct kv_heap *heap, size_t bytes);

/* Returns whether an allocation of this size would be as large as this block. */
bool kv_heap_fits(kv_ref block, size_t bytes);

/* Frees a block. If another block was moved into its place, returns that block's old reference, which the caller must
 * replace by `block` everywhere. Otherwise returns 0. */
kv_ref kv_heap_release(struct kv_heap *heap, kv_ref block);

/* Frees all blocks. */
void kv_heap_clear(struct kv_heap *heap);

#endif
