/* A running leader and its follower (small_cluster.h) receive any requests and forwarded commands. Both answer as raftd
 * does, and as a member of replica.h does. The first byte of the input: bit 0, no leader is elected first; bit 1, the
 * nodes do not forward as replicas; bit 2, all frames come from a monitor; bit 3, the program has `accept` and `query`,
 * and bit 2 means a caller instead. Steps follow. Each begins with a byte that has the step (bits 0 to 2), the node (3),
 * and a variant (4 to 7). Numbers and sized bytes are those of input_reader.h:
 *
 *   0, 1  request      kind u8, client, sequence, sized payload; the variant writes a value that is hard to guess
 *   2     answer       kind u8, client, sequence, index, sized payload; the variant is the result
 *   3     FORWARD      stream, offset, after, count u8, then for each item: kind and tag u8, sized payload
 *   4     FORWARD_ACK  stream, time, offset; the variant is the state
 *   5     ABOUT        features u8; with variant 6 or 7 a REPORT of the other node, or of node 3 after its ABOUT:
 *                      first, last, results, digest, version
 *   6     the node's program proposes: session, sequence, sized payload
 *   7     time passes, 40 ms for each variant; with variant 0 the node pauses or continues
 *
 * The stores stay equal, every proposal is answered once, and all that the nodes send is valid. */
#include "node/client/kv/kv_protocol.h"
#include "node/driver/private/driver_private.h"
#include "node/replica/calls/replica_call.h"
#include "node/replica/replica_top.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/small_cluster.h"
#include "tools/common/kv/kv_service.h"

enum { PROPOSALS = 12, FRAME_BYTES = 1400 };

struct proposal {
    struct dgraft_proposal proposal;
    struct iovec piece;
    bool waits;
};

/* What runs on top of a node. */
struct program {
    struct dgraft_replica replica;
    struct replica_operating operating;
    struct kv_service *service;
    struct dgraft_admin *admin;
    struct proposal proposals[PROPOSALS];
};

static struct small_cluster cluster;
static struct program programs[SMALL_NODES];
static struct dgraft_members list;
static bool from_monitor;
static bool from_caller;

static void serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct program *program = context;
    if (request->request.kind >= REPLICA_WHO) {
        dgraft_replica_serve(&program->replica, driver, request);
    } else {
        kv_service_handler(program->service).request(program->service, driver, request);
    }
}

/* In its frame, a payload is followed by padding, which would hide a read beyond its end. */
static void serve_exact(void *admin, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_request_handler handler = dgraft_admin_handler(admin);
    struct dgraft_request exact = *request;
    exact.buffer = dgraft_buffer_new(request->request.payload_bytes);
    require(exact.buffer != NULL);
    if (request->request.payload != NULL) {
        exact.request.payload = memcpy(exact.buffer->bytes, request->request.payload, request->request.payload_bytes);
    }
    handler.request(handler.context, driver, &exact);
    dgraft_buffer_release(exact.buffer);
}

static void note_leader(void *context, const struct dgraft_action_notice *notice)
{
    struct program *program = context;
    if (notice->kind == DGRAFT_NOTICE_LEADER) {
        atomic_store(&program->replica.leader, (unsigned)notice->after);
    }
}

static unsigned count_waiters(const struct caller_list *waiters)
{
    unsigned count = 0;
    for (const struct caller_request *request = waiters->first; request != NULL; request = request->next) {
        require(request->is_waiting && request->timeout_ms != 0);
        count++;
    }
    return count;
}

static bool collect(void *context, struct dgraft_driver *driver)
{
    struct dgraft_replica *replica = context;
    replica->driver = driver;
    dgraft_removed_watch(replica, driver);
    if (replica->pool == NULL) {
        return false;
    }
    dgraft_callers_collect(replica, driver);
    require(replica->callers->waiters.count ==
            count_waiters(&replica->callers->waiters.round) + count_waiters(&replica->callers->waiters.resting));
    return dgraft_callers_has_ready(&replica->pool->callers);
}

static void call_program(void *replica)
{
    dgraft_callers_deliver(replica, dgraft_calls_query);
}

/* Refuses the commands whose last byte is odd. */
static const char *accept_command(void *state, const void *command, size_t size, unsigned version)
{
    (void)state;
    require(version != 0);
    return size > 0 && ((const uint8_t *)command)[size - 1] % 2 != 0 ? "it is odd" : NULL;
}

