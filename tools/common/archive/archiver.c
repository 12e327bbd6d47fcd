/* Decides when pieces are written and folders begin, and keeps the age (archiver.h). */
#include "archiver.h"

#include "node/restore/stored_archive.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#define REOPEN_NS     NS_PER_S
#define WARN_EVERY_NS (60 * NS_PER_S) /* while a problem lasts */

/* A piece that is due waits this long at most for its confirmation, and for the entries up to that. */
#define CONFIRM_MAX_NS NS_PER_S
#define FINISH_MAX_NS  (3 * NS_PER_S)

#define DAMAGE_TEXT "its files are missing or damaged"

#define ADMIT_AGAIN_NS (5 * NS_PER_S) /* an operator may have moved the folders away */

#define BACKUP_POLL_NS (100 * NS_PER_MS) /* how often to look whether the upkeep has stored a backup */

void archiver_open(struct archiver *archiver, const struct archiver_options *options)
{
    *archiver = (struct archiver){
        .options = *options,
        .writer = {.system = options->system, .root = options->root, .keep_ns = options->keep_ns, .lock = -1},
        .page_bytes = options->page_bytes,
        .lock = PTHREAD_MUTEX_INITIALIZER};
    archiver->piece_at_ns = archiver_clock_ns(archiver);
}

void archiver_close(struct archiver *archiver)
{
    archiver_drop_request(archiver, &archiver->for_present);
    archiver_drop_request(archiver, &archiver->for_page);
    archive_writer_close(&archiver->writer);
    free(archiver->records.bytes);
    (void)pthread_mutex_destroy(&archiver->lock);
}

