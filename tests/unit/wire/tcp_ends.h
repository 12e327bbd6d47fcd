/* Links over loopback. The other end is a plain socket, and the test holds the clock. */
#ifndef TCP_ENDS_H
#define TCP_ENDS_H

#include "udp_ends.h"
#include "wire/transport/tcp/tcp_links.h"

#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>

#define KNOWN_MAX 25u /* with FILES descriptors */
#define FILES     100u
#define MIB       ((size_t)1024 * 1024)

static struct dgraft_transport *member;

static inline void hold_clocks(void)
{
    hold_rounds();
    clock_hold(CLOCK_MONOTONIC);
}

static inline void close_member(void)
{
    if (member != NULL) {
        member->ops->close(member);
    }
}

/* Returns the previous limit. */
static inline rlim_t limit_files(rlim_t count)
{
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = count;
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return before;
}

static inline void open_member(rlim_t files)
{
    const rlim_t before = limit_files(files);
    const struct dgraft_udp_options options = {.listen = "udp+tcp://127.0.0.1:0", .self = 1};
    char why[200];
    for (unsigned tries = 0; dgraft_udp_open(&options, &member, why, sizeof why) != DGRAFT_OK; tries++) {
        cr_assert_lt(tries, 20, "%s", why); /* the port that was free for UDP may be taken for TCP */
    }
    (void)limit_files(before);
}

static inline struct dgraft_address member_address(void)
{
    struct dgraft_address address;
    char text[80];
    char why[80];
    member->ops->local_address(member, text, sizeof text);
    cr_assert_eq(dgraft_udp_resolve(text, &address, why, sizeof why), DGRAFT_OK, "%s", why);
    return address;
}

static inline bool is_readable(int descriptor, int wait_ms)
{
    return poll(&(struct pollfd){.fd = descriptor, .events = POLLIN}, 1, wait_ms) == 1;
}

/* Returns -1 if the connection is refused. */
static inline int connect_plain(void)
{
    struct sockaddr_in to;
    memcpy(&to, member_address().bytes, sizeof to);
    int plain = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_geq(plain, 0);
    if (connect(plain, (struct sockaddr *)&to, sizeof to) != 0) {
        cr_assert_eq(errno, ECONNREFUSED);
        dgraft_tcp_close(&plain);
    }
    return plain;
}

/* Lets the member work until the socket has news. The member must hand out nothing. */
static inline void serve_until_readable(int plain)
{
    for (int tries = 0; !is_readable(plain, tries > 0); tries++) {
        cr_assert_lt(tries, HANG_MS);
        expect_nothing(member);
    }
}

static inline void expect_greeting(int plain)
{
    char bytes[TCP_ITEM_HEAD_BYTES];
    serve_until_readable(plain);
    cr_assert_eq(recv(plain, bytes, sizeof bytes, MSG_WAITALL), (ssize_t)sizeof bytes);
    cr_assert_arr_eq(bytes, "dgst\0\0\0\0", sizeof bytes);
}

static inline int dial(void)
{
    const int plain = connect_plain();
    expect_greeting(plain);
    clock_advance_ms(CLOCK_MONOTONIC, 1); /* so that one link is the oldest */
    return plain;
}

static inline void write_plain(int plain, const void *bytes, size_t size)
{
    cr_assert_eq(send(plain, bytes, size, MSG_NOSIGNAL), (ssize_t)size);
}

static inline void expect_end(int plain)
{
    char byte;
    serve_until_readable(plain);
    cr_assert_leq(recv(plain, &byte, 1, 0), 0);
    (void)close(plain);
}

static inline void send_to(struct dgraft_transport *transport, struct dgraft_address to, const void *bytes, size_t size)
{
    const struct iovec piece = {(void *)(uintptr_t)bytes, size};
    const struct dgraft_outgoing outgoing = {
        .address = to, .pieces = &piece, .piece_count = 1, .segment_bytes = TCP_CLIENT_BYTES};
    cr_assert_eq(transport->ops->send(transport, &outgoing), DGRAFT_OK);
}

static inline struct dgraft_address take_source(void)
{
    const struct dgraft_datagram datagram = take_one(member);
    dgraft_buffer_release(datagram.buffer);
    return datagram.source;
}

static inline struct dgraft_transport *open_client(void)
{
    struct dgraft_transport *client = NULL;
    char why[80];
    cr_assert_eq(dgraft_tcp_client_open(&client, why, sizeof why), DGRAFT_OK, "%s", why);
    add_peer(client, 1, member);
    return client;
}

/* Returns the source at which the member sees the client. The client reads nothing. */
static inline struct dgraft_address ask(struct dgraft_transport *client)
{
    send_to(client, member_address(), "ping", 4);
    client->ops->flush(client);
    return take_source();
}

#endif
