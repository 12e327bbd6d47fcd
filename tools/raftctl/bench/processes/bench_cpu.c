/* Measures CPU time (bench_cpu.h). A process is charged for fdatasync, but not for an asynchronous write, whose sync
 * runs in a kernel thread. So engines can be compared only if those threads count. */
#include "bench_cpu.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define SECOND_NS          UINT64_C(1000000000)
#define KERNEL_THREADS_MAX 8192

/* Kernel threads come and go, so each has its own reading. */
struct reading {
    uint64_t at_ns;
    uint64_t processes_ns;
    size_t thread_count;
    struct {
        pid_t pid;
        uint64_t used_ns;
    } threads[KERNEL_THREADS_MAX];
};

static uint64_t read_clock(clockid_t clock)
{
    struct timespec time = {0};
    (void)clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * SECOND_NS + (uint64_t)time.tv_nsec;
}

/* Returns 0 if the process has ended. */
static uint64_t cpu_time_ns(pid_t pid)
{
    clockid_t clock;
    return clock_getcpuclockid(pid, &clock) == 0 ? read_clock(clock) : 0;
}

/* These are the work queues, deferred interrupts and ext4's journal. Others, such as those for memory, add noise. */
static bool is_io_thread(pid_t pid)
{
    static const char *const prefixes[] = {"kworker/", "ksoftirqd/", "jbd2/"};
    char text[64];
    (void)snprintf(text, sizeof text, "/proc/%d/comm", (int)pid);
    FILE *file = fopen(text, "re");
    if (file == NULL) {
        return false;
    }

    const bool has_name = fgets(text, sizeof text, file) != NULL;
    (void)fclose(file);
    for (size_t i = 0; has_name && i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(text, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

static void take_reading(struct reading *reading, const pid_t *processes, size_t count)
{
    reading->at_ns = read_clock(CLOCK_MONOTONIC);
    reading->processes_ns = 0;
    reading->thread_count = 0;
    for (size_t i = 0; i < count; i++) {
        reading->processes_ns += cpu_time_ns(processes[i]);
    }

    DIR *all = opendir("/proc");
    if (all == NULL) {
        return;
    }

    for (const struct dirent *entry; reading->thread_count < KERNEL_THREADS_MAX && (entry = readdir(all)) != NULL;) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && is_io_thread(pid)) {
            reading->threads[reading->thread_count].pid = pid;
            reading->threads[reading->thread_count++].used_ns = cpu_time_ns(pid);
        }
    }
    (void)closedir(all);
}

/* Returns 0 for a thread that began after the reading. */
static uint64_t thread_time_ns(const struct reading *reading, pid_t pid)
{
    for (size_t i = 0; i < reading->thread_count; i++) {
        if (reading->threads[i].pid == pid) {
            return reading->threads[i].used_ns;
        }
    }
    return 0;
}

static double growth(uint64_t before, uint64_t after)
{
    return after > before ? (double)(after - before) : 0;
}

static bool sleep_until(uint64_t at_ns)
{
    const struct timespec at = {.tv_sec = (time_t)(at_ns / SECOND_NS), .tv_nsec = (long)(at_ns % SECOND_NS)};
    return clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL) == 0;
}

struct bench_cpu bench_cpu_measure(const pid_t *processes, size_t count, uint64_t warm_ns, uint64_t measure_ns)
{
    static struct reading before;
    static struct reading after;
    struct bench_cpu cpu = {0};
    const uint64_t begin_ns = read_clock(CLOCK_MONOTONIC) + warm_ns;
    if (!sleep_until(begin_ns)) {
        return cpu;
    }
    take_reading(&before, processes, count);
    if (!sleep_until(before.at_ns + measure_ns)) {
        return cpu;
    }
    take_reading(&after, processes, count);

    const double passed_ns = growth(before.at_ns, after.at_ns);
    cpu.processes = growth(before.processes_ns, after.processes_ns) / passed_ns;
    cpu.kernel_visible = after.thread_count > 0;
    for (size_t i = 0; i < after.thread_count; i++) {
        cpu.kernel += growth(thread_time_ns(&before, after.threads[i].pid), after.threads[i].used_ns) / passed_ns;
    }
    return cpu;
}
