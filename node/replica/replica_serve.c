/* Answers requests of callers and of other members: those that start for the first time, and those of version 0.1.1,
 * which forward each command as a request (replica_top.h). */
#include "admin_status.h"
#include "driver_private.h"
#include "pair_address.h"
#include "replica_top.h"

#include <stdlib.h>
#include <string.h>

/* A request of another member that is being carried out. */
struct legacy_request {
    struct reply reply;
    struct dgraft_proposal proposal;
    struct iovec piece;
    uint8_t bytes[];
};

/* Copies a request, followed by a zero. Returns NULL if there is no memory: it will be repeated. */
static struct legacy_request *copy_request(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct legacy_request *legacy = calloc(1, sizeof *legacy + request->request.payload_bytes + 1);
    if (legacy != NULL) {
        legacy->reply = reply_to(driver, request);
        legacy->piece = (struct iovec){.iov_base = legacy->bytes, .iov_len = request->request.payload_bytes};
        if (request->request.payload_bytes > 0) {
            memcpy(legacy->bytes, request->request.payload, request->request.payload_bytes);
        }
    }
    return legacy;
}

static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct legacy_request *legacy = context;
    const struct dgraft_remembered *result = answer->remembered;
    switch (answer->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        legacy->reply.answer.index = answer->position.index;
        reply_bytes(legacy->reply, DGRAFT_CLIENT_OK, result != NULL ? result->bytes : NULL,
                    result != NULL ? result->size : 0);
        break;
    case DGRAFT_PROPOSAL_REFUSED:
        reply_not_leader(legacy->reply, 0);
        break;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        reply_text(legacy->reply, DGRAFT_CLIENT_NO_SESSION, "");
        break;
    case DGRAFT_PROPOSAL_UNKNOWN:
        reply_text(legacy->reply, DGRAFT_CLIENT_UNKNOWN, "");
        break;
    }
    free(legacy);
}

static void propose_forwarded(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    struct legacy_request *legacy = copy_request(driver, request);
    if (legacy == NULL) {
        return;
    }

    legacy->proposal = (struct dgraft_proposal){
        .context = legacy, .answered = proposal_answered, .session_token = dgraft_session_token(asked->sequence)};
    enum dgraft_status status;
    if (asked->kind == LEGACY_SESSION) {
        status = dgraft_driver_session_open(driver, &legacy->proposal, FORWARD_SESSION_NS);
    } else {
        legacy->proposal.pieces = &legacy->piece;
        legacy->proposal.piece_count = 1;
        legacy->proposal.session = asked->client;
        legacy->proposal.sequence = asked->sequence;
        status = dgraft_driver_propose(driver, &legacy->proposal);
    }
    if (status != DGRAFT_OK) {
        reply_text(legacy->reply, DGRAFT_CLIENT_BUSY, "");
        free(legacy);
    }
}

/* Callers learn the members from it, so they need it also if `admin` is off. */
static void answer_brief_status(struct reply reply)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(reply.driver, &status);
    char *text = dgraft_admin_brief_json(&(struct admin_status){
        .driver = &status, .now_ns = status.at_ns, .fingerprint = dgraft_driver_fingerprint(reply.driver)});
    reply_text(reply, text != NULL ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_BUSY, text != NULL ? text : "");
    free(text);
}

/* Objects to a member without a carrier that asks to found or join the cluster. Returns false for any other request. */
static bool object_to_udp(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const uint32_t kind = request->request.kind;
    const bool is_from_discovery = kind == REPLICA_WHO || kind == REPLICA_NEWCOMER || kind == REPLICA_JOIN ||
                                   kind == REPLICA_LEARN || kind == REPLICA_INITIAL_MEMBERS;
    if (!is_from_discovery || dgraft_pair_tag(&request->source) != PAIR_TAG_CLIENTS) {
        return false;
    }

    struct reply reply = reply_to(driver, request);
    reply.answer.index = REPLICA_OBJECTS_CARRIER;
    reply_text(reply, DGRAFT_CLIENT_BUSY, REPLICA_CARRIER_TEXT);
    return true;
}

void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct dgraft_replica *replica = context;
    if (request_is_brief_status(&request->request) && dgraft_replica_takes_calls(&replica->program) &&
        replica->driver != NULL) {
        answer_brief_status(reply_to(driver, request));
        return;
    }
    if (object_to_udp(driver, request)) {
        return;
    }

    switch (request->request.kind) {
    case CALLER_OPEN:
    case CALLER_CLOSE:
    case CALLER_SUBMIT:
    case CALLER_QUERY:
        dgraft_callers_serve(replica, driver, request);
        return;
    case REPLICA_WHO:
        dgraft_replica_answer_who(replica, driver, request);
        return;
    case REPLICA_NEWCOMER:
        dgraft_replica_answer_newcomer(replica, driver, request);
        return;
    case REPLICA_INITIAL_MEMBERS:
        dgraft_replica_answer_initial_members(driver, request);
        return;
    case REPLICA_JOIN:
    case REPLICA_LEARN:
        dgraft_replica_answer_join(replica, driver, request);
        return;
    case REPLICA_OPERATE:
        dgraft_operate_serve(replica, driver, request);
        return;
    case REPLICA_REMOVED:
        dgraft_removed_serve(driver, request);
        return;
    case LEGACY_SESSION:
    case LEGACY_COMMAND:
        if (atomic_load(&replica->leader) == replica->id) {
            propose_forwarded(driver, request);
        } else {
            reply_not_leader(reply_to(driver, request), 0);
        }
        return;
    default:
        reply_text(reply_to(driver, request), DGRAFT_CLIENT_REFUSED,
                   "this is a member of a program that uses dgraft/replica.h");
    }
}
