/* narrow_ways: datagrams to a peer are as large as the links between carry, and follow when a link in the middle
 * carries less or loses what is large without a word. Two udp transports in network namespaces of their own, with a
 * router between them, over IPv4 and IPv6; and three that share a multicast group, over one link. What the router says
 * of one peer costs another nothing. Ends with 77, and says why, where the system does not permit that router. */
#include "tests/support/harness.h"

#include <dgraft/fragment.h>

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NOT_PERMITTED 77
#define JUMBO         9000
#define NARROW        1300
#define PATIENCE_NS   (PATIENCE_MS * UINT64_C(1000000))
#define MESSAGE_BYTES (1024u * 1024)

enum place { NEAR, MIDDLE, FAR, PLACES };

static int places[PLACES]; /* descriptors of the namespaces */

static void enter(enum place place)
{
    CHECK(setns(places[place], CLONE_NEWNET) == 0, "no way into a namespace");
}

static void ip(enum place place, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void ip(enum place place, const char *format, ...)
{
    char command[300] = "ip ";
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(command + 3, sizeof command - 3, format, arguments);
    va_end(arguments);
    enter(place);
    CHECK(system(command) == 0, "%s", command);
}

static _Noreturn void skip_test(const char *action, const char *object)
{
    printf("cannot %s %s: %s\n", action, object, strerror(errno));
    exit(NOT_PERMITTED);
}

/* In a container, /proc/sys is read-only. */
static void write_setting(const char *path, const char *text)
{
    const int file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0 || write(file, text, strlen(text)) != (ssize_t)strlen(text)) {
        skip_test("write", path);
    }
    close(file);
}

static void places_open(void)
{
    char map[40];
    (void)snprintf(map, sizeof map, "0 %u 1", (unsigned)getuid());
    if (geteuid() != 0) {
        if (unshare(CLONE_NEWUSER) != 0) {
            skip_test("make", "a user namespace");
        }
        write_setting("/proc/self/uid_map", map);
    }
    for (int i = 0; i < PLACES; i++) {
        if (unshare(CLONE_NEWNET) != 0) {
            skip_test("make", "a network namespace");
        }
        places[i] = open("/proc/self/ns/net", O_RDONLY); /* `ip` is to find it by its number */
        CHECK(places[i] >= 0, "no descriptor of a namespace");
    }
    enter(MIDDLE);
    write_setting("/proc/sys/net/ipv4/ip_forward", "1");
    write_setting("/proc/sys/net/ipv6/conf/all/forwarding", "1");
}

/* A link between the router and one side: `mid1` and `end1`, or `mid2` and `end2`. */
static void link_up(enum place side, int number)
{
    ip(MIDDLE, "link add mid%d mtu %d type veth peer name end%d mtu %d", number, JUMBO, number, JUMBO);
    ip(MIDDLE, "link set end%d netns /proc/%d/fd/%d", number, (int)getpid(), places[side]);
    ip(MIDDLE, "link set mid%d up", number);
    ip(MIDDLE, "address add 10.78.%d.2/24 dev mid%d", number, number);
    ip(MIDDLE, "address add fd78:%d::2/64 dev mid%d nodad", number, number);
    ip(side, "link set end%d up", number);
    ip(side, "address add 10.78.%d.1/24 dev end%d", number, number);
    ip(side, "address add fd78:%d::1/64 dev end%d nodad", number, number);
    ip(side, "route add default via 10.78.%d.2", number);
    ip(side, "-6 route add default via fd78:%d::2", number);
}

/* Returns the number below a name: one line has the names, the next the values. */
static unsigned long value_of(const char *wanted, char *names, char *values)
{
    char *rest_of_names = NULL;
    char *rest_of_values = NULL;
    const char *value = strtok_r(values, " \n", &rest_of_values);
    for (const char *name = strtok_r(names, " \n", &rest_of_names); name != NULL && value != NULL;
         name = strtok_r(NULL, " \n", &rest_of_names)) {
        if (strcmp(name, wanted) == 0) {
            return strtoul(value, NULL, 10);
        }
        value = strtok_r(NULL, " \n", &rest_of_values);
    }
    (void)fprintf(stderr, "no counter %s\n", wanted);
    exit(1);
}

