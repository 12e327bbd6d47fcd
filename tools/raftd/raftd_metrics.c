/* Writes raftd's metrics in Prometheus' text format (raftd_metrics.h). The HELP texts here are their reference. */
#include "raftd_metrics.h"

#include "clock.h"
#include "raftd_figures.h"

#include <dirent.h>
#include <inttypes.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

static void begin_family(FILE *stream, const char *name, const char *help)
{
    (void)fprintf(stream, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
                  strstr(name, "_total") != NULL ? "counter" : "gauge");
}

static void write_single(FILE *stream, dgraft_node_id node, const char *name, uint64_t value, const char *help)
{
    begin_family(stream, name, help);
    (void)fprintf(stream, "%s{node=\"%u\"} %" PRIu64 "\n", name, node, value);
}

static void write_requests(FILE *stream, dgraft_node_id node, const struct kv_service_counts *counts)
{
    static const char *const requests[KV_REQUEST_CLASSES] = {"put", "get", "delete", "list", "session"};
    static const char *const refusals[KV_REFUSAL_CLASSES] = {"full", "busy", "malformed"};
    begin_family(stream, "dgraft_store_requests_total", "Valid requests of clients, without copies of one under way.");
    for (unsigned i = 0; i < KV_REQUEST_CLASSES; i++) {
        (void)fprintf(stream, "dgraft_store_requests_total{node=\"%u\",kind=\"%s\"} %" PRIu64 "\n", node, requests[i],
                      (uint64_t)counts->requests[i]);
    }
    begin_family(stream, "dgraft_store_refusals_total", "Requests that the store has refused.");
    for (unsigned i = 0; i < KV_REFUSAL_CLASSES; i++) {
        (void)fprintf(stream, "dgraft_store_refusals_total{node=\"%u\",kind=\"%s\"} %" PRIu64 "\n", node, refusals[i],
                      (uint64_t)counts->refusals[i]);
    }
}

size_t raftd_metrics_write(void *context, dgraft_node_id node, char *text, size_t text_bytes)
{
    const struct raftd_metrics *metrics = context;
    char own[4096] = "";
    FILE *stream = fmemopen(own, sizeof(own), "w");
    if (stream == NULL) {
        return 0;
    }
    write_single(stream, node, "dgraft_store_keys", metrics->size.keys, "Keys in the store.");
    write_single(stream, node, "dgraft_store_bytes", metrics->size.memory, "Memory that the keys and values take.");
    write_single(stream, node, "dgraft_store_max_bytes", metrics->store_bytes_max, "The store's bound; 0: none.");
    write_requests(stream, node, kv_service_counts(metrics->service));
    write_single(stream, node, "dgraft_log_lines_dropped_total", metrics->log->output.dropped,
                 "Lines that raftd could not write to standard error.");
    (void)fclose(stream);
    return (size_t)snprintf(text, text_bytes, "%s", own);
}

/* Leaves out a figure that the system does not give. */
static void write_figure(FILE *stream, const char *name, uint64_t figure, double unit, const char *help)
{
    if (figure != RAFTD_NO_FIGURE) {
        begin_family(stream, name, help);
        (void)fprintf(stream, "%s %.15g\n", name, (double)figure * unit);
    }
}

static uint64_t count_open_files(void)
{
    DIR *folder = opendir("/proc/self/fd");
    uint64_t count = 0;
    if (folder == NULL) {
        return RAFTD_NO_FIGURE;
    }
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        count += entry->d_name[0] != '.' ? 1 : 0;
    }
    (void)closedir(folder);
    return count - 1; /* without the folder itself */
}

static uint64_t limit_of(int resource)
{
    struct rlimit limit;
    return getrlimit((unsigned)resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur
                                                                                         : RAFTD_NO_FIGURE;
}

void raftd_metrics_write_process(const struct raftd_metrics *metrics, FILE *stream)
{
    write_figure(stream, "process_cpu_seconds_total", clock_now_ns(CLOCK_PROCESS_CPUTIME_ID) / NS_PER_MS, 0.001,
                 "User and system CPU time.");
    write_figure(stream, "process_resident_memory_bytes", raftd_figure("/proc/self", "status", "VmRSS:"), 1024,
                 "Resident memory.");
    write_figure(stream, "process_virtual_memory_bytes", raftd_figure("/proc/self", "status", "VmSize:"), 1024,
                 "Virtual memory.");
    write_figure(stream, "process_virtual_memory_max_bytes", limit_of(RLIMIT_AS), 1, "The limit of virtual memory.");
    write_figure(stream, "process_threads", raftd_figure("/proc/self", "status", "Threads:"), 1, "Threads.");
    write_figure(stream, "process_open_fds", count_open_files(), 1, "Open file descriptors.");
    write_figure(stream, "process_max_fds", limit_of(RLIMIT_NOFILE), 1, "The limit of open file descriptors.");
    write_figure(stream, "process_start_time_seconds", metrics->started_s, 1, "When the process started, since 1970.");
}
