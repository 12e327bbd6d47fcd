/* An only member hears from nobody, so only its loop can show that it works. */
#include "node/runtime/node_loop.h"
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <semaphore.h>

#define IDLE_MS 2500 /* more than the loop's longest sleep, plus the time that a turn may be late */
#define HANG_MS 60000

static struct dgraft_node *node;
static struct dgraft_driver_status status;
static const struct dgraft_transport_ops *real_ops;
static sem_t released;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

/* The loop asks for the descriptor just before it sleeps, without its lock. */
static int wait_for_release(const struct dgraft_transport *transport)
{
    (void)sem_wait(&released);
    (void)sem_post(&released);
    return real_ops->descriptor(transport);
}

static void stop_loop(void *context, const struct dgraft_proposal_answer *answer)
{
    static struct dgraft_transport_ops ops;
    (void)context, (void)answer;
    real_ops = node->loop.transport->ops;
    ops = *real_ops;
    ops.descriptor = wait_for_release;
    node->loop.transport->ops = &ops;
}

static void await_health(enum dgraft_health health)
{
    dgraft_node_status(node, &status);
    for (int waited_ms = 0; status.health != health; waited_ms += 10) {
        cr_assert_lt(waited_ms, HANG_MS, "%s", status.unhealthy_why);
        nap_ms(10);
        dgraft_node_status(node, &status);
    }
}

/* As after SIGCONT or a suspend. On a busy machine the loop may need several tries to wake in time. */
static void expect_health_after_oversleeping(void)
{
    status.healthy = false;
    for (int tries = 0; !status.healthy; tries++) {
        cr_assert_lt(tries, 20, "%s", status.unhealthy_why);
        (void)pthread_mutex_lock(&node->loop.turn);
        node->loop.turn_due_at_ns = 1;
        (void)pthread_mutex_unlock(&node->loop.turn);
        dgraft_node_status(node, &status);
    }
}

Test(node, is_healthy_while_idle_and_claims_no_role_while_its_loop_is_stopped)
{
    char directory[] = "node-test-XXXXXX";
    struct dgraft_why why = {.text = ""};
    struct iovec piece = {.iov_base = "x", .iov_len = 1};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = stop_loop};
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = apply};
    cr_assert_eq(sem_init(&released, 0, 0), 0);
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    await_health(DGRAFT_HEALTH_OK);
    for (int idle_ms = 0; idle_ms < IDLE_MS; idle_ms += 10) {
        nap_ms(10);
        dgraft_node_status(node, &status);
        cr_assert(status.healthy, "%s", status.unhealthy_why);
    }
    expect_health_after_oversleeping();

    cr_assert_eq(dgraft_node_propose(node, &proposal), DGRAFT_OK);
    await_health(DGRAFT_HEALTH_STUCK);
    cr_assert(status.core.role != DGRAFT_ROLE_LEADER && status.core.leader == 0);
    (void)sem_post(&released);
    await_health(DGRAFT_HEALTH_OK);
    cr_assert_eq(status.core.role, DGRAFT_ROLE_LEADER);
    dgraft_node_close(node);
    temp_directory_remove(directory);
}
