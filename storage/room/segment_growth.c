#include "segment_growth.h"

#include "storage/log/disk_format.h"
#include "wire/posix/min_max.h"

/* By default the sizes are 32 KiB, 128 KiB, 512 KiB, 2 MiB and 8 MiB. */
enum { GROWTH = 4, FIRST_PART = 256 };

uint64_t dgraft_growing_segment_bytes(uint64_t segment_bytes, uint64_t log_bytes)
{
    uint64_t bytes = dgraft_block_end(segment_bytes / FIRST_PART);
    if (bytes < 2 * DGRAFT_BLOCK_BYTES) {
        bytes = 2 * DGRAFT_BLOCK_BYTES;
    }
    while (bytes < segment_bytes && bytes / 2 < log_bytes) {
        bytes *= GROWTH;
    }
    return dgraft_min(bytes, segment_bytes);
}
