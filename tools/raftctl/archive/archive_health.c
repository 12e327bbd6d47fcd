/* The health and the metrics of an archiver (archive_service.h). */
#include "archive_service.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/http/http_process.h"

#include <inttypes.h>
#include <stdlib.h>

static void write_family(FILE *stream, const char *name, const char *type, const char *help)
{
    (void)fprintf(stream, "# HELP dgraft_%s %s\n# TYPE dgraft_%s %s\ndgraft_%s ", name, help, name, type, name);
}

static void write_metrics(FILE *stream, struct archive_service *service)
{
    const struct archive_tip tip = archiver_tip(&service->archiver);
    const struct archive_health health = archive_health_of(&service->archiver);
    const dgraft_time_ns age_ms = health.age_ns / NS_PER_MS + 1;
    write_family(stream, "archive_healthy", "gauge", "1 if /health says healthy, otherwise 0.");
    (void)fprintf(stream, "%d\n", health.is_healthy);
    write_family(stream, "archive_age_seconds", "gauge",
                 "Time since the archive last held every confirmed write, or +Inf if a restore would fail.");
    if (health.age_ns == UINT64_MAX) {
        (void)fputs("+Inf\n", stream);
    } else {
        (void)fprintf(stream, "%" PRIu64 ".%03" PRIu64 "\n", age_ms / 1000, age_ms % 1000);
    }

    write_family(stream, "archive_index", "gauge", "The last entry that can be restored.");
    (void)fprintf(stream, "%" PRIu64 "\n", tip.fresh_index);
    write_family(stream, "archive_gaps_total", "counter", "Times that the log could not be continued.");
    (void)fprintf(stream, "%" PRIu64 "\n", tip.gaps);
    write_family(stream, "archive_oldest_timestamp_seconds", "gauge",
                 "The time of the oldest point that can be restored, or 0 without a backup.");
    (void)fprintf(stream, "%" PRIu64 "\n", atomic_load(&service->oldest_ns) / NS_PER_S);
    http_process_write_metrics(stream, service->started_s);
}

struct http_answer archive_answer_http(void *service, enum http_resource resource)
{
    struct http_answer answer = {.ok = true};
    size_t size = 0;
    FILE *stream = open_memstream(&answer.text, &size);
    if (stream == NULL) {
        return answer;
    }

    const struct archive_health health = archive_health_of(&((struct archive_service *)service)->archiver);
    if (resource == HTTP_METRICS) {
        write_metrics(stream, service);
    } else if (resource == HTTP_LIVE) {
        (void)fputs("live\n", stream);
    } else if (health.is_healthy) {
        (void)fputs("healthy\n", stream);
    } else {
        answer.ok = false;
        (void)fputs("not healthy: ", stream);
        cli_escape_print(stream, health.why);
    }

    (void)fclose(stream);
    return answer;
}
