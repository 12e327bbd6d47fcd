/* Answers requests of other members (replica_state.h). */
#include "driver_private.h"
#include "replica_state.h"

#include <dgraft/record.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The position of the initial list of members, with which each log begins. It is never superseded. The first election
 * has a later term. */
#define INITIAL_INDEX 1u
#define INITIAL_TERM  1u

/* A request of another member that is being carried out. */
struct served {
    struct dgraft_driver *driver;
    struct dgraft_address source;
    struct dgraft_client_answer answer; /* identifies the request */
    struct dgraft_proposal proposal;
    struct dgraft_change change;
    struct iovec piece;
    uint8_t bytes[];
};

static struct dgraft_client_answer answer_to(const struct dgraft_request *request, enum dgraft_client_result result)
{
    return (struct dgraft_client_answer){.client = request->request.client,
                                         .sequence = request->request.sequence,
                                         .kind = request->request.kind,
                                         .result = result};
}

static void answer_text(struct dgraft_driver *driver, const struct dgraft_address *to,
                        struct dgraft_client_answer *answer, const char *text)
{
    answer->payload = (const uint8_t *)text;
    answer->payload_bytes = (uint32_t)strlen(text);
    dgraft_driver_answer(driver, to, answer);
}

/* Copies a request, followed by a zero. Returns NULL if there is no memory: it will be repeated. */
static struct served *serve_later(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    struct served *served = calloc(1, sizeof *served + request->request.payload_bytes + 1);
    if (served != NULL) {
        served->driver = driver;
        served->source = request->source;
        served->answer = answer_to(request, DGRAFT_CLIENT_BUSY);
        served->piece = (struct iovec){.iov_base = served->bytes, .iov_len = request->request.payload_bytes};
        if (request->request.payload_bytes > 0) {
            memcpy(served->bytes, request->request.payload, request->request.payload_bytes);
        }
    }
    return served;
}

static void served_end(struct served *served, enum dgraft_client_result result)
{
    served->answer.result = result;
    dgraft_driver_answer(served->driver, &served->source, &served->answer);
    free(served);
}

static void proposal_answered(void *context, const struct dgraft_proposal_answer *reply)
{
    struct served *served = context;
    switch (reply->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        served->answer.index = reply->position.index;
        if (reply->remembered != NULL) {
            served->answer.payload = reply->remembered->bytes;
            served->answer.payload_bytes = reply->remembered->size;
        }
        served_end(served, DGRAFT_CLIENT_OK);
        return;
    case DGRAFT_PROPOSAL_REFUSED:
        served_end(served, DGRAFT_CLIENT_NOT_LEADER);
        return;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        served_end(served, DGRAFT_CLIENT_NO_SESSION);
        return;
    case DGRAFT_PROPOSAL_UNKNOWN:
        served_end(served, DGRAFT_CLIENT_UNKNOWN);
        return;
    }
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
    if (asked->kind == REPLICA_SESSION) {
        status = dgraft_driver_session_open(driver, &served->proposal, REPLICA_SESSION_NS);
    } else {
        served->proposal.pieces = &served->piece;
        served->proposal.piece_count = 1;
        served->proposal.session = asked->client;
        served->proposal.sequence = asked->sequence;
        status = dgraft_driver_propose(driver, &served->proposal);
    }
    if (status != DGRAFT_OK) {
        served_end(served, DGRAFT_CLIENT_BUSY);
    }
}

static void change_answered(void *context, const struct dgraft_change_answer *reply)
{
    struct served *served = context;
    const char *why = reply->why != NULL ? reply->why : "";
    served->answer.payload = (const uint8_t *)why;
    served->answer.payload_bytes = (uint32_t)strlen(why);
    served_end(served, reply->fate == DGRAFT_PROPOSAL_COMMITTED ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_NOT_LEADER);
}

/* Returns whether this member has neither voted in an election nor any entry after the initial list of members. */
static bool never_led(const struct dgraft_driver *driver)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    return status.core.term == INITIAL_TERM && status.core.last.index == INITIAL_INDEX;
}

