/* Any requests arrive at the module that answers raftctl. The input is a series of steps:
 *
 *   1 byte   the kind (bits 0 to 3), the sequence (4 to 5), and whether what is under way ends first (6)
 *   1 byte   how it ends
 *   1 byte   size; then the payload, which is also the name of the cluster
 *
 * The status is valid JSON whatever that name is, and the driver gets only well-formed changes and transfers. */
#include "tests/fuzz/support/exact_copy.h"
#include "tests/unit/node/admin/fake_driver.h"

#include <dgraft/admin.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static void end_requests(struct dgraft_driver *driver, unsigned how)
{
    const enum dgraft_outcome outcome = (enum dgraft_outcome)(1 + (how & 15) % DGRAFT_OUTCOME_EXPIRED);
    struct dgraft_transfer *transfer = driver->transfer;
    struct dgraft_change *change = driver->change;
    driver->transfer = NULL;
    driver->change = NULL;
    if (transfer != NULL) {
        require(transfer->target <= DGRAFT_NODE_ID_MAX);
        transfer->ended(transfer->context, outcome, 1);
    }
    if (change != NULL) {
        const struct dgraft_change_answer answer = {.fate = (enum dgraft_proposal_fate)(1 + (how >> 4) % 3),
                                                    .reason = outcome};
        require(change->kind >= DGRAFT_CHANGE_ADD_LEARNER && change->kind <= DGRAFT_CHANGE_MOVE);
        require(strlen(change->address) < DGRAFT_ADDRESS_TEXT_BYTES);
        change->answered(change->context, &answer);
    }
}

static void ask(struct dgraft_admin *admin, struct dgraft_driver *driver, unsigned what, const uint8_t *data,
                size_t size)
{
    uint8_t *payload = exact_copy(data, size);
    char *name = driver->status.identity.cluster_name;
    memset(name, 0, sizeof driver->status.identity.cluster_name);
    memcpy(name, data, size < sizeof driver->status.identity.cluster_name ? size : 0);
    const struct dgraft_request request = {.request = {.client = 1,
                                                       .sequence = what >> 4 & 3,
                                                       .kind = what & 15,
                                                       .payload = payload,
                                                       .payload_bytes = (uint32_t)size}};
    const struct dgraft_request_handler handler = dgraft_admin_handler(admin);
    fake_driver_clear(driver);
    handler.request(handler.context, driver, &request);
    free(payload);
    if (request.request.kind == DGRAFT_ADMIN_STATUS) {
        require(driver->answer_count == 1);
        json_t *json = json_loads((const char *)driver->answers[0].payload, JSON_REJECT_DUPLICATES, NULL);
        require(json != NULL);
        json_decref(json);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dgraft_driver *driver = calloc(1, sizeof *driver);
    struct dgraft_admin *admin = dgraft_admin_new(&(struct dgraft_admin_options){.clock = NULL});
    require(driver != NULL && admin != NULL);
    driver->status.core.role = DGRAFT_ROLE_LEADER;
    driver->status.core.snapshot.position.index = 1;
    driver->snapshot_bytes = 100;
    for (size_t at = 0; at + 3 <= size && data[at + 2] <= size - at - 3; at += 3u + data[at + 2]) {
        if ((data[at] & 64) != 0) {
            end_requests(driver, data[at + 1]);
        }
        ask(admin, driver, data[at], data + at + 3, data[at + 2]);
    }
    end_requests(driver, 0);
    dgraft_admin_free(admin);
    fake_driver_clear(driver);
    free(driver);
    return 0;
}
