/* One process may send from several addresses, and counts at all of them. A second process with a copy of the disk does
 * not count. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum translation {
    TRANSLATION_NONE,
    TRANSLATION_STATEFUL,   /* replies come from the listed address, everything else from "nat:N" */
    TRANSLATION_ALTERNATES, /* any datagram may come from either */
    TRANSLATION_ONE_WAY     /* everything comes from "nat:N", which cannot be reached */
};

static struct rig_cluster cluster;
static struct rig_cluster twin; /* only its node 3 runs, at "copy:3" */
static enum translation translation;
static dgraft_node_id untranslated; /* 0: none is exempt */
static dgraft_node_id moved;        /* it is reached only at "nat:N" */
static char mapping[8] = "nat";     /* the host of its translated address; those before it have expired */
static unsigned sent_to_expired;
static uint8_t last_sent[DGRAFT_FRAME_HEAD_MAX]; /* its last heartbeat, or answer to one */
static size_t last_sent_bytes;
static dgraft_node_id last_sent_to;
static unsigned copies_reported;
static unsigned reports_lost;
static unsigned copy_answered; /* replies to pre-votes of node 3 */

static struct dgraft_address address_of(const char *host, dgraft_node_id id)
{
    char name[16];
    struct dgraft_address address;
    (void)snprintf(name, sizeof name, "%s:%u", host, id);
    dgraft_memory_address(name, &address);
    return address;
}

static dgraft_node_id id_at(const struct dgraft_address *address)
{
    return (dgraft_node_id)(address->bytes[address->size - 1] - '0');
}

static bool is_host(const struct dgraft_address *address, const char *host)
{
    return memcmp(address->bytes, host, strlen(host)) == 0;
}

static bool comes_translated(bool reply)
{
    return translation == TRANSLATION_ONE_WAY || (translation == TRANSLATION_STATEFUL && !reply) ||
           (translation == TRANSLATION_ALTERNATES && (cluster.dice >> 40) % 2 == 0);
}

static void carry(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    const bool reply = is_host(to, "nat");
    const bool decoded = dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT;
    copy_answered += decoded && frame.header.type == DGRAFT_MESSAGE_PRE_VOTE_REFUSE && id_at(to) == 3;
    if (id_at(to) == moved && reply && !is_host(to, mapping)) {
        sent_to_expired++;
        return;
    }
    if (id_at(from) == moved && decoded && size <= sizeof last_sent &&
        (frame.header.type == DGRAFT_MESSAGE_APPEND || frame.header.type == DGRAFT_MESSAGE_APPEND_ACK)) {
        memcpy(last_sent, bytes, size);
        last_sent_bytes = size;
        last_sent_to = id_at(to);
    }
    if ((id_at(to) == moved && !reply) ||
        (id_at(from) == moved && decoded && frame.header.type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST)) {
        return;
    }
    if (reply && translation == TRANSLATION_ONE_WAY) {
        reports_lost += decoded && frame.header.type == DGRAFT_FRAME_REPORT;
        return;
    }
    const char *host = "node";
    if (context == &twin) {
        host = "copy";
    } else if (id_at(from) == moved) {
        host = mapping;
    } else if (id_at(from) != untranslated && comes_translated(reply)) {
        host = "nat";
    }
    const struct dgraft_address source = address_of(host, id_at(from));
    const struct dgraft_address target = address_of("node", id_at(to));
    dgraft_memory_hub_inject(is_host(to, "copy") ? twin.hub : cluster.hub, &source, &target, bytes, size);
}

static void count_copies(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context, (void)level;
    copies_reported += strstr(text, "runs twice") != NULL;
}

static void open_cluster(struct rig_cluster *opened)
{
    rig_open(opened, 3, 0, 1000, 4096);
    opened->lose_of_8 = 8; /* `carry` delivers instead */
    opened->overhear = carry;
    opened->overhears = opened;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        opened->nodes[id].options.sink.log = count_copies;
    }
}

static void begin(void)
{
    open_cluster(&cluster);
    open_cluster(&twin);
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 2000);
}

static void end(void)
{
    rig_close(&twin);
    rig_close(&cluster);
}

TestSuite(driver_sources, .init = begin, .fini = end);

