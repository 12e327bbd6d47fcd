#include "sql_target.h"

#include "tools/sqlite/member/sql_member.h"
#include "wire/posix/draft_file.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_SUFFIX    ".dgraft-work"
#define VOLUME_SUFFIX  SQL_DIRECTORY_SUFFIX "/" LOCK_SUFFIX
#define REPLICA_SUFFIX SQL_DIRECTORY_SUFFIX "/" SQL_REPLICA_NAME

static struct stat owner; /* nftw passes no context */

static int remove_content(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    (void)facts, (void)kind;
    return place->level > 0 ? remove(path) : 0;
}

static void empty_directory(const char *path)
{
    (void)nftw(path, remove_content, 8, FTW_DEPTH | FTW_PHYS);
}

static void remove_beside(const char *path, const char *suffix)
{
    char name[PATH_MAX];
    empty_directory(sql_sibling_name(path, suffix, name));
    (void)remove(name);
}

/* Only the owner can be the member, so root must not keep it. Other users keep the source's group if they can. */
static int copy_owner(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    (void)facts, (void)kind, (void)place;
    (void)!lchown(path, geteuid() == 0 ? owner.st_uid : (uid_t)-1, owner.st_gid);
    return 0;
}

static mode_t mode_of(const struct sql_target *target)
{
    return (target->model.st_mode & 0666) | 0600;
}

