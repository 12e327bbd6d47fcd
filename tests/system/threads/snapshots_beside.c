/* Three nodes that make snapshots while commands are proposed; a third thread works on the files. One is closed, misses
 * more than the others' logs hold, is opened again, and takes a snapshot up; in the end all machines are equal.
 */
#include "tests/support/harness_nodes.h"

#include <string.h>

#define MS UINT64_C(1000000)

enum { PADDING = 200000 };

/* Touched by its node's callbacks, one at a time; by the main thread when that is closed. */
struct machine {
    uint64_t count;
    uint64_t hash;
    uint32_t restored;
};

static struct three_nodes three;
static struct machine machines[NODES];

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct machine *machine = context;
    for (size_t i = 0; i < count; i++) {
        machine->hash = (machine->hash ^ entries[i].position.index ^ entries[i].payload[0]) * UINT64_C(1099511628211);
        machine->count++;
    }
}

static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    static const uint8_t padding[PADDING]; /* so that a snapshot takes several jobs, and several parts */
    const struct machine *machine = context;
    const uint64_t state[2] = {machine->count, machine->hash};
    return dgraft_snapshot_write(writer, state, sizeof state) && dgraft_snapshot_write(writer, padding, PADDING);
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    struct machine *machine = context;
    uint64_t state[2];
    if (size != sizeof state + PADDING) {
        return false;
    }
    memcpy(state, bytes, sizeof state);
    machine->count = state[0];
    machine->hash = state[1];
    machine->restored++;
    return true;
}

static void open_node(int at)
{
    struct dgraft_node_options options = {
        .directory = three.directories[at],
        .machine = {.context = &machines[at], .apply = apply, .snapshot = snapshot, .restore = restore},
        .election_timeout_ns = 300 * MS,
        .snapshot_every = 100,
        .snapshot_tail = 20,
        .check_invariants = true};
    machines[at] = (struct machine){.count = 0};
    three.nodes[at] = must_open_node(&options);
}

/* Commits some more commands. Returns whether this node has made two snapshots, and dropped the entry. */
static bool has_dropped(int at, dgraft_index index)
{
    three_nodes_commit(&three, 1);
    const struct dgraft_driver_status status = three_nodes_status(&three, at);
    return status.snapshots.made >= 2 && status.core.compacted.index >= index;
}

int main(void)
{
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        open_node(i);
    }
    three_nodes_commit(&three, 300);
    three_nodes_settle(&three);
    const int away = (three_nodes_leader(&three) + 1) % NODES;
    dgraft_node_close(three.nodes[away]);
    three.nodes[away] = NULL;
    three_nodes_commit(&three, 700);
    const dgraft_index missed = three_nodes_status(&three, three_nodes_leader(&three)).core.commit;
    AWAIT(has_dropped((away + 1) % NODES, missed) && has_dropped((away + 2) % NODES, missed)); /* either may lead */
    open_node(away);
    three_nodes_commit(&three, 300);
    three_nodes_settle(&three);
    AWAIT(three_nodes_status(&three, away).snapshots.installed >= 1);
    three_nodes_close(&three);
    for (int i = 0; i < NODES; i++) {
        CHECK(machines[i].count == machines[0].count && machines[i].hash == machines[0].hash, "machines differ");
    }
    for (int i = 0; i < NODES; i++) {
        open_node(i); /* with the newest snapshot */
        CHECK(machines[i].restored >= 1, "nothing was restored");
        three_nodes_close(&three);
    }
    three_nodes_remove(&three);
    return 0;
}
