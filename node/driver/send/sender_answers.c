/* Sends answers to clients. An answer that the state machine gives while it applies is kept until it has returned,
 * because another thread may be using the transport. */
#include "node/protocol/reply.h"
#include "sender_parts.h"
#include "wire/fragments/fragment_private.h"

#include <stdlib.h>
#include <string.h>

struct deferred_answer {
    struct deferred_answer *next;
    struct dgraft_address to;
    struct dgraft_client_answer answer;
    uint8_t payload[];
};

/* Returns a key for an answer's fragments. A client repeats its request while a large answer is under way, and must not
 * be sent another copy each time. The factors only mix the bits. The lowest bit is set because 0 means no key. */
static uint64_t answer_key(const struct dgraft_client_answer *answer)
{
    return ((answer->client * UINT64_C(0x9e3779b97f4a7c15) + answer->sequence) * UINT64_C(0xbf58476d1ce4e5b9)) | 1;
}

static void defer_answer(struct sender *sender, const struct dgraft_address *to,
                         const struct dgraft_client_answer *answer)
{
    struct deferred_answer *deferred = malloc(sizeof *deferred + answer->payload_bytes);
    if (deferred == NULL) {
        return; /* as if it were lost: the client repeats its request */
    }

    *deferred = (struct deferred_answer){.to = *to, .answer = *answer};
    deferred->answer.payload = deferred->payload;
    if (answer->payload_bytes > 0) {
        memcpy(deferred->payload, answer->payload, answer->payload_bytes);
    }

    (void)pthread_mutex_lock(&sender->answers_lock);
    deferred->next = sender->answers;
    sender->answers = deferred;
    (void)pthread_mutex_unlock(&sender->answers_lock);
}

/* An answer consists of its head, its payload and padding. Empty pieces are left out. */
static size_t count_pieces(const struct dgraft_client_answer *answer, size_t padding)
{
    if (answer->payload_bytes == 0) {
        return 1;
    }
    return padding == 0 ? 2 : 3;
}

/* Returns false if there is no memory for its fragments. */
static bool send_answer(struct sender *sender, const struct dgraft_address *to,
                        const struct dgraft_client_answer *answer)
{
    static const uint8_t zeros[8];
    const struct base *base = sender->base;
    const struct dgraft_frame_header header = dgraft_base_frame_header(base, 0);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const size_t head_bytes = dgraft_frame_encode_answer(&header, answer, head, &padding);
    const struct iovec pieces[3] = {{.iov_base = head, .iov_len = head_bytes},
                                    {.iov_base = (void *)(uintptr_t)answer->payload, .iov_len = answer->payload_bytes},
                                    {.iov_base = (void *)(uintptr_t)zeros, .iov_len = padding}};
    const struct dgraft_outgoing frame = {.address = *to,
                                          .class_ = DGRAFT_SEND_ONE_WAY,
                                          .pieces = pieces,
                                          .piece_count = count_pieces(answer, padding),
                                          .singly = dgraft_answer_repeats_note(&sender->repeats, to, answer)};

    dgraft_sender_spare_note_answer(sender, answer, answer_key(answer));

    /* Small answers that follow each other to one address share a datagram. Any other leaves by itself. */
    if (dgraft_shared_datagram_add(&sender->shared, sender_client_transport(sender), &frame)) {
        sender->frames_sent++;
        sender->has_sent = true;
        return true;
    }
    return !dgraft_sender_send_frame(sender, &frame, (struct frame_options){.key = answer_key(answer)}).lacks_room;
}

bool dgraft_sender_answer(struct sender *sender, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer)
{
    if (sender->base->calls.machine_runs) {
        defer_answer(sender, to, answer);
        return true;
    }
    return send_answer(sender, to, answer);
}

bool dgraft_sender_is_answering(struct sender *sender, const struct dgraft_address *to,
                                const struct dgraft_client_answer *answer)
{
    return dgraft_fragments_has_key(sender_answer_fragments(sender), sender->base->now_ns, to, answer_key(answer));
}

/* An answer without a payload is only a head, which every transport carries. Otherwise this assumes the largest
 * head. */
bool dgraft_sender_fits_datagram(const struct sender *sender, size_t payload_bytes)
{
    return payload_bytes == 0 ||
           DGRAFT_FRAME_HEAD_MAX + payload_bytes <= sender_client_transport(sender)->datagram_bytes_max;
}

size_t dgraft_sender_unacknowledged_bytes(const struct sender *sender, const struct dgraft_address *to)
{
    return dgraft_fragments_bytes_to(sender_answer_fragments(sender), to);
}

size_t dgraft_sender_outgoing_bytes(const struct sender *sender)
{
    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(sender_answer_fragments(sender), &stats);
    return stats.outgoing_bytes;
}

void dgraft_sender_cancel_answers(struct sender *sender, const struct dgraft_address *to)
{
    dgraft_fragments_cancel(sender_answer_fragments(sender), to);
}

/* The driver gives this answer itself, within a turn. So it may use the transport even while the state machine runs. */
void dgraft_sender_answer_now(struct sender *sender, const struct dgraft_request *request,
                              enum dgraft_client_result result, const char *text)
{
    const struct dgraft_client_answer answer = answer_to(&request->request, result, text, strlen(text));
    (void)send_answer(sender, &request->source, &answer);
}

/* The newest answer leaves first. The order does not matter, because each answer names its request. */
void dgraft_sender_send_deferred(struct sender *sender)
{
    (void)pthread_mutex_lock(&sender->answers_lock);
    struct deferred_answer *deferred = sender->answers;
    sender->answers = NULL;
    (void)pthread_mutex_unlock(&sender->answers_lock);
    while (deferred != NULL) {
        struct deferred_answer *next = deferred->next;
        (void)dgraft_sender_answer(sender, &deferred->to, &deferred->answer);
        free(deferred);
        deferred = next;
    }
}
