/* Three nodes with threads, sockets and real files, in one process. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NODES    3
#define COMMANDS 2000

/* What the nodes speak over. Narrow: with the system's usual receive buffers, and entries larger than those. Group:
 * what goes to several is multicast. */
enum road { OVER_UDP = 1, OVER_TCP = 2, OVER_IPC = 3, OVER_NARROW_UDP = 4, OVER_SURVEYS = 5, OVER_GROUP = 6 };

#define USUAL_BUFFER_BYTES 212992u              /* as the kernel counts: twice what a program asks for */
#define ELECTION_NS        UINT64_C(1000000000) /* long, so that a leader rarely loses its place */

struct member {
    struct dgraft_node *node;
    char directory[96];
    uint64_t applied;
    uint64_t sum; /* order-dependent digest of everything applied */
};

static struct member members[NODES];
static enum road road;
static char base[] = "node-test-XXXXXX";
static char addresses[256];

static char large[300000];

static bool over_udp(void)
{
    return road == OVER_UDP || road == OVER_NARROW_UDP || road == OVER_GROUP;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct member *member = context;
    for (size_t i = 0; i < count; i++) {
        member->applied++;
        for (uint32_t j = 0; j < entries[i].payload_bytes; j++) {
            member->sum = member->sum * 31 + entries[i].payload[j];
        }
    }
}

/* Members of a multicast group cannot use own_address, so they share 127.0.0.1 with other tests. Writes the first
 * address from `*port` on that is free, and moves `*port` past it. */
static void find_shared_address(unsigned *port, char *text, size_t size)
{
    struct dgraft_transport *transport;
    const struct dgraft_udp_options options = {.listen = text};
    char why[256];
    do {
        (void)snprintf(text, size, "127.0.0.1:%u", (*port)++);
    } while (dgraft_udp_open(&options, &transport, why, sizeof why) != DGRAFT_OK);
    transport->ops->close(transport);
}

static void choose_addresses(void)
{
    unsigned shared_port = 20000 + (unsigned)getpid() % 1000 * 12; /* below those that the system assigns */
    size_t used = 0;
    for (unsigned i = 0; i < NODES; i++) {
        char text[64];
        if (road == OVER_IPC) {
            (void)snprintf(text, sizeof text, "ipc:///proc/self/cwd/%s/socket%u", base, i);
        } else if (road == OVER_GROUP) {
            find_shared_address(&shared_port, text, sizeof text);
            cr_assert_eq(setenv("DGRAFT_WITHOUT_KEY", "1", 1), 0); /* a group needs that, or a key */
        } else {
            (void)own_address(text, 7001 + i);
        }
        used += (size_t)snprintf(addresses + used, sizeof addresses - used, "%s%u=%s", i > 0 ? "," : "", i + 1, text);
    }
}

static void start(struct member *member)
{
    struct dgraft_why why = {.text = ""};
    char group[OWN_ADDRESS_BYTES];
    struct dgraft_node_options options = {.directory = member->directory,
                                          .multicast = road == OVER_GROUP ? own_group(group) : NULL,
                                          .carrier = over_udp()             ? DGRAFT_CARRIER_UDP
                                                     : road == OVER_SURVEYS ? DGRAFT_CARRIER_SURVEY
                                                                            : DGRAFT_CARRIER_BUS,
                                          .election_timeout_ns = ELECTION_NS,
                                          .socket_buffer_bytes = road == OVER_NARROW_UDP ? USUAL_BUFFER_BYTES / 2 : 0,
                                          .listen_clients = road == OVER_IPC ? "127.0.0.1:0" : NULL,
                                          .machine = {.context = member, .apply = apply},
                                          .check_invariants = true};
    member->applied = 0;
    member->sum = 0;
    cr_assert_eq(dgraft_node_open(&options, &member->node, &why), DGRAFT_OK, "%s", why.text);
}

static void setup(void)
{
    struct dgraft_why why = {.text = ""};
    temp_directory_make(base);
    choose_addresses();
    for (int i = 0; i < NODES; i++) {
        struct member *member = &members[i];
        (void)snprintf(member->directory, sizeof member->directory, "%s/%d", base, i + 1);
        cr_assert_eq(dgraft_node_format(member->directory, "three", (dgraft_node_id)i + 1, addresses, &why), DGRAFT_OK,
                     "%s", why.text);
        start(member);
    }
}

static void teardown(void)
{
    for (int i = 0; i < NODES; i++) {
        dgraft_node_close(members[i].node);
    }
    temp_directory_remove(base);
}

