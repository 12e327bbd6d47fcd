/* State machines that are durable by themselves: whatever a crash leaves of node and machine, each command has its
 * effect once, nothing is built again that is there, and data that belongs to another log is refused. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define KEPT 64u

/* What the machine has on a disk of its own: its newest transactions. */
struct store {
    struct rig_machine machines[KEPT]; /* behind transaction n at n % KEPT; 0: when it is new */
    struct dgraft_bookmark bookmarks[KEPT];
    uint64_t count;
};

static struct rig_cluster cluster;
static struct store stores[RIG_NODES + 1];

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    struct rig_node *node = &cluster.nodes[1];
    while (context != &node->machine) {
        node++;
    }
    struct store *store = &stores[node->id];
    for (size_t i = 0; i < count; i++) {
        cr_assert_null(entries[i].remembered);
        cr_assert_leq(entries[i].position.index, bookmark->position.index);
    }
    cr_assert_gt(bookmark->position.index, store->bookmarks[store->count % KEPT].position.index);
    rig_apply(context, entries, count);
    store->count++;
    store->machines[store->count % KEPT] = node->machine;
    store->bookmarks[store->count % KEPT] = *bookmark;
}

static void open_cluster(uint32_t count, uint64_t every, uint64_t tail)
{
    rig_open(&cluster, count, every, tail, 1000);
    memset(stores, 0, sizeof stores);
    for (dgraft_node_id id = 1; id <= count; id++) {
        struct dgraft_state_machine *machine = &cluster.nodes[id].options.machine;
        machine->apply = NULL;
        machine->apply_durably = apply_durably;
        stores[id].machines[0] = cluster.nodes[id].machine;
    }
    rig_start_all(&cluster);
}

/* Starts a node with what its machine has stored, but for the newest transactions. */
static enum dgraft_status start(dgraft_node_id id, uint64_t lost, struct dgraft_why *why)
{
    struct rig_node *node = &cluster.nodes[id];
    struct store *store = &stores[id];
    store->count -= lost < store->count ? lost : store->count;
    node->machine = store->machines[store->count % KEPT];
    node->options.machine.bookmark = store->bookmarks[store->count % KEPT];
    return rig_start(&cluster, id, why);
}

static void restart(dgraft_node_id id, uint64_t lost)
{
    struct dgraft_why why = {.text = ""};
    rig_kill(&cluster, id, NULL, NULL);
    cr_assert_eq(start(id, lost, &why), DGRAFT_OK, "%s", why.text);
}

Test(bookmark, spares_a_start_what_is_there)
{
    open_cluster(1, 0, 0);
    rig_commit(&cluster, 30);
    for (uint64_t lost = 0; lost < 4; lost++) {
        restart(1, lost);
        cr_assert(rig_settled(&cluster, 2000));
        rig_commit(&cluster, 5);
        cr_assert_eq(cluster.nodes[1].machine.applied, 5 + lost, "%u commands after a start that lost %llu",
                     cluster.nodes[1].machine.applied, (unsigned long long)lost);
    }
    rig_close(&cluster);
}

/* The entries behind the newest command, which are none, do not make the snapshot newer than the machine. */
Test(bookmark, keeps_a_start_from_reading_a_snapshot_that_is_no_newer)
{
    open_cluster(1, 20, 0);
    rig_commit(&cluster, 50);
    restart(1, 0);
    cr_assert(rig_settled(&cluster, 2000));
    (void)rig_lead(&cluster); /* with an entry of its own */
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 50);
    const struct dgraft_core_status core = rig_status(&cluster, 1).core;
    cr_assert_eq(core.snapshot.position.index, core.last.index);
    restart(1, 0);
    cr_assert_eq(cluster.nodes[1].machine.restored, 0u);
    cr_assert(rig_settled(&cluster, 2000));
    restart(1, 30); /* as an older copy */
    cr_assert_eq(cluster.nodes[1].machine.restored, 1u);
    cr_assert(rig_settled(&cluster, 2000));
    restart(1, 0);
    cr_assert_eq(cluster.nodes[1].machine.restored, 0u, "its bookmark moved with the snapshot");
    rig_commit(&cluster, 5);
    rig_close(&cluster);
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    cr_assert(answer->remembered == NULL || answer->remembered->size == 0);
    *(struct dgraft_proposal_answer *)context = *answer;
}

