/* Applies committed, locally durable entries in order. They come from the log cache, or from the segments if they are
 * no longer in memory, as after a restart.
 *
 * Commands are collected in a batch. applier_batch.c gives that to the state machine, and applier_answers.c then
 * advances `applied` and answers the clients. The sessions and the members take each entry at once, so they are ahead
 * of `applied` while a batch is collected.
 *
 * A machine that stores its own state has a bookmark: the last entry that it has applied. After a start, entries up to
 * there are read only for the sessions and the members. */
#include "applier_parts.h"

#include <assert.h>
#include <string.h>

/* How many entries one turn applies. More would work off a backlog in fewer turns, but messages would wait longer. A
 * state machine may be slow, so if there is a clock, the turn also has a time limit (dgraft_applier_turn_share_ns). */
#define APPLY_PER_TURN 4096u

/* The buffer for entries that are read from the segments. It holds a full batch of records of 1 KiB, and grows for a
 * record that does not fit by itself. */
#define APPLY_SCRATCH_BYTES (256u * 1024)

/* How many records ahead to prefetch: far enough for a header to arrive from memory before the loop reaches it, and
 * near enough for it to stay in the processor's cache until then. */
#define APPLY_AHEAD UINT64_C(16)

/* When to try again after entries could not be read. Sooner would end a brief failure earlier, but burden a failing
 * disk with more reads. */
#define READ_RETRY_NS (200 * NS_PER_MS)

/* An entry to apply, from the log cache or a segment. It must not point to a slot: a brief turn may move the slots
 * while the batch before the entry is applied. */
struct to_apply {
    struct dgraft_position position;
    enum dgraft_entry_kind kind;
    const uint8_t *record;
    const uint8_t *payload; /* without the head of a session */
    uint32_t payload_bytes;
    struct dgraft_session_head head; /* of a command in a session; session 0: none */
    void *proposal;
};

/* Returns whether the state machine gets no commands now: its state is lost, or it has rolled a batch back, and the
 * pause before the next attempt is not over (applier_unstored.c). */
static bool machine_is_blocked(const struct applier *applier)
{
    return applier->state_lost || applier->unstored_batch.at_ns != 0;
}

/* Hands a batch to the state machine. It has the commands among the entries up to `last`. */
static void apply_batch(struct applier *applier, size_t commands, dgraft_index last)
{
    const size_t stored = commands > 0 ? dgraft_applier_hand_over(applier, commands) : 0;
    if (machine_is_blocked(applier)) {
        /* `applied` stays, so these entries are applied again after the rebuild or the pause. */
        dgraft_applier_abandon_batch(applier, commands);
    } else if (stored == commands) {
        dgraft_applier_finish_batch(applier, commands, last);
    } else {
        /* The machine has rolled back, as on a full disk. Only the entries before its first unstored command count. */
        dgraft_applier_keep_unstored_batch(applier, last);
        dgraft_applier_finish_batch(applier, stored, applier->batch[stored].position.index - 1);
    }
}

/* Applies an entry that the state machine does not get: a SESSION entry, or a command that its session filters out,
 * such as a retry of one that was applied [§6.3]. The batch before it must have been applied. */
static void apply_alone(struct applier *applier, const struct to_apply *entry)
{
    const struct session_done *done = NULL;
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    assert(applier->applied + 1 == entry->position.index);
    if (entry->kind == DGRAFT_ENTRY_SESSION) {
        dgraft_sessions_apply(&applier->sessions, entry->position.index, entry->payload, entry->payload_bytes);
        dgraft_base_note_change(applier->base);
    } else {
        const enum session_verdict verdict =
            dgraft_sessions_take(&applier->sessions, &entry->head, entry->position, &done);
        const bool filtered = dgraft_proposals_set_verdict(verdict, done, &reply);
        assert(filtered); /* take_entry has seen that it is not fresh */
        (void)filtered;
    }

    applier->applied++;
    atomic_store_explicit(&applier->machine_at, applier->applied, memory_order_release);

    /* A client may wait in two places: in the forwarder, if it submitted the entry on this node, and as a proposal in
     * the log, if this node appended it as the leader. */
    if (entry->kind == DGRAFT_ENTRY_SESSION) {
        dgraft_forwarder_note_session(applier->forwarder, applier->applied, entry->payload);
    } else {
        dgraft_forwarder_note_filtered(applier->forwarder, &entry->head, &reply);
    }
    dgraft_applier_answer_entry(applier, applier->applied, &reply);
}

