/* Snapshots: making one, loading one, and both ends of a transfer. The store keeps only the newest snapshot, and one
 * draft. A snapshot that is made here therefore discards one that is being received, and that transfer begins again. */
#include "host_bytes.h"
#include "host_private.h"

enum { SNAPSHOT_EVERY = LOG_ENTRIES_MAX / 8 }; /* entries */

#define HOLD_NS         UINT64_C(300000000)
#define TRANSFER_MAX_NS UINT64_C(2000000000)

/* A new snapshot restarts every transfer, so under load none would end. A leader therefore puts it off while a follower
 * acknowledges chunks, and a little longer for the entries after them. A full log refuses commands meanwhile. */
void snapshots_note_ack(struct host *host)
{
    const dgraft_time_ns now_ns = host->program.now_ns(host->program.context);
    if (host->first_ack_ns == 0) {
        host->first_ack_ns = now_ns;
    }
    if (now_ns - host->first_ack_ns < TRANSFER_MAX_NS) {
        host->hold_until_ns = now_ns + HOLD_NS;
    }
}

void snapshots_make_if_due(struct host *host)
{
    if (host->failure != NULL || host->applied.index < host->store.head.snapshot.position.index + SNAPSHOT_EVERY ||
        host->program.now_ns(host->program.context) < host->hold_until_ns) {
        return;
    }
    host->first_ack_ns = 0;
    const size_t size = host->program.save(host->program.context, host->state_bytes);
    if (!host_require(host, size >= 1 && size <= STATE_BYTES_MAX, "the state is empty, or above STATE_BYTES_MAX")) {
        return;
    }
    const struct dgraft_snapshot made = {host->applied, size, digest_of(host->state_bytes, size)};
    host->received_bytes = 0;
    /* The core's membership would be wrong here: it may come from a later entry, even an uncommitted one. */
    const bool stored = store_write_draft(&host->store, 0, host->state_bytes, size) &&
                        store_adopt_draft(&host->store, &made, &host->membership);
    host_require(host, stored, "cannot write a snapshot: the medium has failed");
    host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT, .u.snapshot.snapshot = made}, NULL);
}

void snapshots_load(struct host *host)
{
    const struct store_head *head = &host->store.head;
    const size_t size = (size_t)head->snapshot.size;
    const bool intact = store_read_snapshot(&host->store, 0, host->state_bytes, size) &&
                        has_digest(host->state_bytes, size, head->snapshot.digest);
    if (host_require(host, intact, "the snapshot is unreadable or damaged")) {
        host->applied = head->snapshot.position;
        host->membership = head->membership;
        host->program.load(host->program.context, host->state_bytes, size);
        requests_finish_applied(host);
    }
}

/* Adds the bytes to a chunk that the core sends. Returns false if the chunk must be dropped. */
bool snapshots_fill_chunk(struct host *host, struct packet *packet)
{
    const struct dgraft_snapshot_chunk *chunk = &packet->message.u.snapshot_chunk;
    if (!dgraft_snapshot_equal(&chunk->snapshot, &host->store.head.snapshot)) {
        return false; /* the store has a newer one, which the core will send once its entries are applied */
    }
    packet->membership = host->store.head.membership;
    const bool was_read = store_read_snapshot(&host->store, (size_t)chunk->offset, packet->chunk, chunk->bytes);
    return host_require(host, was_read, "cannot read the snapshot: the medium has failed");
}

static struct dgraft_event stored_event(const struct dgraft_snapshot *snapshot, uint64_t offset)
{
    return (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT_STORED, .u.snapshot_stored = {*snapshot, offset}};
}

void snapshots_store_chunk(struct host *host, const struct dgraft_action_snapshot_store *chunk, const uint8_t *bytes)
{
    if (chunk->offset == 0) {
        host->receiving = chunk->snapshot;
        host->received_bytes = 0;
    }
    if (chunk->offset == host->received_bytes) { /* otherwise the draft was discarded */
        const bool stored =
            store_write_draft(&host->store, (size_t)chunk->offset, bytes, chunk->bytes) && store_sync(&host->store);
        host_require(host, stored, "cannot write a snapshot: the medium has failed");
        host->received_bytes += chunk->bytes;
    }
    host_answer(host, stored_event(&chunk->snapshot, host->received_bytes));
}

/* Called after all actions of a chunk, so that the leader's term is in the store before its snapshot is. */
void snapshots_adopt_if_complete(struct host *host, const struct dgraft_membership *membership)
{
    const struct dgraft_snapshot snapshot = host->receiving;
    const size_t size = (size_t)snapshot.size;
    if (host->failure != NULL || size == 0 || host->received_bytes < size) {
        return;
    }
    host->received_bytes = 0;
    if (!store_read_draft(&host->store, host->state_bytes, size) ||
        !has_digest(host->state_bytes, size, snapshot.digest)) {
        host_step(host, stored_event(&snapshot, 0), NULL);
        return;
    }
    const struct dgraft_event received = {.kind = DGRAFT_EVENT_SNAPSHOT_RECEIVED,
                                          .u.snapshot_received = {snapshot, *membership}};
    const bool adopted = store_adopt_draft(&host->store, &snapshot, membership);
    host_require(host, adopted, "cannot write a snapshot: the medium has failed");
    host_step(host, received, NULL);
}
