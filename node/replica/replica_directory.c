/* Protects a stored state at a start whose directory is missing or refused. The state may be the only copy of its data. */
#include "marker_files.h"
#include "node_private.h"
#include "only_voter.h"
#include "replica_top.h"

#include <dgraft/restore.h>
#include <remedies.h>
#include <stdio.h>
#include <unistd.h>

/* `state` is the last file that leaves `partial`. */
bool dgraft_replica_is_unfinished(const struct dgraft_replica *replica)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_RESTORE_FOLDER "/" DGRAFT_STATE_FILE, replica->program.directory);
    const bool was_left = access(path, F_OK) == 0;
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_STATE_FILE, replica->program.directory);
    return was_left && access(path, F_OK) != 0;
}

static bool refuse_bookmark(const struct dgraft_replica *replica, struct dgraft_why *why)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                         "%.200s is missing or empty, and the state has a `bookmark`: correct %s. If it is lost, %s",
                         replica->program.directory, dgraft_words()->directory,
                         replica->list->count > 1
                             ? "move the state aside and keep it, then start with an empty one and `directory_lost`"
                             : "keep the state, and " FROM_STATE_TEXT);
    return false;
}

/* Makes the state the first snapshot, with the log after it, so that every later member gets its data. The bookmark
 * spares the state from being loaded again. A state that is known to have data is saved in the program's version, because
 * an older one may have no place for some of it. Returns as dgraft_restore. */
static enum dgraft_status found_with_state(struct dgraft_replica *replica, struct dgraft_state_machine *machine,
                                           struct dgraft_why *why)
{
    const struct dgraft_replica_options *program = &replica->program;
    struct dgraft_inspect_summary made;
    const struct dgraft_restore what = {.directory = program->directory,
                                        .cluster = REPLICA_CLUSTER,
                                        .members = program->members != NULL ? program->members : "1=" REPLICA_NOWHERE,
                                        .node = replica->id,
                                        .machine = machine,
                                        .version = program->is_empty != NULL ? program->version : 0};
    enum dgraft_status status = dgraft_restore(&what, why);
    if (status == DGRAFT_OK) {
        status = dgraft_program_claim(dgraft_fs_posix(), program->directory, program->program, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_beginning_mark(dgraft_fs_posix(), program->directory, BEGINNING_UNSAVED, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_inspect(dgraft_fs_posix(), program->directory,
                                &(struct dgraft_inspect_visitor){.context = NULL}, &made, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    machine->bookmark = (struct dgraft_bookmark){
        .cluster = made.identity.cluster, .store = made.identity.store, .position = made.snapshot};
    machine->apply_durably(replica, NULL, 0, &machine->bookmark);
    (void)machine->extension->rolled_back(replica, &(struct dgraft_bookmark){.cluster = 0},
                                          why); /* the next one counts */
    return DGRAFT_OK;
}

/* A program without `is_empty` may be one that cannot save before it runs. The driver then saves as soon as it can. */
bool dgraft_replica_make_directory(struct dgraft_replica *replica, struct dgraft_state_machine *machine,
                                   const struct dgraft_key *keys, struct dgraft_why *why)
{
    const struct dgraft_replica_options *program = &replica->program;
    if (machine->bookmark.position.index != 0) {
        return refuse_bookmark(replica, why);
    }
    if (machine->bookmark.position.term == REPLICA_RESTORING_TERM) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             REPLICA_PARTIAL_TEXT ", and remove its bookmark. Then restore again");
        return false;
    }
    if (program->commit == NULL || (program->is_empty != NULL && machine->extension->is_empty(replica))) {
        return dgraft_replica_bootstrap(replica, keys, why);
    }
    if (replica->list->count <= 1 && program->save != NULL) {
        const enum dgraft_status status =
            dgraft_replica_check_start(replica, why) ? found_with_state(replica, machine, why) : DGRAFT_STATUS_CONFIG;
        if (status != DGRAFT_STATUS_UNSUPPORTED || program->is_empty != NULL) {
            if (status == DGRAFT_STATUS_UNSUPPORTED) {
                dgraft_why_remedy(why, "; ",
                                  "its data must be saved at the first start: start again when `save` works");
            }
            return status == DGRAFT_OK;
        }
    } else if (program->is_empty != NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN, NOT_EMPTY_TEXT);
        return false;
    }
    return dgraft_replica_bootstrap(replica, keys, why);
}

/* Commands could make the state fail, or take the room that its snapshot needs. */
void dgraft_replica_await_first_save(struct dgraft_replica *replica)
{
    if (replica->extension.may_predate_log && dgraft_node_lacks_first_save(replica->node)) {
        (void)dgraft_replica_save_own(replica, NULL, 0); /* `log` gets the cause, and the driver tries again */
    }
}

void dgraft_replica_explain_refusal(struct dgraft_replica *replica, const struct dgraft_bookmark *bookmark,
                                    enum dgraft_status status, struct dgraft_why *why)
{
    enum start_repair repair;
    struct dgraft_why unread;
    if (status == DGRAFT_STATUS_DAMAGED && bookmark->position.index != 0 &&
        (replica->list->count <= 1 ||
         (dgraft_directory_may_repair(dgraft_fs_posix(), replica->program.directory, &repair, &unread) == DGRAFT_OK &&
          repair != START_REPAIRS_ALL))) {
        dgraft_why_remedy(why, "; ", KEEP_STATE_TEXT(""));
    }
    dgraft_replica_explain_loss(replica, why);
}
