/* Measures transports, with two processes: one sends and counts, the other answers. For round trips, each message is
 * answered by one of the same mean size. One way, a number of messages is under way at once, and each quarter of them
 * is answered by 8 bytes. */
#include "bench_transports.h"

#include "tools/common/cli/cli_heap.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CONNECT_NS      (10 * NS_PER_S)
#define SETTLE_NS       (50 * NS_PER_MS)
#define MAX_WAIT_NS     (20 * NS_PER_S)
#define ACK_BYTES       8u
#define WINDOW          256u
#define WINDOW_BYTES    2000000u /* a socket's buffer certainly holds this much */
#define WINDOW_ON_A_BUS 16u      /* nng's queue */

static unsigned ack_every(unsigned outstanding)
{
    return outstanding / 4 > 0 ? outstanding / 4 : 1;
}

/* Answers until the process is killed. */
static void answer(struct bench_end *end, struct bench_sizes *sizes, unsigned outstanding)
{
    const unsigned every = ack_every(outstanding);
    unsigned owed = 0;
    for (;;) {
        for (owed += end->ops->receive(end); owed >= every; owed -= every) {
            end->ops->send(end, outstanding == 1 ? bench_sizes_next(sizes) : ACK_BYTES);
        }
        end->ops->flush(end);
    }
}

/* Sends, with `outstanding` messages under way at once. Returns how many were answered in that time, which lasts
 * until the first answer at least. If nothing arrives for a while, the others count as lost. */
static uint64_t send_until(struct bench_end *end, struct bench_sizes *sizes, unsigned outstanding, uint64_t until_ns)
{
    const unsigned every = ack_every(outstanding);
    unsigned under_way = 0;
    uint64_t answered = 0;

    while (answered == 0 || bench_now_ns() < until_ns) {
        for (; under_way < outstanding; under_way++) {
            end->ops->send(end, bench_sizes_next(sizes));
        }
        end->ops->flush(end);
        const unsigned came = end->ops->receive(end) * every;
        under_way = came == 0 || came > under_way ? 0 : under_way - came;
        answered += came;
    }
    return answered;
}

/* Sends a message until the other process receives it, and waits until all of them have arrived. */
static bool connect_ends(struct bench_end *end, unsigned outstanding)
{
    const struct timespec pause = {.tv_nsec = SETTLE_NS / 10};
    const struct timespec settle = {.tv_nsec = SETTLE_NS};
    unsigned came = 0;
    const uint64_t until_ns = bench_now_ns() + CONNECT_NS;

    while (came == 0 && bench_now_ns() < until_ns) {
        for (unsigned i = 0; i < ack_every(outstanding); i++) {
            end->ops->send(end, end->setup.bytes);
        }
        end->ops->flush(end);
        (void)nanosleep(&pause, NULL); /* if no process listens there, this is reported at once */
        came = end->ops->receive(end);
    }

    (void)nanosleep(&settle, NULL);
    while (came > 0 && end->ops->receive(end) > 0) {
    }
    return came > 0;
}

struct result {
    bool done;
    double per_s;
    struct dgraft_why why;
};

/* Measures in a process of its own, in which no library has started threads yet, so that it can be forked again. */
static void measure(const struct bench_transport_row *row, enum bench_layer layer, uint64_t measure_ns,
                    struct result *result)
{
    struct bench_sizes sizes = bench_sizes_around((uint32_t)row->bytes, row->spread_percent, 0);
    struct bench_end_setup setup = {.kind = row->kind, .layer = layer, .self = 1, .bytes = sizes.most};
    struct bench_end end;
    const int number = (int)getpid();
    if (row->kind != BENCH_TRANSPORT_UDP) {
        cli_heap_keep(); /* as raftd does, and also for plain sockets */
    }

    for (int i = 0; i < 2; i++) { /* no other process listens there */
        (void)snprintf(setup.addresses[i], sizeof setup.addresses[i], "127.%d.%d.%d:7001", 1 + number / 250 % 250,
                       1 + number % 250, i + 1);
    }

    const pid_t other = fork();
    if (other == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        setup.self = 2;
        if (bench_end_open(&setup, &end, &result->why)) {
            answer(&end, &sizes, row->outstanding);
        }
        _exit(EXIT_FAILURE);
    }
    if (other < 0 || !bench_end_open(&setup, &end, &result->why)) {
        return;
    }
    if (!connect_ends(&end, row->outstanding)) {
        (void)snprintf(result->why.text, sizeof result->why.text, "the other process does not answer");
        return;
    }

    (void)send_until(&end, &sizes, row->outstanding, bench_now_ns() + measure_ns / 4);
    const uint64_t begin_ns = bench_now_ns();
    const uint64_t answered = send_until(&end, &sizes, row->outstanding, begin_ns + measure_ns);
    result->per_s = (double)answered * 1e9 / (double)(bench_now_ns() - begin_ns);
    result->done = true;
}

bool bench_transport_measure(const struct bench_transport_row *row, enum bench_layer layer, uint64_t measure_ns,
                             double *per_s, struct dgraft_why *why)
{
    struct result result = {.done = false};
    int ends[2];
    if (pipe(ends) != 0) {
        (void)snprintf(why->text, sizeof why->text, "no pipe: %s", strerror(errno));
        return false;
    }

    const pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        measure(row, layer, measure_ns, &result);
        const ssize_t written = write(ends[1], &result, sizeof result);
        _exit(written == sizeof result ? EXIT_SUCCESS : EXIT_FAILURE);
    }

    struct pollfd ready = {.fd = ends[0], .events = POLLIN};
    (void)close(ends[1]);
    const bool heard = child > 0 && poll(&ready, 1, (int)((measure_ns * 2 + MAX_WAIT_NS) / 1000000)) == 1 &&
                       read(ends[0], &result, sizeof result) == sizeof result;
    (void)close(ends[0]);
    if (child > 0) {
        (void)kill(child, SIGKILL); /* its own child ends with it */
        (void)waitpid(child, NULL, 0);
    }
    if (!heard) {
        (void)snprintf(result.why.text, sizeof result.why.text, "a measuring process came to nothing");
    }

    *per_s = result.per_s;
    *why = result.why;
    return heard && result.done;
}

static unsigned window_of(enum bench_transport kind, uint32_t bytes)
{
    if (kind != BENCH_TRANSPORT_UDP) {
        return WINDOW_ON_A_BUS;
    }
    return bytes > WINDOW_BYTES / WINDOW ? WINDOW_BYTES / bytes : WINDOW;
}

uint32_t bench_transport_rows(const uint32_t *sizes, uint32_t size_count, uint32_t spread_percent,
                              struct bench_transport_row *rows)
{
    uint32_t count = 0;
    for (enum bench_transport kind = BENCH_TRANSPORT_UDP; kind < BENCH_TRANSPORT_COUNT; kind++) {
        const unsigned patterns = kind == BENCH_TRANSPORT_SURVEY ? 1 : 2; /* a survey uses its bus */
        for (unsigned pattern = 0; pattern < patterns; pattern++) {
            for (uint32_t i = 0; i < size_count && count < BENCH_TRANSPORT_ROWS; i++) {
                rows[count++] =
                    (struct bench_transport_row){.kind = kind,
                                                 .bytes = sizes[i],
                                                 .spread_percent = spread_percent,
                                                 .outstanding = pattern == 0 ? 1 : window_of(kind, sizes[i])};
            }
        }
    }
    return count;
}