/* Returns a member that leads, and its term. */
static struct member *leader(dgraft_term *term)
{
    for (int tries = 0; tries < PATIENCE_MS; tries++) {
        for (int i = 0; i < NODES; i++) {
            struct dgraft_driver_status status;
            if (members[i].node == NULL) {
                continue;
            }
            dgraft_node_status(members[i].node, &status);
            if (status.core.role == DGRAFT_ROLE_LEADER) {
                *term = status.core.term;
                return &members[i];
            }
        }
        nap_ms(1);
    }
    cr_assert_fail("no leader");
    return NULL;
}

struct call {
    struct dgraft_proposal proposal;
    struct iovec piece;
    char bytes[3000];
    int proposed;
    _Atomic int answered;
    _Atomic int released;
    _Atomic enum dgraft_proposal_fate fate;
};

static struct call calls[COMMANDS];
static _Atomic uint64_t unknown_count; /* of tries that may have been applied */

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct call *call = context;
    unknown_count += answer->fate == DGRAFT_PROPOSAL_UNKNOWN;
    call->fate = answer->fate;
    call->answered++;
}

static void on_released(void *context)
{
    ((struct call *)context)->released++;
}

/* Waits until a count of callbacks equals that of the tries. */
static void await_callbacks(int command, const _Atomic int *count)
{
    AWAIT(*count >= calls[command].proposed);
    cr_assert_eq(*count, calls[command].proposed, "command %d", command);
}

static void propose(struct member *member, int command)
{
    struct call *call = &calls[command];
    await_callbacks(command, &call->released);
    memset(call->bytes, 'a' + command % 26, sizeof call->bytes);
    (void)snprintf(call->bytes, sizeof call->bytes, "%d", command);
    call->piece = (struct iovec){call->bytes, command % 50 == 0 ? sizeof call->bytes : 16};
    if (road == OVER_NARROW_UDP && command % 100 == 7) {
        call->piece = (struct iovec){large, sizeof large};
    }
    call->proposal = (struct dgraft_proposal){
        .pieces = &call->piece, .piece_count = 1, .context = call, .answered = on_answered, .released = on_released};
    call->proposed++;
    cr_assert_eq(dgraft_node_propose(member->node, &call->proposal), DGRAFT_OK);
}

static void await_deposed(const struct member *member, dgraft_term term)
{
    struct dgraft_driver_status status;
    for (int tries = 0; tries < PATIENCE_MS; tries++) {
        dgraft_node_status(member->node, &status);
        if (status.core.role != DGRAFT_ROLE_LEADER || status.core.term != term) {
            return;
        }
        nap_ms(1);
    }
    cr_assert_fail("over %d, a leader that kept its place did not commit a command", (int)road);
}

/* Commits these commands. If a pause of the machine deposes the leader, the next one gets the rest. Returns the leader
 * that committed the last of them. */
static struct member *commit(int from, int to)
{
    for (;;) {
        dgraft_term term = 0;
        struct member *member = leader(&term);
        bool all = true;
        for (int i = from; i < to; i++) {
            if (calls[i].fate != DGRAFT_PROPOSAL_COMMITTED) {
                propose(member, i);
            }
        }
        for (int i = from; i < to; i++) {
            await_callbacks(i, &calls[i].answered);
            all = all && calls[i].fate == DGRAFT_PROPOSAL_COMMITTED;
        }
        if (all) {
            return member;
        }
        await_deposed(member, term);
    }
}

/* Whether a member has applied the log up to `last`, and shows that it used its road. Its status may follow later. */
static bool is_done(const struct dgraft_driver_status *status, dgraft_index last)
{
    const uint64_t fragmented = status->fragments.messages_received + status->fragments.messages_sent;
    return status->core.applied >= last && (over_udp() || status->frames_overheard > 0) &&
           (road != OVER_NARROW_UDP || fragmented > 0);
}

static void await_done(const struct member *member, dgraft_index last)
{
    struct dgraft_driver_status status;
    for (int tries = 0; tries < PATIENCE_MS; tries++) {
        dgraft_node_status(member->node, &status);
        if (is_done(&status, last)) {
            return;
        }
        nap_ms(1);
    }
    cr_assert_fail("over %d, %s applied %llu of %llu: leader %u, term %llu, last %llu, commit %llu, snapshot %llu",
                   (int)road, member->directory, (unsigned long long)status.core.applied, (unsigned long long)last,
                   status.core.leader, (unsigned long long)status.core.term, (unsigned long long)status.core.last.index,
                   (unsigned long long)status.core.commit, (unsigned long long)status.core.snapshot.position.index);
}

