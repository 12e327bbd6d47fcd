/* How much memory this process may use before the system kills it, slows it down, or refuses it more. */
#ifndef RAFTD_MEMORY_H
#define RAFTD_MEMORY_H

#include <stdint.h>

/* A 32-bit process may have only 2 GiB of addresses. The store's arrays (kv_heap.h) grow by moving to a free range of
 * their new size, which they find only while most of the addresses are free. */
#define RAFTD_32_BIT_BYTES (UINT64_C(512) << 20)

/* Returns the lowest of: that, the machine's memory, that of the NUMA nodes which the process may use, the limits of its
 * control groups, RLIMIT_AS, RLIMIT_DATA, and what strict overcommit has left. The last three count memory that is
 * mapped but unused, so the present mappings and the stacks of `threads` further threads are subtracted from them.
 * `root` is put before /proc and /sys: "", except in tests. */
uint64_t raftd_memory_bytes(const char *root, unsigned threads);

#endif
