/* Notes why a node stops, and when it may resume. Tells when its disk or its state makes it unfit to lead.
 *
 *   takes part --a write fails--> halted, for good
 *       |   ^
 *       |   +------------------- the storage is opened again: START, with what is applied kept
 *       |                                          ^
 *       +--a write finds no space--> ran full -----+ once a second, when there is space
 *
 * A write that found no space may have succeeded partly. Its proposals are answered UNKNOWN, and the node continues
 * with what is on the disk, as after a crash. Other nodes may have the entries. */
#include "health_tracker.h"
#include "storage/room/space_rules.h"
#include "wire/advice/remedy_table.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define CAUSE_BYTES_MAX 340u /* leaves space for dgraft_words_last_copy */

/* Everything acknowledged would then be lost when the process ends. A node that has halted already checks, too,
 * because it has advised a restart. */
bool dgraft_health_tracker_finds_deletion(struct health_tracker *health_tracker, struct dgraft_why *why)
{
    if (health_tracker->stop.files_lost || health_tracker->base->now_ns < health_tracker->stop.next_check_ns) {
        return false;
    }
    health_tracker->stop.next_check_ns = health_tracker->base->now_ns + DRIVER_RESUME_NS;
    atomic_store(&health_tracker->base->health.turn_waits_for_disk, true);
    const bool deleted = dgraft_storage_deleted(health_tracker->log->storage, why);
    atomic_store(&health_tracker->base->health.turn_waits_for_disk, false);
    return deleted;
}

/* A state that waits for room on the log's disk gets that of the entries before the snapshot, which the core then drops. */
bool dgraft_health_tracker_disk_event(struct health_tracker *health_tracker, struct dgraft_event *event)
{
    const bool state_waits = dgraft_applier_has_unstored_batch(health_tracker->applier) &&
                             space_blocks_state(dgraft_space_of(health_tracker->log->storage));
    if ((state_waits || dgraft_log_lacks_space(health_tracker->log)) == health_tracker->base->health.reported_full) {
        return false;
    }
    *event = dgraft_health_disk_event(health_tracker->base);
    return true;
}

bool dgraft_health_tracker_reluctance_event(struct health_tracker *health_tracker, struct dgraft_event *event)
{
    const bool reluctant = health_tracker->applier->checkpoints.diverged_from != 0 ||
                           (health_tracker->base->health.save_failed && dgraft_log_is_exhausted(health_tracker->log)) ||
                           (health_tracker->snapshot.hangs && health_tracker->base->options.core.write_stall_ns != 0) ||
                           dgraft_applier_rebuilds(health_tracker->applier) ||
                           dgraft_applier_has_unstored_batch(health_tracker->applier);
    if (reluctant == health_tracker->base->health.reluctant) {
        return false;
    }
    *event = dgraft_health_reluctance_event(health_tracker->base);
    return true;
}

/* Why a node stops. The first row that fits counts.
 *
 *                                                              resumes by itself   a restart helps
 *   FILES_LOST     its files are deleted or damaged            no                  no
 *   WHILE_STOPPED  another failure, while it waits to resume   no                  yes
 *   CONTRADICTION  the core has found that data contradict     no                  no
 *   DISK_FULL      a write has found no space                  yes                 no
 *   FAILURE        anything else                               no                  yes */
enum stop_cause { STOP_FILES_LOST, STOP_WHILE_STOPPED, STOP_CONTRADICTION, STOP_DISK_FULL, STOP_FAILURE };

static enum stop_cause find_stop_cause(const struct health_tracker *health_tracker,
                                       const struct dgraft_core_status *core)
{
    if (health_tracker->stop.files_lost) {
        return STOP_FILES_LOST;
    }
    if (health_tracker->base->health.halted) {
        return STOP_WHILE_STOPPED;
    }
    if (core->poisoned) {
        return STOP_CONTRADICTION;
    }
    return dgraft_storage_ran_full(health_tracker->log->storage) ? STOP_DISK_FULL : STOP_FAILURE;
}

static bool restart_helps(enum stop_cause cause, enum dgraft_status code)
{
    if (code == DGRAFT_STATUS_TOO_NEW || code == DGRAFT_STATUS_FULL) {
        return false; /* the same program would meet the same data, or the same disk */
    }
    return cause == STOP_WHILE_STOPPED || cause == STOP_FAILURE;
}

