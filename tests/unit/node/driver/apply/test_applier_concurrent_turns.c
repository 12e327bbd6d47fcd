/* Turns of a node while its state machine applies commands. The machine of this test lets the whole cluster go on
 * before it returns, as another thread would (dgraft_driver_set_threads). */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define STALL_MS      1000u
#define LARGE_BYTES   (1024u * 1024)
#define LARGE_SENT    100u
#define LARGE_KEPT    16u
#define COMMANDS      30u
#define ALL_NODES     (dgraft_node_set_of(1) | dgraft_node_set_of(2) | dgraft_node_set_of(3))
#define CLIENT_NUMBER 5u

static struct rig_cluster cluster;
static dgraft_node_set hanging; /* nodes whose next command takes until `until_ns` */
static dgraft_time_ns until_ns;
static void (*meanwhile)(struct rig_node *node); /* called when a machine hangs; NULL: nothing */

static struct rig_node *node_of(const struct rig_machine *machine)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        if (&cluster.nodes[id].machine == machine) {
            return &cluster.nodes[id];
        }
    }
    abort();
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct rig_node *node = node_of(context);
    const dgraft_node_set self = dgraft_node_set_of(node->id);
    rig_apply(context, entries, count);
    if ((hanging & self) == 0) {
        return;
    }
    hanging &= ~self;
    if (meanwhile != NULL) {
        meanwhile(node);
    }
    while (cluster.now_ns < until_ns) {
        rig_run(&cluster, 1);
    }
}

static void pass(void *context)
{
    (void)context;
}

/* Starts three nodes, and returns the leader. */
static dgraft_node_id begin(void)
{
    rig_open(&cluster, 3, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.machine.apply = apply;
        cluster.nodes[id].options.core.write_stall_ns = STALL_MS * RIG_MS;
    }
    rig_start_all(&cluster);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        dgraft_driver_set_threads(cluster.nodes[id].driver, &(struct driver_threads){.leave = pass, .reenter = pass});
    }
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    return rig_lead(&cluster);
}

static void close_all(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        dgraft_driver_set_threads(cluster.nodes[id].driver, &(struct driver_threads){0});
    }
    rig_close(&cluster);
}

static void end(void)
{
    cr_assert(rig_settled(&cluster, 2000));
    close_all();
}

/* Commits a command that takes these nodes so long. */
static void commit_slowly(dgraft_node_set nodes, uint64_t ms)
{
    hanging = nodes;
    until_ns = cluster.now_ns + ms * RIG_MS;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 10);
    cr_assert_eq(hanging, 0u);
}

Test(driver_beside, the_leader_steps_down_if_its_machine_hangs)
{
    const dgraft_node_id leader = begin();
    commit_slowly(dgraft_node_set_of(leader), STALL_MS * 3 / 4);
    cr_assert_eq(rig_lead(&cluster), leader, "not before the limit");
    commit_slowly(dgraft_node_set_of(leader), STALL_MS * 3 / 2);
    cr_assert_neq(rig_lead(&cluster), leader);
    end();
}

Test(driver_beside, the_leader_stays_if_the_machines_of_all_hang)
{
    const dgraft_node_id leader = begin();
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    for (int i = 0; i < 3; i++) {
        commit_slowly(ALL_NODES, 3 * STALL_MS);
        cr_assert_eq(rig_lead(&cluster), leader);
    }
    cr_assert_eq(rig_status(&cluster, leader).core.term, term);
    end();
}

static uint32_t requests;

static void on_request(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    (void)context;
    (void)driver;
    cr_assert_eq(request->request.payload_bytes, LARGE_BYTES);
    cr_assert_eq(request->request.payload[LARGE_BYTES - 1], 'x');
    requests++;
}

static void send_large_requests(struct rig_node *node)
{
    struct dgraft_buffer *buffer = dgraft_buffer_new(LARGE_BYTES);
    cr_assert_not_null(buffer);
    memset(buffer->bytes, 'x', LARGE_BYTES);
    const struct dgraft_request request = {.request = {.payload = buffer->bytes, .payload_bytes = LARGE_BYTES},
                                           .buffer = buffer};
    for (uint32_t i = 0; i < LARGE_SENT; i++) {
        dgraft_base_call_request(&node->driver->base, &request);
    }
    cr_assert_eq(buffer->references, 1u, "the transport has its memory back");
    dgraft_buffer_release(buffer);
    cr_assert_eq(requests, 0u);
}

