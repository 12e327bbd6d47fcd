/* The functions that the driver's files share. A comment above each group names its file. */
#ifndef DGRAFT_NODE_DRIVER_PARTS_H
#define DGRAFT_NODE_DRIVER_PARTS_H

#include "driver_state.h"

/* driver_base.c */
void dgraft_driver_log(struct dgraft_driver *driver, enum dgraft_log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns the current time, to measure how long something takes; 0: there is no clock. */
dgraft_time_ns dgraft_driver_clock_ns(const struct dgraft_driver *driver);
bool dgraft_driver_grow(uint8_t **bytes, size_t *capacity, size_t wanted);
/* Flushes the peers' transport. Appends are sent without copying heads and records; after this the transport no longer
 * needs them. */
void dgraft_driver_flush(struct dgraft_driver *driver);
/* The same, and flushes the clients' transport. */
void dgraft_driver_flush_all(struct dgraft_driver *driver);
/* The same, if an append was sent since the last flush. Call it before records are released or overwritten. */
void dgraft_driver_take_back(struct dgraft_driver *driver);

/* driver_step.c */

/* Steps one event, and everything that follows from it at once. */
void dgraft_driver_step(struct dgraft_driver *driver, struct dgraft_event *event);
/* The same, for an event from a peer's frame. */
void dgraft_driver_step_frame(struct dgraft_driver *driver, struct dgraft_event *event,
                              const struct driver_frame *frame);
/* Ends the process, and logs which rule is broken: continuing could lose data. */
void dgraft_driver_broken(struct dgraft_driver *driver, const char *rule);
/* Queues an answer to the core, which is stepped before dgraft_driver_step returns. */
void dgraft_driver_answer_core(struct dgraft_driver *driver, const struct dgraft_event *event);

/* driver_actions.c */

/* Carries out the core's actions after a step. */
void dgraft_driver_carry_out(struct dgraft_driver *driver, const struct driver_frame *frame);

/* driver_flight.c */
enum dgraft_status dgraft_driver_flight_open(struct dgraft_driver *driver, struct dgraft_why *why);
/* Once a turn: sets the time of day, and checks whether the recorder has failed. */
void dgraft_driver_flight_turn(struct dgraft_driver *driver);

/* driver_receive.c */
void dgraft_driver_receive(struct dgraft_driver *driver);
void dgraft_driver_refuse(struct dgraft_driver *driver, enum dgraft_refusal refusal,
                          const struct dgraft_address *source);

/* Returns how long a burst of entries or fragments may delay heartbeats on a slow link. */
static inline dgraft_time_ns dgraft_driver_queue_delay_ns(const struct dgraft_driver *driver)
{
    return driver->options.core.election_timeout_ns / 5 * 2;
}

/* driver_send.c */
void dgraft_driver_send(struct dgraft_driver *driver, const struct dgraft_action_send *send);
/* Sends a message followed by records: as a datagram, or in fragments with this key. */
void dgraft_driver_send_records(struct dgraft_driver *driver, const struct dgraft_action_send *send,
                                const struct iovec *records, uint64_t key);

/* driver_write.c */
void dgraft_driver_take_write(struct dgraft_driver *driver, const struct dgraft_action_write *write,
                              const struct driver_frame *frame);
void dgraft_driver_plan_write(struct dgraft_driver *driver);
void dgraft_driver_complete_write(struct dgraft_driver *driver);

/* driver_room.c */

/* Tells the core when the disk becomes short of space, and when it has enough again. */
void dgraft_driver_watch_room(struct dgraft_driver *driver);
/* Stops taking part, because the disk failed, or because of another error after which this node's messages cannot be
 * trusted. It lasts until the node is started again; or, if only space is lacking, until there is some. */
void dgraft_driver_poison(struct dgraft_driver *driver, const struct dgraft_why *why);

/* The same, if the directory no longer holds what the state machine has applied. The remedy of `why` is replaced. */
void dgraft_driver_lose_files(struct dgraft_driver *driver, const struct dgraft_why *why);

/* driver_mend.c */

/* Copies the records of a frame that a MEND should write. */
void dgraft_driver_take_mend(struct dgraft_driver *driver, const struct dgraft_action_mend *mend,
                             const struct driver_frame *frame);
/* Adds them to a write, if there are any. */
void dgraft_driver_plan_mend(struct dgraft_driver *driver, struct dgraft_storage_write *write);
void dgraft_driver_mended(struct dgraft_driver *driver);
void dgraft_driver_drop_mend(struct dgraft_driver *driver);
/* Answers a FETCH. */
void dgraft_driver_send_fetched(struct dgraft_driver *driver, const struct dgraft_action_send *send);

/* driver_damage.c */

/* Handles an entry that is damaged. */
void dgraft_driver_damaged(struct dgraft_driver *driver, const struct dgraft_why *why);
/* Handles entries from `first` on that cannot be read at the moment, for another reason than damage. They are read
 * again later. If that fails for long, this node stops taking part. */
void dgraft_driver_unread(struct dgraft_driver *driver, dgraft_index first, enum dgraft_status status,
                          const struct dgraft_why *why);
/* Forgets earlier damage after a quiet time. */
void dgraft_driver_forgive(struct dgraft_driver *driver);

/* driver_reopen.c */

/* Opens the store again if that is needed and nothing is under way. */
void dgraft_driver_reopen(struct dgraft_driver *driver);
/* Continues after the disk was full, if it has room again. */
void dgraft_driver_come_back(struct dgraft_driver *driver);

/* driver_start.c */

/* Starts the core with the contents of the store. */
enum dgraft_status dgraft_driver_start(struct dgraft_driver *driver, struct dgraft_why *why);

/* driver_sessions.c */

/* Returns the log time for an entry that is framed now. */
uint64_t dgraft_driver_stamp(struct dgraft_driver *driver);
/* Notes the log time of an entry from another node. */
void dgraft_driver_see_time(struct dgraft_driver *driver, uint64_t log_time_ns);
/* Reads the header of a record in the log. */
enum dgraft_status dgraft_driver_read_header(struct dgraft_driver *driver, dgraft_index index,
                                             struct dgraft_record *record, struct dgraft_why *why);
/* Reads the time of the log's last entry. */
enum dgraft_status dgraft_driver_meet_time(struct dgraft_driver *driver, dgraft_index last, struct dgraft_why *why);
void dgraft_driver_apply_session(struct dgraft_driver *driver, dgraft_index index, const uint8_t *payload, size_t size);
/* Returns whether a proposal's result already follows from the applied entries. */
bool dgraft_driver_settle(struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                          struct dgraft_proposal_answer *said);
/* Fills in the answer for a command that is not applied. Returns false for FRESH. */
bool dgraft_driver_say_verdict(enum session_verdict verdict, const struct session_done *done,
                               struct dgraft_proposal_answer *said);

/* driver_calls.c: calls the program's functions, at once or after its state machine has returned. */
void dgraft_driver_call_answered(struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                                 const struct dgraft_proposal_answer *said);
void dgraft_driver_call_released(struct dgraft_driver *driver, void (*released)(void *context), void *context);
void dgraft_driver_call_ready(struct dgraft_driver *driver, const struct dgraft_read *read, enum dgraft_status status,
                              dgraft_node_id leader);
void dgraft_driver_call_ended(struct dgraft_driver *driver, const struct dgraft_transfer *transfer,
                              enum dgraft_outcome how, dgraft_node_id leader);
void dgraft_driver_call_changed(struct dgraft_driver *driver, const struct dgraft_change *change,
                                const struct dgraft_change_answer *said);
void dgraft_driver_call_notice(struct dgraft_driver *driver, const struct dgraft_action_notice *notice);
void dgraft_driver_call_request(struct dgraft_driver *driver, const struct dgraft_request *request);
void dgraft_driver_call_log(struct dgraft_driver *driver, enum dgraft_log_level level, const char *text);
/* Sets functions for a driver whose turns run on threads of their own. */
void dgraft_driver_let_in(struct dgraft_driver *driver, const struct driver_threads *threads);
/* Lets threads propose again after the turn has answered them. `unanswered` is how many proposals had no answer
 * before. */
void dgraft_driver_let_propose(const struct dgraft_driver *driver, uint32_t unanswered);
/* Keeps an answer to a client until the state machine, which gives it, has returned. */
void dgraft_driver_answer_late(struct dgraft_driver *driver, const struct dgraft_address *to,
                               const struct dgraft_client_answer *answer);
/* Makes the calls that waited. */
void dgraft_driver_call_late(struct dgraft_driver *driver);

/* driver_door.c */

/* Locks the queues and returns them. */
struct driver_door *dgraft_driver_door_lock(struct dgraft_driver *driver);
void dgraft_driver_door_unlock(struct dgraft_driver *driver);

/* Returns whether a request of this kind waits. */
static inline bool dgraft_driver_door_has(const struct dgraft_driver *driver, enum driver_waiting what)
{
    return (atomic_load(&driver->door.waiting) & what) != 0;
}
uint32_t dgraft_driver_door_proposals(const struct dgraft_driver *driver);
/* Refuses all further requests. */
void dgraft_driver_door_close(struct dgraft_driver *driver);
/* Returns whether the calling thread is in a callback within a turn, and may therefore use the driver's state. While
 * the state machine applies commands it may not, because another thread may run brief turns. */
static inline bool dgraft_driver_in_callback(const struct dgraft_driver *driver)
{
    return atomic_load_explicit(&driver->calls.thread, memory_order_relaxed) == (uintptr_t)pthread_self() &&
           !driver->calls.machine_runs;
}
/* Returns whether another thread runs a turn, in which it may answer many proposals. */
bool dgraft_driver_answers_many(const struct dgraft_driver *driver);
/* Returns whether a request waits that the next turn can handle. */
bool dgraft_driver_door_waits(const struct dgraft_driver *driver);

/* driver_proposals.c */
/* Queues a proposal, with DGRAFT_SESSION_BYTES before its payload; `made` NULL: none. One that is still under way is
 * refused, and stays as it is. */
enum dgraft_status dgraft_driver_queue_proposal(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                                enum dgraft_entry_kind kind, const uint8_t *made);
/* Steps the proposals that wait, until `room` is used up: a number of bytes, from which theirs are subtracted. The
 * others wait for the next turn. */
void dgraft_driver_step_proposals(struct dgraft_driver *driver, size_t *room);
void dgraft_driver_take_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome);
void dgraft_driver_answer_slot(struct dgraft_driver *driver, struct window_slot *slot,
                               const struct dgraft_proposal_answer *said);
