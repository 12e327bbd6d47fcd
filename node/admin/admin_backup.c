/* Answers BACKUP (backup_request.h), and its older form, which only has an offset (dgraft/admin.h). */
#include "admin_backup.h"

#include "backup_request.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

static void refuse_backup(struct reply reply, enum dgraft_status status, const char *text)
{
    const bool passes = status == DGRAFT_STATUS_NOT_LEADER || status == DGRAFT_STATUS_BUSY;
    reply.answer.index = passes                                ? BACKUP_REFUSAL_NOT_NOW
                         : status == DGRAFT_STATUS_GONE        ? BACKUP_REFUSAL_GONE
                         : status == DGRAFT_STATUS_UNSUPPORTED ? BACKUP_REFUSAL_NEVER
                                                               : BACKUP_REFUSAL_FAILED;
    reply_text(reply, DGRAFT_CLIENT_REFUSED, text);
}

/* Carries out a request that has a ticket. Returns OK, or why it is refused. */
static enum dgraft_status take_step(struct dgraft_driver *driver, const struct dgraft_client_request *asked,
                                    struct backup_piece *piece, struct dgraft_why *why)
{
    const uint64_t ticket = dgraft_get_u64(asked->payload + 8);
    const uint32_t step = dgraft_get_u32(asked->payload + 20);
    const uint64_t id = asked->client ^ ticket;
    const bool begins = step >= BACKUP_FROM_DISK && step <= BACKUP_EVEN_DIVERGED;
    enum dgraft_status status = DGRAFT_OK;
    if (step == BACKUP_STEP_END) {
        dgraft_driver_backup_end(driver, id);
        piece->size = 0;
        return DGRAFT_OK;
    }
    if (!begins && step != BACKUP_STEP_READ) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "this step of a backup is unknown");
    }
    if (begins && dgraft_driver_backup_clock(driver) - (ticket - 1) < BACKUP_TICKET_NS) {
        status = dgraft_driver_backup_begin(driver, id, (enum backup_method)step, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    status = dgraft_driver_backup_read(driver, id, piece, why);
    return status == DGRAFT_STATUS_BUSY ? DGRAFT_OK : status;
}

static void answer_kept(struct reply reply, const struct dgraft_client_request *request, uint8_t *answer)
{
    const uint8_t *payload = request->payload;
    const uint64_t ticket = dgraft_get_u64(payload + 8);
    const uint32_t size = ticket != 0 ? dgraft_get_u32(payload + 16) : 0;
    struct dgraft_why why = {.text = ""};
    struct backup_piece piece = {.offset = dgraft_get_u64(payload),
                                 .bytes = answer + BACKUP_ANSWER_BYTES,
                                 .size = dgraft_min_size(size, DGRAFT_ADMIN_BACKUP_BYTES_MAX)};
    const enum dgraft_status status = ticket != 0 ? take_step(reply.driver, request, &piece, &why) : DGRAFT_OK;
    if (status != DGRAFT_OK) {
        refuse_backup(reply, status, why.text);
        return;
    }

    dgraft_put_u64(answer, piece.index);
    dgraft_put_u64(answer + 8, piece.file_bytes);
    dgraft_put_u64(answer + 16, piece.progress);
    dgraft_put_u64(answer + 24, ticket != 0 ? ticket : dgraft_driver_backup_clock(reply.driver) + 1);
    reply_bytes(reply, DGRAFT_CLIENT_OK, answer, BACKUP_ANSWER_BYTES + piece.size);
}

static void answer_newest(struct reply reply, const struct dgraft_client_request *request, uint8_t *answer)
{
    struct dgraft_why why = {.text = ""};
    dgraft_index index = 0;
    size_t got = 0;
    const enum dgraft_status status = dgraft_driver_copy_snapshot(reply.driver, dgraft_get_u64(request->payload),
                                                                  answer + DGRAFT_ADMIN_BACKUP_HEAD_BYTES,
                                                                  DGRAFT_ADMIN_BACKUP_BYTES_MAX, &got, &index, &why);
    if (status == DGRAFT_OK || status == DGRAFT_STATUS_GONE) {
        dgraft_put_u64(answer, index);
        reply_bytes(reply, DGRAFT_CLIENT_OK, answer, DGRAFT_ADMIN_BACKUP_HEAD_BYTES + got);
    } else {
        reply_text(reply, DGRAFT_CLIENT_REFUSED, why.text);
    }
}

void dgraft_admin_backup(struct reply reply, const struct dgraft_client_request *request)
{
    const uint32_t payload_bytes = request->payload_bytes;
    if (payload_bytes != 8 && payload_bytes != BACKUP_REQUEST_BYTES) {
        reply_text(reply, DGRAFT_CLIENT_REFUSED, "a backup's payload has 8 or 24 bytes");
        return;
    }
    uint8_t *answer = malloc(BACKUP_ANSWER_BYTES + DGRAFT_ADMIN_BACKUP_BYTES_MAX);
    if (answer != NULL) { /* otherwise the client repeats its request */
        (payload_bytes == 8 ? answer_newest : answer_kept)(reply, request, answer);
    }
    free(answer);
}
