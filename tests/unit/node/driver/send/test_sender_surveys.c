/* Requests for votes leave as questions, and their answers by the token that the question came with. */
#include "tests/unit/node/driver/lone_driver.h"

#include <criterion/criterion.h>

#define TOKEN 77

/* A carrier in memory that notes the newest question and answer, and gives a token to what comes. */
static struct dgraft_transport_ops watched;
static const struct dgraft_transport_ops *memory;
static struct dgraft_outgoing question;
static struct dgraft_outgoing answer;

static enum dgraft_status watch_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    if (outgoing->class_ == DGRAFT_SEND_QUESTION) {
        question = *outgoing;
    } else if (outgoing->class_ == DGRAFT_SEND_ANSWER) {
        answer = *outgoing;
    }
    return memory->send(transport, outgoing);
}

static size_t watch_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    const size_t taken = memory->receive(transport, out, count);
    for (size_t i = 0; i < taken; i++) {
        out[i].token = TOKEN;
    }
    return taken;
}

static void turn(struct dgraft_driver *driver, dgraft_time_ns now_ns)
{
    dgraft_driver_turn(driver, now_ns, now_ns);
    while (dgraft_driver_write_ready(driver)) {
        dgraft_driver_perform(driver);
        dgraft_driver_turn(driver, now_ns, now_ns);
    }
}

static void ask_for_vote(struct lone_driver *lone, dgraft_term term)
{
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_VOTE_REQUEST, .from = 2, .term = term};
    message.u.vote_request = (struct dgraft_vote_request){.term = term, .last = {.index = 1000, .term = term - 1}};
    lone_deliver(lone, "127.0.0.1:7002", &message, NULL);
}

Test(driver_questions, votes_are_asked_for_as_questions_and_answered_by_their_token)
{
    static struct lone_driver lone;
    lone_prepare(&lone, "127.0.0.1:7001", "1=127.0.0.1:7001,2=127.0.0.1:7002");
    memory = lone.transport->ops;
    watched = *memory;
    watched.send = watch_send;
    watched.receive = watch_receive;
    lone.transport->ops = &watched;
    lone_start(&lone);

    dgraft_time_ns now_ns = MS;
    for (; question.to == 0 && now_ns < 2000 * MS; now_ns += 10 * MS) {
        turn(lone.driver, now_ns);
    }
    cr_assert_eq(question.to, dgraft_node_set_of(2));
    cr_assert_gt(question.answers_within_ns, 0);
    cr_assert_lt(question.answers_within_ns, 2 * lone.options.core.election_timeout_ns,
                 "until it asks again, or gives up");

    cr_assert_eq(answer.to, 0);
    ask_for_vote(&lone, 9);
    turn(lone.driver, now_ns);
    cr_assert_eq(answer.to, dgraft_node_set_of(2));
    cr_assert_eq(answer.token, TOKEN);

    lone_close(&lone);
}
