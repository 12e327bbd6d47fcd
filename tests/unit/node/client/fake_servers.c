/* Servers that a test of the client controls (fake_servers.h). */
#include "fake_servers.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct fake fakes[SERVERS_MAX];
dgraft_time_ns fake_now_ns = 1000000 * MS;
dgraft_time_ns fake_tick_ns;

static dgraft_time_ns read_fake_clock(void *context)
{
    (void)context;
    fake_now_ns += fake_tick_ns;
    return fake_now_ns;
}

struct client_host *fake_host(void)
{
    static struct client_host host;
    if (host.clock == NULL) {
        host = *dgraft_client_system_host();
        host.clock = read_fake_clock;
        host.session_clock = read_fake_clock;
    }
    return &host;
}

struct client_engine *open_client_of(const char *servers, dgraft_time_ns timeout_ns)
{
    const struct client_config options = {servers,      NULL,        timeout_ns,
                                          CLIENT_BRIEF, fake_host(), dgraft_client_kv_frontend()};
    struct client_engine *client = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_client_open_with(&options, &client, why, sizeof why), DGRAFT_OK, "%s", why);
    return client;
}

void fake_open(struct fake *fake, const char *listen, enum manner manner)
{
    struct dgraft_udp_options options = {.listen = listen};
    struct dgraft_fragments_options fragments = {
        .seed = 7, .message_bytes_max = 2u << 20, .incoming_bytes_max = 16u << 20, .outgoing_bytes_max = 16u << 20};
    char why[200] = "";
    *fake = (struct fake){.manner = manner, .session = 5, .node = 1};
    cr_assert_eq(dgraft_udp_open(&options, &fake->transport, why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(dgraft_fragments_open(&fragments, fake->transport, &fake->fragments), DGRAFT_OK);
    fake->transport->ops->local_address(fake->transport, fake->address, sizeof fake->address);
}

static void fake_close(struct fake *fake)
{
    dgraft_fragments_close(fake->fragments);
    fake->transport->ops->close(fake->transport);
    free(fake->last_payload);
}

uint8_t pattern_at(size_t offset)
{
    return (uint8_t)((offset * 40503u) >> 5);
}

static void fake_send(struct fake *fake, const struct dgraft_address *to, const struct dgraft_client_answer *answer)
{
    static const uint8_t zeros[8];
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const struct dgraft_frame_header header = {.cluster = 5, .from = fake->node};
    size_t head_bytes = dgraft_frame_encode_answer(&header, answer, head, &padding);
    struct iovec pieces[3] = {{.iov_base = head, .iov_len = head_bytes},
                              {.iov_base = (void *)(uintptr_t)answer->payload, .iov_len = answer->payload_bytes},
                              {.iov_base = (void *)(uintptr_t)zeros, .iov_len = padding}};
    if (head_bytes + answer->payload_bytes + padding > 1400) {
        /* The client may ask again while the first answer is on its way: there is no room for two. */
        const enum dgraft_status status = dgraft_fragments_send(fake->fragments, fake_now_ns, to, 0, pieces, 3);
        cr_assert(status == DGRAFT_OK || status == DGRAFT_STATUS_BUSY, "%d", (int)status);
        return;
    }
    struct dgraft_outgoing outgoing = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 3};
    cr_assert_eq(fake->transport->ops->send(fake->transport, &outgoing), DGRAFT_OK);
}

static void fake_send_text(struct fake *fake, const struct dgraft_address *to,
                           const struct dgraft_client_request *request, enum dgraft_client_result result,
                           const char *text)
{
    struct dgraft_client_answer answer = {.client = request->client,
                                          .sequence = request->sequence,
                                          .kind = request->kind,
                                          .result = result,
                                          .index = result != DGRAFT_CLIENT_OK ? 0
                                                   : request->kind == KV_OPEN ? fake->session
                                                                              : 77,
                                          .leader = fake->leader,
                                          .payload = (const uint8_t *)text,
                                          .payload_bytes = (uint32_t)strlen(text)};
    fake_send(fake, to, &answer);
}

static void fake_answer(struct fake *fake, const struct dgraft_address *to, const struct dgraft_client_request *request)
{
    if ((request->kind != KV_GET && request->kind != DGRAFT_ADMIN_STATUS) || fake->value_bytes == 0) {
        fake_send_text(fake, to, request, DGRAFT_CLIENT_OK, "");
        return;
    }
    uint8_t *payload = calloc(1, 8 + fake->value_bytes);
    cr_assert_not_null(payload);
    payload[0] = 1;
    for (size_t i = 0; i < fake->value_bytes; i++) {
        payload[8 + i] = pattern_at(i);
    }
    struct dgraft_client_answer answer = {.client = request->client,
                                          .sequence = request->sequence,
                                          .kind = request->kind,
                                          .result = DGRAFT_CLIENT_OK,
                                          .payload = payload,
                                          .payload_bytes = (uint32_t)(8 + fake->value_bytes)};
    fake_send(fake, to, &answer);
    fake->transport->ops->flush(fake->transport);
    free(payload);
}

static void fake_request(struct fake *fake, const struct dgraft_address *to,
                         const struct dgraft_client_request *request)
{
    if (request->sequence == fake->deaf_to && fake->deaf_times > 0) {
        fake->deaf_times--;
        return;
    }
    fake->requests++;
    if (fake->until != 0 && fake->requests >= fake->until) {
        fake->manner = fake->later;
    }
    fake->last_client = request->client;
    fake->last_sequence = request->kind != DGRAFT_ADMIN_STATUS ? request->sequence : fake->last_sequence;
    fake->last_kind = request->kind;
    fake->last_payload_bytes = request->payload_bytes;
    free(fake->last_payload);
    fake->last_payload = malloc(request->payload_bytes + 1u);
    cr_assert_not_null(fake->last_payload);
    if (request->payload_bytes > 0) {
        memcpy(fake->last_payload, request->payload, request->payload_bytes);
    }
    for (unsigned i = 0; i < fake->wrong_answers; i++) {
        struct dgraft_client_request other = *request;
        other.sequence += i % 3 == 0 ? 1000 : 0;
        other.client += i % 3 == 1 ? 2 : 0;
        other.kind = i % 3 == 2 ? (uint32_t)DGRAFT_ADMIN_STATUS : other.kind;
        fake_send_text(fake, to, &other, DGRAFT_CLIENT_REFUSED, "not yours");
    }
    const bool cancels = request->kind == KV_CANCEL && (fake->manner == REFUSES || fake->manner == IS_BUSY);
    switch (cancels ? ANSWERS : fake->manner) {
    case ANSWERS:
        fake_answer(fake, to, request);
        break;
    case POINTS:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_NOT_LEADER, fake->points_to);
        break;
    case KNOWS_NOBODY:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_NOT_LEADER, "");
        break;
    case IS_BUSY:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_BUSY, "");
        break;
    case IS_UNSURE:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_UNKNOWN, "");
        break;
    case REFUSES:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_REFUSED, "because of the weather");
        break;
    case FORGOT:
        fake_send_text(fake, to, request, DGRAFT_CLIENT_NO_SESSION, "");
        break;
    case IS_STUCK:
        if (request->kind == DGRAFT_ADMIN_STATUS) {
            fake_answer(fake, to, request);
        }
        break;
    case IS_SILENT:
        break;
    }
}

