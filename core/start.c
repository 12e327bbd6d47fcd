/* START: the core begins with the state that storage found. Everything is checked before anything is changed. */
#include "parts.h"

/* Read tokens count up from seed * TOKEN_SPREAD + now_ns, so that no answer to an earlier start matches a new request.
 * The clock alone is not enough, because it may restart with the node. The factor is odd, so different seeds have
 * different products, and large, so even neighbouring seeds have products that are far apart. */
#define TOKEN_SPREAD UINT64_C(0x9e3779b97f4a7c15)

static bool position_valid(struct dgraft_position position)
{
    return (position.index == 0) == (position.term == 0);
}

/* A node that is joining has no members, and no previous membership. */
static bool members_valid(const struct dgraft_core *core, const struct dgraft_event_start *start)
{
    if (start->membership.voters == 0) {
        return dgraft_membership_all(&start->membership) == 0 && start->membership.index == 0 &&
               start->before.voters == 0;
    }
    if (!dgraft_core_membership_valid(core, &start->membership) || start->membership.index > start->last.index) {
        return false;
    }
    return start->before.voters == 0 ||
           (dgraft_core_membership_valid(core, &start->before) && start->before.index < start->membership.index);
}

static bool vote_valid(const struct dgraft_event_start *start)
{
    if (start->vote == 0) {
        return true;
    }
    return dgraft_node_id_valid(start->vote) && start->term != 0; /* term 0 has no election */
}

/* Only applied entries are in a snapshot, and only those in it are compacted. */
static bool indexes_valid(const struct dgraft_event_start *start)
{
    const dgraft_index snapshot = start->snapshot.position.index;
    if (start->compacted.index > snapshot || snapshot > start->applied) {
        return false;
    }
    if (start->floor.index > start->last.index) {
        return false; /* entries that were durable are missing */
    }
    return start->applied <= start->commit && start->commit <= start->last.index;
}

/* Terms never fall in a log, and a node enters a term before it stores an entry of it. */
static bool terms_valid(const struct dgraft_event_start *start)
{
    const dgraft_term snapshot = start->snapshot.position.term;
    const bool ascend = start->compacted.term <= snapshot && snapshot <= start->last.term;
    return ascend && start->last.term <= start->term && start->term <= DGRAFT_CORE_TERM_MAX;
}

static bool positions_valid(const struct dgraft_event_start *start)
{
    const bool has_snapshot = start->snapshot.position.index != 0;
    if (!position_valid(start->snapshot.position) || has_snapshot != (start->snapshot.size != 0)) {
        return false;
    }
    if (!position_valid(start->compacted) || !position_valid(start->last) || !position_valid(start->floor)) {
        return false;
    }
    return indexes_valid(start) && terms_valid(start);
}

/* Checks that runs ascend in index and term, are after the compacted entries, and that the newest one ends the log. The
 * term of damaged entries may be unknown: 0. */
static bool runs_valid(const struct dgraft_event_start *start)
{
    struct dgraft_term_run before = {.first = start->compacted.index, .term = 0};
    dgraft_term least = start->compacted.term;
    if (start->last.index == start->compacted.index) {
        return start->run_count == 0 && start->last.term == start->compacted.term;
    }
    if (start->run_count == 0 || start->runs == NULL) {
        return false;
    }

    for (uint32_t i = 0; i < start->run_count; i++) {
        const struct dgraft_term_run run = start->runs[i];
        const bool repeats_term = i > 0 && run.term == before.term;
        if (run.first <= before.first || repeats_term) {
            return false;
        }

        const bool is_damaged = run.term == 0 && start->damage_count > 0;
        const bool term_ascends = run.term != 0 && run.term >= least;
        if (!is_damaged && !term_ascends) {
            return false;
        }
        least = dgraft_core_max(least, run.term);
        before = run;
    }
    return before.first <= start->last.index && before.term == start->last.term;
}

enum dgraft_status dgraft_core_start(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_start *start = &step->event->u.start;
    if (core->started || !vote_valid(start) || !positions_valid(start)) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (!runs_valid(start) || !members_valid(core, start) || !dgraft_core_damage_valid(start)) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (start->recovering) {
        return DGRAFT_STATUS_UNSUPPORTED;
    }

    /* Only the newest runs are kept (rule C3). Damage in the middle of a run has split it into three. */
    const uint32_t capacity = core->config.runs_max + 2 * start->damage_count;
    const uint32_t kept = start->run_count < capacity ? start->run_count : capacity;
    const struct dgraft_term_run *runs = kept == 0 ? NULL : start->runs + (start->run_count - kept);
    core->started = true;
    core->disk_id = start->store;
    core->generation = start->generation;
    core->joined = start->joined;
    core->term = core->written_term = core->durable_term = start->term;
    core->vote = core->written_vote = core->durable_vote = start->vote;
    core->compacted = start->compacted;
    core->snapshot = start->snapshot;
    core->last = start->last;
    core->durable = start->last.index; /* storage has synced everything that it reports */
    core->commit = start->commit;
    core->applied = start->applied;
    core->apply_sent = start->applied;
    dgraft_core_runs_load(core, runs, kept);
    dgraft_core_repair_start(core, start);
    core->membership = start->membership;
    core->before = start->before;
    dgraft_core_peers_build(core, 0);
    core->started_ns = core->now_ns;
    core->read_token = core->config.seed * TOKEN_SPREAD + core->now_ns;
    dgraft_core_election_reset(core);

    step->term_before = core->term; /* START causes no notices, except for the entries applied */
    step->commit_before = core->commit;
    step->membership_before = core->membership.index;
    return DGRAFT_OK;
}
