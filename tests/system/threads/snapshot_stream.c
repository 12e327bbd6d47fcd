/* snapshot_stream [MIB [DIR]]: a state of so many MiB (64) is written down by a leader, sent, received, installed, and
 * read at a start, in pieces, while commands are committed: all three nodes together, which live in this process, may
 * take no more memory for it than BOUND_BYTES above what they take when they are idle. Every allocation is counted, and
 * so is the largest resident set. Prints what it took.
 */
#include "memory_phase.h"
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <dgraft/record.h>

#include <stdatomic.h>
#include <string.h>

#define PIECE_WORDS 32768u /* 256 KiB */
#define HEAD_BYTES  16u
#define BOUND_BYTES (24LL * 1024 * 1024)

/* Touched by its node's callbacks, one at a time; by the main thread when that is closed, but for what is atomic. */
struct machine {
    uint64_t count;
    uint64_t hash;
    atomic_uint loaded;
    atomic_uint during; /* commands applied while its state was being written or read */
    bool saving;
    bool loading;
};

/* One that is written: the machine goes on, these stay. */
struct save {
    uint64_t count;
    uint64_t hash;
    uint64_t at; /* words written */
    bool begun;
};

struct load {
    uint8_t head[HEAD_BYTES];
    uint64_t at; /* bytes read */
};

static uint64_t words; /* of the state, besides its head */
static struct three_nodes three;
static struct machine machines[NODES];

/* Of the state: no two near each other are alike. */
static uint64_t word(uint64_t at, uint64_t seed)
{
    uint64_t x = (at + seed * 977) * UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    return x ^ (x >> 27);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct machine *machine = context;
    atomic_fetch_add(&machine->during, machine->saving || machine->loading ? (unsigned)count : 0);
    for (size_t i = 0; i < count; i++) {
        machine->hash = (machine->hash ^ entries[i].position.index ^ entries[i].payload[0]) * UINT64_C(1099511628211);
        machine->count++;
    }
}

static void *save_begin(void *context)
{
    struct machine *machine = context;
    struct save *save = calloc(1, sizeof *save);
    CHECK(save != NULL && !machine->saving, "two snapshots at once");
    machine->saving = true;
    *save = (struct save){.count = machine->count, .hash = machine->hash};
    return save;
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    static uint64_t piece[NODES][PIECE_WORDS];
    const struct machine *machine = context;
    uint64_t *own = piece[machine - machines];
    struct save *save = saving;
    uint32_t used = 0;
    if (!save->begun) {
        const uint64_t head[2] = {save->count, save->hash};
        save->begun = true;
        return dgraft_snapshot_write(writer, head, sizeof head) ? DGRAFT_SAVE_MORE : DGRAFT_SAVE_FAILED;
    }
    if (save->at >= words / 2 && atomic_load(&machine->during) == 0) { /* commands must go on meanwhile */
        return DGRAFT_SAVE_WAIT;
    }
    while (used < PIECE_WORDS && save->at < words) {
        own[used++] = word(save->at++, save->count);
    }
    if (!dgraft_snapshot_write(writer, own, used * sizeof *own)) {
        return DGRAFT_SAVE_FAILED;
    }
    return save->at < words ? DGRAFT_SAVE_MORE : DGRAFT_SAVE_DONE;
}

static void save_end(void *context, void *saving)
{
    struct machine *machine = context;
    machine->saving = false;
    free(saving);
}

static void *load_begin(void *context, uint64_t size)
{
    struct machine *machine = context;
    struct load *load = calloc(1, sizeof *load);
    CHECK(load != NULL && !machine->loading, "two are read at once");
    CHECK(size == HEAD_BYTES + 8 * words, "a state of %llu bytes", (unsigned long long)size);
    machine->loading = true;
    return load;
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    struct load *load = loading;
    (void)context;
    for (size_t i = 0; i < size;) {
        if (load->at < HEAD_BYTES) {
            load->head[load->at++] = bytes[i++];
            continue;
        }
        const uint64_t at = load->at - HEAD_BYTES;
        uint8_t wanted[8];
        const uint64_t value = word(at / 8, dgraft_get_u64(load->head));
        memcpy(wanted, &value, sizeof wanted);
        const size_t skip = (size_t)(at % 8);
        const size_t part = size - i < 8 - skip ? size - i : 8 - skip;
        CHECK(memcmp(wanted + skip, bytes + i, part) == 0, "byte %llu of the state", (unsigned long long)at);
        load->at += part;
        i += part;
    }
    return true;
}

static bool load_take(void *context, void *loading)
{
    struct machine *machine = context;
    struct load *load = loading;
    CHECK(load->at == HEAD_BYTES + 8 * words, "taken after %llu bytes", (unsigned long long)load->at);
    machine->count = dgraft_get_u64(load->head);
    machine->hash = dgraft_get_u64(load->head + 8);
    atomic_fetch_add(&machine->loaded, 1);
    machine->loading = false;
    free(load);
    return true;
}

