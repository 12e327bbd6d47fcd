/* The nodes of the act "kv": raftd without its threads and sockets (sim_kv.h). */
#include "node/admin/admin_private.h"
#include "sim_kv.h"
#include "tools/common/kv/kv_snapshot.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define DIRECTORY      "data"
#define DATAGRAM_BYTES 1400u
#define INBOX_MAX      512u

static void list_initial_members(const struct sim_kv_node *node, struct dgraft_members *members)
{
    const bool is_alone = node->slot == SIM_KV_STRANGER;
    *members = (struct dgraft_members){.count = is_alone ? 1 : node->world->seats};
    for (uint32_t i = 0; i < members->count; i++) {
        members->items[i].id = is_alone ? node->id : i + 1;
        members->items[i].roles = DGRAFT_MEMBER_VOTER;
        sim_kv_member_address(node->world, is_alone ? node->slot : i + 1, members->items[i].address);
    }
}

/* Gives an initial member the log of a restore. It is the same for every cluster of the run. */
static enum dgraft_status inherit_log(struct sim_kv_node *node, struct dgraft_why *why)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES];
    const struct dgraft_record record = {.entry = {.index = 2, .term = 5, .kind = DGRAFT_ENTRY_NOOP},
                                         .tag = DGRAFT_RECORD_TAG_INHERITED,
                                         .log_time_ns = 1};
    const struct dgraft_storage_write write = {.state = true,
                                               .term = 5,
                                               .inherited = 2,
                                               .log = true,
                                               .keep = 1,
                                               .first = 2,
                                               .count = 1,
                                               .last = {2, 5},
                                               .records = &(struct iovec){bytes, sizeof bytes},
                                               .record_pieces = 1,
                                               .commit = 2,
                                               .membership = 1,
                                               .entries = &record.entry};
    struct dgraft_storage *storage = NULL;

    dgraft_record_encode_header(&record, bytes);
    enum dgraft_status status = dgraft_storage_open(
        &node->disk->fs, DIRECTORY, &(struct dgraft_storage_options){.segment_bytes = 131072}, &storage, why);
    if (status == DGRAFT_OK) {
        status = dgraft_storage_prepare(storage, &write);
    }
    if (status == DGRAFT_OK) {
        dgraft_storage_perform(storage);
        status = dgraft_storage_complete(storage, why);
    }

    const enum dgraft_status closed = dgraft_storage_close(storage, why);
    return status == DGRAFT_OK ? closed : status;
}

void sim_kv_node_format(struct sim_kv_node *node, uint64_t number, enum sim_disk_use use)
{
    struct sim_kv *world = node->world;
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct dgraft_members members;
    struct dgraft_why why = {.text = ""};

    sim_kv_node_discard(node);
    node->disk = dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of);
    if (node->disk == NULL) {
        sim_check_fail(&world->run->check, "out of memory");
        return;
    }

    node->disk_id = sim_random_next(world->random) | 1;
    list_initial_members(node, &members);
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&members, bytes + DGRAFT_RECORD_HEADER_BYTES);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    const struct dgraft_identity identity = {
        .cluster = number, .node = node->id, .store = node->disk_id, .cluster_name = "kv"};
    enum dgraft_status status =
        use == SIM_DISK_REPLACES
            ? dgraft_storage_format_replacement(&node->disk->fs, DIRECTORY, &identity, &why)
            : dgraft_storage_format(&node->disk->fs, DIRECTORY, &identity, &first, use == SIM_DISK_INITIAL, &why);
    if (status == DGRAFT_OK && use == SIM_DISK_INITIAL && world->run->options.seed % 2 == 1) {
        status = inherit_log(node, &why);
    }
    if (status != DGRAFT_OK) {
        sim_check_fail(&world->run->check, "kv: node %u cannot be formatted: %s", node->slot, why.text);
        return;
    }
    sim_kv_node_start(node);
}

static dgraft_time_ns read_clock(void *context)
{
    const struct sim_kv *world = context;
    return world->now_ns;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct sim_kv_node *node = context;
    kv_apply(node->store, entries, count);
    if (node->world->begins_upgraded && count > 0 && entries[0].version != KV_VERSION) {
        sim_check_fail(&node->world->run->check, "I-KV-OPERATE: node %u of a new cluster applies version %u",
                       node->slot, entries[0].version);
    }
    for (size_t i = 0; i < count; i++) {
        sim_kv_check_applied(node, &entries[i]);
    }
}

