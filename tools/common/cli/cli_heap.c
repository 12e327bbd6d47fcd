#include "cli_heap.h"

#include <malloc.h>

enum { KEPT_BYTES = 32 * 1024 * 1024, MESSAGE_BYTES = 4 * 1024 * 1024 };

void cli_heap_keep(void)
{
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
    (void)mallopt(M_TOP_PAD, KEPT_BYTES);
    (void)mallopt(M_MMAP_THRESHOLD, MESSAGE_BYTES); /* after one of these is set, glibc no longer adapts it by itself */
}
