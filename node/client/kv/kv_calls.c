/* The calls of dgraft/kv.h: checks their arguments, makes requests of them, and reads the answers. */
#include "kv_frontend.h"
#include "kv_watch.h"
#include "node/admin/admin_escape.h"
#include "node/client/threads/client_threads.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Writes a sentence, which may quote a server or a file, and returns `end`. */
__attribute__((format(printf, 3, 4))) static enum dgraft_kv_end say(enum dgraft_kv_end end, char *why,
                                                                    const char *format, ...)
{
    char text[DGRAFT_KV_WHY_BYTES];
    if (why != NULL) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(text, sizeof text, format, arguments);
        va_end(arguments);
        dgraft_escape(text, strlen(text), why, DGRAFT_KV_WHY_BYTES);
    }
    return end;
}

/* The public type is another name for a shared client. */
static struct shared_client *shared_of(struct dgraft_kv *kv)
{
    return (struct shared_client *)kv;
}

struct dgraft_kv *dgraft_kv_open(const char *servers, const char *key_file, unsigned timeout_ms, char *why)
{
    char text[CLIENT_WHY_BYTES];
    const struct shared_settings settings = {
        .host = dgraft_client_system_host(), .frontend = dgraft_client_kv_frontend(), .timeout_ms = timeout_ms};
    struct shared_client *shared = dgraft_client_open_shared(&settings, servers, key_file, text);
    if (shared == NULL && why != NULL) {
        (void)snprintf(why, DGRAFT_KV_WHY_BYTES, "%s", text);
    }
    return (struct dgraft_kv *)shared;
}

/* Begins a call. If it returns true, `leave` must follow. */
static bool enter(struct dgraft_kv *kv, int *cancel, char *why)
{
    if (kv == NULL) {
        say(DGRAFT_KV_NOT_DONE, why, "the client is NULL: check what dgraft_kv_open has returned");
        return false;
    }
    if (!dgraft_client_enter(shared_of(kv))) {
        say(DGRAFT_KV_NOT_DONE, why, "the client belongs to the parent process: open another one after fork");
        return false;
    }
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, cancel);
    return true;
}

static void leave(struct dgraft_kv *kv, int cancel)
{
    dgraft_client_leave(shared_of(kv));
    (void)pthread_setcancelstate(cancel, NULL);
}

static bool is_valid(const struct kv_request *request, char *why)
{
    const bool lists = request->kind == KV_LIST || request->kind == KV_LIST_VALUES;
    if ((request->key == NULL && request->key_bytes > 0) || (request->value == NULL && request->value_bytes > 0) ||
        (request->expected == NULL && request->expected_bytes > 0)) {
        say(DGRAFT_KV_NOT_DONE, why, "a key or value is NULL, but its size is not 0");
    } else if (request->key_bytes > KV_KEY_BYTES_MAX || (request->key_bytes == 0 && !lists)) {
        say(DGRAFT_KV_NOT_DONE, why, "a key has 1 to %u bytes, and this one has %zu", KV_KEY_BYTES_MAX,
            request->key_bytes);
    } else if (request->value_bytes > KV_VALUE_BYTES_MAX) {
        say(DGRAFT_KV_NOT_DONE, why, "a value has at most %u bytes (1 MiB), and this one has %zu", KV_VALUE_BYTES_MAX,
            request->value_bytes);
    } else if (request->expected_bytes > KV_VALUE_BYTES_MAX - request->value_bytes) {
        say(DGRAFT_KV_NOT_DONE, why,
            "the new and the expected value have at most %u bytes (1 MiB) together, and these have %zu and %zu",
            KV_VALUE_BYTES_MAX, request->value_bytes, request->expected_bytes);
    } else {
        return true;
    }
    return false;
}

