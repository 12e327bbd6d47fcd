/* Runs an archiver (archiver.h) as a process. Its three parts each have a thread, because any may hang
 * with the disk. The main thread and the HTTP server only read the tip, so they notice that. */
#ifndef RAFTCTL_ARCHIVE_SERVICE_H
#define RAFTCTL_ARCHIVE_SERVICE_H

#include "tools/common/archive/archiver.h"
#include "tools/common/http/http_server.h"
#include "tools/raftctl/common/client_options.h"

struct archive_service {
    const char *program;
    const struct client_options *client;
    struct archiver archiver;
    dgraft_time_ns started_at_ns;
    uint64_t started_s;         /* since 1970 */
    _Atomic uint64_t oldest_ns; /* as in struct archive_expiry */
    atomic_bool should_stop;
    atomic_bool has_failed; /* the follower has ended with an error */
};

/* archive_upkeep.c: the thread that fetches backups and deletes old folders, and the judge's. They end with the
 * process. */
void *archive_run_upkeep(void *service);
void *archive_run_judge(void *context);

/* archive_health.c */
struct http_answer archive_answer_http(void *service, enum http_resource resource);

#endif