/* How many fragments of IP were made, in all namespaces. */
static unsigned long cut_count(void)
{
    unsigned long count = 0;
    for (int i = 0; i < PLACES; i++) {
        char names[1000];
        char values[1000];
        enter((enum place)i);
        FILE *four = fopen("/proc/thread-self/net/snmp", "re");
        FILE *six = fopen("/proc/thread-self/net/snmp6", "re");
        CHECK(four != NULL && six != NULL && fgets(names, sizeof names, four) != NULL &&
                  fgets(values, sizeof values, four) != NULL,
              "no counters");
        count += value_of("FragCreates", names, values);
        while (fgets(names, sizeof names, six) != NULL) {
            count += strncmp(names, "Ip6FragCreates", 14) == 0 ? strtoul(names + 14, NULL, 10) : 0;
        }
        (void)fclose(four);
        (void)fclose(six);
    }
    return count;
}

/* One transport, and the messages that came whole. */
struct end {
    enum place place;
    struct dgraft_transport *transport;
    struct dgraft_fragments *fragments;
    unsigned datagrams; /* that were no fragments */
    unsigned messages;
};

/* datagram_bytes 0: found out. */
static void end_open(struct end *end, enum place place, const char *listen, const char *multicast,
                     size_t datagram_bytes)
{
    const struct dgraft_udp_options udp = {
        .listen = listen, .multicast = multicast, .datagram_bytes_max = datagram_bytes};
    const struct dgraft_fragments_options fragments = {.seed = (uint64_t)place + 1,
                                                       .message_bytes_max = MESSAGE_BYTES,
                                                       .incoming_bytes_max = 4 * MESSAGE_BYTES,
                                                       .outgoing_bytes_max = 4 * MESSAGE_BYTES};
    char why[200];
    enter(place);
    *end = (struct end){.place = place};
    CHECK(dgraft_udp_open(&udp, &end->transport, why, sizeof why) == DGRAFT_OK, "%s", why);
    CHECK(dgraft_fragments_open(&fragments, end->transport, &end->fragments) == DGRAFT_OK, "no fragments");
}

static void end_close(struct end *end)
{
    dgraft_fragments_close(end->fragments);
    end->transport->ops->close(end->transport);
}

static void turn(struct end *end)
{
    struct dgraft_datagram datagram;
    struct dgraft_datagram message;
    enter(end->place);
    while (end->transport->ops->receive(end->transport, &datagram, 1) == 1) {
        if (!dgraft_fragments_claims(datagram.bytes, datagram.size)) {
            end->datagrams++;
        } else if (dgraft_fragments_receive(end->fragments, clock_ns(), &datagram, &message, NULL)) {
            end->messages++;
            dgraft_buffer_release(message.buffer);
        }
        dgraft_buffer_release(datagram.buffer);
    }
    (void)dgraft_fragments_wake(end->fragments, clock_ns());
    end->transport->ops->flush(end->transport);
}

static void turns(struct end ends[2])
{
    turn(&ends[0]);
    turn(&ends[1]);
    nap_us(200);
}

static void expect_size(struct end ends[2], size_t bytes, const char *when)
{
    const dgraft_time_ns limit = clock_ns() + PATIENCE_NS;
    while ((ends[0].transport->peer_bytes_max != bytes || ends[1].transport->peer_bytes_max != bytes) &&
           clock_ns() < limit) {
        turns(ends);
    }
    CHECK(ends[0].transport->peer_bytes_max == bytes && ends[1].transport->peer_bytes_max == bytes,
          "%s: datagrams of %zu and %zu bytes, and not of %zu", when, ends[0].transport->peer_bytes_max,
          ends[1].transport->peer_bytes_max, bytes);
    struct dgraft_transport_stats stats;
    ends[0].transport->ops->stats(ends[0].transport, &stats);
    CHECK(stats.unreachable == 0, "%s: who cannot be sent large datagrams is taken for unreachable", when);
}

/* Sends a datagram as large as they may be now until it arrives: a link that has just become narrower may lose one, and
 * from then on it is cut on its way. */
