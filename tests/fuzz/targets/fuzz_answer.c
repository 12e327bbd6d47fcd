/* A client of raftd, or a caller, that hears anything from anybody. The input is a list of steps:
 *
 *   1 byte   what: 0 a datagram, 1 the same sealed as a frame, 2 sealed as a fragment, 3 an answer to a request,
 *            4 begin a request, 5 time passes, 6 take a finished request's answer
 *   1 byte   which: of the sources (0 to 3; 3 is no server); kind of request; 10 ms; index of the request
 *   0 to 2:  2 bytes size, then the datagram
 *   3:       request u8, result u8, leader u8, payload size u8, then the payload. From source 128 on the answer is to
 *            a status poll, and `request` is its server and address. Bits 2 to 6 of the source choose the cluster, the
 *            node and its disk
 *
 * If the kind of the first request is from 224 to 239, the client is a caller. `leader` also chooses the reason for the
 * refusals of calls. The size of the input chooses the client's mode.
 * What a request ends with is what its kind allows, and everything that is kept of an answer lies within it.
 */
#include "node/client/caller/caller_request.h"
#include "node/client/client_state.h"
#include "node/client/kv/kv_frontend.h"
#include "tests/fuzz/support/numeric_hosts.h"
#include "tools/common/kv/kv_command.h"

#include <dgraft/record.h>
#include <dgraft/session_entry.h>

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { SOURCES = 4, ASKS = 8, MESSAGE_BYTES_MAX = 8192, DATAGRAM_BYTES = 600 };

#define MS UINT64_C(1000000)

/* The only datagram that is on its way, and what the client has begun. */
struct scene {
    struct dgraft_transport transport; /* first: the seam */
    struct dgraft_datagram arriving;   /* buffer NULL: none */
    struct client_host host;
    struct client_engine *client;
    struct client_request asks[ASKS];
    bool begun[ASKS];
    bool has_frontend;       /* the first request has chosen it */
    uint8_t *payloads[ASKS]; /* of a caller's requests */
    dgraft_time_ns now_ns;
};

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static enum dgraft_status send_checked(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    size_t size = 0;
    for (size_t i = 0; i < outgoing->piece_count; i++) {
        size += outgoing->pieces[i].iov_len;
    }
    require(size > 0 && outgoing->address.size > 0);
    require(outgoing->segment_bytes != 0 || size <= transport->datagram_bytes_max);
    return DGRAFT_OK;
}

static size_t receive_one(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct scene *scene = (struct scene *)transport;
    if (scene->arriving.buffer == NULL || count == 0) {
        return 0;
    }
    out[0] = scene->arriving;
    scene->arriving.buffer = NULL;
    return 1;
}

static bool no_peer(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    *out = (struct dgraft_address){.size = 0};
    return id == 0 && transport->datagram_bytes_max == 0;
}

/* What is sent is looked at when it is sent: nothing waits. */
static void flush_nothing(struct dgraft_transport *transport)
{
    (void)transport;
}

static const struct dgraft_transport_ops ops = {.name = "fuzz",
                                                .close = flush_nothing,
                                                .peer_address = no_peer,
                                                .send = send_checked,
                                                .flush = flush_nothing,
                                                .receive = receive_one};

static struct dgraft_address source_of(unsigned which)
{
    static const char *const texts[SOURCES] = {"127.0.0.1:7001", "127.0.0.1:7002", "[::1]:7003", "127.0.0.1:9"};
    struct dgraft_address address;
    char why[1];
    require(dgraft_udp_resolve(texts[which % SOURCES], &address, why, sizeof why) == DGRAFT_OK);
    return address;
}

