/* Determines the identity of a directory, and its term and vote: from the state file's slots, or, if they are lost,
 * from the log. */
#include "recovery_pass.h"

#include "missing_state.h"
#include "storage/storage_why.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum dgraft_status dgraft_recover_slots(struct dgraft_disk *disk, const char *name,
                                        struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS], struct dgraft_why *why)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    if (file < 0) {
        return dgraft_why_errno(why, disk, "open", name, file);
    }

    for (uint32_t i = 0; i < DGRAFT_STATE_SLOTS; i++) {
        const int64_t got = dgraft_disk_read(disk, file, block, sizeof block, (uint64_t)i * sizeof block);
        if (got < 0) {
            dgraft_disk_close(disk, file);
            return dgraft_why_errno(why, disk, "read", name, got);
        }
        dgraft_slot_decode(block, (size_t)got, i, &slots[i]);
    }

    dgraft_disk_close(disk, file);
    return DGRAFT_OK;
}

int dgraft_recover_identity(struct dgraft_disk *disk, struct dgraft_identity *identity)
{
    uint64_t *sequences;
    size_t count;
    int result = dgraft_recover_list(disk, &sequences, &count);

    for (size_t i = count; i-- > 0 && result <= 0;) {
        struct dgraft_segment_header header;
        uint8_t block[DGRAFT_BLOCK_BYTES];
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        dgraft_segment_name(sequences[i], name);
        const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
        const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, block, sizeof block, 0);
        dgraft_disk_close(disk, file);
        dgraft_segment_decode(block, got < 0 ? 0 : (size_t)got, &header);
        if (header.refusal == DGRAFT_ACCEPT) {
            *identity = header.identity;
            result = 1;
        } else if (got < 0 && got != -ENOENT) { /* a running node removes segments */
            result = (int)got;
        }
    }

    free(sequences);
    return result;
}

void dgraft_pass_forget(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    out->forgot = true;
    out->slot.generation++;
    out->slot.successor = dgraft_store_successor(out->identity.store, out->successor);
}

/* Returns the highest version of a save that can be read. */
static uint64_t newest_save(const struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS])
{
    uint64_t version = 0;
    for (uint32_t i = 0; i < DGRAFT_STATE_SLOTS; i++) {
        if (slots[i].refusal == DGRAFT_ACCEPT && slots[i].version > version) {
            version = slots[i].version;
        }
    }
    return version;
}

/* Handles the loss of term and vote, which `why` describes. If the log says which node the directory belongs to, the
 * node continues with a new disk id. Its saves get a higher version than any in `slots`. */
static enum dgraft_status forget_state(struct dgraft_pass *pass,
                                       const struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS],
                                       enum dgraft_status status)
{
    struct dgraft_recovery *out = pass->out;
    struct dgraft_why refusal = {.text = ""};
    if (pass->why != NULL) {
        refusal = *pass->why;
    }
    if (status != DGRAFT_STATUS_DAMAGED || out->successor == 0) {
        return status;
    }

    const int found = dgraft_recover_identity(pass->disk, &out->identity);
    if (found <= 0) {
        return found == 0 ? status : dgraft_why_errno(pass->why, pass->disk, "read", "", found);
    }

    refusal.text[refusal.cause_bytes] = '\0'; /* the remedy applies only if a start is refused */
    refusal.remedy = NULL;
    out->damage = refusal;
    out->slot = (struct dgraft_state_slot){.identity = out->identity, .version = newest_save(slots)};
    out->state_whole = false;
    dgraft_pass_forget(pass);
    return DGRAFT_OK;
}

static enum dgraft_status refuse_state(struct dgraft_pass *pass,
                                       const struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS], const char *path)
{
    dgraft_why_remedy(pass->why, DGRAFT_WHY_UNCHANGED, dgraft_remedy_for_damage());
    dgraft_why_place(pass->why, path, 0, 0);
    return forget_state(pass, slots, DGRAFT_STATUS_DAMAGED);
}

enum dgraft_status dgraft_pass_state(struct dgraft_pass *pass)
{
    struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS] = {{0}};
    char path[DGRAFT_DISK_PATH_BYTES];
    uint32_t best;
    const enum dgraft_status status = dgraft_recover_slots(pass->disk, DGRAFT_STATE_FILE, slots, pass->why);

    dgraft_disk_path(pass->disk, DGRAFT_STATE_FILE, path);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        return forget_state(pass, slots, dgraft_why_missing_state(pass->why, pass->disk));
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    switch (dgraft_decide_state(slots, &best, &pass->out->state_whole)) {
    case DGRAFT_STATE_USE:
        break;
    case DGRAFT_STATE_LOST:
        (void)dgraft_why_set(pass->why, DGRAFT_STATUS_DAMAGED,
                             "%.160s, offset 0: none of the four slots can be read (%s): term and vote are lost", path,
                             dgraft_refusal_text(slots[0].refusal));
        return refuse_state(pass, slots, path);
    case DGRAFT_STATE_MIXED:
        (void)dgraft_why_set(pass->why, DGRAFT_STATUS_DAMAGED,
                             "%.160s: its slots contradict each other: term and vote are lost", path);
        return refuse_state(pass, slots, path);
    case DGRAFT_STATE_TOO_NEW:
        return dgraft_why_newer(pass->why, path, 0);
    }

    pass->out->slot = slots[best];
    pass->out->identity = slots[best].identity;
    pass->required = slots[best].batch;
    return DGRAFT_OK;
}
