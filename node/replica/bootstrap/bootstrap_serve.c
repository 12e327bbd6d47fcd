/* Answers members that start for the first time, or want to join (bootstrap.h). */
#include "bootstrap.h"
#include "node/driver/private/driver_private.h"
#include "node/protocol/reply.h"
#include "node/replica/base/replica_state.h"
#include "wire/advice/words.h"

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
    struct reply reply;
    struct dgraft_change change;
};

static void addition_answered(void *context, const struct dgraft_change_answer *answer)
{
    struct addition *addition = context;
    reply_text(addition->reply, answer->fate == DGRAFT_PROPOSAL_COMMITTED ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_NOT_LEADER,
               answer->why != NULL ? answer->why : "");
    free(addition);
}

/* The member gets a vote only if both its own list and that of this member give it one. */
static void add_member(struct dgraft_driver *driver, const struct dgraft_request *request,
                       const struct dgraft_member *member)
{
    const bool votes = request->request.kind == REPLICA_JOIN && dgraft_member_will_vote(member);
    struct addition *addition = malloc(sizeof *addition);
    if (addition == NULL) {
        return; /* the request will be repeated */
    }

    *addition = (struct addition){.reply = reply_to(driver, request),
                                  .change = {.kind = votes ? DGRAFT_CHANGE_ADD_VOTER : DGRAFT_CHANGE_ADD_LEARNER,
                                             .member = member->id,
                                             .address = member->address,
                                             .context = addition,
                                             .answered = addition_answered}};
    if (dgraft_driver_change(driver, &addition->change) != DGRAFT_OK) {
        reply_text(addition->reply, DGRAFT_CLIENT_BUSY, "");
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
    struct reply reply = reply_to(driver, request);
    char text[DGRAFT_WHY_BYTES];
    if (!dgraft_node_set_has(dgraft_driver_removed(driver), id)) {
        return false;
    }
    (void)snprintf(text, sizeof text, REPLICA_REMOVED_TEXT, id, dgraft_words()->add_member);
    reply.answer.index = REPLICA_OBJECTS_REMOVED;
    reply_text(reply, DGRAFT_CLIENT_BUSY, text);
    return true;
}

/* Objects to a JOIN of a member that does not understand the cluster's commands. Returns false for any other. */
static bool object_to_old(struct dgraft_driver *driver, const struct dgraft_request *request, uint32_t version)
{
    const struct dgraft_client_request *asked = &request->request;
    const uint64_t understands = asked->payload_bytes == sizeof(uint64_t) ? dgraft_get_u64(asked->payload) : 1;
    struct reply reply = reply_to(driver, request);
    char text[DGRAFT_WHY_BYTES];
    if (understands >= version) {
        return false;
    }

    (void)snprintf(text, sizeof text,
                   "your program is too old: it understands version %u of the commands, and the cluster uses version "
                   "%u; start a newer program with the same directory",
                   (unsigned)understands, version);
    reply_text(reply, DGRAFT_CLIENT_BUSY, text);
    return true;
}

/* Adds a member that is also in this member's list, unless it was removed or is too old. */
void dgraft_replica_answer_join(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                                const struct dgraft_request *request)
{
    const dgraft_node_id id = (dgraft_node_id)request->request.client;
    const struct dgraft_member *wanted = dgraft_members_find(replica->list, id);
    struct reply reply = reply_to(driver, request);
    struct dgraft_driver_status status;

    dgraft_driver_status(driver, &status);
    if (status.members.count == 0) { /* this one waits as well: others know why */
        reply_text(reply, DGRAFT_CLIENT_BUSY, "");
        return;
    }
    if (object_to_old(driver, request, status.version)) {
        return;
    }
    if (dgraft_driver_has_member(driver, id) && never_led(driver)) {
        reply_text(reply, DGRAFT_CLIENT_BUSY,
                   "no member has ever led, and a disk that joins cannot vote. If this lasts, move the new "
                   "member's directory away, and start it again");
        return;
    }
    if (dgraft_driver_has_member(driver, id)) {
        reply.answer.index = status.core.commit;
        reply_text(reply, DGRAFT_CLIENT_OK, "");
        return;
    }
    if (dgraft_members_find(&status.members, id) != NULL) {
        reply_text(reply, DGRAFT_CLIENT_BUSY, "most of the old members have not agreed yet: they must run");
        return;
    }
    if (object_to_removed(driver, request)) {
        return;
    }
    if (status.core.role == DGRAFT_ROLE_LEADER && status.core.applied < status.core.membership.index) {
        reply_text(reply, DGRAFT_CLIENT_BUSY, ""); /* it does not know yet who was removed */
        return;
    }
    if (wanted == NULL) {
        reply_text(reply, DGRAFT_CLIENT_BUSY,
                   dgraft_sentence(
                       "its list of members is an older one: start it again with yours, or add this member with %s",
                       dgraft_words()->add_member));
        return;
    }
    add_member(driver, request, wanted);
}

static void reply_known(struct reply reply, uint64_t cluster, enum replica_known known)
{
    uint8_t bytes[REPLICA_KNOWN_BYTES];
    dgraft_put_u64(bytes, cluster);
    dgraft_put_u64(bytes + 8, known);
    reply_bytes(reply, DGRAFT_CLIENT_OK, bytes, sizeof bytes);
}

/* Returns whether a member was added, and has no disk yet. It must join, even if an initial member had its number. Each
 * begins as a learner. An initial learner that is late joins, too, because no election needs it. */
static bool must_join(const struct dgraft_member *member, const struct dgraft_driver *driver)
{
    return member != NULL && member->store == 0 && (member->roles & DGRAFT_MEMBER_LEARNER) != 0 && !never_led(driver);
}

/* `member` is the one that asks, or NULL if that is not a member. */
static enum replica_known what_is_known(const struct dgraft_members *members, const struct dgraft_member *member,
                                        bool joins)
{
    if (members->count == 0) {
        return REPLICA_UNSURE; /* this member is still joining */
    }
    if (member == NULL || joins) {
        return REPLICA_NOT_MEMBER;
    }
    if (member->store == 0) {
        return REPLICA_EXPECTED; /* an initial member that no leader has heard yet */
    }
    return REPLICA_HAD_DISK;
}

/* A member that was added to a running cluster may have any list. */
static bool has_acceptable_list(const struct dgraft_replica *replica, const struct dgraft_driver *driver,
                                const struct dgraft_client_request *request, bool was_added)
{
    if (request->payload_bytes != REPLICA_WHO_BYTES) {
        return false;
    }
    return dgraft_get_u64(request->payload) == replica->list_checksum || (was_added && !never_led(driver));
}

/* Answers whether there is a cluster, and whether it knows the disk of the member that asks. */
void dgraft_replica_answer_who(const struct dgraft_replica *replica, struct dgraft_driver *driver,
                               const struct dgraft_request *request)
{
    struct dgraft_driver_status status;
    struct reply reply = reply_to(driver, request);
    dgraft_driver_status(driver, &status);
    const dgraft_node_id id = (dgraft_node_id)request->request.client;
    const struct dgraft_member *member = dgraft_members_find(&status.members, id);
    const bool joins = must_join(member, driver);
    const bool was_added = joins || (member != NULL && dgraft_members_find(replica->list, id) == NULL);
    if (!has_acceptable_list(replica, driver, &request->request, was_added)) {
        if (object_to_removed(driver, request)) {
            return;
        }
        reply_text(
            reply, DGRAFT_CLIENT_BUSY,
            member != NULL
                ? "it was started with another list of members"
                : dgraft_sentence(
                      "it was started with another list of members: correct the list, or add this member with %s",
                      dgraft_words()->add_member));
        return;
    }
    reply_known(reply, status.identity.cluster, what_is_known(&status.members, member, joins));
}

/* Returns the checksum of the members in force, as it would be for a program's list with these learners. */
static uint32_t checksum_as_list(struct dgraft_members members, dgraft_node_set learners)
{
    for (uint32_t i = 0; i < members.count; i++) {
        members.items[i].roles =
            dgraft_node_set_has(learners, members.items[i].id) ? DGRAFT_MEMBER_LEARNER : DGRAFT_MEMBER_VOTER;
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
    struct reply reply = reply_to(driver, request);
    const uint64_t sum =
        request->request.payload_bytes == REPLICA_WHO_BYTES ? dgraft_get_u64(request->request.payload) : 0;

    dgraft_driver_status(driver, &status);
    const dgraft_node_set learners = status.core.membership.learners & ~status.core.membership.promote;
    const bool is_same = sum == replica->list_checksum || sum == checksum_as_list(status.members, learners) ||
                         sum == checksum_as_list(status.members, 0);
    if (sum == 0 || !is_same || status.members.count == 0 || never_led(driver) ||
        dgraft_members_find(&status.members, (dgraft_node_id)request->request.client) != NULL) {
        return;
    }
    reply_known(reply, status.identity.cluster, REPLICA_NOT_MEMBER);
}

/* Answers with the initial list of members if there has been no leader yet, as far as this member knows. Otherwise the
 * answer is empty: the member that asks may have had another disk, which voted or acknowledged entries. */
void dgraft_replica_answer_initial_members(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    char list[REPLICA_LIST_BYTES] = "";
    size_t used = 0;
    struct dgraft_members initial;
    struct reply reply = reply_to(driver, request);
    if (never_led(driver) && dgraft_driver_read_members(driver, INITIAL_INDEX, &initial)) {
        for (uint32_t i = 0; i < initial.count; i++) {
            used += (size_t)snprintf(list + used, sizeof list - used, "%s%u=%s%s", i > 0 ? "," : "",
                                     initial.items[i].id, initial.items[i].address,
                                     dgraft_member_will_vote(&initial.items[i]) ? "" : REPLICA_LEARNER_SUFFIX);
        }
    }
    reply_text(reply, DGRAFT_CLIENT_OK, list);
}
