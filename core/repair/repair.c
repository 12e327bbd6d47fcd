/* Repairs the log of a node with damaged entries. The node knows the last position that it acknowledged, so it can vote
 * as usual: it votes for no candidate that lacks what it acknowledged. It never campaigns, because it could not lead,
 * and it acknowledges and applies nothing after its first damaged entry.
 *
 * It requests the damaged entries from one peer after the other, leader or not: a node that holds the last of them, or
 * the entry after it (the anchor), holds the same entries before it (Log Matching [§3.5]). They replace the damaged
 * ones (MEND), and when no damage is left the storage is opened again (REOPEN).
 *
 * Entries are not discarded just because no peer has them: they may have been acknowledged, and be on a disk that is
 * absent now. Only entries that a leader's log contradicts are truncated, in one write with the leader's entries that
 * replace them. These are fetched like others, but from the leader, up to the one that contradicts:
 *   1. 1, 2 and 3 hold entry 5 of term 1; it is committed. It gets damaged on 1 and on 2.
 *   2. If 1 simply truncated its log to 4, it could vote for 4, whose log ends there; 2 as well.
 *   3. 4 leads and writes another entry 5: a committed one is lost.
 *
 * Why nothing after the damage is acknowledged:
 *   1. Node 1 has lost entries 5 and 6, and holds 7. Leader 2 asks whether it does.
 *   2. If 1 acknowledged 7, a leader that counts it for 5 to 7 would commit them on one disk.
 *
 * Why all contradicted entries are replaced in one write:
 *   1. Node 1 holds entries 5 to 7 of term 2. 5 and 6 are committed, and damaged here. The leader of term 4 has the
 *      same 5 and 6, and another 7.
 *   2. If 1 truncated its log to 4 when it sees that 7, and then appended 5 and 6 as they arrive, a crash in between
 *      would leave it at 4. It could vote for a node that has neither.
 *
 * Why a contradiction counts only in the term of its leader: its entries could otherwise replace entries that a later
 * leader, elected with this node's vote, relies on.
 *
 * Why the storage is opened again before repaired entries are compared with a leader's:
 *   1. Node 1 lacks entries 4 to 6 of term 2, and receives 4. The leader of term 4 has others from 4 on.
 *   2. Its entry 5 contradicts the damage. If 1 accepted its entries from 5 on, it would keep the old 4 before them,
 *      acknowledge it and apply it. The core does not know the term of a repaired entry; the next START reports it. */
#include "../parts.h"

/* The anchor is the intact entry after the damage. If the damage ends the log, it is the last position, which storage
 * records separately. */
static bool anchor_valid(const struct dgraft_damage *damage, struct dgraft_position last)
{
    if (damage->anchor.term == 0) {
        return false;
    }
    if (damage->last == last.index) {
        return dgraft_position_equal(damage->anchor, last);
    }
    return damage->anchor.index == damage->last + 1 && damage->anchor.term <= last.term;
}

/* Returns whether the ranges of damage are in the log, in ascending order, and have their anchors. */
bool dgraft_core_damage_valid(const struct dgraft_event_start *start)
{
    dgraft_index behind = start->compacted.index;
    if (start->damage_count > DGRAFT_DAMAGE_MAX || (start->damage_count > 0 && start->damage == NULL)) {
        return false;
    }

    for (uint32_t i = 0; i < start->damage_count; i++) {
        const struct dgraft_damage *damage = &start->damage[i];
        const bool in_order =
            behind < damage->first && damage->first <= damage->last && damage->last <= start->last.index;
        if (!in_order || !anchor_valid(damage, start->last)) {
            return false;
        }
        behind = damage->last;
    }
    return true;
}

/* Makes the last damaged entry the anchor if its term is known. More nodes may hold it than the entry after it:
 *   1. 1 leads 2 and 3, and 3 is down. Entry 5 is committed. 1 writes entry 6, and the power fails.
 *   2. Entry 5 gets damaged on 1. 2 holds it, but not entry 6.
 *   3. If 1 always asked for a log that holds 6, 2 could not supply 5. No node could lead until 3 returns.
 * That entry may be damaged on the other node as well, so half of the requests still use the entry after it. */
static void anchor_lower(const struct dgraft_core *core, struct dgraft_damage *damage)
{
    const bool one_term = dgraft_core_term_at(core, damage->first - 1) == damage->anchor.term; /* terms never fall */
    const dgraft_term term = one_term ? damage->anchor.term : dgraft_core_term_at(core, damage->last);
    if (term != 0) {
        damage->anchor = (struct dgraft_position){damage->last, term};
    }
}