/* Answers the proposals of applied entries up to `last`, the last one that is awaited; `applied` advances with each.
 * None of them may be in a session, or be read in place. */
void dgraft_driver_answer_run(struct dgraft_driver *driver, dgraft_index last);
void dgraft_driver_overwrite_after(struct dgraft_driver *driver, dgraft_index keep);
void dgraft_driver_give_up_after(struct dgraft_driver *driver, dgraft_index durable);
void dgraft_driver_end_proposals(struct dgraft_driver *driver);

/* driver_frame.c */
void dgraft_driver_frame_proposals(struct dgraft_driver *driver, const struct dgraft_action_write *write);
void dgraft_driver_frame_record(struct dgraft_driver *driver, const struct dgraft_record *record);
void dgraft_driver_frame_noop(struct dgraft_driver *driver, const struct dgraft_action_write *write);
void dgraft_driver_release(struct dgraft_driver *driver, const struct dgraft_proposal *proposal);

/* driver_reads.c */
void dgraft_driver_step_reads(struct dgraft_driver *driver);
void dgraft_driver_read_ready(struct dgraft_driver *driver, const struct dgraft_action_read_ready *ready);
void dgraft_driver_take_read_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome);
void dgraft_driver_answer_reads(struct dgraft_driver *driver);
void dgraft_driver_end_reads(struct dgraft_driver *driver);
/* Answers the reads for which the core was asked: their clients should ask another node. */
void dgraft_driver_drop_reads(struct dgraft_driver *driver);