Test(driver_beside, requests_wait_for_the_machine_but_only_so_many_bytes)
{
    const dgraft_node_id leader = begin();
    cluster.nodes[leader].driver->base.options.requests.request = on_request;
    meanwhile = send_large_requests;
    for (uint32_t i = 1; i <= 2; i++) {
        requests = 0;
        commit_slowly(dgraft_node_set_of(leader), 10);
        cr_assert_eq(requests, LARGE_KEPT);
    }
    end();
}

static struct dgraft_address client;
static uint32_t answers; /* datagrams to the client */

static void overhear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                     const uint8_t *bytes, size_t size)
{
    (void)context;
    (void)from;
    (void)bytes;
    (void)size;
    answers += memcmp(to, &client, sizeof client) == 0;
}

static void answer_client(struct rig_node *node)
{
    uint8_t payload[] = "done";
    const struct dgraft_client_answer answer = {.client = CLIENT_NUMBER,
                                                .sequence = 1,
                                                .kind = 1,
                                                .payload = payload,
                                                .payload_bytes = sizeof payload,
                                                .result = DGRAFT_CLIENT_OK};
    dgraft_driver_answer(node->driver, &client, &answer);
    memset(payload, 0, sizeof payload); /* it was borrowed */
    rig_run(&cluster, 5);
    cr_assert_eq(answers, 0u, "another thread may be using the transport");
}

Test(driver_beside, the_machine_may_answer_a_client)
{
    const dgraft_node_id leader = begin();
    dgraft_memory_address("client", &client);
    cluster.overhear = overhear;
    meanwhile = answer_client;
    commit_slowly(dgraft_node_set_of(leader), 10);
    cr_assert_eq(answers, 1u);
    end();
}

static uint64_t committed;
static uint32_t notices;

static void on_notice(void *context, const struct dgraft_action_notice *notice)
{
    (void)context;
    if (notice->kind == DGRAFT_NOTICE_COMMIT) {
        cr_assert(notices == 0 || notice->before == committed);
        committed = notice->after;
        notices++;
    }
}

static void commit_others(struct rig_node *node)
{
    const uint32_t before = notices;
    (void)node;
    rig_commit(&cluster, COMMANDS);
    cr_assert_eq(notices, before);
}

Test(driver_beside, one_notice_reports_all_commits_that_happened_meanwhile)
{
    const dgraft_node_id leader = begin();
    const dgraft_node_id follower = leader % 3 + 1;
    cluster.cut = dgraft_node_set_of(follower);
    rig_commit(&cluster, 1);
    cluster.nodes[follower].driver->base.options.listener.notice = on_notice;
    meanwhile = commit_others;
    hanging = dgraft_node_set_of(follower);
    cluster.cut = 0;
    rig_run(&cluster, 1000);
    cr_assert_eq(hanging, 0u);
    cr_assert_lt(notices, COMMANDS / 2);
    cr_assert_eq(committed, rig_status(&cluster, follower).core.commit);
    end();
}

static struct dgraft_proposal proposals[COMMANDS];
static struct rig_node *proposes_again; /* the node to which each answer proposes once more; NULL: none */
static uint32_t yielded;

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    if (proposes_again != NULL) {
        cr_assert_eq(dgraft_driver_propose(proposes_again->driver, context), DGRAFT_OK);
    }
}

static void yield_to_proposers(void *context)
{
    (void)context;
    yielded++;
}

Test(driver_beside, threads_can_propose_again_before_the_next_write)
{
    static char bytes[8];
    static struct iovec payload = {bytes, sizeof bytes};
    struct rig_node *node = &cluster.nodes[begin()];
    dgraft_driver_set_threads(
        node->driver,
        &(struct driver_threads){.leave = pass, .reenter = pass, .yield_to_proposers = yield_to_proposers});
    for (int again = 0; again < 2; again++) {
        yielded = 0;
        proposes_again = again != 0 ? node : NULL;
        for (uint32_t i = 0; i < COMMANDS; i++) {
            proposals[i] = (struct dgraft_proposal){
                .pieces = &payload, .piece_count = 1, .context = &proposals[i], .answered = on_answer};
            cr_assert_eq(dgraft_driver_propose(node->driver, &proposals[i]), DGRAFT_OK);
        }
        rig_run(&cluster, 20);
        cr_assert_eq(yielded, again != 0 ? 0u : 1u, "callbacks need no time for it");
        proposes_again = NULL;
        rig_run(&cluster, 20);
    }
    close_all();
}
