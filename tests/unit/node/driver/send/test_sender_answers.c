/* Large answers to a client that repeats its requests. */
#include "tests/unit/node/driver/lone_driver.h"

#include <criterion/criterion.h>

#define ANSWER_BYTES (100u * 1024)

/* A node and a client that acknowledges nothing. */
struct served {
    struct lone_driver node;
    struct dgraft_transport *client;
    int requests;
};

static void on_request(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    static const uint8_t payload[ANSWER_BYTES];
    struct served *served = context;
    const struct dgraft_client_answer answer = {.client = request->request.client,
                                                .sequence = request->request.sequence,
                                                .kind = request->request.kind,
                                                .payload = payload,
                                                .payload_bytes = sizeof payload,
                                                .result = DGRAFT_CLIENT_OK};
    served->requests++;
    dgraft_driver_answer(driver, &request->source, &answer);
}

static void open_served(struct served *served)
{
    lone_prepare(&served->node, "127.0.0.1:7001", "1=127.0.0.1:7001");
    cr_assert_eq(dgraft_memory_open(served->node.hub, "client", 1400, 100, &served->client), DGRAFT_OK);
    served->node.options.requests.context = served;
    served->node.options.requests.request = on_request;
    lone_start(&served->node);
}

static void close_served(struct served *served)
{
    served->client->ops->close(served->client);
    lone_close(&served->node);
}

/* The client sends a request, and the node answers it. Returns the memory that all answers under way use. */
static size_t memory_after(struct served *served, uint64_t sequence)
{
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    struct dgraft_driver_status status;
    const struct dgraft_frame_header header = {.cluster = served->node.driver->base.identity.cluster, .to = 1};
    const struct dgraft_client_request request = {.client = 5, .sequence = sequence, .kind = 1};
    const struct iovec piece = {head, dgraft_frame_encode_request(&header, &request, head, &padding)};
    struct dgraft_outgoing outgoing = {.class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    dgraft_memory_address("127.0.0.1:7001", &outgoing.address);
    cr_assert_eq(served->client->ops->send(served->client, &outgoing), DGRAFT_OK);
    served->node.now_ns += MS;
    dgraft_driver_turn(served->node.driver, served->node.now_ns, 0);
    dgraft_driver_status(served->node.driver, &status);
    return status.fragments.outgoing_bytes;
}

Test(driver_answers, are_queued_once_however_often_the_client_repeats_its_request)
{
    static struct served served;
    open_served(&served);
    const size_t one = memory_after(&served, 1);
    cr_assert_gt(one, ANSWER_BYTES);
    cr_assert_eq(memory_after(&served, 1), one);
    cr_assert_eq(memory_after(&served, 1), one);
    cr_assert_eq(served.requests, 3);
    cr_assert_eq(memory_after(&served, 2), 2 * one, "the answer to another request");
    close_served(&served);
}
