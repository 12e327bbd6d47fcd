/* Which route a message of the survey transport takes. Only an answer by survey comes from a respondent's port. */
#include "tests/support/harness.h"
#include "tests/unit/wire/held_clock.h"

#include <dgraft/transport.h>

#include <criterion/criterion.h>
#include <nng/nng.h>
#include <nng/protocol/survey0/respond.h>
#include <nng/protocol/survey0/survey.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENDS     3
#define TRY_MS   10  /* and a millisecond more with each try */
#define TRIES    350 /* about HANG_MS */
#define QUIET_MS 60
#define LATE_MS  80

static struct dgraft_transport *ends[ENDS]; /* of nodes 1 to 3 */

static bool take(struct dgraft_transport *end, int wait_ms, struct dgraft_datagram *out)
{
    struct pollfd ready = {.fd = end->ops->descriptor(end), .events = POLLIN};
    while (end->ops->receive(end, out, 1) == 0) {
        if (poll(&ready, 1, wait_ms) == 0) {
            return false;
        }
    }
    return true;
}

static bool holds(const struct dgraft_datagram *datagram, const char *text)
{
    return datagram->size == strlen(text) && memcmp(datagram->bytes, text, datagram->size) == 0;
}

/* Returns whether this comes next, and the token that it came with. */
static bool hears_within(struct dgraft_transport *end, int wait_ms, const char *text, uint64_t *token)
{
    struct dgraft_datagram datagram;
    if (!take(end, wait_ms, &datagram)) {
        return false;
    }
    const bool same = holds(&datagram, text);
    *token = datagram.token;
    dgraft_buffer_release(datagram.buffer);
    return same;
}

static bool hears(struct dgraft_transport *end, const char *text, uint64_t *token)
{
    return hears_within(end, HANG_MS, text, token);
}

/* Skips other messages. Returns whether this one comes, and its token. */
static bool hears_among_others(struct dgraft_transport *end, int wait_ms, const char *text, uint64_t *token)
{
    struct dgraft_datagram datagram;
    bool heard = false;
    while (!heard && take(end, wait_ms, &datagram)) {
        heard = holds(&datagram, text);
        *token = datagram.token;
        dgraft_buffer_release(datagram.buffer);
    }
    return heard;
}

/* Expects a question as a survey and over the bus, in any order. Returns its token. */
static uint64_t hear_question(struct dgraft_transport *end, const char *text)
{
    uint64_t tokens[2];
    cr_assert(hears(end, text, &tokens[0]) && hears(end, text, &tokens[1]));
    cr_assert((tokens[0] == 0) != (tokens[1] == 0), "one copy is a survey");
    return tokens[0] + tokens[1];
}

/* Expects an answer of node 2 at node 1. Returns whether it came by survey. */
static bool is_answered_by_survey(const char *text)
{
    struct dgraft_datagram datagram;
    char source[80];
    char bus[80];
    cr_assert(take(ends[0], HANG_MS, &datagram) && holds(&datagram, text));
    dgraft_address_text(&datagram.source, source, sizeof source);
    dgraft_buffer_release(datagram.buffer);
    ends[1]->ops->local_address(ends[1], bus, sizeof bus);
    return atoi(strrchr(source, ':') + 1) == atoi(strrchr(bus, ':') + 1) + 1000;
}

