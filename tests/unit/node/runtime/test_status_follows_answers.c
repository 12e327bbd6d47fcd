/* A status never says less than an answer that the program has had, even if it asks while a callback holds up the node.
 */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#define ANSWERS 20

static sem_t answered;
static sem_t asked; /* the callback returns when this is posted */
static struct dgraft_proposal_answer said;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    said = *answer;
    (void)sem_post(&answered);
    (void)sem_wait(&asked);
}

Test(node, has_a_status_that_follows_answers)
{
    char base[] = "node-test-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    static struct dgraft_driver_status status;
    struct iovec piece = {.iov_base = "x", .iov_len = 1};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = on_answer};
    cr_assert(sem_init(&asked, 0, 0) == 0 && sem_init(&answered, 0, 0) == 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = apply};
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    for (int committed = 0, tries = 0; committed < ANSWERS; tries++) {
        cr_assert_lt(tries, 6000, "it does not lead");
        cr_assert_eq(dgraft_node_propose(node, &proposal), DGRAFT_OK);
        (void)sem_wait(&answered);
        const struct dgraft_proposal_answer answer = said;
        dgraft_node_status(node, &status);
        (void)sem_post(&asked);
        if (answer.fate != DGRAFT_PROPOSAL_COMMITTED) {
            nap_ms(10);
            continue;
        }
        committed++;
        cr_expect_geq(status.core.applied, answer.position.index);
        cr_expect_geq(status.core.commit, answer.position.index);
        cr_expect_geq(status.core.durable, answer.position.index);
    }
    for (uint64_t open = 1; open <= ANSWERS; open++) {
        cr_assert_eq(dgraft_node_session_open(node, &proposal, DGRAFT_SESSION_TIMEOUT_MAX_NS), DGRAFT_OK);
        (void)sem_wait(&answered);
        dgraft_node_status(node, &status);
        (void)sem_post(&asked);
        cr_expect_eq(status.sessions.open, open);
    }
    dgraft_node_close(node);
    temp_directory_remove(base);
}
