/* What rots on a node's disk is found in the background, and had from the others, before anybody wanted to read it. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define NODE 2u

static struct rig_cluster cluster;

static void begin(uint64_t snapshot_every)
{
    rig_open(&cluster, 3, snapshot_every, 4, 1000);
    cluster.nodes[NODE].options.scrub_bytes_per_s = 64u * 1024 * 1024;
    rig_start_all(&cluster);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 40);
    cr_assert(rig_settled(&cluster, 1000));
}

/* Runs until everything was looked at so often more. */
static void pass(uint64_t times)
{
    const uint64_t before = rig_status(&cluster, NODE).storage.scrub_passes;
    for (int i = 0; i < 20000 && rig_status(&cluster, NODE).storage.scrub_passes < before + times; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_geq(rig_status(&cluster, NODE).storage.scrub_passes, before + times);
}

/* Flips a bit of a file. */
static void rot(const char *path, uint64_t offset)
{
    uint64_t size;
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[NODE].disk, path, &size);
    cr_assert_not_null(bytes);
    cr_assert_lt(offset, size);
    bytes[offset] ^= 1;
}

/* Runs until damage was found, and mended. */
static void heal(void)
{
    for (int i = 0; i < 5000 && rig_status(&cluster, NODE).scrub_found == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(rig_status(&cluster, NODE).scrub_found, 1u);
    for (int i = 0; i < 5000 && rig_status(&cluster, NODE).core.repairing; i++) {
        rig_run(&cluster, 1);
    }
}

static void check_whole(void)
{
    struct dgraft_why why = {.text = ""};
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert_not(status.poisoned, "%s", status.poisoned_why.text);
    cr_assert_not(status.core.repairing);
    pass(3);
    cr_assert_eq(rig_status(&cluster, NODE).scrub_found, 1u, "what is mended is found no more");
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    cr_assert_eq(cluster.nodes[NODE].machine.applied, 45u, "each command is applied once");
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert(id == NODE || rig_status(&cluster, id).reopened == 0);
    }
    rig_kill(&cluster, NODE, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, NODE, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_not(rig_status(&cluster, NODE).core.repairing);
    cr_assert(rig_settled(&cluster, 2000));
}

Test(scrub, finds_a_damaged_bit_in_an_old_segment_and_the_others_repair_it)
{
    for (uint64_t offset = 4096; offset < 7300; offset += 397) { /* heads and payloads */
        begin(0);
        const dgraft_term term = rig_status(&cluster, NODE).core.term;
        rot("node/log-0000000000000003", offset);
        heal();
        cr_assert_eq(rig_status(&cluster, NODE).core.term, term, "nobody campaigned");
        check_whole();
        rig_close(&cluster);
    }
}

Test(scrub, finds_a_header_and_a_segment_that_are_lost)
{
    begin(0);
    rot("node/log-0000000000000003", 20);
    heal();
    check_whole();
    rig_close(&cluster);

    begin(0);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[NODE].disk);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000004"), 0);
    heal();
    check_whole();
    rig_close(&cluster);
}

Test(scrub, finds_a_snapshot_that_rotted)
{
    char path[96];
    begin(15);
    const struct dgraft_position at = rig_status(&cluster, NODE).core.snapshot.position;
    cr_assert_gt(at.index, 0u);
    (void)snprintf(path, sizeof path, "node/snapshot-%016llu-%016llu", (unsigned long long)at.index,
                   (unsigned long long)at.term);
    rot(path, 4096 + 2500);
    heal();
    cr_assert(rig_settled(&cluster, 3000));
    cr_assert_not(rig_status(&cluster, NODE).poisoned, "%s", rig_status(&cluster, NODE).poisoned_why.text);
    rig_close(&cluster);
}

/* Of the newest batch, before anything marks it, a start cannot tell rot from a write that was never finished, and cuts
 * it. Here it is known to be acknowledged, and marked before the store is opened again. */
