/* What member 1 of three concludes from the answers at its first start, in whatever order they arrive. */
#include "node/replica/bootstrap/bootstrap_discovery.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <criterion/criterion.h>
#include <string.h>

#define LIST     "1=127.0.0.1:7001,2=127.0.0.2:7001,3=127.0.0.3:7001"
#define OLD_LIST "1=127.0.0.9:7001,2=127.0.0.2:7001,3=127.0.0.3:7001"

enum { SEQUENCE = 5000, OTHER_CLUSTER = 77 };

static struct dgraft_members list;
static struct discovery discovery;

static uint64_t cluster_of(const char *text, struct dgraft_members *members)
{
    cr_assert_eq(dgraft_members_parse(text, members, NULL, 0), DGRAFT_OK);
    return dgraft_cluster_id(REPLICA_CLUSTER, members);
}

static void begin(enum request_kind kind)
{
    (void)cluster_of(LIST, &list);
    dgraft_discovery_init(&discovery, kind, &list, 1, SEQUENCE);
    for (uint32_t i = 0; i < discovery.count; i++) {
        cr_assert(dgraft_bootstrap_name_refresh(&discovery.peers[i].name, 1));
    }
}

/* Delivers the answer of member `from` to the request for member `asked`. */
static void deliver(dgraft_node_id asked, dgraft_node_id from, struct dgraft_client_answer answer)
{
    uint8_t bytes[512] = {0};
    uint8_t reply[DISCOVERY_FRAME_BYTES];
    size_t padding = 0;
    answer.client = 1;
    answer.sequence = SEQUENCE + asked;
    const size_t head =
        dgraft_frame_encode_answer(&(struct dgraft_frame_header){.from = from}, &answer, bytes, &padding);
    memcpy(bytes + head, answer.payload, answer.payload_bytes);
    const struct dgraft_datagram datagram = {.bytes = bytes, .size = head + answer.payload_bytes + padding};
    cr_assert_eq(dgraft_discovery_take(&discovery, &datagram, reply), 0);
}

static void who_from(dgraft_node_id asked, dgraft_node_id from, uint64_t cluster, enum replica_known known)
{
    uint8_t payload[REPLICA_KNOWN_BYTES];
    dgraft_put_u64(payload, cluster);
    dgraft_put_u64(payload + 8, known);
    deliver(asked, from,
            (struct dgraft_client_answer){
                .kind = REPLICA_WHO, .result = DGRAFT_CLIENT_OK, .payload = payload, .payload_bytes = sizeof payload});
}

static void who(dgraft_node_id from, uint64_t cluster, enum replica_known known)
{
    who_from(from, from, cluster, known);
}

static void text(dgraft_node_id from, enum request_kind kind, enum dgraft_client_result result, const char *words)
{
    deliver(from, from,
            (struct dgraft_client_answer){.kind = kind,
                                          .result = result,
                                          .payload = (const uint8_t *)words,
                                          .payload_bytes = (uint32_t)strlen(words)});
}

static void must_say(const char *words)
{
    struct dgraft_why why;
    cr_assert_eq(discovery.outcome, DISCOVERY_OPEN);
    dgraft_discovery_explain(&discovery, &why);
    cr_assert_not_null(strstr(why.text, words), "%s", why.text);
}

Test(first_start, forms_a_cluster_only_if_all_others_are_new)
{
    begin(REPLICA_WHO);
    who(3, 0, REPLICA_NOT_MEMBER);
    who(3, 0, REPLICA_NOT_MEMBER);
    must_say("member 2 does not answer");
    who_from(2, 3, 0, REPLICA_NOT_MEMBER);
    must_say("member 3 answers there");
    who(2, 0, REPLICA_NOT_MEMBER);
    cr_assert_eq(discovery.outcome, DISCOVERY_FORM);
}

Test(first_start, follows_one_member_of_a_cluster_even_if_it_was_new_before)
{
    static const enum discovery_outcome outcomes[] = {[REPLICA_NOT_MEMBER] = DISCOVERY_JOIN,
                                                      [REPLICA_EXPECTED] = DISCOVERY_FORM,
                                                      [REPLICA_HAD_DISK] = DISCOVERY_REPLACE};
    for (enum replica_known known = REPLICA_NOT_MEMBER; known <= REPLICA_HAD_DISK; known++) {
        begin(REPLICA_WHO);
        who(2, 0, REPLICA_NOT_MEMBER);
        who(2, discovery.list_cluster, known);
        who(3, 0, REPLICA_NOT_MEMBER); /* too late to change the outcome */
        cr_assert(discovery.outcome == outcomes[known] && discovery.cluster == discovery.list_cluster, "%d", known);
    }
}

Test(first_start, joins_the_cluster_for_which_another_member_waits)
{
    begin(REPLICA_WHO);
    who(2, OTHER_CLUSTER, REPLICA_UNSURE);
    who(3, 0, REPLICA_NOT_MEMBER);
    cr_assert(discovery.outcome == DISCOVERY_JOIN && discovery.cluster == OTHER_CLUSTER);
}

Test(first_start, waits_for_the_initial_list_whatever_the_member_answered_earlier)
{
    struct dgraft_members old;
    begin(REPLICA_WHO);
    who(2, 0, REPLICA_NOT_MEMBER);
    who(2, cluster_of(OLD_LIST, &old), REPLICA_EXPECTED);
    who(2, 0, REPLICA_NOT_MEMBER); /* overtaken */
    who(3, 0, REPLICA_NOT_MEMBER);
    cr_assert(discovery.outcome == DISCOVERY_OPEN && discovery.peers[0].wants_initial_list);
    text(2, REPLICA_INITIAL_MEMBERS, DGRAFT_CLIENT_OK, OLD_LIST);
    cr_assert(discovery.outcome == DISCOVERY_FORM && strcmp(discovery.initial, OLD_LIST) == 0);
}