/* Sends a request and waits for it. After DONE, the caller frees call->answer. */
static enum dgraft_kv_end perform(struct dgraft_kv *kv, const struct kv_request *request, struct client_call *call,
                                  char *why)
{
    int cancel;
    if (!is_valid(request, why) || !enter(kv, &cancel, why)) {
        return DGRAFT_KV_NOT_DONE;
    }

    *call = (struct client_call){.request.kind = request->kind};
    uint8_t *payload = dgraft_client_kv_encode(request, &call->request.payload_bytes);
    if (payload != NULL) {
        call->request.payload = payload;
        dgraft_client_perform(shared_of(kv), call);
        free(payload);
    } else {
        dgraft_client_refuse(&call->request, "out of memory");
    }

    leave(kv, cancel);
    if (call->request.outcome.state != CLIENT_DONE) {
        return say(dgraft_client_kv_end(&call->request), why, "%s", call->request.outcome.why);
    }
    if (call->answer == NULL && call->answer_bytes > 0) {
        return say(kv_kind_changes(request->kind) ? DGRAFT_KV_UNKNOWN : DGRAFT_KV_NOT_DONE, why,
                   "out of memory for the answer");
    }
    return DGRAFT_KV_DONE;
}

enum dgraft_kv_end dgraft_kv_get(struct dgraft_kv *kv, const void *key, size_t key_size, void **value, size_t *size,
                                 char *why)
{
    struct client_call call = {.answer = NULL};
    enum dgraft_kv_end end =
        perform(kv, &(struct kv_request){.kind = KV_GET, .key = key, .key_bytes = key_size}, &call, why);
    if (end == DGRAFT_KV_DONE && (call.answer_bytes < KV_FOUND_HEAD_BYTES || call.answer[0] > 1)) {
        end = say(DGRAFT_KV_NOT_DONE, why, KV_NONSENSE_TEXT);
    } else if (end == DGRAFT_KV_DONE && call.answer[0] == 0) {
        end = say(DGRAFT_KV_NOT_FOUND, why, "the key does not exist");
    }
    if (size != NULL) {
        *size = end == DGRAFT_KV_DONE ? call.answer_bytes - KV_FOUND_HEAD_BYTES : 0;
    }
    if (value != NULL && end == DGRAFT_KV_DONE) {
        *value = memmove(call.answer, call.answer + KV_FOUND_HEAD_BYTES, call.answer_bytes - KV_FOUND_HEAD_BYTES + 1);
        return end;
    }
    if (value != NULL) {
        *value = NULL;
    }

    free(call.answer);
    return end;
}

void dgraft_kv_free(void *value)
{
    free(value);
}

static enum dgraft_kv_end change(struct dgraft_kv *kv, const struct kv_request *request, char *why)
{
    struct client_call call;
    const enum dgraft_kv_end end = perform(kv, request, &call, why);
    if (end != DGRAFT_KV_DONE) {
        return end;
    }
    const enum kv_outcome outcome = dgraft_client_outcome_read(request->kind, call.answer, call.answer_bytes);
    free(call.answer);
    if (outcome == KV_CONDITION_FAILED) {
        return say(DGRAFT_KV_CONDITION_FAILED, why, "%s", dgraft_client_condition_failure(request->kind));
    }
    return outcome == KV_CONDITION_HELD ? DGRAFT_KV_DONE : say(DGRAFT_KV_UNKNOWN, why, KV_NONSENSE_TEXT);
}

enum dgraft_kv_end dgraft_kv_put(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value, size_t size,
                                 char *why)
{
    return change(kv, &(struct kv_request){KV_PUT, key, key_size, value, size, NULL, 0}, why);
}

enum dgraft_kv_end dgraft_kv_delete(struct dgraft_kv *kv, const void *key, size_t key_size, char *why)
{
    return change(kv, &(struct kv_request){KV_DELETE, key, key_size, NULL, 0, NULL, 0}, why);
}

enum dgraft_kv_end dgraft_kv_put_if_absent(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value,
                                           size_t size, char *why)
{
    return change(kv, &(struct kv_request){KV_PUT_IF_ABSENT, key, key_size, value, size, NULL, 0}, why);
}

