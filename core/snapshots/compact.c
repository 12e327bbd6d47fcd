/* SNAPSHOT: the host has made a snapshot of the applied entries [§5.1]. Compaction follows it, but not at once.
 *
 * Some entries before the snapshot stay in the log. A follower that is only a little behind then needs no snapshot, and
 * one that has just received a snapshot does not need the next one. A leader keeps more for slow followers, up to a
 * limit, but only if they have answered within the last election timeout. The host says which part of the log takes too
 * much space, and may keep all the rest. When the disk is full, no entry before the snapshot is kept. */
#include "../parts.h"

/* Returns whether the host could have made this snapshot: it has bytes, and ends with an applied entry of this log. */
static bool made_valid(const struct dgraft_core *core, const struct dgraft_snapshot *made)
{
    if (made->position.index == 0 || made->position.term == 0 || made->size == 0) {
        return false;
    }

    const dgraft_term known = dgraft_core_term_at(core, made->position.index);
    return made->position.index <= core->applied && (known == 0 || known == made->position.term);
}

/* Returns whether the event changes the snapshot, or what the log keeps before it. */
static bool brings_news(const struct dgraft_core *core, const struct dgraft_event_snapshot *event)
{
    const struct dgraft_snapshot *made = &event->snapshot;
    if (made->position.index != core->snapshot.position.index) {
        return made->position.index > core->snapshot.position.index; /* a received one may have overtaken it */
    }
    if (made->digest != core->snapshot.digest) {
        return true; /* the earlier one was damaged */
    }
    return event->tail_begins > core->tail_begins || event->keeps_long_tail != core->keeps_long_tail;
}

enum dgraft_status dgraft_core_snapshot_made(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_snapshot *event = &step->event->u.snapshot;
    const struct dgraft_snapshot *made = &event->snapshot;
    if (!made_valid(core, made)) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (core->damage_count > 0 && made->position.index >= core->damage[0].damage.first) {
        dgraft_core_repair_snapshot(core); /* the damaged entries were applied before, and are not needed any more */
        return DGRAFT_OK;
    }

    if (brings_news(core, event)) {
        core->snapshot = *made;
        core->tail_begins = event->tail_begins;
        core->keeps_long_tail = event->keeps_long_tail;
        step->consider_compact = true;
        step->consider_sends = true;
    }
    return DGRAFT_OK;
}

static dgraft_index index_minus(dgraft_index index, uint64_t by)
{
    return index > by ? index - by : 0;
}

/* Returns the index up to which no live follower needs the log, within the limit for slow followers. */
static dgraft_index needed_by_no_follower(const struct dgraft_core *core)
{
    const dgraft_index floor = index_minus(core->snapshot.position.index, core->config.compact_slow_max);
    dgraft_index least = core->snapshot.position.index;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        const bool alive = core->now_ns - peer->answered_at_ns < core->config.election_timeout_ns;
        if (alive && !dgraft_core_needs_snapshot(core, peer)) { /* others continue after the snapshot */
            least = dgraft_core_min(least, peer->match);
        }
    }
    return dgraft_core_max(least, floor);
}

/* Returns the index up to which the log is compacted even if a follower still needs it. */
static dgraft_index forced_compaction(const struct dgraft_core *core)
{
    const dgraft_index last = core->snapshot.position.index;
    return core->keeps_no_tail ? last : dgraft_core_min(core->tail_begins, last);
}

void dgraft_core_compact(struct step *step)
{
    struct dgraft_core *core = step->core;

    /* A received snapshot of entries that the log holds waits until they are applied (install.c). */
    const dgraft_index ahead = core->snapshot_ahead.position.index;
    if (ahead != 0 && ahead <= core->applied) {
        if (ahead > core->snapshot.position.index) {
            core->snapshot = core->snapshot_ahead;
        }
        core->snapshot_ahead = (struct dgraft_snapshot){.size = 0};
    }

    const dgraft_index heavy = forced_compaction(core);
    const uint64_t tail = core->keeps_long_tail ? UINT64_MAX : core->config.compact_tail;
    dgraft_index target = dgraft_core_max(index_minus(core->snapshot.position.index, tail), heavy);
    if (target <= core->compacted.index) {
        return;
    }
    if (core->role == DGRAFT_ROLE_LEADER) {
        target = dgraft_core_max(dgraft_core_min(target, needed_by_no_follower(core)), heavy);
    }

    dgraft_term term = dgraft_core_term_at(core, target);
    if (term == 0 && core->runs_count > 0) {
        /* The term at `target` is forgotten: the log then begins with the first entry whose term is known. */
        target = dgraft_core_min(dgraft_core_run(core, 0)->first, core->snapshot.position.index);
        term = dgraft_core_term_at(core, target);
    }
    if (target <= core->compacted.index || term == 0) {
        return;
    }
    if (core->thrift.held != 0) { /* send these entries first; an acknowledgement leads here again */
        dgraft_core_thrift_release(core);
        step->consider_sends = true;
        return;
    }

    core->compacted = (struct dgraft_position){.index = target, .term = term};
    dgraft_core_runs_drop(core, target);
    step->consider_sends = true; /* followers that need a snapshot now should receive it */
    dgraft_core_emit(step, DGRAFT_ACTION_COMPACT)->u.compact =
        (struct dgraft_action_compact){.position = core->compacted};
}
