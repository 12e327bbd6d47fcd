/* One turn: takes what arrived, carries out the core's actions, applies committed entries, and computes when the next
 * turn is due. */
#include "driver_acquaint.h"
#include "driver_parts.h"
#include "driver_ways.h"

/* How many bytes of proposals one turn takes. Copying them and computing their checksums takes some milliseconds, in
 * which no heartbeat is sent. */
#define PROPOSED_PER_TURN ((size_t)1024 * 1024)

/* Steps WAKE if the time has come that the core requested. */
static void wake(struct dgraft_driver *driver)
{
    if (driver->now_ns >= driver->actions->wake_at_ns) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_WAKE};
        dgraft_driver_step(driver, &event);
    }
}

static void wake_fragments(struct dgraft_driver *driver)
{
    if (driver->now_ns < driver->fragments_at_ns) {
        return;
    }
    driver->fragments_at_ns = dgraft_fragments_wake(driver->fragments, driver->now_ns);
    if (driver->client_fragments != NULL) {
        dgraft_time_ns at = dgraft_fragments_wake(driver->client_fragments, driver->now_ns);
        driver->fragments_at_ns = at < driver->fragments_at_ns ? at : driver->fragments_at_ns;
    }
}

/* Makes room for two entries that the core makes itself. Nothing may be stepped without it. */
static bool reserve_made(struct dgraft_driver *driver)
{
    return dgraft_record_ring_reserve(&driver->ring, DRIVER_MADE_ROOM) &&
           dgraft_window_reserve_beyond(&driver->window, 2);
}

/* Runs a turn while the state machine applies commands on another thread. The node remains a member: it receives and
 * stores messages, and leads. Everything that belongs to the program or its state waits. */
static void brief_turn(struct dgraft_driver *driver)
{
    dgraft_driver_complete_write(driver);
    if (reserve_made(driver)) {
        dgraft_driver_receive(driver);
        wake_fragments(driver);
        wake(driver);
        dgraft_driver_watch_machine(driver);
        dgraft_driver_flush_all(driver);
        dgraft_driver_plan_write(driver);
    }
}

static void whole_turn(struct dgraft_driver *driver)
{
    size_t room = PROPOSED_PER_TURN;
    driver->more_waits = false;
    dgraft_driver_flight_turn(driver);
    dgraft_driver_complete_write(driver);
    dgraft_driver_flush(driver); /* a leader may wait for the acknowledgement */
    dgraft_driver_reopen(driver);
    dgraft_driver_come_back(driver);
    if (!reserve_made(driver)) { /* there is no memory: the next turn tries again */
        dgraft_driver_evict(driver);
        driver->more_waits = true;
        return;
    }
    dgraft_driver_watch_room(driver);
    dgraft_driver_take_file_work(driver);
    dgraft_driver_introduce(driver);
    dgraft_driver_try_ways(driver);
    dgraft_driver_receive(driver);
    wake_fragments(driver);
    dgraft_driver_step_proposals(driver, &room);
    dgraft_driver_step_reads(driver);
    dgraft_driver_step_changes(driver);
    dgraft_driver_step_transfer(driver);
    wake(driver);
    /* Send what other nodes wait for before the checksums of this node's own records are computed, and entries are
     * applied. */
    dgraft_driver_flush(driver);
    if (!driver->leads) {
        dgraft_driver_plan_write(driver); /* a follower that has one may apply later */
    }
    const uint32_t unanswered = driver->proposals.unanswered;
    dgraft_driver_apply(driver);
    dgraft_driver_let_propose(driver, unanswered);
    if (dgraft_driver_door_waits(driver)) {
        /* Programs often propose again when they are answered. */
        dgraft_driver_step_proposals(driver, &room);
        dgraft_driver_flush(driver);
    }
    dgraft_driver_plan_write(driver);
    dgraft_driver_answer_reads(driver);
    dgraft_driver_plan_file_work(driver);
    dgraft_driver_flush_all(driver);
}

void dgraft_driver_turn(struct dgraft_driver *driver, dgraft_time_ns now_ns, uint64_t wall_ns)
{
    driver->now_ns = now_ns > driver->now_ns ? now_ns : driver->now_ns;
    driver->wall_ns = wall_ns;
    driver->counts.turns++;
    if (driver->calls.machine_runs) {
        brief_turn(driver);
        return;
    }
    atomic_store_explicit(&driver->calls.thread, (uintptr_t)pthread_self(), memory_order_relaxed);
    whole_turn(driver);
    atomic_store_explicit(&driver->calls.thread, 0, memory_order_relaxed);
}

dgraft_time_ns dgraft_driver_wake_at(const struct dgraft_driver *driver)
{
    if (driver->calls.machine_runs) {
        const dgraft_time_ns core_at = driver->actions->wake_at_ns;
        return driver->fragments_at_ns < core_at ? driver->fragments_at_ns : core_at;
    }
    if (driver->more_waits || dgraft_driver_door_waits(driver) ||
        (driver->reads.queue.first != NULL && driver->reads.groups_count < driver->reads.groups_max) ||
        atomic_load(&driver->writing.state) == WRITE_DONE || atomic_load(&driver->files.state) == FILE_DONE) {
        return 0;
    }
    dgraft_time_ns at = driver->actions->wake_at_ns;
    if (driver->fragments_at_ns < at) {
        at = driver->fragments_at_ns;
    }
    if (driver->reads.groups_count > 0 && driver->reads.give_up_at_ns < at) {
        at = driver->reads.give_up_at_ns;
    }
    if (driver->writing.mark_floor_at_ns != 0 && driver->writing.mark_floor_at_ns < at && !driver->room.poisoned) {
        at = driver->writing.mark_floor_at_ns;
    }
    /* Not while files are being worked on: the end of that work wakes the loop, and until then nothing could be
     * done. */
    if (driver->room.come_back_at_ns != 0 && driver->room.come_back_at_ns < at &&
        atomic_load(&driver->files.state) == FILE_IDLE && atomic_load(&driver->writing.state) == WRITE_IDLE) {
        at = driver->room.come_back_at_ns;
    }
    at = driver->acquaint->introduce_at_ns < at ? driver->acquaint->introduce_at_ns : at;
    if (driver->applying.again_at_ns > driver->now_ns && driver->applying.again_at_ns < at) {
        at = driver->applying.again_at_ns;
    }
    if (driver->files.next == FILE_AWAIT && driver->files.ask_at_ns < at && !driver->room.poisoned) {
        at = driver->files.ask_at_ns;
    }
    if (driver->files.next_received == FILE_AWAIT && driver->files.load_at_ns > driver->now_ns &&
        driver->files.load_at_ns < at && !driver->room.poisoned) {
        at = driver->files.load_at_ns;
    }
    if (driver->postponing.look_at_ns > driver->now_ns && driver->postponing.look_at_ns < at) {
        at = driver->postponing.look_at_ns;
    }
    const dgraft_time_ns scrub_at = dgraft_driver_scrub_wake_at(driver);
    return scrub_at < at ? scrub_at : at;
}
