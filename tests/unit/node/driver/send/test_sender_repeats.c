/* What a member repeats leaves singly, and a fragment's late acknowledgement holds up no append. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>

static struct answer_repeats repeats;

/* Answers 32 requests of a client. Returns how many answers leave singly. */
static unsigned answer_32(uint64_t client, uint64_t first, enum dgraft_client_result result)
{
    const struct dgraft_address to = {.bytes = {(uint8_t)client}, .size = 1};
    unsigned singly = 0;
    for (uint64_t sequence = first; sequence < first + 32; sequence++) {
        const struct dgraft_client_answer answer = {.client = client, .sequence = sequence, .result = result};
        singly += dgraft_answer_repeats_note(&repeats, &to, &answer);
    }
    return singly;
}

Test(answer_repeats, leave_new_answers_in_their_batches)
{
    for (uint64_t first = 0; first < 4 * ANSWER_REPEATS_BITS; first += 32) {
        cr_assert_eq(answer_32(1, first, DGRAFT_CLIENT_REFUSED) + answer_32(1, first, DGRAFT_CLIENT_OK), 0);
    }
}

Test(answer_repeats, hardly_split_the_batches_of_a_client_with_many_sessions)
{
    const struct dgraft_address to = {.bytes = {1}, .size = 1};
    unsigned singly = 0;
    for (uint64_t i = 0; i < 100000; i++) {
        const uint64_t session = i % 64;
        const struct dgraft_client_answer answer = {.client = 1000 + session,
                                                    .sequence = session * session * 1000000 + i / 64};
        singly += dgraft_answer_repeats_note(&repeats, &to, &answer);
    }
    cr_assert_lt(singly, 500);
}

Test(answer_repeats, split_a_batch_that_is_repeated_and_the_next_ones)
{
    for (uint64_t client = 1; client <= 100; client++) {
        (void)answer_32(client, 0, DGRAFT_CLIENT_OK);
    }
    for (uint64_t client = 1; client <= 100; client++) {
        cr_assert_eq(answer_32(client, 0, DGRAFT_CLIENT_OK), 31, "no answer comes before the first");
    }
    cr_assert_eq(answer_32(100, 32, DGRAFT_CLIENT_OK), 32);

    for (uint64_t first = 64; first < 2048; first += 32) {
        (void)answer_32(100, first, DGRAFT_CLIENT_OK);
    }
    cr_assert_eq(answer_32(100, 2048, DGRAFT_CLIENT_OK), 0);
}

static struct rig_cluster cluster;
static dgraft_node_id leader;
static unsigned committed;
static bool loses_fragment_acks;
static struct dgraft_transport_ops ops;
static const struct dgraft_transport_ops *real_ops;

static void count_commit(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    committed += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
}

/* Returns the milliseconds that a command takes. */
static unsigned commit(dgraft_node_id at, size_t bytes)
{
    static uint8_t zeros[4096];
    const struct iovec piece = {zeros, bytes};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = count_commit};
    committed = 0;
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[at].driver, &proposal), DGRAFT_OK);

    unsigned ms = 0;
    for (; committed == 0; ms++) {
        cr_assert_lt(ms, 2000);
        rig_run(&cluster, 1);
    }
    return ms;
}

static void carry(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    (void)context;
    if (!loses_fragment_acks || !dgraft_fragments_claims(bytes, size) || bytes[17] != 2) {
        dgraft_memory_hub_inject(cluster.hub, from, to, bytes, size);
    }
}

static void start(void)
{
    rig_open(&cluster, 2, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        cluster.nodes[id].options.forward = true;
        cluster.nodes[id].options.storage.segment_bytes = 1u << 20;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);

    cluster.lose_of_8 = 8; /* `carry` delivers instead */
    cluster.overhear = carry;
    commit(3 - leader, 8);
    rig_run(&cluster, 200);
}

static void stop(void)
{
    rig_close(&cluster);
}

TestSuite(driver_repeats, .init = start, .fini = stop);

Test(driver_repeats, appends_do_not_wait_for_fragments_whose_entries_are_acknowledged)
{
    rig_pause_bursts(cluster.nodes[leader].driver);
    loses_fragment_acks = true;
    commit(leader, 4096);
    cr_assert_gt(rig_status(&cluster, leader).fragments.outgoing_bytes, 0);
    cr_assert_lt(commit(leader, 8), 10);
}

/* Stands for a host that drops every batch. Here each large datagram may be in one. */
static enum dgraft_status send_only_singly(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    const bool is_large = outgoing->piece_count > 1 || outgoing->pieces[0].iov_len > 500;
    return is_large && !outgoing->singly ? DGRAFT_OK : real_ops->send(transport, outgoing);
}

static void drop_batches_of(dgraft_node_id id)
{
    struct dgraft_transport *transport = cluster.nodes[id].transport;
    real_ops = transport->ops;
    ops = *real_ops;
    ops.send = send_only_singly;
    transport->ops = &ops;
}

Test(driver_repeats, forwarded_commands_leave_singly_after_a_timeout)
{
    drop_batches_of(3 - leader);
    cr_assert_gt(commit(3 - leader, 1000), 10, "the first one is lost");
    cr_assert_lt(commit(3 - leader, 1000), 10);
    commit(3 - leader, 4096);
}

Test(driver_repeats, appends_leave_singly_after_a_loss)
{
    drop_batches_of(leader);
    const unsigned first_ms = commit(leader, 1000);
    cr_assert_lt(commit(leader, 1000), first_ms);
    commit(leader, 4096);
}
