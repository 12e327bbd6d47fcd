/* Hands committed, locally durable entries to the state machine: from the log cache, or after a restart from
 * segments. */
#include "applier.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

#define XXH_INLINE_ALL /* answers are short: a call would cost more than their hash */
#include <xxhash.h>

/* Limits for one turn. A state machine may be slow: if there is a clock, the driver also stops after half of a
 * heartbeat interval, and then hands over fewer commands at once. */
#define APPLY_PER_TURN      4096u
#define APPLY_SCRATCH_BYTES (256u * 1024)
#define SHARE_MIN_NS        (100 * NS_PER_US)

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

/* Answers the proposal of an applied entry, and releases a payload that was read in place. */
static inline void answer_applied(struct applier *applier, dgraft_index index, struct dgraft_proposal_answer *reply)
{
    struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, index);
    if (slot == NULL || (slot->proposal == NULL && slot->gathered == NULL)) {
        return;
    }

    reply->leader = applier->base->identity.node;
    if (reply->position.index == 0) {
        reply->position = (struct dgraft_position){slot->entry.index, slot->entry.term};
    }

    dgraft_proposals_answer_slot(applier->requests, slot, reply);
    if (slot->gathered != NULL) {
        dgraft_proposals_release(applier->requests, dgraft_log_cache_forget_payload(&applier->log->cache, slot));
    }
}

static dgraft_time_ns turn_share_ns(const struct applier *applier)
{
    const dgraft_time_ns half = applier->base->options.core.heartbeat_interval_ns / 2;
    return dgraft_max(half, SHARE_MIN_NS);
}

static void double_batch(struct applier *applier)
{
    applier->batch_max = dgraft_min32(2 * applier->batch_max, APPLY_BATCH_MAX);
}

/* A durable machine pays for a commit in each call, so only the time beyond twice that cost makes a call slow. The cost
 * is that of the quickest call, until it shows to be higher: with one command, or because half as many took as long. */
static void adapt_durable_batch(struct applier *applier, size_t commands, dgraft_time_ns took_ns)
{
    struct apply_cost *cost = &applier->cost;
    if (commands == 1 || took_ns < cost->fixed_ns || (cost->slow_ns != 0 && took_ns > cost->slow_ns / 4 * 3)) {
        cost->fixed_ns = took_ns;
    }
    cost->slow_ns = took_ns > 2 * cost->fixed_ns + turn_share_ns(applier) ? took_ns : 0;
    if (cost->slow_ns != 0) {
        applier->batch_max = ((uint32_t)commands + 1) / 2;
    } else if (commands >= applier->batch_max) {
        double_batch(applier);
    }
}

/* Adapts the number of commands per call to how long the state machine took: doubles it after a quick call, and halves
 * it after a slow one. */
static void adapt_batch(struct applier *applier, size_t commands, dgraft_time_ns took_ns)
{
    const struct base *base = applier->base;
    if (base->options.machine.apply_durably != NULL) {
        adapt_durable_batch(applier, commands, took_ns);
    } else if (took_ns > turn_share_ns(applier)) {
        applier->batch_max = commands > 1 ? (uint32_t)commands / 2 : 1;
    } else if (took_ns < turn_share_ns(applier) / 4 && applier->batch_max < APPLY_BATCH_MAX) {
        double_batch(applier);
    }
    if (took_ns > base->options.core.election_timeout_ns / 2 && base->now_ns >= applier->warn_at_ns) {
        applier->warn_at_ns = base->now_ns + APPLY_WARN_EVERY_NS;
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "the state machine took %llu ms to apply %zu command%s",
                        (unsigned long long)(took_ns / NS_PER_MS), commands, commands == 1 ? "" : "s");
    }
}

void dgraft_applier_set_hook(struct applier *applier, apply_hook *hook, void *context)
{
    applier->hook = hook;
    applier->hook_context = context;
}

