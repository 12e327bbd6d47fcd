/* other_program DIRECTORY ADDRESS command|lookalike|snapshot|serve [NAME]: a program on node.h that is not raftd. It
 * commits one command in a formatted directory: its own; one that reads like a DELETE of raftd; its own, followed by a
 * snapshot; or its own, and goes on until it is killed. */
#include "node/client/kv/kv_protocol.h"
#include "tests/support/harness.h"

#include <dgraft/node.h>

#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static sem_t answered;
static enum dgraft_proposal_fate fate;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    (void)context;
    return dgraft_snapshot_write(writer, "all", 3);
}

static bool load(void *context, const uint8_t *bytes, size_t size)
{
    (void)context, (void)bytes;
    return size == 3;
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fate = answer->fate;
    (void)sem_post(&answered);
}

static void commit(struct dgraft_node *node, uint16_t tag)
{
    static char payload[] = {[16] = 3, [24] = 'k', 'e', 'y'};
    struct iovec piece = {.iov_base = payload, .iov_len = sizeof payload};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .tag = tag, .answered = on_answer};
    while (dgraft_node_propose(node, &proposal) != DGRAFT_OK || sem_wait(&answered) != 0 ||
           fate != DGRAFT_PROPOSAL_COMMITTED) {
        nap_ms(1); /* it does not lead yet */
    }
}

int main(int argc, char **argv)
{
    struct dgraft_why why = {.text = "too few arguments"};
    struct dgraft_node *node = NULL;
    struct dgraft_driver_status status = {.poisoned = false};
    const struct dgraft_node_options options = {
        .directory = argc > 3 ? argv[1] : NULL,
        .listen = argc > 3 ? argv[2] : NULL,
        .machine = {.apply = apply, .snapshot = save, .restore = load, .version = 2}, /* as raftd */
        .segment_bytes = 65536,
        .program = argc > 4 ? argv[4] : NULL};
    if (argc < 4 || sem_init(&answered, 0, 0) != 0 || dgraft_node_open(&options, &node, &why) != DGRAFT_OK) {
        (void)fprintf(stderr, "%s\n", why.text);
        return 1;
    }
    commit(node, strcmp(argv[3], "lookalike") == 0 ? KV_DELETE : 0);
    while (strcmp(argv[3], "snapshot") == 0 && status.core.snapshot.position.index == 0) {
        (void)!dgraft_node_snapshot(node);
        nap_ms(1);
        dgraft_node_status(node, &status);
    }
    while (strcmp(argv[3], "serve") == 0) {
        (void)pause();
    }
    dgraft_node_close(node);
    return 0;
}
