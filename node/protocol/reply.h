/* Builds and sends the answer to a client's request, at once or long after it has arrived. */
#ifndef DGRAFT_NODE_REPLY_H
#define DGRAFT_NODE_REPLY_H

#include <dgraft/driver.h>

#include <string.h>

struct reply {
    struct dgraft_driver *driver;
    struct dgraft_address to;
    struct dgraft_client_answer answer; /* names the request. The owner may set `leader` and `index` */
};

/* Returns an answer for code that sends it without dgraft_driver_answer. It has a view of the bytes. */
static inline struct dgraft_client_answer answer_to(const struct dgraft_client_request *request,
                                                    enum dgraft_client_result result, const void *bytes, size_t size)
{
    return (struct dgraft_client_answer){.client = request->client,
                                         .sequence = request->sequence,
                                         .kind = request->kind,
                                         .result = result,
                                         .payload = bytes,
                                         .payload_bytes = (uint32_t)size};
}

static inline struct reply reply_to(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    return (struct reply){driver, request->source, answer_to(&request->request, DGRAFT_CLIENT_OK, NULL, 0)};
}

/* The bytes are borrowed. */
static inline void reply_bytes(struct reply reply, enum dgraft_client_result result, const void *bytes, size_t size)
{
    reply.answer.result = result;
    reply.answer.payload = bytes;
    reply.answer.payload_bytes = (uint32_t)size;
    dgraft_driver_answer(reply.driver, &reply.to, &reply.answer);
}

static inline void reply_text(struct reply reply, enum dgraft_client_result result, const char *text)
{
    reply_bytes(reply, result, text, strlen(text));
}

/* Names the leader, and its address if that is known. With leader 0 the client asks another server. */
static inline void reply_not_leader(struct reply reply, dgraft_node_id leader)
{
    struct dgraft_driver_status status;
    const struct dgraft_member *member = NULL;
    if (leader != 0) {
        dgraft_driver_status(reply.driver, &status);
        member = dgraft_members_find(&status.members, leader);
    }
    reply.answer.leader = leader;
    reply_text(reply, DGRAFT_CLIENT_NOT_LEADER, member != NULL ? member->address : "");
}

#endif
