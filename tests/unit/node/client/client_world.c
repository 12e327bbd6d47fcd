/* A client on a virtual clock, and its servers (client_world.h). */
#include "client_world.h"

#include <criterion/criterion.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct world world;
struct client_request last;

static struct dgraft_address address_of(unsigned server)
{
    struct dgraft_address address;
    char text[32];
    (void)snprintf(text, sizeof text, "10.0.0.%u:7001", server);
    cr_assert_eq(dgraft_udp_resolve(text, &address, NULL, 0), DGRAFT_OK);
    return address;
}

/* A datagram on its way: to a server in `delayed`, and from one in `answers`. */
static struct delayed {
    dgraft_time_ns until_ns;
    struct dgraft_address from;
    struct dgraft_address to;
    size_t size; /* 0: this place is free */
    uint8_t bytes[1400];
} delayed[512];

/* The servers' link. It keeps the order, and drops what does not fit into its queue. */
enum { QUEUE_MAX = 64 };
static struct {
    struct delayed queue[QUEUE_MAX];
    size_t taken;
    size_t released;
    dgraft_time_ns free_at_ns;
} answers;

static void queue_answer(const struct dgraft_address *from, const struct dgraft_address *to, const uint8_t *bytes,
                         size_t size)
{
    if (answers.taken - answers.released == QUEUE_MAX) {
        return;
    }
    if (answers.free_at_ns < world.now_ns) {
        answers.free_at_ns = world.now_ns;
    }
    answers.free_at_ns += size * world.answer_byte_ns;
    struct delayed *item = &answers.queue[answers.taken++ % QUEUE_MAX];
    *item = (struct delayed){answers.free_at_ns, *from, *to, size, {0}};
    memcpy(item->bytes, bytes, size);
}

static void release_answers(void)
{
    while (answers.released < answers.taken && world.now_ns >= answers.queue[answers.released % QUEUE_MAX].until_ns) {
        const struct delayed *item = &answers.queue[answers.released++ % QUEUE_MAX];
        dgraft_memory_hub_inject(world.hub, &item->from, &item->to, item->bytes, item->size);
    }
}

static void delay(const struct dgraft_address *from, const struct dgraft_address *to, const uint8_t *bytes, size_t size)
{
    struct delayed *item = delayed;
    while (item->size != 0) {
        cr_assert_lt(++item, delayed + sizeof delayed / sizeof delayed[0]);
    }
    world.sent_bytes += size;
    world.link_free_at_ns =
        (world.link_free_at_ns > world.now_ns ? world.link_free_at_ns : world.now_ns) + size * world.byte_ns;
    *item = (struct delayed){world.link_free_at_ns + world.round_trip_ns, *from, *to, size, {0}};
    memcpy(item->bytes, bytes, size);
}

static void release_delayed(void)
{
    for (struct delayed *item = delayed; item < delayed + sizeof delayed / sizeof delayed[0]; item++) {
        if (item->size != 0 && world.now_ns >= item->until_ns) {
            dgraft_memory_hub_inject(world.hub, &item->from, &item->to, item->bytes, item->size);
            item->size = 0;
        }
    }
}

/* The transports are named "cSOCKET" and "sSERVER". */
static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    const unsigned number = (unsigned)strtoul((const char *)from->bytes + 1, NULL, 10);
    (void)context;
    if (from->bytes[0] == 's') {
        const struct dgraft_address source = address_of(number);
        queue_answer(&source, to, bytes, size);
        release_answers();
        return;
    }
    for (unsigned i = 1; i < SERVERS; i++) {
        struct dgraft_address address = address_of(i);
        const bool is_lost = number == world.stuck_socket && (world.stuck_server == 0 || world.stuck_server == i);
        if (dgraft_address_equal(&address, to) && !world.servers[i].is_down && !is_lost) {
            dgraft_memory_address((const char[]){'s', (char)('0' + i), 0}, &address);
            delay(from, &address, bytes, size);
            release_delayed();
        }
    }
}

