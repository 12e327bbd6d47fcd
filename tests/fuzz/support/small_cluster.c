/* Runs two nodes in memory (small_cluster.h). */
#include "small_cluster.h"

#include "hostile_message.h"
#include "input_reader.h"
#include "node/driver/private/driver_private.h"

#include <dgraft/fragment.h>

enum { DATAGRAM_BYTES = 1400, INBOX = 32, TURNS_MAX = 8 };

static struct memory_fs *format(dgraft_node_id id)
{
    const struct dgraft_identity identity = {
        .cluster = SMALL_CLUSTER, .node = id, .store = SMALL_STORE + id, .cluster_name = "fuzz"};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct memory_fs *disk = memory_fs_new();
    struct dgraft_why why;
    hostile_members(3, bytes + DGRAFT_RECORD_HEADER_BYTES, &record.entry.payload_bytes);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    require(dgraft_storage_format(memory_fs_seam(disk), "node", &identity, &first, 1, &why) == DGRAFT_OK);
    return disk;
}

/* Delivers a datagram. A node sends only valid frames, whatever it has received. */
static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct dgraft_entry entries[DATAGRAM_BYTES / DGRAFT_RECORD_HEADER_BYTES];
    struct dgraft_frame frame;
    const struct small_cluster *cluster = context;
    dgraft_memory_hub_inject(cluster->hub, from, to, bytes, size);
    for (size_t at = 0; at < size && !dgraft_fragments_claims(bytes, size); at += frame.frame_bytes) {
        require(dgraft_frame_decode(bytes + at, size - at, entries, sizeof entries / sizeof entries[0], &frame) ==
                DGRAFT_ACCEPT);
    }
}

void small_cluster_init(struct small_cluster *cluster)
{
    static const char *const names[SMALL_NODES] = {"node:1", "node:2"};
    static struct memory_fs *formatted[SMALL_NODES];
    *cluster = (struct small_cluster){.hub = dgraft_memory_hub_open(deliver, cluster), .now_ns = SMALL_MS};
    for (unsigned i = 0; i < SMALL_NODES; i++) {
        struct small_node *node = &cluster->nodes[i];
        formatted[i] = formatted[i] != NULL ? formatted[i] : format(i + 1);
        node->disk = memory_fs_copy(formatted[i]);
        node->kv = kv_new();
        require(node->kv != NULL);
        node->options = (struct dgraft_driver_options){.fs = memory_fs_seam(node->disk),
                                                       .directory = "node",
                                                       .storage = {.segment_bytes = 8192},
                                                       .machine = kv_machine(node->kv),
                                                       .cache_bytes_max = 16384,
                                                       .proposals_max = 8,
                                                       .fragment_seed = i + 1,
                                                       .forward = true};
        dgraft_config_defaults(&node->options.core, i + 1);
        node->options.core.election_timeout_ns *= 1 + 2 * i;
        node->options.core.heartbeat_interval_ns = 60 * SMALL_MS;
        node->options.core.uncommitted_bytes_max = 4096;
        require(dgraft_memory_open(cluster->hub, names[i], DATAGRAM_BYTES, INBOX, &node->options.transport) ==
                DGRAFT_OK);
    }
}

void small_cluster_start(struct small_cluster *cluster)
{
    struct dgraft_why why;
    for (struct small_node *node = cluster->nodes; node < cluster->nodes + SMALL_NODES; node++) {
        require(dgraft_driver_open(&node->options, cluster->now_ns, &node->driver, &why) == DGRAFT_OK);
        dgraft_driver_skip_first_meeting(node->driver); /* the third voter never runs */
    }
}

/* Gives each node a turn. Returns when the next is due. */
static dgraft_time_ns turn(struct small_cluster *cluster)
{
    dgraft_time_ns due_ns = UINT64_MAX;
    for (struct small_node *node = cluster->nodes; node < cluster->nodes + SMALL_NODES; node++) {
        if (!node->paused) {
            dgraft_driver_turn(node->driver, cluster->now_ns, cluster->now_ns);
            dgraft_driver_perform(node->driver);
            (void)dgraft_driver_file_work(node->driver);
            const dgraft_time_ns wake_ns = dgraft_driver_wake_at(node->driver);
            due_ns = wake_ns < due_ns ? wake_ns : due_ns;
        }
    }
    return due_ns;
}

void small_cluster_pass(struct small_cluster *cluster, dgraft_time_ns duration_ns)
{
    const dgraft_time_ns end_ns = cluster->now_ns + duration_ns;
    struct kv_stats stats[SMALL_NODES];
    while (cluster->now_ns < end_ns) {
        (void)turn(cluster); /* what it sends arrives in the next turn */
        dgraft_time_ns due_ns = turn(cluster);
        for (unsigned i = 0; i < TURNS_MAX && due_ns <= cluster->now_ns; i++) {
            due_ns = turn(cluster);
        }
        due_ns = due_ns > cluster->now_ns + 10 * SMALL_MS ? due_ns : cluster->now_ns + 10 * SMALL_MS;
        cluster->now_ns = due_ns < end_ns ? due_ns : end_ns;
    }
    kv_stats(cluster->nodes[0].kv, &stats[0]);
    kv_stats(cluster->nodes[1].kv, &stats[1]);
    require(cluster->nodes[1].driver == NULL || stats[0].applied != stats[1].applied ||
            kv_hash(cluster->nodes[0].kv) == kv_hash(cluster->nodes[1].kv));
}

void small_cluster_close(struct small_cluster *cluster)
{
    for (struct small_node *node = cluster->nodes; node < cluster->nodes + SMALL_NODES; node++) {
        dgraft_driver_close(node->driver);
        node->options.transport->ops->close(node->options.transport);
        kv_free(node->kv);
        memory_fs_free(node->disk);
    }
    dgraft_memory_hub_close(cluster->hub);
}
