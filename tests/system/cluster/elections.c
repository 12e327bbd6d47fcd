/* elections COUNT SEED [udp|bus|survey...]: how long a cluster of three is without a leader, over each transport.
 *
 * Every node is a process with the library's defaults and files in the working directory. In turns, one cluster's
 * leader is killed with SIGKILL, at a moment drawn from the seed; the time runs until another node has led and
 * committed a command of its own. The dead node is started again while the other clusters are measured. Prints the
 * median, the 99th percentile and the extremes of COUNT elections (1 to 10,000) for each transport. */
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define NODES     3
#define COUNT_MAX 10000
#define PAUSE_MS  50 /* at most, before a leader is killed: a heartbeat */

static const char *const transports[] = {
    [DGRAFT_CARRIER_UDP] = "udp", [DGRAFT_CARRIER_BUS] = "bus", [DGRAFT_CARRIER_SURVEY] = "survey"};
#define TRANSPORTS (sizeof transports / sizeof transports[0])

/* What a node tells the parent. */
struct word {
    int node;
    dgraft_term term; /* in which it has committed as a leader; 0: it has heard of a leader */
    uint64_t at_ns;
};

struct cluster {
    enum dgraft_carrier carrier;
    pid_t nodes[NODES];
    int words[2]; /* a pipe */
    int leader;
    dgraft_term term; /* of that leader */
    int restarted;    /* has not been heard since; -1: none */
    uint64_t took_ns[COUNT_MAX];
};

static struct cluster clusters[TRANSPORTS];
static char base[] = "elections-XXXXXX";
static uint64_t random_state;

/* In a node's process. */
static struct dgraft_node *node;
static _Atomic bool opened; /* a notice may come before `node` is set */
static int self;
static int told;
static struct dgraft_proposal proposal;
static struct iovec command = {.iov_base = "I lead", .iov_len = 6};

static void tell(dgraft_term term)
{
    const struct word word = {.node = self, .term = term, .at_ns = clock_ns()};
    CHECK(write(told, &word, sizeof word) == sizeof word, "nobody listens");
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    if (answer->fate == DGRAFT_PROPOSAL_COMMITTED) {
        tell(answer->position.term);
    }
}

