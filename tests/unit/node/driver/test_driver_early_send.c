/* When a leader's followers have nothing to do, the first half of what is proposed leaves before the second is framed;
 * but not where writes take long. */
#include "driver_rig.h"

#include <criterion/criterion.h>

#define COMMANDS 20u

static struct rig_cluster cluster;
static dgraft_time_ns write_ns; /* how long a write seems to take */
static uint32_t encoded;
static uint32_t encoded_at_first; /* when the first append left; 0: none did */

static dgraft_time_ns look_at_clock(void *context)
{
    static dgraft_time_ns now_ns;
    (void)context;
    now_ns += write_ns;
    return now_ns;
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    uint32_t *committed = context;
    *committed += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
}

static void on_released(void *context)
{
    (void)context;
    encoded++;
}

static void overhear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                     const uint8_t *bytes, size_t size)
{
    static struct dgraft_entry entries[DGRAFT_FRAME_ENTRIES_MAX];
    struct dgraft_frame frame;
    (void)context;
    (void)from;
    (void)to;
    cr_assert_eq(dgraft_frame_decode(bytes, size, entries, DGRAFT_FRAME_ENTRIES_MAX, &frame), DGRAFT_ACCEPT);
    if (encoded_at_first == 0 && frame.header.type == DGRAFT_MESSAGE_APPEND && frame.message.u.append.count > 0) {
        encoded_at_first = encoded;
    }
}

/* Returns how many of the commands were framed when the first of them left. */
static uint32_t commit_together(dgraft_node_id leader)
{
    static struct dgraft_proposal proposals[COMMANDS];
    static uint8_t byte = 1;
    struct iovec piece = {&byte, 1};
    uint32_t committed = 0;
    encoded = 0;
    encoded_at_first = 0;
    for (uint32_t i = 0; i < COMMANDS; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece,
                                                .piece_count = 1,
                                                .context = &committed,
                                                .answered = on_answered,
                                                .released = on_released};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposals[i]), DGRAFT_OK);
    }
    rig_run(&cluster, 20);
    cr_assert_eq(committed, COMMANDS);
    return encoded_at_first;
}

static void ignore(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

Test(driver_ahead, half_of_what_waits_leaves_first_when_followers_are_idle_and_writes_quick)
{
    rig_open(&cluster, 3, 0, 10, 1000);
    cluster.overhear = overhear;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.clock = look_at_clock;
        cluster.nodes[id].options.machine.apply = ignore;
    }
    rig_start_all(&cluster);
    const dgraft_node_id leader = rig_lead(&cluster);
    write_ns = 20000;
    (void)commit_together(leader); /* it sees how quick writes are */
    cr_assert_eq(commit_together(leader), COMMANDS / 2);
    write_ns = 200000;
    (void)commit_together(leader);
    cr_assert_eq(commit_together(leader), COMMANDS);
    rig_close(&cluster);
}