/* Lists the servers of the same cluster. Those of another one have disks that are even numbers. */
static void write_status(const struct server *server, char *text, size_t text_bytes)
{
    size_t used = (size_t)snprintf(text, text_bytes, "{\"leader\":%u,\"fingerprint\":\"%016llx\",\"members\":[",
                                   server->leader, (unsigned long long)server->fingerprint);
    const char *comma = "";
    for (unsigned id = 1; id < SERVERS; id++) {
        const struct server *member = &world.servers[id];
        if (world.members[id] != NULL && member->disk % 2 == server->disk % 2) {
            used += (size_t)snprintf(text + used, text_bytes - used,
                                     "%s{\"id\":%u,\"address\":\"%s\",\"store\":\"%016llx\",\"heard_ms\":%u}", comma,
                                     id, world.members[id], server->hides_disks ? 0 : (unsigned long long)member->disk,
                                     server->heard_ms);
            comma = ",";
        }
    }
    (void)snprintf(text + used, text_bytes - used, "]}");
}

static struct dgraft_fragments *fragments_of(struct server *server)
{
    static const struct dgraft_fragments_options options = {
        .message_bytes_max = 2u << 20, .incoming_bytes_max = 32u << 20, .outgoing_bytes_max = 32u << 20};
    if (server->fragments == NULL) {
        cr_assert_eq(dgraft_fragments_open(&options, server->transport, &server->fragments), DGRAFT_OK);
    }
    return server->fragments;
}

static void send_answer(struct server *server, const struct dgraft_client_answer *answer,
                        const struct dgraft_address *to)
{
    static const uint8_t zeros[8];
    const struct dgraft_frame_header header = {
        .cluster = server->cluster, .from = server->node, .store = server->disk, .generation = server->generation};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const size_t head_bytes = dgraft_frame_encode_answer(&header, answer, head, &padding);
    const struct iovec pieces[3] = {{head, head_bytes},
                                    {(void *)(uintptr_t)answer->payload, answer->payload_bytes},
                                    {(void *)(uintptr_t)zeros, padding}};
    if (head_bytes + answer->payload_bytes + padding > server->transport->datagram_bytes_max) {
        const enum dgraft_status status =
            dgraft_fragments_send(fragments_of(server), world.now_ns, to, answer->sequence, pieces, 3);
        cr_assert(status == DGRAFT_OK || status == DGRAFT_STATUS_BUSY);
    } else {
        const struct dgraft_outgoing outgoing = {
            .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 3};
        cr_assert_eq(server->transport->ops->send(server->transport, &outgoing), DGRAFT_OK);
    }
    server->transport->ops->flush(server->transport);
}

static void serve(struct server *server, const struct dgraft_frame *frame, const struct dgraft_address *source)
{
    const struct dgraft_client_request *request = &frame->request;
    struct dgraft_client_answer answer = {.client = request->client,
                                          .sequence = request->sequence,
                                          .kind = request->kind,
                                          .result = DGRAFT_CLIENT_OK,
                                          .index = 5 + server->requests};
    char text[1000] = "";
    if (frame->header.cluster != 0 && frame->header.cluster != server->cluster) {
        return;
    }
    server->requests += request->kind != DGRAFT_ADMIN_STATUS ? 1 : 0;
    if (request->kind == DGRAFT_ADMIN_STATUS) {
        answer.result = server->hides_status ? DGRAFT_CLIENT_REFUSED : DGRAFT_CLIENT_OK;
        answer.result = server->is_flooded ? DGRAFT_CLIENT_BUSY : answer.result;
        world.statuses++;
        world.whole_statuses += request->payload_bytes == 0 ? 1 : 0;
        write_status(server, text, sizeof text);
    } else if (server->is_stuck || source->monitor) {
        return;
    } else if (server->lost_requests > 0) {
        server->lost_requests--;
        return;
    } else if (server->declines) {
        answer.result = DGRAFT_CLIENT_REFUSED;
        answer.index = 0;
    } else if (server->busy_answers > 0) {
        server->busy_answers--;
        answer.result = DGRAFT_CLIENT_BUSY;
    } else if (server->leader != server->node) {
        answer.result = DGRAFT_CLIENT_NOT_LEADER;
        answer.leader = server->leader;
        (void)snprintf(text, sizeof text, "%s", server->leader != 0 ? world.members[server->leader] : "");
    } else if (server->is_refusing) {
        answer.result = DGRAFT_CLIENT_REFUSED;
    } else if (world.carry_out != NULL) {
        if (world.carry_out(request, &answer)) {
            send_answer(server, &answer, source);
        }
        return;
    } else {
        server->puts += request->kind == KV_PUT ? 1 : 0;
    }
    answer.payload = (const uint8_t *)text;
    answer.payload_bytes = (uint32_t)strlen(text);
    send_answer(server, &answer, source);
}