/* Adds a command to the batch. */
static void add_to_batch(struct applier *applier, size_t *commands, const struct to_apply *entry)
{
    struct dgraft_applied *applied = &applier->batch[*commands];
    applied->position = entry->position; /* field by field: clearing the struct first costs as much as the rest */
    applied->tag = dgraft_record_tag(entry->record);
    applied->payload = entry->payload;
    applied->payload_bytes = entry->payload_bytes;
    applied->log_time_ns = dgraft_record_log_time_ns(entry->record);
    applied->session = entry->head.session;
    applied->sequence = entry->head.sequence;
    applied->remembered = NULL;
    applied->proposal = entry->proposal;
    applied->version = dgraft_sessions_version(&applier->sessions);
    if (entry->head.session != 0) {
        applier->in_sessions = true;
        struct driver_command *command = dgraft_forwarder_find(applier->forwarder, &entry->head);
        applier->awaiting[*commands] = command;
        if (command != NULL) {
            applied->proposal = command->context; /* it was submitted on this node, and `apply` gets its context */
        }
        if (dgraft_machine_answers(&applier->base->options.machine)) {
            applied->remembered = &applier->remembered[*commands]; /* it writes the answer for retries here */
            applied->remembered->size = 0;
        } else {
            /* The machine keeps its answers to itself, so they cannot be compared with other members'. */
            dgraft_applier_omit_results(applier, entry->position.index);
        }
    }
    (*commands)++;
}

/* One call of dgraft_applier_run. */
struct apply_pass {
    size_t commands; /* in the batch */
    enum apply_result result;
    struct dgraft_why *why;
};

/* Checks that the state machine has not applied another entry at this position. That shows here only if the entry was
 * damaged when the node started. */
static bool check_bookmark(const struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    if (dgraft_applier_bookmark_fits(applier, entry->position, dgraft_record_log_time_ns(entry->record))) {
        return true;
    }
    (void)dgraft_applier_bookmark_differs(applier, pass->why);
    pass->result = APPLY_FATAL;
    return false;
}

/* A SESSION entry may raise the version of the cluster's commands. Checks that the state machine understands that
 * version; otherwise this node must halt, or it would misread the commands that follow. */
static bool check_version(const struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    const uint32_t version = dgraft_sessions_upgrade_in(entry->payload, entry->payload_bytes);
    if (dgraft_machine_understands(&applier->base->options.machine, version, pass->why)) {
        return true;
    }
    pass->result = APPLY_FATAL;
    return false;
}

/* Returns whether a snapshot is about to begin that needs the last free slot of the session table for its own data
 * (snapshotter_extras.c). A node that is closing makes no snapshot. */
static bool keeps_last_session_slot(const struct applier *applier)
{
    return applier->keeps_slot && applier->sessions.count == SESSIONS_MAX - 1 && !applier->base->closing;
}

/* Returns whether a SESSION entry can be applied now. If it cannot, it is tried again in a later turn, unless the
 * result of the pass is FATAL. */
static bool prepare_session_entry(struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    if (keeps_last_session_slot(applier)) {
        return false; /* the entry may open a session, which would take that slot */
    }
    if (!check_version(applier, pass, entry)) {
        return false;
    }
    return dgraft_sessions_reserve(&applier->sessions); /* so that opening a session cannot fail later */
}

/* Applies the batch, and with it all entries up to `last`. Returns false if the state is lost, or the batch was not
 * stored. */
