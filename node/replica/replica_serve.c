/* Answers requests of callers and of other members (replica_top.h). */
#include "node/admin/admin_status.h"
#include "node/driver/private/driver_private.h"
#include "replica_top.h"
#include "wire/transport/nng/pair_address.h"

#include <stdlib.h>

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
    reply_text(reply, DGRAFT_CLIENT_BUSY, "");
    return true;
}

void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct dgraft_replica *replica = context;
    if (request_is_brief_status(&request->request) && dgraft_replica_takes_calls(replica) && replica->driver != NULL) {
        answer_brief_status(reply_to(driver, request));
        return;
    }
    if (object_to_udp(driver, request)) {
        return;
    }

    switch (request->request.kind) {
    case CALLER_OPEN:
    case CALLER_OPEN_EXTRA:
    case CALLER_CLOSE:
    case CALLER_SUBMIT:
    case CALLER_QUERY:
        dgraft_callers_serve(replica, driver, request);
        return;
    case FEED_EVENTS:
        dgraft_driver_take_feed_request(driver, request, replica->name);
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
    default:
        reply_text(reply_to(driver, request), DGRAFT_CLIENT_REFUSED,
                   "this is a member of a program that uses dgraft/replica.h");
    }
}
