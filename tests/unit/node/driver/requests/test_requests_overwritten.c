/* A proposal that another leader overwrote can be proposed again once it was answered and released. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define LARGE_BYTES 5000u

static struct rig_cluster cluster;
static int answered;
static int released;

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
    answered++;
}

static void on_small(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

static void on_released(void *context)
{
    (void)context;
    released++;
}

/* Lets the old leader hear the others, which do not hear it. */
static void hear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                 const uint8_t *bytes, size_t size)
{
    const struct dgraft_address *old = context;
    if (cluster.cut != 0 && dgraft_address_equal(to, old)) {
        dgraft_memory_hub_inject(cluster.hub, from, to, bytes, size);
    }
}

static void ignore(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

/* The disk of the old leader is slow: it still writes when the next leader's entries arrive. */
Test(overwritten, proposals_can_be_made_again_when_they_are_released)
{
    static uint8_t bytes[LARGE_BYTES];
    char name[16];
    struct dgraft_address address;
    struct iovec piece = {bytes, sizeof bytes};
    struct dgraft_proposal proposal = {
        .pieces = &piece, .piece_count = 1, .answered = on_answered, .released = on_released};
    struct dgraft_proposal small = {.answered = on_small};
    rig_open(&cluster, 3, 0, 10, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.machine.apply = ignore;
    }
    rig_start_all(&cluster);
    struct rig_node *old = &cluster.nodes[rig_lead(&cluster)];
    rig_run(&cluster, 500);
    (void)snprintf(name, sizeof name, "node:%u", old->id);
    dgraft_memory_address(name, &address);
    cluster.overhear = hear;
    cluster.overhears = &address;
    cluster.cut = dgraft_node_set_of(old->id);
    old->stalls = true;
    cr_assert_eq(dgraft_driver_propose(old->driver, &small), DGRAFT_OK);
    rig_run(&cluster, 2);
    cr_assert_eq(dgraft_driver_propose(old->driver, &proposal), DGRAFT_OK);
    rig_run(&cluster, 2);
    cr_assert_neq(rig_lead(&cluster), old->id);
    old->stalls = false;
    rig_run(&cluster, 5); /* both are written */
    old->stalls = true;
    rig_run(&cluster, 200); /* the log's end is to be marked */
    cr_assert(dgraft_driver_write_ready(old->driver));
    cluster.cut = 0;
    rig_run(&cluster, 500);
    cr_assert_eq(answered, 1);
    cr_assert_eq(released, 0);
    cr_assert_eq(dgraft_driver_propose(old->driver, &proposal), DGRAFT_STATUS_MISUSE, "its bytes are still read");
    old->stalls = false;
    rig_run(&cluster, 500);
    cr_assert_eq(released, 1);
    cr_assert_eq(dgraft_driver_propose(old->driver, &proposal), DGRAFT_OK);
    rig_run(&cluster, 500);
    cr_assert_eq(answered, 2);
    cr_assert_eq(released, 2);
    rig_close(&cluster);
}
