/* Opens a node's directory for node.c: decides which damage a start may repair, reads the identity and the members, and
 * marks the directory as this program's. */
#include "node/directory/marker_files.h"
#include "node/directory/moved_members.h"
#include "node/directory/only_voter.h"
#include "node/directory/quick_start.h"
#include "node/state/machine_stream.h"
#include "node_parts.h"
#include "storage/room/segment_growth.h"
#include "wire/advice/words.h"
#include "wire/posix/plural.h"

#include <stdio.h>

/* Logs what was repaired when the directory was opened, except damage, which the driver reports. */
static void log_repairs(const struct dgraft_node_options *options, const struct dgraft_found *found)
{
    char text[512];
    if (options->sink.log == NULL) {
        return;
    }
    if (found->save_lost && !found->forgot) {
        (void)snprintf(
            text, sizeof text,
            "%.200s/state had lost the newest save of term and vote; the log gave the term back, and this node "
            "does not vote in term %llu; look after this disk",
            options->directory, (unsigned long long)found->term);
        options->sink.log(options->sink.context, DGRAFT_LOG_WARNING, text);
    }
    if (found->torn_bytes > 0) {
        (void)snprintf(text, sizeof text, "%.200s: cut %llu byte%s of a write that never finished", options->directory,
                       (unsigned long long)found->torn_bytes, plural_s(found->torn_bytes));
        options->sink.log(options->sink.context, DGRAFT_LOG_INFO, text);
    }
}

/* Only a program on replica.h has an extension. One with a state on a disk needs whole segments as its reserve. */
static enum segment_sizing sizing_for(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL && machine->apply_durably == NULL ? SEGMENTS_GROWING : SEGMENTS_FIXED;
}

/* Opens the directory. If the node's promises were lost, it continues with a new disk id. If this is the only voter, no
 * other node knows what is missing: then the directory is refused, and nothing is changed. */
static enum dgraft_status open_directory(const struct node_system *system, const struct dgraft_node_options *options,
                                         struct dgraft_storage **storage, struct dgraft_why *why)
{
    struct dgraft_storage_options defaults = dgraft_node_storage_options(system, options);
    struct dgraft_why unread = {.text = ""};
    const enum segment_sizing sizing = sizing_for(&options->machine);
    enum start_repair repair;

    defaults.complete = true;
    *storage = dgraft_quick_start(dgraft_node_fs(options), options->directory, defaults, &options->machine);
    if (*storage != NULL) {
        return DGRAFT_OK;
    }

    enum dgraft_status status =
        dgraft_storage_open_sized(dgraft_node_fs(options), options->directory, &defaults, sizing, storage, why);
    if (status != DGRAFT_STATUS_DAMAGED) {
        return status;
    }

    const enum dgraft_status known =
        dgraft_directory_may_repair(dgraft_node_fs(options), options->directory, &repair, &unread);
    if (known != DGRAFT_OK) { /* the next start may find out */
        *why = unread;
        return known;
    }

    defaults.complete = false;
    if (repair == START_REPAIRS_ENTRIES) {
        status =
            dgraft_storage_open_sized(dgraft_node_fs(options), options->directory, &defaults, sizing, storage, why);
        if (status != DGRAFT_STATUS_DAMAGED) {
            return status;
        }
    }
    if (repair != START_REPAIRS_ALL) {
        dgraft_why_remedy(
            why, "; nothing was changed. This node is the only voter, so no other node has what is missing. ",
            dgraft_sentence("Keep the directory, and make a new one from a backup or from what is left: %s",
                            dgraft_words()->rescue));
        return status;
    }

    /* Without random numbers there is no new disk id, and such a directory is refused. */
    (void)system->draw(system->context, &defaults.successor);
    return dgraft_storage_open_sized(dgraft_node_fs(options), options->directory, &defaults, sizing, storage, why);
}

enum dgraft_status dgraft_node_load_directory(const struct node_system *system,
                                              const struct dgraft_node_options *options,
                                              struct dgraft_identity *identity, struct dgraft_members *members,
                                              struct dgraft_storage **opened, struct dgraft_why *why)
{
    struct dgraft_storage *storage = NULL;
    struct dgraft_found found;
    bool moved;
    enum dgraft_status status =
        dgraft_program_admit(dgraft_node_fs(options), options->directory, options->program, why);
    if (status == DGRAFT_OK) {
        status = open_directory(system, options, &storage, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_storage_found(storage, &found);
    log_repairs(options, &found);
    *identity = found.identity;
    dgraft_index index = 0;
    status = dgraft_newest_members(storage, members, &index, why);
    if (status == DGRAFT_OK) {
        status = dgraft_moved_members(dgraft_node_fs(options), options->directory, index, members, &moved, why);
    }
    if (status != DGRAFT_OK) {
        dgraft_storage_abandon(storage);
        storage = NULL;
    }

    *opened = storage;
    return status;
}

void dgraft_node_claim_directory(const struct dgraft_node_options *options, struct dgraft_driver *driver)
{
    struct dgraft_why why;
    const bool named = options->program != NULL && options->program[0] != '\0';
    if ((named || dgraft_driver_found_new(driver)) &&
        dgraft_program_claim(dgraft_node_fs(options), options->directory, options->program, &why) != DGRAFT_OK) {
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "the directory is not marked as this program's: %s", why.text);
    }
}