/* Returns the position after a range of damage; term 0: unknown. */
static struct dgraft_position position_after(const struct dgraft_core *core, const struct dgraft_damage *damage)
{
    return (struct dgraft_position){damage->last + 1, dgraft_core_term_at(core, damage->last + 1)};
}

bool dgraft_core_damage_anchored(const struct dgraft_core *core, const struct dgraft_damage *damage,
                                 struct dgraft_position position)
{
    return dgraft_position_equal(position, damage->anchor) ||
           (position.term != 0 && dgraft_position_equal(position, position_after(core, damage)));
}

void dgraft_core_repair_start(struct dgraft_core *core, const struct dgraft_event_start *start)
{
    core->damage_count = start->damage_count;
    for (uint32_t i = 0; i < start->damage_count; i++) {
        core->damage[i] = (struct dgraft_damage_status){.damage = start->damage[i]};
        anchor_lower(core, &core->damage[i].damage);
    }

    if (core->damage_count > 0) {
        core->repairing = true;
        core->intact = dgraft_core_max(start->damage[0].first - 1, core->applied); /* applied entries are not needed */
        core->durable = dgraft_core_min(core->durable, core->intact);
        core->fetch_at_ns = core->now_ns;
        core->leader_asked_ns = core->now_ns;
    }
}

/* Stops taking part until the storage was opened again. `behind` is the WRITE that must be durable first; 0: the WRITE
 * of this step. */
static void reopen(struct dgraft_core *core, uint64_t behind)
{
    core->repairing = true;
    core->reopen_due = true;
    core->reopen_seq = behind;
    core->damage_count = 0;
    core->fetch_nth = 0;
    core->intact = dgraft_core_min(core->durable, core->last.index);
}

/* DAMAGED: the host has found a damaged entry while running. Only a new START says which entries are affected. */
void dgraft_core_damaged(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->halted || core->reopen_due) {
        return;
    }
    dgraft_core_become_follower(step);
    core->election_deadline_ns = DGRAFT_CORE_NEVER;
    reopen(core, core->write_seq);
}

void dgraft_core_repair_snapshot(struct dgraft_core *core)
{
    reopen(core, core->write_seq);
}

static void refuse_in_repair(struct dgraft_core *core, const struct dgraft_append *append, dgraft_index hint,
                             enum dgraft_refuse_reason reason)
{
    dgraft_term term = dgraft_core_term_at(core, hint);
    if (hint != 0 && (term == 0 || term > append->prev.term)) {
        term = append->prev.term; /* the entry is before the known runs: its term is at most this one */
    }
    core->refuse_due = true;
    core->refusal = (struct dgraft_append_refuse){
        .prev = append->prev.index, .hint = {hint, hint == 0 ? 0 : term}, .round = append->round, .reason = reason};
}

/* Returns the range of damage that contains an index; NULL: none. */
static const struct dgraft_damage *damage_at(const struct dgraft_core *core, dgraft_index index)
{
    for (uint32_t i = 0; i < core->damage_count; i++) {
        if (index >= core->damage[i].damage.first && index <= core->damage[i].damage.last) {
            return &core->damage[i].damage;
        }
    }
    return NULL;
}

/* Returns whether the log of a leader that has this entry differs from this log, here or in a damaged entry. Terms
 * never fall in a log: if an entry at or before the anchor has a later term than the anchor, the leader cannot have the
 * anchor. */
static bool contradicts(const struct dgraft_core *core, const struct dgraft_entry *entry)
{
    const struct dgraft_position leaders = {entry->index, entry->term};
    const struct dgraft_damage *damage = damage_at(core, entry->index);
    if (entry->index <= core->commit || entry->index > core->last.index) {
        return false; /* committed entries are the same in every log, and this log has none after its last */
    }
    if (damage != NULL) {
        return entry->term > damage->anchor.term;
    }
    return dgraft_core_agreement(core, leaders) == AGREEMENT_OTHER;
}

/* Returns the first entry to fetch from the leader, if the logs are known to differ at `parted`: the first damaged one
 * before it, or, if terms before that are forgotten, the first one that is not known to be the same. */
static dgraft_index fetch_from(const struct dgraft_core *core, dgraft_index parted, dgraft_index intact)
{
    const dgraft_index first = dgraft_core_min(parted, intact + 1);
    const dgraft_index unsure = dgraft_core_matched_prefix(core) + 1;
    return unsure < first && dgraft_core_forgotten(core, unsure) ? unsure : first;
}

