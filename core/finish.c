/* The end of a step: turns the step's notes into actions, in a fixed order. A WRITE with new entries comes before any
 * SEND that names them. */
#include "emit.h"

static void unknown_emit(struct step *step)
{
    if (step->unknown_first == 0) {
        return;
    }
    dgraft_core_emit(step, DGRAFT_ACTION_OUTCOME)->u.outcome = (struct dgraft_action_outcome){
        .outcome = DGRAFT_OUTCOME_UNKNOWN,
        .of = DGRAFT_OUTCOME_OF_PROPOSALS,
        .leader = step->core->leader,
        .first = step->unknown_first,
        .last = step->unknown_last,
    };
}

/* Sends the replies that waited for the disk: the grant when the vote is durable, and the acknowledgement. */
static void replies_emit(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->poisoned || !dgraft_core_state_durable(core)) {
        return;
    }
    if (core->grant_due) {
        core->grant_due = false;
        struct dgraft_action_send *send =
            dgraft_core_emit_send(step, dgraft_node_set_of(core->vote), DGRAFT_MESSAGE_VOTE_GRANT);
        send->message.u.vote_reply = (struct dgraft_vote_reply){.term = core->term};
    }
    if (core->role != DGRAFT_ROLE_FOLLOWER || core->leader == 0) {
        return;
    }
    if (core->refuse_due) {
        core->refuse_due = false;
        struct dgraft_action_send *send =
            dgraft_core_emit_send(step, dgraft_node_set_of(core->leader), DGRAFT_MESSAGE_APPEND_REFUSE);
        send->message.u.append_refuse = core->refusal;
    }
    ack_emit(step);
    if (core->snapshot_ack_due) {
        dgraft_core_snapshot_reply(step);
    }
}

void dgraft_core_finish(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (core->role != DGRAFT_ROLE_FOLLOWER && core->role != DGRAFT_ROLE_LEADER) {
        dgraft_core_campaign_progress(step);
    }
    if (core->role == DGRAFT_ROLE_LEADER && step->consider_commit) {
        dgraft_core_commit_advance(step);
    }
    if (core->members_due && core->role == DGRAFT_ROLE_LEADER) {
        dgraft_core_members_progress(step);
    }
    if (core->transfer.target != 0) {
        dgraft_core_transfer_progress(step);
    }
    write_emit(step);
    if (core->repairing) {
        dgraft_core_repair_progress(step);
    }
    unknown_emit(step);
    if (step->drop_reads) {
        dgraft_core_reads_drop(step);
    }
    if (step->change_unknown) {
        dgraft_core_change_drop(step);
    }
    replies_emit(step);
    if (core->role != DGRAFT_ROLE_LEADER && core->reads_count > 0) {
        dgraft_core_follower_reads_progress(step);
    }
    if (step->consider_compact) {
        dgraft_core_compact(step);
    }
    if (core->role == DGRAFT_ROLE_LEADER) {
        if (step->consider_reads && (core->reads_count > 0 || core->remote_reads > 0)) {
            dgraft_core_reads_progress(step);
        }
        dgraft_core_replicate(step);
        if (step->broadcast) {
            dgraft_core_peer_lag_tell(step);
        }
    }
    apply_emit(step);
    notice_emit(step, DGRAFT_NOTICE_TERM, step->term_before, core->term);
    notice_emit(step, DGRAFT_NOTICE_ROLE, step->role_before, core->role);
    notice_emit(step, DGRAFT_NOTICE_LEADER, step->leader_before, core->leader);
    notice_emit(step, DGRAFT_NOTICE_COMMIT, step->commit_before, core->commit);
    notice_emit(step, DGRAFT_NOTICE_DISK, step->disk_alarm_before, core->disk_alarm);
    notice_emit(step, DGRAFT_NOTICE_MEMBERSHIP, step->membership_before, core->membership.index);
}