static void fake_frame(struct fake *fake, const struct dgraft_datagram *message)
{
    struct dgraft_frame frame;
    for (size_t at = 0; at < message->size; at += frame.frame_bytes) {
        cr_assert_eq(dgraft_frame_decode(message->bytes + at, message->size - at, NULL, 0, &frame), DGRAFT_ACCEPT);
        cr_assert_eq(frame.header.type, DGRAFT_FRAME_CLIENT_REQUEST);
        cr_assert_eq(frame.header.from, 0, "a client is no node");
        fake_request(fake, &message->source, &frame.request);
    }
}

void fake_turn(struct fake *fake)
{
    struct dgraft_datagram datagram;
    while (fake->transport->ops->receive(fake->transport, &datagram, 1) == 1) {
        struct dgraft_datagram message;
        if (!dgraft_fragments_claims(datagram.bytes, datagram.size)) {
            fake_frame(fake, &datagram);
        } else if (dgraft_fragments_receive(fake->fragments, fake_now_ns, &datagram, &message, NULL)) {
            fake_frame(fake, &message);
            dgraft_buffer_release(message.buffer);
        }
        dgraft_buffer_release(datagram.buffer);
    }
    (void)dgraft_fragments_wake(fake->fragments, fake_now_ns);
    fake->transport->ops->flush(fake->transport);
}

struct client_engine *open_new(unsigned count, unsigned known, dgraft_time_ns timeout_ns)
{
    char list[300] = "";
    for (unsigned i = 0; i < count; i++) {
        fake_open(&fakes[i], "127.0.0.1:0", ANSWERS);
        size_t used = strlen(list);
        if (i < known) {
            snprintf(list + used, sizeof list - used, "%s%s", i == 0 ? "" : ",", fakes[i].address);
        }
    }
    return open_client_of(list, timeout_ns);
}

void close_all(struct client_engine *client, unsigned count)
{
    dgraft_client_close(client);
    for (unsigned i = 0; i < count; i++) {
        fake_close(&fakes[i]);
    }
}

void turn_client(struct client_engine *client)
{
    fake_now_ns += MS;
    dgraft_client_turn(client, MS);
}

void turn_all(struct client_engine *client, unsigned count)
{
    turn_client(client);
    for (unsigned i = 0; i < count; i++) {
        fake_turn(&fakes[i]);
    }
}

void run(struct client_engine *client, unsigned count, struct client_request *ask)
{
    cr_assert(dgraft_client_begin(client, ask));
    while (ask->outcome.state == CLIENT_UNDER_WAY) {
        turn_all(client, count);
    }
}

struct client_request put_ask(void)
{
    static uint8_t payload[64];
    size_t bytes = dgraft_client_payload_begin(payload, "key", 3);
    memcpy(payload + bytes, "value", 5);
    return (struct client_request){
        .kind = KV_PUT, .payload = payload, .payload_bytes = (uint32_t)bytes + 5, .server = CLIENT_LEADER};
}

struct client_engine *open_all(unsigned count, unsigned known, dgraft_time_ns timeout_ns)
{
    struct client_engine *client = open_new(count, known, timeout_ns);
    struct client_request first = put_ask();
    run(client, count, &first);
    cr_assert_eq(first.outcome.state, CLIENT_DONE, "%s", first.outcome.why);
    dgraft_client_clear(&first);
    fakes[0].requests = 0;
    return client;
}
