/* The forwarder and the comparison of checkpoints receive any FORWARD, FORWARD_ACK and REPORT. Opening a node takes
 * milliseconds, so one leader (small_cluster.h) is opened once and never runs again. Each input starts from a copy of
 * these modules, and plays the core itself. fuzz_service.c sends the same frames to running nodes.
 *
 * Each step begins with a byte that has the step (bits 0 to 2) and a variant. Numbers are those of input_reader.h:
 *
 *   0  FORWARD       offset, after, sized items          4  own checkpoint  first, length, results, digest
 *   1  FORWARD_ACK   age, offset                         5  REPORT          the same, and a version
 *   2  own command   size u8                             6  time passes
 *   3  the oldest command ends, or the leader changes    7  ABOUT, or a poll of the members' versions
 *
 * Each command ends once, and all frames and records that the node makes are valid. */
#include "node/driver/driver_top.h"
#include "node/driver/peers/peers_parts.h"
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/small_cluster.h"

enum { COMMANDS = 16, ITEMS_BYTES = 256 };

static struct small_cluster cluster;
static struct dgraft_driver *driver;
static struct dgraft_driver settled;
static struct driver_command commands[COMMANDS];
static struct iovec pieces[COMMANDS];
static unsigned submitted;
static unsigned ended;

static struct dgraft_frame_header header_from(dgraft_node_id from, uint16_t type)
{
    return (struct dgraft_frame_header){.cluster = SMALL_CLUSTER,
                                        .from = from,
                                        .to = dgraft_node_set_of(1),
                                        .store = SMALL_STORE + from,
                                        .type = type,
                                        .term = driver->forwarder.term};
}

/* Appends at most `room` items, checks their records, and removes them again. */
static void append_items(dgraft_node_id from, const struct dgraft_forward *forward, uint32_t room)
{
    struct dgraft_event event;
    struct dgraft_record record;
    const dgraft_index first = driver->log.cache.end;
    dgraft_forwarder_begin_intake(&driver->forwarder, from, forward);
    while (dgraft_forwarder_next_event(&driver->forwarder, &event)) {
        const struct dgraft_action_write write = {.first = first,
                                                  .entry_term = driver->forwarder.term,
                                                  .count = event.u.propose.count < room ? event.u.propose.count : room};
        dgraft_forwarder_add_checksums(&driver->forwarder);
        if (write.count > 0) {
            dgraft_forwarder_encode(&driver->forwarder, &write);
        }
        for (uint32_t i = write.count; i-- > 0;) {
            const struct log_cache_slot slot = dgraft_log_cache_pop(&driver->log.cache);
            size_t size = dgraft_record_bytes(slot.entry.payload_bytes);
            require(dgraft_record_decode(slot.record, size, &record, &size) == DGRAFT_ACCEPT);
            require(record.entry.checksum == event.u.propose.entries[i].checksum);
            dgraft_buffer_release(slot.buffer);
        }
        room -= write.count;
    }
    dgraft_forwarder_acknowledge(&driver->forwarder);
}

static void deliver_frame(const uint8_t *bytes, size_t size, uint32_t room)
{
    struct dgraft_frame frame;
    uint8_t *exact = exact_copy(bytes, size);
    if (dgraft_frame_decode(exact, size, NULL, 0, &frame) != DGRAFT_ACCEPT) {
        frame.header.type = 0;
    }
    if (frame.header.type == DGRAFT_FRAME_FORWARD) {
        append_items(frame.header.from, &frame.forward, room);
    } else if (frame.header.type == DGRAFT_FRAME_FORWARD_ACK) {
        dgraft_forwarder_take_ack(&driver->forwarder, &frame.forward);
    } else if (frame.header.type == DGRAFT_FRAME_REPORT) {
        dgraft_applier_take_report(&driver->applier, &frame);
    }
    free(exact);
}

static void receive_forward(unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_from(2 + variant % 2, DGRAFT_FRAME_FORWARD);
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX + ITEMS_BYTES];
    struct dgraft_forward forward = {.stream = variant >> 1 & 1, .offset = input_number(input) & INT64_MAX};
    forward.after = input_number(input) & INT64_MAX;
    const struct input items = input_sized(input);
    forward.items = items.at;
    forward.items_bytes = (uint32_t)items.left / 8 * 8;
    const size_t head_bytes = dgraft_frame_encode_forward(&header, &forward, bytes);
    memcpy(bytes + head_bytes, items.at, forward.items_bytes);
    deliver_frame(bytes, head_bytes + forward.items_bytes, variant >> 2);
}

static void receive_ack(unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_from(2, DGRAFT_FRAME_FORWARD_ACK);
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_forward ack = {.stream = variant < 30 ? driver->base.options.fragment_seed : 0,
                                 .state = 1 + variant % 3};
    ack.sent_at_ns = driver->base.now_ns - input_number(input) * SMALL_MS;
    ack.offset = input_number(input) << variant / 4;
    deliver_frame(bytes, dgraft_frame_encode_forward(&header, &ack, bytes), 0);
}

static bool note_end(struct driver_command *command, const struct dgraft_proposal_answer *answer)
{
    require(command->context != NULL && answer->fate >= DGRAFT_PROPOSAL_COMMITTED);
    command->context = NULL;
    ended++;
    return command->tag == 0;
}

