/* Reads, changes and watches the key of a lock (lock_store.h). It uses the engine, because kv.h gives no index. */
#include "lock_store.h"
#include "node/client/feed/feed_call.h"
#include "node/client/kv/kv_request.h"
#include "wire/posix/clock.h"

#include <dgraft/admin.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TURN_NS (10 * NS_PER_MS)
#define POLL_NS (20 * NS_PER_MS) /* the longest pause between reads, if there is no watch */

uint64_t lock_store_now_ns(void)
{
    return clock_now_ns(CLOCK_BOOTTIME);
}

uint64_t lock_store_date_ms(void)
{
    return clock_now_ns(CLOCK_REALTIME) / NS_PER_MS;
}

/* The engine would wait for a member that serves events. A lock must not, because it can poll instead. */
static bool is_declined_watch(const struct client_request *request)
{
    return request->kind == FEED_EVENTS && request->history.declined_since_ns != 0;
}

/* Makes a request, and frees its payload. The caller clears it. */
static enum lock_answer perform_request(struct lock_store *store, struct client_request *request, uint8_t *payload,
                                        uint64_t until_ns)
{
    request->server = CLIENT_LEADER;
    request->payload = payload;
    request->timeout_ns = (dgraft_sub_or_zero(until_ns, lock_store_now_ns()) / NS_PER_MS + 1) * NS_PER_MS;
    request->until_ns = dgraft_client_clock() + request->timeout_ns;
    if (payload == NULL || !dgraft_client_begin(store->client, request)) {
        dgraft_client_refuse(request, payload == NULL ? "out of memory" : CLIENT_NO_ROOM_TEXT);
    }

    while (request->outcome.state == CLIENT_UNDER_WAY) {
        dgraft_client_turn(store->client, TURN_NS);
        if (is_declined_watch(request) || (store->goes_on != NULL && !store->goes_on(store->context))) {
            dgraft_client_drop(store->client, request);
        }
    }

    free(payload);
    if (request->outcome.state == CLIENT_DONE) {
        return LOCK_DONE;
    }

    const enum client_ending ending = request->outcome.ending;
    if (ending != ENDING_DROPPED && request->kind != FEED_EVENTS) {
        (void)snprintf(store->why, sizeof store->why, "%s", request->outcome.why);
    }
    return ending == ENDING_REFUSED || ending == ENDING_REJECTED || ending == ENDING_DECLINED ? LOCK_REFUSED
                                                                                              : LOCK_SILENT;
}

static enum lock_answer refuse_answer(struct lock_store *store)
{
    (void)snprintf(store->why, sizeof store->why, "a server's answer is invalid");
    return LOCK_REFUSED;
}

enum lock_answer lock_store_get(struct lock_store *store, struct lock_value *value, uint64_t until_ns)
{
    const struct kv_request get = {.kind = KV_GET, .key = store->key, .key_bytes = strlen(store->key)};
    struct client_request request = {.kind = get.kind};
    enum lock_answer answer =
        perform_request(store, &request, dgraft_client_kv_encode(&get, &request.payload_bytes), until_ns);

    const uint8_t *bytes = request.outcome.answer;
    if (answer == LOCK_DONE && (request.outcome.answer_bytes < KV_FOUND_HEAD_BYTES || bytes[0] > 1)) {
        answer = refuse_answer(store);
    } else if (answer == LOCK_DONE && bytes[0] == 0) {
        value->size = LOCK_ABSENT;
    } else if (answer == LOCK_DONE) {
        value->size = request.outcome.answer_bytes - KV_FOUND_HEAD_BYTES;
        memcpy(value->text, bytes + KV_FOUND_HEAD_BYTES, dgraft_min_size(value->size, sizeof value->text));
    }

    dgraft_client_clear(&request);
    return answer;
}

enum lock_answer lock_store_ask_cluster(struct lock_store *store, struct lock_cluster *cluster, uint64_t until_ns)
{
    struct client_request request = {.kind = DGRAFT_ADMIN_STATUS, .payload_bytes = sizeof(uint32_t)};
    uint8_t *payload = malloc(request.payload_bytes);
    if (payload != NULL) {
        dgraft_put_u32(payload, DGRAFT_ADMIN_STATUS_BRIEF);
    }