static void check(const struct scene *scene)
{
    unsigned under_way = 0;
    unsigned waiters = 0;
    for (unsigned i = 0; i < ASKS; i++) {
        const struct client_request *ask = &scene->asks[i];
        if (!scene->begun[i]) {
            continue;
        }
        under_way += ask->outcome.state == CLIENT_UNDER_WAY ? 1 : 0;
        if (ask->outcome.state == CLIENT_UNDER_WAY && client_is_waiter(ask)) {
            require(ask->kind == CALLER_QUERY);
            waiters++;
        }
        require(memchr(ask->outcome.why, 0, sizeof ask->outcome.why) != NULL &&
                (ask->outcome.state != CLIENT_DONE || ask->outcome.why[0] == '\0'));
        require(ask->outcome.buffer == NULL || ask->outcome.state == CLIENT_DONE);
        if (ask->outcome.buffer != NULL && ask->outcome.answer != NULL) {
            const size_t at = (size_t)(ask->outcome.answer - ask->outcome.buffer->bytes);
            require(at <= ask->outcome.buffer->capacity &&
                    ask->outcome.answer_bytes <= ask->outcome.buffer->capacity - at);
        }
    }
    const struct client_opening *opening = &scene->client->opening;
    require(under_way + dgraft_client_table_has(scene->client, &opening->request) ==
            scene->client->request_count + opening->command_count);
    require(waiters == client_waiter_count(scene->client));
    require(scene->client->servers.count <= CLIENT_SERVERS_MAX &&
            scene->client->search.target < scene->client->servers.count);
}

/* Gives the client one datagram. */
static void arrive(struct scene *scene, unsigned which, const uint8_t *bytes, size_t size)
{
    struct dgraft_buffer *buffer = dgraft_buffer_new(size);
    require(buffer != NULL);
    memcpy(buffer->bytes, bytes, size);
    scene->arriving =
        (struct dgraft_datagram){.bytes = buffer->bytes, .size = size, .buffer = buffer, .source = source_of(which)};
    dgraft_client_receive(scene->client, scene->now_ns);
    require(scene->arriving.buffer == NULL);
}

/* A datagram as it is, or with magic, length and checksum made to fit those of a frame or a fragment. */
static void arrive_sealed(struct scene *scene, unsigned what, unsigned which, const uint8_t *data, size_t size)
{
    static uint8_t bytes[UINT16_MAX];
    memcpy(bytes, data, size);
    if (what != 0 && size >= 16) {
        dgraft_put_u32(bytes, what == 1 ? DGRAFT_FRAME_MAGIC : DGRAFT_FRAGMENT_MAGIC);
        dgraft_put_u32(bytes + 4, (uint32_t)size);
        dgraft_put_u64(bytes + 8, XXH3_64bits_withSeed(bytes + 16, size - 16, dgraft_get_u64(bytes)));
    }
    arrive(scene, which, bytes, size);
}

/* Returns the request that is sent for this one: for a command that waits for a session, the OPEN or the CLOSE. */
static const struct client_request *sent_for(const struct scene *scene, const struct client_request *ask)
{
    return ask->awaits_session ? &scene->client->opening.request : ask;
}

/* An answer that fits a request, but for what the input makes of it. Returns the bytes of input used. */
static size_t answer(struct scene *scene, unsigned which, const uint8_t *data, size_t size)
{
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX + 264] = {0};
    size_t padding = 0;
    const struct client_request *ask = size < 4 ? NULL : sent_for(scene, &scene->asks[data[0] % ASKS]);
    const bool polled = which >= 128;
    if (ask == NULL || (ask->sequence == 0 && !polled)) {
        return size < 4 ? size : 4;
    }
    const size_t length = data[3] < size - 4 ? data[3] : size - 4;
    memcpy(bytes + DGRAFT_FRAME_HEAD_MAX, data + 4, length);
    const struct dgraft_frame_header header = {
        .cluster = 5 + (which >> 2 & 1), .from = 1 + (which >> 3 & 3), .store = which >> 5 & 3};
    const uint64_t round = scene->client->status_poll.round * CLIENT_SERVERS_MAX * NAME_ADDRESSES_MAX;
    const uint32_t result = 1 + data[1] % 6u;
    const bool refuses_call =
        scene->client->frontend == dgraft_client_caller_frontend() && result == DGRAFT_CLIENT_REFUSED;
    const struct dgraft_client_answer made = {.client = polled ? scene->client->id : ask->session,
                                              .sequence = polled ? round + data[0] : ask->sequence,
                                              .index = refuses_call ? data[2] % 4u : 9,
                                              .payload = bytes + DGRAFT_FRAME_HEAD_MAX,
                                              .payload_bytes = (uint32_t)length,
                                              .kind = polled ? DGRAFT_ADMIN_STATUS : ask->kind,
                                              .result = result,
                                              .leader = data[2] % (DGRAFT_NODE_ID_MAX + 1)};
    const size_t head = dgraft_frame_encode_answer(&header, &made, bytes, &padding);
    memmove(bytes + head, data + 4, length);
    memset(bytes + head + length, 0, padding);
    arrive(scene, which, bytes, head + length + padding);
    return 4 + length;
}

