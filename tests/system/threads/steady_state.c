/* steady_state: three nodes in one process commit commands of 128 B, 1 and then 256 at a time. Once lists and
 * buffers have grown, committing allocates nothing for a command, in none of the three: all that is left is less than
 * one allocation for 500 commands. Prints what was counted. */
#include "memory_phase.h"
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <semaphore.h>

#define WINDOW        256u
#define COMMAND_BYTES 128u
#define CACHE_BYTES   (1024u * 1024) /* full long before anything is counted */
#define EACH          500u           /* commands, at least, for one allocation */
#define LAG_MAX       1024u          /* commands; the cache holds several times as many */
#define ROUNDS        5

static struct three_nodes three;
static struct dgraft_proposal proposals[WINDOW];
static uint8_t bytes[COMMAND_BYTES];
static struct iovec piece = {bytes, sizeof bytes};
static sem_t answers;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    CHECK(answer->fate == DGRAFT_PROPOSAL_COMMITTED, "fate %d", (int)answer->fate);
    (void)sem_post(&answers);
}

static void released(void *context)
{
    (void)context;
    (void)sem_post(&answers);
}

/* A follower that lags further than the cache reaches is served from the disk, which is no steady state. */
static bool followers_keep_up(struct dgraft_node *leader)
{
    struct dgraft_driver_status status;
    dgraft_node_status(leader, &status);
    return status.core.peers[0].match + LAG_MAX >= status.core.last.index &&
           status.core.peers[1].match + LAG_MAX >= status.core.last.index;
}

static void commit(struct dgraft_node *leader, unsigned outstanding, unsigned commands)
{
    for (unsigned done = 0; done < commands; done += outstanding) {
        AWAIT(done % LAG_MAX != 0 || followers_keep_up(leader));
        for (unsigned i = 0; i < outstanding; i++) {
            proposals[i] = (struct dgraft_proposal){
                .pieces = &piece, .piece_count = 1, .answered = answered, .released = released};
            CHECK(dgraft_node_propose(leader, &proposals[i]) == DGRAFT_OK, "not taken");
        }
        for (unsigned i = 0; i < 2 * outstanding; i++) {
            CHECK(sem_wait(&answers) == 0, "interrupted");
        }
    }
}

/* A list doubles when a batch is longer than any before it, which a busy machine may cause late: hence some rounds. */
static void count(struct dgraft_node *leader, unsigned outstanding, unsigned commands)
{
    unsigned long long made = commands;
    for (int round = 0; round < ROUNDS && made * EACH > commands; round++) {
        const unsigned long long before = memory_allocations();
        commit(leader, outstanding, commands);
        made = memory_allocations() - before;
        (void)printf("%3u outstanding: %u commands, %llu allocations\n", outstanding, commands, made);
    }
    CHECK(made * EACH <= commands, "%llu allocations", made);
}

int main(void)
{
    CHECK(sem_init(&answers, 0, 0) == 0, "no semaphore");
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_node_options options = node_clock_patient((struct dgraft_node_options){
            .directory = three.directories[i], .cache_bytes_max = CACHE_BYTES, .machine = {.apply = apply}});
        three.nodes[i] = must_open_node(&options);
    }
    struct dgraft_node *leader = three.nodes[node_clock_stop_with_leader(three.nodes, PATIENCE_MS)];
    node_clock_run();
    commit(leader, WINDOW, 200 * WINDOW);
    count(leader, 1, 4000);
    count(leader, WINDOW, 200 * WINDOW);
    three_nodes_close(&three);
    three_nodes_remove(&three);
    return 0;
}