/* The store is the context of all functions of its machine. Its ring leads back to the node. */
static void apply_to_store(void *store, const struct dgraft_applied *entries, size_t count)
{
    apply((char *)((struct kv *)store)->feed - offsetof(struct sim_kv_node, ring), entries, count);
}

static void use_whole_store(struct sim_kv_node *node, struct dgraft_driver_options *options)
{
    const struct sim_kv *world = node->world;
    node->ring = (struct dgraft_feed_ring){.bytes_max = world->ring_bytes};
    dgraft_admin_name_program(node->admin, KV_PROGRAM);
    kv_publish_to(node->store, &node->ring);
    kv_limit(node->store, world->memory_bytes);
    options->machine = kv_machine(node->store);
    options->machine.apply = apply_to_store;
    options->snapshot_every = world->snapshot_every;
    options->core.compact_tail = world->snapshot_every / 4;
    options->core.compact_slow_max = world->snapshot_every;
}

static struct dgraft_seal_options seal_options(const struct sim_kv *world)
{
    return (struct dgraft_seal_options){
        .side = DGRAFT_SIDE_SERVER, .key = &world->server_keys[0], .other_key = &world->server_keys[1]};
}

/* Only the clients' traffic is sealed. */
static bool open_transports(struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    const struct dgraft_seal_options sealing = seal_options(world);
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    sim_kv_member_address(world, node->slot, address);
    return dgraft_memory_open(world->hub, address, DATAGRAM_BYTES, INBOX_MAX, &node->peers) == DGRAFT_OK &&
           sim_kv_socket(world, 'n', node->slot, &node->clients) == DGRAFT_OK &&
           (world->server_keys[0].kind == 0 ||
            dgraft_sealed_open(node->clients, &sealing, &node->clients) == DGRAFT_OK);
}

static bool open_program(struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    node->store = kv_new();
    const struct kv_service_options service = {
        .kv = node->store, .requests_max = 64, .store_bytes_max = world->store_bytes_max};
    node->service = node->store != NULL ? kv_service_new(&service) : NULL;
    if (node->service == NULL) {
        return false;
    }

    const struct dgraft_admin_options admin = {
        .requests = kv_service_handler(node->service), .clock = read_clock, .clock_context = world};
    node->admin = dgraft_admin_new(&admin);
    return node->admin != NULL;
}

/* A cluster that began at version 1 gets today's program once it has data, and must keep its version
 * (I-KV-OPERATE). */
static uint32_t first_version_of(const struct sim_kv_node *node)
{
    const struct sim_kv *world = node->world;
    bool has_data = false;
    for (uint32_t key = 0; key < SIM_KV_KEYS; key++) {
        has_data = has_data || world->newest[key] != 0;
    }
    return world->begins_upgraded || (has_data && node->slot != SIM_KV_STRANGER) ? KV_VERSION : 0;
}

static enum dgraft_status open_driver(struct sim_kv_node *node, struct dgraft_why *why)
{
    struct sim_kv *world = node->world;
    struct dgraft_driver_options options = {.fs = &node->disk->fs,
                                            .directory = DIRECTORY,
                                            .storage = {.segment_bytes = 131072, .spares = 1},
                                            .transport = node->peers,
                                            .client_transport = node->clients,
                                            .machine = {.context = node, .apply = apply, .version = KV_VERSION},
                                            .requests = dgraft_admin_handler(node->admin),
                                            .listener = dgraft_admin_listener(node->admin),
                                            .clock = read_clock,
                                            .clock_context = world,
                                            .proposals_max = 256,
                                            .check_invariants = !world->run->options.bare,
                                            .fragment_seed = sim_random_next(world->random) | 1};
    dgraft_config_defaults(&options.core, node->id);
    options.core.seed = sim_random_next(world->random);
    options.core.members_max = SIM_NODES_MAX;
    options.core.entry_bytes_max = 65536;
    options.core.election_timeout_ns = 2 * world->run->election_timeout_ns; /* fewer heartbeats: the act is long */
    options.core.heartbeat_interval_ns = options.core.election_timeout_ns / 4;
    if (world->watch != NULL) {
        use_whole_store(node, &options);
    }
    options.machine.first_version = first_version_of(node);
    return dgraft_driver_open(&options, world->now_ns, &node->driver, why);
}

