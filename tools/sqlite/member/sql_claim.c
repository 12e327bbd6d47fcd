#include "sql_claim.h"

#include "tools/sqlite/state/sql_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int sql_claim_take(const char *directory)
{
    char path[PATH_MAX];
    const int file = open(sql_directory_path(directory, SQL_CLAIM_NAME, path), O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0 || fcntl(file, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0) {
        return file;
    }
    const int error = errno;
    (void)close(file);
    errno = error;
    return -1;
}

bool sql_claim_is_held(const char *directory)
{
    char path[PATH_MAX];
    struct flock lock = {.l_type = F_WRLCK};
    const int file = open(sql_directory_path(directory, SQL_CLAIM_NAME, path), O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    const bool is_held = fcntl(file, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    (void)close(file);
    return is_held;
}
