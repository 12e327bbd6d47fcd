/* The load of `raftctl bench` on cowsql/raft: three processes on loopback replicate durably, and the leader proposes
 * each command again when it is answered. With RATE it proposes that many commands a second instead. Prints commands a
 * second, p50 and p99 in microseconds, and the processors used by all three and by the kernel's threads. A latency
 * counts from the call, or with RATE from when the call was due. Sizes vary by SPREAD percent around BYTES. With DOWN 1,
 * the third process never starts. tools/compare/run builds and runs it. */
#include "bench_cpu.h"
#include "bench_sizes.h"

#include <arpa/inet.h>
#include <poll.h>
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    NODES = 3,
    LATENCIES_MAX = 1 << 24,
    WARM_MS = 1500, /* at one command a second, the measured time begins and ends between two commands */
    LOOK_MS = 10,
    RESULT_WAIT_MS = 20000, /* a leader that has failed sends no result, and the others keep the pipe open */
    HEARTBEAT_MS = 50       /* dgraft's default; that of cowsql/raft is 100 */
};

struct command {
    struct raft_apply request; /* first: the callback is handed its address */
    uint64_t begun_ns;
    struct bench_sizes sizes;
};

static struct {
    struct raft raft;
    uv_timer_t timer;
    uv_timer_t end; /* of the measured time */
    struct command *commands;
    uint64_t *latencies_ns;
    size_t count; /* of answers */
    size_t outstanding;
    uint64_t seconds;
    uint64_t rate; /* 0: as fast as possible */
    uv_poll_t ticker;
    int ticks; /* a timerfd */
    uint64_t first_due_ns;
    uint64_t every_ns;
    uint64_t due; /* commands of the steady load so far */
    uint64_t proposed;
    uint64_t answers;
    uint64_t measured_from_ns; /* 0: this node has not led yet */
    int result;                /* the pipe to the first process */
} load;

static void must(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "cowsql_load: %s failed\n", what);
        exit(1);
    }
}

static uint64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static int by_size(const void *a, const void *b)
{
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* Tells the first process commands a second, and the latencies of half and of 99 % of them, in microseconds. */
static void tell(uv_timer_t *timer)
{
    char line[128];
    (void)timer;
    must(load.count > 0, "a command");
    const size_t kept = load.count < LATENCIES_MAX ? load.count : LATENCIES_MAX;
    qsort(load.latencies_ns, kept, sizeof *load.latencies_ns, by_size);
    const uint64_t half_ns = load.latencies_ns[kept / 2];
    const uint64_t most_ns = load.latencies_ns[kept * 99 / 100];
    const int size = snprintf(line, sizeof line, "%.0f %.1f %.1f", (double)load.count / (double)load.seconds,
                              (double)half_ns / 1e3, (double)most_ns / 1e3);
    must(write(load.result, line, (size_t)size) == size, "telling the result");
}

static void propose(struct command *command, uint64_t due_ns);

static void answered(struct raft_apply *request, int status, void *result)
{
    struct command *command = (struct command *)(void *)request;
    const uint64_t now = now_ns();
    (void)result;

    must(status == 0, "a command");
    if (now >= load.measured_from_ns && now < load.measured_from_ns + load.seconds * 1000000000u) {
        load.latencies_ns[load.count % LATENCIES_MAX] = now - command->begun_ns;
        load.count++;
    }

    load.answers++;
    if (load.rate == 0) {
        propose(command, now);
    }
}

static void propose(struct command *command, uint64_t due_ns)
{
    /* The decoder of cowsql/raft expects entries that are padded to 8 bytes. dgraft pads its records likewise. */
    const size_t bytes = ((size_t)bench_sizes_next(&command->sizes) + 7) / 8 * 8;
    struct raft_buffer buffer = {.base = raft_malloc(bytes), .len = bytes};
    must(buffer.base != NULL, "memory");
    memset(buffer.base, 'x', bytes);
    command->begun_ns = due_ns;
    must(raft_apply(&load.raft, &command->request, &buffer, 1, answered) == 0, "raft_apply");
}

static void tick(uv_poll_t *ticker, int status, int events)
{
    uint64_t passed = 0;
    (void)ticker, (void)status, (void)events;
    load.due += read(load.ticks, &passed, sizeof passed) == sizeof passed ? passed : 0;
    while (load.proposed < load.due && load.proposed - load.answers < load.outstanding) {
        const uint64_t number = load.proposed++;
        propose(&load.commands[number % load.outstanding], load.first_due_ns + number * load.every_ns);
    }
}

static struct timespec timespec_of(uint64_t ns)
{
    return (struct timespec){.tv_sec = (time_t)(ns / 1000000000u), .tv_nsec = (long)(ns % 1000000000u)};
}

static void start_ticks(uv_loop_t *loop)
{
    load.every_ns = 1000000000u / load.rate;
    load.first_due_ns = now_ns() + load.every_ns;
    const struct itimerspec times = {.it_interval = timespec_of(load.every_ns),
                                     .it_value = timespec_of(load.first_due_ns)};
    load.ticks = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
    must(timerfd_settime(load.ticks, TFD_TIMER_ABSTIME, &times, NULL) == 0 &&
             uv_poll_init(loop, &load.ticker, load.ticks) == 0 && uv_poll_start(&load.ticker, UV_READABLE, tick) == 0,
         "a timer");
}

static void look(uv_timer_t *timer)
{
    if (raft_last_applied(&load.raft) > load.outstanding) { /* the load runs; this timer must not add to its CPU time */
        (void)uv_timer_stop(timer);
    }
    if (load.measured_from_ns == 0 && raft_state(&load.raft) == RAFT_LEADER) {
        load.measured_from_ns = now_ns() + (uint64_t)WARM_MS * 1000000u;
        must(write(load.result, "!", 1) == 1, "announcing the load");
        uv_update_time(timer->loop);
        must(uv_timer_init(timer->loop, &load.end) == 0 &&
                 uv_timer_start(&load.end, tell, WARM_MS + load.seconds * 1000u + 1, 0) == 0,
             "a timer");
        if (load.rate != 0) {
            start_ticks(timer->loop);
        }
        for (size_t i = 0; load.rate == 0 && i < load.outstanding; i++) {
            propose(&load.commands[i], now_ns());
        }
    }
}

static int apply(struct raft_fsm *machine, const struct raft_buffer *buffer, void **result)
{
    (void)machine;
    (void)buffer;
    *result = NULL;
    return 0;
}

static int snapshot(struct raft_fsm *machine, struct raft_buffer *buffers[], unsigned *count)
{
    (void)machine;
    *buffers = raft_malloc(sizeof **buffers);
    must(*buffers != NULL, "memory");
    **buffers = (struct raft_buffer){.base = raft_calloc(1, 8), .len = 8};
    *count = 1;
    return 0;
}

static int restore(struct raft_fsm *machine, struct raft_buffer *buffer)
{
    (void)machine;
    raft_free(buffer->base);
    return 0;
}

static void serve(unsigned node, const char *directory, unsigned port)
{
    static uv_loop_t loop;
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = snapshot, .restore = restore};
    struct raft_configuration members;
    char path[512];
    char address[32];

    raft_configuration_init(&members);
    for (unsigned id = 1; id <= NODES; id++) {
        (void)snprintf(address, sizeof address, "127.0.0.1:%u", port + id);
        must(raft_configuration_add(&members, id, address, RAFT_VOTER) == 0, "raft_configuration_add");
    }

    (void)snprintf(path, sizeof path, "%s/%u", directory, node);
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", port + node);
    must(mkdir(path, 0700) == 0, "mkdir");
    must(uv_loop_init(&loop) == 0, "uv_loop_init");
    must(raft_uv_tcp_init(&transport, &loop) == 0, "raft_uv_tcp_init");
    must(raft_uv_init(&io, &loop, path, &transport) == 0, "raft_uv_init");
    must(raft_init(&load.raft, &io, &machine, node, address) == 0, "raft_init");
    must(raft_bootstrap(&load.raft, &members) == 0, "raft_bootstrap");
    raft_set_heartbeat_timeout(&load.raft, HEARTBEAT_MS);
    raft_set_snapshot_threshold(&load.raft, 100000);
    raft_set_snapshot_trailing(&load.raft, 10000);
    raft_uv_set_connect_retry_delay(&io, 100);
    must(raft_start(&load.raft) == 0, "raft_start");
    must(uv_timer_init(&loop, &load.timer) == 0 && uv_timer_start(&load.timer, look, LOOK_MS, LOOK_MS) == 0, "a timer");
    (void)uv_run(&loop, UV_RUN_DEFAULT);
}

