/* A state machine whose `snapshot` and `restore` take long (SNAPSHOT_CALLS_LIKE_APPLY). It lets the whole cluster go on
 * before it returns, as another thread would. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define STALL_MS 400u
#define MIB      ((size_t)1024 * 1024)
#define LARGE    (4 * MIB)
#define COMMANDS 40u

static struct rig_cluster cluster;
static struct dgraft_state_machine plain; /* the rig's functions */
static struct rig_node *slow;             /* the node that the next two functions are for; each is called once */
static bool (*in_save)(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size);
static void (*in_load)(void);
static char warnings[4096];

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    bool (*const write)(struct dgraft_snapshot_writer *, const uint8_t *, size_t) = in_save;
    struct dgraft_snapshot_writer state = {.bytes = NULL};
    if (write == NULL || context != &slow->machine) {
        return plain.snapshot(context, writer);
    }
    in_save = NULL;
    cr_assert(plain.snapshot(context, &state));
    const uint32_t applied = slow->machine.applied;
    const size_t logged = strlen(warnings);
    const bool saved = write(writer, state.bytes, state.size);
    cr_assert_eq(slow->machine.applied, applied, "`apply` was called during `snapshot`");
    cr_assert_eq(strlen(warnings), logged, "`log` was called during `snapshot`");
    free(state.bytes);
    return saved;
}

static bool load(void *context, const uint8_t *bytes, size_t size)
{
    void (*const meanwhile)(void) = in_load;
    if (meanwhile != NULL && context == &slow->machine) {
        const uint32_t applied = slow->machine.applied;
        in_load = NULL;
        meanwhile();
        cr_assert_eq(slow->machine.applied, applied, "`apply` was called during `restore`");
    }
    return plain.restore(context, bytes, size);
}

static void on_log(void *context, enum dgraft_log_level level, const char *text)
{
    if (context == slow && level <= DGRAFT_LOG_WARNING) {
        strncat(warnings, text, sizeof warnings - 1 - strlen(warnings));
    }
}

static void pass(void *context)
{
    (void)context;
}

static void set_threads(enum snapshot_calls calls)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        dgraft_driver_set_threads(cluster.nodes[id].driver,
                                  &(struct driver_threads){.leave = pass, .reenter = pass, .snapshot_calls = calls});
    }
}

/* Starts three nodes, and returns the leader. */
static dgraft_node_id begin(void)
{
    rig_open(&cluster, 3, 0, 2, 1000);
    plain = cluster.nodes[1].options.machine;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        struct dgraft_driver_options *options = &cluster.nodes[id].options;
        options->machine.snapshot = save;
        options->machine.restore = load;
        options->core.write_stall_ns = STALL_MS * RIG_MS;
        options->cache_bytes_max = 16 * 1024;
        options->sink = (struct dgraft_log_sink){.context = &cluster.nodes[id], .log = on_log};
    }
    rig_start_all(&cluster);
    set_threads(SNAPSHOT_CALLS_LIKE_APPLY);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    return rig_lead(&cluster);
}

static void end(void)
{
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 2000));
    rig_close(&cluster);
}

/* Makes a node save its state. Returns how many snapshots it has stored. */
static uint64_t make_snapshot(dgraft_node_id id)
{
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[id].driver), DGRAFT_OK);
    rig_run(&cluster, 50);
    return rig_status(&cluster, id).snapshots.made;
}

static uint64_t save_with(dgraft_node_id id, bool (*write)(struct dgraft_snapshot_writer *, const uint8_t *, size_t))
{
    slow = &cluster.nodes[id];
    in_save = write;
    const uint64_t made = make_snapshot(id);
    cr_assert(in_save == NULL);
    return made;
}

static uint64_t unfinished_bytes(void)
{
    uint64_t size = 0;
    return memory_fs_bytes(slow->disk, "node/snapshot.new", &size) != NULL ? size : 0;
}

static bool write_slowly(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < 6; i++) {
        rig_run(&cluster, STALL_MS / 2);
        cr_assert(dgraft_snapshot_write(writer, bytes + i, 1));
    }
    return dgraft_snapshot_write(writer, bytes + 6, size - 6);
}

static bool hang(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    rig_run(&cluster, STALL_MS * 3 / 2);
    return dgraft_snapshot_write(writer, bytes, size);
}

Test(snapshotter_save, a_leader_stays_while_it_writes_and_hands_over_if_it_hangs)
{
    const dgraft_node_id leader = begin();
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    cr_assert_eq(save_with(leader, write_slowly), 1u);
    cr_assert_eq(rig_status(&cluster, leader).core.term, term);
    rig_commit(&cluster, 1);
    cr_assert_eq(save_with(leader, hang), 2u);
    cr_assert_neq(rig_lead(&cluster), leader);
    end();
}

static bool write_at_once(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    cr_assert(dgraft_snapshot_write(writer, bytes, size));
    cr_assert_geq(unfinished_bytes() + MIB, size);
    cr_assert_leq(slow->driver->snapshotter.making.buffer.capacity, 2 * MIB);
    return true;
}

Test(snapshotter_save, one_large_write_goes_to_the_disk_in_slices)
{
    struct dgraft_why why;
    const dgraft_node_id leader = begin();
    cluster.nodes[leader].machine.padding = LARGE;
    cr_assert_eq(save_with(leader, write_at_once), 1u);
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, leader, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(slow->machine.restored, 1u);
    end();
}

/* These two return true as a program does that does not check its writes. */

static bool write_until_full(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    memory_fs_free_space(slow->disk, memory_fs_used(slow->disk) + 2 * MIB);
    cr_assert_not(dgraft_snapshot_write(writer, bytes, size));
    memory_fs_free_space(slow->disk, UINT64_MAX);
    cr_assert_not(dgraft_snapshot_write(writer, bytes, 1), "the file has a gap");
    return true;
}

