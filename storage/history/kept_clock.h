/* The clock by which kept segments age. This is not a public interface.
 *
 * While the node runs, it advances with the monotonic time, whatever the time of day does. A start cannot tell a stop
 * from a jump of the time of day. So a stop counts for at most an eighth of the keeping time, and the segments from
 * before it stay that much longer. Without counting stops, a program that runs only briefly would keep them for ever.
 *
 * The file kept/clock carries the clock to the next start. It is not synced: if it is old, segments seem younger, and
 * if it is lost, they begin to age again. */
#ifndef DGRAFT_STORAGE_KEPT_CLOCK_H
#define DGRAFT_STORAGE_KEPT_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct dgraft_disk;

/* One moment on the node's two clocks. */
struct kept_moment {
    uint64_t monotonic_ns;
    uint64_t wall_ns;
};

/* The contents of kept/clock. */
struct kept_reading {
    uint64_t first_ns; /* the clock's first value; earlier stamps are another clock's */
    uint64_t now_ns;
    uint64_t wall_ns; /* the time of day at now_ns */
};

struct kept_clock {
    struct kept_reading reading; /* now_ns 0: the clock has not started */
    struct kept_reading found;   /* at the start */
    uint64_t started_at_ns;      /* monotonic, like the next */
    uint64_t save_at_ns;
    uint64_t stop_ns; /* how much of the last stop counts */
};

/* Sets reading.now_ns, which is never 0. The first call reads the file. */
void dgraft_kept_clock_advance(struct kept_clock *clock, struct dgraft_disk *disk, struct kept_moment moment,
                               uint64_t keep_ns);

/* Writes the file if that is due. */
void dgraft_kept_clock_save(struct kept_clock *clock, struct dgraft_disk *disk, struct kept_moment moment,
                            uint64_t keep_ns);

/* Returns whether the clock has shown this time. Any other stamp says nothing about a segment's age. */
bool dgraft_kept_clock_has_shown(const struct kept_clock *clock, uint64_t stamp_ns);

/* Returns whether a segment with this stamp has been kept long enough. */
bool dgraft_kept_clock_has_expired(const struct kept_clock *clock, uint64_t stamp_ns, uint64_t keep_ns);

#endif
