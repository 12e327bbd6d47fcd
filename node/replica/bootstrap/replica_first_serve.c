/* Answers members that start for the first time, or want to join (replica_first.h). */
#include "driver_private.h"
#include "replica_answer.h"
#include "replica_first.h"
#include "replica_state.h"

#include <dgraft/record.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The position of the initial list of members, with which each log begins. It is never superseded. The first election
 * has a later term. */
#define INITIAL_INDEX 1u
#define INITIAL_TERM  1u

/* A member that is being added. */
struct addition {
    struct dgraft_driver *driver;
    struct dgraft_address source;
    struct dgraft_client_answer answer; /* identifies the request */
    struct dgraft_change change;
};

static void addition_answered(void *context, const struct dgraft_change_answer *reply)
{
    struct addition *addition = context;
    addition->answer.result = reply->fate == DGRAFT_PROPOSAL_COMMITTED ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_NOT_LEADER;
    answer_text(addition->driver, &addition->source, &addition->answer, reply->why != NULL ? reply->why : "");
    free(addition);
}

static void add_voter(struct dgraft_driver *driver, const struct dgraft_request *request,
                      const struct dgraft_member *member)
{
    struct addition *addition = malloc(sizeof *addition);
    if (addition == NULL) {
        return; /* the request will be repeated */
    }
    *addition = (struct addition){.driver = driver,
                                  .source = request->source,
                                  .answer = answer_to(request, DGRAFT_CLIENT_BUSY),
                                  .change = {.kind = DGRAFT_CHANGE_ADD_VOTER,
                                             .member = member->id,
                                             .address = member->address,
                                             .context = addition,
                                             .answered = addition_answered}};
    if (dgraft_driver_change(driver, &addition->change) != DGRAFT_OK) {
        dgraft_driver_answer(driver, &addition->source, &addition->answer);
        free(addition);
    }
}

/* Returns whether this member has neither voted in an election nor any entry after the initial list of members. */
static bool never_led(const struct dgraft_driver *driver)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(driver, &status);
    return status.core.term == INITIAL_TERM && status.core.last.index == INITIAL_INDEX;
}

/* Objects to a request of a removed member. Returns false for any other. */
static bool object_to_removed(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const dgraft_node_id id = (dgraft_node_id)request->request.client;
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_BUSY);
    char text[DGRAFT_WHY_BYTES];
    if (!dgraft_node_set_has(dgraft_driver_removed(driver), id)) {
        return false;
    }
    (void)snprintf(text, sizeof text, REPLICA_REMOVED_TEXT, id);
    answer.index = REPLICA_OBJECTS_REMOVED;
    answer_text(driver, &request->source, &answer, text);
    return true;
}

/* Objects to a JOIN of a member that does not understand the cluster's commands. Returns false for any other. */
static bool object_to_old(struct dgraft_driver *driver, const struct dgraft_request *request, uint32_t version)
{
    const struct dgraft_client_request *asked = &request->request;
    const uint64_t understands = asked->payload_bytes == sizeof(uint64_t) ? dgraft_get_u64(asked->payload) : 1;
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_BUSY);
    char text[DGRAFT_WHY_BYTES];
    if (understands >= version) {
        return false;
    }
    (void)snprintf(text, sizeof text,
                   "your program is too old: it understands version %u of the commands, and the cluster uses version "
                   "%u; start a newer program with the same directory",
                   (unsigned)understands, version);
    answer_text(driver, &request->source, &answer, text);
    return true;
}

/* Adds a member that is also in this member's list, unless it was removed or is too old. */
void dgraft_replica_answer_join(const struct dgraft_replica *replica, struct dgraft_driver *driver,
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
    if (object_to_old(driver, request, status.version)) {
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
    if (object_to_removed(driver, request)) {
        return;
    }
    if (status.core.role == DGRAFT_ROLE_LEADER && status.core.applied < status.core.membership.index) {
        answer.result = DGRAFT_CLIENT_BUSY; /* it does not know yet who was removed */
        dgraft_driver_answer(driver, &request->source, &answer);
        return;
    }
    if (wanted == NULL) {
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer,
                    "its list of members is an older one: start it again with yours, or add this member with "
                    "dgraft_replica_add_member");
        return;
    }
    add_voter(driver, request, wanted);
}