enum dgraft_kv_end dgraft_kv_put_if_value(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value,
                                          size_t size, const void *expected, size_t expected_size, char *why)
{
    return change(kv, &(struct kv_request){KV_PUT_IF_VALUE, key, key_size, value, size, expected, expected_size}, why);
}

enum dgraft_kv_end dgraft_kv_delete_if_value(struct dgraft_kv *kv, const void *key, size_t key_size,
                                             const void *expected, size_t expected_size, char *why)
{
    return change(kv, &(struct kv_request){KV_DELETE_IF_VALUE, key, key_size, NULL, 0, expected, expected_size}, why);
}

static enum dgraft_kv_end list(struct dgraft_kv *kv, const struct kv_request *request, dgraft_kv_visit *visit,
                               void *context, char *why)
{
    struct kv_listing listing;
    enum dgraft_kv_end end = DGRAFT_KV_DONE;
    int cancel;
    if (visit == NULL) {
        return say(DGRAFT_KV_NOT_DONE, why, "`visit` is NULL: give the function that receives the keys");
    }
    if (!enter(kv, &cancel, why)) { /* the client may be closed between two pages */
        return DGRAFT_KV_NOT_DONE;
    }

    dgraft_client_listing_begin(&listing, request->kind, request->key, request->key_bytes);
    while (end == DGRAFT_KV_DONE && listing.more) {
        struct client_call call = {.answer = NULL};
        end = perform(kv, &listing.request, &call, why);
        if (end == DGRAFT_KV_DONE &&
            !dgraft_client_listing_visit(&listing, call.answer, call.answer_bytes, visit, context)) {
            end = say(DGRAFT_KV_NOT_DONE, why, KV_NONSENSE_TEXT);
        }
        free(call.answer);
    }

    leave(kv, cancel);
    return end;
}

enum dgraft_kv_end dgraft_kv_list(struct dgraft_kv *kv, const void *prefix, size_t prefix_size, dgraft_kv_visit *visit,
                                  void *context, char *why)
{
    const struct kv_request request = {.kind = KV_LIST_VALUES, .key = prefix, .key_bytes = prefix_size};
    return list(kv, &request, visit, context, why);
}

enum dgraft_kv_end dgraft_kv_list_keys(struct dgraft_kv *kv, const void *prefix, size_t prefix_size,
                                       dgraft_kv_visit *visit, void *context, char *why)
{
    const struct kv_request request = {.kind = KV_LIST, .key = prefix, .key_bytes = prefix_size};
    return list(kv, &request, visit, context, why);
}

enum dgraft_kv_end dgraft_kv_watch(struct dgraft_kv *kv, const void *prefix, size_t prefix_size,
                                   struct dgraft_feed_cursor *cursor, dgraft_feed_visit *visit, void *context,
                                   char *why)
{
    struct kv_watch watch = {.mode = WATCH_STORE,
                             .prefix = prefix,
                             .prefix_size = prefix_size,
                             .cursor = cursor,
                             .visit = visit,
                             .context = context};
    char text[CLIENT_WHY_BYTES];
    int cancel;
    if (cursor == NULL || visit == NULL) {
        return say(DGRAFT_KV_NOT_DONE, why, "`cursor` or `visit` is NULL: give both, and zero the cursor at first");
    }
    if (!is_valid(&(struct kv_request){.kind = KV_LIST, .key = prefix, .key_bytes = prefix_size}, why) ||
        !enter(kv, &cancel, why)) {
        return DGRAFT_KV_NOT_DONE;
    }

    const bool is_done = dgraft_client_watch_run(shared_of(kv), &watch, text);
    leave(kv, cancel);
    return is_done ? DGRAFT_KV_DONE : say(DGRAFT_KV_NOT_DONE, why, "%s", text);
}

void dgraft_kv_stop(struct dgraft_kv *kv)
{
    dgraft_client_stop(shared_of(kv));
}

void dgraft_kv_close(struct dgraft_kv *kv)
{
    dgraft_client_close_shared(shared_of(kv));
}