    const enum lock_answer answer = perform_request(store, &request, payload, until_ns);
    json_t *status = json_loadb((const char *)request.outcome.answer, request.outcome.answer_bytes, 0, NULL);
    json_t *fingerprint = NULL;
    json_int_t time_ms = 0;
    json_int_t restored_for_ms = -1;
    const bool is_valid = json_unpack(status, "{s:o,s?I,s?I}", "fingerprint", &fingerprint, "log_time_ms", &time_ms,
                                      "restored_for_ms", &restored_for_ms) == 0;
    *cluster = (struct lock_cluster){.time_ms = (uint64_t)time_ms, .restored_for_ms = (uint64_t)restored_for_ms};
    (void)snprintf(cluster->fingerprint, sizeof cluster->fingerprint, "%s",
                   json_is_string(fingerprint) ? json_string_value(fingerprint) : "");
    json_decref(status);
    dgraft_client_clear(&request);
    return answer == LOCK_DONE && !is_valid ? refuse_answer(store) : answer;
}

enum lock_answer lock_store_swap(struct lock_store *store, const struct lock_value *expected,
                                 const struct lock_value *value, uint64_t *index, uint64_t until_ns)
{
    struct kv_request put = {KV_PUT_IF_ABSENT, store->key, strlen(store->key), value->text, value->size, NULL, 0};
    if (expected->size != LOCK_ABSENT) {
        put.kind = KV_PUT_IF_VALUE;
        put.expected = expected->text;
        put.expected_bytes = expected->size;
    }

    struct client_request request = {.kind = put.kind};
    enum lock_answer answer =
        perform_request(store, &request, dgraft_client_kv_encode(&put, &request.payload_bytes), until_ns);
    if (answer == LOCK_DONE) {
        const enum kv_outcome outcome =
            dgraft_client_outcome_read(put.kind, request.outcome.answer, request.outcome.answer_bytes);
        if (outcome != KV_CONDITION_HELD) {
            answer = outcome == KV_CONDITION_FAILED ? LOCK_DIFFERS : refuse_answer(store);
        }
    }

    *index = request.outcome.index;
    dgraft_client_clear(&request);
    return answer;
}

static bool skip_event(void *context, const struct dgraft_feed_event *event)
{
    (void)context;
    (void)event;
    return true;
}

/* Waits for a page of events. With an empty cursor it returns at once, with the cursor for "now". */
static bool follow_key(struct lock_store *store, uint64_t until_ns)
{
    const struct feed_request fields = {.prefix = (const uint8_t *)store->key,
                                        .prefix_bytes = (uint32_t)strlen(store->key)};
    struct client_request request = {.kind = FEED_EVENTS};
    const enum lock_answer answer =
        perform_request(store, &request, dgraft_client_follow_encode(&request, store->cursor, fields), until_ns);
    const bool has_page = answer == LOCK_DONE && dgraft_feed_read(request.outcome.answer, request.outcome.answer_bytes,
                                                                  &store->cursor, skip_event, NULL);

    store->lacks_events = is_declined_watch(&request);
    dgraft_client_clear(&request);
    return has_page;
}

void lock_store_await_change(struct lock_store *store, uint64_t until_ns)
{
    /* A client's first change waits for a session. This one changes nothing, and takes that wait out of the hand-over. */
    if (!store->has_waited) {
        const struct lock_value empty = {.size = 0};
        uint64_t index = 0;
        store->has_waited = true;
        (void)lock_store_swap(store, &empty, &empty, &index, until_ns);
    }
    if (!store->lacks_events && follow_key(store, until_ns)) {
        return;
    }

    /* The pause varies, so that no contender always comes first. */
    const uint64_t now_ns = lock_store_now_ns();
    const struct timespec pause =
        timespec_of_ns(dgraft_min(now_ns * 7919 % POLL_NS, dgraft_sub_or_zero(until_ns, now_ns)));
    store->cursor = (struct dgraft_feed_cursor){0, 0};
    (void)nanosleep(&pause, NULL);
}
