/* Asks what a restore of the archive would say, and derives its health from that (archiver.h).
 *
 * The names and ends of all folders decide which one a restore takes, and are quick to read. That folder is then read
 * as a restore reads it, which may take minutes, and so is repeated less often. */
#include "archiver.h"
#include "node/restore/stored_archive.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>

/* Each of the two checks takes at most 1 / CHECK_SHARE of the time, and pauses for at least PAUSE_MIN_NS. */
#define CHECK_SHARE  200u
#define PAUSE_MIN_NS NS_PER_S

#define AGE_MAX_NS (60 * NS_PER_S)

static dgraft_time_ns next_check_at(const struct archiver *archiver, dgraft_time_ns began_ns)
{
    return began_ns + dgraft_max(PAUSE_MIN_NS, CHECK_SHARE * (archiver_clock_ns(archiver) - began_ns));
}

enum dgraft_status archive_verify_folder(struct dgraft_fs *fs, const char *path, struct dgraft_why *why)
{
    struct dgraft_stored_state state;
    return dgraft_stored_state_load_to(fs, &(struct dgraft_stored_source){.path = path}, NULL, &state, why);
}

static void note_damage(struct archiver *archiver, const struct archive_name *name)
{
    (void)pthread_mutex_lock(&archiver->lock);
    archiver->damaged = *name;
    (void)pthread_mutex_unlock(&archiver->lock);
}

/* Tells the follower of an open folder that has lost files. `tip` is from before the folders were read. */
static void find_losses(struct archiver *archiver, const struct archive_tip *tip, const struct stored_folders *folders)
{
    for (size_t i = 0; i < folders->count; i++) {
        const struct archive_folder *files = &folders->items[i].files;
        const bool is_newest = folders->names[i].time_s == tip->folder.time_s;
        const bool is_older = !is_newest && folders->names[i].time_s == tip->in_use_from_s;
        const bool lacks_backup = (is_older || tip->is_complete) && !archive_folder_is_complete(files);
        if ((is_newest || is_older) &&
            (lacks_backup || archive_folder_has_hole(files) || (is_newest && archive_folder_end(files) < tip->last))) {
            note_damage(archiver, &folders->names[i]);
        }
    }
}

static enum dgraft_status read_chosen(struct archiver *archiver, struct archive_checks *checks,
                                      const struct stored_folders *folders, size_t chosen, struct dgraft_why *why)
{
    const dgraft_time_ns began_ns = archiver_clock_ns(archiver);
    if (folders->names[chosen].time_s == checks->read.time_s && began_ns < checks->read_at_ns) {
        return DGRAFT_OK;
    }

    const enum dgraft_status status =
        archive_verify_folder(archiver->options.system->fs, folders->items[chosen].path, why);
    checks->read = status == DGRAFT_OK ? folders->names[chosen] : (struct archive_name){.time_s = 0};
    checks->read_at_ns = next_check_at(archiver, began_ns);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        note_damage(archiver, &folders->names[chosen]);
    }
    return status;
}

static enum dgraft_status judge_folders(struct archiver *archiver, struct archive_checks *checks,
                                        const struct archive_tip *tip, const struct stored_folders *folders,
                                        struct dgraft_why *why)
{
    size_t chosen = 0;
    const struct dgraft_stored_source source = {.path = archiver->options.root};
    find_losses(archiver, tip, folders);
    const enum dgraft_status status = dgraft_stored_choose_among(folders, &source, &chosen, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const struct archive_name *name = &folders->names[chosen];
    if (name->fingerprint != tip->folder.fingerprint || folders->items[chosen].last.position.index < tip->fresh_index) {
        return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                              "a restore would take folder %s, which lacks the newest writes; move the folders that "
                              "this archiver has not written away",
                              name->text);
    }
    return read_chosen(archiver, checks, folders, chosen, why);
}

