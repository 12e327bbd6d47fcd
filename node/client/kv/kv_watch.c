/* Lists keys, and then follows their changes (kv_watch.h). */
#include "kv_watch.h"

#include "wire/posix/min_max.h"

#include <stdio.h>
#include <stdlib.h>

/* A leader says "not yet" at least this often. */
#define HEARD_EVERY_NS NS_PER_S

void dgraft_client_watch_begin(struct kv_watch *watch)
{
    watch->at = *watch->cursor;
    watch->stage = feed_cursor_is_empty(watch->at) ? WATCH_BEGINS : WATCH_FOLLOWS;
}

uint8_t *dgraft_client_watch_encode(const struct kv_watch *watch, struct client_request *request)
{
    if (watch->stage == WATCH_LISTS) {
        uint8_t *payload = dgraft_client_kv_encode(&watch->listing.request, &request->payload_bytes);
        request->kind = KV_LIST_VALUES;
        request->payload = payload;
        return payload;
    }

    const struct feed_request fields = {.due = watch->stage == WATCH_CATCHES_UP ? watch->listed_at : 0,
                                        .program = watch->mode == WATCH_STORE ? caller_program_sum(KV_PROGRAM) : 0,
                                        .prefix = watch->prefix,
                                        .prefix_bytes = (uint32_t)watch->prefix_size};
    return dgraft_client_follow_encode(request, watch->at, fields);
}

static bool visit_event(void *context, const struct dgraft_feed_event *event)
{
    struct kv_watch *watch = context;
    watch->has_ended = !watch->visit(watch->context, event);
    return !watch->has_ended;
}

static bool visit_key(void *watch, const void *key, size_t key_size, const void *value, size_t size)
{
    const struct dgraft_feed_event event = {
        .kind = DGRAFT_FEED_PUT, .topic = key, .topic_size = key_size, .data = value, .size = size};
    return visit_event(watch, &event);
}

/* The cursor changes first, so that `visit` can store it. */
static void announce(struct kv_watch *watch, enum dgraft_feed_kind kind, struct dgraft_feed_cursor cursor)
{
    *watch->cursor = cursor;
    (void)visit_event(watch, &(struct dgraft_feed_event){.kind = kind, .index = cursor.index, .topic = "", .data = ""});
}

/* After RESET, the old cursor no longer fits the consumer's keys, even if another leader could serve it. */
static const char *take_now(struct kv_watch *watch, uint64_t program)
{
    if (watch->mode != WATCH_CHANGES && program == caller_program_sum(KV_PROGRAM)) {
        dgraft_client_listing_begin(&watch->listing, KV_LIST_VALUES, watch->prefix, watch->prefix_size);
        watch->stage = WATCH_LISTS;
        announce(watch, DGRAFT_FEED_RESET, (struct dgraft_feed_cursor){0, 0});
    } else if (watch->gap[0] == '\0') {
        watch->stage = WATCH_FOLLOWS;
        announce(watch, DGRAFT_FEED_CURSOR, watch->at);
    } else {
        return watch->gap;
    }
    return NULL;
}

static const char *begin_again(struct kv_watch *watch, const char *gap)
{
    (void)snprintf(watch->gap, sizeof watch->gap, "%s", gap);
    watch->at = (struct dgraft_feed_cursor){0, 0};
    watch->stage = WATCH_BEGINS;
    return watch->mode == WATCH_CHANGES ? watch->gap : NULL;
}

/* Only a page of events shows that the keys have come from the cursor's cluster, so one always follows the last. */
static const char *take_keys(struct kv_watch *watch, dgraft_index index, const uint8_t *page, size_t size)
{
    if (index == 0) {
        return begin_again(watch, "the leader names no entry for its keys");
    }
    if (!dgraft_client_listing_visit(&watch->listing, page, size, visit_key, watch)) {
        return KV_NONSENSE_TEXT;
    }

    watch->listed_at = index;
    if (index > watch->at.index || !watch->listing.more) {
        watch->stage = WATCH_CATCHES_UP;
    }
    return NULL;
}

static void take_events(struct kv_watch *watch)
{
    if (watch->stage == WATCH_FOLLOWS) {
        announce(watch, DGRAFT_FEED_CURSOR, watch->at);
    } else if (watch->at.index >= watch->listed_at && watch->listing.more) {
        watch->stage = WATCH_LISTS;
    } else if (watch->at.index >= watch->listed_at) {
        watch->stage = WATCH_FOLLOWS;
        announce(watch, DGRAFT_FEED_READY, watch->at);
    }
}

const char *dgraft_client_watch_take(struct kv_watch *watch, const struct client_request *request,
                                     const uint8_t *answer, size_t size)
{
    const struct client_outcome *outcome = &request->outcome;
    if (dgraft_client_has_gap(request)) {
        return begin_again(watch, outcome->why);
    }
    if (outcome->state != CLIENT_DONE) {
        return outcome->ending == ENDING_NOT_YET ? NULL : outcome->why;
    }
    if (answer == NULL && size > 0) {
        return "out of memory for the answer";
    }
    if (watch->stage == WATCH_LISTS) {
        return take_keys(watch, outcome->index, answer, size);
    }

    if (!dgraft_feed_read(answer, size, &watch->at, visit_event, watch)) {
        return KV_NONSENSE_TEXT;
    }
    if (watch->has_ended) {
        return NULL;
    }
    if (watch->stage == WATCH_BEGINS) {
        return take_now(watch, outcome->index);
    }
    take_events(watch);
    return NULL;
}

/* A request may have waited quietly for most of its time before an outage began. Returns how long the next one may
 * take, so that the outage gets the whole timeout; 0: it has had that. */
static dgraft_time_ns time_left_ns(const struct client_request *request, dgraft_time_ns timeout_ns)
{
    const dgraft_time_ns heard_ns = request->history.postponed_at_ns;
    const bool was_quiet = heard_ns != 0 && request->outcome.index == CALLER_NOT_YET;
    if (!dgraft_client_timed_out(request) || heard_ns == 0 || (!was_quiet && request->timeout_ns != 0)) {
        return 0;
    }
    return dgraft_min(dgraft_sub_or_zero(heard_ns + HEARD_EVERY_NS + timeout_ns, request->until_ns), timeout_ns);
}

bool dgraft_client_watch_run(struct shared_client *shared, struct kv_watch *watch, char why[CLIENT_WHY_BYTES])
{
    const dgraft_time_ns timeout_ns = dgraft_client_settings(shared)->timeout_ms * NS_PER_MS;
    dgraft_time_ns left_ns = 0;
    dgraft_client_watch_begin(watch);
    while (!watch->has_ended) {
        struct client_call call = {.request.timeout_ns = left_ns};
        uint8_t *payload = dgraft_client_watch_encode(watch, &call.request);
        if (payload == NULL) {
            (void)snprintf(why, CLIENT_WHY_BYTES, "out of memory");
            return false;
        }

        dgraft_client_perform(shared, &call);
        dgraft_client_follow_finish(&call.request);
        const char *fault = dgraft_client_watch_take(watch, &call.request, call.answer, call.answer_bytes);
        free(payload);
        free(call.answer);
        left_ns = time_left_ns(&call.request, timeout_ns);
        if (fault != NULL && left_ns == 0) {
            const bool is_outage = call.request.timeout_ns != 0 && dgraft_client_timed_out(&call.request);
            (void)snprintf(why, CLIENT_WHY_BYTES, "%s%.450s",
                           is_outage ? "an outage has outlasted the timeout; its last request: " : "", fault);
            return false;
        }
    }
    return true;
}
