/* Translates between the structs of a program, which may be older or newer than this library, and the library's own.
 * All calls that take a struct pass through here (see replica_abi.h), so no other file knows of other sizes. A
 * struct of the library's own size is not copied. */
#include "replica_sized.h"
#include "node/replica/calls/replica_call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void explain_too_new(char *why, size_t why_bytes)
{
    if (why != NULL) {
        (void)snprintf(why, why_bytes, "%s", TOO_NEW);
    }
}

struct dgraft_replica *dgraft_replica_open_sized(const struct dgraft_replica_sizes *sizes,
                                                 const struct dgraft_replica_options *options, char *why,
                                                 size_t why_bytes)
{
    struct dgraft_replica_options own;
    if (is_too_new(PAIR(options, options, NULL))) {
        explain_too_new(why, why_bytes);
        return NULL;
    }
    return dgraft_replica_open_own(copy_in(PAIR(options, options, &own)), why, why_bytes);
}

bool dgraft_replica_restore_sized(const struct dgraft_replica_sizes *sizes,
                                  const struct dgraft_replica_options *options,
                                  const struct dgraft_replica_source *source, char *why, size_t why_bytes)
{
    struct dgraft_replica_options own_options;
    struct dgraft_replica_source own_source;
    if (is_too_new(PAIR(options, options, NULL)) || is_too_new(PAIR(source, source, NULL))) {
        explain_too_new(why, why_bytes);
        return false;
    }
    return dgraft_replica_restore_own(copy_in(PAIR(options, options, &own_options)),
                                      copy_in(PAIR(source, source, &own_source)), why, why_bytes);
}

void dgraft_replica_get_status_sized(const struct dgraft_replica_sizes *sizes, struct dgraft_replica *replica,
                                     struct dgraft_replica_status *status)
{
    struct dgraft_replica_status own;
    dgraft_replica_get_status_own(replica, copy_in(PAIR(status, status, &own)));
    copy_out(PAIR(status, status, &own));
}

bool dgraft_replica_get_context_sized(const struct dgraft_replica_sizes *sizes, struct dgraft_replica_context *context)
{
    struct dgraft_replica_context own;
    const bool found = dgraft_replica_get_context_own(copy_in(PAIR(context, context, &own)));
    copy_out(PAIR(context, context, &own));
    return found;
}

/* Calls with options. */

struct call_copy {
    struct dgraft_replica_call call;
    struct dgraft_replica_result retry;
};

static const struct dgraft_replica_call *take_call(const struct dgraft_replica_sizes *sizes,
                                                   const struct dgraft_replica_call *call, struct call_copy *copy)
{
    call = copy_in(PAIR(call, call, &copy->call));
    if (call == NULL || is_shared(PAIR(result, call->retry, &copy->retry))) {
        return call;
    }
    memmove(&copy->call, call, dgraft_replica_header_sizes.call);
    copy->call.retry = copy_in(PAIR(result, copy->call.retry, &copy->retry));
    return &copy->call;
}

enum dgraft_replica_start dgraft_replica_submit_async_sized(const struct dgraft_replica_sizes *sizes,
                                                            struct dgraft_replica *replica, const void *command,
                                                            size_t size, const struct dgraft_replica_call *call)
{
    struct call_copy copy;
    return is_too_new(PAIR(call, call, NULL))
               ? DGRAFT_REPLICA_INVALID
               : dgraft_replica_submit_async_own(replica, command, size, take_call(sizes, call, &copy));
}

enum dgraft_replica_start dgraft_replica_read_async_sized(const struct dgraft_replica_sizes *sizes,
                                                          struct dgraft_replica *replica,
                                                          void (*look)(void *state, void *argument),
                                                          const struct dgraft_replica_call *call)
{
    struct dgraft_replica_call own;
    return is_too_new(PAIR(call, call, NULL))
               ? DGRAFT_REPLICA_INVALID
               : dgraft_replica_read_async_own(replica, look, copy_in(PAIR(call, call, &own)));
}

/* Calls with a result. RETURN_END evaluates an expression in which `result` is the library's struct. */

static void copy_result_out(struct sized_pair pair)
{
    copy_out(pair);
    if (!is_shared(pair) && pair.their_bytes <= offsetof(struct dgraft_replica_result, reply)) {
        free(((struct dgraft_replica_result *)pair.own)->reply);
    }
}