/* On a bus, a frame for another member is counted, and not refused. `is_done` has seen that count; this status may be an
 * older one, if a turn is under way. */
static void expect_nothing_refused(const struct member *member)
{
    struct dgraft_driver_status status;
    dgraft_node_status(member->node, &status);
    for (unsigned i = 0; i < DGRAFT_REFUSAL_TOTAL; i++) {
        cr_assert_eq(status.refused[i], 0, "%s: %llu frames refused for %s", member->directory,
                     (unsigned long long)status.refused[i], dgraft_refusal_name((enum dgraft_refusal)i));
    }
    if (road == OVER_NARROW_UDP) {
        cr_assert_leq(status.transport.receive_buffer_bytes, USUAL_BUFFER_BYTES / 2);
    }
    if (over_udp() && road != OVER_GROUP) {
        cr_assert_eq(status.frames_overheard, 0, "%s", member->directory);
    }
    cr_assert_eq(status.client_transport.receive_buffer_bytes > 0, !over_udp());
}

ParameterizedTestParameters(node, three_agree_on_every_command_through_a_restart_of_the_leader)
{
    static enum road roads[] = {OVER_UDP, OVER_TCP, OVER_IPC, OVER_NARROW_UDP, OVER_SURVEYS, OVER_GROUP};
    return cr_make_param_array(enum road, roads, 6);
}

ParameterizedTest(enum road *over, node, three_agree_on_every_command_through_a_restart_of_the_leader)
{
    road = *over;
    memset(large, 'L', sizeof large);
    setup();
    struct member *first = commit(0, COMMANDS / 2);
    dgraft_node_close(first->node);
    first->node = NULL;
    struct dgraft_driver_status status;
    dgraft_node_status(commit(COMMANDS / 2, COMMANDS)->node, &status);
    start(first);
    for (int i = 0; i < NODES; i++) {
        await_done(&members[i], status.core.applied);
    }
    for (int i = 0; i < COMMANDS; i++) {
        await_callbacks(i, &calls[i].answered);
        await_callbacks(i, &calls[i].released);
    }
    cr_assert(members[0].applied >= COMMANDS && members[0].applied <= COMMANDS + unknown_count);
    for (int i = 1; i < NODES; i++) {
        cr_assert_eq(members[i].applied, members[0].applied);
        cr_assert_eq(members[i].sum, members[0].sum);
    }
    for (int i = 0; i < NODES; i++) {
        expect_nothing_refused(&members[i]);
    }
    teardown();
}

/* Opens a node of one member at this address, and expects a sentence with these words. */
static void expect_refusal(const char *member, enum dgraft_carrier carrier, const char *clients, const char *words)
{
    static char room[] = "node-test-XXXXXX";
    char text[128];
    char directory[64];
    struct dgraft_node *node = NULL;
    struct dgraft_why why = {.text = ""};
    (void)snprintf(room, sizeof room, "node-test-XXXXXX");
    temp_directory_make(room);
    (void)snprintf(directory, sizeof directory, "%s/1", room);
    (void)snprintf(text, sizeof text, "1=%s", member);
    cr_assert_eq(dgraft_node_format(directory, "one", 1, text, &why), DGRAFT_OK, "%s", why.text);
    struct dgraft_node_options options = {.directory = directory,
                                          .carrier = carrier,
                                          .listen_clients = clients,
                                          .machine = {.context = &members[0], .apply = apply}};
    cr_assert_neq(dgraft_node_open(&options, &node, &why), DGRAFT_OK);
    cr_assert_null(node);
    cr_assert_not_null(strstr(why.text, words), "%s", why.text);
    temp_directory_remove(room);
}

Test(node, says_which_addresses_a_transport_cannot_use)
{
    expect_refusal("ipc:///tmp/nobody", DGRAFT_CARRIER_UDP, NULL, "is not HOST:PORT");
    expect_refusal("ipc:///tmp/nobody", DGRAFT_CARRIER_BUS, NULL, "listen_clients");
    expect_refusal("127.0.0.1:1", DGRAFT_CARRIER_UDP, "127.0.0.1:0", "same address as peers");
    expect_refusal("ipc:///no/such/folder/socket", DGRAFT_CARRIER_BUS, "127.0.0.1:0", "cannot listen");
}