void archive_judge(struct archiver *archiver, struct archive_checks *checks)
{
    const struct archive_tip tip = archiver_tip(archiver);
    const dgraft_time_ns began_ns = archiver_clock_ns(archiver);
    const bool has_changed = tip.epoch != checks->epoch || tip.based_run_ns != checks->based_run_ns;
    if (tip.based_run_ns == 0 || (!has_changed && began_ns < checks->judge_at_ns)) {
        return;
    }

    struct stored_folders folders;
    struct archive_verdict verdict = {.epoch = tip.epoch};
    enum dgraft_status status =
        dgraft_stored_read_folders(archiver->options.system->fs, archiver->options.root, &folders, &verdict.why);
    checks->epoch = tip.epoch;
    checks->based_run_ns = tip.based_run_ns;
    checks->judge_at_ns = next_check_at(archiver, began_ns);
    if (status == DGRAFT_OK) {
        status = judge_folders(archiver, checks, &tip, &folders, &verdict.why);
    }
    dgraft_stored_free_folders(&folders);

    verdict.restores = status == DGRAFT_OK;
    (void)pthread_mutex_lock(&archiver->lock);
    archiver->verdict = verdict;
    (void)pthread_mutex_unlock(&archiver->lock);
}

dgraft_time_ns archive_age_max_ns(const struct archiver *archiver)
{
    return dgraft_max(AGE_MAX_NS, 2 * archiver->options.every_ns);
}

static const char *explain_age(const struct archive_tip *tip)
{
    if (tip->problem[0] != '\0') {
        return tip->problem;
    }
    if (tip->is_open && tip->based_run_ns == 0) {
        return "its newest folder has no backup yet; if that lasts, the archiver's log says why";
    }
    return tip->reaches_leader ? "the archiver does not keep up; check its disk and its link"
                               : "no leader has answered yet";
}

/* A backup may take as long as the period between two, and a minute in any case. */
static bool is_backup_overdue(const struct archiver *archiver, const struct archive_tip *tip)
{
    const struct archiver_options *options = &archiver->options;
    const uint64_t age_ns = dgraft_sub_or_zero(archive_run_ns(options->system, tip->run_offset_ns), tip->based_run_ns);
    return !tip->is_complete && age_ns > options->backup_every_ns + dgraft_max(options->backup_every_ns, AGE_MAX_NS);
}

struct archive_health archive_health_of(struct archiver *archiver)
{
    const struct archive_tip tip = archiver_tip(archiver);
    (void)pthread_mutex_lock(&archiver->lock);
    const struct archive_verdict verdict = archiver->verdict;
    const struct dgraft_why backup_failure = archiver->backup_failure;
    (void)pthread_mutex_unlock(&archiver->lock);

    struct archive_health health = {.age_ns = UINT64_MAX};
    char *why = health.why;
    const bool is_judged = verdict.epoch == tip.epoch;
    if (tip.fresh_at_ns != 0 && is_judged && verdict.restores) {
        health.age_ns = archiver_clock_ns(archiver) - tip.fresh_at_ns;
    }

    if (backup_failure.code != DGRAFT_OK && tip.awaits_backup && !tip.is_complete && !tip.is_refusing) {
        (void)snprintf(why, sizeof health.why, "its newest folder has no backup: %s", backup_failure.text);
    } else if (tip.fresh_at_ns == 0 || tip.cannot_write || tip.is_refusing || tip.based_run_ns == 0) {
        (void)snprintf(why, sizeof health.why, "the archive is not current: %s", explain_age(&tip));
    } else if (!is_judged) {
        (void)snprintf(why, sizeof health.why, "the archive has not been checked yet");
    } else if (!verdict.restores) {
        (void)snprintf(why, sizeof health.why, "a restore would fail: %s", verdict.why.text);
    } else if (health.age_ns > archive_age_max_ns(archiver)) {
        (void)snprintf(why, sizeof health.why, "the archive is %" PRIu64 " s old: %s", health.age_ns / NS_PER_S,
                       explain_age(&tip));
    } else if (is_backup_overdue(archiver, &tip)) {
        (void)snprintf(why, sizeof health.why, "a backup is overdue; check the members' `save`, and the link to them");
    } else {
        health.is_healthy = true;
    }
    return health;
}
