/* large_command RELAY [LOSS...]: three nodes commit a command of 16 MiB through a relay that loses so many percent of
 * all datagrams (1, 5 and 20 unless said otherwise), repeats and reorders 1 % and takes 0.5 ms. Says how long each
 * took, and how many bytes were sent for each byte that a follower had to get. */
#include "relay_process.h"
#include "tests/support/harness_nodes.h"

#include <dgraft/node.h>

#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#define COMMAND_BYTES (16u * 1024 * 1024)

static struct three_nodes three;
static uint8_t *bytes;

struct command {
    struct dgraft_proposal proposal;
    sem_t answered;
    sem_t released;
    enum dgraft_proposal_fate fate;
};

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    for (size_t i = 0; i < count; i++) {
        CHECK(entries[i].payload_bytes == COMMAND_BYTES, "%u bytes arrived", entries[i].payload_bytes);
        CHECK(memcmp(entries[i].payload, bytes, COMMAND_BYTES) == 0, "other bytes arrived");
    }
}

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    if (level <= DGRAFT_LOG_WARNING) {
        (void)fprintf(stderr, "node %d: %s\n", *(const int *)context, text);
    }
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct command *command = context;
    command->fate = answer->fate;
    (void)sem_post(&command->answered);
}

static void on_released(void *context)
{
    (void)sem_post(&((struct command *)context)->released);
}

/* The relay takes the addresses under which the nodes are listed, and they listen at other ports. */
static void start_all(const char *program, struct relay_process *relay)
{
    static int numbers[NODES] = {1, 2, 3};
    static char listens[NODES][OWN_ADDRESS_BYTES];
    char ways[NODES][160];
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        char listed[OWN_ADDRESS_BYTES];
        (void)snprintf(ways[i], sizeof ways[i], "%d=%.40s,%.40s", i + 1, own_address(listed, three.ports[i]),
                       own_address(listens[i], three.ports[i] + NODES));
    }
    char *arguments[] = {(char *)(uintptr_t)program, ways[0], ways[1], ways[2], NULL};
    relay_start(relay, arguments);
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_node_options options = {.directory = three.directories[i],
                                                    .listen = listens[i],
                                                    .entry_bytes_max = COMMAND_BYTES,
                                                    .machine = {.apply = apply},
                                                    .sink = {.context = &numbers[i], .log = log_line}};
        three.nodes[i] = must_open_node(&options);
    }
}

static uint64_t sent_bytes(void)
{
    uint64_t sum = 0;
    for (int i = 0; i < NODES; i++) {
        sum += three_nodes_status(&three, i).transport.sent_bytes;
    }
    return sum;
}

/* Waits until both followers have the command, so that what is counted is for both. */
static void wait_for_all(dgraft_index index)
{
    for (int i = 0; i < NODES; i++) {
        AWAIT(three_nodes_status(&three, i).core.applied >= index);
    }
}

static void commit(const char *loss)
{
    struct command command = {.fate = DGRAFT_PROPOSAL_REFUSED};
    struct iovec piece = {bytes, COMMAND_BYTES};
    struct timespec limit;
    struct dgraft_driver_status status;
    command.proposal = (struct dgraft_proposal){
        .pieces = &piece, .piece_count = 1, .context = &command, .answered = on_answered, .released = on_released};
    CHECK(sem_init(&command.answered, 0, 0) == 0 && sem_init(&command.released, 0, 0) == 0, "no semaphore");
    struct dgraft_node *leader = three.nodes[three_nodes_leader(&three)];
    const uint64_t before = sent_bytes();
    const uint64_t begin_ns = clock_ns();
    CHECK(dgraft_node_propose(leader, &command.proposal) == DGRAFT_OK, "not taken");
    (void)clock_gettime(CLOCK_REALTIME, &limit);
    limit.tv_sec += PATIENCE_MS / 1000;
    CHECK(sem_timedwait(&command.answered, &limit) == 0, "%s %% loss: no answer within %d s", loss, PATIENCE_MS / 1000);
    const uint64_t took_ns = clock_ns() - begin_ns;
    CHECK(command.fate == DGRAFT_PROPOSAL_COMMITTED, "%s %% loss: not committed", loss);
    dgraft_node_status(leader, &status);
    wait_for_all(status.core.applied);
    printf("%s %% loss: committed after %.2f s; %.2f bytes sent for each to be delivered\n", loss,
           (double)took_ns / 1e9, (double)(sent_bytes() - before) / (2.0 * COMMAND_BYTES));
    CHECK(sem_wait(&command.released) == 0, "not released");
}

int main(int argc, char **argv)
{
    static const char *const usual[] = {"1", "5", "20"};
    struct relay_process relay;
    char command[80];
    CHECK(argc >= 2, "large_command RELAY [LOSS...]");
    bytes = malloc(COMMAND_BYTES);
    CHECK(bytes != NULL, "no memory");
    for (size_t i = 0; i < COMMAND_BYTES; i++) {
        bytes[i] = (uint8_t)(i * 2654435761u >> 13);
    }
    start_all(argv[1], &relay);
    (void)three_nodes_leader(&three);
    for (int i = 0; i < (argc > 2 ? argc - 2 : 3); i++) {
        const char *loss = argc > 2 ? argv[i + 2] : usual[i];
        (void)snprintf(command, sizeof command, "* * lose=%.10s repeat=1 reorder=1 delay=0.5", loss);
        relay_say(&relay, command);
        commit(loss);
    }
    three_nodes_close(&three);
    relay_stop(&relay);
    three_nodes_remove(&three);
    free(bytes);
    return 0;
}
