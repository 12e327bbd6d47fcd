/* `dgraft-sqlite import`, `restore` and `export`. Each works in a temporary directory beside its target, so that a
 * failure leaves no half of a database, and none replaces a file. */
#include "draft_file.h"
#include "sql_link.h"
#include "sql_program.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define AT_LIBRARY_VERSION 96u /* in SQLite's header */
#define BUSY_MS            5000

struct conversion {
    struct sql_machine machine; /* first, because the replica passes it to `log` */
    const struct sql_arguments *arguments;
    const char *from;
    const char *to;
    unsigned mode; /* of the new file: those who could not read the source cannot read it */
    char work[PATH_MAX + 16];
    char data[PATH_MAX];
    struct sql_why *why;
};

static struct stat source_facts; /* nftw passes no context */

static bool check_io(const struct conversion *job, int error, const char *what)
{
    return sql_fail_io(job->why, error, what) == SQLITE_OK;
}

static int remove_entry(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    (void)facts, (void)kind, (void)place;
    return remove(path);
}

/* Only the owner can be the member, so root must not keep it. Other users keep the source's group if they can. */
static int copy_owner(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    (void)facts, (void)kind, (void)place;
    (void)!lchown(path, geteuid() == 0 ? source_facts.st_uid : (uid_t)-1, source_facts.st_gid);
    return 0;
}