/* Makes a request a query, a command or a retry. Half of them have a timeout of their own. */
static void prepare_call(struct scene *scene, unsigned slot, unsigned which)
{
    static const uint8_t command[DATAGRAM_BYTES + 1];
    struct client_request *ask = &scene->asks[slot];
    *ask = (struct client_request){.kind = which % 4 == 0 ? CALLER_QUERY : CALLER_SUBMIT, .server = CLIENT_LEADER};
    if ((which & 8) != 0) {
        ask->timeout_ns = 2000 * MS;
        ask->until_ns = scene->now_ns + ask->timeout_ns;
    }
    if (which % 4 == 3) {
        ask->retried = (struct client_ticket){9, DGRAFT_SESSION_BLOCKS_FROM + slot, 1};
    }
    free(scene->payloads[slot]);
    scene->payloads[slot] = dgraft_client_call_encode(ask, 0, command, (which & 4) != 0 ? sizeof command : 3);
    require(scene->payloads[slot] != NULL);
}

static void report_call(const struct client_request *ask)
{
    struct dgraft_replica_result result;
    uint8_t *copy = ask->outcome.answer_bytes > 0 ? calloc(1, ask->outcome.answer_bytes + 1) : NULL;
    if (copy != NULL) {
        memcpy(copy, ask->outcome.answer, ask->outcome.answer_bytes);
    }
    const enum dgraft_replica_end end = dgraft_client_call_report(ask, copy, ask->outcome.answer_bytes, &result);
    require((end == DGRAFT_REPLICA_DONE) == (ask->outcome.state == CLIENT_DONE));
    require(ask->kind == CALLER_SUBMIT || end == DGRAFT_REPLICA_DONE || end == DGRAFT_REPLICA_NOT_DONE);
    require(end != DGRAFT_REPLICA_UNKNOWN ||
            dgraft_client_ticket_is_valid(&(struct client_ticket){result.session, result.sequence, result.token}));
    require(end == DGRAFT_REPLICA_NOT_DONE || result.cause == DGRAFT_CALLER_OTHER);
    require(result.cause != DGRAFT_CALLER_NOT_YET || client_is_waiter(ask));
    require(result.size <= sizeof result.bytes && result.size + result.reply_size <= ask->outcome.answer_bytes);
    require(result.reply == NULL ? result.reply_size == 0 : ((const char *)result.reply)[result.reply_size] == 0);
    for (const char *at = result.why; *at != 0; at++) {
        require((uint8_t)*at >= ' ');
    }
    free(result.reply);
}

static void begin(struct scene *scene, unsigned which)
{
    static const uint8_t payload[MESSAGE_BYTES_MAX / 8] = {1, 0, 0, 0, 0, 0, 0, 0, 'k'};
    const uint32_t kind = which >= 240 ? KV_PUT_IF_ABSENT + which % 3 : 1 + which % 4;
    const uint32_t bytes = kind == DGRAFT_ADMIN_STATUS ? 0 : kind == KV_PUT ? sizeof payload : KV_KEY_HEAD_BYTES + 1;
    if (!scene->has_frontend && which / 16 == 14) {
        scene->client->frontend = dgraft_client_caller_frontend();
    }
    scene->has_frontend = true;
    for (unsigned i = 0; i < ASKS; i++) {
        if (!scene->begun[i]) {
            scene->asks[i] = (struct client_request){.kind = kind, .payload = payload, .payload_bytes = bytes};
            const bool by_index = (which & 4) != 0 && scene->client->mode != CLIENT_PERSISTENT;
            scene->asks[i].server = by_index ? (int)(which >> 3) % (int)scene->client->servers.count : CLIENT_LEADER;
            if (scene->client->frontend == dgraft_client_caller_frontend()) {
                prepare_call(scene, i, which);
            }
            scene->begun[i] = dgraft_client_begin(scene->client, &scene->asks[i]);
            return;
        }
    }
}

