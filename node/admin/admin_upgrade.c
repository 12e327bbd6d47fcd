/* Answers requests to raise the version of the cluster's commands (admin_upgrade.h). */
#include "admin_upgrade.h"

#include "admin_answer.h"

#include <stdio.h>

/* Names the first member that lacks the version. Returns false if all have it by now. */
static bool explain_refusal(const struct dgraft_driver_status *status, uint32_t version, char text[DGRAFT_WHY_BYTES])
{
    for (uint32_t i = 0; i < status->members.count; i++) {
        const dgraft_node_id id = status->members.items[i].id;
        if (status->versions[i] == 0) {
            (void)snprintf(text, DGRAFT_WHY_BYTES,
                           "node %u is down, or runs dgraft 0.1: start it with a program that understands version %u, "
                           "or remove it",
                           id, version);
            return true;
        }
        if (status->versions[i] < version) {
            (void)snprintf(text, DGRAFT_WHY_BYTES,
                           "node %u understands only version %u: start it with a program that understands version %u",
                           id, status->versions[i], version);
            return true;
        }
    }
    return false;
}

static void answered(void *context, const struct dgraft_proposal_answer *said)
{
    struct admin_upgrade *upgrade = context;
    struct dgraft_driver *driver = upgrade->driver;
    struct dgraft_driver_status status;
    char text[DGRAFT_WHY_BYTES];
    const char *leader_address = admin_leader_address(driver, said->leader, &status);
    struct dgraft_client_answer answer = {.client = upgrade->request.request.client,
                                          .sequence = upgrade->request.request.sequence,
                                          .kind = DGRAFT_ADMIN_UPGRADE,
                                          .result = DGRAFT_CLIENT_BUSY,
                                          .leader = said->leader};
    const char *payload = "";
    upgrade->driver = NULL;
    if (said->fate == DGRAFT_PROPOSAL_COMMITTED) {
        answer.result = DGRAFT_CLIENT_OK;
    } else if (said->fate == DGRAFT_PROPOSAL_UNKNOWN) {
        answer.result = DGRAFT_CLIENT_UNKNOWN;
    } else if (said->reason == DGRAFT_OUTCOME_NOT_LEADER || said->reason == DGRAFT_OUTCOME_DISK) {
        answer.result = DGRAFT_CLIENT_NOT_LEADER;
        payload = leader_address;
    } else if (said->reason == DGRAFT_OUTCOME_INVALID && explain_refusal(&status, upgrade->version, text)) {
        answer.result = DGRAFT_CLIENT_REFUSED;
        payload = text;
    }
    answer.payload = (const uint8_t *)payload;
    answer.payload_bytes = (uint32_t)strlen(payload);
    dgraft_verdicts_answer(upgrade->verdicts, driver, &upgrade->request.source, &answer);
}

void dgraft_admin_upgrade(struct admin_upgrade *upgrade, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                          const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    if (asked->payload_bytes != DGRAFT_ADMIN_UPGRADE_BYTES || dgraft_get_u32(asked->payload) == 0 ||
        dgraft_get_u32(asked->payload + 4) != 0 || dgraft_get_u64(asked->payload + 8) != status.identity.cluster) {
        admin_answer_text(driver, request, DGRAFT_CLIENT_REFUSED,
                          "an upgrade's payload is a version from 1 on, and the number of this cluster");
        return;
    }
    if (dgraft_verdicts_repeat(verdicts, driver, request)) {
        return;
    }
    if (dgraft_get_u32(asked->payload) == 1 || upgrade->driver != NULL) {
        admin_answer_text(driver, request, upgrade->driver == NULL ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_BUSY, "");
        return;
    }
    *upgrade = (struct admin_upgrade){
        .driver = driver,
        .verdicts = verdicts,
        .request = {.request = {.client = asked->client, .sequence = asked->sequence}, .source = request->source},
        .version = dgraft_get_u32(asked->payload),
        .proposal = {.context = upgrade, .answered = answered}};
    if (dgraft_driver_upgrade(driver, &upgrade->proposal, upgrade->version) != DGRAFT_OK) {
        upgrade->driver = NULL;
        admin_answer_text(driver, request, DGRAFT_CLIENT_BUSY, "");
    }
}