static void expect_datagram(struct end ends[2], const char *when)
{
    static uint8_t bytes[JUMBO];
    const struct iovec piece = {.iov_base = bytes, .iov_len = ends[0].transport->peer_bytes_max};
    const struct dgraft_outgoing outgoing = {
        .to = 2, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    const dgraft_time_ns limit = clock_ns() + PATIENCE_NS;
    const unsigned long cut = cut_count();
    ends[1].datagrams = 0;
    while (ends[1].datagrams == 0 && clock_ns() < limit) {
        CHECK(ends[0].transport->ops->send(ends[0].transport, &outgoing) == DGRAFT_OK, "%s: refused", when);
        turns(ends);
    }
    CHECK(ends[1].datagrams > 0, "%s: a datagram of %zu bytes never arrives", when, piece.iov_len);
    CHECK(cut_count() > cut, "%s: what was too large was cut by nobody", when);
}

/* Sends a large message, of which no datagram is cut. */
static void expect_message(struct end ends[2], const char *when)
{
    static uint8_t bytes[MESSAGE_BYTES];
    const struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    const dgraft_time_ns limit = clock_ns() + PATIENCE_NS;
    const unsigned long cut = cut_count();
    struct dgraft_address address;
    ends[1].messages = 0;
    CHECK(ends[0].transport->ops->peer_address(ends[0].transport, 2, &address), "no peer");
    CHECK(dgraft_fragments_send(ends[0].fragments, clock_ns(), &address, 0, &piece, 1) == DGRAFT_OK, "not sent");
    while (ends[1].messages == 0 && clock_ns() < limit) {
        turns(ends);
    }
    CHECK(ends[1].messages == 1, "%s: 1 MiB does not arrive", when);
    CHECK(cut_count() == cut, "%s: %lu datagrams were cut", when, cut_count() - cut);
}

/* `head` is IP's and UDP's, `always` what arrives anywhere. */
static void check_family(const char *near, const char *far, size_t head, size_t always)
{
    struct end ends[2];
    end_open(&ends[0], NEAR, near, NULL, 0);
    end_open(&ends[1], FAR, far, NULL, 0);
    CHECK(ends[0].transport->ops->peer_add(ends[0].transport, 2, far) == DGRAFT_OK, "%s", far);
    CHECK(ends[1].transport->ops->peer_add(ends[1].transport, 1, near) == DGRAFT_OK, "%s", near);
    expect_size(ends, JUMBO - head, "jumbo frames");
    expect_message(ends, "jumbo frames");

    ip(MIDDLE, "link set mid1 mtu 1500"); /* what is larger is lost where it arrives, and nobody says so */
    ip(MIDDLE, "link set mid2 mtu 1500");
    ip(MIDDLE, "route flush cache");
    ip(NEAR, "route flush cache");
    expect_size(ends, always, "large ones are lost silently");
    expect_message(ends, "large ones are lost silently");
    ip(MIDDLE, "link set mid1 mtu %d", JUMBO);
    ip(MIDDLE, "link set mid2 mtu %d", JUMBO);
    expect_size(ends, JUMBO - head, "jumbo frames again");

    ip(MIDDLE, "link set mid2 mtu %d", NARROW);
    ip(FAR, "link set end2 mtu %d", NARROW);
    expect_datagram(ends, "a link became narrower");
    expect_size(ends, NARROW - head, "a narrow link");
    expect_message(ends, "a narrow link");
    ip(MIDDLE, "link set mid2 mtu %d", JUMBO);
    ip(FAR, "link set end2 mtu %d", JUMBO);
    end_close(&ends[0]);
    end_close(&ends[1]);
}

/* One datagram reaches two peers on the other side of a link, once they have said that they hear the group. */
static void check_group(const char *group, const char *near, const char *const far[2], size_t datagram_bytes)
{
    static uint8_t bytes[1000];
    const struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(2) | dgraft_node_set_of(3),
                                             .class_ = DGRAFT_SEND_ONE_WAY,
                                             .pieces = &piece,
                                             .piece_count = 1};
    const dgraft_time_ns limit = clock_ns() + PATIENCE_NS;
    struct end ends[3];
    struct dgraft_transport_stats before = {0};
    struct dgraft_transport_stats after = {0};
    end_open(&ends[0], NEAR, near, group, datagram_bytes);
    for (dgraft_node_id id = 2; id <= 3; id++) {
        struct end *end = &ends[id - 1];
        end_open(end, MIDDLE, far[id - 2], group, datagram_bytes);
        CHECK(end->transport->ops->peer_add(end->transport, 1, near) == DGRAFT_OK, "%s", near);
        CHECK(ends[0].transport->ops->peer_add(ends[0].transport, id, far[id - 2]) == DGRAFT_OK, "%s", far[id - 2]);
    }
    do {
        ends[1].datagrams = 0;
        ends[2].datagrams = 0;
        ends[0].transport->ops->stats(ends[0].transport, &before);
        CHECK(ends[0].transport->ops->send(ends[0].transport, &outgoing) == DGRAFT_OK, "%s: refused", group);
        turns(ends);
        turn(&ends[2]);
        ends[0].transport->ops->stats(ends[0].transport, &after);
    } while ((after.sent_datagrams - before.sent_datagrams != 1 || ends[1].datagrams != 1 || ends[2].datagrams != 1) &&
             clock_ns() < limit);
    CHECK(clock_ns() < limit, "%s: %d datagrams for two, of whom one got %u and one %u", group,
          (int)(after.sent_datagrams - before.sent_datagrams), ends[1].datagrams, ends[2].datagrams);
    for (int i = 0; i < 3; i++) {
        end_close(&ends[i]);
    }
}

