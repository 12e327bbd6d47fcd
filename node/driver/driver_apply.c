/* Hands committed, locally durable entries to the state machine: from the window, or after a restart from segments. */
#include "driver_parts.h"

#include <assert.h>
#include <string.h>

/* Limits for one turn. A state machine may be slow: if there is a clock, the driver also stops after half of a
 * heartbeat interval, and then hands over fewer commands at once. */
#define APPLY_BATCH_MAX     256u
#define APPLY_PER_TURN      4096u
#define APPLY_SCRATCH_BYTES (256u * 1024)
#define SHARE_LEAST_NS      UINT64_C(100000)

/* How many records ahead to prefetch. */
#define APPLY_AHEAD UINT64_C(16)

/* How much memory is kept for records that no node is waiting for. It is small, because memory that is reused soon is
 * still in the processor's cache, and a command passes through it several times. */
#define KEPT_BYTES (256u * 1024)

/* How often a slow state machine is reported in the log. */
#define COMPLAIN_EVERY_NS UINT64_C(10000000000)

/* When to try again after entries could not be read. */
#define READ_AGAIN_NS UINT64_C(200000000)

/* An entry to apply, from the window or a segment. */
struct to_apply {
    struct dgraft_applied applied; /* payload and its size are the record's */
    enum dgraft_entry_kind kind;
    struct dgraft_session_head head; /* of a command in a session; session 0: none */
};

/* Answers the proposal of an applied entry, and releases a payload that was read in place. */
static inline void answer_applied(struct dgraft_driver *driver, dgraft_index index, struct dgraft_proposal_answer *said)
{
    struct window_slot *slot = dgraft_window_at(&driver->window, index);
    if (slot == NULL || (slot->proposal == NULL && slot->gathered == NULL)) {
        return;
    }
    said->leader = driver->identity.node;
    if (said->position.index == 0) {
        said->position = (struct dgraft_position){slot->entry.index, slot->entry.term};
    }
    dgraft_driver_answer_slot(driver, slot, said);
    if (slot->gathered != NULL) {
        dgraft_driver_release(driver, dgraft_window_forget_payload(&driver->window, slot));
    }
}

static dgraft_time_ns turn_share_ns(const struct dgraft_driver *driver)
{
    const dgraft_time_ns half = driver->options.core.heartbeat_interval_ns / 2;
    return half > SHARE_LEAST_NS ? half : SHARE_LEAST_NS;
}

/* Adapts the number of commands per call to how long the state machine took: doubles it after a quick call, and halves
 * it after a slow one. */
static void weigh(struct dgraft_driver *driver, size_t commands, dgraft_time_ns took_ns)
{
    struct driver_applying *applying = &driver->applying;
    if (took_ns > turn_share_ns(driver)) {
        applying->batch_max = commands > 1 ? (uint32_t)commands / 2 : 1;
    } else if (took_ns < turn_share_ns(driver) / 4 && applying->batch_max < APPLY_BATCH_MAX) {
        applying->batch_max = 2 * applying->batch_max < APPLY_BATCH_MAX ? 2 * applying->batch_max : APPLY_BATCH_MAX;
    }
    if (took_ns > driver->options.core.election_timeout_ns / 2 && driver->now_ns >= applying->complain_at_ns) {
        applying->complain_at_ns = driver->now_ns + COMPLAIN_EVERY_NS;
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "the state machine took %llu ms to apply %zu command%s",
                          (unsigned long long)(took_ns / 1000000), commands, commands == 1 ? "" : "s");
    }
}

/* Calls the state machine. Another thread may run brief turns meanwhile. */
static void run_machine(struct dgraft_driver *driver, size_t commands, const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_state_machine *machine = &driver->options.machine;
    struct driver_calls *calls = &driver->calls;
    if (calls->threads.leave != NULL) {
        calls->machine_runs = true;
        calls->threads.leave(calls->threads.context);
    }
    if (machine->apply_durably != NULL) {
        machine->apply_durably(machine->context, driver->applying.batch, commands, bookmark);
    } else {
        machine->apply(machine->context, driver->applying.batch, commands);
    }
    if (calls->threads.leave != NULL) {
        calls->threads.come_back(calls->threads.context);
        calls->machine_runs = false;
        dgraft_driver_machine_returned(driver);
        dgraft_driver_call_late(driver);
    }
    if (machine->apply_durably != NULL) {
        driver->applying.bookmark = *bookmark;
    }
}

