/* Somebody records all that the nodes of a sealed cluster say to each other, and sends it again, in any order. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define RECORDED_MAX 60000u

struct recorded {
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t *bytes;
    size_t size;
};

static struct recorded tape[RECORDED_MAX];
static uint32_t tape_count;
static struct rig_cluster cluster;

static void record(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                   const uint8_t *bytes, size_t size)
{
    (void)context;
    cr_assert_lt(tape_count, RECORDED_MAX);
    struct recorded *place = &tape[tape_count++];
    *place = (struct recorded){.from = *from, .to = *to, .bytes = malloc(size), .size = size};
    cr_assert_not_null(place->bytes);
    memcpy(place->bytes, bytes, size);
}

static void shuffle(void)
{
    uint64_t random = 42;
    for (uint32_t i = tape_count; i > 1; i--) {
        random = random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        const uint32_t other = (uint32_t)((random >> 33) % i);
        const struct recorded kept = tape[i - 1];
        tape[i - 1] = tape[other];
        tape[other] = kept;
    }
}

static void open_recorded(void)
{
    tape_count = 0;
    rig_open(&cluster, 3, 40, 8, 1000);
    cluster.sealed = true;
    cluster.overhear = record;
    rig_start_all(&cluster);
    rig_commit(&cluster, 30);
}

static void close_recorded(void)
{
    rig_close(&cluster);
    for (uint32_t i = 0; i < tape_count; i++) {
        free(tape[i].bytes);
    }
}

TestSuite(driver_replays, .init = open_recorded, .fini = close_recorded);

/* Sends all that was recorded again, some datagrams each millisecond. */
static void replay(uint32_t each_ms)
{
    cluster.overhear = NULL;
    shuffle();
    for (uint32_t i = 0; i < tape_count; i++) {
        dgraft_memory_hub_inject(cluster.hub, &tape[i].from, &tape[i].to, tape[i].bytes, tape[i].size);
        if (i % each_ms == 0) {
            rig_run(&cluster, 1);
        }
    }
    rig_run(&cluster, 1);
}

Test(driver_replays, are_refused_one_by_one_and_change_nothing)
{
    rig_run(&cluster, 200);
    const dgraft_node_id leader = rig_lead(&cluster);
    const struct dgraft_driver_status before = rig_status(&cluster, leader);
    cr_assert_gt(tape_count, 100u);
    replay(20);
    uint64_t repeated = 0;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        repeated += status.refused[DGRAFT_REFUSAL_REPEATED];
        cr_assert_eq(status.core.term, before.core.term);
        cr_assert_eq(status.core.leader, leader);
        cr_assert_eq(status.core.last.index, before.core.last.index);
    }
    cr_assert_eq(repeated, tape_count);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 2000));
}

/* Nodes that began anew do not know what came before: then every message must be harmless by itself. The recording has
 * elections, a leader's death, a snapshot that is sent, and entries that were overwritten. */
Test(driver_replays, of_a_whole_life_do_no_harm_to_nodes_that_were_restarted)
{
    const dgraft_node_id first = rig_lead(&cluster);
    cluster.cut = dgraft_node_set_of(first);
    rig_run(&cluster, 1500);
    rig_commit(&cluster, 100);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_gt(cluster.nodes[first].machine.restored, 0u, "it was to need a snapshot");
    const struct dgraft_driver_status before = rig_status(&cluster, rig_lead(&cluster));
    for (dgraft_node_id id = 1; id <= 3; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    rig_start_all(&cluster);
    replay(10);
    uint64_t taken = 0;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        taken += status.frames_received;
        cr_assert_not(status.poisoned, "%s", status.poisoned_why.text);
        cr_assert_geq(status.core.term, before.core.term);
    }
    cr_assert_gt(taken, tape_count / 2, "the recording was to be heard");
    rig_commit(&cluster, 20);
    cr_assert(rig_settled(&cluster, 5000));
}
