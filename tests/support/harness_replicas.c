/* Three replicas and the network between them (harness_replicas.h). */
#include "harness_replicas.h"

#include "relay_doors.h"
#include "replica_state.h"

#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <time.h>

struct member members[MEMBERS + 1];

static struct {
    pthread_mutex_t lock;
    pthread_t thread;
    struct relay relay;
    bool (*passes)(const struct datagram *datagram);
    atomic_bool stop;
    atomic_int only_candidate; /* 0: any member may ask for votes */
} network = {.lock = PTHREAD_MUTEX_INITIALIZER};

bool datagram_has(const struct datagram *datagram, unsigned type)
{
    enum { HEADER_BYTES = 64, LENGTH_AT = 4, TYPE_AT = 18 };
    size_t at = 0;
    while (at + HEADER_BYTES <= datagram->size && memcmp(datagram->bytes + at, "dgrf", 4) == 0) {
        const uint8_t *frame = datagram->bytes + at;
        const size_t length = frame[LENGTH_AT] + 256u * frame[LENGTH_AT + 1];
        if (frame[TYPE_AT] + 256u * frame[TYPE_AT + 1] == type) {
            return true;
        }
        at += length > HEADER_BYTES ? length : HEADER_BYTES;
    }
    return false;
}

static void deliver(void *context, int from, int to, const uint8_t *bytes, size_t size)
{
    const struct datagram datagram = {from, to, bytes, size};
    const int candidate = atomic_load(&network.only_candidate);
    if (candidate != 0 && from != candidate &&
        (datagram_has(&datagram, FRAME_PRE_VOTE_REQUEST) || datagram_has(&datagram, FRAME_VOTE_REQUEST))) {
        return;
    }
    if (network.passes == NULL || network.passes(&datagram)) {
        relay_udp_deliver(context, from, to, bytes, size);
    }
}

static void *run_relay(void *unused)
{
    while (!atomic_load(&network.stop)) {
        struct pollfd descriptors[RELAY_PLACES];
        int places[RELAY_PLACES];
        nfds_t count = 0;
        struct timespec now;
        for (int place = 0; place < RELAY_PLACES; place++) {
            descriptors[count] = (struct pollfd){.fd = network.relay.places[place].descriptor, .events = POLLIN};
            places[count] = place;
            count += descriptors[count].fd >= 0;
        }
        (void)poll(descriptors, count, 2);
        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        const uint64_t now_ns = (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
        (void)pthread_mutex_lock(&network.lock);
        for (nfds_t i = 0; i < count; i++) {
            if (descriptors[i].revents != 0) {
                relay_udp_take(&network.relay, places[i], now_ns);
            }
        }
        (void)relay_ways_wake(network.relay.ways, now_ns);
        (void)pthread_mutex_unlock(&network.lock);
    }
    return unused;
}

void network_filter(bool (*passes)(const struct datagram *datagram))
{
    (void)pthread_mutex_lock(&network.lock);
    network.passes = passes;
    (void)pthread_mutex_unlock(&network.lock);
}

void network_inject(const struct datagram *datagram)
{
    (void)pthread_mutex_lock(&network.lock);
    relay_udp_deliver(&network.relay, datagram->from, datagram->to, datagram->bytes, datagram->size);
    (void)pthread_mutex_unlock(&network.lock);
}

void network_rule(int from, int to, struct relay_rule rule)
{
    (void)pthread_mutex_lock(&network.lock);
    for (int sender = 1; sender <= MEMBERS; sender++) {
        for (int receiver = 1; receiver <= MEMBERS; receiver++) {
            if ((from == 0 || from == sender) && (to == 0 || to == receiver)) {
                *relay_ways_rule(network.relay.ways, sender, receiver) = rule;
            }
        }
    }
    (void)pthread_mutex_unlock(&network.lock);
}

void network_isolate(int id)
{
    network_rule(id, 0, (struct relay_rule){.cut = true});
    network_rule(0, id, (struct relay_rule){.cut = true});
}

void network_heal(void)
{
    network_filter(NULL);
    network_rule(0, 0, (struct relay_rule){.cut = false});
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct member *member = state;
    struct dgraft_replica_context context;
    uint32_t number = COMMANDS;
    CHECK(size >= sizeof number && dgraft_replica_get_context(&context), "a command of %zu bytes", size);
    memcpy(&number, command, sizeof number);
    CHECK(number < COMMANDS, "command %u", number);
    atomic_store(&member->index[number], context.index);
    atomic_store(&member->term, context.term);
    atomic_fetch_add(&member->applied[number], 1);
    memcpy(result, &number, sizeof number);
    return sizeof number;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    struct member *member = state;
    for (unsigned i = 0; i < COMMANDS; i++) {
        const unsigned count = atomic_load(&member->applied[i]);
        dgraft_replica_write(writer, &count, sizeof count);
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct member *member = state;
    CHECK(size == COMMANDS * sizeof(unsigned), "a saved state of %zu bytes", size);
    for (unsigned i = 0; i < COMMANDS; i++) {
        unsigned count = 0;
        memcpy(&count, (const char *)bytes + i * sizeof count, sizeof count);
        atomic_store(&member->applied[i], count);
    }
    atomic_fetch_add(&member->loads, 1);
    return true;
}

void member_open(struct member *member)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    for (unsigned i = 0; i < COMMANDS; i++) {
        atomic_store(&member->applied[i], 0);
    }
    member->replica = dgraft_replica_open(&member->options, why, sizeof why);
    CHECK(member->replica != NULL, "member %u: %s", member->options.id, why);
}

void member_close(struct member *member)
{
    dgraft_replica_close(member->replica);
    member->replica = NULL;
}

static void *open_in_thread(void *member)
{
    member_open(member);
    return NULL;
}

void three_replicas_open(const char *directory, const struct dgraft_replica_options *options)
{
    static char list[MEMBER_LIST_BYTES];
    pthread_t threads[MEMBERS + 1];
    network.relay.ways = relay_ways_open(1, deliver, &network.relay);
    for (int place = 0; place < RELAY_PLACES; place++) {
        network.relay.places[place] = (struct relay_place){.descriptor = -1};
    }
    own_members_at(list, 17001);
    for (int id = 1; id <= MEMBERS; id++) {
        char listed[OWN_ADDRESS_BYTES];
        char way[100];
        char why[300];
        struct member *member = memset(&members[id], 0, sizeof *members);
        (void)snprintf(member->directory, sizeof member->directory, "%s-%d", directory, id);
        (void)own_address(member->listen, 17010 + (unsigned)id);
        (void)snprintf(way, sizeof way, "%s,%s", own_address(listed, 17000 + (unsigned)id), member->listen);
        CHECK(relay_udp_open(&network.relay, id, way, why, sizeof why), "%s", why);
        member->options = (struct dgraft_replica_options){.directory = member->directory,
                                                          .members = list,
                                                          .id = (unsigned)id,
                                                          .state = member,
                                                          .apply = apply,
                                                          .save = save,
                                                          .load = load,
                                                          .key_file = options->key_file,
                                                          .admin = options->admin,
                                                          .listen = member->listen,
                                                          .election_timeout_ms = ELECTION_TIMEOUT_MS,
                                                          .leader_changed = options->leader_changed};
    }
    atomic_store(&network.stop, false);
    atomic_store(&network.only_candidate, 1);
    CHECK(network.relay.ways != NULL && pthread_create(&network.thread, NULL, run_relay, NULL) == 0, "no relay");
    for (int id = 1; id <= MEMBERS; id++) {
        CHECK(pthread_create(&threads[id], NULL, open_in_thread, &members[id]) == 0, "no thread");
    }
    for (int id = 1; id <= MEMBERS; id++) {
        (void)pthread_join(threads[id], NULL);
    }
    (void)three_replicas_leader();
}

void three_replicas_close(void)
{
    network_heal();
    atomic_store(&network.only_candidate, 0); /* the leader hands over */
    for (int id = 1; id <= MEMBERS; id++) {
        member_close(&members[id]);
    }
    atomic_store(&network.stop, true);
    (void)pthread_join(network.thread, NULL);
    relay_ways_close(network.relay.ways);
    for (int place = 0; place < RELAY_PLACES; place++) {
        if (network.relay.places[place].descriptor >= 0) {
            (void)close(network.relay.places[place].descriptor);
        }
    }
}

unsigned member_leader(const struct member *member)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(member->replica, &status);
    return status.leader;
}

