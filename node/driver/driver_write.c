/* Turns WRITE actions into group commits: while one write is under way, the next ones are gathered, and become one
 * batch with one sync. Entries that the core overwrites before their write begins are never written. */
#include "driver_parts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* If a write and its sync take less than this, a follower gains more by beginning early than the additional write
 * costs. */
#define QUICK_WRITE_NS UINT64_C(50000)

/* Adds a frame's entries, from `skip` on, to the window, without copying them. */
static void take_frame_entries(struct dgraft_driver *driver, const struct dgraft_action_write *write,
                               const struct driver_frame *frame)
{
    assert(frame != NULL);
    const uint8_t *record = frame->records;
    for (uint32_t i = 0; i < write->skip; i++) {
        record += dgraft_record_bytes(frame->entries[i].payload_bytes);
    }
    dgraft_driver_see_time(driver, dgraft_window_push_records(&driver->window, frame->entries + write->skip,
                                                              write->count, record, frame->buffer));
    driver->applying.arrived += write->count;
}

void dgraft_driver_take_write(struct dgraft_driver *driver, const struct dgraft_action_write *write,
                              const struct driver_frame *frame)
{
    const struct driver_named *named = frame != NULL ? frame->named : NULL;
    bool log = write->count > 0 || write->keep + 1 < driver->window.end;
    driver->pending.seq = write->seq;
    driver->pending.term = write->term;
    driver->pending.vote = write->vote;
    driver->pending.state = driver->pending.state || write->state;
    if (!log) {
        return;
    }
    dgraft_driver_overwrite_after(driver, write->keep);
    if (driver->durable > write->keep) {
        driver->durable = write->keep;
    }
    if (!driver->pending.log || write->keep < driver->pending.keep) {
        driver->pending.keep = write->keep;
    }
    driver->pending.log = true;
    if (write->made == DGRAFT_ENTRY_NOOP) {
        dgraft_driver_frame_noop(driver, write);
    } else if (write->made == DGRAFT_ENTRY_MEMBERSHIP) {
        named = dgraft_driver_frame_membership(driver, write);
    } else if (write->entry_term != 0) {
        dgraft_driver_frame_proposals(driver, write);
    } else {
        take_frame_entries(driver, write, frame);
    }
    dgraft_driver_follow_members(driver, write, named);
}

static bool grow_lists(struct dgraft_driver *driver, size_t count)
{
    if (count > driver->writing.entries_capacity) {
        struct dgraft_entry *entries = realloc(driver->writing.entries, 2 * count * sizeof *entries);
        if (entries == NULL) {
            return false;
        }
        driver->writing.entries = entries;
        driver->writing.entries_capacity = 2 * count;
    }
    if (count > driver->writing.buffers_capacity) {
        /* Not struct dgraft_buffer: pointers to it. */
        size_t bytes = 2 * count * sizeof(struct dgraft_buffer *);
        struct dgraft_buffer **buffers = realloc(driver->writing.buffers, bytes);
        if (buffers == NULL) {
            return false;
        }
        driver->writing.buffers = buffers;
        driver->writing.buffers_capacity = 2 * count;
    }
    return true;
}

/* Collects the pieces and descriptors of the entries to write, and one reference per buffer. */
static bool collect(struct dgraft_driver *driver, dgraft_index first, dgraft_index last)
{
    size_t count = (size_t)(last + 1 - first);
    driver->writing.pieces.count = 0;
    driver->writing.buffers_count = 0;
    if (!grow_lists(driver, count)) {
        return false;
    }
    const struct window window = driver->window;
    struct dgraft_entry *entries = driver->writing.entries;
    for (dgraft_index index = first; index <= last;) {
        const struct window_slot *slot = dgraft_window_at(&window, index);
        const struct window_run most = {.count = (uint32_t)(last + 1 - index), .bytes = UINT64_MAX};
        const dgraft_index end =
            index + dgraft_pieces_add_run(&driver->writing.pieces, &driver->window, index, most).count;
        if (slot == NULL || end == index) {
            return false;
        }
        for (; index < end; index++) {
            *entries++ = window.slots[index & (window.capacity - 1)].entry;
        }
        size_t held = driver->writing.buffers_count;
        if (held == 0 || driver->writing.buffers[held - 1] != slot->buffer) {
            driver->writing.buffers[driver->writing.buffers_count++] = dgraft_buffer_keep(slot->buffer);
        }
    }
    return true;
}

static void release_write(struct dgraft_driver *driver)
{
    for (size_t i = 0; i < driver->writing.buffers_count; i++) {
        dgraft_buffer_release(driver->writing.buffers[i]);
    }
    driver->writing.buffers_count = 0;
    while (driver->proposals.zombies.first != NULL) {
        struct dgraft_proposal *proposal = driver->proposals.zombies.first;
        driver->proposals.zombies.first = proposal->next;
        proposal->under_way = 0; /* after this call it is the program's again */
        dgraft_driver_release(driver, proposal);
    }
    driver->proposals.zombies = (struct proposal_queue){0};
}

/* Returns the log's last position after the pending write. */
static struct dgraft_position last_position(const struct dgraft_driver *driver)
{
    dgraft_index last = driver->window.end - 1;
    const struct window_slot *slot = dgraft_window_at(&driver->window, last);
    struct dgraft_position position = {.index = last};
    if (slot != NULL) {
        position.term = slot->entry.term;
    } else {
        position.term = dgraft_core_term_at(driver->core, last);
    }
    return position;
}

