/* Handles FETCH_ANSWER, at the node that sent the FETCH. */
#include "../parts.h"

/* Returns whether these entries can come from a log that holds the anchor. */
static bool entries_valid(const struct dgraft_core *core, const struct dgraft_fetch_answer *answer,
                          const struct dgraft_damage *damage)
{
    if (answer->count == 0 || answer->entries == NULL) {
        return false;
    }
    if (answer->count - 1 > damage->last - answer->first) {
        return false; /* they would overwrite intact entries */
    }

    const bool splits = answer->first > damage->first && answer->first + answer->count - 1 < damage->last;
    if (splits && core->damage_count == DGRAFT_DAMAGE_MAX) {
        return false; /* there is no room to note the two ranges that would be left */
    }

    /* Terms never fall, so these lie between those of the entry before the damage and of the anchor. */
    dgraft_term term = dgraft_core_max(dgraft_core_term_at(core, damage->first - 1), 1);
    for (uint32_t i = 0; i < answer->count; i++) {
        const struct dgraft_entry *entry = &answer->entries[i];
        if (entry->index != answer->first + i || entry->term < term || entry->term > damage->anchor.term) {
            return false;
        }
        term = entry->term;
    }
    return answer->first + answer->count - 1 != damage->anchor.index || term == damage->anchor.term;
}

/* Writes the first `count` entries of an answer over the damaged ones. */
static void write_repair(struct step *step, const struct dgraft_fetch_answer *answer, uint32_t count)
{
    struct dgraft_core *core = step->core;
    core->repair_writing = true;
    core->repair_seq = ++core->write_seq;
    core->repair_first = (struct dgraft_position){answer->first, answer->entries[0].term};
    core->repair_last = answer->first + count - 1;
    dgraft_core_emit(step, DGRAFT_ACTION_MEND)->u.mend =
        (struct dgraft_action_mend){.seq = core->repair_seq, .first = answer->first, .count = count};
    dgraft_core_writes_push(core, core->repair_seq);
}

/* Uncommitted entries must replace the contradicted ones in one write (repair.c). Committed ones may come in parts,
 * because no leader will ever have others. */
bool dgraft_core_repair_committed(struct step *step, const struct dgraft_fetch_answer *answer)
{
    struct dgraft_core *core = step->core;
    if (core->damage_count == 0 || answer->first != core->damage[0].damage.first) {
        return false;
    }

    const struct dgraft_damage damage = core->damage[0].damage;
    const dgraft_index committed =
        dgraft_core_max(answer->here.index, core->commit); /* known to the sender or to this node */
    const dgraft_index most =
        dgraft_core_min(damage.last, dgraft_core_min(committed, answer->first + answer->count - 1));
    uint32_t count = 0;
    while (answer->first + count <= most) {
        const struct dgraft_entry *entry = &answer->entries[count];
        const bool ends = entry->index == damage.anchor.index;
        if (entry->term > damage.anchor.term || (ends && entry->term != damage.anchor.term)) {
            core->conflict.last = entry->index; /* this entry already contradicts the log */
            core->conflict.anchor = (struct dgraft_position){entry->index, entry->term};
            core->fetch_at_ns = core->now_ns;
            break;
        }
        count++;
    }

    if (count > 0) {
        core->fetch_nth = 0;
        write_repair(step, answer, count);
        core->conflict.first += count;
    }
    return true;
}

/* Returns whether an answer is about the range of damage that is being fetched, and can be used now. */
static bool answer_is_awaited(const struct dgraft_core *core, const struct dgraft_fetch_answer *answer)
{
    if (core->damage_count == 0 || core->reopen_due) {
        return false; /* no damage is known until the next START */
    }
    if (core->repair_writing) {
        return false; /* the range is about to shrink */
    }

    /* Entries that were chosen for another anchor may come from another history. */
    const struct dgraft_damage *damage = &core->damage[core->fetch_nth].damage;
    const bool begins_within = answer->first >= damage->first && answer->first <= damage->last;
    return begins_within && dgraft_core_damage_anchored(core, damage, answer->anchor);
}

void dgraft_core_recv_fetch_answer(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_fetch_answer *answer = &message->u.fetch_answer;
    const dgraft_node_set from = dgraft_node_set_of(message->from);
    if (core->repairing && dgraft_core_repair_overwrites(step, message)) {
        return;
    }
    if (!answer_is_awaited(core, answer)) {
        core->ignored++;
        return;
    }

    /* The status reports each peer's newest answer, so that an operator learns which disk would help. */
    struct dgraft_damage_status *asked = &core->damage[core->fetch_nth];
    asked->have_not &= ~from;
    asked->damaged &= ~from;
    asked->compacted &= ~from;
    switch (answer->verdict) {
    case DGRAFT_FETCH_HAVE:
        if (entries_valid(core, answer, &asked->damage)) {
            write_repair(step, answer, answer->count);
        } else {
            core->ignored++;
        }
        return;
    case DGRAFT_FETCH_HAVE_NOT:
        asked->have_not |= from;
        if (message->from == core->leader && message->term == core->term) {
            dgraft_core_repair_leader_lacks_anchor(core, answer); /* what a leader lacks is not committed [§3.6.3] */
        }
        return;
    case DGRAFT_FETCH_DAMAGED:
        asked->damaged |= from;
        return;
    case DGRAFT_FETCH_COMPACTED:
        asked->compacted |= from;
        return;
    }
}