static void restart_all_in_turn(void)
{
    for (dgraft_node_id round = 0; round < 6; round++) {
        struct dgraft_why why = {.text = ""};
        rig_kill(&cluster, round % 3 + 1, NULL, NULL);
        cr_assert_eq(rig_start(&cluster, round % 3 + 1, &why), DGRAFT_OK, "%s", why.text);
        rig_run(&cluster, 3000);
        const dgraft_term term = rig_status(&cluster, rig_lead(&cluster)).core.term;
        rig_commit(&cluster, 1);
        cr_assert(rig_settled(&cluster, 100), "round %u", round);
        rig_run(&cluster, 3000);
        cr_assert_eq(rig_status(&cluster, rig_lead(&cluster)).core.term, term, "round %u", round);
    }
    cr_assert_eq(copies_reported, 0u);
}

Test(driver_sources, count_behind_a_stateful_translator)
{
    translation = TRANSLATION_STATEFUL;
    restart_all_in_turn();
}

Test(driver_sources, count_if_they_alternate)
{
    translation = TRANSLATION_ALTERNATES;
    restart_all_in_turn();
}

Test(driver_sources, that_cannot_be_reached_do_not_replace_a_listed_address_that_answers)
{
    translation = TRANSLATION_ONE_WAY;
    restart_all_in_turn();
}

/* One follower was sent to at such a source during an election. Since then the two have exchanged only reports. */
Test(driver_sources, that_have_expired_do_not_go_on_taking_reports)
{
    const dgraft_node_id sender = rig_lead(&cluster) % 3 + 1;
    const dgraft_node_id receiver = sender % 3 + 1;
    struct peers *peers = &cluster.nodes[sender].driver->peers;
    translation = TRANSLATION_ONE_WAY;
    peers->of[receiver].route.source = address_of("nat", receiver);
    peers->routes.rerouted = dgraft_node_set_of(receiver);
    rig_run(&cluster, 2000);
    reports_lost = 0;
    rig_run(&cluster, 30000);
    cr_assert_eq(reports_lost, 0u);
}

/* Like a learner, it sends no request for votes, which would show its new address. */
Test(driver_sources, that_replace_an_expired_one_reach_a_member_that_has_moved)
{
    const dgraft_node_id leader = rig_lead(&cluster);
    struct peers *peers = &cluster.nodes[leader].driver->peers;
    moved = leader % 3 + 1;
    peers->of[moved].route.source = address_of("expired", moved);
    peers->routes.rerouted = dgraft_node_set_of(moved);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 10000));
}

/* Runs until the member that has moved has sent a heartbeat or an answer to one, and that has arrived. */
static void await_heartbeat(void)
{
    last_sent_bytes = 0;
    for (int ms = 0; ms < 1000 && last_sent_bytes == 0; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_neq(last_sent_bytes, 0u);
    rig_run(&cluster, 1);
}

static void deliver_from(const char *host)
{
    const struct dgraft_address source = address_of(host, moved);
    const struct dgraft_address target = address_of("node", last_sent_to);
    dgraft_memory_hub_inject(cluster.hub, &source, &target, last_sent, last_sent_bytes);
}

/* Returns the leader. It needs the answers of the follower that has moved, because the other one is down. */
static dgraft_node_id move_needed_follower(void)
{
    const dgraft_node_id leader = rig_lead(&cluster);
    struct peers *peers = &cluster.nodes[leader].driver->peers;
    moved = leader % 3 + 1;
    strcpy(mapping, "nat1");
    peers->of[moved].route.source = address_of(mapping, moved);
    peers->routes.rerouted = dgraft_node_set_of(moved);
    rig_run(&cluster, 5000);
    await_heartbeat();
    deliver_from("nat0"); /* the first doubt about the address in use begins the wait for the listed one */
    rig_run(&cluster, 5000);
    rig_kill(&cluster, moved % 3 + 1, NULL, NULL);
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_lead(&cluster), leader);
    await_heartbeat();
    sent_to_expired = 0;
    return leader;
}

static void expect_no_election(dgraft_node_id leader)
{
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    for (int ms = 0; ms < 2000; ms++) {
        rig_run(&cluster, 1);
        cr_assert_eq(rig_status(&cluster, leader).core.role, DGRAFT_ROLE_LEADER, "after %d ms", ms);
    }
    cr_assert_eq(rig_status(&cluster, leader).core.term, term);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 100));
}

Test(driver_sources, of_a_late_datagram_do_not_replace_one_that_was_just_heard)
{
    const dgraft_node_id leader = move_needed_follower();
    deliver_from("nat0");
    expect_no_election(leader);
    cr_assert_eq(sent_to_expired, 0u);
}

