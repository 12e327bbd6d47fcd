/* PROPOSE: appends as many of the first entries as the limits allow, and refuses the others with the reason. */
#include "../parts.h"

static void refuse_proposals(struct step *step, enum dgraft_outcome why, uint32_t skip, uint32_t count)
{
    dgraft_core_emit(step, DGRAFT_ACTION_OUTCOME)->u.outcome = (struct dgraft_action_outcome){
        .outcome = why,
        .of = DGRAFT_OUTCOME_OF_PROPOSALS,
        .leader = step->core->leader,
        .id = step->event->u.propose.id,
        .skip = skip,
        .count = count,
    };
}

static bool event_valid(const struct dgraft_event_propose *propose)
{
    if (propose->count == 0 || propose->entries == NULL) {
        return false;
    }

    /* Only the core may append a membership, because it has to check it first (change.c). */
    return propose->kind == DGRAFT_ENTRY_COMMAND || propose->kind == DGRAFT_ENTRY_NOOP ||
           propose->kind == DGRAFT_ENTRY_SESSION;
}

static void accept_proposals(struct step *step, uint32_t count, uint64_t bytes)
{
    struct dgraft_core *core = step->core;
    dgraft_core_emit(step, DGRAFT_ACTION_ACCEPTED)->u.accepted = (struct dgraft_action_accepted){
        .id = step->event->u.propose.id,
        .first = {.index = core->last.index + 1, .term = core->term},
        .count = count,
    };

    /* A follower that has forwarded the entries waits for their commit, so it is told of that at once (replicate.c). */
    const dgraft_node_id origin = step->event->u.propose.origin;
    if (dgraft_node_id_valid(origin) && core->slot_of[origin] != 0) {
        core->peers[core->slot_of[origin] - 1u].awaited = core->last.index + count;
        core->forwarded_until_ns = dgraft_core_after(core, core->config.election_timeout_ns);
    }

    dgraft_core_thrift_note_proposal(step, count, bytes);
    dgraft_core_note_command(core);
    step->write_entries = true;
    step->keep = core->last.index;
    step->count = count;
    step->skip = 0;
    step->entry_term = core->term;

    /* Since its NOOP a leader's log ends with its own term, so these entries extend the newest run. */
    DGRAFT_CORE_ASSERT(core->last.term == core->term);
    if (core->runs_count == 0) {
        dgraft_core_runs_append(core, core->last.index + 1, core->term); /* the log is empty: all compacted */
        core->last.index += count - 1;
    } else {
        core->last.index += count;
    }

    dgraft_core_bytes_add(core, core->last.index, bytes);
    step->consider_sends = true;
}

enum dgraft_status dgraft_core_propose(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_propose *propose = &step->event->u.propose;
    if (!event_valid(propose)) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (core->role == DGRAFT_ROLE_LEADER && core->transfer.target != 0) { /* the target must catch up [§3.10] */
        refuse_proposals(step, DGRAFT_OUTCOME_TRANSFERRING, 0, propose->count);
        return DGRAFT_OK;
    }
    if (core->halted || core->role != DGRAFT_ROLE_LEADER) {
        refuse_proposals(step, core->halted ? DGRAFT_OUTCOME_DISK : DGRAFT_OUTCOME_NOT_LEADER, 0, propose->count);
        return DGRAFT_OK;
    }

    const uint64_t used = core->bytes_proposed - core->bytes_committed;
    uint64_t bytes = 0;
    uint32_t count = 0;
    bool too_large = false;
    for (; count < propose->count; count++) {
        const uint64_t payload = propose->entries[count].payload_bytes;
        too_large = payload > core->config.entry_bytes_max;
        const uint64_t total = used + bytes + payload + DGRAFT_CORE_ENTRY_OVERHEAD;
        /* If nothing is uncommitted, one entry may exceed uncommitted_bytes_max. Otherwise it could never be
         * accepted. */
        if (too_large || (total > core->config.uncommitted_bytes_max && used + bytes > 0)) {
            break;
        }
        bytes += payload + DGRAFT_CORE_ENTRY_OVERHEAD;
    }

    if (count > 0) {
        accept_proposals(step, count, bytes);
    }
    if (count < propose->count) {
        /* A WRITE names one contiguous range of the event's entries, so all after the first refused one are refused,
         * too. */
        uint32_t skip = count;
        if (too_large) {
            refuse_proposals(step, DGRAFT_OUTCOME_TOO_LARGE, skip, 1);
            skip++;
        }
        if (skip < propose->count) {
            refuse_proposals(step, DGRAFT_OUTCOME_BUSY, skip, propose->count - skip);
        }
    }
    return DGRAFT_OK;
}
