/* Remembers final answers (admin_operations.h). */
#include "admin_operations.h"

#include <stdio.h>

void dgraft_verdicts_answer(struct admin_verdicts *verdicts, struct reply reply, enum dgraft_client_result result,
                            const char *text)
{
    const struct dgraft_client_answer *answer = &reply.answer;
    if (result == DGRAFT_CLIENT_OK || (result == DGRAFT_CLIENT_REFUSED && answer->index == 0)) {
        verdicts->newest = (verdicts->newest + 1) % ADMIN_VERDICTS_MAX;
        verdicts->ring[verdicts->newest] =
            (struct admin_verdict){answer->client, answer->sequence, answer->kind, result, answer->leader};
        (void)snprintf(verdicts->text, sizeof verdicts->text, "%s", text);
    }
    reply_text(reply, result, text);
}

bool dgraft_verdicts_repeat(const struct admin_verdicts *verdicts, struct reply *under_way, struct reply reply)
{
    const struct dgraft_client_answer *named = &reply.answer;
    if (under_way != NULL && under_way->driver != NULL && under_way->answer.client == named->client &&
        under_way->answer.sequence == named->sequence) {
        under_way->to = reply.to;
        return true;
    }

    for (uint32_t i = 0; i < ADMIN_VERDICTS_MAX; i++) {
        const struct admin_verdict *verdict = &verdicts->ring[i];
        if (verdict->kind == named->kind && verdict->client == named->client && verdict->sequence == named->sequence) {
            const char *reason =
                i == verdicts->newest ? verdicts->text : "the leader has refused this: ask again for the reason";
            reply.answer.leader = verdict->leader;
            reply_text(reply, verdict->result, verdict->result == DGRAFT_CLIENT_OK ? "" : reason);
            return true;
        }
    }
    return false;
}