static void submit_command(unsigned variant, struct input *input)
{
    static uint8_t payload[1024];
    if (submitted == COMMANDS) {
        return;
    }
    const uint32_t size = 4U * input_byte(input);
    pieces[submitted] = (struct iovec){payload, size};
    commands[submitted] = (struct driver_command){.state = COMMAND_UNSENT,
                                                  .bytes = size,
                                                  .pieces = &pieces[submitted],
                                                  .piece_count = 1,
                                                  .tag = variant % 2,
                                                  .context = &cluster,
                                                  .head = {variant / 4, 1 + variant / 2 % 2},
                                                  .ended = note_end};
    dgraft_forwarder_submit(&driver->forwarder, &commands[submitted++]);
}

static void play_core(unsigned variant)
{
    struct forwarder *forwarder = &driver->forwarder;
    struct driver_command *oldest = forwarder->first;
    if (variant < 4) {
        dgraft_forwarder_take_notice(forwarder,
                                     &(struct dgraft_action_notice){.kind = DGRAFT_NOTICE_LEADER, .after = variant});
    } else if (variant == 4 || oldest == NULL) {
        dgraft_forwarder_note_snapshot(forwarder);
    } else if (oldest->head.session == 0) {
        dgraft_forwarder_note_session(forwarder, 100 + forwarder->sessions.draws, oldest->session->entry);
    } else {
        dgraft_forwarder_finish(forwarder, oldest, &(struct dgraft_proposal_answer){.fate = DGRAFT_PROPOSAL_COMMITTED});
    }
}

static struct dgraft_checkpoint read_checkpoint(struct input *input)
{
    struct dgraft_checkpoint checkpoint = {.first = 1 + input_number(input) % DGRAFT_RECORD_NUMBER_MAX};
    checkpoint.last = (checkpoint.first + input_number(input)) % DGRAFT_RECORD_NUMBER_MAX;
    checkpoint.results = input_number(input);
    checkpoint.digest = input_number(input);
    checkpoint.has_digest = checkpoint.digest != 0;
    return checkpoint;
}

static void receive_report(unsigned variant, struct input *input)
{
    const struct dgraft_frame_header header = header_from(2 + variant % 4, DGRAFT_FRAME_REPORT);
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_report report = {.checkpoint = read_checkpoint(input), .instance = 1 + variant / 16};
    report.version = 1 + (uint32_t)(input_number(input) % UINT32_MAX);
    deliver_frame(bytes, dgraft_frame_encode_report(&header, &report, bytes), 0);
}

/* Sets what an ABOUT leaves behind: the frame itself would step the core. */
static void note_about(unsigned variant)
{
    const dgraft_node_id id = 2 + variant % 2;
    struct peer_handshake *handshake = &driver->peers.of[id].handshake;
    *handshake = settled.peers.of[2].handshake;
    handshake->disk_id = SMALL_STORE + id;
    handshake->about_at_ns = driver->base.now_ns;
    handshake->about.instance = 1 + (variant >> 1 & 1);
    handshake->about.understands = (variant & 4) != 0 ? 0 : handshake->about.understands;
    dgraft_peers_note_instance(&driver->peers, id, handshake->about.instance);
}

static void run_step(struct input *input)
{
    const uint8_t first = input_byte(input);
    const unsigned variant = first >> 3;
    struct dgraft_checkpoint own;
    switch (first & 7) {
    case 0:
        receive_forward(variant, input);
        break;
    case 1:
        receive_ack(variant, input);
        break;
    case 2:
        submit_command(variant, input);
        break;
    case 3:
        play_core(variant);
        break;
    case 4:
        own = read_checkpoint(input);
        dgraft_comparison_add_own(&driver->applier.checkpoints.comparison, &own);
        break;
    case 5:
        receive_report(variant, input);
        break;
    case 6:
        driver->base.now_ns += SMALL_MS * variant * variant * 2;
        dgraft_applier_compare(&driver->applier);
        break;
    default:
        if (variant < 16) {
            note_about(variant);
        } else {
            (void)dgraft_peers_poll_version(&driver->peers, variant % 4, settled.base.now_ns, 0);
        }
    }
}

static void reset_modules(void)
{
    if (driver == NULL) {
        small_cluster_init(&cluster);
        small_cluster_start(&cluster);
        small_cluster_pass(&cluster, 500 * SMALL_MS);
        driver = cluster.nodes[0].driver;
        require(driver->base.leads);
        settled = *driver;
    }
    memset(driver->forwarder.sessions.all, 0, driver->forwarder.sessions.count * sizeof(struct forward_session));
    settled.forwarder.stream.frames = driver->forwarder.stream.frames;
    driver->forwarder = settled.forwarder;
    driver->peers = settled.peers;
    driver->applier.checkpoints = settled.applier.checkpoints;
    driver->base.now_ns = settled.base.now_ns;
    submitted = ended = 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dgraft_forward own;
    struct dgraft_comparison comparison = {.compared = 0};
    reset_modules();
    for (struct input input = {data, size}; input.left > 0;) {
        size_t budget = 4096;
        run_step(&input);
        while (dgraft_forwarder_send(&driver->forwarder, &budget, &own)) {
            append_items(1, &own, 4);
        }
        require(driver->forwarder.stream.acked <= driver->forwarder.stream.end);
    }
    dgraft_applier_report_comparison(&driver->applier, &comparison);
    require(comparison.states.members == 0 || comparison.why[0] != '\0');
    dgraft_forwarder_end(&driver->forwarder);
    require(ended == submitted);
    return 0;
}
