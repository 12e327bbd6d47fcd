/* While a follower's state machine applies a command for long, another thread runs the node's loop. What the node logs
 * meanwhile must wait until the state machine has returned, and nothing may be lost: neither what a transport reports,
 * nor the warnings about dgraft_node_close, which the state machine calls here again and again. */
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"

#include <stdatomic.h>
#include <string.h>

#define CLOSES_MAX 5000u
#define COMMANDS   300u

struct program {
    struct dgraft_node *node;
    atomic_bool applies_long;
    atomic_bool applying;
    atomic_bool may_return;
    atomic_uint closes;
    atomic_uint warnings;
    atomic_uint reports;
};

static struct program programs[NODES];

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct program *program = context;
    (void)entries, (void)count;
    if (atomic_exchange(&program->applies_long, false)) {
        atomic_store(&program->applying, true);
        while (!atomic_load(&program->may_return)) {
            if (atomic_load(&program->closes) < CLOSES_MAX) {
                dgraft_node_close(program->node);
                atomic_fetch_add(&program->closes, 1);
            } else {
                nap_ms(1);
            }
        }
        atomic_store(&program->applying, false);
    }
}

static void hear_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct program *program = context;
    (void)level;
    CHECK(!atomic_load(&program->applying), "logged while the state machine works: %s", text);
    atomic_fetch_add(&program->warnings, strstr(text, "dgraft_node_close") != NULL);
    atomic_fetch_add(&program->reports, strstr(text, "IPv6") != NULL);
}

static void hear_notice(void *context, const struct dgraft_action_notice *notice)
{
    struct program *program = context;
    (void)notice;
    CHECK(!atomic_load(&program->applying), "a notice while the state machine works");
}

static void open_all(struct three_nodes *three)
{
    for (int i = 0; i < NODES; i++) {
        const struct dgraft_node_options options = node_clock_patient(
            (struct dgraft_node_options){.directory = three->directories[i],
                                         .machine = {.context = &programs[i], .apply = apply},
                                         .sink = {.context = &programs[i], .log = hear_line},
                                         .listener = {.context = &programs[i], .notice = hear_notice}});
        three->nodes[i] = must_open_node(&options);
        programs[i].node = three->nodes[i];
    }
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)answer;
    atomic_store((atomic_bool *)context, true);
}

static void commit(struct dgraft_node *leader)
{
    char bytes[] = "command";
    struct iovec piece = {bytes, sizeof bytes};
    atomic_bool answered = false;
    struct dgraft_proposal proposal = {
        .pieces = &piece, .piece_count = 1, .context = &answered, .answered = on_answered};
    CHECK(dgraft_node_propose(leader, &proposal) == DGRAFT_OK, "propose");
    while (!atomic_load(&answered)) {
        nap_ms(0);
    }
}

static atomic_bool changed;

static void on_changed(void *context, const struct dgraft_change_answer *answer)
{
    (void)context;
    CHECK(answer->fate == DGRAFT_PROPOSAL_COMMITTED, "%s", answer->why != NULL ? answer->why : "not changed");
    atomic_store(&changed, true);
}

int main(void)
{
    struct three_nodes three = {.base = ""};
    /* A node that listens at an IPv4 address reports that it cannot reach this member. */
    struct dgraft_change change = {
        .kind = DGRAFT_CHANGE_ADD_LEARNER, .member = 9, .address = "[::1]:1", .answered = on_changed};
    three_nodes_format(&three, ".");
    open_all(&three);
    const int leader = node_clock_stop_with_leader(three.nodes, PATIENCE_MS);
    node_clock_run();
    const int slow = (leader + 1) % NODES;
    struct program *program = &programs[slow];
    atomic_store(&program->applies_long, true);
    while (!atomic_load(&program->applying)) {
        commit(three.nodes[leader]);
    }
    for (unsigned i = 0; i < COMMANDS; i++) {
        commit(three.nodes[leader]);
    }
    CHECK(dgraft_node_change(three.nodes[leader], &change) == DGRAFT_OK, "change");
    AWAIT(three_nodes_status(&three, slow).members.count > NODES && atomic_load(&changed));
    atomic_store(&program->may_return, true);
    AWAIT(!atomic_load(&program->applying) && atomic_load(&program->reports) > 0 &&
          atomic_load(&program->warnings) >= atomic_load(&program->closes));
    CHECK(atomic_load(&program->reports) == 1, "%u reports of the transport", atomic_load(&program->reports));
    three_nodes_close(&three);
    CHECK(atomic_load(&program->warnings) == atomic_load(&program->closes), "%u warnings about %u calls",
          atomic_load(&program->warnings), atomic_load(&program->closes));
    three_nodes_remove(&three);
    return 0;
}