/* driver_members.c */
enum dgraft_status dgraft_driver_meet_members(struct dgraft_driver *driver, const struct dgraft_found *found,
                                              struct dgraft_event_start *start, struct dgraft_why *why);
/* Reads the memberships in an APPEND, and adds them to its message. */
enum dgraft_refusal dgraft_driver_read_memberships(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                                   struct dgraft_message *message);
/* Uses the members that the log names after this write, whose entries are in the window. */
void dgraft_driver_follow_members(struct dgraft_driver *driver, const struct dgraft_action_write *write,
                                  const struct driver_named *named);
/* Uses the members of an installed snapshot. */
void dgraft_driver_install_members(struct dgraft_driver *driver, dgraft_index index,
                                   const struct dgraft_members *members);
/* Returns whether the core has the same members. */
bool dgraft_driver_members_agree(const struct dgraft_driver *driver);
/* Notes an applied MEMBERSHIP entry, for the next snapshot. */
void dgraft_driver_apply_members(struct dgraft_driver *driver, dgraft_index index, const uint8_t *payload, size_t size);
void dgraft_driver_meet_guest(struct dgraft_driver *driver, dgraft_node_id id, const struct dgraft_address *source);
void dgraft_driver_name_foreign(struct dgraft_driver *driver, dgraft_node_id id, uint64_t store);

