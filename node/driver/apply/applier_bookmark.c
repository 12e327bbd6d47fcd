/* Handles state machines that are durable by themselves: how far they have applied the log, and whether that fits the
 * log.
 *
 * Such a machine stores a bookmark in the transaction of each batch, and has its state back after a start. The node's
 * own part of the state, the sessions and members, must still come from its snapshot and the log. So a start begins
 * after the snapshot as usual, but does not hand over commands up to the bookmark again:
 *
 *     snapshot          bookmark              last
 *        |--- skipped ------|--- handed over ---|
 *
 * A machine may be behind the snapshot, because it lost its newest transactions or is an older copy. It then takes the
 * snapshot's state. Until the node has reached the bookmark, no snapshot is made, because the machine's state belongs
 * to a later entry than the sessions. */
#include "applier.h"
#include "node/directory/only_voter.h"
#include "wire/advice/words.h"
#include "wire/posix/min_max.h"

#include <stdio.h>

/* A power failure can bring back a state that was replaced. So the bookmarks of the new state carry a *stamp* in place
 * of the disk id, up to the highest index that the old one can have (marker_files.h). A stamp is the disk id with other
 * bits from this one up; the 40 below still identify the disk. Version 0.4.0 could also flip the highest. */
#define STAMP_SHIFT 40u

bool dgraft_applier_has_applied(const struct applier *applier, dgraft_index index)
{
    return index <= applier->bookmark.position.index;
}

bool dgraft_applier_machine_ahead(const struct applier *applier)
{
    return applier->bookmark.position.index > applier->applied;
}

/* A state on disk may be newer than its bookmark, by up to all that the log held at the start. An entry of a
 * later term shows that the rest of that log was never committed. */
bool dgraft_applier_may_be_ahead(const struct applier *applier)
{
    return dgraft_applier_machine_ahead(applier) ||
           (applier->applied < applier->may_have_applied.index &&
            dgraft_log_term_at(applier->log, applier->applied) <= applier->may_have_applied.term);
}

/* Returns whether the batch that ends at `position` begins at `index` or before. The parts of a batch share its stamp.
 * A batch of commands begins after `applied`; an empty one, as for a snapshot, has only its position. */
static bool begins_by(const struct applier *applier, struct dgraft_position position, dgraft_index index)
{
    return position.index <= index || applier->applied < index;
}

struct dgraft_bookmark dgraft_applier_bookmark_at(const struct applier *applier, struct dgraft_position position,
                                                  uint64_t log_time_ns)
{
    const struct rebuilt_state *rebuilt = &applier->stored.rebuilt;
    return (struct dgraft_bookmark){.cluster = applier->base->identity.cluster,
                                    .store = begins_by(applier, position, rebuilt->invalid_through) ? rebuilt->stamp
                                                                                                    : applier->disk_id,
                                    .position = position,
                                    .log_time_ns = log_time_ns};
}

/* The state is there even if the disk is too full for its bookmark. The next one counts then. */
void dgraft_applier_give_bookmark(struct applier *applier, struct dgraft_position position, uint64_t log_time_ns)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    const struct dgraft_bookmark bookmark = dgraft_applier_bookmark_at(applier, position, log_time_ns);
    if (machine->apply_durably == NULL) {
        return; /* the state is only in memory */
    }

    /* The empty batch stores only the bookmark. A report that it failed is taken, so that no later batch gets it. */
    machine->apply_durably(machine->context, NULL, 0, &bookmark);
    if (machine->extension != NULL && machine->extension->rolled_back != NULL) {
        (void)machine->extension->rolled_back(machine->context, &(struct dgraft_bookmark){.cluster = 0}, NULL);
    }
    applier->bookmark = bookmark;
    applier->stored.handed_to = dgraft_max(position.index, applier->stored.handed_to);
}

/* The state is lost at a start, so its bookmark means nothing. It may have had any up to `last`, the end of the log, so
 * the new stamp must reach that far. */