static bool take_lock(struct sql_target *target, struct sql_why *why)
{
    struct stat found;
    if (mkdir(sql_sibling_name(target->path, LOCK_SUFFIX, target->work), 0700) != 0 && errno != EEXIST) {
        return SQL_FAIL(why, false, "cannot write %s: %s", target->path, strerror(errno));
    }

    const int lock = open(target->work, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (lock >= 0 && fstat(lock, &found) == 0 && found.st_uid == geteuid() && flock(lock, LOCK_EX | LOCK_NB) == 0 &&
        sql_is_file_at(lock, target->work)) {
        target->lock = lock;
        empty_directory(target->work);
        return true;
    }
    if (lock >= 0) {
        (void)close(lock);
    }
    return SQL_FAIL(why, false, "another command is writing %.300s; if not, remove %.300s", target->path, target->work);
}

/* The draft goes last, because it marks the rest as unfinished. */
static void remove_unfinished(const struct sql_target *target)
{
    char directory[PATH_MAX];
    remove_beside(target->path, REPLICA_SUFFIX);
    (void)sql_directory_sync(sql_member_directory(target->path, directory));
    remove_beside(target->path, SQL_DRAFT_SUFFIX);
}

static bool check_free(const struct sql_target *target, struct sql_why *why)
{
    struct stat found;
    const bool exists = target->original == NULL && lstat(target->path, &found) == 0;
    if (exists && sql_sibling_has_data(target->path)) {
        return SQL_FAIL(why, false,
                        "%s exists, and is a member: choose another name, or stop the member, and move that file and "
                        "its directory (*" SQL_DIRECTORY_SUFFIX ") away",
                        target->path);
    }
    if (exists) {
        return SQL_FAIL(
            why, false,
            "%s exists: choose another name. To convert a plain database in place, give `import` only its path",
            target->path);
    }
    if (sql_sibling_is_unfinished(target->path)) {
        remove_unfinished(target);
    }
    if (sql_sibling_has_data(target->path)) {
        return SQL_FAIL(why, false,
                        "%s" SQL_DIRECTORY_SUFFIX
                        " exists, and has a member's data: move it away, or choose another name",
                        target->path);
    }
    return target->original != NULL || sql_sibling_check_journals(target->path, why);
}

bool sql_target_begin(struct sql_target *target, struct sql_why *why)
{
    char directory[PATH_MAX];
    struct stat folder;
    target->lock = -1;
    if (strstr(target->source, LOCK_SUFFIX "/") != NULL) {
        return SQL_FAIL(why, false,
                        "a directory whose name ends in " LOCK_SUFFIX
                        " is for temporary files: move the source out of it");
    }
    if (!take_lock(target, why) ||
        (target->original != NULL && !sql_original_hold(target->original, target->path, why)) ||
        !check_free(target, why)) {
        return false;
    }

    owner = target->model;
    if (target->original == NULL && owner.st_uid == 0 &&
        stat(sql_directory_path(target->work, "..", directory), &folder) == 0 && folder.st_uid != 0) {
        owner = folder; /* root's backup is restored for the owner of the folder */
    }
    if (access(sql_member_directory(target->path, directory), F_OK) != 0) {
        return true;
    }

    remove_beside(target->path, VOLUME_SUFFIX);
    return mkdir(sql_sibling_name(target->path, VOLUME_SUFFIX, target->work), 0700) == 0 ||
           SQL_FAIL(why, false, "cannot write into %s: %s", directory, strerror(errno));
}

void sql_target_clear(const struct sql_target *target)
{
    empty_directory(target->work);
}

/* Returns 0 or an errno. */
static int move_replica(const struct sql_target *target)
{
    char directory[PATH_MAX];
    char from[PATH_MAX];
    char to[PATH_MAX];
    const int error = sql_member_make_directory(sql_member_directory(target->path, directory));
    if (error != 0 && error != EEXIST) {
        return error;
    }

    (void)copy_owner(sql_directory_path(directory, ".", to), NULL, 0, NULL);
    if (chmod(sql_directory_path(target->work, SQL_REPLICA_NAME, from), 0700) != 0 ||
        nftw(from, copy_owner, 8, FTW_DEPTH | FTW_PHYS) != 0 ||
        rename(from, sql_directory_path(directory, SQL_REPLICA_NAME, to)) != 0) {
        return errno;
    }
    return sql_directory_sync(directory);
}

/* Returns 0 or an errno. A file that has appeared at the path meanwhile stays. */
static int publish_new(int file, const char *draft, const char *path)
{
    if (fsync(file) != 0 || (renameat2(AT_FDCWD, draft, AT_FDCWD, path, RENAME_NOREPLACE) != 0 &&
                             (errno != EINVAL || rename(draft, path) != 0))) {
        return errno;
    }
    return dgraft_draft_sync_name(file, path) ? 0 : errno;
}

/* A program may open the original just before it loses its name, and then it must get that back. The directory is
 * locked, so that no member has used the stub file by then. */
static bool replace_original(const struct sql_target *target, int file, const char *draft, struct sql_why *why)
{
    char directory[PATH_MAX];
    const int lock = open(sql_member_directory(target->path, directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done = (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0 && dgraft_draft_copy_access(file, target->path) &&
                 fsync(file) == 0) ||
                SQL_FAIL(why, false, "cannot give its stub file the same owner, group and mode: %s; try it as root",
                         strerror(errno));

    done = done && sql_original_keep(target->original, why);
    done = done && (dgraft_draft_publish(file, draft, target->path) == DRAFT_PUBLISHED ||
                    SQL_FAIL(why, false, "cannot write its stub file: %s", strerror(errno)));
    if (done && !sql_original_is_undisturbed(target->original, why)) {
        done = false;
        if (link(target->path, draft) != 0 || !dgraft_draft_sync_name(file, draft) ||
            !sql_original_put_back(target->original)) {
            sql_explain(why,
                        "another process has opened the original, which cannot get its name back (%s): stop that "
                        "process, whose commits are not replicated",
                        strerror(errno));
            (void)unlink(draft);
        }
    }
    if (lock >= 0) {
        (void)close(lock);
    }
    return done;
}

/* The permissions of a stub file decide who may be a guest. So one that follows another stub file ignores the umask. */
static bool publish_stub(const struct sql_target *target, const char *draft, struct sql_why *why)
{
    const int file = open(draft, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return sql_fail_io(why, errno, draft) == SQLITE_OK;
    }

    (void)copy_owner(draft, NULL, 0, NULL);
    if (target->original == NULL && cli_stub_is_at(target->source)) {
        (void)fchmod(file, mode_of(target));
    }

    int error = move_replica(target);
    if (error == 0 && target->original == NULL) {
        error = publish_new(file, draft, target->path);
    }

    const bool done = error != 0 ? SQL_FAIL(why, false, "cannot write %s: %s", target->path, strerror(error))
                                 : target->original == NULL || replace_original(target, file, draft, why);
    (void)close(file);
    return done;
}

bool sql_target_publish_member(struct sql_target *target, const struct sql_stub *stub, struct sql_why *why)
{
    char draft[PATH_MAX];
    char directory[PATH_MAX];
    struct sql_why cause;
    const bool had_directory = access(sql_member_directory(target->path, directory), F_OK) == 0;
    if (!sql_stub_write(sql_sibling_name(target->path, SQL_DRAFT_SUFFIX, draft), mode_of(target), stub, &cause)) {
        sql_explain(why, "the stub file %.300s: %.400s", target->path, cause.text);
    } else if (publish_stub(target, draft, why)) {
        return true;
    }
    if (sql_sibling_is_unfinished(target->path)) {
        remove_unfinished(target);
    }
    if (!had_directory) {
        (void)rmdir(directory);
    }
    return false;
}

bool sql_target_publish_plain(const struct sql_target *target, struct sql_why *why)
{
    char data[PATH_MAX];
    const mode_t mask = umask(0077);
    const int file = open(sql_directory_path(target->work, SQL_DATA_NAME, data), O_RDWR | O_CLOEXEC);
    const int error =
        file >= 0 && fchmod(file, mode_of(target) & ~mask) == 0 ? publish_new(file, data, target->path) : errno;
    if (file >= 0) {
        (void)close(file);
    }
    return sql_fail_io(why, error, target->path) == SQLITE_OK;
}

void sql_target_end(struct sql_target *target)
{
    if (target->lock >= 0) {
        sql_target_clear(target);
        (void)rmdir(target->work);
        remove_beside(target->path, LOCK_SUFFIX);
        (void)close(target->lock);
    }
}
