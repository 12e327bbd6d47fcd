/* Snapshots in pieces: what is written is the state as it was when it began, whatever is applied meanwhile; whatever is
 * begun is ended once, however it ends. */
#include "node/driver/driver_top.h"
#include "node/driver/snapshot/snapshotter_parts.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PIECE_BYTES (256u * 1024)
#define HEAD_BYTES  16u

/* What the pieces of one node came to. */
struct side {
    uint32_t padding; /* bytes behind the head */
    uint32_t save_begun;
    uint32_t save_ended;
    uint32_t load_begun;
    uint32_t load_ended;
    uint64_t begun_count;  /* of the machine, when the newest save began */
    uint32_t pieces_until; /* the piece of this number fails; 0: none */
    bool empty;            /* it is one of nothing instead */
    uint64_t ready_ns;     /* behind the first piece nothing is there before; 0: at once */
    uint32_t asked;        /* in vain */
    bool none;             /* nothing is begun */
    bool endless;
    bool asks;    /* for another snapshot while one begins */
    bool refuses; /* what is loaded */
    bool busy;    /* cannot begin to load */
    uint32_t load_refused;
    uint64_t byte_ns;    /* how long it takes to write or read a byte */
    uint64_t slow_from;  /* bytes before this one take no time to read */
    size_t largest_read; /* of all pieces */
    uint32_t long_reads; /* pieces that took more than 4 ms */
    bool urgent;         /* what save_is_urgent says */
    bool makes_room;     /* gives up its state for one that it reads */
    bool lost;
    uint32_t cleared;
};

struct save {
    uint64_t count;
    uint64_t chain;
    uint64_t at;
    uint32_t pieces;
};

struct load {
    uint8_t head[HEAD_BYTES];
    uint64_t at;
    uint64_t size;
};

static struct rig_cluster cluster;
static struct side sides[RIG_NODES + 1];

static bool has_clock;
static dgraft_time_ns spent_ns; /* by all machines, on their pieces */

static dgraft_time_ns look_at_clock(void *context)
{
    (void)context;
    return cluster.now_ns + spent_ns;
}

static struct side *side_of(const void *context)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        if (context == &cluster.nodes[id].machine) {
            return &sides[id];
        }
    }
    cr_assert_fail("a context that nobody has");
    return NULL;
}

static uint8_t pad(uint64_t at, uint64_t count)
{
    return (uint8_t)(at * 7 + (at >> 9) + count);
}

static void *save_begin(void *context)
{
    struct side *side = side_of(context);
    const struct rig_machine *machine = context;
    if (side->none) {
        return NULL;
    }
    struct save *save = calloc(1, sizeof *save);
    cr_assert_eq(side->save_begun++, side->save_ended, "one at a time");
    *save = (struct save){.count = machine->count, .chain = machine->chain};
    side->begun_count = machine->count;
    if (side->asks) {
        side->asks = false;
        (void)!dgraft_driver_snapshot(cluster.nodes[side - sides].driver);
    }
    return save;
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    static uint8_t bytes[PIECE_BYTES];
    struct side *side = side_of(context);
    struct save *save = saving;
    if (save->pieces == 1 && cluster.now_ns < side->ready_ns) {
        side->asked++;
        return DGRAFT_SAVE_WAIT;
    }
    save->pieces++;
    if (save->pieces == side->pieces_until) {
        return side->empty ? DGRAFT_SAVE_MORE : DGRAFT_SAVE_FAILED;
    }
    if (save->pieces == 1) {
        dgraft_put_u64(bytes, save->count);
        dgraft_put_u64(bytes + 8, save->chain);
        return dgraft_snapshot_write(writer, bytes, HEAD_BYTES) ? DGRAFT_SAVE_MORE : DGRAFT_SAVE_FAILED;
    }
    size_t used = 0;
    while (used < PIECE_BYTES && (save->at < side->padding || side->endless)) {
        bytes[used++] = pad(save->at++, save->count);
    }
    spent_ns += used * side->byte_ns;
    if (!dgraft_snapshot_write(writer, bytes, used)) {
        return DGRAFT_SAVE_FAILED;
    }
    return save->at < side->padding || side->endless ? DGRAFT_SAVE_MORE : DGRAFT_SAVE_DONE;
}

