/* Both ends of a link, without the relay. */
#include "tests/unit/wire/tcp_ends.h"

#include <poll.h>

TestSuite(tcp, .init = hold_clocks, .fini = close_member);

static const char ping[16] = "dgst\4\0\0\0ping\0\0\0";

/* Sends a datagram, and has it answered. That makes the link known. Returns its source. */
static struct dgraft_address exchange(int plain)
{
    char bytes[sizeof ping];
    write_plain(plain, ping, sizeof ping);
    const struct dgraft_address source = take_source();
    send_to(member, source, "ping", 4);
    member->ops->flush(member);
    cr_assert_eq(recv(plain, bytes, sizeof bytes, MSG_WAITALL), (ssize_t)sizeof bytes);
    cr_assert_arr_eq(bytes, ping, sizeof ping);
    return source;
}

Test(tcp, no_port_is_opened_without_the_scheme)
{
    member = open_any();
    cr_assert_eq(connect_plain(), -1);
}

Test(tcp, the_clients_scheme_is_refused_in_listen)
{
    char why[200] = "";
    const struct dgraft_udp_options options = {.listen = "tcp://127.0.0.1:0"};
    cr_assert_eq(dgraft_udp_open(&options, &member, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "udp+tcp://"), "%s", why);
}

Test(tcp, items_may_be_split_anywhere)
{
    static const char two[32] = "dgst\4\0\0\0ping\0\0\0\0dgst\10\0\0\0eight...";
    open_member(FILES);
    for (size_t split = 1; split < sizeof two; split++) {
        const int plain = dial();
        write_plain(plain, two, split);
        if (split < sizeof ping) {
            receive_something(member);
        } else {
            expect_text(member, "ping");
        }
        write_plain(plain, two + split, sizeof two - split);
        if (split < sizeof ping) {
            expect_text(member, "ping");
        }
        expect_text(member, "eight...");
        (void)close(plain);
    }
}

Test(tcp, http_a_false_length_and_an_empty_item_end_the_link)
{
    static const char junk[][24] = {"GET / HTTP/1.1\r\n", "dgst\xe9\xfd\0\0", "dgst\xff\xff\xff\xff",
                                    "dgst\0\0\0\0dgst\4\0\0\0ping"};
    open_member(FILES);
    for (size_t i = 0; i < sizeof junk / sizeof junk[0]; i++) {
        const int plain = dial();
        write_plain(plain, junk[i], sizeof junk[i]);
        expect_end(plain);
    }
}

Test(tcp, a_stranger_has_two_seconds_and_a_silent_client_a_minute)
{
    open_member(FILES);
    const int client = dial();
    const int stranger = dial();
    (void)exchange(client);
    clock_advance_ms(CLOCK_MONOTONIC, 1900);
    write_plain(stranger, ping, sizeof ping); /* without an answer it gains nothing */
    (void)take_source();
    clock_advance_ms(CLOCK_MONOTONIC, 200);
    expect_end(stranger);
    clock_advance_ms(CLOCK_MONOTONIC, 57000);
    (void)exchange(client);
    clock_advance_ms(CLOCK_MONOTONIC, 60001);
    expect_end(client);
}

Test(tcp, strangers_displace_only_each_other_and_a_client_the_idlest)
{
    int clients[KNOWN_MAX];
    int strangers[40];
    open_member(FILES);
    for (unsigned i = 0; i < KNOWN_MAX; i++) {
        clients[i] = dial();
        (void)exchange(clients[i]);
    }
    for (unsigned i = 0; i < 40; i++) {
        strangers[i] = dial();
        if (i >= 16) {
            cr_assert(is_readable(strangers[i - 16], HANG_MS));
        }
    }
    for (unsigned i = KNOWN_MAX; i-- > 0;) {
        (void)exchange(clients[i]);
        clock_advance_ms(CLOCK_MONOTONIC, 1);
    }
    (void)exchange(dial());
    expect_end(clients[KNOWN_MAX - 1]);
    (void)exchange(clients[KNOWN_MAX - 2]);
}

