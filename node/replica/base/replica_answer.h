/* Answers to other members' requests, which may be sent long after the request. */
#ifndef REPLICA_ANSWER_H
#define REPLICA_ANSWER_H

#include <dgraft/driver.h>

#include <string.h>

static inline struct dgraft_client_answer answer_to(const struct dgraft_request *request,
                                                    enum dgraft_client_result result)
{
    return (struct dgraft_client_answer){.client = request->request.client,
                                         .sequence = request->request.sequence,
                                         .kind = request->request.kind,
                                         .result = result};
}

static inline void answer_text(struct dgraft_driver *driver, const struct dgraft_address *to,
                               struct dgraft_client_answer *answer, const char *text)
{
    answer->payload = (const uint8_t *)text;
    answer->payload_bytes = (uint32_t)strlen(text);
    dgraft_driver_answer(driver, to, answer);
}

#endif
