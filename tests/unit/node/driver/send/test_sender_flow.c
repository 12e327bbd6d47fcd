/* A leader sends through a slow link whose queue never overflows. It must keep that queue short, because its heartbeats
 * wait there, too, and it must send nothing twice. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define NS_PER_BYTE    UINT64_C(4000) /* 2 Mbit/s */
#define QUEUED_MAX     4096u
#define DATAGRAM_BYTES 1400u
#define TRANSFER_BYTES 1000000u
#define SMALL_BYTES    500u

static struct rig_cluster cluster;
static struct rig_node *leader;
static uint32_t committed;

static struct {
    struct queued {
        dgraft_time_ns due_ns;
        struct dgraft_address to;
        uint8_t bytes[DATAGRAM_BYTES];
        size_t size;
    } queue[QUEUED_MAX];
    uint32_t sent;
    uint32_t delivered;
    struct dgraft_address from;
    dgraft_time_ns free_ns;
    dgraft_time_ns longest_wait_ns;
    uint64_t bytes;
    uint32_t refusals; /* of appends */
} uplink;

static void carry(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)context;
    if (!dgraft_address_equal(from, &uplink.from)) {
        uplink.refusals += dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT &&
                           frame.header.type == DGRAFT_MESSAGE_APPEND_REFUSE;
        dgraft_memory_hub_inject(cluster.hub, from, to, bytes, size);
        return;
    }
    cr_assert(uplink.sent - uplink.delivered < QUEUED_MAX && size <= DATAGRAM_BYTES);
    uplink.free_ns = (uplink.free_ns > cluster.now_ns ? uplink.free_ns : cluster.now_ns) + size * NS_PER_BYTE;
    if (uplink.free_ns - cluster.now_ns > uplink.longest_wait_ns) {
        uplink.longest_wait_ns = uplink.free_ns - cluster.now_ns;
    }
    struct queued *queued = &uplink.queue[uplink.sent++ % QUEUED_MAX];
    *queued = (struct queued){.due_ns = uplink.free_ns, .to = *to, .size = size};
    memcpy(queued->bytes, bytes, size);
    uplink.bytes += size;
}

static void run(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        while (uplink.delivered < uplink.sent && uplink.queue[uplink.delivered % QUEUED_MAX].due_ns <= cluster.now_ns) {
            const struct queued *queued = &uplink.queue[uplink.delivered++ % QUEUED_MAX];
            dgraft_memory_hub_inject(cluster.hub, &uplink.from, &queued->to, queued->bytes, queued->size);
        }
        rig_run(&cluster, 1);
    }
}

static void begin(void)
{
    char name[16];
    rig_open(&cluster, 2, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        cluster.nodes[id].options.storage.segment_bytes = 1u << 20;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    leader = &cluster.nodes[rig_lead(&cluster)];
    (void)snprintf(name, sizeof name, "node:%u", leader->id);
    dgraft_memory_address(name, &uplink.from);
    cluster.lose_of_8 = 8; /* `carry` delivers instead */
    cluster.overhear = carry;
    run(1000);
    uplink.bytes = 0;
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(slow_links, .init = begin, .fini = end);

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    committed += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
}

/* Proposes TRANSFER_BYTES at once, in commands of this size. Returns how many these are. */
static size_t propose_all(size_t command_bytes)
{
    static uint8_t bytes[TRANSFER_BYTES];
    static struct dgraft_proposal proposals[TRANSFER_BYTES / SMALL_BYTES];
    static struct iovec piece;
    const size_t count = TRANSFER_BYTES / command_bytes;
    piece = (struct iovec){bytes, command_bytes};
    for (size_t i = 0; i < count; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = on_answered};
        cr_assert_eq(dgraft_driver_propose(leader->driver, &proposals[i]), DGRAFT_OK);
    }
    return count;
}

/* The same, and runs until they are committed. */
static void transfer(size_t command_bytes)
{
    const size_t count = propose_all(command_bytes);
    for (int i = 0; i < 1000 && committed < count; i++) {
        run(10);
    }
    cr_assert_lt(uplink.longest_wait_ns, leader->options.core.election_timeout_ns, "a datagram waited for %u ms",
                 (unsigned)(uplink.longest_wait_ns / RIG_MS));
    cr_assert_eq(committed, count);
}

Test(slow_links, keep_a_short_queue_while_large_entries_are_sent)
{
    transfer(TRANSFER_BYTES / 2);
}

Test(slow_links, keep_a_short_queue_while_a_backlog_of_small_entries_is_sent)
{
    transfer(SMALL_BYTES);
}

Test(slow_links, do_not_stand_idle_while_a_follower_syncs)
{
    cluster.nodes[3 - leader->id].stalls = true;
    (void)propose_all(20000);
    run(600);
    cr_assert_gt(uplink.bytes, 100000, "%u bytes were sent", (unsigned)uplink.bytes);
}

Test(slow_links, carry_no_heartbeat_that_names_entries_which_are_still_queued)
{
    transfer(TRANSFER_BYTES / 2);
    cr_assert_eq(uplink.refusals, 0u);
    cr_assert_lt(uplink.bytes, TRANSFER_BYTES + TRANSFER_BYTES / 10, "%u bytes were sent", (unsigned)uplink.bytes);
}

static void count_datagrams(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                            const uint8_t *bytes, size_t size)
{
    uint64_t *sum = context;
    (void)to;
    const bool is_acknowledged =
        dgraft_fragments_claims(bytes, size) && (dgraft_get_u64(bytes + 32) & DGRAFT_FRAGMENT_BURST) == 0;
    *sum += dgraft_address_equal(from, &uplink.from) && !is_acknowledged ? size : 0;
}

/* The link was fast for a moment, which says little about its queue. If that overflows, all datagrams after the first
 * lost one are wasted; fragments are not. */
Test(slow_links, get_a_burst_of_datagrams_only_of_a_small_share_of_what_they_have_delivered)
{
    static uint8_t bytes[SMALL_BYTES];
    static const struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposals[400];
    uint64_t burst_bytes = 0;
    cluster.lose_of_8 = 0;
    cluster.overhear = NULL;
    transfer(SMALL_BYTES);
    cluster.lose_of_8 = 8;
    cluster.overhear = count_datagrams;
    cluster.overhears = &burst_bytes;
    for (size_t i = 0; i < sizeof proposals / sizeof proposals[0]; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = on_answered};
        cr_assert_eq(dgraft_driver_propose(leader->driver, &proposals[i]), DGRAFT_OK);
    }
    run(10);
    cr_assert_lt(burst_bytes, TRANSFER_BYTES / 10, "%u bytes", (unsigned)burst_bytes);
}
