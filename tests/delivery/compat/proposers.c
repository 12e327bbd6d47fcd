/* proposers DIRECTORY PORT THREADS EACH SECONDS: prints how many commands of 128 bytes a second are committed by three
 * nodes in one process, proposed by so many threads with so many commands under way each. A thread sleeps until its
 * oldest command is answered. Compiles with the headers of 0.1.0, too. */
#include "harness.h"

#include <dgraft/node.h>

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { NODES = 3, THREADS_MAX = 64, COMMAND_BYTES = 128, TEXT_BYTES = 256, DECIMAL = 10 };

struct command {
    struct dgraft_proposal proposal;
    struct iovec piece;
    char bytes[COMMAND_BYTES];
    sem_t free;
};

static struct dgraft_node *leader;
static size_t each;
static atomic_bool ending;
static atomic_ullong committed;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct command *command = context;
    if (answer->fate == DGRAFT_PROPOSAL_COMMITTED) {
        atomic_fetch_add(&committed, 1);
    }
    (void)sem_post(&command->free);
}

static void *propose(void *context)
{
    struct command *commands = calloc(each, sizeof *commands);
    (void)context;
    if (commands == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < each; i++) {
        (void)sem_init(&commands[i].free, 0, 1);
    }
    for (size_t i = 0; !atomic_load(&ending); i = (i + 1) % each) {
        struct command *command = &commands[i];
        (void)sem_wait(&command->free);
        command->piece = (struct iovec){command->bytes, sizeof command->bytes};
        command->proposal = (struct dgraft_proposal){
            .pieces = &command->piece, .piece_count = 1, .context = command, .answered = answered};
        if (dgraft_node_propose(leader, &command->proposal) != DGRAFT_OK) {
            (void)sem_post(&command->free);
            nap_ms(1);
        }
    }
    for (size_t i = 0; i < each; i++) {
        (void)sem_wait(&commands[i].free);
    }
    free(commands);
    return NULL;
}

static void open_nodes(const char *directory, int port, struct dgraft_node **nodes)
{
    char members[TEXT_BYTES];
    struct dgraft_why why;
    (void)snprintf(members, sizeof members, "1=127.0.0.1:%d,2=127.0.0.1:%d,3=127.0.0.1:%d", port, port + 1, port + 2);
    for (uint32_t i = 0; i < NODES; i++) {
        char own[TEXT_BYTES];
        (void)snprintf(own, sizeof own, "%s/%u", directory, i + 1);
        const struct dgraft_node_options options = {.directory = own, .machine = {.apply = apply}};
        if (dgraft_node_format(own, "proposers", i + 1, members, &why) != DGRAFT_OK ||
            dgraft_node_open(&options, &nodes[i], &why) != DGRAFT_OK) {
            (void)fprintf(stderr, "%s\n", why.text);
            exit(1);
        }
    }
}

static void await_leader(struct dgraft_node *const *nodes)
{
    for (size_t i = 0; leader == NULL; i = (i + 1) % NODES) {
        struct dgraft_driver_status status;
        dgraft_node_status(nodes[i], &status);
        if (status.core.role == DGRAFT_ROLE_LEADER) {
            leader = nodes[i];
        }
        nap_ms(1);
    }
}

int main(int argc, char **argv)
{
    struct dgraft_node *nodes[NODES];
    pthread_t threads[THREADS_MAX];
    const size_t count = argc == 6 ? strtoul(argv[3], NULL, DECIMAL) : 0;
    if (count == 0 || count > THREADS_MAX) {
        (void)fprintf(stderr, "usage: proposers DIRECTORY PORT THREADS EACH SECONDS\n");
        return 2;
    }
    each = strtoul(argv[4], NULL, DECIMAL);
    const uint64_t seconds = strtoul(argv[5], NULL, DECIMAL);
    open_nodes(argv[1], (int)strtol(argv[2], NULL, DECIMAL), nodes);
    await_leader(nodes);
    for (size_t i = 0; i < count; i++) {
        if (pthread_create(&threads[i], NULL, propose, NULL) != 0) {
            return 1;
        }
    }
    nap_ms(500); /* until the nodes have prepared files */
    const unsigned long long before = atomic_load(&committed);
    nap_ms(seconds * 1000);
    const unsigned long long after = atomic_load(&committed);
    atomic_store(&ending, true);
    for (size_t i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    for (size_t i = 0; i < NODES; i++) {
        dgraft_node_close(nodes[i]);
    }
    (void)printf("%llu\n", (after - before) / seconds);
    return 0;
}