static void save_end(void *context, void *saving)
{
    side_of(context)->save_ended++;
    free(saving);
}

static void *load_begin(void *context, uint64_t size)
{
    struct side *side = side_of(context);
    if (side->busy) {
        side->load_refused++;
        return NULL;
    }
    struct load *load = calloc(1, sizeof *load);
    cr_assert_eq(side->load_begun++, side->load_ended, "one at a time");
    load->size = size;
    return load;
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    struct load *load = loading;
    struct side *side = side_of(context);
    const dgraft_time_ns took_ns = load->at >= side->slow_from ? size * side->byte_ns : 0;
    spent_ns += took_ns;
    side->lost = side->lost || side->makes_room;
    side->long_reads += took_ns > 4 * RIG_MS;
    side->largest_read = size > side->largest_read ? size : side->largest_read;
    for (size_t i = 0; i < size; i++, load->at++) {
        if (load->at < HEAD_BYTES) {
            load->head[load->at] = bytes[i];
        } else {
            const uint64_t at = load->at - HEAD_BYTES;
            cr_assert_eq(bytes[i], pad(at, dgraft_get_u64(load->head)), "byte %llu", (unsigned long long)at);
        }
    }
    return !side->refuses;
}

static bool load_take(void *context, void *loading)
{
    struct rig_machine *machine = context;
    struct load *load = loading;
    cr_assert_eq(load->at, load->size, "taken up before all of it came");
    machine->count = dgraft_get_u64(load->head);
    machine->chain = dgraft_get_u64(load->head + 8);
    machine->restored++;
    side_of(context)->lost = false;
    side_of(context)->load_ended++;
    free(load);
    return true;
}

static void load_drop(void *context, void *loading)
{
    side_of(context)->load_ended++;
    free(loading);
}

static bool save_is_urgent(void *context, void *saving)
{
    (void)saving;
    return side_of(context)->urgent;
}

static bool state_is_lost(void *context)
{
    return side_of(context)->lost;
}

static void state_clear(void *context)
{
    *(struct rig_machine *)context = (struct rig_machine){.count = 0};
    side_of(context)->lost = false;
    side_of(context)->cleared++;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    const struct side *side = side_of(context);
    cr_assert(!side->lost || side->load_begun > side->load_ended, "commands for a state that is lost");
    rig_apply(context, entries, count);
}

static const struct dgraft_state_stream stream = {.save_begin = save_begin,
                                                  .save_piece = save_piece,
                                                  .save_end = save_end,
                                                  .load_begin = load_begin,
                                                  .load_piece = load_piece,
                                                  .load_take = load_take,
                                                  .load_drop = load_drop,
                                                  .save_is_urgent = save_is_urgent,
                                                  .state_is_lost = state_is_lost,
                                                  .state_clear = state_clear};

static void open_cluster(uint32_t count, uint64_t every, uint32_t padding)
{
    rig_open(&cluster, count, every, 10, 64 * 1024);
    for (dgraft_node_id id = 1; id <= count; id++) {
        struct dgraft_state_machine *machine = &cluster.nodes[id].options.machine;
        machine->apply = apply;
        machine->snapshot = NULL;
        machine->restore = NULL;
        machine->stream = &stream;
        cluster.nodes[id].options.clock = has_clock ? look_at_clock : NULL;
        sides[id] = (struct side){.padding = padding};
    }
    rig_start_all(&cluster);
}

/* Asks for a snapshot, and runs until the machine has begun to write it. */
static void begin_save(dgraft_node_id id)
{
    const uint32_t before = sides[id].save_begun;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[id].driver), DGRAFT_OK);
    for (int i = 0; i < 100 && sides[id].save_begun == before; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(sides[id].save_begun, before + 1);
}

