/* A running node that hears anything, in any order: node 1 of three, whose disk is in memory, while the input speaks
 * for the other two and for strangers, passes the time, fails the power. The input is a list of steps:
 *
 *   1 byte   what
 *   0        time u8 (10 ms each, 630 at the most)
 *   1 to 3   datagram: size u8, bytes; as they are, or made to fit as a frame, or as a fragment (magic, length,
 * checksum) 4        message: type u8, from u8, term, then its fields, and what follows it (hostile_message.h) 5 the
 * newest datagram once more, or an own wish: u8 6        the disk works on, or does not: u8 7        the power fails;
 * u8 says what of the unsynced reached the disk. Then the node starts again
 *
 * Peers that lie can make Raft lose what it committed (docs/security.md); a node keeps its own promises all the same:
 * its term never falls and it votes once in a term, also after a crash; what it acknowledged is on its disk; commit
 * does not fall, and entries are applied in order and once; memory is bounded; the rules that the core itself checks
 * hold.
 */
#include "tests/fuzz/support/hostile_message.h"
#include "tests/unit/storage/memory_fs.h"

#include <dgraft/driver.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define MS            UINT64_C(1000000)
#define CACHE_BYTES   8192u
#define MEMORY_MAX    (256u * 1024)       /* records lie in chunks of 64 KiB */
#define FRAGMENTS_MAX (64u * 1024 * 1024) /* the driver's own bound */

enum { INBOX = 64, DATAGRAM_BYTES = 4096, PROPOSALS = 8, WISHES = 8 };

struct wish {
    struct dgraft_proposal proposal;
    struct dgraft_read read;
    struct iovec piece;
    unsigned waits_for; /* callbacks to come */
};

struct scene {
    struct dgraft_memory_hub *hub;
    struct memory_fs *disk;
    struct dgraft_transport *transport;
    struct dgraft_driver *driver;
    dgraft_time_ns now_ns;
    bool stalls;
    uint8_t newest[DATAGRAM_BYTES]; /* datagram that arrived */
    size_t newest_bytes;
    struct dgraft_address newest_from;
    struct wish wishes[WISHES];
    struct dgraft_transfer transfer;
    struct dgraft_change change;
    bool transfers;
    bool changes;
    /* What it has promised; the first three outlive a crash. */
    dgraft_term term;
    dgraft_term voted_in;
    dgraft_node_set voted_for;
    dgraft_index acknowledged;
    dgraft_index commit;
    dgraft_index applied;
};

static struct memory_fs *formatted;

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct scene *scene = context;
    for (size_t i = 0; i < count; i++) {
        require(entries[i].position.index > scene->applied);
        scene->applied = entries[i].position.index;
    }
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    const struct scene *scene = context;
    return dgraft_snapshot_write(writer, &scene->applied, sizeof scene->applied);
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    struct scene *scene = context;
    if (size != sizeof scene->applied) {
        return false;
    }
    memcpy(&scene->applied, bytes, size);
    return true;
}

/* What the node says: a vote is for one in a term, the term that it names never falls. */
static void listen(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                   const uint8_t *bytes, size_t size)
{
    static struct dgraft_entry entries[DGRAFT_FRAME_ENTRIES_MAX];
    struct scene *scene = context;
    struct dgraft_frame frame;
    (void)from;
    (void)to;
    for (size_t at = 0; at < size && !dgraft_fragments_claims(bytes, size); at += frame.frame_bytes) {
        require(dgraft_frame_decode(bytes + at, size - at, entries, DGRAFT_FRAME_ENTRIES_MAX, &frame) == DGRAFT_ACCEPT);
        const bool campaigns = frame.header.type == DGRAFT_MESSAGE_VOTE_REQUEST;
        if (campaigns || frame.header.type == DGRAFT_MESSAGE_VOTE_GRANT) {
            const dgraft_node_set whom = campaigns ? dgraft_node_set_of(1) : frame.header.to;
            const dgraft_term term = campaigns ? frame.message.u.vote_request.term : frame.message.u.vote_reply.term;
            require(term >= scene->voted_in && (term > scene->voted_in || whom == scene->voted_for));
            scene->voted_in = term;
            scene->voted_for = whom;
        }
        if (frame.header.type == DGRAFT_MESSAGE_APPEND_ACK) {
            scene->acknowledged = frame.message.u.append_ack.match;
        }
    }
}

