/* The common part of the processes of a measurement (bench_child.h). */
#include "bench_child.h"

#include "tools/common/cli/cli_number.h"
#include "tools/raftctl/bench/bench_command.h"
#include "wire/posix/clock.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>

#define EXIT_MISUSE 2

uint64_t bench_now_ns(void)
{
    return clock_now_ns(CLOCK_MONOTONIC);
}

void bench_sleep_until(uint64_t at_ns)
{
    struct timespec at = timespec_of_ns(at_ns);
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL) == EINTR) {
    }
}

void bench_child_members(const struct bench_child_setup *setup, char members[BENCH_MEMBERS_BYTES])
{
    size_t used = 0;
    for (unsigned i = 0; i < setup->nodes; i++) {
        used += (size_t)snprintf(members + used, BENCH_MEMBERS_BYTES - used, "%s%u=127.0.0.1:%u", i == 0 ? "" : ",",
                                 i + 1, setup->ports[i]);
    }
}

bool bench_child_order(int timeout_ms, struct bench_order *order)
{
    struct pollfd file = {.fd = BENCH_CONTROL_FD, .events = POLLIN};
    if (poll(&file, 1, timeout_ms) <= 0) {
        return false;
    }
    if (recv(BENCH_CONTROL_FD, order, sizeof *order, 0) != (ssize_t)sizeof *order) {
        order->kind = BENCH_ORDER_QUIT;
    }
    return true;
}

void bench_child_send(const struct bench_message *message)
{
    ssize_t sent = send(BENCH_CONTROL_FD, message, sizeof *message, MSG_NOSIGNAL);
    (void)sent;
}

void bench_child_notify(enum bench_message_kind kind)
{
    const struct bench_message message = {.kind = kind};
    bench_child_send(&message);
}

void bench_child_notify_failed(const char *format, ...)
{
    struct bench_message message = {.kind = BENCH_MESSAGE_FAILED};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message.why.text, sizeof message.why.text, format, arguments);
    va_end(arguments);
    bench_child_send(&message);
}

void bench_child_notify_result(const struct bench_sample *sample)
{
    const struct bench_message message = {.kind = BENCH_MESSAGE_RESULT, .sample = *sample};
    bench_child_send(&message);
}

void bench_child_sum_up(const struct bench_histogram *histogram, uint64_t window_ns, const struct bench_counts *counts,
                        struct bench_sample *sample)
{
    *sample = (struct bench_sample){.commits_per_s = (double)histogram->total * (double)NS_PER_S / (double)window_ns,
                                    .p50_ns = bench_histogram_percentile(histogram, 50.0),
                                    .p99_ns = bench_histogram_percentile(histogram, 99.0),
                                    .max_ns = histogram->max,
                                    .counts = *counts};
    sample->counts.commits = histogram->total;
}

static uint64_t time_ns(struct timeval time)
{
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_usec * 1000u;
}

void bench_child_usage(struct bench_counts *counts)
{
    struct rusage usage;
    (void)getrusage(RUSAGE_SELF, &usage);
    counts->sleeps += (uint64_t)usage.ru_nvcsw;
    counts->cpu_ns += time_ns(usage.ru_utime) + time_ns(usage.ru_stime);
}

static bool setup_read(int argc, char **argv, struct bench_child_setup *setup)
{
    uint64_t number = 0;
    const int nodes = argc - 7;
    if (nodes < 1 || nodes > (int)BENCH_NODES_MAX || strlen(argv[2]) >= sizeof setup->directory) {
        return false;
    }

    setup->side = strstr(argv[1], "floor") != NULL     ? BENCH_FLOOR
                  : strstr(argv[1], "replica") != NULL ? BENCH_REPLICA
                                                       : BENCH_NODE;
    setup->record = strstr(argv[1], "recorded") != NULL;
    setup->sealed = strstr(argv[1], "sealed") != NULL;
    setup->scrub = strstr(argv[1], "scrubbed") != NULL;
    setup->sustained = strstr(argv[1], "sustained") != NULL;
    (void)snprintf(setup->directory, sizeof setup->directory, "%s", argv[2]);
    setup->nodes = (uint32_t)nodes;
    if (!cli_number(argv[3], 1, setup->nodes, &number)) {
        return false;
    }

    setup->id = (uint32_t)number;
    if (!cli_number(argv[4], 1, UINT16_MAX, &number)) {
        return false;
    }

    setup->datagram_bytes = (uint32_t)number;
    if (!cli_number(argv[5], 0, DGRAFT_SPARES_MAX, &number)) {
        return false;
    }

    setup->spares = (uint32_t)number;
    if (!cli_number(argv[6], 0, BENCH_STATE_MIB_MAX, &number)) {
        return false;
    }

    setup->state_mib = (uint32_t)number;
    for (int i = 0; i < nodes; i++) {
        if (!cli_number(argv[7 + i], 1, UINT16_MAX, &number)) {
            return false;
        }
        setup->ports[i] = (uint16_t)number;
    }
    return true;
}

int command_bench_node(int argc, char **argv)
{
    struct bench_child_setup setup;
    char name[16];
    int type = 0;
    socklen_t size = sizeof type;
    if (getsockopt(BENCH_CONTROL_FD, SOL_SOCKET, SO_TYPE, &type, &size) != 0 || type != SOCK_SEQPACKET ||
        !setup_read(argc, argv, &setup)) {
        (void)fputs("raftctl bench-node: only `raftctl bench` starts this\n", stderr);
        return EXIT_MISUSE;
    }

    /* The name that ps, top and perf show for this thread and all that it starts. */
    (void)snprintf(name, sizeof name, "bench-%s%u", bench_side_name(setup.side), setup.id);
    (void)prctl(PR_SET_NAME, name);
    return setup.side == BENCH_NODE      ? bench_node_run(&setup)
           : setup.side == BENCH_REPLICA ? bench_member_run(&setup)
                                         : bench_floor_run(&setup);
}

bool bench_fail(struct dgraft_why *why, const char *doing, int error)
{
    (void)snprintf(why->text, sizeof why->text, "%s: %s", doing, strerror(error));
    return false;
}