static void hand_over(struct dgraft_driver *driver, size_t commands)
{
    const struct dgraft_applied *newest = &driver->applying.batch[commands - 1];
    const struct dgraft_bookmark bookmark = dgraft_driver_bookmark_at(driver, newest->position, newest->log_time_ns);
    const dgraft_time_ns began_ns = dgraft_driver_clock_ns(driver);
    run_machine(driver, commands, &bookmark);
    weigh(driver, commands, dgraft_driver_clock_ns(driver) - began_ns);
}

void dgraft_driver_store_bookmark(struct dgraft_driver *driver, struct dgraft_position position)
{
    const struct dgraft_bookmark bookmark = dgraft_driver_bookmark_at(driver, position, driver->sessions.log_time_ns);
    if (driver->options.machine.apply_durably != NULL && !dgraft_driver_has_applied(driver, position.index)) {
        run_machine(driver, 0, &bookmark);
    }
}

/* Returns the remembered answer to a command; NULL if the machine is durable by itself and remembers its own. */
static const struct dgraft_remembered *remembered(const struct dgraft_applied *applied)
{
    return applied->session != 0 && applied->remembered == NULL ? &dgraft_driver_nothing_remembered
                                                                : applied->remembered;
}

/* Returns the last applied entry, up to `last`, whose proposal waits for an answer; 0: no proposal waits. */
static dgraft_index last_awaited(const struct dgraft_driver *driver, dgraft_index last)
{
    for (; last > driver->applied; last--) {
        const struct window_slot *slot = dgraft_window_at(&driver->window, last);
        if (slot != NULL && slot->proposal != NULL) {
            return last;
        }
    }
    return 0;
}

/* Hands a batch to the state machine, remembers the answers to commands in sessions, then answers its proposals. */
static void apply_batch(struct dgraft_driver *driver, size_t commands, dgraft_index last)
{
    size_t next = 0;
    if (commands > 0) {
        hand_over(driver, commands);
    }
    atomic_store_explicit(&driver->machine_at, last, memory_order_release);
    const bool in_sessions = driver->applying.in_sessions;
    driver->applying.in_sessions = false;
    for (size_t i = 0; in_sessions && i < commands; i++) {
        const struct dgraft_applied *applied = &driver->applying.batch[i];
        if (applied->remembered != NULL) {
            const struct dgraft_session_head head = {applied->session, applied->sequence};
            assert(applied->remembered->size <= DGRAFT_SESSION_ANSWER_BYTES_MAX);
            dgraft_sessions_remember(&driver->sessions, &head, applied->remembered);
        }
    }
    if (driver->proposals.unanswered == 0 && driver->window.gathered == 0) {
        driver->applied = last; /* no proposal waits */
        return;
    }
    struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    const dgraft_index awaited = last_awaited(driver, last);
    if (!in_sessions && driver->window.gathered == 0) {
        dgraft_driver_answer_run(driver, awaited);
        driver->applied = last;
    }
    while (driver->applied < last) {
        driver->applied++;
        said.more = driver->applied < awaited;
        said.position.index = 0;
        said.remembered = NULL;
        if (next < commands && driver->applying.batch[next].position.index == driver->applied) {
            said.remembered = remembered(&driver->applying.batch[next]);
            next++;
        }
        answer_applied(driver, driver->applied, &said);
    }
}

/* Applies an entry that only affects the sessions. */
static void apply_alone(struct dgraft_driver *driver, const struct to_apply *entry)
{
    const struct session_done *done = NULL;
    struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    assert(driver->applied + 1 == entry->applied.position.index);
    if (entry->kind == DGRAFT_ENTRY_SESSION) {
        dgraft_driver_apply_session(driver, entry->applied.position.index, entry->applied.payload,
                                    entry->applied.payload_bytes);
    } else {
        const enum session_verdict verdict =
            dgraft_sessions_take(&driver->sessions, &entry->head, entry->applied.position, &done);
        const bool filtered = dgraft_driver_say_verdict(verdict, done, &said);
        assert(filtered);
        (void)filtered;
    }
    driver->applied++;
    atomic_store_explicit(&driver->machine_at, driver->applied, memory_order_release);
    answer_applied(driver, driver->applied, &said);
}