void sim_kv_node_start(struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    struct dgraft_why why = {.text = "out of memory"};
    if (node->disk == NULL || node->driver != NULL || sim_check_broken(&world->run->check)) {
        return;
    }
    if (!open_transports(node) || !open_program(node) || open_driver(node, &why) != DGRAFT_OK) {
        node->driver = NULL;
        sim_check_fail(&world->run->check, "kv: node %u does not open: %s", node->slot, why.text);
        return;
    }

    sim_trace_line(&world->run->trace, node->slot, "kv: starts at host %u", node->host);
    node->due_ns = UINT64_MAX;
    sim_kv_node_wake(node, world->now_ns);
    sim_kv_release_copies(node);
}

static void close_transport(struct dgraft_transport **transport)
{
    if (*transport != NULL) {
        (*transport)->ops->close(*transport);
        *transport = NULL;
    }
}

void sim_kv_node_kill(struct sim_kv_node *node)
{
    if (node->driver != NULL) {
        sim_trace_line(&node->world->run->trace, node->slot, "kv: is killed");
        dgraft_sim_disk_power_off(node->disk);
        dgraft_driver_abandon(node->driver);
        dgraft_sim_disk_kill(node->disk);
    }

    dgraft_admin_free(node->admin);
    kv_service_free(node->service);
    kv_free(node->store);
    dgraft_feed_ring_reset(&node->ring, 0);
    close_transport(&node->peers);
    close_transport(&node->clients);
    node->driver = NULL;
    node->admin = NULL;
    node->service = NULL;
    node->store = NULL;
}

void sim_kv_restart_leaders(struct sim_kv *world)
{
    struct dgraft_driver_status status;
    for (struct sim_kv_node *node = &world->nodes[1]; node < &world->nodes[SIM_KV_STRANGER]; node++) {
        if (node->driver == NULL) {
            continue;
        }
        dgraft_driver_status(node->driver, &status);
        if (status.core.role == DGRAFT_ROLE_LEADER) {
            sim_kv_node_kill(node);
            sim_kv_node_start(node);
        }
    }
}

void sim_kv_node_discard(struct sim_kv_node *node)
{
    sim_kv_node_kill(node);
    if (node->disk != NULL) {
        dgraft_sim_disk_close(node->disk);
        node->disk = NULL;
    }
}

void sim_kv_node_wake(struct sim_kv_node *node, uint64_t at_ns)
{
    if (node->driver != NULL && at_ns < node->due_ns) {
        node->due_ns = at_ns;
        sim_kv_plan(node->world, at_ns, SIM_KV_TURN, node->slot);
    }
}

void sim_kv_node_turn(struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    const struct sim_plan *plan = &world->run->plan;
    node->due_ns = UINT64_MAX;
    if (node->driver == NULL) {
        return;
    }

    sim_turn(world->run, node->driver, world->now_ns, world->now_ns);
    world->run->counts.of[SIM_COUNT_FEED_PARTIAL] += !kv_whole(node->store);
    if (node->slot != SIM_KV_STRANGER) {
        sim_kv_operator_watch(node);
        sim_kv_check_age(node);
    }
    const bool has_file_work = world->watch != NULL && dgraft_driver_file_work_ready(node->driver);
    if (!node->performing && (has_file_work || dgraft_driver_write_ready(node->driver))) {
        const uint64_t sync_ns = sim_random_between(world->random, plan->sync_min_ns, plan->sync_max_ns);
        node->performing = true;
        sim_kv_plan(world, world->now_ns + sync_ns, SIM_KV_PERFORM, node->slot);
    }

    const uint64_t at_ns = dgraft_driver_wake_at(node->driver);
    sim_kv_node_wake(node, dgraft_max(at_ns, world->now_ns + 1000));
}

void sim_kv_node_perform(struct sim_kv_node *node)
{
    node->performing = false;
    if (node->driver != NULL && dgraft_driver_write_ready(node->driver)) {
        dgraft_driver_perform(node->driver);
        dgraft_driver_spare(node->driver);
    }
    if (node->driver != NULL && node->world->watch != NULL && dgraft_driver_file_work_ready(node->driver)) {
        (void)dgraft_driver_file_work(node->driver);
    }
    sim_kv_node_wake(node, node->world->now_ns);
}

void sim_kv_node_reload(struct sim_kv_node *node)
{
    const struct dgraft_seal_options sealing = seal_options(node->world);
    if (node->driver != NULL && dgraft_sealed_change_keys(node->clients, &sealing) != DGRAFT_OK) {
        sim_check_fail(&node->world->run->check, "kv: node %u cannot change its keys", node->slot);
    }
}