/* Returns whether an entry was repaired since the start. The core does not learn the terms of those. */
static bool was_repaired(const struct dgraft_core *core, dgraft_index index, dgraft_index intact)
{
    if (index <= core->commit || index > intact) {
        return false; /* its term does not matter, or it is not before the first damage */
    }
    return !dgraft_core_forgotten(core, index) && dgraft_core_term_at(core, index) == 0;
}

/* Checks whether an append shows that the leader's log differs from this one. If so, damaged entries before that point
 * may still equal the leader's, and may have been acknowledged here. All entries up to that point must therefore be
 * replaced in one write. They may not fit into an append, so the node fetches them. */
static void detect_conflict(struct dgraft_core *core, const struct dgraft_append *append, dgraft_index intact)
{
    if (core->repair_writing || core->conflict_term == core->term) {
        return; /* the damage is about to change, or the conflict with this leader is known already */
    }

    /* Fetched entries will follow the intact ones, so those must be in this append, or known to equal the leader's. */
    const bool joins = append->prev.index <= intact || core->verified >= intact || intact <= core->commit;
    if (!joins) {
        return;
    }

    bool terms_known = true;
    for (uint32_t i = 0; i < append->count; i++) {
        const struct dgraft_entry *entry = &append->entries[i];
        if (was_repaired(core, entry->index, intact)) {
            terms_known = false;
        }
        if (!contradicts(core, entry)) {
            continue;
        }
        if (!terms_known) { /* the logs may differ earlier, in repaired entries, whose terms the next START reports */
            reopen(core, core->write_seq);
            return;
        }

        const dgraft_index first = fetch_from(core, entry->index, intact);
        core->conflict =
            (struct dgraft_fetch){.first = first, .last = entry->index, .anchor = {entry->index, entry->term}};
        core->conflict_term = core->term;
        core->fetch_at_ns = core->now_ns;
        return;
    }
}

/* Returns whether the sender was the leader when it sent this reply. A leader's log ends with an entry of its own term,
 * so `here` has that term if the log ends before the anchor:
 *   1. Only 2 holds entries 3 to 5 of term 2; 4 is damaged. It asks 1, which is a candidate in term 3 and whose log
 *      ends at entry 2. 1 replies that its log ends there.
 *   2. 1 is elected, and only then does the reply arrive. 2 would believe that the logs differ at entry 2, which both
 *      hold, and truncate the rest without a replacement. */
static bool was_sent_as_leader(const struct dgraft_core *core, const struct dgraft_fetch_answer *answer)
{
    return answer->here.index == answer->anchor.index || answer->here.term == core->term;
}

/* A leader has all committed entries. If it does not hold the anchor, the anchor is not committed and never will be,
 * because the leader's log only grows, by entries of its own term. Whatever the logs have in common is at or before
 * `here`. */
void dgraft_core_repair_leader_lacks_anchor(struct dgraft_core *core, const struct dgraft_fetch_answer *answer)
{
    if (!was_sent_as_leader(core, answer)) {
        core->ignored++;
        return;
    }

    if (core->repair_writing || core->conflict_term == core->term) {
        return; /* the damage is about to change, or the conflict with this leader is known already */
    }
    if (answer->here.index <= core->commit) {
        return; /* nothing may replace a committed entry, and the leader's log may have grown since */
    }
    if (answer->anchor.term >= core->term) {
        return; /* the anchor is this leader's own entry, so the reply is older than that */
    }

    const dgraft_index intact = core->damage[0].damage.first - 1;
    const dgraft_index first = dgraft_core_min(answer->here.index, intact + 1);
    if (dgraft_core_max(core->verified, core->commit) + 1 < first) {
        /* The leader's appends have not reached this point yet. They will not if the leader is searching for where the
         * logs differ, and gets refusals with a lower index than it asked about. Repaired entries are acknowledged only
         * after the next START. */
        if (core->durable < intact) {
            reopen(core, core->write_seq);
        }
        return;
    }

    core->conflict = (struct dgraft_fetch){.first = first, .last = answer->here.index, .anchor = answer->here};
    core->conflict_term = core->term;
    core->fetch_at_ns = core->now_ns;
}

