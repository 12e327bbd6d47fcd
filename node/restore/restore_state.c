/* Writes the term and the snapshot that a restored member begins with (restore_state.h). */
#include "restore_state.h"

#include "min_max.h"
#include "segment_size.h"
#include "whole_snapshot.h"

struct dgraft_log_point dgraft_restore_beginning(const struct dgraft_restore *what)
{
    struct dgraft_log_point point = {{1, 1}, 0}; /* the initial membership */
    if (what->continues.position.index != 0) {
        dgraft_log_point_raise(&point, what->continues.position, what->continues.log_time_ns);
        point.position.index += what->skip;
    }
    return point;
}

static struct saved_digest digest_to_save(const struct dgraft_restore *what, dgraft_index index)
{
    const struct dgraft_state_machine *machine = what->machine;
    const uint32_t version = dgraft_max32(what->version, 1);
    const uint64_t own = machine->digest != NULL ? machine->digest(machine->context, version) : DGRAFT_NO_DIGEST;
    return dgraft_saved_digest(index, own == DGRAFT_NO_DIGEST && what->digest != 0 ? what->digest : own);
}

static enum dgraft_status store_write(struct dgraft_storage *storage, const struct dgraft_storage_write *write,
                                      struct dgraft_why *why)
{
    const enum dgraft_status status = dgraft_storage_prepare(storage, write);
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "the log cannot be begun: %s", dgraft_status_text(status));
    }
    dgraft_storage_perform(storage);
    return dgraft_storage_complete(storage, why);
}

/* The log then begins after the snapshot, as if a leader had sent it: no node may receive the earlier entries without
 * the state. */
static enum dgraft_status write_snapshot(struct dgraft_storage *storage, const struct dgraft_members *members,
                                         const struct dgraft_restore *what, const struct dgraft_log_point *at,
                                         struct dgraft_why *why)
{
    struct dgraft_snapshot snapshot = {.position = at->position};
    const struct sessions none = {.upgraded_to = what->version > 1 ? what->version : 0,
                                  .saved = digest_to_save(what, at->position.index),
                                  .log_time_ns = at->log_time_ns};
    enum dgraft_status status = dgraft_whole_snapshot_draft(storage, what->machine, members, &none, &snapshot, why);
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
    if (what->version > 1) {
        (void)dgraft_storage_note_upgrade(storage); /* the directory is not valid before the next write */
    }

    const struct dgraft_storage_write restart = {.log = true,
                                                 .keep = at->position.index,
                                                 .restart = at->position.term,
                                                 .first = at->position.index + 1,
                                                 .last = at->position,
                                                 .commit = at->position.index};
    return store_write(storage, &restart, why);
}

enum dgraft_status dgraft_restore_write_state(const struct node_system *system, const char *directory,
                                              const struct dgraft_members *members, const struct dgraft_restore *what,
                                              const struct dgraft_log_point *at, struct dgraft_why *why)
{
    const uint64_t segment_bytes = dgraft_fitting_segment_bytes(system->fs, directory, what->machine);
    const struct dgraft_storage_options options =
        dgraft_system_storage(system, (struct dgraft_storage_options){.segment_bytes = segment_bytes});
    const struct dgraft_position end = dgraft_restore_beginning(what).position;
    struct dgraft_storage *storage = NULL;
    enum dgraft_status status = dgraft_storage_open(system->fs, directory, &options, &storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (what->continues.position.index != 0) {
        status = store_write(
            storage, &(struct dgraft_storage_write){.state = true, .term = end.term, .inherited = end.index}, why);
    }
    if (status == DGRAFT_OK && dgraft_machine_saves(what->machine)) {
        status = write_snapshot(storage, members, what, at, why);
    }
    if (status != DGRAFT_OK) {
        dgraft_storage_abandon(storage);
        return status;
    }
    return dgraft_storage_close(storage, why);
}
