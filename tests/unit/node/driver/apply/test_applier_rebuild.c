/* A state machine that is durable by itself, whose commits take time, and which reports its state as lost. */
#include "node/directory/quick_start.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

struct store {
    struct dgraft_bookmark bookmark;
    bool lost;
    bool stays_lost;
    unsigned attempts;
    size_t largest; /* batch */
};

static struct rig_cluster cluster;
static struct store stores[RIG_NODES + 1];
static bool (*rig_restore)(void *context, const uint8_t *bytes, size_t size);
static dgraft_time_ns commit_ns, command_ns;

static struct store *store_of(const void *context)
{
    dgraft_node_id id = 1;
    while (context != &cluster.nodes[id].machine) {
        id++;
    }
    return &stores[id];
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    struct store *store = store_of(context);
    cr_assert_not(store->lost);
    rig_apply(context, entries, count);
    store->bookmark = *bookmark;
    store->largest = count > store->largest ? count : store->largest;
    cluster.now_ns += commit_ns + count * command_ns;
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    struct store *store = store_of(context);
    store->attempts++;
    store->lost = store->stays_lost;
    return !store->lost && rig_restore(context, bytes, size);
}

static bool is_lost(void *context, struct dgraft_why *why)
{
    (void)why;
    return store_of(context)->lost;
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void open_cluster(uint32_t count, uint64_t snapshot_every)
{
    static const struct dgraft_machine_extension extension = {.is_lost = is_lost};
    rig_open(&cluster, count, snapshot_every, 100, 1000);
    for (dgraft_node_id id = 1; id <= count; id++) {
        struct dgraft_state_machine *machine = &cluster.nodes[id].options.machine;
        rig_restore = machine->restore;
        machine->apply = NULL;
        machine->apply_durably = apply_durably;
        machine->restore = restore;
        machine->extension = &extension;
        cluster.nodes[id].options.clock = read_clock;
    }
    rig_start_all(&cluster);
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(on_disk, .fini = close_cluster);

Test(on_disk, a_lost_state_is_not_led_with_or_saved_and_is_tried_less_and_less_often)
{
    open_cluster(3, 20);
    rig_commit(&cluster, 30);
    rig_run(&cluster, 200);
    const dgraft_node_id id = rig_lead(&cluster);
    const uint64_t made = rig_status(&cluster, id).snapshots.made;
    stores[id].lost = stores[id].stays_lost = true;
    cluster.nodes[id].machine.chain++;
    rig_run(&cluster, 1000);
    const dgraft_node_id leader = rig_lead(&cluster);
    cr_assert_neq(leader, id);
    rig_kill(&cluster, 6 - id - leader, NULL, NULL);
    rig_commit(&cluster, 50);
    rig_run(&cluster, 4000);
    cr_assert(rig_status(&cluster, id).health == DGRAFT_HEALTH_STATE_LOST &&
              rig_status(&cluster, id).snapshots.made == made);
    cr_assert(stores[id].attempts >= 5 && stores[id].attempts <= 6, "%u", stores[id].attempts);
    stores[id].stays_lost = false;
    rig_run(&cluster, 10000);
    cr_assert(rig_settled(&cluster, 100) && rig_status(&cluster, id).healthy && rig_status(&cluster, id).reopened == 0);
}

static size_t largest_batch_of_a_replay(void)
{
    struct dgraft_why why;
    rig_kill(&cluster, 1, NULL, NULL);
    cluster.nodes[1].machine = (struct rig_machine){.count = 0};
    stores[1].largest = 0;
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(rig_settled(&cluster, 5000));
    return stores[1].largest;
}

Test(on_disk, slow_commands_make_batches_smaller_and_slow_commits_do_not)
{
    open_cluster(1, 0);
    rig_commit(&cluster, 600);
    commit_ns = 200 * RIG_MS;
    cr_assert_geq(largest_batch_of_a_replay(), 100);
    commit_ns = 0;
    command_ns = 20 * RIG_MS;
    cr_assert_leq(largest_batch_of_a_replay(), 8);
}

Test(on_disk, a_start_is_quick_only_if_the_snapshot_has_the_marked_members)
{
    struct rig_node *node = &cluster.nodes[1];
    open_cluster(1, 20);
    rig_commit(&cluster, 30);
    rig_run(&cluster, 200);
    rig_kill(&cluster, 1, NULL, NULL);
    struct dgraft_fs *fs = memory_fs_seam(node->disk);
    node->options.machine.bookmark = stores[1].bookmark;
    struct dgraft_storage *storage = dgraft_quick_start(fs, "node", node->options.storage, &node->options.machine);
    cr_assert_not_null(storage);
    dgraft_storage_abandon(storage);
    cr_assert_eq(dgraft_marker_save_hash(fs, "node", MARKER_MEMBERS, stores[1].bookmark.store, 1, NULL), DGRAFT_OK);
    cr_assert_null(dgraft_quick_start(fs, "node", node->options.storage, &node->options.machine));
}

static bool keep_all(void *context, size_t which)
{
    (void)context, (void)which;
    return true;
}

/* Returns how far node 1 has applied the log when it has just been opened. */
static dgraft_index restart_with(struct rig_machine machine, struct dgraft_bookmark bookmark)
{
    struct dgraft_why why;
    rig_kill(&cluster, 1, keep_all, NULL);
    cluster.nodes[1].machine = machine;
    cluster.nodes[1].options.machine.bookmark = bookmark;
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    const dgraft_index applied = cluster.nodes[1].driver->applier.applied;
    cr_assert(rig_settled(&cluster, 2000));
    return applied;
}

Test(on_disk, a_start_begins_at_the_cached_sessions_unless_the_state_is_older)
{
    open_cluster(1, 0);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 5);
    const struct rig_machine older = cluster.nodes[1].machine;
    const struct dgraft_bookmark older_bookmark = stores[1].bookmark;
    for (unsigned i = 0; i < 10; i++) {
        rig_commit(&cluster, 10);
    }
    rig_run(&cluster, 10);
    cr_assert_gt(restart_with(cluster.nodes[1].machine, stores[1].bookmark), 50);
    cr_assert_eq(restart_with(older, older_bookmark), 0);
}

static uint64_t digest(void *context, uint32_t version)
{
    (void)version;
    cr_assert_eq(((struct rig_machine *)context)->count, cluster.proposed, "a program's state may be further");
    stores[1].attempts++;
    return 1;
}

Test(on_disk, a_state_is_not_digested_while_its_bookmark_may_be_older)
{
    open_cluster(3, 0);
    rig_commit(&cluster, 5);
    const struct rig_machine older = cluster.nodes[1].machine;
    const struct dgraft_bookmark older_bookmark = stores[1].bookmark;
    for (unsigned i = 0; i < 3; i++) {
        rig_commit(&cluster, 5);
        rig_run(&cluster, 1200);
    }
    cluster.nodes[1].options.machine.digest = digest;
    (void)restart_with(older, older_bookmark);
    rig_run(&cluster, 3000);
    cr_assert_gt(stores[1].attempts, 0);
}
