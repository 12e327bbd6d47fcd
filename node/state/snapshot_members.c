#include <dgraft/snapshot_members.h>

#include "file_read.h"
#include "snapshot_state.h"

int dgraft_snapshot_members_find(struct dgraft_fs *fs, const char *path, dgraft_index last,
                                 struct dgraft_members *members, dgraft_index *index)
{
    uint8_t front[SNAPSHOT_STATE_FRONT_MAX];
    const int64_t have = dgraft_file_read(fs, path, front, sizeof front, SNAPSHOT_FILE_HEADER_BYTES);
    if (have < 0) {
        return (int)have;
    }
    return dgraft_snapshot_members_decode(front, (size_t)have, last, members, index) == DGRAFT_ACCEPT;
}

bool dgraft_snapshot_members_in(struct dgraft_fs *fs, const char *path, dgraft_index last,
                                struct dgraft_members *members, dgraft_index *index)
{
    return dgraft_snapshot_members_find(fs, path, last, members, index) > 0;
}
