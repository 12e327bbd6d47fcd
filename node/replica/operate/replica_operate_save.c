/* Takes the operations that save the state to their end (replica_operate.h). */
#include "node/driver/private/driver_backup.h"
#include "replica_operate.h"
#include "wire/posix/min_max.h"

#include <unistd.h>

#define CANNOT_SAVE_TEXT "this member cannot save its state: %.400s"

static void end_unsaved(struct call *call, const struct dgraft_driver *driver)
{
    dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, "the state was not saved, because %s",
                       dgraft_driver_save_lacked_memory(driver)
                           ? "this member is " SAVE_SHORTAGE_TEXT
                           : "`save` or a write to the directory failed: `log` has the cause");
}

/* Returns whether the call has ended. */
static bool step_save(struct call *call, struct dgraft_driver *driver, const struct dgraft_driver_status *status)
{
    struct operation *save = dgraft_calls_operation(call);
    if (save->save_index == 0) {
        const dgraft_index ahead = dgraft_driver_state_index(driver);
        save->save_index = dgraft_max(ahead, status->core.applied);
    }
    if (save->save_index == 0 && dgraft_driver_lacks_initial_snapshot(driver)) {
        save->save_index = 1;
    }
    if (!dgraft_calls_mark_sent(call)) {
        dgraft_calls_release(call, 1);
    } else if (status->core.snapshot.position.index >= save->save_index && !status->files_lost) {
        if (call->replica->program.commit != NULL && dgraft_driver_compacts(driver)) {
            return false; /* if the program ended now, its next starts would read all of the old log */
        }
        dgraft_operate_end(call, DGRAFT_REPLICA_DONE, "%s", "");
    } else if (status->poisoned && !status->waits_for_room) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, CANNOT_SAVE_TEXT, status->poisoned_why.text);
    } else if (status->health == DGRAFT_HEALTH_STATE_LOST || status->health == DGRAFT_HEALTH_NOT_STORED) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, "%s", status->unhealthy_why);
    } else if (dgraft_driver_removal_prevents_save(driver)) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, REMOVAL_PREVENTS_SAVE_TEXT);
    } else if (status->keeps_snapshot) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, KEEPS_SNAPSHOT_TEXT);
    } else if (save->save_requested && status->snapshots.failed > save->saves_failed) {
        end_unsaved(call, driver);
    } else {
        if (!save->save_requested) {
            save->saves_failed = status->snapshots.failed;
            save->save_requested = dgraft_driver_snapshot(driver) == DGRAFT_OK;
        }
        return false;
    }
    return true;
}

static void return_file(struct call *call, int file)
{
    struct operation *backup = dgraft_calls_operation(call);
    backup->file = file;
    backup->end = DGRAFT_REPLICA_DONE;
    if (!dgraft_calls_finish(call, DGRAFT_PROPOSAL_COMMITTED, NULL)) {
        (void)close(file);
    }
}

/* Returns whether the call has ended. */
static bool step_backup(struct call *call, struct dgraft_driver *driver, const struct dgraft_driver_status *status)
{
    struct operation *backup = dgraft_calls_operation(call);
    struct dgraft_why why;
    if (backup->backup_id == 0) {
        backup->backup_id = ++call->replica->operating->backups;
    }

    const uint64_t id = backup->backup_id;
    if (!dgraft_calls_mark_sent(call)) {
        dgraft_driver_backup_end(driver, id);
        dgraft_calls_release(call, 1);
        return true;
    }

    if (status->comparison.disputed_by != 0) {
        dgraft_driver_backup_end(driver, id);
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, "this member makes no backup, because %.440s",
                           status->comparison.why);
        return true;
    }

    enum dgraft_status stage = dgraft_driver_backup_begin(driver, id, BACKUP_FROM_DISK, &why);
    if (stage == DGRAFT_OK) {
        stage = dgraft_driver_backup_read(driver, id, &(struct backup_piece){.size = 0}, &why);
    }
    if (stage == DGRAFT_OK) {
        return_file(call, dgraft_driver_backup_take_file(driver, id));
    }
    if (stage == DGRAFT_OK || stage == DGRAFT_STATUS_BUSY) {
        return stage == DGRAFT_OK;
    }

    dgraft_driver_backup_end(driver, id);
    if (stage == DGRAFT_STATUS_DAMAGED) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE,
                           "this member's state has diverged: make the backup on a healthy member");
    } else if (status->poisoned) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, CANNOT_SAVE_TEXT, status->poisoned_why.text);
    } else if (stage != DGRAFT_STATUS_NOT_LEADER) {
        end_unsaved(call, driver);
    } else {
        return false;
    }
    return true;
}

void dgraft_operate_step_saves(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    struct replica_operating *operating = replica->operating;
    struct dgraft_driver_status status;
    if (operating->saves.first == NULL) {
        return;
    }

    dgraft_driver_status(driver, &status);
    operating->save_at_ns = dgraft_replica_clock_ns(replica) + OPERATE_PAUSE_NS;
    for (struct call *call = dgraft_calls_take_all(&operating->saves), *next; call != NULL; call = next) {
        next = call->next;
        if (!(dgraft_calls_operation(call)->for_backup ? step_backup : step_save)(call, driver, &status)) {
            dgraft_calls_push(&operating->saves, call);
        }
    }
}
