#include "sql_sibling.h"

#include "sql_transaction.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *sql_sibling_name(const char *path, const char *suffix, char name[PATH_MAX])
{
    if (snprintf(name, PATH_MAX, "%s%s", path, suffix) >= PATH_MAX) {
        name[0] = '\0';
    }
    return name;
}

static bool exists(const char *path, const char *suffix)
{
    char name[PATH_MAX];
    return access(sql_sibling_name(path, suffix, name), F_OK) == 0;
}

static bool has_run(const char *path)
{
    return exists(path, SQL_DIRECTORY_SUFFIX "/" SQL_DATA_NAME) ||
           exists(path, SQL_DIRECTORY_SUFFIX "/" SQL_OLD_DATA_NAME) ||
           exists(path, SQL_DIRECTORY_SUFFIX "/" SQL_LOST_DATA_NAME) ||
           exists(path, SQL_DIRECTORY_SUFFIX "/" SQL_RESERVE_NAME);
}

bool sql_sibling_has_data(const char *path)
{
    return exists(path, SQL_DIRECTORY_SUFFIX "/" SQL_REPLICA_NAME) || has_run(path);
}

bool sql_sibling_is_unfinished(const char *path)
{
    return exists(path, SQL_DRAFT_SUFFIX) && !has_run(path);
}

bool sql_sibling_check_journals(const char *path, struct sql_why *why)
{
    static const char *const suffixes[] = {"-wal", "-journal"};
    char name[PATH_MAX];
    struct stat found;

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        if (stat(sql_sibling_name(path, suffixes[i], name), &found) == 0 && found.st_size > 0) {
            return SQL_FAIL(
                why, false,
                "%.400s belongs to an earlier database of this name, and may have its last commits: put that "
                "database back, and let `" SQL_PROGRAM
                " import` convert it in place. If it is not needed, remove this file",
                name);
        }
    }
    return true;
}

bool sql_sibling_check_new(const char *path, struct sql_why *why)
{
    if (!sql_sibling_has_data(path)) {
        return sql_sibling_check_journals(path, why);
    }
    if (sql_sibling_is_unfinished(path)) {
        return SQL_FAIL(why, false, "`" SQL_PROGRAM " import` or `restore` has not finished here: run it again");
    }

    return SQL_FAIL(
        why, false,
        "%s" SQL_DIRECTORY_SUFFIX
        " has a member's data, but this file is not its stub file: put the stub file back, or write `" SQL_PROGRAM
        " = 1` into a new one and give the settings again. Then `.restore` in the sqlite3 shell brings a "
        "plain backup into the cluster. To use a plain file instead, move the directory away",
        path);
}

/* Returns whether a file has only zeros, as when a crash has interrupted its first commit. */
static bool is_blank(int file)
{
    static const uint8_t zeros[SQL_BLOCK_BYTES];
    uint8_t bytes[SQL_BLOCK_BYTES];
    const off_t size = lseek(file, 0, SEEK_END);
    bool blank = size >= 0;
    for (uint32_t block = 0; blank && block < sql_block_count((uint64_t)size); block++) {
        blank = sql_block_read(file, block, bytes) == 0 && memcmp(bytes, zeros, sizeof bytes) == 0;
    }
    return blank;
}

/* File systems with checksums report damage by the last two. */
static struct sql_counter unread_counter(int error)
{
    const bool is_damaged = error == EIO || error == EBADMSG || error == EUCLEAN;
    return (struct sql_counter){.is_damaged = is_damaged, .error = is_damaged ? 0 : error};
}

static struct sql_counter read_counter(int file)
{
    uint8_t header[SQL_HEADER_BYTES];
    const ssize_t got = read(file, header, sizeof header);
    if (got != sizeof header) {
        return unread_counter(got < 0 ? errno : 0);
    }
    const uint32_t first = sql_header_counter(header);
    const uint32_t copy = sql_header_counter_copy(header);
    const uint32_t value = dgraft_max32(first, copy);
    return (struct sql_counter){value, .is_damaged = (first != copy || !sql_header_has_magic(header)) &&
                                                     (value != 0 || !is_blank(file))};
}

struct sql_counter sql_sibling_counter(const char *directory, const char *name)
{
    char path[PATH_MAX];
    const int file = open(sql_directory_path(directory, name, path), O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return unread_counter(errno);
    }
    const struct sql_counter counter = read_counter(file);
    (void)close(file);
    return counter;
}
