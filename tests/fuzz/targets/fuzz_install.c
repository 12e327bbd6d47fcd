/* A follower with raftd's store (small_cluster.h) receives and installs snapshots. The input plays its leader. Each step
 * begins with a byte that has the step (bits 0 to 2) and a variant:
 *
 *   0  makes a snapshot: index u8, sized value          4  time passes
 *   1  changes a byte: offset u16, byte; an even        5  a call of the disk fails, or the store cannot begin to load
 *      variant corrects the digest                      6  the power fails
 *   2  sends all of it, in chunks                       7  any message (hostile_message.h)
 *   3  sends one chunk: offset / 8 u8, size u8
 *
 * The commit index never falls, and an unchanged snapshot that is sent to a new node is installed with its value. */
#include "node/state/snapshot_state.h"
#include "tests/fuzz/support/hostile_message.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/small_cluster.h"
#include "tools/common/kv/kv_snapshot.h"

#include <errno.h>

static struct small_cluster cluster;
static struct small_node *const node = &cluster.nodes[0];
static struct dgraft_driver_status status;

static struct leader {
    struct dgraft_snapshot_writer writer;
    struct dgraft_snapshot snapshot;
    uint64_t store_digest;
    bool must_install;
    bool disturbed; /* there was a step other than making a snapshot */
    bool changed;   /* a snapshot, so that a start may refuse it */
    unsigned refused_loads;
} leader;

static void *begin_load(void *context, uint64_t size)
{
    if (leader.refused_loads > 0) {
        leader.refused_loads--;
        return NULL;
    }
    return kv_load_begin(context, size);
}

static void make_snapshot(unsigned variant, struct input *input)
{
    const dgraft_index index = 3U + input_byte(input);
    const struct input value = input_sized(input);
    struct sessions sessions = {.upgraded_to = variant % 4 < 2 ? 0 : variant % 4};
    struct kv *store = kv_new();
    require(store != NULL && dgraft_sessions_reserve(&sessions));
    require(kv_items_put(store->items, &(struct kv_pair){.key = (const uint8_t *)"k",
                                                         .key_bytes = 1,
                                                         .value = value.at,
                                                         .value_bytes = (uint32_t)value.left}));
    if (variant % 4 == 1) {
        dgraft_sessions_open(&sessions, 2, 1000 * SMALL_MS);
    }
    leader.writer.size = 0;
    require(dgraft_snapshot_state_begin(&leader.writer, 1, &status.members, &sessions));
    void *saving = kv_save_begin(store);
    while (kv_save_piece(store, saving, &leader.writer) == DGRAFT_SAVE_MORE) {
    }
    kv_save_end(store, saving);
    leader.snapshot = (struct dgraft_snapshot){
        {index, 2 + variant / 4}, leader.writer.size, dgraft_snapshot_digest(leader.writer.bytes, leader.writer.size)};
    leader.store_digest = kv_items_digest(store->items);
    leader.must_install = sessions.upgraded_to <= KV_VERSION;
    dgraft_sessions_free(&sessions);
    kv_free(store);
}

static void change_snapshot(unsigned variant, struct input *input)
{
    size_t offset = input_byte(input);
    offset += (size_t)input_byte(input) << 8;
    leader.writer.bytes[offset % leader.writer.size] = input_byte(input);
    leader.changed = true;
    if (variant % 2 == 0) {
        leader.snapshot.digest = dgraft_snapshot_digest(leader.writer.bytes, leader.writer.size);
    }
}

static void deliver_frame(const uint8_t *bytes, size_t size)
{
    struct dgraft_address from;
    struct dgraft_address to;
    dgraft_memory_address("node:2", &from);
    dgraft_memory_address("node:1", &to);
    dgraft_memory_hub_inject(cluster.hub, &from, &to, bytes, size);
    small_cluster_pass(&cluster, SMALL_MS);
}

