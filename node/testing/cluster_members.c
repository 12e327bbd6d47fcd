/* Starts and stops the members of a test cluster, and finds their leader (cluster_state.h). */
#include "cluster_state.h"
#include "node/replica/calls/replica_call.h"
#include "node/runtime/node_loop.h"

#include <stdio.h>

#define ELECTION_TIMEOUT_MS 300u /* the default */
#define MAX_WAIT_MS         60000u
#define MAX_WAIT_ELECTIONS  20u

static struct test_member *find_member(struct dgraft_test *test, unsigned id)
{
    if (id == 0 || id > test->options.members) {
        dgraft_testing_abort(test, "there is no member %u: the ids are 1 to %u%s", id, test->options.members,
                             id == 0 ? ", and dgraft_test_leader returns 0 if there is no leader" : "");
    }
    return &test->members[id];
}

struct dgraft_replica *dgraft_test_replica(struct dgraft_test *test, unsigned id)
{
    (void)dgraft_testing_own_task(test);
    return find_member(test, id)->replica;
}

/* Waits until no other thread starts or stops the member, or closes its handle. */
static void begin_change(struct test_member *member)
{
    while (member->is_changing || (member->driver != NULL && !test_member_is_open(member))) {
        test_pass_ms(member->test, 1);
    }
    member->is_changing = true;
}

static void free_state(struct test_member *member, struct test_task *task)
{
    if (member->has_state && member->test->options.free_state != NULL) {
        task->in_callback = true;
        member->test->options.free_state(member->options.state);
        task->in_callback = false;
    }
    member->has_state = false;
}

/* Returns false if the state is another member's. */
static bool make_state(struct test_member *member, struct test_task *task)
{
    struct dgraft_test *test = member->test;
    member->options = (struct dgraft_replica_options){.state = NULL};
    task->in_callback = true;
    test->options.start(test, member->id, &member->options);
    task->in_callback = false;

    for (unsigned id = 1; id <= test->options.members; id++) {
        if (test->members[id].has_state && test->members[id].options.state == member->options.state) {
            dgraft_testing_note_finding(test, "members %u and %u share one state: let `start` make a new one each time",
                                        id, member->id);
            return false;
        }
    }
    member->has_state = true;
    return true;
}

static bool open_replica(struct test_member *member)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)snprintf(address, sizeof address, SIM_SUBNET "%u:%u", member->id, SIM_MEMBER_PORT);
    struct dgraft_replica_options options = member->options;
    options.directory = "data";
    options.members = member->test->member_list;
    options.id = member->id;
    options.listen = address;
    options.key_file = options.flight_path = NULL;
    options.first_start_ms = 0;
    if (member->test->traces) {
        dgraft_testing_trace_failures(&options);
    }

    struct dgraft_why why;
    struct dgraft_replica *replica =
        dgraft_open_replica(&options, &(struct replica_private_options){.system = &member->system}, &why);
    if (replica == NULL) {
        dgraft_testing_check_members(member->test);
        if (!dgraft_node_set_has(member->test->removed, member->id)) {
            dgraft_testing_note_finding(member->test, "member %u does not start: %s", member->id, why.text);
        }
        return false;
    }
    replica->next_closed = member->replica;
    member->replica = replica;
    return true;
}

void dgraft_test_start(struct dgraft_test *test, unsigned id)
{
    struct test_task *task = dgraft_testing_enter(test, __func__);
    struct test_member *member = find_member(test, id);
    begin_change(member);

    if (!test_member_is_open(member)) {
        dgraft_testing_trace(test, "member %u starts", id);
        free_state(member, task); /* the user may have closed the handle */
        member->paused_until_ns = 0;
        if (make_state(member, task) && !open_replica(member)) {
            free_state(member, task);
        }
    }
    member->is_changing = false;
}

/* The handle stays, as after dgraft_replica_close. */
static void kill_process(struct test_member *member)
{
    struct dgraft_replica *replica = member->replica;
    member->driver = NULL;
    replica->program.log = NULL;
    dgraft_sim_disk_power_off(member->disk); /* that cuts the network, too */

    /* The calls that wait must leave before their memory is freed. Waking a task takes less than a millisecond. */
    dgraft_calls_interrupt(replica);
    dgraft_testing_wake(member->test, member);
    test_pass_ms(member->test, 1);

    /* Closing the driver would apply what is committed. */
    dgraft_driver_abandon(replica->node->loop.driver);
    replica->node->loop.driver = NULL;
    dgraft_replica_free_parts(replica);
    dgraft_replica_keep_closed(replica);
}