/* Calls the state machine. Another thread may run brief turns meanwhile. Returns false if it has rolled back. */
static bool run_machine(struct applier *applier, size_t commands, const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    struct dgraft_bookmark stored = *bookmark;
    if (bookmark->position.index > applier->stored.handed_to) {
        applier->stored.handed_to = bookmark->position.index;
    }
    if (dgraft_forwarder_has_commands(applier->forwarder)) { /* a caller's commands end within `apply` */
        dgraft_base_before_answer(applier->base);
    }

    const bool beside = dgraft_base_begin_apply(applier->base);
    if (applier->stored.owes_empty_marker && commands > 0) {
        applier->stored.owes_empty_marker = dgraft_initial_state_mark(applier->base->options.fs, applier->base->path,
                                                                      INITIAL_STATE_EMPTY, NULL) != DGRAFT_OK;
    }
    if (applier->hook != NULL) {
        applier->hook(applier->hook_context, applier->batch, commands,
                      machine->apply_durably != NULL ? bookmark : NULL);
    } else if (machine->apply_durably != NULL) {
        machine->apply_durably(machine->context, applier->batch, commands, bookmark);
    } else {
        machine->apply(machine->context, applier->batch, commands);
    }
    if (beside) {
        dgraft_base_end_apply(applier->base);
        dgraft_applier_resume(applier);
    }
    if (machine->apply_durably != NULL) { /* the smallest command may have taken much of the disk */
        dgraft_base_note_change(applier->base);
    }

    const bool rolled_back = machine->extension != NULL && machine->extension->rolled_back != NULL &&
                             machine->extension->rolled_back(machine->context, &stored, &applier->unstored_batch.why);
    if (!dgraft_applier_notice_loss(applier) && machine->apply_durably != NULL &&
        !dgraft_applier_has_applied(applier, stored.position.index)) {
        applier->bookmark = stored;
    }
    return !rolled_back;
}

static void count_bytes(struct applier *applier, size_t commands)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < commands; i++) {
        bytes += applier->batch[i].payload_bytes;
    }
    dgraft_counter_add(&applier->base->metrics.applied_bytes, bytes);
}

/* Returns how many of the commands count, unless the state is lost. A smaller batch may fit where this one has not. */
static size_t hand_over(struct applier *applier, size_t commands)
{
    const struct dgraft_applied *newest = &applier->batch[commands - 1];
    const struct dgraft_bookmark bookmark = dgraft_applier_bookmark_at(applier, newest->position, newest->log_time_ns);
    const dgraft_time_ns began_ns = dgraft_base_machine_clock_ns(applier->base);
    dgraft_applier_omit_repeated(applier, commands);
    if (!run_machine(applier, commands, &bookmark)) {
        size_t stored = 0;
        while (stored + 1 < commands && dgraft_applier_has_applied(applier, applier->batch[stored].position.index)) {
            stored++;
        }
        applier->batch_max = ((uint32_t)commands + 1) / 2;
        return stored;
    }

    const dgraft_time_ns took_ns = dgraft_base_machine_clock_ns(applier->base) - began_ns;
    const dgraft_time_ns ended_ns = began_ns + took_ns + dgraft_machine_waited_ns(&applier->base->options.machine);
    dgraft_histogram_add(&applier->base->metrics.apply, took_ns, 1);
    dgraft_metrics_time_callback(&applier->base->metrics, CALLBACK_APPLY, took_ns);
    dgraft_metrics_note_applied(&applier->base->metrics, bookmark.position.index,
                                dgraft_max(ended_ns, applier->base->now_ns));
    count_bytes(applier, commands);
    adapt_batch(applier, commands, took_ns);
    return commands;
}

bool dgraft_applier_save_bookmark(struct applier *applier, struct dgraft_position position)
{
    const struct dgraft_bookmark bookmark =
        dgraft_applier_bookmark_at(applier, position, applier->sessions.log_time_ns);
    return applier->base->options.machine.apply_durably == NULL ||
           dgraft_applier_has_applied(applier, position.index) || run_machine(applier, 0, &bookmark);
}

/* Returns the remembered answer to a command; NULL if the machine is durable by itself and remembers its own. */
static const struct dgraft_remembered *remembered(const struct dgraft_applied *applied)
{
    static const struct dgraft_remembered nothing = {.size = 0};
    return applied->session != 0 && applied->remembered == NULL ? &nothing : applied->remembered;
}

/* Returns the last applied entry, up to `last`, whose proposal waits for an answer; 0: no proposal waits. */
static dgraft_index last_awaited(const struct applier *applier, dgraft_index last)
{
    for (; last > applier->applied; last--) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, last);
        if (slot != NULL && slot->proposal != NULL) {
            return last;
        }
    }
    return 0;
}

/* Answers the proposals of applied entries up to `last`, the last one that is awaited; `applied` advances with each.
 * None of them may be in a session, or be read in place. */
static void answer_run(struct applier *applier, dgraft_index last)
{
    const struct log_cache *cache = &applier->log->cache;
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->base->identity.node};
    uint64_t answered = last > applier->applied ? last - applier->applied : 0; /* counted once, for speed */

    while (applier->applied < last) {
        const dgraft_index index = ++applier->applied;
        struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        if (slot != NULL && slot->proposal != NULL) {
            reply.more = index < last;
            reply.position = (struct dgraft_position){index, slot->entry.term};
            struct dgraft_proposal *proposal = slot->proposal;
            slot->proposal = NULL;
            dgraft_proposals_answer_uncounted(applier->requests, proposal, &reply);
        } else {
            answered--;
        }
    }
    dgraft_counter_add(&applier->base->metrics.proposals[DGRAFT_PROPOSAL_COMMITTED], answered);
}

