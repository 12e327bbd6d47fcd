/* Fetches the backup of each new folder beside the log, and checks and deletes folders (archive_service.h). */
#include "archive_service.h"
#include "tools/raftctl/backup/backup_fetch.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define POLL_NS (50 * NS_PER_MS)

/* Each try makes a member save its state, so the pause after a failure doubles. */
#define RETRY_FIRST_NS NS_PER_S
#define RETRY_MAX_NS   (300 * NS_PER_S)

struct upkeep {
    struct archive_service *service;
    struct archive_backup backup;
    bool has_backup;    /* it waits for the log */
    uint64_t awaited_s; /* the time in the name of the folder for which it is fetched */
    dgraft_time_ns fetch_at_ns;
    dgraft_time_ns retry_ns;
    struct archive_expiry expiry;
    struct archive_tip expired; /* as it was at the last look for old folders */
};

static bool fetch_to_file(struct upkeep *upkeep, const struct archive_tip *tip, int file, struct dgraft_why *why)
{
    struct archive_service *service = upkeep->service;
    struct client_options options = *service->client;
    char servers[ARCHIVER_SERVERS_BYTES];
    int exit_code = 0;
    (void)pthread_mutex_lock(&service->archiver.lock);
    options.servers = memcpy(servers, service->archiver.servers, sizeof servers);
    (void)pthread_mutex_unlock(&service->archiver.lock);
    options.mode = CLIENT_BRIEF;
    struct backup backup = {.program = service->program,
                            .client = client_open(service->program, &options, &exit_code),
                            .timeout_ns = (dgraft_time_ns)(options.timeout_seconds * 1e9),
                            .path = upkeep->backup.path,
                            .file = file,
                            .bytes_max = archive_room_bytes(dgraft_fs_posix(), file, tip->backup_bytes, tip->reserve)};
    const bool is_fetched = backup.client != NULL && backup_fetch(&backup);
    dgraft_client_close(backup.client);
    if (!is_fetched) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_IO, "%s",
                             backup.lacks_room ? "it does not fit; free some space, as by moving an earlier cluster's "
                                                 "folders away, or enlarge the volume"
                                               : "it could not be fetched");
        return false;
    }
    if (backup.last_copy_of != 0 || backup.is_in_doubt) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "no majority has confirmed that state; see `raftctl status`");
        return false;
    }
    return true;
}

static bool fetch_backup(struct upkeep *upkeep, const struct archive_tip *tip, struct dgraft_why *why)
{
    struct archiver *archiver = &upkeep->service->archiver;
    archive_backup_clear(archiver, &upkeep->backup);
    const int file = open(upkeep->backup.path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0) {
        (void)archive_file_error(why, "make", upkeep->backup.path, -errno);
        return false;
    }

    const bool is_fetched = fetch_to_file(upkeep, tip, file, why);
    (void)close(file);
    return is_fetched && archive_backup_check(archiver, &upkeep->backup, why);
}

static void tend_backup(struct upkeep *upkeep, const struct archive_tip *tip)
{
    struct archiver *archiver = &upkeep->service->archiver;
    if (tip->folder.time_s != upkeep->awaited_s) { /* the pause was for what kept another folder from its backup */
        upkeep->awaited_s = tip->folder.time_s;
        upkeep->fetch_at_ns = 0;
    }

    const bool is_wanted = tip->awaits_backup && !tip->is_complete && tip->reaches_leader;
    if (!upkeep->has_backup && (!is_wanted || archiver_clock_ns(archiver) < upkeep->fetch_at_ns)) {
        return;
    }

    struct dgraft_why why;
    enum archive_adoption adoption = ARCHIVE_REFUSED;
    if (upkeep->has_backup || fetch_backup(upkeep, tip, &why)) {
        adoption = archive_backup_adopt(archiver, &upkeep->backup, &why);
    }

    upkeep->has_backup = adoption == ARCHIVE_NOT_YET;
    if (adoption == ARCHIVE_ADOPTED) {
        upkeep->retry_ns = RETRY_FIRST_NS;
    } else if (adoption == ARCHIVE_REFUSED) {
        archive_backup_clear(archiver, &upkeep->backup);
        archive_backup_fail(archiver, &why);
        archiver_log(archiver, DGRAFT_LOG_WARNING, "has no backup for its newest folder, and tries again in %u s: %s",
                     (unsigned)(upkeep->retry_ns / NS_PER_S), why.text);
        upkeep->fetch_at_ns = archiver_clock_ns(archiver) + upkeep->retry_ns;
        upkeep->retry_ns = dgraft_min(2 * upkeep->retry_ns, RETRY_MAX_NS);
    }
}

static void tend_old_folders(struct upkeep *upkeep, const struct archive_tip *tip)
{
    struct archiver *archiver = &upkeep->service->archiver;
    const bool has_changed = tip->in_use_from_s != upkeep->expired.in_use_from_s ||
                             tip->is_complete != upkeep->expired.is_complete ||
                             tip->admitted_in.time_s != upkeep->expired.admitted_in.time_s;
    if (tip->run_offset_ns == 0 || (!has_changed && archiver_clock_ns(archiver) < upkeep->expiry.next_at_ns)) {
        return;
    }

    archive_expire(archiver, &upkeep->expiry);
    upkeep->expired = *tip;
    atomic_store(&upkeep->service->oldest_ns, upkeep->expiry.oldest_ns);
}

void *archive_run_judge(void *context)
{
    struct archive_service *service = context;
    struct archive_checks checks = {.epoch = 0};
    const struct timespec pause = {.tv_nsec = POLL_NS};
    while (!atomic_load(&service->should_stop)) {
        archive_judge(&service->archiver, &checks);
        (void)nanosleep(&pause, NULL);
    }
    return NULL;
}

void *archive_run_upkeep(void *service)
{
    struct upkeep upkeep = {.service = service, .retry_ns = RETRY_FIRST_NS};
    const struct timespec pause = {.tv_nsec = POLL_NS};
    archive_backup_clear(&upkeep.service->archiver, &upkeep.backup);
    while (!atomic_load(&upkeep.service->should_stop)) {
        const struct archive_tip tip = archiver_tip(&upkeep.service->archiver);
        tend_old_folders(&upkeep, &tip);
        tend_backup(&upkeep, &tip);
        (void)nanosleep(&pause, NULL);
    }
    return NULL;
}