static void send_chunk(size_t offset, size_t size)
{
    const struct dgraft_frame_header header = {.cluster = SMALL_CLUSTER, .to = dgraft_node_set_of(1)};
    uint8_t bytes[HOSTILE_BYTES_MAX] = {0};
    size = size < leader.writer.size - offset ? size : leader.writer.size - offset;
    const struct dgraft_message message = {
        .type = DGRAFT_MESSAGE_SNAPSHOT_CHUNK,
        .from = 2,
        .term = leader.snapshot.position.term,
        .u.snapshot_chunk = {.snapshot = leader.snapshot, .offset = offset, .round = 1, .bytes = (uint32_t)size}};
    const struct iovec tail = {bytes + DGRAFT_FRAME_HEAD_MAX, size + dgraft_record_padding((uint32_t)size)};
    memcpy(tail.iov_base, leader.writer.bytes + offset, size);
    const size_t head_bytes = dgraft_frame_encode(&header, &message, &tail, 1, bytes);
    memmove(bytes + head_bytes, tail.iov_base, tail.iov_len);
    deliver_frame(bytes, head_bytes + tail.iov_len);
}

static void send_snapshot(size_t chunk_bytes)
{
    for (size_t offset = 0; offset < leader.writer.size; offset += chunk_bytes) {
        send_chunk(offset, chunk_bytes);
    }
    const bool expected = leader.must_install && !leader.disturbed;
    for (unsigned waits = 0; expected && kv_items_digest(node->kv->items) != leader.store_digest; waits++) {
        require(waits < 20);
        small_cluster_pass(&cluster, 5 * SMALL_MS);
    }
}

static void send_message(struct input *input)
{
    const struct hostile_view view = {.cluster = SMALL_CLUSTER, .core = &status.core};
    uint8_t bytes[HOSTILE_BYTES_MAX];
    size_t used = 0;
    deliver_frame(bytes, hostile_message(&view, input->at, input->left, &used, bytes));
    (void)input_take(input, used);
}

static bool reached_disk(void *pattern, size_t which)
{
    return (*(const unsigned *)pattern >> which % 5 & 1) != 0;
}

static void fail_power(unsigned pattern)
{
    struct dgraft_why why;
    dgraft_driver_abandon(node->driver);
    struct memory_fs *image = memory_fs_crash(node->disk, reached_disk, &pattern);
    memory_fs_free(node->disk);
    kv_free(node->kv);
    node->driver = NULL;
    node->disk = image;
    node->options.fs = memory_fs_seam(image);
    node->options.machine.context = node->kv = kv_new();
    leader.refused_loads = 0;
    status.core.commit = 0;
    require(dgraft_driver_open(&node->options, cluster.now_ns, &node->driver, &why) == DGRAFT_OK || leader.changed);
}

static void run_step(struct input *input)
{
    const uint8_t first = input_byte(input);
    const unsigned variant = first >> 3;
    size_t offset;
    switch (leader.writer.size == 0 ? 0 : first & 7) {
    case 0:
        make_snapshot(variant, input);
        return;
    case 1:
        change_snapshot(variant, input);
        break;
    case 2:
        send_snapshot(256 + 32 * variant);
        break;
    case 3:
        offset = (size_t)input_byte(input) * 8 % leader.writer.size;
        send_chunk(offset, 1U + input_byte(input));
        break;
    case 4:
        small_cluster_pass(&cluster, 10 * SMALL_MS * variant);
        break;
    case 5:
        leader.refused_loads += variant == 0 ? 1 : 0;
        memory_fs_fail_at(node->disk, memory_fs_calls(node->disk) + variant, variant % 2 == 0 ? EIO : ENOSPC, false);
        break;
    case 6:
        fail_power(variant);
        break;
    default:
        send_message(input);
    }
    leader.disturbed = true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct dgraft_state_stream stream;
    struct dgraft_why why;
    small_cluster_init(&cluster);
    cluster.nodes[1].paused = true; /* and never opened */
    stream = *node->options.machine.stream;
    stream.load_begin = begin_load;
    node->options.machine.stream = &stream;
    node->options.check_invariants = true;
    leader = (struct leader){.disturbed = false};
    status.core.commit = 0;
    require(dgraft_driver_open(&node->options, cluster.now_ns, &node->driver, &why) == DGRAFT_OK);
    for (struct input input = {data, size}; input.left > 0 && node->driver != NULL; run_step(&input)) {
        const dgraft_index commit = status.core.commit;
        dgraft_driver_status(node->driver, &status);
        require(status.core.commit >= commit);
    }
    small_cluster_close(&cluster);
    free(leader.writer.bytes);
    return 0;
}
