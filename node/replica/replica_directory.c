/* Protects a stored state at a start whose directory is missing or refused. The state may be the only copy of its data. */
#include "marker_files.h"
#include "node_private.h"
#include "only_voter.h"
#include "replica_top.h"

#include <dgraft/restore.h>
#include <remedies.h>
#include <stdio.h>
#include <unistd.h>

/* Of outdated states. A start that keeps failing must not fill the disk with them. */
#define COPIES_MAX 8u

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

static enum dgraft_status save_as_directory(const struct dgraft_state_machine *machine, const char *directory,
                                            const char *members, uint32_t version, struct dgraft_why *why)
{
    const struct dgraft_replica *replica = machine->context;
    const struct dgraft_replica_options *program = &replica->program;
    const struct dgraft_restore what = {.directory = directory,
                                        .cluster = REPLICA_CLUSTER,
                                        .members = members,
                                        .node = replica->id,
                                        .machine = machine,
                                        .version = version};
    const enum dgraft_status status = dgraft_restore(&what, why);
    return status == DGRAFT_OK ? dgraft_program_claim(dgraft_fs_posix(), directory, program->program, why) : status;
}

/* Makes the state the first snapshot, with the log after it, so that every later member gets its data. The bookmark
 * spares the state from being loaded again. A state that is known to have data is saved in the program's version, because
 * an older one may have no place for some of it. Returns as dgraft_restore. */
static enum dgraft_status found_with_state(struct dgraft_replica *replica, struct dgraft_state_machine *machine,
                                           struct dgraft_why *why)
{
    const struct dgraft_replica_options *program = &replica->program;
    struct dgraft_inspect_summary made;
    enum dgraft_status status = save_as_directory(machine, program->directory,
                                                  program->members != NULL ? program->members : "1=" REPLICA_NOWHERE,
                                                  program->is_empty != NULL ? program->version : 0, why);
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

/* Finds a name without a whole copy, whose last file is `state`. Two states can have the same bookmark, so an earlier
 * copy does not count for this one. */
static bool find_name_for_copy(const char *directory, char path[PATH_MAX])
{
    for (unsigned number = 1; number <= COPIES_MAX; number++) {
        (void)snprintf(path, PATH_MAX, "%s/outdated-%u/" DGRAFT_STATE_FILE, directory, number);
        if (access(path, F_OK) != 0) {
            (void)snprintf(path, PATH_MAX, "%s/outdated-%u", directory, number);
            return true;
        }
    }
    return false;
}

bool dgraft_replica_is_alone(const struct dgraft_state_machine *machine)
{
    const struct dgraft_replica *replica = machine->context;
    struct dgraft_members members = {.count = 0};
    struct dgraft_why unread;
    (void)!dgraft_stored_members(dgraft_fs_posix(), replica->program.directory, &members, &unread);
    return members.count != 0 ? members.count == 1 : replica->list->count <= 1;
}

/* Returns whether a state may be replaced although its copy has failed. If a loss was reported, and `save` has failed, then
 * this state is the lost one. Without a bookmark and `is_empty`, it is most likely empty. */
static bool needs_no_copy(struct dgraft_replica *replica, const struct dgraft_state_machine *machine,
                          const struct loss_marks *marks, enum dgraft_status failure)
{
    uint64_t progress;
    const bool is_unreadable =
        !machine->extension->puts_off(replica, &progress) && failure == DGRAFT_STATUS_UNSUPPORTED;
    return atomic_exchange(&replica->lost, false) || (marks->lost && is_unreadable) ||
           (machine->bookmark.position.index == 0 && replica->program.is_empty == NULL);
}

enum dgraft_status dgraft_replica_copy_outdated(const struct dgraft_state_machine *machine,
                                                const struct loss_marks *marks, struct dgraft_why *why)
{
    struct dgraft_replica *replica = machine->context;
    struct dgraft_why cause = {.text = "there are too many earlier copies, `outdated-*`: move them away"};
    char path[PATH_MAX];
    char alone[sizeof "4294967295=" REPLICA_NOWHERE];
    (void)snprintf(alone, sizeof alone, "%u=" REPLICA_NOWHERE, replica->id);
    if (!find_name_for_copy(replica->program.directory, path) ||
        save_as_directory(machine, path, alone, replica->program.version, &cause) != DGRAFT_OK) {
        if (needs_no_copy(replica, machine, marks, cause.code)) {
            dgraft_replica_log(replica, "the state is lost or has no bookmark, and is replaced without a copy: %.250s",
                               cause.text);
            return DGRAFT_OK;
        }
        return dgraft_why_set(
            why, DGRAFT_STATUS_FOREIGN,
            "the state is outdated, and may hold data that the log and the snapshot lack, but it cannot "
            "be copied (%.200s). Move it away, and start with an empty state",
            cause.text);
    }
    dgraft_replica_log(replica,
                       "the state is outdated, and may hold data that the log and the snapshot lack, so %.250s has a "
                       "copy, without later commands. Restore from it if you miss data; otherwise delete it",
                       path);
    return DGRAFT_OK;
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