unsigned three_replicas_leader(void)
{
    unsigned leader = 0;
    while (leader == 0) {
        for (int id = 1; id <= MEMBERS; id++) {
            if (members[id].replica != NULL) {
                (void)member_applied(&members[id], 0);
                leader = member_leader(&members[id]);
            }
        }
    }
    return leader;
}

static struct dgraft_node *node_of(unsigned id)
{
    return members[id].replica != NULL ? members[id].replica->node : NULL;
}

unsigned three_replicas_stop_clock(void)
{
    struct dgraft_node *const nodes[] = {node_of(1), node_of(2), node_of(3)};
    return 1 + (unsigned)node_clock_stop_with_leader(nodes, ELECTION_TIMEOUT_MS);
}

void three_replicas_pass_timeout(unsigned leader)
{
    struct dgraft_node *const nodes[] = {node_of(1), node_of(2), node_of(3)};
    node_clock_pass_timeout(nodes, (int)leader - 1, ELECTION_TIMEOUT_MS);
}

void member_must_submit(const struct member *member, uint32_t command)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_submit(member->replica, &command, sizeof command, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "command %u: %s", command, result.why);
    CHECK(result.size == sizeof command && memcmp(result.bytes, &command, sizeof command) == 0,
          "command %u got the result of another one", command);
}

unsigned member_applied(struct member *member, uint32_t command)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_read(member->replica, NULL, NULL, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "a read on member %u: %s", member->options.id, result.why);
    return atomic_load(&member->applied[command]);
}

void outcome_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct outcome *outcome = argument;
    outcome->end = end;
    outcome->result = *result;
    CHECK(atomic_fetch_add(&outcome->callbacks, 1) == 0, "a second callback");
}

enum dgraft_replica_end outcome_await(struct outcome *outcome)
{
    AWAIT(atomic_load(&outcome->callbacks) > 0);
    return outcome->end;
}

void member_start(const struct member *member, uint32_t command, unsigned timeout_ms, struct outcome *outcome)
{
    const struct dgraft_replica_call call = {.done = outcome_done, .argument = outcome, .timeout_ms = timeout_ms};
    atomic_store(&outcome->callbacks, 0);
    const enum dgraft_replica_start start =
        dgraft_replica_submit_async(member->replica, &command, sizeof command, &call);
    CHECK(start == DGRAFT_REPLICA_STARTED, "command %u: %s", command, dgraft_replica_start_text(start));
}