Test(first_start, joins_if_it_does_not_get_the_list_of_that_cluster)
{
    for (unsigned i = 0; i < 3; i++) {
        begin(REPLICA_WHO);
        who(2, OTHER_CLUSTER, REPLICA_EXPECTED);
        text(2, REPLICA_INITIAL_MEMBERS, i == 0 ? DGRAFT_CLIENT_REFUSED : DGRAFT_CLIENT_OK, i == 1 ? "" : OLD_LIST);
        cr_assert(discovery.outcome == DISCOVERY_JOIN && discovery.cluster == OTHER_CLUSTER, "%u", i);
    }
}

Test(first_start, names_an_objection_before_a_silent_member)
{
    begin(REPLICA_WHO);
    text(3, REPLICA_WHO, DGRAFT_CLIENT_BUSY, "");
    must_say("another list");
    text(3, REPLICA_WHO, DGRAFT_CLIENT_REFUSED, "a\x1b[2J\nb");
    must_say("a?[2J?b");
    who(3, 0, REPLICA_NOT_MEMBER);
    must_say("member 2 does not answer");
}

Test(first_start, says_how_keys_differ)
{
    uint8_t bytes[DGRAFT_SEAL_BYTES] = {[5] = DGRAFT_SEAL_PEERS};
    uint8_t reply[DISCOVERY_FRAME_BYTES];
    struct dgraft_datagram datagram = {.bytes = bytes, .refusal = DGRAFT_REFUSAL_KEY};
    begin(REPLICA_WHO);
    dgraft_put_u32(bytes, DGRAFT_SEAL_MAGIC);
    datagram.source = discovery.peers[1].name.result.addresses[0];
    (void)dgraft_discovery_take(&discovery, &datagram, reply);
    must_say("does not answer"); /* a running member's heartbeat says nothing about its key */
    datagram.refusal = DGRAFT_REFUSAL_UNSEALED;
    (void)dgraft_discovery_take(&discovery, &datagram, reply);
    must_say("it has no key");
    datagram.refusal = DGRAFT_ACCEPT;
    datagram.size = sizeof bytes;
    (void)dgraft_discovery_take(&discovery, &datagram, reply);
    must_say("it has a key");
}

Test(joining, names_the_objection_of_the_leader_until_it_is_accepted)
{
    begin(REPLICA_JOIN);
    text(3, REPLICA_JOIN, DGRAFT_CLIENT_BUSY, "the leader's reason");
    text(2, REPLICA_JOIN, DGRAFT_CLIENT_NOT_LEADER, "a follower's reason");
    must_say("the leader's reason");
    deliver(3, 3,
            (struct dgraft_client_answer){
                .kind = REPLICA_JOIN, .result = DGRAFT_CLIENT_OK, .index = 17, .payload = (const uint8_t *)""});
    cr_assert_eq(discovery.outcome, DISCOVERY_ACCEPTED);
    cr_assert_eq(discovery.accepted_by, 17);
}

Test(joining, a_learner_sends_a_request_of_its_own)
{
    (void)cluster_of("1=127.0.0.1:7001/learner,2=127.0.0.2:7001", &list);
    dgraft_discovery_init(&discovery, REPLICA_JOIN, &list, 1, SEQUENCE);
    cr_assert_eq(discovery.kind, REPLICA_LEARN);
    text(2, REPLICA_LEARN, DGRAFT_CLIENT_REFUSED, "the server's reason");
    must_say("the server's reason");
    text(2, REPLICA_LEARN, DGRAFT_CLIENT_OK, "");
    cr_assert_eq(discovery.outcome, DISCOVERY_ACCEPTED);
}

/* Lets member `from`, which has run and has no directory, answer the request for it. */
static void ask_lost_member(dgraft_node_id from)
{
    static struct discovery lost;
    uint8_t request[DISCOVERY_FRAME_BYTES];
    uint8_t reply[DISCOVERY_FRAME_BYTES];
    dgraft_discovery_init(&lost, REPLICA_WHO, &list, from, SEQUENCE);
    lost.has_run = true;
    size_t size = dgraft_discovery_request(&discovery, &discovery.peers[from - 2], REPLICA_WHO, request);
    size = dgraft_discovery_take(&lost, &(struct dgraft_datagram){.bytes = request, .size = size}, reply);
    cr_assert_eq(dgraft_discovery_take(&discovery, &(struct dgraft_datagram){.bytes = reply, .size = size}, request),
                 0);
}

Test(first_start, does_not_count_a_member_that_has_run_as_new)
{
    begin(REPLICA_WHO);
    who(2, 0, REPLICA_NOT_MEMBER);
    ask_lost_member(3);
    must_say("lost its directory");
}

Test(lost_member, gives_up_if_no_member_has_a_directory)
{
    begin(REPLICA_WHO);
    discovery.has_run = true;
    ask_lost_member(3);
    must_say("member 2 does not answer");
    who(2, 0, REPLICA_NOT_MEMBER);
    cr_assert_eq(discovery.outcome, DISCOVERY_ALL_LOST);
}

Test(lost_member, joins_a_cluster_that_expects_an_initial_member)
{
    begin(REPLICA_WHO);
    discovery.has_run = true;
    who(2, discovery.list_cluster, REPLICA_EXPECTED);
    cr_assert_eq(discovery.outcome, DISCOVERY_JOIN);
    cr_assert_eq(discovery.cluster, discovery.list_cluster);
}