static void say(struct dgraft_transport *end, dgraft_node_set to, enum dgraft_send_class class_, uint64_t token,
                const char *text)
{
    const struct iovec piece = {(void *)(uintptr_t)text, strlen(text)};
    const struct dgraft_outgoing outgoing = {
        .to = to, .class_ = class_, .token = token, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(end->ops->send(end, &outgoing), DGRAFT_OK);
}

/* Sends numbered questions until a set of ends has heard the newest on both routes. Connections keep the order, so no
 * earlier message is in flight afterwards. Returns the last token. */
static uint64_t greet(struct dgraft_transport *from, dgraft_node_set to)
{
    static unsigned greetings;
    dgraft_node_set heard = 0;
    uint64_t token = 0;
    for (int tries = 0; tries < TRIES && heard != to; tries++) {
        char text[24];
        (void)snprintf(text, sizeof text, "hello %u", ++greetings);
        say(from, to, DGRAFT_SEND_QUESTION, 0, text);
        heard = 0;
        for (dgraft_node_id id = 1; id <= ENDS; id++) {
            uint64_t other = 0;
            if (dgraft_node_set_has(to, id) && hears_among_others(ends[id - 1], TRY_MS + tries, text, &token) &&
                hears_among_others(ends[id - 1], TRY_MS + tries, text, &other)) {
                token += other;
                heard |= dgraft_node_set_of(id);
            }
        }
    }
    cr_assert_eq(heard, to, "only the set %x hears a greeting", (unsigned)heard);
    return token;
}

static void open_ends(void)
{
    char text[ENDS][80];
    clock_hold(NNG_CLOCK); /* an answer is late only if the test says so */
    for (int i = 0; i < ENDS; i++) {
        const struct dgraft_bus_options options = {.listen = "127.0.0.1:0", .self = (dgraft_node_id)(i + 1)};
        char why[200] = "";
        cr_assert_eq(dgraft_survey_open(&options, &ends[i], why, sizeof why), DGRAFT_OK, "%s", why);
        ends[i]->ops->local_address(ends[i], text[i], sizeof text[i]);
    }
    for (int i = 0; i < ENDS; i++) {
        for (int j = 0; j < ENDS; j++) {
            cr_assert_eq(i == j ? DGRAFT_OK : ends[i]->ops->peer_add(ends[i], (dgraft_node_id)(j + 1), text[j]),
                         DGRAFT_OK);
        }
    }
    for (int i = 0; i < ENDS; i++) {
        const dgraft_node_set others = 7 & ~dgraft_node_set_of((dgraft_node_id)(i + 1));
        (void)greet(ends[i], others);
    }
}

static void close_ends(void)
{
    for (int i = 0; i < ENDS; i++) {
        ends[i]->ops->close(ends[i]);
    }
}

TestSuite(survey, .init = open_ends, .fini = close_ends);

static uint64_t ask_node_2(const char *text)
{
    say(ends[0], 2, DGRAFT_SEND_QUESTION, 0, text);
    return hear_question(ends[1], text);
}

Test(survey, an_answer_goes_the_route_of_its_question_also_after_a_while)
{
    const uint64_t token = ask_node_2("vote?");
    uint64_t none = 0;
    clock_advance_ms(NNG_CLOCK, 10); /* as long as a disk takes */
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token, "yes");
    cr_assert(is_answered_by_survey("yes"));
    cr_assert_not(hears_within(ends[0], QUIET_MS, "yes", &none));
    cr_assert_not(hears_among_others(ends[2], QUIET_MS, "yes", &none), "nobody else hears it");
}

Test(survey, an_answer_that_is_late_or_given_before_or_has_lost_its_token_goes_over_the_bus)
{
    uint64_t token = ask_node_2("vote?");
    clock_advance_ms(NNG_CLOCK, LATE_MS);
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token, "late");
    cr_assert_not(is_answered_by_survey("late"));

    token = ask_node_2("vote?");
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token, "first");
    cr_assert(is_answered_by_survey("first"));
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token, "second");
    cr_assert_not(is_answered_by_survey("second"));
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token + 1000, "never asked");
    cr_assert_not(is_answered_by_survey("never asked"));
}

Test(survey, a_question_ends_the_one_before)
{
    const uint64_t first = ask_node_2("pre-vote?");
    const uint64_t second = ask_node_2("vote?");
    uint64_t none = 0;
    say(ends[1], 1, DGRAFT_SEND_ANSWER, first, "to the first");
    say(ends[1], 1, DGRAFT_SEND_ANSWER, second, "to the second");
    cr_assert(hears(ends[0], "to the second", &none));
    cr_assert_not(hears_within(ends[0], QUIET_MS, "to the first", &none));
}

/* nng 1.5.2 deadlocks if a survey expires while the next one begins (wire/transport/nng/survey.c). Only nng's own clock
 * could end this one. */
Test(survey, a_question_stays_open_until_the_next)
{
    uint64_t token = ask_node_2("vote?");
    cr_assert_not(hears_within(ends[0], 1200, "yes", &token)); /* longer than nng's default */
    say(ends[1], 1, DGRAFT_SEND_ANSWER, token, "yes");
    cr_assert(is_answered_by_survey("yes"));
}

/* What a non-peer asks or answers is a datagram like any other: it is for who decodes it to refuse. */
Test(survey, non_peers_may_ask_and_answer_and_disturb_nobody)
{
    nng_socket non_peer;
    nng_msg *message = NULL;
    char address[80];
    char url[100];
    uint64_t token = 0;
    ends[0]->ops->local_address(ends[0], address, sizeof address);
    (void)snprintf(url, sizeof url, "tcp://127.0.0.1:%d", atoi(strrchr(address, ':') + 1) + 1000);
    cr_assert_eq(nng_surveyor0_open(&non_peer), 0);
    cr_assert_eq(nng_dial(non_peer, url, NULL, 0), 0);
    for (int i = 0; i < 100; i++) {
        struct dgraft_datagram datagram;
        cr_assert_eq(nng_msg_alloc(&message, (size_t)i), 0);
        memset(nng_msg_body(message), 0xff, (size_t)i);
        cr_assert_eq(nng_sendmsg(non_peer, message, 0), 0);
        cr_assert(take(ends[0], HANG_MS, &datagram));
        cr_assert_neq(datagram.token, 0);
        dgraft_buffer_release(datagram.buffer);
    }
    say(ends[1], 1, DGRAFT_SEND_QUESTION, 0, "vote?");
    token = hear_question(ends[0], "vote?");
    say(ends[0], 2, DGRAFT_SEND_ANSWER, token, "yes");
    cr_assert(hears(ends[1], "yes", &token));
    (void)nng_close(non_peer);
}