static void requested(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_client_answer answer = {.client = request->request.client,
                                                .sequence = request->request.sequence,
                                                .kind = request->request.kind,
                                                .result = DGRAFT_CLIENT_OK,
                                                .payload = request->request.payload,
                                                .payload_bytes = request->request.payload_bytes};
    (void)context;
    dgraft_driver_answer(driver, &request->source, &answer);
}

static void start(struct scene *scene)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_driver_options options = {
        .fs = memory_fs_seam(scene->disk),
        .directory = "node",
        .storage = {.segment_bytes = 8192},
        .transport = scene->transport,
        .machine = {.context = scene, .apply = apply, .snapshot = save, .restore = restore},
        .requests = {.context = scene, .request = requested},
        .cache_bytes_max = CACHE_BYTES,
        .proposals_max = PROPOSALS,
        .snapshot_every = 16,
        .fragment_seed = scene->now_ns,
        .check_invariants = true};
    dgraft_config_defaults(&options.core, 1);
    options.core.uncommitted_bytes_max = CACHE_BYTES;
    options.core.compact_tail = 4;
    options.core.compact_slow_max = 8;
    scene->applied = 0;
    scene->commit = 0;
    require(dgraft_driver_open(&options, scene->now_ns, &scene->driver, &why) == DGRAFT_OK);
}

/* Looks at all that it promises by itself, whatever it was told. */
static void check(struct scene *scene)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(scene->driver, &status);
    require(status.core.term >= scene->term && status.core.commit >= scene->commit);
    require(scene->applied <= status.core.commit && status.core.commit <= status.core.last.index);
    scene->term = status.core.term;
    scene->commit = status.core.commit;
    if (scene->acknowledged > status.core.last.index) { /* a leader of a later term took it away */
        scene->acknowledged = status.core.last.index;
    }
    require(status.cache_bytes <= MEMORY_MAX);
    require(status.fragments.incoming_bytes <= FRAGMENTS_MAX && status.fragments.outgoing_bytes <= FRAGMENTS_MAX);
    require(status.proposals_waiting <= PROPOSALS);
}

/* Turns the node until it waits for time or for somebody; the disk's work is done unless it stalls. */
static void turn(struct scene *scene)
{
    for (int i = 0; i < 4; i++) {
        dgraft_driver_turn(scene->driver, scene->now_ns, scene->now_ns);
        if (scene->stalls) {
            break;
        }
        dgraft_driver_perform(scene->driver);
        (void)dgraft_driver_file_work(scene->driver);
        if (dgraft_driver_wake_at(scene->driver) > scene->now_ns) {
            break;
        }
    }
}

/* Lets time pass: turns whenever the node wants to be woken, but not more often than every 10 ms. */
static void pass(struct scene *scene, dgraft_time_ns duration_ns)
{
    const dgraft_time_ns end_ns = scene->now_ns + duration_ns;
    while (scene->now_ns < end_ns) {
        const dgraft_time_ns at_ns = dgraft_driver_wake_at(scene->driver);
        const dgraft_time_ns next_ns = at_ns > scene->now_ns + 10 * MS ? at_ns : scene->now_ns + 10 * MS;
        scene->now_ns = next_ns < end_ns ? next_ns : end_ns;
        turn(scene);
    }
}

static void arrive(struct scene *scene, const uint8_t *bytes, size_t size, dgraft_node_id from)
{
    struct dgraft_address to;
    char name[16];
    (void)snprintf(name, sizeof name, "node:%u", from);
    dgraft_memory_address(name, &scene->newest_from);
    dgraft_memory_address("node:1", &to);
    scene->newest_bytes = size < sizeof scene->newest ? size : sizeof scene->newest;
    memmove(scene->newest, bytes, scene->newest_bytes);
    dgraft_memory_hub_inject(scene->hub, &scene->newest_from, &to, scene->newest, scene->newest_bytes);
    pass(scene, 10 * MS);
}

