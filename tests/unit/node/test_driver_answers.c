/* Large answers to a client that repeats its requests. */
#include "driver_top.h"
#include "temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS           UINT64_C(1000000)
#define ANSWER_BYTES (100u * 1024)

/* A node and a client that acknowledges nothing. */
struct served {
    char directory[64];
    struct dgraft_memory_hub *hub;
    struct dgraft_transport *transport;
    struct dgraft_transport *client;
    struct dgraft_driver *driver;
    dgraft_time_ns now_ns;
    int requests;
};

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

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
    struct dgraft_why why = {.text = ""};
    (void)snprintf(served->directory, sizeof served->directory, "driver-test-XXXXXX");
    temp_directory_make(served->directory);
    cr_assert_eq(dgraft_node_format(served->directory, "test", 1, "1=127.0.0.1:7001", &why), DGRAFT_OK, "%s", why.text);
    served->hub = dgraft_memory_hub_open(NULL, NULL);
    cr_assert_eq(dgraft_memory_open(served->hub, "127.0.0.1:7001", 1400, 100, &served->transport), DGRAFT_OK);
    cr_assert_eq(dgraft_memory_open(served->hub, "client", 1400, 100, &served->client), DGRAFT_OK);
    served->now_ns = MS;
    struct dgraft_driver_options options = {.fs = dgraft_fs_posix(),
                                            .directory = served->directory,
                                            .transport = served->transport,
                                            .requests = {.context = served, .request = on_request},
                                            .machine = {.context = served, .apply = apply}};
    dgraft_config_defaults(&options.core, 1);
    cr_assert_eq(dgraft_driver_open(&options, served->now_ns, &served->driver, &why), DGRAFT_OK, "%s", why.text);
}

static void close_served(struct served *served)
{
    dgraft_driver_close(served->driver);
    served->transport->ops->close(served->transport);
    served->client->ops->close(served->client);
    dgraft_memory_hub_close(served->hub);
    temp_directory_remove(served->directory);
}

/* The client sends a request, and the node answers it. Returns the memory that all answers under way use. */
static size_t memory_after(struct served *served, uint64_t sequence)
{
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    struct dgraft_driver_status status;
    const struct dgraft_frame_header header = {.cluster = served->driver->base.identity.cluster, .to = 1};
    const struct dgraft_client_request request = {.client = 5, .sequence = sequence, .kind = 1};
    const struct iovec piece = {head, dgraft_frame_encode_request(&header, &request, head, &padding)};
    struct dgraft_outgoing outgoing = {.class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    dgraft_memory_address("127.0.0.1:7001", &outgoing.address);
    cr_assert_eq(served->client->ops->send(served->client, &outgoing), DGRAFT_OK);
    served->now_ns += MS;
    dgraft_driver_turn(served->driver, served->now_ns, 0);
    dgraft_driver_status(served->driver, &status);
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