/* A question of two bytes waits until the time in its last one, in units of 40 ms. */
static void echo_question(void *state, const void *question, size_t size)
{
    (void)state;
    dgraft_replica_reply(question, size);
    if (size == 2 && cluster.now_ns < 40 * SMALL_MS * ((const uint8_t *)question)[1]) {
        dgraft_replica_postpone();
    }
}

static void take_calls(struct dgraft_replica *replica)
{
    replica->program.accept = accept_command;
    replica->program.query = echo_question;
    (void)snprintf(replica->name, sizeof replica->name, "%s", replica->id == 1 ? "fuzz" : "");
    require(dgraft_calls_open(replica));
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void open_program(struct program *program, struct small_node *node)
{
    const struct kv_service_options limits = {.kv = node->kv, .requests_max = 4, .store_bytes_max = 600};
    *program = (struct program){.replica = {.id = node->options.core.self,
                                            .list = &list,
                                            .operating = &program->operating,
                                            .list_checksum = dgraft_members_checksum(&list),
                                            .lock = PTHREAD_MUTEX_INITIALIZER,
                                            .changed = PTHREAD_COND_INITIALIZER,
                                            .host.clock = read_clock},
                                .service = kv_service_new(&limits)};
    require(program->service != NULL);
    program->admin = dgraft_admin_new(&(struct dgraft_admin_options){.requests = {program, serve},
                                                                     .listener = {program, note_leader},
                                                                     .fields = kv_service_fields(program->service)});
    require(program->admin != NULL);
    node->options.requests = (struct dgraft_request_handler){program->admin, serve_exact};
    node->options.listener = dgraft_admin_listener(program->admin);
}

static void close_program(struct program *program)
{
    struct kv_service_stats stats;
    kv_service_stats(program->service, &stats);
    require(stats.under_way == 0 && stats.bytes == 0);
    for (unsigned i = 0; i < PROPOSALS; i++) {
        require(!program->proposals[i].waits);
    }
    const struct call_pool *pool = program->replica.pool;
    require(pool == NULL || (pool->callers.openings == 0 && pool->callers.evictions == 0));
    dgraft_calls_close(&program->replica);
    dgraft_admin_free(program->admin);
    kv_service_free(program->service);
}

/* Returns the header of a frame from the other node. */
static struct dgraft_frame_header header_for(unsigned node, uint16_t type)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(cluster.nodes[node].driver, &status);
    return (struct dgraft_frame_header){.cluster = SMALL_CLUSTER,
                                        .from = 2 - node,
                                        .to = dgraft_node_set_of(1 + node),
                                        .store = SMALL_STORE + 2 - node,
                                        .type = type,
                                        .term = status.core.term};
}

/* Delivers a frame from the other node's address. `body` has zeros after its end. */
static void deliver(unsigned node, const uint8_t *head, size_t head_bytes, const uint8_t *body, size_t body_bytes)
{
    uint8_t frame[FRAME_BYTES];
    struct dgraft_address addresses[SMALL_NODES];
    dgraft_memory_address("node:1", &addresses[0]);
    dgraft_memory_address("node:2", &addresses[1]);
    addresses[1 - node].monitor = from_monitor;
    addresses[1 - node].caller = from_caller;
    memcpy(frame, head, head_bytes);
    memcpy(frame + head_bytes, body, body_bytes);
    dgraft_memory_hub_inject(cluster.hub, &addresses[1 - node], &addresses[node], frame, head_bytes + body_bytes);
}

/* Reads a number for a field whose encoder accepts no more than `most`. */
static uint64_t read_up_to(struct input *input, uint64_t most)
{
    const uint64_t number = input_number(input);
    return number < most ? number : most;
}

static uint32_t read_kind(struct input *input)
{
    const uint32_t kind = input_byte(input) % 32U;
    return kind < 16 ? kind : kind >= 29 ? KV_PUT_IF_ABSENT + kind - 29 : REPLICA_WHO + kind - 16;
}

static uint32_t read_payload(struct input *input, uint8_t *out)
{
    const struct input payload = input_sized(input);
    memcpy(out, payload.at, payload.left);
    return (uint32_t)payload.left;
}