static void log_stop(struct base *base, const struct dgraft_why *why, enum trouble trouble)
{
    const bool has_remedy = why->remedy != NULL;
    dgraft_base_log(base, DGRAFT_LOG_ERROR, "this node halts, and acknowledges nothing more: %s%s%s%s", why->text,
                    has_remedy ? "" : "; ", has_remedy ? "" : dgraft_remedy_for(trouble, CLUSTER_UNKNOWN),
                    trouble == TROUBLE_DISK_FULL ? "; it then resumes by itself" : "");
}

/* Returns whether the node took part until now. */
static bool stop_taking_part(struct health_tracker *health_tracker, const struct dgraft_why *why)
{
    struct base *base = health_tracker->base;
    const bool took_part = !base->health.halted;
    struct dgraft_core_status core;

    dgraft_core_status(base->core, &core);
    const enum stop_cause cause = find_stop_cause(health_tracker, &core);
    if (took_part) {
        health_tracker->stop.halted_at_ns = base->now_ns;
    }

    dgraft_health_stop(base);
    health_tracker->stop.why = *why;
    health_tracker->stop.restart_helps = restart_helps(cause, why->code);
    if (cause == STOP_DISK_FULL) {
        health_tracker->stop.resume_at_ns = base->now_ns + DRIVER_RESUME_NS;
        log_stop(base, why, TROUBLE_DISK_FULL);
    } else {
        health_tracker->stop.resume_at_ns = 0;
        log_stop(base, why, core.poisoned ? TROUBLE_OTHER_DATA : TROUBLE_WRITE_FAILED);
    }
    return took_part;
}

bool dgraft_health_tracker_lose_files(struct health_tracker *health_tracker, const struct dgraft_why *why)
{
    struct dgraft_why lost;
    if (health_tracker->stop.files_lost) {
        return false;
    }

    /* Any other remedy would end this process. */
    const size_t cause_bytes = why->remedy != NULL ? why->cause_bytes : strlen(why->text);
    (void)dgraft_why_set(&lost, why->code, "%.*s", (int)dgraft_min(cause_bytes, CAUSE_BYTES_MAX), why->text);
    const bool is_on_disk = dgraft_applier_rebuilds(health_tracker->applier) &&
                            dgraft_machine_starts_quickly(&health_tracker->base->options.machine);
    dgraft_why_remedy(&lost, "; ", is_on_disk ? dgraft_words()->keep_stored : dgraft_words_last_copy());
    dgraft_why_place(&lost, why->path, why->offset, why->index);
    health_tracker->stop.files_lost = true;
    return stop_taking_part(health_tracker, &lost);
}

bool dgraft_health_tracker_halt(struct health_tracker *health_tracker, const struct dgraft_why *why)
{
    if (why->code == DGRAFT_STATUS_NOT_FOUND) {
        return dgraft_health_tracker_lose_files(health_tracker, why);
    }
    const bool stopped_for_good = health_tracker->base->health.halted && health_tracker->stop.resume_at_ns == 0;
    return !stopped_for_good && stop_taking_part(health_tracker, why);
}

bool dgraft_health_tracker_may_resume(struct health_tracker *health_tracker)
{
    if (health_tracker->stop.resume_at_ns == 0 || health_tracker->base->now_ns < health_tracker->stop.resume_at_ns ||
        health_tracker->base->closing) {
        return false;
    }
    health_tracker->stop.resume_at_ns = health_tracker->base->now_ns + DRIVER_RESUME_NS;
    return dgraft_storage_room_again(health_tracker->log->storage);
}

void dgraft_health_tracker_note_restart(struct health_tracker *health_tracker)
{
    if (!health_tracker->base->health.halted) {
        health_tracker->stop.resume_at_ns = 0;
    }
}

/* Success is a warning, too: a log that has only warnings and errors would otherwise end with the fault. */
bool dgraft_health_tracker_end_resume(struct health_tracker *health_tracker, enum dgraft_status status,
                                      const struct dgraft_why *why)
{
    if (status == DGRAFT_OK) {
        health_tracker->stop.came_back++;
        dgraft_base_log(health_tracker->base, DGRAFT_LOG_WARNING, "%s: this node has resumed",
                        health_tracker->stop.why.code == DGRAFT_STATUS_FULL
                            ? "the disk has space again"
                            : "memory and file descriptors are available again");
        return true;
    }
    if (health_tracker->stop.files_lost || !dgraft_storage_ran_full(health_tracker->log->storage)) {
        return false;
    }

    health_tracker->stop.why = *why;
    return true;
}

const char *dgraft_health_tracker_check(const struct health_tracker *health_tracker)
{
    const bool waits = health_tracker->stop.resume_at_ns != 0;
    return !waits || health_tracker->base->health.halted ? NULL : "only a node that has stopped waits to resume";
}
