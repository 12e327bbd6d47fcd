/* A disk that reads wrongly, or not at all, though what is on it is whole. Now and then that is no matter; when it goes
 * on, the node stops taking part and says why. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#define NODE 2u
#define HOUR (UINT64_C(3600000) * RIG_MS)

static struct rig_cluster cluster;
static const struct dgraft_fs_ops *right;
static struct dgraft_fs_ops wrong;
static uint64_t flips; /* so many of the next long reads have a wrong bit */
static bool fails;     /* no read succeeds */
static bool forgets;   /* of the state file nothing can be read */
static int state_file;

static int open_and_note(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    const int file = right->open(fs, path, mode);
    state_file = strcmp(path, "node/state") == 0 ? file : file == state_file ? -1 : state_file;
    return file;
}

static ssize_t read_wrongly(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    const ssize_t got = fails ? -EIO : right->pread(fs, file, bytes, size, offset);
    if (flips > 0 && got > 4200) {
        ((uint8_t *)bytes)[4150] ^= 1;
        flips--;
    }
    if (forgets && got > 0 && file == state_file) {
        memset(bytes, 0xa5, (size_t)got);
    }
    return got;
}

static void begin(uint64_t scrub_bytes_per_s)
{
    flips = 0;
    fails = false;
    forgets = false;
    rig_open(&cluster, 3, 0, 4, 1000);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[NODE].disk);
    right = fs->ops;
    wrong = *fs->ops;
    wrong.pread = read_wrongly;
    wrong.open = open_and_note;
    fs->ops = &wrong;
    cluster.nodes[NODE].options.scrub_bytes_per_s = scrub_bytes_per_s;
    rig_start_all(&cluster);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 40);
    cr_assert(rig_settled(&cluster, 1000));
}

/* Runs until one more wrong bit was noticed. */
static void misread(void)
{
    const uint64_t before = rig_status(&cluster, NODE).scrub_found;
    flips = 1;
    for (int ms = 0; ms < 5000 && rig_status(&cluster, NODE).scrub_found == before; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(rig_status(&cluster, NODE).scrub_found, before + 1);
    rig_run(&cluster, 5);
}

Test(misreads, now_and_then_are_no_matter)
{
    begin(64u * 1024 * 1024);
    for (uint64_t hour = 1; hour <= 8; hour++) {
        misread();
        const struct dgraft_driver_status status = rig_status(&cluster, NODE);
        cr_assert_not(status.poisoned, "hour %llu: %s", (unsigned long long)hour, status.poisoned_why.text);
        cr_assert_eq(status.reopened, hour);
        cr_assert_not(status.core.repairing);
        cluster.now_ns += HOUR;
    }
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 2000));
    rig_close(&cluster);
}

Test(misreads, in_close_succession_end_a_nodes_part)
{
    begin(64u * 1024 * 1024);
    for (int i = 0; i < 3; i++) {
        misread();
        cr_assert_not(rig_status(&cluster, NODE).poisoned);
    }
    misread();
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert(status.poisoned);
    cr_assert_not_null(strstr(status.poisoned_why.text, "memory, fails"), "%s", status.poisoned_why.text);
    rig_commit(&cluster, 3);
    rig_close(&cluster);
}

/* Then every opening finds damage, which the others mend, and the next one finds it again. */
Test(misreads, that_never_end_end_a_nodes_part)
{
    begin(64u * 1024 * 1024);
    flips = UINT64_MAX;
    for (int ms = 0; ms < 60000 && !rig_status(&cluster, NODE).poisoned; ms++) {
        rig_run(&cluster, 1);
    }
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert(status.poisoned);
    cr_assert_lt(status.reopened, 50u);
    rig_commit(&cluster, 3);
    rig_close(&cluster);
}

/* The store goes on under another name then, with whatever of the log is left; the state machine may be ahead of that.
 */
