/* Hands committed, locally durable entries to the state machine: from the log cache, or after a restart from
 * segments. */
#include "applier_parts.h"

#include <assert.h>
#include <string.h>

/* Limits for one turn. A state machine may be slow: if there is a clock, the driver also stops after half of a
 * heartbeat interval, and then hands over fewer commands at once. */
#define APPLY_PER_TURN      4096u
#define APPLY_SCRATCH_BYTES (256u * 1024)

/* How many records ahead to prefetch. */
#define APPLY_AHEAD UINT64_C(16)

/* When to try again after entries could not be read. */
#define READ_RETRY_NS (200 * NS_PER_MS)

/* An entry to apply, from the log cache or a segment. It must not point to a slot: a brief turn may move the slots while
 * the batch before the entry is applied. */
struct to_apply {
    struct dgraft_position position;
    enum dgraft_entry_kind kind;
    const uint8_t *record;
    const uint8_t *payload; /* without the head of a session */
    uint32_t payload_bytes;
    struct dgraft_session_head head; /* of a command in a session; session 0: none */
    void *proposal;
};

static bool machine_is_blocked(const struct applier *applier)
{
    return applier->state_lost || applier->unstored_batch.at_ns != 0;
}

/* Hands a batch to the state machine. It has the commands among the entries up to `last`. */
static void apply_batch(struct applier *applier, size_t commands, dgraft_index last)
{
    const size_t stored = commands > 0 ? dgraft_applier_hand_over(applier, commands) : 0;
    if (machine_is_blocked(applier)) {
        dgraft_applier_abandon_batch(applier, commands);
    } else if (stored == commands) {
        dgraft_applier_finish_batch(applier, commands, last);
    } else {
        dgraft_applier_keep_unstored_batch(applier, last);
        dgraft_applier_finish_batch(applier, stored, applier->batch[stored].position.index - 1);
    }
}

/* Applies an entry that only affects the sessions. */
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
        assert(filtered);
        (void)filtered;
    }

    applier->applied++;
    atomic_store_explicit(&applier->machine_at, applier->applied, memory_order_release);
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
            applied->proposal = command->context;
        }
        if (dgraft_machine_answers(&applier->base->options.machine)) {
            applied->remembered = &applier->remembered[*commands];
            applied->remembered->size = 0;
        } else {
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

/* Checks that the state machine understands the commands that follow a SESSION entry. */
static bool check_version(const struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    const uint32_t version = dgraft_sessions_upgrade_in(entry->payload, entry->payload_bytes);
    if (dgraft_machine_understands(&applier->base->options.machine, version, pass->why)) {
        return true;
    }
    pass->result = APPLY_FATAL;
    return false;
}

static bool keeps_last_session_slot(const struct applier *applier)
{
    return applier->keeps_slot && applier->sessions.count == SESSIONS_MAX - 1 && !applier->base->closing;
}

/* Returns false if the state is lost, or the batch was not stored. */
static bool flush_batch(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    apply_batch(applier, pass->commands, last);
    pass->commands = 0;
    return !machine_is_blocked(applier);
}

/* Notes a command of a session that the state machine had applied before the start. */
static void skip_command(struct applier *applier, const struct to_apply *entry)
{
    dgraft_applier_omit_results(applier, entry->position.index);
    if (dgraft_machine_answers(&applier->base->options.machine)) {
        dgraft_sessions_remember(&applier->sessions, &entry->head, dgraft_sessions_lost_answer());
    }
}

/* Applies the next entry: adds it to the batch, or hands over the batch and applies the entry alone, or
 * only notes it if the machine has applied it already. Returns false, and changes nothing, if it cannot. */
static bool take_entry(struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    const struct dgraft_position position = entry->position;
    bool is_alone = false;
    const uint64_t log_time_ns = dgraft_record_log_time_ns(entry->record);
    if (position.index <= applier->unstored_batch.taken_to) { /* all else was done before its batch was rolled back */
        if (entry->kind == DGRAFT_ENTRY_COMMAND) {
            add_to_batch(applier, &pass->commands, entry);
        }
        return true;
    }
    if ((entry->kind == DGRAFT_ENTRY_SESSION &&
         (keeps_last_session_slot(applier) || !check_version(applier, pass, entry) ||
          !dgraft_sessions_reserve(&applier->sessions))) ||
        !check_bookmark(applier, pass, entry)) {
        return false;
    }
    if (log_time_ns >= applier->checkpoints.period_end_ns) {
        if ((pass->commands == 0 || dgraft_applier_period_ends_batch(applier, log_time_ns)) &&
            !flush_batch(applier, pass, position.index - 1)) {
            return false;
        }
        dgraft_applier_end_period(applier, position.index - 1, log_time_ns);
    }

    dgraft_sessions_advance(&applier->sessions, log_time_ns);
    switch (entry->kind) {
    case DGRAFT_ENTRY_NOOP:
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
    case DGRAFT_ENTRY_COMMAND:
        is_alone =
            entry->head.session != 0 && dgraft_sessions_look(&applier->sessions, &entry->head, NULL) != SESSION_FRESH;
        break;
    }

    if (is_alone) {
        /* The earlier try may be in the batch, and must be remembered first. */
        if (!flush_batch(applier, pass, position.index - 1)) {
            return false;
        }
        apply_alone(applier, entry);
        return true;
    }
    if (entry->head.session != 0) {
        (void)dgraft_sessions_take(&applier->sessions, &entry->head, position, NULL);
    }
    if (!dgraft_applier_has_applied(applier, position.index)) {
        add_to_batch(applier, &pass->commands, entry);
    } else if (entry->head.session != 0) {
        skip_command(applier, entry);
    }
    return true;
}

/* Describes a record that was checked when it was received or read. */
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

/* Returns a contiguous view of a gathered payload, and copies it if it has several pieces. */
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
    return entry->payload != NULL || entry->payload_bytes == 0;
}