static size_t arrive_bytes(struct scene *scene, unsigned what, const uint8_t *data, size_t size)
{
    uint8_t bytes[256];
    const size_t length = data[0] < size - 1 ? data[0] : size - 1;
    memcpy(bytes, data + 1, length);
    if (what != 1 && length >= 16) {
        dgraft_put_u32(bytes, what == 2 ? DGRAFT_FRAME_MAGIC : DGRAFT_FRAGMENT_MAGIC);
        dgraft_put_u32(bytes + 4, (uint32_t)length);
        dgraft_put_u64(bytes + 8, XXH3_64bits_withSeed(bytes + 16, length - 16, dgraft_get_u64(bytes)));
    }
    arrive(scene, bytes, length, 2);
    return 1 + length;
}

static size_t arrive_message(struct scene *scene, const uint8_t *data, size_t size)
{
    uint8_t bytes[HOSTILE_BYTES_MAX];
    struct dgraft_driver_status status;
    size_t used = 0;
    dgraft_driver_status(scene->driver, &status);
    const struct hostile_view view = {.cluster = status.identity.cluster, .core = &status.core};
    const size_t length = hostile_message(&view, data, size, &used, bytes);
    if (length > 0) {
        arrive(scene, bytes, length, 2 + data[0] % 2);
    }
    return used;
}

static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct wish *wish = context;
    require(wish->waits_for > 0 && answer->fate >= DGRAFT_PROPOSAL_COMMITTED);
    wish->waits_for--;
}

static void proposal_released(void *context)
{
    struct wish *wish = context;
    require(wish->waits_for > 0);
    wish->waits_for--;
}

static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct wish *wish = context;
    (void)status;
    require(wish->waits_for == 1 && leader <= DGRAFT_NODE_ID_MAX);
    wish->waits_for = 0;
}

static void transfer_ended(void *context, enum dgraft_outcome how, dgraft_node_id leader)
{
    struct scene *scene = context;
    (void)how;
    (void)leader;
    require(scene->transfers);
    scene->transfers = false;
}

static void change_answered(void *context, const struct dgraft_change_answer *answer)
{
    struct scene *scene = context;
    (void)answer;
    require(scene->changes);
    scene->changes = false;
}

/* A proposal, in a session or not, or a read. */
static void wish_for(struct scene *scene, unsigned which)
{
    static uint8_t payload[2000]; /* more and less than is copied */
    struct wish *wish = scene->wishes;
    while (wish < scene->wishes + WISHES && wish->waits_for > 0) {
        wish++;
    }
    if (wish == scene->wishes + WISHES) {
        return;
    }
    enum dgraft_status status;
    const unsigned value = which / 8;
    wish->piece = (struct iovec){.iov_base = payload, .iov_len = value % 2 == 0 ? 8 : sizeof payload};
    wish->proposal = (struct dgraft_proposal){.pieces = &wish->piece,
                                              .piece_count = 1,
                                              .context = wish,
                                              .answered = proposal_answered,
                                              .released = proposal_released};
    wish->read = (struct dgraft_read){.context = wish, .ready = read_ready};
    wish->waits_for = which % 8 == 3 ? 1 : 2;
    if (which % 8 == 3) {
        status = dgraft_driver_read(scene->driver, &wish->read);
    } else if (which % 8 == 4) {
        status = dgraft_driver_session_open(scene->driver, &wish->proposal, (value + 1) * 100 * MS);
    } else {
        wish->proposal.session = which % 8 == 2 ? value + 1 : 0;
        wish->proposal.sequence = value + 1;
        status = dgraft_driver_propose(scene->driver, &wish->proposal);
    }
    wish->waits_for = status == DGRAFT_OK ? wish->waits_for : 0;
}