static void send_request(unsigned node, unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = {.cluster = SMALL_CLUSTER};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    uint8_t body[256] = {0};
    size_t padding = 0;
    struct dgraft_client_request request = {.kind = read_kind(input), .payload = body};
    request.client = input_number(input);
    request.sequence = input_number(input);
    request.payload_bytes = read_payload(input, body);
    if (variant == 1) {
        dgraft_put_u64(body, programs[node].replica.list_checksum);
    } else if (variant == 2) {
        dgraft_put_u64(body + 8, 300 * SMALL_MS); /* a backup's ticket */
    } else if (variant == 3) {
        dgraft_put_u64(body + 8, SMALL_CLUSTER); /* of an upgrade */
    } else if ((variant == 4 || variant == 5) && caller_kind_is_known(request.kind)) {
        request.sequence = DGRAFT_SESSION_BLOCKS_FROM + request.sequence % 256;
        if (variant == 5) {
            dgraft_put_u32(body, caller_program_sum("fuzz"));
        }
    }
    const size_t head_bytes = dgraft_frame_encode_request(&header, &request, head, &padding);
    deliver(node, head, head_bytes, body, request.payload_bytes + padding);
}

static void send_answer(unsigned node, unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_for(node, DGRAFT_FRAME_CLIENT_ANSWER);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    uint8_t body[256] = {0};
    size_t padding = 0;
    struct dgraft_client_answer answer = {.kind = read_kind(input), .payload = body, .result = 1 + variant % 6};
    answer.client = input_number(input);
    answer.sequence = input_number(input);
    answer.index = read_up_to(input, DGRAFT_RECORD_NUMBER_MAX);
    answer.payload_bytes = read_payload(input, body);
    const size_t head_bytes = dgraft_frame_encode_answer(&header, &answer, head, &padding);
    deliver(node, head, head_bytes, body, answer.payload_bytes + padding);
}

static void send_forward(unsigned node, struct input *input)
{
    const struct dgraft_frame_header header = header_for(node, DGRAFT_FRAME_FORWARD);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    uint8_t items[4 * (DGRAFT_FORWARD_ITEM_HEAD_BYTES + 256)] = {0};
    struct dgraft_forward forward = {.stream = input_number(input), .items = items};
    forward.offset = read_up_to(input, UINT64_MAX / 2);
    forward.after = read_up_to(input, UINT64_MAX / 2);
    for (unsigned count = input_byte(input) % 5U; count > 0; count--) {
        uint8_t *item = items + forward.items_bytes;
        const uint8_t what = input_byte(input);
        const uint32_t size = read_payload(input, item + DGRAFT_FORWARD_ITEM_HEAD_BYTES);
        dgraft_put_u32(item, size);
        dgraft_put_u16(item + 4, what % 2 == 0 ? DGRAFT_ENTRY_COMMAND : DGRAFT_ENTRY_SESSION);
        dgraft_put_u16(item + 6, what / 2);
        forward.items_bytes += (uint32_t)dgraft_forward_item_bytes(size);
    }
    deliver(node, head, dgraft_frame_encode_forward(&header, &forward, head), items, forward.items_bytes);
}

static void send_ack(unsigned node, unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_for(node, DGRAFT_FRAME_FORWARD_ACK);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_forward ack = {.stream = input_number(input), .state = 1 + variant % 3};
    ack.sent_at_ns = cluster.now_ns - input_number(input) * SMALL_MS;
    ack.offset = input_number(input);
    deliver(node, head, dgraft_frame_encode_forward(&header, &ack, head), head, 0);
}

static void send_about(unsigned node, unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_for(node, DGRAFT_FRAME_ABOUT);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const uint8_t features = input_byte(input);
    const struct dgraft_about about = {.understands = (features & 7) << 1 | DGRAFT_UNDERSTANDS_ABOUT,
                                       .instance = features >> 3 & 3,
                                       .birth = features >> 5 & 1,
                                       .knows_store = features >> 6 == 0 ? 0 : SMALL_STORE + (features >> 6),
                                       .settled = (enum dgraft_settled)(variant % 3),
                                       .asks = variant >= 8};
    deliver(node, head, dgraft_frame_encode_about(&header, &about, head), head, 0);
}

