/* Makes error messages for storage, with a remedy for each kind of error (storage_why.h). */
#include "storage_why.h"

#include "storage_private.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/file_errors.h"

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

const char *dgraft_remedy_for_damage(void)
{
    return dgraft_sentence("keep this directory as it is. If the other voters have a leader, make the node a new one "
                           "with %s. An older copy of it would lose what was acknowledged since",
                           dgraft_words()->replace);
}

static const char *remedy_by_start(const char *then)
{
    return dgraft_sentence(
        "check the disk and start the node: %s, keep the directory, and use a backup or save what can be read: %s",
        then, dgraft_words()->rescue);
}

const char *dgraft_remedy_for_forgetting(void)
{
    return remedy_by_start("the others accept it again as a new member. If it is the cluster's only voter");
}

const char *dgraft_remedy_for_fetching(void)
{
    return remedy_by_start("it fetches what it lacks from the other members. If it is the cluster's only member");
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
    dgraft_why_remedy(why, "; ", PUT_BACK_TEXT);
    dgraft_why_place(why, path, 0, 0);
    return DGRAFT_STATUS_FOREIGN;
}

enum dgraft_status dgraft_why_newer(struct dgraft_why *why, const char *path, uint64_t offset)
{
    (void)dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW, "%.250s was written by a newer version of dgraft", path);
    dgraft_why_remedy(why, "; ", USE_NEWER_TEXT);
    dgraft_why_place(why, path, offset, 0);
    return DGRAFT_STATUS_TOO_NEW;
}

/* Adds the errors that have a meaning of their own for a node's directory. */
static struct file_error storage_error_of(int error)
{
    switch (error) {
    case ENOENT:
    case ENOTDIR:
        return (struct file_error){DGRAFT_STATUS_NOT_FOUND, "check the path"};
    case EIDRM:
        return (struct file_error){DGRAFT_STATUS_NOT_FOUND, dgraft_words_last_copy()};
    case EWOULDBLOCK:
        return (struct file_error){DGRAFT_STATUS_LOCKED, "stop that process first, or check the path"};
    default:
        return file_error_of(error, "check the disk and the kernel's messages before you start again");
    }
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
    return dgraft_errno_text(error);
}

enum dgraft_status dgraft_why_running(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                      const char *name, int64_t error)
{
    char path[DGRAFT_DISK_PATH_BYTES];
    const int number = (int)-error;
    const struct file_error meaning = storage_error_of(number);
    dgraft_disk_path(disk, name, path);
    (void)dgraft_why_set(why, meaning.status, "cannot %s %.250s: %s", verb, path, text_of(number));
    dgraft_why_remedy(why, "; ", meaning.remedy);
    dgraft_why_place(why, path, 0, 0);
    return meaning.status;
}

enum dgraft_status dgraft_why_errno(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                    const char *name, int64_t error)
{
    const enum dgraft_status status = dgraft_why_running(why, disk, verb, name, error);
    if (error == -ENOSPC || error == -EDQUOT) {
        dgraft_why_remedy(why, "; ", FILE_ERROR_ROOM_TEXT ", then start again");
    }
    return status;
}

enum dgraft_status dgraft_storage_failed(struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_failure *failure = &storage->writer.failure;
    return dgraft_why_errno(why, &storage->disk, failure->verb, failure->name, failure->error);
}
