/* The checks of the driver's invariants notice a field that has changed as if by a stray write. */
#include "lone_driver.h"

#include <criterion/criterion.h>

static struct lone_driver lone;

static void lead(void)
{
    lone_prepare(&lone, "[::1]:7001", "1=[::1]:7001");
    lone_start(&lone);
    lone_run(&lone, 2000);
    cr_assert(lone.driver->base.leads);
    cr_assert_gt(lone.driver->applier.applied, 0);
    cr_assert_null(dgraft_driver_check(lone.driver));
}

static void stop(void)
{
    lone_close(&lone);
}

TestSuite(invariants, .init = lead, .fini = stop);

/* Adds to a number in the driver, expects a broken invariant, and puts the number back. */
#define EXPECT_NOTICED(field, more)                                                                                    \
    do {                                                                                                               \
        lone.driver->field += (more);                                                                                  \
        cr_expect_not_null(dgraft_driver_check(lone.driver), #field);                                                  \
        lone.driver->field -= (more);                                                                                  \
        cr_assert_null(dgraft_driver_check(lone.driver), #field);                                                      \
    } while (0)

Test(invariants, of_each_module_are_checked)
{
    EXPECT_NOTICED(base.commit, 1);
    EXPECT_NOTICED(jobs.state, JOB_READY);
    EXPECT_NOTICED(log.cache.end, 1);
    EXPECT_NOTICED(log.durable, 1);
    EXPECT_NOTICED(log.forget, 1);
    EXPECT_NOTICED(peers.members.applied_index, 100);
    EXPECT_NOTICED(sender.heads_count, 1);
    EXPECT_NOTICED(requests.proposals.unanswered, 1);
    EXPECT_NOTICED(forwarder.term, 1);
    EXPECT_NOTICED(forwarder.stream.acked, 1);
    EXPECT_NOTICED(applier.apply_limit, 1);
    EXPECT_NOTICED(quarantine.stage, QUARANTINE_KEEPS);
    EXPECT_NOTICED(quarantine.suspects.last, 1);
    EXPECT_NOTICED(health_tracker.stop.resume_at_ns, 1);

    lone.driver->snapshotter.making.snapshot.position.index = lone.driver->applier.applied + 1;
    EXPECT_NOTICED(snapshotter.making.next, MAKE_BEGIN);
    lone.driver->peers.watch.follows = true;
    lone.driver->peers.watch.leader = 1;
    EXPECT_NOTICED(peers.watch.leader, 1);
}

Test(invariants, allow_a_stopped_node_to_have_read_a_part_of_its_members)
{
    struct dgraft_event wake = {.kind = DGRAFT_EVENT_WAKE};
    dgraft_driver_halt(lone.driver, &(struct dgraft_why){.text = "the file `moved` cannot be read"});
    lone.driver->peers.members.index = 0;
    cr_assert_not(dgraft_peers_members_agree(&lone.driver->peers));
    dgraft_driver_step(lone.driver, &wake); /* a broken invariant would end the process */
}

Test(invariants, require_a_turn_for_a_read_that_can_be_answered)
{
    struct dgraft_read read = {.index = lone.driver->applier.applied};
    struct pending_reads *reads = &lone.driver->requests.reads;
    reads->indexed.first = &read;
    reads->give_up_at_ns = UINT64_MAX;
    cr_expect_not_null(dgraft_driver_check(lone.driver));
    dgraft_base_request_turn(&lone.driver->base);
    cr_expect_null(dgraft_driver_check(lone.driver));
    reads->indexed.first = NULL;
}