/* driver_changes.c */
void dgraft_driver_step_changes(struct dgraft_driver *driver);
/* Frames the membership that the core made, and returns it. */
const struct driver_named *dgraft_driver_frame_membership(struct dgraft_driver *driver,
                                                          const struct dgraft_action_write *write);
void dgraft_driver_take_change_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome);
void dgraft_driver_end_changes(struct dgraft_driver *driver);

/* driver_transfer.c */
void dgraft_driver_step_transfer(struct dgraft_driver *driver);
void dgraft_driver_take_transfer_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome);
void dgraft_driver_end_transfer(struct dgraft_driver *driver);

/* driver_aside.c */

/* Called in each turn beside a call of the state machine, and when the machine has returned. */
void dgraft_driver_watch_machine(struct dgraft_driver *driver);
void dgraft_driver_machine_returned(struct dgraft_driver *driver);
/* Returns whether this node should not take over from a leader that asks it to, because its machine is slow. */
bool dgraft_driver_refuses_to_lead(const struct dgraft_driver *driver);

/* driver_snapshots.c */

/* Restores the state machine from the store's snapshot, if there is one. */
enum dgraft_status dgraft_driver_meet_snapshot(struct dgraft_driver *driver, const struct dgraft_found *found,
                                               struct dgraft_why *why);
/* Uses a loaded state: the state machine's, the sessions (owned from then on) and the members. Returns DONE; or
 * MACHINE or MACHINE_MEMORY if the state machine fails. */
enum loader_step dgraft_driver_restore(struct dgraft_driver *driver, struct snapshot_loader *loader);
void dgraft_driver_compact(struct dgraft_driver *driver, const struct dgraft_action_compact *compact);
void dgraft_driver_take_file_work(struct dgraft_driver *driver);
void dgraft_driver_plan_file_work(struct dgraft_driver *driver);
void dgraft_driver_end_files(struct dgraft_driver *driver);

/* driver_install.c */
void dgraft_driver_take_store(struct dgraft_driver *driver, const struct dgraft_action_snapshot_store *store,
                              const struct driver_frame *frame);
void dgraft_driver_install(struct dgraft_driver *driver, const struct dgraft_action_install *install);
/* Take the results of STORE; and of RECHECK, LOAD and TAKE. */
void dgraft_driver_stored(struct dgraft_driver *driver);
void dgraft_driver_received_further(struct dgraft_driver *driver);
/* Returns the next job for a leader's snapshot. */
enum file_job dgraft_driver_next_received(struct dgraft_driver *driver);
void dgraft_driver_drop_received(struct dgraft_driver *driver);

