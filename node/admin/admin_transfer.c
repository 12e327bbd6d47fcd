/* Answers requests to transfer the leadership (admin_transfer.h). */
#include "admin_transfer.h"

#include "admin_answer.h"

#include <dgraft/advice.h>

#include <stdio.h>
#include <string.h>

static void answer(const struct admin_transfer *admin, struct dgraft_driver *driver, enum dgraft_client_result result,
                   dgraft_node_id leader, const char *text)
{
    struct dgraft_client_answer said = {.client = admin->client,
                                        .sequence = admin->sequence,
                                        .kind = DGRAFT_ADMIN_TRANSFER,
                                        .result = result,
                                        .leader = leader,
                                        .payload = (const uint8_t *)text,
                                        .payload_bytes = (uint32_t)strlen(text)};
    dgraft_verdicts_answer(admin->verdicts, driver, &admin->source, &said);
}

static void answer_leader(const struct admin_transfer *admin, struct dgraft_driver *driver, dgraft_node_id leader)
{
    struct dgraft_driver_status status;
    answer(admin, driver, DGRAFT_CLIENT_NOT_LEADER, leader, admin_leader_address(driver, leader, &status));
}

/* Answers that no node, or not the requested one, took over. The answer names the leader, which shows the client that
 * the request was understood. */
static void refuse(const struct admin_transfer *admin, struct dgraft_driver *driver, const char *anybody,
                   const char *node)
{
    char text[240];
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    if (admin->transfer.target == 0) {
        (void)snprintf(text, sizeof(text), "%s", anybody);
    } else {
        (void)snprintf(text, sizeof(text), "node %u %s", admin->transfer.target, node);
    }
    answer(admin, driver, DGRAFT_CLIENT_REFUSED, status.core.self, text);
}

static void ended(void *context, enum dgraft_outcome how, dgraft_node_id leader)
{
    struct admin_transfer *admin = context;
    struct dgraft_driver *driver = admin->driver;
    admin->driver = NULL;
    const bool deposed = leader == 0 && (how == DGRAFT_OUTCOME_EXPIRED || how == DGRAFT_OUTCOME_CHANGING);
    switch (deposed ? DGRAFT_OUTCOME_UNKNOWN : how) { /* the target may have deposed this node, and lead */
    case DGRAFT_OUTCOME_DONE:
        answer(admin, driver, DGRAFT_CLIENT_OK, leader, "");
        return;
    case DGRAFT_OUTCOME_NOT_LEADER:
    case DGRAFT_OUTCOME_DISK:
        answer_leader(admin, driver, how == DGRAFT_OUTCOME_DISK ? 0 : leader);
        return;
    case DGRAFT_OUTCOME_INVALID:
        refuse(admin, driver, "no other voter has answered lately, so none can take over",
               "cannot take over: it is not a voter");
        return;
    case DGRAFT_OUTCOME_EXPIRED:
        refuse(
            admin, driver,
            dgraft_advice("no voter took over within an election timeout",
                          "nobody took over within an election timeout; see `raftctl status`"),
            dgraft_advice(
                "did not take over within an election timeout: it is unreachable or far behind",
                "did not take over within an election timeout: it is unreachable or far behind; see `raftctl status`"));
        return;
    case DGRAFT_OUTCOME_CHANGING:
        refuse(admin, driver, "the membership changed meanwhile: try again",
               "did not take over, because the membership changed meanwhile: try again");
        return;
    case DGRAFT_OUTCOME_BUSY:
    case DGRAFT_OUTCOME_TRANSFERRING:
        answer(admin, driver, DGRAFT_CLIENT_BUSY, 0, "");
        return;
    case DGRAFT_OUTCOME_UNKNOWN:
    case DGRAFT_OUTCOME_LOST:
    case DGRAFT_OUTCOME_TOO_LARGE:
    case DGRAFT_OUTCOME_BEHIND:
        break;
    }
    answer(admin, driver, DGRAFT_CLIENT_UNKNOWN, 0, "");
}

/* Answers a request that was meant for another leadership, or for a time before the last transfer. Returns false if it
 * is not outdated. */
static bool answer_outdated(const struct admin_transfer *next, struct dgraft_driver *driver,
                            const struct dgraft_client_request *asked)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    if (asked->payload_bytes != DGRAFT_ADMIN_TRANSFER_BYTES || status.core.role != DGRAFT_ROLE_LEADER ||
        (dgraft_get_u64(asked->payload + 8) == status.core.term &&
         dgraft_get_u32(asked->payload + 4) == next->transfers)) {
        return false;
    }
    struct dgraft_client_answer said = {.client = next->client,
                                        .sequence = next->sequence,
                                        .kind = DGRAFT_ADMIN_TRANSFER,
                                        .result = DGRAFT_CLIENT_REFUSED,
                                        .index = status.core.term};
    static const char why[] = "leadership has changed since this was asked: look who leads, and ask again";
    if (next->transfer.target == status.core.self) {
        said.result = DGRAFT_CLIENT_OK;
        said.leader = status.core.self;
    } else {
        said.payload = (const uint8_t *)why;
        said.payload_bytes = sizeof(why) - 1;
    }
    dgraft_driver_answer(driver, &next->source, &said);
    return true;
}

static bool transfer_valid(const struct dgraft_client_request *asked)
{
    if (asked->payload_bytes != DGRAFT_ADMIN_TRANSFER_BYTES &&
        asked->payload_bytes != DGRAFT_ADMIN_TRANSFER_ANY_BYTES) {
        return false;
    }
    return dgraft_get_u32(asked->payload) <= DGRAFT_NODE_ID_MAX &&
           (asked->payload_bytes == DGRAFT_ADMIN_TRANSFER_BYTES || dgraft_get_u32(asked->payload + 4) == 0);
}

void dgraft_admin_transfer(struct admin_transfer *admin, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                           const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    const bool same = admin->client == asked->client && admin->sequence == asked->sequence;
    if (same && admin->driver != NULL) {
        admin->source = request->source; /* a retry: the transfer is under way */
        return;
    }
    if (dgraft_verdicts_repeat(verdicts, driver, request)) {
        return;
    }
    struct admin_transfer next = {.verdicts = verdicts,
                                  .client = asked->client,
                                  .sequence = asked->sequence,
                                  .source = request->source,
                                  .transfers = admin->transfers};
    if (!transfer_valid(asked)) {
        answer(&next, driver, DGRAFT_CLIENT_REFUSED, 0,
               "a transfer's payload is a node id, a number of transfers and a term");
        return;
    }
    if (admin->driver != NULL) {
        answer(&next, driver, DGRAFT_CLIENT_BUSY, 0, "");
        return;
    }
    next.transfer =
        (struct dgraft_transfer){.context = admin, .target = dgraft_get_u32(asked->payload), .ended = ended};
    if (answer_outdated(&next, driver, asked)) {
        return;
    }
    next.driver = driver;
    next.transfers++;
    *admin = next;
    enum dgraft_status status = dgraft_driver_transfer(driver, &admin->transfer);
    if (status != DGRAFT_OK) {
        admin->driver = NULL;
        answer(admin, driver, status == DGRAFT_STATUS_BUSY ? DGRAFT_CLIENT_BUSY : DGRAFT_CLIENT_NOT_LEADER, 0, "");
    }
}
