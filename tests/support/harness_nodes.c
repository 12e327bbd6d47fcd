/* Formats, drives and closes three nodes on loopback (harness_nodes.h). */
#include "harness_nodes.h"

#include "temp_directory.h"

#include <stdatomic.h>

enum { WINDOW = 32 };

static atomic_uint under_way;
static atomic_uint committed;

void three_nodes_format(struct three_nodes *three, const char *where)
{
    char members[MEMBER_LIST_BYTES];
    (void)snprintf(three->base, sizeof three->base, "%.200s/three-nodes-XXXXXX", where);
    temp_directory_make(three->base);
    const unsigned first_port = own_members(members);
    for (int i = 0; i < NODES; i++) {
        three->ports[i] = first_port + (unsigned)i;
        (void)snprintf(three->directories[i], sizeof three->directories[i], "%s/%d", three->base, i + 1);
        must_format_node(three->directories[i], "three", (dgraft_node_id)(i + 1), members);
    }
}

struct dgraft_driver_status three_nodes_status(struct three_nodes *three, int at)
{
    struct dgraft_driver_status status;
    dgraft_node_status(three->nodes[at], &status);
    return status;
}

static int find_leader(struct three_nodes *three)
{
    for (int i = 0; i < NODES; i++) {
        if (three->nodes[i] != NULL && three_nodes_status(three, i).core.role == DGRAFT_ROLE_LEADER) {
            return i;
        }
    }
    return -1;
}

int three_nodes_leader(struct three_nodes *three)
{
    int leader;
    AWAIT((leader = find_leader(three)) >= 0);
    return leader;
}

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    atomic_fetch_add(&committed, answer->fate == DGRAFT_PROPOSAL_COMMITTED ? 1 : 0);
    atomic_fetch_sub(&under_way, 1);
}

static void count_release(void *context)
{
    (void)context;
    atomic_fetch_sub(&under_way, 1);
}

void three_nodes_commit(struct three_nodes *three, unsigned count)
{
    static uint8_t bytes[WINDOW];
    static struct iovec pieces[WINDOW];
    static struct dgraft_proposal proposals[WINDOW];
    for (const unsigned until = atomic_load(&committed) + count; atomic_load(&committed) < until;) {
        struct dgraft_node *leader = three->nodes[three_nodes_leader(three)];
        for (unsigned i = 0; i < WINDOW; i++) {
            bytes[i] = (uint8_t)(atomic_load(&committed) + i);
            pieces[i] = (struct iovec){&bytes[i], 1};
            proposals[i] = (struct dgraft_proposal){
                .pieces = &pieces[i], .piece_count = 1, .answered = count_answer, .released = count_release};
            atomic_fetch_add(&under_way, 2);
            if (dgraft_node_propose(leader, &proposals[i]) != DGRAFT_OK) {
                atomic_fetch_sub(&under_way, 2);
            }
        }
        AWAIT(atomic_load(&under_way) == 0);
    }
}

static bool is_settled(struct three_nodes *three)
{
    const dgraft_index last = three_nodes_status(three, 0).core.last.index;
    bool settled = true;
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_core_status core = three_nodes_status(three, i).core;
        settled = settled && core.last.index == last && core.applied == last;
    }
    return settled;
}

void three_nodes_settle(struct three_nodes *three)
{
    AWAIT(is_settled(three));
}

void three_nodes_close(struct three_nodes *three)
{
    for (int i = 0; i < NODES; i++) {
        dgraft_node_close(three->nodes[i]);
        three->nodes[i] = NULL;
    }
}

void three_nodes_remove(struct three_nodes *three)
{
    temp_directory_remove(three->base);
}