static void on_notice(void *context, const struct dgraft_action_notice *notice)
{
    (void)context;
    if (notice->kind == DGRAFT_NOTICE_LEADER && notice->after == (uint64_t)self + 1) {
        AWAIT(opened);
        proposal = (struct dgraft_proposal){.pieces = &command, .piece_count = 1, .answered = on_answered};
        CHECK(dgraft_node_propose(node, &proposal) == DGRAFT_OK, "a leader takes no command");
    } else if (notice->kind == DGRAFT_NOTICE_LEADER && notice->after != 0) {
        tell(0);
    }
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void directory_of(const struct cluster *cluster, int number, char out[64])
{
    (void)snprintf(out, 64, "%s/%s%d", base, transports[cluster->carrier], number + 1);
}

static void start(struct cluster *cluster, int number)
{
    char directory[64];
    directory_of(cluster, number, directory);
    cluster->nodes[number] = fork();
    CHECK(cluster->nodes[number] >= 0, "no process");
    if (cluster->nodes[number] > 0) {
        return;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    self = number;
    told = cluster->words[1];
    const struct dgraft_node_options options = {.directory = directory,
                                                .carrier = cluster->carrier,
                                                .machine = {.apply = apply},
                                                .listener = {.notice = on_notice}};
    node = must_open_node(&options);
    opened = true;
    for (;;) {
        (void)pause();
    }
}

/* Notes the newest leader: a deposed one may report after its successor. */
static struct word next_word(struct cluster *cluster)
{
    struct word word;
    struct pollfd ready = {.fd = cluster->words[0], .events = POLLIN};
    CHECK(poll(&ready, 1, PATIENCE_MS) == 1, "over %s nobody leads within %d s", transports[cluster->carrier],
          PATIENCE_MS / 1000);
    CHECK(read(cluster->words[0], &word, sizeof word) == sizeof word, "half a word");
    if (word.term > cluster->term) {
        cluster->term = word.term;
        cluster->leader = word.node;
    }
    return word;
}

/* Waits until another node than `before` has committed something as a leader. */
static uint64_t wait_for_leader(struct cluster *cluster, int before)
{
    for (;;) {
        const struct word word = next_word(cluster);
        if (word.term != 0 && cluster->leader != before) {
            return word.at_ns;
        }
    }
}

static void open_cluster(struct cluster *cluster, enum dgraft_carrier carrier)
{
    char members[MEMBER_LIST_BYTES];
    char directory[64];
    cluster->carrier = carrier;
    cluster->restarted = -1;
    CHECK(pipe(cluster->words) == 0, "no pipe");
    (void)own_members(members);
    for (int i = 0; i < NODES; i++) {
        directory_of(cluster, i, directory);
        must_format_node(directory, "elections", (dgraft_node_id)i + 1, members);
        start(cluster, i);
    }
    (void)wait_for_leader(cluster, -1);
}

/* Kills the leader, when all three are there, and starts it again when another one has committed. Returns how long that
 * took. */
static uint64_t replace_leader(struct cluster *cluster)
{
    while (cluster->restarted >= 0) {
        const struct word word = next_word(cluster);
        cluster->restarted = word.node == cluster->restarted ? -1 : cluster->restarted;
    }
    const int dead = cluster->leader;
    random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    nap_ms((random_state >> 33) % PAUSE_MS);
    const uint64_t begin_ns = clock_ns();
    CHECK(kill(cluster->nodes[dead], SIGKILL) == 0, "it ended by itself");
    const uint64_t end_ns = wait_for_leader(cluster, dead);
    CHECK(waitpid(cluster->nodes[dead], NULL, 0) == cluster->nodes[dead], "no such child");
    start(cluster, dead);
    cluster->restarted = dead;
    return end_ns - begin_ns;
}

static int compare(const void *a, const void *b)
{
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void report(struct cluster *cluster, size_t count)
{
    qsort(cluster->took_ns, count, sizeof cluster->took_ns[0], compare);
    const size_t last = (count * 99 + 99) / 100 - 1;
    printf("%-8s %9.0f %9.0f %9.0f %9.0f\n", transports[cluster->carrier], (double)cluster->took_ns[0] / 1e6,
           (double)cluster->took_ns[(count - 1) / 2] / 1e6, (double)cluster->took_ns[last] / 1e6,
           (double)cluster->took_ns[count - 1] / 1e6);
}

int main(int argc, char **argv)
{
    size_t open = 0;
    const size_t count = argc >= 3 ? strtoul(argv[1], NULL, 10) : 0;
    CHECK(count >= 1 && count <= COUNT_MAX, "elections COUNT SEED [udp|bus|survey...]");
    random_state = strtoull(argv[2], NULL, 10);
    temp_directory_make(base);
    for (size_t i = 0; i < TRANSPORTS; i++) {
        bool wanted = argc == 3;
        for (int j = 3; j < argc; j++) {
            wanted = wanted || strcmp(argv[j], transports[i]) == 0;
        }
        if (wanted) {
            open_cluster(&clusters[open++], (enum dgraft_carrier)i);
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < open; j++) {
            clusters[j].took_ns[i] = replace_leader(&clusters[j]);
        }
    }
    printf("%zu elections, ms from kill to commit\n%-8s %9s %9s %9s %9s\n", count, "", "least", "p50", "p99", "most");
    for (size_t i = 0; i < open; i++) {
        report(&clusters[i], count);
        for (int j = 0; j < NODES; j++) {
            (void)kill(clusters[i].nodes[j], SIGKILL);
            (void)waitpid(clusters[i].nodes[j], NULL, 0);
        }
    }
    temp_directory_remove(base);
    return 0;
}
