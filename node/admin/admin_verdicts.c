/* Remembers final answers (admin_operations.h). */
#include "admin_operations.h"

#include "wire/posix/min_max.h"

#include <stdio.h>

#define NO_REASON_TEXT "the leader has refused this: ask again for the reason"

/* Returns the place of a member's refusals in `forgotten`; -1 for a client, whose number has the highest bit set. */
static int place_of_sender(uint64_t client)
{
    const dgraft_node_id id = (uint8_t)client;
    return client >> 63 == 0 && dgraft_node_id_valid(id) ? (int)id - 1 : -1;
}

static void note_forgotten(struct admin_verdicts *verdicts, const struct admin_verdict *verdict)
{
    const int place = place_of_sender(verdict->client);
    if (verdict->result != DGRAFT_CLIENT_REFUSED || place < 0) {
        return;
    }

    struct admin_forgotten *forgotten = &verdicts->forgotten[place];
    if (forgotten->client < verdict->client) { /* the requests of earlier terms are no longer served */
        *forgotten = (struct admin_forgotten){verdict->client, verdict->sequence, verdict->sequence};
    } else if (forgotten->client == verdict->client) {
        forgotten->lowest = dgraft_min(forgotten->lowest, verdict->sequence);
        forgotten->highest = dgraft_max(forgotten->highest, verdict->sequence);
    }
}

static bool may_be_forgotten(const struct admin_verdicts *verdicts, const struct dgraft_client_answer *named)
{
    const int place = place_of_sender(named->client);
    if (place < 0) {
        return false;
    }

    const struct admin_forgotten *forgotten = &verdicts->forgotten[place];
    return forgotten->client == named->client && named->sequence >= forgotten->lowest &&
           named->sequence <= forgotten->highest;
}

static struct admin_verdict *remember_verdict(struct admin_verdicts *verdicts,
                                              const struct dgraft_client_answer *answer,
                                              enum dgraft_client_result result, const char *text)
{
    verdicts->newest = (verdicts->newest + 1) % ADMIN_VERDICTS_MAX;
    struct admin_verdict *verdict = &verdicts->ring[verdicts->newest];
    note_forgotten(verdicts, verdict);

    *verdict = (struct admin_verdict){answer->client, answer->sequence, answer->kind, result, answer->leader, false};
    (void)snprintf(verdicts->text, sizeof verdicts->text, "%s", text);
    return verdict;
}

/* The text of a lasting refusal is sent with its zero byte (admin_payload.h). */
static void send_verdict(struct reply reply, const struct admin_verdict *verdict, const char *text)
{
    reply.answer.leader = verdict->leader;
    reply_bytes(reply, verdict->result, text, strlen(text) + (verdict->is_lasting ? 1 : 0));
}

void dgraft_verdicts_answer(struct admin_verdicts *verdicts, struct reply reply, enum dgraft_client_result result,
                            const char *text)
{
    if (result == DGRAFT_CLIENT_OK || (result == DGRAFT_CLIENT_REFUSED && reply.answer.index == 0)) {
        (void)remember_verdict(verdicts, &reply.answer, result, text);
    }
    reply_text(reply, result, text);
}

void dgraft_verdicts_reject(struct admin_verdicts *verdicts, struct reply reply, const char *text)
{
    struct admin_verdict *verdict = remember_verdict(verdicts, &reply.answer, DGRAFT_CLIENT_REFUSED, text);
    verdict->is_lasting = true;
    send_verdict(reply, verdict, text);
}

bool dgraft_verdicts_repeat(const struct admin_verdicts *verdicts, struct reply *under_way, struct reply reply)
{
    const struct dgraft_client_answer *named = &reply.answer;
    if (under_way->driver != NULL && under_way->answer.client == named->client &&
        under_way->answer.sequence == named->sequence) {
        under_way->to = reply.to;
        return true;
    }

    for (uint32_t i = 0; i < ADMIN_VERDICTS_MAX; i++) {
        const struct admin_verdict *verdict = &verdicts->ring[i];
        if (verdict->kind == named->kind && verdict->client == named->client && verdict->sequence == named->sequence) {
            const char *reason = i == verdicts->newest ? verdicts->text : NO_REASON_TEXT;
            send_verdict(reply, verdict, verdict->result == DGRAFT_CLIENT_OK ? "" : reason);
            return true;
        }
    }

    if (may_be_forgotten(verdicts, named)) {
        reply_text(reply, DGRAFT_CLIENT_REFUSED,
                   "the leader has refused later requests of this member: make the call again, or on another member");
        return true;
    }
    return false;
}