/* A fetched entry does not say which one is before it. If disks were set back, the leader may differ even in committed
 * entries, and its entries must not be joined to them. This node cannot have acknowledged an entry that contradicts its
 * log, so the leader's appends will come back to the entry before it, and either confirm it or halt this node. For
 * other entries they may never come back, so those cannot wait. */
static bool awaits_confirmation(const struct dgraft_core *core, const struct dgraft_entry *first)
{
    return first->index == core->commit + 1 && core->verified < core->commit && contradicts(core, first);
}

/* Returns whether a message brings the entries that were requested for the conflict. */
static bool answers_conflict(const struct dgraft_core *core, const struct dgraft_message *message)
{
    const struct dgraft_fetch_answer *answer = &message->u.fetch_answer;
    if (core->conflict_term != core->term || message->from != core->leader || message->term != core->term) {
        return false; /* a contradiction counts only in the term of its leader */
    }
    return answer->verdict == DGRAFT_FETCH_HAVE && answer->first == core->conflict.first &&
           dgraft_position_equal(answer->anchor, core->conflict.anchor);
}

/* Returns whether entries could follow `prev` in this term's leader's log: without gaps, and without a falling term. */
static bool continues_log(const struct dgraft_core *core, const struct dgraft_append *append)
{
    dgraft_term term = dgraft_core_max(dgraft_core_term_at(core, append->prev.index), 1);
    for (uint32_t i = 0; i < append->count; i++) {
        const struct dgraft_entry *entry = &append->entries[i];
        if (entry->index != append->prev.index + 1 + i || entry->term < term || entry->term > core->term) {
            return false;
        }
        term = entry->term;
    }
    return true;
}

bool dgraft_core_repair_overwrites(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_fetch_answer *answer = &message->u.fetch_answer;
    const struct dgraft_append append = {
        .prev = {answer->first - 1, 0}, .entries = answer->entries, .count = answer->count};
    if (!answers_conflict(core, message) || !continues_log(core, &append)) {
        return false;
    }
    if (core->repair_writing || core->reopen_due || append.prev.index >= core->last.index) {
        return false; /* the log is changing already, or has nothing left to replace */
    }

    /* The log may be truncated only after the commit index, and only if all replacements are here. Otherwise the
     * committed entries among these repair the damage in place. */
    if (append.prev.index < core->commit || append.prev.index + append.count < core->conflict.last) {
        if (!dgraft_core_repair_committed(step, answer)) {
            return false;
        }
        if (core->repair_writing && core->repair_last == core->damage[0].damage.last) {
            reopen(core, 0); /* the next START reports their terms, which show where the logs differ */
        }
        return true;
    }

    if (awaits_confirmation(core, &append.entries[0])) {
        return false;
    }
    if (!dgraft_core_entries_overwrite(step, &append)) {
        /* The previous membership was damaged. If it was repaired since, the next START reports it. */
        const bool repaired_since = core->damage_count > 0 && core->durable < core->damage[0].damage.first - 1;
        if (repaired_since) {
            reopen(core, core->write_seq);
        }
        return repaired_since;
    }

    reopen(core, 0); /* after the WRITE of this step */
    return true;
}

/* Compares an append with the entries before the damage, which is all that this node may acknowledge and commit. It
 * stores nothing, so the leader must send the rest again later. */
static void verify_intact(struct step *step, const struct dgraft_append *append, dgraft_index intact)
{
    struct dgraft_core *core = step->core;
    const dgraft_index prev = append->prev.index;
    const dgraft_index end = prev + append->count;
    const dgraft_index known_same = dgraft_core_min(dgraft_core_max(prev, dgraft_core_min(core->commit, end)), intact);
    bool differs = false;
    const dgraft_index same = dgraft_core_agreed(step, append, known_same, dgraft_core_min(end, intact), &differs);

    core->verified = dgraft_core_max(core->verified, same);
    core->commit = dgraft_core_max(core->commit, dgraft_core_min(append->commit, same));
    core->ack_due = true;
    core->refuse_due = false;
    if (same < end) {
        refuse_in_repair(core, append, prev, DGRAFT_REFUSE_FULL);
    }
}

