/* The health and the metrics of an archiver (archive_service.h). */
#include "archive_service.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/http/http_process.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <stdlib.h>

#define AGE_MAX_NS (60 * NS_PER_S)

dgraft_time_ns archive_age_max_ns(const struct archive_service *service)
{
    return dgraft_max(AGE_MAX_NS, 2 * service->archiver.options.every_ns);
}

static const char *find_cause(const struct archive_tip *tip)
{
    if (tip->problem[0] != '\0') {
        return tip->problem;
    }
    if (tip->is_open && !tip->is_complete) {
        return "its newest folder has no backup yet; if that lasts, the archiver's log says why";
    }
    return tip->reaches_leader ? "the archiver does not keep up; check its disk and its link"
                               : "no leader has answered yet";
}

bool archive_is_healthy(struct archive_service *service, char why[2 * ARCHIVER_TEXT_BYTES])
{
    const struct archive_tip tip = archiver_tip(&service->archiver);
    const dgraft_time_ns age_ns = archiver_clock_ns(&service->archiver) - tip.fresh_at_ns;
    if (tip.fresh_at_ns == 0) {
        (void)snprintf(why, 2 * ARCHIVER_TEXT_BYTES, "the archive has not caught up yet: %s", find_cause(&tip));
        return false;
    }

    (void)snprintf(why, 2 * ARCHIVER_TEXT_BYTES, "the archive is %" PRIu64 " s old: %s", age_ns / NS_PER_S,
                   find_cause(&tip));
    return age_ns <= archive_age_max_ns(service) && !tip.cannot_write;
}

static void write_family(FILE *stream, const char *name, const char *type, const char *help)
{
    (void)fprintf(stream, "# HELP dgraft_%s %s\n# TYPE dgraft_%s %s\ndgraft_%s ", name, help, name, type, name);
}

static void write_metrics(FILE *stream, struct archive_service *service)
{
    const struct archive_tip tip = archiver_tip(&service->archiver);
    const dgraft_time_ns age_ms = (archiver_clock_ns(&service->archiver) - tip.fresh_at_ns + NS_PER_MS - 1) / NS_PER_MS;
    write_family(stream, "archive_age_seconds", "gauge",
                 "Time since the archive last held every confirmed write, in a folder with a backup.");
    if (tip.fresh_at_ns == 0) {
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

    char why[2 * ARCHIVER_TEXT_BYTES];
    if (resource == HTTP_METRICS) {
        write_metrics(stream, service);
    } else if (resource == HTTP_LIVE) {
        (void)fputs("live\n", stream);
    } else if (archive_is_healthy(service, why)) {
        (void)fputs("healthy\n", stream);
    } else {
        answer.ok = false;
        (void)fputs("not healthy: ", stream);
        cli_escape_print(stream, why);
    }

    (void)fclose(stream);
    return answer;
}
