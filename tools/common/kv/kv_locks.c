/* Protects the keys of `raftctl lock` (tools/raftctl/lock/lock_lease.h), and keeps the contenders that lose a hand-over
 * out of the log. Only a leader does that, before it appends, so all versions still apply an entry alike. */
#include "kv_service_state.h"
#include "node/driver/private/driver_private.h"
#include "node/state/sessions.h"

#include <string.h>

#define HEAD     "{\"raftctl_lock\":1,"
#define RELEASED "\"lease_ms\":0,"

#define VALUE_BYTES_MAX 512u

static bool is_lock(const uint8_t *value, uint32_t bytes)
{
    return bytes >= sizeof HEAD && memcmp(value, HEAD, sizeof HEAD - 1) == 0;
}

static bool puts_lock(const struct context *context)
{
    return kv_kind_has_condition(context->kind) && is_lock(context->command.value, context->command.value_bytes);
}

static uint64_t hash_key(const struct kv_command *command)
{
    return XXH3_64bits(command->key, command->key_bytes) | 1;
}

static struct context *find_put(const struct context *context)
{
    struct context *put = context->service->lock_puts;
    const uint64_t hash = put != NULL ? hash_key(&context->command) : 0;
    while (put != NULL && put->lock_hash != hash) {
        put = put->next;
    }
    return put;
}

/* A copy of a change that was applied must get the same answer again. */
static bool is_new(const struct context *context)
{
    dgraft_index applied = 0;
    const struct sessions *sessions = dgraft_driver_sessions(context->reply.driver, &applied);
    const struct dgraft_session_head head = {context->name.client, context->name.sequence};
    const struct session_done *done = NULL;
    return dgraft_sessions_look_at(sessions, applied, &head, &done) == SESSION_FRESH;
}

bool kv_locks_has_room(const uint8_t *value, uint32_t bytes, const struct kv_command *put)
{
    return is_lock(value, bytes) && put->value_bytes <= VALUE_BYTES_MAX;
}

bool kv_locks_would_break(const struct context *context)
{
    const struct kv_command *change = &context->command;
    const uint8_t *value = NULL;
    uint32_t bytes = 0;
    if (!kv_kind_is_unconditional(context->kind)) {
        return false;
    }

    const bool is_held = kv_find(context->service->options.kv, change->key, change->key_bytes, &value, &bytes) &&
                         is_lock(value, bytes) && memmem(value, bytes, RELEASED, sizeof RELEASED - 1) == NULL &&
                         (change->value_bytes != bytes || memcmp(change->value, value, bytes) != 0);
    return (is_held || find_put(context) != NULL) && is_new(context) &&
           dgraft_driver_leadership(context->reply.driver).own_term != 0;
}

/* A lock's values never recur, so a late copy of such a put fails, too. */
bool kv_locks_is_outdated(const struct context *context)
{
    const struct kv_command *put = &context->command;
    const struct kv *kv = context->service->options.kv;
    const uint8_t *value = NULL;
    uint32_t bytes = 0;
    return puts_lock(context) && is_lock(put->expected, put->expected_bytes) &&
           kv_find(kv, put->key, put->key_bytes, &value, &bytes) &&
           (bytes != put->expected_bytes || memcmp(value, put->expected, bytes) != 0) && is_new(context) &&
           kv_whole(kv) && !dgraft_driver_distrusts_state(context->reply.driver);
}

bool kv_locks_begin_put(struct context *context)
{
    if (!puts_lock(context)) {
        return true;
    }

    struct context *first = find_put(context);
    struct context **list = first != NULL ? &first->rivals : &context->service->lock_puts;
    context->lock_hash = first != NULL ? 0 : hash_key(&context->command);
    context->next = *list;
    *list = context;
    return first == NULL;
}

struct context *kv_locks_end_put(struct context *context)
{
    for (struct context **link = &context->service->lock_puts; context->lock_hash != 0; link = &(*link)->next) {
        if (*link == context) {
            *link = context->next;
            context->lock_hash = 0;
            break;
        }
    }

    struct context *rival = context->rivals;
    context->rivals = rival != NULL ? rival->next : NULL;
    return rival;
}