/* An empty answer adds nothing to a checkpoint. */
static uint64_t hash_answer(const struct dgraft_applied *applied)
{
    const struct dgraft_remembered *answer = applied->remembered;
    return answer->size != 0 ? XXH3_64bits_withSeed(answer->bytes, answer->size, applied->position.index) : 0;
}

/* Remembers the answers to the commands of the batch that are in sessions, and ends those that were submitted here. */
static void finish_in_sessions(struct applier *applier, size_t commands)
{
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->forwarder->leader};
    for (size_t i = 0; i < commands; i++) {
        const struct dgraft_applied *applied = &applier->batch[i];
        if (applied->remembered != NULL) {
            const struct dgraft_session_head head = {applied->session, applied->sequence};
            assert(applied->remembered->size <= DGRAFT_SESSION_ANSWER_BYTES_MAX);
            dgraft_sessions_remember(&applier->sessions, &head, applied->remembered);
            if (applied->position.index > applier->checkpoints.after) { /* a batch may span periods */
                applier->checkpoints.results += hash_answer(applied);
            }
        }
        if (applied->position.index <= applier->may_have_applied.index) {
            dgraft_applier_omit_results(applier, applied->position.index);
        }
        if (applied->session != 0 && applier->awaiting[i] != NULL) {
            reply.position = applied->position;
            reply.remembered = remembered(applied);
            reply.more = i + 1 < commands && applier->batch[i + 1].session != 0 && applier->awaiting[i + 1] != NULL;
            dgraft_forwarder_finish(applier->forwarder, applier->awaiting[i], &reply);
        }
    }
}

/* After the state was lost in a batch: ends the commands whose callers have their results already. The others end when
 * they are applied again. */
static void abandon_batch(struct applier *applier, size_t commands)
{
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->forwarder->leader};
    for (size_t i = 0; i < commands; i++) {
        struct driver_command *command = applier->batch[i].session != 0 ? applier->awaiting[i] : NULL;
        if (command != NULL && atomic_load(&command->state) == COMMAND_ENDED) {
            reply.position = applier->batch[i].position;
            reply.remembered = applier->batch[i].remembered;
            dgraft_forwarder_finish(applier->forwarder, command, &reply);
        }
    }
}

/* Remembers the answers to the batch's commands in sessions, then answers the proposals up to `last`. */
static void finish_batch(struct applier *applier, size_t commands, dgraft_index last)
{
    size_t next = 0;
    atomic_store_explicit(&applier->machine_at, last, memory_order_release);
    const bool in_sessions = applier->in_sessions;
    applier->in_sessions = false;
    if (in_sessions) {
        finish_in_sessions(applier, commands);
    }
    if (applier->requests->proposals.unanswered == 0 && applier->log->cache.gathered == 0) {
        applier->applied = last; /* no proposal waits */
        return;
    }

    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    const dgraft_index awaited = last_awaited(applier, last);
    if (!in_sessions && applier->log->cache.gathered == 0) {
        answer_run(applier, awaited);
        applier->applied = last;
    }

    while (applier->applied < last) {
        applier->applied++;
        reply.more = applier->applied < awaited;
        reply.position.index = 0;
        reply.remembered = NULL;
        if (next < commands && applier->batch[next].position.index == applier->applied) {
            reply.remembered = remembered(&applier->batch[next]);
            next++;
        }
        answer_applied(applier, applier->applied, &reply);
    }
}

static bool is_halted(const struct applier *applier)
{
    return applier->state_lost || applier->unstored_batch.at_ns != 0;
}