/* Node 3 never runs, so an upgrade succeeds only after a report in its name. */
static void send_report(unsigned node, dgraft_node_id from, struct input *input)
{
    struct dgraft_frame_header header = header_for(node, DGRAFT_FRAME_REPORT);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_report report = {.instance = 1};
    report.checkpoint.first = 1 + read_up_to(input, DGRAFT_RECORD_NUMBER_MAX - 1);
    report.checkpoint.last = read_up_to(input, DGRAFT_RECORD_NUMBER_MAX);
    report.checkpoint.results = input_number(input);
    report.checkpoint.digest = input_number(input);
    report.checkpoint.has_digest = report.checkpoint.digest != 0;
    report.version = 1 + (uint32_t)read_up_to(input, UINT32_MAX - 1);
    header.from = from;
    header.store = SMALL_STORE + from;
    const struct dgraft_about about = {
        .understands = 15, .instance = 1, .knows_store = SMALL_STORE + 1 + node, .settled = DGRAFT_SETTLED};
    if (from == 3) {
        deliver(node, head, dgraft_frame_encode_about(&header, &about, head), head, 0);
    }
    deliver(node, head, dgraft_frame_encode_report(&header, &report, head), head, 0);
}

static void note_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    struct proposal *proposal = context;
    require(proposal->waits && answer->fate >= DGRAFT_PROPOSAL_COMMITTED);
    proposal->waits = false;
}

static void propose(unsigned node, unsigned variant, struct input *input)
{
    static uint8_t large[3000]; /* more than a datagram holds */
    struct proposal *slot = programs[node].proposals;
    const uint64_t session = input_number(input);
    const uint64_t sequence = input_number(input);
    const struct input payload = input_sized(input);
    while (slot->waits && slot < programs[node].proposals + PROPOSALS - 1) {
        slot++;
    }
    if (slot->waits) {
        return;
    }
    slot->piece = variant >= 8 ? (struct iovec){large, sizeof large}
                               : (struct iovec){(void *)(uintptr_t)payload.at, payload.left};
    slot->proposal = (struct dgraft_proposal){.pieces = &slot->piece,
                                              .piece_count = 1,
                                              .tag = (uint16_t)(variant % 4),
                                              .context = slot,
                                              .answered = note_answer,
                                              .session = session,
                                              .sequence = sequence};
    slot->waits = dgraft_driver_propose(cluster.nodes[node].driver, &slot->proposal) == DGRAFT_OK;
}

static void step(struct input *input)
{
    const uint8_t first = input_byte(input);
    const unsigned node = first >> 3 & 1;
    const unsigned variant = first >> 4;
    switch (first & 7) {
    case 2:
        send_answer(node, variant, input);
        break;
    case 3:
        send_forward(node, input);
        break;
    case 4:
        send_ack(node, variant, input);
        break;
    case 5:
        if (variant == 6 || variant == 7) {
            send_report(node, variant == 6 ? 2 - node : 3, input);
        } else {
            send_about(node, variant, input);
        }
        break;
    case 6:
        propose(node, variant, input);
        break;
    case 7:
        cluster.nodes[node].paused = cluster.nodes[node].paused != (variant == 0);
        small_cluster_pass(&cluster, 40 * SMALL_MS * variant);
        break;
    default:
        send_request(node, variant, input);
    }
    small_cluster_pass(&cluster, 10 * SMALL_MS);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    const uint8_t flags = input_byte(&input);
    require(dgraft_members_parse("1=node:1,2=node:2,3=node:3,4=node:4", &list, NULL, 0) == DGRAFT_OK);
    small_cluster_init(&cluster);
    from_monitor = (flags & 12) == 4;
    from_caller = (flags & 12) == 12;
    for (unsigned i = 0; i < SMALL_NODES; i++) {
        open_program(&programs[i], &cluster.nodes[i]);
        if ((flags & 8) != 0) {
            take_calls(&programs[i].replica);
        }
        cluster.nodes[i].options.transport->encrypted = (flags & 4) != 0; /* only then does it know its senders */
    }
    small_cluster_start(&cluster);
    for (unsigned i = 0; i < SMALL_NODES && (flags & 2) == 0; i++) {
        const struct driver_upper_layer caller = {.collect = collect,
                                                  .deliver = call_program,
                                                  .answered = dgraft_operate_take_answer,
                                                  .context = &programs[i].replica};
        dgraft_driver_set_upper_layer(cluster.nodes[i].driver, &caller);
    }
    if ((flags & 1) == 0) {
        small_cluster_pass(&cluster, 400 * SMALL_MS);
        require(atomic_load(&programs[1].replica.leader) == 1);
    }
    while (input.left > 0) {
        step(&input);
    }
    small_cluster_close(&cluster);
    for (unsigned i = 0; i < SMALL_NODES; i++) {
        close_program(&programs[i]);
    }
    return 0;
}
