/* replica_over_nng bus | survey: replica.h with a carrier and a key, from the first start on. replica_history.py adds
 * faults, and drops all UDP. */
#include "node/replica/base/replica_state.h"
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/caller.h>
#include <dgraft/sealing.h>

#include <nng/nng.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { MEMBERS_MAX = 4, FIRST_PORT = 7001 };

struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    char directory[64];
    uint64_t count;
    int cancels;
    atomic_int warnings;                    /* of the version of nng */
    char waiting[DGRAFT_REPLICA_WHY_BYTES]; /* why it waited when it cancelled its start */
};

static char base[] = "replica-over-nng-XXXXXX";
static char key_file[64];
static char three[MEMBER_LIST_BYTES];
static char four[2 * MEMBER_LIST_BYTES];
static const struct dgraft_replica_carrier *carrier;
static struct member members[MEMBERS_MAX];

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct member *member = state;
    (void)command, (void)size;
    member->count++;
    memcpy(result, &member->count, sizeof member->count);
    return sizeof member->count;
}

static const char *accept_all(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void count_warnings(void *state, const char *text)
{
    struct member *member = state;
    member->warnings += strstr(text, "nng 1.") != NULL;
}

static struct member *prepare(unsigned id, const char *list)
{
    struct member *member = &members[id - 1];
    (void)snprintf(member->directory, sizeof member->directory, "%s/%u", base, id);
    member->count = 0;
    member->cancels = 0;
    member->warnings = 0;
    member->options = (struct dgraft_replica_options){.directory = member->directory,
                                                      .members = list,
                                                      .id = id,
                                                      .state = member,
                                                      .apply = apply,
                                                      .accept = accept_all,
                                                      .log = count_warnings,
                                                      .key_file = key_file,
                                                      .listen = "udp+tcp://",
                                                      .carrier = carrier};
    return member;
}

static void *open_member(void *context)
{
    struct member *member = context;
    member->replica = must_open_replica(&member->options);
    return NULL;
}

static struct dgraft_driver_status status_of(unsigned id)
{
    struct dgraft_driver_status status;
    dgraft_node_status(members[id - 1].replica->node, &status);
    return status;
}

static void submit(unsigned id, size_t size)
{
    static char command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_submit(members[id - 1].replica, command, size, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "member %u: %s", id, result.why);
}

static void make_leader(unsigned leader, unsigned asked)
{
    struct dgraft_replica_result result;
    AWAIT(dgraft_replica_transfer(members[asked - 1].replica, leader, &result, 0) == DGRAFT_REPLICA_DONE);
}

static void expect_refusal(const struct dgraft_replica_options *options, const char *words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    CHECK(dgraft_replica_open(options, why, sizeof why) == NULL && strstr(why, words) != NULL, "%s", why);
}

/* Cancels the start once the member has heard about the carrier. */
static void await_objection(void *state, const char *text)
{
    struct member *member = state;
    if (strstr(text, "objects") != NULL) {
        (void)snprintf(member->waiting, sizeof member->waiting, "%s", text);
        member->cancels = 1;
    }
}

static void check_options(void)
{
    struct member *member = prepare(1, "1=127.0.0.1:7001,2=127.0.0.1:64536");
    expect_refusal(&member->options, "the port of member 2");

    member = prepare(1, NULL);
    open_member(member);
    CHECK(status_of(1).datagram_bytes < DGRAFT_REPLICA_COMMAND_BYTES_MAX, "a lone member uses nng");
    dgraft_replica_close(member->replica);
    temp_directory_remove(member->directory);

    member = prepare(1, three);
    member->options.first_start_ms = 100;
    expect_refusal(&member->options, "TCP through the firewalls to its port 8002");
}

/* Member 1 leads. Member 3 needs each command of member 2 once, and hears neither its forwarding nor member 2's copy. */
static void check_traffic(void)
{
    enum { COMMANDS = 20, COMMAND_BYTES = 100000 };
    const uint64_t before = status_of(3).transport.received_bytes;
    for (int i = 0; i < COMMANDS; i++) {
        submit(2, COMMAND_BYTES);
    }
    submit(3, 1);

    const uint64_t bytes = status_of(3).transport.received_bytes - before;
    CHECK(bytes < COMMANDS * COMMAND_BYTES * 3 / 2, "member 3 has received %llu bytes", (unsigned long long)bytes);
}

/* Each of the two others sends a beacon over both of its connections to member 3. None may look like a replay. */
static void check_beacons(void)
{
    const struct dgraft_driver_status before = status_of(3);
    AWAIT(status_of(3).frames_overheard >= before.frames_overheard + 4);
    CHECK(status_of(3).refused[DGRAFT_REFUSAL_REPEATED] == before.refused[DGRAFT_REFUSAL_REPEATED],
          "member 3 has dropped a beacon");
}

static void call_by_tcp(void)
{
    char address[OWN_ADDRESS_BYTES];
    char servers[OWN_ADDRESS_BYTES + 8];
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    struct dgraft_replica_result result;
    (void)snprintf(servers, sizeof servers, "tcp://%s", own_address(address, FIRST_PORT + 2));
    const struct dgraft_caller_options options = {.servers = servers, .key_file = key_file, .timeout_ms = PATIENCE_MS};
    struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
    CHECK(caller != NULL, "%s", why);
    CHECK(dgraft_caller_submit(caller, "x", 1, &result) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_caller_close(caller);
}

static void refuse_a_member_on_udp(void)
{
    struct member *member = prepare(4, four);
    member->options.carrier = NULL;
    member->options.log = await_objection;
    member->options.cancel_start = &member->cancels;
    expect_refusal(&member->options, "");
    CHECK(strstr(member->waiting, "the same `carrier`") != NULL, "%s", member->waiting);
}

static void add_and_remove(void)
{
    char address[OWN_ADDRESS_BYTES];
    struct dgraft_replica_result result;
    pthread_t opener;
    CHECK(dgraft_replica_add_member(members[2].replica, 4, own_address(address, 64536), &result, 0) ==
              DGRAFT_REPLICA_NOT_DONE,
          "a port without a bus was added");
    CHECK(pthread_create(&opener, NULL, open_member, prepare(4, four)) == 0, "no thread");
    AWAIT(dgraft_replica_add_member(members[2].replica, 4, own_address(address, FIRST_PORT + 3), &result, 0) ==
          DGRAFT_REPLICA_DONE);
    (void)pthread_join(opener, NULL);
    submit(4, 1);

    AWAIT(dgraft_replica_remove_member(members[2].replica, 4, &result, 0) == DGRAFT_REPLICA_DONE);
    dgraft_replica_close(members[3].replica);
}

static void replace_a_directory(void)
{
    dgraft_replica_close(members[0].replica);
    temp_directory_remove(members[0].directory);
    struct member *member = prepare(1, three);
    member->options.directory_lost = true;
    open_member(member);
    submit(1, 1);
}

int main(int argument_count, char **arguments)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of a test, and no secret"};
    char address[OWN_ADDRESS_BYTES];
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    CHECK(argument_count == 2, "usage: replica_over_nng bus | survey");
    carrier = strcmp(arguments[1], "bus") == 0 ? &dgraft_over_bus : &dgraft_over_survey;
    temp_directory_make(base);
    (void)snprintf(key_file, sizeof key_file, "%s/key", base);
    CHECK(dgraft_key_write(key_file, &key, why, sizeof why) == DGRAFT_OK, "%s", why);
    own_members_at(three, FIRST_PORT);
    (void)snprintf(four, sizeof four, "%s,4=%s", three, own_address(address, FIRST_PORT + 3));
    check_options();

    for (unsigned id = 1; id <= MEMBERS; id++) {
        (void)prepare(id, three);
    }
    open_together(open_member, members, MEMBERS, sizeof members[0]);
    make_leader(1, 1);
    submit(2, DGRAFT_REPLICA_COMMAND_BYTES_MAX);
    make_leader(2, 3);
    make_leader(1, 3);
    for (unsigned id = 1; id <= MEMBERS; id++) {
        const struct dgraft_driver_status status = status_of(id);
        CHECK(status.refused[DGRAFT_REFUSAL_RECEIVER] + status.refused[DGRAFT_REFUSAL_SENDER] == 0,
              "member %u has dropped frames that it only overheard", id);
        CHECK(members[id - 1].warnings == (strncmp(nng_version(), "1.5.", 4) == 0),
              "member %u has warned %d times of nng %s", id, (int)members[id - 1].warnings, nng_version());
    }

    check_traffic();
    check_beacons();
    call_by_tcp();
    refuse_a_member_on_udp();
    add_and_remove();
    replace_a_directory();
    for (unsigned id = 1; id <= MEMBERS; id++) {
        dgraft_replica_close(members[id - 1].replica);
    }
    temp_directory_remove(base);
    return 0;
}