/* Adds a command to the batch. */
static void batch_add(struct dgraft_driver *driver, size_t *commands, const struct to_apply *entry)
{
    struct dgraft_applied *applied = &driver->applying.batch[*commands];
    *applied = entry->applied;
    if (entry->head.session != 0) {
        driver->applying.in_sessions = true;
        applied->session = entry->head.session;
        applied->sequence = entry->head.sequence;
        if (driver->options.machine.apply_durably == NULL) {
            applied->remembered = &driver->applying.remembered[*commands];
            applied->remembered->size = 0;
        }
    }
    (*commands)++;
}

/* Checks that the state machine has not applied another entry at this position; otherwise stops this node and returns
 * false. That shows here only if the entry was damaged when the node started. */
static bool is_the_machines(struct dgraft_driver *driver, const struct to_apply *entry)
{
    struct dgraft_why why;
    if (dgraft_driver_bookmark_fits(driver, entry->applied.position, entry->applied.log_time_ns)) {
        return true;
    }
    (void)dgraft_driver_bookmark_differs(driver, &why);
    dgraft_driver_poison(driver, &why);
    return false;
}

/* Applies the next entry: adds it to the batch of `commands`, or hands over the batch and applies the entry alone, or
 * only notes it if the machine has applied it already. Returns false, and changes nothing, if there is no memory. */
static bool take_entry(struct dgraft_driver *driver, size_t *commands, const struct to_apply *entry)
{
    const struct dgraft_position position = entry->applied.position;
    bool alone = false;
    if ((entry->kind == DGRAFT_ENTRY_SESSION && !dgraft_sessions_reserve(&driver->sessions)) ||
        !is_the_machines(driver, entry)) {
        return false;
    }
    dgraft_sessions_advance(&driver->sessions, entry->applied.log_time_ns);
    switch (entry->kind) {
    case DGRAFT_ENTRY_NOOP:
        return true;
    case DGRAFT_ENTRY_MEMBERSHIP:
        dgraft_driver_apply_members(driver, position.index, entry->applied.payload, entry->applied.payload_bytes);
        return true;
    case DGRAFT_ENTRY_SESSION:
        alone = true;
        break;
    case DGRAFT_ENTRY_COMMAND:
        alone =
            entry->head.session != 0 && dgraft_sessions_look(&driver->sessions, &entry->head, NULL) != SESSION_FRESH;
        break;
    }
    if (alone) {
        /* The earlier try may be in the batch, and must be remembered first. */
        apply_batch(driver, *commands, position.index - 1);
        *commands = 0;
        apply_alone(driver, entry);
        return true;
    }
    if (entry->head.session != 0) {
        (void)dgraft_sessions_take(&driver->sessions, &entry->head, position, NULL);
    }
    if (!dgraft_driver_has_applied(driver, position.index)) {
        batch_add(driver, commands, entry);
    }
    return true;
}

/* Separates the session header from the payload of a command. */
static void split_head(struct to_apply *entry, const uint8_t *payload)
{
    const enum dgraft_refusal refusal = dgraft_session_head_decode(payload, entry->applied.payload_bytes, &entry->head);
    assert(refusal == DGRAFT_ACCEPT); /* checked when the record was received or read */
    (void)refusal;
    entry->applied.payload = payload + DGRAFT_SESSION_BYTES;
    entry->applied.payload_bytes -= DGRAFT_SESSION_BYTES;
}