void deliver_duplicate(unsigned server, const struct client_request *request)
{
    const struct dgraft_frame frame = {.request = {.client = request->session,
                                                   .sequence = request->sequence,
                                                   .kind = request->kind,
                                                   .payload = request->payload,
                                                   .payload_bytes = request->payload_bytes}};
    struct dgraft_address source;
    char name[16];
    (void)snprintf(name, sizeof name, "c%u", world.sockets);
    dgraft_memory_address(name, &source);
    serve(&world.servers[server], &frame, &source);
}

static void serve_message(struct server *server, const struct dgraft_datagram *message)
{
    struct dgraft_frame frame;
    for (size_t at = 0; at < message->size; at += frame.frame_bytes) {
        if (dgraft_frame_decode(message->bytes + at, message->size - at, NULL, 0, &frame) != DGRAFT_ACCEPT) {
            return;
        }
        serve(server, &frame, &message->source);
    }
}

static void serve_fragment(struct server *server, const struct dgraft_datagram *datagram)
{
    struct dgraft_datagram message;
    if (dgraft_fragments_receive(fragments_of(server), world.now_ns, datagram, &message, NULL)) {
        serve_message(server, &message);
        dgraft_buffer_release(message.buffer);
    }
    (void)dgraft_fragments_wake(server->fragments, world.now_ns);
    server->transport->ops->flush(server->transport);
}

bool serve_all(void)
{
    const size_t released = answers.released;
    struct dgraft_datagram datagram;
    release_delayed();
    release_answers();
    for (struct server *server = world.servers + 1; server < world.servers + SERVERS; server++) {
        while (server->transport->ops->receive(server->transport, &datagram, 1) == 1) {
            if (dgraft_fragments_claims(datagram.bytes, datagram.size)) {
                serve_fragment(server, &datagram);
            } else {
                serve_message(server, &datagram);
            }
            dgraft_buffer_release(datagram.buffer);
        }
        if (server->fragments != NULL) {
            (void)dgraft_fragments_wake(server->fragments, world.now_ns);
            server->transport->ops->flush(server->transport);
        }
    }
    return answers.released != released;
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return world.now_ns;
}

static bool draw_number(void *context, uint64_t *out)
{
    (void)context;
    *out = world.now_ns;
    return true;
}

static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    (void)context;
    (void)snprintf(why, why_bytes, "no socket");
    char name[16];
    (void)snprintf(name, sizeof name, "c%u", ++world.sockets);
    return dgraft_memory_open(world.hub, name, 1400, world.socket_datagrams, out);
}

static enum dgraft_status read_key(void *context, const char *path, struct dgraft_key *out, char *why, size_t why_bytes)
{
    (void)context;
    (void)snprintf(why, why_bytes, "%s is damaged", path);
    *out = world.key_file;
    return out->kind != 0 ? DGRAFT_OK : DGRAFT_STATUS_FOREIGN;
}

static char *copy_path(void *context, const char *path)
{
    (void)context;
    return strdup(path);
}

static void *begin_lookup(void *context, const char *text)
{
    struct name_result *found = calloc(1, sizeof *found);
    const unsigned server = world.names[text[2] - '0'];
    world.lookups++;
    (void)context;
    cr_assert_not_null(found);
    *found = (struct name_result){{address_of(server)}, server != 0 ? 1 : 0, DGRAFT_OK, ""};
    if (server == 0) {
        (void)snprintf(found->why, sizeof found->why, "the host in %.80s is unknown: %s", text,
                       gai_strerror(EAI_NONAME));
    }
    if (server != 0 && world.second_address != 0) {
        found->addresses[found->count++] = address_of(world.second_address);
    }
    return found;
}

static bool lookup_result(void *context, const void *lookup, struct name_result *out)
{
    (void)context;
    memcpy(out, lookup, sizeof *out);
    return true;
}

static void release_lookup(void *context, void *lookup)
{
    (void)context;
    free(lookup);
}

const struct client_host world_host = {.clock = read_clock,
                                       .session_clock = read_clock,
                                       .draw = draw_number,
                                       .open_socket = open_socket,
                                       .read_key = read_key,
                                       .persistent_path = copy_path,
                                       .lookup_begin = begin_lookup,
                                       .lookup_result = lookup_result,
                                       .lookup_release = release_lookup};

