#include "segment_size.h"

#include "wire/posix/volume_size.h"

#define SEGMENT_BYTES_MIN (UINT64_C(128) << 10)
#define SEGMENT_BYTES_MAX (UINT64_C(8) << 20)
#define VOLUME_SHARE      64u

uint64_t dgraft_fitting_segment_bytes(const struct dgraft_fs *fs, const char *directory,
                                      const struct dgraft_state_machine *machine)
{
    const bool is_on_disk = machine != NULL && machine->apply_durably != NULL;
    if (is_on_disk || fs != dgraft_fs_posix()) { /* the size of another file system's volume is unknown */
        return SEGMENT_BYTES_MAX;
    }
    const uint64_t volume = dgraft_volume_bytes(directory);
    uint64_t bytes = SEGMENT_BYTES_MAX;
    while (volume != 0 && bytes > volume / VOLUME_SHARE && bytes > SEGMENT_BYTES_MIN) {
        bytes /= 2;
    }
    return bytes;
}