Test(pieces, are_of_the_state_as_it_was_when_they_began)
{
    struct dgraft_why why = {.text = ""};
    open_cluster(1, 0, 24u << 20);
    rig_commit(&cluster, 30);
    begin_save(1);
    const dgraft_index index = rig_status(&cluster, 1).core.applied;
    cr_assert_eq(sides[1].begun_count, 30u);
    rig_commit(&cluster, 3);
    cr_assert_eq(sides[1].save_ended, 0u, "it takes longer than that");
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_STATUS_BUSY);
    rig_run(&cluster, 100);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert_eq(status.snapshots.made, 1u);
    cr_assert_eq(sides[1].save_ended, 1u);
    cr_assert_eq(status.core.snapshot.position.index, index);
    cr_assert_geq(status.core.snapshot.size, (24u << 20) + HEAD_BYTES);
    rig_kill(&cluster, 1, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(cluster.nodes[1].machine.restored, 1u);
    cr_assert_eq(cluster.nodes[1].machine.count, 30u);
    cr_assert(rig_settled(&cluster, 2000));
    cr_assert_eq(cluster.nodes[1].machine.count, 33u);
    rig_close(&cluster);
    cr_assert_eq(sides[1].load_begun, sides[1].load_ended);
}

Test(pieces, that_are_not_there_yet_are_awaited_without_haste)
{
    struct dgraft_why why = {.text = ""};
    open_cluster(1, 0, 3u << 20);
    rig_commit(&cluster, 10);
    rig_run(&cluster, 1000);
    sides[1].ready_ns = cluster.now_ns + 2000 * RIG_MS;
    begin_save(1);
    rig_run(&cluster, 1000);
    cr_assert_gt(dgraft_driver_wake_at(cluster.nodes[1].driver), cluster.now_ns, "it does not turn all the time");
    rig_commit(&cluster, 5);
    rig_run(&cluster, 900);
    cr_assert_eq(sides[1].save_ended, 0u);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_STATUS_BUSY);
    cr_assert(sides[1].asked >= 20 && sides[1].asked <= 60, "asked %u times in vain", sides[1].asked);
    rig_run(&cluster, 300);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1u);
    cr_assert_eq(sides[1].save_ended, 1u);
    rig_kill(&cluster, 1, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(cluster.nodes[1].machine.count, 10u);
    sides[1].ready_ns = UINT64_MAX;
    cr_assert(rig_settled(&cluster, 2000));
    begin_save(1);
    rig_close(&cluster);
    cr_assert_eq(sides[1].save_ended, 2u, "closing does not wait for it");
}

Test(pieces, that_are_awaited_do_not_make_the_next_snapshot_hasty)
{
    open_cluster(1, 10, 5000);
    sides[1].ready_ns = cluster.now_ns + 1000 * RIG_MS;
    sides[1].asks = true;
    rig_commit(&cluster, 15);
    rig_run(&cluster, 100);
    cr_assert_eq(sides[1].save_begun, 1u);
    cr_assert_not(sides[1].asks);
    cr_assert_gt(dgraft_driver_wake_at(cluster.nodes[1].driver), cluster.now_ns);
    rig_run(&cluster, 1500);
    cr_assert_geq(rig_status(&cluster, 1).snapshots.made, 1u);
    rig_close(&cluster);
}

Test(pieces, that_fail_leave_no_snapshot_and_the_next_is_made)
{
    open_cluster(1, 0, 3u << 20);
    rig_commit(&cluster, 10);
    uint64_t failed = 0;
    for (uint32_t piece = 1; piece <= 8; piece += 7) {
        for (int empty = 0; empty < 2; empty++) {
            sides[1].pieces_until = piece;
            sides[1].empty = empty != 0;
            begin_save(1);
            rig_run(&cluster, 50);
            cr_assert_eq(rig_status(&cluster, 1).snapshots.failed, ++failed);
            cr_assert_eq(sides[1].save_ended, sides[1].save_begun);
            rig_commit(&cluster, 1); /* the same is not tried twice */
        }
    }
    sides[1].none = true;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.failed, ++failed);
    rig_commit(&cluster, 1);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 0u);
    sides[1].none = false;
    sides[1].pieces_until = 0;
    begin_save(1);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1u);
    rig_close(&cluster);
}

