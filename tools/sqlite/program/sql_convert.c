/* `dgraft-sqlite import`, `restore` and `export`: each loads its source into a state, and publishes that (sql_target.h). */
#include "node/replica/base/replica_open.h"
#include "node/system/node_system.h"
#include "sql_rescue.h"
#include "sql_system.h"
#include "sql_target.h"
#include "sql_wal_check.h"
#include "storage/archive/archive_files.h"
#include "tools/common/point/point_report.h"
#include "tools/sqlite/member/sql_link.h"
#include "wire/posix/plural.h"

#include <dgraft/restore.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define AT_LIBRARY_VERSION 96u /* in SQLite's header */
#define BUSY_MS            5000

struct conversion {
    struct sql_machine machine; /* first, because the replica passes it to `log` */
    const struct sql_arguments *arguments;
    const char *from;
    struct sql_target target;
    struct dgraft_stored_state loaded; /* what the last restore has taken from a log or a backup; all zero: nothing */
    struct sql_why *why;
};

static bool check_io(const struct conversion *job, int error, const char *what)
{
    return sql_fail_io(job->why, error, what) == SQLITE_OK;
}

static bool open_state(struct conversion *job)
{
    const int error = sql_machine_open(&job->machine, job->target.work, NULL, NULL);
    job->machine.unconfirmed = false;
    return check_io(job, error, job->target.work);
}

/* With `original`, the source is also the target. Returns the exit code. */
static int convert(const struct sql_arguments *arguments, bool (*steps)(struct conversion *),
                   struct sql_original *original, struct sql_why *why)
{
    struct conversion job = {
        .arguments = arguments,
        .from = arguments->paths[0],
        .target = {.path = arguments->paths[1], .source = arguments->paths[0], .original = original},
        .why = why};
    if (stat(job.from, &job.target.model) != 0) {
        return SQL_FAIL(why, EXIT_FAILURE, "cannot read it: %s", strerror(errno));
    }
    if (!sql_stub_check_new(&arguments->stub, why)) {
        return EXIT_FAILURE;
    }

    bool done = sql_target_begin(&job.target, why);
    if (done) {
        done = open_state(&job) && steps(&job);
        sql_machine_close(&job.machine);
    }
    if (original != NULL) {
        sql_original_release(original);
    }

    sql_target_end(&job.target);
    return done ? EXIT_SUCCESS : EXIT_FAILURE;
}

static void log_line(void *job, const char *line)
{
    sql_log(SQLITE_NOTICE, ((const struct conversion *)job)->from, line);
}

static bool run_restore(struct conversion *job, const struct dgraft_replica_source *source)
{
    char directory[PATH_MAX];
    struct dgraft_replica_options options = sql_machine_options(&job->machine);
    options.directory = sql_directory_path(job->target.work, SQL_REPLICA_NAME, directory);
    options.id = sql_stub_number(&job->arguments->stub, SQL_SETTING_ID);
    options.members = sql_stub_text(&job->arguments->stub, SQL_SETTING_MEMBERS);
    options.log = log_line;
    options.commit = NULL; /* the file is temporary, and a checkpoint of it would stay behind */
    options.is_empty = NULL;

    /* SQLite shows programs no index, so its members need no clock, and all begin with the same snapshot. */
    struct dgraft_replica_source fixed = *source;
    fixed.skip = source->skip != 0 ? source->skip : DGRAFT_RESTORE_SKIP_DEFAULT;

    struct dgraft_why cause;
    const bool done = dgraft_restore_replica(&options, &fixed, dgraft_system_posix(), &job->loaded, &cause);
    sql_explain(job->why, "%s", done ? "" : cause.text);
    return done;
}

/* It prints on standard error, because scripts compare the members' standard output. */
static void print_point(const struct conversion *job, const struct dgraft_replica_source *source)
{
    const struct dgraft_stored_source files = {.path = source->path, .last_time_ns = source->last_time_ns};
    if (job->loaded.applied.index != 0) {
        point_print(stderr, dgraft_fs_posix(), &files, &job->loaded, job->arguments->period_end_ns);
    }
}

/* The source may be an archive, a backup, a stub file, its directory, or the replica's directory in that. */
static struct dgraft_replica_source source_of(const struct conversion *job, char path[PATH_MAX])
{
    struct dgraft_replica_source source = job->arguments->source;
    char directory[PATH_MAX];
    const char *member = access(sql_member_directory(job->from, directory), F_OK) == 0 ? directory : job->from;
    source.path = access(sql_directory_path(member, SQL_REPLICA_NAME, path), F_OK) == 0 ? path : job->from;
    return source;
}