int main(int count, char **arguments)
{
    int ends[2];
    pid_t nodes[NODES];
    char line[128] = "";
    const unsigned long spread = count > 7 ? strtoul(arguments[7], NULL, 10) : 0;
    const unsigned running = count > 8 && strcmp(arguments[8], "1") == 0 ? NODES - 1 : NODES;
    if (count < 6 || count > 9 || spread > BENCH_SPREAD_MAX) {
        (void)fprintf(stderr,
                      "usage: cowsql_load DIRECTORY PORT BYTES OUTSTANDING SECONDS [RATE [SPREAD (0 to 99) [DOWN]]]\n");
        return 2;
    }

    const unsigned port = (unsigned)strtoul(arguments[2], NULL, 10);
    const uint32_t bytes = (uint32_t)strtoul(arguments[3], NULL, 10);
    load.outstanding = strtoul(arguments[4], NULL, 10);
    load.seconds = strtoul(arguments[5], NULL, 10);
    load.rate = count > 6 ? strtoul(arguments[6], NULL, 10) : 0;
    load.commands = calloc(load.outstanding, sizeof *load.commands);
    load.latencies_ns = calloc(LATENCIES_MAX, sizeof *load.latencies_ns);
    must(load.commands != NULL && load.latencies_ns != NULL && pipe(ends) == 0, "memory or a pipe");
    for (size_t i = 0; i < load.outstanding; i++) {
        load.commands[i].sizes = bench_sizes_around(bytes, (uint32_t)spread, i);
    }

    load.result = ends[1];
    for (unsigned i = 0; i < running; i++) {
        nodes[i] = fork();
        must(nodes[i] >= 0, "fork");
        if (nodes[i] == 0) {
            serve(i + 1, arguments[1], port);
            return 1;
        }
    }

    (void)close(ends[1]);
    struct bench_cpu cpu = {0};
    ssize_t size = 0;
    if (read(ends[0], line, 1) == 1) {
        cpu = bench_cpu_measure(nodes, running, (uint64_t)WARM_MS * 1000000u, load.seconds * 1000000000u);
        if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, RESULT_WAIT_MS) == 1) {
            size = read(ends[0], line, sizeof line - 1);
        }
    }

    for (unsigned i = 0; i < running; i++) {
        (void)kill(nodes[i], SIGKILL);
        (void)waitpid(nodes[i], NULL, 0);
    }

    must(size > 0 && strchr(line, '!') == NULL, "the cluster"); /* a second leader announces a load of its own */
    (void)printf("%s %.5f %.5f\n", line, cpu.processes, cpu.kernel);
    return 0;
}