/* Returns whether a command is in one piece, in no session, and in the current period of checkpoints. Nearly all are,
 * and go directly into the batch. */
static bool is_plain(const struct log_cache_slot *slot, uint64_t period_end_ns)
{
    return slot->entry.kind == DGRAFT_ENTRY_COMMAND && slot->gathered == NULL && slot->record != NULL &&
           dgraft_record_flags(slot->record) == 0 && dgraft_record_log_time_ns(slot->record) < period_end_ns;
}

/* Fetches later slots and the headers of their records, which sending and writing have pushed out of the processor's
 * cache. A header may span two of the processor's cache lines. Slots beyond the log cache's end have any address, which
 * does no harm. */
__attribute__((always_inline)) static inline void prefetch(const struct log_cache_slot *slots, size_t mask,
                                                           dgraft_index index)
{
    const uintptr_t header = (uintptr_t)slots[(index + APPLY_AHEAD) & mask].record;
    __builtin_prefetch(&slots[(index + 3 * APPLY_AHEAD) & mask]);
    __builtin_prefetch((const void *)header);
    __builtin_prefetch((const void *)(header + DGRAFT_RECORD_HEADER_BYTES - 1));
}

/* Adds the plain commands from `first` on to the batch, up to `last`. Returns how many. */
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
        last = applier->log->cache.end - 1;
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
            break;
        }
        if (is_plain(slot, applier->checkpoints.period_end_ns) && !dgraft_applier_has_applied(applier, index)) {
            const size_t taken = take_plain_commands(applier, pass->commands, index, last);
            pass->commands += taken;
            index += taken;
            continue;
        }
        bool in_scratch = slot->gathered != NULL && slot->gathered->piece_count != 1;
        if (in_scratch && pass->commands > 0) {
            break; /* the buffer holds one payload: it gets a batch of its own */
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

static bool apply_from_storage(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    struct log_read read;
    dgraft_index first = applier->applied + 1;
    dgraft_index max = applier->read_no_command ? APPLY_BATCH_MAX : applier->batch_max;
    if (dgraft_applier_has_applied(applier, first)) { /* no matter how slow the machine is */
        const dgraft_index left = applier->bookmark.position.index - applier->applied;
        max = dgraft_min(left, APPLY_BATCH_MAX);
    }

    last = dgraft_min(applier->applied + max, last);
    const enum dgraft_status status = dgraft_log_replay(applier->log, first, last, &applier->scratch, &read, pass->why);
    if (status == DGRAFT_STATUS_DAMAGED) {
        applier->retry_at_ns = applier->base->now_ns + READ_RETRY_NS; /* a snapshot may have to come first */
        pass->result = APPLY_DAMAGED;
    } else if (status == DGRAFT_STATUS_IO || status == DGRAFT_STATUS_NO_MEMORY) {
        dgraft_health_notice_unreadable(applier->base, first, status, pass->why);
        applier->retry_at_ns = applier->base->now_ns + READ_RETRY_NS;
    } else if (status != DGRAFT_OK) {
        pass->result = APPLY_FATAL;
    }
    if (status != DGRAFT_OK) {
        return false;
    }

    pass->commands = 0;
    size_t offset = 0;
    dgraft_index index = first;
    bool is_taken = read.count > 0;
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

/* Returns whether entries wait, and the state machine may get them now. */
static bool may_apply(const struct applier *applier, void *saving)
{
    const struct base *base = applier->base;
    return applier->applied < applier->apply_limit && !base->health.damage.reported && !machine_is_blocked(applier) &&
           base->now_ns >= applier->retry_at_ns && !dgraft_machine_save_is_urgent(&base->options.machine, saving);
}

enum apply_result dgraft_applier_run(struct applier *applier, void *saving, struct dgraft_why *why)
{
    struct apply_pass pass = {.result = APPLY_OK, .why = why};
    const dgraft_index before = applier->applied;

    /* Apply at least as many as arrived in this turn, or a node that lags would never catch up. */
    const dgraft_index max = dgraft_max(applier->arrived, APPLY_PER_TURN);
    applier->arrived = 0;
    dgraft_sender_flush_appends(applier->sender); /* large payloads return to their owners */
    dgraft_applier_check_loaded(applier);
    dgraft_applier_watch_unstored_batch(applier);
    if (!may_apply(applier, saving)) {
        return APPLY_OK;
    }
    if (!dgraft_bytes_reserve(&applier->scratch, APPLY_SCRATCH_BYTES)) {
        dgraft_base_request_turn(applier->base);
        return APPLY_OK;
    }

    const dgraft_time_ns until_ns = dgraft_base_clock_ns(applier->base) + dgraft_applier_turn_share_ns(applier);
    while (may_apply(applier, saving) && applier->applied - before < max &&
           dgraft_base_clock_ns(applier->base) < until_ns) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, applier->applied + 1);
        const bool is_cached = slot != NULL && slot->record != NULL;
        if (!(is_cached ? apply_from_cache(applier, &pass, applier->apply_limit)
                        : apply_from_storage(applier, &pass, applier->apply_limit))) {
            break;
        }
    }

    dgraft_applier_watch_loss(applier);
    dgraft_applier_watch_unstored_batch(applier);
    if (pass.result == APPLY_OK && may_apply(applier, saving) && !applier->base->health.halted) {
        dgraft_base_request_turn(applier->base);
    }
    return pass.result;
}

/* A follower writes first: the leader waits for the write, but no client here for the applied
 * entries. Not twice in a row, or a follower that always has something to write would never apply anything. */
bool dgraft_applier_yields(struct applier *applier)
{
    const bool waits = applier->base->leads || applier->requests->proposals.unanswered > 0 ||
                       applier->requests->reads.groups_count > 0 || applier->requests->reads.indexed.first != NULL ||
                       dgraft_forwarder_has_commands(applier->forwarder) ||
                       applier->checkpoints.loaded.index != 0; /* no call may use a loaded state before its check */
    applier->yielded = !applier->yielded && !waits && applier->applied < applier->apply_limit &&
                       dgraft_log_write_state(applier->log) == WRITE_READY;
    return applier->yielded;
}
