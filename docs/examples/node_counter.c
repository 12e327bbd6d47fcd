/* A cluster of one, built with node.h. Each run of `./node_counter DIRECTORY` counts one higher. */
#include <dgraft/node.h>

#include <semaphore.h>
#include <stdio.h>
#include <time.h>

static unsigned long counter;
static enum dgraft_proposal_fate fate;
static sem_t answered;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries; /* there is one command only: "add one" */
    counter += count;
}

static void receive_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fate = answer->fate;
    (void)sem_post(&answered);
}

/* The node refuses commands until it has elected itself. A refused command can safely be proposed again. */
static bool add_one(struct dgraft_node *node)
{
    char command = '+';
    struct iovec piece = {.iov_base = &command, .iov_len = 1};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = receive_answer};
    for (int attempt = 0; attempt < 1200; attempt++) {
        if (dgraft_node_propose(node, &proposal) == DGRAFT_OK) {
            (void)sem_wait(&answered);
            if (fate != DGRAFT_PROPOSAL_REFUSED) {
                return fate == DGRAFT_PROPOSAL_COMMITTED;
            }
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
    }
    return false;
}

int main(int argc, char **argv)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    if (argc != 2 || sem_init(&answered, 0, 0) != 0) {
        (void)fprintf(stderr, "usage: node_counter DIRECTORY\n");
        return 2;
    }
    struct dgraft_key key; /* a node with a port needs one; no peer or client shares this one, so it can be new */
    if (dgraft_key_draw(&key) != DGRAFT_OK) {
        (void)fprintf(stderr, "the system provides no random numbers\n");
        return 1;
    }
    const struct dgraft_node_options options = {.directory = argv[1], .key = &key, .machine.apply = apply};
    enum dgraft_status status = dgraft_node_open(&options, &node, &why);
    if (status == DGRAFT_STATUS_NOT_FOUND &&
        dgraft_node_format(argv[1], "counter", 1, "1=127.0.0.1:7001", &why) == DGRAFT_OK) {
        status = dgraft_node_open(&options, &node, &why);
    }
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "%s\n", why.text);
        return 1;
    }
    const bool committed = add_one(node);
    dgraft_node_close(node); /* no callback uses the counter after this */
    if (!committed) {
        (void)fprintf(stderr, "the command was not confirmed; check the disk\n");
        return 1;
    }
    (void)printf("counted to %lu\n", counter);
    return 0;
}