/* Hands a batch to the state machine. It has the commands among the entries up to `last`. */
static void apply_batch(struct applier *applier, size_t commands, dgraft_index last)
{
    const size_t stored = commands > 0 ? hand_over(applier, commands) : 0;
    if (is_halted(applier)) {
        abandon_batch(applier, commands);
    } else if (stored == commands) {
        finish_batch(applier, commands, last);
    } else {
        dgraft_applier_keep_unstored_batch(applier, last);
        finish_batch(applier, stored, applier->batch[stored].position.index - 1);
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
    answer_applied(applier, applier->applied, &reply);
}

/* Adds a command to the batch. */
static void batch_add(struct applier *applier, size_t *commands, const struct to_apply *entry)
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
static bool is_the_machines(const struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    if (dgraft_applier_bookmark_fits(applier, entry->position, dgraft_record_log_time_ns(entry->record))) {
        return true;
    }
    (void)dgraft_applier_bookmark_differs(applier, pass->why);
    pass->result = APPLY_FATAL;
    return false;
}

/* Checks that the state machine understands the commands that follow a SESSION entry. */
static bool is_understood(const struct applier *applier, struct apply_pass *pass, const struct to_apply *entry)
{
    const uint32_t version = dgraft_sessions_upgrade_in(entry->payload, entry->payload_bytes);
    if (dgraft_machine_understands(&applier->base->options.machine, version, pass->why)) {
        return true;
    }
    pass->result = APPLY_FATAL;
    return false;
}

static bool holds_last_slot(const struct applier *applier)
{
    return applier->keeps_slot && applier->sessions.count == SESSIONS_MAX - 1 && !applier->base->closing;
}

/* Returns false if the state is lost, or the batch was not stored. */
static bool flush_batch(struct applier *applier, struct apply_pass *pass, dgraft_index last)
{
    apply_batch(applier, pass->commands, last);
    pass->commands = 0;
    return !is_halted(applier);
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
    bool alone = false;
    const uint64_t log_time_ns = dgraft_record_log_time_ns(entry->record);
    if (position.index <= applier->unstored_batch.taken_to) { /* all else was done before its batch was rolled back */
        if (entry->kind == DGRAFT_ENTRY_COMMAND) {
            batch_add(applier, &pass->commands, entry);
        }
        return true;
    }
    if ((entry->kind == DGRAFT_ENTRY_SESSION && (holds_last_slot(applier) || !is_understood(applier, pass, entry) ||
                                                 !dgraft_sessions_reserve(&applier->sessions))) ||
        !is_the_machines(applier, pass, entry)) {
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
        alone = true;
        break;
    case DGRAFT_ENTRY_COMMAND:
        alone =
            entry->head.session != 0 && dgraft_sessions_look(&applier->sessions, &entry->head, NULL) != SESSION_FRESH;
        break;
    }

    if (alone) {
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
        batch_add(applier, &pass->commands, entry);
    } else if (entry->head.session != 0) {
        skip_command(applier, entry);
    }
    return true;
}

/* Describes a record that was checked when it was received or read. */
static inline struct to_apply view_of(const struct dgraft_entry *entry, const uint8_t *record,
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
    *entry = view_of(&slot->entry, slot->record, slot);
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
static size_t take_plain(struct applier *applier, size_t commands, dgraft_index first, dgraft_index last)
{
    const struct log_cache_slot *const slots = applier->log->cache.slots;
    const size_t mask = applier->log->cache.capacity - 1;
    const dgraft_index room = first + (applier->batch_max - commands) - 1;
    const uint64_t period_end_ns = applier->checkpoints.period_end_ns;
    const uint32_t version = dgraft_sessions_version(&applier->sessions);
    struct dgraft_applied *applied = &applier->batch[commands];
    dgraft_index index = first;

    last = dgraft_min(last, room);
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
    bool room = true;
    dgraft_index index = applier->applied + 1;
    while (index <= last && pass->commands < applier->batch_max) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, index);
        struct to_apply entry;
        if (slot == NULL || slot->record == NULL) {
            break;
        }
        if (is_plain(slot, applier->checkpoints.period_end_ns) && !dgraft_applier_has_applied(applier, index)) {
            const size_t taken = take_plain(applier, pass->commands, index, last);
            pass->commands += taken;
            index += taken;
            continue;
        }
        bool in_scratch = slot->gathered != NULL && slot->gathered->piece_count != 1;
        if (in_scratch && pass->commands > 0) {
            break; /* the buffer holds one payload: it gets a batch of its own */
        }
        prefetch(applier->log->cache.slots, applier->log->cache.capacity - 1, index);
        room = view_slot(applier, slot, &entry) && take_entry(applier, pass, &entry);
        if (!room) {
            break;
        }
        index++;
        if (in_scratch) {
            break;
        }
    }

    apply_batch(applier, pass->commands, index - 1);
    return room;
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
        const struct to_apply entry = view_of(&record.entry, bytes, dgraft_log_cache_at(&applier->log->cache, index));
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
    return applier->applied < applier->apply_limit && !base->health.damage.reported && !is_halted(applier) &&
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

    const dgraft_time_ns until_ns = dgraft_base_clock_ns(applier->base) + turn_share_ns(applier);
    while (may_apply(applier, saving) && applier->applied - before < max &&
           dgraft_base_clock_ns(applier->base) < until_ns) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, applier->applied + 1);
        const bool here = slot != NULL && slot->record != NULL;
        if (!(here ? apply_from_cache(applier, &pass, applier->apply_limit)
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