/* Proposes at the leader: a session (0), or a command in it. */
static struct dgraft_proposal_answer call(dgraft_index session, uint64_t sequence)
{
    static uint8_t bytes[8];
    static const struct iovec piece = {bytes, sizeof bytes};
    struct dgraft_proposal_answer answer = {.position = {0, 0}};
    struct dgraft_proposal proposal = {.pieces = &piece,
                                       .piece_count = 1,
                                       .context = &answer,
                                       .answered = on_answered,
                                       .session = session,
                                       .sequence = sequence};
    struct dgraft_driver *driver = cluster.nodes[rig_lead(&cluster)].driver;
    dgraft_put_u64(bytes, 1000 + cluster.proposed);
    cr_assert_eq(session == 0 ? dgraft_driver_session_open(driver, &proposal, UINT64_C(1) << 50)
                              : dgraft_driver_propose(driver, &proposal),
                 DGRAFT_OK);
    for (int ms = 0; ms < 1000 && answer.fate == 0; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(answer.fate, DGRAFT_PROPOSAL_COMMITTED);
    return answer;
}

Test(bookmark, leaves_the_sessions_right)
{
    for (uint64_t every = 0; every <= 12; every += 12) {
        open_cluster(3, every, 3);
        rig_commit(&cluster, 5);
        const dgraft_index session = call(0, 0).position.index;
        const struct dgraft_proposal_answer first = call(session, 1);
        cr_assert(!first.repeated);
        cluster.chains[cluster.proposed + 1] = cluster.nodes[rig_lead(&cluster)].machine.chain;
        cluster.proposed++;
        rig_commit(&cluster, 20);
        cr_assert(rig_settled(&cluster, 2000));
        for (dgraft_node_id id = 1; id <= 3; id++) {
            restart(id, id);
        }
        const struct dgraft_proposal_answer again = call(session, 1);
        cr_assert_not_null(first.remembered);
        cr_assert(again.repeated);
        cr_assert_eq(again.position.index, first.position.index);
        rig_commit(&cluster, 1);
        cr_assert(rig_settled(&cluster, 2000));
        rig_run(&cluster, 500);
        const uint64_t digest = dgraft_driver_sessions_digest(cluster.nodes[1].driver);
        cr_assert_eq(dgraft_driver_sessions_digest(cluster.nodes[2].driver), digest);
        cr_assert_eq(dgraft_driver_sessions_digest(cluster.nodes[3].driver), digest);
        rig_close(&cluster);
    }
}

/* A follower is killed before each of its steps, and its machine has lost some transactions or none. */
Test(bookmark, survives_a_crash_at_each_step)
{
    open_cluster(3, 10, 3);
    rig_commit(&cluster, 10);
    for (uint64_t step = 1; step <= 40; step++) {
        struct rig_node *node = &cluster.nodes[1 + rig_lead(&cluster) % 3];
        node->crash_at = node->steps + step;
        for (int i = 0; i < 200 && node->steps < node->crash_at; i++) {
            rig_commit(&cluster, 1);
        }
        cr_assert_eq(node->steps, node->crash_at);
        node->crash_at = 0;
        restart(node->id, step % 4);
        cr_assert(rig_settled(&cluster, 5000), "step %llu", (unsigned long long)step);
    }
    rig_close(&cluster);
}

/* The third node missed so much that it is sent a snapshot. */
Test(bookmark, moves_with_a_leaders_snapshot)
{
    open_cluster(3, 50, 0);
    rig_commit(&cluster, 20);
    cr_assert(rig_settled(&cluster, 1000));
    cluster.cut = dgraft_node_set_of(3);
    rig_commit(&cluster, 140);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_eq(rig_status(&cluster, 3).snapshots.installed, 1u);
    cr_assert_eq(cluster.nodes[3].machine.restored, 1u);
    restart(3, 0);
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_eq(cluster.nodes[3].machine.restored, 0u, "it has that already");
    rig_close(&cluster);
}

static void refuse(const struct dgraft_bookmark *bookmark, const char *names)
{
    struct dgraft_why why = {.text = ""};
    struct rig_node *node = &cluster.nodes[1];
    rig_kill(&cluster, 1, NULL, NULL);
    node->options.machine.bookmark = *bookmark;
    cr_expect_eq(rig_start(&cluster, 1, &why), DGRAFT_STATUS_FOREIGN, "%s: %s", names, why.text);
    cr_expect_not_null(strstr(why.text, names), "%s", why.text);
    cr_expect_eq(node->machine.restored, 0u, "the data is as it was");
    node->driver = NULL;
    cr_assert_eq(start(1, 0, &why), DGRAFT_OK, "%s", why.text);
}

static void refuse_all(void)
{
    const struct dgraft_bookmark right = stores[1].bookmarks[stores[1].count % KEPT];
    struct dgraft_bookmark wrong = right;
    wrong.cluster++;
    refuse(&wrong, "cluster");
    wrong = right;
    wrong.position.term++;
    refuse(&wrong, "another entry");
    wrong = right;
    wrong.log_time_ns++; /* a cluster that was created again came to the same term */
    refuse(&wrong, "another entry");
    wrong = right;
    wrong.position.index += 1000;
    refuse(&wrong, "ends with");
}

Test(bookmark, of_another_log_is_refused)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_bookmark wrong;
    open_cluster(1, 0, 0);
    rig_commit(&cluster, 30);
    refuse_all(); /* the log has the entry */
    rig_run(&cluster, 1);
    cr_assert_lt(rig_status(&cluster, 1).core.applied, stores[1].bookmarks[stores[1].count % KEPT].position.index);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    cr_assert(rig_settled(&cluster, 2000));
    (void)rig_lead(&cluster);
    rig_run(&cluster, 100);
    cr_assert_geq(rig_status(&cluster, 1).core.snapshot.position.index,
                  stores[1].bookmarks[stores[1].count % KEPT].position.index, "it waited while the machine was ahead");
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 100);
    refuse_all(); /* the snapshot ends with it */
    wrong = stores[1].bookmarks[1];
    wrong.store++;
    refuse(&wrong, "no longer tells"); /* nor could its entry be compared: it is compacted */
    rig_found_again(&cluster, 1);
    cr_assert_eq(start(1, 0, &why), DGRAFT_STATUS_FOREIGN, "the directory is new, and the data is not");
    cr_expect_not_null(strstr(why.text, "dgraft_restore"), "only the data has the commands: %s", why.text);
    cluster.nodes[1].driver = NULL;
    cr_assert_eq(start(1, KEPT, &why), DGRAFT_OK, "%s", why.text);
    rig_close(&cluster);
}

Test(bookmark, of_a_lost_directory_is_refused_with_a_way_to_get_a_new_one)
{
    struct dgraft_why why = {.text = ""};
    open_cluster(3, 0, 0);
    rig_commit(&cluster, 30);
    cr_assert(rig_settled(&cluster, 2000));
    rig_found_again(&cluster, 1);
    cr_assert_eq(start(1, 0, &why), DGRAFT_STATUS_FOREIGN);
    cr_expect_not_null(strstr(why.text, "dgraft_node_format_replacement"), "%s", why.text);
    cluster.nodes[1].driver = NULL;
    rig_close(&cluster);
}
