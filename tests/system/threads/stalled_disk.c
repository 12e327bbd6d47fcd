/* stalled_disk [machine | both]: a leader whose disk hangs in a sync must go on with its heartbeats: a standby thread
 * takes over the loop. With `machine` its state machine hangs in a command instead; the program can then still propose
 * and ask for a status, and gets one callback at a time. With `both`, both hang, as if they used the same disk.
 *
 * They hang for several election timeouts of a clock that the test moves. The test fails if the leader and a follower
 * do not hear each other within two heartbeat intervals, or if the term grows. The standby threads' timer runs in real
 * time, so the test checks what it is set to. */
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <stdatomic.h>
#include <string.h>
#include <sys/timerfd.h>

enum { ELECTION_TIMEOUT_MS = 300, HEARTBEAT_MS = ELECTION_TIMEOUT_MS / 6, TIMEOUTS = 3 };

/* A place where a node's thread waits as long as the test wants. */
struct gate {
    atomic_bool closed;
    atomic_int waiting;
};

struct host {
    struct dgraft_fs fs; /* the operating system's files, except for `sync` */
    struct gate disk;
    struct gate machine;
};

struct command {
    struct dgraft_proposal proposal;
    struct host *host;
    atomic_bool committed;
};

static struct three_nodes three;
static struct host hosts[NODES];

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old)
{
    CHECK(value->it_value.tv_sec == 0 && value->it_value.tv_nsec < HEARTBEAT_MS * 1000000L,
          "a standby thread takes over later than the next heartbeat is due");
    return __real_timerfd_settime(timer, flags, value, old);
}

static void pass_gate(struct gate *gate)
{
    if (atomic_load(&gate->closed)) {
        atomic_fetch_add(&gate->waiting, 1);
        while (atomic_load(&gate->closed)) {
            nap_ms(1);
        }
        atomic_fetch_sub(&gate->waiting, 1);
    }
}

static int sync_file(struct dgraft_fs *fs, int file)
{
    pass_gate(&((struct host *)fs)->disk);
    return dgraft_fs_posix()->ops->sync(dgraft_fs_posix(), file);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct host *host = context;
    (void)entries, (void)count;
    CHECK(atomic_load(&host->machine.waiting) == 0, "two callbacks at once");
    pass_gate(&host->machine);
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct command *command = context;
    CHECK(atomic_load(&command->host->machine.waiting) == 0, "an answer while the state machine applies commands");
    CHECK(answer->fate == DGRAFT_PROPOSAL_COMMITTED, "fate %d", (int)answer->fate);
    atomic_store(&command->committed, true);
}

static void propose(int at, struct command *command)
{
    static char bytes[] = "command";
    static struct iovec piece = {bytes, sizeof bytes};
    command->host = &hosts[at];
    command->proposal =
        (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = command, .answered = on_answered};
    CHECK(dgraft_node_propose(three.nodes[at], &command->proposal) == DGRAFT_OK, "propose");
}

static void open_nodes(void)
{
    static struct dgraft_fs_ops ops;
    ops = *dgraft_fs_posix()->ops;
    ops.sync = sync_file;
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        hosts[i].fs.ops = &ops;
        const struct dgraft_node_options options = {.directory = three.directories[i],
                                                    .machine = {.context = &hosts[i], .apply = apply},
                                                    .fs = &hosts[i].fs,
                                                    .election_timeout_ns = ELECTION_TIMEOUT_MS * UINT64_C(1000000)};
        three.nodes[i] = must_open_node(&options);
    }
}

int main(int argument_count, char **arguments)
{
    static struct command commands[3];
    const bool machine_hangs = argument_count > 1;
    const bool disk_hangs = !machine_hangs || strcmp(arguments[1], "both") == 0;
    node_clock_stop();
    open_nodes();
    const int leader = node_clock_stop_with_leader(three.nodes, ELECTION_TIMEOUT_MS);
    struct host *host = &hosts[leader];
    const struct dgraft_core_status before = three_nodes_status(&three, leader).core;

    /* The first command is committed only when the second one is being written. */
    atomic_store(&hosts[(leader + 1) % NODES].disk.closed, true);
    atomic_store(&hosts[(leader + 2) % NODES].disk.closed, true);
    propose(leader, &commands[0]);
    AWAIT(three_nodes_status(&three, leader).core.durable == before.last.index + 1);
    atomic_store(&host->disk.closed, disk_hangs);
    atomic_store(&host->machine.closed, machine_hangs);
    propose(leader, &commands[1]);
    AWAIT(!disk_hangs || atomic_load(&host->disk.waiting) > 0);
    atomic_store(&hosts[(leader + 1) % NODES].disk.closed, false);
    atomic_store(&hosts[(leader + 2) % NODES].disk.closed, false);
    AWAIT(!machine_hangs || atomic_load(&host->machine.waiting) > 0);
    propose(leader, &commands[2]);
    for (int i = 0; i < TIMEOUTS; i++) {
        node_clock_pass_timeout(three.nodes, leader, ELECTION_TIMEOUT_MS);
    }
    CHECK(!disk_hangs || three_nodes_status(&three, leader).core.durable == before.last.index + 1, "no write has hung");

    atomic_store(&host->disk.closed, false);
    atomic_store(&host->machine.closed, false);
    AWAIT(atomic_load(&commands[0].committed) && atomic_load(&commands[1].committed) &&
          atomic_load(&commands[2].committed));
    const struct dgraft_core_status after = three_nodes_status(&three, leader).core;
    CHECK(after.role == DGRAFT_ROLE_LEADER && after.term == before.term, "the stall cost the leadership");
    three_nodes_close(&three);
    three_nodes_remove(&three);
    return 0;
}