static bool convert(const struct sql_arguments *arguments, bool (*steps)(struct conversion *), struct sql_why *why)
{
    struct conversion job = {
        .arguments = arguments, .from = arguments->paths[0], .to = arguments->paths[1], .why = why};
    char directory[PATH_MAX];
    struct stat found;
    if (lstat(job.to, &found) == 0 || lstat(sql_member_directory(job.to, directory), &found) == 0) {
        return SQL_FAIL(why, false, "%s exists: move it away, or choose another name",
                        lstat(job.to, &found) == 0 ? job.to : directory);
    }
    if (stat(job.from, &source_facts) != 0) {
        return SQL_FAIL(why, false, "cannot read it: %s", strerror(errno));
    }
    if (!sql_card_check_new(&arguments->card, why)) {
        return false;
    }
    job.mode = (source_facts.st_mode & 0666) | 0600;
    (void)snprintf(job.work, sizeof job.work, "%s.part.XXXXXX", job.to);
    if (mkdtemp(job.work) == NULL) {
        return SQL_FAIL(why, false, "cannot write %s: %s", job.to, strerror(errno));
    }
    if (source_facts.st_uid == 0 && stat(sql_directory_path(job.work, "..", directory), &found) == 0 &&
        found.st_uid != 0) {
        source_facts = found; /* root's backup is restored for the owner of the folder */
    }
    (void)sql_directory_path(job.work, SQL_DATA_NAME, job.data);
    const bool opened = check_io(&job, sql_machine_open(&job.machine, job.work), job.work);
    job.machine.unconfirmed = false;
    const bool done = opened && steps(&job);
    sql_machine_close(&job.machine);
    (void)nftw(job.work, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    return done;
}

static void log_line(void *job, const char *line)
{
    sql_log(SQLITE_NOTICE, ((const struct conversion *)job)->from, line);
}

static bool run_restore(struct conversion *job, const struct dgraft_replica_source *source)
{
    char directory[PATH_MAX];
    struct dgraft_replica_options options = sql_machine_options(&job->machine);
    options.directory = sql_directory_path(job->work, SQL_REPLICA_NAME, directory);
    options.id = sql_card_number(&job->arguments->card, SQL_SETTING_ID);
    options.members = sql_card_text(&job->arguments->card, SQL_SETTING_MEMBERS);
    options.log = log_line;
    options.commit = NULL; /* the file is temporary, and a checkpoint of it would stay behind */
    options.is_empty = NULL;
    return dgraft_replica_restore(&options, source, job->why->text, sizeof job->why->text);
}

/* The source may be a backup, a card, its directory, or the replica's directory in that. */
static struct dgraft_replica_source source_of(const struct conversion *job, char path[PATH_MAX])
{
    struct dgraft_replica_source source = job->arguments->source;
    char directory[PATH_MAX];
    const char *member = access(sql_member_directory(job->from, directory), F_OK) == 0 ? directory : job->from;
    source.path = access(sql_directory_path(member, SQL_REPLICA_NAME, path), F_OK) == 0 ? path : job->from;
    source.continue_log = true;
    return source;
}

static bool make_member(struct conversion *job, const struct dgraft_replica_source *source)
{
    char directory[PATH_MAX];
    char id[12];
    struct sql_card card = job->arguments->card; /* borrows its values */
    (void)snprintf(id, sizeof id, "%u", sql_card_number(&card, SQL_SETTING_ID));
    card.values[SQL_SETTING_STARTED] = id;
    if (!run_restore(job, source)) {
        return false;
    }
    if (unlink(job->data) != 0 || chmod(sql_directory_path(job->work, SQL_REPLICA_NAME, directory), 0700) != 0 ||
        chmod(job->work, 0711) != 0 || nftw(job->work, copy_owner, 8, FTW_DEPTH | FTW_PHYS) != 0 ||
        rename(job->work, sql_member_directory(job->to, directory)) != 0) {
        return SQL_FAIL(job->why, false, "cannot write %s: %s", job->to, strerror(errno));
    }
    if (!sql_card_write(job->to, job->mode, &card, job->why)) {
        return false;
    }
    (void)copy_owner(job->to, NULL, 0, NULL);
    (void)printf("member %s is set up with %" PRIu64 " bytes; all members must have the digest %016" PRIx64 "\n", id,
                 job->machine.state.ledger.file_bytes, sql_state_digest(&job->machine.state));
    return true;
}

static int note_check(void *verdict, int count, char **values, char **names)
{
    (void)count, (void)names;
    sql_explain(verdict, "%s", values[0]);
    return 0;
}

/* SQLite makes the copy, because the source may be in use, or have a WAL file. */
static bool copy_plain(struct conversion *job, const char *path)
{
    sqlite3 *from = NULL;
    sqlite3 *to = NULL;
    struct sql_why verdict = {""};
    int code = sqlite3_open_v2(job->from, &from, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK && (code = sqlite3_open(path, &to)) == SQLITE_OK) {
        (void)sqlite3_busy_timeout(from, BUSY_MS);
        sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");
        code = backup != NULL ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(to);
        (void)sqlite3_backup_finish(backup);
    }
    /* The check cannot run on a schema that needs the program's own functions, and then finds nothing. */
    if (code == SQLITE_DONE &&
        sqlite3_exec(to, "PRAGMA quick_check(1)", note_check, &verdict, NULL) == SQLITE_CORRUPT) {
        code = SQLITE_CORRUPT;
    }
    (void)sqlite3_close(from);
    (void)sqlite3_close(to);
    if (code != SQLITE_DONE || strncmp(verdict.text, "***", 3) == 0) {
        return SQL_FAIL(job->why, false, "cannot import it: %s",
                        sqlite3_errstr(code != SQLITE_DONE ? code : SQLITE_CORRUPT));
    }
    return true;
}

/* The header must not depend on the version of SQLite that has made the copy. */
static int load_plain(struct sql_state *state, int file)
{
    const uint64_t size = state->ledger.file_bytes = (uint64_t)lseek(file, 0, SEEK_END);
    int error = size <= SQL_FILE_BYTES_MAX ? 0 : EFBIG;
    for (uint32_t block = 0; error == 0 && block < sql_block_count(size); block++) {
        uint8_t bytes[SQL_BLOCK_BYTES];
        if ((error = sql_block_read(file, block, bytes)) != 0) {
            break;
        }
        if (block == 0) {
            sql_header_rewrite(bytes, 1);
            memset(bytes + AT_LIBRARY_VERSION, 0, 4);
        }
        error =
            sql_image_change(state->image, &(struct sql_change){block, sql_block_checksum(bytes), UINT64_MAX, bytes});
    }
    return error != 0 ? error : sql_image_resize(state->image, size);
}

/* A member's own file has no journal, so SQLite cannot see that a commit is half written. */
static void warn_of_member_file(const char *from)
{
    char folder[PATH_MAX];
    char path[PATH_MAX];
    char *slash = realpath(from, folder) != NULL ? strrchr(folder, '/') : NULL;
    const size_t suffix = strlen(SQL_DIRECTORY_SUFFIX);
    if (slash == NULL || (size_t)(slash - folder) < suffix ||
        strncmp(slash - suffix, SQL_DIRECTORY_SUFFIX, suffix) != 0) {
        return;
    }
    *slash = '\0';
    if (strcmp(slash + 1, SQL_DATA_NAME) != 0 || access(sql_directory_path(folder, SQL_CLOSED_NAME, path), F_OK) != 0) {
        sql_log(SQLITE_WARNING, from,
                "unless its member ended properly, this file may hold half a transaction, or lack recent ones: check "
                "the data, or restore a backup instead");
    }
}

static bool import_plain(struct conversion *job)
{
    char path[PATH_MAX];
    warn_of_member_file(job->from);
    if (!copy_plain(job, sql_directory_path(job->work, "copy", path))) {
        return false;
    }
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    const int error = file >= 0 && unlink(path) == 0 ? load_plain(&job->machine.state, file) : errno;
    if (file >= 0) {
        (void)close(file);
    }
    return check_io(job, error, "cannot import it") &&
           make_member(job, &(struct dgraft_replica_source){.from_state = true});
}

static bool restore_member(struct conversion *job)
{
    char path[PATH_MAX];
    const struct dgraft_replica_source source = source_of(job, path);
    return make_member(job, &source);
}

static bool fetch_from_member(struct conversion *job)
{
    struct sql_link link = {.path = job->from, .access.local = job->arguments->local, .guest_only = true};
    struct sql_image *image = job->machine.state.image;
    uint8_t bytes[SQL_CALL_BYTES_MAX];
    int code = sql_link_open(&link, &(struct sql_start){.path = job->from, .corrections = &job->arguments->card});
    if (code == SQLITE_OK) {
        code = sql_link_call(&link, &(struct sql_call){.kind = SQL_CALL_BEGIN_READ, .size = SQL_HEADER_BYTES}, bytes);
    }
    for (uint64_t at = 0; code == SQLITE_OK && at < link.file_bytes; at += SQL_BLOCK_BYTES) {
        const uint8_t *block = bytes + at % sizeof bytes;
        code = block == bytes ? sql_link_call(&link, &(struct sql_call){SQL_CALL_READ, sizeof bytes, at}, bytes) : code;
        if (code == SQLITE_OK) {
            const struct sql_change change = {sql_block_count(at), sql_block_checksum(block), UINT64_MAX, block};
            code = sql_fail_io(&link.why, sql_image_change(image, &change), job->to);
        }
    }
    sql_explain(job->why, "%s%s", link.why.text,
                code == SQL_NOT_DONE ? "; --accept-loss reads the member's log instead" : "");
    sql_link_close(&link);
    job->machine.state.ledger.file_bytes = link.file_bytes;
    return code == SQLITE_OK && check_io(job, sql_image_resize(image, link.file_bytes), job->to);
}

/* Returns 0 or an errno. */
static int publish_data(const struct conversion *job, mode_t mode)
{
    const int file = open(job->data, O_RDWR | O_CLOEXEC);
    if (file < 0) {
        return errno;
    }
    const bool done = fchmod(file, mode) == 0 && dgraft_draft_publish(file, job->data, job->to) == DRAFT_PUBLISHED;
    const int error = done ? 0 : errno;
    (void)close(file);
    return error;
}

/* Checks every block, and gives the file its name. */
static bool publish_plain(struct conversion *job)
{
    struct sql_view view;
    const mode_t mask = umask(0077);
    sql_state_open_view(&job->machine.state, &view);
    int error = sql_view_sync(&view);
    error = error != 0 ? error : sql_view_check(&view);
    sql_view_close(&view);
    return check_io(job, error != 0 ? error : publish_data(job, job->mode & ~mask), job->to);
}

static bool export_plain(struct conversion *job)
{
    char path[PATH_MAX];
    char directory[PATH_MAX];
    struct dgraft_replica_source source = source_of(job, path);
    const bool wants_files = source.last_index != 0 || source.last_time_ns != 0 || source.accept_loss;
    source.state_only = true;
    source.accept_loss = source.accept_loss || job->arguments->local;
    const bool asks_member = !wants_files && sql_member_is_locked(sql_member_directory(job->from, directory));
    return (asks_member ? fetch_from_member(job) : run_restore(job, &source)) && publish_plain(job);
}

bool sql_program_import(const struct sql_arguments *arguments, struct sql_why *why)
{
    return convert(arguments, import_plain, why);
}

bool sql_program_restore(const struct sql_arguments *arguments, struct sql_why *why)
{
    return convert(arguments, restore_member, why);
}

bool sql_program_export(const struct sql_arguments *arguments, struct sql_why *why)
{
    return convert(arguments, export_plain, why);
}