void archiver_log(const struct archiver *archiver, enum dgraft_log_level level, const char *format, ...)
{
    char text[2 * ARCHIVER_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    archiver->options.sink.log(archiver->options.sink.context, level, text);
}

struct archive_tip archiver_tip(struct archiver *archiver)
{
    (void)pthread_mutex_lock(&archiver->lock);
    struct archive_tip tip = archiver->tip;
    tip.is_complete = tip.is_complete || (tip.folder.time_s != 0 && tip.folder.time_s == archiver->backed_up.time_s);
    (void)pthread_mutex_unlock(&archiver->lock);
    return tip;
}

static void note_problem(struct archiver *archiver, const char *text)
{
    (void)snprintf(archiver->own_tip.problem, sizeof archiver->own_tip.problem, "%s", text);
    if (archiver->warned_at_ns == 0 || archiver->now_ns >= archiver->warned_at_ns + WARN_EVERY_NS) {
        archiver->warned_at_ns = archiver->now_ns;
        archiver_log(archiver, DGRAFT_LOG_WARNING, "cannot go on, and tries again: %s", text);
    }
}

/* Forgets all that is not on the disk, because a failed write leaves it unknown where the files end. */
static bool fail_writing(struct archiver *archiver, const struct dgraft_why *why)
{
    archiver->warned_at_ns = archiver->own_tip.cannot_write ? archiver->warned_at_ns : 0;
    note_problem(archiver, why->text);
    archiver->own_tip.cannot_write = true;
    archiver->lacks_room = why->code == DGRAFT_STATUS_FULL;
    archiver->own_tip.epoch += why->code != DGRAFT_STATUS_FULL; /* what a full volume has can still be restored */
    archiver->is_open = archiver->is_finishing = false;
    archiver->open_at_ns = archiver->now_ns + REOPEN_NS;
    archiver_drop_request(archiver, &archiver->for_present);
    archiver_drop_request(archiver, &archiver->for_page);
    archive_writer_end_folders(&archiver->writer);
    return false;
}

static void restart_records(struct archiver *archiver)
{
    struct archiver_records *records = &archiver->records;
    archiver_drop_request(archiver, &archiver->for_page);
    archiver->for_page.next_at_ns = 0;
    records->whole_bytes = records->part_bytes = 0;
    records->last = archive_writer_end(&archiver->writer);
}

/* Reports that a folder cannot be continued. The next confirmation begins another one. */
static void report_gap(struct archiver *archiver, struct archive_name folder, const char *cause)
{
    archiver->own_tip.gaps++;
    archiver->own_tip.epoch++;
    archiver->own_tip.logged_at_ns = 0;
    archiver->ended = folder;
    archiver->oldest = (struct confirmation){0, 0};
    archiver_log(archiver, DGRAFT_LOG_WARNING, "the archive has a gap after folder %s: %s", folder.text, cause);
    archive_writer_end_folders(&archiver->writer);
    restart_records(archiver);
}

static void report_damage(struct archiver *archiver, struct archive_name folder)
{
    report_gap(archiver, folder, DAMAGE_TEXT);
    archiver->own_tip.fresh_at_ns = archiver->own_tip.fresh_index = 0;
}

static enum dgraft_status open_archive(struct archiver *archiver, struct dgraft_why *why)
{
    struct archive_writer *writer = &archiver->writer;
    struct archive_tip *tip = &archiver->own_tip;
    const enum dgraft_status status = archive_writer_open(writer, why);
    if (status == DGRAFT_STATUS_LOCKED || (status == DGRAFT_STATUS_CONFIG && writer->run_offset_ns == 0)) {
        return status;
    }
    if (status != DGRAFT_OK) {
        (void)fail_writing(archiver, why);
        return DGRAFT_OK;
    }

    /* The files may have been deleted meanwhile, so nothing that was known of them holds. */
    const bool has_lost_folder = writer->newest.name.time_s < tip->folder.time_s;
    const struct archive_name folder = has_lost_folder ? tip->folder : writer->newest.name;
    if (folder.time_s != 0 && folder.time_s == archiver->ended.time_s) {
        archive_writer_end_folders(writer);
    } else if (folder.time_s != 0 && (has_lost_folder || !open_folder_is_open(&writer->newest))) {
        report_damage(archiver, folder);
    } else if (archiver->lacks_room && archive_writer_has_expired(writer) &&
               archive_writer_reserve(writer) == ARCHIVE_RESERVE_WHOLE) {
        report_gap(archiver, folder, "its volume has been full for as long as folders are kept");
    }

    tip->epoch += !archiver->lacks_room;
    archiver->admitted = 0;
    archiver->is_open = true;
    archiver->newest = archiver->oldest = (struct confirmation){0, 0};
    archiver->for_present.next_at_ns = archiver->written_at_ns = 0;
    archiver->piece_at_ns = archiver->now_ns;
    restart_records(archiver);
    return DGRAFT_OK;
}

/* Writes the whole records. Returns false after a failure. */
static bool write_piece(struct archiver *archiver)
{
    struct archiver_records *records = &archiver->records;
    const bool is_current = archiver->fingerprint == archiver->writer.newest.name.fingerprint &&
                            archiver->newest.index == records->last.position.index;
    const struct archive_records piece = {
        .bytes = records->bytes != NULL ? records->bytes : (const uint8_t *)"",
        .size = records->whole_bytes,
        .through_ns = dgraft_max(records->last.log_time_ns, is_current ? archiver->present.quiet_until_ns : 0)};
    struct dgraft_why why;
    if (archive_writer_append(&archiver->writer, piece, &why) != DGRAFT_OK) {
        return fail_writing(archiver, &why);
    }

    if (records->part_bytes > 0) {
        memmove(records->bytes, records->bytes + records->whole_bytes, records->part_bytes);
    }
    records->whole_bytes = 0;
    archiver->written_at_ns = archiver->now_ns;
    archiver->own_tip.cannot_write = archiver->lacks_room = false;
    return true;
}

static bool end_at_gap(struct archiver *archiver, const char *cause)
{
    if (archiver->records.whole_bytes > 0 && !write_piece(archiver)) {
        return false;
    }

    char text[ARCHIVER_TEXT_BYTES];
    (void)snprintf(text, sizeof text, "it ends with entry %" PRIu64 ", and %.400s",
                   archiver->records.last.position.index, cause);
    report_gap(archiver, archiver->writer.newest.name, text);
    archiver->for_present.next_at_ns = 0;
    return true;
}

static bool begin_folder(struct archiver *archiver, struct dgraft_log_point begin)
{
    struct archive_writer *writer = &archiver->writer;
    struct dgraft_why why;
    struct dgraft_identity identity = archiver->present.identity;
    identity.store = archiver->lineage;
    if (archive_writer_begin(writer, archiver->fingerprint, identity, archiver->present.program, begin, &why) !=
        DGRAFT_OK) {
        return fail_writing(archiver, &why);
    }

    archiver->written_at_ns = 0; /* its first piece does not show that the archive is current */
    archiver->own_tip.cannot_write = false;
    archiver_log(archiver, DGRAFT_LOG_INFO, "begins folder %s", writer->newest.name.text);
    return true;
}

/* A linearizable read gives no entry before one that was committed, unless the cluster has lost that. */
static bool is_set_back(const struct archiver *archiver)
{
    const struct dgraft_log_point cursor = archiver->records.last;
    return archiver->newest.index < archiver->cursor_at_ask ||
           (archiver->newest.index == cursor.position.index && archiver->present.log_time_ns != cursor.log_time_ns);
}

/* A cluster's first folder takes it from the leader's disk id, and hands it on, because a later leader may lack it. */
static uint64_t find_lineage(const struct archiver *archiver, const struct stored_folders *folders)
{
    for (size_t i = folders->count; i-- > 0;) {
        if (folders->names[i].fingerprint == archiver->fingerprint && folders->items[i].files.last.sequence != 0) {
            return folders->items[i].files.last.identity.store;
        }
    }
    return archiver->present.identity.store;
}

/* Returns whether the archive may follow the cluster that has answered. Otherwise `problem` says why not. */
static bool admits_cluster(struct archiver *archiver)
{
    const struct open_folder *newest = &archiver->writer.newest;
    const struct dgraft_identity *identity = &archiver->present.identity;
    if (archiver->fingerprint == archiver->admitted) {
        return true;
    }

    archiver->admitted = 0;
    archiver->rival_since = (struct dgraft_log_point){{0, 0}, 0};
    if (open_folder_is_open(newest) && archiver->fingerprint == newest->name.fingerprint) {
        archiver->admitted = archiver->fingerprint;
        archiver->lineage = newest->last.identity.store;
        return true;
    }
    if (archiver->own_tip.is_refusing && archiver->now_ns < archiver->admit_at_ns) {
        return false;
    }

    struct stored_folders folders;
    struct dgraft_why why;
    const bool is_read =
        dgraft_stored_read_folders(archiver->options.system->fs, archiver->options.root, &folders, &why) == DGRAFT_OK;
    const struct stored_folder *stranger = dgraft_stored_find_stranger(&folders, archiver->fingerprint, identity);
    if (stranger != NULL) {
        (void)dgraft_why_set(&why, DGRAFT_STATUS_FOREIGN,
                             "cluster \"%s\" (%016" PRIx64 ") answers, but %.100s has \"%s\" (%016" PRIx64
                             "), and nothing shows that the one was restored from the other; correct --servers, or "
                             "give the archiver another directory",
                             identity->cluster_name, archiver->fingerprint, archiver->options.root,
                             stranger->files.last.identity.cluster_name,
                             folders.names[stranger - folders.items].fingerprint);
    }
    const uint64_t lineage = find_lineage(archiver, &folders);
    const struct dgraft_log_point earliest = archiver->present.earliest;
    if (earliest.position.index - 1 < archiver->newest.index &&
        dgraft_stored_may_be_rival(&folders, archiver->fingerprint, earliest.log_time_ns)) {
        archiver->rival_since = earliest;
    }
    dgraft_stored_free_folders(&folders);
    if (is_read && stranger == NULL) {
        archiver->admitted = archiver->fingerprint;
        archiver->lineage = lineage;
        return true;
    }

    archiver->admit_at_ns = archiver->now_ns + ADMIT_AGAIN_NS;
    archiver->warned_at_ns = archiver->own_tip.is_refusing ? archiver->warned_at_ns : 0;
    note_problem(archiver, why.text);
    return false;
}

/* Returns false after a failure to write, as the next two do. */
static bool take_confirmation(struct archiver *archiver)
{
    const struct open_folder *folder = &archiver->writer.newest;
    archiver->own_tip.is_refusing = !admits_cluster(archiver);
    if (archiver->own_tip.is_refusing) {
        archiver->own_tip.reaches_leader = false;
        archiver->newest = (struct confirmation){0, 0};
        return true;
    }

    /* Nothing may expire before the folders show that two clusters ran at the same time. */
    const bool may_be_rival = archiver->rival_since.position.index != 0;
    const struct archive_name none = {.time_s = 0};
    archiver->own_tip.admitted_in = may_be_rival ? none : archiver->writer.latest;
    if (open_folder_is_open(folder) && folder->name.fingerprint != archiver->fingerprint &&
        !end_at_gap(archiver, "another cluster answers now, as after a restore")) {
        return false;
    }
    if (open_folder_is_open(folder) && is_set_back(archiver) && !end_at_gap(archiver, FEED_SET_BACK_TEXT)) {
        return false;
    }

    if (!open_folder_is_open(folder)) {
        const struct dgraft_log_point present = {{archiver->newest.index, archiver->present.term},
                                                 archiver->present.log_time_ns};
        if (!begin_folder(archiver, may_be_rival ? archiver->rival_since : present)) {
            return false;
        }
        archiver->rival_since = (struct dgraft_log_point){{0, 0}, 0};
        restart_records(archiver);
    }

    if (archiver->oldest.asked_at_ns == 0) {
        archiver->oldest = archiver->newest;
    }
    return true;
}

static bool take_answers(struct archiver *archiver)
{
    char why[ARCHIVER_TEXT_BYTES];
    const enum archiver_answer page = archiver_take_page(archiver, why);
    if (page == ARCHIVER_FAILED) {
        note_problem(archiver, why);
    } else if (page == ARCHIVER_GAP && !end_at_gap(archiver, why)) {
        return false;
    }

    const enum archiver_answer present = archiver_take_present(archiver, why);
    if (present == ARCHIVER_NO_ANSWER) {
        return true;
    }

    archiver->own_tip.reaches_leader = present == ARCHIVER_ANSWERED;
    if (present == ARCHIVER_FAILED) {
        note_problem(archiver, why);
        return true;
    }
    return take_confirmation(archiver);
}

static bool needs_new_folder(const struct archiver *archiver)
{
    const struct archive_writer *writer = &archiver->writer;
    const struct open_folder *folder = &writer->newest;
    if (!open_folder_is_open(folder) || archiver->newest.asked_at_ns == 0 || archiver->is_finishing) {
        return false;
    }
    if (!folder->is_complete) {
        return folder->name.time_s != writer->begun_s; /* it would get no backup */
    }

    const uint64_t age_ns =
        dgraft_sub_or_zero(archive_run_ns(writer->system, writer->run_offset_ns), folder->began_run_ns);
    return age_ns >= archiver->options.backup_every_ns || archive_writer_is_worn(writer) ||
           folder->log_bytes > dgraft_max(archiver->options.folder_bytes, writer->backup_bytes);
}

static dgraft_time_ns piece_deadline_ns(const struct archiver *archiver)
{
    const dgraft_time_ns wait_ns = dgraft_min(archiver->options.every_ns, CONFIRM_MAX_NS);
    return archiver->piece_at_ns + (archiver->is_finishing ? FINISH_MAX_NS : wait_ns);
}

/* A piece ends with a confirmed entry if it can, so that the age is at its least when the piece is written. */
static void write_due_piece(struct archiver *archiver)
{
    const struct archiver_options *options = &archiver->options;
    const struct archiver_records *records = &archiver->records;
    const bool has_folder = open_folder_is_open(&archiver->writer.newest);
    const bool is_confirmed = has_folder && archiver->newest.asked_at_ns >= archiver->piece_at_ns &&
                              archiver->newest.index <= records->last.position.index;
    if (!is_confirmed && archiver->now_ns < piece_deadline_ns(archiver)) {
        if (records->whole_bytes >= options->piece_bytes) {
            (void)write_piece(archiver);
        }
        return;
    }

    /* An empty piece shows a far copy that the archiver and the leader still work. */
    const bool needs_sign = archiver->written_at_ns == 0 || archiver->is_finishing ||
                            archiver->now_ns >= archiver->written_at_ns + options->idle_ns;
    struct dgraft_why why;
    if (has_folder && archive_writer_watch(&archiver->writer, &why) != DGRAFT_OK) {
        (void)fail_writing(archiver, &why);
        return;
    }
    if ((records->whole_bytes > 0 || (is_confirmed && needs_sign)) && !write_piece(archiver)) {
        return;
    }
    if (needs_new_folder(archiver) && !begin_folder(archiver, archive_writer_end(&archiver->writer))) {
        return;
    }

    archiver->piece_at_ns = dgraft_max(archiver->piece_at_ns + options->every_ns, archiver->now_ns + 1);
    archiver->is_finishing = false;
}

/* Counts the confirmations whose entries are on the disk. */
static void update_age(struct archiver *archiver)
{
    const struct archive_writer *writer = &archiver->writer;
    struct archive_tip *tip = &archiver->own_tip;
    const dgraft_index stored = archive_writer_end(writer).position.index;
    if (archiver->oldest.asked_at_ns != 0 && archiver->oldest.index <= stored) {
        const bool has_newest = archiver->newest.asked_at_ns != 0 && archiver->newest.index <= stored;
        tip->logged_at_ns = has_newest ? archiver->newest.asked_at_ns : archiver->oldest.asked_at_ns;
        archiver->oldest = has_newest ? (struct confirmation){0, 0} : archiver->newest;
        if (archiver->warned_at_ns != 0 && !tip->cannot_write && tip->reaches_leader) {
            archiver_log(archiver, DGRAFT_LOG_INFO, "follows the log again");
            archiver->warned_at_ns = 0;
            tip->problem[0] = '\0';
        }
    }

    if (writer->newest.is_complete || open_folder_is_open(&writer->older)) {
        tip->fresh_at_ns = dgraft_max(tip->fresh_at_ns, tip->logged_at_ns);
        tip->fresh_index = stored;
    }
}

/* The newest folder goes on, because its backup may be under way. */
static void end_damaged_older(struct archiver *archiver)
{
    struct archive_tip *tip = &archiver->own_tip;
    archiver_log(archiver, DGRAFT_LOG_WARNING, "the archive has a gap after folder %s: " DAMAGE_TEXT,
                 archiver->writer.older.name.text);
    archiver->writer.older = (struct open_folder){.path = ""};
    tip->gaps++;
    tip->epoch++;
    tip->fresh_at_ns = tip->fresh_index = 0;
}

static void share_tip(struct archiver *archiver)
{
    struct archive_writer *writer = &archiver->writer;
    const struct open_folder *older = &writer->older;
    const struct open_folder *folder = &writer->newest;
    struct archive_tip *tip = &archiver->own_tip;
    (void)pthread_mutex_lock(&archiver->lock);
    if (open_folder_is_open(folder) && !folder->is_complete && archiver->backed_up.time_s == folder->name.time_s) {
        archive_writer_note_backup(writer, archiver->backup_bytes);
    }
    const bool is_damaged = open_folder_is_open(folder) && archiver->damaged.time_s == folder->name.time_s;
    const bool is_older_damaged = open_folder_is_open(older) && archiver->damaged.time_s == older->name.time_s;
    (void)pthread_mutex_unlock(&archiver->lock);

    if (is_damaged) {
        report_damage(archiver, folder->name);
    } else if (is_older_damaged) {
        end_damaged_older(archiver);
    }
    if (open_folder_is_open(folder)) {
        update_age(archiver);
        tip->folder = folder->name;
        tip->identity = folder->last.identity;
        tip->begin = folder->begin;
        tip->last = folder->last.mark.floor.index;
        tip->is_complete = folder->is_complete;
        tip->in_use_from_s = open_folder_is_open(older) ? older->name.time_s : folder->name.time_s;
    }
    tip->is_open = open_folder_is_open(folder);
    tip->awaits_backup = tip->is_open && folder->name.time_s == writer->begun_s;
    tip->based_run_ns = folder->is_complete ? folder->began_run_ns : older->began_run_ns;
    tip->reserve = archive_writer_reserve(writer);
    tip->opened_run_ns = writer->opened_run_ns;
    tip->backup_bytes = writer->backup_bytes;
    tip->run_offset_ns = writer->run_offset_ns;

    (void)pthread_mutex_lock(&archiver->lock);
    archiver->tip = *tip;
    (void)pthread_mutex_unlock(&archiver->lock);
}

enum dgraft_status archiver_step(struct archiver *archiver, dgraft_time_ns *next_at_ns, struct dgraft_why *why)
{
    archiver->now_ns = archiver_clock_ns(archiver);
    if (!archiver->is_open && archiver->now_ns >= archiver->open_at_ns) {
        const enum dgraft_status status = open_archive(archiver, why);
        if (status != DGRAFT_OK) {
            return status;
        }
    }
    if (archiver->is_open && take_answers(archiver)) {
        write_due_piece(archiver);
    }
    share_tip(archiver);

    if (!archiver->is_open) {
        *next_at_ns = archiver->open_at_ns;
        return DGRAFT_OK;
    }

    archiver->now_ns = archiver_clock_ns(archiver);
    *next_at_ns = dgraft_min(archiver_ask(archiver), piece_deadline_ns(archiver));
    if (archiver->piece_at_ns > archiver->now_ns) {
        *next_at_ns = dgraft_min(*next_at_ns, archiver->piece_at_ns);
    }
    if (archiver->own_tip.is_open && !archiver->own_tip.is_complete) {
        *next_at_ns = dgraft_min(*next_at_ns, archiver->now_ns + BACKUP_POLL_NS);
    }
    return DGRAFT_OK;
}

void archiver_finish(struct archiver *archiver)
{
    archiver->is_finishing = archiver->is_open;
    archiver->piece_at_ns = archiver_clock_ns(archiver);
}
