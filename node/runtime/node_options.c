/* Derives the options of the storage, the driver and the core from those of a node, and fills in the defaults. node.c
 * opens the driver with them. */
#include "node/directory/segment_size.h"
#include "node_parts.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define ELECTION_TIMEOUT_NS (300 * NS_PER_MS)
#define WRITE_STALL_NS      (10 * NS_PER_S)
#define LAG_NOTICE_ENTRIES  10000u
#define TAIL_BYTES          (32u * 1024 * 1024)
#define SNAPSHOT_CHUNK_MIN  (64u * 1024)

struct dgraft_storage_options dgraft_node_storage_options(const struct node_system *system,
                                                          const struct dgraft_node_options *options)
{
    struct dgraft_storage_options storage = {
        .segment_bytes = options->segment_bytes, .keep_log_ns = options->keep_log_ns, .spares = options->spares};
    if (storage.segment_bytes == 0) {
        storage.segment_bytes =
            dgraft_fitting_segment_bytes(dgraft_node_fs(options), options->directory, &options->machine);
    }
    return dgraft_system_storage(system, storage);
}

static void set_tail_options(const struct dgraft_node_options *options, struct dgraft_driver_options *out)
{
    out->snapshot_tail_bytes = options->snapshot_tail_bytes;
    if (options->snapshot_tail == 0 && options->snapshot_tail_bytes == 0) {
        out->snapshot_tail_bytes = out->snapshot_long_tail_bytes = TAIL_BYTES;
    }

    if (options->snapshot_tail != 0) {
        out->core.compact_tail = options->snapshot_tail;
    }
    if (out->core.compact_slow_max < out->core.compact_tail) {
        out->core.compact_slow_max = out->core.compact_tail;
    }
}

void dgraft_node_driver_options(const struct dgraft_node_options *options, dgraft_node_id id, struct dgraft_node *node,
                                struct dgraft_driver_options *out)
{
    const struct node_system *system = node->system;
    struct dgraft_storage_options storage = dgraft_node_storage_options(system, options);
    uint64_t seed = 0;
    if (!system->draw(system->context, &seed)) {
        seed = system->wall_ns(system->context); /* the core's seed must be new at every start, even after a reboot */
    }

    (void)system->draw(system->context, &storage.successor);
    *out = (struct dgraft_driver_options){
        .fs = dgraft_node_fs(options),
        .directory = options->directory,
        .storage = storage,
        .transport = node->loop.transport,
        .client_transport = node->loop.clients,
        .requests = node->loop.admin != NULL ? dgraft_admin_handler(node->loop.admin) : options->requests,
        .sink = options->sink,
        .listener = node->loop.admin != NULL ? dgraft_admin_listener(node->loop.admin) : options->listener,
        .clock = system->driver_ns,
        .clock_context = system->context,
        .cache_bytes_max = options->cache_bytes_max,
        .fragmented_bytes_max = options->fragmented_bytes_max,
        .small_bytes = options->small_bytes,
        .proposals_max = options->proposals_max,
        .snapshot_every = options->snapshot_every,
        .snapshot_log_bytes = options->snapshot_log_bytes,
        .scrub_bytes_per_s = options->scrub_bytes_per_s,
        .flight = {.path = options->flight_path,
                   .bytes = options->flight_bytes,
                   .wall_clock_ns = system->wall_ns(system->context)},
        .check_invariants = options->check_invariants,
        .forward = options->forward,
        .metrics = options->metrics};
    dgraft_config_defaults(&out->core, id);
    out->core.members_max = DGRAFT_MEMBERS_MAX;

    /* An append is one datagram. If these are small, many are needed to keep the followers' disks busy. */
    out->core.inflight_max = 512;
    out->core.seed = seed ^ id;
    set_tail_options(options, out);
    if (options->entry_bytes_max != 0) {
        out->core.entry_bytes_max = options->entry_bytes_max;
    }

    /* Large parts of a snapshot use long paths well. Every node can receive them that can receive the largest
     * command. */
    out->core.snapshot_chunk_bytes = out->core.entry_bytes_max > DGRAFT_SNAPSHOT_CHUNK_MAX
                                         ? DGRAFT_SNAPSHOT_CHUNK_MAX
                                         : dgraft_max32(out->core.entry_bytes_max, SNAPSHOT_CHUNK_MIN);

    /* Four parts are in flight, and one peer may use a quarter of the memory for fragments. A part that does not fit
     * would be sent only after a timeout. The fifth share is for headers. */
    const size_t chunk_bytes_max = options->fragmented_bytes_max / 4 / 5;
    if (options->fragmented_bytes_max != 0 && chunk_bytes_max < out->core.snapshot_chunk_bytes) {
        out->core.snapshot_chunk_bytes =
            chunk_bytes_max > SNAPSHOT_CHUNK_MIN ? (uint32_t)chunk_bytes_max : SNAPSHOT_CHUNK_MIN;
    }
    if (options->uncommitted_bytes_max != 0) {
        out->core.uncommitted_bytes_max = options->uncommitted_bytes_max;
    }

    out->core.lease_drift_ppm = options->lease_drift_ppm;
    out->core.lag_notice_entries = options->lag_notice_entries != 0 ? options->lag_notice_entries : LAG_NOTICE_ENTRIES;
    out->core.write_stall_ns = options->write_stall_ns != 0 ? options->write_stall_ns : WRITE_STALL_NS;
    out->core.election_timeout_ns =
        options->election_timeout_ns != 0 ? options->election_timeout_ns : ELECTION_TIMEOUT_NS;
    out->core.heartbeat_interval_ns =
        options->heartbeat_interval_ns != 0 ? options->heartbeat_interval_ns : out->core.election_timeout_ns / 6;
}
