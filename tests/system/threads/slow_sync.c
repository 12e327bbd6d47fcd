/* slow_sync: during a leader's slow sync, a standby thread sends new commands and reads acknowledgements.
 *
 * The nodes' clock is stopped, and moves by a millisecond in each of the leader's syncs. The stall timer never expires by
 * itself, so only input can end the waits of this test. */
#include "node/runtime/node_loop.h"
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/timerfd.h>

enum { ELECTION_TIMEOUT_MS = 60000, STREAM_COMMANDS = 300 };

/* When a second command is proposed. */
enum moment { AT_END_OF_TURN, BEFORE_SYNC, DURING_SYNC, NEVER };

struct command {
    struct dgraft_proposal proposal;
    atomic_bool committed;
};

static struct three_nodes three;
static struct dgraft_fs disks[NODES];
static atomic_int leader = -1;
static atomic_bool is_slow;
static atomic_bool sync_hangs;
static atomic_bool sync_waits;
static atomic_bool lacks_descriptors;
static atomic_bool hides_descriptor; /* of the leader's transport */
static atomic_int poller = -1;
static _Atomic enum moment second_is_due = NEVER;
static struct command commands[STREAM_COMMANDS];

static const struct dgraft_transport *transports[NODES];
static const struct dgraft_transport_ops *udp_ops;

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct command *command = context;
    CHECK(answer->fate == DGRAFT_PROPOSAL_COMMITTED, "fate %d", (int)answer->fate);
    command->committed = true;
}

static void propose(struct command *command)
{
    static struct iovec piece = {.iov_base = "x", .iov_len = 1};
    command->committed = false;
    command->proposal =
        (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = command, .answered = on_answered};
    CHECK(dgraft_node_propose(three.nodes[leader], &command->proposal) == DGRAFT_OK, "a proposal was refused");
}

static void reach(enum moment moment)
{
    if (atomic_compare_exchange_strong(&second_is_due, &moment, NEVER)) {
        propose(&commands[1]);
    }
}

static int descriptor_of(const struct dgraft_transport *transport)
{
    return hides_descriptor && transport == transports[leader] ? -1 : udp_ops->descriptor(transport);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
int __real_epoll_create1(int flags);
int __wrap_epoll_create1(int flags);
bool __real_dgraft_driver_listens_while_writing(const void *driver);
bool __wrap_dgraft_driver_listens_while_writing(const void *driver);
void __real_dgraft_role_leave_listening(void *role, uint32_t thread, const void *inputs);
void __wrap_dgraft_role_leave_listening(void *role, uint32_t thread, const void *inputs);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old)
{
    return value->it_value.tv_nsec <= 1 ? __real_timerfd_settime(timer, flags, value, old) : 0;
}

int __wrap_epoll_create1(int flags)
{
    if (lacks_descriptors) {
        errno = EMFILE;
        return -1;
    }
    const int opened = __real_epoll_create1(flags);
    poller = opened;
    return opened;
}

bool __wrap_dgraft_driver_listens_while_writing(const void *driver)
{
    const bool listens = __real_dgraft_driver_listens_while_writing(driver);
    if (listens) {
        reach(AT_END_OF_TURN);
    }
    return listens;
}

void __wrap_dgraft_role_leave_listening(void *role, uint32_t thread, const void *inputs)
{
    reach(BEFORE_SYNC);
    __real_dgraft_role_leave_listening(role, thread, inputs);
}

static int sync_file(struct dgraft_fs *fs, int file)
{
    (void)file;
    if (is_slow && fs == &disks[leader]) {
        node_clock_skip_ms(1);
        while (sync_hangs) {
            sync_waits = true;
            nap_ms(1);
        }
    }
    return 0;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static enum dgraft_status open_udp(void *context, const struct dgraft_udp_options *options,
                                   struct dgraft_transport **out, struct dgraft_why *why)
{
    static struct dgraft_transport_ops ops;
    static int count;
    CHECK(count < NODES && dgraft_system_posix()->open_udp(context, options, out, why) == DGRAFT_OK, "%s", why->text);
    if (count == 0) {
        udp_ops = (*out)->ops;
        ops = *udp_ops;
        ops.descriptor = descriptor_of;
    }
    (*out)->ops = &ops;
    transports[count++] = *out;
    return DGRAFT_OK;
}

static void open_nodes(void)
{
    static struct node_system system;
    struct dgraft_why why = {.text = ""};
    static struct dgraft_fs_ops ops;
    ops = *dgraft_fs_posix()->ops;
    ops.sync = sync_file;
    system = *dgraft_system_posix();
    system.open_udp = open_udp;
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        disks[i].ops = &ops;
        const struct dgraft_node_options options = {.directory = three.directories[i],
                                                    .machine.apply = apply,
                                                    .fs = &disks[i],
                                                    .election_timeout_ns = ELECTION_TIMEOUT_MS * UINT64_C(1000000)};
        CHECK(dgraft_node_open_with(&system, &options, (struct node_variant){0}, &three.nodes[i], &why) == DGRAFT_OK,
              "%s", why.text);
    }
}

static struct dgraft_core_status core_of(int at)
{
    return three_nodes_status(&three, at % NODES).core;
}

static bool leader_rests(void)
{
    const struct dgraft_core_status core = core_of(leader);
    return core.durable == core.last.index && node_clock_sleepers() == NODES;
}

static void commit_singly(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        propose(&commands[0]);
        AWAIT(commands[0].committed && leader_rests());
    }
}

static void prepare_hanging_sync(void)
{
    commit_singly(3);
    sync_waits = false;
    sync_hangs = true;
}

static void expect_commit_by_the_followers(void)
{
    prepare_hanging_sync();
    const dgraft_index next = core_of(leader).last.index + 1;
    propose(&commands[0]);
    AWAIT(sync_waits && core_of(leader).commit == next);
    sync_hangs = false;
    AWAIT(commands[0].committed);
}

/* The leader's transport has no descriptor meanwhile, because an acknowledgement would hide a lost wake-up. */
static void expect_second_command_to_be_sent(enum moment moment)
{
    prepare_hanging_sync();
    const dgraft_index second = core_of(leader).last.index + 2;
    hides_descriptor = true;
    second_is_due = moment;
    propose(&commands[0]);
    AWAIT(sync_waits);
    reach(DURING_SYNC);
    AWAIT(core_of(leader + 1).durable == second);

    hides_descriptor = false;
    sync_hangs = false;
    AWAIT(commands[0].committed && commands[1].committed);
}

static void commit_a_stream(void)
{
    for (unsigned i = 0; i < STREAM_COMMANDS; i++) {
        if (i >= 4) {
            AWAIT(commands[i - 4].committed);
        }
        propose(&commands[i]);
    }
    AWAIT(commands[STREAM_COMMANDS - 1].committed);
}

int main(void)
{
    node_clock_stop();
    open_nodes();
    leader = node_clock_stop_with_leader(three.nodes, ELECTION_TIMEOUT_MS);
    commit_singly(5);
    CHECK(poller < 0, "a quick disk has cost a descriptor");

    is_slow = true;
    lacks_descriptors = true;
    expect_commit_by_the_followers();
    lacks_descriptors = false;

    expect_commit_by_the_followers();
    for (enum moment moment = AT_END_OF_TURN; moment < NEVER; moment++) {
        expect_second_command_to_be_sent(moment);
    }
    commit_a_stream();

    AWAIT(poller >= 0 && fcntl(poller, F_GETFD) < 0); /* an idle leader closes it */
    three_nodes_close(&three);
    three_nodes_remove(&three);
    return 0;
}