Test(tcp, an_answer_for_an_ended_link_does_not_reach_the_next_in_its_slot)
{
    open_member(FILES);
    const int first = dial();
    const struct dgraft_address source = exchange(first);
    cr_assert_neq(dgraft_tcp_tag(&source), 0);
    (void)close(first);
    receive_something(member);
    const int second = dial();
    send_to(member, source, "late", 4);
    (void)exchange(second);
}

Test(tcp, the_listener_rests_while_descriptors_are_short)
{
    open_member(FILES);
    const int client = dial();
    const int waiting = connect_plain();
    const rlim_t before = limit_files(3);
    receive_something(member);
    cr_assert_not(is_readable(member->ops->descriptor(member), 0), "the member would spin");
    (void)exchange(client);
    (void)limit_files(before);
    clock_advance_ms(CLOCK_MONOTONIC, 100);
    expect_greeting(waiting);
}

Test(tcp, unfinished_large_items_share_four_mib)
{
    static const uint8_t begun[60000] = "dgst\xe8\xfd\0\0";
    int links[100];
    unsigned kept = 0;
    open_member(1000);
    for (unsigned i = 0; i < 100; i++) {
        links[i] = dial();
        write_plain(links[i], begun, sizeof begun);
    }
    const int client = dial();
    write_plain(client, ping, 10);
    while (is_readable(member->ops->descriptor(member), 50)) {
        expect_nothing(member);
    }
    for (unsigned i = 0; i < 100; i++) {
        kept += !is_readable(links[i], 0);
    }
    cr_assert_eq(kept, 4 * MIB / sizeof begun);
    write_plain(client, ping + 10, sizeof ping - 10);
    expect_text(member, "ping");
}

/* Nothing is flushed, so the sockets take nothing. */
Test(tcp, queues_hold_four_mib_each_and_thirty_two_in_all)
{
    uint8_t *bytes = pattern(5 * MIB);
    struct dgraft_address sources[12];
    open_member(FILES);
    const int client = dial();
    const struct dgraft_address small = exchange(client);
    for (unsigned i = 0; i < 12; i++) {
        sources[i] = exchange(dial());
    }
    for (unsigned i = 0; i < 12; i++) {
        send_to(member, sources[i], bytes, 5 * MIB);
        cr_assert_leq(stats_of(member).sent_bytes, (i < 8 ? i + 1 : 8) * 4 * MIB);
    }
    cr_assert_gt(stats_of(member).sent_bytes, 24 * MIB);
    cr_assert_eq(stats_of(member).send_failures, 12);
    send_to(member, small, "ping", 4);
    cr_assert_eq(stats_of(member).send_failures, 12, "those that do not read starve another client");
    free(bytes);
}

Test(tcp, a_client_replaces_a_link_that_it_has_waited_on_for_two_seconds)
{
    open_member(FILES);
    struct dgraft_transport *client = open_client();
    const struct dgraft_address first = ask(client);
    send_to(member, first, "pong", 4);
    member->ops->flush(member);
    expect_text(client, "pong");
    clock_advance_ms(CLOCK_MONOTONIC, 10000); /* it waits for nothing */
    (void)ask(client);
    clock_advance_ms(CLOCK_MONOTONIC, 1900);
    struct dgraft_address source = ask(client);
    cr_assert(dgraft_address_equal(&source, &first));
    clock_advance_ms(CLOCK_MONOTONIC, 200);
    source = ask(client);
    cr_assert_not(dgraft_address_equal(&source, &first));
    client->ops->close(client);
}

Test(tcp, a_link_that_ends_unanswered_is_a_closed_port)
{
    open_member(FILES);
    struct dgraft_transport *client = open_client();
    (void)ask(client);
    receive_something(client); /* the greeting */
    (void)ask(client);
    cr_assert_eq(client->ops->port_report(client, 1), DGRAFT_PORT_NO_NEWS);
    close_member();
    member = NULL;
    receive_something(client);
    cr_assert_eq(client->ops->port_report(client, 1), DGRAFT_PORT_SUSPECT);
    client->ops->close(client);
}

