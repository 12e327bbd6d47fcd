/* Operations of replica.h that overlap with a change by another member. */
#include "calls_rig.h"

TestSuite(replica_overlaps, .init = begin, .fini = end);

/* Asks for a vote for `member`, `delay_ms` after the leader has begun another change. The caller's disk stalls, so
 * the leader's refusal can arrive before the caller has applied that change. */
static enum dgraft_replica_end promote_during_change(dgraft_node_id member, unsigned delay_ms)
{
    struct outcome promotion;
    struct outcome addition;
    cluster.nodes[caller].stalls = true;
    start_operation(&addition, leader, OPERATION_ADD_LEARNER, 4);
    rig_run(&cluster, delay_ms);
    start_operation(&promotion, caller, OPERATION_PROMOTE, member);
    rig_run(&cluster, 500);

    cluster.nodes[caller].stalls = false;
    const enum dgraft_replica_end how = end_within(&promotion, 200);
    cr_assert_eq(end_within(&addition, 1), DGRAFT_REPLICA_DONE);
    cr_assert_eq(operate(leader, OPERATION_REMOVE, 4), DGRAFT_REPLICA_DONE);
    rig_run(&cluster, 200);
    return how;
}

Test(replica_overlaps, a_result_that_is_in_force_is_done_although_the_leader_refuses_to_repeat_it)
{
    for (unsigned delay_ms = 0; delay_ms <= 4; delay_ms++) {
        cr_assert_eq(promote_during_change(caller, delay_ms), DGRAFT_REPLICA_DONE, "after %u ms", delay_ms);
    }
}

Test(replica_overlaps, any_other_refusal_stays_one)
{
    for (unsigned delay_ms = 0; delay_ms <= 4; delay_ms++) {
        cr_assert_eq(promote_during_change(5, delay_ms), DGRAFT_REPLICA_NOT_DONE, "after %u ms", delay_ms);
    }
}
