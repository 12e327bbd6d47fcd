/* Opens the program's store in the process of a run, and ends its batches (replica_check.h). */
#include "replica_check.h"

#include "node/replica/calls/replica_call.h"

#include <stdio.h>
#include <string.h>

/* For the check's bookmarks. No byte is 0, so that each one is missed if it is not stored. */
#define CLUSTER UINT64_C(0x6b63656863746672)
#define DISK    UINT64_C(0x7265646c6f666d74)

static bool has_bookmark(const struct dgraft_replica_options *program)
{
    static const uint8_t none[DGRAFT_REPLICA_BOOKMARK_BYTES];
    return program->bookmark != NULL && memcmp(program->bookmark, none, sizeof none) != 0;
}

static void share_options(struct check_shared *shared, const struct dgraft_replica_options *program)
{
    shared->probed = *program;
    if (program->program != NULL) {
        (void)snprintf(shared->probed_name, sizeof shared->probed_name, "%s", program->program);
        shared->probed.program = shared->probed_name;
    }
}

const struct dgraft_replica_options *dgraft_check_open_store(const struct check *check, const struct check_run *run)
{
    dgraft_check_enter(check, CHECK_IN_OPEN, 0);
    const struct dgraft_replica_options *program = (check->options.open)(check->folder);
    if (program == NULL) {
        dgraft_check_end_run(check, CHECK_OPEN_FAILED);
    }
    if (run->role == CHECK_REOPENER) {
        return program;
    }
    if (has_bookmark(program)) {
        dgraft_check_end_run(check, CHECK_FOLDER_IGNORED);
    }

    check->shared->has_bookmark = false;
    if (run->role == CHECK_PROBE) {
        share_options(check->shared, program);
        dgraft_check_end_run(check, CHECK_COMPLETE);
    }
    return program;
}

static struct dgraft_bookmark bookmark_at(const struct check *check, size_t point)
{
    struct dgraft_bookmark bookmark = {.cluster = CLUSTER, .store = DISK, .position = {check->input.base_index, 1}};
    if (point > 0) {
        bookmark.position = check->input.commands[point - 1].position;
        bookmark.log_time_ns = check->input.commands[point - 1].log_time_ns;
    }
    return bookmark;
}

size_t dgraft_check_find_bookmark(const struct check *check)
{
    const struct dgraft_replica_options *program = &check->replica->program;
    struct dgraft_bookmark found;
    if (!has_bookmark(program)) {
        if (check->shared->has_bookmark) {
            dgraft_check_end_run(check, CHECK_NO_BOOKMARK);
        }
        return CHECK_NO_POINT;
    }
    if (dgraft_replica_bookmark_decode(program->bookmark, &found) && found.cluster == CLUSTER) {
        for (size_t point = 0; point <= check->input.count; point++) {
            if (bookmark_at(check, point).position.index == found.position.index) {
                return point;
            }
        }
    }
    dgraft_check_end_run(check, CHECK_BAD_BOOKMARK);
}

void dgraft_check_commit(const struct check *check, size_t point)
{
    if (!check->replica->batch.open) {
        return;
    }
    const struct dgraft_bookmark bookmark = bookmark_at(check, point);
    dgraft_check_enter(check, CHECK_IN_COMMIT, point);
    dgraft_calls_apply_durably(check->replica, NULL, 0, &bookmark);
    dgraft_check_end_if_failed(check);
    check->shared->has_bookmark = bookmark.position.index != 0;
}

void dgraft_check_roll_back(const struct check *check, size_t point)
{
    dgraft_check_enter(check, CHECK_IN_ROLL_BACK, point);
    dgraft_calls_roll_back(check->replica);
    dgraft_check_end_if_failed(check);
}