/* Answers whether there is a cluster, and whether it knows the disk of the member that asks. */
void dgraft_replica_answer_who(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                               const struct dgraft_request *request)
{
    struct dgraft_driver_status status;
    uint8_t reply[REPLICA_KNOWN_BYTES];
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_OK);
    dgraft_driver_status(driver, &status);
    const dgraft_node_id id = (dgraft_node_id)request->request.client;
    const struct dgraft_member *member = dgraft_members_find(&status.members, id);
    /* A member that was added must join, even if an initial member had its number. Its list may be any. */
    const bool awaited = member != NULL && member->store == 0 && (member->roles & DGRAFT_MEMBER_PROMOTE) != 0;
    const bool added = awaited || (member != NULL && dgraft_members_find(replica->list, id) == NULL);
    if (request->request.payload_bytes != REPLICA_WHO_BYTES ||
        (dgraft_get_u64(request->request.payload) != replica->list_sum && (!added || never_led(driver)))) {
        if (object_to_removed(driver, request)) {
            return;
        }
        answer.result = DGRAFT_CLIENT_BUSY;
        answer_text(driver, &request->source, &answer,
                    member != NULL ? "it was started with another list of members"
                                   : "it was started with another list of members: correct the list, or add this "
                                     "member with dgraft_replica_add_member");
        return;
    }
    dgraft_put_u64(reply, status.identity.cluster);
    dgraft_put_u64(reply + 8, status.members.count == 0   ? REPLICA_UNSURE
                              : member == NULL || awaited ? REPLICA_NOT_MEMBER
                              : member->store == 0        ? REPLICA_EXPECTED
                                                          : REPLICA_HAD_DISK);
    answer.payload = reply;
    answer.payload_bytes = sizeof reply;
    dgraft_driver_answer(driver, &request->source, &answer);
}

/* Returns the checksum of the members in force, as it would be for a program's list of them. */
static uint32_t sum_as_list(struct dgraft_members members)
{
    for (uint32_t i = 0; i < members.count; i++) {
        members.items[i].roles = DGRAFT_MEMBER_VOTER;
        members.items[i].store = 0;
    }
    return dgraft_members_checksum(&members);
}

/* Tells the cluster's number to a non-member whose list is this cluster's, apart from itself. Others get no answer:
 * they may mean another cluster, and must not make a directory for this one. */
void dgraft_replica_answer_newcomer(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                                    const struct dgraft_request *request)
{
    struct dgraft_driver_status status;
    uint8_t reply[REPLICA_KNOWN_BYTES];
    struct dgraft_client_answer answer = answer_to(request, DGRAFT_CLIENT_OK);
    const uint64_t sum =
        request->request.payload_bytes == REPLICA_WHO_BYTES ? dgraft_get_u64(request->request.payload) : 0;
    dgraft_driver_status(driver, &status);
    if (sum == 0 || (sum != replica->list_sum && sum != sum_as_list(status.members)) || status.members.count == 0 ||
        never_led(driver) || dgraft_members_find(&status.members, (dgraft_node_id)request->request.client) != NULL) {
        return;
    }
    dgraft_put_u64(reply, status.identity.cluster);
    dgraft_put_u64(reply + 8, REPLICA_NOT_MEMBER);
    answer.payload = reply;
    answer.payload_bytes = sizeof reply;
    dgraft_driver_answer(driver, &request->source, &answer);
}

/* Answers with the initial list of members if there has been no leader yet, as far as this member knows. Otherwise the
 * answer is empty: the member that asks may have had another disk, which voted or acknowledged entries. */
void dgraft_replica_answer_initial_members(struct dgraft_driver *driver, const struct dgraft_request *request)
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
