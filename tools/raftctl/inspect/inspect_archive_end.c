/* Judges an archive by the folder that a restore of its newest state would take (inspect_archive.h). */
#include "inspect_archive.h"

#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/common/cli/time/cli_when.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <inttypes.h>

/* With a piece each second, a timer that runs every quarter of an hour reads each one at least once. */
#define PIECES_CHECKED 1000u

#define BACKUP_WAIT_MAX_NS NS_PER_DAY

/* Returns whether the newest folder has got pieces for too long without a backup. */
static bool is_backup_overdue(const struct stored_folders *folders)
{
    const struct archive_folder *newest = &folders->items[folders->count - 1].files;
    const uint64_t began_ns = folders->names[folders->count - 1].time_s * NS_PER_S;
    return folders->count > 1 && !newest->has_snapshot_file &&
           dgraft_sub_or_zero(newest->last.through_ns, began_ns) > BACKUP_WAIT_MAX_NS;
}

const struct stored_folder *inspect_archive_choose(const struct stored_folders *folders, const char *path,
                                                   struct inspect_archive_verdict *verdict)
{
    size_t chosen = 0;
    struct dgraft_why why;
    const enum dgraft_status status =
        dgraft_stored_choose_among(folders, &(struct dgraft_stored_source){.path = path}, &chosen, &why);
    if (status != DGRAFT_OK) {
        const char *word = status == DGRAFT_STATUS_NOT_FOUND ? "incomplete" : "unreadable";
        inspect_archive_say(verdict, status == DGRAFT_STATUS_FOREIGN ? "ambiguous" : word, "%s", why.text);
        return NULL;
    }
    if (is_backup_overdue(folders)) {
        inspect_archive_say(verdict, "overdue",
                            "folder %s has waited for its backup for over a day; see the archiver's log",
                            folders->names[folders->count - 1].text);
        return NULL;
    }
    return &folders->items[chosen];
}

/* Returns false after it has written the name of a file that is missing or damaged. */
static bool check_newest_files(struct dgraft_fs *fs, const struct stored_folder *folder,
                               char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    const struct archive_folder *files = &folder->files;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    struct dgraft_inspect_summary summary;
    char path[ARCHIVE_PATH_BYTES];
    dgraft_snapshot_name(files->backup, name);
    if (dgraft_inspect(fs, dgraft_archive_path(folder->path, name, path), &silent, &summary, NULL) != DGRAFT_OK ||
        summary.damages != 0 || summary.snapshot.index == 0) {
        return false;
    }

    for (uint64_t sequence = files->last.sequence;
         sequence >= ARCHIVE_FIRST_PIECE && sequence + PIECES_CHECKED > files->last.sequence; sequence--) {
        struct archive_piece piece;
        (void)dgraft_archive_path(folder->path, dgraft_archive_piece_name(&files->runs, sequence, name), path);
        if (dgraft_archive_read_piece(fs, path, &piece, NULL) != DGRAFT_OK || piece.sequence != sequence) {
            return false;
        }
    }
    return true;
}

const char *inspect_archive_age_text(const struct stored_folder *folder, char text[INSPECT_AGE_TEXT_BYTES])
{
    char time[CLI_RFC3339_BYTES];
    const uint64_t through_ns = folder->files.last.through_ns;
    (void)snprintf(text, INSPECT_AGE_TEXT_BYTES, "cluster \"%s\" was current at %s, %" PRIu64 " s ago",
                   folder->files.last.identity.cluster_name, cli_rfc3339(through_ns, time),
                   dgraft_sub_or_zero(cli_when_now_ns(), through_ns) / NS_PER_S);
    return text;
}

void inspect_archive_judge_age(struct dgraft_fs *fs, const struct stored_folder *folder, uint64_t age_max_ns,
                               struct inspect_archive_verdict *verdict)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    char time[CLI_RFC3339_BYTES];
    char age[INSPECT_AGE_TEXT_BYTES];
    const uint64_t through_ns = folder->files.last.through_ns;
    const uint64_t now_ns = cli_when_now_ns();
    if (dgraft_sub_or_zero(now_ns, through_ns) > age_max_ns) {
        inspect_archive_say(verdict, "stale", "%s; check the archiver, and the job that copies its files",
                            inspect_archive_age_text(folder, age));
    } else if (dgraft_sub_or_zero(through_ns, now_ns) > age_max_ns) {
        inspect_archive_say(verdict, "stale",
                            "its age is unknown, because it ends at %s, in the future; a clock of the cluster was "
                            "ahead, or this one is behind",
                            cli_rfc3339(through_ns, time));
    } else if (!check_newest_files(fs, folder, name)) {
        inspect_archive_say(verdict, "damaged", "`%s` in %.300s is missing or damaged; " ARCHIVE_DAMAGE_REMEDY, name,
                            folder->path);
    } else {
        inspect_archive_say(verdict, "current",
                            "%s; its newest folder lacks no file, and its backup and last pieces are intact",
                            inspect_archive_age_text(folder, age));
    }
}