static bool publish_member(struct conversion *job)
{
    char id[12];
    struct sql_stub stub = job->arguments->stub; /* borrows its values */
    (void)snprintf(id, sizeof id, "%u", sql_stub_number(&stub, SQL_SETTING_ID));
    stub.values[SQL_SETTING_STARTED] = id;
    if (!sql_target_publish_member(&job->target, &stub, job->why)) {
        return false;
    }
    sql_stub_warn(&stub, job->target.path);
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

/* A newer SQLite may have written the schema. This one then skips what it cannot parse, and finds those pages unused,
 * which it reports last. Nor can it check a schema that needs the program's own functions. */
static bool is_sound(const struct conversion *job, sqlite3 *database)
{
    struct sql_why unparsed = {""};
    struct sql_why verdict = {""};
    if (sqlite3_exec(database, "SELECT count(*) FROM sqlite_master", NULL, NULL, NULL) == SQLITE_CORRUPT) {
        sql_explain(&unparsed, "SQLite %s cannot read all of its schema, so it is checked only in part: %.400s",
                    sqlite3_libversion(), sqlite3_errmsg(database));
        (void)sqlite3_exec(database, "PRAGMA writable_schema = ON", NULL, NULL, NULL);
    }
    if (sqlite3_exec(database, "PRAGMA quick_check(1)", note_check, &verdict, NULL) == SQLITE_CORRUPT) {
        return false;
    }

    const bool is_excused = unparsed.text[0] != '\0' && strstr(verdict.text, "never used") != NULL;
    if (strncmp(verdict.text, "***", 3) == 0 && !is_excused) {
        return false;
    }
    if (unparsed.text[0] != '\0') {
        sql_log(SQLITE_WARNING, job->from, unparsed.text);
    }
    return true;
}

/* SQLite makes the copy, because the source may be in use, or have a WAL file. */
static bool copy_plain(struct conversion *job, const char *source, const char *path)
{
    sqlite3 *from = NULL;
    sqlite3 *to = NULL;
    int code = sql_system_open(source, &from, SQLITE_OPEN_READWRITE);
    if (code == SQLITE_OK && (code = sqlite3_open(path, &to)) == SQLITE_OK) {
        (void)sqlite3_busy_timeout(from, BUSY_MS);
        sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");
        code = backup != NULL ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(to);
        (void)sqlite3_backup_finish(backup);
    }
    if (code == SQLITE_DONE && !is_sound(job, to)) {
        code = SQLITE_CORRUPT;
    }
    (void)sqlite3_close(from);
    (void)sqlite3_close(to);
    return code == SQLITE_DONE || SQL_FAIL(job->why, false, "cannot import it: %s", sqlite3_errstr(code));
}

/* Reads from `view` if that is set, which checks each block. The header must not depend on the version of SQLite that has
 * made the copy. */
static int load_blocks(struct sql_state *state, int file, struct sql_view *view)
{
    const uint64_t size = state->ledger.file_bytes = view != NULL ? view->size : (uint64_t)lseek(file, 0, SEEK_END);
    int error = size <= SQL_FILE_BYTES_MAX ? 0 : EFBIG;
    for (uint32_t block = 0; error == 0 && block < sql_block_count(size); block++) {
        uint8_t bytes[SQL_BLOCK_BYTES];
        if ((error = view != NULL ? sql_view_read(view, block, bytes) : sql_block_read(file, block, bytes)) != 0) {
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

static bool load_plain(struct conversion *job, const char *path)
{
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    const int error = file >= 0 ? load_blocks(&job->machine.state, file, NULL) : errno;
    if (file >= 0) {
        (void)close(file);
    }
    return check_io(job, error, "cannot import it");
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

/* SQLite must not open a file that is held, so it gets a copy. */
static bool import_plain(struct conversion *job)
{
    const struct sql_original *original = job->target.original;
    char bytes[PATH_MAX];
    char copy[PATH_MAX];

    warn_of_member_file(job->from);
    if (original == NULL && sql_original_is_in_use(job->from)) {
        sql_log(SQLITE_WARNING, job->from, "another process has it open, and its later commits are not imported");
    }
    if (original == NULL && !sql_wal_check(job->from, job->why)) {
        return false;
    }

    (void)sql_directory_path(job->target.work, "bytes", bytes);
    (void)sql_directory_path(job->target.work, "copy", copy);
    bool done = (original == NULL || sql_original_copy(original, bytes, job->why)) &&
                copy_plain(job, original != NULL ? bytes : job->from, copy);
    (void)unlink(bytes);
    done = done && load_plain(job, copy);
    (void)unlink(copy);
    const struct dgraft_replica_source imported = {.from_state = true, .skip = DGRAFT_REPLICA_SKIP_NONE};
    done = done && run_restore(job, &imported) && publish_member(job);
    if (done && original != NULL) {
        sql_log(SQLITE_NOTICE, job->from, "the original is kept beside it, with the suffix " SQL_ORIGINAL_SUFFIX);
    }
    return done;
}

/* Returns the member's directory that the source belongs to, if it belongs to any. */
static const char *find_member(const char *from, char directory[PATH_MAX])
{
    const char *name = strrchr(from, '/');
    if (access(sql_member_directory(from, directory), F_OK) != 0) {
        const size_t length = strcmp(name, "/" SQL_REPLICA_NAME) == 0 ? (size_t)(name - from) : strlen(from);
        (void)snprintf(directory, PATH_MAX, "%.*s", (int)length, from);
    }
    return directory;
}

/* Replaces what the log has given, which has `logged` commits, by the member's stored state. */
static bool use_stored(struct conversion *job, const struct sql_state *stored, uint64_t logged)
{
    struct sql_view view;
    struct sql_why why;
    sql_explain(&why,
                "the member's database file is used, because it is whole, and has %" PRIu64
                " commit%s that the log does not give. Any later ones are left out",
                stored->ledger.version - logged, plural_s(stored->ledger.version - logged));
    sql_log(SQLITE_WARNING, stored->directory, why.text);
    sql_machine_close(&job->machine);
    sql_target_clear(&job->target);
    job->loaded = (struct dgraft_stored_state){.base = 0};
    if (!open_state(job)) {
        return false;
    }

    sql_state_open_view(stored, &view);
    const int error = load_blocks(&job->machine.state, -1, &view);
    sql_view_close(&view);
    return error == EBADMSG ? SQL_FAIL(job->why, false, "its member has started meanwhile: stop it, and try again")
                            : check_io(job, error, "cannot copy the member's database file");
}

/* A restore from the state skips from entry 1, so it must skip the old log's indexes, too. */
static struct dgraft_replica_source source_of_file(const struct dgraft_replica_source *source, dgraft_index log_end)
{
    struct dgraft_replica_source from_file = {.from_state = true, .skip = source->skip};
    if (source->skip != DGRAFT_REPLICA_SKIP_NONE) {
        from_file.skip = log_end + (source->skip != 0 ? source->skip : DGRAFT_RESTORE_SKIP_DEFAULT);
    }
    return from_file;
}

/* Restores from the source's log. If a loss is accepted, the member's database file may do better. Its counter is read
 * first, because a member that runs goes on. */
static bool restore_newest(struct conversion *job, const struct dgraft_replica_source *source)
{
    char directory[PATH_MAX];
    struct sql_state stored = {.directory = find_member(job->from, directory)};
    const struct sql_counter counter = sql_sibling_counter(directory, SQL_DATA_NAME);
    const uint32_t in_file = counter.is_damaged ? 0 : counter.value;

    if (dgraft_archive_kind(dgraft_fs_posix(), source->path) != ARCHIVE_NONE) {
        return run_restore(job, source); /* it has no database file, and is exact or refused */
    }

    sql_rescue_log_findings(source->path);
    bool done = run_restore(job, source);

    /* The file cannot go back to an earlier point, and makes up for a failure only if the log is damaged. */
    if (source->last_index != 0 || source->last_time_ns != 0 ||
        (!done && (!source->accept_loss || !sql_rescue_is_log_damaged(directory)))) {
        return done;
    }

    const uint32_t in_log = done ? sql_sibling_counter(job->target.work, SQL_DATA_NAME).value : 0;
    const uint64_t logged = done ? job->machine.state.ledger.version : 0;

    /* A running member may change its file while it is being copied. */
    if (in_file > in_log && sql_member_is_locked(directory)) {
        return SQL_FAIL(job->why, false,
                        "the member's database file has commits that its log does not give: use `export --local`, or "
                        "stop the member first");
    }
    if (in_file > in_log && !source->accept_loss) {
        return SQL_FAIL(
            job->why, false,
            "the member's database file has commits that its log does not give: add --accept-loss, which uses "
            "that file if it is whole");
    }

    const uint32_t rescued = in_file > in_log ? sql_rescue_open(&stored, job->target.work, source->accept_suspect) : 0;
    if (rescued == 0 || (done && stored.ledger.version <= logged)) {
        sql_rescue_warn(directory, in_log);
    } else {
        sql_rescue_warn(directory, rescued);
        if (!done) {
            sql_log(SQLITE_NOTICE, job->from, job->why->text);
        }
        const struct dgraft_replica_source from_file = source_of_file(source, job->loaded.end.position.index);
        done = use_stored(job, &stored, logged) && (source->state_only || run_restore(job, &from_file));
    }

    sql_state_clear(&stored);
    return done;
}

static bool restore_member(struct conversion *job)
{
    char path[PATH_MAX];
    const struct dgraft_replica_source source = source_of(job, path);
    if (!restore_newest(job, &source)) {
        return false;
    }

    print_point(job, &source);
    return publish_member(job);
}

static bool fetch_from_member(struct conversion *job)
{
    struct sql_link link = {.path = job->from, .access.local = job->arguments->local, .guest_only = true};
    struct sql_image *image = job->machine.state.image;
    uint8_t bytes[SQL_CALL_BYTES_MAX];
    int code = sql_link_open(&link, &(struct sql_start){.path = job->from, .corrections = &job->arguments->stub});
    if (code == SQLITE_OK) {
        code = sql_link_call(&link, &(struct sql_call){.kind = SQL_CALL_BEGIN_READ, .size = SQL_HEADER_BYTES}, bytes);
    }

    for (uint64_t at = 0; code == SQLITE_OK && at < link.file_bytes; at += SQL_BLOCK_BYTES) {
        const uint8_t *block = bytes + at % sizeof bytes;
        if (block == bytes) {
            code = sql_link_call(&link, &(struct sql_call){SQL_CALL_READ, sizeof bytes, at}, bytes);
        }
        if (code == SQLITE_OK) {
            const struct sql_change change = {sql_block_count(at), sql_block_checksum(block), UINT64_MAX, block};
            code = sql_fail_io(&link.why, sql_image_change(image, &change), job->target.path);
        }
    }

    sql_explain(job->why, "%s%s", link.why.text,
                code == SQL_NOT_DONE ? "; --accept-loss reads the member's log instead" : "");
    sql_link_close(&link);
    job->machine.state.ledger.file_bytes = link.file_bytes;
    return code == SQLITE_OK && check_io(job, sql_image_resize(image, link.file_bytes), job->target.path);
}

/* Checks every block, and gives the file its name. */
static bool publish_plain(struct conversion *job)
{
    struct sql_view view;
    int error = sql_image_resize(job->machine.state.image, job->machine.state.ledger.file_bytes);
    sql_state_open_view(&job->machine.state, &view);
    if (error == 0) {
        error = sql_view_sync(&view);
    }
    if (error == 0) {
        error = sql_view_check(&view);
    }
    sql_view_close(&view);
    return check_io(job, error, job->target.path) && sql_target_publish_plain(&job->target, job->why);
}

static bool export_plain(struct conversion *job)
{
    char path[PATH_MAX];
    char directory[PATH_MAX];
    struct dgraft_replica_source source = source_of(job, path);
    const bool has_limit = source.last_index != 0 || source.last_time_ns != 0;
    const bool wants_files = has_limit || source.accept_loss;

    source.state_only = true;
    source.accept_loss = source.accept_loss || job->arguments->local;
    const bool asks_member = !wants_files && sql_member_is_locked(sql_member_directory(job->from, directory));
    if (asks_member ? fetch_from_member(job) : restore_newest(job, &source)) {
        if (has_limit || job->loaded.summary.term == DGRAFT_ARCHIVE_TERM) {
            print_point(job, &source);
        }
        return publish_plain(job);
    }
    if (!asks_member && !wants_files && access(directory, F_OK) == 0) {
        const struct sql_why cause = *job->why;
        sql_explain(job->why, "the member does not run: start it, and export again. Without it: %s", cause.text);
    }
    return false;
}

int sql_program_import(const struct sql_arguments *arguments, struct sql_why *why)
{
    struct sql_original original = {.file = -1};
    return convert(arguments, import_plain, strcmp(arguments->paths[0], arguments->paths[1]) == 0 ? &original : NULL,
                   why);
}

int sql_program_restore(const struct sql_arguments *arguments, struct sql_why *why)
{
    return convert(arguments, restore_member, NULL, why);
}

int sql_program_export(const struct sql_arguments *arguments, struct sql_why *why)
{
    return convert(arguments, export_plain, NULL, why);
}