void dgraft_applier_invalidate_bookmark(struct applier *applier, dgraft_index last)
{
    applier->bookmark = (struct dgraft_bookmark){.cluster = 0};
    applier->checkpoints.comparison.kept_through = 0;
    applier->stored.handed_to = dgraft_max(last, applier->stored.handed_to);
    dgraft_applier_stamp_state(applier);
}

void dgraft_applier_defer_empty_marker(struct applier *applier)
{
    applier->stored.owes_empty_marker = true;
}

/* The next stamp must also cover the bookmarks of the states that were replaced before this start. */
void dgraft_applier_recall_rebuilt(struct applier *applier, struct rebuilt_state rebuilt)
{
    applier->stored.rebuilt = rebuilt;
    applier->stored.handed_to = dgraft_max(rebuilt.invalid_through, applier->stored.handed_to);
}

/* Draws a new stamp. The seed differs with each start, and the drawn bits are never 0, which would give the disk id. */
void dgraft_applier_stamp_state(struct applier *applier)
{
    struct apply_stored *stored = &applier->stored;
    const uint64_t drawn = 1 + (applier->base->options.fragment_seed + stored->stamps++) % (UINT64_MAX >> STAMP_SHIFT);
    stored->rebuilt = (struct rebuilt_state){stored->handed_to, applier->disk_id ^ drawn << STAMP_SHIFT};
    stored->unconfirmed = true; /* until the replacement is confirmed, a start would repeat it */
}

void dgraft_applier_confirm_state(struct applier *applier)
{
    applier->stored.unconfirmed = false;
}

static const char *replacement_cause(const struct applier *applier)
{
    if (dgraft_applier_rebuilds(applier)) {
        return "it is lost";
    }
    if (!dgraft_base_is_starting(applier->base)) { /* a leader has sent its snapshot */
        return "the other members no longer have the commands that it lacks";
    }
    if (applier->stored.unconfirmed) {
        return "it was lost or had diverged before this start, or was being replaced";
    }
    return applier->bookmark.position.index == 0 ? "it has no bookmark" : "its bookmark is older";
}

void dgraft_applier_log_replacement(const struct applier *applier, dgraft_index index)
{
    if (applier->base->options.machine.apply_durably == NULL) {
        return; /* a state in memory is replaced at every start, and nothing stored is lost */
    }

    char other[64] = "an empty one";
    if (index != 0) {
        (void)snprintf(other, sizeof other, "the one that was saved at entry %llu", (unsigned long long)index);
    }
    dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "node %u replaces its stored state with %s, because %s",
                    applier->base->identity.node, other, replacement_cause(applier));
}

/* A bookmark says nothing about other entries. At its own, the time tells apart clusters whose terms are equal. */
bool dgraft_applier_bookmark_fits(const struct applier *applier, struct dgraft_position position, uint64_t log_time_ns)
{
    const struct dgraft_bookmark *bookmark = &applier->bookmark;
    return position.index != bookmark->position.index ||
           (position.term == bookmark->position.term && log_time_ns == bookmark->log_time_ns);
}

enum dgraft_status dgraft_applier_bookmark_differs(const struct applier *applier, struct dgraft_why *why)
{
    const struct dgraft_position position = applier->bookmark.position;
    (void)dgraft_why_set(
        why, DGRAFT_STATUS_FOREIGN,
        "the state machine's data ends with entry %llu of term %llu, and the log in %.200s has another entry there",
        (unsigned long long)position.index, (unsigned long long)position.term, applier->base->options.directory);
    dgraft_why_remedy(
        why, ": ",
        "start with the data that belongs to this directory; or move the data away, and the node builds its own");
    return DGRAFT_STATUS_FOREIGN;
}

