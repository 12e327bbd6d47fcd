/* Builds the map of a log's entries (inspect_map.h) from the index and from the records that are left of broken
 * batches. */
#include "inspect_map.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

void dgraft_map_free(struct dgraft_map *map)
{
    free(map->extents);
    free(map->memberships);
    *map = (struct dgraft_map){0};
}

static bool push(struct dgraft_map *map, struct dgraft_map_extent extent)
{
    if (map->extents == NULL || map->extent_count == map->extent_capacity) {
        const size_t capacity = map->extent_capacity == 0 ? 64 : 2 * map->extent_capacity;
        struct dgraft_map_extent *larger = realloc(map->extents, capacity * sizeof *larger);
        if (larger == NULL) {
            return false;
        }
        map->extents = larger;
        map->extent_capacity = capacity;
    }
    map->extents[map->extent_count++] = extent;
    return true;
}

/* Returns the first extent in a hole: readable records of a broken batch, or entries that cannot be read. */
static struct dgraft_map_extent in_hole(struct dgraft_hole hole, const struct dgraft_salvage *salvage, size_t count)
{
    const struct dgraft_salvage *next = NULL;
    for (size_t i = 0; i < count; i++) {
        if (salvage[i].last >= hole.first && salvage[i].first <= hole.last &&
            (next == NULL || salvage[i].first < next->first)) {
            next = &salvage[i];
        }
    }
    if (next == NULL || next->first > hole.first) {
        return (struct dgraft_map_extent){hole.first, next == NULL ? hole.last : next->first - 1, 0, 0};
    }
    return (struct dgraft_map_extent){hole.first, dgraft_min(next->last, hole.last), next->sequence, next->batch};
}

static bool copy_memberships(struct dgraft_map *map, const struct dgraft_log_index *log, dgraft_index last)
{
    map->memberships = malloc((log->membership_count + 1) * sizeof *map->memberships);
    while (map->memberships != NULL && map->membership_count < log->membership_count &&
           log->memberships[map->membership_count] <= last) {
        map->memberships[map->membership_count] = log->memberships[map->membership_count];
        map->membership_count++;
    }
    return map->memberships != NULL;
}

bool dgraft_map_fill(struct dgraft_map *map, const struct dgraft_log_index *log, dgraft_index last,
                     dgraft_index snapshot, const struct dgraft_salvage *salvage, size_t salvage_count)
{
    dgraft_index next = log->base.index + 1;
    size_t extent = 0;
    if (next <= last && log->base.index > snapshot &&
        !push(map, (struct dgraft_map_extent){snapshot + 1, log->base.index, 0, 0})) {
        return false;
    }

    while (next <= last) {
        const struct dgraft_hole *hole = dgraft_holes_from(&log->holes, next);
        const dgraft_index holed = hole != NULL && hole->first <= last ? hole->first : last + 1;
        while (extent < log->extent_count && log->extents[extent].last < next) {
            extent++;
        }
        const struct dgraft_extent *at = extent < log->extent_count ? &log->extents[extent] : NULL;
        struct dgraft_map_extent found = {next, holed - 1, 0, 0};
        if (hole != NULL && hole->first <= next) {
            const struct dgraft_hole rest = {next, dgraft_min(hole->last, last)};
            found = in_hole(rest, salvage, salvage_count);
        } else if (at != NULL && at->first <= next) {
            found.last = dgraft_min(at->last, found.last);
            found.sequence = at->sequence;
            found.offset = at->offset;
        } else { /* entries before the snapshot that the log lacks; a broken batch may still have some */
            const dgraft_index end = at != NULL && at->first < holed ? at->first : holed;
            found = in_hole((struct dgraft_hole){next, end - 1}, salvage, salvage_count);
            if (found.sequence == 0) {
                next = found.last + 1;
                continue;
            }
        }
        if (!push(map, found)) {
            return false;
        }
        next = found.last + 1;
    }
    return copy_memberships(map, log, last);
}
