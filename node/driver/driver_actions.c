/* Hands each of the core's actions to the module that carries it out. */
#include "driver_top.h"

#include <assert.h>
#include <stdio.h>

/* Queues an answer to the core, which is stepped before dgraft_driver_step returns. */
static void answer_core(struct dgraft_driver *driver, const struct dgraft_event *event)
{
    assert(driver->events.answers_count < DRIVER_ANSWERS_MAX);
    uint32_t at = (driver->events.answers_first + driver->events.answers_count) % DRIVER_ANSWERS_MAX;
    driver->events.answers[at] = *event;
    driver->events.answers_count++;
}

static void look_up_term(struct dgraft_driver *driver, dgraft_index index)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_TERM};
    event.u.term.position = (struct dgraft_position){index, dgraft_log_term_at(&driver->log, index)};
    answer_core(driver, &event);
}

/* The core knows no payloads, so a WRITE only says which entries to keep, and how many follow. Their bytes come
 * from the source of the event that is being stepped. */
static void take_write(struct dgraft_driver *driver, const struct dgraft_action_write *write,
                       const struct driver_frame *frame)
{
    const struct frame_memberships *named = frame != NULL ? frame->named : NULL;
    if (!dgraft_log_take_write(&driver->log, write)) {
        return; /* it changes no entries, only the term or the vote */
    }

    /* The entries after `keep` are truncated, if there are any. A state on disk may include one of them, and must then
     * be preserved and rebuilt. Their proposals end as UNKNOWN, because another leader may yet commit them. */
    dgraft_applier_note_truncation(&driver->applier, write->keep);
    dgraft_proposals_overwrite_after(&driver->requests, write->keep);

    /* Only a leader appends entries of its own, and it measures how long they take to be committed and applied. */
    const bool originate_here = write->entry_term != 0; /* received entries carry their own terms */
    if (originate_here) {
        const struct append_mark appended = {write->keep + 1, write->keep + write->count, driver->base.now_ns};
        dgraft_metrics_note_append(&driver->base.metrics, &appended);
    }

    if (write->made == DGRAFT_ENTRY_NOOP) {
        dgraft_log_append_noop(&driver->log, write);
    } else if (write->made == DGRAFT_ENTRY_MEMBERSHIP) {
        dgraft_changes_encode(&driver->requests, write, driver->scratch.named);
        named = driver->scratch.named; /* the core has made it, so it is not among the frame's */
    } else if (originate_here && dgraft_forwarder_is_proposing(&driver->forwarder)) { /* forwarded commands */
        dgraft_forwarder_encode(&driver->forwarder, write);
    } else if (originate_here) { /* this node's proposals */
        dgraft_proposals_encode(&driver->requests, write);
    } else {
        assert(frame != NULL);
        dgraft_log_append_received(&driver->log, write, &frame->records);
        dgraft_applier_note_arrived(&driver->applier, write->count);
    }
    dgraft_peers_follow_members(&driver->peers, write, named);
}

/* Three kinds of message need bytes that the core does not have: entries, a part of the snapshot, or entries for a
 * repair. An append may not fit all that the core asked for, so the core is told how far it got. */
static void take_send(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    struct sender *sender = &driver->sender;
    if (send->message.type == DGRAFT_MESSAGE_APPEND) {
        dgraft_sender_send_append(sender, send);
        for (uint32_t i = 0; i < sender->reports_count; i++) {
            answer_core(driver, &(struct dgraft_event){.kind = DGRAFT_EVENT_SENT, .u.sent = sender->reports[i]});
        }
    } else if (send->message.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        dgraft_snapshotter_send_chunk(&driver->snapshotter, send);
    } else if (send->message.type == DGRAFT_MESSAGE_FETCH_ANSWER) {
        dgraft_sender_send_fetched(sender, send);
    } else {
        dgraft_sender_send_message(sender, &send->message, send->receivers, driver->actions->wake_at_ns);
    }
}

/* The core has halted, because a leader contradicts a committed entry. The driver halts with its next chores: that
 * steps the core, which cannot be done within a step. */
static void report_contradiction(struct dgraft_driver *driver, const struct dgraft_action_notice *notice)
{
    struct dgraft_why why = {.text = ""};
    (void)snprintf(
        why.text, sizeof why.text,
        "entry %llu is committed here with term %llu, and leader %u has it with term %llu: committed entries "
        "were replaced, as when several disks were set back to older copies",
        (unsigned long long)notice->here.index, (unsigned long long)notice->here.term, notice->peer,
        (unsigned long long)notice->there.term);
    dgraft_health_notice_fatal(&driver->base, &why);
    dgraft_base_request_turn(&driver->base);
}

