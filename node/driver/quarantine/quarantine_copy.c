/* Makes a backup of a stored state before a start replaces it, if the state may have data that is in no snapshot and no
 * log. The backup is named by its digest, so repeated starts with one state leave one file. */
#include "only_voter.h"
#include "quarantine.h"
#include "whole_snapshot.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A program that never passes a bookmark would get another copy at each start. */
#define COPIES_MAX 3u

bool dgraft_quarantine_may_have_commands(const struct quarantine *quarantine, const struct dgraft_found *found)
{
    const struct dgraft_position given = quarantine->base->options.machine.bookmark.position;
    return (given.index == 0 && given.term != 0) /* a part of a restore */ || quarantine->applier->stored.unconfirmed ||
           dgraft_log_has_command(quarantine->log, found);
}

static bool is_replaced(const struct quarantine *quarantine, const struct dgraft_found *found)
{
    const dgraft_index bookmark = quarantine->applier->bookmark.position.index; /* 0 if it is void */
    if (found->snapshot.position.index != 0) {
        return bookmark < found->snapshot.position.index;
    }
    return bookmark == 0 && quarantine->base->beginning != BEGINNING_UNSAVED &&
           quarantine->base->options.machine.extension->clear != NULL &&
           dgraft_quarantine_may_have_commands(quarantine, found);
}

/* The members are not loaded yet, so this reads the log. */
static bool has_been_alone(const struct base *base)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members members;
    struct dgraft_why unread;
    dgraft_index index;
    return base->assumed.found_at != 0 ||
           dgraft_directory_members(base->options.fs, base->place, &summary, &members, &index, &unread) != DGRAFT_OK ||
           members.count == 1;
}

/* For a state with a bookmark. A stand-in of version 0.3.0 has no stamp, so the snapshots may come from one, and a reported
 * loss may have been its loss. A state that is newer than `found_at` (snapshotter_first.c) cannot be the one that it stood
 * in for. A restored directory has had all data from its beginning. */
static bool may_be_inherited(const struct quarantine *quarantine)
{
    const struct base *base = quarantine->base;
    const struct dgraft_state_machine *machine = &base->options.machine;
    return machine->extension->may_predate_log && quarantine->peers->admission.origin == 0 &&
           (base->assumed.found_at != 0 ? machine->bookmark.position.index <= base->assumed.found_at
                                        : base->beginning != BEGINNING_EMPTY) &&
           has_been_alone(base);
}

/* For a state without a bookmark. Only an only member may begin with data. Another one needs a copy only if `is_empty`
 * reports data, and no interrupted `load` explains that. */
static bool may_be_foreign(const struct quarantine *quarantine, const struct dgraft_found *found,
                           const struct loss_marks *loss)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    if (quarantine->peers->admission.origin != 0 && found->vote == 0 &&
        found->last.index == found->snapshot.position.index) {
        return false; /* a restore has just left it */
    }
    if (machine->extension->is_empty == NULL) {
        return dgraft_machine_saves(machine) && has_been_alone(quarantine->base);
    }
    return !machine->extension->is_empty(machine->context) && (!loss->lost || has_been_alone(quarantine->base));
}

static int count_copy(void *count, const char *name)
{
    *(unsigned *)count += strncmp(name, DGRAFT_REPLACED_PREFIX, sizeof DGRAFT_REPLACED_PREFIX - 1) == 0;
    return 0;
}

/* Returns as dgraft_whole_snapshot_draft, or BUSY if there are too many copies. */
static enum dgraft_status copy_state(const struct quarantine *quarantine, struct dgraft_why *why)
{
    struct base *base = quarantine->base;
    struct dgraft_storage *storage = quarantine->log->storage;
    const struct dgraft_state_machine *machine = &base->options.machine;
    const struct dgraft_members alone = {
        .count = 1, .items = {{.id = base->identity.node, .roles = DGRAFT_MEMBER_VOTER, .address = "127.0.0.1:1"}}};
    const struct sessions none = {.upgraded_to = machine->version > 1 ? machine->version : 0};
    struct dgraft_snapshot snapshot = {.position = {1, 1}};
    char name[sizeof DGRAFT_REPLACED_PREFIX + 16];
    unsigned copies = 0;
    if (base->options.fs->ops->list(base->options.fs, base->place, count_copy, &copies) == 0 && copies >= COPIES_MAX) {
        return dgraft_why_set(why, DGRAFT_STATUS_BUSY,
                              "there are too many files `" DGRAFT_REPLACED_PREFIX "*` in its directory");
    }
    if (dgraft_whole_snapshot_draft(storage, machine, &alone, &none, &snapshot, why) != DGRAFT_OK) {
        dgraft_backup_file_discard(storage);
        return why->code;
    }
    (void)snprintf(name, sizeof name, DGRAFT_REPLACED_PREFIX "%016" PRIx64, snapshot.digest);
    if (dgraft_backup_file_keep(storage, name, why) != DGRAFT_OK) {
        return why->code;
    }
    dgraft_base_log(
        base, DGRAFT_LOG_WARNING,
        "the state may hold data that the log and the snapshot lack, so %.250s/%s is a backup of it. Restore "
        "from that if you miss data; otherwise delete it",
        base->options.directory, name);
    return DGRAFT_OK;
}

/* Returns whether a start may go on after the copy has failed. A damaged state cannot be saved. A program without
 * `is_empty` has agreed that a state without a bookmark is replaced: it may never pass one, or be unable to save before it
 * runs. */
static bool may_skip_copy(const struct dgraft_state_machine *machine, const struct loss_marks *loss,
                          enum dgraft_status failure)
{
    const bool has_agreed = machine->bookmark.position.index == 0 && machine->extension->is_empty == NULL;
    struct dgraft_why cause;
    uint64_t progress;
    if (failure != DGRAFT_STATUS_UNSUPPORTED) {
        return failure == DGRAFT_STATUS_BUSY && has_agreed;
    }
    return !machine->extension->puts_off(machine->context, &progress) &&
           (has_agreed || loss->lost || machine->extension->is_lost(machine->context, &cause));
}

enum dgraft_status dgraft_quarantine_protect(const struct quarantine *quarantine, const struct dgraft_found *found,
                                             const struct loss_marks *loss, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    struct dgraft_why cause;
    if (!machine->extension->copies_state || !is_replaced(quarantine, found) ||
        !(machine->bookmark.position.index != 0 ? may_be_inherited(quarantine)
                                                : may_be_foreign(quarantine, found, loss)) ||
        copy_state(quarantine, &cause) == DGRAFT_OK) {
        return DGRAFT_OK;
    }
    if (may_skip_copy(machine, loss, cause.code)) {
        dgraft_base_log(quarantine->base, DGRAFT_LOG_WARNING,
                        "the state is lost or has no bookmark, and is replaced without a backup: %s", cause.text);
        return DGRAFT_OK;
    }
    return dgraft_why_set(
        why, cause.code == DGRAFT_STATUS_FULL ? cause.code : DGRAFT_STATUS_FOREIGN,
        "the state may hold data that the log and the snapshot lack, and cannot be copied (%.200s). "
        "Correct that; or move the state away, and start with an empty state%s",
        cause.text,
        machine->extension->is_empty == NULL ? ". A program with `is_empty` needs no copy of an empty one" : "");
}