Test(scrub, does_not_have_the_newest_entry_cut_that_was_acknowledged)
{
    static const char path[] = "node/log-0000000000000002"; /* a format makes the first */
    uint64_t size = 0;
    rig_open(&cluster, 3, 0, 4, 1000);
    cluster.nodes[NODE].options.scrub_bytes_per_s = UINT64_C(1) << 30;
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 3);
    const struct dgraft_core_status before = rig_status(&cluster, NODE).core;
    const uint8_t *bytes = memory_fs_bytes(cluster.nodes[NODE].disk, path, &size);
    while (size > 0 && bytes[size - 1] == 0) {
        size--;
    }
    rot(path, size - 1);
    for (int i = 0; i < 30 && rig_status(&cluster, NODE).scrub_found == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(rig_status(&cluster, NODE).scrub_found, 1u);
    for (int i = 0; i < 5000 && rig_status(&cluster, NODE).core.repairing; i++) {
        rig_run(&cluster, 1);
        cr_assert_geq(rig_status(&cluster, NODE).core.last.index, before.last.index);
    }
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert_not(status.poisoned, "%s", status.poisoned_why.text);
    cr_assert_not(status.core.repairing);
    cr_assert_eq(status.generation, 0u, "nothing was forgotten");
    rig_commit(&cluster, 3);
    cr_assert(rig_settled(&cluster, 1000));
    cr_assert_eq(cluster.nodes[NODE].machine.applied, 6u);
    rig_close(&cluster);
}

/* What a start could not do without, lost in one way or another while the node runs. */
static void lose_newest_header(struct memory_fs *disk, const char *newest)
{
    uint64_t size = 0;
    memset(memory_fs_bytes(disk, newest, &size) + 16, 0xa5, 64);
}

static void lose_newest_file(struct memory_fs *disk, const char *newest)
{
    struct dgraft_fs *fs = memory_fs_seam(disk);
    cr_assert_eq(fs->ops->unlink(fs, newest), 0);
}

static void lose_newest_end(struct memory_fs *disk, const char *newest)
{
    struct dgraft_fs *fs = memory_fs_seam(disk);
    const int file = fs->ops->open(fs, newest, DGRAFT_FS_WRITE);
    cr_assert(file >= 0 && fs->ops->truncate(fs, file, 4096) == 0 && fs->ops->close(fs, file) == 0);
}

static void lose_state(struct memory_fs *disk, const char *newest)
{
    uint64_t size = 0;
    uint8_t *bytes = memory_fs_bytes(disk, "node/state", &size);
    memset(bytes, 0xa5, size);
    lose_newest_header(disk, newest); /* the scrub looks at the log only */
}

static void lose_state_file(struct memory_fs *disk, const char *newest)
{
    lose_newest_file(disk, "node/state");
    lose_newest_header(disk, newest);
}

static void name_newest(struct memory_fs *disk, char path[64])
{
    uint64_t size = 0;
    unsigned sequence = 1;
    do {
        (void)snprintf(path, 64, "node/log-%016u", ++sequence);
    } while (memory_fs_bytes(disk, path, &size) != NULL && memory_fs_bytes(disk, path, &size)[0] != 0);
    (void)snprintf(path, 64, "node/log-%016u", sequence - 1);
}