/* The route from the transport's address is narrower than that from others. What the system says of a datagram that is
 * too large for it would keep the transport's owner awake. */
static void check_source_route(void)
{
    struct end ends[2];
    ip(NEAR, "address add 10.78.1.3/24 dev end1");
    ip(NEAR, "rule add from 10.78.1.3 lookup 100");
    ip(NEAR, "route add default via 10.78.1.2 mtu %d table 100", NARROW);
    end_open(&ends[0], NEAR, "10.78.1.3:7001", NULL, 0);
    end_open(&ends[1], FAR, "10.78.2.1:7001", NULL, 0);
    CHECK(ends[0].transport->ops->peer_add(ends[0].transport, 2, "10.78.2.1:7001") == DGRAFT_OK, "no peer");
    CHECK(ends[1].transport->ops->peer_add(ends[1].transport, 1, "10.78.1.3:7001") == DGRAFT_OK, "no peer");
    const dgraft_time_ns limit = clock_ns() + PATIENCE_NS;
    while (ends[0].transport->peer_bytes_max != NARROW - 28 && clock_ns() < limit) {
        turns(ends);
    }
    CHECK(clock_ns() < limit, "a route of its own: datagrams of %zu bytes", ends[0].transport->peer_bytes_max);
    end_close(&ends[0]);
    end_close(&ends[1]);
    ip(NEAR, "rule delete from 10.78.1.3 lookup 100");
}

/* The router refuses what goes to one peer, and says so. The other one, behind the same router, loses nothing by it. */
static void check_rejected(const char *near, const char *far, const char *rejected, const char *network)
{
    enum { COUNT = 200 };
    static uint8_t bytes[100];
    const struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(2) | dgraft_node_set_of(3),
                                             .class_ = DGRAFT_SEND_ONE_WAY,
                                             .pieces = &piece,
                                             .piece_count = 1};
    struct end ends[2];
    ip(MIDDLE, "route add prohibit %s", network);
    end_open(&ends[0], NEAR, near, NULL, sizeof bytes + DGRAFT_FRAGMENT_HEADER_BYTES + 512);
    end_open(&ends[1], FAR, far, NULL, 0);
    CHECK(ends[0].transport->ops->peer_add(ends[0].transport, 2, far) == DGRAFT_OK, "%s", far);
    CHECK(ends[0].transport->ops->peer_add(ends[0].transport, 3, rejected) == DGRAFT_OK, "%s", rejected);
    for (int i = 0; i < COUNT; i++) {
        CHECK(ends[0].transport->ops->send(ends[0].transport, &outgoing) == DGRAFT_OK, "refused");
        ends[0].transport->ops->flush(ends[0].transport); /* and nothing is received, which would take the error, too */
        nap_ms(1);
    }
    for (const dgraft_time_ns limit = clock_ns() + PATIENCE_NS; ends[1].datagrams < COUNT && clock_ns() < limit;) {
        turns(ends);
    }
    CHECK(ends[1].datagrams == COUNT, "%u of %d datagrams to %s arrive while those to %s are rejected",
          ends[1].datagrams, COUNT, far, rejected);
    end_close(&ends[0]);
    end_close(&ends[1]);
}

int main(void)
{
    places_open();
    link_up(NEAR, 1);
    link_up(FAR, 2);
    check_family("10.78.1.1:7001", "10.78.2.1:7001", 28, 1232);
    check_family("[fd78:1::1]:7001", "[fd78:2::1]:7001", 48, 1232);
    check_source_route();
    enter(MIDDLE);
    write_setting("/proc/sys/net/ipv4/icmp_ratelimit", "0"); /* the router reports every datagram that it rejects */
    write_setting("/proc/sys/net/ipv6/icmp/ratelimit", "0");
    check_rejected("10.78.1.1:7001", "10.78.2.1:7001", "10.79.0.1:7001", "10.79.0.0/24");
    check_rejected("[fd78:1::1]:7001", "[fd78:2::1]:7001", "[fd79::1]:7001", "fd79::/64");
    const char *const four[] = {"10.78.1.2:7001", "10.78.1.2:7002"};
    const char *const six[] = {"[fd78:1::2]:7001", "[fd78:1::2]:7002"};
    check_group("239.1.2.3:7100", "10.78.1.1:7001", four, 0);
    check_group("[ff05::77]:7100", "[fd78:1::1]:7001", six, 0);
    check_group("239.1.2.3:7100", "10.78.1.1:7001", four, JUMBO + 1000); /* cut, as it is to each by itself */
    check_group("[ff05::77]:7100", "[fd78:1::1]:7001", six, JUMBO + 1000);
    return 0;
}
