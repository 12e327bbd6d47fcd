/* Judges the progress of a node that is to become a voter (member_progress.h). */
#include "member_progress.h"

#include "wire/posix/time_units.h"

#include <stdlib.h>
#include <string.h>

/* After so many failed attempts, repeating the same work is no progress. */
#define ATTEMPTS_MAX 3u

/* Failures that are less far apart count as one attempt: a node retries a load four times a second. */
#define FAILING_NS NS_PER_S

/* A node that verifies does not report a callback that hangs, so it is believed only for ten minutes plus the time that
 * its snapshot takes at 1 MB/s. */
#define VERIFY_BASE_S      600u
#define VERIFY_BYTES_PER_S 1000000u

static bool has_cause(const json_t *status, const char *cause)
{
    return strcmp(status_string(json_object_get(status, "health"), "cause", ""), cause) == 0;
}

static bool is_verifying(const json_t *status)
{
    const json_t *snapshots = json_object_get(status, "snapshots");
    return has_cause(status, "catching_up") &&
           status_number(snapshots, "receiving") > status_number(status, "applied") &&
           status_number(snapshots, "received_bytes") == status_number(snapshots, "receiving_bytes");
}

static bool is_busy(const json_t *status)
{
    const json_t *snapshots = json_object_get(status, "snapshots");
    const json_t *health = json_object_get(status, "health");
    if (has_cause(status, "stuck") || has_cause(status, "disk_hangs")) {
        return true;
    }
    if (!has_cause(status, "catching_up") && !has_cause(status, "writes_wait_for_snapshot")) {
        return false; /* it is well, or has a fault that waiting does not mend */
    }
    if (status_number(health, "snapshot_wait_ms") != 0) { /* its log takes no entries until it has saved */
        return !json_is_string(json_object_get(health, "snapshot_hindrance"));
    }

    /* The program's `load` runs after the snapshot is installed, and before any later entry is applied. */
    return status_number(snapshots, "installed") != 0 &&
           status_number(status, "applied") <= status_number(snapshots, "index");
}

static bool is_failing(const struct member_progress *progress, dgraft_time_ns now_ns)
{
    return now_ns < progress->failing_until_ns || progress->failed_attempts >= ATTEMPTS_MAX;
}

static enum member_activity find_activity(const struct member_progress *progress, const json_t *leader,
                                          const json_t *own, dgraft_time_ns now_ns)
{
    const bool reachable = status_flag(status_member_of(leader, progress->node), "reachable");
    if (own == NULL) {
        return reachable ? MEMBER_UNKNOWN : MEMBER_UNREACHABLE;
    }
    if (is_failing(progress, now_ns)) {
        return MEMBER_FAILING;
    }
    if (is_verifying(own)) {
        return MEMBER_VERIFYING;
    }
    if (is_busy(own)) {
        return MEMBER_BUSY;
    }
    return reachable && is_busy(leader) ? MEMBER_LEADER_BUSY : MEMBER_IDLE;
}

/* A restart counts as a failure, because a load may end the process, as when memory runs out. */
static void note_failures(struct member_progress *progress, const json_t *own, dgraft_time_ns now_ns)
{
    const uint64_t failed = status_number(json_object_get(own, "snapshots"), "failed");
    const uint64_t process = strtoull(status_string(own, "process", "1"), NULL, 16);
    if (progress->process != 0 && (process != progress->process || failed != progress->snapshots_failed)) {
        progress->failed_attempts += now_ns >= progress->failing_until_ns;
        progress->failing_until_ns = now_ns + FAILING_NS;
    }
    progress->process = process;
    progress->snapshots_failed = failed;
}

static void note_figure(struct member_progress *progress, uint64_t *highest, uint64_t value, dgraft_time_ns now_ns)
{
    if (value > *highest) {
        *highest = value;
        progress->failed_attempts = 0;
        progress->moved_ns = now_ns;
    }
}

void member_progress_note(struct member_progress *progress, const json_t *leader, const json_t *own,
                          dgraft_time_ns now_ns)
{
    const json_t *member = status_member_of(leader, progress->node);
    const uint64_t bytes = status_number(member, "snapshot_bytes");
    if (own != NULL) {
        note_failures(progress, own, now_ns);
    }

    note_figure(progress, &progress->match, status_number(member, "match"), now_ns);
    note_figure(progress, &progress->applied, status_number(own, "applied"), now_ns);
    note_figure(progress, &progress->farthest_bytes, bytes, now_ns);
    /* A transfer also begins again for good reasons, such as a new leader or a newer snapshot. */
    if (progress->moved_ns == 0 || (bytes != progress->snapshot_bytes && !is_failing(progress, now_ns))) {
        progress->moved_ns = now_ns;
    }
    progress->snapshot_bytes = bytes;

    progress->activity = find_activity(progress, leader, own, now_ns);
    const bool is_credible = (now_ns - progress->moved_ns) / NS_PER_S < VERIFY_BASE_S + bytes / VERIFY_BYTES_PER_S;
    if (progress->moved_ns == now_ns || (progress->activity == MEMBER_VERIFYING && is_credible)) {
        progress->progress_ns = progress->worked_ns = now_ns;
    } else if (progress->activity == MEMBER_BUSY || progress->activity == MEMBER_LEADER_BUSY) {
        progress->worked_ns = now_ns;
    }
}

dgraft_time_ns member_progress_overdue(const struct member_progress *progress, struct member_max_wait max_wait,
                                       dgraft_time_ns now_ns)
{
    if (now_ns - progress->progress_ns >= max_wait.busy_ns) {
        return max_wait.busy_ns;
    }
    return now_ns - progress->worked_ns >= max_wait.idle_ns ? max_wait.idle_ns : 0;
}