Test(misreads, of_term_and_vote_end_a_nodes_part_until_it_is_started_again)
{
    struct dgraft_why why = {.text = ""};
    begin(64u * 1024 * 1024);
    cluster.nodes[NODE].driver->base.options.storage.successor = 4711;
    cluster.nodes[NODE].options.storage.successor = 4712;
    forgets = true;
    misread();
    forgets = false;
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert(status.poisoned);
    cr_assert_not_null(strstr(status.poisoned_why.text, "last copy"), "%s", status.poisoned_why.text);
    rig_commit(&cluster, 3);
    rig_kill(&cluster, NODE, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, NODE, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(rig_status(&cluster, NODE).generation, 1u);
    cr_assert(rig_settled(&cluster, 10000));
    rig_close(&cluster);
}

/* A restarted node reads what it has yet to apply. */
static void restart_without_reads(void)
{
    struct dgraft_why why = {.text = ""};
    begin(0);
    rig_kill(&cluster, NODE, NULL, NULL);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[NODE].disk);
    fs->ops = &wrong;
    cr_assert_eq(rig_start(&cluster, NODE, &why), DGRAFT_OK, "%s", why.text);
    fails = true;
}

Test(reads, that_fail_for_a_while_are_made_again)
{
    restart_without_reads();
    rig_run(&cluster, 20000);
    cr_assert_eq(cluster.nodes[NODE].machine.applied, 0u);
    cr_assert_not(rig_status(&cluster, NODE).poisoned);
    fails = false;
    cr_assert(rig_settled(&cluster, 1000));
    cr_assert_eq(cluster.nodes[NODE].machine.applied, 40u);
    rig_close(&cluster);
}

Test(reads, that_fail_for_long_end_a_nodes_part)
{
    restart_without_reads();
    rig_run(&cluster, 40000);
    const struct dgraft_driver_status status = rig_status(&cluster, NODE);
    cr_assert(status.poisoned);
    cr_assert_not_null(strstr(status.poisoned_why.text, "cannot read node/log-"), "%s", status.poisoned_why.text);
    rig_commit(&cluster, 3);
    rig_close(&cluster);
}

static void on_ended(void *context, enum dgraft_outcome how, dgraft_node_id leader)
{
    (void)context;
    (void)how;
    (void)leader;
}

/* Followers that need different entries take turns. */
Test(reads, of_several_entries_that_fail_for_long_end_a_nodes_part)
{
    struct dgraft_why why = {.text = "cannot read it"};
    begin(0);
    struct dgraft_driver *driver = cluster.nodes[NODE].driver;
    for (dgraft_index i = 0; i < 40; i++) { /* now and then: the disk recovers in between */
        dgraft_health_notice_unreadable(&driver->base, 1 + i % 2, DGRAFT_STATUS_IO, &why);
        cluster.now_ns += 10000 * RIG_MS;
        rig_run(&cluster, 1);
        cr_assert_not(rig_status(&cluster, NODE).poisoned);
    }
    for (dgraft_index i = 0; i < 40; i++) {
        dgraft_health_notice_unreadable(&driver->base, 1 + i % 2, DGRAFT_STATUS_IO, &why);
        cluster.now_ns += 1000 * RIG_MS;
        rig_run(&cluster, 1);
    }
    cr_assert(rig_status(&cluster, NODE).poisoned);
    rig_close(&cluster);
}

/* What a follower lacks can be read by another leader. */
Test(reads, that_fail_at_a_leader_end_its_part)
{
    static struct dgraft_transfer transfer;
    begin(0);
    cluster.nodes[NODE].driver->base.options.cache_bytes_max = 0; /* nothing stays in memory that is applied */
    for (int i = 0; i < 50 && rig_lead(&cluster) != NODE; i++) {
        transfer = (struct dgraft_transfer){.target = NODE, .ended = on_ended};
        cr_assert_eq(dgraft_driver_transfer(cluster.nodes[rig_lead(&cluster)].driver, &transfer), DGRAFT_OK);
        rig_run(&cluster, 500);
    }
    cr_assert_eq(rig_lead(&cluster), NODE);
    cluster.cut = dgraft_node_set_of(3);
    rig_commit(&cluster, 20);
    rig_run(&cluster, 100);
    fails = true;
    cluster.cut = 0;
    rig_run(&cluster, 5000);
    cr_assert_not(rig_status(&cluster, NODE).poisoned);
    cr_assert_lt(cluster.nodes[3].machine.count, cluster.proposed);
    rig_run(&cluster, 40000);
    cr_assert(rig_status(&cluster, NODE).poisoned);
    cr_assert_neq(rig_lead(&cluster), NODE);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 500);
    cr_assert_eq(cluster.nodes[3].machine.count, cluster.proposed);
    rig_close(&cluster);
}