Test(pieces, that_the_disk_refuses_end_it)
{
    open_cluster(1, 0, 3u << 20);
    rig_commit(&cluster, 10);
    rig_run(&cluster, 1000); /* the log's end is marked: nothing else is written */
    for (uint64_t call = 1; call <= 6; call++) {
        const uint64_t failed = rig_status(&cluster, 1).snapshots.failed;
        begin_save(1);
        struct memory_fs *disk = cluster.nodes[1].disk;
        memory_fs_fail_at(disk, memory_fs_calls(disk) + call, EIO, false);
        for (int i = 0; i < 50 && sides[1].save_ended < sides[1].save_begun; i++) {
            rig_run(&cluster, 1);
        }
        rig_run(&cluster, 50);
        memory_fs_fail_at(disk, 0, 0, false);
        cr_assert_eq(sides[1].save_ended, sides[1].save_begun);
        cr_assert_eq(rig_status(&cluster, 1).snapshots.failed, failed + 1, "call %llu", (unsigned long long)call);
        cr_assert_not(rig_status(&cluster, 1).poisoned);
        rig_commit(&cluster, 1);
        rig_run(&cluster, 1000);
    }
    begin_save(1);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1u);
    rig_close(&cluster);
}

/* The third node missed so much that the others' logs do not reach back. */
static void leave_third_behind(uint32_t padding)
{
    open_cluster(3, 50, padding);
    rig_commit(&cluster, 20);
    cr_assert(rig_settled(&cluster, 1000));
    cluster.cut = dgraft_node_set_of(3);
    rig_commit(&cluster, 140);
    rig_run(&cluster, 50);
    cr_assert_gt(rig_status(&cluster, rig_lead(&cluster)).core.compacted.index, 40u);
}

Test(pieces, of_a_leader_are_installed)
{
    struct dgraft_why why = {.text = ""};
    leave_third_behind(3u << 20);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_eq(rig_status(&cluster, 3).snapshots.installed, 1u);
    cr_assert_eq(cluster.nodes[3].machine.restored, 1u);
    cr_assert_eq(sides[3].load_begun, 1u);
    cr_assert_eq(sides[3].load_ended, 1u);
    rig_kill(&cluster, 3, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, 3, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(rig_settled(&cluster, 3000));
    rig_close(&cluster);
}

Test(pieces, being_written_end_when_a_leaders_snapshot_is_installed)
{
    leave_third_behind(5000);
    sides[3].endless = true;
    begin_save(3);
    cr_assert_eq(sides[3].save_ended, 0u);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert(rig_installed(&cluster, 3));
    cr_assert_eq(sides[3].save_ended, 1u);
    cr_assert_eq(rig_status(&cluster, 3).snapshots.made, 0u);
    sides[3].endless = false;
    rig_commit(&cluster, 3);
    cr_assert(rig_settled(&cluster, 1000));
    begin_save(3);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, 3).snapshots.made, 1u);
    rig_close(&cluster);
}