void world_begin(void)
{
    memset(delayed, 0, sizeof delayed);
    memset(&answers, 0, sizeof answers);
    world = (struct world){.members = {NULL, "10.0.0.1:7001", "10.0.0.2:7001", "10.0.0.3:7001"},
                           .names = {0, 1, 2, 3},
                           .socket_datagrams = 64,
                           .frontend = dgraft_client_kv_frontend(),
                           .now_ns = 1000 * SECOND,
                           .hub = dgraft_memory_hub_open(deliver, NULL)};
    for (unsigned i = 1; i < SERVERS; i++) {
        struct server *server = &world.servers[i];
        *server = (struct server){.is_down = i > 3, .cluster = OWN, .node = i, .disk = 10 * i + 1, .leader = 1};
        cr_assert_eq(
            dgraft_memory_open(world.hub, (const char[]){'s', (char)('0' + i), 0}, 1400, 512, &server->transport),
            DGRAFT_OK);
    }
}

void world_end(void)
{
    dgraft_client_close(world.client);
    for (unsigned i = 1; i < SERVERS; i++) {
        dgraft_fragments_close(world.servers[i].fragments);
        world.servers[i].transport->ops->close(world.servers[i].transport);
    }
    dgraft_memory_hub_close(world.hub);
}

void open_client(const char *servers, dgraft_time_ns timeout_ns, enum client_mode life)
{
    const struct client_config options = {
        servers, world.key_file.kind != 0 ? "key" : NULL, timeout_ns, life, &world_host, world.frontend};
    char why[CLIENT_WHY_BYTES] = "";
    cr_assert_eq(dgraft_client_open_with(&options, &world.client, why, sizeof why), DGRAFT_OK, "%s", why);
}

void elect(dgraft_node_id leader)
{
    for (struct server *server = world.servers; server < world.servers + SERVERS; server++) {
        server->leader = server->disk % 2 == 1 ? leader : server->leader;
    }
}

void start_other(unsigned server, uint64_t cluster)
{
    world.servers[server] = (struct server){.transport = world.servers[server].transport,
                                            .fragments = world.servers[server].fragments,
                                            .cluster = cluster,
                                            .node = server,
                                            .disk = UINT64_C(10) * server,
                                            .leader = server};
}

struct dgraft_key key_of(uint8_t byte)
{
    struct dgraft_key key = {.kind = byte != 0 ? DGRAFT_KEY_CLUSTER : 0};
    memset(key.bytes, byte, sizeof key.bytes);
    return key;
}

void use_keys(uint8_t first, uint8_t second)
{
    const struct dgraft_key keys[2] = {key_of(first), key_of(second)};
    const struct dgraft_seal_options options = {
        .side = DGRAFT_SIDE_SERVER, .key = &keys[0], .other_key = &keys[1], .monitors = true};
    for (struct server *server = world.servers + 1; server < world.servers + SERVERS; server++) {
        cr_assert_eq(server->transport->encrypted ? dgraft_sealed_change_keys(server->transport, &options)
                                                  : dgraft_sealed_open(server->transport, &options, &server->transport),
                     DGRAFT_OK);
    }
}

void run_for(dgraft_time_ns duration_ns)
{
    for (const dgraft_time_ns end_ns = world.now_ns + duration_ns; world.now_ns < end_ns; world.now_ns += 5 * MS) {
        (void)dgraft_client_step(world.client);
        (void)serve_all();
    }
}

void finish(struct client_request *ask)
{
    while (ask->outcome.state == CLIENT_UNDER_WAY) {
        run_for(5 * MS);
    }
    dgraft_client_clear(ask);
}

enum dgraft_kv_end call(uint32_t kind)
{
    static const uint8_t payload[] = {1, 0, 0, 0, 0, 0, 0, 0, 'k'};
    last = (struct client_request){
        .kind = kind, .payload = payload, .payload_bytes = sizeof payload, .server = CLIENT_LEADER};
    cr_assert(dgraft_client_begin(world.client, &last));
    finish(&last);
    return dgraft_client_kv_end(&last);
}

void keep_reading(dgraft_time_ns duration_ns)
{
    for (const dgraft_time_ns end_ns = world.now_ns + duration_ns; world.now_ns < end_ns; world.now_ns += 100 * MS) {
        cr_assert_eq(call(KV_GET), DGRAFT_KV_DONE, "%s", last.outcome.why);
    }
}