/* Adds a member that is also in this member's list. */
static void add(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                const struct dgraft_request *request)
{
    const dgraft_node_id id = (dgraft_node_id)request->request.client;
    const struct dgraft_member *wanted = dgraft_members_find(replica->list, id);
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_OK);
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    if (status.members.count == 0) { /* this one waits as well: others know why */
        answer.result = DGRAFT_CLIENT_BUSY;
        dgraft_driver_answer(driver, &request->source, &answer);
        return;
    }
    if (dgraft_driver_has_member(driver, id) && never_led(driver)) {
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer,
                    "no member has ever led, and a disk that joins cannot vote. If this lasts, move the new "
                    "member's directory away, and start it again");
        return;
    }
    if (dgraft_driver_has_member(driver, id)) {
        dgraft_driver_answer(driver, &request->source, &answer);
        return;
    }
    if (dgraft_members_find(&status.members, id) != NULL) {
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer, "most of the old members have not agreed yet: they must run");
        return;
    }
    struct served *served = wanted != NULL ? serve_later(driver, request) : NULL;
    if (served == NULL) {
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer,
                    "its list of members is an older one: start it again with yours");
        return;
    }
    served->change = (struct dgraft_change){.kind = DGRAFT_CHANGE_ADD_VOTER,
                                            .member = id,
                                            .address = wanted->address,
                                            .context = served,
                                            .answered = change_answered};
    if (dgraft_driver_change(driver, &served->change) != DGRAFT_OK) {
        served_end(served, DGRAFT_CLIENT_BUSY);
    }
}

/* Answers whether there is a cluster, and whether it knows the disk of the member that asks. */
static void answer_who(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                       const struct dgraft_request *request)
{
    struct dgraft_driver_status status;
    uint8_t reply[REPLICA_KNOWN_BYTES];
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_OK);
    if (request->request.payload_bytes != REPLICA_WHO_BYTES ||
        dgraft_get_u64(request->request.payload) != replica->list_sum) {
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer, "it was started with another list of members");
        return;
    }
    dgraft_driver_status(driver, &status);
    const struct dgraft_member *member = dgraft_members_find(&status.members, (dgraft_node_id)request->request.client);
    dgraft_put_u64(reply, status.identity.cluster);
    dgraft_put_u64(reply + 8, status.members.count == 0 ? REPLICA_UNSURE
                              : member == NULL          ? REPLICA_NOT_MEMBER
                              : member->store == 0      ? REPLICA_EXPECTED
                                                        : REPLICA_HAD_DISK);
    answer.payload = reply;
    answer.payload_bytes = sizeof reply;
    dgraft_driver_answer(driver, &request->source, &answer);
}

/* Answers with the initial list of members if there has been no leader yet, as far as this member knows. Otherwise the
 * answer is empty: the member that asks may have had another disk, which voted or acknowledged entries. */
static void answer_initial_members(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    char list[REPLICA_LIST_BYTES] = "";
    size_t used = 0;
    struct dgraft_members initial;
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_OK);
    if (never_led(driver) && dgraft_driver_read_members(driver, INITIAL_INDEX, &initial)) {
        for (uint32_t i = 0; i < initial.count; i++) {
            used += (size_t)snprintf(list + used, sizeof list - used, "%s%u=%s", i > 0 ? "," : "", initial.items[i].id,
                                     initial.items[i].address);
        }
    }
    answer_text(driver, &request->source, &answer, list);
}

void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_replica *replica = context;
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_REFUSED);
    switch (request->request.kind) {
    case REPLICA_WHO:
        answer_who(replica, driver, request);
        return;
    case REPLICA_INITIAL_MEMBERS:
        answer_initial_members(driver, request);
        return;
    case REPLICA_JOIN:
        add(replica, driver, request);
        return;
    case REPLICA_SESSION:
    case REPLICA_COMMAND:
        propose(driver, request);
        return;
    default:
        answer_text(driver, &request->source, &answer, "this is a member of a program that uses dgraft/replica.h");
    }
}
