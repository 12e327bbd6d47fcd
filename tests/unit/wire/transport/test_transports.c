/* The contract of transport.h, as every transport must keep it. What a transport promises beyond it (order, no loss on
 * loopback, who else hears) is tested with that transport, and not relied on here: whoever waits for a message says it
 * again until it is heard. */
#include "tests/support/harness.h"
#include "tests/unit/wire/held_clock.h"
#include "tests/unit/wire/transport_kinds.h"

#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <dirent.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TRY_MS             10  /* and a millisecond more with each try */
#define TRIES              350 /* about HANG_MS */
#define GREETING           "hello "
#define QUIET_MS           60
#define CLOSE_MS           1900 /* a closing that took this long may have been abandoned */
#define OPENINGS_SANITIZED 50   /* one is enough for a leak checker; memory and descriptors are counted without it */

#define ENDS 4

/* A test for every row of the table. */
#define RULE(name)                                                                                                     \
    static void rule_##name(const struct transport_kind *kind);                                                        \
    ParameterizedTestParameters(transports, name)                                                                      \
    {                                                                                                                  \
        static int rows[20];                                                                                           \
        for (int i = 0; i < transport_kind_count; i++) {                                                               \
            rows[i] = i;                                                                                               \
        }                                                                                                              \
        return cr_make_param_array(int, rows, (size_t)transport_kind_count);                                           \
    }                                                                                                                  \
    ParameterizedTest(int *row, transports, name, .init = transport_kinds_begin, .fini = transport_kinds_end)          \
    {                                                                                                                  \
        rule_##name(&transport_kinds[*row]);                                                                           \
    }                                                                                                                  \
    static void rule_##name(const struct transport_kind *kind)

static struct dgraft_transport *open_at(const struct transport_kind *kind, const char *listen, dgraft_node_id self)
{
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    cr_assert_eq(kind->open(listen, self, &transport, why, sizeof why), DGRAFT_OK, "%s: %s", kind->name, why);
    return transport;
}

/* Opens the end of this number, as node number + 1. */
static struct dgraft_transport *open_end(const struct transport_kind *kind, int number)
{
    char listen[80];
    kind->address(number, listen);
    return open_at(kind, listen, (dgraft_node_id)(number + 1));
}

static void add_peer(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_transport *peer)
{
    char text[80];
    peer->ops->local_address(peer, text, sizeof text);
    cr_assert_eq(transport->ops->peer_add(transport, id, text), DGRAFT_OK, "%s", text);
}

static enum dgraft_status send_to(struct dgraft_transport *transport, dgraft_node_set to, const void *bytes,
                                  size_t size)
{
    const struct iovec pieces[2] = {{(void *)(uintptr_t)bytes, size / 3},
                                    {(uint8_t *)(uintptr_t)bytes + size / 3, size - size / 3}};
    const struct dgraft_outgoing outgoing = {
        .to = to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 2};
    const enum dgraft_status status = transport->ops->send(transport, &outgoing);
    transport->ops->flush(transport);
    return status;
}

static void wait_for(const struct dgraft_transport *transport, int wait_ms)
{
    struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
    if (ready.fd >= 0) { /* without one, what is sent has arrived */
        (void)poll(&ready, 1, wait_ms);
    }
}

/* Takes a datagram if one comes in time. */
static bool take_any_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out)
{
    if (transport->ops->receive(transport, out, 1) == 1) {
        return true;
    }
    wait_for(transport, wait_ms);
    return transport->ops->receive(transport, out, 1) == 1;
}

/* The same, but skips the greetings of open_all, of which some may still be in flight. */
static bool take_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out)
{
    while (take_any_within(transport, wait_ms, out)) {
        if (out->size < strlen(GREETING) || memcmp(out->bytes, GREETING, strlen(GREETING)) != 0) {
            return true;
        }
        dgraft_buffer_release(out->buffer);
    }
    return false;
}

static bool holds(const struct dgraft_datagram *datagram, const char *text)
{
    return datagram->size == strlen(text) && memcmp(datagram->bytes, text, datagram->size) == 0;
}

