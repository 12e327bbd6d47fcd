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

/* Checking the newest folder takes one part in so many of the time, and pauses at least this long. */
#define SCRUB_SHARE  200u
#define SCRUB_MIN_NS (2 * NS_PER_S)

struct upkeep {
    struct archive_service *service;
    struct archive_backup backup;
    bool has_backup; /* it waits for the log */
    dgraft_time_ns fetch_at_ns;
    dgraft_time_ns retry_ns;
    dgraft_time_ns expire_at_ns;
    dgraft_time_ns scrub_at_ns;
    struct archive_tip expired; /* as it was at the last look for old folders */
};

/* The servers that were given may all have been replaced since, so the one that answers the follower is added. */
static bool fetch_to_file(struct upkeep *upkeep, const struct archive_tip *tip, int file, struct dgraft_why *why)
{
    const struct archive_service *service = upkeep->service;
    struct client_options options = *service->client;
    int exit_code = 0;
    options.mode = CLIENT_BRIEF;
    struct backup backup = {.program = service->program,
                            .client = client_open(service->program, &options, &exit_code),
                            .timeout_ns = (dgraft_time_ns)(options.timeout_seconds * 1e9),
                            .path = upkeep->backup.path,
                            .file = file,
                            .bytes_max = archive_room_bytes(dgraft_fs_posix(), file, tip->backup_bytes)};
    if (backup.client != NULL && dgraft_client_scheme(backup.client)[0] == '\0') {
        (void)dgraft_client_server_add(backup.client, tip->server);
    }

    const bool is_fetched = backup.client != NULL && backup_fetch(&backup);
    dgraft_client_close(backup.client);
    if (!is_fetched) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_IO, "it could not be fetched");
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
    const bool is_wanted = tip->is_open && !tip->is_complete && tip->reaches_leader;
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
        archiver_log(archiver, DGRAFT_LOG_WARNING, "has no backup for its newest folder, and tries again in %u s: %s",
                     (unsigned)(upkeep->retry_ns / NS_PER_S), why.text);
        upkeep->fetch_at_ns = archiver_clock_ns(archiver) + upkeep->retry_ns;
        upkeep->retry_ns = dgraft_min(2 * upkeep->retry_ns, RETRY_MAX_NS);
    }
}

static void tend_old_folders(struct upkeep *upkeep, const struct archive_tip *tip)
{
    struct archiver *archiver = &upkeep->service->archiver;
    const bool has_changed =
        tip->in_use_from_s != upkeep->expired.in_use_from_s || tip->is_complete != upkeep->expired.is_complete;
    if (tip->run_offset_ns == 0 || (!has_changed && archiver_clock_ns(archiver) < upkeep->expire_at_ns)) {
        return;
    }

    const struct archive_expiry expiry = archive_expire(archiver);
    upkeep->expired = *tip;
    upkeep->expire_at_ns = expiry.next_at_ns;
    atomic_store(&upkeep->service->oldest_ns, expiry.oldest_ns);
}

static void tend_newest_folder(struct upkeep *upkeep, const struct archive_tip *tip)
{
    struct archiver *archiver = &upkeep->service->archiver;
    const dgraft_time_ns began_ns = archiver_clock_ns(archiver);
    if (tip->is_complete && began_ns >= upkeep->scrub_at_ns) {
        archive_scrub(archiver);
        upkeep->scrub_at_ns =
            began_ns + dgraft_max(SCRUB_MIN_NS, SCRUB_SHARE * (archiver_clock_ns(archiver) - began_ns));
    }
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
        tend_newest_folder(&upkeep, &tip);
        (void)nanosleep(&pause, NULL);
    }
    return NULL;
}
