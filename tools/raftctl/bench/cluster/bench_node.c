/* A measured node of dgraft. If it leads, it also makes the load in the same process: a fixed number of commands, each
 * of which is proposed again when it is answered.
 *
 * A command's latency lasts from its proposal until this node has applied its batch. The state machine reads the clock
 * once for each batch. The answers follow at once on the same thread, and propose again. */
#include "bench_hold.h"
#include "bench_machine.h"
#include "tools/raftctl/bench/processes/bench_child.h"
#include "tools/raftctl/bench/processes/bench_meter.h"
#include "wire/posix/clock.h"
#include "wire/posix/plural.h"

#include <dgraft/node.h>
#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOOK_MS    5  /* how often a node checks whether it leads */
#define MAX_WAIT_S 10 /* a longer wait for an answer is a failure */

/* raftd makes a snapshot after this much log. */
#define SNAPSHOT_LOG_BYTES (UINT64_C(64) * 1024 * 1024)

/* A write that is held while the floor is measured must not end the leadership. */
#define HELD_WRITE_NS (3600 * NS_PER_S)

/* 1,024 MiB an hour, as in raftd */
#define SCRUB_BYTES_PER_S (UINT64_C(1024) * 1024 * 1024 / 3600)

struct load;

/* One command, which is proposed again and again. */
struct bench_slot {
    struct dgraft_proposal proposal;
    struct iovec piece;
    struct bench_sizes sizes;
    struct load *load;
    uint64_t begun_ns;
    unsigned callbacks; /* how many of the two were called */
};

struct load {
    struct dgraft_node *node;
    struct bench_slot *slots;
    uint8_t *payloads;
    uint32_t count;
    uint32_t running; /* slots with a proposal under way; only for the loop's thread */
    uint64_t failed;
    struct bench_meter meter;
    sem_t rested; /* posted when there are none */
};

static struct bench_machine machine;

static void rest(struct load *load)
{
    load->running--;
    if (load->running == 0) {
        (void)sem_post(&load->rested);
    }
}

static void propose(struct bench_slot *slot, uint64_t now_ns)
{
    slot->begun_ns = now_ns;
    slot->callbacks = 0;
    slot->piece.iov_len = bench_sizes_next(&slot->sizes);
    if (dgraft_node_propose(slot->load->node, &slot->proposal) != DGRAFT_OK) {
        slot->load->failed++;
        rest(slot->load);
    }
}

/* The proposal belongs to the node until both callbacks were called, in any order. */
static void came_back(struct bench_slot *slot)
{
    slot->callbacks++;
    if (slot->callbacks < 2) {
        return;
    }
    uint64_t now = machine.applied_at_ns;
    if (now >= slot->load->meter.end_ns || slot->load->failed > 0) {
        rest(slot->load);
        return;
    }
    propose(slot, now);
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct bench_slot *slot = context;
    struct load *load = slot->load;
    uint64_t now = machine.applied_at_ns;
    if (answer->fate != DGRAFT_PROPOSAL_COMMITTED) {
        load->failed++;
    } else {
        bench_meter_add(&load->meter, now, now - slot->begun_ns);
    }
    came_back(slot);
}

static void released(void *context)
{
    came_back(context);
}

static void count_node(struct dgraft_node *node, struct bench_counts *counts)
{
    struct dgraft_driver_status status;
    dgraft_node_status(node, &status);
    *counts = (struct bench_counts){.syncs = status.storage.syncs,
                                    .file_calls = status.storage.system_calls,
                                    .datagrams = status.transport.sent_datagrams,
                                    .socket_calls = status.transport.system_calls,
                                    .turns = status.turns,
                                    .steps = status.steps};
    bench_child_usage(counts);
}

static struct bench_counts difference(const struct bench_counts *before, const struct bench_counts *after)
{
    return (struct bench_counts){.syncs = after->syncs - before->syncs,
                                 .file_calls = after->file_calls - before->file_calls,
                                 .datagrams = after->datagrams - before->datagrams,
                                 .socket_calls = after->socket_calls - before->socket_calls,
                                 .turns = after->turns - before->turns,
                                 .steps = after->steps - before->steps,
                                 .sleeps = after->sleeps - before->sleeps,
                                 .cpu_ns = after->cpu_ns - before->cpu_ns};
}

