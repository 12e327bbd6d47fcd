/* Changes of the membership, at the leader [§4.1, §4.3]. There is one at a time, and none before an entry of the
 * leader's own term is committed. Otherwise two leaders could begin with different memberships whose majorities do not
 * overlap (Ongaro on raft-dev, 2015-07-10; test_core_change.c has the execution).
 *
 * A change of the voters takes two entries. The first is the joint membership, which needs a majority of the old voters
 * and one of the new voters. When it is committed, the second one has only the new voters [§4.3]. The leader at that
 * time appends it, because it finds a committed joint membership and no newer one. Any other change takes one entry.
 *
 *     CHANGE, or a learner to promote --> joint, uncommitted --> joint, committed
 *         --> new, uncommitted (dgraft_core_members_progress appends it) --> new, committed */
#include "../parts.h"

/* Returns whether the newest membership is committed, and an entry of this leader's own term, too. */
static bool may_change(const struct dgraft_core *core)
{
    return core->commit >= core->term_start && core->commit >= core->membership.index;
}

static bool answered_lately(const struct dgraft_core *core, const struct peer *peer)
{
    return core->now_ns - peer->answered_at_ns < core->config.election_timeout_ns;
}

/* Returns whether a member has forgotten its promises, so that its new disk id should replace the known one. An old
 * message may only make it seem so, but then the known disk still answers heartbeats. The new disk must answer, too: it
 * may be a replacement disk that was removed again while the good one was down. */
static bool to_be_replaced(const struct dgraft_core *core, const struct peer *peer)
{
    return peer->forgot && !answered_lately(core, peer) &&
           core->now_ns - peer->foreign_at_ns < core->config.election_timeout_ns;
}

/* Returns whether the other members that answer are a majority without this one, so that it need not vote while it
 * catches up. */
static bool dispensable(const struct dgraft_core *core, dgraft_node_id id)
{
    dgraft_node_set left = dgraft_node_set_of(core->config.self);
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (peer->id != id && answered_lately(core, peer) && !peer->rolled_back) {
            left |= dgraft_node_set_of(peer->id);
        }
    }
    return dgraft_core_decides(core, left);
}

/* Returns the members that should not vote until they have caught up, because they have lost entries that they had
 * acknowledged. */
static dgraft_node_set forgetful_members(const struct dgraft_core *core)
{
    dgraft_node_set set = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (to_be_replaced(core, peer) || (peer->rolled_back && dispensable(core, peer->id))) {
            set |= dgraft_node_set_of(peer->id);
        }
    }
    return set;
}

/* Returns whether a learner has caught up: its last round of replication took less than an election timeout, and the
 * present one has not lasted longer either. A round ends when the learner has all entries that the log had when the
 * round began. A promotion can then delay commits by no more than that [§4.2.1]. A limit in entries would have to
 * consider how fast they are. Rounds continue as long as the node is a learner; it does not fail after a number of
 * them.
 *
 * It must also have stored a membership that names its disk. Without one it would not vote (recv_vote_request.c), and
 * if its vote were needed, no leader could give it that entry. */
bool dgraft_core_caught_up(const struct dgraft_core *core, const struct peer *peer)
{
    const bool knows_disk = peer->disk_id == 0 || (dgraft_membership_store(&core->membership, peer->id) != 0 &&
                                                   peer->match >= core->membership.index);
    return peer->caught_up && knows_disk && core->now_ns - peer->catch_up_began_ns < core->config.election_timeout_ns;
}

static void begin_catch_up_round(const struct dgraft_core *core, struct peer *peer)
{
    peer->catch_up_target = core->last.index;
    peer->catch_up_began_ns = core->now_ns;
}

/* Begins the next round if a learner has ended one. */
void dgraft_core_catch_up(struct dgraft_core *core, struct peer *peer)
{
    if (peer->match < peer->catch_up_target) {
        return;
    }
    peer->caught_up = core->now_ns - peer->catch_up_began_ns < core->config.election_timeout_ns;
    begin_catch_up_round(core, peer);
    if (peer->caught_up && dgraft_node_set_has(core->membership.promote, peer->id)) {
        core->members_due = true; /* the leader can promote it now */
    }
}

/* Begins a new round for learners that should become voters, because the last one says nothing about the
 * entries that were appended since. */
static void promotions_begin(struct dgraft_core *core, dgraft_node_set learners)
{
    for (uint32_t i = 0; i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        if (dgraft_node_set_has(learners, peer->id)) {
            peer->caught_up = false;
            begin_catch_up_round(core, peer);
        }
    }
}

