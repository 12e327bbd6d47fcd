/* The followers' state machines take at least a millisecond for each command, the leader's takes none. With real threads,
 * followers receive entries while they apply. Their backlog must return to about a second although the load goes on.
 * test_applier_backpressure.c has the exact bounds. */
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <stdatomic.h>

enum { UNDER_WAY = 64, COMMANDS = 2000, BACKLOG_MAX = 1500 };

static atomic_int leads = -1;
static atomic_bool stopping;
static atomic_uint under_way;
static struct dgraft_node *leader;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)entries;
    if (atomic_load(&leads) >= 0 && (int)(intptr_t)context != atomic_load(&leads)) {
        nap_ms(count);
    }
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    CHECK(answer->fate == DGRAFT_PROPOSAL_COMMITTED || atomic_load(&stopping), "a command was lost");
    if (atomic_load(&stopping) || dgraft_node_propose(leader, context) != DGRAFT_OK) {
        atomic_fetch_sub(&under_way, 1);
    }
}

/* Returns how far the quicker follower has applied. */
static dgraft_index followers_applied(struct three_nodes *three, int at)
{
    const dgraft_index first = three_nodes_status(three, (at + 1) % NODES).core.applied;
    const dgraft_index second = three_nodes_status(three, (at + 2) % NODES).core.applied;
    return first > second ? first : second;
}

static bool has_short_backlog(struct three_nodes *three, int at)
{
    const dgraft_index applied = followers_applied(three, at);
    return three_nodes_status(three, at).core.commit <= applied + BACKLOG_MAX;
}

int main(void)
{
    static char bytes[100];
    static struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposals[UNDER_WAY];
    struct three_nodes three = {.nodes = {NULL}};
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_node_options options = node_clock_patient((struct dgraft_node_options){
            .directory = three.directories[i], .machine = {.context = (void *)(intptr_t)i, .apply = apply}});
        three.nodes[i] = must_open_node(&options);
    }
    const int at = node_clock_stop_with_leader(three.nodes, PATIENCE_MS);
    node_clock_run();
    leader = three.nodes[at];
    atomic_store(&leads, at);
    for (int i = 0; i < UNDER_WAY; i++) {
        proposals[i] = (struct dgraft_proposal){
            .pieces = &piece, .piece_count = 1, .context = &proposals[i], .answered = on_answered};
        atomic_fetch_add(&under_way, 1);
        CHECK(dgraft_node_propose(leader, &proposals[i]) == DGRAFT_OK, "propose");
    }
    AWAIT(followers_applied(&three, at) >= COMMANDS);
    AWAIT(has_short_backlog(&three, at));
    const dgraft_index commit = three_nodes_status(&three, at).core.commit;
    printf("%llu committed, %llu applied by a follower\n", (unsigned long long)commit,
           (unsigned long long)followers_applied(&three, at));
    AWAIT(three_nodes_status(&three, at).core.commit > commit + UNDER_WAY);
    atomic_store(&stopping, true);
    atomic_store(&leads, -1);
    three_nodes_close(&three);
    CHECK(atomic_load(&under_way) == 0, "%u commands were never answered", atomic_load(&under_way));
    three_nodes_remove(&three);
    return 0;
}
