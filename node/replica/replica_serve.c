/* Answers requests of other members: those that start for the first time, and those of version 0.1.1, which forward
 * each command as a request (replica_top.h). */
#include "driver_private.h"
#include "replica_top.h"

#include <stdlib.h>
#include <string.h>

/* A request of another member that is being carried out. */
struct served {
    struct reply reply;
    struct dgraft_proposal proposal;
    struct iovec piece;
    uint8_t bytes[];
};

/* Copies a request, followed by a zero. Returns NULL if there is no memory: it will be repeated. */
static struct served *serve_later(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct served *served = calloc(1, sizeof *served + request->request.payload_bytes + 1);
    if (served != NULL) {
        served->reply = reply_to(driver, request);
        served->piece = (struct iovec){.iov_base = served->bytes, .iov_len = request->request.payload_bytes};
        if (request->request.payload_bytes > 0) {
            memcpy(served->bytes, request->request.payload, request->request.payload_bytes);
        }
    }
    return served;
}

static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct served *served = context;
    const struct dgraft_remembered *result = answer->remembered;
    switch (answer->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        served->reply.answer.index = answer->position.index;
        reply_bytes(served->reply, DGRAFT_CLIENT_OK, result != NULL ? result->bytes : NULL,
                    result != NULL ? result->size : 0);
        break;
    case DGRAFT_PROPOSAL_REFUSED:
        reply_not_leader(served->reply, 0);
        break;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        reply_text(served->reply, DGRAFT_CLIENT_NO_SESSION, "");
        break;
    case DGRAFT_PROPOSAL_UNKNOWN:
        reply_text(served->reply, DGRAFT_CLIENT_UNKNOWN, "");
        break;
    }
    free(served);
}

static void propose(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    struct served *served = serve_later(driver, request);
    if (served == NULL) {
        return;
    }
    served->proposal = (struct dgraft_proposal){
        .context = served, .answered = proposal_answered, .session_token = dgraft_session_token(asked->sequence)};
    enum dgraft_status status;
    if (asked->kind == LEGACY_SESSION) {
        status = dgraft_driver_session_open(driver, &served->proposal, FORWARD_SESSION_NS);
    } else {
        served->proposal.pieces = &served->piece;
        served->proposal.piece_count = 1;
        served->proposal.session = asked->client;
        served->proposal.sequence = asked->sequence;
        status = dgraft_driver_propose(driver, &served->proposal);
    }
    if (status != DGRAFT_OK) {
        reply_text(served->reply, DGRAFT_CLIENT_BUSY, "");
        free(served);
    }
}

void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct dgraft_replica *replica = context;
    switch (request->request.kind) {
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
            propose(driver, request);
        } else {
            reply_not_leader(reply_to(driver, request), 0);
        }
        return;
    default:
        reply_text(reply_to(driver, request), DGRAFT_CLIENT_REFUSED,
                   "this is a member of a program that uses dgraft/replica.h");
    }
}