static void take_notice(struct dgraft_driver *driver, const struct dgraft_action_notice *from_core)
{
    struct dgraft_action_notice completed = *from_core; /* a copy, because the bytes of a PEER_LAG are added here */
    struct dgraft_action_notice *notice = &completed;
    dgraft_base_take_notice(&driver->base, notice);
    dgraft_forwarder_take_notice(&driver->forwarder, notice);
    switch (notice->kind) {
    case DGRAFT_NOTICE_ROLE:
        dgraft_base_log(&driver->base, DGRAFT_LOG_INFO, "node %u is now %s (was %s)", driver->base.identity.node,
                        dgraft_role_name((enum dgraft_role)notice->after),
                        dgraft_role_name((enum dgraft_role)notice->before));
        break;
    case DGRAFT_NOTICE_TERM:
        dgraft_base_log(&driver->base, DGRAFT_LOG_DEBUG, "term %llu (was %llu)", (unsigned long long)notice->after,
                        (unsigned long long)notice->before);
        break;
    case DGRAFT_NOTICE_LEADER:
        dgraft_peers_follow_leader(&driver->peers, (dgraft_node_id)notice->after);
        if (notice->after == 0) {
            dgraft_base_log(&driver->base, DGRAFT_LOG_INFO, "no leader is known (was node %llu)",
                            (unsigned long long)notice->before);
        } else {
            dgraft_base_log(&driver->base, DGRAFT_LOG_INFO, "node %llu leads", (unsigned long long)notice->after);
        }
        break;
    case DGRAFT_NOTICE_COMMIT:     /* too frequent for a line */
    case DGRAFT_NOTICE_MEMBERSHIP: /* reported by the WRITE or INSTALL before it */
        break;
    case DGRAFT_NOTICE_FOREIGN_STORE:
        dgraft_peers_report_foreign(&driver->peers, notice->peer, notice->after);
        break;
    case DGRAFT_NOTICE_CONTRADICTED:
        report_contradiction(driver, notice);
        break;
    case DGRAFT_NOTICE_WENT_BACK:
        dgraft_base_log(
            &driver->base, DGRAFT_LOG_ERROR,
            "node %u acknowledged entry %llu, and its log ends at %llu: its disk is an older copy. Its earlier votes "
            "and acknowledgements no longer count; it is brought up to date as a learner, and then votes again",
            notice->peer, (unsigned long long)notice->before, (unsigned long long)notice->after);
        break;
    case DGRAFT_NOTICE_PEER_LAG:
        dgraft_peers_report_lag(&driver->peers, notice);
        break;
    case DGRAFT_NOTICE_DISK:
        dgraft_base_log(&driver->base, DGRAFT_LOG_WARNING, "node %u: %s", driver->base.identity.node,
                        notice->after != 0 ? "its disk is slow or nearly full, or it lacks open files or memory, so it "
                                             "leaves leading to others if it can"
                                           : "its disk has enough space and answers in time again");
        break;
    }
    dgraft_base_call_notice(&driver->base, notice);
}

static void take_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome)
{
    if (outcome->outcome == DGRAFT_OUTCOME_NOT_LEADER) {
        dgraft_peers_leader_overdue(&driver->peers); /* the caller may have come because the leader is gone */
    }

    /* No request here waits for forwarded commands. The forwarder sees for itself that they were not appended. */
    const bool is_for_forwarder =
        dgraft_forwarder_is_proposing(&driver->forwarder) && outcome->id == driver->forwarder.intake.id;
    if (!is_for_forwarder) {
        dgraft_requests_take_outcome(&driver->requests, outcome);
    }
}

/* `frame` is NULL unless the event came from a peer. Only such events cause the actions that store a frame's bytes. */
static void carry_out_action(struct dgraft_driver *driver, const struct dgraft_action *action,
                             const struct driver_frame *frame)
{
    switch (action->kind) {
    case DGRAFT_ACTION_WRITE:
        take_write(driver, &action->u.write, frame);
        break;
    case DGRAFT_ACTION_SEND:
        take_send(driver, &action->u.send);
        break;
    case DGRAFT_ACTION_APPLY:
        dgraft_applier_take_apply(&driver->applier, &action->u.apply);
        break;
    case DGRAFT_ACTION_ACCEPTED:
        /* The WRITE in the same step has encoded them. */
        break;
    case DGRAFT_ACTION_OUTCOME:
        take_outcome(driver, &action->u.outcome);
        break;
    case DGRAFT_ACTION_READ_READY:
        dgraft_reads_take_index(&driver->requests, &action->u.read_ready);
        break;
    case DGRAFT_ACTION_SNAPSHOT_STORE:
        assert(frame != NULL);
        dgraft_reads_note_progress(&driver->requests); /* reads that wait for this snapshot should not give up */
        dgraft_snapshotter_take_chunk(&driver->snapshotter, &action->u.snapshot_store, &frame->records);
        break;
    case DGRAFT_ACTION_INSTALL:
        dgraft_snapshotter_install(&driver->snapshotter, &action->u.install);
        break;
    case DGRAFT_ACTION_COMPACT:
        dgraft_log_compact(&driver->log, action->u.compact.position.index);
        break;
    case DGRAFT_ACTION_MEND:
        assert(frame != NULL);
        dgraft_log_take_repair(&driver->log, &action->u.mend, &frame->records);
        break;
    case DGRAFT_ACTION_REOPEN:
        dgraft_health_want_reopen(&driver->base);
        break;
    case DGRAFT_ACTION_LOOKUP:
        look_up_term(driver, action->u.lookup.index);
        break;
    case DGRAFT_ACTION_NOTICE:
        take_notice(driver, &action->u.notice);
        break;
    }
}

/* Anything but commands, reads and heartbeats counts as a change, which makes the chores due, and puts a new status
 * before the next answer. */
void dgraft_driver_carry_out(struct dgraft_driver *driver, const struct driver_frame *frame)
{
    const bool is_routine = dgraft_actions_are_routine(driver->actions);
    if (!is_routine) {
        dgraft_base_note_change(&driver->base);
    }
    for (uint32_t i = 0; i < driver->actions->count; i++) {
        carry_out_action(driver, &driver->actions->items[i], frame);
        if (!is_routine) { /* again, because the action may have published the status for an answer */
            dgraft_base_note_change(&driver->base);
        }
    }
}
