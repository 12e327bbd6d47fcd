/* `next_due` with a state on a disk. The program wants the count to reach 5. */
#include "stored_rig.h"

#include <criterion/criterion.h>

static uint64_t next_due(void *state, struct dgraft_replica_due *due)
{
    const struct stored_member *member = state;
    (void)due;
    cr_assert_not(member->in_batch, "`next_due` meets an open transaction");
    return member->now.count < 5 ? 0 : DGRAFT_REPLICA_NEVER;
}

static void start_with_timer(uint32_t count)
{
    stored_open(count);
    for (dgraft_node_id id = 1; id <= count; id++) {
        members[id].program.next_due = next_due;
        stored_start(id);
    }
}

Test(due_stored, commands_are_stored_on_all_members, .fini = stored_close)
{
    start_with_timer(3);
    rig_run(&cluster, 5000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert_eq(members[id].disk.count, 5);
    }
}

Test(due_stored, commands_do_not_pile_up_while_the_state_has_no_room, .fini = stored_close)
{
    start_with_timer(1);
    stored_await_count(1, 2, 5000);
    members[1].is_full = true;
    rig_run(&cluster, 5000);
    cr_assert_lt(members[1].disk.count, 5);

    members[1].is_full = false;
    rig_run(&cluster, 5000);
    cr_assert_eq(members[1].disk.count, 5);
}
