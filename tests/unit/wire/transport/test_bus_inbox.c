/* The queue between nng's threads and the bus transport. */
#include "tests/support/harness.h"
#include "tests/unit/wire/held_clock.h"
#include "wire/transport/nng/bus_socket.h"

#include <criterion/criterion.h>
#include <poll.h>
#include <string.h>

static struct bus_inbox inbox;
static struct bus_drops drops;
static struct bus_socket *receiver;
static nng_socket sender;

static void open_sockets(void)
{
    cr_assert(dgraft_bus_inbox_open(&inbox));
    cr_assert_eq(dgraft_bus_socket_open(&inbox, &drops, 7, &receiver), 0);
    cr_assert_eq(nng_listen(receiver->handle, "inproc://inbox", NULL, 0), 0);
    cr_assert_eq(nng_bus0_open(&sender), 0);
    cr_assert_eq(nng_dial(sender, "inproc://inbox", NULL, 0), 0);
}

static void close_sockets(void)
{
    dgraft_bus_inbox_stop(&inbox);
    dgraft_nng_close(sender);
    dgraft_bus_socket_close(receiver);
    dgraft_bus_inbox_close(&inbox);
}

TestSuite(bus_inbox, .init = open_sockets, .fini = close_sockets);

static size_t count_waiting(void)
{
    (void)pthread_mutex_lock(&inbox.lock);
    const size_t count = inbox.count;
    (void)pthread_mutex_unlock(&inbox.lock);
    return count;
}

static void await_waiting(size_t count)
{
    for (int ms = 0; ms < HANG_MS && count_waiting() != count; ms++) {
        nap_ms(1);
    }
    cr_assert_eq(count_waiting(), count);
}

static void send_number(size_t number, size_t bytes)
{
    nng_msg *message = NULL;
    cr_assert_eq(nng_msg_alloc(&message, bytes), 0);
    memcpy(nng_msg_body(message), &number, sizeof number);
    cr_assert_eq(nng_sendmsg(sender, message, 0), 0);
}

static bool is_readable(void)
{
    struct pollfd ready = {.fd = inbox.descriptor, .events = POLLIN};
    return poll(&ready, 1, 0) == 1;
}

static void expect_number(size_t number)
{
    struct bus_message taken;
    cr_assert(is_readable() && dgraft_bus_inbox_take(&inbox, &taken));
    cr_assert_eq(taken.dialed, 7);
    cr_assert_eq(memcmp(nng_msg_body(taken.message), &number, sizeof number), 0, "%zu is not next", number);
    nng_msg_free(taken.message);
}

/* Fills the inbox with `count` messages, and sends one more, which must wait until there is room. */
static void overfill(size_t count, size_t bytes)
{
    for (size_t i = 0; i < count; i++) {
        send_number(i, bytes);
        await_waiting(i + 1);
    }
    send_number(count, bytes);
    nap_ms(60);
    cr_assert_eq(count_waiting(), count);

    expect_number(0);
    await_waiting(count);
    for (size_t i = 1; i <= count; i++) {
        expect_number(i);
    }
    cr_assert_not(is_readable());
}

Test(bus_inbox, holds_a_limited_number_of_messages_and_loses_none)
{
    overfill(BUS_INBOX_MESSAGES, sizeof(size_t));
}

Test(bus_inbox, holds_a_limited_number_of_bytes_and_loses_none)
{
    overfill(4, BUS_INBOX_BYTES / 4);
}

/* A receive that outlasts the stop could be renewed while its socket closes. */
Test(bus_inbox, receives_nothing_once_it_is_stopped)
{
    send_number(0, sizeof(size_t));
    await_waiting(1);
    dgraft_bus_inbox_stop(&inbox);

    send_number(1, sizeof(size_t));
    nap_ms(60);
    cr_assert_eq(count_waiting(), 1);
}