/* Returns the members of `learners` that may become voters now. */
static dgraft_node_set caught_up_learners(struct dgraft_core *core, dgraft_node_set learners)
{
    dgraft_node_set set = 0;
    for (dgraft_node_set left = learners & core->membership.learners; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        const struct peer *peer = dgraft_core_peer(core, id);
        if (peer != NULL && dgraft_core_caught_up(core, peer)) {
            set |= dgraft_node_set_of(id);
        }
    }
    return set;
}

/* Returns the disk id of an existing member: the recorded one, or else the one that answered in this leadership. If it
 * has forgotten its promises, the new disk id replaces it only while the member is a learner. Within a membership a
 * voter has only one disk id, so that acknowledgements of the old and the new one are never counted together. */
static uint64_t disk_id_known(struct dgraft_core *core, const struct dgraft_membership *next, dgraft_node_id id)
{
    const struct peer *peer = dgraft_core_peer(core, id);
    if (peer != NULL && to_be_replaced(core, peer) && !dgraft_node_set_has(next->voters | next->outgoing, id)) {
        return peer->foreign;
    }

    const uint64_t written = dgraft_membership_store(&core->membership, id);
    if (written != 0) {
        return written;
    }
    if (id == core->config.self) {
        return core->disk_id;
    }
    return peer != NULL ? peer->disk_id : 0;
}

/* Fills in the disk ids of the next membership: for existing members what is known, for new ones what `target` says. */
static void disk_ids_fill(struct dgraft_core *core, const struct dgraft_membership *target,
                          struct dgraft_membership *next)
{
    const dgraft_node_set members = dgraft_membership_all(&core->membership);
    uint32_t slot = 0;
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        next->stores[i] = 0;
    }
    /* A host may ask for more members than a membership can have; it is refused after this. */
    for (dgraft_node_set left = dgraft_membership_all(next); left != 0 && slot < DGRAFT_MEMBERS_MAX; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        next->stores[slot++] =
            dgraft_node_set_has(members, id) ? disk_id_known(core, next, id) : dgraft_membership_store(target, id);
    }
}

static bool disk_ids_differ(const struct dgraft_membership *a, const struct dgraft_membership *b)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        if (a->stores[i] != b->stores[i]) {
            return true;
        }
    }
    return false;
}

/* Appends a membership, which is in force from then on. */
static void append_membership(struct step *step, struct dgraft_membership *next)
{
    struct dgraft_core *core = step->core;
    DGRAFT_CORE_ASSERT(may_change(core) && !step->write_entries && core->last.term == core->term);
    DGRAFT_CORE_ASSERT(dgraft_core_membership_valid(core, next));

    step->write_entries = true;
    step->made = DGRAFT_ENTRY_MEMBERSHIP;
    step->keep = core->last.index;
    step->count = 1;
    step->skip = 0;
    step->entry_term = core->term;
    dgraft_core_runs_append(core, core->last.index + 1, core->term); /* the log may be empty: all compacted */
    next->index = core->last.index;
    dgraft_core_members_set(core, next);
    promotions_begin(core, next->promote & ~core->before.promote);
    step->broadcast = true; /* new members receive it, too */
    step->consider_sends = true;
}

/* Makes the membership to append: a joint one if the voters change. */
static void make_next_membership(struct dgraft_core *core, const struct dgraft_membership *target,
                                 struct dgraft_membership *next)
{
    *next = *target;
    next->outgoing = target->voters == core->membership.voters ? 0 : core->membership.voters;
    disk_ids_fill(core, target, next);
}

/* Returns DONE if a change may begin, and otherwise why not. */
static enum dgraft_outcome judge_change(struct dgraft_core *core, const struct dgraft_membership *target)
{
    if (core->halted) {
        return DGRAFT_OUTCOME_DISK;
    }
    if (core->role != DGRAFT_ROLE_LEADER) {
        return DGRAFT_OUTCOME_NOT_LEADER;
    }
    if (core->transfer.target != 0) {
        return DGRAFT_OUTCOME_TRANSFERRING; /* the log must not grow while the target catches up [§3.10] */
    }

    /* The last change is over when its second entry is committed, and a leader that it has removed is gone. */
    if (!may_change(core) || core->membership.outgoing != 0 || core->leaving_round != 0) {
        return DGRAFT_OUTCOME_CHANGING;
    }

    struct dgraft_membership next;
    make_next_membership(core, target, &next);
    if (target->outgoing != 0 || !dgraft_core_membership_valid(core, &next)) {
        return DGRAFT_OUTCOME_INVALID;
    }

