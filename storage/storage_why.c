/* Makes error messages for storage, with a remedy for each kind of error (storage_why.h). */
#include "storage_why.h"

#include "storage_private.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum dgraft_status dgraft_why_set(struct dgraft_why *why, enum dgraft_status code, const char *format, ...)
{
    if (why != NULL) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(why->text, sizeof why->text, format, arguments);
        va_end(arguments);
        why->code = code;
        why->cause_bytes = (uint32_t)strlen(why->text);
        why->remedy = NULL;
        dgraft_why_place(why, "", 0, 0);
    }
    return code;
}

void dgraft_why_remedy(struct dgraft_why *why, const char *joint, const char *remedy)
{
    if (why != NULL) {
        const size_t used = why->remedy != NULL ? why->cause_bytes : strlen(why->text);
        why->cause_bytes = (uint32_t)used;
        (void)snprintf(why->text + used, sizeof why->text - used, "%s%s", joint, remedy);
        why->remedy = remedy;
    }
}

void dgraft_why_place(struct dgraft_why *why, const char *path, uint64_t offset, dgraft_index index)
{
    if (why != NULL) {
        (void)snprintf(why->path, sizeof why->path, "%.*s", (int)sizeof why->path - 1, path);
        why->offset = offset;
        why->index = index;
    }
}

enum dgraft_status dgraft_why_foreign(struct dgraft_why *why, const char *path, const struct dgraft_identity *owner,
                                      const struct dgraft_identity *expected)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                         "%.160s belongs to node %" PRIu32 ", store %016" PRIx64 " of cluster %.63s; this directory to "
                         "node %" PRIu32 ", store %016" PRIx64 " of cluster %.63s",
                         path, owner->node, owner->store, owner->cluster_name, expected->node, expected->store,
                         expected->cluster_name);
    dgraft_why_remedy(why, "; ", DGRAFT_REMEDY_FOREIGN);
    dgraft_why_place(why, path, 0, 0);
    return DGRAFT_STATUS_FOREIGN;
}

enum dgraft_status dgraft_why_newer(struct dgraft_why *why, const char *path, uint64_t offset)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW, "%.250s was written by a newer version of dgraft", path);
    dgraft_why_remedy(why, "; ", DGRAFT_REMEDY_NEWER);
    dgraft_why_place(why, path, offset, 0);
    return DGRAFT_STATUS_TOO_NEW;
}

static enum dgraft_status status_of(int error)
{
    switch (error) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return DGRAFT_STATUS_FULL;
    case EROFS:
    case EACCES:
    case EPERM:
        return DGRAFT_STATUS_READ_ONLY;
    case ENOENT:
    case ENOTDIR:
    case EIDRM:
        return DGRAFT_STATUS_NOT_FOUND;
    case EWOULDBLOCK:
        return DGRAFT_STATUS_LOCKED;
    case ENOMEM:
        return DGRAFT_STATUS_NO_MEMORY;
    default:
        return DGRAFT_STATUS_IO;
    }
}

static const char *remedy_of(enum dgraft_status status)
{
    if (status == DGRAFT_STATUS_FULL) {
        return "make room on this file system, then start again";
    }
    if (status == DGRAFT_STATUS_READ_ONLY) {
        return "make the file system writable, or give this user access, then start again";
    }
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        return "check the path";
    }
    if (status == DGRAFT_STATUS_LOCKED) {
        return "stop that process first, or check the path";
    }
    if (status == DGRAFT_STATUS_NO_MEMORY) {
        return "give this process more memory";
    }
    return "check the disk and the kernel's messages before you start again";
}

/* Returns a remedy for errors that are not caused by the disk; NULL: the disk caused this one. */
static const char *remedy_beside(int error)
{
    if (error == EMFILE) {
        return DGRAFT_ADVICE_FILES;
    }
    if (error == EFBIG) {
        return "let this process write larger files (`ulimit -f`, or LimitFSIZE= of its service), then start it again";
    }
    if (error == EIDRM) {
        return DGRAFT_ADVICE_LAST_COPY;
    }
    if (error == ESPIPE || error == ENXIO) {
        return "check the path, and put the right file there";
    }
    return error == ENFILE ? "let this system open more files: `sysctl fs.file-max`" : NULL;
}

/* Returns the operating system's text for an error, except where it would not say what happened to this directory. */
static const char *text_of(int error)
{
    if (error == EIDRM) {
        return "it was deleted while this node ran";
    }
    if (error == ESPIPE || error == ENXIO) {
        return "it is not a regular file, but a pipe, a socket or a device";
    }
    if (error == EWOULDBLOCK) {
        return "it is open already, here or in another process";
    }
#ifdef __GLIBC__ /* its strerror translates, and may use a buffer */
    const char *text = strerrordesc_np(error);
    return text != NULL ? text : "unknown error";
#else
    return strerror(error);
#endif
}

static enum dgraft_status describe_error(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                         const char *name, int64_t error, const char *remedy)
{
    char path[DGRAFT_DISK_PATH_BYTES];
    const int number = (int)-error;
    const char *beside = remedy_beside(number);
    dgraft_disk_path(disk, name, path);
    const enum dgraft_status status =
        dgraft_why_set(why, status_of(number), "cannot %s %.250s: %s", verb, path, text_of(number));
    dgraft_why_remedy(why, "; ", beside != NULL ? beside : remedy);
    dgraft_why_place(why, path, 0, 0);
    return status;
}

enum dgraft_status dgraft_why_errno(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                    const char *name, int64_t error)
{
    return describe_error(why, disk, verb, name, error, remedy_of(status_of((int)-error)));
}

enum dgraft_status dgraft_why_running(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                      const char *name, int64_t error)
{
    const enum dgraft_status status = status_of((int)-error);
    return describe_error(why, disk, verb, name, error,
                          status == DGRAFT_STATUS_FULL ? "make room on this file system" : remedy_of(status));
}

enum dgraft_status dgraft_storage_failed(struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_failure *failure = &storage->writer.failure;
    return dgraft_why_errno(why, &storage->disk, failure->verb, failure->name, failure->error);
}