/* The follower sends one datagram from its new address, as when a heartbeat or its answer was under way. */
Test(driver_sources, that_a_follower_gets_anew_are_used_before_an_election)
{
    const dgraft_node_id leader = move_needed_follower();
    strcpy(mapping, "nat2");
    deliver_from(mapping);
    expect_no_election(leader);
    cr_assert_leq(sent_to_expired, 3u);
}

/* On a slow link, answers from the old address are still arriving when it has expired. */
Test(driver_sources, that_follow_slow_answers_from_the_old_one_are_used_before_an_election)
{
    const dgraft_node_id leader = move_needed_follower();
    const uint64_t heartbeat_ms = cluster.nodes[leader].options.core.heartbeat_interval_ns / RIG_MS;
    strcpy(mapping, "nat2");
    for (int answer = 0; answer < 2; answer++) {
        deliver_from("nat1");
        rig_run(&cluster, heartbeat_ms / 2);
    }
    deliver_from(mapping);
    expect_no_election(leader);
}

Test(driver_sources, of_a_follower_that_restarts_elsewhere_are_used_soon)
{
    struct dgraft_why why = {.text = ""};
    const dgraft_node_id leader = move_needed_follower();
    const uint64_t timeout_ms = cluster.nodes[leader].options.core.election_timeout_ns / RIG_MS;
    cr_assert_eq(rig_start(&cluster, moved % 3 + 1, &why), DGRAFT_OK, "%s", why.text);
    rig_run(&cluster, 1000);
    await_heartbeat();
    rig_kill(&cluster, moved, NULL, NULL);
    strcpy(mapping, "nat2");
    cr_assert_eq(rig_start(&cluster, moved, &why), DGRAFT_OK, "%s", why.text);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 10 * timeout_ms));
}

Test(driver_sources, that_a_leader_gets_anew_are_used_before_an_election)
{
    moved = rig_lead(&cluster);
    for (dgraft_node_id id = moved % 3 + 1; id != moved; id = id % 3 + 1) {
        struct peer_route *route = &cluster.nodes[id].driver->peers.of[moved].route;
        route->listed_at_ns = route->tried_since_ns = 1; /* the listed address has long been silent */
    }
    for (unsigned number = 1; number <= 3; number++) {
        (void)snprintf(mapping, sizeof mapping, "nat%u", number);
        expect_no_election(moved);
        await_heartbeat();
    }
}

static void note_left(void *context, dgraft_node_id successor)
{
    *(dgraft_node_id *)context = successor;
}

/* The leader cannot store its vote, so the election needs both followers, whichever of them campaigns. */
Test(driver_sources, count_in_an_election_right_after_a_start)
{
    static dgraft_node_id successor;
    struct dgraft_why why = {.text = ""};
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_node_id young = leader % 3 + 1;
    const uint64_t timeout_ms = cluster.nodes[young].options.core.election_timeout_ns / RIG_MS;
    translation = TRANSLATION_STATEFUL;
    untranslated = leader;
    rig_kill(&cluster, young, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, young, &why), DGRAFT_OK, "%s", why.text);
    rig_run(&cluster, timeout_ms / 3);
    cluster.nodes[leader].stalls = true;
    dgraft_driver_leave(cluster.nodes[leader].driver, note_left, &successor);
    rig_run(&cluster, timeout_ms / 2);
    cr_assert_neq(successor, 0);
}

/* The copy hears no leader, so it asks for pre-votes again and again. */
static void run_a_copy(void)
{
    struct dgraft_why why = {.text = ""};
    rig_kill(&cluster, 3, NULL, NULL);
    memory_fs_free(twin.nodes[3].disk);
    twin.nodes[3].disk = memory_fs_copy(cluster.nodes[3].disk);
    rig_run(&cluster, 3000);
    cr_assert_eq(rig_start(&cluster, 3, &why), DGRAFT_OK, "%s", why.text);
    rig_run(&cluster, 3000);
    twin.now_ns = cluster.now_ns;
    cr_assert_eq(rig_start(&twin, 3, &why), DGRAFT_OK, "%s", why.text);
    copy_answered = 0;
    for (int ms = 0; ms < 10000; ms++) {
        rig_run(&cluster, 1);
        rig_run(&twin, 1);
    }
    cr_assert_eq(copy_answered, 0u);
    cr_assert_eq(copies_reported, 2u, "%u, not once by each of the other members", copies_reported);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 100));
}

Test(driver_sources, of_a_copy_are_ignored_and_reported)
{
    run_a_copy();
}

Test(driver_sources, of_a_copy_are_ignored_and_reported_behind_a_translator)
{
    translation = TRANSLATION_STATEFUL;
    run_a_copy();
}