static void repeat_or_wish(struct scene *scene, unsigned which)
{
    const dgraft_node_id member = 1 + which / 8 % 5;
    if (which % 8 == 0) {
        arrive(scene, scene->newest, scene->newest_bytes, 2 + which / 8 % 2);
    } else if (which % 8 == 5 && !scene->transfers) {
        scene->transfer = (struct dgraft_transfer){.context = scene, .target = member - 1, .ended = transfer_ended};
        scene->transfers = dgraft_driver_transfer(scene->driver, &scene->transfer) == DGRAFT_OK;
    } else if (which % 8 == 6 && !scene->changes) {
        scene->change =
            (struct dgraft_change){.kind = (enum dgraft_change_kind)(DGRAFT_CHANGE_ADD_LEARNER + which / 40),
                                   .member = member,
                                   .address = "node:4",
                                   .context = scene,
                                   .answered = change_answered};
        scene->changes = dgraft_driver_change(scene->driver, &scene->change) == DGRAFT_OK;
    } else if (which % 8 == 7) {
        (void)dgraft_driver_snapshot(scene->driver);
    } else {
        wish_for(scene, which);
    }
    pass(scene, 10 * MS);
}

static bool kept(void *context, size_t which)
{
    return (*(const uint8_t *)context >> which % 8 & 1) != 0;
}

static void fail_power(struct scene *scene, uint8_t pattern)
{
    struct dgraft_driver_status status;
    dgraft_driver_abandon(scene->driver);
    struct memory_fs *image = memory_fs_crash(scene->disk, kept, &pattern);
    memory_fs_free(scene->disk);
    scene->disk = image;
    scene->stalls = false;
    scene->transfers = false;
    scene->changes = false;
    memset(scene->wishes, 0, sizeof scene->wishes);
    start(scene);
    dgraft_driver_status(scene->driver, &status);
    require(status.core.last.index >= scene->acknowledged);
    require(status.core.term >= scene->voted_in);
    scene->term = status.core.term;
}

static size_t step(struct scene *scene, const uint8_t *data, size_t size)
{
    const unsigned what = data[0] % 8;
    const uint8_t value = data[1];
    switch (what) {
    case 0:
        pass(scene, value % 64u * 10 * MS);
        return 2;
    case 1:
    case 2:
    case 3:
        return 1 + arrive_bytes(scene, what, data + 1, size - 1);
    case 4:
        return 1 + arrive_message(scene, data + 1, size - 1);
    case 5:
        repeat_or_wish(scene, value);
        return 2;
    case 6:
        scene->stalls = value % 2 != 0;
        return 2;
    default:
        fail_power(scene, value);
        return 2;
    }
}

/* The directory of node 1 of three voters. */
static struct memory_fs *format(void)
{
    static const struct dgraft_identity identity = {.cluster = 77, .node = 1, .store = 1001, .cluster_name = "fuzz"};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    struct memory_fs *disk = memory_fs_new();
    struct dgraft_why why;
    hostile_members(3, bytes + DGRAFT_RECORD_HEADER_BYTES, &record.entry.payload_bytes);
    record.entry.checksum = dgraft_crc32c(0, bytes + DGRAFT_RECORD_HEADER_BYTES, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    require(dgraft_storage_format(memory_fs_seam(disk), "node", &identity, &first, 1, &why) == DGRAFT_OK);
    return disk;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct scene scene;
    formatted = formatted == NULL ? format() : formatted;
    memset(&scene, 0, sizeof scene);
    scene.disk = memory_fs_copy(formatted);
    scene.hub = dgraft_memory_hub_open(listen, &scene);
    scene.now_ns = MS;
    require(dgraft_memory_open(scene.hub, "node:1", DATAGRAM_BYTES, INBOX, &scene.transport) == DGRAFT_OK);
    start(&scene);
    for (size_t at = 0; size - at >= 2;) {
        at += step(&scene, data + at, size - at);
        check(&scene);
    }
    scene.stalls = false;
    dgraft_driver_close(scene.driver);
    for (unsigned i = 0; i < WISHES; i++) {
        require(scene.wishes[i].waits_for == 0);
    }
    require(!scene.transfers && !scene.changes);
    scene.transport->ops->close(scene.transport);
    dgraft_memory_hub_close(scene.hub);
    memory_fs_free(scene.disk);
    return 0;
}