    /* A voter that lacks entries would delay commits, so it must catch up as a learner first [§4.2.1]. */
    const dgraft_node_set new_voters = target->voters & ~core->membership.voters;
    return caught_up_learners(core, new_voters) == new_voters ? DGRAFT_OUTCOME_DONE : DGRAFT_OUTCOME_BEHIND;
}

static void answer_change(struct step *step, uint64_t id, enum dgraft_outcome outcome)
{
    dgraft_core_emit(step, DGRAFT_ACTION_OUTCOME)->u.outcome = (struct dgraft_action_outcome){
        .outcome = outcome, .of = DGRAFT_OUTCOME_OF_CHANGE, .leader = step->core->leader, .id = id};
}

/* CHANGE: begins a change, or refuses it with the reason. */
void dgraft_core_change(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_change *change = &step->event->u.change;
    const enum dgraft_outcome outcome = judge_change(core, &change->target);
    if (outcome != DGRAFT_OUTCOME_DONE) {
        answer_change(step, change->id, outcome);
        return;
    }

    DGRAFT_CORE_ASSERT(!core->change_pending); /* the previous change ended when its last entry was committed */
    struct dgraft_membership next;
    make_next_membership(core, &change->target, &next);
    append_membership(step, &next);
    core->change_pending = true;
    core->change_id = change->id;
    core->change_index = next.index;
}

/* Reports a change as UNKNOWN after leadership was lost: the next leader may finish or drop it. */
void dgraft_core_change_drop(struct step *step)
{
    answer_change(step, step->core->change_id, DGRAFT_OUTCOME_UNKNOWN);
}

/* Lets a leader step down that is no longer a voter. It has managed the log without counting itself. It waits until the
 * membership without it is committed and a majority knows this, so that they need no election timeout to find out
 * [§4.2.2]. */
static void leave_when_told(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->leaving_round == 0) {
        core->leaving_round = core->round + 1; /* this round carries the commit index */
        step->broadcast = true;
        return;
    }
    if (core->transfer.target != 0 || dgraft_core_quorum(core, QUORUM_OF_ROUND) < core->leaving_round) {
        return; /* it is handing over already, or no majority has answered yet */
    }

    /* A transfer spares the cluster an election timeout. If it expires, this node steps down anyway. */
    if (dgraft_core_transfer_best(core) != 0) {
        dgraft_core_transfer_to_any(step, core->leaving_round);
    } else {
        dgraft_core_become_follower(step);
    }
}

/* Makes the next membership that this leader appends by itself, and returns whether one is needed. A joint membership
 * loses its old set. Learners that should become voters do so when they have caught up. Disk ids that were heard are
 * recorded. If a voter has forgotten its promises, it first becomes a learner, then gets the new disk id, and later
 * becomes a voter again (docs/decisions/0012-forgetting.md). */
static bool plan_next_membership(struct dgraft_core *core, struct dgraft_membership *next)
{
    struct dgraft_membership target = core->membership;
    if (core->membership.outgoing != 0) {
        target.outgoing = 0;
        *next = target;
        disk_ids_fill(core, &target, next);
        return true;
    }

    const dgraft_node_set promoted = caught_up_learners(core, core->membership.promote);
    const dgraft_node_set demoted = forgetful_members(core) & core->membership.voters;
    target.voters = (target.voters | promoted) & ~demoted;
    target.learners = (target.learners & ~promoted) | demoted;
    target.promote = (target.promote & ~promoted) | demoted;
    make_next_membership(core, &target, next);
    return (promoted | demoted) != 0 || disk_ids_differ(next, &core->membership);
}

/* Continues with the membership, one entry at a time. Called while core->members_due is set. */
void dgraft_core_members_progress(struct step *step)
{
    struct dgraft_core *core = step->core;
    struct dgraft_membership next;
    if (core->departing != 0) {
        dgraft_core_departing_progress(step);
    }
    if (!may_change(core)) {
        return;
    }
    if (core->change_pending && core->membership.outgoing == 0) { /* its last entry is committed */
        DGRAFT_CORE_ASSERT(core->membership.index >= core->change_index);
        core->change_pending = false;
        answer_change(step, core->change_id, DGRAFT_OUTCOME_DONE);
    }
    if (!dgraft_node_set_has(dgraft_core_voters(core), core->config.self)) {
        leave_when_told(step);
    } else if (!plan_next_membership(core, &next)) {
        core->members_due = core->departing != 0; /* only removed nodes may be left to tell */
    } else if (!step->write_entries && core->transfer.target == 0) {
        append_membership(
            step, &next); /* otherwise later: a step has one WRITE, and a transfer needs a log that stands still */
    }
}
