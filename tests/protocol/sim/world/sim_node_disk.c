/* A simulated node's disk: formats and replaces it, and tells the checker what becomes durable on it. */
#include "storage/log/disk_format.h"
#include "tests/protocol/sim/sim_run.h"

#include <string.h>
#include <unistd.h>

static void disk_synced(void *context, const char *path, const uint8_t *bytes, uint64_t size, uint64_t begin,
                        uint64_t end)
{
    struct sim_node *node = context;
    if (begin < end && end <= size) {
        sim_trace_event(&node->run->trace, node->id, SIM_EVENT_SYNC, bytes + begin, (size_t)(end - begin));
    }
    sim_check_synced(node->check, node->id, path, bytes, size, begin, end);
}

void sim_node_note_unsynced(void *context, const char *path, const uint8_t *bytes, uint64_t size, uint64_t begin,
                            uint64_t end)
{
    struct sim_node *node = context;
    if (strcmp(path, SIM_NODE_DIRECTORY "/" DGRAFT_STATE_FILE) != 0) {
        sim_check_unsynced(node->check, node->id, bytes, size, begin, end);
    }
}

void sim_node_note_named(void *context, const char *path, const uint8_t *bytes, uint64_t size)
{
    const struct sim_node *node = context;
    sim_check_named(node->check, node->id, path, bytes, size);
}

/* Formats a disk. An initial member's log names the members, the others' logs are empty. */
static bool format_disk(struct sim_node *node, enum sim_disk_use use)
{
    struct sim_run *run = node->run;
    struct dgraft_identity identity = {.cluster = run->cluster, .node = node->id, .cluster_name = "simulated"};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct dgraft_why why = {.text = ""};

    node->disk = dgraft_sim_disk_open(sim_random_next(&run->random), run->counts.of);
    if (node->disk == NULL) {
        return sim_check_fail(node->check, "out of memory");
    }

    node->disk->synced = disk_synced;
    node->disk->named = sim_node_note_named;
    node->disk->context = node;
    identity.store = sim_random_next(&run->random) | 1;
    node->check->ghosts[node->id].store = identity.store;
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(&run->members, bytes + DGRAFT_RECORD_HEADER_BYTES);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    const enum dgraft_status status =
        use == SIM_DISK_REPLACES
            ? dgraft_storage_format_replacement(&node->disk->fs, SIM_NODE_DIRECTORY, &identity, &why)
            : dgraft_storage_format(&node->disk->fs, SIM_NODE_DIRECTORY, &identity, &first, use == SIM_DISK_INITIAL,
                                    &why);
    if (status != DGRAFT_OK) {
        return sim_check_fail(node->check, "node %u cannot be formatted: %s", node->id, why.text);
    }

    node->disk->rates = run->plan.disk;
    return true;
}

/* Formats it as on the first day of the cluster. */
static bool format_first(struct sim_node *node)
{
    const bool initial = node->id <= node->run->plan.initial_members;
    struct sim_ghost *ghost = &node->check->ghosts[node->id];
    if (!format_disk(node, initial ? SIM_DISK_INITIAL : SIM_DISK_JOINS)) {
        return false;
    }
    ghost->initial_disk_id = initial ? ghost->store : 0;
    return true;
}

bool sim_node_format(struct sim_run *run, dgraft_node_id id)
{
    struct sim_node *node = &run->nodes[id];

    *node = (struct sim_node){.id = id, .run = run, .check = &run->check, .turn_at_ns = UINT64_MAX};
    node->address = node->home = id;
    run->at[id] = id;
    if (run->options.flights != NULL) {
        snprintf(node->flight, sizeof node->flight, "%s/n%u.flight", run->options.flights, id);
        (void)unlink(node->flight); /* of an earlier run */
    }
    node->wall_offset_ns = sim_random_below(&run->random, run->plan.wall_skew_ns + 1);
    node->clock_offset_ns = sim_random_between(&run->random, 1, UINT64_C(1) << 50);
    node->clock_ppm = (int64_t)sim_random_below(&run->random, 2u * run->plan.drift_ppm + 1) - run->plan.drift_ppm;
    return format_first(node);
}

bool sim_node_replace_disk(struct sim_node *node, enum sim_disk_use use)
{
    dgraft_sim_disk_close(node->disk);
    node->stored_elsewhere = true;
    node->rotted = false;
    node->successor = 0;
    node->replaced = use == SIM_DISK_REPLACES;
    sim_check_wiped(node->check, node->id, 0);
    if (node->check != &node->run->check) { /* it belonged to the previous cluster */
        node->check = &node->run->check;
        sim_check_wiped(node->check, node->id, 0);
    }
    return use == SIM_DISK_FIRST ? format_first(node) : format_disk(node, use);
}
