/* The network between three replicas (relayed_replicas.h). */
#include "relayed_replicas.h"

#include "tests/system/cluster/relay_doors.h"

#include <poll.h>
#include <pthread.h>
#include <string.h>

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
        for (int place = 0; place < RELAY_PLACES; place++) {
            descriptors[count] = (struct pollfd){.fd = network.relay.places[place].descriptor, .events = POLLIN};
            places[count] = place;
            count += descriptors[count].fd >= 0;
        }
        (void)poll(descriptors, count, 2);
        const uint64_t now_ns = clock_ns();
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

/* The relay takes the address under which a member is listed, and the member listens at another port. */
static void hide_behind_relay(int id)
{
    static char listens[MEMBERS + 1][OWN_ADDRESS_BYTES];
    const unsigned port = FIRST_MEMBER_PORT + (unsigned)id - 1;
    char listed[OWN_ADDRESS_BYTES];
    char way[100];
    char why[300];
    members[id].options.listen = own_address(listens[id], port + 10);
    (void)snprintf(way, sizeof way, "%s,%s", own_address(listed, port), members[id].options.listen);
    CHECK(relay_udp_open(&network.relay, id, way, why, sizeof why), "%s", why);
}

void relayed_replicas_open(const char *directory, const struct dgraft_replica_options *options)
{
    network.relay.ways = relay_ways_open(1, deliver, &network.relay);
    for (int place = 0; place < RELAY_PLACES; place++) {
        network.relay.places[place] = (struct relay_place){.descriptor = -1};
    }
    three_replicas_prepare(directory, options);
    for (int id = 1; id <= MEMBERS; id++) {
        hide_behind_relay(id);
    }
    atomic_store(&network.stop, false);
    atomic_store(&network.only_candidate, 1);
    CHECK(network.relay.ways != NULL && pthread_create(&network.thread, NULL, run_relay, NULL) == 0, "no relay");
    three_replicas_open();
}

void relayed_replicas_close(void)
{
    network_heal();
    atomic_store(&network.only_candidate, 0); /* the leader hands over */
    three_replicas_close();
    atomic_store(&network.stop, true);
    (void)pthread_join(network.thread, NULL);
    relay_ways_close(network.relay.ways);
    for (int place = 0; place < RELAY_PLACES; place++) {
        if (network.relay.places[place].descriptor >= 0) {
            (void)close(network.relay.places[place].descriptor);
        }
    }
}