static bool flush_batch(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    apply_batch(applier, pass->commands, last);
    pass->commands = 0;
    return !machine_is_blocked(applier);
}

/* Ends the period of checkpoints (applier_checkpoints.c) before the entry at `index`. Returns false if the batch before
 * that entry has failed. */
static bool end_period_before(struct applier *applier, struct apply_pass *pass, dgraft_index index,
                              uint64_t log_time_ns)
{
    /* A checkpoint needs all earlier entries applied. That is free if the batch is empty. Otherwise it takes a call of
     * the machine, and one whose commit is slow leaves some checkpoints out instead. */
    const bool takes_checkpoint = pass->commands == 0 || dgraft_applier_period_ends_batch(applier, log_time_ns);
    if (takes_checkpoint && !flush_batch(applier, pass, index - 1)) {
        return false;
    }
    dgraft_applier_end_period(applier, index - 1, log_time_ns);
    return true;
}

/* Notes a command of a session that the state machine had applied before the start. This process has never seen its
 * answer, so it can neither compare that with other members' nor repeat it for a retry. */
static void skip_command(struct applier *applier, const struct to_apply *entry)
{
    dgraft_applier_omit_results(applier, entry->position.index);
    if (dgraft_machine_answers(&applier->base->options.machine)) {
        dgraft_sessions_remember(&applier->sessions, &entry->head, dgraft_sessions_lost_answer());
    }
}

/* Takes a command that is in no session, or is new in its session. */
static void take_fresh_command(struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    if (entry->head.session != 0) { /* noted at once, so that a retry within this batch is recognized */
        (void)dgraft_sessions_take(&applier->sessions, &entry->head, entry->position, NULL);
    }

    if (!dgraft_applier_has_applied(applier, entry->position.index)) {
        add_to_batch(applier, &pass->commands, entry);
    } else if (entry->head.session != 0) {
        skip_command(applier, entry); /* the machine's stored state has it already */
    }
}

/* Applies the next entry: adds it to the batch, or hands over the batch and applies the entry alone, or only notes it
 * if the machine has applied it already. Returns false if the entry was not taken, which ends the pass. */
static bool take_entry(struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    const struct dgraft_position position = entry->position;
    bool is_alone = false;
    const uint64_t log_time_ns = dgraft_record_log_time_ns(entry->record);

    /* The machine has rolled this entry's batch back. The sessions and the members have the entry, and must not take it
     * twice: a session would then regard the command as a retry. */
    if (position.index <= applier->unstored_batch.taken_to) {
        if (entry->kind == DGRAFT_ENTRY_COMMAND) {
            add_to_batch(applier, &pass->commands, entry);
        }
        return true;
    }

    if (entry->kind == DGRAFT_ENTRY_SESSION && !prepare_session_entry(applier, pass, entry)) {
        return false;
    }
    if (!check_bookmark(applier, pass, entry)) {
        return false;
    }
    const bool begins_period = log_time_ns >= applier->checkpoints.period_end_ns;
    if (begins_period && !end_period_before(applier, pass, position.index, log_time_ns)) {
        return false;
    }

    /* Sessions expire by the log's time, so that all members end them at the same entry [§6.3]. */
    dgraft_sessions_advance(&applier->sessions, log_time_ns);

    /* Any entry but a command is noted as a change, so that the chores run, and a new status precedes the next
     * answer. */
    switch (entry->kind) {
    case DGRAFT_ENTRY_NOOP: /* a no-op or a membership does not end the batch; it counts as applied with the batch */
        dgraft_base_note_change(applier->base);
        return true;
    case DGRAFT_ENTRY_MEMBERSHIP: {
        dgraft_base_note_change(applier->base);
        const dgraft_node_set before = dgraft_peers_applied_ids(applier->peers);
        dgraft_peers_apply_members(applier->peers, position.index, entry->payload, entry->payload_bytes);
        dgraft_applier_note_removed(applier, before);
        return true;
    }
    case DGRAFT_ENTRY_SESSION:
        is_alone = true;
        break;
    case DGRAFT_ENTRY_COMMAND: /* unless it is fresh, its session answers it instead of the machine */
        is_alone =
            entry->head.session != 0 && dgraft_sessions_look(&applier->sessions, &entry->head, NULL) != SESSION_FRESH;
        break;
    }

    if (is_alone) {
        /* The batch comes first: it may hold a retry's first try, whose answer must be remembered by then. */
        if (!flush_batch(applier, pass, position.index - 1)) {
            return false;
        }
        apply_alone(applier, entry);
        return true;
    }
    take_fresh_command(applier, pass, entry);
    return true;
}