static void load_drop(void *context, void *loading)
{
    struct machine *machine = context;
    machine->loading = false;
    free(loading);
}

static const struct dgraft_state_stream stream = {.save_begin = save_begin,
                                                  .save_piece = save_piece,
                                                  .save_end = save_end,
                                                  .load_begin = load_begin,
                                                  .load_piece = load_piece,
                                                  .load_take = load_take,
                                                  .load_drop = load_drop};

static void say(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    const bool is_slow = strstr(text, "is receiving or loading") != NULL; /* true on a busy machine, and no fault */
    CHECK(level > DGRAFT_LOG_WARNING || is_slow || strstr(text, "snapshot") == NULL, "%s", text);
}

static void open_node(int at)
{
    const struct dgraft_node_options options = node_clock_patient(
        (struct dgraft_node_options){.directory = three.directories[at],
                                     .machine = {.context = &machines[at], .apply = apply, .stream = &stream},
                                     .sink = {.log = say},
                                     .datagram_bytes_max = 60000,
                                     .snapshot_tail = 20});
    machines[at] = (struct machine){.count = 0};
    three.nodes[at] = must_open_node(&options);
}

static void end_phase(const struct memory_phase *phase, const char *what)
{
    const long long heap = memory_phase_end(phase, 0, what);
    CHECK(heap < BOUND_BYTES, "%lld bytes of heap", heap);
}

/* The leader writes its state down while commands are committed. It drops its log a little later, unless the node that
 * needs entry `needed` answers first. */
static void make(int at, dgraft_index needed)
{
    const struct memory_phase phase = memory_phase_begin();
    CHECK(dgraft_node_snapshot(three.nodes[at]) == DGRAFT_OK, "no snapshot is begun");
    while (three_nodes_status(&three, at).core.compacted.index < needed) {
        CHECK(three_nodes_status(&three, at).snapshots.failed == 0 && clock_seconds() - phase.begun < 300,
              "it is not made");
        three_nodes_commit(&three, 1);
        nap_ms(5);
    }
    end_phase(&phase, "made, and the log dropped");
}

/* Who was away is sent it, and installs it. */
static void send(int away)
{
    const struct memory_phase phase = memory_phase_begin();
    open_node(away);
    while (atomic_load(&machines[away].loaded) == 0 || three_nodes_status(&three, away).snapshots.installed == 0) {
        CHECK(three_nodes_status(&three, away).snapshots.failed == 0 && clock_seconds() - phase.begun < 600,
              "it is not installed");
        three_nodes_commit(&three, 1);
        nap_ms(20);
    }
    end_phase(&phase, "sent, received, and installed");
}

int main(int argc, char **argv)
{
    const uint64_t mib = argc > 1 ? strtoull(argv[1], NULL, 10) : 64;
    words = mib * 1048576 / 8;
    CHECK(mib >= 1 && mib <= 65536, "snapshot_stream [MIB [DIR]]");
    three_nodes_format(&three, argc > 2 ? argv[2] : ".");
    for (int i = 0; i < NODES; i++) {
        open_node(i);
    }
    const int leader = node_clock_stop_with_leader(three.nodes, PATIENCE_MS);
    const int away = (leader + 1) % NODES;
    node_clock_run();
    three_nodes_commit(&three, 200);
    three_nodes_settle(&three);
    const dgraft_index needed = three_nodes_status(&three, away).core.last.index + 1;
    dgraft_node_close(three.nodes[away]);
    three.nodes[away] = NULL;
    node_clock_stop();
    node_clock_pass_timeout(three.nodes, leader, PATIENCE_MS); /* so that the leader keeps no entries for it */
    node_clock_run();
    three_nodes_commit(&three, 300);
    (void)printf("a state of %llu MiB, three nodes in one process\n", (unsigned long long)mib);
    make(leader, needed);
    send(away);
    CHECK(atomic_load(&machines[away].loaded) == 1, "installed %u times", atomic_load(&machines[away].loaded));
    three_nodes_commit(&three, 50);
    three_nodes_settle(&three);
    three_nodes_close(&three);
    for (int i = 0; i < NODES; i++) {
        CHECK(machines[i].count == machines[0].count && machines[i].hash == machines[0].hash, "machines differ");
    }
    const struct memory_phase phase = memory_phase_begin();
    open_node(away);
    end_phase(&phase, "read at a start");
    CHECK(atomic_load(&machines[away].loaded) == 1, "nothing was read at the start");
    three_nodes_close(&three);
    three_nodes_remove(&three);
    return 0;
}
