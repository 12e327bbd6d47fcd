/* Options that node.h hands on to the driver and the store take effect. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LARGE_BYTES 60000u

static sem_t applying; /* apply goes on when this is posted */
static sem_t answered;
static enum dgraft_proposal_fate fate;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries;
    for (size_t i = 0; i < count; i++) {
        (void)sem_wait(&applying);
    }
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fate = answer->fate;
    (void)sem_post(&answered);
}

/* Proposes until it leads. */
static void commit(struct dgraft_node *node, struct dgraft_proposal *proposal)
{
    (void)sem_post(&applying);
    for (int tries = 0; tries < 6000; tries++) {
        cr_assert_eq(dgraft_node_propose(node, proposal), DGRAFT_OK);
        (void)sem_wait(&answered);
        if (fate != DGRAFT_PROPOSAL_REFUSED) {
            break;
        }
        nap_ms(10);
    }
    cr_assert_eq(fate, DGRAFT_PROPOSAL_COMMITTED);
}

Test(node_options, bound_proposals_and_the_size_of_segments)
{
    static uint8_t bytes[LARGE_BYTES];
    char base[] = "node-test-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    static struct dgraft_driver_status status;
    struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    struct dgraft_proposal first = {.pieces = &piece, .piece_count = 1, .answered = on_answer};
    struct dgraft_proposal second = first;
    cr_assert(sem_init(&applying, 0, 0) == 0 && sem_init(&answered, 0, 0) == 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    const struct dgraft_node_options options = {.directory = directory,
                                                .listen = "127.0.0.1:0",
                                                .machine.apply = apply,
                                                .segment_bytes = 65536,
                                                .proposals_max = 1};
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    commit(node, &first);

    cr_assert_eq(dgraft_node_propose(node, &first), DGRAFT_OK);
    cr_assert_eq(dgraft_node_propose(node, &second), DGRAFT_STATUS_BUSY, "apply holds the first");
    cr_assert_eq(dgraft_node_propose(node, &first), DGRAFT_STATUS_MISUSE, "it is still under way");
    (void)sem_post(&applying);
    (void)sem_wait(&answered);

    /* No two of them fit one segment. */
    for (int i = 0; i < 5; i++) {
        commit(node, &first);
    }
    dgraft_node_status(node, &status);
    cr_expect_geq(status.storage.segments, 5u);
    dgraft_node_close(node);
    temp_directory_remove(base);
}

static struct dgraft_node *asked;
static struct dgraft_proposal pair[2];
static struct dgraft_proposal_answer said[2];

static void on_one_of_two(void *context, const struct dgraft_proposal_answer *answer)
{
    *(struct dgraft_proposal_answer *)context = *answer;
    (void)sem_post(&answered);
}

/* Proposes both within one turn, so that neither is committed before the other is proposed. */
static void propose_two(void *context, const struct dgraft_proposal_answer *answer)
{
    if (answer->fate == DGRAFT_PROPOSAL_COMMITTED) {
        for (size_t i = 0; i < 2; i++) {
            cr_expect_eq(dgraft_node_propose(asked, &pair[i]), DGRAFT_OK);
        }
    }
    on_answer(context, answer);
}

Test(node_options, bound_what_is_uncommitted)
{
    static uint8_t bytes[LARGE_BYTES];
    char base[] = "node-test-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    const struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    struct dgraft_proposal first = {.answered = propose_two};
    cr_assert(sem_init(&applying, 0, 1000) == 0 && sem_init(&answered, 0, 0) == 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    for (int bounded = 0; bounded < 2; bounded++) {
        const struct dgraft_node_options options = {.directory = directory,
                                                    .listen = "127.0.0.1:0",
                                                    .machine.apply = apply,
                                                    .uncommitted_bytes_max = bounded != 0 ? LARGE_BYTES + 1000 : 0};
        for (size_t i = 0; i < 2; i++) {
            pair[i] = (struct dgraft_proposal){
                .pieces = &piece, .piece_count = 1, .context = &said[i], .answered = on_one_of_two};
        }
        cr_assert_eq(dgraft_node_open(&options, &asked, &why), DGRAFT_OK, "%s", why.text);
        commit(asked, &first);
        (void)sem_wait(&answered);
        (void)sem_wait(&answered);
        cr_expect_eq(said[0].fate, DGRAFT_PROPOSAL_COMMITTED);
        cr_expect_eq(said[1].fate, bounded != 0 ? DGRAFT_PROPOSAL_REFUSED : DGRAFT_PROPOSAL_COMMITTED);
        cr_expect(bounded == 0 || said[1].reason == DGRAFT_OUTCOME_BUSY);
        dgraft_node_close(asked);
    }
    temp_directory_remove(base);
}

static struct dgraft_node *closed_within;
static unsigned refusals;

static void close_within(void *context, const struct dgraft_proposal_answer *answer)
{
    dgraft_node_close(closed_within);
    on_answer(context, answer);
}

static void count_refusals(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    refusals += level == DGRAFT_LOG_ERROR && strstr(text, "dgraft_node_close") != NULL;
}

Test(node, is_not_closed_from_a_callback)
{
    char base[] = "node-test-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    struct iovec piece = {.iov_base = "x", .iov_len = 1};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = close_within};
    cr_assert(sem_init(&applying, 0, 1000) == 0 && sem_init(&answered, 0, 0) == 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = apply, .sink.log = count_refusals};
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &closed_within, &why), DGRAFT_OK, "%s", why.text);
    commit(closed_within, &proposal);
    cr_expect_gt(refusals, 0u);
    const unsigned before = refusals;
    cr_assert_eq(dgraft_node_propose(closed_within, &proposal), DGRAFT_OK); /* closing answers it, or the node has */
    dgraft_node_close(closed_within);
    cr_expect_gt(refusals, before);
    temp_directory_remove(base);
}