/* Describes a record that was checked when it was received or read. The payload of a command in a session begins with
 * the session's id and the sequence number. `slot` is the entry's place in the log cache; NULL: it has none. */
static inline struct to_apply view_record(const struct dgraft_entry *entry, const uint8_t *record,
                                          const struct log_cache_slot *slot)
{
    const uint8_t *payload = record + DGRAFT_RECORD_HEADER_BYTES;
    const uint32_t head_bytes =
        (dgraft_record_flags(record) & DGRAFT_RECORD_IN_SESSION) != 0 ? DGRAFT_SESSION_BYTES : 0;
    return (struct to_apply){.position = {entry->index, entry->term},
                             .kind = entry->kind,
                             .record = record,
                             .payload = payload + head_bytes,
                             .payload_bytes = entry->payload_bytes - head_bytes,
                             .head = {.session = head_bytes > 0 ? dgraft_get_u64(payload) : 0,
                                      .sequence = head_bytes > 0 ? dgraft_get_u64(payload + 8) : 0},
                             .proposal = slot != NULL && slot->proposal != NULL ? slot->proposal->context : NULL};
}

/* A gathered payload was not copied into the log cache, but stays in the pieces of its proposal. Returns it in one
 * piece, as the state machine needs it; NULL if there is no memory for joining several. */