Test(scrub, leaves_a_node_with_its_promises_whatever_its_disk_loses)
{
    static void (*const losses[])(struct memory_fs *, const char *) = {lose_newest_header, lose_newest_file,
                                                                       lose_newest_end, lose_state, lose_state_file};
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
            char newest[64];
            struct dgraft_why why = {.text = ""};
            const dgraft_node_id id = nodes == 1 ? 1 : NODE;
            rig_open(&cluster, nodes, 0, 4, 1000);
            cluster.nodes[id].options.scrub_bytes_per_s = 64u * 1024 * 1024;
            cluster.nodes[id].options.storage.successor = 4711;
            rig_start_all(&cluster);
            cluster.payload_bytes = 1000;
            rig_commit(&cluster, 40);
            cr_assert(rig_settled(&cluster, 1000));
            const struct dgraft_core_status before = rig_status(&cluster, id).core;
            name_newest(cluster.nodes[id].disk, newest);
            losses[i](cluster.nodes[id].disk, newest);
            for (int ms = 0; ms < 5000 && rig_status(&cluster, id).reopened == 0; ms++) {
                rig_run(&cluster, 1);
            }
            struct dgraft_driver_status status = rig_status(&cluster, id);
            cr_assert_gt(status.reopened, 0u, "loss %zu is not found", i);
            cr_assert_not(status.poisoned, "loss %zu: %s", i, status.poisoned_why.text);
            cr_assert_eq(status.generation, 0u, "loss %zu: it has forgotten nothing", i);
            cr_assert_geq(status.core.last.index, before.last.index);
            cr_assert_geq(status.core.term, before.term);
            rig_commit(&cluster, 5);
            cr_assert(rig_settled(&cluster, 5000), "loss %zu", i);
            cr_assert_eq(cluster.nodes[id].machine.applied, 45u, "each command is applied once");
            rig_kill(&cluster, id, NULL, NULL);
            cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "loss %zu: %s", i, why.text);
            cr_assert_eq(rig_status(&cluster, id).generation, 0u);
            cr_assert(rig_settled(&cluster, 5000), "loss %zu", i);
            rig_close(&cluster);
        }
    }
}

Test(scrub, of_the_only_member_has_its_state_machine_give_what_is_damaged)
{
    struct dgraft_why why = {.text = ""};
    rig_open(&cluster, 1, 0, 4, 1000);
    cluster.nodes[1].options.scrub_bytes_per_s = 64u * 1024 * 1024;
    rig_start_all(&cluster);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 40);
    uint64_t size = 0;
    memory_fs_bytes(cluster.nodes[1].disk, "node/log-0000000000000003", &size)[5000] ^= 1;
    cluster.nodes[1].machine.refuses = true; /* it waits until the machine can */
    rig_run(&cluster, 2000);
    cr_assert_eq(rig_status(&cluster, 1).reopened, 0u);
    rig_commit(&cluster, 3);
    cluster.nodes[1].machine.refuses = false;
    rig_run(&cluster, 6000);
    cr_assert_eq(rig_status(&cluster, 1).reopened, 1u);
    rig_commit(&cluster, 3);
    cr_assert_eq(cluster.nodes[1].machine.applied, 46u);
    rig_kill(&cluster, 1, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(rig_settled(&cluster, 2000));
    rig_close(&cluster);
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_neq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
}

static void on_released(void *context)
{
    (void)context;
}

/* Logs that part, are cut and overwritten, compacted, and written while they are looked at. */
Test(scrub, finds_nothing_where_nothing_is_damaged)
{
    rig_open(&cluster, 3, 20, 4, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.scrub_bytes_per_s = 64u * 1024 * 1024;
    }
    rig_start_all(&cluster);
    for (uint32_t i = 0; i < 30; i++) {
        cluster.payload_bytes = 8 + i * 211;
        cluster.lose_of_8 = i % 3;
        const dgraft_node_id leader = rig_lead(&cluster);
        static struct dgraft_proposal lost[30];
        static uint8_t bytes[RIG_PAYLOAD];
        static struct iovec piece = {bytes, 500};
        rig_commit(&cluster, 3);
        if (i % 5 == 4) {          /* what a leader writes alone is overwritten later */
            cluster.lose_of_8 = 0; /* its successor has one follower, and steps down if that is not heard */
            cluster.cut = dgraft_node_set_of(leader);
            lost[i] = (struct dgraft_proposal){
                .pieces = &piece, .piece_count = 1, .answered = on_answered, .released = on_released};
            cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &lost[i]), DGRAFT_OK);
            rig_run(&cluster, 50);
            rig_commit(&cluster, 2);
            cluster.cut = 0;
        }
    }
    cluster.lose_of_8 = 0;
    cr_assert(rig_settled(&cluster, 5000));
    pass(3);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert_eq(status.scrub_found, 0u);
        cr_assert_eq(status.reopened, 0u);
        cr_assert_gt(status.storage.scrub_passes, 3u);
        cr_assert_gt(status.storage.scrubbed_bytes, 20000u);
    }
    rig_close(&cluster);
}