/* Returns a contiguous view of a gathered payload, and copies it if it has several pieces. */
static const uint8_t *gathered_payload(struct dgraft_driver *driver, const struct window_slot *slot)
{
    const struct dgraft_proposal *proposal = slot->gathered;
    if (proposal->piece_count == 1) {
        return proposal->pieces[0].iov_base;
    }
    if (!dgraft_driver_grow(&driver->applying.scratch, &driver->applying.scratch_bytes, slot->entry.payload_bytes)) {
        return NULL;
    }
    uint8_t *at = driver->applying.scratch;
    for (size_t i = 0; i < proposal->piece_count; i++) {
        if (proposal->pieces[i].iov_len > 0) { /* an empty piece may have no address */
            memcpy(at, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
            at += proposal->pieces[i].iov_len;
        }
    }
    return driver->applying.scratch;
}

/* Gets the entry of a slot. Returns false if there is no memory. */
static bool view_slot(struct dgraft_driver *driver, const struct window_slot *slot, struct to_apply *entry)
{
    const uint8_t *payload = slot->record + DGRAFT_RECORD_HEADER_BYTES;
    *entry = (struct to_apply){.kind = slot->entry.kind,
                               .applied = {.position = {slot->entry.index, slot->entry.term},
                                           .tag = dgraft_record_tag(slot->record),
                                           .log_time_ns = dgraft_record_log_time_ns(slot->record),
                                           .payload = payload,
                                           .payload_bytes = slot->entry.payload_bytes,
                                           .proposal = slot->proposal != NULL ? slot->proposal->context : NULL}};
    if ((dgraft_record_flags(slot->record) & DGRAFT_RECORD_IN_SESSION) != 0) {
        split_head(entry, payload);
    }
    if (slot->gathered != NULL) {
        entry->applied.payload = gathered_payload(driver, slot);
    }
    return entry->applied.payload != NULL || entry->applied.payload_bytes == 0;
}

/* Returns whether a command is in one piece and in no session. Nearly all are, and go directly into the batch. */
static bool is_plain(const struct window_slot *slot)
{
    return slot->entry.kind == DGRAFT_ENTRY_COMMAND && slot->gathered == NULL && slot->record != NULL &&
           dgraft_record_flags(slot->record) == 0;
}

/* Fetches later slots and the headers of their records, which sending and writing have pushed out of the processor's
 * cache. A header may span two of its lines. Slots beyond the window's end have any address, which does no harm. */
__attribute__((always_inline)) static inline void prefetch(const struct window_slot *slots, size_t mask,
                                                           dgraft_index index)
{
    const uintptr_t header = (uintptr_t)slots[(index + APPLY_AHEAD) & mask].record;
    __builtin_prefetch(&slots[(index + 3 * APPLY_AHEAD) & mask]);
    __builtin_prefetch((const void *)header);
    __builtin_prefetch((const void *)(header + DGRAFT_RECORD_HEADER_BYTES - 1));
}

/* Adds the plain commands from `first` on to the batch, up to `last`. Returns how many. */
static size_t take_plain(struct dgraft_driver *driver, size_t commands, dgraft_index first, dgraft_index last)
{
    const struct window_slot *const slots = driver->window.slots;
    const size_t mask = driver->window.capacity - 1;
    const dgraft_index room = first + (driver->applying.batch_max - commands) - 1;
    struct dgraft_applied *applied = &driver->applying.batch[commands];
    dgraft_index index = first;
    last = last < room ? last : room;
    last = last < driver->window.end ? last : driver->window.end - 1;
    for (; index <= last && is_plain(&slots[index & mask]); index++, applied++) {
        const struct window_slot *slot = &slots[index & mask];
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
        if (applied->log_time_ns > driver->sessions.log_time_ns) {
            dgraft_sessions_advance(&driver->sessions, applied->log_time_ns);
        }
    }
    return (size_t)(index - first);
}

/* Applies one batch from the window, up to `last`. Returns false if there is no memory. */
static bool apply_from_window(struct dgraft_driver *driver, dgraft_index last)
{
    size_t commands = 0;
    bool room = true;
    dgraft_index index = driver->applied + 1;
    while (index <= last && commands < driver->applying.batch_max) {
        const struct window_slot *slot = dgraft_window_at(&driver->window, index);
        struct to_apply entry;
        if (slot == NULL || slot->record == NULL) {
            break;
        }
        if (is_plain(slot) && !dgraft_driver_has_applied(driver, index)) {
            const size_t taken = take_plain(driver, commands, index, last);
            commands += taken;
            index += taken;
            continue;
        }
        bool in_scratch = slot->gathered != NULL && slot->gathered->piece_count != 1;
        if (in_scratch && commands > 0) {
            break; /* the buffer holds one payload: it gets a batch of its own */
        }
        room = view_slot(driver, slot, &entry) && take_entry(driver, &commands, &entry);
        if (!room) {
            break;
        }
        index++;
        if (in_scratch) {
            break;
        }
    }
    apply_batch(driver, commands, index - 1);
    return room;
}

/* Gets the entry of a record that storage has checked. Returns the record's size. */
static size_t view_record(const uint8_t *bytes, size_t size, struct to_apply *entry)
{
    const uint8_t *payload = bytes + DGRAFT_RECORD_HEADER_BYTES;
    struct dgraft_record record;
    enum dgraft_refusal refusal = dgraft_record_decode_header(bytes, size, &record);
    assert(refusal == DGRAFT_ACCEPT);
    (void)refusal;
    *entry = (struct to_apply){.kind = record.entry.kind,
                               .applied = {.position = {record.entry.index, record.entry.term},
                                           .tag = record.tag,
                                           .log_time_ns = record.log_time_ns,
                                           .payload = payload,
                                           .payload_bytes = record.entry.payload_bytes}};
    if ((record.flags & DGRAFT_RECORD_IN_SESSION) != 0) {
        split_head(entry, payload);
    }
    return dgraft_record_bytes(record.entry.payload_bytes);
}

static bool apply_from_storage(struct dgraft_driver *driver, dgraft_index last)
{
    uint32_t count = 0;
    size_t used = 0;
    struct dgraft_why why;
    dgraft_index first = driver->applied + 1;
    dgraft_index most = driver->applying.batch_max;
    if (dgraft_driver_has_applied(driver, first)) { /* no matter how slow the machine is */
        const dgraft_index left = driver->applying.bookmark.position.index - driver->applied;
        most = left < APPLY_BATCH_MAX ? left : APPLY_BATCH_MAX;
    }
    last = last > driver->applied + most ? driver->applied + most : last;
    enum dgraft_status status = dgraft_storage_read(driver->storage, first, last, driver->applying.scratch,
                                                    driver->applying.scratch_bytes, &count, &used, &why);
    if (status == DGRAFT_STATUS_TOO_LARGE) {
        if (!dgraft_driver_grow(&driver->applying.scratch, &driver->applying.scratch_bytes, used)) {
            return false;
        }
        status =
            dgraft_storage_read(driver->storage, first, first, driver->applying.scratch, used, &count, &used, &why);
    }
    if (status == DGRAFT_STATUS_DAMAGED) {
        driver->applying.again_at_ns = driver->now_ns + READ_AGAIN_NS; /* a snapshot may have to come first */
        dgraft_driver_damaged(driver, &why);
        return false;
    }
    if (status == DGRAFT_STATUS_IO || status == DGRAFT_STATUS_NO_MEMORY) {
        dgraft_driver_unread(driver, first, status, &why);
        driver->applying.again_at_ns = driver->now_ns + READ_AGAIN_NS;
        return false;
    }
    if (status != DGRAFT_OK) {
        dgraft_driver_poison(driver, &why);
        return false;
    }
    size_t commands = 0;
    size_t offset = 0;
    dgraft_index index = first;
    for (; index < first + count; index++) {
        struct to_apply entry;
        offset += view_record(driver->applying.scratch + offset, used - offset, &entry);
        const struct window_slot *slot = dgraft_window_at(&driver->window, index);
        entry.applied.proposal = slot != NULL && slot->proposal != NULL ? slot->proposal->context : NULL;
        if (!take_entry(driver, &commands, &entry)) {
            break;
        }
    }
    apply_batch(driver, commands, index - 1);
    return count > 0 && index == first + count;
}

/* Returns the last entry that every member has. */
static dgraft_index everywhere(const struct dgraft_driver *driver)
{
    struct dgraft_core_status status;
    dgraft_core_status(driver->core, &status);
    dgraft_index least = status.durable;
    for (uint32_t i = 0; i < status.peer_count; i++) {
        least = status.peers[i].match < least ? status.peers[i].match : least;
    }
    return least;
}

/* Returns up to which index a leader's log grows while it takes another `bytes`, if its entries are as large as those in
 * the window. */
static dgraft_index grown_by(const struct window *window, size_t bytes)
{
    const uint64_t entries = (window->end - window->first) * bytes / (window->bytes + 1);
    return window->end + entries;
}

/* A follower keeps only a few records, because no node requests them. A leader keeps them until every member has them,
 * as far as the cache and half of the window's slots reach, for followers that lag. Records that are durable but not
 * applied are freed last, because they would have to be read back. */
void dgraft_driver_evict(struct dgraft_driver *driver)
{
    struct window *window = &driver->window;
    size_t cache = driver->options.cache_bytes_max;
    dgraft_driver_take_back(driver); /* appends may refer to the records */
    dgraft_index done = driver->durable < driver->applied ? driver->durable : driver->applied;
    const size_t keep = KEPT_BYTES < cache ? KEPT_BYTES : cache;
    if (!driver->leads) {
        dgraft_window_evict(window, done, keep);
    } else if (window->bytes > keep && window->end > driver->applying.evict_after) {
        dgraft_index had = everywhere(driver);
        dgraft_window_evict(window, had < done ? had : done, keep);
        driver->applying.evict_after = grown_by(window, keep / 2); /* so as not to check in every turn */
    }
    dgraft_window_evict(window, done, cache);
    dgraft_window_evict_slots(window, done, window->capacity_max / 2);
    dgraft_window_evict(window, driver->durable, 2 * cache);
    dgraft_window_evict_slots(window, driver->durable, window->capacity_max / 4 * 3);
}

/* Returns whether entries wait, and the state machine may get them now. */
static bool may_apply(const struct dgraft_driver *driver)
{
    return driver->applied < driver->applying.to && !driver->damage.told && !driver->files.state_lost &&
           driver->now_ns >= driver->applying.again_at_ns &&
           !dgraft_machine_save_is_urgent(&driver->options.machine, driver->files.saving);
}

static void apply_committed(struct dgraft_driver *driver)
{
    dgraft_index before = driver->applied;
    /* Apply at least as many as arrived in this turn, or a node that lags would never catch up. */
    dgraft_index most = driver->applying.arrived > APPLY_PER_TURN ? driver->applying.arrived : APPLY_PER_TURN;
    driver->applying.arrived = 0;
    if (!may_apply(driver)) {
        return;
    }
    if (driver->applying.scratch == NULL &&
        !dgraft_driver_grow(&driver->applying.scratch, &driver->applying.scratch_bytes, APPLY_SCRATCH_BYTES)) {
        driver->more_waits = true;
        return;
    }
    const dgraft_time_ns until_ns = dgraft_driver_clock_ns(driver) + turn_share_ns(driver);
    while (may_apply(driver) && driver->applied - before < most && dgraft_driver_clock_ns(driver) < until_ns) {
        const struct window_slot *slot = dgraft_window_at(&driver->window, driver->applied + 1);
        bool here = slot != NULL && slot->record != NULL;
        if (!(here ? apply_from_window(driver, driver->applying.to)
                   : apply_from_storage(driver, driver->applying.to))) {
            break;
        }
    }
    if (may_apply(driver) && !driver->room.poisoned) {
        driver->more_waits = true;
    }
    if (driver->applied > before) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_APPLIED};
        event.u.applied.index = driver->applied;
        dgraft_driver_step(driver, &event);
    }
}

/* Returns whether a follower should write first: the leader waits for the write, but no client here for the applied
 * entries. Not twice in a row, or a follower that always has something to write would never apply anything. */
static bool put_off(struct dgraft_driver *driver)
{
    const bool waits = driver->leads || driver->proposals.unanswered > 0 || driver->reads.groups_count > 0;
    driver->applying.put_off = !driver->applying.put_off && !waits && driver->applied < driver->applying.to &&
                               dgraft_driver_write_ready(driver);
    driver->more_waits = driver->more_waits || driver->applying.put_off;
    return driver->applying.put_off;
}

void dgraft_driver_apply(struct dgraft_driver *driver)
{
    if (put_off(driver)) {
        return;
    }
    dgraft_driver_take_back(driver); /* large payloads return to their owners */
    apply_committed(driver);
    dgraft_driver_evict(driver);
}
