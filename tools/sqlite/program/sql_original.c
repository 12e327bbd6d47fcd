#include "sql_original.h"

#include "sql_system.h"
#include "sql_wal_check.h"
#include "tools/common/cli/cli_stub.h"
#include "wire/posix/draft_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_BYTES (1u << 30)

#define DISTURBED_TEXT                                                                                                 \
    "another process has opened or replaced it meanwhile: stop the programs that use it, and try again"
#define IN_USE_TEXT "another process has it open: stop the programs that use it, which `fuser -v` names"

/* Returns 0 or an errno. Another open breaks the lease with SIGIO, and waits until it is given up. Only the file's owner
 * gets one, and root in a container is no exception. */
static int take_lease(int file)
{
    struct stat found;
    (void)signal(SIGIO, SIG_IGN);
    if (fstat(file, &found) != 0) {
        return errno;
    }
    const uid_t before = (uid_t)setfsuid(found.st_uid);
    const int error = fcntl(file, F_SETLEASE, F_WRLCK) == 0 ? 0 : errno;
    (void)setfsuid(before);
    return error;
}

/* For a file system without leases. It sees only the processes that this user may inspect, in this PID namespace. */
static bool is_open_elsewhere(int file)
{
    glob_t found = {.gl_pathc = 0};
    bool is_open = false;
    (void)glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && !is_open; i++) {
        const char *path = found.gl_pathv[i];
        is_open = strtol(path + strlen("/proc/"), NULL, 10) != getpid() && sql_is_file_at(file, path);
    }
    globfree(&found);
    return is_open;
}

bool sql_original_is_in_use(const char *path)
{
    const int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        return false;
    }
    const int error = take_lease(file);
    const bool is_in_use = error == EAGAIN || (error != 0 && is_open_elsewhere(file));
    (void)close(file);
    return is_in_use;
}

static void close_file(struct sql_original *original)
{
    if (original->file >= 0) {
        (void)close(original->file);
    }
    original->file = -1;
}

/* The lock also finds transactions on other machines, and all connections in WAL mode. */
static bool take_file(struct sql_original *original, struct sql_why *why)
{
    original->file = open(original->path, O_RDWR | O_CLOEXEC | O_NONBLOCK);
    if (original->file < 0) {
        return SQL_FAIL(why, false, "cannot write it: %s", strerror(errno));
    }
    const int error = take_lease(original->file);
    original->has_lease = error == 0;
    return (error != EAGAIN && fcntl(original->file, F_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0 &&
            (original->has_lease || !is_open_elsewhere(original->file))) ||
           SQL_FAIL(why, false, IN_USE_TEXT);
}

/* A read rolls a hot journal back, and the last connection takes its WAL file in when it closes. */
static bool recover(const char *path, struct sql_why *why)
{
    sqlite3 *database = NULL;
    int code = sql_system_open(path, &database, SQLITE_OPEN_READWRITE);
    if (code == SQLITE_OK) {
        code = sqlite3_exec(database, "PRAGMA schema_version", NULL, NULL, NULL);
    }
    (void)sqlite3_close(database);
    return code == SQLITE_OK || SQL_FAIL(why, false, "cannot import it: %s", sqlite3_errstr(code));
}

/* With journal_mode=PERSIST or TRUNCATE, a journal that is not needed stays, and begins with 0 or is empty. */
static bool remove_journals(const char *path, struct sql_why *why)
{
    char name[PATH_MAX];
    uint8_t first = 0;
    const int journal = open(sql_sibling_name(path, "-journal", name), O_RDONLY | O_CLOEXEC);
    if (journal >= 0) {
        if (read(journal, &first, 1) >= 0 && first == 0) {
            (void)unlink(name);
        }
        (void)close(journal);
    }

    return sql_sibling_check_journals(path, why) || SQL_FAIL(why, false,
                                                             "SQLite has not taken its WAL file or journal in: check "
                                                             "that the disk has space, and that no program uses it");
}

static bool check_file(const char *path, struct sql_why *why)
{
    char kept[PATH_MAX];
    struct stat found;
    struct stat other;
    if (cli_stub_is_at(path)) {
        return SQL_FAIL(why, false, "this database is replicated already");
    }
    if (stat(path, &found) != 0 || !S_ISREG(found.st_mode) || (geteuid() != 0 && geteuid() != found.st_uid)) {
        return SQL_FAIL(why, false, "only a regular file can be converted in place, and only by its owner or root");
    }

    const bool is_kept = lstat(sql_sibling_name(path, SQL_ORIGINAL_SUFFIX, kept), &other) == 0;
    if (is_kept && (other.st_dev != found.st_dev || other.st_ino != found.st_ino)) {
        return SQL_FAIL(why, false, "%s exists, and the original is to be kept under that name: move it away", kept);
    }

    return found.st_nlink <= (is_kept ? 2 : 1) ||
           SQL_FAIL(why, false, "it has another hard link, which would stay a plain database: remove that");
}

bool sql_original_hold(struct sql_original *original, const char *path, struct sql_why *why)
{
    *original = (struct sql_original){.path = path, .file = -1};
    const bool is_unused = check_file(path, why) && take_file(original, why);
    close_file(original);
    if (!is_unused || !sql_wal_check(path, why) || !recover(path, why) || !take_file(original, why) ||
        !remove_journals(path, why)) {
        return false;
    }
    if (!original->has_lease) {
        sql_log(SQLITE_WARNING, path,
                "this file system has no leases, so programs of other users, containers or machines may still have it "
                "open: restart all that use it");
    }
    return true;
}

bool sql_original_copy(const struct sql_original *original, const char *to, struct sql_why *why)
{
    const int file = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t copied = file;
    for (off_t offset = 0; copied >= 0 && (copied = sendfile(file, original->file, &offset, COPY_BYTES)) > 0;) {
    }
    const int error = copied < 0 ? errno : 0;
    if (file >= 0) {
        (void)close(file);
    }
    return sql_fail_io(why, error, "cannot copy it") == SQLITE_OK;
}

bool sql_original_is_undisturbed(const struct sql_original *original, struct sql_why *why)
{
    return (original->has_lease ? fcntl(original->file, F_GETLEASE) == F_WRLCK : !is_open_elsewhere(original->file)) ||
           SQL_FAIL(why, false, DISTURBED_TEXT);
}

bool sql_original_keep(struct sql_original *original, struct sql_why *why)
{
    char kept[PATH_MAX];
    original->is_linked = link(original->path, sql_sibling_name(original->path, SQL_ORIGINAL_SUFFIX, kept)) == 0;
    if ((!original->is_linked && errno != EEXIST) || fsync(original->file) != 0 ||
        !dgraft_draft_sync_name(original->file, kept)) {
        return SQL_FAIL(why, false, "cannot keep the original as %s: %s", kept, strerror(errno));
    }
    if (!sql_is_file_at(original->file, original->path) || !sql_is_file_at(original->file, kept)) {
        return SQL_FAIL(why, false, DISTURBED_TEXT);
    }
    return sql_original_is_undisturbed(original, why);
}

bool sql_original_put_back(struct sql_original *original)
{
    char kept[PATH_MAX];
    return dgraft_draft_publish(original->file, sql_sibling_name(original->path, SQL_ORIGINAL_SUFFIX, kept),
                                original->path) == DRAFT_PUBLISHED;
}

void sql_original_release(struct sql_original *original)
{
    char kept[PATH_MAX];
    if (original->is_linked && sql_is_file_at(original->file, original->path)) {
        (void)unlink(sql_sibling_name(original->path, SQL_ORIGINAL_SUFFIX, kept));
    }
    close_file(original);
}
