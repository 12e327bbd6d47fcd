/* Runs the orders of tools/compare/run, and measures them (load.h). */
#include "load.h"

#include "tools/raftctl/bench/processes/bench_histogram.h"
#include "tools/raftctl/bench/processes/bench_sizes.h"
#include "wire/posix/clock.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

/* Both have the layout that tools/compare/run packs. */
struct order {
    uint64_t bytes;
    uint64_t spread_percent;
    uint64_t outstanding; /* 0: no commands, so the outcome only says whether this member leads */
    uint64_t rate;        /* commands a second; 0: each is submitted again when it has ended */
    uint64_t warm_ns;
    uint64_t measure_ns;
};

struct outcome {
    uint64_t leads;
    uint64_t failed;
    uint64_t count; /* of the commands that ended in the measured time */
    uint64_t p50_ns;
    uint64_t p99_ns;
};

struct slot {
    uint64_t due_ns; /* a latency counts from here, so a late submission counts, too */
    struct bench_sizes sizes;
    atomic_bool is_busy;
};

static struct {
    struct order order;
    int timer;
    uint64_t next_ns; /* when the next command of a steady load is due */
    unsigned next_slot;
    uint64_t begin_ns; /* of the measured time */
    uint64_t end_ns;
    atomic_uint running; /* commands, and the timer while it is set */
    atomic_uint failed;
    uint64_t count;
    sem_t ended;
    struct slot slots[LOAD_OUTSTANDING_MAX];
    struct bench_histogram latencies;
} load;

void load_require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "a compared member has failed: %s\n", what);
        _exit(1);
    }
}

static void set_timer(uint64_t at_ns)
{
    const struct itimerspec once = {.it_value = timespec_of_ns(at_ns)};
    load_require(timerfd_settime(load.timer, TFD_TIMER_ABSTIME, &once, NULL) == 0, "setting a timer");
}

static void end_one(void)
{
    if (--load.running == 0) {
        (void)sem_post(&load.ended);
    }
}

static void submit(unsigned slot, uint64_t due_ns)
{
    load.slots[slot].due_ns = due_ns;
    engine_submit(slot, bench_sizes_next(&load.slots[slot].sizes));
}

static void begin_command(unsigned slot, uint64_t due_ns)
{
    load.running++;
    load.slots[slot].is_busy = true;
    submit(slot, due_ns);
}

void load_submit_due(void)
{
    uint64_t expiries;
    load_require(read(load.timer, &expiries, sizeof expiries) == sizeof expiries, "reading a timer");
    if (load.order.rate == 0) {
        for (unsigned slot = 0; slot < load.order.outstanding; slot++) {
            begin_command(slot, clock_now_ns(CLOCK_MONOTONIC));
        }
        end_one();
        return;
    }

    if (load.slots[load.next_slot].is_busy) { /* the rate is not kept */
        load.failed++;
    } else {
        begin_command(load.next_slot, load.next_ns);
    }
    load.next_slot = (load.next_slot + 1) % LOAD_OUTSTANDING_MAX;
    load.next_ns += NS_PER_S / load.order.rate;
    if (load.next_ns < load.end_ns) {
        set_timer(load.next_ns);
    } else {
        end_one();
    }
}

void load_note_answer(unsigned slot, bool is_done)
{
    const uint64_t now_ns = clock_now_ns(CLOCK_MONOTONIC);
    if (!is_done) {
        load.failed++;
    } else if (now_ns >= load.begin_ns) { /* the slowest commands may end after the measured time */
        load.count += now_ns < load.end_ns ? 1 : 0;
        bench_histogram_add(&load.latencies, now_ns - load.slots[slot].due_ns);
    }

    if (is_done && load.order.rate == 0 && now_ns < load.end_ns) {
        submit(slot, now_ns);
    } else {
        load.slots[slot].is_busy = false;
        end_one();
    }
}

static void run_order(void)
{
    const struct order *order = &load.order;
    load_require(order->outstanding <= LOAD_OUTSTANDING_MAX && order->bytes <= LOAD_BYTES_MAX / 2 &&
                     order->spread_percent <= BENCH_SPREAD_MAX,
                 "the order is too large");
    for (unsigned slot = 0; slot < LOAD_OUTSTANDING_MAX; slot++) {
        load.slots[slot].sizes = bench_sizes_around((uint32_t)order->bytes, (uint32_t)order->spread_percent, slot);
    }

    load.next_ns = clock_now_ns(CLOCK_MONOTONIC);
    load.begin_ns = load.next_ns + order->warm_ns;
    load.end_ns = load.begin_ns + order->measure_ns;
    load.running = 1;
    set_timer(load.next_ns);
    while (sem_wait(&load.ended) != 0) {
    }
}

int main(int count, char **arguments)
{
    load_require(count == 4, "it wants DIRECTORY ID PORT");
    load.timer = timerfd_create(CLOCK_MONOTONIC, 0);
    load_require(load.timer >= 0 && sem_init(&load.ended, 0, 0) == 0, "making a timer");
    engine_open(arguments[1], (unsigned)strtoul(arguments[2], NULL, 10), (unsigned)strtoul(arguments[3], NULL, 10));
    engine_watch(load.timer);

    while (fread(&load.order, sizeof load.order, 1, stdin) == 1) {
        bench_histogram_clear(&load.latencies);
        load.failed = 0;
        load.count = 0;
        if (load.order.outstanding > 0) {
            run_order();
        }

        const struct outcome outcome = {.leads = engine_leads(),
                                        .failed = load.failed,
                                        .count = load.count,
                                        .p50_ns = bench_histogram_percentile(&load.latencies, 50),
                                        .p99_ns = bench_histogram_percentile(&load.latencies, 99)};
        load_require(write(STDOUT_FILENO, &outcome, sizeof outcome) == sizeof outcome, "writing an outcome");
    }
    _exit(0);
}
