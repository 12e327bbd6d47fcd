/* What the store needs from a disk: four areas, such as four files or four partitions of a flash chip.
 *
 * The store writes each byte at most once between two erases. Bytes that were not written since the last erase may read
 * as any constant. A crash may lose any part of the writes since the last sync, and may leave an erase half done. If
 * synced bytes change, the node may refuse to start. Each function returns false if it failed; the node then stops. */
#ifndef HOST_MEDIUM_H
#define HOST_MEDIUM_H

#include "host_types.h"

enum { MEDIUM_AREAS = 4, AREA_BYTES = 32 * 1024 };

struct medium {
    void *context;
    bool (*write)(void *context, uint32_t area, size_t offset, const void *bytes, size_t size);
    bool (*sync)(void *context); /* returns when all earlier writes would survive a power failure */
    bool (*read)(void *context, uint32_t area, size_t offset, void *bytes, size_t size);
    bool (*erase)(void *context, uint32_t area); /* the whole area; durable when it returns */
};

#endif