/* Returns whether all proposals ended in time. */
static bool wait_for_rest(struct load *load)
{
    const struct timespec until = clock_deadline(CLOCK_REALTIME, MAX_WAIT_S * NS_PER_S);
    while (sem_timedwait(&load->rested, &until) != 0) {
        if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

static bool load_open(struct load *load, struct dgraft_node *node, const struct bench_order *order)
{
    const uint32_t bytes = bench_sizes_most(order->point.bytes, order->point.spread_percent);
    *load = (struct load){.node = node, .count = order->point.outstanding};
    load->slots = calloc(load->count, sizeof *load->slots);
    load->payloads = malloc((size_t)load->count * bytes);
    if (load->slots == NULL || load->payloads == NULL || sem_init(&load->rested, 0, 0) != 0) {
        return false;
    }

    memset(load->payloads, 'x', (size_t)load->count * bytes);
    for (uint32_t i = 0; i < load->count; i++) {
        struct bench_slot *slot = &load->slots[i];
        slot->load = load;
        slot->piece = (struct iovec){.iov_base = load->payloads + (size_t)i * bytes};
        slot->sizes = bench_sizes_around(order->point.bytes, order->point.spread_percent, i);
        slot->proposal = (struct dgraft_proposal){
            .pieces = &slot->piece, .piece_count = 1, .context = slot, .answered = answered, .released = released};
    }
    return true;
}

/* Makes the load and reports the result. Returns false if the node cannot be used any more. */
static bool run_load(struct dgraft_node *node, const struct bench_order *order)
{
    static struct load load; /* static, because unanswered proposals would refer to it */
    static struct bench_histogram all_loads;
    static uint64_t all_loads_ns;
    struct bench_counts before;
    struct bench_counts after;
    if (!load_open(&load, node, order)) {
        bench_child_notify_failed("out of memory for %u commands of %u bytes", order->point.outstanding,
                                  order->point.bytes);
        return false;
    }

    const uint64_t begin_ns = bench_now_ns() + order->warm_ns;
    bench_meter_open(&load.meter, begin_ns, begin_ns + order->measure_ns, order->each_second);
    load.running = load.count;
    for (uint32_t i = 0; i < load.count; i++) {
        propose(&load.slots[i], bench_now_ns());
    }

    bench_sleep_until(begin_ns);
    count_node(node, &before);
    bench_sleep_until(begin_ns + order->measure_ns);
    count_node(node, &after);
    if (!wait_for_rest(&load)) {
        bench_child_notify_failed("commands went unanswered for %u s", MAX_WAIT_S);
        return false;
    }
    if (load.failed > 0) {
        bench_child_notify_failed("%llu %s not committed: the leader changed", (unsigned long long)load.failed,
                                  plural(load.failed, "command was", "commands were"));
    } else {
        struct bench_sample sample;
        struct bench_counts counts = difference(&before, &after);
        bench_meter_close(&load.meter);
        if (order->alone) {
            bench_histogram_clear(&all_loads);
            all_loads_ns = 0;
        }
        bench_histogram_merge(&all_loads, &load.meter.all);
        all_loads_ns += order->measure_ns;
        bench_child_sum_up(&all_loads, all_loads_ns, &counts, &sample);
        bench_child_notify_result(&sample);
    }

    (void)sem_destroy(&load.rested);
    free(load.slots);
    free(load.payloads);
    return true;
}

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    const uint32_t *id = context;
    if (level <= DGRAFT_LOG_WARNING) {
        (void)fprintf(stderr, "bench node %u: %s\n", *id, text);
    }
}

/* Returns false if the process should end. */
static bool obey(struct dgraft_node *node, const struct bench_order *order)
{
    if (order->kind == BENCH_ORDER_HOLD) {
        bench_hold_begin();
        return true;
    }
    bench_hold_end();
    return order->kind == BENCH_ORDER_RESUME || (order->kind == BENCH_ORDER_LOAD && run_load(node, order));
}

static void serve(struct dgraft_node *node, uint32_t spares)
{
    bool said_ready = false;
    bool said_leading = false;
    for (;;) {
        struct bench_order order;
        struct dgraft_driver_status status;
        if (bench_child_order(said_ready && said_leading ? -1 : LOOK_MS, &order)) {
            if (!obey(node, &order)) {
                return;
            }
            continue;
        }
        dgraft_node_status(node, &status);
        if (!said_ready && status.storage.spares >= spares) {
            said_ready = true;
            bench_child_notify(BENCH_MESSAGE_READY);
        }
        /* A commit after the first entry shows that a majority follows. */
        if (!said_leading && status.core.role == DGRAFT_ROLE_LEADER && status.core.commit > 1) {
            said_leading = true;
            bench_child_notify(BENCH_MESSAGE_LEADING);
        }
    }
}

/* A flight record with gaps costs less than a complete one, so such a measurement is worthless. */
static void report_lost(struct dgraft_node *node, uint32_t id)
{
    struct dgraft_driver_status status;
    dgraft_node_status(node, &status);
    if (status.flight.lost > 0 || status.flight.error != 0) {
        (void)fprintf(stderr, "bench node %u: the flight record lost %llu of %llu events\n", id,
                      (unsigned long long)status.flight.lost, (unsigned long long)status.flight.events);
    }
}

int bench_node_run(const struct bench_child_setup *setup)
{
    uint32_t id = setup->id;
    struct dgraft_node *node = NULL;
    struct dgraft_why why = {.text = ""};
    struct dgraft_node_options options = {.directory = setup->directory,
                                          .machine = bench_machine_interface(&machine),
                                          .sink = {.context = &id, .log = log_line},
                                          .datagram_bytes_max = setup->datagram_bytes,
                                          .spares = setup->spares,
                                          .scrub_bytes_per_s = setup->scrub ? SCRUB_BYTES_PER_S : 0,
                                          .snapshot_log_bytes = setup->sustained ? SNAPSHOT_LOG_BYTES : 0};
    if (setup->sustained) {
        options.fs = bench_hold_files();
        options.write_stall_ns = HELD_WRITE_NS;
    }

    machine.state_bytes = (uint64_t)setup->state_mib * 1024 * 1024;
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of a bench, and no secret"};
    options.key = setup->sealed ? &key : NULL;
    char flight[BENCH_PATH_MAX + 8];
    (void)snprintf(flight, sizeof flight, "%s/flight", setup->directory);
    options.flight_path = setup->record ? flight : NULL;
    enum dgraft_status status = dgraft_node_open(&options, &node, &why);
    if (status != DGRAFT_OK) {
        bench_child_notify_failed("node %u: %.400s", id, why.text[0] != '\0' ? why.text : dgraft_status_text(status));
        return EXIT_FAILURE;
    }

    serve(node, setup->spares);
    report_lost(node, id);
    dgraft_node_close(node);
    return EXIT_SUCCESS;
}