Test(pieces, that_the_machine_refuses_end_its_part_before_the_snapshot_has_its_name)
{
    struct dgraft_why why = {.text = ""};
    uint64_t size = 0;
    char name[128];
    leave_third_behind(3u << 20);
    const struct dgraft_position position = rig_status(&cluster, rig_lead(&cluster)).core.snapshot.position;
    sides[3].refuses = true;
    cluster.cut = 0;
    rig_run(&cluster, 1500);
    cr_assert(rig_status(&cluster, 3).poisoned);
    cr_assert_not_null(strstr(rig_status(&cluster, 3).poisoned_why.text, "another program"));
    cr_assert_not_null(rig_status(&cluster, 3).poisoned_why.remedy, "or a fault of the disk is assumed");
    cr_assert_geq(sides[3].load_begun, 1u);
    cr_assert_eq(sides[3].load_ended, sides[3].load_begun);
    (void)snprintf(name, sizeof name, "node/snapshot-%016llu-%016llu", (unsigned long long)position.index,
                   (unsigned long long)position.term);
    cr_assert_null(memory_fs_bytes(cluster.nodes[3].disk, name, &size), "%s", name);
    cr_assert_not_null(memory_fs_bytes(cluster.nodes[3].disk, "node/snapshot.part", &size));
    rig_kill(&cluster, 3, NULL, NULL);
    sides[3].refuses = false;
    cr_assert_eq(rig_start(&cluster, 3, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(cluster.nodes[3].machine.restored, 0u);
    cr_assert(rig_settled(&cluster, 5000));
    rig_close(&cluster);
}

Test(pieces, that_the_machine_cannot_begin_to_load_are_not_taken_for_a_lack_of_memory)
{
    struct dgraft_why why = {.text = ""};
    open_cluster(1, 0, 5000);
    rig_commit(&cluster, 10);
    begin_save(1);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1u);
    rig_kill(&cluster, 1, NULL, NULL);
    sides[1].busy = true;
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_STATUS_BUSY, "%s", why.text);
    cr_assert_null(strstr(why.text, "memory"), "%s", why.text);
    sides[1].busy = false;
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    rig_close(&cluster);
}

Test(pieces, that_the_machine_cannot_begin_to_load_yet_are_kept)
{
    leave_third_behind(300000);
    sides[3].busy = true;
    cluster.cut = 0;
    for (int i = 0; i < 5000 && sides[3].load_refused == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(sides[3].load_refused, 1u);
    const uint64_t stored = rig_status(&cluster, 3).snapshots.chunks_stored;
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, 3).snapshots.chunks_stored, stored, "the leader need not send it again");
    cr_assert(sides[3].load_refused >= 3 && sides[3].load_refused <= 10, "asked %u times", sides[3].load_refused);
    sides[3].busy = false;
    cr_assert(rig_settled(&cluster, 2000));
    cr_assert_eq(rig_status(&cluster, 3).snapshots.installed, 1u);
    rig_close(&cluster);
    cr_assert_eq(sides[3].load_ended, sides[3].load_begun);
}

Test(pieces, that_are_urgent_come_before_commands)
{
    open_cluster(3, 0, 3u << 20);
    rig_commit(&cluster, 10);
    cr_assert(rig_settled(&cluster, 1000));
    const dgraft_node_id id = rig_lead(&cluster) % 3 + 1;
    sides[id].urgent = true;
    sides[id].ready_ns = cluster.now_ns + 1000 * RIG_MS;
    begin_save(id);
    rig_commit(&cluster, 5);
    rig_run(&cluster, 300);
    cr_assert_eq(cluster.nodes[id].machine.count, 10u);
    cr_assert_gt(dgraft_driver_wake_at(cluster.nodes[id].driver), cluster.now_ns, "it does not turn all the time");
    cr_assert(rig_settled(&cluster, 2000));
    cr_assert_eq(sides[id].save_ended, 1u);
    rig_close(&cluster);
}