static const uint8_t *gathered_payload(struct applier *applier, const struct log_cache_slot *slot)
{
    const struct dgraft_proposal *proposal = slot->gathered;
    if (proposal->piece_count == 1) {
        return proposal->pieces[0].iov_base;
    }
    if (!dgraft_bytes_reserve(&applier->scratch, slot->entry.payload_bytes)) {
        return NULL;
    }

    uint8_t *at = applier->scratch.bytes;
    for (size_t i = 0; i < proposal->piece_count; i++) {
        if (proposal->pieces[i].iov_len > 0) { /* an empty piece may have no address */
            memcpy(at, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
            at += proposal->pieces[i].iov_len;
        }
    }
    return applier->scratch.bytes;
}

/* Gets the entry of a slot. Returns false if there is no memory. */
static bool view_slot(struct applier *applier, const struct log_cache_slot *slot, struct to_apply *entry)
{
    *entry = view_record(&slot->entry, slot->record, slot);
    if (slot->gathered != NULL) {
        entry->payload = gathered_payload(applier, slot);
    }
    return entry->payload != NULL || entry->payload_bytes == 0; /* an empty payload needs no address */
}

/* Returns whether a slot has a command that needs none of the steps of take_entry, and goes straight into the batch. */
static inline bool is_plain(const struct log_cache_slot *slot, uint64_t period_end_ns)
{
    if (slot->entry.kind != DGRAFT_ENTRY_COMMAND) {
        return false;
    }
    if (slot->gathered != NULL || slot->record == NULL) {
        return false; /* its payload is still in its proposal, or only on the disk */
    }
    if (dgraft_record_flags(slot->record) != 0) {
        return false; /* it is in a session, which must check that it is no retry */
    }
    return dgraft_record_log_time_ns(slot->record) < period_end_ns; /* otherwise a checkpoint comes before it */
}

/* Fetches later slots and the headers of their records, which sending and writing have pushed out of the processor's
 * cache. A slot is fetched further ahead, because it holds the header's address. A header may span two of the
 * processor's cache lines. Slots beyond the log cache's end hold stale addresses, but a prefetch cannot fault. */
__attribute__((always_inline)) static inline void prefetch(const struct log_cache_slot *slots, size_t mask,
                                                           dgraft_index index)
{
    const uintptr_t header = (uintptr_t)slots[(index + APPLY_AHEAD) & mask].record;
    __builtin_prefetch(&slots[(index + 3 * APPLY_AHEAD) & mask]);
    __builtin_prefetch((const void *)header);
    __builtin_prefetch((const void *)(header + DGRAFT_RECORD_HEADER_BYTES - 1));
}

/* Adds the plain commands from `first` on to the batch, up to `last`, and returns how many. This is a quicker form of
 * take_entry and add_to_batch. The batch has `commands` already. */
static size_t take_plain_commands(struct applier *applier, size_t commands, dgraft_index first, dgraft_index last)
{
    const struct log_cache_slot *const slots = applier->log->cache.slots;
    const size_t mask = applier->log->cache.capacity - 1;
    const dgraft_index last_that_fits = first + (applier->batch_max - commands) - 1;
    const uint64_t period_end_ns = applier->checkpoints.period_end_ns;
    const uint32_t version = dgraft_sessions_version(&applier->sessions);
    struct dgraft_applied *applied = &applier->batch[commands];
    dgraft_index index = first;

    last = dgraft_min(last, last_that_fits);
    if (last >= applier->log->cache.end) {
        last = applier->log->cache.end - 1; /* the loop indexes the ring without checking its bounds */
    }

    for (; index <= last && is_plain(&slots[index & mask], period_end_ns); index++, applied++) {
        const struct log_cache_slot *slot = &slots[index & mask];
        prefetch(slots, mask, index);
        applied->position.index = index;
        applied->position.term = slot->entry.term;
        applied->tag = dgraft_record_tag(slot->record);
        applied->payload = slot->record + DGRAFT_RECORD_HEADER_BYTES;
        applied->payload_bytes = slot->entry.payload_bytes;
        applied->log_time_ns = dgraft_record_log_time_ns(slot->record);
        applied->session = 0;
        applied->sequence = 0;
        applied->remembered = NULL;
        applied->proposal = slot->proposal != NULL ? slot->proposal->context : NULL;
        applied->version = version;

        /* Sessions expire as in take_entry. The test spares the call for a command with the time of the one before. */
        if (applied->log_time_ns > applier->sessions.log_time_ns) {
            dgraft_sessions_advance(&applier->sessions, applied->log_time_ns);
        }
    }
    return (size_t)(index - first);
}

/* Applies one batch from the log cache, up to `last`. Returns false if it could not take an entry. */
static bool apply_from_cache(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    pass->commands = 0;
    bool is_taken = true;
    dgraft_index index = applier->applied + 1;
    while (index <= last && pass->commands < applier->batch_max) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, index);
        struct to_apply entry;
        if (slot == NULL || slot->record == NULL) {
            break; /* the next batch is read from the segments */
        }

        /* Up to the machine's bookmark, commands must be skipped, which only take_entry does. */
        if (is_plain(slot, applier->checkpoints.period_end_ns) && !dgraft_applier_has_applied(applier, index)) {
            const size_t taken = take_plain_commands(applier, pass->commands, index, last);
            pass->commands += taken;
            index += taken;
            continue;
        }

        /* A payload in several pieces is joined in the scratch buffer. That holds only one, so such a command gets a
         * batch of its own: the batch ends before it, and after it. */
        const bool in_scratch = slot->gathered != NULL && slot->gathered->piece_count != 1;
        if (in_scratch && pass->commands > 0) {
            break;
        }
        prefetch(applier->log->cache.slots, applier->log->cache.capacity - 1, index);
        is_taken = view_slot(applier, slot, &entry) && take_entry(applier, pass, &entry);
        if (!is_taken) {
            break;
        }
        index++;
        if (in_scratch) {
            break;
        }
    }

    apply_batch(applier, pass->commands, index - 1);
    return is_taken;
}

