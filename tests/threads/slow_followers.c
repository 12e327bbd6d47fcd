/* The followers' state machines take a millisecond for each command, the leader's takes none. The leader must commit no
 * faster than they apply: a successor would otherwise begin with a backlog that grows for as long as the load lasts. */
#include "plain_check.h"
#include "three_nodes.h"

#include <stdatomic.h>

#define MS UINT64_C(1000000)

enum {
    UNDER_WAY = 64,
    LOAD_MS = 4000,
    COMMITS_MAX = LOAD_MS /* in the second half; until it shows how slow they are, only the machine limits them */
};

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

int main(void)
{
    static char bytes[100];
    static struct iovec piece = {bytes, sizeof bytes};
    static struct dgraft_proposal proposals[UNDER_WAY];
    struct three_nodes three = {.nodes = {NULL}};
    struct dgraft_why why = {.text = ""};
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_node_options options = {.directory = three.directories[i],
                                                    .machine = {.context = (void *)(intptr_t)i, .apply = apply},
                                                    .election_timeout_ns = 1000 * MS,
                                                    .heartbeat_interval_ns = 50 * MS};
        CHECK(dgraft_node_open(&options, &three.nodes[i], &why) == DGRAFT_OK, "%s", why.text);
    }
    const int at = three_nodes_leader(&three);
    const dgraft_term term = three_nodes_status(&three, at).core.term;
    leader = three.nodes[at];
    atomic_store(&leads, at);
    for (int i = 0; i < UNDER_WAY; i++) {
        proposals[i] = (struct dgraft_proposal){
            .pieces = &piece, .piece_count = 1, .context = &proposals[i], .answered = on_answered};
        atomic_fetch_add(&under_way, 1);
        CHECK(dgraft_node_propose(leader, &proposals[i]) == DGRAFT_OK, "propose");
    }
    nap_ms(LOAD_MS / 2);
    const dgraft_index halfway = three_nodes_status(&three, at).core.commit;
    nap_ms(LOAD_MS / 2);
    const struct dgraft_driver_status status = three_nodes_status(&three, at);
    for (int i = 0; i < NODES; i++) {
        const dgraft_index applied = three_nodes_status(&three, i).core.applied;
        printf("node %d of %llu: %llu applied\n", i + 1, (unsigned long long)status.core.commit,
               (unsigned long long)applied);
    }
    CHECK(status.core.commit <= halfway + COMMITS_MAX, "the backlog grows from commit %llu on",
          (unsigned long long)halfway);
    CHECK(status.core.commit > LOAD_MS / 4, "hardly anything was committed");
    CHECK(status.core.role == DGRAFT_ROLE_LEADER && status.core.term == term, "it cost the leadership");
    atomic_store(&stopping, true);
    atomic_store(&leads, -1);
    three_nodes_close(&three);
    CHECK(atomic_load(&under_way) == 0, "%u commands were never answered", atomic_load(&under_way));
    three_nodes_remove(&three);
    return 0;
}
