/* Fills in the driver's status for people and programs. */
#include "driver_acquaint.h"
#include "driver_parts.h"

#include <string.h>

void dgraft_driver_status_catch_up(const struct dgraft_driver *driver, struct dgraft_driver_status *status)
{
    const dgraft_index applied = atomic_load_explicit(&driver->machine_at, memory_order_acquire);
    if (applied > status->core.applied) {
        status->core.applied = applied;
    }
    if (applied > status->core.commit) {
        status->core.commit = applied;
    }
}

void dgraft_driver_status(const struct dgraft_driver *driver, struct dgraft_driver_status *status)
{
    struct dgraft_transport *transport = driver->options.transport;
    struct dgraft_transport *clients = driver->options.client_transport;
    memset(status, 0, sizeof *status);
    dgraft_core_status(driver->core, &status->core);
    dgraft_driver_status_catch_up(driver, status);
    status->identity = driver->identity;
    status->members = driver->members.now;
    status->generation = driver->generation;
    memcpy(status->refused, driver->counts.refused, sizeof status->refused);
    status->refused_last = driver->counts.refused_last;
    transport->ops->stats(transport, &status->transport);
    status->datagram_bytes = dgraft_transport_peer_bytes(transport);
    status->sealed = transport->encrypted && (clients == NULL || clients->encrypted);
    memcpy(status->keys, transport->keys, sizeof status->keys);
    if (clients != NULL) {
        clients->ops->stats(clients, &status->client_transport);
    }
    dgraft_fragments_stats(driver->fragments, &status->fragments);
    if (driver->storage != NULL) { /* it is closed before the last line is logged */
        dgraft_storage_stats(driver->storage, &status->storage);
        status->lacks_room = dgraft_driver_lacks_room(driver) || driver->files.no_room_at == driver->applied + 1;
    }
    status->sessions = driver->sessions.stats;
    status->sessions.open = driver->sessions.count;
    status->snapshots = driver->files.stats;
    status->frames_sent = driver->counts.frames_sent;
    status->frames_received = driver->counts.frames_received;
    status->frames_overheard = driver->counts.frames_overheard;
    status->proposals = driver->proposals.total;
    status->proposals_waiting = driver->proposals.unanswered + dgraft_driver_door_proposals(driver);
    status->cache_bytes = driver->window.bytes;
    status->damage_found = driver->scrub.damage_found;
    status->reopened = driver->reopening.count;
    status->turns = driver->counts.turns;
    status->steps = driver->pump.steps;
    status->records = driver->recorder.flight != NULL;
    if (driver->recorder.flight != NULL) {
        dgraft_flight_stats(driver->recorder.flight, &status->flight);
    }
    status->scrub_found = driver->scrub.found;
    status->poisoned = driver->room.poisoned;
    status->files_lost = driver->room.files_lost;
    status->poisoned_why = driver->room.why;
    status->waits_for_room = driver->room.come_back_at_ns != 0;
    status->came_back = driver->room.came_back;
    status->poisoned_at_ns = driver->room.poisoned ? driver->room.poisoned_at_ns : 0;
    status->strangers = dgraft_driver_strangers(driver);
    status->remembered_by = driver->acquaint->remembered_by;
    status->understood = dgraft_driver_understood(driver);
    status->snapshot_failed = driver->files.failed;
}