static void stop_process(struct test_member *member, enum dgraft_test_stop how)
{
    dgraft_testing_check_member(member);
    member->paused_until_ns = 0;

    switch (how) {
    case DGRAFT_TEST_CLOSE:
        dgraft_testing_trace(member->test, "member %u closes", member->id);
        dgraft_replica_close(member->replica);
        return;
    case DGRAFT_TEST_KILL:
        dgraft_testing_trace(member->test, "member %u is killed", member->id);
        kill_process(member);
        dgraft_sim_disk_kill(member->disk);
        return;
    case DGRAFT_TEST_POWER_OFF:
        dgraft_testing_trace(member->test, "member %u loses power", member->id);
        kill_process(member);
        dgraft_sim_disk_power_on(member->disk);
        return;
    }
    dgraft_testing_abort(member->test, "%d is no way to stop a member: see enum dgraft_test_stop", (int)how);
}

void dgraft_test_stop(struct dgraft_test *test, unsigned id, enum dgraft_test_stop how)
{
    struct test_task *task = dgraft_testing_enter(test, __func__);
    struct test_member *member = find_member(test, id);
    begin_change(member);

    if (test_member_is_open(member)) {
        stop_process(member, how);
    }
    free_state(member, task);
    member->is_changing = false;
}

void dgraft_test_pause(struct dgraft_test *test, unsigned id, unsigned ms)
{
    (void)dgraft_testing_enter(test, __func__);
    find_member(test, id)->paused_until_ns = test->now_ns + ms * NS_PER_MS;
    dgraft_testing_trace(test, "member %u pauses for %u ms", id, ms);
}

static bool follows(const struct dgraft_test *test, unsigned id, unsigned leader)
{
    if (id > test->options.members || test->network.blocked[id][leader] || test->network.blocked[leader][id]) {
        return false;
    }
    const struct test_member *member = &test->members[id];
    if (!test_member_is_open(member) || member->paused_until_ns > test->now_ns) {
        return false;
    }
    const struct driver_leadership leadership = dgraft_driver_leadership(member->driver);
    return leadership.leader == leader && !leadership.is_behind;
}

static bool has_majority(const struct dgraft_test *test, unsigned leader)
{
    struct dgraft_replica_status status;
    dgraft_replica_describe(test->members[leader].replica, &status);

    unsigned voters = 0;
    unsigned followers = 0;
    for (unsigned i = 0; i < status.members; i++) {
        voters += status.member[i].votes;
        followers += status.member[i].votes && follows(test, status.member[i].id, leader);
    }
    return followers > voters / 2;
}

unsigned dgraft_testing_find_leader(struct dgraft_test *test)
{
    for (unsigned id = 1; id <= test->options.members; id++) {
        if (follows(test, id, id) && has_majority(test, id)) {
            return id;
        }
    }
    return 0;
}

unsigned dgraft_testing_stretch_ms(const struct dgraft_test *test, unsigned ms)
{
    uint64_t timeout_ms = ELECTION_TIMEOUT_MS;
    for (unsigned id = 1; id <= test->options.members; id++) {
        timeout_ms = dgraft_max(timeout_ms, test->members[id].options.election_timeout_ms);
    }
    return (unsigned)(ms * timeout_ms / ELECTION_TIMEOUT_MS);
}

unsigned dgraft_testing_max_wait_ms(const struct dgraft_test *test)
{
    return dgraft_max32(MAX_WAIT_MS, dgraft_testing_stretch_ms(test, MAX_WAIT_ELECTIONS * ELECTION_TIMEOUT_MS));
}

unsigned dgraft_test_leader(struct dgraft_test *test)
{
    (void)dgraft_testing_enter(test, __func__);
    const dgraft_time_ns until_ns = test->now_ns + dgraft_testing_max_wait_ms(test) * NS_PER_MS;
    while (dgraft_testing_find_leader(test) == 0 && test->now_ns < until_ns) {
        test_pass_ms(test, 10);
    }
    return dgraft_testing_find_leader(test);
}
