/* equal_commands DIRECTORY ROUNDS: the only member of a counter on node.h, whose commands are all equal. It prints the
 * count that it finds. Then it proposes so many rounds of 500 commands, and ends without closing its node. */
#include <dgraft/node.h>

#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { AT_ONCE = 500 };

static atomic_ulong counter;
static atomic_ulong committed;
static sem_t answered;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries;
    counter += count;
}

static void receive_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    committed += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
    (void)sem_post(&answered);
}

/* Proposes so many commands at once, and waits for their answers. */
static void propose(struct dgraft_node *node, unsigned count)
{
    static char command = '+';
    static struct iovec piece = {.iov_base = &command, .iov_len = 1};
    static struct dgraft_proposal proposals[AT_ONCE];
    unsigned queued = 0;
    for (unsigned i = 0; i < count; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = receive_answer};
        queued += dgraft_node_propose(node, &proposals[i]) == DGRAFT_OK;
    }
    for (; queued > 0; queued--) {
        (void)sem_wait(&answered);
    }
}

int main(int argc, char **argv)
{
    struct dgraft_why why = {.text = "usage: equal_commands DIRECTORY ROUNDS"};
    struct dgraft_node *node = NULL;
    const struct dgraft_node_options options = {.directory = argv[1], .machine.apply = apply};
    if (argc != 3 || sem_init(&answered, 0, 0) != 0 || dgraft_node_open(&options, &node, &why) != DGRAFT_OK) {
        (void)fprintf(stderr, "%s\n", why.text);
        return 1;
    }

    /* Once a command of its own is committed, the node has applied all earlier ones. */
    while (committed == 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
        propose(node, 1);
    }
    (void)printf("found %lu\n", counter - 1);
    (void)fflush(stdout);

    for (unsigned long rounds = strtoul(argv[2], NULL, 10); rounds > 0; rounds--) {
        propose(node, AT_ONCE);
    }
    _exit(0);
}