/* Compares the bookmark with the entry in the log. */
static enum dgraft_status compare(struct applier *applier, dgraft_index index, struct dgraft_why *why)
{
    struct dgraft_record record;
    const enum dgraft_status status = dgraft_log_read_header(applier->log, index, &record, why);
    if (status != DGRAFT_OK) { /* a damaged entry is compared after its repair, when it is applied */
        return status == DGRAFT_STATUS_DAMAGED ? DGRAFT_OK : status;
    }
    const struct dgraft_position position = {index, record.entry.term};
    return dgraft_applier_bookmark_fits(applier, position, record.log_time_ns)
               ? DGRAFT_OK
               : dgraft_applier_bookmark_differs(applier, why);
}

/* The log ends before the data: never build on both. Without other voters, nobody else has what the data holds. */
static enum dgraft_status refuse_short_log(const struct applier *applier, const struct dgraft_found *found,
                                           struct dgraft_why *why)
{
    const char *directory = applier->base->options.directory;
    struct dgraft_why unread;
    enum start_repair repair;
    const enum dgraft_status status =
        dgraft_directory_may_repair(applier->base->options.fs, directory, &repair, &unread);

    (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                         "the state machine's data holds all up to entry %llu, and the log in %.140s ends with %llu: "
                         "the directory is new or an older copy, or has lost its end",
                         (unsigned long long)applier->bookmark.position.index, directory,
                         (unsigned long long)found->last.index);

    /* If the directory cannot tell whether there are other voters, the cautious advice applies. */
    const bool may_be_only_voter = status != DGRAFT_OK || repair != START_REPAIRS_ALL;
    dgraft_why_remedy(
        why, ". ",
        may_be_only_voter
            ? dgraft_sentence(
                  "No other node has this data, so keep it: put back the directory that belongs to it, or %s",
                  dgraft_words()->restore_stored)
            : dgraft_sentence("Put back the directory that belongs to the data. If it is lost, move the data aside and "
                              "keep it, and make a new one with %s, which a leader fills",
                              dgraft_words()->replace));
    return DGRAFT_STATUS_FOREIGN;
}

void dgraft_applier_load_identity(struct applier *applier, const struct dgraft_found *found)
{
    applier->disk_id = found->made_store; /* the current id changes when the disk forgets, and bookmarks must not */

    /* Only an earlier process can have applied commands that this one does not know of, and only to a stored state.
     * A machine starts quickly if it has both `apply_durably` and an extension. */
    if (dgraft_base_is_starting(applier->base) && dgraft_machine_starts_quickly(&applier->base->options.machine)) {
        dgraft_index *kept_through = &applier->checkpoints.comparison.kept_through;
        applier->may_have_applied = found->last;
        *kept_through = *kept_through != 0 ? dgraft_max(found->last.index, *kept_through) : 0;
    }
}

enum dgraft_status dgraft_applier_check_bookmark(struct applier *applier, const struct dgraft_found *found,
                                                 struct dgraft_why *why)
{
    const struct dgraft_bookmark *bookmark = &applier->bookmark;
    const dgraft_index index = bookmark->position.index;
    const char *directory = applier->base->options.directory;
    if (!dgraft_applier_machine_ahead(applier)) {
        return DGRAFT_OK; /* no command will be skipped on the bookmark's word */
    }
    if (bookmark->cluster != found->identity.cluster) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_FOREIGN,
            "the state machine's data belongs to cluster %016llx, and %.200s to cluster %016llx: "
            "start with the data that belongs to this directory, or without data if the directory is new",
            (unsigned long long)bookmark->cluster, directory, (unsigned long long)found->identity.cluster);
    }
    if (index > found->last.index) {
        return refuse_short_log(applier, found, why);
    }
    if (index > found->compacted.index) {
        return compare(applier, index, why);
    }

    /* The bookmark must fit the snapshot. If the snapshot is newer, it replaces the machine's state, but not that of
     * another cluster. */
    const bool is_of_this_disk = (bookmark->store ^ found->made_store) << (64 - STAMP_SHIFT) == 0;
    if (index == found->snapshot.position.index || is_of_this_disk) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                          "the state machine's data ends with entry %llu and comes from another node's directory "
                          "than %.200s, whose log no longer tells whether the two belong together: move the data "
                          "away, and the node builds its own",
                          (unsigned long long)index, directory);
}
