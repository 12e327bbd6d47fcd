/* Measures the time that has passed, across starts (kept_clock.h). */
#include "kept_clock.h"

#include "storage/names/file_names.h"
#include "storage/storage_private.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <errno.h>

enum { READING_BYTES = 24, FILE_BYTES = READING_BYTES + 8 };

/* Parts of the keeping time: the most that a stop counts for, and the time between two writes of the file. */
enum { STOP_PARTS = 8, SAVE_PARTS = 64 };

static bool read_file(struct dgraft_disk *disk, struct kept_reading *reading)
{
    uint8_t bytes[FILE_BYTES] = {0};
    const int file = dgraft_disk_open(disk, DGRAFT_KEPT_CLOCK_FILE, DGRAFT_FS_READ);
    const bool is_read = file >= 0 && dgraft_disk_read(disk, file, bytes, sizeof bytes, 0) == FILE_BYTES;
    dgraft_disk_close(disk, file);

    *reading = (struct kept_reading){dgraft_get_u64(bytes), dgraft_get_u64(bytes + 8), dgraft_get_u64(bytes + 16)};
    return is_read && dgraft_get_u64(bytes + READING_BYTES) == dgraft_snapshot_digest(bytes, READING_BYTES) &&
           reading->now_ns != 0;
}

static void start_clock(struct kept_clock *clock, struct dgraft_disk *disk, struct kept_moment moment, uint64_t keep_ns)
{
    if (!read_file(disk, &clock->found)) {
        const uint64_t first_ns = dgraft_max(moment.wall_ns, 1);
        clock->found = (struct kept_reading){first_ns, first_ns, moment.wall_ns};
    }
    clock->started_at_ns = moment.monotonic_ns;
    clock->stop_ns = clock->found.wall_ns >= WALL_IS_SET_FROM_NS ? keep_ns / STOP_PARTS : 0;
}

void dgraft_kept_clock_advance(struct kept_clock *clock, struct dgraft_disk *disk, struct kept_moment moment,
                               uint64_t keep_ns)
{
    if (clock->reading.now_ns == 0) {
        start_clock(clock, disk, moment, keep_ns);
    }

    /* A time of day that is set back later shows that the stop was shorter than it seemed. */
    const uint64_t running_ns = moment.monotonic_ns - clock->started_at_ns;
    clock->stop_ns = dgraft_min(clock->stop_ns, dgraft_sub_or_zero(moment.wall_ns, clock->found.wall_ns + running_ns));
    clock->reading = (struct kept_reading){.first_ns = clock->found.first_ns,
                                           .now_ns = clock->found.now_ns + clock->stop_ns + running_ns,
                                           .wall_ns = moment.wall_ns};
}

void dgraft_kept_clock_save(struct kept_clock *clock, struct dgraft_disk *disk, struct kept_moment moment,
                            uint64_t keep_ns)
{
    uint8_t bytes[FILE_BYTES];
    if (moment.monotonic_ns < clock->save_at_ns) {
        return;
    }

    dgraft_put_u64(bytes, clock->reading.first_ns);
    dgraft_put_u64(bytes + 8, clock->reading.now_ns);
    dgraft_put_u64(bytes + 16, clock->reading.wall_ns);
    dgraft_put_u64(bytes + READING_BYTES, dgraft_snapshot_digest(bytes, READING_BYTES));

    int file = dgraft_disk_open(disk, DGRAFT_KEPT_CLOCK_FILE, DGRAFT_FS_WRITE);
    if (file == -ENOENT) {
        file = dgraft_disk_open(disk, DGRAFT_KEPT_CLOCK_FILE, DGRAFT_FS_CREATE);
    }
    if (file >= 0 && dgraft_disk_write(disk, file, &(struct iovec){bytes, sizeof bytes}, 1, 0) == 0) {
        clock->save_at_ns = moment.monotonic_ns + keep_ns / SAVE_PARTS;
    }
    dgraft_disk_close(disk, file);
}

bool dgraft_kept_clock_has_shown(const struct kept_clock *clock, uint64_t stamp_ns)
{
    return stamp_ns >= clock->reading.first_ns && stamp_ns <= clock->reading.now_ns;
}

bool dgraft_kept_clock_has_expired(const struct kept_clock *clock, uint64_t stamp_ns, uint64_t keep_ns)
{
    const uint64_t running_from_ns = clock->found.now_ns + clock->stop_ns;

    /* Of the time before this start, as much as one stop counts for may never have passed. */
    const uint64_t doubtful_ns = dgraft_min(dgraft_sub_or_zero(running_from_ns, stamp_ns), keep_ns / STOP_PARTS);
    return dgraft_sub_or_zero(clock->reading.now_ns, stamp_ns + doubtful_ns) >= keep_ns;
}
