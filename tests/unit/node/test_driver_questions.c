/* Requests for votes leave as questions, and their answers by the token that the question came with. */
#include "driver_top.h"
#include "temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS    UINT64_C(1000000)
#define TOKEN 77

/* A carrier in memory that notes the newest question and answer, and gives a token to what comes. */
static struct dgraft_transport_ops watched;
static const struct dgraft_transport_ops *memory;
static struct dgraft_outgoing question;
static struct dgraft_outgoing answer;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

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

static void ask_for_vote(const struct dgraft_driver *driver, struct dgraft_memory_hub *hub, dgraft_term term)
{
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const struct dgraft_frame_header header = {.cluster = driver->base.identity.cluster, .to = dgraft_node_set_of(1)};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_VOTE_REQUEST, .from = 2, .term = term};
    message.u.vote_request = (struct dgraft_vote_request){.term = term, .last = {.index = 1000, .term = term - 1}};
    dgraft_memory_address("127.0.0.1:7002", &from);
    dgraft_memory_address("127.0.0.1:7001", &to);
    dgraft_memory_hub_inject(hub, &from, &to, head, dgraft_frame_encode(&header, &message, NULL, 0, head));
}

Test(driver_questions, votes_are_asked_for_as_questions_and_answered_by_their_token)
{
    char directory[] = "questions-XXXXXX";
    struct dgraft_why why = {.text = ""};
    struct dgraft_transport *transport = NULL;
    struct dgraft_driver *driver = NULL;
    struct dgraft_memory_hub *hub = dgraft_memory_hub_open(NULL, NULL);
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "test", 1, "1=127.0.0.1:7001,2=127.0.0.1:7002", &why), DGRAFT_OK);
    cr_assert_eq(dgraft_memory_open(hub, "127.0.0.1:7001", 1400, 100, &transport), DGRAFT_OK);
    memory = transport->ops;
    watched = *memory;
    watched.send = watch_send;
    watched.receive = watch_receive;
    transport->ops = &watched;
    struct dgraft_driver_options options = {
        .fs = dgraft_fs_posix(), .directory = directory, .transport = transport, .machine = {.apply = apply}};
    dgraft_config_defaults(&options.core, 1);
    cr_assert_eq(dgraft_driver_open(&options, MS, &driver, &why), DGRAFT_OK, "%s", why.text);

    dgraft_time_ns now_ns = MS;
    for (; question.to == 0 && now_ns < 2000 * MS; now_ns += 10 * MS) {
        turn(driver, now_ns);
    }
    cr_assert_eq(question.to, dgraft_node_set_of(2));
    cr_assert_gt(question.answers_within_ns, 0);
    cr_assert_lt(question.answers_within_ns, 2 * options.core.election_timeout_ns, "until it asks again, or gives up");

    cr_assert_eq(answer.to, 0);
    ask_for_vote(driver, hub, 9);
    turn(driver, now_ns);
    cr_assert_eq(answer.to, dgraft_node_set_of(2));
    cr_assert_eq(answer.token, TOKEN);

    dgraft_driver_close(driver);
    transport->ops->close(transport);
    dgraft_memory_hub_close(hub);
    temp_directory_remove(directory);
}