/* driver_scrub.c */

/* Plans a step of the scrub if it is time for one. */
bool dgraft_driver_scrub_due(struct dgraft_driver *driver);
/* Takes the result of a step. */
void dgraft_driver_scrubbed(struct dgraft_driver *driver);
/* Returns when the next step is due; UINT64_MAX: there is none, or other work on files is under way. */
dgraft_time_ns dgraft_driver_scrub_wake_at(const struct dgraft_driver *driver);

/* driver_apply.c */
void dgraft_driver_apply(struct dgraft_driver *driver);
/* Frees records that are written and applied. */
void dgraft_driver_evict(struct dgraft_driver *driver);
/* Makes a state machine that is durable by itself store its position, if entries without a command have followed its
 * last batch. */
void dgraft_driver_store_bookmark(struct dgraft_driver *driver, struct dgraft_position position);

/* driver_pace.c: returns how many of an append's entries this node takes; the others are as good as lost. */
uint32_t dgraft_driver_entries_to_take(struct dgraft_driver *driver, const struct dgraft_append *append);

/* driver_status.c */

/* Raises commit and applied in an older status to what the state machine has applied by now, so that a program which
 * was told about a result finds it in every later status. Any thread. */
void dgraft_driver_status_catch_up(const struct dgraft_driver *driver, struct dgraft_driver_status *status);

/* driver_poll.c */
/* Notes that a write of this many entries has ended. */
void dgraft_driver_stay_busy(struct dgraft_driver *driver, uint32_t entries);
/* Returns until when the loop should poll for work instead of sleeping. */
dgraft_time_ns dgraft_driver_busy_until(const struct dgraft_driver *driver);
/* Notes whether more datagrams probably follow this append. */
void dgraft_driver_note_append(struct dgraft_driver *driver, const struct dgraft_frame *frame);
/* Waits briefly if the rest of a batch is probably under way. Returns whether a datagram has arrived. */
bool dgraft_driver_await_rest(struct dgraft_driver *driver);

/* driver_postpone.c */
/* Notes that the snapshot begun at `begun_ns` is complete. */
void dgraft_driver_rest_after_snapshot(struct dgraft_driver *driver, dgraft_time_ns begun_ns);
/* Returns whether a snapshot should wait, although the `log_bytes` since the last one justify it. */
bool dgraft_driver_postpones_snapshot(struct dgraft_driver *driver, uint64_t log_bytes);

/* driver_bookmark.c */
extern const struct dgraft_remembered dgraft_driver_nothing_remembered;
/* Returns whether the state machine has already applied an entry, according to its bookmark. */
bool dgraft_driver_has_applied(const struct dgraft_driver *driver, dgraft_index index);
/* Returns whether the state machine is ahead of the node, which must still read sessions and members from the log. */
bool dgraft_driver_machine_ahead(const struct dgraft_driver *driver);
/* Makes the state machine store a bookmark after it took the state of a snapshot that ends here. */
void dgraft_driver_set_bookmark(struct dgraft_driver *driver, struct dgraft_position position);
struct dgraft_bookmark dgraft_driver_bookmark_at(const struct dgraft_driver *driver, struct dgraft_position position,
                                                 uint64_t log_time_ns);
/* Returns false if the bookmark names another entry at this position. */
bool dgraft_driver_bookmark_fits(const struct dgraft_driver *driver, struct dgraft_position position,
                                 uint64_t log_time_ns);
/* Reports that. Returns FOREIGN. */
enum dgraft_status dgraft_driver_bookmark_differs(const struct dgraft_driver *driver, struct dgraft_why *why);
/* Checks the bookmark against the store's contents. */
enum dgraft_status dgraft_driver_check_bookmark(struct dgraft_driver *driver, const struct dgraft_found *found,
                                                struct dgraft_why *why);

#endif
