/* Carries out operators' requests to change the members (admin_change.h). */
#include "admin_change.h"

#include "admin_answer.h"

#include <string.h>

static void answer(const struct admin_change *change, struct dgraft_driver *driver, enum dgraft_client_result result,
                   dgraft_node_id leader, const char *text)
{
    struct dgraft_client_answer said = {.client = change->client,
                                        .sequence = change->sequence,
                                        .kind = DGRAFT_ADMIN_CHANGE,
                                        .result = result,
                                        .leader = leader,
                                        .index = change->outdated ? 1 : 0,
                                        .payload = (const uint8_t *)text,
                                        .payload_bytes = (uint32_t)strlen(text)};
    dgraft_verdicts_answer(change->verdicts, driver, &change->source, &said);
}

static void answer_not_leader(const struct admin_change *change, struct dgraft_driver *driver, dgraft_node_id leader)
{
    struct dgraft_driver_status status;
    answer(change, driver, DGRAFT_CLIENT_NOT_LEADER, leader, admin_leader_address(driver, leader, &status));
}

/* Returns the result for a client: BUSY if it should try again soon, REFUSED with a sentence if trying again is
 * useless. */
static enum dgraft_client_result result_of(const struct dgraft_change_answer *said)
{
    if (said->fate == DGRAFT_PROPOSAL_COMMITTED) {
        return DGRAFT_CLIENT_OK;
    }
    if (said->fate == DGRAFT_PROPOSAL_UNKNOWN) {
        return DGRAFT_CLIENT_UNKNOWN;
    }
    const bool passes = said->reason == DGRAFT_OUTCOME_CHANGING || said->reason == DGRAFT_OUTCOME_TRANSFERRING;
    return passes ? DGRAFT_CLIENT_BUSY : DGRAFT_CLIENT_REFUSED;
}

static void answered(void *context, const struct dgraft_change_answer *said)
{
    struct admin_change *change = context;
    struct dgraft_driver *driver = change->driver;
    change->driver = NULL;
    if (said->fate == DGRAFT_PROPOSAL_REFUSED &&
        (said->reason == DGRAFT_OUTCOME_NOT_LEADER || said->reason == DGRAFT_OUTCOME_DISK)) {
        answer_not_leader(change, driver, said->reason == DGRAFT_OUTCOME_DISK ? 0 : said->leader);
        return;
    }
    change->outdated = said->outdated;
    answer(change, driver, result_of(said), said->leader, said->why != NULL ? said->why : "");
}

/* Reads what follows the address: nothing in requests of older clients. Returns false if it is malformed. */
static bool parse_tail(const uint8_t *tail, size_t bytes, struct dgraft_change *change)
{
    if (bytes == 0) {
        return true;
    }
    if (bytes != DGRAFT_ADMIN_CHANGE_TAIL_BYTES || tail[0] != 0 || (tail[1] & ~DGRAFT_ADMIN_CHANGE_FORCE) != 0 ||
        tail[2] != 0 || tail[3] != 0) {
        return false;
    }
    change->force = (tail[1] & DGRAFT_ADMIN_CHANGE_FORCE) != 0;
    change->membership_checksum = dgraft_get_u32(tail + 4);
    change->membership = dgraft_get_u64(tail + 8);
    return change->membership != 0;
}

/* Reads the request into *next. Returns false if it is malformed. */
static bool parse(const struct dgraft_client_request *asked, struct admin_change *next)
{
    if (asked->payload_bytes < DGRAFT_ADMIN_CHANGE_HEAD_BYTES) {
        return false;
    }
    const char *address = (const char *)asked->payload + DGRAFT_ADMIN_CHANGE_HEAD_BYTES;
    const size_t rest = asked->payload_bytes - DGRAFT_ADMIN_CHANGE_HEAD_BYTES;
    const size_t address_bytes = strnlen(address, rest);
    const uint32_t kind = dgraft_get_u32(asked->payload);
    if (address_bytes >= sizeof(next->address) || kind < DGRAFT_CHANGE_ADD_LEARNER || kind > DGRAFT_CHANGE_MOVE ||
        (kind == DGRAFT_CHANGE_MOVE && address_bytes == 0)) {
        return false;
    }
    memcpy(next->address, address, address_bytes);
    next->change = (struct dgraft_change){.kind = (enum dgraft_change_kind)kind,
                                          .member = dgraft_get_u32(asked->payload + 4),
                                          .store = dgraft_get_u64(asked->payload + 8),
                                          .answered = answered};
    return parse_tail((const uint8_t *)address + address_bytes, rest - address_bytes, &next->change);
}

void dgraft_admin_change(struct admin_change *change, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                         const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    const bool same = change->client == asked->client && change->sequence == asked->sequence;
    if (same && change->driver != NULL) {
        change->source = request->source; /* a retry: the change is under way */
        return;
    }
    if (dgraft_verdicts_repeat(verdicts, driver, request)) {
        return;
    }
    struct admin_change next = {
        .verdicts = verdicts, .client = asked->client, .sequence = asked->sequence, .source = request->source};
    if (!parse(asked, &next)) {
        answer(&next, driver, DGRAFT_CLIENT_REFUSED, 0,
               "a change's payload is its kind, a node id, a store, an address and the members that it is meant for");
        return;
    }
    if (change->driver != NULL) {
        answer(&next, driver, DGRAFT_CLIENT_BUSY, 0, "");
        return;
    }
    next.driver = driver;
    *change = next;
    change->change.context = change;
    change->change.address = change->address;
    if (dgraft_driver_change(driver, &change->change) != DGRAFT_OK) {
        change->driver = NULL;
        answer(change, driver, DGRAFT_CLIENT_NOT_LEADER, 0, "");
    }
}