/* Returns how many entries to read from the segments at once. `batch_max` suits the machine's speed, but would make the
 * reads needlessly small for entries that the machine does not get. */
static dgraft_index entries_to_read(const struct applier *applier)
{
    if (dgraft_applier_has_applied(applier, applier->applied + 1)) {
        const dgraft_index skipped = applier->bookmark.position.index - applier->applied;
        return dgraft_min(skipped, APPLY_BATCH_MAX);
    }
    if (applier->read_no_command) {
        return APPLY_BATCH_MAX; /* more of the same may follow: a restored log can begin with many no-ops */
    }
    return applier->batch_max;
}

static void note_failed_read(struct applier *applier, struct apply_pass *pass, dgraft_index first,
                             enum dgraft_status status)
{
    if (status == DGRAFT_STATUS_DAMAGED) {
        /* The driver now fetches the entry from another member. That takes time: a snapshot may have to come first. */
        applier->retry_at_ns = applier->base->now_ns + READ_RETRY_NS;
        pass->result = APPLY_DAMAGED;
    } else if (status == DGRAFT_STATUS_IO || status == DGRAFT_STATUS_NO_MEMORY) {
        /* This may be transient. The node halts only if I/O errors go on for long. */
        dgraft_health_notice_unreadable(applier->base, first, status, pass->why);
        applier->retry_at_ns = applier->base->now_ns + READ_RETRY_NS;
    } else {
        pass->result = APPLY_FATAL; /* neither waiting nor a repair would help */
    }
}

/* Applies one batch from the segments, up to `last`. Returns false if it could not read or take an entry. */
static bool apply_from_storage(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    struct log_read read;
    const dgraft_index first = applier->applied + 1;
    last = dgraft_min(applier->applied + entries_to_read(applier), last);
    const enum dgraft_status status = dgraft_log_replay(applier->log, first, last, &applier->scratch, &read, pass->why);
    if (status != DGRAFT_OK) {
        note_failed_read(applier, pass, first, status);
        return false;
    }

    /* If more commands were read than a batch may have, the rest is read again for the next one. */
    pass->commands = 0;
    size_t offset = 0;
    dgraft_index index = first;
    bool is_taken = read.count > 0; /* an empty read ends the pass, which would only repeat it */
    for (; index < first + read.count && pass->commands < applier->batch_max; index++) {
        const uint8_t *bytes = applier->scratch.bytes + offset;
        struct dgraft_record record;
        const enum dgraft_refusal refusal = dgraft_record_decode_header(bytes, read.bytes - offset, &record);
        assert(refusal == DGRAFT_ACCEPT); /* storage has checked it */
        (void)refusal;
        offset += dgraft_record_bytes(record.entry.payload_bytes);
        const struct to_apply entry =
            view_record(&record.entry, bytes, dgraft_log_cache_at(&applier->log->cache, index));
        is_taken = take_entry(applier, pass, &entry);
        if (!is_taken) {
            break;
        }
    }

    applier->read_no_command = pass->commands == 0;
    apply_batch(applier, pass->commands, index - 1);
    return is_taken;
}

/* Applies the next batch. Returns false if no further one should follow in this turn. */
static bool apply_next_batch(struct applier *applier, struct apply_pass *pass)
{
    const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, applier->applied + 1);
    const bool is_cached = slot != NULL && slot->record != NULL;
    return is_cached ? apply_from_cache(applier, pass, applier->apply_limit)
                     : apply_from_storage(applier, pass, applier->apply_limit);
}

/* Returns whether entries wait, and the state machine may get them now. `saving` is the machine's handle of a snapshot
 * that it is writing; NULL: none. */
