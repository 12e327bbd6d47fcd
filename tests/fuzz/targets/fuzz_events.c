/* A watch receives any answers (kv_watch.h), and a leader decodes any request for events. Each step has a byte with its
 * kind, a number and sized bytes (input_reader.h):
 *
 *   0     a request
 *   1     a refusal, with the number as its reason
 *   2     an answer, with the number as its index
 *   3     the same from raftd
 *
 * The first byte chooses the watch's mode, and after how many events its visitor stops. */
#include "node/client/kv/kv_watch.h"
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/input_reader.h"

static struct dgraft_feed_cursor cursor;
static unsigned events_left;
static volatile uint32_t checksum;

static bool visit(void *context, const struct dgraft_feed_event *event)
{
    (void)context;
    require(events_left > 0 && event->topic != NULL && event->data != NULL);
    require(event->kind >= DGRAFT_FEED_EVENT && event->kind <= DGRAFT_FEED_CURSOR);
    require(event->kind < DGRAFT_FEED_RESET || feed_cursor_is_empty(cursor) == (event->kind == DGRAFT_FEED_RESET));
    checksum = dgraft_crc32c(dgraft_crc32c(0, event->topic, event->topic_size), event->data, event->size);
    return --events_left > 0;
}

static void decode_request(const uint8_t *bytes, size_t size)
{
    uint8_t again[FEED_REQUEST_BYTES + DGRAFT_FEED_TOPIC_BYTES_MAX];
    struct feed_request request;
    if (dgraft_feed_request_decode(FEED_EVENTS, bytes, size, &request)) {
        dgraft_feed_request_encode(FEED_EVENTS, &request, again);
        require(FEED_REQUEST_BYTES + request.prefix_bytes == size && memcmp(again, bytes, size) == 0);
    }
}

static void decode_present(const uint8_t *bytes, size_t size)
{
    struct feed_present present;
    if (dgraft_feed_present_decode(bytes, size, &present)) {
        require(present.earliest.position.term <= present.term && strlen(present.program) < sizeof present.program);
    }
}

static void refuse(struct client_request *request, uint64_t reason, const uint8_t *text, size_t size)
{
    const struct dgraft_client_answer answer = {.index = reason, .payload = text, .payload_bytes = (uint32_t)size};
    struct client_refusal refusal = {.version = 0};
    dgraft_client_read_feed_refusal(request, &answer, "server", &refusal);
    request->outcome.state = CLIENT_NOT_DONE;
    request->outcome.ending = refusal.kind == REFUSAL_POSTPONED ? ENDING_NOT_YET : ENDING_REJECTED;
    memcpy(request->outcome.why, refusal.why, sizeof refusal.why);
    dgraft_client_follow_finish(request);
}

static bool take_step(struct kv_watch *watch, struct input *input)
{
    const unsigned kind = input_byte(input) % 4;
    const uint64_t number = input_number(input);
    const struct input sized = input_sized(input);
    uint8_t *bytes = exact_copy(sized.at, sized.left);
    struct client_request request = {
        .outcome = {.state = CLIENT_DONE, .index = kind == 3 ? caller_program_sum(KV_PROGRAM) : number}};
    free(dgraft_client_watch_encode(watch, &request));
    if (kind == 0) {
        decode_request(bytes, sized.left);
        decode_present(bytes, sized.left);
    } else if (kind == 1) {
        refuse(&request, number, bytes, sized.left);
    }

    const bool goes_on = kind == 0 || dgraft_client_watch_take(watch, &request, bytes, sized.left) == NULL;
    free(bytes);
    return goes_on && !watch->has_ended;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    const uint8_t choice = input_byte(&input);
    struct kv_watch watch = {.mode = (enum watch_mode)(choice % 3), .prefix = "", .cursor = &cursor, .visit = visit};
    cursor = (struct dgraft_feed_cursor){0, 0};
    events_left = 1u + choice / 3;
    dgraft_client_watch_begin(&watch);
    while (input.left > 0 && take_step(&watch, &input)) {
    }
    return 0;
}