bool dgraft_core_repair_admits(struct step *step, const struct dgraft_append *append)
{
    struct dgraft_core *core = step->core;
    const dgraft_index prev = append->prev.index;
    const dgraft_index intact =
        core->damage_count > 0 ? core->damage[0].damage.first - 1 : dgraft_core_min(core->intact, core->last.index);
    if (!core->reopen_due && was_repaired(core, prev, intact)) {
        reopen(core, core->write_seq); /* the next START reports its term */
    }

    /* If the damage begins among committed entries, the logs are equal there, and going back would not help. FULL makes
     * the leader wait until they are fetched, or until the storage is open again. */
    const bool follows_committed_damage = prev > intact && intact < core->commit;
    if (core->reopen_due || follows_committed_damage) {
        refuse_in_repair(core, append, dgraft_core_min(intact, prev), DGRAFT_REFUSE_FULL);
        core->ack_due = true;
        return false;
    }

    const bool prev_matches = prev <= core->commit || dgraft_core_agreement(core, append->prev) == AGREEMENT_SAME;
    if (prev <= intact && !prev_matches) {
        return true; /* an ordinary mismatch */
    }

    detect_conflict(core, append, intact);
    if (prev > intact) {
        refuse_in_repair(core, append, intact, DGRAFT_REFUSE_MISMATCH); /* shows whether the logs differ there */
    } else {
        verify_intact(step, append, intact);
    }
    return false;
}

static void remove_damage(struct dgraft_core *core, uint32_t at)
{
    core->damage_count--;
    for (; at < core->damage_count; at++) {
        core->damage[at] = core->damage[at + 1];
    }
}

/* Removes the repaired part from the range of damage at fetch_nth. If a part before it is left, the first repaired
 * entry is its anchor. */
static void shrink_damage(struct dgraft_core *core)
{
    const uint32_t at = core->fetch_nth;
    const struct dgraft_damage whole = core->damage[at].damage;
    DGRAFT_CORE_ASSERT(core->repair_first.index >= whole.first && core->repair_last <= whole.last);
    if (core->repair_first.index > whole.first && core->repair_last < whole.last) { /* two ranges are left */
        DGRAFT_CORE_ASSERT(core->damage_count < DGRAFT_DAMAGE_MAX);
        for (uint32_t i = core->damage_count++; i > at; i--) {
            core->damage[i] = core->damage[i - 1];
        }
        core->damage[at + 1] =
            (struct dgraft_damage_status){.damage = {core->repair_last + 1, whole.last, whole.anchor}};
    }

    struct dgraft_damage *front = &core->damage[at].damage;
    if (core->repair_first.index > whole.first) {
        front->last = core->repair_first.index - 1;
        front->anchor = core->repair_first;
    } else if (core->repair_last < whole.last) {
        front->first = core->repair_last + 1;
    } else {
        remove_damage(core, at);
    }
}

/* Handles a durable MEND: its entries are no longer damaged. */
static void finish_mend(struct dgraft_core *core)
{
    core->repair_writing = false;
    if (core->reopen_due) {
        return; /* the storage is being opened again for another reason, which will report the remaining damage */
    }

    shrink_damage(core);
    if (core->fetch_nth >= core->damage_count) {
        core->fetch_nth = 0;
    }

    /* The peer that has supplied these entries is asked for the next ones at once. */
    core->fetch_at_ns = core->now_ns;
    if (core->fetch_slot > 0) {
        core->fetch_slot--;
    }

    /* The entries that a peer supplied may be among those that the leader's log contradicts. Then the conflict no
     * longer begins at the damage, and only their terms can show where it does. */
    const bool mends_conflict = core->conflict_term == core->term && core->conflict.first == core->repair_first.index;
    if (core->damage_count == 0 || (mends_conflict && core->conflict.first < core->damage[0].damage.first)) {
        reopen(core, core->write_seq);
    }
}

/* Returns a node to ask that is not a member here; 0: none. If the newest MEMBERSHIP entry is damaged, the leader may
 * not be among the known members. If all are damaged, a candidate is a member, too. */
static dgraft_node_id unlisted_supplier(const struct dgraft_core *core)
{
    const dgraft_node_id id = core->leader != 0 ? core->leader : core->candidate;
    return core->slot_of[id] == 0 ? id : 0;
}

/* Returns the node to ask now; 0: none is known. After the last one, the turn passes to the next range of damage. */
static dgraft_node_id next_supplier(struct dgraft_core *core)
{
    const dgraft_node_id last = unlisted_supplier(core);
    if (core->fetch_slot >= core->peer_count + (last != 0 ? 1 : 0)) {
        core->fetch_slot = 0;
        core->fetch_nth = core->fetch_nth + 1 < core->damage_count ? core->fetch_nth + 1 : 0;
    }

    const uint32_t slot = core->fetch_slot++;
    return slot < core->peer_count ? core->peers[slot].id : last;
}