static bool may_apply(const struct applier *applier, void *saving)
{
    const struct base *base = applier->base;
    if (applier->applied >= applier->apply_limit || machine_is_blocked(applier)) {
        return false;
    }
    if (base->health.damage.reported) {
        return false; /* the log is damaged, and is not read until the storage has been opened again */
    }
    if (base->now_ns < applier->retry_at_ns) {
        return false; /* a read has failed lately, or the machine could not load a snapshot */
    }

    /* During a save, the machine keeps a copy of all that commands change. It says when those take too much memory. */
    return !dgraft_machine_save_is_urgent(&base->options.machine, saving);
}

enum apply_result dgraft_applier_run(struct applier *applier, void *saving, struct dgraft_why *why)
{
    struct apply_pass pass = {.result = APPLY_OK, .why = why};
    const dgraft_index before = applier->applied;

    /* Apply at least as many as arrived in this turn, or a node that lags would never catch up. */
    const dgraft_index max = dgraft_max(applier->arrived, APPLY_PER_TURN);
    applier->arrived = 0;

    /* An answer returns a gathered payload to its owner, so no append that is still queued may point to it. */
    dgraft_sender_flush_appends(applier->sender);
    dgraft_applier_check_loaded(applier); /* a loaded state can match its saved digest only until the next command */
    dgraft_applier_watch_unstored_batch(applier); /* the pause after a rollback may be over */
    if (!may_apply(applier, saving)) {
        return APPLY_OK;
    }
    if (!dgraft_bytes_reserve(&applier->scratch, APPLY_SCRATCH_BYTES)) {
        dgraft_base_request_turn(applier->base); /* there may be memory by then */
        return APPLY_OK;
    }

    const dgraft_time_ns until_ns = dgraft_base_clock_ns(applier->base) + dgraft_applier_turn_share_ns(applier);
    while (may_apply(applier, saving) && applier->applied - before < max &&
           dgraft_base_clock_ns(applier->base) < until_ns) {
        if (!apply_next_batch(applier, &pass)) {
            break;
        }
    }

    /* No batch is under way now, so `applied` may go back for a lost state. The pass may also have completed a rebuild,
     * or stored a batch that was rolled back. */
    dgraft_applier_watch_loss(applier);
    dgraft_applier_watch_unstored_batch(applier);

    /* If entries are left, the next turn must not wait for a message or a timer. But an entry that has failed would
     * fail again at once, and the loop would spin. A node that has halted may never get past its next entry either, so
     * it applies only in turns that come anyway. */
    if (pass.result == APPLY_OK && may_apply(applier, saving) && !applier->base->health.halted) {
        dgraft_base_request_turn(applier->base);
    }
    return pass.result;
}

/* Returns whether anything on this node waits for entries to be applied. */
static bool is_applying_awaited(const struct applier *applier)
{
    const struct requests *requests = applier->requests;
    if (applier->base->leads || requests->proposals.unanswered > 0) {
        return true; /* a leader answers its clients by applying, and a former one may still owe answers */
    }
    if (requests->reads.groups_count > 0 || requests->reads.indexed.first != NULL) {
        return true; /* a read is answered once its read index is applied [§6.4] */
    }
    if (dgraft_forwarder_has_commands(applier->forwarder)) {
        return true; /* a command that was submitted here ends when this node has applied it */
    }
    return applier->checkpoints.loaded.index != 0; /* no call may use a loaded state before the next pass checks it */
}

/* A follower writes before it applies, because the leader waits for the write, and usually nobody waits here for the
 * applied entries. It does not yield twice in a row, or one that always has something to write would never apply. */
bool dgraft_applier_yields(struct applier *applier)
{
    const bool may_yield = !is_applying_awaited(applier) && !applier->yielded;
    const bool has_entries = applier->applied < applier->apply_limit;
    applier->yielded = may_yield && has_entries && dgraft_log_write_state(applier->log) == WRITE_READY;
    return applier->yielded;
}