static bool write_until_stopped(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    cr_assert(dgraft_snapshot_write(writer, bytes, size / 2));
    const uint64_t written = unfinished_bytes();
    dgraft_driver_stop_saving(slow->driver);
    cr_assert_not(dgraft_snapshot_write(writer, bytes + size / 2, size - size / 2));
    cr_assert_eq(unfinished_bytes(), written);
    return true;
}

static bool write_and_fail(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    return !write_at_once(writer, bytes, size);
}

Test(snapshotter_save, a_failed_save_says_why_and_frees_its_space)
{
    const dgraft_node_id leader = begin();
    cluster.nodes[leader].machine.padding = LARGE;
    cr_assert_eq(save_with(leader, write_until_full), 0u);
    cr_assert_not_null(strstr(warnings, "snapshot.new"), "%s", warnings);
    cr_assert_eq(unfinished_bytes(), 0u);
    cr_assert_eq(save_with(leader, write_and_fail), 0u);
    cr_assert_lt(unfinished_bytes(), MIB);
    cr_assert_eq(rig_status(&cluster, leader).snapshots.failed, 2u);
    cr_assert_eq(save_with(leader, write_at_once), 1u);
    end();
}

Test(snapshotter_save, closing_discards_the_rest_without_a_warning)
{
    const dgraft_node_id leader = begin();
    cluster.nodes[leader].machine.padding = LARGE;
    cr_assert_eq(save_with(leader, write_until_stopped), 0u);
    cr_assert_str_empty(warnings);
    cr_assert_lt(unfinished_bytes(), MIB);
    in_save = hang;
    (void)make_snapshot(leader);
    cr_assert(in_save != NULL, "another save began");
    end();
}

/* Commits commands for which the leader needs the slow node, after the time at which a slow `apply` is throttled. */
static void commit_with_the_slow_node(void)
{
    cluster.cut = dgraft_node_set_of(6 - slow->id - rig_lead(&cluster));
    cluster.payload_bytes = 4000;
    for (int i = 0; i < 3; i++) {
        rig_commit(&cluster, 1);
        rig_run(&cluster, 550);
    }
    const dgraft_time_ns began_ns = cluster.now_ns;
    rig_commit(&cluster, COMMANDS);
    cr_assert_lt(cluster.now_ns - began_ns, 20 * RIG_MS * COMMANDS);
    cr_assert_lt(rig_status(&cluster, slow->id).cache_bytes, COMMANDS * cluster.payload_bytes / 2);
}

static bool commit_and_write(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    commit_with_the_slow_node();
    return dgraft_snapshot_write(writer, bytes, size);
}

Test(snapshotter_save, a_follower_acknowledges_entries_while_it_saves)
{
    cr_assert_eq(save_with(begin() % 3 + 1, commit_and_write), 1u);
    end();
}

/* Makes the slow node miss entries that the leader then compacts. */
static void fall_behind(void)
{
    cluster.cut = dgraft_node_set_of(slow->id);
    rig_commit(&cluster, 10);
    rig_run(&cluster, 400);
    cr_assert_eq(make_snapshot(rig_lead(&cluster)), 1u);
    cluster.cut = 0;
    rig_run(&cluster, 500);
}

static bool write_while_a_snapshot_arrives(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    fall_behind();
    cr_assert_gt(slow->driver->snapshotter.receiving.queue_count, 0u);
    return dgraft_snapshot_write(writer, bytes, size);
}

Test(snapshotter_save, a_snapshot_that_arrives_meanwhile_is_installed_afterwards)
{
    (void)save_with(begin() % 3 + 1, write_while_a_snapshot_arrives);
    cr_assert(rig_settled(&cluster, 2000));
    cr_assert_eq(slow->machine.restored, 1u);
    end();
}

Test(snapshotter_save, a_follower_acknowledges_entries_while_it_loads)
{
    slow = &cluster.nodes[begin() % 3 + 1];
    in_load = commit_with_the_slow_node;
    fall_behind();
    cr_assert(in_load == NULL);
    end();
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

/* The old leader's disk still holds its uncommitted entry when the load fails. */
Test(snapshotter_save, nothing_is_applied_after_a_failed_load)
{
    uint8_t bytes[8] = {0};
    struct dgraft_proposal lost = {
        .pieces = &(struct iovec){bytes, sizeof bytes}, .piece_count = 1, .answered = ignore_answer};
    slow = &cluster.nodes[begin()];
    const uint32_t applied = slow->machine.applied;
    slow->machine.refuses = true;
    cluster.cut = dgraft_node_set_of(slow->id);
    cr_assert_eq(dgraft_driver_propose(slow->driver, &lost), DGRAFT_OK);
    fall_behind();
    const struct dgraft_driver_status status = rig_status(&cluster, slow->id);
    cr_assert(status.poisoned);
    cr_assert_not_null(strstr(status.poisoned_why.text, "cannot load"), "%s", status.poisoned_why.text);
    cr_assert_eq(slow->machine.applied, applied);
    rig_close(&cluster);
}

static bool write_in_the_turn(struct dgraft_snapshot_writer *writer, const uint8_t *bytes, size_t size)
{
    cr_assert(dgraft_base_in_callback(&slow->driver->base));
    return dgraft_snapshot_write(writer, bytes, size);
}

Test(snapshotter_save, other_programs_may_still_use_the_driver_in_their_snapshot)
{
    const dgraft_node_id leader = begin();
    set_threads(SNAPSHOT_CALLS_IN_TURN);
    cr_assert_eq(save_with(leader, write_in_the_turn), 1u);
    end();
}