static void pass(struct scene *scene, unsigned which)
{
    scene->now_ns += which * 10 * MS;
    (void)dgraft_client_step(scene->client);
}

static void take(struct scene *scene, unsigned which)
{
    struct client_request *ask = &scene->asks[which % ASKS];
    if (scene->begun[which % ASKS] && ask->outcome.state != CLIENT_UNDER_WAY) {
        if (caller_kind_is_known(ask->kind)) {
            report_call(ask);
        }
        dgraft_client_clear(ask);
        scene->begun[which % ASKS] = dgraft_client_repeats(ask) && dgraft_client_begin(scene->client, ask);
    }
}

static dgraft_time_ns read_clock(void *context)
{
    struct scene *scene = context;
    return scene->now_ns;
}

static bool draw_seven(void *context, uint64_t *out)
{
    (void)context;
    *out = 7;
    return true;
}

static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    struct scene *scene = context;
    memset(why, 0, why_bytes);
    *out = &scene->transport;
    return DGRAFT_OK;
}

/* No name exists, and the client learns that at once. */
static void *begin_lookup(void *context, const char *text)
{
    (void)text;
    return context;
}

static bool find_nothing(void *context, const void *lookup, struct name_result *out)
{
    *out = (struct name_result){.why = "the host is unknown"};
    return lookup == context;
}

static void release_lookup(void *context, void *lookup)
{
    require(lookup == context);
}

static void scene_begin(struct scene *scene, enum client_mode mode)
{
    const struct client_config options = {"127.0.0.1:7001,127.0.0.1:7002", NULL, 5000 * MS, mode, &scene->host,
                                          dgraft_client_kv_frontend()};
    char why[CLIENT_WHY_BYTES];
    memset(scene, 0, sizeof *scene);
    scene->transport = (struct dgraft_transport){.ops = &ops, .datagram_bytes_max = DATAGRAM_BYTES};
    scene->host = (struct client_host){scene, read_clock,   read_clock,   draw_seven,     open_socket, NULL,
                                       NULL,  begin_lookup, find_nothing, release_lookup, NULL,        NULL};
    scene->now_ns = 1000 * MS;
    require(dgraft_client_open_with(&options, &scene->client, why, sizeof why) == DGRAFT_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct scene scene;
    scene_begin(&scene, (enum client_mode)(size % 3));
    require(numeric_hosts_count() > 0);
    for (size_t at = 0; size - at >= 2; check(&scene)) {
        const unsigned what = data[at] % 7u;
        const unsigned which = data[at + 1];
        at += 2;
        if (what <= 2 && size - at >= 2) {
            const size_t wanted = dgraft_get_u16(data + at);
            at += 2;
            const size_t length = wanted < size - at ? wanted : size - at;
            arrive_sealed(&scene, what, which, data + at, length);
            at += length;
        } else if (what == 3) {
            at += answer(&scene, which, data + at, size - at);
        } else if (what == 4) {
            begin(&scene, which);
        } else if (what == 5) {
            pass(&scene, which);
        } else if (what == 6) {
            take(&scene, which);
        }
    }
    for (unsigned i = 0; i < ASKS; i++) {
        dgraft_client_clear(&scene.asks[i]);
    }
    dgraft_client_close(scene.client);
    for (unsigned i = 0; i < ASKS; i++) {
        free(scene.payloads[i]);
    }
    return 0;
}