/* Runs until node 3 has given up its state for a snapshot, and discards that snapshot. */
static void interrupt_load(void)
{
    sides[3].makes_room = true;
    cluster.cut = 0;
    for (int i = 0; i < 5000 && !sides[3].lost; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert(sides[3].lost);
    sides[3].makes_room = false;
    cluster.cut = dgraft_node_set_of(3);
    struct dgraft_driver *driver = cluster.nodes[3].driver;
    dgraft_snapshotter_drop_received(
        &driver->snapshotter); /* as after a read error, or when a newer snapshot begins to arrive */
}

Test(pieces, that_are_discarded_after_the_state_was_freed_make_the_node_rebuild_it)
{
    for (int has_snapshot = 0; has_snapshot < 2; has_snapshot++) {
        leave_third_behind(6u << 20);
        if (has_snapshot) {
            begin_save(3);
            rig_run(&cluster, 100);
        }
        interrupt_load();
        rig_run(&cluster, 200);
        cr_assert_eq(sides[3].cleared, 1u);
        cr_assert_eq(cluster.nodes[3].machine.restored, (uint32_t)has_snapshot);
        cr_assert_eq(cluster.nodes[3].machine.count, 20u);
        cr_assert(rig_right(&cluster, &cluster.nodes[3].machine));
        cluster.cut = 0;
        cr_assert(rig_settled(&cluster, 10000));
        rig_close(&cluster);
    }
}

Test(pieces, under_way_end_when_the_node_does)
{
    struct dgraft_why why = {.text = ""};
    open_cluster(1, 0, 3u << 20);
    rig_commit(&cluster, 10);
    begin_save(1);
    cr_assert_eq(sides[1].save_ended, 0u);
    rig_kill(&cluster, 1, NULL, NULL);
    cr_assert_eq(sides[1].save_ended, 1u);
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(rig_settled(&cluster, 2000));
    begin_save(1);
    rig_close(&cluster);
    cr_assert_eq(sides[1].save_ended, 2u);

    leave_third_behind(6u << 20);
    cluster.cut = 0;
    for (int i = 0; i < 5000 && sides[3].load_begun == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(sides[3].load_begun, 1u);
    cr_assert_eq(sides[3].load_ended, 0u);
    rig_kill(&cluster, 3, NULL, NULL);
    cr_assert_eq(sides[3].load_ended, 1u);
    cr_assert_eq(rig_start(&cluster, 3, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(rig_settled(&cluster, 5000));
    rig_close(&cluster);
}

/* Runs until a node has ended a snapshot. Returns the longest time that was spent on pieces in one turn. */
static dgraft_time_ns longest_pause(dgraft_node_id id, const uint32_t *ended)
{
    const uint32_t before = *ended;
    dgraft_time_ns longest_ns = 0;
    for (int turns = 0; turns < 20000 && *ended == before; turns++) {
        spent_ns = 0;
        rig_run(&cluster, 1);
        longest_ns = spent_ns > longest_ns ? spent_ns : longest_ns;
    }
    cr_assert_eq(*ended, before + 1, "node %u did not finish", id);
    return longest_ns;
}

Test(pieces, that_are_slow_to_write_do_not_all_fall_into_one_turn)
{
    has_clock = true;
    open_cluster(1, 0, 4u << 20);
    rig_commit(&cluster, 10);
    sides[1].byte_ns = 20; /* 5 ms for a piece */
    begin_save(1);
    cr_assert_lt(longest_pause(1, &sides[1].save_ended), 6 * RIG_MS);
    rig_run(&cluster, 100);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1u);
    rig_close(&cluster);
}

/* Makes a follower load a snapshot of 4 MiB, at 100 ns a byte from some offset on. */
static struct side install_slowly(uint64_t slow_from)
{
    has_clock = true;
    open_cluster(3, 0, 4u << 20);
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_node_id id = leader % 3 + 1;
    rig_commit(&cluster, 1);
    cluster.cut = dgraft_node_set_of(id);
    rig_commit(&cluster, 50);
    rig_run(&cluster, 2000);
    begin_save(leader);
    rig_run(&cluster, 200);
    sides[id].byte_ns = 100;
    sides[id].slow_from = slow_from;
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_eq(sides[id].load_ended, 1u);
    rig_close(&cluster);
    return sides[id];
}

Test(pieces, that_are_read_get_as_large_as_the_machine_can_read_in_4_ms)
{
    const struct side side = install_slowly(0);
    cr_assert_eq(side.long_reads, 0u);
    cr_assert_eq(side.largest_read, 32u * 1024);
}

Test(pieces, that_are_read_get_smaller_at_once_when_the_machine_slows_down)
{
    const struct side side = install_slowly(1u << 20);
    cr_assert_eq(side.largest_read, 1024u * 1024);
    cr_assert_eq(side.long_reads, 1u);
}
