/* Measures this process (http_process.h). The HELP texts here are the reference of these metrics. */
#include "http_process.h"

#include "wire/posix/clock.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define NO_FIGURE UINT64_MAX

struct pages {
    uint64_t mapped;
    uint64_t resident;
};

/* Leaves out a figure that the system does not give. */
static void write_figure(FILE *stream, const char *name, uint64_t figure, double unit, const char *help)
{
    if (figure != NO_FIGURE) {
        (void)fprintf(stream, "# HELP %s %s\n# TYPE %s %s\n%s %.15g\n", name, help, name,
                      strstr(name, "_total") != NULL ? "counter" : "gauge", name, (double)figure * unit);
    }
}

/* Leaves out `own` entries, which exist only because the folder is being read. */
static uint64_t count_entries(const char *path, unsigned own)
{
    DIR *folder = opendir(path);
    uint64_t count = 0;
    if (folder == NULL) {
        return NO_FIGURE;
    }
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        count += entry->d_name[0] != '.' ? 1 : 0;
    }
    (void)closedir(folder);
    return count - own;
}

static struct pages count_pages(void)
{
    struct pages pages = {NO_FIGURE, NO_FIGURE};
    char line[256];
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL) {
        return pages;
    }
    if (fgets(line, sizeof(line), file) != NULL) {
        char *rest;
        pages.mapped = strtoull(line, &rest, 10);
        pages.resident = strtoull(rest, NULL, 10);
    }
    (void)fclose(file);
    return pages;
}

static uint64_t limit_of(int resource)
{
    struct rlimit limit;
    return getrlimit((unsigned)resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : NO_FIGURE;
}

void http_process_write_metrics(FILE *stream, uint64_t started_s)
{
    const struct pages pages = count_pages();
    const double page_bytes = (double)sysconf(_SC_PAGESIZE);
    write_figure(stream, "process_cpu_seconds_total", clock_now_ns(CLOCK_PROCESS_CPUTIME_ID) / NS_PER_MS, 0.001,
                 "User and system CPU time.");
    write_figure(stream, "process_resident_memory_bytes", pages.resident, page_bytes, "Resident memory.");
    write_figure(stream, "process_virtual_memory_bytes", pages.mapped, page_bytes, "Virtual memory.");
    write_figure(stream, "process_virtual_memory_max_bytes", limit_of(RLIMIT_AS), 1, "The limit of virtual memory.");
    write_figure(stream, "process_threads", count_entries("/proc/self/task", 0), 1, "Threads.");
    write_figure(stream, "process_open_fds", count_entries("/proc/self/fd", 1), 1, "Open file descriptors.");
    write_figure(stream, "process_max_fds", limit_of(RLIMIT_NOFILE), 1, "The limit of open file descriptors.");
    write_figure(stream, "process_start_time_seconds", started_s, 1, "When the process started, since 1970.");
}