/* Says it until it is heard; what was heard stays with the caller. */
static struct dgraft_datagram say_until_heard(struct dgraft_transport *from, dgraft_node_set to,
                                              struct dgraft_transport *by, const char *text)
{
    struct dgraft_datagram datagram;
    for (int tries = 0; tries < TRIES; tries++) {
        cr_assert_eq(send_to(from, to, text, strlen(text)), DGRAFT_OK);
        while (take_any_within(by, (uint64_t)(TRY_MS + tries), &datagram)) {
            if (holds(&datagram, text)) {
                return datagram;
            }
            dgraft_buffer_release(datagram.buffer);
        }
    }
    char where[80];
    by->ops->local_address(by, where, sizeof where);
    cr_assert_fail("%s: '%s' is never heard at %s", from->ops->name, text, where);
    return datagram;
}

static void expect_heard(struct dgraft_transport *from, dgraft_node_set to, struct dgraft_transport *by,
                         const char *text)
{
    dgraft_buffer_release(say_until_heard(from, to, by, text).buffer);
}

static void expect_silence(struct dgraft_transport *transport, const char *text)
{
    struct dgraft_datagram datagram;
    while (take_within(transport, QUIET_MS, &datagram)) {
        cr_assert_not(holds(&datagram, text), "%s: '%s' is heard", transport->ops->name, text);
        dgraft_buffer_release(datagram.buffer);
    }
}

static struct dgraft_transport_stats stats_of(const struct dgraft_transport *transport)
{
    struct dgraft_transport_stats stats;
    transport->ops->stats(transport, &stats);
    return stats;
}

/* Ends 0 to ENDS - 1 that know each other and have heard each other. */
static void open_all(const struct transport_kind *kind, struct dgraft_transport *ends[ENDS])
{
    for (int i = 0; i < ENDS; i++) {
        ends[i] = open_end(kind, i);
    }
    for (int i = 0; i < ENDS; i++) {
        for (int j = 0; j < ENDS; j++) {
            if (i != j) {
                add_peer(ends[i], (dgraft_node_id)(j + 1), ends[j]);
            }
        }
    }
    for (int i = 0; i < ENDS; i++) {
        for (int j = 0; j < ENDS; j++) {
            if (i != j) {
                char text[40];
                (void)snprintf(text, sizeof text, GREETING "%d from %d", j, i);
                expect_heard(ends[i], dgraft_node_set_of((dgraft_node_id)(j + 1)), ends[j], text);
            }
        }
    }
}

static void close_all(struct dgraft_transport *ends[ENDS])
{
    for (int i = 0; i < ENDS; i++) {
        ends[i]->ops->close(ends[i]);
    }
}

