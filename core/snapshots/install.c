/* SNAPSHOT_RECEIVED: a leader's snapshot is complete, checked and durable, under its own name, so that a start would
 * find it. Its entries are committed. It must not lower anything that this node knows: term, vote, commit index or
 * applied index.
 *
 * If the log holds the snapshot's last entry, it also holds all entries before it (Log Matching [§3.5]). The snapshot
 * then only shows that they are committed, and they are applied from the log. Otherwise the snapshot replaces the whole
 * log: an entry of another term at that index, or after it, conflicts with a committed one, and entries before it are
 * in the snapshot [§5.1]. If a conflicting entry stayed, every append after it would be refused, and the snapshot would
 * be sent again and again. */
#include "../parts.h"

static bool membership_usable(const struct dgraft_core *core, const struct dgraft_event_snapshot_received *received)
{
    return dgraft_core_membership_valid(core, &received->membership) &&
           received->membership.index <= received->snapshot.position.index;
}

/* Replaces the log by a snapshot, which is durable itself. Writes under way count only up to its last entry. */
static void install(struct step *step, const struct dgraft_event_snapshot_received *received)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_position position = received->snapshot.position;
    dgraft_core_become_follower(step);
    dgraft_core_writes_clip(core, position.index);
    core->runs_head = 0;
    core->runs_count = 0;
    core->asked.index = 0;
    core->last = position;
    core->compacted = position;
    core->snapshot = received->snapshot;
    core->snapshot_ahead = (struct dgraft_snapshot){.size = 0};
    core->durable = position.index;
    core->verified = position.index;
    core->commit = position.index;
    core->apply_sent = position.index;
    core->applied = position.index;

    /* The peers are rebuilt if the membership differs, or if an earlier one is still kept for a truncation. */
    if (core->membership.index != received->membership.index || core->before.voters != 0) {
        core->membership = received->membership; /* the newest membership was in the log, which is gone [§5.1] */
        core->before = (struct dgraft_membership){.index = 0};
        dgraft_core_peers_build(core, 0);
        dgraft_core_election_extend(core); /* the node may be allowed to campaign now, or no longer */
    }

    const uint64_t seq = ++core->write_seq;
    dgraft_core_emit(step, DGRAFT_ACTION_INSTALL)->u.install =
        (struct dgraft_action_install){.seq = seq, .position = position};
    dgraft_core_writes_push(core, seq);
    if (position.term > core->term) {
        dgraft_core_adopt_term(step, position.term); /* a crash lost the term that came with the parts */
    }
}

/* Returns whether only a new START can tell what the snapshot leaves of the log. */
static bool needs_reopen(const struct dgraft_core *core, struct dgraft_position position, enum agreement agreement)
{
    if (agreement == AGREEMENT_UNKNOWN) {
        return true; /* only the storage knows the term of the entry at that index */
    }
    if (!core->repairing) {
        return false;
    }

    /* A snapshot that ends before the damage, in a log that holds it, changes nothing about the repair. */
    const bool ends_before_damage = core->damage_count > 0 && position.index < core->damage[0].damage.first;
    return agreement != AGREEMENT_SAME || !ends_before_damage;
}

/* Keeps the log, from which the snapshot's entries are applied. */
static void adopt_snapshot(struct step *step, const struct dgraft_snapshot *snapshot)
{
    struct dgraft_core *core = step->core;
    core->snapshot_ahead = *snapshot;
    if (core->role != DGRAFT_ROLE_LEADER) { /* a leader commits only by an entry of its own term [§3.6.2] */
        core->commit = dgraft_core_max(core->commit, snapshot->position.index);
    }
    step->consider_compact = true;
}

enum dgraft_status dgraft_core_snapshot_received(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_snapshot_received *received = &step->event->u.snapshot_received;
    const struct dgraft_position position = received->snapshot.position;
    const bool term_possible = position.term != 0 && position.term <= DGRAFT_CORE_TERM_MAX;
    if (position.index == 0 || !term_possible || received->snapshot.size == 0) {
        return DGRAFT_STATUS_MISUSE;
    }

    if (dgraft_snapshot_equal(&received->snapshot, &core->receiving)) { /* its transfer is over, whatever follows */
        core->receiving = (struct dgraft_snapshot){.size = 0};
        core->received = 0;
        core->received_next = 0;
        core->chunk_writes = 0;
    }

    const bool is_newest =
        position.index > core->snapshot.position.index && position.index > core->snapshot_ahead.position.index;
    if (core->halted || !is_newest || !membership_usable(core, received)) {
        core->ignored++;
        return DGRAFT_OK;
    }

    /* A leader's log holds all committed entries, and these never differ between nodes [§3.6.3]. */
    const bool leads = core->role == DGRAFT_ROLE_LEADER;
    enum agreement agreement = dgraft_core_agreement(core, position);
    if (leads && agreement == AGREEMENT_UNKNOWN) {
        agreement = AGREEMENT_SAME;
    }
    const bool holds = agreement == AGREEMENT_SAME;
    if (!holds && (position.index <= core->commit || leads)) {
        dgraft_core_contradicted(step, core->leader, position);
        return DGRAFT_OK;
    }

    if (needs_reopen(core, position, agreement)) {
        dgraft_core_repair_snapshot(core);
        return DGRAFT_OK;
    }
    if (holds) {
        adopt_snapshot(step, &received->snapshot);
    } else {
        install(step, received);
    }

    core->verified = dgraft_core_max(core->verified, position.index);
    core->ack_due = core->role == DGRAFT_ROLE_FOLLOWER;
    return DGRAFT_OK;
}
