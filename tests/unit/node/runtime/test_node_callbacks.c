/* What a program may do while its callbacks run: ask for the status at any time, change keys, fork. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/sealing.h>

#include <criterion/criterion.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static char base[] = "node-test-XXXXXX";
static char directory[sizeof base + 8];
static struct dgraft_node *node;
static struct dgraft_driver_status status;
static sem_t called;
static sem_t go_on;
static bool waits;
static enum dgraft_proposal_fate fate;

static void setup(void)
{
    struct dgraft_why why = {.text = ""};
    cr_assert(sem_init(&called, 0, 0) == 0 && sem_init(&go_on, 0, 0) == 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
}

static void teardown(void)
{
    temp_directory_remove(base);
}

TestSuite(callbacks, .init = setup, .fini = teardown);

static void open_node(const struct dgraft_node_options *options)
{
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(dgraft_node_open(options, &node, &why), DGRAFT_OK, "%s", why.text);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    const bool holds_up = waits; /* the test changes it after the post */
    fate = answer->fate;
    (void)sem_post(&called);
    if (holds_up) {
        (void)sem_wait(&go_on);
    }
}

/* Proposes until the node leads. */
static void commit(void)
{
    static struct iovec piece = {.iov_base = "x", .iov_len = 1};
    static struct dgraft_proposal proposal;
    for (fate = 0; fate != DGRAFT_PROPOSAL_COMMITTED; nap_ms(5)) {
        proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = answered};
        cr_assert_eq(dgraft_node_propose(node, &proposal), DGRAFT_OK);
        (void)sem_wait(&called);
    }
}

/* The caller may hold a lock that the callback waits for. */
Test(callbacks, are_not_awaited_by_a_change_of_keys)
{
    struct dgraft_key keys[2];
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(dgraft_key_draw(&keys[0]), DGRAFT_OK);
    cr_assert_eq(dgraft_key_draw(&keys[1]), DGRAFT_OK);
    open_node(&(struct dgraft_node_options){
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = apply, .key = &keys[0]});
    commit();
    waits = true;
    commit();
    cr_assert_eq(dgraft_node_change_keys(node, &keys[1], &keys[0], &why), DGRAFT_OK, "%s", why.text);
    waits = false;
    (void)sem_post(&go_on);
    AWAIT((dgraft_node_status(node, &status), status.keys[0] == dgraft_key_name(&keys[1])));
    cr_expect_eq(status.keys[1], dgraft_key_name(&keys[0]));
    dgraft_node_close(node);
}

static void *save_begin(void *context)
{
    (void)sem_post(&called);
    return context;
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    static const char piece[1000];
    (void)context, (void)saving;
    (void)dgraft_snapshot_write(writer, piece, sizeof piece);
    return DGRAFT_SAVE_MORE;
}

static void save_end(void *context, void *saving)
{
    (void)context, (void)saving;
    dgraft_node_status(node, &status);
    (void)sem_post(&called);
}

static void *load_begin(void *context, uint64_t size)
{
    (void)size;
    return context;
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    (void)context, (void)loading, (void)bytes, (void)size;
    return true;
}

static bool load_take(void *context, void *loading)
{
    (void)context, (void)loading;
    return true;
}

static void load_drop(void *context, void *loading)
{
    (void)context, (void)loading;
}

Test(callbacks, get_the_status_while_the_node_closes)
{
    static const struct dgraft_state_stream stream = {.save_begin = save_begin,
                                                      .save_piece = save_piece,
                                                      .save_end = save_end,
                                                      .load_begin = load_begin,
                                                      .load_piece = load_piece,
                                                      .load_take = load_take,
                                                      .load_drop = load_drop};
    int state = 0;
    open_node(&(struct dgraft_node_options){.directory = directory,
                                            .listen = "127.0.0.1:0",
                                            .machine = {.context = &state, .apply = apply, .stream = &stream}});
    commit();
    AWAIT(dgraft_node_snapshot(node) == DGRAFT_OK);
    (void)sem_wait(&called);
    dgraft_node_close(node);
    (void)sem_wait(&called);
    cr_expect_geq(status.core.applied, 2u);
}

static pid_t child;

static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    (void)context;
    return dgraft_snapshot_write(writer, "state", 5);
}

static bool restore_and_fork(void *context, const uint8_t *bytes, size_t size)
{
    (void)context, (void)bytes, (void)size;
    int ran[2];
    char byte;
    cr_assert_eq(pipe(ran), 0);
    child = fork();
    (void)close(ran[1]);
    if (child == 0) {
        (void)alarm(300);
        (void)pause();
    }
    cr_assert_eq(read(ran[0], &byte, 1), 0); /* a child has the ports until it runs */
    (void)close(ran[0]);
    return true;
}

/* As when another thread starts a worker, while a large state is loaded. */
static void fork_in_callback(const char *multicast)
{
    char address[64];
    struct dgraft_node_options options = {
        .directory = directory,
        .listen = "127.0.0.1:0",
        .multicast = multicast,
        .machine = {.apply = apply, .snapshot = snapshot, .restore = restore_and_fork}};
    cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "1", 1), 0); /* for the group */
    open_node(&options);
    commit();
    cr_assert_eq(dgraft_node_snapshot(node), DGRAFT_OK);
    AWAIT((dgraft_node_status(node, &status), status.core.snapshot.position.index != 0));
    dgraft_node_close(node);

    open_node(&options);
    dgraft_node_address(node, address, sizeof address);
    cr_assert_gt(child, 0);
    dgraft_node_close(node);
    options.listen = address;
    const pid_t first = child;
    open_node(&options);
    dgraft_node_close(node);
    cr_expect_eq(kill(first, SIGKILL), 0);
    cr_expect_eq(kill(child, SIGKILL), 0);
    cr_expect_eq(waitpid(first, NULL, 0), first);
    cr_expect_eq(waitpid(child, NULL, 0), child);
}

Test(callbacks, may_fork_a_child_that_leaves_the_port_free)
{
    fork_in_callback(NULL);
}

Test(callbacks, may_fork_a_child_that_leaves_the_ports_free_with_a_group)
{
    char group[OWN_ADDRESS_BYTES];
    fork_in_callback(own_group(group));
}
