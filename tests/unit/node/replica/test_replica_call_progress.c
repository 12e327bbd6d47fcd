/* What counts as progress for a call with `keeps_waiting`, on a simulated clock and status. */
#include "node/replica/calls/replica_call.h"

#include <criterion/criterion.h>

#define TIMEOUT_NS NS_PER_S
#define LONG_NS    (600 * NS_PER_S)

static struct dgraft_replica replica;
static struct dgraft_driver_status status;
static dgraft_time_ns now_ns = NS_PER_S;
static uint64_t program_progress;
static bool gives_up;
static uint64_t *setbacks = &status.snapshots.failed;
static dgraft_time_ns fails_every_ns = UINT64_MAX;

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return now_ns;
}

static void copy_status(void *context, struct dgraft_driver_status *copy)
{
    (void)context;
    *copy = status;
}

static bool keeps_waiting(void *argument, uint64_t *progress)
{
    (void)argument;
    *progress = program_progress;
    return !gives_up;
}

/* Returns how many whole seconds a call waits while a number grows, which ends after `grows_ns`. */
static uint64_t seconds_waited(enum dgraft_health health, uint64_t *number, dgraft_time_ns grows_ns)
{
    const struct dgraft_replica_call options = {.keeps_waiting = keeps_waiting};
    const dgraft_time_ns begin_ns = now_ns;
    struct progress_timeout patience = {.options = &options, .timeout_ns = TIMEOUT_NS, .until_ns = now_ns + TIMEOUT_NS};
    replica.host = (struct replica_host){.clock = read_clock, .status = copy_status};
    status.health = health;
    for (dgraft_time_ns at_ns = dgraft_progress_first_check(&patience); at_ns > now_ns;) {
        now_ns = at_ns;
        *number += now_ns - begin_ns <= grows_ns;
        *setbacks += (now_ns - begin_ns) % fails_every_ns == 0;
        replica.losses += health == DGRAFT_HEALTH_STATE_LOST && (now_ns - begin_ns) % (10 * NS_PER_S) == 0;
        at_ns = dgraft_progress_check(&replica, &patience);
    }
    return (now_ns - begin_ns) / NS_PER_S;
}

Test(replica_max_wait, the_time_counts_from_the_last_progress)
{
    uint64_t *const numbers[] = {&status.core.commit,          &status.core.applied,        &status.core.received_bytes,
                                 &status.fragments.peer_bytes, &status.core.peers[0].match, &program_progress};
    status.core.peer_count = 1;
    status.core.peers[0].voter = true;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, numbers[i], LONG_NS), 601);
        cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, numbers[i], 0), 1);
    }
}

Test(replica_max_wait, the_commands_of_others_count_only_while_the_member_is_behind)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.core.applied, LONG_NS), 1);
    status.leader_commit = status.core.applied + 100; /* ten seconds of looks */
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_UNHEARD, &status.core.commit, LONG_NS), 1);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.core.applied, LONG_NS), 10);
}

Test(replica_max_wait, a_disk_that_hangs_gets_no_minute)
{
    replica.function = "apply";
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_DISK_HANGS, &program_progress, 0), 1);
}

Test(replica_max_wait, a_growing_log_is_no_progress)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &status.core.last.index, LONG_NS), 1);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &status.core.durable, LONG_NS), 1);
}

Test(replica_max_wait, a_member_that_cannot_store_makes_no_progress)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NOT_STORED, &status.core.commit, LONG_NS), 1);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NOT_STORED, &program_progress, LONG_NS), 1);
}

Test(replica_max_wait, a_state_that_is_lost_again_and_again_makes_no_progress)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_STATE_LOST, &program_progress, LONG_NS), 20);
}

Test(replica_max_wait, bytes_that_lead_nowhere_are_no_progress)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NO_LEADER, &status.fragments.peer_bytes, LONG_NS), 1);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_UNHEARD, &status.fragments.peer_bytes, LONG_NS), 1);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NOT_COMMITTING, &status.fragments.peer_bytes, LONG_NS), 1);
    status.lacks_room = true;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &status.core.received_bytes, LONG_NS), 1);
}

Test(replica_max_wait, a_snapshot_that_is_sent_again_and_again_is_no_progress)
{
    fails_every_ns = 5 * NS_PER_S;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.fragments.peer_bytes, LONG_NS), 601); /* its own saves */
    status.core.receiving = (struct dgraft_snapshot){.position.index = 10, .size = 1000, .digest = 1};
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &status.fragments.peer_bytes, LONG_NS), 15);
    setbacks = &status.core.receiving.digest; /* the link is slower than the commands */
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &status.fragments.peer_bytes, LONG_NS), 15);
}

Test(replica_max_wait, a_snapshot_that_a_log_waits_for_is_progress)
{
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_WRITES_WAIT, &status.snapshot_advanced_at_ns, LONG_NS), 601);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NOT_COMMITTING, &status.snapshot_advanced_at_ns, LONG_NS), 601);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_DISK_HANGS, &status.snapshot_advanced_at_ns, LONG_NS), 601);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_NO_LEADER, &status.snapshot_advanced_at_ns, LONG_NS), 1);
}

Test(replica_max_wait, bytes_that_are_refused_again_and_again_are_no_progress)
{
    setbacks = &status.entries_refused;
    fails_every_ns = 5 * NS_PER_S;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.fragments.peer_bytes, LONG_NS), 15);
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.core.received_bytes, LONG_NS), 601);
}

Test(replica_max_wait, a_sync_or_a_load_gets_a_minute)
{
    replica.function = "commit";
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_STUCK, &program_progress, 0), 61);
    replica.function = NULL;
    status.core.receiving = (struct dgraft_snapshot){.position.index = 1, .size = 100};
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &program_progress, 0), 1);
    status.core.received_bytes = 100;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &program_progress, 0), 61);
    status.core.receiving.position.index = 0;
    status.core.snapshot.position.index = 1;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_CATCHING_UP, &program_progress, 0), 61);
}

Test(replica_max_wait, the_program_can_give_up)
{
    gives_up = true;
    cr_assert_eq(seconds_waited(DGRAFT_HEALTH_OK, &status.core.commit, LONG_NS), 0);
}