/* Asks the leader for the entries that replace the contradicted ones. */
static void fetch_conflict(struct step *step)
{
    struct dgraft_core *core = step->core;

    /* Entries that were committed meanwhile equal the leader's, and no write may replace them. */
    const dgraft_index settled = dgraft_core_min(core->commit, core->damage[0].damage.first - 1);
    core->conflict.first = dgraft_core_max(core->conflict.first, dgraft_core_min(settled + 1, core->conflict.last));
    dgraft_core_emit_send(step, dgraft_node_set_of(core->leader), DGRAFT_MESSAGE_FETCH)->message.u.fetch =
        core->conflict;
}

/* If the damage has two possible anchors, chance decides between them (anchor_lower). */
static void fetch_damage(struct step *step, dgraft_node_id supplier)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_damage *damage = &core->damage[core->fetch_nth].damage;
    const struct dgraft_position after = position_after(core, damage);
    const bool has_two_anchors = after.term != 0 && !dgraft_position_equal(after, damage->anchor);
    const bool uses_after = has_two_anchors && dgraft_core_random(core) % 2 != 0;

    struct dgraft_action_send *send = dgraft_core_emit_send(step, dgraft_node_set_of(supplier), DGRAFT_MESSAGE_FETCH);
    send->message.u.fetch = (struct dgraft_fetch){
        .first = damage->first, .last = damage->last, .anchor = uses_after ? after : damage->anchor};
}

/* Sends a FETCH to the next peer, and another to a leader whose log contradicts this one. */
static void send_fetches(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->fetch_at_ns = dgraft_core_after(core, dgraft_core_resend_interval(core));
    if (!dgraft_core_state_durable(core)) {
        return; /* nothing may be sent now (rule C4) */
    }

    dgraft_core_donor_watch(core);
    const dgraft_node_id supplier = next_supplier(core);
    const bool has_conflict = core->conflict_term == core->term && core->leader != 0;
    if (has_conflict || supplier == core->leader) {
        core->leader_asked_ns = core->now_ns; /* it needs no reminder */
    }
    if (has_conflict) {
        fetch_conflict(step);
    }
    if (supplier != 0) {
        fetch_damage(step, supplier);
    }
}

static dgraft_time_ns remind_at(const struct dgraft_core *core)
{
    return core->leader == 0 ? DGRAFT_CORE_NEVER : core->leader_asked_ns + core->config.election_timeout_ns;
}

/* Sends a FETCH to a leader that has received none for an election timeout, because another peer supplies the entries,
 * or because they are still being written. Otherwise the leader would take this disk for an older copy (rolled_back.c).
 * It is asked for a single entry, which costs little. */
static void remind_leader(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->now_ns < remind_at(core)) {
        return;
    }
    core->leader_asked_ns = core->now_ns;
    if (!dgraft_core_state_durable(core)) {
        return; /* the leader hears no refusals either */
    }
    const struct dgraft_position anchor = core->damage[core->fetch_nth].damage.anchor;
    dgraft_core_emit_send(step, dgraft_node_set_of(core->leader), DGRAFT_MESSAGE_FETCH)->message.u.fetch =
        (struct dgraft_fetch){.first = anchor.index, .last = anchor.index, .anchor = anchor};
}

void dgraft_core_repair_progress(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->halted) {
        return;
    }
    if (core->repair_writing && core->durable_seq >= core->repair_seq) {
        finish_mend(core);
    }
    if (core->damage_count > 0 && !core->repair_writing && core->now_ns >= core->fetch_at_ns) {
        send_fetches(step);
    }
    if (core->damage_count > 0) {
        remind_leader(step);
    }

    dgraft_core_donor_reply(step);
    if (!core->reopen_due) {
        return;
    }
    if (core->reopen_seq == 0) {
        core->reopen_seq = core->write_seq; /* the WRITE of this step has its number by now */
    }

    /* The next START must find all that was written. */
    const bool is_written = !core->repair_writing && core->durable_seq >= core->reopen_seq;
    if (is_written && !core->reopen_asked) {
        core->reopen_asked = true;
        (void)dgraft_core_emit(step, DGRAFT_ACTION_REOPEN);
    }
}

dgraft_time_ns dgraft_core_repair_wake_at(const struct dgraft_core *core)
{
    if (core->damage_count == 0 || core->halted) {
        return DGRAFT_CORE_NEVER;
    }
    return core->repair_writing ? remind_at(core) : dgraft_core_min(core->fetch_at_ns, remind_at(core));
}
