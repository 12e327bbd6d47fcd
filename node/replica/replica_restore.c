/* Makes a member's directory from a backup or an old directory, with the program's own functions. They are called
 * through a replica that has no node. */
#include "marker_files.h"
#include "replica_save.h"
#include "replica_top.h"
#include "restore_finish.h"

#include <dgraft/restore.h>
#include <remedies.h>
#include <stdio.h>
#include <string.h>

#define COMMIT_EVERY 128u /* entries */

static const char *restore_fault(const struct dgraft_replica_options *options,
                                 const struct dgraft_replica_source *source)
{
    const char *fault = dgraft_replica_options_fault(options);
    if (fault == NULL && options->save == NULL) {
        return "a restored member begins with a saved state, and the program has no `save` and `load`: set both";
    }
    if (fault == NULL && source != NULL && source->from_state) {
        return source->path != NULL || source->state_only
                   ? "`from_state` takes no other field of the source: clear them"
               : options->digest == NULL ? "`from_state` needs `digest`, to compare the members: set it"
                                         : NULL;
    }
    if (fault == NULL && (source == NULL || source->path == NULL || source->path[0] == 0)) {
        return "there is nothing to restore from: set the source's `path` to a backup or a member's directory";
    }
    if (fault == NULL && source->skip != 0 && !source->continue_log) {
        return "`skip` counts from the end of the old log: set `continue_log`, too";
    }
    static const uint8_t none[DGRAFT_REPLICA_BOOKMARK_BYTES];
    if (fault == NULL && options->bookmark != NULL && memcmp(options->bookmark, none, sizeof none) != 0) {
        return "the state has a `bookmark`, and may be the newest copy of the data: move it aside, and restore into an "
               "empty state";
    }
    return fault;
}

/* The state gets no bookmark, because its directory does not exist yet. So the first start loads it again. */
static void commit(struct dgraft_replica *replica)
{
    if (replica->program.commit != NULL) {
        dgraft_calls_apply_durably(replica, NULL, 0, &(struct dgraft_bookmark){.cluster = 0});
    }
}

static void apply_command(void *replica, const struct dgraft_applied *entries, size_t count)
{
    dgraft_calls_apply(replica, entries, count);
    if (entries->position.index % COMMIT_EVERY == 0) {
        commit(replica);
    }
}

static uint64_t compute_digest(void *replica, uint32_t version)
{
    commit(replica);
    return dgraft_replica_call_digest(replica, version);
}

/* Fills the program's state, and the fields of `what` that say where it comes from. */
static bool load_source(struct dgraft_replica *replica, const struct dgraft_replica_source *source,
                        struct dgraft_restore *what, struct dgraft_why *why)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    const struct dgraft_stored_source files = {.path = source->path,
                                               .backup = source->backup,
                                               .last_index = source->last_index,
                                               .last_time_ns = source->last_time_ns,
                                               .accept_suspect = source->accept_suspect};
    struct dgraft_stored_state state;
    if (dgraft_program_admit(fs, source->path, what->program, why) != DGRAFT_OK ||
        dgraft_stored_state_load_to(fs, &files, what->machine, &state, why) != DGRAFT_OK) {
        return false;
    }
    commit(replica);
    if (!dgraft_restore_is_complete_to(fs, &files, &state, why)) {
        if (why->code == DGRAFT_STATUS_UNSUPPORTED) {
            return false;
        }
        if (!source->accept_loss) {
            dgraft_why_remedy(why, "; ", "restore a backup, or set `accept_loss`");
            return false;
        }
    }
    what->origin = dgraft_restore_origin(&state.summary, &state.applied);
    what->version = state.version;
    what->continues = source->continue_log ? state.end : (struct dgraft_log_point){{0, 0}, 0};
    what->skip = source->skip;
    return !atomic_load(&replica->lost);
}

static bool restore_directory(struct dgraft_replica *replica, const struct dgraft_replica_source *source,
                              struct dgraft_why *why)
{
    const struct dgraft_replica_options *options = &replica->program;
    struct dgraft_state_machine machine = dgraft_replica_machine(replica);
    machine.apply = apply_command;
    machine.apply_durably = NULL;
    machine.digest = options->digest != NULL ? compute_digest : NULL;
    struct dgraft_restore what = {.directory = options->directory,
                                  .cluster = REPLICA_CLUSTER,
                                  .members = options->members != NULL ? options->members : "1=" REPLICA_NOWHERE,
                                  .node = replica->id,
                                  .machine = &machine,
                                  .program = options->program};
    if (source->from_state) {
        what.fingerprint = compute_digest(replica, 1);
        what.origin = what.fingerprint << 1 | 1;
        return dgraft_restore(&what, why) == DGRAFT_OK;
    }
    if (!load_source(replica, source, &what, why) || (!source->state_only && dgraft_restore(&what, why) != DGRAFT_OK)) {
        return false;
    }
    if (!source->continue_log && !source->state_only) {
        dgraft_replica_log(replica, RESTORE_RENUMBERS_TEXT "set `continue_log`");
    }
    return true;
}

bool dgraft_replica_restore_own(const struct dgraft_replica_options *options,
                                const struct dgraft_replica_source *source, char *why, size_t why_bytes)
{
    struct dgraft_replica replica = {.program = *options,
                                     .id = options->id != 0 ? options->id : 1,
                                     .batch.is_final = true,
                                     .lock = PTHREAD_MUTEX_INITIALIZER};
    struct dgraft_why cause = {.text = "out of memory"};
    const char *fault = restore_fault(options, source);
    int cancel_state;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    dgraft_remedy_use_replica();
    const bool restored = fault == NULL && dgraft_calls_open(&replica) && restore_directory(&replica, source, &cause);
    dgraft_replica_explain_loss(&replica, &cause);
    dgraft_calls_close(&replica);
    (void)pthread_setcancelstate(cancel_state, NULL);
    if (why != NULL) {
        (void)snprintf(why, why_bytes, "%s", restored ? "" : fault != NULL ? fault : cause.text);
    }
    return restored;
}