/* Its first answer finds nobody, the second ends the connection, while further questions of it wait to be heard: there
 * nng up to 1.9 would crash if a context listened (wire/transport/nng/survey.c says more). */
Test(survey, a_surveyor_that_leaves_with_open_questions_does_no_harm)
{
    enum { LEAVERS = 10, QUESTIONS = 6 };
    nng_socket leaver;
    char address[80];
    char url[100];
    uint64_t tokens[2] = {0};
    ends[0]->ops->local_address(ends[0], address, sizeof address);
    (void)snprintf(url, sizeof url, "tcp://127.0.0.1:%d", atoi(strrchr(address, ':') + 1) + 1000);
    for (int i = 0; i < LEAVERS; i++) {
        cr_assert_eq(nng_surveyor0_open(&leaver), 0);
        cr_assert_eq(nng_dial(leaver, url, NULL, 0), 0);
        for (int j = 0; j < QUESTIONS; j++) {
            cr_assert_eq(nng_send(leaver, "well?", 5, 0), 0);
            nap_ms(1);
        }
        cr_assert(hears(ends[0], "well?", &tokens[0]) && hears(ends[0], "well?", &tokens[1]));
        (void)nng_close(leaver);
        for (int j = 0; j < 2; j++) {
            say(ends[0], 2, DGRAFT_SEND_ANSWER, tokens[j], "yes");
            nap_ms(TRY_MS);
        }
        (void)hears_among_others(ends[0], QUIET_MS, "nothing", &tokens[0]); /* the other questions */
    }
    say(ends[1], 1, DGRAFT_SEND_QUESTION, 0, "vote?");
    cr_assert(hears_among_others(ends[0], HANG_MS, "vote?", &tokens[0]));
    cr_assert(hears_among_others(ends[0], HANG_MS, "vote?", &tokens[1]) && tokens[0] + tokens[1] != 0);
    say(ends[0], 2, DGRAFT_SEND_ANSWER, tokens[0] + tokens[1], "yes");
    cr_assert(hears(ends[1], "yes", &tokens[1]));
}

Test(survey, a_client_that_does_not_listen_gets_answers)
{
    const struct dgraft_bus_options options = {.datagram_bytes_max = 1000};
    struct dgraft_transport *client = NULL;
    char text[80];
    char why[200] = "";
    uint64_t none = 0;
    ends[0]->ops->local_address(ends[0], text, sizeof text);
    cr_assert_eq(dgraft_survey_open(&options, &client, why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(client->ops->peer_add(client, 1, text), DGRAFT_OK);
    cr_assert_eq(client->ops->peer_add(client, 1, text), DGRAFT_OK, "the same again changes nothing");
    const uint64_t token = greet(client, 1);
    say(ends[0], 1, DGRAFT_SEND_ANSWER, token, "yes");
    cr_assert(hears(client, "yes", &none));
    client->ops->close(client);
}

Test(survey, names_an_address_in_use)
{
    char text[80];
    char why[200] = "";
    struct dgraft_transport *second = NULL;
    ends[0]->ops->local_address(ends[0], text, sizeof text);
    const struct dgraft_bus_options options = {.listen = text, .self = 4};
    cr_assert_eq(dgraft_survey_open(&options, &second, why, sizeof why), DGRAFT_STATUS_ADDRESS_IN_USE);
    cr_assert_not_null(strstr(why, "is in use"), "%s", why);
}

Test(survey, addresses_without_space_for_surveys_are_refused_by_name, .init = NULL, .fini = NULL)
{
    const struct dgraft_bus_options high = {.listen = "127.0.0.1:64536", .self = 1};
    struct dgraft_transport *none = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_survey_open(&high, &none, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "listen below 64536"), "%s", why);
    const struct dgraft_bus_options long_name = {
        .listen = "inproc://a-name-that-a-bus-takes-but-that-has-no-room-for-what-surveys-append", .self = 1};
    cr_assert_eq(dgraft_survey_open(&long_name, &none, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "is too long for surveys"), "%s", why);
}