/* A balancer that accepts every connection, and greets only when it is told to. */
struct proxy {
    int listener;
    struct dgraft_address address;
    struct dgraft_transport *client;
    int links[16];
    unsigned link_count;
};

static struct proxy open_proxy(void)
{
    struct sockaddr_in local = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof local;
    struct proxy proxy = {.listener = socket(AF_INET, SOCK_STREAM, 0), .client = open_client()};
    cr_assert(bind(proxy.listener, (struct sockaddr *)&local, size) == 0 && listen(proxy.listener, 5) == 0);
    cr_assert_eq(getsockname(proxy.listener, (struct sockaddr *)&local, &size), 0);
    proxy.address.size = size;
    memcpy(proxy.address.bytes, &local, size);
    return proxy;
}

/* Has the client send a datagram, and reads it. Returns whether it came on a new link. */
static bool dials_again(struct proxy *proxy)
{
    char bytes[sizeof ping];
    struct pollfd ready[2] = {{.fd = proxy->listener, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
    if (proxy->link_count > 0) {
        ready[1].fd = proxy->links[proxy->link_count - 1];
    }

    send_to(proxy->client, proxy->address, "ping", 4);
    proxy->client->ops->flush(proxy->client);
    cr_assert_gt(poll(ready, 2, HANG_MS), 0);
    if (ready[0].revents == 0 && recv(ready[1].fd, bytes, sizeof bytes, MSG_WAITALL) == (ssize_t)sizeof bytes) {
        return false;
    }

    cr_assert(is_readable(proxy->listener, HANG_MS));
    const int link = proxy->links[proxy->link_count++] = accept(proxy->listener, NULL, NULL);
    proxy->client->ops->flush(proxy->client);
    cr_assert_eq(recv(link, bytes, sizeof bytes, MSG_WAITALL), (ssize_t)sizeof bytes);
    return true;
}

/* Sends ten datagrams a second. Returns how many milliseconds pass until the client dials. */
static unsigned ms_until_dial(struct proxy *proxy)
{
    unsigned ms = 0;
    do {
        clock_advance_ms(CLOCK_MONOTONIC, 100);
        ms += 100;
        cr_assert_leq(ms, 60000);
    } while (!dials_again(proxy));
    return ms;
}

static void greet_link(struct proxy *proxy, unsigned index)
{
    write_plain(proxy->links[index], "dgst\0\0\0\0", TCP_ITEM_HEAD_BYTES);
    receive_something(proxy->client);
}

static void end_newest_link(struct proxy *proxy)
{
    (void)close(proxy->links[proxy->link_count - 1]);
    proxy->links[proxy->link_count - 1] = -1;
    receive_something(proxy->client);
}

/* Returns a proxy whose first link has waited so long in its queue. The client has made none or several more. */
static struct proxy open_slow_proxy(unsigned ms)
{
    struct proxy proxy = open_proxy();
    cr_assert(dials_again(&proxy));
    for (unsigned passed = 0; passed < ms; passed += 100) {
        clock_advance_ms(CLOCK_MONOTONIC, 100);
        (void)dials_again(&proxy);
    }
    return proxy;
}

/* The client makes five links, and then the proxy greets one of them. */
static void expect_greeted_link_to_win(unsigned greeted)
{
    char bytes[sizeof ping];
    struct proxy proxy = open_slow_proxy(0);
    while (proxy.link_count < 5) {
        (void)ms_until_dial(&proxy);
    }

    greet_link(&proxy, greeted);
    send_to(proxy.client, proxy.address, "ping", 4);
    proxy.client->ops->flush(proxy.client);
    for (unsigned i = 0; i < 5; i++) {
        cr_assert_eq(recv(proxy.links[i], bytes, sizeof bytes, MSG_WAITALL), i == greeted ? (ssize_t)sizeof bytes : 0);
    }
    proxy.client->ops->close(proxy.client);
}

Test(tcp, a_client_without_news_waits_ever_longer_for_a_greeting)
{
    static const unsigned waits_ms[] = {900, 1800, 3600, 3600};
    open_member(FILES);
    struct proxy proxy = open_slow_proxy(0);
    for (unsigned i = 0; i < 4; i++) {
        cr_assert_eq(ms_until_dial(&proxy), waits_ms[i] + 100);
    }
    proxy.client->ops->close(proxy.client);
}

/* A balancer closes a link that has reached the end of its queue if no member is healthy. */
Test(tcp, a_client_waits_three_times_as_long_as_its_last_link_has_but_dials_at_once)
{
    open_member(FILES);
    struct proxy proxy = open_slow_proxy(800);
    end_newest_link(&proxy);
    cr_assert(dials_again(&proxy));
    cr_assert_eq(ms_until_dial(&proxy), 2400 + 100);
    proxy.client->ops->close(proxy.client);
}

/* Lets the client wait for its newest link, and then greets and ends that one. It dials again at once. */
static void end_links_after(struct proxy *proxy, unsigned ms)
{
    const unsigned first = proxy->link_count - 1;
    for (unsigned passed = 0; passed < ms; passed += 100) {
        clock_advance_ms(CLOCK_MONOTONIC, 100);
        (void)dials_again(proxy);
    }

    greet_link(proxy, first);
    (void)close(proxy->links[first]);
    receive_something(proxy->client);
    if (first != proxy->link_count - 1) {
        (void)close(proxy->links[proxy->link_count - 1]);
    }
    proxy->links[proxy->link_count - 1] = -1;
    cr_assert(dials_again(proxy));
}

Test(tcp, a_client_takes_one_slow_link_for_a_stall_and_two_for_a_queue)
{
    open_member(FILES);
    struct proxy proxy = open_slow_proxy(0);
    end_links_after(&proxy, 10000);
    cr_assert_eq(ms_until_dial(&proxy), 3600 + 100);
    proxy.client->ops->close(proxy.client);

    proxy = open_slow_proxy(0);
    end_links_after(&proxy, 4000);
    end_links_after(&proxy, 3000);
    cr_assert_eq(ms_until_dial(&proxy), 9000 + 100);
    proxy.client->ops->close(proxy.client);
}

Test(tcp, a_client_forgets_a_long_queue_when_a_greeted_link_falls_silent_or_ends_later)
{
    open_member(FILES);
    struct proxy proxy = open_slow_proxy(800);
    greet_link(&proxy, 0);
    (void)ms_until_dial(&proxy);
    cr_assert_eq(ms_until_dial(&proxy), 900 + 100);
    proxy.client->ops->close(proxy.client);

    proxy = open_slow_proxy(800);
    greet_link(&proxy, 0);
    clock_advance_ms(CLOCK_MONOTONIC, 3100);
    end_newest_link(&proxy);
    cr_assert(dials_again(&proxy));
    cr_assert_eq(ms_until_dial(&proxy), 900 + 100);
    proxy.client->ops->close(proxy.client);
}

Test(tcp, a_client_does_not_take_its_own_pause_for_a_long_queue)
{
    open_member(FILES);
    struct proxy proxy = open_slow_proxy(0);
    clock_advance_ms(CLOCK_MONOTONIC, 60000);
    end_newest_link(&proxy);
    cr_assert(dials_again(&proxy));
    cr_assert_leq(ms_until_dial(&proxy), 3600);
    proxy.client->ops->close(proxy.client);
}

Test(tcp, a_client_keeps_its_first_ungreeted_link_while_it_tries_others)
{
    open_member(FILES);
    expect_greeted_link_to_win(0); /* a slow tunnel */
    expect_greeted_link_to_win(4); /* a balancer that first chose members that hang */
}

/* The first window of fragments is divided among the peers. */
Test(tcp, a_client_has_only_one_peer)
{
    struct dgraft_address address;
    open_member(FILES);
    struct dgraft_transport *client = open_client();
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        cr_assert_eq(client->ops->peer_address(client, id, &address), id == 1);
    }
    client->ops->close(client);
}
