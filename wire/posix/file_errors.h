/* The status and the remedy for the errno of a call on a file. It is inline, because storage does not link wire.
 *
 * ENOENT is left to the caller: a missing log means that data is lost, and a missing marker file does not. */
#ifndef DGRAFT_WIRE_FILE_ERRORS_H
#define DGRAFT_WIRE_FILE_ERRORS_H

#include <dgraft/advice.h>
#include <dgraft/status.h>

#include <errno.h>
#include <stdbool.h>

#define FILE_ERROR_ROOM_TEXT "free some space on this file system (for bytes or inodes: `df`, `df -i`)"

struct file_error {
    enum dgraft_status status; /* FULL, READ_ONLY, NO_MEMORY or IO */
    const char *remedy;        /* valid as long as the program runs */
};

/* `otherwise` is the remedy for an errno that has none of its own. */
static inline struct file_error file_error_of(int error, const char *otherwise)
{
    switch (error) {
    case ENOSPC:
    case EDQUOT:
        return (struct file_error){DGRAFT_STATUS_FULL, FILE_ERROR_ROOM_TEXT};
    case EFBIG:
        return (struct file_error){
            DGRAFT_STATUS_FULL,
            "let this process write larger files (`ulimit -f`, or LimitFSIZE= of its service), then start it again"};
    case EROFS:
    case EACCES:
    case EPERM:
        return (struct file_error){DGRAFT_STATUS_READ_ONLY,
                                   "make the file system writable, or give this user access, then start again"};
    case ENOMEM:
        return (struct file_error){DGRAFT_STATUS_NO_MEMORY, "give this process more memory"};
    case EMFILE:
        return (struct file_error){DGRAFT_STATUS_IO, DGRAFT_ADVICE_FILES};
    case ENFILE:
        return (struct file_error){DGRAFT_STATUS_IO, "let this system open more files: `sysctl fs.file-max`"};
    case ESPIPE:
    case ENXIO:
        return (struct file_error){DGRAFT_STATUS_IO, "check the path, and put the right file there"};
    default:
        return (struct file_error){DGRAFT_STATUS_IO, otherwise};
    }
}

static inline enum dgraft_status file_error_status(int error)
{
    return file_error_of(error, "").status;
}

/* Returns whether space, open files or memory are only short at the moment. */
static inline bool file_error_is_shortage(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EMFILE || error == ENFILE || error == ENOMEM;
}

#endif
