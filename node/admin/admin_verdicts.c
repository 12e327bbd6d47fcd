/* Remembers final answers (admin_verdicts.h). */
#include "admin_verdicts.h"

#include <stdio.h>
#include <string.h>

void dgraft_verdicts_answer(struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                            const struct dgraft_address *to, const struct dgraft_client_answer *answer)
{
    if (answer->result == DGRAFT_CLIENT_OK || (answer->result == DGRAFT_CLIENT_REFUSED && answer->index == 0)) {
        verdicts->newest = (verdicts->newest + 1) % ADMIN_VERDICTS_MAX;
        verdicts->ring[verdicts->newest] = (struct admin_verdict){.client = answer->client,
                                                                  .sequence = answer->sequence,
                                                                  .kind = answer->kind,
                                                                  .result = answer->result,
                                                                  .leader = answer->leader};
        (void)snprintf(verdicts->text, sizeof verdicts->text, "%.*s", (int)answer->payload_bytes,
                       (const char *)answer->payload);
    }
    dgraft_driver_answer(driver, to, answer);
}

bool dgraft_verdicts_repeat(const struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                            const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    for (uint32_t i = 0; i < ADMIN_VERDICTS_MAX; i++) {
        const struct admin_verdict *verdict = &verdicts->ring[i];
        if (verdict->kind != asked->kind || verdict->client != asked->client || verdict->sequence != asked->sequence) {
            continue;
        }
        const char *text = verdict->result == DGRAFT_CLIENT_OK ? ""
                           : i == verdicts->newest             ? verdicts->text
                                                   : "the leader has refused this: ask again for the reason";
        const struct dgraft_client_answer answer = {.client = asked->client,
                                                    .sequence = asked->sequence,
                                                    .kind = asked->kind,
                                                    .result = verdict->result,
                                                    .leader = verdict->leader,
                                                    .payload = (const uint8_t *)text,
                                                    .payload_bytes = (uint32_t)strlen(text)};
        dgraft_driver_answer(driver, &request->source, &answer);
        return true;
    }
    return false;
}