static bool wants_mark(const struct dgraft_driver *driver)
{
    return driver->pending.seq == 0 && driver->mend.count == 0 && driver->writing.mark_floor_at_ns != 0 &&
           driver->now_ns >= driver->writing.mark_floor_at_ns;
}

void dgraft_driver_plan_write(struct dgraft_driver *driver)
{
    bool mark = wants_mark(driver);
    if (atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_IDLE || driver->room.poisoned ||
        (driver->pending.seq == 0 && driver->mend.count == 0 && !mark)) {
        return;
    }
    struct dgraft_position last = last_position(driver);
    bool log = driver->pending.log || mark;
    dgraft_index keep = driver->pending.log ? driver->pending.keep : last.index;
    const uint32_t count = log ? (uint32_t)(last.index - keep) : 0;
    struct dgraft_why why = {.text = ""};
    enum dgraft_status status = DGRAFT_STATUS_NO_MEMORY;
    if (!log || collect(driver, keep + 1, last.index)) {
        struct dgraft_storage_write write = {.state = driver->pending.state,
                                             .term = driver->pending.term,
                                             .vote = driver->pending.vote,
                                             .log = log,
                                             .keep = keep,
                                             .restart = log ? driver->pending.restart : 0,
                                             .first = keep + 1,
                                             .count = count,
                                             .last = last,
                                             .records = driver->writing.pieces.items,
                                             .record_pieces = log ? driver->writing.pieces.count : 0,
                                             .commit = driver->commit < last.index ? driver->commit : last.index,
                                             .membership = driver->members.index,
                                             .wall_clock_ns = driver->wall_ns,
                                             .entries = driver->writing.entries};
        dgraft_driver_plan_mend(driver, &write);
        status = dgraft_storage_prepare(driver->storage, &write);
    }
    if (status != DGRAFT_OK) {
        if (status == DGRAFT_STATUS_NO_MEMORY) {
            (void)dgraft_why_set(&why, status, "out of memory while planning a write");
            dgraft_why_remedy(&why, "; ", "give this process more memory, and start it again");
        } else {
            (void)dgraft_why_set(&why, status, "the store refused a write");
        }
        release_write(driver);
        dgraft_driver_poison(driver, &why);
        return;
    }
    driver->writing.seq =
        driver->mend.writing && driver->mend.seq > driver->pending.seq ? driver->mend.seq : driver->pending.seq;
    driver->writing.log = log;
    driver->writing.count = count;
    driver->writing.last = log ? last.index : driver->durable;
    /* An empty batch marks the floor. After any other batch, the floor must be marked once there are no more writes. */
    driver->writing.mark_floor_at_ns = 0;
    driver->pending.seq = 0;
    driver->pending.state = false;
    driver->pending.log = false;
    driver->pending.restart = 0;
    atomic_store_explicit(&driver->writing.state, WRITE_READY, memory_order_release);
}

bool dgraft_driver_write_ready(const struct dgraft_driver *driver)
{
    return atomic_load_explicit(&driver->writing.state, memory_order_acquire) == WRITE_READY;
}

void dgraft_driver_perform(struct dgraft_driver *driver)
{
    int ready = WRITE_READY;
    if (!atomic_compare_exchange_strong(&driver->writing.state, &ready, WRITE_PERFORMING)) {
        return;
    }
    const dgraft_time_ns begun_ns = dgraft_driver_clock_ns(driver);
    dgraft_storage_perform(driver->storage);
    driver->writing.took_ns = dgraft_driver_clock_ns(driver) - begun_ns;
    /* Sequentially consistent: a thread that finds the loop awake can rely on the loop to notice this before it
     * sleeps. */
    atomic_store(&driver->writing.state, WRITE_DONE);
}

void dgraft_driver_complete_write(struct dgraft_driver *driver)
{
    if (atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_DONE) {
        return;
    }
    driver->writing.quick = driver->options.clock != NULL && driver->writing.took_ns < QUICK_WRITE_NS;
    dgraft_driver_stay_busy(driver, driver->writing.count);
    struct dgraft_why why = {.text = ""};
    enum dgraft_status status = dgraft_storage_complete(driver->storage, &why);
    atomic_store_explicit(&driver->writing.state, WRITE_IDLE, memory_order_release);
    release_write(driver);
    dgraft_driver_mended(driver);
    if (status != DGRAFT_OK) {
        dgraft_driver_poison(driver, &why);
        return;
    }
    /* Entries that were overwritten while they were being written do not count as durable. */
    dgraft_index kept = driver->pending.log ? driver->pending.keep : driver->writing.last;
    if (driver->pending.restart == 0) { /* otherwise the snapshot is durable, and the earlier log does not count */
        driver->durable = driver->writing.last < kept ? driver->writing.last : kept;
    }
    if (driver->writing.seq == 0) {
        return;
    }
    if (driver->writing.log) {
        driver->writing.mark_floor_at_ns = driver->now_ns + driver->options.core.heartbeat_interval_ns;
    }
    struct dgraft_event event = {.kind = DGRAFT_EVENT_DURABLE};
    event.u.durable.seq = driver->writing.seq;
    dgraft_driver_step(driver, &event);
}