RULE(reach_one_peer_and_its_answer_reaches_the_source)
{
    struct dgraft_transport *ends[ENDS];
    open_all(kind, ends);
    struct dgraft_datagram question = say_until_heard(ends[0], dgraft_node_set_of(2), ends[1], "question");
    if (!ends[0]->one_send_for_all) {
        expect_silence(ends[2], "question");
    }
    const struct iovec piece = {(void *)(uintptr_t)("answer"), 6};
    const struct dgraft_outgoing answer = {
        .address = question.source, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    bool answered = false;
    for (int tries = 0; tries < TRIES && !answered; tries++) {
        struct dgraft_datagram heard;
        cr_assert_eq(ends[1]->ops->send(ends[1], &answer), DGRAFT_OK);
        ends[1]->ops->flush(ends[1]);
        if (take_within(ends[0], (uint64_t)(TRY_MS + tries), &heard)) {
            answered = holds(&heard, "answer");
            dgraft_buffer_release(heard.buffer);
            cr_assert(answered);
        }
    }
    cr_assert(answered, "%s: the answer is never heard", kind->name);
    dgraft_buffer_release(question.buffer);
    close_all(ends);
}

static void send_as(struct dgraft_transport *transport, dgraft_node_set to, enum dgraft_send_class class_,
                    uint64_t token, const char *text)
{
    const struct iovec piece = {(void *)(uintptr_t)text, strlen(text)};
    const struct dgraft_outgoing outgoing = {
        .to = to, .class_ = class_, .token = token, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(transport->ops->send(transport, &outgoing), DGRAFT_OK);
    transport->ops->flush(transport);
}

/* A question to all, whom they answer by what it came with, and again when that is used up. */
RULE(bring_a_question_to_all_and_each_answer_back)
{
    struct dgraft_transport *ends[ENDS];
    const dgraft_node_set others = dgraft_node_set_of(2) | dgraft_node_set_of(3) | dgraft_node_set_of(4);
    unsigned answered = 0; /* a bit for each first answer, and for each second one */
    open_all(kind, ends);
    for (int tries = 0; tries < TRIES && answered != 0x77; tries++) {
        struct dgraft_datagram datagram;
        send_as(ends[0], others, DGRAFT_SEND_QUESTION, 0, "question");
        for (int i = 1; i < ENDS; i++) {
            while (take_within(ends[i], (uint64_t)(TRY_MS + tries), &datagram)) {
                char text[24];
                const uint64_t token = datagram.token;
                const bool asked = holds(&datagram, "question");
                dgraft_buffer_release(datagram.buffer);
                for (int j = 0; j < 2 && asked; j++) {
                    (void)snprintf(text, sizeof text, "%s %d", j == 0 ? "yes" : "still", i);
                    send_as(ends[i], 1, DGRAFT_SEND_ANSWER, token, text);
                }
            }
        }
        while (take_within(ends[0], (uint64_t)(TRY_MS + tries), &datagram)) {
            const int which = datagram.bytes[datagram.size - 1] - '1';
            cr_assert(which >= 0 && which < 3 && datagram.token == 0);
            answered |= 1u << (datagram.bytes[0] == 'y' ? which : which + 4);
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert_eq(answered, 0x77, "%s: answers %x", kind->name, answered);
    close_all(ends);
}

RULE(reach_a_whole_set_with_one_send)
{
    struct dgraft_transport *ends[ENDS];
    const dgraft_node_set others = dgraft_node_set_of(2) | dgraft_node_set_of(3) | dgraft_node_set_of(4);
    bool heard[ENDS] = {true, false, false, false};
    open_all(kind, ends);
    for (int tries = 0; tries < TRIES && !(heard[1] && heard[2] && heard[3]); tries++) {
        /* A peer that nobody knows keeps none of the others from getting it. */
        cr_assert_eq(send_to(ends[0], others | dgraft_node_set_of(60), "all", 3), DGRAFT_OK);
        for (int i = 1; i < ENDS; i++) {
            struct dgraft_datagram datagram;
            if (take_within(ends[i], (uint64_t)(TRY_MS + tries), &datagram)) {
                cr_assert(holds(&datagram, "all"));
                heard[i] = true;
                dgraft_buffer_release(datagram.buffer);
            }
        }
    }
    cr_assert(heard[1] && heard[2] && heard[3], "%s: not all have heard", kind->name);
    expect_silence(ends[0], "all");
    close_all(ends);
}

static uint8_t byte_at(size_t offset)
{
    return (uint8_t)((offset * 2654435761u) >> 13);
}

static uint8_t *pattern(size_t size)
{
    uint8_t *bytes = malloc(size);
    cr_assert_not_null(bytes);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = byte_at(i);
    }
    return bytes;
}

RULE(carry_the_largest_message_whole_and_refuse_a_larger_one)
{
    struct dgraft_transport *ends[ENDS];
    struct dgraft_datagram datagram = {.size = 0};
    open_all(kind, ends);
    const size_t largest = ends[0]->datagram_bytes_max;
    /* Where the size follows the paths to the peers, only what none could carry is refused. */
    const size_t too_large = ends[0]->peer_bytes_max != 0 ? 65536 : largest + 1;
    uint8_t *bytes = pattern(too_large);
    cr_assert_eq(send_to(ends[0], 2, bytes, too_large), DGRAFT_STATUS_TOO_LARGE);
    expect_silence(ends[1], "");
    for (int tries = 0; tries < TRIES && datagram.size == 0; tries++) {
        cr_assert_eq(send_to(ends[0], 2, bytes, largest), DGRAFT_OK);
        if (take_within(ends[1], 50 * TRY_MS, &datagram)) {
            cr_assert_eq(datagram.size, largest);
            cr_assert_eq(memcmp(datagram.bytes, bytes, largest), 0);
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert_eq(datagram.size, largest, "%s: the largest message never arrives", kind->name);
    free(bytes);
    close_all(ends);
}

RULE(cut_a_message_into_segments_that_each_stand_alone)
{
    enum { SEGMENT = 700, COUNT = 5, LAST = 333 };
    struct dgraft_transport *ends[ENDS];
    uint8_t *bytes = pattern((COUNT - 1) * SEGMENT + LAST);
    const struct iovec pieces[2] = {{bytes, 1000}, {bytes + 1000, (COUNT - 1) * SEGMENT + LAST - 1000}};
    const struct dgraft_outgoing outgoing = {
        .to = 2, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 2, .segment_bytes = SEGMENT};
    unsigned came = 0; /* a bit for each */
    open_all(kind, ends);
    for (int tries = 0; tries < TRIES && came != (1u << COUNT) - 1; tries++) {
        struct dgraft_datagram datagram;
        cr_assert_eq(ends[0]->ops->send(ends[0], &outgoing), DGRAFT_OK);
        ends[0]->ops->flush(ends[0]);
        while (take_within(ends[1], (uint64_t)(TRY_MS + tries), &datagram)) {
            unsigned which = 0;
            while (which < COUNT && memcmp(datagram.bytes, bytes + which * SEGMENT, 64) != 0) {
                which++;
            }
            cr_assert_lt(which, COUNT, "%s: this was never sent", kind->name);
            cr_assert_eq(datagram.size, which == COUNT - 1 ? LAST : SEGMENT);
            cr_assert_eq(memcmp(datagram.bytes, bytes + which * SEGMENT, datagram.size), 0);
            came |= 1u << which;
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert_eq(came, (1u << COUNT) - 1, "%s: segments %x", kind->name, came);
    free(bytes);
    close_all(ends);
}

RULE(read_pieces_until_flush_and_not_beyond_it)
{
    struct dgraft_transport *ends[ENDS];
    struct dgraft_datagram datagram;
    char text[] = "retained";
    const struct iovec piece = {text, 8};
    const struct dgraft_outgoing outgoing = {
        .to = 2, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1, .life = DGRAFT_PIECES_UNTIL_FLUSH};
    bool heard = false;
    open_all(kind, ends);
    for (int tries = 0; tries < TRIES && !heard; tries++) {
        memcpy(text, "retained", 8);
        cr_assert_eq(ends[0]->ops->send(ends[0], &outgoing), DGRAFT_OK);
        ends[0]->ops->flush(ends[0]);
        memcpy(text, "too late", 8);
        while (take_within(ends[1], (uint64_t)(TRY_MS + tries), &datagram)) {
            cr_assert(holds(&datagram, "retained"), "%s: %.8s", kind->name, (const char *)datagram.bytes);
            heard = true;
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert(heard, "%s: never heard", kind->name);
    close_all(ends);
}

/* Takes messages of this size until none comes for a while. Each must begin with a number from 1 to `count`, and end
 * with its complement. */
static uint64_t count_numbered(struct dgraft_transport *transport, int wait_ms, uint32_t count, size_t size)
{
    struct dgraft_datagram datagram;
    uint64_t came = 0;
    for (; take_within(transport, wait_ms, &datagram); came++) {
        uint32_t first;
        uint32_t last;
        cr_assert_eq(datagram.size, size);
        memcpy(&first, datagram.bytes, sizeof first);
        memcpy(&last, datagram.bytes + size - sizeof last, sizeof last);
        cr_assert(first == ~last && first >= 1 && first <= count, "%s: what came is not what was sent",
                  transport->ops->name);
        dgraft_buffer_release(datagram.buffer);
    }
    return came;
}

/* Sends more than there is space for while nobody receives: a send that waited for space would hang. */
RULE(lose_what_finds_no_room_without_waiting_and_go_on_afterwards)
{
    enum { COUNT = 20000, SIZE = 1300 };
    struct dgraft_transport *ends[ENDS];
    uint32_t words[SIZE / 4] = {0};
    uint64_t came = 0;
    open_all(kind, ends);
    const struct dgraft_transport_stats before = stats_of(ends[0]);
    for (uint32_t i = 1; i <= COUNT; i++) {
        words[0] = i;
        words[SIZE / 4 - 1] = ~i;
        cr_assert_eq(send_to(ends[0], 2, words, SIZE), DGRAFT_OK);
    }
    const struct dgraft_transport_stats after = stats_of(ends[0]);
    cr_assert_geq(after.sent_datagrams - before.sent_datagrams + after.send_failures - before.send_failures, COUNT);
    for (int tries = 0; tries < TRIES && came == 0; tries++) {
        came += count_numbered(ends[1], 200, COUNT, SIZE);
    }
    cr_assert(came > 0 && came < COUNT, "%s: %llu of %d came", kind->name, (unsigned long long)came, COUNT);
    expect_heard(ends[0], 2, ends[1], "afterwards");
    close_all(ends);
}

/* Says it until it is no longer heard. Where a peer was before, it may be heard until it is known to have moved. */
static void expect_silence_soon(struct dgraft_transport *from, dgraft_node_set to, struct dgraft_transport *by,
                                const char *text)
{
    bool heard = true;
    for (int tries = 0; tries < TRIES && heard; tries++) {
        struct dgraft_datagram datagram;
        cr_assert_eq(send_to(from, to, text, strlen(text)), DGRAFT_OK);
        for (heard = false; take_within(by, QUIET_MS, &datagram);) {
            heard = heard || holds(&datagram, text);
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert_not(heard, "%s: '%s' is heard", from->ops->name, text);
}

RULE(follow_a_peer_that_is_added_removed_and_moved)
{
    struct dgraft_transport *first = open_end(kind, 0);
    struct dgraft_transport *second = open_end(kind, 1);
    char listen[80];
    kind->address(2, listen);
    struct dgraft_transport *moved = open_at(kind, listen, 2);
    struct dgraft_address address;
    cr_assert_not(first->ops->peer_address(first, 2, &address));
    cr_assert_eq(send_to(first, 2, "nobody", 6), DGRAFT_OK, "as good as lost");
    cr_assert_eq(stats_of(first).send_failures, 1);
    cr_assert_eq(first->ops->peer_add(first, 0, listen), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(first->ops->peer_add(first, 65, listen), DGRAFT_STATUS_MISUSE);
    add_peer(first, 2, second);
    cr_assert(first->ops->peer_address(first, 2, &address));
    expect_heard(first, 2, second, "here");
    add_peer(first, 2, moved);
    expect_heard(first, 2, moved, "there");
    expect_silence_soon(first, 2, second, "only there");
    first->ops->peer_remove(first, 2);
    first->ops->peer_remove(first, 2);
    cr_assert_not(first->ops->peer_address(first, 2, &address));
    cr_assert_eq(send_to(first, 2, "nowhere", 7), DGRAFT_OK);
    expect_silence(moved, "nowhere");
    add_peer(first, 2, second);
    expect_heard(first, 2, second, "here again");
    moved->ops->close(moved);
    second->ops->close(second);
    first->ops->close(first);
}

RULE(reach_a_peer_that_restarts_and_those_who_stayed_meanwhile)
{
    for (int restarted = 0; restarted < ENDS; restarted += ENDS - 1) { /* of two, either may be the one that connects */
        struct dgraft_transport *ends[ENDS];
        char text[80];
        const int other = ENDS - 1 - restarted;
        open_all(kind, ends);
        ends[restarted]->ops->local_address(ends[restarted], text, sizeof text);
        close_patiently(ends[restarted]);
        for (int i = 0; i < 20; i++) {
            expect_heard(ends[other], dgraft_node_set_of((dgraft_node_id)(restarted + 1)) | 2, ends[1], "still here");
        }
        ends[restarted] = open_at(kind, text, (dgraft_node_id)(restarted + 1));
        for (int i = 0; i < ENDS; i++) {
            if (i != restarted) {
                add_peer(ends[restarted], (dgraft_node_id)(i + 1), ends[i]);
            }
        }
        expect_heard(ends[other], dgraft_node_set_of((dgraft_node_id)(restarted + 1)), ends[restarted], "again");
        expect_heard(ends[restarted], dgraft_node_set_of((dgraft_node_id)(other + 1)), ends[other], "back");
        close_all(ends);
    }
}

RULE(leave_a_received_buffer_to_its_owner_also_after_close)
{
    enum { KEPT = 100 };
    struct dgraft_transport *ends[ENDS];
    struct dgraft_datagram kept[KEPT];
    char text[KEPT][20];
    open_all(kind, ends);
    for (int i = 0; i < KEPT; i++) {
        (void)snprintf(text[i], sizeof text[i], "message %d", i);
        kept[i] = say_until_heard(ends[0], 2, ends[1], text[i]);
    }
    for (int i = 0; i < KEPT; i += 2) {
        cr_assert(holds(&kept[i], text[i]));
        dgraft_buffer_release(kept[i].buffer);
    }
    expect_heard(ends[0], 2, ends[1], "goes on");
    close_all(ends);
    for (int i = 1; i < KEPT; i += 2) {
        cr_assert(holds(&kept[i], text[i]), "%s: message %d changed after close", kind->name, i);
        dgraft_buffer_release(kept[i].buffer);
    }
}

static unsigned open_descriptors(void)
{
    unsigned count = 0;
    DIR *directory = opendir("/proc/self/fd");
    cr_assert_not_null(directory);
    while (readdir(directory) != NULL) {
        count++;
    }
    closedir(directory);
    return count;
}

/* Opens an end that is spoken to and speaks, and closes it in the middle. Returns false if closing may have been abandoned. */
static bool open_speak_close(const struct transport_kind *kind, struct dgraft_transport *stays, int round)
{
    static const uint8_t bytes[1000];
    const size_t size = sizeof bytes;
    struct dgraft_transport *comes = open_end(kind, 1 + round % 9); /* an old socket may still be closing */
    const struct iovec piece = {(void *)(uintptr_t)bytes, size};
    const struct dgraft_outgoing unflushed = {
        .to = 1, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1, .life = DGRAFT_PIECES_UNTIL_FLUSH};
    stays->ops->peer_remove(stays, 2);
    add_peer(stays, 2, comes);
    add_peer(comes, 1, stays);
    /* Each end dials the other. nng can leak a connection that is closed during its handshake, so wait for both. */
    expect_heard(stays, 2, comes, "there?");
    expect_heard(comes, 1, stays, "here");
    for (int i = 0; i < 20; i++) { /* more than a bus has space for */
        cr_assert_eq(send_to(stays, 2, bytes, size), DGRAFT_OK);
        cr_assert_eq(send_to(comes, 1, bytes, size), DGRAFT_OK);
    }
    cr_assert_eq(comes->ops->send(comes, &unflushed), DGRAFT_OK);
    const uint64_t begin_ns = clock_ns();
    comes->ops->close(comes);
    const uint64_t took_ms = (clock_ns() - begin_ns) / 1000000;
    struct dgraft_datagram datagram;
    while (stays->ops->receive(stays, &datagram, 1) == 1) {
        dgraft_buffer_release(datagram.buffer);
    }
    return !kind->may_hang || took_ms < CLOSE_MS;
}

RULE(closing_with_messages_in_flight_again_and_again_leaks_nothing)
{
    struct dgraft_transport *stays = open_end(kind, 0);
    bool ends = true;
    for (int i = 0; i < 20; i++) { /* what libraries keep for good comes with their first use */
        ends = ends && open_speak_close(kind, stays, i);
    }
    nap_ms(300);
    const unsigned descriptors = open_descriptors();
    const size_t memory = mallinfo2().uordblks + mallinfo2().hblkhd;
    const int openings = EVERY == 1 ? kind->openings : OPENINGS_SANITIZED;
    for (int i = 0; i < openings; i++) {
        ends = ends && open_speak_close(kind, stays, i);
    }
    if (!ends) {
        (void)fprintf(stderr, "%s: a closing did not end; what it leaves is not counted\n", kind->name);
        return;
    }
    /* What nng closes is reaped by a thread of its own, and who left is dialed again: just now there may be a socket.
     */
    const unsigned most = descriptors + 2;
    for (int tries = 0; tries < TRIES && open_descriptors() > most; tries++) {
        nap_ms((uint64_t)(TRY_MS + tries));
    }
    cr_assert_leq(open_descriptors(), most, "%s leaks descriptors: %u, then %u", kind->name, descriptors,
                  open_descriptors());
    /* nng loses a message now and then. */
    const size_t now = mallinfo2().uordblks + mallinfo2().hblkhd;
    cr_assert_lt(now, memory + 3000000, "%s: %zu bytes became %zu", kind->name, memory, now);
    stays->ops->close(stays);
}
