/* Takes the operations that save the state to their end (replica_operate.h). */
#include "replica_operate.h"

/* Returns whether the call has ended. */
static bool step_save(struct call *call, struct dgraft_driver *driver, const struct dgraft_driver_status *status)
{
    struct operation *save = dgraft_calls_operation(call);
    save->save_index = save->save_index != 0 ? save->save_index : status->core.applied;
    if (!dgraft_calls_mark_sent(call)) {
        dgraft_calls_release(call, 1);
    } else if (save->for_backup && status->wrong_from != 0) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE,
                           "this member's state is wrong: make the backup on a healthy member");
    } else if (status->core.snapshot.position.index >= save->save_index && !status->files_lost) {
        if (save->for_backup && dgraft_driver_snapshot_is_interim(driver)) {
            return false;
        }
        dgraft_operate_end(call, DGRAFT_REPLICA_DONE, "%s", "");
    } else if (status->poisoned) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, "this member cannot save its state: %.400s",
                           status->poisoned_why.text);
    } else if (status->keeps_snapshot) {
        dgraft_operate_end(call, DGRAFT_REPLICA_NOT_DONE, KEEPS_SNAPSHOT_TEXT);
    } else if (save->save_requested && status->snapshots.failed > save->saves_failed) {
        dgraft_operate_end(
            call, DGRAFT_REPLICA_NOT_DONE,
            "the state was not saved, because `save` or a write to the directory failed: `log` has the cause");
    } else {
        if (!save->save_requested) {
            save->saves_failed = status->snapshots.failed;
            save->save_requested = dgraft_driver_snapshot(driver) == DGRAFT_OK;
        }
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
        if (!step_save(call, driver, &status)) {
            dgraft_calls_push(&operating->saves, call);
        }
    }
}