#define RETURN_END(expression)                                                                                         \
    struct dgraft_replica_result own_result;                                                                           \
    const struct sized_pair results = PAIR(result, result, &own_result);                                               \
    result = copy_in(results);                                                                                         \
    const enum dgraft_replica_end end = (expression);                                                                  \
    copy_result_out(results);                                                                                          \
    return end

static enum dgraft_replica_end refuse_call(struct dgraft_replica_result *result, enum dgraft_replica_end end)
{
    return result != NULL ? dgraft_calls_explain(result, end, "%s", TOO_NEW) : end;
}

enum dgraft_replica_end dgraft_replica_submit_with_sized(const struct dgraft_replica_sizes *sizes,
                                                         struct dgraft_replica *replica, const void *command,
                                                         size_t size, const struct dgraft_replica_call *call,
                                                         struct dgraft_replica_result *result)
{
    struct call_copy copy;
    RETURN_END(call != NULL && is_too_new(PAIR(call, call, NULL))
                   ? refuse_call(result, call->retry != NULL ? DGRAFT_REPLICA_GIVEN_UP : DGRAFT_REPLICA_NOT_DONE)
                   : dgraft_replica_submit_with_own(replica, command, size, take_call(sizes, call, &copy), result));
}

enum dgraft_replica_end dgraft_replica_read_with_sized(const struct dgraft_replica_sizes *sizes,
                                                       struct dgraft_replica *replica,
                                                       void (*look)(void *state, void *argument),
                                                       const struct dgraft_replica_call *call,
                                                       struct dgraft_replica_result *result)
{
    struct dgraft_replica_call own;
    RETURN_END(is_too_new(PAIR(call, call, NULL))
                   ? refuse_call(result, DGRAFT_REPLICA_NOT_DONE)
                   : dgraft_replica_read_with_own(replica, look, copy_in(PAIR(call, call, &own)), result));
}

enum dgraft_replica_end dgraft_replica_submit_sized(const struct dgraft_replica_sizes *sizes,
                                                    struct dgraft_replica *replica, const void *command, size_t size,
                                                    struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_submit_own(replica, command, size, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_retry_sized(const struct dgraft_replica_sizes *sizes,
                                                   struct dgraft_replica *replica, const void *command, size_t size,
                                                   struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_retry_own(replica, command, size, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_read_sized(const struct dgraft_replica_sizes *sizes,
                                                  struct dgraft_replica *replica,
                                                  void (*look)(void *state, void *argument), void *argument,
                                                  struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_read_own(replica, look, argument, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_add_member_sized(const struct dgraft_replica_sizes *sizes,
                                                        struct dgraft_replica *replica, unsigned id,
                                                        const char *address, struct dgraft_replica_result *result,
                                                        unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_add_member_own(replica, id, address, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_remove_member_sized(const struct dgraft_replica_sizes *sizes,
                                                           struct dgraft_replica *replica, unsigned id,
                                                           struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_remove_member_own(replica, id, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_set_votes_sized(const struct dgraft_replica_sizes *sizes,
                                                       struct dgraft_replica *replica, unsigned id, bool votes,
                                                       struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_set_votes_own(replica, id, votes, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_transfer_sized(const struct dgraft_replica_sizes *sizes,
                                                      struct dgraft_replica *replica, unsigned id,
                                                      struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_transfer_own(replica, id, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_upgrade_sized(const struct dgraft_replica_sizes *sizes,
                                                     struct dgraft_replica *replica, unsigned version,
                                                     struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_upgrade_own(replica, version, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_save_sized(const struct dgraft_replica_sizes *sizes,
                                                  struct dgraft_replica *replica, struct dgraft_replica_result *result,
                                                  unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_save_own(replica, result, timeout_ms));
}

enum dgraft_replica_end dgraft_replica_backup_sized(const struct dgraft_replica_sizes *sizes,
                                                    struct dgraft_replica *replica, const char *file,
                                                    struct dgraft_replica_result *result, unsigned timeout_ms)
{
    RETURN_END(dgraft_replica_backup_own(replica, file, result, timeout_ms));
}
