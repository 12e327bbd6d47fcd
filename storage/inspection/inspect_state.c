/* Inspects the slots of `state`, and compares them with the log. */
#include "inspect_pass.h"
#include "storage/recovery/recovery.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>

static void show_slots(struct dgraft_inspect_pass *pass, const char *path,
                       const struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS])
{
    for (uint32_t i = 0; i < DGRAFT_STATE_SLOTS; i++) {
        if (pass->visitor->state_slot != NULL) {
            pass->visitor->state_slot(pass->visitor->context, path, &slots[i]);
        }
        if (slots[i].refusal != DGRAFT_ACCEPT && slots[i].refusal != DGRAFT_REFUSAL_VERSION) {
            dgraft_inspect_tell(pass, path, slots[i].offset, DGRAFT_SEVERITY_NOTE, START_REPAIRS_TEXT,
                                "slot %" PRIu32 ": %s; another slot stands in", i,
                                dgraft_refusal_text(slots[i].refusal));
        }
    }
}

/* Reports that term and vote are lost. For a directory, recovery decides whether the node has forgotten its promises or
 * a start refuses it. */
static void tell_state(struct dgraft_inspect_pass *pass, const char *path, const char *text)
{
    if (pass->single) {
        dgraft_inspect_tell(pass, path, 0, DGRAFT_SEVERITY_DAMAGE, "inspect the directory", "%s", text);
    } else {
        dgraft_inspect_tell_lost(pass, path, text);
    }
}

enum dgraft_status dgraft_inspect_state(struct dgraft_inspect_pass *pass, const char *name,
                                        struct dgraft_state_slot *best)
{
    struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS];
    char path[DGRAFT_DISK_PATH_BYTES];
    uint32_t which;
    bool whole;
    const enum dgraft_status status = dgraft_recover_slots(&pass->disk, name, slots, pass->why);

    best->refusal = DGRAFT_REFUSAL_EMPTY;
    dgraft_disk_path(&pass->disk, name, path);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        tell_state(pass, path, "it is missing: term and vote are lost, or the format never finished");
        return DGRAFT_OK;
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    show_slots(pass, path, slots);
    switch (dgraft_decide_state(slots, &which, &whole)) {
    case DGRAFT_STATE_USE:
        *best = slots[which];
        pass->summary->identity = best->identity;
        pass->summary->has_identity = true;
        pass->summary->term = best->term;
        pass->summary->vote = best->vote;
        pass->required = best->batch;
        pass->summary->successor = best->successor;
        pass->summary->joined = best->joined;
        break;
    case DGRAFT_STATE_LOST:
        tell_state(pass, path, "no slot can be read: term and vote are lost");
        break;
    case DGRAFT_STATE_MIXED:
        tell_state(pass, path, "its slots contradict each other");
        break;
    case DGRAFT_STATE_TOO_NEW:
        dgraft_inspect_tell_newer(pass, path, 0);
        break;
    }
    return DGRAFT_OK;
}

void dgraft_inspect_compare_state(struct dgraft_inspect_pass *pass, struct dgraft_state_slot best)
{
    struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS];
    struct dgraft_state_choice choice;
    char path[DGRAFT_DISK_PATH_BYTES];
    uint32_t which;
    bool whole;
    if (best.refusal != DGRAFT_ACCEPT) {
        return;
    }

    const dgraft_term last_term = dgraft_max(pass->summary->last.term, pass->summary->snapshot.term);
    dgraft_decide_term(&best, pass->saves, pass->saved_term, last_term, &choice);
    if (choice.lost && dgraft_recover_slots(&pass->disk, DGRAFT_STATE_FILE, slots, NULL) == DGRAFT_OK &&
        dgraft_decide_state(slots, &which, &whole) == DGRAFT_STATE_USE) {
        best = slots[which];
        pass->summary->term = best.term;
        pass->summary->vote = best.vote;
        dgraft_decide_term(&best, pass->saves, pass->saved_term, last_term, &choice);
    }
    if (choice.lost) {
        dgraft_disk_path(&pass->disk, DGRAFT_STATE_FILE, path);
        dgraft_inspect_tell(pass, path, best.offset, DGRAFT_SEVERITY_DAMAGE,
                            "look at the disk, which lost a save that was synced; the next start goes on by itself",
                            "the newest save is lost: the log knows of save %" PRIu64 " in term %" PRIu64
                            ", the file of %" PRIu64 " in term %" PRIu64 "; the next start goes on in term %" PRIu64
                            " and votes for nobody in it",
                            pass->saves, pass->saved_term, best.version, best.term, choice.term);
    }
}
